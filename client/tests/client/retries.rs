//! Tests how a call is repeated, and how it ends. `lost_replies` has the unknown outcomes.
//!
//! The tests check which ids, attempt numbers and frames the server received, and what the caller
//! got. They never check durations.

use std::time::Duration;

use sluice_client::{CartOutcome, Client, Error, ProductTerms, UrlError, new_reservation_id};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, FaultCode};
use sluice_testkit::fake::{
    AT, FakeLedger, FakeServer, ReceivedRequest, ServerAction, WelcomeSettings,
};

use crate::buying::{cart, held, held_by_earlier_attempt, hold};
use crate::deadlines::{SHORT, long_deadlines, short_deadlines};

const TERMS: ProductTerms =
    ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 0, hold_ms: 1_000, unlimited: false };

/// Returns a handler that sends one of these answers to each frame, in order. The last answer is
/// repeated.
pub(crate) fn script(
    answers: Vec<Answer>,
) -> impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static {
    let mut next = 0;
    move |request| {
        let answer = answers[next.min(answers.len() - 1)];
        next += 1;
        request.all(answer)
    }
}

#[tokio::test]
async fn busy_and_not_leader_are_retried_with_the_same_cart_and_the_next_attempt() {
    let answers =
        vec![Answer::busy(1), Answer::busy_until_upgrade(), Answer::not_leader(0), held(1)];
    let server = FakeServer::start(script(answers)).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(server.attempts(), [0, 1, 2, 3]);
    assert!(server.seen().iter().all(|it| it.holds()[0].reserve.id() == cart(1).first_id()));
}

