//! Tests what a call sends after an attempt with an unknown outcome, and what it then reports.

use sluice_client::{Count, Error, StockChange, StockChangeOutcome};
use sluice_protocol::cart::{CartStamp, attempt_id};
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, ReservationState, Status};
use sluice_testkit::fake::{AT, FakeLedger, FakeServer, ReceivedRequest, ServerAction};
use zerocopy::FromBytes;

use crate::buying::{held_by_earlier_attempt, hold};
use crate::deadlines::{LONG, long_deadlines, short_deadlines};
use crate::retries::script;

/// A server that executes each request, and treats the reply to the first in this way.
async fn spoiling_first_reply(spoil: fn(&ReceivedRequest) -> ServerAction) -> FakeServer {
    let mut ledger = FakeLedger::default();
    let mut spoil = Some(spoil);
    FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        spoil.take().map_or_else(|| request.reply(&answers), |spoil| spoil(request))
    })
    .await
}

/// Asserts that the second request has given up the attempt of the first, and that a hold follows.
fn assert_given_up(server: &FakeServer) {
    let [first, second, third] = &server.seen()[..] else { panic!("{:?}", server.kinds()) };
    let CartStamp::Tagged { attempt, .. } = first.holds()[0].stamp() else { panic!("{first:?}") };
    assert_eq!(second.ids()[0].id(), attempt_id(attempt.into()));
    assert_ne!(third.holds()[0].stamp(), first.holds()[0].stamp());
}

#[tokio::test]
async fn a_hold_gives_its_attempt_up_and_is_repeated() {
    let server = spoiling_first_reply(|request| request.all(Answer::outcome_unknown())).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(held_by_earlier_attempt(hold(&client, 1).await));
    assert_given_up(&server);
}

#[tokio::test]
async fn the_next_hold_of_a_cart_gives_up_the_attempt_of_an_unanswered_one() {
    let server = spoiling_first_reply(|_| ServerAction::Lose).await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Err(Error::Unanswered));
    assert!(held_by_earlier_attempt(hold(&client.with_deadline(LONG), 1).await));
    assert_given_up(&server);
}

#[tokio::test]
async fn a_hold_that_has_followed_a_tag_still_knows_of_its_lost_attempt() {
    let answers = vec![
        Answer::outcome_unknown(),
        Answer::tombstone(AT),
        Answer::other_tag(AT, 9),
        Answer::busy(3_600_000),
    ];
    let server = FakeServer::start(script(answers)).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Err(Error::Unanswered));
    assert_eq!(server.seen().len(), 4);
}

#[tokio::test]
async fn an_unknown_status_is_an_unknown_outcome() {
    let mut bytes = [0_u8; 48];
    bytes[0] = 200;
    let server = FakeServer::start(script(vec![Answer::read_from_bytes(&bytes).unwrap()])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Err(Error::Unanswered));
    assert!(client.restock(7, 5).await.unwrap_err().unresolved_id().is_some());
}

#[tokio::test]
async fn a_restock_is_repeated_with_its_id() {
    let server = spoiling_first_reply(|request| request.all(Answer::outcome_unknown())).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let outcome = client.restock(7, 5).await;
    assert!(matches!(outcome, Ok(StockChangeOutcome::Done { repeated: true, .. })), "{outcome:?}");
    assert_eq!(server.kinds(), [Operation::Restock; 2]);
}

#[tokio::test]
async fn an_unanswered_restock_names_the_id_for_its_repeat() {
    let server = spoiling_first_reply(|_| ServerAction::Lose).await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    let error = client.restock(7, 5).await.unwrap_err();
    let id = error.unresolved_id().expect("the error contains the id");
    assert!(!error.is_retryable(), "a new id could add the units twice");
    assert!(error.to_string().contains("repeat the call"), "{error}");
    let again = client.with_deadline(LONG).restock_with(StockChange::new(7, 5).with_id(id)).await;
    assert!(matches!(again, Ok(StockChangeOutcome::Done { repeated: true, .. })), "{again:?}");
}

#[tokio::test]
async fn a_stalled_connection_is_replaced() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        if request.connection == 0 { ServerAction::Lose } else { request.reply(&answers) }
    })
    .await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Err(Error::Unanswered));
    assert!(held_by_earlier_attempt(hold(&client.with_deadline(LONG), 1).await));
    assert_eq!(server.seen().last().unwrap().connection, 1);
}

#[tokio::test]
async fn after_a_lost_attempt_a_change_reports_only_a_stored_refusal() {
    let count = Count::new(7, 5);
    let id = count.count_id();
    let sealed = Answer::status_only(AT, Status::Sealed);
    let conflict = Answer::status_only(AT, Status::IdConflict);
    let rows = [
        (
            vec![sealed, Answer::already_refused(AT, Status::Sealed)],
            Ok(StockChangeOutcome::RefusedEarlier { status: Status::Sealed, at: AT }),
        ),
        // The lost attempt has arrived after a refusal that was not stored.
        (
            vec![sealed, Answer::already(AT, ReservationState::Applied, 4, 0)],
            Ok(StockChangeOutcome::Done { id, sequence: 4, repeated: true, at: AT }),
        ),
        (vec![sealed, sealed], Err(Error::Unresolved { id })),
        (vec![conflict], Ok(StockChangeOutcome::IdConflict { at: AT })),
        (vec![Answer::queueing()], Err(Error::Unresolved { id })),
        (vec![Answer::busy(3_600_000)], Err(Error::Unresolved { id })),
    ];
    for (later, expected) in rows {
        for as_batch in [false, true] {
            let answers = [&[Answer::outcome_unknown()], &later[..]].concat();
            let server = FakeServer::start(script(answers.clone())).await;
            let client = long_deadlines().connect(&server.url()).await.unwrap();
            let result = match as_batch {
                true => client.set_counts(&[count]).await.remove(0),
                false => client.set_count(count).await,
            };
            assert_eq!((&result, server.seen().len()), (&expected, answers.len()));
        }
    }
}
