//! Tests of cluster faults over real sockets: resets, suspended processes, and addresses that do
//! not respond.
//!
//! The tests check which server received which attempts, but no durations. The unit tests of the
//! client check durations with a paused clock.

use std::sync::{Arc, Mutex};

use sluice_client::ReadFrom;
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, ReservationState};
use sluice_testkit::fake::{
    self, FakeLedger, FakeServer, ReceivedRequest, ServerAction, WelcomeSettings,
};

use crate::buying::{held_by_earlier_attempt, hold};
use crate::deadlines::long_deadlines;

/// Starts a node. If `leader` is empty, the node is the leader. Otherwise it follows node 1, and
/// `leader` is the address of node 1.
async fn node(
    id: u64,
    leader: &str,
    handler: impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static,
) -> FakeServer {
    let leader_id = if leader.is_empty() { id } else { 1 };
    let settings = WelcomeSettings {
        node: id,
        leader: leader_id,
        leader_address: leader.to_owned(),
        ..WelcomeSettings::default()
    };
    FakeServer::start_with(settings, "127.0.0.1:0", handler).await
}

fn url(nodes: &[&FakeServer]) -> String {
    let addresses: Vec<String> = nodes.iter().map(|node| node.address()).collect();
    format!("sluice://{}", addresses.join(","))
}

/// From now on, the welcome of `node` names the node `id` as the leader.
fn announce_leader(node: &FakeServer, id: u64) {
    let mut settings = node.settings.lock().unwrap();
    (settings.leader, settings.leader_address) = (id, String::new());
}

/// Returns a handler that answers correctly, from a ledger that all nodes share.
fn ledger_handler(
    ledger: &Arc<Mutex<FakeLedger>>,
) -> impl FnMut(&ReceivedRequest) -> ServerAction + Send + 'static {
    let ledger = Arc::clone(ledger);
    move |request| request.reply(&ledger.lock().unwrap().answer(request))
}

#[tokio::test]
async fn a_call_is_retried_at_the_new_leader_after_half_a_reply() {
    let ledger = Arc::default();
    let mut answer = ledger_handler(&ledger);
    let first = node(1, "", move |request| match answer(request) {
        ServerAction::Write(reply) => ServerAction::Reset(reply[..reply.len() / 2].to_vec()),
        other => other,
    })
    .await;
    let second = node(2, &first.address(), ledger_handler(&ledger)).await;
    let client = long_deadlines().connect(&url(&[&second, &first])).await.unwrap();
    announce_leader(&second, 2);
    first.settings.lock().unwrap().leader = 0;
    assert!(held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!((first.attempts(), second.attempts()), (vec![0], vec![1]));
    assert_eq!(client.leader().unwrap().to_string(), second.address());
    assert_eq!(ledger.lock().unwrap().held(), 1);
}

#[tokio::test]
async fn the_client_leaves_a_suspended_leader_before_its_reply_is_overdue() {
    let ledger = Arc::default();
    let first = node(1, "", ledger_handler(&ledger)).await;
    let second = node(2, &first.address(), ledger_handler(&ledger)).await;
    let client = long_deadlines().connect(&url(&[&first, &second])).await.unwrap();
    first.stopped.send_replace(true);
    announce_leader(&second, 2);
    // With these settings the session would time out only after one minute. The client must change
    // to the new leader before that.
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(second.attempts(), [1], "the outcome of the first attempt was unknown");
    assert_eq!(ledger.lock().unwrap().held(), 1);
}

#[tokio::test]
async fn an_address_that_accepts_but_does_not_answer_is_skipped() {
    let ledger = Arc::default();
    let silent = node(1, "", |_| ServerAction::Lose).await;
    silent.stopped.send_replace(true);
    let leader = node(2, "", ledger_handler(&ledger)).await;
    let client = long_deadlines().connect(&url(&[&silent, &leader])).await.unwrap();
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert!(silent.kinds().is_empty());
}

#[tokio::test]
async fn reads_are_distributed_and_retried_at_another_server() {
    let read = |request: &ReceivedRequest| {
        request.reply(&[fake::reservation(Answer::reservation_found(
            fake::AT,
            ReservationState::Held,
        ))])
    };
    let refuse =
        |request: &ReceivedRequest| request.reply(&[fake::reservation(Answer::not_leader(1))]);
    let leader = node(1, "", read).await;
    let reader = node(2, &leader.address(), read).await;
    let refusing = node(3, &leader.address(), refuse).await;
    let servers = [&leader, &reader, &refusing];
    let client = long_deadlines().read_from(ReadFrom::Any).connect(&url(&servers)).await.unwrap();
    for _ in 0..9 {
        let found = client.reservation(sluice_client::new_reservation_id()).await.unwrap().unwrap();
        assert_eq!(found.state, ReservationState::Held);
    }
    let counts = servers.map(|server| server.kinds().len());
    assert_eq!(
        counts.iter().sum::<usize>(),
        9 + counts[2],
        "each read that a server refused was answered by another one"
    );
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
    assert!(
        servers
            .iter()
            .all(|server| server.kinds().iter().all(|kind| *kind == Operation::QueryReservation))
    );
}
