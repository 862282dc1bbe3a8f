//! Tests of the search for the leader: which nodes are asked, in which order, and how often.

use std::time::Duration;

use sluice_protocol::NodeId;
use tokio::time::{Instant, sleep};

use super::cluster::{
    ADDRESSES, FakeCluster, NodeBehavior, NodeReachability, held_by_earlier_attempt, hold,
};
use crate::{Client, Error, ServerFailure};

/// The longest time that the client may need to find an available leader.
const SEARCH_TIME_MAX: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn the_client_connects_at_once_to_the_leader_that_a_welcome_names() {
    let cluster = FakeCluster::new();
    cluster.set_leader(3);
    let started_at = Instant::now();
    let client = cluster.connect(Client::builder()).await;
    assert_eq!(started_at.elapsed(), Duration::ZERO);
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(cluster.connection_attempts(), [1, 0, 1]);
    assert_eq!(cluster.node(3).attempts(), [0], "no other node received a request");
    assert_eq!(client.leader().unwrap().to_string(), ADDRESSES[2]);
}

#[tokio::test(start_paused = true)]
async fn nodes_that_know_no_leader_are_skipped() {
    let cluster = FakeCluster::new();
    cluster.announce_leader(1, 0);
    cluster.announce_leader(2, 0);
    cluster.announce_leader(3, 3);
    let started_at = Instant::now();
    let client = cluster.connect(Client::builder()).await;
    assert!(started_at.elapsed() <= SEARCH_TIME_MAX, "{:?}", started_at.elapsed());
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert_eq!(cluster.connection_attempts(), [1, 1, 1]);
}

