//! Tests of the checkers for answers: correct runs must pass, and each kind of wrong answer must be
//! found.

use sluice_checker::checkers::existence::ExistenceChecker;
use sluice_checker::checkers::outcome::OutcomeChecker;
use sluice_checker::checkers::search::SequentialSearch;
use sluice_checker::checkers::{CheckerSetup, Claim};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::{RecordedCall, RecordedDelivery, RecordedReply, RecordedRequest};
use sluice_model::model::Timeline;
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::deal::Binding;
use sluice_protocol::request::{ListProductsItem, ProductIdItem, ProductTerms, PutProductItem};
use sluice_protocol::response::{LedgerPosition, ProductReply};
use sluice_protocol::{Answer, ProductId, ReservationState, Status};

use crate::scripted::START_MS;
use crate::scripted::run::{
    CheckResult, ScriptedRun, TERMS, assert_found, batches_of, call_of, cancel, hold, order, query,
    query_product, reply_to, retry, settle,
};

/// A correct run that contains each kind of request.
fn run_with_all_requests() -> ScriptedRun {
    let mut run = ScriptedRun::new();
    run.put(1, 4, ProductTerms { per_user_limit: 2, ..TERMS });
    let held = run.hold(1, 1, 7, 2);
    run.pay(1, held);
    run.hold(2, 1, 8, 2);
    assert_eq!(run.hold(3, 1, 9, 1).status(), Some(Status::Insufficient));
    // Refusals that are not in the log.
    let call = run.send(hold(4, 1, 9, 1));
    run.receive(call, run.shortage(1)).unwrap();
    let call = run.send(hold(5, 9, 9, 1));
    run.receive(
        call,
        Answer::status_only(run.at(), Status::UnknownProduct)
            .with_free_units(None)
            .for_failed_line(),
    )
    .unwrap();
    // A retry after an unanswered request.
    run.send(hold(6, 1, 9, 1));
    let call = run.send(retry(6, 1, 9, 1));
    let answers = run.commit(batches_of(&retry(6, 1, 9, 1)));
    run.receive(call, answers[0]).unwrap();
    run.cancel(2);
    run.cancel(20);
    let held = run.hold(7, 1, 8, 1);
    run.advance_ms(59_999);
    run.commit(vec![]);
    let call = run.send(query(7));
    run.receive_reply(call, RecordedReply::Reservation(run.read_order(7))).unwrap();
    run.advance_ms(1);
    run.commit(vec![]);
    let call = run.send(query(7));
    run.receive_reply(call, RecordedReply::Reservation(run.read_order(7))).unwrap();
    assert_eq!(run.pay(7, held).status(), Some(Status::Confirmed));
    run.restock(30, 1, 5);
    let call = run.send(query_product(1));
    run.receive_reply(call, RecordedReply::Product(run.read_product(1))).unwrap();
    let call = run.send(RecordedRequest::ListProducts(ListProductsItem::new(ProductId(0), 10)));
    run.receive_reply(call, RecordedReply::Products(vec![run.read_product(1)])).unwrap();
    let call = run.send(hold(8, 1, 7, 1));
    run.receive(
        call,
        Answer::limit_reached(run.at(), 2, 2).with_free_units(Some(6)).for_failed_line(),
    )
    .unwrap();
    run.execute(RecordedRequest::Seal(ProductIdItem::new(ProductId(1))));
    let call = run.send(hold(9, 1, 9, 1));
    run.receive(call, Answer::busy(5)).unwrap();
    run
}

/// The refusal of an item for which the stock has too few units.
fn insufficient(at: LedgerPosition, free: u64, held: u64, return_ms: u64) -> Answer {
    let answer = Answer::insufficient(at, free, held, return_ms);
    answer.with_binding(Some(Binding::Stock)).for_failed_line()
}

