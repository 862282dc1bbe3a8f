//! Payments that take longer than their units are kept, and changes that meet a promised time.

use sluice_protocol::cart::attempt_id;

use super::*;

fn waiting_five_days() -> Shop {
    Shop::selling(|drop| drop.terms.added.slow_payment_hold_ms = 5 * DAY as u32)
}

impl Shop {
    fn pass_days(&mut self, days: std::ops::RangeInclusive<u64>) {
        days.for_each(|day| self.go_to(24 * day));
    }
}

#[test]
fn an_announced_payment_buys_free_units_for_thirty_days() {
    for (day, is_announced, answer) in
        [(9, true, "sold"), (29, true, "sold"), (31, true, "too_late"), (9, false, "too_late")]
    {
        let mut shop = waiting_five_days();
        let reference = shop.cart(ADA, SMALL).unwrap();
        shop.announce(reference, is_announced);
        shop.pass_days(1..=day);
        assert_eq!(shop.held_and_sold(), [(0, 0); 2]);
        assert_eq!(shop.settle(reference, "debit"), answer, "day {day}");
        shop.pass_days(day + 1..=40);
        assert_eq!(shop.settle(reference, "debit"), answer, "day {day}");
    }
}

#[test]
fn a_second_debit_after_a_bounce_has_its_own_thirty_days_but_no_units() {
    let mut shop = Shop::selling(|drop| {
        *drop = drop_in(1..1000);
        drop.terms.added.slow_payment_hold_ms = 5 * DAY as u32;
    });
    let bounced = shop.cart(ADA, SMALL).unwrap();
    shop.announce(bounced, true);
    shop.pass_days(1..=8);
    let second = shop.cart(ADA, SMALL).unwrap();
    assert!(shop.announce(second, true) < Some(9 * 24));
    shop.pass_days(9..=36);
    assert_eq!([shop.settle(bounced, "a"), shop.settle(second, "b")], ["too_late", "sold"]);
}

#[test]
fn a_slow_payment_is_refunded_if_its_units_are_gone_or_staff_have_cancelled() {
    let mut shop = waiting_five_days();
    let reference = shop.cart(ADA, SMALL).unwrap();
    shop.announce(reference, true);
    shop.pass_days(1..=8);
    let id = cart_order_id("cart", 1).id().0;
    shop.send(Batch::Cancel(vec![CancelCommand { id, reason: 0 }]));
    assert_eq!(shop.settle(reference, "debit"), "cancelled");

    let mut shop = waiting_five_days();
    let reference = shop.cart(ADA, SMALL).unwrap();
    shop.announce(reference, true);
    shop.pass_days(1..=8);
    assert_eq!(shop.give(50, SMALL, 4).status(), Some(Done));
    assert_eq!(shop.settle(reference, "debit"), "sold_out");
}

#[test]
fn no_change_shortens_a_promised_time_and_no_further_goods_get_it() {
    for hour in [2, 30] {
        let mut shop = waiting_five_days();
        let reference = shop.cart(ADA, SMALL).unwrap();
        assert_eq!(shop.announce(reference, true), Some(121));
        shop.go_to(hour);
        assert!(shop.edit(ADA, &[SMALL, SOCKS], CartStamp::None, "").is_time_promised());
        let noted = shop.edit(ADA, &[SMALL], CartStamp::None, "a gift");
        assert_eq!(noted.deadline_ms(), START + 121 * HOUR, "{noted:?}");
        shop.go_to(120);
        assert_eq!(shop.held_and_sold(), [(1, 0), (0, 0)]);
        assert_eq!(shop.settle(reference, "debit"), "sold");
    }
}

#[test]
fn another_size_gets_the_time_of_a_payment_page_but_not_that_of_a_slow_payment() {
    let mut shop = Shop::selling(|drop| {
        drop.terms.added.payment_hold_ms = 8 * HOUR as u32;
        drop.terms.added.slow_payment_hold_ms = 5 * DAY as u32;
    });
    let small = shop.cart(ADA, SMALL).unwrap();
    assert_eq!(shop.announce(small, false), Some(9));
    assert!(shop.edit(ADA, &[SMALL, SOCKS], CartStamp::None, "").is_time_promised());
    let large = shop.edit(ADA, &[LARGE], CartStamp::None, "");
    assert_eq!(large.deadline_ms(), START + 9 * HOUR, "{large:?}");
    assert_eq!(shop.held_and_sold(), [(0, 0), (1, 0)]);

    let large = shop.cart(ADA, LARGE).unwrap();
    assert_eq!(shop.announce(large, true), Some(121));
    assert!(shop.edit(ADA, &[SMALL], CartStamp::None, "").is_time_promised());
}

#[test]
fn a_cancel_stops_the_payment_of_an_expired_hold_that_has_a_successor() {
    for next in [SMALL, LARGE] {
        let mut shop = Shop::selling(|_| ());
        let first = shop.cart(ADA, SMALL).unwrap();
        shop.go_to(4);
        let second = shop.cart(ADA, next).unwrap();
        let id = cart_order_id("cart", 1).id().0;
        shop.send(Batch::Cancel(vec![CancelCommand { id, reason: 0 }]));
        assert_eq!([shop.settle(first, "a"), shop.settle(second, "b")], ["cancelled", "sold"]);
    }
}

#[test]
fn an_attempt_that_was_given_up_undoes_no_later_edit() {
    let mut shop = Shop::selling(|_| ());
    shop.send(Batch::Resolve(vec![attempt_id(1).0]));
    shop.edit(ADA, &[SMALL], CartStamp::Attempt(2), "");
    shop.edit(ADA, &[LARGE], CartStamp::Attempt(3), "");
    assert_eq!(shop.edit(ADA, &[SMALL], CartStamp::Attempt(1), "").status(), Some(Status::Busy));
    assert_eq!(shop.held_and_sold(), [(0, 0), (1, 0)]);
}
