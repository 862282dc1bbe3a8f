//! No quota is sold twice, and no change is made by half, if a record lacks something.

use sluice_ledger::command::{CommandBatch as Batch, SaleCommand};
use sluice_protocol::Status::{Insufficient, NotOpen, Reserved};
use sluice_protocol::drops::{
    DropChange, DropHistory, DropSubject, EditKind, MemoPage, NOTICE_BYTES_MAX, OfferTerms,
    SteerAction,
};
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::sale::SaleKeyItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{Answer, ReservationState, Texts};

use super::{
    DropShop, MINUTE, SHOES, SOCKS, START, commit_batches, hourly, name, once, steering, two_each,
};
use crate::ledger_support::apply_unobserved;
use crate::ledger_support::commands::put_command;
use crate::ledger_support::restores::{changes_of, runs_of, take_over};

/// Sells a pair of each product in two slots, and socks between them.
fn sell_in_two_slots(shop: &mut DropShop) {
    for (minute, product) in [(10, SHOES), (11, SOCKS), (50, SOCKS), (70, SHOES), (71, SOCKS)] {
        shop.go_to(minute);
        assert_eq!(shop.buy(minute, product), Reserved);
    }
}

#[track_caller]
fn assert_one_of_each_is_left(restored: &mut DropShop) {
    restored.resume();
    for product in [SHOES, SOCKS] {
        assert_eq!(
            [100, 200].map(|id| restored.buy(id + product, product)),
            [Reserved, Insufficient]
        );
    }
}

#[test]
fn orders_without_stamps_count_in_the_round_of_their_time() {
    let mut lost = DropShop::new();
    lost.change("day", &two_each(hourly(5..40)));
    let mut restored = lost.back_up();
    sell_in_two_slots(&mut lost);
    for (_, texts) in &mut lost.events {
        *texts = TextFields { round: &[], ..texts.fields() }.into();
    }
    let guessed = Vec::from_iter(restored.catch_up(&lost).iter().map(Answer::has_guessed_round));
    assert_eq!(guessed, [true, true, false, true, true]);
    assert_one_of_each_is_left(&mut restored);
}

#[test]
fn listed_orders_count_in_a_drop_that_the_operator_has_applied_again() {
    let mut restored = DropShop::new().back_up();
    restored.go_to(75);
    restored.change("day", &two_each(hourly(5..40)));
    let orders = [(1, SHOES, START + 10 * MINUTE), (2, SHOES, START + 70 * MINUTE), (3, SOCKS, 0)];
    let runs = orders.map(|(id, product, time_ms): (u128, u64, u64)| {
        let head = ListedHead::new(id.into(), 1_u64.into(), ReservationState::Confirmed);
        TakeOverRun::new(
            ListedHead { time_ms, ..head }.items(&[(product.into(), 1, false)]),
            Texts::default(),
        )
    });
    assert!(take_over(&mut restored.observed, &runs).iter().all(Answer::has_guessed_round));
    assert_one_of_each_is_left(&mut restored);
}

#[test]
fn a_listed_order_that_can_be_a_usual_one_gets_no_deal() {
    let mut restored = DropShop::new().back_up();
    restored.go_to(15);
    let mut change = two_each(once(5..40));
    change.terms.added.has_usual_orders = true;
    restored.change("day", &change);
    // Only the socks sell on their own terms.
    let runs = [SHOES, SOCKS].map(|product| {
        let head =
            ListedHead::new(u128::from(product).into(), 1_u64.into(), ReservationState::Confirmed);
        let head = ListedHead { time_ms: START + 10 * MINUTE, ..head };
        TakeOverRun::new(head.items(&[(product.into(), 1, false)]), Texts::default())
    });
    take_over(&mut restored.observed, &runs);
    let left =
        |product: u64| restored.observed.ledger.separate_deal(product.into()).unwrap().state.free;
    assert_eq!([SHOES, SOCKS].map(left), [1, 2]);
}

