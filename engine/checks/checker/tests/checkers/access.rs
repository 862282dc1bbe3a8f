//! Runs with drops, tickets, bans, tiers and rate limits. The checkers must accept the correct
//! answers, and find each wrong one.

use sluice_core::ledger::command::{SaleCommand, TicketVerdict};
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_protocol::ban::{AddBanItem, BanReply, BanTerms, ListBansItem};
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, NO_QUOTA,
    OfferTerms, OfferTier,
};
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::sale::{RateLimit, RateScope, SaleKeyItem, SaleName};
use sluice_protocol::ticket::{KeySecret, TicketClaims, TicketFault, TicketKey};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::scripted::START_MS;
use crate::scripted::run::{
    CheckResult, ScriptedRun, TERMS, assert_found, batches_with_verdict, cancel, cart, hold, retry,
};

const SECRET: KeySecret = KeySecret([7; 32]);
const BAN: BanTerms = BanTerms { until_ms: START_MS + 100, reason: 9, cancels_holds: true };
const TWO_A_SECOND: RateLimit = RateLimit { requests: 2, period_ms: 1000, burst: 2 };

fn name() -> SaleName {
    SaleName::new("drop").unwrap()
}

fn change_access(run: &mut ScriptedRun, operation: AccessOperation) {
    assert_eq!(run.execute(RecordedRequest::Access(operation)).status(), Some(Status::Done));
}

/// A run with an open drop that has key 1, and offers all 10 units of product 1.
fn run_with_drop(edit: impl FnOnce(&mut DropTerms, &mut OfferTerms)) -> ScriptedRun {
    let mut run = ScriptedRun::new();
    run.put(1, 10, TERMS);
    let mut change = DropChange::from(DropTerms::new(DropCalendar::once(START_MS, NEVER)));
    let mut offer = OfferTerms::new(NO_QUOTA);
    edit(&mut change.terms, &mut offer);
    change.offers.push((ProductId(1).into(), Some(offer)));
    let bytes = ChangeHead::of(&change).pack_change(&change);
    for part in DropPartItem::split(1, &bytes) {
        change_access(&mut run, AccessOperation::StageDrop(part));
    }
    let commit = CommitDropItem::new(name(), 0, 1, bytes.len(), SECRET);
    change_access(&mut run, AccessOperation::CommitDrop(commit));
    let key = SaleCommand::AddKey(SaleKeyItem::new(name(), 1, SECRET));
    change_access(&mut run, AccessOperation::Sale(key));
    run
}

fn run_with_tickets() -> ScriptedRun {
    run_with_drop(|terms, _| terms.needs_ticket = true)
}

/// The refusal of an item that could have all 10 units.
fn bad_ticket(run: &ScriptedRun, fault: TicketFault) -> Answer {
    Answer::bad_ticket(run.at(), fault).with_free_units(Some(10)).for_failed_line()
}

fn ban(run: &mut ScriptedRun, user: u64) {
    run.execute(RecordedRequest::Access(AccessOperation::AddBan(AddBanItem::new(
        UserId(user),
        BAN,
    ))));
}

fn claims() -> TicketClaims {
    let (earliest_ms, latest_ms) = (START_MS, START_MS + 60_000);
    TicketClaims {
        sale: name(),
        user: UserId(5),
        tier: 2,
        earliest_ms,
        latest_ms,
        reservation: None,
    }
}

/// A hold of user 5 for one unit.
fn with_ticket(key: &TicketKey, claims: &TicketClaims) -> RecordedRequest {
    RecordedRequest::Hold(RecordedHold { ticket: Some(key.sign(claims)), ..cart(1, 1, 5, 1) })
}

/// One hold for each fault that a ticket for this drop can have.
fn bad_tickets() -> Vec<(TicketFault, RecordedRequest)> {
    let (key, valid) = (TicketKey::new(1, &SECRET), claims());
    let id_at = |time_ms| Some(ReservationId::with_time(time_ms, 1));
    let claims = [
        (TicketFault::Malformed, TicketClaims { reservation: id_at(START_MS + 1), ..valid }),
        (TicketFault::WrongUser, TicketClaims { user: UserId(6), ..valid }),
        (TicketFault::TooEarly, TicketClaims { earliest_ms: START_MS + 5000, ..valid }),
        (TicketFault::Expired, TicketClaims { earliest_ms: 0, latest_ms: START_MS - 1, ..valid }),
    ];
    let mut tickets = claims.map(|(fault, claims)| (fault, with_ticket(&key, &claims))).to_vec();
    let (unknown, forged) = (TicketKey::new(2, &SECRET), TicketKey::new(1, &KeySecret([8; 32])));
    tickets.push((TicketFault::UnknownKey, with_ticket(&unknown, &valid)));
    tickets.push((TicketFault::BadSignature, with_ticket(&forged, &valid)));
    tickets
}

