//! Tests calls during each kind of failure. The calls must end in time, and their results must
//! agree with the ledger.

use std::time::Duration;

use sluice_protocol::ReservationState;
use tokio::time::{Instant, sleep};

use super::cluster::{FakeCluster, NodeBehavior, NodeReachability};
use crate::{Client, Error, ReadFrom, Reserve, ReserveOutcome, new_reservation_id};

/// The client's deadline for each call.
const DEADLINE: Duration = Duration::from_millis(800);
/// The additional time in which a reserve call may look up its outcome.
const RESOLVE_BUDGET: Duration = Duration::from_millis(1_200);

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
    let builder =
        Client::builder().deadline(DEADLINE).resolve_budget(RESOLVE_BUDGET).read_from(read_from);
    cluster.connect(builder).await
}

/// Asserts that the result agrees with the ledger.
fn check(
    cluster: &FakeCluster,
    request: &Reserve,
    result: &Result<ReserveOutcome, Error>,
    context: &str,
) {
    let state = cluster.ledger().state(request.reservation_id());
    match result {
        Ok(outcome) => {
            assert!(
                outcome.is_reserved() && state == ReservationState::Held,
                "{context}: {outcome:?}, {state:?}"
            );
        }
        Err(Error::Aborted { .. }) => assert_eq!(state, ReservationState::Tombstone, "{context}"),
        Err(Error::Unresolved { id }) => assert_eq!(*id, request.reservation_id(), "{context}"),
        Err(error) => assert_eq!(state, ReservationState::None, "{context}: {error}"),
    }
}

#[tokio::test(start_paused = true)]
async fn no_call_outlives_its_deadline_and_its_resolve_budget() {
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
            let request = Reserve::new(7, 1, 1);
            let call = tokio::spawn({
                let client = client.clone();
                async move { (client.reserve_with(request).await, started_at.elapsed()) }
            });
            let requests = [Reserve::new(7, 2, 1), Reserve::new(7, 3, 1)];
            let batch_call = tokio::spawn({
                let client = client.clone();
                async move { (client.reserve_many(&requests).await, started_at.elapsed()) }
            });
            sleep(Duration::from_millis(delay_ms)).await;
            if delay_ms > 0 {
                failure.apply(&cluster).await;
            }
            let (result, elapsed) = call.await.unwrap();
            assert!(elapsed <= DEADLINE + RESOLVE_BUDGET, "{context}: {elapsed:?}");
            check(&cluster, &request, &result, &context);
            let (results, elapsed) = batch_call.await.unwrap();
            assert!(elapsed <= DEADLINE + RESOLVE_BUDGET, "{context}: {elapsed:?}");
            requests
                .iter()
                .zip(&results)
                .for_each(|(request, result)| check(&cluster, request, result, &context));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn calls_other_than_reserve_end_at_their_deadline() {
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
