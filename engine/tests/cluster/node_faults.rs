//! Three real processes that are cut off from each other, paused, or unable to write. Their answers
//! during the fault must still be true afterwards, and the nodes must agree.
//!
//! The simulator tests the core under these faults in depth. These tests apply them to threads,
//! sockets and files. After each scenario, the test audits every answer on every node and passes
//! all answers and logs to the simulator's checkers.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use sluice_testkit::harness::cluster::pay_twice;
use sluice_testkit::harness::{RunningCallers, TIMEOUT, run, seed};

use crate::evidence::start_checked;
use crate::network::proxies::PeerProxies;
use crate::network::{ANSWERS, NetworkFaultScenario, PRODUCTS, PeerNetwork};

/// No snapshots except at a clean stop, because the checkers need the whole log. `random_kills`
/// covers snapshots during a sale.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1GiB"];

/// Added latency between nodes that are far apart.
const PEER_LATENCY: Duration = Duration::from_millis(15);

/// Maximum size of a file in KiB, to simulate a full disk. The first segment of a log fits, a
/// second one does not.
const FILE_SIZE_MAX_KIB: u64 = 6 * 1024;

/// Exit code of a process that cannot write its log.
const EXIT_LOG_ERROR: i32 = 70;

async fn start() -> NetworkFaultScenario<PeerProxies> {
    NetworkFaultScenario::start(PeerProxies::start(3)).await
}

#[test]
fn an_isolated_leader_gives_no_stale_answer() {
    run(async { start().await.isolate_leader().await });
}

#[test]
fn a_paused_leader_gives_no_stale_answer_when_it_resumes() {
    run(async { start().await.pause_leader().await });
}

#[test]
fn a_paused_leader_that_resumes_isolated_gives_no_stale_answer() {
    run(async { start().await.pause_and_isolate_leader().await });
}

#[test]
fn a_leader_that_can_only_send_or_only_receive_is_replaced() {
    run(async { start().await.block_one_direction_of_leaders().await });
}

#[test]
fn random_network_failures_cause_no_wrong_answer() {
    run(async {
        let scenario = start().await;
        scenario.change_links_at_random().await;
        scenario.network.heal(true);
        scenario.network.delay(PEER_LATENCY);
        scenario.wait_for_answers("answers with high latency").await;
        scenario.finish().await;
    });
}

#[test]
fn a_paused_follower_fails_no_call() {
    run(async {
        let mut harness = start_checked(seed(), &FLAGS).await;
        pay_twice(&harness.client().await).await;
        let callers = RunningCallers::start(&harness).await;
        harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        for _ in 0..2 {
            let follower = 1 + harness.leader().await % 3;
            let paused = harness.cluster.node(follower).process().unwrap();
            paused.pause().unwrap();
            harness.wait("answers of two nodes", callers.wait_for_answers(4 * ANSWERS)).await;
            paused.resume().unwrap();
            harness.wait_until_caught_up().await;
        }
        let audit_log = callers.finish(&harness).await;
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
    });
}

/// Runs only in builds with fail points.
#[cfg(feature = "failpoints")]
#[test]
fn a_node_with_a_log_error_stops_and_can_restart() {
    run(async {
        let mut harness = start_checked(seed(), &FLAGS).await;
        for point in ["log.write", "log.sync"] {
            let load = harness.start_sale(&PRODUCTS).await;
            harness.wait("answers", load.callers.wait_for_answers(ANSWERS)).await;
            let node = harness.leader().await;
            harness.stop(node).await;
            let plan = format!("{point}=error@{}", 1 + harness.rng.below(200));
            let variables = vec![(sluice_storage::failpoint::PLAN_VARIABLE.to_owned(), plan)];
            harness.cluster.node_mut(node).launch_mut().variables = variables;
            harness.start_without_waiting(node);
            let process = harness.cluster.node_mut(node).take_process().unwrap();
            let status = harness
                .wait("the server to hit the fail point", process.wait_for_exit(TIMEOUT))
                .await
                .unwrap();
            assert_eq!(status.code(), Some(EXIT_LOG_ERROR), "{}", harness.log_output());
            harness.collect_log(node);
            harness.cluster.node_mut(node).launch_mut().variables.clear();
            harness.restart(node).await;
            let audit_log = harness.wait("all calls to be answered", load.finish()).await;
            harness.audit_on_every_node(&[audit_log]).await;
        }
        harness.stop_and_compare().await;
    });
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "takes many seconds"]
    fn a_node_with_a_full_disk_stops_and_can_restart_when_space_is_free() {
        run(async {
            let mut harness = start_checked(seed(), &FLAGS).await;
            let load = harness.start_sale(&PRODUCTS).await;
            let node = 1 + harness.leader().await % 3;
            let binary = harness.launch.binary.clone();
            let limited = harness.dir.path().join("limited");
            // A write beyond the limit fails as on a full disk.
            let script = "#!/bin/bash\ntrap '' XFSZ\nulimit -f";
            fs::write(
                &limited,
                format!("{script} {FILE_SIZE_MAX_KIB}\nexec {} \"$@\"\n", binary.display()),
            )
            .unwrap();
            fs::set_permissions(&limited, fs::Permissions::from_mode(0o755)).unwrap();
            harness.stop(node).await;
            harness.cluster.node_mut(node).launch_mut().binary = limited;
            harness.restart(node).await;
            // The node becomes the leader, so that its failure also causes an election.
            harness.transfer_leadership(node).await;
            let mut process = harness.cluster.node_mut(node).take_process().unwrap();
            harness.fill_log_until(|| process.try_wait().unwrap().is_some()).await;
            assert_eq!(
                process.wait_for_exit(TIMEOUT).await.unwrap().code(),
                Some(EXIT_LOG_ERROR),
                "{}",
                harness.log_output()
            );
            harness.collect_log(node);
            harness
                .wait("answers of the other nodes", load.callers.wait_for_answers(ANSWERS))
                .await;
            harness.cluster.node_mut(node).launch_mut().binary = binary;
            harness.restart(node).await;
            let audit_log = harness.wait("all calls to be answered", load.finish()).await;
            harness.audit_on_every_node(&[audit_log]).await;
            harness.stop_and_compare().await;
        });
    }
}