#[tokio::test(start_paused = true)]
async fn the_search_continues_soon_if_a_welcome_names_an_unreachable_leader() {
    for reachability in [NodeReachability::Refuses, NodeReachability::Unresponsive] {
        let cluster = FakeCluster::new();
        cluster.announce_leader(1, 2);
        cluster.announce_leader(3, 3);
        cluster.node(2).set_reachability(reachability);
        let started_at = Instant::now();
        let _client = cluster.connect(Client::builder()).await;
        assert!(
            started_at.elapsed() <= SEARCH_TIME_MAX,
            "{reachability:?}: {:?}",
            started_at.elapsed()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn two_nodes_that_name_each_other_cause_no_endless_loop() {
    let cluster = FakeCluster::new();
    cluster.announce_leader(1, 2);
    cluster.announce_leader(2, 1);
    cluster.announce_leader(3, 0);
    let started_at = Instant::now();
    let connecting = tokio::spawn({
        let cluster = cluster.clone();
        async move { cluster.connect(Client::builder()).await }
    });
    sleep(Duration::from_secs(1)).await;
    let attempts = cluster.connection_attempts_between(started_at, Instant::now());
    assert!((20..=100).contains(&attempts), "{attempts} connection attempts in one second");
    let elected_at = Instant::now();
    cluster.announce_leader(3, 3);
    connecting.await.unwrap();
    assert!(elected_at.elapsed() <= SEARCH_TIME_MAX, "{:?}", elected_at.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_does_not_delay_the_search() {
    for leader in [2, 3] {
        for reachability in [NodeReachability::Unresponsive, NodeReachability::Open] {
            let cluster = FakeCluster::new();
            cluster.set_leader(leader);
            cluster.node(1).set_reachability(reachability);
            cluster.node(1).stop();
            let started_at = Instant::now();
            let _client = cluster.connect(Client::builder()).await;
            assert!(
                started_at.elapsed() <= SEARCH_TIME_MAX,
                "{reachability:?}: {:?}",
                started_at.elapsed()
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_client_waits_for_a_slow_server_if_it_is_the_only_one() {
    let cluster = FakeCluster::new();
    cluster.node(1).stop();
    let builder = Client::builder();
    let connecting = tokio::spawn(builder.connect_over(cluster.clone(), "sluice://a"));
    sleep(Duration::from_millis(900)).await;
    assert_eq!(cluster.connection_attempts(), [1, 0, 0]);
    cluster.node(1).resume();
    connecting.await.unwrap().unwrap();
    assert_eq!(cluster.connection_attempts(), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn the_rate_of_attempts_is_limited_while_there_is_no_leader() {
    for connections in [1, 16] {
        let cluster = FakeCluster::new();
        let client = cluster.connect(Client::builder().connections(connections)).await;
        for _ in 0..connections {
            client.ping().await.unwrap();
        }
        sleep(Duration::from_secs(1)).await;
        cluster.node(1).kill().await;
        cluster.set_leader(0);
        let calls: Vec<_> = (0..100)
            .map(|user| {
                let client = client.clone();
                tokio::spawn(async move { hold(&client, user).await })
            })
            .collect();
        sleep(Duration::from_millis(100)).await;
        let from = Instant::now();
        sleep(Duration::from_millis(600)).await;
        let attempts = cluster.connection_attempts_between(from, Instant::now());
        assert!(
            (12..=60).contains(&attempts),
            "{connections} connections, {attempts} attempts in 600 ms"
        );
        cluster.set_leader(2);
        sleep(SEARCH_TIME_MAX).await;
        assert_eq!(cluster.ledger().held(), 100, "all calls have reached the new leader");
        for call in calls {
            assert!(
                !held_by_earlier_attempt(call.await.unwrap()),
                "none of them was sent to another node before"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn pauses_grow_to_at_most_100_ms_while_no_server_answers() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    for id in 1..=3 {
        cluster.node(id).kill().await;
    }
    let call =
        tokio::spawn(async move { hold(&client.with_deadline(Duration::from_secs(5)), 1).await });
    sleep(Duration::from_secs(1)).await;
    let from = Instant::now();
    sleep(Duration::from_secs(1)).await;
    let attempts = cluster.connection_attempts_between(from, Instant::now());
    // Each round asks 3 nodes. With pauses of 64 to 96 ms, there are 10 to 16 rounds a second.
    assert!((3 * 10..=3 * 16).contains(&attempts), "{attempts} connection attempts in one second");
    for id in 1..=3 {
        cluster.node(id).set_reachability(NodeReachability::Open);
    }
    let opened = Instant::now();
    assert!(!held_by_earlier_attempt(call.await.unwrap()));
    assert!(opened.elapsed() <= SEARCH_TIME_MAX, "{:?}", opened.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_rate_of_attempts_is_limited_while_the_leader_is_not_ready() {
    for behavior in [NodeBehavior::KnowsNoLeader, NodeBehavior::OnlyReads] {
        for connections in [1, 2, 16] {
            let cluster = FakeCluster::new();
            cluster.node(1).set_behavior(behavior);
            let builder =
                Client::builder().connections(connections).deadline(Duration::from_secs(5));
            let client = cluster.connect(builder).await;
            let calls: Vec<_> = (0..50)
                .map(|user| {
                    let client = client.clone();
                    tokio::spawn(async move { hold(&client, user).await })
                })
                .collect();
            let from = Instant::now();
            // Reads run at the same time. With `OnlyReads`, the node answers them, and an answer
            // resets the client's count of useless connections. This count determines the pause
            // between connection attempts. Although the reads reset it, the rate of attempts must
            // stay limited.
            let readers: Vec<_> = (0..20)
                .map(|_| {
                    let client = client.with_deadline(Duration::from_millis(10));
                    tokio::spawn(async move {
                        loop {
                            let _ = client.product(7).await;
                            sleep(Duration::from_millis(1)).await;
                        }
                    })
                })
                .collect();
            sleep(Duration::from_millis(500)).await;
            readers.iter().for_each(|reader| reader.abort());
            let context = format!("{behavior:?}, {connections} connections");
            let attempts = cluster.connection_attempts_between(from, Instant::now());
            assert!(
                (5..=60).contains(&attempts),
                "{context}: {attempts} attempts in half a second"
            );
            cluster.node(1).set_behavior(NodeBehavior::Normal);
            sleep(2 * SEARCH_TIME_MAX).await;
            assert_eq!(cluster.ledger().held(), 50, "{context}");
            for call in calls {
                held_by_earlier_attempt(call.await.unwrap());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_client_pauses_after_each_refused_write_even_if_a_read_was_answered() {
    let cluster = FakeCluster::new();
    cluster.node(1).set_behavior(NodeBehavior::OnlyReads);
    let client = cluster.connect(Client::builder().connections(1)).await;
    let impatient = client.with_deadline(Duration::from_millis(1));
    let from = Instant::now();
    while from.elapsed() < Duration::from_secs(1) {
        client.product(7).await.unwrap();
        assert!(hold(&impatient, 1).await.is_err());
    }
    // Each pause lasts 20 ms or more.
    let attempts = cluster.connection_attempts()[0];
    assert!((10..=52).contains(&attempts), "{attempts} connections to node 1 in one second");
}

#[tokio::test(start_paused = true)]
async fn there_are_no_connection_attempts_without_calls() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder().connections(4)).await;
    let attempts_before = cluster.connection_attempts();
    cluster.node(1).kill().await;
    cluster.set_leader(0);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(cluster.connection_attempts(), attempts_before);
    assert!(hold(&client, 1).await.is_err());
    sleep(Duration::from_secs(1)).await;
    let attempts_before = cluster.connection_attempts();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(cluster.connection_attempts(), attempts_before, "no call is waiting");
}

#[tokio::test(start_paused = true)]
async fn a_server_of_another_cluster_is_skipped() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.node(1).kill().await;
    cluster.node(2).welcome_settings().cluster = 2;
    cluster.announce_leader(2, 2);
    cluster.announce_leader(3, 3);
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert!(cluster.node(2).kinds().is_empty());
    assert_eq!(cluster.node(3).attempts(), [0]);
}

#[tokio::test(start_paused = true)]
async fn a_call_fails_at_once_if_all_servers_belong_to_another_cluster() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    for id in 1..=3 {
        cluster.node(id).welcome_settings().cluster = 2;
    }
    cluster.node(1).close_connections().await;
    let started_at = Instant::now();
    let error = hold(&client, 1).await.unwrap_err();
    assert!(started_at.elapsed() <= SEARCH_TIME_MAX, "{:?}", started_at.elapsed());
    assert!(!error.is_retryable(), "{error}");
    let Error::NoServer { tried } = error else { panic!("{error}") };
    let wrong_cluster = ServerFailure::WrongCluster { expected: 1.into(), got: 2.into() };
    assert!(tried.iter().all(|tried| tried.failure == wrong_cluster), "{tried:?}");
    let mut addresses: Vec<_> = tried.into_iter().map(|tried| tried.address).collect();
    addresses.sort();
    assert_eq!(addresses, ADDRESSES);
    assert_eq!([1, 2, 3].map(|id| cluster.node(id).kinds().len()), [0; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_single_server_of_another_cluster_is_reported_as_wrong_cluster() {
    let cluster = FakeCluster::new();
    let client = Client::builder().connect_over(cluster.clone(), "sluice://a").await.unwrap();
    cluster.node(1).welcome_settings().cluster = 2;
    cluster.node(1).close_connections().await;
    let expected =
        Error::WrongCluster { address: ADDRESSES[0].to_owned(), expected: 1.into(), got: 2.into() };
    assert_eq!(client.product(7).await, Err(expected));
}

#[tokio::test(start_paused = true)]
async fn the_client_follows_a_former_leader_to_its_successor() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    cluster.set_leader(3);
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    cluster.set_leader(1);
    assert!(!held_by_earlier_attempt(hold(&client, 2).await));
    sleep(Duration::from_secs(1)).await;
    let attempts_before = cluster.connection_attempts();
    let started_at = Instant::now();
    cluster.set_leader(3);
    assert!(!held_by_earlier_attempt(hold(&client, 3).await));
    assert!(
        started_at.elapsed() <= Duration::from_millis(10),
        "the call pauses once before its second attempt: {:?}",
        started_at.elapsed()
    );
    let [a, b, c] = cluster.connection_attempts();
    assert_eq!(
        [a - attempts_before[0], b - attempts_before[1], c - attempts_before[2]],
        [0, 0, 1],
        "the client knows the address of node 3"
    );
    assert_eq!(cluster.node(1).attempts(), [0, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn the_failure_of_each_server_is_reported() {
    let cluster = FakeCluster::new();
    let client = cluster.connect(Client::builder()).await;
    assert!(client.server_failures().is_empty());
    cluster.node(1).kill().await;
    cluster.set_leader(0);
    let error = hold(&client, 1).await.unwrap_err();
    assert!(error.is_retryable(), "{error}");
    assert_eq!(client.leader(), None);
    let Error::NoServer { mut tried } = error else { panic!("{error}") };
    assert_eq!(tried.len(), 3);
    tried.sort_by(|a, b| a.address.cmp(&b.address));
    assert!(
        matches!(&tried[0].failure, ServerFailure::Io(cause) if cause.contains("refused")),
        "{tried:?}"
    );
    assert_eq!(tried[1].failure, ServerFailure::NotLeader { node: NodeId(2), leader: None });
    assert_eq!(tried[2].failure, ServerFailure::NotLeader { node: NodeId(3), leader: None });
    cluster.set_leader(2);
    assert!(!held_by_earlier_attempt(hold(&client, 1).await));
    assert!(client.server_failures().is_empty());
}
