//! Tests how many requests a [`LineCache`] sends, and what the client does after a lost claim.

use std::sync::Arc;
use std::time::Duration;

use sluice_client::{ClaimOutcome, LineCache, Place, WaitStage};
use sluice_protocol::line::{LineReply, SignedReply};
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, Status};
use sluice_testkit::fake::{AT, FakeServer, ServerAction};
use tokio::task::JoinSet;
use zerocopy::FromZeros;

use crate::deadlines::long_deadlines;

async fn start_cache(age_max: Duration) -> (FakeServer, Arc<LineCache>) {
    let reply = LineReply::new(Answer::status_only(AT, Status::UnknownLine), None);
    let server = FakeServer::start(move |request| request.reply(&[reply])).await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    (server, Arc::new(LineCache::new(client, age_max)))
}

#[tokio::test]
async fn concurrent_polls_share_one_request_for_each_sale() {
    let (server, cache) = start_cache(Duration::from_secs(3600)).await;
    let mut polls = JoinSet::new();
    for (sale, cache) in (0..1000).map(|poll| (["a", "b"][poll % 2], Arc::clone(&cache))) {
        polls.spawn(async move { assert_eq!(cache.get(sale).await, Ok(None)) });
    }
    polls.join_all().await;
    assert_eq!(server.kinds(), [Operation::QueryLine; 2]);
}

#[tokio::test]
async fn a_poll_replaces_a_result_that_is_too_old() {
    let (server, cache) = start_cache(Duration::ZERO).await;
    for _ in 0..3 {
        assert_eq!(cache.get("a").await, Ok(None));
    }
    assert_eq!(server.kinds(), [Operation::QueryLine; 3]);
}

#[tokio::test]
async fn after_a_lost_reply_the_caller_of_a_claim_gets_queueing() {
    let waiting = SignedReply::from(Answer::waiting_in_line(WaitStage::NotCalled, 40, 1000));
    let server = FakeServer::start(move |request| match request.connection {
        0 => ServerAction::Close,
        _ => request.reply(&[waiting]),
    })
    .await;
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    let expected = ClaimOutcome::Queueing {
        stage: WaitStage::NotCalled,
        ahead: Some(40),
        retry_after: Duration::from_secs(1),
    };
    assert_eq!(client.claim_ticket("drop", 1, &Place::new_zeroed(), 1).await, Ok(expected));
    assert_eq!(server.kinds(), [Operation::ClaimTicket; 2]);
}
