//! A randomised test: while many callers send requests, nodes are killed, suspended and cut off,
//! and the leader changes. At the end the test compares the results of the callers with the ledger.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::ReservationState;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster::{FakeCluster, NodeBehavior, NodeReachability};
use crate::ids::scramble;
use crate::{Client, Error, ReadFrom, Reserve, ReserveOutcome};

const SEEDS: u64 = 25;
const CALLERS: u64 = 20;

/// Each caller stops after this number of reservations.
const RESERVATIONS_PER_CALLER: usize = 40;

/// A deterministic random number generator.
struct FaultRng(u64);

impl FaultRng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 += 1;
        scramble(scramble(self.0)) % bound
    }
}

/// Causes a random fault.
async fn cause_fault(cluster: &FakeCluster, rng: &mut FaultRng) {
    let node = cluster.node(1 + rng.below(3));
    match rng.below(10) {
        0 => node.kill().await,
        // Suspends the node, as SIGSTOP does.
        1 => node.stop(),
        2 => node.set_behavior(NodeBehavior::LosesReplies),
        3 => node.set_behavior(NodeBehavior::KnowsNoLeader),
        4 => node.set_behavior(NodeBehavior::DelaysReplies),
        5 => node.close_connections().await,
        6 => {
            node.set_reachability(NodeReachability::Unresponsive);
            node.close_connections().await;
        }
        7 => cluster.announce_leader(1 + rng.below(3), rng.below(4)),
        8 => cluster.set_leader(0),
        _ => cluster.set_leader(1 + rng.below(3)),
    }
}

/// Ends all faults, and makes node 1 the leader.
fn end_faults(cluster: &FakeCluster) {
    for id in 1..=3 {
        let node = cluster.node(id);
        node.set_reachability(NodeReachability::Open);
        // This is not a fault. The client reads from any node, so followers must answer reads.
        node.set_behavior(NodeBehavior::FollowerReads);
        node.resume();
    }
    cluster.set_leader(1);
}

type CallResults = Vec<(Reserve, Result<ReserveOutcome, Error>)>;

/// Sends reserve calls for one user, alone or in batches of two.
async fn run_caller(client: Client, user: u64) -> CallResults {
    let mut results = Vec::new();
    while results.len() < RESERVATIONS_PER_CALLER {
        let requests = [Reserve::new(7, user, 1), Reserve::new(7, user, 1)];
        if user.is_multiple_of(2) {
            results.extend(requests.into_iter().zip(client.reserve_many(&requests).await));
        } else {
            results.push((requests[0], client.reserve_with(requests[0]).await));
        }
        let _ = client.product(7).await;
        sleep(Duration::from_millis(50)).await;
    }
    results
}

/// Runs one test with random faults. Returns the same numbers as [`check_results`].
async fn run_with_faults(seed: u64) -> (usize, usize) {
    let cluster = FakeCluster::new();
    let mut rng = FaultRng(scramble(seed));
    let builder = Client::builder()
        .connections(2)
        .read_from(ReadFrom::Any)
        .resolve_budget(Duration::from_millis(300));
    let client = cluster.connect(builder.deadline(Duration::from_millis(200))).await;
    let mut callers = JoinSet::new();
    for user in 0..CALLERS {
        callers.spawn(run_caller(client.clone(), user));
    }
    let faults = tokio::spawn({
        let cluster = Arc::clone(&cluster);
        async move {
            loop {
                sleep(Duration::from_millis(10 + rng.below(200))).await;
                if rng.below(5) == 0 {
                    end_faults(&cluster);
                } else {
                    cause_fault(&cluster, &mut rng).await;
                }
            }
        }
    });
    let results: Vec<_> = callers.join_all().await.into_iter().flatten().collect();
    faults.abort();
    end_faults(&cluster);
    // Suspended nodes process their old requests now, long after the callers have stopped waiting.
    sleep(Duration::from_secs(10)).await;
    check_results(seed, &cluster, &results)
}

/// Compares each result with the ledger. Returns the numbers of successful and of failed calls.
///
/// - [`Error::Unresolved`]: the client does not know the outcome. The call counts as failed only if
///   the ledger has a hold for its id.
/// - [`Error::Aborted`]: the reply was lost, and the id is a tombstone. The call is not counted.
/// - Any other error: the request was not executed. The call counts as failed.
fn check_results(seed: u64, cluster: &FakeCluster, results: &CallResults) -> (usize, usize) {
    let ledger = cluster.ledger();
    let (mut reserved, mut unresolved_holds, mut not_executed) = (0, 0, 0);
    for (request, result) in results {
        let state = ledger.state(request.reservation_id());
        match result {
            Ok(ReserveOutcome::Reserved { id, .. }) => {
                assert_eq!(
                    (*id, state),
                    (request.reservation_id(), ReservationState::Held),
                    "seed {seed}"
                );
                reserved += 1;
            }
            Ok(outcome) => panic!("seed {seed}: unexpected refusal {outcome:?}"),
            Err(Error::Unresolved { .. }) => {
                unresolved_holds += usize::from(state == ReservationState::Held);
            }
            Err(Error::Aborted { .. }) => {
                assert_eq!(state, ReservationState::Tombstone, "seed {seed}");
            }
            Err(error) => {
                assert_eq!(state, ReservationState::None, "seed {seed}: {error}");
                not_executed += 1;
            }
        }
    }
    assert_eq!(
        ledger.held(),
        reserved + unresolved_holds,
        "seed {seed}: units are held that no client knows about"
    );
    (reserved, unresolved_holds + not_executed)
}

#[tokio::test(start_paused = true)]
async fn results_agree_with_the_ledger_despite_random_faults() {
    let (mut reserved, mut failed) = (0, 0);
    for seed in 1..=SEEDS {
        let (reserved_in_run, failed_in_run) = run_with_faults(seed).await;
        (reserved, failed) = (reserved + reserved_in_run, failed + failed_in_run);
    }
    assert!(
        reserved > failed && failed > 0,
        "{reserved} reserved, {failed} failed: the faults had no effect, or nothing succeeded"
    );
}
