//! The worker of the group `messages`, and the sender of the outbox.
//!
//! A call to another service cannot be part of a transaction. So the worker only writes the
//! message and the bonus points of an event to the outbox, in one transaction. The sender calls
//! the services, and then marks the entries as sent. If it dies between these steps, it calls them
//! again with the same idempotency keys. So each message and each bonus takes effect once.

use std::time::Duration;

use sluice_client::{EventKind, EventView};

use crate::database::{Database, OutboxContent, OutboxEntry};
use crate::settings::{PRICE_CENTS, ShopError};

/// The message for a paid order.
pub const PAID_MESSAGE: &str = "Thank you. We have received your payment, and prepare your order.";

/// The message for an order that was not paid in time.
pub const EXPIRED_MESSAGE: &str = "Your reservation has ended, because no payment arrived in time.";

/// The events that cause a message.
pub(super) const KINDS: [EventKind; 2] = [EventKind::Confirmed, EventKind::Expired];

/// The pause of the sender when the outbox is empty, or after a failure.
const SENDER_PAUSE: Duration = Duration::from_millis(250);

/// Writes the messages and the bonus points of these events to the outbox.
pub(super) async fn process(events: &[EventView], database: &Database) -> Result<(), ShopError> {
    let entries: Vec<_> = events.iter().flat_map(entries_for).collect();
    database.add_to_outbox(&entries).await
}

/// Sends the entries of the outbox. It never returns.
pub(super) async fn send_forever(database: &Database) {
    loop {
        if let Err(error) = send_all(database).await {
            tracing::warn!(%error, "cannot send the outbox; the sender tries again");
        }
        tokio::time::sleep(SENDER_PAUSE).await;
    }
}

async fn send_all(database: &Database) -> Result<(), ShopError> {
    loop {
        let entries = database.next_unsent().await?;
        if entries.is_empty() {
            return Ok(());
        }
        database.call_pretend_services(&entries).await?;
        database.mark_sent(&entries).await?;
    }
}

fn entries_for(event: &EventView) -> Vec<OutboxEntry> {
    let entry = |purpose: &str, content| OutboxEntry {
        key: format!("{}/{purpose}", event.id),
        user: event.user,
        sequence: event.sequence,
        content,
    };
    match event.kind {
        EventKind::Confirmed => {
            // The buyer gets one point for each euro.
            let points = event.quantity.cast_signed() * PRICE_CENTS / 100;
            vec![
                entry("paid", OutboxContent::Mail(PAID_MESSAGE.to_owned())),
                entry("points", OutboxContent::Points(points)),
            ]
        }
        EventKind::Expired => {
            vec![entry("expired", OutboxContent::Mail(EXPIRED_MESSAGE.to_owned()))]
        }
        _ => Vec::new(),
    }
}
