//! Orders and the rounds of drops: whose quota and limits they meet, during a round and after it.

mod by_staff;
mod deals;
mod payments;
mod slots;

use std::time::Duration;

use sluice_ledger::command::{BasketCommand, CommandBatch as Batch};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::Status::{
    Closed, Confirmed, Done, Expired, Insufficient, LimitReached, NotOpen, Reserved,
};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropFault, DropPartItem, DropRefusal,
    DropTerms, NEVER, OfferTerms, ProductChange, SlotSeries, StockChange,
};
use sluice_protocol::key_limit::{KeyLimit, Renewal};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::KeyKind;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, ProductId, ProductKey, Status};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command};

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;
const START: u64 = 20_000 * DAY;
/// Two sizes, each with a stock of 4. Only drops sell them.
const SMALL: u64 = 1;
const LARGE: u64 = 2;
/// It is on sale each day.
const SOCKS: u64 = 3;

struct Shop(ObservedLedger);

fn name(text: &str) -> SaleName {
    SaleName::new(text).unwrap()
}

fn every(period_ms: u64, first_ms: u64) -> Renewal {
    Renewal::new("", Duration::from_millis(period_ms), [first_ms]).unwrap()
}

/// A drop from one hour after the start to another, with a quota of 2 in both sizes.
fn drop_in(hours: std::ops::Range<u64>) -> DropChange {
    let calendar = DropCalendar::once(START + hours.start * HOUR, START + hours.end * HOUR);
    let offer = OfferTerms { hold_ms: 2 * HOUR as u32, ..OfferTerms::new(2) };
    let offers = [SMALL, LARGE].map(|product| (product.into(), Some(offer.clone())));
    DropChange { offers: offers.into(), ..DropTerms::new(calendar).into() }
}

fn created(product: u64, stock: Option<u64>) -> ProductChange {
    let stock = Some(StockChange::Create(stock));
    ProductChange { product: product.into(), stock, contains: None, is_capacity: None }
}

impl Shop {
    fn new() -> Self {
        Self::stocked(|settings| ObservedLedger::new(settings, 1))
    }

    fn stocked(new_ledger: fn(LedgerSettings) -> ObservedLedger) -> Self {
        let mut ledger = new_ledger(LedgerSettings { records_max: 1000, retention_ms: DAY });
        let mut puts = [SMALL, LARGE, SOCKS].map(|product| put_command(product, 4, 60_000));
        puts[..2].iter_mut().for_each(|put| put.opens_ms = NEVER);
        ledger.expect_after(START, Batch::PutProduct(puts.into()), Done);
        Self(ledger)
    }

    fn send(&mut self, batch: Batch) -> Answer {
        let answer = self.0.send(batch);
        self.0.reload();
        answer
    }

    fn status(&mut self, batch: Batch) -> Status {
        self.send(batch).status().unwrap()
    }

    fn change(&mut self, drop: &str, revision: u64, change: &DropChange) -> Option<DropFault> {
        let (number, bytes) = (self.0.ledger.index(), ChangeHead::of(change).pack_change(change));
        self.send(Batch::StageDrop(DropPartItem::split(number, &bytes)));
        let secret = KeySecret([1; 32]);
        let item = CommitDropItem::new(name(drop), revision, number, bytes.len(), secret);
        DropRefusal::of(&self.send(Batch::CommitDrop(vec![item]))).map(|refusal| refusal.fault)
    }

    fn with(mut self, drop: &str, change: &DropChange) -> Self {
        assert_eq!(self.change(drop, 0, change), None);
        self
    }

    fn go_to(&mut self, hour: u64) {
        self.0.apply(START + hour * HOUR, Vec::new());
    }

    /// The last digit of an id is its user.
    fn basket(&mut self, id: u128, version: u16, items: &[(u64, u32)]) -> Answer {
        let item = |&(product, units): &(u64, u32)| BasketCommand {
            version,
            item_count: items.len() as u8,
            ..reserve_command(id, product, id as u64 % 10, units).into()
        };
        self.send(Batch::Basket(items.iter().map(item).collect()))
    }

    fn hold(&mut self, id: u128, product: u64, units: u32) -> Status {
        self.status(Batch::Reserve(vec![reserve_command(id, product, id as u64 % 10, units)]))
    }

