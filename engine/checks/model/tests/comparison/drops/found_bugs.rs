//! Errors of the ledger's drops that the model has found. It also checks each answer here.

use std::time::Duration;

use sluice_ledger::command::{CommandBatch as Batch, LineCommand, PutProductCommand, SaleCommand};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropFault, DropPartItem, DropRefusal, DropSubject,
    DropTerms, NEVER, NO_QUOTA, OfferTerms, Packed, ReadDropItem, RoomTerms, RoundPage, SlotSeries,
    SteerAction,
};
use sluice_protocol::event::EventKind;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, Renewal};
use sluice_protocol::line::{LineChange, PutLineItem};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::restore::ResumeItem;
use sluice_protocol::restore::rows::SavedChange;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{PutSaleItem, RateLimit, SaleChange, SaleName};
use sluice_protocol::text::{BuyerKey, KeyKind};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, ProductId, Status};

use super::days::steer;
use crate::pair::{LedgerAndModel, OLDER_FORMAT};
use crate::record::take_over;
use crate::shop::{SentOrder, basket};

pub(super) const SHOE: u64 = 1;
pub(super) const CAP: u64 = 2;

pub(super) fn shop() -> LedgerAndModel {
    let mut shop = LedgerAndModel::new(LedgerSettings::default(), OLDER_FORMAT);
    let put = |product| PutProductCommand {
        product,
        stock: Some(9),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 500,
        flags: 0,
    };
    shop.apply(0, vec![Batch::PutProduct(vec![put(SHOE), put(CAP)])]);
    shop
}

pub(super) fn name(text: &str) -> SaleName {
    SaleName::new(text).unwrap()
}

/// A drop of one product that opens this long from now, for a minute.
pub(super) fn drop_of(shop: &LedgerAndModel, product: u64, wait_ms: u64) -> DropChange {
    let opens_ms = shop.now_ms() + wait_ms;
    let terms = DropTerms::new(DropCalendar::once(opens_ms, opens_ms + 60_000));
    let offers = vec![(ProductId(product).into(), Some(OfferTerms::new(NO_QUOTA)))];
    DropChange { offers, ..terms.into() }
}

pub(super) fn commit(
    shop: &mut LedgerAndModel,
    drop: &str,
    revision: u64,
    change: &DropChange,
) -> Answer {
    let bytes = change.to_packed();
    let item = CommitDropItem::new(name(drop), revision, revision, bytes.len(), KeySecret([1; 32]));
    shop.apply(0, vec![Batch::StageDrop(DropPartItem::split(revision, &bytes))]);
    shop.apply(0, vec![Batch::CommitDrop(vec![item])])[0]
}

pub(super) fn order(id: u128, version: u16, product: u64, confirms: bool) -> Vec<Batch> {
    let items = vec![(product, 1)];
    basket(
        &SentOrder { id, user: 7, name: String::new(), version, items, keys: Vec::new() },
        confirms,
    )
}

#[test]
fn a_trial_cannot_get_a_product_that_another_drop_is_about_to_sell() {
    let mut shop = shop();
    let [soon, tried, wider] = [(SHOE, 1000), (CAP, 90_000), (SHOE, 90_000)]
        .map(|(product, wait_ms)| drop_of(&shop, product, wait_ms));
    commit(&mut shop, "soon", 0, &soon);
    commit(&mut shop, "tried", 0, &tried);
    let trial = SteerAction::BeginTrial { testers: Vec::new(), wait_ms: 0, length_ms: 5000 };
    shop.apply(0, steer(name("tried"), &trial));

    let refusal = DropRefusal::of(&commit(&mut shop, "tried", 1, &wider));
    assert_eq!(refusal.map(|it| it.fault), Some(DropFault::Overlap));
}

#[test]
fn a_sealed_product_whose_units_a_round_keeps_is_not_sold_out() {
    let mut shop = shop();
    shop.apply(0, [order(1, 1, SHOE, true), vec![Batch::Seal(vec![SHOE])]].concat());
    let change = drop_of(&shop, SHOE, 0);
    commit(&mut shop, "friday", 0, &change);

    let damaged = ReturnItem::new(2_u128.into(), 1_u128.into(), None).with_terms(true, false);
    let item = ReplaceItem::exchange(damaged.with_line(SHOE.into(), 1, 2), false);
    let answers = shop.apply(0, vec![Batch::ReplaceOrder(vec![item, item.for_new_order()])]);
    assert_eq!(answers[1].status(), Some(Status::Insufficient));
}

