//! Tests how the client sends requests with tickets, and what it does after the answer `Limited`.

use std::time::Duration;

use sluice_client::{
    BanTerms, Cart, CartOutcome, Error, RateScope, TicketFault, TicketIssuer, UserId,
    new_key_secret,
};
use sluice_protocol::cart::TicketCartItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::parse_items;
use sluice_protocol::{Answer, ReservationState};
use sluice_testkit::fake::{AT, FakeServer, ReceivedRequest, ServerAction};
use tokio::task::JoinSet;

use crate::buying::{cart, held};
use crate::deadlines::long_deadlines;

/// A pause in milliseconds that is longer than the deadline of a call.
const BEYOND_DEADLINE_MS: u32 = 600_000;

fn issuer() -> TicketIssuer {
    TicketIssuer::new("drop", 1, &new_key_secret()).unwrap()
}

/// It has a revision, so the client repeats it without a further request.
fn with_ticket(issuer: &TicketIssuer, user: u64) -> Cart {
    cart(user).revision(1).with_ticket(issuer.issue(user, 0, 0..=9_000))
}

/// Accepts every hold and returns the user id as the sequence. Checks that each ticket belongs to
/// its item.
fn user_as_sequence(request: &ReceivedRequest) -> ServerAction {
    if request.kind() == Operation::HoldPurchaseWithTicket {
        for item in parse_items::<TicketCartItem>(&request.body).unwrap() {
            assert_eq!(item.ticket.claims().user, item.line.reserve.user());
        }
    }
    request.reply(&Vec::from_iter(request.holds().iter().map(|it| held(it.reserve.user().0))))
}

fn sequence_of(outcome: CartOutcome) -> u64 {
    match outcome {
        CartOutcome::Reserved { sequence, .. } => sequence,
        other => panic!("expected a hold, got {other:?}"),
    }
}

/// Sends a hold with a ticket to a server that gives these answers, one for each frame. For `None`,
/// the server closes the connection. Also returns the numbers of the attempts.
async fn run_script(answers: &[Option<Answer>]) -> (Result<CartOutcome, Error>, Vec<u8>) {
    let mut answers = Vec::from(answers).into_iter();
    let server = FakeServer::start(move |request| {
        let answer = answers.next().expect("the script has an answer for each frame");
        answer.map_or(ServerAction::Close, |answer| request.all(answer))
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let result = client.hold_cart(&with_ticket(&issuer(), 1)).await;
    (result.map(|it| it.outcome), server.attempts())
}

#[tokio::test]
async fn concurrent_holds_with_and_without_tickets_share_frames_of_both_kinds() {
    let (server, issuer) = (FakeServer::start(user_as_sequence).await, issuer());
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let mut callers = JoinSet::new();
    for user in 1..=2_000 {
        let client = client.clone();
        let cart = if user % 2 == 0 { with_ticket(&issuer, user) } else { cart(user) };
        callers.spawn(async move {
            assert_eq!(sequence_of(client.hold_cart(&cart).await.unwrap().outcome), user);
        });
    }
    callers.join_all().await;
    let seen = server.seen();
    assert!(seen.len() <= 100, "{} frames", seen.len());
    let with_tickets = seen.iter().filter(|it| it.kind() == Operation::HoldPurchaseWithTicket);
    assert_eq!(with_tickets.map(|it| it.header.count).sum::<u16>(), 1_000);
}

#[tokio::test]
async fn refusals_and_limited_go_to_the_caller_without_a_retry() {
    let ban = BanTerms { until_ms: 8_000, reason: 3, ..BanTerms::default() };
    let banned = CartOutcome::Banned { until_ms: 8_000, reason: 3, key_kind: None, at: AT };
    let limited =
        CartOutcome::Limited { scope: RateScope::Sale, retry_after: Duration::from_millis(2) };
    let fault = TicketFault::Expired;
    let rows = [
        (Answer::banned(AT, &ban), banned),
        (Answer::bad_ticket(AT, fault), CartOutcome::BadTicket { fault, at: AT }),
        (Answer::limited(RateScope::Sale, 2), limited),
    ];
    for (answer, outcome) in rows {
        // After `Busy` nothing was done, so the next answer is as certain as a first one.
        let found = run_script(&[Some(Answer::busy(1)), Some(answer)]).await;
        assert_eq!(found, (Ok(outcome), vec![0, 1]));
    }
}

#[tokio::test]
async fn after_a_lost_reply_the_client_retries_a_limited_request() {
    let limited = Some(Answer::limited(RateScope::User, 1));
    let held = Some(Answer::already(AT, ReservationState::Held, 4, 5_000).of_cart(1, 1, 1));
    let (result, attempts) = run_script(&[None, limited, limited, held]).await;
    assert_eq!((sequence_of(result.unwrap()), attempts), (4, vec![0, 1, 2, 3]));
}

#[tokio::test]
async fn after_a_lost_reply_the_outcome_is_unknown_if_the_limit_lasts_beyond_the_deadline() {
    let limited = Some(Answer::limited(RateScope::User, BEYOND_DEADLINE_MS));
    assert_eq!(run_script(&[None, limited]).await, (Err(Error::Unanswered), vec![0, 1]));
}

#[test]
fn each_single_use_ticket_has_its_own_id() {
    let issuer = issuer();
    let [first, second] = [(); 2].map(|()| issuer.issue_single_use(1, 2, 500..=9_000));
    let [first_id, second_id] = [first, second].map(|ticket| ticket.claims().reservation.unwrap());
    assert!(first.is_well_formed() && first_id.created_ms() == Some(500) && first_id != second_id);
    assert_eq!((first.claims().user, first.claims().tier), (UserId(1), 2));
}