/// An empty delivery, which claims that there are no events after `sequence`.
fn nothing_after(run: &ScriptedRun, sequence: u64) -> RecordedDelivery {
    let last = run.log.ledger.sequence();
    let head = DeliveryHeader::new(Answer::delivery(run.at(), last, last, 1), 0, u64::MAX, 0);
    let item = FetchItem::new(MemberItem::new(0, 0), 0).starting_after(sequence, 0);
    RecordedDelivery { item, head, events: Vec::new() }
}

#[test]
fn a_skipped_event_is_found() {
    let mut run = run_with_all_requests();
    let last = run.log.ledger.sequence();
    let skipping_delivery = nothing_after(&run, last - 1);
    assert_found(run.checkers.check_delivery(1, &skipping_delivery), "groups");
}

#[test]
fn a_correct_run_passes_and_is_checked_by_each_checker() {
    let mut run = run_with_all_requests();
    run.checkers.check_gate(1, 1, 6, 6).unwrap();
    run.checkers.on_faults_ended(run.now_us);
    run.execute(retry(6, 1, 7, 1));
    let last = run.log.ledger.sequence();
    run.checkers.check_delivery(1, &nothing_after(&run, last)).unwrap();
    run.check_idle().unwrap();
    let counts = run.checkers.finish().unwrap();
    let idle = ["search undecided", "rates", "lines", "honest buyers"];
    let idle = [&idle[..], &["texts", "pages", "pools"]].concat();
    for (checker, checks) in &counts.checks {
        assert!(*checks > 0 || idle.contains(checker), "{checker} checked nothing");
    }
    assert_eq!(counts.unanswered, 1);
    assert_eq!(counts.statuses["Reserved"], 3);
}

#[test]
fn a_hold_that_is_not_in_the_log_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let call = run.send(hold(1, 1, 7, 1));
    assert_found(
        run.receive(call, Answer::reserved(run.at(), 3, START_MS + 60_000).of_cart(1, 1, 1)),
        "linearizability",
    );

    let mut run = ScriptedRun::new();
    run.put(1, 0, TERMS);
    let call = run.send(hold(1, 1, 7, 1));
    run.commit(batches_of(&hold(1, 1, 7, 1)));
    assert_found(
        run.receive(call, Answer::reserved(run.at(), 2, START_MS + 60_000).of_cart(1, 1, 1)),
        "linearizability",
    );
}

#[test]
fn a_refusal_although_units_were_free_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let call = run.send(hold(1, 1, 7, 1));
    assert_found(run.receive(call, insufficient(run.at(), 0, 1, 5)), "linearizability");
}

#[test]
fn a_refusal_with_wrong_numbers_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let call = run.send(hold(1, 1, 7, 2));
    assert_found(run.receive(call, insufficient(run.at(), 0, 0, 0)), "linearizability");
    let call = run.send(hold(1, 1, 7, 2));
    run.receive(call, insufficient(run.at(), 1, 0, 0)).unwrap();
}

#[test]
fn a_stale_refusal_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.hold(1, 1, 7, 1);
    let stale = run.shortage(1);
    run.cancel(1);
    let call = run.send(hold(2, 1, 8, 1));
    assert_found(run.receive(call, stale), "linearizability");
}

#[test]
fn a_refusal_is_correct_if_it_was_true_between_request_and_reply() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.hold(1, 1, 7, 1);
    let call = run.send(hold(2, 1, 8, 1));
    let refusal = run.shortage(1);
    run.cancel(1);
    run.receive(call, refusal).unwrap();
    run.finish().unwrap();
}

#[test]
fn a_lagging_node_may_answer_sold_out() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let held = run.hold(1, 1, 7, 1);
    run.pay(1, held);
    run.execute(RecordedRequest::Seal(ProductIdItem::new(ProductId(1))));
    let refusal = run.shortage(1);
    assert_eq!(refusal.status(), Some(Status::SoldOut));
    run.put(2, 1, TERMS);
    let call = run.send(hold(2, 1, 8, 1));
    run.receive(call, refusal).unwrap();
}

#[test]
fn a_stale_read_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let stale = run.read_product(1);
    run.put(2, 1, TERMS);
    let call = run.send(query_product(1));
    assert_found(run.receive_reply(call, RecordedReply::Product(stale)), "linearizability");
}

