//! Tests of reads that any server may answer.

use std::time::Duration;

use sluice_protocol::operation::Operation;
use tokio::time::Instant;

use super::cluster::{FakeCluster, NodeBehavior, NodeReachability, held_by_earlier_attempt, hold};
use crate::{Builder, Client, ReadFrom, new_reservation_id};

/// Returns the settings of a client that reads from all servers.
fn read_from_any() -> Builder {
    Client::builder().read_from(ReadFrom::Any)
}

/// Returns how many reads each node has received.
fn read_counts(cluster: &FakeCluster) -> [usize; 3] {
    let is_read = |kind: &Operation| {
        matches!(
            kind,
            Operation::QueryReservation | Operation::QueryProduct | Operation::ListProducts
        )
    };
    [1, 2, 3].map(|id| cluster.node(id).kinds().iter().filter(|kind| is_read(kind)).count())
}

fn let_all_nodes_read(cluster: &FakeCluster) {
    (1..=3).for_each(|id| cluster.node(id).set_behavior(NodeBehavior::FollowerReads));
}

#[tokio::test(start_paused = true)]
async fn reads_are_distributed_and_commands_go_to_the_leader() {
    let cluster = FakeCluster::new();
    let_all_nodes_read(&cluster);
    let client = cluster.connect(read_from_any()).await;
    for user in 0..4 {
        assert!(client.product(7).await.unwrap().is_some());
        assert!(client.reservation(new_reservation_id()).await.unwrap().is_some());
        assert_eq!(client.list_products(0, 1).await.unwrap().len(), 1);
        assert!(!held_by_earlier_attempt(hold(&client, user).await));
    }
    assert_eq!(read_counts(&cluster), [4, 4, 4]);
    assert_eq!([1, 2, 3].map(|id| cluster.node(id).attempts().len()), [4, 0, 0]);
    assert_eq!(
        cluster.connection_attempts(),
        [2, 1, 1],
        "one connection for reads to each node, and one for commands to the leader"
    );
}

#[tokio::test(start_paused = true)]
async fn by_default_only_the_leader_answers_reads() {
    let cluster = FakeCluster::new();
    let_all_nodes_read(&cluster);
    let client = cluster.connect(Client::builder()).await;
    for _ in 0..6 {
        assert!(client.product(7).await.unwrap().is_some());
    }
    assert_eq!((read_counts(&cluster), cluster.connection_attempts()), ([6, 0, 0], [1, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn servers_that_cannot_answer_reads_are_skipped_for_a_while() {
    for behavior in [
        NodeBehavior::Normal,
        NodeBehavior::Busy(5),
        NodeBehavior::Busy(60_000),
        NodeBehavior::KnowsNoLeader,
    ] {
        let cluster = FakeCluster::new();
        let client = cluster.connect(read_from_any()).await;
        cluster.node(2).set_behavior(behavior);
        cluster.node(3).set_behavior(behavior);
        let started_at = Instant::now();
        for _ in 0..100 {
            assert!(client.product(7).await.unwrap().is_some(), "{behavior:?}");
        }
        assert_eq!(
            started_at.elapsed(),
            Duration::ZERO,
            "{behavior:?}: a server was able to answer at once"
        );
        assert_eq!(read_counts(&cluster), [100, 1, 1], "{behavior:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_leader_answers_reads_if_no_other_server_does() {
    let cluster = FakeCluster::new();
    cluster.set_leader(3);
    let client = cluster.connect(read_from_any()).await;
    cluster.node(1).kill().await;
    cluster.node(2).set_reachability(NodeReachability::Unresponsive);
    for _ in 0..10 {
        assert!(client.product(7).await.unwrap().is_some());
    }
    assert_eq!(read_counts(&cluster), [0, 0, 10]);
}

#[tokio::test(start_paused = true)]
async fn a_hanging_server_delays_a_read_by_at_most_250_ms() {
    let cluster = FakeCluster::new();
    let_all_nodes_read(&cluster);
    let client = cluster.connect(read_from_any()).await;
    for _ in 0..3 {
        client.product(7).await.unwrap();
    }
    cluster.node(2).stop();
    for _ in 0..30 {
        let started_at = Instant::now();
        assert!(client.product(7).await.unwrap().is_some());
        // The default deadline of 1 s is divided among three servers and the final try at the
        // leader.
        assert!(started_at.elapsed() <= Duration::from_millis(250), "{:?}", started_at.elapsed());
    }
    cluster.node(2).resume();
    tokio::time::sleep(Duration::from_secs(10)).await;
    let counts_before = read_counts(&cluster);
    for _ in 0..30 {
        client.product(7).await.unwrap();
    }
    assert_eq!(read_counts(&cluster)[1] - counts_before[1], 10, "the server is asked again");
}

#[tokio::test(start_paused = true)]
async fn a_server_of_another_cluster_gets_no_reads() {
    let cluster = FakeCluster::new();
    let_all_nodes_read(&cluster);
    cluster.node(2).welcome_settings().cluster = 2;
    let client = cluster.connect(read_from_any()).await;
    for _ in 0..10 {
        assert!(client.product(7).await.unwrap().is_some());
    }
    assert_eq!(read_counts(&cluster)[1], 0);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_server_gets_reads_again() {
    let cluster = FakeCluster::new();
    let_all_nodes_read(&cluster);
    let client = cluster.connect(read_from_any()).await;
    for _ in 0..3 {
        client.product(7).await.unwrap();
    }
    cluster.node(3).kill().await;
    for _ in 0..30 {
        assert!(client.product(7).await.unwrap().is_some());
    }
    assert_eq!(read_counts(&cluster)[2], 1);
    cluster.node(3).set_reachability(NodeReachability::Open);
    tokio::time::sleep(Duration::from_secs(10)).await;
    for _ in 0..30 {
        client.product(7).await.unwrap();
    }
    assert_eq!(read_counts(&cluster)[2], 11);
}
