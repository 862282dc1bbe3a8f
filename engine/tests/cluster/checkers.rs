//! Tests the checkers: each must find an error in a manipulated history of a real cluster.
//!
//! The test records a sale and a drop on three nodes, which must pass all checks. Then it changes
//! one thing at a time in a copy: an answer, the order of events, the log, or a snapshot. The
//! matching checker must report a violation. In builds with known bugs, `bug_bank` runs this test
//! and those of `stale_answers` with some of these bugs.
//!
//! The checker `conservation` is not tested here, because a snapshot with a wrong sum of units
//! cannot even be loaded.

use sluice_audit::InitialTerms;
use sluice_checker::recorded_run::{ClientEvent, RunEvidence};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_model::history::{CallId, RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::payment::RefundCause;
use sluice_protocol::{Answer, ReservationState, Status};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::raw_client::{RawClient, RawHold};

use crate::evidence::{check_all_used, start_checked, stop_for_evidence};

/// Number of answers in the sale, and in the drop.
const ANSWERS: usize = 3_000;

/// No snapshots during the sale, because the checkers need the whole log.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1GiB"];

/// The products: stock, limit for each user, and hold time. The first has a limit and enough stock.
/// The second has too little stock. The holds of the third do not expire during the test.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 100_000, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 60, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// The numbers of products in [`PRODUCTS`].
const LIMITED: u64 = 1;
const SCARCE: u64 = 2;
const LONG_HOLDS: u64 = 3;

/// A description of the change, the checker that must find it, and the function that makes the
/// change.
type Tampering = (&'static str, &'static str, fn(&mut RunEvidence));

const TAMPERINGS: &[Tampering] = &[
    ("a refusal reports one more free unit", "linearizability", report_one_more_free_unit),
    ("a refusal is delayed until it is no longer true", "linearizability", delay_a_refusal),
    ("an acknowledged entry is lost", "finality", drop_an_entry),
    ("a line of a cart gets another answer", "linearizability", refuse_a_line_of_a_cart),
    ("an entry is duplicated", "finality", duplicate_an_entry),
    ("holds that are released later are reported as sold", "outcome", report_held_as_sold),
    ("a sale is reported as a refund", "payments", report_sale_as_refund),
    ("refused carts are reported as held", "existence", report_refused_as_held),
    ("the answers contain later deadlines", "time", extend_deadlines),
    (
        "more units of the scarce product are sold than exist",
        "oversell",
        report_scarce_product_as_bought,
    ),
    ("users have more units than their limit", "limits", report_purchases_beyond_the_limit),
    ("the snapshot of one node lacks an entry", "replicas", drop_an_entry_from_a_snapshot),
    ("the log of one node has a different entry", "raft", change_an_entry_of_one_node),
];

#[test]
fn each_manipulation_of_a_history_is_found_by_its_checker() {
    run(async {
        let mut harness = start_checked(seed(), &FLAGS).await;
        // Several checkers and known bugs need a crowd for the few units of one product.
        let load = harness.start_sale_without_drop(&PRODUCTS).await;
        harness.wait("answers", load.callers.wait_for_answers(ANSWERS)).await;
        let audit_log = harness.wait("all requests to be answered", load.finish()).await;
        send_a_retry(&harness).await;
        // Only the checkers may detect errors here, so the usual audit is skipped.
        harness.read_final_state(&audit_log).await;
        let load = harness.start_sale(&PRODUCTS).await;
        harness.wait("answers in the drop", load.callers.wait_for_answers(ANSWERS)).await;
        harness.wait("all carts to be answered", load.finish()).await;
        harness.wait_until_caught_up().await;
        let evidence = stop_for_evidence(&mut harness).await;
        check_all_used(&evidence, || harness.log_output());
        for (what, checker, tamper) in TAMPERINGS {
            let mut tampered = evidence.clone();
            tamper(&mut tampered);
            let verdict = tampered.check().unwrap_or_else(|error| panic!("{what}: {error}"));
            let found = verdict.violations.iter().find(|violation| violation.checker == *checker);
            let found = found.unwrap_or_else(|| {
                panic!("{what}: checker {checker} finds no violation: {verdict:?}")
            });
            eprintln!("{what}: {found}");
        }
    });
}

/// Only the log may refuse a retry. Without faults, the client sends none.
async fn send_a_retry(harness: &ClusterHarness) {
    let url = harness.node_url(harness.leader().await);
    let mut raw = RawClient::with_handshake(url.trim_start_matches("sluice://").parse().unwrap());
    let too_large = RawHold::new("cart-1", SCARCE, 1, 10_000);
    assert_eq!(raw.hold(too_large.into_retry()), Status::Insufficient);
}

/// Returns the calls of a history in the order in which they were sent.
fn calls(evidence: &RunEvidence) -> Vec<RecordedCall> {
    let sent = evidence.events.iter().filter_map(|event| match event {
        ClientEvent::Sent(call) => Some(call.clone()),
        ClientEvent::Answered(..) => None,
    });
    sent.collect()
}

/// Changes the first answer for which `change` returns another one.
fn change_one(
    evidence: &mut RunEvidence,
    change: impl Fn(&RecordedRequest, &Answer) -> Option<Answer>,
) {
    assert!(change_some(evidence, 1, change), "no answer could be changed");
}

/// Changes at most `remaining` answers. Returns whether any was changed.
fn change_some(
    evidence: &mut RunEvidence,
    mut remaining: usize,
    change: impl Fn(&RecordedRequest, &Answer) -> Option<Answer>,
) -> bool {
    let (calls, limit) = (calls(evidence), remaining);
    for event in &mut evidence.events {
        if remaining > 0
            && let ClientEvent::Answered(id, _, reply) = event
            && let Some(answer) = only_answer_mut(reply)
            && let Some(other) = change(&calls[id.0 as usize].request, answer)
        {
            *answer = other;
            remaining -= 1;
        }
    }
    remaining < limit
}

/// `None` for a read, and for a cart with several items.
fn only_answer_mut(reply: &mut RecordedReply) -> Option<&mut Answer> {
    match reply {
        RecordedReply::Answer(answer) => Some(answer),
        RecordedReply::Run(answers) if answers.len() == 1 => answers.first_mut(),
        _ => None,
    }
}

fn has_status(reply: &RecordedReply, status: Status) -> bool {
    reply.answer().is_some_and(|answer| answer.status() == Some(status))
}

/// Makes it an answer about the first order of a cart.
fn of_first_order(answer: Answer) -> Answer {
    answer.of_cart(1, 1, 1)
}

fn report_one_more_free_unit(evidence: &mut RunEvidence) {
    change_one(evidence, |_, answer| {
        if answer.status() != Some(Status::Insufficient) {
            return None;
        }
        let [free, held, earliest_return_ms] = answer.numbers();
        Some(Answer::insufficient(answer.as_of(), free + 1, held, earliest_return_ms))
    });
}

/// Moves a refused call and its answer to the end of the history. The answer then describes a state
/// from before the call was sent.
fn delay_a_refusal(evidence: &mut RunEvidence) {
    let calls = calls(evidence);
    let refusal = evidence.events.iter().find_map(|event| match event {
        ClientEvent::Answered(id, _, reply) if has_status(reply, Status::Insufficient) => {
            calls[id.0 as usize].request.may_bypass_log().then_some(*id)
        }
        _ => None,
    });
    let refusal = refusal.expect("at least one request was refused");
    let last = CallId(calls.len() as u32 - 1);
    let (mut sent, mut reply) = (0, None);
    evidence.events.retain_mut(|event| match event {
        ClientEvent::Sent(_) => {
            sent += 1;
            sent != refusal.0 + 1
        }
        ClientEvent::Answered(id, at_us, refusal_reply) if *id == refusal => {
            reply = Some((*at_us, refusal_reply.clone()));
            false
        }
        // Calls that were sent after the removed one get the next lower number.
        ClientEvent::Answered(id, ..) => {
            id.0 -= u32::from(*id > refusal);
            true
        }
    });
    let (at_us, reply) = reply.expect("the call was answered");
    evidence.events.push(ClientEvent::Sent(calls[refusal.0 as usize].clone()));
    evidence.events.push(ClientEvent::Answered(last, at_us, reply));
}

fn report_held_as_sold(evidence: &mut RunEvidence) {
    report_as_bought(evidence, LONG_HOLDS, Status::Reserved);
}

fn report_sale_as_refund(evidence: &mut RunEvidence) {
    change_one(evidence, |_, answer| {
        let refund = Answer::refund(answer.as_of(), answer.sequence(), RefundCause::SoldOut, false);
        (answer.status() == Some(Status::Confirmed)).then_some(refund)
    });
}

fn report_refused_as_held(evidence: &mut RunEvidence) {
    let changed = change_some(evidence, usize::MAX, |request, answer| {
        let is_refused = answer.status() == Some(Status::Insufficient) && request.hold().is_some();
        let held = Answer::reserved(answer.as_of(), 1, answer.as_of().time_ms + 200);
        is_refused.then(|| of_first_order(held))
    });
    assert!(changed, "no request was refused");
}

fn extend_deadlines(evidence: &mut RunEvidence) {
    // Only long holds are changed, because the audit has read their deadlines.
    let changed = change_some(evidence, usize::MAX, |request, answer| {
        let is_held =
            answer.status() == Some(Status::Reserved) && request.product() == Some(LONG_HOLDS);
        let order = answer.cart().filter(|_| is_held)?;
        let later = Answer::reserved(answer.as_of(), answer.sequence(), answer.deadline_ms() + 1);
        Some(later.of_cart(order.number, order.version, order.revision))
    });
    assert!(changed, "no units were held");
}

fn report_as_bought(evidence: &mut RunEvidence, product: u64, status: Status) {
    let changed = change_some(evidence, usize::MAX, |request, answer| {
        let is_selected = request.product() == Some(product) && answer.status() == Some(status);
        let sold = Answer::already(answer.as_of(), ReservationState::Confirmed, 1, 0);
        is_selected.then(|| of_first_order(sold))
    });
    assert!(changed, "no answer has the status {status:?}");
}

fn report_scarce_product_as_bought(evidence: &mut RunEvidence) {
    report_as_bought(evidence, SCARCE, Status::Insufficient);
}

fn report_purchases_beyond_the_limit(evidence: &mut RunEvidence) {
    report_as_bought(evidence, LIMITED, Status::LimitReached);
    report_as_bought(evidence, LIMITED, Status::Reserved);
}

/// Applies the log up to `index` to an empty ledger, and returns the image of this ledger.
fn image(evidence: &RunEvidence, log: &[LogEntry], index: u64) -> Vec<Vec<u8>> {
    let first = evidence.images[0].sections.iter().map(Vec::as_slice);
    let settings = Ledger::from_sections(first, 0, HashKey::new(1)).unwrap().settings();
    let mut ledger = Ledger::new(settings, HashKey::new(1));
    for entry in log.iter().filter(|entry| entry.index <= index) {
        let data: &[u8] = if entry.kind == EntryKind::Membership { &[] } else { &entry.data };
        ledger.apply(entry.index, entry.term, data, &mut DiscardEffects).unwrap();
    }
    ledger.freeze().sections().collect()
}

/// Replaces the logs of all nodes, and creates their snapshots again from the new log.
fn replace_logs(evidence: &mut RunEvidence, log: &[LogEntry]) {
    let end = log.len() as u64;
    for node_log in evidence.logs.iter_mut().filter(|node_log| node_log.is_final) {
        (node_log.entries, node_log.applied) = (log.to_vec(), end);
    }
    for at in 0..evidence.images.len() {
        let index = match evidence.images[at].index {
            0 => 0,
            index => index.max(end),
        };
        let sections = image(evidence, log, index);
        (evidence.images[at].index, evidence.images[at].sections) = (index, sections);
    }
}

/// Returns the log index of a hold of the product with long holds.
fn index_of_a_hold(evidence: &RunEvidence) -> u64 {
    let calls = calls(evidence);
    let held = evidence.events.iter().find_map(|event| match event {
        ClientEvent::Answered(id, _, reply) if has_status(reply, Status::Reserved) => {
            let is_selected = calls[id.0 as usize].request.product() == Some(LONG_HOLDS);
            reply.answer().filter(|_| is_selected).map(|answer| answer.as_of().index)
        }
        _ => None,
    });
    held.expect("at least one cart is held")
}

/// Returns the same entry without commands.
fn empty(entry: &LogEntry) -> LogEntry {
    LogEntry { data: Vec::new().into(), ..entry.clone() }
}

fn drop_an_entry(evidence: &mut RunEvidence) {
    let (mut log, at) = (evidence.committed_log().unwrap(), index_of_a_hold(evidence) as usize - 1);
    log[at] = empty(&log[at]);
    replace_logs(evidence, &log);
}

fn refuse_a_line_of_a_cart(evidence: &mut RunEvidence) {
    let calls = calls(evidence);
    let second_line = evidence.events.iter_mut().find_map(|event| match event {
        ClientEvent::Answered(id, _, RecordedReply::Run(answers))
            if calls[id.0 as usize].request.hold().is_some() =>
        {
            answers.get_mut(1).filter(|answer| answer.status() == Some(Status::Reserved))
        }
        _ => None,
    });
    let answer = second_line.expect("a cart with several items is held");
    *answer = Answer::insufficient(answer.as_of(), 0, 0, 0);
}

fn duplicate_an_entry(evidence: &mut RunEvidence) {
    let (mut log, at) = (evidence.committed_log().unwrap(), index_of_a_hold(evidence) as usize - 1);
    let index = log.len() as u64 + 1;
    log.push(LogEntry { index, ..log[at].clone() });
    replace_logs(evidence, &log);
}

fn drop_an_entry_from_a_snapshot(evidence: &mut RunEvidence) {
    let (mut log, at) = (evidence.committed_log().unwrap(), index_of_a_hold(evidence) as usize - 1);
    log[at] = empty(&log[at]);
    let newest = (0..evidence.images.len()).max_by_key(|at| evidence.images[*at].index).unwrap();
    evidence.images[newest].sections = image(evidence, &log, evidence.images[newest].index);
}

fn change_an_entry_of_one_node(evidence: &mut RunEvidence) {
    let index = index_of_a_hold(evidence);
    let log = evidence.logs.last_mut().unwrap();
    let entry = log.entries.iter_mut().find(|entry| entry.index == index).unwrap();
    *entry = empty(entry);
}
