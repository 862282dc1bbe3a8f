//! Nodes that must not take part in a cluster of real processes: a node that lost its disk or part
//! of its data, a second process with the same id, a node of another cluster, and clients that
//! speak no known protocol. Each is rejected with a reason, and the cluster is not affected.

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use sluice_launcher::cluster::LocalCluster;
use sluice_testkit::harness::cluster::EXIT_REFUSED;
use sluice_testkit::harness::{ClusterHarness, RunningCallers, TIMEOUT, run, seed};

use crate::data_dir_copy::DataDirCopy;

/// Answers before and after each step.
const ANSWERS: usize = 200;

/// Connections that are opened to each port at the same time.
const FLOOD: usize = 120;

/// Maximum time until the server closes a connection on which it received an invalid message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Reasons for rejecting a process whose data directory is older than that of an earlier process.
const TOO_OLD_REASONS: [&str; 3] = [
    "a later process of this node has been seen",
    "has lost what it had acknowledged",
    "has lost log entries",
];

/// Starts a cluster with callers, and selects a follower for the test.
async fn start_with_callers() -> (ClusterHarness, RunningCallers, u64) {
    let harness = ClusterHarness::start(seed(), &[]).await;
    let callers = RunningCallers::start(&harness).await;
    harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
    let follower = 1 + harness.leader().await % 3;
    (harness, callers, follower)
}

/// Checks that the cluster is not affected: it gives more answers, no call failed, and every answer
/// is true on every node.
async fn check_cluster(mut harness: ClusterHarness, callers: RunningCallers) {
    harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
    let audit_log = callers.finish(&harness).await;
    harness.audit_on_every_node(&[audit_log]).await;
    harness.stop_and_compare().await;
}

#[test]
fn a_node_with_a_wiped_disk_is_refused() {
    run(async {
        let (mut harness, callers, node) = start_with_callers().await;
        harness.kill(node);
        fs::remove_dir_all(&harness.cluster.node(node).launch().data).unwrap();
        let log_offset = harness.node_log(node).len();
        harness.start_without_waiting(node);
        let output = harness.wait_until_refused(node, log_offset).await;
        assert!(
            output.contains("its disk was wiped: it must not come back under its old id"),
            "{output}"
        );
        check_cluster(harness, callers).await;
    });
}

#[test]
fn a_second_process_on_a_copy_of_the_data_is_refused() {
    run(async {
        let (mut harness, callers, node) = start_with_callers().await;
        harness.cluster.stop(node).await.unwrap();
        let copy = DataDirCopy::of(&harness, node, "copy");
        harness.restart(node).await;
        harness.wait_until_caught_up().await;
        // Both processes have the same boot count. Several checks can reject the copy, so the test
        // accepts each reason in `TOO_OLD_REASONS`.
        let (code, output) = copy.start_refused().await;
        assert_eq!(code, Some(EXIT_REFUSED), "{output}");
        assert!(TOO_OLD_REASONS.iter().any(|text| output.contains(text)), "{output}");
        check_cluster(harness, callers).await;
    });
}

#[test]
fn an_older_process_is_refused_after_a_newer_one_on_a_copy_of_the_data() {
    run(async {
        let (mut harness, callers, node) = start_with_callers().await;
        harness.cluster.stop(node).await.unwrap();
        let copy = DataDirCopy::of(&harness, node, "copy");
        for _ in 0..2 {
            copy.start_and_wait().await.terminate(TIMEOUT).unwrap();
        }
        let newer = copy.start_and_wait().await;
        let log_offset = harness.node_log(node).len();
        harness.start_without_waiting(node);
        let output = harness.wait_until_refused(node, log_offset).await;
        assert!(output.contains("a later process of this node has been seen"), "{output}");
        harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        newer.terminate(TIMEOUT).unwrap();
        check_cluster(harness, callers).await;
    });
}

#[test]
fn a_restored_old_data_directory_is_refused_at_each_start() {
    run(async {
        let (mut harness, callers, node) = start_with_callers().await;
        harness.cluster.stop(node).await.unwrap();
        let copy = DataDirCopy::of(&harness, node, "copy");
        for _ in 0..2 {
            harness.restart(node).await;
            harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
            harness.wait_until_caught_up().await;
            harness.kill(node);
        }
        copy.restore(&harness, node);
        // Each start increments the boot count of the restored directory. At the first start, it is
        // lower than the count that the peers know. At the second it is equal, and at the third it
        // is higher.
        for _ in 0..3 {
            let log_offset = harness.node_log(node).len();
            harness.start_without_waiting(node);
            let output = harness.wait_until_refused(node, log_offset).await;
            assert!(TOO_OLD_REASONS.iter().any(|text| output.contains(text)), "{output}");
        }
        check_cluster(harness, callers).await;
    });
}

