//! Payments for one cart: old tabs, repeats, other rounds, and payments that take days.

use sluice_ledger::command::{CancelCommand, CartCommand, CartTerms};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::NO_QUOTA;
use sluice_protocol::outcome::{Outcome, SettleOutcome};
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::text::TextFields;

use super::*;
use crate::ledger_support::commands::texts_batch;
use crate::ledger_support::restores::{resume, runs_of, take_over};
use crate::ledger_support::{load, sections};

mod after_the_sale;
mod short_references;
mod slow;

const GUEST: u64 = 6;
const ADA: u64 = 7;

impl Shop {
    /// A drop with one pair for each customer has just begun.
    fn selling(change: impl FnOnce(&mut DropChange)) -> Self {
        let mut drop = drop_in(1..10);
        drop.terms.limit = 1;
        change(&mut drop);
        let mut shop = Self::new().with("shoes", &drop);
        shop.go_to(1);
        shop
    }

    fn send_with(&mut self, texts: TextFields<'_>, batch: Batch) -> Answer {
        let answer = self.0.apply(0, vec![texts_batch([texts]), batch]).answers[0];
        self.0.reload();
        answer
    }

    /// The product 0 releases the cart.
    fn cart(&mut self, user: u64, product: u64) -> Result<Reference, Status> {
        let answer = self.edit(user, &[product], CartStamp::None, "");
        answer.reference_in(cart_order_id("cart", 1).id()).ok_or(answer.status().unwrap())
    }

    fn edit(&mut self, user: u64, products: &[u64], stamp: CartStamp, note: &str) -> Answer {
        let key = cart_order_id("cart", 1).id();
        let terms = CartTerms::new(stamp, user).as_purchase();
        let command = |product: &u64| {
            let item = reserve_command(key.0, *product, user, (*product != 0).into()).into();
            CartCommand { item: BasketCommand { item_count: products.len() as u8, ..item }, terms }
        };
        let first = TextFields { id: b"cart#1", note: note.as_bytes(), ..TextFields::NONE };
        let texts = std::iter::once(first).chain(products[1..].iter().map(|_| TextFields::NONE));
        let batches = vec![texts_batch(texts), Batch::Cart(products.iter().map(command).collect())];
        let answer = self.0.apply(0, batches).answers[0];
        self.0.reload();
        answer
    }

    /// Returns `sold`, or the cause of another answer.
    fn settle(&mut self, reference: Reference, payment: &str) -> &'static str {
        let texts = TextFields { note: payment.as_bytes(), ..TextFields::NONE };
        let answer = self.send_with(texts, Batch::Settle(vec![SettleItem::new(reference, false)]));
        let report = SettleOutcome::from_answer(&answer).unwrap().report();
        report.cause.unwrap_or(report.status.name())
    }

    /// Like [`Self::settle`], with the units that have come back and those that are still sold.
    fn repeat(&mut self, reference: Reference, payment: &str) -> (bool, Option<(u64, u64)>) {
        let texts = TextFields { note: payment.as_bytes(), ..TextFields::NONE };
        let answer = self.send_with(texts, Batch::Settle(vec![SettleItem::new(reference, false)]));
        assert_eq!(answer.state(), sluice_protocol::ReservationState::Confirmed, "{answer:?}");
        (answer.has_failed_payment(), answer.order_returns().filter(|(returned, _)| *returned > 0))
    }

    /// Returns the hour of the deadline.
    fn announce(&mut self, reference: Reference, is_slow: bool) -> Option<u64> {
        let answer = self.send(Batch::AnnouncePayment(vec![PayingItem::new(reference, is_slow)]));
        Some(answer.deadline_ms().checked_sub(START)? / HOUR)
    }

    fn held_and_sold(&self) -> [(u64, u64); 2] {
        let products = [SMALL, LARGE].map(|it| self.0.ledger.product(ProductId(it)).unwrap());
        products.map(|product| (product.held, product.sold))
    }
}

