//! No entry does much work, however large the ledger is. These tests count records, events and
//! answers. A second replica has no lookup index, and starts from an image again and again.

use sluice_ledger::Ledger;
use sluice_ledger::command::{
    BasketCommand, CommandBatch as Batch, FORMAT, RaiseLimitsCommand, SaleCommand,
};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::{
    LedgerSettings, ORDER_EVENTS_PER_ENTRY_MAX, RECALLED_ROWS_PER_ENTRY,
};
use sluice_protocol::ProductId;
use sluice_protocol::Status::{self, Busy, Done, Full, LimitReached, Reserved};
use sluice_protocol::basket::SaleLimitItem;
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, OfferTerms, Packed,
    SteerAction, SteerSaleItem,
};
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleName, SaleProductItem};
use sluice_protocol::ticket::KeySecret;

use crate::ledger_support::commands::{TERM, encode_for, entry_at, put_command, reserve_command};
use crate::ledger_support::{RecordedEffects, apply_unobserved, load, sections};

const RETENTION_MS: u64 = 1000;
const HOLD_MS: u32 = 60_000;
const BUYERS: u64 = 2 * RECALLED_ROWS_PER_ENTRY as u64 + 100;

struct TwoReplicas {
    ledger: Ledger,
    other: Ledger,
    format: u8,
    now_ms: u64,
}

fn name(number: u64) -> SaleName {
    SaleName::new(&format!("sale-{number}")).unwrap()
}

fn limit(units: u32) -> Batch {
    Batch::Sales(vec![SaleCommand::SetLimit(SaleLimitItem::new(name(0), units))])
}

impl TwoReplicas {
    /// With the products 1, 2, …
    fn new(format: u8, products: u64, records_max: u32) -> Self {
        let settings = LedgerSettings { records_max, retention_ms: RETENTION_MS };
        let [mut ledger, other] = [1, 2].map(|key| Ledger::new(settings, HashKey::new(key)));
        ledger.set_lookup_index(true);
        let mut shop = Self { ledger, other, format, now_ms: 1000 };
        shop.apply([Batch::PutProduct(
            (1..=products).map(|id| put_command(id, 99_999, HOLD_MS)).collect(),
        )]);
        shop
    }

    fn with_sale(format: u8, products: u64, records_max: u32) -> Self {
        let mut shop = Self::new(format, products, records_max);
        let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
        shop.apply([Batch::Sales(vec![SaleCommand::Put(PutSaleItem::new(name(0), open))])]);
        let add = |id| SaleCommand::AddProduct(SaleProductItem::new(name(0), ProductId(id)));
        shop.apply([Batch::Sales((1..=products).map(add).collect())]);
        shop
    }

    fn with_folded_orders(format: u8, records_max: u32) -> Self {
        let mut shop = Self::with_sale(format, 3, records_max);
        shop.sell(1..BUYERS, 3);
        shop.wait(RETENTION_MS);
        shop
    }

    fn apply(&mut self, batches: impl Into<Vec<Batch>>) -> Vec<Status> {
        let entry = encode_for(&self.ledger, &entry_at(self.now_ms, batches.into()), self.format);
        let [effects, of_other] = [&mut self.ledger, &mut self.other].map(|ledger| {
            let mut effects = RecordedEffects::default();
            ledger.apply(ledger.index() + 1, TERM, &entry, &mut effects).unwrap();
            effects
        });
        assert!(effects == of_other, "the replicas differ");
        effects.answers.iter().map(|answer| answer.status().unwrap()).collect()
    }

    fn reload(&mut self) {
        self.other = load(&sections(&mut self.other), 3).unwrap();
        assert_eq!(self.other.digest(), self.ledger.digest());
    }

    fn wait(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
        self.apply([]);
        while self.ledger.has_due_records() {
            self.apply([]);
        }
    }

    /// Each user buys one unit of one of the first `products`.
    fn sell(&mut self, users: std::ops::Range<u64>, products: u64) {
        let orders = users.clone().map(|it| reserve_command(it.into(), 1 + it % products, it, 1));
        let statuses = self.apply([
            Batch::Reserve(orders.collect()),
            Batch::Confirm(users.map(u128::from).collect()),
        ]);
        assert!(statuses.iter().all(|it| [Reserved, Status::Confirmed].contains(it)));
    }

