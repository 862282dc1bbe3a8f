//! The reports whose status looks like a success, although their request has failed.
//!
//! The status of a request about an id is the state of this id. So a cancel that comes too late has
//! the status `confirmed`, like a read of the sold order.

use sluice_protocol::report::{Report, ReportStatus as Is};

/// Whether the request has failed with a status that is the success of another request.
pub fn is_unmet(report: &Report) -> bool {
    let is_state = matches!(
        report.status,
        Is::Reserved
            | Is::Confirmed
            | Is::Cancelled
            | Is::Expired
            | Is::Refused
            | Is::Tombstone
            | Is::Paid
            | Is::NotHeld
    );
    is_state && !report.is_success
}

/// An explanation for people. For such a report, it says that the request has failed.
pub fn explanation(report: &Report) -> &str {
    match report.status {
        _ if report.is_success || report.detail.is_some() => report.explanation(),
        Is::Confirmed => {
            "Nothing was done, because the order was sold before. It keeps the items that it \
             had then."
        }
        Is::Cancelled => "Nothing was done, because the order was cancelled before.",
        Is::LimitReached => match report.key_name.as_deref() {
            Some("user") => "The user would have more units than the limit for this period allows.",
            Some(_) => "The orders with this key would have more units than its limit allows.",
            None => report.explanation(),
        },
        _ => report.explanation(),
    }
}
