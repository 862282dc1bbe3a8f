//! Slots that are left out, and limits that count all slots together.

use sluice_protocol::drops::{DropSubject, Packed, ReadDropItem, RoundPage};
use sluice_protocol::text::{BuyerKey, TextFields};

use super::*;
use crate::ledger_support::commands::texts_batch;

/// A slot in the first hour of each day.
fn daily(limit_in_all_slots: u32) -> DropChange {
    let mut change = drop_in(0..24_000);
    change.terms.calendar.slots =
        vec![SlotSeries { starts: every(DAY, START), ends: every(DAY, START + HOUR) }];
    change.terms.added.limit_in_all_slots = limit_in_all_slots;
    change
}

fn card() -> BuyerKey {
    BuyerKey::new(&[7; 32], "card", "shared").unwrap()
}

impl Shop {
    fn give_back(&mut self, order: u128, keeps_limit: bool) {
        let whole = ReturnItem::new((order + 1000).into(), order.into(), None);
        assert_eq!(self.status(Batch::Return(vec![whole.with_terms(false, keeps_limit)])), Done);
    }

    /// The card comes with the payment.
    fn buy_by_card(&mut self, id: u128) -> Status {
        assert_eq!(self.hold(id, SMALL, 1), Reserved);
        let texts = texts_batch([TextFields { keys: &[card()], ..TextFields::NONE }]);
        let answers = self.0.apply(0, vec![texts, Batch::Confirm(vec![id])]).answers;
        answers[0].status().unwrap()
    }

    /// Each entry forgets one round.
    fn outlast_rounds(&mut self) {
        (4790..=4800).for_each(|hour| self.go_to(hour));
        let read = ReadDropItem::new(name("daily"), DropSubject::Rounds, 0);
        let page = RoundPage::from_packed(&self.0.ledger.read_drop(&read).unwrap().1).unwrap();
        assert_eq!(page.rounds.len(), 1);
    }
}

#[test]
fn a_skipped_day_leaves_its_products_to_another_drop() {
    let mut change = daily(0);
    let mut shop = Shop::new().with("daily", &change);
    assert_eq!(shop.change("friday", 0, &drop_in(24..72)), Some(DropFault::Overlap));
    for wrong in [vec![START], vec![START + DAY, START], vec![START; 202]] {
        change.terms.calendar.added.skipped_ms = wrong;
        assert_eq!(shop.change("daily", 1, &change), Some(DropFault::BadCalendar));
    }
    change.terms.calendar.added.skipped_ms = [1, 2, 2, 3].map(|day| START + day * DAY).into();
    assert_eq!(shop.change("daily", 1, &change), None);
    shop = shop.with("friday", &drop_in(24..72));
    assert_eq!(shop.change("daily", 2, &daily(0)), Some(DropFault::Overlap));
    shop.go_to(48);
    shop.buy(1, SMALL, 2);
    shop.go_to(72);
    shop.buy(2, SMALL, 1);
    assert_eq!(["friday", "daily"].map(|drop| shop.results(drop)), [[0, 2, 0], [0, 1, 0]]);
}

#[test]
fn a_long_skip_hides_no_later_overlap() {
    let mut change = daily(0);
    change.terms.calendar.added.skipped_ms = vec![START, START + 500 * DAY];
    let mut shop = Shop::new().with("daily", &change);
    assert_eq!(shop.change("other", 0, &daily(0)), Some(DropFault::Overlap));
    change
        .terms
        .calendar
        .slots
        .push(SlotSeries { starts: every(DAY, START + 1), ends: every(DAY, START + 2) });
    assert_eq!(shop.change("daily", 1, &change), Some(DropFault::SlotsOverlap));
}

#[test]
fn a_limit_in_all_slots_follows_returns_and_outlasts_the_rounds() {
    // The first slot counts by its own tallies, and later ones by their sum.
    for hour in [0, 24] {
        let mut shop = Shop::new().with("daily", &daily(1));
        shop.go_to(hour);
        shop.buy(1, SMALL, 1);
        shop.buy(2, SMALL, 1);
        shop.buy(3, LARGE, 1);
        assert_eq!(shop.hold(4, LARGE, 1), Reserved);
        shop.go_to(48);
        assert_eq!([11, 14].map(|id| shop.hold(id, LARGE, 1)), [LimitReached, Reserved]);
        assert_ne!(shop.pay(4), Confirmed);
        assert_eq!(shop.exchange(21, 1, [SMALL, LARGE]), Done);
        shop.give_back(2, true);
        shop.give_back(3, false);
        shop.send(Batch::ForgetUser(vec![1]));
        shop.outlast_rounds();
        let answers = [31, 32, 33, 34].map(|id| shop.hold(id, SMALL, 1));
        assert_eq!(answers, [LimitReached, LimitReached, Reserved, Reserved]);
    }
}

#[test]
fn a_new_limit_counts_the_slots_that_are_kept() {
    let mut shop = Shop::new().with("daily", &daily(0));
    shop.buy(1, SMALL, 1);
    shop.go_to(24);
    shop.buy(11, SMALL, 1);
    assert_eq!(shop.change("daily", 1, &daily(3)), None);
    shop.go_to(48);
    shop.buy(21, SMALL, 1);
    assert_eq!(shop.basket(31, 1, &[(LARGE, 1)]).user_units(), 3);
    shop.give_back(1, false);
    shop.outlast_rounds();
    assert_eq!([41, 51].map(|id| shop.hold(id, LARGE, 1)), [Reserved, LimitReached]);
    assert_eq!([shop.change("daily", 2, &daily(0)), shop.change("daily", 3, &daily(1))], [None; 2]);
    assert_eq!(shop.basket(61, 1, &[(LARGE, 1)]).user_units(), 1);
}

#[test]
fn a_card_counts_in_all_slots_until_its_buyer_is_forgotten() {
    for (keeps_count, expected) in [(false, Confirmed), (true, LimitReached)] {
        let mut change = daily(0);
        change.terms.key_limits = vec![KeyLimit::new(card().kind, 1).keeping_count(keeps_count)];
        change.terms.added.kinds_in_all_slots = vec![card().kind.to_bits()];
        let mut shop = Shop::new().with("daily", &change);
        shop.go_to(24);
        assert_eq!(shop.buy_by_card(1), Confirmed);
        shop.go_to(72);
        assert_eq!(shop.buy_by_card(2), LimitReached);
        shop.send(Batch::ForgetUser(vec![1]));
        assert_eq!(shop.buy_by_card(3), expected);
        shop.outlast_rounds();
        assert_eq!(shop.buy_by_card(4), LimitReached);
    }
}
