//! `sluice drop hand-back`: ends the holds and the late payments of a drop, and writes its free
//! units off, so that the shop can sell them elsewhere.
//!
//! The ledger makes each step at once, and a unit is printed only after its write-off. The ids of
//! the write-offs follow from the drop, so a repeated command prints the units of a lost answer.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Error, Lookup, NamedReservation, PaymentState, Product, ProductId, ProductKey,
    ReservationKey, ReservationState, StockChange,
};
use sluice_protocol::drops::{DropProduct, DropResults, DropStatus, NEVER};
use sluice_protocol::limits::{QUANTITY_MAX, RESERVATIONS_PAGE_MAX};
use sluice_protocol::sale::SaleName;

use super::DropNameArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json, user_json};

/// The products that the command works on at the same time.
const PRODUCTS_AT_ONCE: usize = 32;
/// A refused write-off leaves an id that the ledger forgets. So a search ends only after this many
/// unused ones.
const IDS_AT_ONCE: u32 = 4;
/// How long the ledger gets to cancel the holds.
const CANCEL_TIME_MAX: Duration = Duration::from_mins(1);
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Arguments of `sluice drop hand-back`.
#[derive(Debug, Args)]
pub struct HandBackArgs {
    /// Do it. Without this flag, the command only shows the units, and who would be refunded
    #[arg(long)]
    yes: bool,

    #[command(flatten)]
    drop: DropNameArgs,
}

/// One product of the drop, before its write-off.
struct Leftover {
    product: DropProduct,
    /// False for a bundle, a capacity and an unlimited product, which are in no warehouse.
    is_goods: bool,
    /// The items of this drop that are held, or whose slow payment can still buy them.
    unpaid: Vec<NamedReservation>,
    /// The units that stay for the slow payments of other drops.
    awaited: u64,
    /// What still sells the product, and so keeps all units.
    other_use: Option<String>,
    /// The units that earlier commands have handed back.
    earlier: u64,
    /// The number in the id of the next write-off.
    next_number: u32,
}

impl HandBackArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.run_on_drop(async |client, status, at| {
            let fields = json!({ "drop": self.drop.name });
            if !has_ended(&status, at.time_ms) {
                let hint = "End the drop first, with `sluice drop end`.";
                return Ok(CommandOutput::refusal("not_ended", fields).note(hint));
            }
            if status.terms.as_ref().is_some_and(|terms| terms.added.has_usual_orders) {
                let hint = "The goods of a deal go on selling, so nothing is left to hand back.";
                return Ok(CommandOutput::refusal("usual_orders", fields).note(hint));
            }
            let before = read_leftovers(client, &status).await?;
            let refunds = refund_rows(&before);
            if !self.yes {
                let goods = before.iter().filter(|it| it.is_goods);
                let rows = goods.map(|it| it.row(it.free() + it.held(), it.free() + it.held()));
                let output = CommandOutput::confirmation_required(fields);
                return Ok(with_tables(output, rows.collect(), refunds));
            }
            let report = client.call_off_drop(&self.drop.name).await?.report();
            if !report.is_success {
                return CommandOutput::of("drop call-off", fields, &report);
            }
            await_cancels(client, &self.drop.name).await?;
            let mut leftovers = read_leftovers(client, &status).await?;
            leftovers.retain(|it| it.is_goods);
            let written = stream::iter(&leftovers).map(|it| it.write_off(client, &status));
            let new: Vec<u64> = written.buffered(PRODUCTS_AT_ONCE).try_collect().await?;
            let rows = leftovers.iter().zip(new).map(|(it, new)| it.row(it.free(), new));
            Ok(with_tables(CommandOutput::success("handed_back", fields), rows.collect(), refunds))
        })
    }
}

impl Leftover {
    fn free(&self) -> u64 {
        if self.other_use.is_some() { 0 } else { self.product.free.saturating_sub(self.awaited) }
    }

    /// The units that the end of the drop's holds will add.
    fn held(&self) -> u64 {
        let held = self.unpaid.iter().filter(|it| it.state == ReservationState::Held);
        held.filter(|_| self.other_use.is_none()).map(|it| u64::from(it.quantity)).sum()
    }

