//! What the hold and the read of a cart show.

use sluice_client::shop::ShownItem;
use sluice_client::{ReservationState, WholeOrder};
use sluice_protocol::report::{CartItemReport, NumberOrText, Report, ReportStatus, success};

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

/// An item in the report of a held purchase.
pub fn item_report(item: &ShownItem) -> CartItemReport {
    let product = NumberOrText::new(item.product.id().0, item.product.text());
    CartItemReport::new(product, item.quantity, item.round)
}