#[test]
fn a_read_of_a_state_that_never_existed_is_found() {
    let mut run = run_with_all_requests();
    let mut reply = run.read_product(1);
    reply.record = sluice_protocol::response::ProductView { held: 1, ..reply.record.into() }.into();
    let call = run.send(query_product(1));
    assert_found(run.receive_reply(call, RecordedReply::Product(reply)), "linearizability");
    let call = run.send(query(1));
    let reply = run.read_order(2);
    assert_found(run.receive_reply(call, RecordedReply::Reservation(reply)), "linearizability");
}

#[test]
fn a_page_without_one_of_its_products_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.put(2, 1, TERMS);
    let list = RecordedRequest::ListProducts(ListProductsItem::new(ProductId(0), 10));
    let call = run.send(list);
    run.receive_reply(
        call,
        RecordedReply::Products(vec![run.read_product(1), run.read_product(2)]),
    )
    .unwrap();
    let call = run.send(list);
    assert_found(
        run.receive_reply(call, RecordedReply::Products(vec![run.read_product(2)])),
        "linearizability",
    );
    let call = run.send(list);
    assert_found(
        run.receive_reply(call, RecordedReply::Products(Vec::<ProductReply>::new())),
        "linearizability",
    );
}

#[test]
fn a_retry_that_is_refused_without_the_log_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 0, TERMS);
    let call = run.send(retry(1, 1, 7, 1));
    assert_found(run.receive(call, run.shortage(1)), "linearizability");
}

#[test]
fn a_refusal_of_a_cart_that_holds_units_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.hold(1, 1, 7, 1);
    let call = run.send(hold(1, 1, 7, 1));
    assert_found(run.receive(call, run.shortage(1)), "linearizability");
}

#[test]
fn a_log_position_that_never_existed_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 0, TERMS);
    let call = run.send(hold(1, 1, 7, 1));
    let LedgerPosition { index, time_ms } = run.at();
    let wrong = LedgerPosition { index, time_ms: time_ms + 1 };
    assert_found(run.receive(call, insufficient(wrong, 0, 0, 0)), "linearizability");
    let call = run.send(hold(2, 1, 7, 1));
    assert_found(
        run.receive(call, insufficient(LedgerPosition { index: 9, time_ms }, 0, 0, 0)),
        "quorum",
    );
}

#[test]
fn a_request_that_was_reported_as_not_done_must_not_take_effect() {
    for not_done in [Answer::busy(5), Answer::not_leader(2)] {
        let mut run = ScriptedRun::new();
        run.put(1, 1, TERMS);
        let call = run.send(hold(1, 1, 7, 1));
        run.receive(call, not_done).unwrap();
        run.commit(batches_of(&hold(1, 1, 7, 1)));
        assert_found(run.finish(), "finality");
    }
}

#[test]
fn an_unanswered_request_may_take_effect_once() {
    for times in 1..=2 {
        let mut run = ScriptedRun::new();
        run.put(1, 1, TERMS);
        let call = run.send(hold(1, 1, 7, 1));
        let second_call = run.send(hold(1, 1, 7, 1));
        run.receive(call, Answer::outcome_unknown()).unwrap();
        run.receive(second_call, Answer::busy(5)).unwrap();
        for _ in 0..times {
            run.commit(batches_of(&hold(1, 1, 7, 1)));
        }
        if times == 1 {
            run.finish().unwrap();
        } else {
            assert_found(run.finish(), "finality");
        }
    }
}

#[test]
fn a_command_that_answers_two_calls_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let (one, two) = (run.send(hold(1, 1, 7, 1)), run.send(hold(1, 1, 7, 1)));
    let answer = run.commit(batches_of(&hold(1, 1, 7, 1)))[0];
    run.receive(one, answer).unwrap();
    run.receive(two, answer).unwrap();
    assert_found(run.finish(), "finality");
}