#[test]
fn an_old_tab_buys_its_own_goods_once_and_both_answers_last_for_the_return_period() {
    let mut shop = Shop::selling(|_| ());
    let small = shop.cart(ADA, SMALL).unwrap();
    assert_eq!(shop.cart(ADA, SMALL), Ok(small));
    shop.go_to(4);
    let large = shop.cart(ADA, LARGE).unwrap();
    for hour in [4, 48, 89 * 24] {
        shop.go_to(hour);
        assert_eq!([shop.settle(small, "a"), shop.settle(large, "b")], ["sold", "paid_twice"]);
        assert_eq!(shop.held_and_sold(), [(0, 1), (0, 0)]);
        assert_eq!([shop.cart(ADA, SMALL), shop.cart(ADA, 0)], [Err(Status::AlreadyConfirmed); 2]);
    }
    shop.go_to(92 * 24);
    let socks = shop.cart(ADA, SOCKS).unwrap();
    assert_eq!(shop.settle(socks, "c"), "sold");
    assert_eq!([shop.settle(small, "a"), shop.settle(large, "b")], ["evicted"; 2]);
}

#[test]
fn a_cart_is_a_record_but_has_no_row_until_it_changes_or_its_order_is_folded() {
    let sizes = |shop: &Shop| (shop.0.ledger.totals().records, shop.0.ledger.lookup_rows());
    let [mut paid, mut released] = [(); 2].map(|()| Shop::selling(|_| ()));
    let (records, rows) = sizes(&paid);
    let reference = paid.cart(ADA, SMALL).unwrap();
    assert_eq!(paid.settle(reference, "a"), "sold");
    assert_eq!(sizes(&paid), (records + 2, rows + 1));
    paid.go_to(48);
    assert!(sizes(&paid).1 > rows + 1);

    released.cart(ADA, SMALL).unwrap();
    released.cart(ADA, 0).unwrap_err();
    assert_eq!(sizes(&released), (records + 2, rows + 2));
}

#[test]
fn an_image_has_the_times_of_its_carts_exactly_once() {
    let mut shop = Shop::selling(|_| ());
    shop.cart(ADA, SMALL).unwrap();
    let image = sections(&mut shop.0.ledger);
    let at = image.iter().position(|section| section[1] == 17).unwrap();
    for copies in 0..3 {
        let changed = [&image[..at], &vec![image[at].clone(); copies], &image[at + 1..]].concat();
        assert_eq!(load(&changed, 1).is_ok(), copies == 1);
    }
}

#[test]
fn a_payment_for_a_forgotten_cart_never_buys_its_next_goods() {
    let mut shop = Shop::selling(|drop| *drop = drop_in(1..100));
    let socks = shop.cart(ADA, SOCKS).unwrap();
    shop.go_to(50);
    let shoes = shop.cart(ADA, SMALL).unwrap();
    assert_eq!((shoes.number(), shoes.version()), (socks.number(), socks.version()));
    assert_eq!(shop.settle(socks, "a"), "too_late");
    assert_eq!([shop.settle(shoes, "a"), shop.settle(shoes, "b")], ["too_late", "sold"]);
}

#[test]
fn a_login_and_a_release_leave_a_reference_valid_but_a_cancel_does_not() {
    for (is_cancelled, answer) in [(false, "sold"), (true, "cancelled")] {
        let mut shop = Shop::selling(|_| ());
        let first = shop.cart(GUEST, SMALL).unwrap();
        shop.go_to(4);
        shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.cart(ADA, 0), Err(Status::Cancelled));
        if is_cancelled {
            let id = cart_order_id("cart", 2).id().0;
            shop.send(Batch::Cancel(vec![CancelCommand { id, reason: 0 }]));
        }
        assert_eq!(shop.settle(first, "a"), answer);
        let next = if is_cancelled { Reserved } else { LimitReached };
        assert_eq!(shop.hold(GUEST.into(), SMALL, 1), next);
        assert_eq!(shop.hold(ADA.into(), SMALL, 1), Reserved);
    }
}

#[test]
fn another_round_serves_a_late_payment_only_without_a_quota() {
    for (quota, answer) in [(NO_QUOTA, "sold"), (4, "sold_out")] {
        let offers = [(SMALL.into(), Some(OfferTerms::new(quota)))].into();
        let next = DropChange { offers, ..drop_in(10..20) };
        let mut shop = Shop::selling(|_| ()).with("next", &next);
        let reference = shop.cart(ADA, SMALL).unwrap();
        shop.go_to(11);
        shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.settle(reference, "a"), answer);
        shop.go_to(21);
        assert_eq!(shop.settle(reference, "a"), answer);
    }
}

