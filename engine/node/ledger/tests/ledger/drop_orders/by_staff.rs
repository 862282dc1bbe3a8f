//! Orders by staff: which rules they pass, and which units they must leave.

use sluice_protocol::Status::{Already, IdConflict, Invalid};
use sluice_protocol::deal::Binding::{Capacity, Kept, SetAside, Stock};
use sluice_protocol::drops::OfferTier;
use sluice_protocol::operation::{Operation, Role};
use sluice_protocol::text::{TextFields, TextList, staff_mark};

use super::*;
use crate::ledger_support::commands::texts_batch;
use crate::ledger_support::drop_with_draws::{OPENS_MS, plain_drop};
use crate::ledger_support::sale_with_line::{SaleWithLine, WAVE_MS};

/// The last digit of the id is the customer.
fn staff_order(id: u128, product: u64, units: u32, reason: &str) -> Vec<Batch> {
    let line = ReturnItem::new(id.into(), id.into(), None).with_line(product.into(), units, 1);
    let item = ReplaceItem::transfer(line, (id as u64 % 10).into()).for_new_order();
    let texts = TextFields { payment: &staff_mark(reason), ..TextFields::NONE };
    vec![texts_batch(std::iter::once(texts)), Batch::ReplaceOrder(vec![item])]
}

impl Shop {
    pub(super) fn give(&mut self, id: u128, product: u64, units: u32) -> Answer {
        let answer = self.0.apply(0, staff_order(id, product, units, "a gift")).answers[0];
        self.0.reload();
        answer
    }
}

#[test]
fn staff_pass_times_quota_and_limit_but_leave_held_units_and_the_results() {
    let mut change = drop_in(1..2);
    change.terms.limit = 1;
    let mut shop = Shop::new().with("one", &change);
    assert_eq!(shop.give(11, LARGE, 1).status(), Some(Done));
    shop.go_to(1);
    assert_eq!(shop.hold(21, SMALL, 1), Reserved);
    assert_eq!(shop.give(31, SMALL, 4).binding(), Some(Stock));
    assert_eq!(shop.give(41, SMALL, 3).status(), Some(Done));
    assert_eq!(shop.results("one"), [1, 0, 0]);
    shop.go_to(4);
    assert_eq!(shop.give(51, SMALL, 1).status(), Some(Done));
    shop.send(Batch::Retire(vec![LARGE]));
    assert_eq!(shop.give(61, LARGE, 1).status(), Some(Closed));
}

#[test]
fn an_order_needs_a_reason_and_happens_once_also_after_the_folding() {
    let mut shop = Shop::new();
    assert_eq!(shop.0.apply(0, staff_order(1, SOCKS, 1, " ")).answers[0].status(), Some(Invalid));
    assert_eq!(shop.give(1, SOCKS, 1).status(), Some(Done));
    shop.buy(2, SOCKS, 1);
    for hour in [1, 50] {
        shop.go_to(hour);
        let answers = [(1, 1), (1, 2), (2, 1)].map(|(id, units)| shop.give(id, SOCKS, units));
        assert_eq!(answers.map(|it| it.status().unwrap()), [Already, IdConflict, IdConflict]);
    }
}

#[test]
fn staff_leave_what_is_kept_back_or_set_aside() {
    let mut change = drop_in(1..2);
    change.terms.added.keeps_back = true;
    let mut shop = Shop::new().with("one", &change);
    assert_eq!(shop.give(1, SMALL, 3).binding(), Some(Kept));
    assert_eq!(shop.give(2, SMALL, 2).status(), Some(Done));

    let mut change = drop_in(1..2);
    let tier = OfferTier { set_aside: 1, ..OfferTier::default() };
    let offer = OfferTerms { tiers: [(1, tier)].into(), ..OfferTerms::new(2) };
    change.offers = vec![(SMALL.into(), Some(offer))];
    let mut shop = Shop::new().with("one", &change);
    shop.go_to(1);
    assert_eq!(shop.give(1, SMALL, 4).binding(), Some(SetAside));
    assert_eq!(shop.give(2, SMALL, 3).status(), Some(Done));
}

#[test]
fn staff_never_overfill_a_capacity() {
    const HALL: u64 = 8;
    const SEAT: u64 = 9;
    for (stock, quota, status) in
        [(Some(2), sluice_protocol::drops::NO_QUOTA, Done), (None, 2, Insufficient)]
    {
        let mut change = drop_in(1..2);
        change.products = vec![
            ProductChange { is_capacity: Some(true), ..created(HALL, stock) },
            ProductChange { contains: Some(vec![(HALL.into(), 1)]), ..created(SEAT, None) },
        ];
        let offers = [(HALL, quota), (SEAT, 1)];
        change.offers = offers.map(|(it, quota)| (it.into(), Some(OfferTerms::new(quota)))).into();
        let mut shop = Shop::new().with("show", &change);
        assert_eq!(shop.give(1, HALL, 1).status(), Some(NotOpen));
        assert_eq!(shop.give(2, SEAT, 3).binding(), Some(Capacity));
        assert_eq!(shop.give(3, SEAT, 2).status(), Some(status));
    }
}

#[test]
fn staff_pass_the_line_and_leave_exactly_the_promised_units() {
    for (names_product, shared_quota) in [(false, 0), (true, 0), (false, 2), (true, 2)] {
        let mut change = plain_drop();
        change.terms.added.shared_quota = shared_quota;
        let mut sale = SaleWithLine::of_drop(&change);
        sale.go_to(OPENS_MS);
        let places = sale.join_each(7..9, 0);
        for _ in 0..3 {
            sale.wait(250);
            for place in &places {
                _ = if names_product {
                    sale.wish(place, &[(1, 1)], 1)
                } else {
                    sale.claim(place, 1)
                };
            }
            sale.wait(WAVE_MS / 2);
        }
        assert_eq!(sale.view().tickets, 2);
        let mut give = |id, units| sale.apply_entry(staff_order(id, 1, units, "a gift"))[0];
        assert_eq!(give(101, 99).binding(), Some(SetAside));
        assert_eq!(give(102, 98).status(), Some(Done));
        assert_eq!(give(103, 1).binding(), Some(SetAside));
    }
}

#[test]
fn no_request_of_a_buyer_can_give_an_order_the_mark() {
    let texts =
        TextList::from_iter([TextFields { payment: &staff_mark("a gift"), ..TextFields::NONE }]);
    let with_mark =
        Operation::ALL.iter().filter(|it| texts.check(it.declaration().item_texts).is_ok());
    let of_others: Vec<_> =
        with_mark.filter(|it| it.declaration().roles != [Role::Operate]).collect();
    // A consumer returns the texts of an event with it. For a replacement with the mark, each port
    // demands `operate`.
    assert_eq!(of_others, [&Operation::ReplaceOrder, &Operation::Nak]);
}
