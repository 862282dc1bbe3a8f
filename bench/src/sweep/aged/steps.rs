//! Fills and ages a ledger, and sends it the commands that cause the most work.

use std::ops::Range;
use std::time::Duration;

use sluice_core::ledger::command::{
    BasketCommand, CartCommand, CartTerms, CommandBatch as Batch, ReserveCommand, TicketVerdict,
};
use sluice_protocol::Status::{Confirmed, Done, Reserved};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, OfferTerms,
    PARTS_PER_FRAME_MAX, Packed, ProductChange, RoomTerms, SlotSeries, SteerAction, SteerSaleItem,
    StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::payment::{Reference, SettleItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductKey, ReservationKey};

use super::timed_ledger::{StepResult, TimedLedger};

pub(super) const HOUR_MS: u64 = 3_600_000;
const STOCK: u64 = 1_000_000_000;

/// The carts and the users begin above those of the scripts.
const FIRST_ORDER: u64 = 1 << 40;

/// The bundles of a large cart, and the parts that each of them has.
const BUNDLES: Range<u64> = 5_000_000..5_000_099;
const PARTS: u64 = 8;

/// One unit in the cart with this number, whose user has the same number.
struct PlannedItem {
    cart: u64,
    product: u64,
    is_first: bool,
}

pub(super) fn run_steps(shop: &mut TimedLedger, orders: u64, products: u64) -> StepResult {
    sell_and_limit(shop, orders, products)?;
    end_large_carts(shop)?;
    repeat_drop(shop, products)?;
    run_drops_together(shop, products)?;
    shop.begin("apply ten further drops");
    create_hourly_drops(shop, "again", products)
}

fn sell_and_limit(shop: &mut TimedLedger, orders: u64, products: u64) -> StepResult {
    shop.begin("fill a drop with products");
    shop.send(Batch::RecordCatalogue, [0], 1, Done)?;
    let filled = new_products(DropCalendar::once(0, NEVER), (1..=products).map(ProductKey::from));
    create_drop(shop, "aged", &filled)?;

    shop.begin("hold and settle the orders");
    let sold = FIRST_ORDER..FIRST_ORDER + orders;
    let item = |cart| PlannedItem { cart, product: 1 + cart % products, is_first: true };
    for first in sold.clone().step_by(ITEMS_MAX) {
        let carts = (first..sold.end).take(ITEMS_MAX);
        let held = hold(shop, carts.map(item), 1, ITEMS_MAX)?;
        settle(shop, held, ITEMS_MAX)?;
    }
    shop.begin("fold the orders");
    shop.wait(25 * HOUR_MS);

    let limited = |limit| DropChange::from(DropTerms { limit, ..filled.terms.clone() });
    shop.begin("give the drop a limit, and sell on");
    change_drop(shop, "aged", 1, &limited(2))?;
    hold(shop, (sold.end..sold.end + 1024).map(item), 1, ITEMS_MAX)?;
    shop.wait(1);
    shop.begin("remove the limit");
    change_drop(shop, "aged", 2, &limited(0))?;
    shop.wait(HOUR_MS);
    shop.begin("forget 20 users at once");
    shop.send(Batch::ForgetUser, sold.take(20), 20, Done)
}

fn end_large_carts(shop: &mut TimedLedger) -> StepResult {
    shop.begin("hold 110 carts of 99 bundles with 8 parts");
    let parts_of = |bundle| bundle * PARTS..(bundle + 1) * PARTS;
    let keys = BUNDLES.chain(BUNDLES.flat_map(parts_of)).map(ProductKey::from);
    let mut change = new_products(DropCalendar::once(0, NEVER), keys);
    for (product, bundle) in change.products.iter_mut().zip(BUNDLES) {
        product.contains = Some(parts_of(bundle).map(|part| (part.into(), 1)).collect());
    }
    create_drop(shop, "bundles", &change)?;
    let carts = 2 * FIRST_ORDER..2 * FIRST_ORDER + 110;
    let items = carts.flat_map(|cart| {
        BUNDLES.map(move |product| PlannedItem {
            cart,
            product,
            is_first: product == BUNDLES.start,
        })
    });
    let mut held = hold(shop, items, BUNDLES.count() as u8, 10 * BUNDLES.count())?;
    shop.begin("settle 100 of them at once");
    held.truncate(100);
    settle(shop, held, 100)?;
    shop.begin("call off the other ten");
    call_off(shop, ["bundles".to_owned()])
}

fn repeat_drop(shop: &mut TimedLedger, products: u64) -> StepResult {
    shop.begin("apply a drop with new products");
    for number in 0..15 {
        let calendar = DropCalendar::once(shop.now_ms + HOUR_MS, shop.now_ms + 2 * HOUR_MS);
        let mut change = new_products(calendar, skus("weekly", products));
        change.terms.room = Some(RoomTerms::default());
        change.products.retain(|_| number == 0);
        create_drop(shop, &format!("weekly-{number}"), &change)?;
        if number == 0 {
            shop.begin("offer them in 14 more drops, in turn");
        }
        [HOUR_MS, HOUR_MS, 1, 1].into_iter().for_each(|duration_ms| shop.wait(duration_ms));
    }
    Ok(())
}

