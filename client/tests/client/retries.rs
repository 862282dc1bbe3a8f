//! Tests each way in which a call can be repeated, and each way in which it can end.
//!
//! The tests check which ids, attempt numbers and frames the server received, and what the caller
//! got. They never check durations.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_client::{
    Builder, Client, ConfirmOutcome, Error, ProductTerms, Reserve, ReserveOutcome, Resolution,
    StockChangeOutcome, UrlError, new_reservation_id,
};
use sluice_protocol::{Answer, FaultCode, FrameKind, ReservationState, Status};
use sluice_testkit::fake::{
    AT, FakeLedger, FakeServer, ReceivedRequest, ServerAction, WelcomeSettings,
};

use crate::deadlines::{LONG, long_deadlines};

const TERMS: ProductTerms =
    ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 0, hold_ms: 1_000, unlimited: false };

/// A deadline that is expected to pass.
const SHORT: Duration = Duration::from_millis(500);

/// Settings with a short deadline, in which the client soon closes a stalled connection. Only the
/// budget for resolving an unknown outcome is long.
fn short_deadlines() -> Builder {
    Client::builder().deadline(SHORT).resolve_budget(LONG).reply_grace(SHORT)
}

/// Asserts that the call reserved units. Returns whether an earlier attempt had already done so.
fn is_repeated(outcome: Result<ReserveOutcome, Error>) -> bool {
    match outcome {
        Ok(ReserveOutcome::Reserved { repeated, .. }) => repeated,
        other => panic!("expected Reserved, got {other:?}"),
    }
}

/// Returns a handler that sends one of these answers to each frame, in order. The last answer is
/// repeated.
fn script(answers: Vec<Answer>) -> impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static {
    let mut next = 0;
    move |request| {
        let answer = answers[next.min(answers.len() - 1)];
        next += 1;
        request.all(answer)
    }
}

#[tokio::test]
async fn busy_full_and_not_leader_are_retried_with_the_same_id_and_the_next_attempt() {
    let done = Answer::reserved(AT, 1, 5_000);
    let server = FakeServer::start(script(vec![
        Answer::busy(1),
        Answer::full(AT, 1),
        Answer::not_leader(0),
        done,
    ]))
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    assert!(!is_repeated(client.reserve_with(Reserve::new(7, 1, 2).with_new_id(id)).await));
    assert_eq!(server.attempts(), [0, 1, 2, 3]);
    assert!(server.seen().iter().all(|request| request.reserves()[0].id() == id));
}

#[tokio::test]
async fn a_request_that_was_certainly_not_executed_is_not_resolved() {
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
        assert_eq!(client.reserve(7, 1, 1).await, Err(error.clone()));
        assert!(error.is_retryable());
        assert!(
            !server.kinds().contains(&FrameKind::Resolve),
            "the client must not resolve after {error}"
        );
    }
}