#[test]
fn the_late_payment_for_a_drop_that_was_called_off_is_not_asked_for_a_card() {
    let mut shop = shop();
    let mut change = drop_of(&shop, SHOE, 0);
    change.terms.key_limits.push(KeyLimit::new("card".parse().unwrap(), 1).required(true));
    commit(&mut shop, "friday", 0, &change);
    shop.apply(0, order(1, 1, SHOE, false));
    shop.apply(OfferTerms::new(0).hold_ms.into(), Vec::new());
    shop.apply(0, steer(name("friday"), &SteerAction::CallOff));

    assert_eq!(shop.apply(0, vec![Batch::Confirm(vec![1])])[0].status(), Some(Status::Expired));
}

#[test]
fn a_cart_from_another_drop_brings_no_earlier_period_into_a_round() {
    let mut shop = shop();
    for (drop, product, period_s) in [("weekly", CAP, 7), ("daily", SHOE, 1)] {
        let renewal = Renewal::new("", Duration::from_secs(period_s), [shop.now_ms()]).unwrap();
        let mut change = drop_of(&shop, product, 0);
        change.terms.key_limits.push(KeyLimit::new(KeyKind::USER, 1).renewing(renewal));
        commit(&mut shop, drop, 0, &change);
    }
    assert_eq!(shop.apply(4000, order(1, 1, SHOE, true))[0].status(), Some(Status::Confirmed));
    assert_eq!(shop.apply(0, order(2, 1, CAP, false))[0].status(), Some(Status::Reserved));

    assert_eq!(shop.apply(0, order(2, 2, SHOE, false))[0].status(), Some(Status::LimitReached));
}

#[test]
fn a_command_that_removes_an_overdue_drop_is_done() {
    const DAY_MS: u64 = 86_400_000;
    let friday = name("friday");
    let line = LineChange { rate_per_minute: Some(60), ..LineChange::default() };
    let line = PutLineItem::new(friday, line, KeySecret([1; 32]), KeySecret([2; 32]));
    let sale = SaleChange { user_rate: Some(RateLimit::per_second(5)), ..SaleChange::default() };
    let limit = KeyLimit::new("card".parse().unwrap(), 1);
    let period = |days: u64| {
        Batch::SetReturnTerms(vec![ReturnTermsItem::new(SHOE.into(), Some(days * DAY_MS), None)])
    };
    let commands = [
        Batch::Lines(vec![LineCommand::Put(line)]),
        Batch::Sales(vec![SaleCommand::Put(PutSaleItem::new(friday, sale))]),
        Batch::SetKeyLimit(vec![KeyLimitItem::new(friday, limit, 7)]),
    ];
    for command in commands {
        let mut shop = shop();
        shop.apply(0, vec![Batch::RecordCatalogue(vec![0]), period(365)]);
        let mut change = drop_of(&shop, SHOE, 0);
        change.terms.room = Some(RoomTerms::default());
        commit(&mut shop, "friday", 0, &change);
        shop.apply(120 * DAY_MS, vec![period(30)]);
        let sequence = shop.ledger.sequence();

        assert_eq!(shop.apply(0, vec![command])[0].status(), Some(Status::Done));
        assert!(shop.ledger.sale_named(friday).is_none());
        // The drop outlasts the command, so its last revision has an event.
        assert!(shop.ledger.sequence() > sequence);
    }
}

#[test]
fn a_trial_that_has_run_out_in_a_restored_ledger_keeps_its_end() {
    let mut shop = shop();
    let change = drop_of(&shop, SHOE, 90_000);
    commit(&mut shop, "friday", 0, &change);
    let trial = SteerAction::BeginTrial { testers: Vec::new(), wait_ms: 0, length_ms: 1000 };
    shop.apply(0, [steer(name("friday"), &trial), order(1, 1, SHOE, true)].concat());
    shop.mark_restored();
    shop.apply(0, steer(name("friday"), &SteerAction::EndTrial));

    let read = ReadDropItem::new(name("friday"), DropSubject::Rounds, 0);
    let page = RoundPage::from_packed(&shop.ledger.read_drop(&read).unwrap().1).unwrap();
    let trial = page.rounds.iter().find(|it| it.round.is_trial).unwrap();
    assert_eq!(trial.closes_ms - trial.opens_ms, 1000);
}

