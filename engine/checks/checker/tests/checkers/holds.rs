//! Tests of the checkers for holds: their refusals without the log, and the orders that they name.

use sluice_model::history::RecordedRequest;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::{Answer, ProductId, RefusedField};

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
