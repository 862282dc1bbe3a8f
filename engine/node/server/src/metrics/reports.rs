//! The last report of each source, and its metrics.
//!
//! Reports exist only in the memory of the node that has received them. The node forgets a source
//! that stops reporting, so that renamed sources do not use up the space.
//!
//! Deliberately not here: HTTP, and the contents of a report (`report_types`).

use std::collections::BTreeMap;
use std::fmt;
use std::iter::repeat;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use schemars::JsonSchema;
use serde::Serialize;

use super::export::series;
use super::report_types::{
    ReportError, ReportedFunnel, ReportedReconciliation, ReportedResult, SOURCES_MAX,
};

/// How long a node keeps a reconciliation. Some shops compare only once a day, and an alert needs
/// the time of a comparison that is overdue.
const RECONCILIATION_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long a node keeps a funnel. A gateway reports every few seconds.
const FUNNEL_LIFETIME: Duration = Duration::from_secs(600);

/// The reports that a node has received. Only the ops thread uses them.
#[derive(Debug)]
pub struct ReportsCell {
    reconciliations: LastReports<ReportedReconciliation>,
    funnels: LastReports<ReportedFunnel>,
}

/// All stored reports, sorted by source. `GET /reports` returns this.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StoredReports {
    /// The last reconciliation of each source.
    pub reconciliation: Vec<AgedReport<ReportedReconciliation>>,
    /// The last funnel of each source.
    pub funnel: Vec<AgedReport<ReportedFunnel>>,
}

/// A report and its age.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Aged{R}")]
pub struct AgedReport<R> {
    /// The report.
    #[serde(flatten)]
    pub report: R,
    /// The time since the node has received it, in milliseconds.
    pub age_ms: u64,
}

impl Default for ReportsCell {
    fn default() -> Self {
        Self {
            reconciliations: LastReports::new(RECONCILIATION_LIFETIME),
            funnels: LastReports::new(FUNNEL_LIFETIME),
        }
    }
}

impl ReportsCell {
    /// Replaces the reconciliation of a source.
    ///
    /// # Errors
    /// [`ReportError`]. Nothing has changed.
    pub fn put_reconciliation(
        &self,
        report: ReportedReconciliation,
        now: Instant,
    ) -> Result<(), ReportError> {
        self.reconciliations.put(report.source.clone(), report.checked()?, now)
    }

    /// Replaces the funnel of a source.
    ///
    /// # Errors
    /// [`ReportError`]. Nothing has changed.
    pub fn put_funnel(&self, report: ReportedFunnel, now: Instant) -> Result<(), ReportError> {
        report.check()?;
        self.funnels.put(report.source.clone(), report, now)
    }

    /// The reports that the node has not forgotten at this time.
    pub fn get(&self, now: Instant) -> StoredReports {
        StoredReports {
            reconciliation: self.reconciliations.get(now),
            funnel: self.funnels.get(now),
        }
    }

    /// Writes the metrics of all reports.
    pub(super) fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let StoredReports { reconciliation, funnel } = self.get(Instant::now());
        // The time is exported as an age, so that it does not depend on the clock of the node.
        series! {
            encoder, for last in reconciliation.iter() => [("source", &last.report.source)];
            /// Differences in the last reconciliation.
            "sluice_reconciliation_differences": Gauge = last.report.differences as f64;
            /// Time since the last reconciliation.
            "sluice_reconciliation_age_seconds": Gauge = last.age_ms as f64 / 1000.0;
        }
        let results =
            reconciliation.iter().flat_map(|last| repeat(&last.report).zip(ReportedResult::ALL));
        series! {
            encoder, for (report, (result, text)) in results
                => [("source", report.source.as_str()), ("result", text)];
            /// Result of the last reconciliation: 1 for this result, 0 for the others.
            "sluice_reconciliation_result": Gauge = u64::from(result == report.result);
        }
        let stages = funnel.iter().flat_map(|last| repeat(&last.report).zip(&last.report.stages));
        series! {
            encoder, for (report, stage) in stages
                => [("source", &report.source), ("stage", &stage.name)];
            /// Requests that have passed a stage of a gateway, as the gateway reports them.
            "sluice_funnel_passed": Counter = stage.count;
        }
        Ok(())
    }
}

/// The last report of each source, with the time of its arrival.
#[derive(Debug)]
struct LastReports<R> {
    by_source: Mutex<BTreeMap<String, (R, Instant)>>,
    lifetime: Duration,
}

impl<R: Clone> LastReports<R> {
    fn new(lifetime: Duration) -> Self {
        Self { by_source: Mutex::default(), lifetime }
    }

    /// A new source never replaces another one, because this could end an alert.
    fn put(&self, source: String, report: R, now: Instant) -> Result<(), ReportError> {
        let mut by_source = self.by_source.lock();
        by_source.retain(|_, (_, received)| now.duration_since(*received) <= self.lifetime);
        if by_source.len() >= SOURCES_MAX && !by_source.contains_key(&source) {
            return Err(ReportError::TooManySources);
        }
        by_source.insert(source, (report, now));
        Ok(())
    }

    fn get(&self, now: Instant) -> Vec<AgedReport<R>> {
        let aged = |(report, received): &(R, Instant)| {
            let age = now.duration_since(*received);
            let age_ms = age.as_millis() as u64;
            (age <= self.lifetime).then(|| AgedReport { report: report.clone(), age_ms })
        };
        self.by_source.lock().values().filter_map(aged).collect()
    }
}
