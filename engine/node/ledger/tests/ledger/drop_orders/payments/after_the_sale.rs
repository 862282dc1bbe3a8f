//! Exchanges, payments that fail, and more refunds than the memory allows.

use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;
use sluice_protocol::text::staff_mark;
use sluice_protocol::{ReservationId, ReservationKey};

use super::*;

impl Shop {
    fn sold_to_ada() -> (Self, Reference) {
        let mut shop = Self::selling(|drop| drop.terms.calendar = drop_in(1..1000).terms.calendar);
        let reference = shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.settle(reference, "a"), "sold");
        (shop, reference)
    }

    /// With the id of a payment, it says that this has failed.
    pub(super) fn take_back(
        &mut self,
        reference: Reference,
        failed: &str,
        writes_off: bool,
    ) -> Status {
        let prefix = if failed.is_empty() { "return:" } else { FAILED_PAYMENT_PREFIX };
        let name = format!("{prefix}{reference}");
        let line = ReturnItem::new(ReservationKey::from(&name[..]).id(), ReservationId(0), None);
        let line = line.with_terms(writes_off, false).with_line(ProductId(0), 0, 1);
        let texts = TextFields { id: name.as_bytes(), note: failed.as_bytes(), ..TextFields::NONE };
        let batch = Batch::ReturnPurchase(vec![PurchaseReturnItem::new(line, reference)]);
        self.send_with(texts, batch).status().unwrap()
    }
}

#[test]
fn a_purchase_keeps_its_payment_through_exchanges_also_when_they_are_folded() {
    for hour in [2, 72] {
        let (mut shop, reference) = Shop::sold_to_ada();
        shop.go_to(hour);
        let order = cart_order_id("cart", 1).id().0;
        assert_eq!(shop.exchange(50, order, [SMALL, LARGE]), Done);
        shop.go_to(2 * hour);
        assert_eq!(shop.repeat(reference, "a"), (false, None));
        assert_eq!(shop.exchange(51, 50, [LARGE, SMALL]), Done);
        shop.go_to(3 * hour);
        assert_eq!(shop.repeat(reference, "a"), (false, None));
        assert_eq!(shop.take_back(reference, "", false), Done);
        assert_eq!(shop.take_back(reference, "", false), Status::Already);
        assert_eq!(shop.held_and_sold(), [(0, 0); 2]);
        assert_eq!(shop.repeat(reference, "a"), (false, Some((1, 0))));
    }
}

#[test]
fn a_failed_payment_never_sells_again_and_its_buyer_needs_a_new_hold() {
    for (hour, is_exchanged) in [(2, false), (2, true), (72, false), (72, true)] {
        let (mut shop, reference) = Shop::sold_to_ada();
        if is_exchanged {
            shop.exchange(50, cart_order_id("cart", 1).id().0, [SMALL, LARGE]);
        }
        shop.go_to(hour);
        assert_eq!(shop.take_back(reference, "other", false), Status::UnknownReservation);
        assert_eq!(shop.take_back(reference, "a", false), Done);
        assert_eq!(shop.take_back(reference, "a", false), Status::Already);
        assert_eq!(shop.held_and_sold(), [(0, 0); 2]);
        assert_eq!(shop.settle(reference, "b"), "cancelled");

        let again = shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.repeat(reference, "a"), (true, Some((1, 0))));
        assert_eq!(shop.settle(again, "c"), "sold");
        shop.go_to(20 * 24);
        assert_eq!(shop.repeat(reference, "a"), (true, Some((1, 0))));
        assert_eq!(shop.held_and_sold(), [(0, 1), (0, 0)]);
    }
}

#[test]
fn a_failed_payment_of_an_older_tab_cancels_the_newer_one_without_a_doubt() {
    let mut shop = Shop::selling(|_| ());
    let [older, newer] = [GUEST, ADA].map(|user| shop.cart(user, SMALL).unwrap());
    assert_eq!(shop.settle(older, "a"), "sold");
    assert_eq!(shop.take_back(older, "a", false), Done);
    assert_eq!(shop.settle(newer, "b"), "cancelled");
}

