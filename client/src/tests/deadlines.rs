//! Tests calls during each kind of failure. The calls must end in time, and their results must
//! agree with the ledger.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cluster::{FakeCluster, NodeBehavior, NodeReachability, cart};
use crate::{Client, Count, Error, ReadFrom, ReservationId, StockChange, new_reservation_id};

/// The client's deadline for each call.
const DEADLINE: Duration = Duration::from_millis(800);

/// A failure of all nodes, either before a call or during it.
#[derive(Clone, Copy, Debug)]
enum ClusterFailure {
    Killed,
    /// Connection attempts receive no response.
    Unreachable,
    /// The nodes accept bytes but do not process them.
    Suspended,
    /// No node is the leader.
    Leaderless,
    /// The addresses belong to another cluster now.
    OtherCluster,
    LosesReplies,
    /// The welcomes still name a leader, but every node answers `NotLeader`.
    DeniesLeader,
    Busy,
    DelaysReplies,
}

const FAILURES: [ClusterFailure; 9] = [
    ClusterFailure::Killed,
    ClusterFailure::Unreachable,
    ClusterFailure::Suspended,
    ClusterFailure::Leaderless,
    ClusterFailure::OtherCluster,
    ClusterFailure::LosesReplies,
    ClusterFailure::DeniesLeader,
    ClusterFailure::Busy,
    ClusterFailure::DelaysReplies,
];

impl ClusterFailure {
    async fn apply(self, cluster: &FakeCluster) {
        for id in 1..=3 {
            let node = cluster.node(id);
            match self {
                Self::Killed => node.kill().await,
                Self::Unreachable => {
                    node.kill().await;
                    node.set_reachability(NodeReachability::Unresponsive);
                }
                Self::Suspended => node.stop(),
                Self::Leaderless => cluster.announce_leader(id, 0),
                Self::OtherCluster => {
                    node.welcome_settings().cluster = 2;
                    node.close_connections().await;
                }
                Self::LosesReplies => node.set_behavior(NodeBehavior::LosesReplies),
                Self::DeniesLeader => node.set_behavior(NodeBehavior::KnowsNoLeader),
                Self::Busy => node.set_behavior(NodeBehavior::Busy(10)),
                Self::DelaysReplies => node.set_behavior(NodeBehavior::DelaysReplies),
            }
        }
    }
}

async fn connect(cluster: &std::sync::Arc<FakeCluster>, read_from: ReadFrom) -> Client {
    let builder = Client::builder().deadline(DEADLINE).read_from(read_from);
    cluster.connect(builder).await
}

/// The id of a request, and whether its call has succeeded.
type CallResult = (ReservationId, Result<bool, Error>);

/// A hold, a restock and a batch of counts, at once.
async fn send_changes(client: Client) -> Vec<CallResult> {
    let cart = cart(1);
    let restock_id = new_reservation_id();
    let restock = StockChange::new(7, 1).with_new_id(restock_id);
    let counts = [Count::new(7, 2), Count::new(8, 3)];
    let (held, restocked, counted) = tokio::join!(
        client.hold_cart(&cart),
        client.restock_with(restock),
        client.set_counts(&counts)
    );
    let mut results = vec![
        (cart.first_id(), held.map(|it| it.is_reserved())),
        (restock_id, restocked.map(|it| it.is_done())),
    ];
    for (count, result) in counts.iter().zip(counted) {
        results.push((count.count_id(), result.map(|it| it.is_done())));
    }
    results
}

/// Asserts that the result agrees with the ledger.
fn check(cluster: &FakeCluster, (id, result): CallResult, context: &str) {
    let is_executed = cluster.ledger().has_executed(id);
    match result {
        Ok(has_succeeded) => assert!(has_succeeded && is_executed, "{context}"),
        Err(Error::Unanswered) => assert_eq!(id, cart(1).first_id(), "{context}"),
        Err(Error::Unresolved { id: named }) => assert_eq!(named, id, "{context}"),
        Err(error) => assert!(!is_executed, "{context}: {error}"),
    }
}

#[tokio::test(start_paused = true)]
async fn no_hold_and_no_change_of_stock_outlives_its_deadline() {
    for failure in FAILURES {
        for delay_ms in [0, 1, 100, 700] {
            let cluster = FakeCluster::new();
            let client = connect(&cluster, ReadFrom::Leader).await;
            let context = format!("{failure:?} after {delay_ms} ms");
            if delay_ms == 0 {
                failure.apply(&cluster).await;
            } else {
                // Replies are delayed, so that the calls are still in flight when the failure
                // occurs.
                cluster.node(1).set_behavior(NodeBehavior::DelaysReplies);
            }
            let started_at = Instant::now();
            let calls =
                tokio::spawn(async move { (send_changes(client).await, started_at.elapsed()) });
            sleep(Duration::from_millis(delay_ms)).await;
            if delay_ms > 0 {
                failure.apply(&cluster).await;
            }
            let (results, elapsed) = calls.await.unwrap();
            assert!(elapsed <= DEADLINE, "{context}: {elapsed:?}");
            results.into_iter().for_each(|result| check(&cluster, result, &context));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn other_calls_end_at_their_deadline() {
    for failure in FAILURES {
        for read_from in [ReadFrom::Leader, ReadFrom::Any] {
            let cluster = FakeCluster::new();
            let client = connect(&cluster, read_from).await;
            client.product(7).await.unwrap();
            failure.apply(&cluster).await;
            let started_at = Instant::now();
            let _ = client.product(7).await;
            assert!(started_at.elapsed() <= DEADLINE, "{failure:?}: {:?}", started_at.elapsed());
            let started_at = Instant::now();
            let _ = client.confirm(new_reservation_id()).await;
            assert!(started_at.elapsed() <= DEADLINE, "{failure:?}: {:?}", started_at.elapsed());
            let started_at = Instant::now();
            let _ = client.cancel_many(&[new_reservation_id(), new_reservation_id()], 1).await;
            assert!(started_at.elapsed() <= DEADLINE, "{failure:?}: {:?}", started_at.elapsed());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connecting_ends_at_its_deadline_and_reports_every_server() {
    for failure in [
        ClusterFailure::Killed,
        ClusterFailure::Unreachable,
        ClusterFailure::Suspended,
        ClusterFailure::Leaderless,
    ] {
        let cluster = FakeCluster::new();
        failure.apply(&cluster).await;
        let started_at = Instant::now();
        let error = cluster
            .try_connect(Client::builder().connect_deadline(3 * DEADLINE))
            .await
            .unwrap_err();
        assert!(started_at.elapsed() <= 3 * DEADLINE, "{failure:?}: {:?}", started_at.elapsed());
        let Error::NoServer { tried } = error else { panic!("{failure:?}: {error}") };
        assert_eq!(tried.len(), 3, "{failure:?}: {tried:?}");
    }
}