#[test]
fn a_node_of_another_cluster_is_rejected_and_both_sides_log_it() {
    run(async {
        let (mut harness, callers, node) = start_with_callers().await;
        harness.cluster.stop(node).await.unwrap();
        // The operator confused two machines: a node of another cluster answers at the address of
        // this node.
        let mut others = harness.launch.clone();
        others.dir = harness.dir.path().join("others");
        others.nodes = 1;
        fs::create_dir(&others.dir).unwrap();
        let mut other = LocalCluster::start(&others).await.unwrap();
        other.stop(1).await.unwrap();
        let address = harness.cluster.node(node).peer_address().to_string();
        let flags = &mut other.node_mut(1).launch_mut().flags;
        let at = flags.iter().position(|flag| flag == "--peer-listen").unwrap();
        flags[at + 1] = address;
        other.restart(1).await.unwrap();
        let leader = harness.leader().await;
        let log_contains = |log: &str, text: &str| log.contains(text).then_some(());
        let text = "check the addresses in both configurations";
        harness
            .wait_until("the leader to log the mismatch", || {
                log_contains(&harness.node_log(leader), text)
            })
            .await;
        let log = &other.node(1).launch().log;
        harness
            .wait_until("the other node to log the mismatch", || {
                log_contains(&fs::read_to_string(log).unwrap(), text)
            })
            .await;
        harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        let status = other.stop(1).await.unwrap().unwrap();
        assert_eq!(status.code(), Some(0), "a message from another cluster does not stop a node");
        harness.restart(node).await;
        check_cluster(harness, callers).await;
    });
}

/// Bytes that are no valid message.
fn invalid_message(nth: usize) -> Vec<u8> {
    match nth % 6 {
        0 => Vec::new(),
        1 => b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_vec(),
        2 => vec![0xff; 5000],
        // The beginning of a greeting with the maximum length, and nothing more.
        3 => b"SLP\x01\x01\0\0\0\0\0\x04\0".to_vec(),
        // A greeting that is longer than allowed.
        4 => b"SLP\x01\x04\0\0\0\xff\xff\xff\xff\0\0\0\0".to_vec(),
        _ => (0..3000).map(|at: usize| (at.wrapping_mul(nth) >> 3) as u8).collect(),
    }
}

/// Opens many connections at once and sends invalid bytes on each.
fn flood(to: SocketAddr) -> Vec<TcpStream> {
    let connect = |nth| {
        let mut stream = TcpStream::connect(to).unwrap();
        // Writing may fail, because the server may close the connection at once.
        let _ = stream.write_all(&invalid_message(nth));
        stream
    };
    (0..FLOOD).map(connect).collect()
}

#[test]
fn floods_of_connections_at_both_ports_do_not_affect_the_cluster() {
    run(async {
        let (harness, callers, _) = start_with_callers().await;
        let mut connections = Vec::new();
        for id in harness.cluster.ids() {
            connections.push(flood(harness.cluster.node(id).peer_address()));
            connections.push(flood(harness.cluster.node(id).launch().listen));
            harness.wait("answers", callers.wait_for_answers(ANSWERS)).await;
        }
        harness.wait("answers", callers.wait_for_answers(10 * ANSWERS)).await;
        drop(connections);
        // After the flood, the nodes still answer operators and can transfer the leadership.
        harness.wait_until_caught_up().await;
        check_cluster(harness, callers).await;
    });
}

#[test]
fn a_peer_with_another_format_gets_the_reason_and_is_disconnected() {
    run(async {
        let (harness, callers, node) = start_with_callers().await;
        let mut stream = TcpStream::connect(harness.cluster.node(node).peer_address()).unwrap();
        stream.set_read_timeout(Some(CLOSE_TIMEOUT)).unwrap();
        stream.write_all(b"SLP\x09\x01\0\0\0\0\0\0\0\0\0\0\0").unwrap();
        let mut output = Vec::new();
        match stream.read_to_end(&mut output) {
            Ok(_) => {}
            Err(error) => assert_eq!(error.kind(), ErrorKind::ConnectionReset, "it is still open"),
        }
        let output = String::from_utf8_lossy(&output);
        assert!(output.contains("speaks peer format 9, this build speaks 1"), "{output}");
        check_cluster(harness, callers).await;
    });
}
