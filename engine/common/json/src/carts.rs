//! What the hold and the read of a cart show.

use sluice_client::payments::CartReading;
use sluice_client::shop::ShownItem;
use sluice_client::{NamedReservation, ReservationState};
use sluice_protocol::report::{CartItemReport, NumberOrText, Report, ReportStatus, success};

use crate::views::{OrderItemsJson, note_fields, order_report};

/// The report and the items of a cart. The items of a hold that has ended are listed too, so that
/// a shop can offer them again.
pub fn cart_view(found: &CartReading) -> (Report, OrderItemsJson) {
    let last = match found {
        CartReading::Empty => {
            return (success(ReportStatus::NotHeld), OrderItemsJson { items: Vec::new() });
        }
        CartReading::Waiting { item, ahead } => return waiting_view(item, *ahead),
        CartReading::Order(last) => last,
    };
    let Report {
        reference,
        payment,
        payment_state,
        order,
        user,
        note,
        note_base64,
        deadline_ms,
        ..
    } = order_report(last);
    let of_state = match last.items[0].state {
        ReservationState::Held => {
            Report { reference, deadline_ms, ..success(ReportStatus::Reserved) }
        }
        ReservationState::Confirmed => {
            Report { reference, payment, payment_state, ..success(ReportStatus::Paid) }
        }
        _ => success(ReportStatus::NotHeld),
    };
    (Report { order, user, note, note_base64, ..of_state }, last.into())
}

/// An item in the report of a held purchase.
pub fn item_report(item: &ShownItem) -> CartItemReport {
    let product = NumberOrText::new(item.product.id().0, item.product.text());
    CartItemReport::new(product, item.quantity, item.round)
}

fn waiting_view(item: &NamedReservation, ahead: Option<u64>) -> (Report, OrderItemsJson) {
    let (note, note_base64) = note_fields(&item.texts);
    let user = NumberOrText::new(item.user.0, item.texts.user());
    let report = success(ReportStatus::Waiting).user(user).ahead(ahead);
    (Report { note, note_base64, ..report }, OrderItemsJson { items: vec![item.into()] })
}
