//! The worker of the group `offers`. It tells each buyer how the wait of their cart has ended. A
//! shop that stores cards would charge or release them here.

use sluice_client::shop::ShopEvent;
use sluice_client::{ListStep, Shop, Utc};

use super::groups::{RETRY_PAUSE, WorkerContext};
use crate::database::{Database, OutboxContent, OutboxEntry};
use crate::settings::ShopError;

/// Returns only if the shop has no raffle.
pub(super) async fn announce_forever(context: &WorkerContext) {
    if !context.settings.raffle {
        return;
    }
    let shop = Shop::new(context.client.clone());
    loop {
        let handler = |event| write_mail(event, &context.database);
        if let Err(error) = shop.consume("offers", handler).await {
            tracing::warn!(%error, "the consumer of offers failed; it joins again");
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

async fn write_mail(event: ShopEvent, database: &Database) -> Result<(), ShopError> {
    let (cart, text) = match event {
        ShopEvent::CartOffered { cart, deadline_ms, .. } => {
            (cart, format!("We hold a pair for you. Log in and pay by {}.", Utc(deadline_ms)))
        }
        ShopEvent::CartLost { reason: ListStep::Withdrawn | ListStep::Forgotten, .. } => {
            return Ok(());
        }
        ShopEvent::CartLost { cart, .. } => (cart, "Sorry, we have no pair for you.".to_owned()),
        _ => return Ok(()),
    };
    let entry = OutboxEntry {
        // A repeated event has the same sequence, so it adds no second mail.
        key: format!("{}/{}", cart.name, cart.sequence),
        user: cart.user.id(),
        sequence: cart.sequence,
        content: OutboxContent::Mail(text),
    };
    while let Err(error) = database.add_to_outbox(std::slice::from_ref(&entry)).await {
        tracing::warn!(%error, "cannot store a mail; the worker tries again");
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Ok(())
}