#[test]
fn the_units_of_a_failed_payment_can_be_written_off() {
    let (mut shop, reference) = Shop::sold_to_ada();
    assert_eq!(shop.take_back(reference, "a", true), Done);
    let product = shop.0.ledger.product(ProductId(SMALL)).unwrap();
    assert_eq!((product.sold, product.stock), (0, 3));
}

#[test]
fn refunds_give_way_to_a_lack_of_memory_and_an_evicted_one_never_sells() {
    let (mut shop, reference) = Shop::sold_to_ada();
    let ids: Vec<_> = (0..60).map(|nth| format!("bug-{nth}")).collect();
    ids.iter().for_each(|id| assert_eq!(shop.settle(reference, id), "paid_twice"));
    let before = shop.0.ledger.totals().records;
    while shop.0.ledger.can_shed() {
        shop.send(Batch::ForgetPurchases(vec![16]));
    }
    assert!(shop.0.ledger.totals().records < before / 4);
    assert_eq!(shop.take_back(reference, "a", false), Done);
    shop.cart(ADA, SMALL).unwrap();
    for id in &ids {
        assert!(["evicted", "paid_twice"].contains(&shop.settle(reference, id)), "{id}");
    }
}

#[test]
fn a_purchase_is_followed_through_an_exchange_by_staff() {
    let (mut shop, reference) = Shop::sold_to_ada();
    let line = ReturnItem::new(50.into(), cart_order_id("cart", 1).id(), None);
    let item = |product: u64| ReplaceItem::exchange(line.with_line(product.into(), 1, 2), true);
    let by_staff = TextFields { payment: &staff_mark("a favour"), ..TextFields::NONE };
    let exchange = Batch::ReplaceOrder(vec![item(SMALL), item(LARGE).for_new_order()]);
    shop.0.apply(0, vec![texts_batch([by_staff, TextFields::NONE]), exchange]);
    assert_eq!(shop.exchange(51, 50, [LARGE, SMALL]), Done);
    assert_eq!(shop.repeat(reference, "a"), (false, None));
    assert_eq!(shop.take_back(reference, "a", false), Done);
    assert_eq!(shop.held_and_sold(), [(0, 0); 2]);
}

#[test]
fn an_exchange_that_is_not_followed_never_stops_a_capture() {
    let mut shop = Shop::selling(|_| ());
    let reference = shop.cart(ADA, SMALL).unwrap();
    let payment = &"p".repeat(200);
    assert_eq!(shop.settle(reference, payment), "sold");
    assert_eq!(shop.exchange(50, cart_order_id("cart", 1).id().0, [SMALL, LARGE]), Done);
    assert_eq!(shop.repeat(reference, payment), (false, None));
}

#[test]
fn a_purchase_that_has_come_back_stays_closed() {
    let (mut shop, reference) = Shop::sold_to_ada();
    let whole = PurchaseReturnItem::new(ReturnItem::new(1.into(), 0.into(), None), reference);
    assert_eq!(shop.status(Batch::ReturnPurchase(vec![whole])), Done);
    assert_eq!(shop.take_back(reference, "a", false), Status::WrongPhase);
    assert_eq!(shop.cart(ADA, SMALL), Err(Status::AlreadyConfirmed));
}

#[test]
fn a_failed_payment_keeps_its_answer_when_the_holds_around_it_are_forgotten() {
    for product in [0, LARGE] {
        let mut shop = Shop::selling(|_| ());
        shop.cart(ADA, SMALL).unwrap();
        shop.go_to(4);
        let reference = shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.settle(reference, "a"), "sold");
        assert_eq!(shop.take_back(reference, "a", false), Done);
        shop.edit(ADA, &[product], CartStamp::None, "");
        (1..10).for_each(|day| shop.go_to(day * 24));
        assert_eq!(shop.repeat(reference, "a"), (true, Some((1, 0))));
        (90..99).for_each(|day| shop.go_to(day * 24));
        assert_eq!(shop.settle(reference, "a"), "evicted");
    }
}
