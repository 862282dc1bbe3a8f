//! The worker of the group `orders`. Each event changes the order rows exactly once.
//!
//! - **At least once.** The worker acknowledges an event only after the commit. If the process
//!   dies before that, the engine delivers the event again.
//! - **At most once.** The key of a row is the id of the reservation, and the row stores the
//!   sequence of its last event. One statement compares the sequences and writes the row. So an
//!   event that is repeated, replayed, or written late by a replaced worker changes nothing.

use sluice_client::{Delivery, Event, EventKind, ReservationId, Texts};

use crate::database::{Database, OrderDetails, OrderRow, OrderStage, ReturnRow};
use crate::settings::ShopError;

/// The events that change an order.
pub(super) const KINDS: [EventKind; 5] = [
    EventKind::Reserved,
    EventKind::Confirmed,
    EventKind::Cancelled,
    EventKind::Expired,
    EventKind::Returned,
];

/// Writes the orders of these events in one transaction. It needs nothing but the events.
pub(super) async fn process(deliveries: &[Delivery], database: &Database) -> Result<(), ShopError> {
    let mut orders = Vec::new();
    let mut details = Vec::new();
    let mut returns = Vec::new();
    for delivery in deliveries {
        let Event { id, kind, product, user, quantity, sequence, .. } = *delivery.event();
        let (order, version) = order_of(id, delivery.texts());
        if let Some(state) = OrderStage::after(kind) {
            orders.push(OrderRow { id, order, version, product, user, quantity, state, sequence });
            details.push(details_of(delivery));
        } else if kind == EventKind::Returned {
            returns.push(ReturnRow { sequence, order, product, quantity });
        }
    }
    database.write_orders(&orders, &details, &returns).await
}

/// The order and the version of an item. An order with one item has no link until it changes.
pub(crate) fn order_of(id: ReservationId, texts: &Texts) -> (ReservationId, u16) {
    texts.order().map_or((id, 1), |part| (part.id.id(), part.version))
}

fn details_of(delivery: &Delivery) -> OrderDetails {
    let event = delivery.event();
    let texts = delivery.texts();
    // Another client can send any bytes as a note, and PostgreSQL refuses a text with NUL.
    let note = String::from_utf8_lossy(texts.note().unwrap_or_default());
    OrderDetails {
        order: event.id,
        sku: texts.product_key(event.product).to_string(),
        customer: texts.user_key(event.user).to_string(),
        recipient: note.replace('\0', "\u{fffd}"),
    }
}
