//! Tests of the checkers for stock, limits and time: correct data must pass, and each kind of error
//! must be found.

use sluice_checker::checkers::Claim;
use sluice_checker::checkers::conservation::ConservationChecker;
use sluice_checker::checkers::limits::LimitChecker;
use sluice_checker::checkers::oversell::OversellChecker;
use sluice_checker::checkers::time::TimeChecker;
use sluice_core::ledger::command::{CommandBatch, TicketVerdict};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_model::model::Timeline;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::request::{ProductTerms, PutProductItem};
use sluice_protocol::response::{LedgerPosition, ProductView};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, UserId};

use crate::scripted::run::{
    ScriptedRun, TERMS, assert_found, batches_of, call_of, hold, order, reply_to, settle,
};
use crate::scripted::{START_MS, ScriptedLog};

const AT: LedgerPosition = LedgerPosition { index: 7, time_ms: START_MS };

fn view(stock: u64, free: u64, held: u64, sold: u64) -> ProductView {
    ProductView {
        product: ProductId(1),
        stock,
        free,
        held,
        sold,
        terms: TERMS,
        sealed: false,
        retired: false,
        earliest_return_ms: 0,
    }
}

#[test]
fn counters_that_do_not_add_up_are_found() {
    let mut conservation = ConservationChecker::default();
    conservation.check_product(1, 7, &view(9, 4, 3, 2)).unwrap();
    assert_found(conservation.check_product(1, 7, &view(9, 5, 3, 2)), "conservation");
    assert_found(conservation.check_product(1, 7, &view(9, 4, 3, 1)), "conservation");
    assert_found(conservation.check_product(1, 7, &view(9, u64::MAX, 10, 0)), "conservation");
    let unlimited =
        ProductView { terms: ProductTerms { unlimited: true, ..TERMS }, ..view(0, 0, 3, 2) };
    conservation.check_product(1, 7, &unlimited).unwrap();
    assert_found(
        conservation.check_product(1, 7, &ProductView { free: 1, ..unlimited }),
        "conservation",
    );
}

#[test]
fn an_oversold_unit_is_found_in_the_counters() {
    let mut oversell = OversellChecker::default();
    oversell.check_product(1, 7, &view(5, 0, 3, 2)).unwrap();
    assert_found(oversell.check_product(1, 7, &view(5, 0, 3, 3)), "oversell");
    assert_found(oversell.check_product(1, 7, &view(5, 0, u64::MAX, 3)), "oversell");
}

#[test]
fn counters_that_match_the_sums_of_the_orders_pass() {
    let mut run = ScriptedRun::new();
    run.put(1, 5, TERMS);
    run.hold(1, 1, 7, 2);
    let held = run.hold(2, 1, 7, 3);
    run.pay(2, held);
    OversellChecker::default().check_reservations(1, &run.log.ledger).unwrap();
}

fn call(request: RecordedRequest, answer: Option<Answer>) -> RecordedCall {
    RecordedCall {
        reply: answer.map(|answer| (1, reply_to(&request, answer))),
        ..call_of(request, 0)
    }
}

fn put(stock: u64, per_user_limit: u32) -> RecordedCall {
    let terms = ProductTerms { per_user_limit, ..TERMS };
    let request =
        RecordedRequest::PutProduct(PutProductItem::new(ProductId(1), Some(stock), terms));
    call(request, Some(Answer::done(AT, 2)))
}

/// The calls of a purchase. Its cart has had other goods before, which must not count.
fn bought(cart: u64, user: u64, quantity: u32) -> [RecordedCall; 3] {
    let held = |version: u16| Answer::reserved(AT, version.into(), START_MS).of_cart(1, version, 0);
    let payment = settle(held(2).reference_in(order(cart)).unwrap());
    [
        call(hold(cart, 1, user, 50), Some(held(1))),
        call(hold(cart, 1, user, quantity), Some(held(2))),
        call(payment, Some(Answer::confirmed(AT, 9))),
    ]
}