#[test]
fn a_slow_payment_keeps_its_units_only_if_the_drop_waits_and_never_renews() {
    let mut shop = Shop::selling(|_| ());
    let reference = shop.cart(ADA, SMALL).unwrap();
    assert_eq!(shop.announce(reference, true), Some(5));
    shop.go_to(6);
    assert_eq!(shop.announce(reference, true), None);

    let mut shop = Shop::selling(|drop| drop.terms.added.slow_payment_hold_ms = 72 * HOUR as u32);
    let reference = shop.cart(GUEST, SMALL).unwrap();
    for hour in [4, 9, 70] {
        shop.go_to(hour);
        assert_eq!(shop.announce(reference, true), Some(76));
        shop.cart(GUEST, SMALL).unwrap();
    }
    shop.cart(ADA, SMALL).unwrap();
    assert_eq!(shop.announce(reference, true), None);
    shop.go_to(80);
    assert_eq!(shop.announce(reference, true), None);
    assert_eq!(shop.settle(reference, "a"), "sold");
}

#[test]
fn a_hold_still_waits_for_its_slow_payment_after_a_catch_up_unless_its_user_changes() {
    // The earlier notice extends the hold, and the later one makes a new hold.
    for (hour, user) in [(2, GUEST), (4, GUEST), (2, ADA), (4, ADA)] {
        let mut drop = drop_in(1..10);
        drop.terms.added.slow_payment_hold_ms = 72 * HOUR as u32;
        let mut lost = Shop::stocked(ObservedLedger::with_model).with("shoes", &drop);
        lost.go_to(1);
        let reference = lost.cart(GUEST, SMALL).unwrap();
        lost.go_to(hour);
        let mut shop = Shop(lost.0.restored());
        let notice = Batch::AnnouncePayment(vec![PayingItem::new(reference, true)]);
        let events = Vec::from_iter(lost.0.apply(0, vec![notice]).events_with_texts());
        take_over(&mut shop.0, &runs_of(&events));
        assert_eq!(resume(&mut shop.0, true, true), Done);
        shop.cart(user, SMALL).unwrap();

        shop.go_to(70);
        let texts = TextFields { note: b"a", ..TextFields::NONE };
        shop.send_with(texts, Batch::Settle(vec![SettleItem::new(reference, true)]));
        let (answer, units) = if user == GUEST { ("sold", (0, 1)) } else { ("too_late", (1, 0)) };
        assert_eq!(shop.settle(reference, "a"), answer, "hour {hour}");
        assert_eq!(shop.held_and_sold(), [units, (0, 0)]);
    }
}

#[test]
fn a_return_counts_once_and_its_record_ends_with_its_order() {
    let mut shop = Shop::selling(|_| ());
    let records = shop.0.ledger.totals().records;
    let reference = shop.cart(ADA, SMALL).unwrap();
    assert_eq!(shop.settle(reference, "a"), "sold");
    let item = PurchaseReturnItem::new(ReturnItem::new(1.into(), 0.into(), None), reference);
    for (day, status) in [(1, Done), (89, Status::Already), (92, Status::UnknownReservation)] {
        shop.go_to(day * 24);
        assert_eq!(shop.status(Batch::ReturnPurchase(vec![item])), status);
    }
    assert_eq!(shop.0.ledger.totals().records, records);
}

#[test]
fn a_late_payment_buys_a_product_that_has_lost_its_full_capacity() {
    let (hall, seat) = (7, 8);
    let mut change = drop_in(0..9);
    change.offers[0].0 = seat.into();
    change.products = vec![
        ProductChange { is_capacity: Some(true), ..created(hall, Some(1)) },
        ProductChange { contains: Some(vec![(hall.into(), 1)]), ..created(seat, Some(9)) },
    ];
    let mut shop = Shop::new().with("show", &change);
    let reference = shop.cart(ADA, seat).unwrap();
    shop.go_to(3);
    shop.buy(1, seat, 1);
    change.products =
        vec![ProductChange { contains: Some(Vec::new()), stock: None, ..created(seat, None) }];
    assert_eq!(shop.change("show", 1, &change), None);
    assert_eq!([shop.settle(reference, "a"), shop.settle(reference, "a")], ["sold"; 2]);
    assert_eq!([hall, seat].map(|it| shop.0.ledger.product(it.into()).unwrap().sold), [1, 2]);
}
