//! Tests of the checkers for the answers to baskets.

use sluice_core::ledger::command::CommandBatch;
use sluice_model::checkout_request::{BasketRequest, RunItem, RunItems};
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_protocol::basket::{BasketItem, DrawsItem};
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::{Answer, ProductId, RefusedField, ReservationId, UserId};

use crate::scripted::run::{CheckResult, ScriptedRun, TERMS};

/// Answers `Invalid` from an old state, in which each unit has drawn two others.
fn refuse_with_old_draws(quantity: u32) -> CheckResult {
    let (mut run, product) = (ScriptedRun::new(), ProductId(1));
    run.put(1, 4, TERMS);
    run.put(2, 4, TERMS);
    let [old, _] = [&[(ProductId(2), 2)][..], &[]].map(|draws| {
        let item = DrawsItem::new(product, draws).unwrap();
        let call = run.send(RecordedRequest::SetDraws(item));
        let answer = run.commit(vec![CommandBatch::SetDraws(vec![item])])[0];
        run.receive(call, answer).unwrap();
        run.at()
    });
    let reserve = ReserveItem::new(ReservationId(1), product, UserId(7), quantity);
    let call = run.send(RecordedRequest::Basket(BasketRequest {
        shared: BasketItem::new(reserve, 1, 1, 0, false),
        items: RunItems::new(&[RunItem { product, name: "", quantity }]),
        ticket: None,
    }));
    let units = 2 * u64::from(quantity);
    let invalid = Answer::invalid(old, RefusedField::Quantity, units, 1, QUANTITY_MAX.into());
    run.receive_reply(call, RecordedReply::Run(vec![invalid]))
}

#[test]
fn only_a_basket_that_no_state_allows_may_be_invalid_at_an_old_index() {
    refuse_with_old_draws(0).unwrap();
    let violation = refuse_with_old_draws(QUANTITY_MAX).unwrap_err();
    assert!(violation.what.contains("stale answer"), "{violation}");
}
