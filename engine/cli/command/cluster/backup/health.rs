//! What `sluice backup --follow` reports about its backups.

use std::time::{Duration, Instant, UNIX_EPOCH};

use sluice_server::metrics::services::{ServiceKind, ServiceReport, ServiceSymptom};

/// A backup is overdue after two intervals and this time, which a large one may need.
const PATIENCE: Duration = Duration::from_mins(10);

pub(super) struct BackupHealth {
    report: ServiceReport,
    interval: Duration,
    /// When the last backup was stored, or else when the command has started.
    stored_at: Instant,
}

impl BackupHealth {
    pub(super) fn new(interval: Duration) -> Self {
        let report = ServiceReport::starting(ServiceKind::Backup, "");
        Self { report, interval, stored_at: Instant::now() }
    }

    pub(super) fn record_success(&mut self) {
        self.stored_at = Instant::now();
        self.report.backup_ms = UNIX_EPOCH.elapsed().ok().map(|time| time.as_millis() as u64);
        self.report.set(ServiceSymptom::Starting, false);
        self.report.set(ServiceSymptom::BackupFails, false);
    }

    pub(super) fn record_failure(&mut self) {
        self.report.set(ServiceSymptom::BackupFails, true);
    }

    /// Until the first backup, the command is only starting.
    pub(super) fn set(&mut self, symptom: ServiceSymptom, applies: bool) {
        self.report.set(symptom, applies && !self.report.has(ServiceSymptom::Starting));
    }

    pub(super) fn report(&self, now: Instant) -> ServiceReport {
        let mut report = self.report.clone();
        report.set(ServiceSymptom::BackupOld, now - self.stored_at > 2 * self.interval + PATIENCE);
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_that_hangs_becomes_overdue() {
        let health = BackupHealth::new(Duration::from_hours(1));
        let after = |minutes| health.report(health.stored_at + Duration::from_mins(minutes));
        assert!(!after(130).has(ServiceSymptom::BackupOld));
        assert!(after(131).has(ServiceSymptom::BackupOld));
    }
}
