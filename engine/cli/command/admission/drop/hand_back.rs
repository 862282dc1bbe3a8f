//! `sluice drop hand-back`: ends the holds and the late payments of a drop, and writes its free
//! units off, so that the shop can sell them elsewhere.
//!
//! The ledger makes each step at once, and a unit is printed only after its write-off. The ids of
//! the write-offs follow from the drop, so a repeated command prints the units of a lost answer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, Error, Lookup, NamedReservation, PaymentState, ProductId, ReservationKey,
    ReservationState, StockChange,
};
use sluice_protocol::drops::{DropProduct, DropStatus};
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
    /// The items of this drop that are held, or whose slow payment can still buy them.
    unpaid: Vec<NamedReservation>,
    /// The units that stay for the slow payments of other drops.
    awaited: u64,
    /// Another drop that runs or is still to come, and so keeps all units.
    later_drop: Option<SaleName>,
    /// The units that earlier commands have handed back.
    earlier: u64,
    /// The number in the id of the next write-off.
    next_number: u32,
}

impl HandBackArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.run_on_drop("sluice product write-off", async |client, status, at| {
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
                let rows = before.iter().map(|it| it.row(it.free() + it.held()));
                let output = CommandOutput::confirmation_required(fields);
                return Ok(with_tables(output, rows.collect(), refunds));
            }
            let report = client.call_off_drop(&self.drop.name).await?.report();
            if !report.is_success {
                return CommandOutput::of("drop call-off", fields, &report);
            }
            await_cancels(client, &self.drop.name).await?;
            let leftovers = read_leftovers(client, &status).await?;
            let written = stream::iter(&leftovers).map(|it| it.write_off(client, &status));
            let units: Vec<u64> = written.buffered(PRODUCTS_AT_ONCE).try_collect().await?;
            let rows = leftovers.iter().zip(units).map(|(it, units)| it.row(units));
            Ok(with_tables(CommandOutput::success("handed_back", fields), rows.collect(), refunds))
        })
    }
}

impl Leftover {
    fn free(&self) -> u64 {
        if self.later_drop.is_some() { 0 } else { self.product.free.saturating_sub(self.awaited) }
    }

    /// The units that the end of the drop's holds will add.
    fn held(&self) -> u64 {
        let held = self.unpaid.iter().filter(|it| it.state == ReservationState::Held);
        held.filter(|_| self.later_drop.is_none()).map(|it| u64::from(it.quantity)).sum()
    }

    fn row(&self, units: u64) -> Json {
        let stays_for = match (self.later_drop, self.awaited) {
            (Some(name), _) => Some(format!("the drop {}", name.as_str())),
            (None, 0) => None,
            (None, units) => Some(format!("{units} in slow payments of other drops")),
        };
        let product = product_json(&self.product.product);
        json!({ "product": product, "units": self.earlier + units, "new": units, "rest_stays_for": stays_for })
    }

    /// Returns the units that have left the stock.
    async fn write_off(&self, client: &Client, drop: &DropStatus) -> Result<u64, CommandError> {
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
        }
        Ok(self.free())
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
    let mut products = client.drop_calls(drop.name.as_str())?.products(None).await?;
    products.retain(|it| it.offer.is_some() && it.stock.is_some() && !it.is_capacity);
    let leftovers = stream::iter(products).map(async |product| {
        let is_own =
            |it: &NamedReservation| it.texts.round().is_some_and(|it| it.drop == drop.name);
        let (unpaid, others): (Vec<_>, Vec<_>) =
            unpaid_items(client, &product).await?.into_iter().partition(is_own);
        let ended = others.iter().filter(|it| it.state != ReservationState::Held);
        let awaited = ended.map(|it| u64::from(it.quantity)).sum();
        let (earlier, next_number) = earlier_write_offs(client, drop, product.id).await?;
        let later_drop = later_drops.get(&product.id).copied();
        Ok(Leftover { product, unpaid, awaited, later_drop, earlier, next_number })
    });
    leftovers.buffered(PRODUCTS_AT_ONCE).try_collect().await
}

/// A drop that has not ended for each product that has one.
async fn later_drops(client: &Client) -> Result<BTreeMap<ProductId, SaleName>, Error> {
    let mut found = BTreeMap::new();
    for sale in client.sales().await? {
        let calls = client.drop_calls(sale.name.as_str())?;
        if let Some((status, at)) = calls.status().await?
            && !has_ended(&status, at.time_ms)
        {
            let offered = calls.products(None).await?.into_iter().filter(|it| it.offer.is_some());
            found.extend(offered.map(|it| (it.id, status.name)));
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
    let rows = leftovers.iter().flat_map(|it| &it.unpaid).map(|item| {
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