    /// The drop begins now, and lasts a second.
    fn add_drop(&mut self, number: u64, products: u64) {
        let terms = DropTerms::new(DropCalendar::once(self.now_ms, self.now_ms + 1000));
        let offers = (1..=products).map(|id| (id.into(), Some(OfferTerms::new(999)))).collect();
        let bytes = DropChange { offers, memo: Some(vec![1; 99_999]), ..terms.into() }.to_packed();
        let commit = CommitDropItem::new(name(number), 0, 1, bytes.len(), KeySecret([1; 32]));
        self.apply([Batch::StageDrop(DropPartItem::split(1, &bytes))]);
        assert_eq!(self.apply([Batch::CommitDrop(vec![commit])]), [Done]);
    }
}

/// One unit of each of the first 100 products.
fn large_basket(user: u64) -> impl Iterator<Item = BasketCommand> {
    (1..=100).map(move |id| BasketCommand {
        item_count: 100,
        ..reserve_command(user.into(), id, user, 1).into()
    })
}

#[test]
fn a_new_limit_counts_the_buyers_in_steps_while_the_sale_goes_on() {
    let mut shop = TwoReplicas::with_folded_orders(FORMAT, 99_999);
    assert_eq!(shop.apply([limit(1)]), [Busy]);
    assert_eq!(shop.ledger.totals().records, u64::from(RECALLED_ROWS_PER_ENTRY));
    shop.reload();
    shop.sell(BUYERS..BUYERS + 5, 3);
    shop.reload();
    shop.wait(RETENTION_MS);
    // These are folded between the pass and the repeat.
    shop.sell(BUYERS + 5..BUYERS + 10, 3);
    shop.reload();
    shop.wait(RETENTION_MS);
    assert_eq!(shop.apply([limit(1)]), [Done]);
    assert!((1..BUYERS + 10).all(|user| shop.ledger.sale_units(1, user) == 1));
    let again = [1, BUYERS, BUYERS + 10].map(|it| reserve_command(u128::from(it) << 32, 1, it, 1));
    assert_eq!(shop.apply([Batch::Reserve(again.into())]), [LimitReached, LimitReached, Reserved]);
    shop.reload();
    assert_eq!(TwoReplicas::with_folded_orders(4, 99_999).apply([limit(1)]), [Done]);
}

#[test]
fn a_count_without_space_loses_no_order_and_succeeds_with_more_space() {
    let mut shop = TwoReplicas::with_folded_orders(FORMAT, 20_000);
    assert_eq!([(); 2].map(|()| shop.apply([limit(1)])[0]), [Full, Full]);
    shop.wait(1);
    assert_eq!(shop.ledger.totals().records, 0);
    assert_eq!(shop.ledger.totals().folded_portions, BUYERS - 1);
    shop.apply([Batch::RaiseLimits(vec![RaiseLimitsCommand {
        records_max: 99_999,
        retention_ms: 0,
    }])]);
    assert_eq!(shop.apply([limit(1)]), [Busy]);
    shop.wait(1);
    assert_eq!(shop.apply([limit(1)]), [Done]);
    assert!((1..BUYERS).all(|user| shop.ledger.sale_units(1, user) == 1));
}

#[test]
fn a_withdrawn_limit_counts_no_further_buyers() {
    let mut shop = TwoReplicas::with_folded_orders(FORMAT, 99_999);
    assert_eq!(shop.apply([limit(1), limit(0)]), [Busy, Done]);
    shop.sell(BUYERS..BUYERS + 5, 3);
    shop.wait(RETENTION_MS);
    assert_eq!(shop.ledger.totals().records, 0);
    shop.reload();
}

#[test]
fn the_put_of_a_product_does_not_restart_the_count_of_its_sale() {
    let mut shop = TwoReplicas::with_sale(FORMAT, 300, 99_999);
    shop.sell(1..BUYERS, 300);
    assert_eq!(shop.apply([limit(1)]), [Busy]);
    shop.wait(1);
    let mut put = put_command(1, 99_999, HOLD_MS);
    put.per_user_limit = 5;
    assert_eq!(shop.apply([Batch::PutProduct(vec![put]), limit(1)]), [Done, Done]);
}

#[test]
fn the_change_of_a_large_sale_leaves_room_for_orders() {
    let mut shop = TwoReplicas::with_sale(FORMAT, ORDER_EVENTS_PER_ENTRY_MAX, 99_999);
    let basket = Batch::Basket(vec![reserve_command(1, 1, 1, 1).into()]);
    assert_eq!(shop.apply([limit(1), basket]), [Done, Reserved]);
}