/// Each drop has products of its own, so the ledger gets ten times as many.
fn run_drops_together(shop: &mut TimedLedger, products: u64) -> StepResult {
    shop.begin("apply ten such drops");
    create_hourly_drops(shop, "hourly", products)?;
    shop.begin("begin a slot in all ten at once");
    shop.wait(HOUR_MS);
    shop.begin("call off all ten at once");
    call_off(shop, (0..10).map(|number| format!("hourly-{number}")))
}

/// Ten drops whose next slot begins in an hour.
fn create_hourly_drops(shop: &mut TimedLedger, name: &str, products: u64) -> StepResult {
    let hourly = Renewal::new("UTC", Duration::from_millis(HOUR_MS), [shop.now_ms]);
    let slots = Vec::from_iter(hourly.map(|it| SlotSeries { starts: it, ends: it }));
    let calendar = DropCalendar { slots, ..DropCalendar::once(shop.now_ms, NEVER) };
    (0..10).map(|number| format!("{name}-{number}")).try_for_each(|name| {
        create_drop(shop, &name, &new_products(calendar.clone(), skus(&name, products)))
    })
}

/// A drop that creates and offers these products.
fn new_products(calendar: DropCalendar, keys: impl Iterator<Item = ProductKey>) -> DropChange {
    let mut change = DropChange::from(DropTerms::new(calendar));
    for product in keys {
        change.offers.push((product.clone(), Some(OfferTerms::new(STOCK))));
        let stock = Some(StockChange::Create(Some(STOCK)));
        change.products.push(ProductChange { product, stock, contains: None, is_capacity: None });
    }
    change
}

fn create_drop(shop: &mut TimedLedger, name: &str, change: &DropChange) -> StepResult {
    change_drop(shop, name, 0, change)
}

fn change_drop(
    shop: &mut TimedLedger,
    name: &str,
    revision: u64,
    change: &DropChange,
) -> StepResult {
    let bytes = change.to_packed();
    let number = revision + 1;
    shop.send(Batch::StageDrop, DropPartItem::split(number, &bytes), PARTS_PER_FRAME_MAX, Done)?;
    let secret = KeySecret([1; 32]);
    let commit = CommitDropItem::new(name_of(name), revision, number, bytes.len(), secret);
    shop.send(Batch::CommitDrop, [commit], 1, Done)
}

/// Holds carts that have `item_count` items each, and returns their references.
fn hold(
    shop: &mut TimedLedger,
    items: impl Iterator<Item = PlannedItem>,
    item_count: u8,
    entry_len: usize,
) -> StepResult<Vec<Reference>> {
    let batches_of = |entry: &[PlannedItem]| {
        let mut texts = Vec::new();
        for item in entry {
            let order = item.order();
            let id = order.text().filter(|_| item.is_first).unwrap_or_default().as_bytes();
            TextFields { id, ..TextFields::NONE }.encode(&mut texts);
        }
        let commands = entry.iter().map(|item| item.command(item_count));
        vec![Batch::Texts(texts), Batch::Cart(commands.collect())]
    };
    let answered = shop.exchange(batches_of, items, entry_len, Reserved)?;
    let firsts = answered.into_iter().filter(|(item, _)| item.is_first);
    let references = firsts.map(|(item, answer)| answer.reference_in(item.order().id()));
    Ok(references.map(|reference| reference.expect("the cart is held")).collect())
}

fn settle(shop: &mut TimedLedger, held: Vec<Reference>, entry_len: usize) -> StepResult {
    let batches_of = |entry: &[Reference]| {
        let mut texts = Vec::new();
        for payment in entry.iter().map(ToString::to_string) {
            TextFields { note: payment.as_bytes(), ..TextFields::NONE }.encode(&mut texts);
        }
        let items = entry.iter().map(|reference| SettleItem::new(*reference, false));
        vec![Batch::Texts(texts), Batch::Settle(items.collect())]
    };
    shop.exchange(batches_of, held, entry_len, Confirmed).map(drop)
}

fn call_off(shop: &mut TimedLedger, names: impl IntoIterator<Item = String>) -> StepResult {
    let item = |name: String| {
        SteerSaleItem::new(name_of(&name), &SteerAction::CallOff).expect("it has no message")
    };
    shop.send(Batch::SteerSale, names.into_iter().map(item), 10, Done)?;
    (0..10).for_each(|_| shop.wait(1));
    Ok(())
}

fn skus(prefix: &str, count: u64) -> impl Iterator<Item = ProductKey> {
    (0..count).map(move |number| format!("{prefix}-{number}").parse().expect("the SKU is valid"))
}

fn name_of(text: &str) -> SaleName {
    SaleName::new(text).expect("the name is valid")
}

impl PlannedItem {
    fn order(&self) -> ReservationKey {
        cart_order_id(&self.cart.to_string(), 1)
    }

    fn command(&self, item_count: u8) -> CartCommand {
        let units = ReserveCommand {
            id: self.order().id().0,
            product: self.product,
            user: self.cart,
            quantity: 1,
            ticket: TicketVerdict::Absent,
            hold_ms: None,
        };
        let terms = CartTerms::new(CartStamp::None, self.cart).as_purchase();
        CartCommand { item: BasketCommand { item_count, ..units.into() }, terms }
    }
}
