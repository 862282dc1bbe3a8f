//! The three consumer groups of the shop, and the loop that passes their events to the workers.
//!
//! The loop acknowledges a batch of events only after the worker has committed it. If the worker
//! fails, the loop repeats the same batch until it succeeds. So no event overtakes another, and an
//! outage of the database causes lag, but no dead letters.

use std::time::Duration;

use sluice_client::{Client, ConsumerBuilder, ConsumerMessage, Delivery, EventKind, GroupSettings};

use super::{messages, orders, stock_line};
use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::settings::{ShopError, ShopSettings};

/// The names of the consumer groups.
pub const GROUPS: [&str; 3] =
    [ShopGroup::Orders.name(), ShopGroup::Messages.name(), ShopGroup::StockLine.name()];

/// While the group `orders` lags by this number of events, the engine accepts no reservations, and
/// the line pauses.
pub const ORDERS_LAG_MAX: u64 = 500;

/// After this time without a heartbeat, another process gets the events of a killed worker.
const SESSION_TIMEOUT_MS: u32 = 3_000;

/// The largest number of events in one transaction.
const BATCH_MAX: usize = 128;

/// The pause after a failure.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Creates the groups that do not exist yet. They start with the first event.
///
/// # Errors
/// The engine does not answer, or refuses the settings.
pub async fn create_groups(client: &Client, catalogue: &ShopCatalogue) -> Result<(), ShopError> {
    for group in [ShopGroup::Orders, ShopGroup::Messages, ShopGroup::StockLine] {
        group.builder(client, catalogue).create_group().await?;
    }
    Ok(())
}

/// What the workers of a process share.
pub(super) struct WorkerContext {
    pub(super) settings: ShopSettings,
    pub(super) catalogue: ShopCatalogue,
    pub(super) client: Client,
    pub(super) database: Database,
}

/// A consumer group. Each has its own cursor, so slow mail does not delay the orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ShopGroup {
    Orders,
    Messages,
    StockLine,
}

impl ShopGroup {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Orders => "orders",
            Self::Messages => "messages",
            Self::StockLine => "stock-line",
        }
    }

    /// Processes the events of the group. It never returns.
    pub(super) async fn consume(self, shop: &WorkerContext) {
        loop {
            if let Err(error) = self.join_and_consume(shop).await {
                tracing::warn!(group = self.name(), %error, "the consumer failed; it joins again");
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn join_and_consume(self, shop: &WorkerContext) -> Result<(), ShopError> {
        let group = self.name();
        let mut consumer = self.builder(&shop.client, &shop.catalogue).open().await?;
        while let Some(batch) = consumer.next_batch(BATCH_MAX).await {
            let mut deliveries = Vec::new();
            for message in batch? {
                match message {
                    ConsumerMessage::Event(delivery) => deliveries.push(delivery),
                    _ => tracing::error!(
                        group,
                        "the group has missed events: run `sluice reconcile`"
                    ),
                }
            }
            while let Err(error) = self.process(&deliveries, shop).await {
                tracing::warn!(group, %error, "cannot store events; the worker tries again");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            for delivery in deliveries {
                // A revoked event is delivered again, and then changes nothing.
                let _ = delivery.ack();
            }
        }
        Ok(())
    }

    async fn process(self, deliveries: &[Delivery], shop: &WorkerContext) -> Result<(), ShopError> {
        let WorkerContext { settings, catalogue, client, database } = shop;
        match self {
            Self::Orders => orders::process(deliveries, database).await,
            Self::Messages => {
                messages::process(deliveries, settings, catalogue, client, database).await
            }
            Self::StockLine => stock_line::process(deliveries, client, database).await,
        }
    }

    fn builder(self, client: &Client, catalogue: &ShopCatalogue) -> ConsumerBuilder {
        let kinds: &[EventKind] = match self {
            Self::Orders => &orders::KINDS,
            Self::Messages => &messages::KINDS,
            Self::StockLine => &stock_line::KINDS,
        };
        let mut settings = GroupSettings {
            kinds: kinds.iter().fold(0, |mask, kind| mask | kind.bit()),
            session_timeout_ms: SESSION_TIMEOUT_MS,
            admission_lag_max: if self == Self::Orders { ORDERS_LAG_MAX } else { 0 },
            ..GroupSettings::default()
        };
        // If the filter is too short for the catalogue, the group gets the events of all products.
        if let Some(filter) = settings.products.get_mut(..catalogue.0.len()) {
            filter.iter_mut().zip(&catalogue.0).for_each(|(slot, article)| *slot = article.id);
        }
        // The loop repeats a failed batch itself, so a delivery may stay open during an outage.
        client.consume(self.name()).settings(settings).redeliver_after(Duration::from_hours(24))
    }
}
