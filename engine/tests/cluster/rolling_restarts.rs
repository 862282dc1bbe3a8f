//! Rolling restarts and leadership transfers on three real processes, as operators do them. No call
//! may fail.

use sluice_testkit::harness::{ClusterHarness, RunningCallers, run, seed};

/// Answers before and after each step.
const ANSWERS: usize = 300;

/// Number of restarts of each node.
const ROUNDS: u64 = 2;

/// Number of leadership transfers.
const TRANSFERS: u64 = 12;

const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

#[test]
fn a_rolling_restart_fails_no_call() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
        let callers = RunningCallers::start(&harness).await;
        for _ in 0..ROUNDS {
            for id in harness.cluster.ids() {
                harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
                let status = harness.cluster.stop(id).await.unwrap().unwrap();
                assert_eq!(status.code(), Some(0), "node {id}\n{}", harness.log_output());
                harness.wait("answers of two nodes", callers.wait_for_answers(ANSWERS)).await;
                harness.restart(id).await;
                harness.wait_until_caught_up().await;
            }
        }
        let audit_log = callers.finish(&harness).await;
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
    });
}

#[test]
fn a_leadership_transfer_fails_no_call() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
        let callers = RunningCallers::start(&harness).await;
        for nth in 0..TRANSFERS {
            let leader = harness.leader().await;
            let to = 1 + (leader + harness.rng.below(2)) % 3;
            harness.transfer_leadership(to).await;
            harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
            if nth % 4 == 0 {
                harness.transfer_leadership(leader).await;
            }
        }
        let audit_log = callers.finish(&harness).await;
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
    });
}