    fn pay(&mut self, id: u128) -> Status {
        self.status(Batch::Confirm(vec![id]))
    }

    fn buy(&mut self, id: u128, product: u64, units: u32) {
        assert_eq!([self.hold(id, product, units), self.pay(id)], [Reserved, Confirmed]);
    }

    fn exchange(&mut self, id: u128, order: u128, [old, new]: [u64; 2]) -> Status {
        let item = |product: u64| {
            let line = ReturnItem::new(id.into(), order.into(), None);
            ReplaceItem::exchange(line.with_line(product.into(), 1, 2), true)
        };
        self.status(Batch::ReplaceOrder(vec![item(old), item(new).for_new_order()]))
    }

    /// The held, sold and returned units of a drop's present round.
    fn results(&self, drop: &str) -> [u64; 3] {
        let status = self.0.ledger.drop_status(self.0.ledger.sale_named(name(drop)).unwrap());
        let units = status.round.unwrap().results.ordered;
        [units.held, units.sold, units.returned]
    }
}

#[test]
fn each_drop_has_its_own_quota_and_limit_and_all_share_the_stock() {
    let mut shop = Shop::new();
    for (drop, hours) in [("one", 1..2), ("two", 100..101), ("three", 200..201)] {
        let mut change = drop_in(hours);
        change.terms.limit = 2;
        shop = shop.with(drop, &change);
    }
    assert_eq!(shop.change("four", 0, &drop_in(99..102)), Some(DropFault::Overlap));
    for (hour, id) in [(1, 100), (100, 200)] {
        assert_eq!(shop.basket(id, 1, &[(SMALL, 1)]).opens_ms(), START + hour * HOUR);
        shop.go_to(hour);
        shop.buy(id + 1, SMALL, 2);
        assert_eq!(shop.hold(id + 11, LARGE, 1), LimitReached);
        assert_eq!(shop.hold(id + 2, SMALL, 1), Insufficient);
        shop.go_to(hour + 1);
    }
    shop.go_to(200);
    assert_eq!(shop.hold(301, SMALL, 1), Insufficient);
    let all = ReturnItem::new(302_u128.into(), 101_u128.into(), None);
    assert_eq!(shop.status(Batch::Return(vec![all])), Done);
    assert_eq!([shop.results("one"), shop.results("two")], [[0, 0, 2], [0, 2, 0]]);
    assert_eq!(shop.hold(311, SMALL, 2), Reserved);
}

#[test]
fn an_order_of_one_drop_is_no_way_into_the_next() {
    let mut next = drop_in(1..9);
    next.terms.needs_ticket = true;
    next.offers.iter_mut().for_each(|(_, offer)| *offer = Some(OfferTerms::new(3)));
    let mut shop = Shop::new().with("one", &drop_in(0..1)).with("two", &next);
    shop.buy(1, SMALL, 1);
    shop.buy(2, SOCKS, 1);
    assert_eq!([shop.hold(3, SMALL, 1), shop.hold(4, LARGE, 1)], [Reserved; 2]);
    shop.go_to(1);
    assert_eq!(shop.basket(3, 2, &[(SMALL, 2)]).status(), Some(Closed));
    assert_eq!(shop.basket(3, 3, &[(LARGE, 1)]).status(), Some(Status::BadTicket));
    assert_eq!(shop.exchange(10, 2, [SOCKS, LARGE]), Status::BadTicket);
    assert_eq!(shop.exchange(11, 1, [SMALL, LARGE]), Insufficient);
    shop.go_to(2);
    assert_eq!(shop.pay(3), Expired);
    assert_eq!([shop.exchange(12, 1, [SMALL, LARGE]), shop.pay(4)], [Done, Expired]);
    assert_eq!([shop.results("one"), shop.results("two")], [[0, 1, 1], [0; 3]]);
}

