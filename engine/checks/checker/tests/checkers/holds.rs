//! Tests of the checkers for holds: their refusals without the log, and the orders that they name.

use sluice_model::access_operation::AccessOperation;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::RecordedRequest;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::{Answer, ProductId, RefusedField, UserId};

use crate::scripted::run::{CheckResult, ScriptedRun, TERMS, assert_found, hold};

/// Answers `Invalid` from an old state, in which each unit has drawn two others.
fn refuse_with_old_draws(quantity: u32) -> CheckResult {
    let mut run = ScriptedRun::new();
    run.put(1, 4, TERMS);
    run.put(2, 4, TERMS);
    let [old, _] = [&[(ProductId(2), 2)][..], &[]].map(|draws| {
        run.execute(RecordedRequest::SetDraws(DrawsItem::new(ProductId(1), draws).unwrap())).as_of()
    });
    let call = run.send(hold(1, 1, 7, quantity));
    let units = 2 * u64::from(quantity);
    run.receive(call, Answer::invalid(old, RefusedField::Quantity, units, 1, QUANTITY_MAX.into()))
}

#[test]
fn only_a_hold_that_no_state_allows_may_be_invalid_at_an_old_index() {
    refuse_with_old_draws(0).unwrap();
    let violation = refuse_with_old_draws(QUANTITY_MAX).unwrap_err();
    assert!(violation.what.contains("stale answer"), "{violation}");
}

/// Sends cart 1, and refuses it without the log.
fn refuse(run: &mut ScriptedRun, quantity: u32, shortage: Answer) -> CheckResult {
    let call = run.send(hold(1, 1, 7, quantity));
    run.receive(call, shortage)
}

#[test]
fn the_refusal_of_a_cart_must_be_true_and_current_and_count_its_own_hold() {
    let run = &mut ScriptedRun::new();
    run.put(1, 2, TERMS);
    let shortage = run.shortage(1);
    refuse(run, 3, shortage).unwrap();
    assert_found(refuse(run, 2, shortage), "linearizability");
    run.restock(9, 1, 1);
    assert!(refuse(run, 3, shortage).unwrap_err().what.contains("stale answer"));
    run.hold(1, 1, 7, 2);
    let shortage = run.shortage(1);
    assert_found(refuse(run, 3, shortage), "linearizability");
}

#[test]
fn a_paid_cart_must_not_be_refused() {
    let run = &mut ScriptedRun::new();
    run.put(1, 1, TERMS);
    let held = run.hold(1, 1, 7, 1);
    run.pay(1, held);
    let shortage = run.shortage(1);
    assert_found(refuse(run, 1, shortage), "linearizability");
}

#[test]
fn a_repeat_that_brings_a_forgotten_note_back_gets_a_new_reference() {
    let forget = RecordedRequest::Access(AccessOperation::Forget(UserIdItem::new(UserId(7))));
    // The request to forget is sent before the hold, before its repeat, or after both.
    for position in 0..3 {
        let run = &mut ScriptedRun::new();
        run.put(1, 1, TERMS);
        let mut forgetting = (position == 0).then(|| run.send(forget));
        let first = run.send_with_note(hold(1, 1, 7, 1), b"gift");
        let held = run.commit_call(first);
        forgetting = forgetting.or_else(|| (position == 1).then(|| run.send(forget)));
        let repeat = run.send_with_note(hold(1, 1, 7, 1), b"gift");
        let forgetting = forgetting.unwrap_or_else(|| run.send(forget));
        run.commit_call(forgetting);
        assert_ne!(run.commit_call(repeat).sequence(), held.sequence());
    }
}

#[test]
fn each_order_of_a_cart_may_be_extended_and_then_changed() {
    let run = &mut ScriptedRun::new();
    run.put(1, 2, TERMS);
    for number in 1..=8 {
        let held = run.hold(1, 1, 7, 1);
        assert_eq!(held.cart().unwrap().number, number);
        let order = RecordedHold::order_key(1, number).id();
        run.execute(RecordedRequest::Extend(ExtendItem::new(order, held.deadline_ms() + 1)));
        assert_ne!(run.hold(1, 1, 7, 2).sequence(), held.sequence());
        run.execute(RecordedRequest::Hold(RecordedHold::new(1, UserId(7), &[])));
    }
}
