//! Stock statements of three real servers during a sale in which leaders are killed. All nodes must
//! return the same statement for the same event.
//!
//! Each run uses a new seed. SLUICE_TEST_SEED repeats the random choices of a run, but not its
//! timing.

use serde_json::Value;
use sluice_audit::InitialTerms;
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::{ClusterHarness, run, seed};

/// Number of comparisons. A leader is killed between two of them.
const ROUNDS: u64 = 4;

/// Maximum number of answers before a comparison.
const ANSWERS_MAX: u64 = 4_000;

/// The smallest allowed interval between snapshots, so that statements start from snapshots.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 60, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// The address of a node's ops port, from the line that the node prints when it starts to serve.
pub fn ops_address(harness: &ClusterHarness, id: u64) -> String {
    let output = harness.node_log(id);
    let (_, rest) = output.rsplit_once("ops=http://").expect("the node is serving");
    rest.chars().take_while(|c| c.is_ascii_digit() || ".:".contains(*c)).collect()
}

/// Output of `sluice digest` for all nodes. The leader is first.
async fn run_digest(harness: &ClusterHarness) -> Value {
    let leader = harness.leader().await;
    let mut ids: Vec<u64> = harness.cluster.ids().collect();
    ids.sort_by_key(|id| *id != leader);
    let ports = ids.into_iter().flat_map(|id| ["--ops".to_owned(), ops_address(harness, id)]);
    let mut command = sluice_command();
    command.args(["digest", "--json", "--wait", "30s"]).args(ports).env_remove("SLUICE_OPS");
    let output = tokio::task::spawn_blocking(move || command.output().unwrap());
    serde_json::from_slice(&harness.wait("the digest", output).await.unwrap().stdout).unwrap()
}

#[test]
fn all_nodes_return_the_same_statement_while_leaders_are_killed() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
        let load = harness.start_sale(&PRODUCTS).await;
        let mut last = 0;
        for round in 0..ROUNDS {
            let answers =
                load.callers.wait_for_answers(1 + harness.rng.below(ANSWERS_MAX) as usize);
            harness.wait("answers", answers).await;
            if round > 0 {
                let leader = harness.leader().await;
                harness.kill(leader);
                harness.restart(leader).await;
            }
            harness.wait_until_caught_up().await;
            let digest = run_digest(&harness).await;
            assert_eq!(digest["ok"], true, "{digest}");
            assert_eq!(digest["matching_nodes"].as_array().unwrap().len(), 3, "{digest}");
            let sequence = digest["sequence"].as_u64().unwrap();
            assert!(sequence > last, "no events since the last comparison");
            let units = |name: &str| digest["totals"][name].as_u64().unwrap();
            assert_eq!(units("stock"), units("free") + units("held") + units("sold"), "{digest}");
            last = sequence;
        }
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        harness.audit(&audit_log).await;
    });
}