#[test]
fn an_oversold_unit_is_found_in_the_replies() {
    let mut calls = vec![put(5, 0)];
    calls.extend(bought(1, 7, 2));
    calls.extend(bought(2, 8, 3));
    OversellChecker::default().check_replies(&calls).unwrap();
    calls.extend(bought(3, 9, 1));
    assert_found(OversellChecker::default().check_replies(&calls), "oversell");
    // The restock was not answered, so it may have been executed.
    let item = sluice_protocol::request::StockChangeItem::new(ReservationId(30), ProductId(1), 1);
    calls.push(call(RecordedRequest::Restock(item), None));
    OversellChecker::default().check_replies(&calls).unwrap();
    calls.pop();
    let refused = Answer::status_only(AT, sluice_protocol::Status::Sealed);
    calls.push(call(RecordedRequest::Restock(item), Some(refused)));
    assert_found(OversellChecker::default().check_replies(&calls), "oversell");
}

#[test]
fn a_restock_that_was_sent_before_the_product_was_created_adds_to_its_stock() {
    let item = sluice_protocol::request::StockChangeItem::new(ReservationId(30), ProductId(1), 4);
    let mut calls = vec![call(RecordedRequest::Restock(item), None), put(1, 0)];
    calls.extend(bought(1, 7, 5));
    OversellChecker::default().check_replies(&calls).unwrap();
    calls.extend(bought(2, 8, 1));
    assert_found(OversellChecker::default().check_replies(&calls), "oversell");
}

#[test]
fn a_user_above_the_limit_is_found() {
    let mut limits = LimitChecker::default();
    limits.check_user(1, 7, (1, 7), (0, 3), 3).unwrap();
    limits.check_user(1, 7, (1, 7), (0, 30), 0).unwrap();
    limits.check_user(1, 7, (1, 7), (5, 4), 3).unwrap();
    assert_found(limits.check_user(1, 7, (1, 7), (3, 4), 3), "limits");

    let timeline = Timeline::new(LedgerSettings::default());
    let mut calls = vec![put(99, 3)];
    calls.extend(bought(1, 7, 2));
    calls.extend(bought(2, 8, 3));
    calls.extend(bought(3, 7, 1));
    LimitChecker::default().check_replies(&calls, &timeline).unwrap();
    calls.extend(bought(4, 7, 1));
    assert_found(LimitChecker::default().check_replies(&calls, &timeline), "limits");
    calls.push(put(99, 0));
    LimitChecker::default().check_replies(&calls, &timeline).unwrap();
}

#[test]
fn ledger_time_may_jump_forward_but_goes_back_only_after_a_restart() {
    let at = |index, time_ms| LedgerPosition { index, time_ms };
    let mut time = TimeChecker::default();
    time.check_clock(1, at(1, 0)).unwrap();
    time.check_clock(1, at(2, START_MS)).unwrap();
    time.check_clock(1, at(3, START_MS + 60_000)).unwrap();
    time.check_clock(1, at(5, START_MS + 180_000)).unwrap();
    time.check_clock(2, at(1, 5)).unwrap();
    assert_found(time.check_clock(1, at(6, START_MS + 179_999)), "time");
    time.on_restart(1);
    time.check_clock(1, at(3, START_MS)).unwrap();
}

#[test]
fn a_hold_that_ends_wrongly_is_found() {
    use ReservationState::{Cancelled, Confirmed, Expired, Held};
    let check_change =
        |before, after| TimeChecker::default().check_transition((1, AT), 1, before, after);
    check_change((ReservationState::None, 0), (Held, START_MS + 5)).unwrap();
    check_change((Held, START_MS), (Expired, 0)).unwrap();
    check_change((Held, START_MS + 5), (Confirmed, 0)).unwrap();
    check_change((Expired, 0), (Confirmed, 0)).unwrap();
    assert_found(check_change((Held, START_MS + 1), (Expired, 0)), "time");
    assert_found(check_change((Held, START_MS + 5), (Held, START_MS + 4)), "time");
    assert_found(check_change((Confirmed, 0), (Expired, 0)), "time");
    assert_found(check_change((Confirmed, 0), (ReservationState::None, 0)), "time");
    assert_found(check_change((Cancelled, 0), (Held, START_MS + 5)), "time");
    assert_found(check_change((Cancelled, 0), (Confirmed, 0)), "time");
}

#[test]
fn a_change_may_shorten_its_own_hold_but_not_extend_it() {
    let mut time = TimeChecker::default();
    time.on_change(1);
    let held = |left_ms| (ReservationState::Held, START_MS + left_ms);
    time.check_transition((1, AT), 1, held(5), held(4)).unwrap();
    assert_found(time.check_transition((1, AT), 1, held(5), held(6)), "time");
    assert_found(time.check_transition((1, AT), 2, held(5), held(4)), "time");
}