    fn row(&self, units: u64, new: u64) -> Json {
        let awaited = format!("{} in slow payments of other drops", self.awaited);
        json!({
            "product": product_json(&self.product.product),
            "units": self.earlier + units,
            "new": new,
            "rest_stays_for": self.other_use.clone().or((self.awaited > 0).then_some(awaited)),
        })
    }

    /// Returns the units that it has written off, and that no simultaneous command has.
    async fn write_off(&self, client: &Client, drop: &DropStatus) -> Result<u64, CommandError> {
        let mut new = 0;
        let mut left = self.free();
        for number in self.next_number.. {
            let units = left.min(QUANTITY_MAX.into());
            if units == 0 {
                break;
            }
            let id = write_off_id(drop, self.product.id, number);
            let change = StockChange::new(self.product.id, units as u32).with_key(id);
            let report = client.write_off_with(change).await?.report();
            if !report.is_success {
                let product = &self.product.product;
                let message = format!("{product} has changed meanwhile. Repeat the command");
                return Err(CommandError::new(Exit::Refused, report.status.name(), message));
            }
            left -= units;
            new += if report.repeated == Some(true) { 0 } else { units };
        }
        Ok(new)
    }
}

fn has_ended(status: &DropStatus, now_ms: u64) -> bool {
    status.called_off_ms.is_some()
        || status.terms.as_ref().is_none_or(|terms| terms.calendar.round_at(now_ms).is_none())
}

fn write_off_id(drop: &DropStatus, product: ProductId, number: u32) -> ReservationKey {
    format!("hand-back:{}:{}:{}:{number}", drop.name.as_str(), drop.id, product.0).into()
}

async fn read_leftovers(client: &Client, drop: &DropStatus) -> Result<Vec<Leftover>, Error> {
    let later_drops = &later_drops(client).await?;
    let usual_products = &usual_products(client).await?;
    let products = sold_products(client, drop.name).await?;
    let capacities: Vec<_> = products.iter().filter(|it| it.is_capacity).cloned().collect();
    let is_capacity = |part: &ProductKey| capacities.iter().any(|it| it.product == *part);
    let leftovers = stream::iter(products).map(async |product| {
        let is_goods = product.stock.is_some()
            && !product.is_capacity
            && product.contains.iter().all(|(part, _)| is_capacity(part));
        let is_own =
            |it: &NamedReservation| it.texts.round().is_some_and(|it| it.drop == drop.name);
        let (unpaid, others): (Vec<_>, Vec<_>) =
            unpaid_items(client, &product).await?.into_iter().partition(is_own);
        let ended = others.iter().filter(|it| it.state != ReservationState::Held);
        let awaited = ended.map(|it| u64::from(it.quantity)).sum();
        let (earlier, next_number) = earlier_write_offs(client, drop, product.id).await?;
        let other_use = match later_drops.get(&product.id) {
            Some(name) => Some(format!("the drop {}", name.as_str())),
            None => usual_products.contains(&product.id).then(|| "usual orders".into()),
        };
        Ok(Leftover { product, is_goods, unpaid, awaited, other_use, earlier, next_number })
    });
    leftovers.buffered(PRODUCTS_AT_ONCE).try_collect().await
}

/// The products that a drop offers, and their parts.
async fn sold_products(client: &Client, drop: SaleName) -> Result<Vec<DropProduct>, Error> {
    let mut products = client.drop_calls(drop.as_str())?.products(None).await?;
    let offered = products.iter().filter(|it| it.offer.is_some());
    let mut parts: HashSet<_> =
        offered.flat_map(|it| &it.contains).map(|it| it.0.clone()).collect();
    products.retain(|it| parts.remove(&it.product) || it.offer.is_some());
    // The drop lists a part only after its first order.
    for key in parts {
        let Some(part) = client.product(key.clone()).await? else { continue };
        products.push(DropProduct {
            product: key,
            id: part.id,
            offer: None,
            results: DropResults::default(),
            stock: (!part.terms.unlimited).then_some(part.stock),
            free: part.free,
            contains: Vec::new(),
            is_capacity: part.is_capacity,
        });
    }
    products.sort_by_key(|it| it.product.to_string());
    Ok(products)
}