#[test]
fn a_limit_counts_across_slots_and_keeps_its_buyers_when_its_period_grows() {
    let mut change = drop_in(0..1000);
    let slots = SlotSeries { starts: every(8 * HOUR, START), ends: every(8 * HOUR, START + HOUR) };
    let limit = |period_ms| vec![KeyLimit::new(KeyKind::USER, 1).renewing(every(period_ms, START))];
    change.terms.calendar.slots.push(slots);
    change.terms.key_limits = limit(DAY);
    let mut shop = Shop::new().with("daily", &change);
    shop.go_to(24);
    shop.buy(1, SMALL, 1);
    shop.go_to(32);
    assert_eq!(shop.basket(11, 1, &[(LARGE, 1)]).renews_ms(), Some(START + 2 * DAY));
    shop.go_to(96);
    change.terms.key_limits = limit(7 * DAY);
    change.offers[0].1 = None;
    assert_eq!(shop.change("daily", 1, &change), None);
    assert_eq!(shop.basket(21, 1, &[(LARGE, 1)]).renews_ms(), Some(START + 7 * DAY));
    shop.go_to(168);
    shop.buy(31, LARGE, 1);
}

#[test]
fn a_change_is_whole_or_not_made() {
    let mut shop = Shop::new().with("drop", &drop_in(0..9));
    let mut change = drop_in(0..8);
    let total = |from| Some(StockChange::Total { from, to: 6 });
    change.products =
        vec![created(7, Some(1)), ProductChange { stock: total(5), ..created(1, None) }];
    let sequence = shop.0.ledger.sequence();
    assert_eq!(shop.change("drop", 1, &change), Some(DropFault::StockChanged));
    change.products[1].stock = total(4);
    assert_eq!(shop.change("drop", 2, &change), Some(DropFault::Outdated));
    assert_eq!((shop.0.ledger.sequence(), shop.0.ledger.product(ProductId(7))), (sequence, None));
    assert_eq!(shop.change("drop", 1, &change), None);
    assert_eq!(shop.0.ledger.product(SMALL.into()).unwrap().stock, 6);
}

#[test]
fn a_capacity_is_neither_sold_nor_returned_alone() {
    let (hall, ticket) = (7, 8);
    let mut change = drop_in(0..9);
    change.offers[0].0 = ticket.into();
    change.products = vec![
        ProductChange {
            contains: Some(vec![(ProductKey::from(hall), 1)]),
            ..created(ticket, None)
        },
        ProductChange { is_capacity: Some(true), ..created(hall, Some(1)) },
    ];
    let mut shop = Shop::new().with("show", &change);
    assert_eq!(shop.hold(1, hall, 1), NotOpen);
    shop.buy(2, ticket, 1);
    let place = ReturnItem::new(3_u128.into(), 2_u128.into(), None).with_line(hall.into(), 1, 1);
    assert_ne!(shop.status(Batch::Return(vec![place])), Done);
    assert_eq!((shop.hold(4, ticket, 1), shop.results("show")), (Insufficient, [0, 1, 0]));
}

#[test]
fn a_product_with_orders_can_lose_a_capacity_but_no_part() {
    let (hall, ticket) = (7, 8);
    let mut change = drop_in(0..9);
    change.offers[0] = (ticket.into(), Some(OfferTerms::new(9)));
    let with = |parts: &[u64]| ProductChange {
        contains: Some(parts.iter().map(|part| ((*part).into(), 1)).collect()),
        ..created(ticket, None)
    };
    let capacity = |flag| ProductChange { is_capacity: Some(flag), ..created(hall, Some(2)) };
    change.products = vec![capacity(true), with(&[hall, SOCKS])];
    let mut shop = Shop::new().with("show", &change);
    shop.buy(1, ticket, 1);
    assert_eq!([2, 3].map(|id| shop.hold(id, ticket, 1)), [Reserved, Insufficient]);
    for (parts, fault) in [(&[][..], Some(DropFault::ContentsInUse)), (&[SOCKS], None)] {
        change.products =
            [capacity(false), with(parts)].map(|it| ProductChange { stock: None, ..it }).into();
        assert_eq!(shop.change("show", 1, &change), fault);
    }
    shop.buy(4, ticket, 2);
    shop.go_to(1);
    assert_eq!(shop.pay(2), Confirmed);
    let whole = ReturnItem::new(5_u128.into(), 1_u128.into(), None);
    assert_eq!(shop.status(Batch::Return(vec![whole])), Done);
    let sold = [hall, ticket, SOCKS].map(|it| shop.0.ledger.product(it.into()).unwrap().sold);
    assert_eq!(sold, [2, 3, 3]);
}