#[test]
fn a_hold_that_is_shorter_than_promised_is_found() {
    let claim = |time_ms, state, deadline_ms| Claim {
        at: LedgerPosition { index: time_ms, time_ms },
        state,
        sequence: 0,
        refused_with: None,
        is_final: false,
        deadline_ms,
    };
    let check_times = |claims: &[Claim]| {
        let mut time = TimeChecker::default();
        claims.iter().try_for_each(|claim| time.check_claim(1, claim))
    };
    let held = claim(5, ReservationState::Held, 60);
    check_times(&[held, claim(60, ReservationState::Expired, 0), held]).unwrap();
    assert_found(check_times(&[held, claim(59, ReservationState::Expired, 0)]), "time");
    assert_found(check_times(&[claim(59, ReservationState::Expired, 0), held]), "time");
    assert_found(check_times(&[held, claim(6, ReservationState::Held, 61)]), "time");
}

/// 10,000 holds of one product are due at once. The model must use the same sweep limits as the
/// ledger.
#[test]
fn the_model_has_the_sweep_limits_of_the_ledger() {
    let mut log = ScriptedLog::new();
    let mut timeline = Timeline::new(log.ledger.settings());
    let mut apply = |log: &mut ScriptedLog, groups| {
        let entry = log.entry(groups);
        let answers = log.apply(&entry);
        timeline.replay(&entry).unwrap();
        let model_answers: Vec<_> =
            timeline.applied_entry(entry.index).unwrap().answers.iter().map(|(.., a)| *a).collect();
        assert_eq!(answers, model_answers);
        timeline.compare_ledger(&log.ledger).unwrap();
        answers
    };
    let holds = |carts: &[(u64, u32)]| {
        let (mut texts, mut commands) = (Vec::new(), Vec::new());
        for (number, quantity) in carts {
            let request = hold(*number, 1, *number, *quantity);
            call_of(request, 0).texts.fields().encode(&mut texts);
            commands.extend(request.hold().unwrap().commands(TicketVerdict::Absent));
        }
        vec![CommandBatch::Texts(texts), CommandBatch::Cart(commands)]
    };
    let terms =
        PutProductItem::new(ProductId(1), Some(10_000), ProductTerms { hold_ms: 1000, ..TERMS });
    apply(&mut log, batches_of(&RecordedRequest::PutProduct(terms)));
    for first in (1..10_000).step_by(1000) {
        apply(&mut log, holds(&Vec::from_iter((first..first + 1000).map(|cart| (cart, 1)))));
    }
    log.now_ms += 1000;
    // The first two requests need 5,000 sweeps, which is more than one entry may make for its
    // commands. So one request gets `Busy`, with the retry delay of 20 ms.
    let mut batches =
        holds(&[(20_001, 3000), (20_002, 2000), (20_003, 2), (20_004, 5), (20_005, 4)]);
    batches.push(CommandBatch::Confirm(vec![order(9_999).0, order(9_998).0]));
    let answers = apply(&mut log, batches);
    assert!(answers.contains(&Answer::busy(20)), "{answers:?}");
    for _ in 0..5 {
        apply(&mut log, vec![]);
    }
    assert!(!log.ledger.has_due_holds());
}

#[test]
fn a_sale_beyond_a_count_is_found() {
    // Each event has its position as its time, and the count of 3 units has the moment 1.
    let check = |changes: &[(EventKind, u128, u64)]| {
        let event = |(&(kind, id, quantity), sequence)| {
            let view = Event {
                sequence,
                index: 1,
                time_ms: sequence,
                kind: EventKind::TermsChanged,
                product: ProductId(1),
                user: UserId(0),
                quantity,
                id: ReservationId(id),
                detail: 1,
            };
            Event { kind, ..view }
        };
        let events: Vec<_> = changes.iter().zip(1..).map(event).collect();
        OversellChecker::default().check_counts(&events)
    };
    let (count, sale) = ((EventKind::Counted, 9, 3), |units| (EventKind::Confirmed, 1, units));
    check(&[sale(5), sale(1), count, sale(2)]).unwrap();
    check(&[sale(5), sale(4), count, (EventKind::Restocked, 8, 1), sale(1)]).unwrap();
    assert_found(check(&[sale(5), sale(2), count, sale(2)]), "oversell");
    assert_found(check(&[count, (EventKind::Restocked, 9, 3), sale(4)]), "oversell");
}
