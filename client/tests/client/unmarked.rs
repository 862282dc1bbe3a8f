//! Tests that an unmarked request stays unmarked in each attempt, and is never resolved. A resolve
//! would store a tombstone, and the program that has sent the request could not repeat it.

use sluice_client::{Error, ProductId, Reserve, ReserveOutcome, UserId, new_reservation_id};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::{Answer, FrameKind};
use sluice_testkit::fake::{AT, FakeServer, ServerAction};

use crate::deadlines::long_deadlines;

fn unmarked() -> Reserve {
    Reserve::unmarked(new_reservation_id(), ProductId(7), UserId(1), 2)
}

#[tokio::test]
async fn each_attempt_of_an_unmarked_request_is_unmarked() {
    let mut frames = 0;
    let server = FakeServer::start(move |request| {
        frames += 1;
        match frames {
            1 => request.all(Answer::busy(1)),
            2 => request.all(Answer::outcome_unknown()),
            3 => ServerAction::Close,
            _ => request.all(Answer::reserved(AT, 1, 5_000)),
        }
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let outcome = client.reserve_with(unmarked()).await;
    assert!(matches!(outcome, Ok(ReserveOutcome::Reserved { .. })), "{outcome:?}");
    assert_eq!(server.attempts(), [ATTEMPT_UNMARKED; 4]);
    assert_eq!(server.kinds(), [FrameKind::Reserve; 4]);
}

#[tokio::test]
async fn an_unmarked_request_with_an_unknown_outcome_is_not_resolved() {
    // `Queueing` after an unknown outcome ends the attempts. Other requests are resolved then.
    let mut frames = 0;
    let server = FakeServer::start(move |request| {
        frames += 1;
        request.all(if frames % 2 == 1 { Answer::outcome_unknown() } else { Answer::queueing() })
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let order = unmarked();
    let unresolved = Err(Error::Unresolved { id: order.reservation_id() });
    assert_eq!(client.reserve_with(order).await, unresolved);
    assert_eq!(client.reserve_many(&[order]).await, [unresolved]);
    assert_eq!(server.kinds(), [FrameKind::Reserve; 4]);
}