/// The products that are on sale outside drops, and their parts.
async fn usual_products(client: &Client) -> Result<HashSet<ProductId>, Error> {
    let mut found = HashSet::new();
    let mut products = client.products();
    while let Some(Product { id, terms, draws, retired, at, .. }) = products.next().await? {
        if retired || terms.opens_ms == NEVER || (1..=at.time_ms).contains(&terms.closes_ms) {
            continue;
        }
        found.insert(id);
        if draws > 0 {
            found.extend(client.draws(id).await?.into_iter().flatten().map(|(part, _)| part.id));
        }
    }
    Ok(found)
}

/// A drop that has not ended for each product that has one.
async fn later_drops(client: &Client) -> Result<BTreeMap<ProductId, SaleName>, Error> {
    let mut found = BTreeMap::new();
    for sale in client.sales().await? {
        if let Some((status, at)) = client.drop_calls(sale.name.as_str())?.status().await?
            && !has_ended(&status, at.time_ms)
        {
            let products = sold_products(client, status.name).await?;
            found.extend(products.iter().map(|it| (it.id, status.name)));
        }
    }
    Ok(found)
}

/// The items that are held, or whose slow payment is under way.
async fn unpaid_items(client: &Client, of: &DropProduct) -> Result<Vec<NamedReservation>, Error> {
    use ReservationState::{Cancelled, Expired, Held};
    let mut items = Vec::new();
    for state in [Held, Expired, Cancelled] {
        let lookup = Lookup::of_product(of.id).state(state).limit(RESERVATIONS_PAGE_MAX as u32);
        let mut next = Some(0);
        while let Some(cursor) = next {
            let page = client.look_up(&lookup.clone().cursor(cursor)).await?.unwrap_or_default();
            next = page.next;
            let is_open = |it: &NamedReservation| state == Held || is_slow(it);
            items.extend(page.reservations.into_iter().filter(is_open));
        }
    }
    // A hold can expire between two lookups.
    let mut ids = BTreeSet::new();
    items.retain(|it| ids.insert(it.id));
    Ok(items)
}

fn is_slow(item: &NamedReservation) -> bool {
    item.payment_state == Some(PaymentState::UnderWay)
}

/// The units that were handed back, and the first number after those in use.
async fn earlier_write_offs(
    client: &Client,
    drop: &DropStatus,
    product: ProductId,
) -> Result<(u64, u32), Error> {
    let mut units = 0;
    let mut next_number = 1;
    loop {
        let numbers = next_number..next_number + IDS_AT_ONCE;
        let ids: Vec<_> = numbers.clone().map(|it| write_off_id(drop, product, it).id()).collect();
        let found = client.reservations_by_id(&ids).await?;
        if found.iter().all(Option::is_none) {
            return Ok((units, next_number));
        }
        for (number, used) in numbers.zip(found).filter_map(|(number, it)| Some((number, it?))) {
            next_number = number + 1;
            if used.state == ReservationState::Applied {
                units += u64::from(used.quantity);
            }
        }
    }
}

async fn await_cancels(client: &Client, drop: &str) -> Result<(), CommandError> {
    let deadline = Instant::now() + CANCEL_TIME_MAX;
    while client.drop_calls(drop)?.rounds().await?.iter().any(|it| it.results.ordered.held > 0) {
        if Instant::now() >= deadline {
            let message = "the holds of the drop have not ended yet. Repeat the command";
            return Err(CommandError::new(Exit::Refused, "in_use", message));
        }
        tokio::time::sleep(CANCEL_CHECK_INTERVAL).await;
    }
    Ok(())
}

fn refund_rows(leftovers: &[Leftover]) -> Vec<Json> {
    let rows = leftovers.iter().flat_map(|it| &it.unpaid).filter(|it| !it.is_drawn()).map(|item| {
        json!({
            "order": item.order_key().to_string(),
            "user": user_json(&item.user_key()),
            "product": product_json(&item.product_key()),
            "quantity": item.quantity,
            "unpaid": if is_slow(item) { "slow payment" } else { "hold" },
        })
    });
    rows.collect()
}

fn with_tables(output: CommandOutput, products: Vec<Json>, refunds: Vec<Json>) -> CommandOutput {
    let note = "A payment for one of these orders gets `refund` after the hand-back.";
    let has_refunds = !refunds.is_empty();
    output.table("products", products).table("to_refund", refunds).note_if(has_refunds, note)
}