/// Sends a request, and commits it with this verdict.
fn log_verdict(
    run: &mut ScriptedRun,
    hold: RecordedRequest,
    verdict: TicketVerdict,
) -> CheckResult {
    run.send(hold);
    let entry = run.log.entry(batches_with_verdict(&hold, verdict));
    for node in [1, 2] {
        run.durable(node, &entry)?;
    }
    run.lead(&entry).map(drop)
}

/// Sends a request, and answers it without the log.
fn answer(run: &mut ScriptedRun, request: RecordedRequest, answer: Answer) -> CheckResult {
    let call = run.send(request);
    run.receive(call, answer)
}

#[test]
fn a_bad_ticket_justifies_only_its_fault() {
    for (fault, hold) in bad_tickets() {
        let verdict_in_log = |verdict| log_verdict(&mut run_with_tickets(), hold, verdict);
        verdict_in_log(TicketVerdict::Invalid(fault as u8)).unwrap();
        assert_found(verdict_in_log(TicketVerdict::Valid(2)), "tickets");
        assert_found(verdict_in_log(TicketVerdict::Absent), "tickets");
        let mut run = run_with_tickets();
        let refusal = bad_ticket(&run, fault);
        answer(&mut run, hold, refusal).unwrap();
        run.finish().unwrap();
    }
}

#[test]
fn a_ticket_of_another_drop_counts_as_absent() {
    let other = TicketClaims { sale: SaleName::new("other").unwrap(), ..claims() };
    let hold = with_ticket(&TicketKey::new(1, &SECRET), &other);
    log_verdict(&mut run_with_tickets(), hold, TicketVerdict::Absent).unwrap();
    assert_found(log_verdict(&mut run_with_tickets(), hold, TicketVerdict::Valid(2)), "tickets");
}

#[test]
fn a_valid_ticket_justifies_only_its_tier_and_no_refusal() {
    let hold = with_ticket(&TicketKey::new(1, &SECRET), &claims());
    log_verdict(&mut run_with_tickets(), hold, TicketVerdict::Valid(2)).unwrap();
    assert_found(log_verdict(&mut run_with_tickets(), hold, TicketVerdict::Valid(1)), "tickets");
    for fault in TicketFault::ALL {
        let verdict = TicketVerdict::Invalid(*fault as u8);
        assert_found(log_verdict(&mut run_with_tickets(), hold, verdict), "tickets");
        let mut run = run_with_tickets();
        let refusal = bad_ticket(&run, *fault);
        assert_found(answer(&mut run, hold, refusal), "linearizability");
    }
}

#[test]
fn a_key_whose_removal_was_acknowledged_justifies_no_ticket() {
    let mut run = run_with_tickets();
    let removal = SaleCommand::RemoveKey(SaleKeyItem::without_secret(name(), 1));
    change_access(&mut run, AccessOperation::Sale(removal));
    let hold = with_ticket(&TicketKey::new(1, &SECRET), &claims());
    assert_found(log_verdict(&mut run, hold, TicketVerdict::Valid(2)), "tickets");
}

/// Two clients send the same hold at once, one with a forged ticket. The later one comes first in
/// the entry, so the search must not give each call the verdict of the other.
#[test]
fn equal_holds_in_one_entry_keep_their_own_verdicts() {
    let mut run = run_with_tickets();
    let [genuine, forged] =
        [SECRET, KeySecret([8; 32])].map(|key| with_ticket(&TicketKey::new(1, &key), &claims()));
    let calls = [run.send(genuine), run.send(forged)];
    let invalid = TicketVerdict::Invalid(TicketFault::BadSignature as u8);
    let mut batches = batches_with_verdict(&forged, invalid);
    batches.extend(batches_with_verdict(&genuine, TicketVerdict::Valid(2)));
    let answers = run.commit(batches);
    run.receive(calls[0], answers[1]).unwrap();
    run.receive(calls[1], answers[0]).unwrap();
    assert_eq!(run.checkers.finish().unwrap().checks["search"], 1);
}

#[test]
fn a_ban_justifies_a_refusal_only_for_an_unpaid_cart_and_until_its_end() {
    let mut run = ScriptedRun::new();
    run.put(1, 10, TERMS);
    let held = run.hold(1, 1, 5, 1);
    run.pay(1, held);
    ban(&mut run, 5);
    let banned = Answer::banned(run.at(), &BAN);
    answer(&mut run, hold(2, 1, 5, 1), banned).unwrap();
    for request in [hold(1, 1, 5, 1), retry(3, 1, 5, 1), hold(4, 1, 6, 1)] {
        assert_found(answer(&mut run, request, banned), "linearizability");
    }
    run.advance_ms(100);
    run.commit(Vec::new());
    let banned = Answer::banned(run.at(), &BAN);
    assert_found(answer(&mut run, hold(5, 1, 5, 1), banned), "linearizability");
}

