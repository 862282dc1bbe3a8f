//! Returns of orders that the ledger has folded, within and after their return period. The model
//! must agree with each answer, also after the ledger was loaded from an image.

use sluice_ledger::command::{
    BasketCommand, CancelCommand, CommandBatch as Batch, PutProductCommand, RaiseLimitsCommand,
};
use sluice_ledger::effect::LedgerChange;
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{Ledger, LedgerTotals};
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::returns::{RETURN_PERIOD_MS_DEFAULT, ReturnTerms, ReturnTermsItem};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::model_comparison::{SETTINGS, START_MS};
use crate::ledger_support::{ObservedLedger, apply_unobserved};

const TEE: u64 = 1;
const CAP: u64 = 2;
const KIT: u64 = 3;
const NOT_SOLD: Status = Status::WrongPhase;

/// The orders and the returns of a shop with three products.
struct Shop {
    observed: ObservedLedger,
    last_return: u128,
}

impl Shop {
    fn new(per_user_limit: u32) -> Self {
        let mut observed = ObservedLedger::with_model(SETTINGS);
        let limits = RaiseLimitsCommand { records_max: 60, retention_ms: 0 };
        observed.expect_after(START_MS, Batch::RaiseLimits(vec![limits]), Status::Done);
        let put = |product| PutProductCommand { per_user_limit, ..put_command(product, 50, 100) };
        observed.expect(Batch::PutProduct([TEE, CAP, KIT].map(put).to_vec()), Status::Done);
        Self { observed, last_return: 1000 }
    }

    fn wait(&mut self, ms: u64) {
        self.observed.wait(ms);
        self.observed.reload();
    }

    fn fold(&mut self) {
        self.wait(SETTINGS.retention_ms);
    }

    fn order(&mut self, id: u128, user: u64, items: &[(u64, u32)], confirms: bool) -> Answer {
        let lines = items.len() as u8;
        let line = |&(product, units): &(u64, u32)| BasketCommand {
            item_count: lines,
            confirms,
            ..reserve_command(id, product, user, units).into()
        };
        self.observed.send(Batch::Basket(items.iter().map(line).collect()))
    }

    #[track_caller]
    fn sell(&mut self, id: u128, user: u64, items: &[(u64, u32)]) {
        assert_eq!(self.order(id, user, items, true).status(), Some(Status::Confirmed));
    }

    fn cancel(&mut self, id: u128) {
        self.observed.send(Batch::Cancel(vec![CancelCommand { id, reason: 0 }]));
    }

    fn set_terms(&mut self, product: u64, period_ms: Option<u64>, unverified: Option<bool>) {
        let item = ReturnTermsItem::new(ProductId(product), period_ms, unverified);
        self.observed.expect(Batch::SetReturnTerms(vec![item]), Status::Done);
    }

    /// A return with a new id. Without items, it names no user either.
    fn new_return(&mut self, order: u128, user: u64, items: &[(u64, u32)]) -> Batch {
        self.last_return += 1;
        let user = (!items.is_empty()).then_some(UserId(user));
        let whole = ReturnItem::new(ReservationId(self.last_return), ReservationId(order), user);
        let line = |&(product, units): &(u64, u32)| {
            whole.with_line(ProductId(product), units, items.len() as u8)
        };
        Batch::Return(if items.is_empty() { vec![whole] } else { items.iter().map(line).collect() })
    }

    /// The status, and whether the answer is marked as unverified.
    fn take_back(&mut self, order: u128, user: u64, items: &[(u64, u32)]) -> (Status, bool) {
        let batch = self.new_return(order, user, items);
        let answer = self.observed.send(batch);
        (answer.status().unwrap(), answer.is_unverified())
    }

    /// The verifiable and the unverifiable sold units.
    fn sold(&self, product: u64) -> (u64, u64) {
        let answer = self.observed.ledger.return_terms(ProductId(product));
        let terms = ReturnTerms::from_answer(&answer).unwrap();
        (terms.verifiable_units, terms.unverifiable_units)
    }
}

const VERIFIED: (Status, bool) = (Status::Done, false);
const UNVERIFIED: (Status, bool) = (Status::Done, true);

