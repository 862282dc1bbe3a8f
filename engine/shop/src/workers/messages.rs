//! The worker of the group `messages`, and the sender of the outbox.
//!
//! A call to another service cannot be part of a transaction. So the worker only writes the
//! message and the bonus points of an event to the outbox, in one transaction. The sender calls
//! the services, and then marks the entries as sent. If it dies between these steps, it calls them
//! again with the same idempotency keys. So each message and each bonus takes effect once.
//!
//! The event of a return also causes its refund. So no crash loses the refund, and a return that
//! an operator enters gets one too.

use std::time::Duration;

use sluice_client::{Client, Delivery, Error, EventKind};

use super::orders::order_of;
use crate::catalogue::ShopCatalogue;
use crate::database::{Database, OutboxContent, OutboxEntry, PaymentId};
use crate::provider::PaymentProvider;
use crate::settings::{ShopError, ShopSettings};

/// The message for a paid order.
pub const PAID_MESSAGE: &str = "Thank you. We have received your payment, and prepare your order.";

/// The message for an order that was not paid in time.
pub const EXPIRED_MESSAGE: &str = "Your reservation has ended, because no payment arrived in time.";

/// The message for the first return of an order.
pub const RETURNED_MESSAGE: &str = "We have received your return, and refund its price.";

/// The events that cause a message.
pub(super) const KINDS: [EventKind; 3] =
    [EventKind::Confirmed, EventKind::Expired, EventKind::Returned];

/// The pause of the sender when the outbox is empty, or after a failure.
const SENDER_PAUSE: Duration = Duration::from_millis(250);

/// Writes the messages and the bonus points of these events to the outbox, and refunds returns.
pub(super) async fn process(
    deliveries: &[Delivery],
    settings: &ShopSettings,
    catalogue: &ShopCatalogue,
    client: &Client,
    database: &Database,
) -> Result<(), ShopError> {
    let mut entries = Vec::new();
    for delivery in deliveries {
        let event = delivery.event();
        let (order, _) = order_of(event.id, delivery.texts());
        let cents = catalogue.cents(event.product, event.quantity);
        // The buyer gets one point for each euro.
        let (purpose, message, points) = match event.kind {
            // No money is due for an exchange or a transfer.
            _ if event.part_of().is_some() => continue,
            EventKind::Confirmed => ("paid", PAID_MESSAGE, cents / 100),
            EventKind::Expired => ("expired", EXPIRED_MESSAGE, 0),
            EventKind::Returned => {
                let payment = payment_of(delivery, client).await?;
                let provider = PaymentProvider::open(settings)?;
                provider.credit(event.id.to_string(), order, payment, cents).await?;
                ("returned", RETURNED_MESSAGE, -cents / 100)
            }
            _ => continue,
        };
        let user = event.user;
        let sequence = event.sequence;
        let mut add = |key, content| entries.push(OutboxEntry { key, user, sequence, content });
        // All items of an order share the key of its message.
        add(format!("{order}/{purpose}"), OutboxContent::Mail(message.to_owned()));
        if points != 0 {
            add(format!("{}/points", event.id), OutboxContent::Points(points));
        }
    }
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

/// The payment that has bought the order of a return. Its event lacks it if staff have named the
/// order, and not its reference.
async fn payment_of(delivery: &Delivery, client: &Client) -> Result<PaymentId, ShopError> {
    let parse = |text: Option<&str>| text?.parse().ok();
    if let Some(payment) = parse(delivery.texts().payment()) {
        return Ok(payment);
    }
    let (order, version) = order_of(delivery.event().id, delivery.texts());
    let sold = match client.whole_order(order).await {
        Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => None,
        result => result?,
    };
    let own = PaymentId { order, version: version.max(1) };
    Ok(sold.and_then(|sold| parse(sold.payment())).unwrap_or(own))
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
