//! How a hold ended. Several outcomes have this as a field.

use crate::report::ReportStatus;

/// How a hold ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldOutcome {
    /// The units were sold.
    Confirmed,
    /// The reservation was cancelled.
    Cancelled,
    /// The hold expired. A late confirm may still sell the units, so cancel the reservation before
    /// you refund its payment.
    Expired,
}

#[doc(hidden)]
impl From<HoldOutcome> for ReportStatus {
    fn from(outcome: HoldOutcome) -> Self {
        match outcome {
            HoldOutcome::Confirmed => Self::Confirmed,
            HoldOutcome::Cancelled => Self::Cancelled,
            HoldOutcome::Expired => Self::Expired,
        }
    }
}