#[test]
fn only_what_was_sold_comes_back_once() {
    for limit in [0, 5] {
        let mut shop = Shop::new(limit);
        (1..=4).for_each(|id| shop.sell(id, id as u64, &[(TEE, 1)]));
        shop.order(5, 1, &[(TEE, 1)], false);
        shop.cancel(5);
        shop.fold();
        assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]), VERIFIED);
        assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]).0, NOT_SOLD);
        for (order, user) in [(77, 2), (5, 1), (2, 3)] {
            assert_eq!(shop.take_back(order, user, &[(TEE, 1)]).0, Status::UnknownReservation);
        }
        assert_eq!(shop.take_back(2, 2, &[(TEE, 2)]).0, NOT_SOLD);
        assert_eq!(shop.take_back(2, 2, &[(CAP, 1)]).0, NOT_SOLD);
        (2..=4).for_each(|id| assert_eq!(shop.take_back(id, 0, &[]), VERIFIED));
        assert_eq!(shop.sold(TEE), (0, 0));
    }
}

#[test]
fn returns_before_and_after_the_folding_add_up_with_their_drawn_units() {
    let mut shop = Shop::new(0);
    let draws = DrawsItem::new(ProductId(KIT), &[(ProductId(CAP), 2)]).unwrap();
    shop.observed.send(Batch::SetDraws(vec![draws]));
    shop.sell(1, 1, &[(KIT, 3), (CAP, 1)]);
    assert_eq!(shop.take_back(1, 1, &[(KIT, 1)]), VERIFIED);
    shop.fold();
    assert_eq!(shop.take_back(1, 1, &[(CAP, 2)]).0, NOT_SOLD, "the others belong to the kits");
    assert_eq!(shop.take_back(1, 1, &[(KIT, 3)]).0, NOT_SOLD);
    assert_eq!(shop.take_back(1, 1, &[(KIT, 1)]), VERIFIED);
    assert_eq!((shop.sold(KIT), shop.sold(CAP)), ((1, 0), (3, 0)));
    assert_eq!(shop.take_back(1, 0, &[]), VERIFIED);
    assert_eq!(shop.take_back(1, 0, &[]).0, NOT_SOLD);
}

#[test]
fn a_later_use_of_the_id_does_not_hide_a_folded_order() {
    let mut shop = Shop::new(0);
    (1..=4).for_each(|id| shop.sell(id, 1, &[(TEE, 1)]));
    shop.fold();
    shop.order(1, 1, &[(TEE, 2)], false);
    shop.cancel(1);
    shop.order(2, 1, &[(TEE, 2)], false);
    shop.cancel(3);
    shop.sell(4, 1, &[(TEE, 2)]);
    for id in [1, 2, 3, 4, 4, 4] {
        assert_eq!(shop.take_back(id, 1, &[(TEE, 1)]), VERIFIED, "order {id}");
    }
    assert_eq!(shop.take_back(4, 1, &[(TEE, 1)]).0, NOT_SOLD);
}

#[test]
fn an_id_that_was_sold_twice_has_two_purchase_records() {
    let mut shop = Shop::new(0);
    for product in [TEE, CAP] {
        shop.sell(1, 1, &[(product, 1)]);
        shop.fold();
    }
    assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]), VERIFIED);
    assert_eq!(shop.take_back(1, 0, &[]), VERIFIED);
    assert_eq!(shop.take_back(1, 0, &[]).0, NOT_SOLD);
}

#[test]
fn after_the_period_a_return_is_marked_and_takes_no_unit_of_a_known_order() {
    for limit in [0, 5] {
        let mut shop = Shop::new(limit);
        shop.sell(1, 1, &[(TEE, 1)]);
        shop.fold();
        shop.wait(RETURN_PERIOD_MS_DEFAULT);
        shop.sell(2, 1, &[(TEE, 2)]);
        shop.fold();
        assert_eq!(shop.sold(TEE), (2, 1));
        assert_eq!(shop.take_back(1, 0, &[]).0, Status::Gap, "it needs the user and the items");
        assert_eq!(shop.take_back(1, 1, &[(TEE, 2)]).0, NOT_SOLD);

        let batch = shop.new_return(1, 1, &[(TEE, 1)]);
        let now_ms = shop.observed.ledger.now_ms();
        let effects = shop.observed.apply(now_ms, vec![batch.clone(), batch]);
        assert!(effects.answers.iter().all(Answer::is_unverified), "also the repeat is marked");
        assert!(matches!(effects.events[0].change, LedgerChange::Returned(it) if it.is_unverified));
        assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]).0, NOT_SOLD);
        assert_eq!(shop.take_back(2, 0, &[]), VERIFIED);
    }
}

#[test]
fn a_known_buyer_cannot_return_the_forgotten_units_of_another() {
    let mut shop = Shop::new(5);
    shop.sell(1, 1, &[(TEE, 1)]);
    shop.wait(RETURN_PERIOD_MS_DEFAULT);
    shop.sell(2, 2, &[(TEE, 1)]);
    shop.fold();
    assert_eq!(shop.take_back(77, 2, &[(TEE, 1)]).0, Status::UnknownReservation);
    assert_eq!(shop.take_back(1, 2, &[(TEE, 1)]).0, NOT_SOLD);
    assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]), UNVERIFIED);
}