#[test]
fn the_sums_of_a_sale_with_many_products_are_complete_before_its_limit_begins() {
    let mut shop = TwoReplicas::with_sale(FORMAT, 300, 99_999);
    shop.sell(1..2 * BUYERS, 300);
    assert_eq!(shop.apply([limit(1)]), [Busy]);
    assert!(shop.ledger.has_units_to_move());
    shop.wait(1);
    assert_eq!((shop.ledger.products_read_by_limit(1), shop.ledger.sale_units(1, 7)), (0, 1));
    assert_eq!(shop.apply([limit(1)]), [Done]);
}

#[test]
fn one_entry_does_not_read_all_of_a_large_table_that_is_nearly_empty() {
    let mut ledger = Ledger::with_capacity(LedgerSettings::default(), HashKey::new(1), 200_000);
    let open = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
    let sale = vec![
        SaleCommand::Put(PutSaleItem::new(name(0), open)),
        SaleCommand::AddProduct(SaleProductItem::new(name(0), ProductId(1))),
    ];
    let batches = vec![
        Batch::PutProduct(vec![put_command(1, 9, HOLD_MS)]),
        Batch::Sales(sale),
        Batch::Reserve(vec![reserve_command(1, 1, 7, 1)]),
        limit(1),
    ];
    apply_unobserved(&mut ledger, 1000, batches);
    assert_eq!((ledger.has_units_to_move(), ledger.sale_units(1, 7)), (true, 1));
}

#[test]
fn different_kinds_of_large_work_share_the_budget() {
    for (format, third) in [(4, Done), (FORMAT, Busy)] {
        let mut shop = TwoReplicas::with_sale(format, 2000, 99);
        let reserve = Batch::Reserve(vec![reserve_command(1, 1, 1, 1)]);
        let entry = [limit(1), limit(2), limit(3), Batch::ForgetUser(vec![1]), reserve];
        assert_eq!(shop.apply(entry), [Done, Done, third, third, Reserved]);
        assert_eq!(shop.apply([Batch::ForgetUser(vec![1, 2]), limit(4)]), [Done, Busy, third]);
    }
}

#[test]
fn small_commands_cannot_expire_any_number_of_large_orders() {
    let mut shop = TwoReplicas::new(FORMAT, 100, 99_999);
    for user in 1..=200 {
        assert_eq!(shop.apply([Batch::Basket(large_basket(user).collect())])[0], Reserved);
    }
    shop.now_ms += u64::from(HOLD_MS);
    let all = |id| reserve_command(id, 1, 0, 99_999);
    let before = shop.ledger.sequence();
    assert_eq!(shop.apply([Batch::Reserve((1000..1060).map(all).collect())]), [Busy; 60]);
    assert!(shop.ledger.sequence() - before < ORDER_EVENTS_PER_ENTRY_MAX + 2300);
    assert_eq!(shop.apply([Batch::Reserve(vec![all(1000)])]), [Reserved]);
}

#[test]
fn revoked_orders_wait_if_the_budget_is_used() {
    let mut shop = TwoReplicas::new(FORMAT, 16_000, 99_999);
    shop.add_drop(0, 16_000);
    let call_off = SteerSaleItem::new(name(0), &SteerAction::CallOff).unwrap();
    shop.apply([
        Batch::Basket((1..=120).flat_map(large_basket).collect()),
        Batch::SteerSale(vec![call_off]),
    ]);
    // The drop takes a quarter of the budget, and the baskets leave 288 steps of the rest.
    assert_eq!(shop.ledger.totals().held, 12_000 - 300);
    shop.reload();
    shop.wait(0);
    assert_eq!(shop.ledger.totals().held, 0);
}

#[test]
fn older_ended_drops_cost_by_what_they_have_sold() {
    const PRODUCTS: usize = 11_000;
    for (format, kept) in [(4, PRODUCTS), (FORMAT, 1)] {
        let mut shop = TwoReplicas::new(format, PRODUCTS as u64, 99);
        let bytes = [0, 1, 2].map(|number| {
            shop.add_drop(number, PRODUCTS as u64);
            shop.sell(number + 1..number + 2, 9);
            shop.wait(1000);
            shop.reload();
            shop.wait(1);
            shop.ledger.totals().memory.products
        });
        shop.reload();
        let offers = |it| shop.ledger.sale_products_from(name(it), ProductId(0)).unwrap().count();
        assert_eq!([0, 1, 2].map(offers), [kept, PRODUCTS, PRODUCTS]);
        assert_eq!(bytes[2] - bytes[1] < 10_000, format == FORMAT);
        let first = shop.ledger.drop_status(shop.ledger.sale_named(name(0)).unwrap());
        assert_eq!(first.round.unwrap().results.sold(), 1);
    }
}
