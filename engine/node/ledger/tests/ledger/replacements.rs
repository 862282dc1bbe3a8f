//! Exchanges and transfers beside folding, counts and images. The model must agree with each
//! answer.

use sluice_ledger::command::{BasketCommand, CommandBatch as Batch, PutProductCommand};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::event::EventKind;
use sluice_protocol::replacement::{MoveHoldItem, ReplaceItem, ReplacementKind};
use sluice_protocol::response::ReservationView;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::rows::into_runs;
use sluice_protocol::stock::CountItem;
use sluice_protocol::{ProductId, ReservationId, ReservationState, Status, UserId};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::model_comparison::{SETTINGS, START_MS};
use crate::ledger_support::restores::{resume, send, table_of, take_over};

const SEAT: u64 = 1;

/// The user 1 has bought one of two seats with the order 1.
fn shop() -> ObservedLedger {
    let mut shop = ObservedLedger::with_model(SETTINGS);
    let put = PutProductCommand { per_user_limit: 1, ..put_command(SEAT, 2, 100) };
    shop.expect_after(START_MS, Batch::PutProduct(vec![put]), Status::Done);
    let line = BasketCommand { confirms: true, ..reserve_command(1, SEAT, 1, 1).into() };
    shop.expect(Batch::Basket(vec![line]), Status::Confirmed);
    shop
}

fn transfer(id: u128, order: u128, to: u64) -> Batch {
    let line = ReturnItem::new(ReservationId(id), ReservationId(order), None);
    Batch::ReplaceOrder(vec![ReplaceItem::transfer(line, UserId(to))])
}

fn reserve(id: u128, user: u64) -> Batch {
    Batch::Reserve(vec![reserve_command(id, SEAT, user, 1)])
}

#[test]
fn a_folded_order_changes_hands_once_and_its_limit_goes_with_it() {
    let mut shop = shop();
    for _ in 0..2 {
        shop.wait(SETTINGS.retention_ms);
        shop.reload();
        let answer = shop.send(transfer(2, 1, 2));
        assert!(matches!(answer.status(), Some(Status::Done | Status::Already)), "{answer:?}");
    }
    shop.expect(transfer(3, 1, 3), Status::WrongPhase);
    shop.expect(reserve(4, 2), Status::LimitReached);
    shop.expect(reserve(5, 1), Status::Reserved);
}

#[test]
fn a_transfer_pays_no_shortfall_and_marks_its_return_and_its_confirm() {
    let mut shop = shop();
    shop.expect(reserve(2, 2), Status::Reserved);
    let count = CountItem::new(ReservationId(3), ProductId(SEAT), 0, 0);
    shop.expect(Batch::SetCount(vec![count]), Status::Done);
    shop.expect(transfer(4, 1, 3), Status::Done);
    let events = shop.events.iter().rev().take(4).rev();
    let events = events.map(|it| it.event().unwrap());
    let mark = Some(ReplacementKind::Transfer);
    let expected = [
        (EventKind::Returned, mark),
        (EventKind::Restocked, None),
        (EventKind::Reserved, None),
        (EventKind::Confirmed, mark),
    ];
    assert_eq!(events.map(|it| (it.kind, it.part_of())).collect::<Vec<_>>(), expected);
}

#[test]
fn a_list_of_orders_follows_a_move_from_before_and_after_the_backup() {
    let mut shop = shop();
    shop.expect(Batch::PutProduct(vec![put_command(2, 2, 100)]), Status::Done);
    for id in [2, 3] {
        shop.expect(Batch::Reserve(vec![reserve_command(id, 2, 7, 1)]), Status::Reserved);
    }
    let item = MoveHoldItem::new(ReservationId(2), UserId(7), UserId(8));
    shop.expect(Batch::MoveHold(vec![item]), Status::Reserved);
    shop.expect(Batch::Confirm(vec![2]), Status::Confirmed);
    let mut restored = shop.restored();
    for id in [2, 3].map(ReservationId) {
        let listed = ListedHead::new(id, UserId(8), ReservationState::Confirmed);
        restored.expect(Batch::TakeOver(listed.items(&[(ProductId(2), 1, false)])), Status::Done);
        let (reply, _) = restored.ledger.named_reservation_reply(id, &[]);
        assert_eq!(reply.answer.state(), ReservationState::Confirmed);
        assert_eq!(ReservationView::from(reply.record).user, UserId(8));
    }
}

#[test]
fn a_catch_up_repeats_the_transfer_of_a_sealed_product_and_admits_a_lost_sale() {
    for (saved_events, repeated) in [(4, Status::Already), (1, Status::Gap)] {
        let mut shop = shop();
        shop.expect(Batch::Seal(vec![SEAT]), Status::Done);
        let mut restored = shop.restored();
        let effects = shop.expect(transfer(2, 1, 2), Status::Done);
        let events: Vec<_> = effects.events_with_texts().take(saved_events).collect();
        let answers = take_over(&mut restored, &into_runs(table_of(events.iter())));
        assert!(answers.iter().all(|it| it.status() == Some(Status::Done)), "{answers:?}");
        assert_eq!(resume(&mut restored, true, true), Status::Done);
        assert_eq!(send(&mut restored, transfer(2, 1, 2)), repeated);
    }
}