#[test]
fn a_forbidden_return_leaves_its_id_unused() {
    let mut shop = Shop::new(0);
    shop.set_terms(TEE, Some(0), Some(false));
    shop.sell(1, 1, &[(TEE, 2)]);
    assert_eq!(shop.take_back(1, 1, &[(TEE, 1)]), VERIFIED, "it is not folded yet");
    shop.fold();
    let batch = shop.new_return(1, 1, &[(TEE, 1)]);
    let answer = shop.observed.send(batch.clone());
    assert_eq!((answer.status(), answer.is_unverified()), (Some(Status::Gap), true));
    shop.set_terms(TEE, None, Some(true));
    assert_eq!(shop.observed.send(batch).status(), Some(Status::Done));
}

#[test]
fn a_new_period_applies_to_known_orders_and_an_order_has_the_longest_of_its_products() {
    let mut shop = Shop::new(0);
    shop.sell(1, 1, &[(TEE, 1), (CAP, 1)]);
    shop.sell(2, 1, &[(TEE, 1)]);
    shop.fold();
    shop.set_terms(CAP, Some(2 * RETURN_PERIOD_MS_DEFAULT), None);
    shop.set_terms(TEE, Some(0), None);
    assert_eq!(shop.sold(TEE), (1, 1));
    shop.wait(RETURN_PERIOD_MS_DEFAULT);
    assert_eq!(shop.sold(TEE), (1, 1));
    shop.wait(RETURN_PERIOD_MS_DEFAULT);
    assert_eq!((shop.sold(TEE), shop.sold(CAP)), ((0, 2), (0, 1)));
}

#[test]
fn purchase_records_give_way_to_new_reservations_the_oldest_first() {
    let mut shop = Shop::new(0);
    (1..=40).for_each(|id| shop.sell(id, 1, &[(TEE, 1)]));
    shop.fold();
    (41..=70).for_each(|id| shop.sell(id, 1, &[(CAP, 1)]));
    assert_eq!(shop.sold(TEE), (30, 10));
    shop.observed.send(Batch::ForgetPurchases(vec![5]));
    assert_eq!(shop.sold(TEE), (25, 15));
    assert_eq!(shop.take_back(15, 1, &[(TEE, 1)]), UNVERIFIED);
    assert_eq!(shop.take_back(40, 1, &[(TEE, 1)]), VERIFIED);
}

#[test]
fn a_repeated_request_says_what_has_come_back_of_its_order() {
    let mut shop = Shop::new(0);
    shop.sell(1, 1, &[(TEE, 1), (CAP, 3)]);
    assert_eq!(shop.observed.send(Batch::Confirm(vec![1])).order_returns(), None);
    shop.take_back(1, 1, &[(CAP, 1)]);
    let repeated = shop.order(1, 1, &[(TEE, 1), (CAP, 3)], true);
    for answer in [
        repeated,
        shop.observed.send(Batch::Confirm(vec![1])),
        shop.observed.send(Batch::Resolve(vec![1])),
    ] {
        assert_eq!(answer.order_returns(), Some((1, 3)));
    }
}

/// The manual states this size.
#[test]
fn a_purchase_record_takes_about_75_bytes() {
    const ORDERS: u64 = 25 * 4096;
    let settings = LedgerSettings { retention_ms: 1, ..LedgerSettings::default() };
    let mut ledger = Ledger::new(settings, HashKey::new(1));
    let mut apply = |time_ms, batches| apply_unobserved(&mut ledger, time_ms, batches);
    apply(1, vec![Batch::PutProduct(vec![put_command(TEE, ORDERS, 100)])]);
    for first in (0..ORDERS).step_by(1024) {
        let ids = (first + 1..=first + 1024).map(u128::from);
        let reserves = ids.clone().map(|id| reserve_command(id, TEE, id as u64, 1)).collect();
        apply(first + 1, vec![Batch::Reserve(reserves), Batch::Confirm(ids.collect())]);
    }
    apply(ORDERS + 1, Vec::new());
    let LedgerTotals { folded_portions, records, memory, .. } = ledger.totals();
    let bytes = (memory.records - memory.reusable + memory.ids) / ORDERS;
    assert_eq!((folded_portions, records), (ORDERS, 0));
    assert!((72..=80).contains(&bytes), "{bytes} bytes");
}
