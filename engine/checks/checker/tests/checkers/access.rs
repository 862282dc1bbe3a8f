//! Runs with sales, tickets, bans, tiers and rate limits. The checkers must accept the correct
//! answers, and find each wrong one.

use sluice_core::ledger::command::{SaleCommand, TicketVerdict};
use sluice_model::access_operation::{AccessOperation, AccessQuery};
use sluice_model::history::{RecordedReply, RecordedRequest};
use sluice_protocol::ban::{AddBanItem, BanReply, BanTerms, ListBansItem};
use sluice_protocol::request::{ProductIdItem, ReservationIdItem, ReserveItem};
use sluice_protocol::sale::{
    PutSaleItem, RateLimit, RateScope, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::{KeySecret, TicketClaims, TicketFault, TicketKey, TicketReserveItem};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::scripted::START_MS;
use crate::scripted::run::{
    CheckResult, ScriptedRun, TERMS, assert_found, reserve, reserve_batch, retry,
};

const SECRET: KeySecret = KeySecret([7; 32]);
const BAN: BanTerms = BanTerms { until_ms: START_MS + 100, reason: 9, cancels_holds: true };
const TWO_A_SECOND: RateLimit = RateLimit { requests: 2, period_ms: 1000, burst: 2 };

fn name() -> SaleName {
    SaleName::new("drop").unwrap()
}

fn change_sale(run: &mut ScriptedRun, command: SaleCommand) {
    let answer = run.execute(RecordedRequest::Access(AccessOperation::Sale(command)));
    assert_eq!(answer.status(), Some(Status::Done));
}

/// A run with an open sale that has key 1, and product 1 with 10 units.
fn run_with_sale(change: SaleChange) -> ScriptedRun {
    let mut run = ScriptedRun::new();
    run.put(1, 10, TERMS);
    for command in [
        SaleCommand::Put(PutSaleItem::new(name(), change)),
        SaleCommand::AddKey(SaleKeyItem::new(name(), 1, SECRET)),
        SaleCommand::AddProduct(SaleProductItem::new(name(), ProductId(1))),
        SaleCommand::Open(name()),
    ] {
        change_sale(&mut run, command);
    }
    run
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

/// A request of user 5 for one unit.
fn with_ticket(key: &TicketKey, claims: &TicketClaims) -> TicketReserveItem {
    let reserve = ReserveItem::new(ReservationId(1), ProductId(1), UserId(5), 1);
    TicketReserveItem { reserve, ticket: key.sign(claims) }
}

/// One request for each fault that a ticket can have.
fn bad_tickets() -> Vec<(TicketFault, TicketReserveItem)> {
    let (key, valid) = (TicketKey::new(1, &SECRET), claims());
    let id_at = |time_ms| Some(ReservationId::with_time(time_ms, 1));
    let other_sale = SaleName::new("other").unwrap();
    let claims = [
        (TicketFault::Malformed, TicketClaims { reservation: id_at(START_MS + 1), ..valid }),
        (TicketFault::WrongSale, TicketClaims { sale: other_sale, ..valid }),
        (TicketFault::WrongUser, TicketClaims { user: UserId(6), ..valid }),
        (TicketFault::WrongReservation, TicketClaims { reservation: id_at(START_MS), ..valid }),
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
    item: TicketReserveItem,
    verdict: TicketVerdict,
) -> CheckResult {
    run.send(RecordedRequest::TicketReserve(item));
    let entry = run.log.entry(vec![reserve_batch(&item.reserve, verdict)]);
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
    for (fault, item) in bad_tickets() {
        let verdict_in_log =
            |verdict| log_verdict(&mut run_with_sale(SaleChange::default()), item, verdict);
        verdict_in_log(TicketVerdict::Invalid(fault as u8)).unwrap();
        assert_found(verdict_in_log(TicketVerdict::Valid(2)), "tickets");
        assert_found(verdict_in_log(TicketVerdict::Absent), "tickets");
        let mut run = run_with_sale(SaleChange::default());
        let refusal = Answer::bad_ticket(run.at(), fault);
        answer(&mut run, RecordedRequest::TicketReserve(item), refusal).unwrap();
    }
}

#[test]
fn a_valid_ticket_justifies_only_its_tier_and_no_refusal() {
    let item = with_ticket(&TicketKey::new(1, &SECRET), &claims());
    let new_run =
        || run_with_sale(SaleChange { requires_ticket: Some(true), ..SaleChange::default() });
    log_verdict(&mut new_run(), item, TicketVerdict::Valid(2)).unwrap();
    assert_found(log_verdict(&mut new_run(), item, TicketVerdict::Valid(1)), "tickets");
    for fault in TicketFault::ALL {
        let verdict = TicketVerdict::Invalid(*fault as u8);
        assert_found(log_verdict(&mut new_run(), item, verdict), "tickets");
        let mut run = new_run();
        let refusal = Answer::bad_ticket(run.at(), *fault);
        let request = RecordedRequest::TicketReserve(item);
        assert_found(answer(&mut run, request, refusal), "linearizability");
    }
}

#[test]
fn a_key_whose_removal_was_acknowledged_justifies_no_ticket() {
    let mut run = run_with_sale(SaleChange::default());
    change_sale(&mut run, SaleCommand::RemoveKey(SaleKeyItem::without_secret(name(), 1)));
    let item = with_ticket(&TicketKey::new(1, &SECRET), &claims());
    assert_found(log_verdict(&mut run, item, TicketVerdict::Valid(2)), "tickets");
}

#[test]
fn a_ban_justifies_a_refusal_only_for_a_new_id_and_until_its_end() {
    let mut run = ScriptedRun::new();
    run.put(1, 10, TERMS);
    run.reserve(1, 1, 5, 1);
    ban(&mut run, 5);
    let banned = Answer::banned(run.at(), &BAN);
    answer(&mut run, reserve(2, 1, 5, 1), banned).unwrap();
    for request in [reserve(1, 1, 5, 1), retry(3, 1, 5, 1), reserve(4, 1, 6, 1)] {
        assert_found(answer(&mut run, request, banned), "linearizability");
    }
    run.advance_ms(100);
    run.commit(Vec::new());
    let banned = Answer::banned(run.at(), &BAN);
    assert_found(answer(&mut run, reserve(5, 1, 5, 1), banned), "linearizability");
}

#[test]
fn the_search_explains_units_that_a_ban_has_freed() {
    let mut run = run_with_sale(SaleChange::default());
    run.reserve(1, 1, 5, 10);
    ban(&mut run, 5);
    assert_eq!(run.reserve(2, 1, 6, 10).status(), Some(Status::Reserved));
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
    let mut run = run_with_sale(SaleChange::default());
    let until_ms = START_MS + 500;
    let terms = TierTerms { set_aside: 10, set_aside_until_ms: until_ms, ..TierTerms::default() };
    let put_tier = AccessOperation::PutTier(PutTierItem::new(ProductId(1), 2, terms));
    run.execute(RecordedRequest::Access(put_tier));
    run.execute(RecordedRequest::Seal(ProductIdItem::new(ProductId(1))));
    let (insufficient, sold_out) =
        (Answer::insufficient(run.at(), 0, 10, until_ms), Answer::sold_out(run.at()));
    answer(&mut run, reserve(2, 1, 6, 1), insufficient).unwrap();
    assert_found(answer(&mut run, reserve(3, 1, 6, 1), sold_out), "linearizability");
    let member =
        RecordedRequest::TicketReserve(with_ticket(&TicketKey::new(1, &SECRET), &claims()));
    assert_found(answer(&mut run, member, insufficient), "linearizability");
}

#[test]
fn no_more_requests_may_pass_than_a_limit_allows() {
    let none = SaleChange::default();
    let per_user = SaleChange { user_rate: Some(TWO_A_SECOND), ..none };
    let per_sale = SaleChange { sale_rate: Some(TWO_A_SECOND), ..none };
    let three_requests = |change, third_user, pause_ms| {
        let mut run = run_with_sale(change);
        run.reserve(1, 1, 5, 1);
        run.reserve(2, 1, 5, 1);
        run.advance_ms(pause_ms);
        run.reserve(3, 1, third_user, 1);
        run.finish()
    };
    three_requests(per_user, 5, 500).unwrap();
    three_requests(per_user, 6, 0).unwrap();
    assert_found(three_requests(per_user, 5, 490), "rates");
    three_requests(per_sale, 6, 500).unwrap();
    assert_found(three_requests(per_sale, 6, 490), "rates");
}

#[test]
fn limited_needs_an_empty_bucket_and_an_id_without_an_outcome() {
    let after_two_requests = |pause_ms, request, limited| {
        let mut run =
            run_with_sale(SaleChange { user_rate: Some(TWO_A_SECOND), ..SaleChange::default() });
        run.reserve(1, 1, 5, 1);
        run.reserve(2, 1, 5, 1);
        run.advance_ms(pause_ms);
        answer(&mut run, request, limited).and_then(|()| run.finish())
    };
    let (third, limited) = (reserve(3, 1, 5, 1), Answer::limited(RateScope::User, 500));
    after_two_requests(0, third, limited).unwrap();
    let confirm = RecordedRequest::Confirm(ReservationIdItem::new(ReservationId(3)));
    for (pause_ms, request, limited) in [
        (510, third, limited),
        (0, reserve(3, 1, 6, 1), limited),
        (0, retry(2, 1, 5, 1), limited),
        (0, confirm, limited),
        (0, third, Answer::limited(RateScope::Sale, 500)),
        (0, third, Answer::limited(RateScope::User, 501)),
    ] {
        assert_found(after_two_requests(pause_ms, request, limited), "rates");
    }
}
