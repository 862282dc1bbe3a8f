//! The metrics of lines, with one time series for each sale that has a line.
//!
//! A scrape reads the published state, so no thread updates these metrics.

use std::fmt::Result;
use std::iter::repeat;
use std::sync::{Arc, OnceLock, Weak};

use prometheus_client::encoding::DescriptorEncoder;
use sluice_core::published::PublishedState;
use sluice_protocol::line::order::{EARLY_END, places_between};
use sluice_protocol::line::{LinePhase, LineView};

use super::export::series;

/// Gives the metrics access to the lines of the node.
#[derive(Debug, Default)]
pub struct LinesCell(OnceLock<Weak<PublishedState>>);

impl LinesCell {
    /// Names the state that contains the lines. Only the first call has an effect.
    pub(crate) fn attach(&self, published: &Arc<PublishedState>) {
        self.0.get_or_init(|| Arc::downgrade(published));
    }

    /// Writes the metrics of all lines, and of pauses.
    pub(super) fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> Result {
        let published = self.0.get().and_then(Weak::upgrade);
        let pauses = published.as_ref().map(|published| published.pauses()).unwrap_or_default();
        series! {
            encoder, for (name, is_paused) in pauses.iter() => [("sale", name.as_str())];
            /// 1 if staff have paused the drop. One that has closed is not listed.
            "sluice_sale_paused": Gauge = u64::from(*is_paused);
        }
        let lines = published.map(|published| published.line_views()).unwrap_or_default();
        series! {
            encoder, for line in lines.iter() => [("sale", line.name.as_str())];
            /// Joins of the early list.
            "sluice_line_early_joins": Counter = line.early_joins;
            /// Joins after the early list closed.
            "sluice_line_late_joins": Counter = line.late_joins;
            /// Estimated different users in the early list.
            "sluice_line_crowd": Gauge = line.crowd;
            /// Estimated places that the waiting room has not passed.
            "sluice_line_places_waiting": Gauge = waiting(line);
            /// Applicants of the current wave.
            "sluice_line_applicants": Gauge = line.applicants;
            /// Valid, unused tickets.
            "sluice_line_tickets": Gauge = line.tickets;
            /// Tickets that the waiting room has issued.
            "sluice_line_tickets_issued": Counter = line.issued;
            /// Tickets that were used for a hold.
            "sluice_line_tickets_used": Counter = line.used;
            /// When the beacon publishes the value that the waiting room lacks, in seconds since
            /// 1970. 0 = none.
            "sluice_line_beacon_awaited_time_seconds": Gauge = awaited_beacon_seconds(line);
        }
        let phases = lines.iter().flat_map(|line| repeat(line).zip(LinePhase::ALL));
        series! {
            encoder, for (line, phase) in phases
                => [("sale", line.name.as_str()), ("phase", phase.name())];
            /// Phase of the waiting room: 1 for the current phase, 0 for the others.
            "sluice_line_phase": Gauge = u64::from(*phase == line.phase);
        }
        Ok(())
    }
}

/// When the beacon publishes its value. 0 if the line has no beacon, has the value, or can no
/// longer use it because the order is drawn.
fn awaited_beacon_seconds(line: &LineView) -> u64 {
    let is_awaited = line.beacon_value.is_none() && line.ordering_key.is_none();
    match line.settings.announcement.beacon {
        Some(beacon) if is_awaited => beacon.time_ms / 1000,
        _ => 0,
    }
}

/// The estimated places from the threshold of the slowest tier to the end of the line.
fn waiting(line: &LineView) -> u64 {
    let slowest = line.tiers.iter().map(|progress| progress.passed_below).min().unwrap_or(0);
    places_between(slowest, EARLY_END + line.late_joins, line.crowd)
}
