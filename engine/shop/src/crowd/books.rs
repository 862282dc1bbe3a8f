//! Reads the books of the engine, of the shop and of the payment provider, when they have settled.
//!
//! Deliberately not here: the comparison of the books (`audit`).

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, OpenFlags};
use sluice_audit::BookedUnits;
use sluice_client::{Client, Event, ProductId, ReservationId, Schedule, Start, UserId};

use crate::catalogue::ShopCatalogue;
use crate::database::{
    Database, Inbox, OrderRow, OrderStage, PaymentId, PaymentOutcome, ReturnRow,
};
use crate::settings::{SALE, ShopError, ShopSettings};
use crate::workers::{GROUPS, RowComparison, order_of, reconcile_once};

/// A row of the provider's books.
#[derive(Clone, Debug)]
pub struct ProviderCharge {
    /// The amount.
    pub cents: i64,
    /// Such as `open`, `failed`, `charged` or `voided`.
    pub state: String,
    /// The number of callbacks that the shop has not answered yet.
    pub callbacks_left: i64,
}

/// An event, and the order to which it belongs.
#[derive(Clone, Copy, Debug)]
pub struct ItemEvent {
    /// The event.
    pub event: Event,
    /// The id of the order.
    pub order: ReservationId,
    /// The version of the order.
    pub version: u16,
    /// The payment that has bought it.
    pub payment: Option<PaymentId>,
}

/// All books, as of one event of the engine.
#[derive(Debug, Default)]
pub struct ShopBooks {
    /// The counters of the engine.
    pub units: BTreeMap<ProductId, BookedUnits>,
    /// What the shop sells.
    pub catalogue: ShopCatalogue,
    /// When the sale has closed or will close, in milliseconds since 1970. 0 means never.
    pub schedule: Schedule,
    /// The gateway's limit for each address.
    pub requests_per_second: u32,
    /// All events of its products, from the first one on.
    pub events: Vec<ItemEvent>,
    /// The order rows of all users.
    pub orders: Vec<OrderRow>,
    /// The rows of all returns.
    pub returns: Vec<ReturnRow>,
    /// The cents that the provider has paid back for the returns of each order.
    pub credits: BTreeMap<ReservationId, i64>,
    /// The shop's payments.
    pub payments: BTreeMap<PaymentId, PaymentOutcome>,
    /// The provider's books.
    pub charges: BTreeMap<PaymentId, ProviderCharge>,
    /// The result of the shop's own reconciliation.
    pub reconciliation: RowComparison,
    /// The inbox of each user of the crowd.
    pub inboxes: BTreeMap<UserId, Inbox>,
}

impl ShopBooks {
    /// The sequence of the last event up to this ledger time. 0 if there is none.
    pub(super) fn sequence_at(&self, time_ms: u64) -> u64 {
        let count = self.events.partition_point(|item| item.event.time_ms <= time_ms);
        self.events[..count].last().map_or(0, |item| item.event.sequence)
    }
}

/// The sums over all sizes of the shoe.
pub(super) fn add_up_pairs(
    units: &BTreeMap<ProductId, BookedUnits>,
    catalogue: &ShopCatalogue,
) -> BookedUnits {
    let sizes = catalogue.shoes().filter_map(|shoe| units.get(&shoe.id));
    sizes.fold(BookedUnits::default(), |sum, it| BookedUnits {
        stock: sum.stock + it.stock,
        free: sum.free + it.free,
        held: sum.held + it.held,
        sold: sum.sold + it.sold,
    })
}

/// Reads the counters of all sizes, and adds them up.
pub(super) async fn count_pairs(
    client: &Client,
    catalogue: &ShopCatalogue,
) -> Result<BookedUnits, ShopError> {
    Ok(add_up_pairs(&read_units(client, catalogue).await?, catalogue))
}