/// A net thread leaves a ban to the log if it may have ended, but can give another refusal.
#[test]
fn a_banned_user_may_get_another_true_refusal() {
    let mut run = ScriptedRun::new();
    run.put(1, 0, TERMS);
    ban(&mut run, 5);
    let shortage = run.shortage(1);
    answer(&mut run, hold(1, 1, 5, 1), shortage).unwrap();
    run.finish().unwrap();
}

#[test]
fn the_search_explains_units_that_a_ban_has_freed() {
    let mut run = run_with_drop(|_, _| {});
    run.hold(1, 1, 5, 10);
    ban(&mut run, 5);
    assert_eq!(run.hold(2, 1, 6, 10).status(), Some(Status::Reserved));
    assert_eq!(run.checkers.finish().unwrap().checks["search"], 1);
}

#[test]
fn a_page_of_bans_must_be_complete() {
    let mut run = ScriptedRun::new();
    let read = |run: &mut ScriptedRun, len: usize| {
        let query = AccessQuery::Bans(ListBansItem::new(UserId(0), 10));
        let (call, done) =
            (run.send(RecordedRequest::AccessQuery(query)), Answer::done(run.at(), 0));
        let bans = run.log.ledger.bans_from(UserId(0)).take(len);
        let page = bans.map(|view| BanReply::new(done, Some(view))).collect();
        run.receive_reply(call, RecordedReply::Bans(page))
    };
    read(&mut run, 0).unwrap();
    ban(&mut run, 5);
    ban(&mut run, 6);
    read(&mut run, 2).unwrap();
    assert_found(read(&mut run, 1), "linearizability");
    assert_found(read(&mut run, 0), "linearizability");
}

#[test]
fn set_aside_units_are_not_sold_out() {
    let tier = OfferTier { set_aside: 10, set_aside_ms: Some(500), ..OfferTier::default() };
    let mut run = run_with_drop(|_, offer| _ = offer.tiers.insert(2, tier));
    run.execute(RecordedRequest::Seal(ProductIdItem::new(ProductId(1))));
    let insufficient = Answer::insufficient(run.at(), 0, 10, START_MS + 500);
    let insufficient = insufficient.with_binding(Some(Binding::SetAside)).for_failed_line();
    answer(&mut run, hold(2, 1, 6, 1), insufficient).unwrap();
    let sold_out = Answer::sold_out(run.at()).for_failed_line();
    assert_found(answer(&mut run, hold(3, 1, 6, 1), sold_out), "linearizability");
    let member = with_ticket(&TicketKey::new(1, &SECRET), &claims());
    assert_found(answer(&mut run, member, insufficient), "linearizability");
}

/// A run in which user 5 has emptied the bucket with this scope.
fn run_with_empty_bucket(scope: RateScope) -> ScriptedRun {
    let mut run = run_with_drop(|terms, _| match scope {
        RateScope::User => terms.user_rate = TWO_A_SECOND,
        RateScope::Sale => terms.sale_rate = TWO_A_SECOND,
    });
    run.hold(1, 1, 5, 1);
    run.hold(2, 1, 5, 1);
    run
}

#[test]
fn no_more_holds_may_pass_than_a_limit_allows() {
    let third_hold = |scope, user, pause_ms| {
        let mut run = run_with_empty_bucket(scope);
        run.advance_ms(pause_ms);
        run.hold(3, 1, user, 1);
        run.finish()
    };
    third_hold(RateScope::User, 5, 500).unwrap();
    third_hold(RateScope::User, 6, 0).unwrap();
    assert_found(third_hold(RateScope::User, 5, 490), "rates");
    third_hold(RateScope::Sale, 6, 500).unwrap();
    assert_found(third_hold(RateScope::Sale, 6, 490), "rates");
}

#[test]
fn limited_needs_a_hold_and_an_empty_bucket() {
    let after_two_holds = |pause_ms, request, limited| {
        let mut run = run_with_empty_bucket(RateScope::User);
        run.advance_ms(pause_ms);
        answer(&mut run, request, limited).and_then(|()| run.finish())
    };
    let (third, limited) = (hold(3, 1, 5, 1), Answer::limited(RateScope::User, 500));
    after_two_holds(0, third, limited).unwrap();
    for (pause_ms, request, limited) in [
        (510, third, limited),
        (0, hold(3, 1, 6, 1), limited),
        (0, cancel(3), limited),
        (0, third, Answer::limited(RateScope::Sale, 500)),
        (0, third, Answer::limited(RateScope::User, 501)),
    ] {
        assert_found(after_two_holds(pause_ms, request, limited), "rates");
    }
}
