//! The worker of the group `orders`. Each event changes the order rows exactly once.
//!
//! - **At least once.** The worker acknowledges an event only after the commit. If the process
//!   dies before that, the engine delivers the event again.
//! - **At most once.** The key of a row is the id of the reservation, and the row stores the
//!   sequence of its last event. One statement compares the sequences and writes the row. So an
//!   event that is repeated, replayed, or written late by a replaced worker changes nothing.

use sluice_client::{EventKind, EventView};

use crate::database::{Database, OrderRow, OrderStage};
use crate::settings::ShopError;

/// The events that change an order.
pub(super) const KINDS: [EventKind; 4] =
    [EventKind::Reserved, EventKind::Confirmed, EventKind::Cancelled, EventKind::Expired];

/// Writes the orders of these events in one transaction.
pub(super) async fn process(events: &[EventView], database: &Database) -> Result<(), ShopError> {
    let orders: Vec<_> = events.iter().filter_map(order_after).collect();
    database.write_orders(&orders).await
}

fn order_after(event: &EventView) -> Option<OrderRow> {
    let state = match event.kind {
        EventKind::Reserved => OrderStage::Held,
        EventKind::Confirmed => OrderStage::Paid,
        EventKind::Cancelled => OrderStage::Cancelled,
        EventKind::Expired => OrderStage::Expired,
        _ => return None,
    };
    let EventView { id, user, quantity, sequence, .. } = *event;
    Some(OrderRow { id, user, quantity, state, sequence })
}