#[test]
fn a_lost_hold_is_found() {
    let mut outcome = OutcomeChecker::new(LedgerSettings {
        retention_ms: 86_400_000,
        ..LedgerSettings::default()
    });
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    outcome.on_request(1);
    outcome.on_ledger_time(START_MS);
    outcome.on_request(order(2).0);
    let held = Claim {
        at: run.at(),
        state: ReservationState::Held,
        sequence: 3,
        refused_with: None,
        is_final: false,
        deadline_ms: START_MS + 60_000,
    };
    outcome.check_claim(order(2).0, held).unwrap();
    let mut finality = sluice_checker::checkers::finality::FinalityChecker::default();
    assert_found(finality.check_idle(&run.log.ledger, &outcome), "finality");
    run.hold(2, 1, 7, 1);
    finality.check_idle(&run.log.ledger, &outcome).unwrap();
}

fn claim(index: u64, state: ReservationState, sequence: u64) -> Claim {
    let at = LedgerPosition { index, time_ms: START_MS + index };
    Claim { at, state, sequence, refused_with: None, is_final: false, deadline_ms: 0 }
}

/// Reports these claims in the given order. Returns whether they are consistent.
fn check_claims(claims: &[Claim]) -> CheckResult {
    let mut outcome = OutcomeChecker::new(LedgerSettings {
        retention_ms: 86_400_000,
        ..LedgerSettings::default()
    });
    outcome.on_ledger_time(START_MS);
    outcome.on_request(1);
    claims.iter().try_for_each(|claim| outcome.check_claim(1, *claim))
}

#[test]
fn an_id_has_one_outcome() {
    let held = claim(5, ReservationState::Held, 3);
    let expired = claim(9, ReservationState::Expired, 4);
    let final_expiry = Claim { is_final: true, ..expired };
    let confirmed = claim(12, ReservationState::Confirmed, 6);
    check_claims(&[held, expired, confirmed, claim(14, ReservationState::Confirmed, 6)]).unwrap();
    check_claims(&[confirmed, held, claim(1, ReservationState::None, 0), expired]).unwrap();
    let refused = |index, with| Claim {
        refused_with: Some(with),
        ..claim(index, ReservationState::Refused, 0)
    };
    check_claims(&[refused(3, Status::Closed), refused(4, Status::Closed)]).unwrap();

    assert_found(check_claims(&[held, claim(7, ReservationState::Held, 5)]), "outcome");
    assert_found(check_claims(&[held, final_expiry, confirmed]), "outcome");
    assert_found(check_claims(&[confirmed, final_expiry]), "outcome");
    assert_found(check_claims(&[confirmed, claim(14, ReservationState::Cancelled, 7)]), "outcome");
    assert_found(
        check_claims(&[
            claim(14, ReservationState::Cancelled, 7),
            claim(15, ReservationState::Held, 3),
        ]),
        "outcome",
    );
    assert_found(
        check_claims(&[
            claim(14, ReservationState::Tombstone, 0),
            claim(15, ReservationState::Held, 3),
        ]),
        "outcome",
    );
    assert_found(check_claims(&[held, claim(8, ReservationState::None, 0)]), "outcome");
    assert_found(
        check_claims(&[refused(3, Status::Closed), refused(4, Status::NotOpen)]),
        "outcome",
    );
    assert_found(check_claims(&[refused(3, Status::Closed), held]), "outcome");
    assert_found(check_claims(&[held, refused(3, Status::Closed)]), "outcome");
    // Two claims in the same entry.
    check_claims(&[held, claim(5, ReservationState::Confirmed, 4)]).unwrap();
    assert_found(
        check_claims(&[
            claim(5, ReservationState::Cancelled, 9),
            claim(5, ReservationState::Confirmed, 4),
        ]),
        "outcome",
    );
}

