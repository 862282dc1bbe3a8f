//! A randomised test: while many callers send requests, nodes are killed, suspended and cut off,
//! and the leader changes. At the end the test compares the results of the callers with the ledger.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster::{FakeCluster, NodeBehavior, NodeReachability, cart};
use crate::ids::scramble;
use crate::{Client, Count, Error, ReadFrom, ReservationId};

const SEEDS: u64 = 25;
const CALLERS: u64 = 20;

/// Each caller stops after this number of requests.
const REQUESTS_PER_CALLER: usize = 40;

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

/// The id of each request, and whether its call has succeeded.
type CallResults = Vec<(ReservationId, Result<bool, Error>)>;

/// Holds new carts, or sends counts in batches of two.
async fn run_caller(client: Client, caller: u64) -> CallResults {
    let mut results = Vec::new();
    while results.len() < REQUESTS_PER_CALLER {
        if caller.is_multiple_of(2) {
            let counts = [Count::new(7, 1), Count::new(8, 1)];
            for (count, result) in counts.iter().zip(client.set_counts(&counts).await) {
                results.push((count.count_id(), result.map(|it| it.is_done())));
            }
        } else {
            let cart = cart(caller + CALLERS * results.len() as u64);
            let result = client.hold_cart(&cart).await;
            results.push((cart.first_id(), result.map(|it| it.is_reserved())));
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
    let builder = Client::builder().connections(2).read_from(ReadFrom::Any);
    let client = cluster.connect(builder.deadline(Duration::from_millis(200))).await;
    let mut callers = JoinSet::new();
    for caller in 0..CALLERS {
        callers.spawn(run_caller(client.clone(), caller));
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

/// Compares each result with the ledger. Returns the numbers of successful and of failed calls. A
/// call with an unknown outcome counts as neither.
fn check_results(seed: u64, cluster: &FakeCluster, results: &CallResults) -> (usize, usize) {
    let ledger = cluster.ledger();
    let (mut done, mut failed) = (0, 0);
    for (id, result) in results {
        match result {
            Ok(has_succeeded) => {
                assert!(*has_succeeded, "seed {seed}: {id} was refused");
                assert!(ledger.has_executed(*id), "seed {seed}: {id} was not executed");
                done += 1;
            }
            Err(Error::Unanswered) => {}
            Err(Error::Unresolved { id: named }) => assert_eq!(named, id, "seed {seed}"),
            Err(error) => {
                assert!(!ledger.has_executed(*id), "seed {seed}: {error}");
                failed += 1;
            }
        }
    }
    (done, failed)
}

#[tokio::test(start_paused = true)]
async fn results_agree_with_the_ledger_despite_random_faults() {
    let (mut done, mut failed) = (0, 0);
    for seed in 1..=SEEDS {
        let (done_in_run, failed_in_run) = run_with_faults(seed).await;
        (done, failed) = (done + done_in_run, failed + failed_in_run);
    }
    assert!(
        done > failed && failed > 0,
        "{done} done, {failed} failed: the faults had no effect, or nothing succeeded"
    );
}