#[tokio::test]
async fn queueing_is_returned_at_once_and_the_id_can_be_sent_again() {
    let server =
        FakeServer::start(script(vec![Answer::queueing(), Answer::reserved(AT, 1, 5_000)])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    let order = Reserve::new(7, 1, 2).with_new_id(id);
    assert_eq!(client.reserve_with(order).await, Ok(ReserveOutcome::Queueing { id }));
    assert!(!is_repeated(client.reserve_with(order.with_id(id)).await));
    assert_eq!(server.attempts(), [0, 1]);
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
    assert!(is_repeated(client.reserve(7, 1, 1).await), "the first attempt had reserved the units");
    assert_eq!(server.attempts(), [0, 1]);
}

#[tokio::test]
async fn a_malformed_reply_closes_the_connection_and_the_request_is_retried() {
    let server = FakeServer::start(move |request| match request.connection {
        0 => ServerAction::Write(vec![0xEE; 64]),
        1 => request.reply(&[Answer::busy(0); 2]),
        _ => request.all(Answer::reserved(AT, 1, 5_000)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!(server.attempts(), [0, 1, 2]);
}

#[tokio::test]
async fn a_request_is_retried_after_a_temporary_fault() {
    let server = FakeServer::start(move |request| match request.connection {
        0 => ServerAction::Fault(FaultCode::ShuttingDown as u16),
        _ => request.all(Answer::reserved(AT, 1, 5_000)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!is_repeated(client.reserve(7, 1, 1).await));
}

#[tokio::test]
async fn a_lost_reply_is_resolved_to_the_reservation() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        if request.kind() == FrameKind::Reserve {
            ServerAction::Lose
        } else {
            request.reply(&answers)
        }
    })
    .await;
    let client = short_deadlines().reply_grace(LONG).connect(&server.url()).await.unwrap();
    assert!(is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!(server.kinds(), [FrameKind::Reserve, FrameKind::Resolve]);
}

#[tokio::test]
async fn a_lost_request_is_resolved_to_a_tombstone() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| match request.kind() {
        FrameKind::Reserve => ServerAction::Lose,
        _ => request.reply(&ledger.answer(request)),
    })
    .await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    let error = client.reserve_with(Reserve::new(7, 1, 1).with_new_id(id)).await.unwrap_err();
    assert_eq!(error, Error::Aborted { id });
    assert!(error.is_retryable());
}

#[tokio::test]
async fn an_unknown_outcome_is_resolved_at_once() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        if request.kind() == FrameKind::Reserve {
            request.all(Answer::outcome_unknown())
        } else {
            request.reply(&answers)
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!(server.kinds(), [FrameKind::Reserve, FrameKind::Resolve]);
}

#[tokio::test]
async fn an_unknown_status_is_resolved_like_an_unknown_outcome() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        if request.kind() != FrameKind::Reserve {
            return request.reply(&answers);
        }
        let mut answer = [0_u8; 48];
        answer[0] = 200; // A status that this version does not know.
        request.reply(&[answer])
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(is_repeated(client.reserve(7, 1, 1).await));
}

#[tokio::test]
async fn a_stalled_connection_is_replaced_before_the_id_is_resolved() {
    let ledger = Arc::new(Mutex::new(FakeLedger::default()));
    let server = FakeServer::start({
        let ledger = Arc::clone(&ledger);
        move |request| {
            let answers = ledger.lock().unwrap().answer(request);
            if request.connection == 0 { ServerAction::Lose } else { request.reply(&answers) }
        }
    })
    .await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    assert!(is_repeated(client.reserve(7, 1, 1).await));
    let mut resolves =
        server.seen().into_iter().filter(|request| request.kind() == FrameKind::Resolve);
    assert_eq!(resolves.next_back().unwrap().connection, 1);
    assert_eq!(ledger.lock().unwrap().held(), 1);
}

#[tokio::test]
async fn an_unresolved_call_returns_its_id_which_can_be_resolved_later() {
    let loses_replies = Arc::new(Mutex::new(true));
    let server = FakeServer::start({
        let loses_replies = Arc::clone(&loses_replies);
        let mut ledger = FakeLedger::default();
        move |request| {
            let answers = ledger.answer(request);
            if *loses_replies.lock().unwrap() {
                ServerAction::Lose
            } else {
                request.reply(&answers)
            }
        }
    })
    .await;
    let client = short_deadlines().resolve_budget(SHORT).connect(&server.url()).await.unwrap();
    let error = client.reserve(7, 1, 1).await.unwrap_err();
    let id = error.unresolved_id().expect("the error contains the id");
    assert!(!error.is_retryable(), "a new id could reserve units twice");
    *loses_replies.lock().unwrap() = false;
    assert!(matches!(client.with_deadline(LONG).resolve(id).await, Ok(Resolution::Held { .. })));
}

#[tokio::test]
async fn an_id_of_the_caller_counts_as_used_unless_the_caller_says_it_is_new() {
    let server =
        FakeServer::start(script(vec![Answer::already(AT, ReservationState::Held, 3, 5_000)]))
            .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    let held = client.reserve_with(Reserve::new(7, 1, 1).with_id(id)).await.unwrap();
    let expected =
        ReserveOutcome::Reserved { id, sequence: 3, deadline_ms: 5_000, repeated: true, at: AT };
    assert_eq!(held, expected);
    assert!(is_repeated(client.reserve_with(Reserve::new(7, 1, 1).with_new_id(id)).await));
    assert_eq!(server.attempts(), [1, 0]);
}

#[tokio::test]
async fn the_reservation_of_another_user_is_an_id_conflict() {
    let id = new_reservation_id();
    let mut lost_once = false;
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        match request.kind() {
            FrameKind::Reserve if request.reserves()[0].user().0 == 2 && !lost_once => {
                lost_once = true;
                request.all(Answer::outcome_unknown())
            }
            _ => request.reply(&answers),
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(!is_repeated(client.reserve_with(Reserve::new(7, 1, 1).with_id(id)).await));
    let outcome = client.reserve_with(Reserve::new(7, 2, 1).with_id(id)).await;
    assert_eq!(outcome, Ok(ReserveOutcome::IdConflict { at: AT }));
    assert_eq!(
        server.kinds(),
        [FrameKind::Reserve, FrameKind::Reserve, FrameKind::Resolve, FrameKind::Reserve]
    );
}

#[tokio::test]
async fn stock_changes_are_resolved_like_reservations() {
    let server = FakeServer::start(|request| match request.kind() {
        FrameKind::Restock => request.all(Answer::outcome_unknown()),
        _ => request.all(Answer::already(AT, ReservationState::Applied, 4, 0)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    match client.restock(7, 5).await {
        Ok(StockChangeOutcome::Done { sequence: 4, repeated: true, .. }) => {}
        other => panic!("expected Done, got {other:?}"),
    }
    assert_eq!(server.seen()[0].stocks()[0].quantity(), 5);
}

#[tokio::test]
async fn a_confirmation_is_retried_without_resolving() {
    let mut ledger = FakeLedger::default();
    let server = FakeServer::start(move |request| {
        let answers = ledger.answer(request);
        match request.kind() {
            FrameKind::Confirm if request.connection == 0 => ServerAction::Close,
            _ => request.reply(&answers),
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let Ok(ReserveOutcome::Reserved { id, .. }) = client.reserve(7, 1, 1).await else {
        panic!("not reserved")
    };
    let confirmed = client.confirm(id).await.unwrap();
    assert!(matches!(confirmed, ConfirmOutcome::Confirmed { repeated: true, .. }), "{confirmed:?}");
    assert_eq!(server.kinds(), [FrameKind::Reserve, FrameKind::Confirm, FrameKind::Confirm]);
}

#[tokio::test]
async fn the_error_of_an_unanswered_call_says_whether_it_may_be_repeated() {
    let server = FakeServer::start(|_| ServerAction::Lose).await;
    let client = short_deadlines().connect(&server.url()).await.unwrap();
    let id = new_reservation_id();
    assert_eq!(client.confirm(id).await, Err(Error::Unresolved { id }));
    assert_eq!(client.cancel(id, 3).await, Err(Error::Unresolved { id }));
    assert_eq!(client.resolve(id).await, Err(Error::Unresolved { id }));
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
                async move { client.reserve(7, user, 1).await }
            })
        })
        .collect();
    tokio::task::yield_now().await;
    let reserved_now = script(vec![Answer::reserved(AT, 1, 5_000)]);
    let server = FakeServer::start_with(WelcomeSettings::default(), &address, reserved_now).await;
    for call in calls {
        assert!(!is_repeated(call.await.unwrap()));
    }
    assert_eq!(server.attempts(), [0; 10]);
}

#[tokio::test]
async fn without_a_server_calls_fail_as_disconnected() {
    let server = FakeServer::start(|_| ServerAction::Lose).await;
    let client = short_deadlines().resolve_budget(SHORT).connect(&server.url()).await.unwrap();
    let url = server.url();
    drop(server);
    let _ = client.ping().await;
    let error = client.reserve(7, 1, 1).await.unwrap_err();
    assert!(matches!(error, Error::Disconnected { .. }), "{error}");
    let error = Client::builder().connect_deadline(SHORT).connect(&url).await.unwrap_err();
    assert!(matches!(error, Error::Disconnected { .. }), "{error}");
}

#[tokio::test]
async fn the_next_call_reconnects_after_an_idle_timeout() {
    let server = FakeServer::start(|request| match request.kind() {
        FrameKind::Seal => ServerAction::Sequence(vec![
            request.all(Answer::done(AT, 1)),
            ServerAction::Fault(FaultCode::IdleTimeout as u16),
        ]),
        _ => request.all(Answer::reserved(AT, 1, 5_000)),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(client.seal(7).await.unwrap().is_sealed());
    assert!(!is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!(server.seen().last().unwrap().connection, 1);
}

#[tokio::test]
async fn another_server_is_tried_if_one_is_not_the_leader() {
    let follower = FakeServer::start(script(vec![Answer::not_leader(2)])).await;
    let leader = FakeServer::start(script(vec![Answer::reserved(AT, 1, 5_000)])).await;
    let url = format!("{},{}", follower.url(), leader.address());
    let client = long_deadlines().connect(&url).await.unwrap();
    assert!(!is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!((follower.attempts(), leader.attempts()), (vec![0], vec![1]));
}

#[tokio::test]
async fn the_client_connects_to_the_leader_that_a_welcome_names() {
    let leader = FakeServer::start(script(vec![Answer::reserved(AT, 1, 5_000)])).await;
    let settings = WelcomeSettings::naming(leader.address());
    let follower = FakeServer::start_with(settings, "127.0.0.1:0", |_| ServerAction::Lose).await;
    let client = long_deadlines().connect(&follower.url()).await.unwrap();
    assert!(!is_repeated(client.reserve(7, 1, 1).await));
    assert_eq!((follower.kinds().len(), leader.attempts()), (0, vec![0]));
}

#[tokio::test]
async fn the_client_returns_to_a_follower_if_the_leader_it_named_is_gone() {
    let gone = FakeServer::start(|_| ServerAction::Lose).await;
    let settings = WelcomeSettings::naming(gone.address());
    drop(gone);
    let reserve = script(vec![Answer::reserved(AT, 1, 5_000)]);
    let server = FakeServer::start_with(settings, "127.0.0.1:0", reserve).await;
    let client = tokio::spawn({
        let url = server.url();
        async move { long_deadlines().connect(&url).await }
    });
    while server.connections() < 3 {
        tokio::task::yield_now().await;
    }
    *server.settings.lock().unwrap() = WelcomeSettings::default();
    assert!(!is_repeated(client.await.unwrap().unwrap().reserve(7, 1, 1).await));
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
        (Client::builder().resolve_budget(Duration::from_secs(61)), "resolve_budget"),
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
    let server = FakeServer::start(script(vec![
        Answer::insufficient(AT, 1, 2, 3),
        Answer::already_refused(AT, Status::SoldOut),
    ]))
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let first = client.reserve(7, 1, 5).await;
    let expected = ReserveOutcome::Insufficient { free: 1, held: 2, earliest_return_ms: 3, at: AT };
    assert_eq!(first, Ok(expected));
    let second = client.reserve(7, 1, 5).await;
    assert_eq!(second, Ok(ReserveOutcome::RefusedEarlier { status: Status::SoldOut, at: AT }));
    assert_eq!(server.attempts(), [0, 0]);
}