#[test]
fn a_reply_before_its_outcome_existed_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let early = run.at();
    run.hold(1, 1, 7, 1);
    let mut timeline = Timeline::new(CheckerSetup::new(&[1]).settings);
    for entry in &run.log.entries {
        timeline.replay(entry).unwrap();
    }
    let check_held_reply = |cart, at| {
        let answer = Answer::already(at, ReservationState::Held, 3, START_MS + 60_000);
        let reply = RecordedReply::Run(vec![answer.of_cart(1, 1, 1)]);
        ExistenceChecker::default().check_reply(&call_of(hold(cart, 1, 7, 1), 0), &reply, &timeline)
    };
    check_held_reply(1, run.at()).unwrap();
    assert_found(check_held_reply(1, early), "existence");
    assert_found(check_held_reply(2, run.at()), "existence");
}

/// The search ignores the log index in an answer, so all answers here have the same one. It must
/// find a contradiction when no order of the calls explains their answers.
#[test]
fn contradictory_answers_are_found_without_the_log() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.hold(1, 1, 7, 1);
    let mut timeline = Timeline::new(CheckerSetup::new(&[1]).settings);
    for entry in &run.log.entries {
        timeline.replay(entry).unwrap();
    }
    let at = run.at();
    let call = |request, sent_us, replied_us, answer| RecordedCall {
        reply: Some((replied_us, reply_to(&request, answer))),
        ..call_of(request, sent_us)
    };
    let put = RecordedRequest::PutProduct(PutProductItem::new(ProductId(1), Some(1), TERMS));
    let deadline_ms = at.time_ms + 60_000;
    let held = |sequence| Answer::reserved(at, sequence, deadline_ms).of_cart(1, 1, 1);
    let refusal = insufficient(at, 0, 1, deadline_ms);
    let put = call(put, 0, 1, Answer::done(at, 2));
    let took = call(hold(1, 1, 7, 1), 2, 10, held(3));
    let search = |calls: &[RecordedCall]| {
        SequentialSearch::default().run(calls, &timeline, LedgerSettings::default())
    };

    // One client takes the only unit, and a concurrent request is refused. This is possible.
    search(&[put.clone(), took.clone(), call(hold(2, 1, 8, 1), 2, 9, refusal)]).unwrap();
    // The refusal cannot be earlier than the hold of the unit.
    let early = call(hold(2, 1, 8, 1), 1, 1, refusal);
    assert_found(search(&[put.clone(), early, took.clone()]), "search");
    // The refusal cannot be later than the return of the unit.
    let back = call(cancel(1), 11, 12, Answer::cancelled(at, 4));
    search(&[put.clone(), took.clone(), back.clone(), call(hold(2, 1, 8, 1), 2, 20, refusal)])
        .unwrap();
    assert_found(
        search(&[put.clone(), took.clone(), back.clone(), call(hold(2, 1, 8, 1), 13, 20, refusal)]),
        "search",
    );
    // Two clients cannot both get the unit, and a hold cannot be both sold and cancelled.
    let took_too = call(hold(2, 1, 8, 1), 2, 10, held(4));
    assert_found(search(&[put.clone(), took.clone(), took_too]), "search");
    let sold =
        call(settle(held(3).reference_in(order(1)).unwrap()), 11, 12, Answer::confirmed(at, 4));
    search(&[put.clone(), took.clone(), sold.clone()]).unwrap();
    assert_found(search(&[put.clone(), took.clone(), sold, back]), "search");
    // An unanswered hold may have been executed or not. The search uses the log only to find
    // its ledger time.
    let lost = RecordedCall { reply: None, ..took };
    search(&[put.clone(), lost.clone(), call(hold(2, 1, 8, 1), 3, 20, refusal)]).unwrap();
    search(&[put, lost, call(hold(2, 1, 8, 1), 3, 20, held(3))]).unwrap();
}

#[test]
fn a_command_that_the_ledger_ignores_because_of_its_raft_term_may_be_answered_as_not_done() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let call = run.send(hold(1, 1, 7, 1));
    let mut entry = run.log.entry(batches_of(&hold(1, 1, 7, 1)));
    entry.term = 2;
    run.log.term = 2;
    run.commit_entry(&entry);
    run.receive(call, Answer::not_leader(2)).unwrap();
    assert!(run.log.ledger.reservation(order(1)).is_none());
    run.check_idle().unwrap();
    run.finish().unwrap();
}
