//! Tests how the client sends requests with tickets, and what it does after the answer `Limited`.

use std::time::Duration;

use sluice_client::{
    BanTerms, Error, RateScope, Reserve, ReserveOutcome, TicketFault, TicketIssuer, UserId,
    new_key_secret, new_reservation_id,
};
use sluice_protocol::request::{ReserveItem, parse_items};
use sluice_protocol::ticket::TicketReserveItem;
use sluice_protocol::{Answer, FrameKind, ReservationState, Status};
use sluice_testkit::fake::{AT, FakeServer, ReceivedRequest, ServerAction};
use tokio::task::JoinSet;

use crate::deadlines::long_deadlines;

/// A pause in milliseconds that is longer than the deadline of a call.
const BEYOND_DEADLINE_MS: u32 = 600_000;

fn issuer() -> TicketIssuer {
    TicketIssuer::new("drop", 1, &new_key_secret()).unwrap()
}

fn with_ticket(issuer: &TicketIssuer, user: u64) -> Reserve {
    Reserve::new(7, user, 1).with_ticket(issuer.issue(user, 0, 0..=9_000))
}

/// The reserve items of a request. Checks that each ticket belongs to its item.
fn items(request: &ReceivedRequest) -> Vec<ReserveItem> {
    let checked = |item: &TicketReserveItem| {
        assert_eq!(item.ticket.claims().user, item.reserve.user());
        item.reserve
    };
    match request.kind() {
        FrameKind::Reserve => request.reserves().to_vec(),
        FrameKind::ReserveWithTicket => {
            parse_items(&request.body).unwrap().iter().map(checked).collect()
        }
        _ => Vec::new(),
    }
}

fn attempts(server: &FakeServer) -> Vec<u8> {
    server.seen().iter().flat_map(items).map(|item| item.attempt).collect()
}

fn frames(server: &FakeServer) -> Vec<(FrameKind, u16)> {
    server.seen().iter().map(|request| (request.kind(), request.header.count)).collect()
}

fn user_as_sequence(request: &ReceivedRequest) -> ServerAction {
    let answer = |item: &ReserveItem| Answer::reserved(AT, item.user().0, 5_000);
    request.reply(&items(request).iter().map(answer).collect::<Vec<_>>())
}

fn sequence_of(result: &Result<ReserveOutcome, Error>) -> u64 {
    match result {
        Ok(ReserveOutcome::Reserved { sequence, .. }) => *sequence,
        other => panic!("expected Reserved, got {other:?}"),
    }
}

