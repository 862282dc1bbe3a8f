//! Tests of the checkers for the answers to baskets and carts.

use sluice_core::ledger::command::CommandBatch;
use sluice_model::cart_request::CartRequest;
use sluice_model::checkout_request::{BasketRequest, RunItem, RunItems};
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::basket::{BasketItem, DrawsItem};
use sluice_protocol::cart::CartStamp;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, RefusedField, ReservationId, UserId};

use crate::scripted::run::{CheckResult, ScriptedRun, TERMS, assert_found};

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

/// Sends a cart for product 1, and refuses it without the log.
fn refuse_cart(run: &mut ScriptedRun, quantity: u32, shortage: Answer) -> CheckResult {
    let order = CartRequest::first_order(1);
    let product = ProductId(1);
    let basket = BasketRequest {
        shared: BasketItem::new(
            ReserveItem::new(order.id(), product, UserId(7), 0),
            1,
            1,
            0,
            false,
        ),
        items: RunItems::new(&[RunItem { product, name: "", quantity }]),
        ticket: None,
    };
    let request = RecordedRequest::Cart(CartRequest {
        deals: 0,
        waits: false,
        cart: 1,
        basket,
        stamp: CartStamp::None,
        is_purchase: false,
    });
    let mut call = RecordedCall::new(1, 1, request, run.now_us);
    call.texts = TextFields { id: order.text().unwrap().as_bytes(), ..TextFields::NONE }.into();
    let call = run.checkers.on_request(call);
    run.receive_reply(call, RecordedReply::Run(vec![shortage.for_failed_line()]))
}

#[test]
fn the_refusal_of_a_cart_must_be_true_and_current_and_count_its_own_hold() {
    let run = &mut ScriptedRun::new();
    run.put(1, 2, TERMS);
    let shortage = run.shortage(1);
    refuse_cart(run, 3, shortage).unwrap();
    assert_found(refuse_cart(run, 2, shortage), "linearizability");
    run.restock(9, 1, 1);
    assert!(refuse_cart(run, 3, shortage).unwrap_err().what.contains("stale answer"));
    run.reserve(CartRequest::first_order(1).id().0, 1, 7, 2);
    let shortage = run.shortage(1);
    assert_found(refuse_cart(run, 3, shortage), "linearizability");
}