#[tokio::test]
async fn a_full_ledger_ends_a_hold_at_once_and_lets_a_restock_wait() {
    let full = Answer::full(AT, 1);
    let server = FakeServer::start(script(vec![full, full, Answer::done(AT, 1)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Err(Error::Full { retry_after_ms: 1 }));
    assert!(client.restock(7, 5).await.unwrap().is_done());
    let seen = server.seen();
    assert_eq!(seen[1].stocks()[0].id(), seen[2].stocks()[0].id());
}

#[tokio::test]
async fn each_attempt_of_a_cart_that_is_passed_on_is_unmarked() {
    let server =
        FakeServer::start(script(vec![Answer::busy(1), Answer::outcome_unknown(), held(1)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(client.hold_cart(&cart(1).passed_on()).await.unwrap().is_reserved());
    assert_eq!(server.attempts(), [ATTEMPT_UNMARKED; 3]);
    assert_eq!(server.kinds(), [Operation::HoldPurchase; 3]);
}

#[tokio::test]
async fn a_request_that_was_certainly_not_executed_is_not_given_up() {
    // The pause would outlast the call, so the call ends at once, with no attempt in flight.
    let retry_after_ms = 3_600_000;
    let rows = [
        (vec![Answer::busy(retry_after_ms)], Error::Busy { retry_after_ms }),
        (vec![Answer::full(AT, retry_after_ms)], Error::Full { retry_after_ms }),
        (vec![Answer::not_leader(0), Answer::busy(retry_after_ms)], Error::Busy { retry_after_ms }),
    ];
    for (answers, error) in rows {
        let server = FakeServer::start(script(answers)).await;
        let client = long_deadlines().connect(&server.url()).await.unwrap();
        assert_eq!(hold(&client, 1).await, Err(error.clone()));
        assert!(error.is_retryable());
        assert!(server.kinds().iter().all(|kind| *kind == Operation::HoldPurchase), "{error}");
    }
}

#[tokio::test]
async fn queueing_is_returned_at_once_and_the_cart_can_be_sent_again() {
    let server = FakeServer::start(script(vec![Answer::queueing(), held(1)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert_eq!(hold(&client, 1).await, Ok(CartOutcome::Queueing {}));
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(server.attempts(), [0, 0]);
}

#[tokio::test]
async fn a_request_is_retried_after_its_connection_was_closed() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        if request.connection == 0 { ServerAction::Close } else { request.reply(&answers) }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(held_by_earlier_attempt(hold(&client, 1).await), "the first attempt had held the cart");
    assert_eq!(server.attempts(), [0, 1]);
}

#[tokio::test]
async fn a_malformed_reply_closes_the_connection_and_the_request_is_retried() {
    let server = FakeServer::start(move |request| match request.connection {
        0 => ServerAction::Write(vec![0xEE; 64]),
        1 => request.reply(&[Answer::busy(0); 2]),
        _ => request.all(held(1)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(client.hold_cart(&cart(1).revision(1)).await.unwrap().is_reserved());
    assert_eq!(server.attempts(), [0, 1, 2]);
}

#[tokio::test]
async fn a_request_is_retried_after_a_temporary_fault() {
    let server = FakeServer::start(move |request| match request.connection {
        0 => ServerAction::Fault(FaultCode::ShuttingDown as u16),
        _ => request.all(held(1)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
}

#[tokio::test]
async fn the_error_of_an_unanswered_call_says_whether_it_may_be_repeated() {
    let server = FakeServer::start(|_| ServerAction::Lose).await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    assert_eq!(client.confirm(id).await, Err(Error::Unresolved { id }));
    assert_eq!(client.cancel(id, 3).await, Err(Error::Unresolved { id }));
    assert_eq!(hold(&client, 1).await, Err(Error::Unanswered));
    assert_eq!(client.product(7).await, Err(Error::Unanswered));
    assert_eq!(client.put_product(7, 1, TERMS).await, Err(Error::Unanswered));
    assert_eq!(client.seal(7).await, Err(Error::Unanswered));
}

#[tokio::test]
async fn unsent_calls_are_still_first_attempts_after_an_outage() {
    let server = FakeServer::start(script(vec![Answer::busy(0)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let address = server.address();
    drop(server);
    // The client detects the closed connection only when it uses it again, so this call may fail.
    let _ = client.with_deadline(SHORT).ping().await;
    let calls: Vec<_> = (0..10)
        .map(|user| {
            tokio::spawn({
                let client = client.clone();
                async move { hold(&client, user).await }
            })
        })
        .collect();
    tokio::task::yield_now().await;
    let accept = script(vec![held(1)]);
    let server = FakeServer::start_with(WelcomeSettings::default(), &address, accept).await;
    for call in calls {
        assert!(!held_by_earlier_attempt(call.await.unwrap()));
    }
    assert_eq!(server.attempts(), [0; 10]);
}

#[tokio::test]
async fn without_a_server_calls_fail_as_disconnected() {
    let server = FakeServer::start(|_| ServerAction::Lose).await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    let url = server.url();
    drop(server);
    let _ = client.ping().await;
    let error = hold(&client, 1).await.unwrap_err();
    assert!(matches!(error, Error::Disconnected { .. }), "{error}");
    let error = Client::builder().connect_deadline(SHORT).connect(&url).await.unwrap_err();
    assert!(matches!(error, Error::Disconnected { .. }), "{error}");
}

#[tokio::test]
async fn the_next_call_reconnects_after_an_idle_timeout() {
    let server = FakeServer::start(|request| match request.kind() {
        Operation::Seal => ServerAction::Sequence(vec![
            request.all(Answer::done(AT, 1)),
            ServerAction::Fault(FaultCode::IdleTimeout as u16),
        ]),
        _ => request.all(held(1)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(client.seal(7).await.unwrap().is_sealed());
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(server.seen().last().unwrap().connection, 1);
}

#[tokio::test]
async fn another_server_is_tried_if_one_is_not_the_leader() {
    let follower = FakeServer::start(script(vec![Answer::not_leader(2)])).await;
    let leader = FakeServer::start(script(vec![held(1)])).await;
    let url = format!("{},{}", follower.url(), leader.address());
    let client = long_deadlines().connect(&url).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!((follower.attempts(), leader.attempts()), (vec![0], vec![1]));
}

#[tokio::test]
async fn the_client_connects_to_the_leader_that_a_welcome_names() {
    let leader = FakeServer::start(script(vec![held(1)])).await;
    let settings = WelcomeSettings::naming(leader.address());
    let follower = FakeServer::start_with(settings, "127.0.0.1:0", |_| ServerAction::Lose).await;
    let client = long_deadlines().connect(&follower.url()).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!((follower.kinds().len(), leader.attempts()), (0, vec![0]));
}

#[tokio::test]
async fn the_client_returns_to_a_follower_if_the_leader_it_named_is_gone() {
    let gone = FakeServer::start(|_| ServerAction::Lose).await;
    let settings = WelcomeSettings::naming(gone.address());
    drop(gone);
    let accept = script(vec![held(1)]);
    let server = FakeServer::start_with(settings, "127.0.0.1:0", accept).await;
    let client = tokio::spawn({
        let url = server.url();
        async move { long_deadlines().connect(&url).await }
    });
    while server.connections() < 3 {
        tokio::task::yield_now().await;
    }
    *server.settings.lock().unwrap() = WelcomeSettings::default();
    assert!(!held_by_earlier_attempt(hold(&client.await.unwrap().unwrap(), 1).await));
    assert_eq!(server.attempts(), [0], "the server got no request before it was the leader");
}

#[tokio::test]
async fn an_unsupported_protocol_version_is_reported_at_once() {
    let settings = WelcomeSettings {
        fault: Some(FaultCode::NoCommonVersion as u16),
        ..WelcomeSettings::default()
    };
    let server = FakeServer::start_with(settings, "127.0.0.1:0", |_| ServerAction::Lose).await;
    let error = Client::connect(&server.url()).await.unwrap_err();
    assert!(matches!(error, Error::Fault { code: 32, .. }), "{error}");
    assert!(!error.is_retryable());
    assert_eq!(server.connections(), 1, "a retry cannot succeed");
}

#[tokio::test]
async fn a_node_of_version_6_sells_and_an_older_one_is_refused_at_once() {
    let start = async |version| {
        let settings = WelcomeSettings { version, ..WelcomeSettings::default() };
        FakeServer::start_with(settings, "127.0.0.1:0", script(vec![held(1)])).await
    };
    let server = start(6).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));

    let server = start(5).await;
    let error = Client::connect(&server.url()).await.unwrap_err();
    assert!(matches!(&error, Error::Handshake { what, .. } if what.contains("0.1.3")), "{error}");
    assert!(!error.is_retryable());
    assert_eq!(server.connections(), 1, "a retry cannot succeed");
}

#[tokio::test]
async fn the_error_names_the_setting_that_is_out_of_range() {
    let setting_of = |error: Error| match error {
        Error::InvalidSetting { setting, .. } => setting,
        other => panic!("{other}"),
    };
    let url = "sluice://localhost";
    let rows = [
        (Client::builder().name("n".repeat(65)), "name"),
        (Client::builder().connections(0), "connections"),
        (Client::builder().deadline(Duration::ZERO), "deadline"),
        (Client::builder().reply_grace(Duration::ZERO), "reply_grace"),
    ];
    for (builder, setting) in rows {
        assert_eq!(setting_of(builder.connect(url).await.unwrap_err()), setting);
    }
    assert!(matches!(Client::connect("http://localhost").await, Err(Error::Url(_))));
}

#[tokio::test]
async fn credentials_in_a_url_are_refused_and_not_ignored() {
    let server = FakeServer::start(|_| ServerAction::Lose).await;
    let url = server.url();
    let url_with = url.replace("sluice://", "sluice://shop:secret@");
    let error = Client::connect(&url_with).await.unwrap_err();
    assert!(matches!(error, Error::Url(UrlError::Credentials)), "{error}");
    assert!(!error.to_string().contains("secret"), "{error}");
    assert_eq!(server.connections(), 0, "the credentials must not be sent");
}

#[tokio::test]
async fn a_final_refusal_is_an_outcome_and_is_not_retried() {
    let server = FakeServer::start(script(vec![Answer::insufficient(AT, 1, 2, 3)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let expected = CartOutcome::Insufficient { free: 1, held: 2, earliest_return_ms: 3, at: AT };
    assert_eq!(hold(&client, 1).await, Ok(expected));
    assert_eq!(server.attempts(), [0]);
}