/// Sends the order alone or as a batch to a server that gives these answers, one for each frame.
/// For `None`, the server closes the connection.
async fn run_script(
    order: Reserve,
    as_batch: bool,
    answers: &[Option<Answer>],
) -> (Result<ReserveOutcome, Error>, FakeServer) {
    let mut answers = Vec::from(answers).into_iter();
    let server = FakeServer::start(move |request| {
        let answer = answers.next().expect("the script has an answer for each frame");
        answer.map_or(ServerAction::Close, |answer| request.all(answer))
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let result = match as_batch {
        true => client.reserve_many(&[order]).await.remove(0),
        false => client.reserve_with(order).await,
    };
    (result, server)
}

#[tokio::test]
async fn concurrent_calls_with_tickets_share_frames() {
    let (server, issuer) = (FakeServer::start(user_as_sequence).await, issuer());
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let mut callers = JoinSet::new();
    for user in 1..=1_000 {
        let (client, order) = (client.clone(), with_ticket(&issuer, user));
        callers
            .spawn(async move { assert_eq!(sequence_of(&client.reserve_with(order).await), user) });
    }
    callers.join_all().await;
    assert!(server.seen().len() <= 100, "{:?}", frames(&server));
}

#[tokio::test]
async fn a_batch_with_and_without_tickets_fills_frames_of_both_kinds() {
    let (server, issuer) = (FakeServer::start(user_as_sequence).await, issuer());
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let order = |user: u64| match user % 2 {
        0 => with_ticket(&issuer, user),
        _ => Reserve::new(7, user, 1),
    };
    let results = client.reserve_many(&(0..1_000).map(order).collect::<Vec<_>>()).await;
    assert!(results.iter().map(sequence_of).eq(0..1_000));
    let ticket = FrameKind::ReserveWithTicket;
    assert_eq!(frames(&server), [(FrameKind::Reserve, 500), (ticket, 431), (ticket, 69)]);
}

#[tokio::test]
async fn refusals_and_limited_go_to_the_caller_without_a_retry() {
    let order = with_ticket(&issuer(), 1);
    let ban = BanTerms { until_ms: 8_000, reason: 3, cancels_holds: false };
    let limited = ReserveOutcome::Limited {
        id: order.reservation_id(),
        scope: RateScope::Sale,
        retry_after: Duration::from_millis(2),
    };
    let fault = TicketFault::Expired;
    let rows = [
        (Answer::banned(AT, &ban), ReserveOutcome::Banned { until_ms: 8_000, reason: 3, at: AT }),
        (Answer::bad_ticket(AT, fault), ReserveOutcome::BadTicket { fault, at: AT }),
        (Answer::limited(RateScope::Sale, 2), limited),
    ];
    for ((answer, outcome), as_batch) in
        rows.into_iter().flat_map(|row| [(row, false), (row, true)])
    {
        // After `Busy` nothing was done, so the next answer is as certain as a first one.
        let (result, server) =
            run_script(order, as_batch, &[Some(Answer::busy(1)), Some(answer)]).await;
        assert_eq!((result, attempts(&server)), (Ok(outcome), vec![0, 1]));
    }
}

#[tokio::test]
async fn after_a_lost_reply_the_client_retries_a_limited_request() {
    let limited = Some(Answer::limited(RateScope::User, 1));
    let held = Some(Answer::already(AT, ReservationState::Held, 4, 5_000));
    for as_batch in [false, true] {
        let order = with_ticket(&issuer(), 1);
        let (result, server) = run_script(order, as_batch, &[None, limited, limited, held]).await;
        assert_eq!((sequence_of(&result), attempts(&server)), (4, vec![0, 1, 2, 3]));
    }
}

#[tokio::test]
async fn after_a_lost_reply_the_id_is_resolved_if_the_limit_lasts_beyond_the_deadline() {
    let limited = Some(Answer::limited(RateScope::User, BEYOND_DEADLINE_MS));
    let held = Some(Answer::already(AT, ReservationState::Held, 4, 5_000));
    for as_batch in [false, true] {
        let order = with_ticket(&issuer(), 1);
        let (result, server) = run_script(order, as_batch, &[None, limited, held]).await;
        assert_eq!((sequence_of(&result), server.kinds()[2]), (4, FrameKind::Resolve));
        let answers = [None, limited, Some(Answer::tombstone(AT))];
        let (result, _) = run_script(order, as_batch, &answers).await;
        assert_eq!(result, Err(Error::Aborted { id: order.reservation_id() }));
    }
}

#[tokio::test]
async fn the_outcome_of_a_single_use_ticket_is_compared_after_a_resolve() {
    let order = Reserve::new(7, 1, 1).with_ticket(issuer().issue_single_use(1, 0, 500..=9_000));
    let unknown = Some(Answer::outcome_unknown());
    let held = Some(Answer::already(AT, ReservationState::Held, 4, 5_000));
    for as_batch in [false, true] {
        // Another order has used the same ticket.
        let conflict = Some(Answer::status_only(AT, Status::IdConflict));
        let (result, server) = run_script(order, as_batch, &[unknown, held, conflict]).await;
        assert_eq!(result, Ok(ReserveOutcome::IdConflict { at: AT }));
        assert_eq!(attempts(&server), [0, 1]);
        // The id has an outcome, so the call must not say that nothing was done.
        let limited = Some(Answer::limited(RateScope::User, BEYOND_DEADLINE_MS));
        let (result, _) = run_script(order, as_batch, &[unknown, held, limited]).await;
        assert_eq!(result, Err(Error::Unresolved { id: order.reservation_id() }));
    }
}

#[test]
fn a_single_use_ticket_gives_its_id_to_a_request_that_has_no_chosen_id() {
    let issuer = issuer();
    let [first, second] = [(); 2].map(|()| issuer.issue_single_use(1, 2, 500..=9_000));
    let [first_id, second_id] = [first, second].map(|ticket| ticket.claims().reservation.unwrap());
    assert!(first.is_well_formed() && first_id.created_ms() == Some(500) && first_id != second_id);
    assert_eq!((first.claims().user, first.claims().tier), (UserId(1), 2));
    let order = Reserve::new(7, 1, 1);
    assert_eq!(order.with_ticket(first).reservation_id(), first_id);
    assert_eq!(order.with_ticket(first).with_ticket(second).reservation_id(), second_id);
    let chosen = new_reservation_id();
    assert_eq!(order.with_new_id(chosen).with_ticket(first).reservation_id(), chosen);
}