/// Reads all books once.
///
/// # Errors
/// A book cannot be read, or the work for these users has not settled. A later call may succeed.
pub(super) async fn read_settled(
    client: &Client,
    database: &Database,
    settings: &ShopSettings,
    users: &[UserId],
) -> Result<ShopBooks, ShopError> {
    let last = client.stream_bounds().await?.last;
    for name in GROUPS {
        if client.group(name).await?.ok_or("a consumer group is missing")?.cursor < last {
            return Err(format!("the consumer group {name} lags").into());
        }
    }
    if database.unsent_messages().await? > 0 {
        return Err("the outbox has unsent messages".into());
    }
    let catalogue = ShopCatalogue::read(settings, client).await?;
    let events = read_events(client, &catalogue, last).await?;
    let path = settings.data.join("provider.sqlite");
    // The provider's books are read before the payments: a finished callback has stored its row.
    let ShopBooks { charges, credits, .. } =
        tokio::task::spawn_blocking(move || read_provider(&path)).await??;
    let own = events.iter().filter(|item| users.contains(&item.event.user));
    let stages = own.filter_map(|item| Some((item.order, OrderStage::after(item.event.kind)?)));
    for (id, stage) in stages.collect::<BTreeMap<_, _>>() {
        let is_called_back =
            charges.iter().any(|(paid, it)| paid.order == id && it.callbacks_left > 0);
        if stage == OrderStage::Held || is_called_back {
            return Err(format!("order {id} is in progress").into());
        }
    }
    let mut books = ShopBooks {
        units: read_units(client, &catalogue).await?,
        catalogue,
        schedule: client.sale(SALE).await?.ok_or("the sale is missing")?.settings.schedule(),
        requests_per_second: settings.requests_per_second,
        events,
        orders: database.all_orders().await?,
        returns: database.all_returns().await?,
        credits,
        payments: database.all_payments().await?.into_iter().collect(),
        charges,
        reconciliation: reconcile_once(settings, client, database).await?,
        inboxes: BTreeMap::new(),
    };
    if client.stream_bounds().await?.last != last {
        return Err("other buyers are changing the stock".into());
    }
    for user in users {
        books.inboxes.insert(*user, database.inbox(*user).await?);
    }
    Ok(books)
}

async fn read_units(
    client: &Client,
    catalogue: &ShopCatalogue,
) -> Result<BTreeMap<ProductId, BookedUnits>, ShopError> {
    let mut units = BTreeMap::new();
    for article in &catalogue.0 {
        let product =
            client.product(article.id).await?.ok_or("a product of the shop does not exist")?;
        units.insert(product.id, BookedUnits::from(&product));
    }
    Ok(units)
}

async fn read_events(
    client: &Client,
    catalogue: &ShopCatalogue,
    last: u64,
) -> Result<Vec<ItemEvent>, ShopError> {
    let mut tail = client.tail(Start::After(0)).await?;
    let mut all = Vec::new();
    while tail.last_sequence() < last {
        let batch = tail.next(Duration::from_secs(1)).await?;
        if batch.gap.is_some() {
            return Err("old events are deleted; start a new shop".into());
        }
        for (&event, texts) in batch.with_texts() {
            let (order, version) = order_of(event.id, texts);
            let payment = texts.payment().and_then(|id| id.parse().ok());
            all.push(ItemEvent { event, order, version, payment });
        }
    }
    all.retain(|item| catalogue.article(item.event.product).is_some());
    Ok(all)
}

/// Reads only the charges and the credits.
fn read_provider(path: &Path) -> Result<ShopBooks, ShopError> {
    let books = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    let mut query = books.prepare("SELECT order_id, cents, state, callbacks_left FROM charges")?;
    let mut rows = query.query([])?;
    let mut charges = BTreeMap::new();
    while let Some(row) = rows.next()? {
        let charge =
            ProviderCharge { cents: row.get(1)?, state: row.get(2)?, callbacks_left: row.get(3)? };
        charges.insert(row.get::<_, String>(0)?.parse()?, charge);
    }
    let mut query = books.prepare("SELECT order_id, SUM(cents) FROM credits GROUP BY order_id")?;
    let mut rows = query.query([])?;
    let mut credits = BTreeMap::new();
    while let Some(row) = rows.next()? {
        credits.insert(row.get::<_, String>(0)?.parse()?, row.get(1)?);
    }
    Ok(ShopBooks { charges, credits, ..ShopBooks::default() })
}
