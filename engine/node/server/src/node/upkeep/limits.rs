//! Raises the limits of the cluster to those in `[cluster]`.
//!
//! A limit can never be lowered again. So a default raises nothing: the cluster may have been
//! created with a lower value on purpose.

use std::time::Duration;

use sluice_access::AUDIT_TARGET;
use sluice_adapter::AdapterHandle;
use sluice_client::LimitsOutcome;

use crate::config::Config;
use crate::metrics::Metrics;

const RECORDS_KEY: &str = "cluster.records_max";
const RETENTION_KEY: &str = "cluster.outcome_retention";

/// The values that the operator has set.
pub(super) struct ConfiguredLimits {
    records_max: Option<u64>,
    retention_ms: Option<u64>,
}

impl ConfiguredLimits {
    pub(super) fn of(config: &Config) -> Option<Self> {
        let settings = config.cluster.ledger_settings();
        let records_max = config.chosen.has(RECORDS_KEY).then_some(u64::from(settings.records_max));
        let retention_ms = config.chosen.has(RETENTION_KEY).then_some(settings.retention_ms);
        records_max.or(retention_ms).map(|_| Self { records_max, retention_ms })
    }

    /// Returns whether nothing is left to do. While this node lags, it may ask for less than the
    /// cluster has, which is refused.
    pub(super) async fn apply(&self, metrics: &Metrics, adapter: &AdapterHandle) -> bool {
        let stored_records = metrics.records_max.get();
        let stored_ms = metrics.retention_ms.get();
        if stored_records == 0 || stored_ms == 0 {
            return false;
        }
        // In the request, 0 leaves a limit as it is.
        let records = self.records_max.filter(|it| *it > stored_records).unwrap_or(0);
        let time_ms = self.retention_ms.filter(|it| *it > stored_ms).unwrap_or(0);
        if records > 0 || time_ms > 0 {
            let raised = adapter.client().raise_limits(records, Duration::from_millis(time_ms));
            let Ok(LimitsOutcome::Done { records_max, retention_ms, .. }) = raised.await else {
                return false;
            };
            tracing::info!(target: AUDIT_TARGET, records_max, retention_ms, "raised the limits");
        }
        warn_if_lower(RECORDS_KEY, self.records_max, stored_records);
        warn_if_lower(RETENTION_KEY, self.retention_ms, stored_ms);
        true
    }
}

fn warn_if_lower(key: &str, configured: Option<u64>, stored: u64) {
    if configured.is_some_and(|value| value < stored) {
        tracing::warn!(
            "{key} has no effect, because the cluster has a higher value, which cannot be lowered. \
             Remove the setting, or give it the value that `sluice limits` shows"
        );
    }
}
