//! Tests of calls that are in flight while the leader dies, hangs or is cut off.

use std::time::Duration;

use sluice_protocol::FaultCode;
use tokio::time::{Instant, sleep};

use super::cluster::{
    ADDRESSES, FakeCluster, NodeBehavior, NodeReachability, held_by_earlier_attempt, hold,
};
use crate::{CartOutcome, Client, Error};

/// The duration of a simulated election.
const ELECTION: Duration = Duration::from_millis(500);

/// The longest allowed time from the election of a leader until a waiting call is answered.
const RECOVERY_TIME_MAX: Duration = Duration::from_millis(100);

type Call = tokio::task::JoinHandle<Result<CartOutcome, Error>>;

/// Starts a hold for this user, and gives the client time to send it.
async fn start_call(client: &Client, user: u64) -> Call {
    let client = client.clone();
    let call = tokio::spawn(async move { hold(&client, user).await });
    sleep(Duration::from_millis(1)).await;
    call
}

/// Simulates an election after a failure of node 1: nodes 2 and 3 know no leader for a while, and
/// then elect `leader`. Returns the time from the end of the election to the answer of the call,
/// and whether an earlier attempt of the call had already held the cart.
async fn elect_leader(cluster: &FakeCluster, leader: u64, call: Call) -> (Duration, bool) {
    for id in [2, 3] {
        cluster.announce_leader(id, 0);
    }
    sleep(ELECTION).await;
    for id in [2, 3] {
        cluster.announce_leader(id, leader);
    }
    let elected_at = Instant::now();
    let repeated = held_by_earlier_attempt(call.await.unwrap());
    (elected_at.elapsed(), repeated)
}

