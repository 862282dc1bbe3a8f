//! Compares ledger time, holds and opening times with the true time of the simulation.
//!
//! No cluster can know the time if most of its clocks are wrong. So the permitted error starts
//! small, and grows only in four cases: a majority of the clocks is wrong, the leader's clock
//! drifts, a clock was wrong during an election, or a leader had to trust its own clock. If only a
//! minority of the system clocks is wrong, the permitted error does not grow as time passes.

use std::collections::BTreeMap;

use sluice_core::replica::{CLOCK_TOLERANCE_MS, OUTAGE_MS};
use sluice_model::model::Timeline;
use sluice_protocol::event::EventKind;

/// The error that is always permitted, in milliseconds. Clocks that agree still differ a little.
pub(super) const BASE_ERROR_MS: u64 = 2 * CLOCK_TOLERANCE_MS;
/// If the time of two entries differs by more than this many milliseconds, there was certainly an
/// outage between them, unless a disk was nearly full.
const CERTAIN_OUTAGE_MS: u64 = 2 * OUTAGE_MS;

/// Checks each committed entry against the true time at which it was proposed. All times are
/// milliseconds.
#[derive(Debug, Default)]
pub(super) struct TrueTimeChecker {
    /// When each entry was proposed, by index and term.
    pub(super) proposed_ms: BTreeMap<(u64, u64), u64>,
    pub(super) checked_index: u64,
    /// The error that is permitted in addition to [`BASE_ERROR_MS`]. It never shrinks.
    pub(super) extra_error_ms: u64,
    /// The time of the last call of `inspect_clocks`.
    pub(super) inspected_ms: u64,
    /// The latest term of a leader that `inspect_clocks` has seen.
    pub(super) term: u64,
    /// When a majority of the clocks was last wrong.
    pub(super) wrong_majority_ms: u64,
    /// When a leader last had a nearly full disk. It then writes few time entries.
    pub(super) low_disk_ms: u64,
    /// When the last checked entry with a time was proposed.
    last_entry_ms: u64,
    /// The ledger time before the last outage, and the true time at which its grace period ends.
    grace: (u64, u64),
}

impl TrueTimeChecker {
    pub(super) fn check_next(&mut self, timeline: &Timeline, grace_ms: u64) -> Result<(), String> {
        let before_ms = timeline.at(self.checked_index).time_ms;
        let before_sequence = timeline.sequence_at(self.checked_index);
        self.checked_index += 1;
        let entry = timeline.applied_entry(self.checked_index).expect("the entry is committed");
        // The first entry of a term and changes of the membership have no time.
        if entry.time_ms == before_ms && entry.answers.is_empty() {
            return Ok(());
        }
        let true_ms = self.proposed_ms[&(self.checked_index, entry.term)];
        let gap_ms = (entry.time_ms - before_ms).min(true_ms.saturating_sub(self.last_entry_ms));
        if gap_ms > CERTAIN_OUTAGE_MS && self.low_disk_ms < self.last_entry_ms {
            self.grace = (before_ms, true_ms + grace_ms);
        }
        self.last_entry_ms = true_ms;
        let error_ms = BASE_ERROR_MS + self.extra_error_ms;
        for sequence in before_sequence + 1..=entry.sequence {
            let (what, earliest_ms) = self.earliest_time(timeline, sequence, error_ms);
            if true_ms + error_ms < earliest_ms {
                return Err(format!("{what} {} ms too early", earliest_ms - true_ms));
            }
        }
        // This also finds holds that end too late, and drops that open or close too late.
        match entry.time_ms.abs_diff(true_ms) {
            difference_ms if difference_ms <= error_ms => Ok(()),
            difference_ms => Err(format!("ledger time is wrong by {difference_ms} ms")),
        }
    }

    /// Describes an event, and returns the earliest true time at which it may happen.
    fn earliest_time(&self, timeline: &Timeline, sequence: u64, error_ms: u64) -> (&str, u64) {
        let (event, texts) = timeline.event_with_texts(sequence).expect("the event is committed");
        match event.kind {
            EventKind::Reserved => ("a product is open", timeline.opening_ms(event, texts)),
            EventKind::Expired => {
                let record = timeline.record(event.id.0, event.index - 1);
                let deadline_ms = record.map_or(0, |record| record.deadline_ms);
                let (outage_ms, grace_end_ms) = self.grace;
                // The grace period may have started up to `error_ms` too early, so it may also end
                // that much earlier.
                let grace_end_ms =
                    if deadline_ms > outage_ms { grace_end_ms.saturating_sub(error_ms) } else { 0 };
                ("a hold expires", deadline_ms.max(grace_end_ms))
            }
            _ => ("an event happens", 0),
        }
    }
}
