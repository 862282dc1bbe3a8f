//! Fills and ages a ledger, and sends it the commands that cause the most work.

use std::ops::Range;
use std::time::Duration;

use sluice_core::ledger::command::{
    BasketCommand, CommandBatch as Batch, PutProductCommand, ReserveCommand, SaleCommand,
    TicketVerdict,
};
use sluice_protocol::Status::{Confirmed, Done, Reserved};
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, OfferTerms,
    PARTS_PER_FRAME_MAX, Packed, ProductChange, RoomTerms, SlotSeries, SteerAction, SteerSaleItem,
    StockChange,
};
use sluice_protocol::key_limit::Renewal;
use sluice_protocol::limits::{ITEMS_MAX, SALE_PRODUCTS_PER_FRAME_MAX};
use sluice_protocol::request::{ProductTerms, PutProductItem};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{ProductId, ProductKey};

use super::timed_ledger::{StepResult, TimedLedger};

pub(super) const HOUR_MS: u64 = 3_600_000;
const STOCK: u64 = 1_000_000_000;

/// The ids and the users begin above those of the scripts.
const FIRST_ORDER: u64 = 1 << 40;

/// The bundles of a large cart, and the parts that each of them has.
const BUNDLES: Range<u64> = 5_000_000..5_000_099;
const PARTS: u64 = 8;

pub(super) fn run_steps(shop: &mut TimedLedger, orders: u64, products: u64) -> StepResult {
    sell_and_limit(shop, orders, products)?;
    end_large_carts(shop)?;
    repeat_drop(shop, products)?;
    run_drops_together(shop, products)?;
    shop.begin("apply ten further drops");
    create_hourly_drops(shop, "again", products)
}

fn sell_and_limit(shop: &mut TimedLedger, orders: u64, products: u64) -> StepResult {
    let name = name_of("aged");
    let ids = (1..=products).map(ProductId);
    shop.begin("fill a sale with products");
    shop.send(Batch::RecordCatalogue, [0], 1, Done)?;
    let put = |id| PutProductItem::new(id, Some(STOCK), ProductTerms::default());
    let puts = ids.clone().map(|id| PutProductCommand::from(&put(id)));
    shop.send(Batch::PutProduct, puts, ITEMS_MAX, Done)?;
    let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
    shop.send(Batch::Sales, [SaleCommand::Put(PutSaleItem::new(name, open))], 1, Done)?;
    let members = ids.map(|id| SaleCommand::AddProduct(SaleProductItem::new(name, id)));
    shop.send(Batch::Sales, members, SALE_PRODUCTS_PER_FRAME_MAX, Done)?;

    shop.begin("reserve and confirm the orders");
    let sold = FIRST_ORDER..FIRST_ORDER + orders;
    let order = |number| reserve(number, 1 + number % products);
    shop.send(Batch::Reserve, sold.clone().map(order), ITEMS_MAX, Reserved)?;
    shop.send(Batch::Confirm, sold.clone().map(u128::from), 3 * ITEMS_MAX, Confirmed)?;
    shop.begin("fold the orders");
    shop.wait(25 * HOUR_MS);

    let limit = |units| SaleCommand::SetLimit(SaleLimitItem::new(name, units));
    shop.begin("give the sale a limit, and sell on");
    shop.send(Batch::Sales, [limit(2)], 1, Done)?;
    shop.send(Batch::Reserve, (sold.end..sold.end + 1024).map(order), ITEMS_MAX, Reserved)?;
    shop.wait(1);
    shop.begin("change the limit 20 times at once");
    shop.send(Batch::Sales, (3..23).map(limit), 20, Done)?;
    shop.begin("remove the limit");
    shop.send(Batch::Sales, [limit(0)], 1, Done)?;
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
    let item_count = BUNDLES.count() as u8;
    let carts = 2 * FIRST_ORDER..2 * FIRST_ORDER + 110;
    let items = carts.clone().flat_map(|cart| {
        BUNDLES.map(move |bundle| BasketCommand { item_count, ..reserve(cart, bundle).into() })
    });
    shop.send(Batch::Basket, items, 10 * BUNDLES.count(), Reserved)?;
    shop.begin("confirm 100 of them at once");
    shop.send(Batch::Confirm, carts.take(100).map(u128::from), 100, Confirmed)?;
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
    let bytes = change.to_packed();
    shop.send(Batch::StageDrop, DropPartItem::split(1, &bytes), PARTS_PER_FRAME_MAX, Done)?;
    let commit = CommitDropItem::new(name_of(name), 0, 1, bytes.len(), KeySecret([1; 32]));
    shop.send(Batch::CommitDrop, [commit], 1, Done)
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

fn reserve(number: u64, product: u64) -> ReserveCommand {
    let ticket = TicketVerdict::Absent;
    ReserveCommand { id: number.into(), product, user: number, quantity: 1, ticket, hold_ms: None }
}

fn name_of(text: &str) -> SaleName {
    SaleName::new(text).expect("the name is valid")
}