#[test]
fn orders_of_an_unknown_drop_count_once_its_file_is_applied() {
    let mut lost = DropShop::new();
    let mut restored = lost.back_up();
    lost.change("day", &two_each(hourly(5..40)));
    lost.events.clear();
    sell_in_two_slots(&mut lost);
    restored.catch_up(&lost);
    assert_eq!(restored.status("day").unwrap().revision, 0);
    restored.change("day", &two_each(hourly(5..40)));
    assert_one_of_each_is_left(&mut restored);
}

#[test]
fn a_change_waits_for_a_record_that_has_all_its_pieces_and_the_revision_before_it() {
    let mut lost = DropShop::new();
    lost.change("day", &two_each(once(5..40)));
    let mut restored = lost.back_up();
    let before = restored.status("day");
    lost.go_to(1);
    lost.change("day", &DropChange { memo: Some(vec![7; 500]), ..two_each(once(6..40)) });
    lost.change("day", &two_each(once(7..40)));
    for missing in 0..3 {
        let mut runs = runs_of(&lost.events);
        runs.remove(missing);
        restored.observed.wait(11 * MINUTE);
        assert!(!take_over(&mut restored.observed, &runs).iter().any(Answer::has_changed));
        assert_eq!(restored.status("day"), before);
    }
    restored.catch_up(&lost);
    assert_eq!(restored.status("day"), lost.status("day"));
    assert_eq!(restored.read::<MemoPage>("day", DropSubject::Memo).unwrap().bytes, [7; 500]);
    restored.resume();
    let history: DropHistory = restored.read("day", DropSubject::History).unwrap();
    assert_eq!(history.edits().last().unwrap().kind, EditKind::Restore);
}

#[test]
fn a_takeover_does_not_end_the_pause_of_the_operator() {
    let pause = steering("day", &SteerAction::Pause { message: String::new() });
    let mut lost = DropShop::new();
    lost.change("day", &two_each(once(0..40)));
    let mut restored = lost.back_up();
    lost.send(pause.clone());
    lost.send(steering("day", &SteerAction::Resume));
    restored.go_to(5);
    restored.send(pause);
    restored.catch_up(&lost);
    restored.resume();
    assert_eq!(restored.buy(1, SHOES), NotOpen);
}

#[test]
fn a_removed_ticket_key_stays_removed_and_no_event_has_a_new_one() {
    let key = |id: u8| SaleKeyItem::new(name("day"), id.into(), KeySecret([id; 32]));
    let mut lost = DropShop::new();
    lost.change("day", &two_each(once(0..40)));
    lost.send(vec![Batch::Sales([1, 2].map(|id| SaleCommand::AddKey(key(id))).into())]);
    let mut restored = lost.back_up();
    lost.send(vec![Batch::Sales(vec![
        SaleCommand::AddKey(key(3)),
        SaleCommand::RemoveKey(key(1)),
    ])]);
    for change in changes_of(&lost.events) {
        assert!(!change.definition.windows(4).any(|bytes| bytes == [3; 4]));
    }
    restored.catch_up(&lost);
    let keys = restored.observed.ledger.sales_from(name("day")).next().unwrap().keys;
    assert_eq!(Vec::from_iter(keys.iter().map(|key| key.id)), [2]);
}

#[test]
fn a_large_drop_causes_few_events() {
    let ledger = &mut DropShop::new().observed.ledger;
    let products = 10..16_010_u64;
    let puts = products.clone().map(|product| put_command(product, 0, 1000));
    apply_unobserved(ledger, START, vec![Batch::PutProduct(puts.collect())]);
    let offers = products.map(|product| (product.into(), Some(OfferTerms::new(2)))).collect();
    let all = DropChange { offers, ..two_each(once(5..40)) };
    let postponed = two_each(once(6..40)).terms.into();
    let too_long =
        DropChange { memo: Some(vec![0; NOTICE_BYTES_MAX]), ..two_each(once(6..40)).terms.into() };
    for (revision, change, events) in [(0, all, 161), (1, postponed, 1), (2, too_long, 1)] {
        let batches = commit_batches("day", revision, revision, &change);
        assert_eq!(apply_unobserved(ledger, START, batches).events.len(), events);
    }
}