#[test]
fn a_catch_up_restores_the_count_of_a_forgotten_buyer() {
    let card = BuyerKey::new(&[7; 32], "card", "visa").unwrap();
    let buy = |shop: &mut LedgerAndModel, id| {
        let (items, keys) = (vec![(SHOE, 1)], vec![card]);
        let order = SentOrder { id, user: 7, name: String::new(), version: 1, items, keys };
        shop.apply(0, basket(&order, true))[0].status() == Some(Status::Confirmed)
    };
    let hourly = Renewal::new("", Duration::from_secs(3600), [shop().now_ms()]).unwrap();
    let [of_card, of_user] = [card.kind, KeyKind::USER].map(|kind| KeyLimit::new(kind, 3));
    for limit in [of_card, of_card.renewing(hourly), of_user.renewing(hourly)] {
        let mut lost = shop();
        let mut change = drop_of(&lost, SHOE, 0);
        change.terms.key_limits.push(limit.keeping_count(true));
        commit(&mut lost, "friday", 0, &change);
        assert!(buy(&mut lost, 1));
        let mut restored = lost.fork();
        assert!(buy(&mut lost, 2));
        lost.apply(0, vec![Batch::RecordCatalogue(vec![0]), Batch::ForgetUser(vec![7])]);

        restored.mark_restored();
        for (event, texts) in lost.model.events_after(0) {
            let Some(change) = SavedChange::of(event, texts) else { continue };
            let definition = Definition::decode(&change.definition).unwrap();
            restored.apply(0, take_over(&[change.to_run(event.product, &definition)]));
        }
        restored.apply(0, vec![Batch::Resume(vec![ResumeItem::new(0, true, true)])]);
        assert_eq!((3..7).filter(|id| buy(&mut restored, *id)).count(), 1);
    }
}

/// The bug: the simulator compared these new orders with the start of the next slot.
#[test]
fn a_transfer_and_an_exchange_between_two_slots_need_not_wait_for_the_next() {
    let mut shop = shop();
    let start_ms = shop.now_ms() + 100;
    let close = |product| PutProductCommand {
        product,
        stock: None,
        opens_ms: NEVER,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 500,
        flags: 0,
    };
    shop.apply(0, vec![Batch::PutProduct(vec![close(SHOE), close(CAP)])]);
    let every = |first_ms| Renewal::new("", Duration::from_secs(30), [first_ms]).unwrap();
    let mut change = drop_of(&shop, SHOE, 100);
    change.offers.extend(drop_of(&shop, CAP, 100).offers);
    change
        .terms
        .calendar
        .slots
        .push(SlotSeries { starts: every(start_ms), ends: every(start_ms + 1000) });
    commit(&mut shop, "a", 0, &change);
    shop.apply(100, order(1, 1, SHOE, true));
    shop.apply(2000, Vec::new());
    let line = |id: u128, product: u64, lines| {
        ReturnItem::new(id.into(), (id - 1).into(), None).with_line(product.into(), 1, lines)
    };
    shop.apply(
        0,
        vec![Batch::ReplaceOrder(vec![ReplaceItem::transfer(line(2, SHOE, 1), 8_u64.into())])],
    );
    let [old, new] = [SHOE, CAP].map(|product| ReplaceItem::exchange(line(3, product, 2), true));
    shop.apply(0, vec![Batch::ReplaceOrder(vec![old, new.for_new_order()])]);

    let holds = shop.model.events_after(0).iter().filter(|it| it.0.kind == EventKind::Reserved);
    let openings: Vec<_> =
        holds.map(|(event, texts)| shop.model.opening_ms(event, texts)).collect();
    assert_eq!(openings, [start_ms, 0, start_ms]);
}