#[tokio::test(start_paused = true)]
async fn a_waiting_call_reaches_the_successor_of_a_killed_leader_within_100_ms() {
    for reachability in [NodeReachability::Refuses, NodeReachability::Unresponsive] {
        for leader in [2, 3] {
            let cluster = FakeCluster::new();
            let client = cluster.connect(Client::builder()).await;
            cluster.node(1).kill().await;
            cluster.node(1).set_reachability(reachability);
            let call = start_call(&client, 1).await;
            let (elapsed, repeated) = elect_leader(&cluster, leader, call).await;
            assert!(elapsed <= RECOVERY_TIME_MAX, "{reachability:?}, node {leader}: {elapsed:?}");
            assert!(!repeated);
            assert_eq!(
                cluster.node(leader).attempts(),
                [0],
                "the client had not sent the request before"
            );
            assert_eq!(client.leader().unwrap().to_string(), ADDRESSES[leader as usize - 1]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_still_names_the_killed_leader_does_not_delay_calls() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).kill().await;
    let call = start_call(&client, 1).await;
    sleep(Duration::from_millis(300)).await;
    cluster.announce_leader(2, 2);
    let elected_at = Instant::now();
    assert!(!held_by_earlier_attempt(call.await.unwrap()));
    assert!(
        elected_at.elapsed() <= RECOVERY_TIME_MAX,
        "node 3 still names the killed leader: {:?}",
        elected_at.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_call_in_flight_to_a_killed_leader_is_repeated_as_a_later_attempt() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).set_behavior(NodeBehavior::LosesReplies);
    let call = start_call(&client, 1).await;
    cluster.node(1).kill().await;
    let (elapsed, repeated) = elect_leader(&cluster, 2, call).await;
    assert!(elapsed <= RECOVERY_TIME_MAX, "{elapsed:?}");
    assert!(repeated, "the killed leader had executed the request");
    assert_eq!((cluster.node(1).attempts(), cluster.node(2).attempts()), (vec![0], vec![1]));
    assert_eq!(cluster.ledger().held(), 1);
}

#[tokio::test(start_paused = true)]
async fn calls_leave_a_suspended_leader_when_another_node_is_elected() {
    for connections in [1, 4] {
        let cluster = FakeCluster::new();
        let client = cluster.connect(Client::builder().connections(connections)).await;
        for _ in 0..connections {
            client.ping().await.unwrap();
        }
        cluster.node(1).stop();
        let mut calls = Vec::new();
        for user in 0..8 {
            calls.push(start_call(&client, user).await);
        }
        let first = calls.remove(0);
        let (elapsed, repeated) = elect_leader(&cluster, 3, first).await;
        assert!(elapsed <= RECOVERY_TIME_MAX, "{connections} connections: {elapsed:?}");
        assert!(!repeated);
        for call in calls {
            held_by_earlier_attempt(call.await.unwrap());
        }
        assert_eq!(cluster.ledger().held(), 8);
        assert!(
            cluster.node(3).attempts().iter().all(|attempt| *attempt > 0),
            "the client repeats calls with unknown outcomes as later attempts"
        );
        cluster.node(1).resume();
        sleep(Duration::from_secs(1)).await;
        assert_eq!(cluster.ledger().held(), 8, "the resumed node has no effect");
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_whose_reply_was_lost_is_executed_only_once() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).set_behavior(NodeBehavior::LosesReplies);
    let call = start_call(&client, 1).await;
    // The node has executed the request. From now on it does not answer pings either.
    cluster.node(1).stop();
    let (elapsed, repeated) = elect_leader(&cluster, 2, call).await;
    assert!(elapsed <= RECOVERY_TIME_MAX, "{elapsed:?}");
    assert!(repeated);
    assert_eq!((cluster.node(2).attempts(), cluster.ledger().held()), (vec![1], 1));
}

#[tokio::test(start_paused = true)]
async fn the_first_call_after_an_idle_time_detects_a_suspended_leader() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).stop();
    cluster.announce_leader(2, 2);
    cluster.announce_leader(3, 2);
    sleep(Duration::from_secs(30)).await;
    let started_at = Instant::now();
    held_by_earlier_attempt(hold(&client, 1).await);
    assert!(started_at.elapsed() <= Duration::from_millis(200), "{:?}", started_at.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_client_stays_with_a_slow_leader_that_answers_pings() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    let attempts_before = cluster.connection_attempts();
    cluster.node(1).set_behavior(NodeBehavior::DelaysReplies);
    let slow = start_call(&client, 1).await;
    sleep(Duration::from_millis(700)).await;
    cluster.node(1).set_behavior(NodeBehavior::Normal);
    let quick = start_call(&client, 2).await;
    assert!(
        !held_by_earlier_attempt(slow.await.unwrap())
            && !held_by_earlier_attempt(quick.await.unwrap())
    );
    assert_eq!(cluster.connection_attempts(), attempts_before, "no other node was contacted");
    assert_eq!(cluster.node(1).attempts(), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn calls_stay_with_a_silent_leader_that_has_no_successor() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).stop();
    let call = start_call(&client, 1).await;
    sleep(Duration::from_millis(600)).await;
    assert!(
        cluster.connection_attempts()[1..].iter().sum::<usize>() > 5,
        "the client asks the other nodes for the leader"
    );
    cluster.node(1).resume();
    assert!(!held_by_earlier_attempt(call.await.unwrap()));
    assert_eq!(cluster.node(1).attempts(), [0]);
    let attempts_before = cluster.connection_attempts();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(
        cluster.connection_attempts(),
        attempts_before,
        "the client stops asking after the leader has answered"
    );
}

#[tokio::test(start_paused = true)]
async fn another_address_of_a_silent_leader_is_not_mistaken_for_a_new_leader() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    // The second and the third address also lead to the first node.
    for id in [2, 3] {
        cluster.node(id).welcome_settings().node = 1;
        cluster.node(id).welcome_settings().leader = 1;
    }
    cluster.node(1).stop();
    let call = start_call(&client, 1).await;
    sleep(Duration::from_millis(600)).await;
    cluster.node(1).resume();
    assert!(!held_by_earlier_attempt(call.await.unwrap()));
    assert_eq!([1, 2, 3].map(|id| cluster.node(id).attempts().len()), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_rolling_restart_fails_no_call() {
    for behavior_before_stop in [
        NodeBehavior::Normal,
        NodeBehavior::KnowsNoLeader,
        NodeBehavior::Busy(5),
        NodeBehavior::Busy(300),
    ] {
        let cluster = FakeCluster::new();
        let client = cluster.connect(Client::builder().connections(2)).await;
        let calls = tokio::spawn({
            let client = client.clone();
            async move {
                let mut errors = Vec::new();
                for user in 0..400 {
                    errors.extend(hold(&client, user).await.err());
                    sleep(Duration::from_millis(10)).await;
                }
                errors
            }
        });
        for (id, successor) in [(1, 2), (2, 3), (3, 1)] {
            sleep(Duration::from_millis(200)).await;
            cluster.node(id).set_behavior(behavior_before_stop);
            sleep(Duration::from_millis(30)).await;
            cluster.set_leader(0);
            cluster.node(id).welcome_settings().fault = Some(FaultCode::ShuttingDown as u16);
            sleep(Duration::from_millis(20)).await;
            cluster.node(id).kill().await;
            sleep(Duration::from_millis(300)).await;
            cluster.set_leader(successor);
            sleep(Duration::from_millis(500)).await;
            cluster.node(id).welcome_settings().fault = None;
            cluster.node(id).set_behavior(NodeBehavior::Normal);
            cluster.node(id).set_reachability(NodeReachability::Open);
        }
        let errors = calls.await.unwrap();
        assert!(errors.is_empty(), "{behavior_before_stop:?}: {errors:?}");
        assert_eq!(cluster.ledger().held(), 400, "{behavior_before_stop:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_ends_the_pause_that_the_old_leader_requested() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).set_behavior(NodeBehavior::Busy(600));
    let delayed_call = start_call(&client, 1).await;
    cluster.node(1).kill().await;
    cluster.set_leader(2);
    let started_at = Instant::now();
    assert!(!held_by_earlier_attempt(start_call(&client, 2).await.await.unwrap()));
    held_by_earlier_attempt(delayed_call.await.unwrap());
    assert!(started_at.elapsed() <= RECOVERY_TIME_MAX, "{:?}", started_at.elapsed());
}
