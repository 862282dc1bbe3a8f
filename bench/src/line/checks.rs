//! The conditions that a measurement of a line must meet. They are part of its report.

use serde::Serialize;

use crate::error::BenchError;

/// One condition.
#[derive(Debug, Serialize)]
struct LineCheck {
    condition: &'static str,
    passed: bool,
}

/// All conditions of one measurement.
#[derive(Debug, Default, Serialize)]
pub(super) struct LineChecks(Vec<LineCheck>);

impl LineChecks {
    pub(super) fn add(&mut self, condition: &'static str, passed: bool) {
        self.0.push(LineCheck { condition, passed });
    }

    pub(super) fn text(&self) -> String {
        let row = |check: &LineCheck| {
            format!("  {:6} {}\n", if check.passed { "ok" } else { "FAILED" }, check.condition)
        };
        format!("Checks\n{}", self.0.iter().map(row).collect::<String>())
    }

    /// Returns an error that names the first condition that is not met.
    pub(super) fn result(&self) -> Result<(), BenchError> {
        let failed = self.0.iter().find(|check| !check.passed);
        failed.map_or(Ok(()), |check| Err(BenchError::CheckFailed(check.condition)))
    }
}
