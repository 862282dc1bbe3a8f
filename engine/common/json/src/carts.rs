//! What the read of a cart shows.

use sluice_client::{ReservationState, WholeOrder};
use sluice_protocol::report::{Report, ReportStatus, success};

use crate::views::{OrderItemsJson, order_report};

/// The report and the items of a cart, from its last order. The items of a hold that has ended are
/// listed too, so that a shop can offer them again.
pub fn cart_view(last: Option<&WholeOrder>) -> (Report, OrderItemsJson) {
    let Some(last) = last else {
        return (success(ReportStatus::NotHeld), OrderItemsJson { items: Vec::new() });
    };
    let Report { reference, payment, order, user, note, note_base64, deadline_ms, .. } =
        order_report(last);
    let of_state = match last.items[0].state {
        ReservationState::Held => {
            Report { reference, deadline_ms, ..success(ReportStatus::Reserved) }
        }
        ReservationState::Confirmed => Report { reference, payment, ..success(ReportStatus::Paid) },
        _ => success(ReportStatus::NotHeld),
    };
    (Report { order, user, note, note_base64, ..of_state }, last.into())
}
