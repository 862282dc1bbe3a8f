//! Runs real servers with wrong system clocks. libfaketime changes the time that a process sees.

use std::path::Path;
use std::process::Command;

use sluice_client::{Client, ConfirmOutcome, ProductTerms, ReservationId, ReserveOutcome};
use sluice_launcher::cluster::{ClusterLaunch, LocalCluster};
use sluice_server::peers::operator::OperatorRequest;
use sluice_testkit::{TIMEOUT, until};

/// Starts a cluster with two products. The only unit of product 1 is held for five minutes, and the
/// sale of product 2 opens in nine minutes. A clock that is ten minutes ahead is past both times.
async fn start_sale(dir: &Path, nodes: usize) -> (LocalCluster, Client, ReservationId) {
    let launch = ClusterLaunch {
        binary: env!("CARGO_BIN_EXE_sluice").into(),
        dir: dir.to_owned(),
        nodes,
        flags: ["--disk-free-min", "0"].map(str::to_owned).to_vec(),
        variables: Vec::new(),
        step_timeout: TIMEOUT,
    };
    let cluster = LocalCluster::start(&launch).await.unwrap();
    let client = Client::builder().deadline(TIMEOUT / 2).connect(&cluster.url()).await.unwrap();
    let terms = ProductTerms { hold_ms: 300_000, ..ProductTerms::default() };
    assert!(client.put_product(1, 1, terms).await.unwrap().is_done());
    let ReserveOutcome::Reserved { id, at, .. } = client.reserve(1, 1, 1).await.unwrap() else {
        panic!("the unit is free")
    };
    let terms = ProductTerms { opens_ms: at.time_ms + 540_000, ..terms };
    assert!(client.put_product(2, 1, terms).await.unwrap().is_done());
    (cluster, client, id)
}

/// Restarts a node with a system clock that has this offset.
fn restart_with_clock(cluster: &mut LocalCluster, node: u64, offset: &str) {
    let library = Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output();
    let library = String::from_utf8(library.expect("apt-get install faketime").stdout).unwrap();
    let variables =
        [("LD_PRELOAD", library.trim()), ("FAKETIME", offset), ("DONT_FAKE_MONOTONIC", "1")];
    cluster.kill(node).unwrap();
    cluster.node_mut(node).launch_mut().variables =
        variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    cluster.spawn(node).unwrap();
}

fn has_logged(cluster: &LocalCluster, node: u64, text: &str) -> bool {
    std::fs::read_to_string(&cluster.node(node).launch().log).unwrap().contains(text)
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn a_leader_whose_clock_is_ten_minutes_ahead_ends_no_hold_and_opens_no_sale() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, client, _) = start_sale(dir.path(), 3).await;
    restart_with_clock(&mut cluster, 3, "+10m");
    until("the warning", async || has_logged(&cluster, 3, "the system clock differs")).await;
    until("node 3 to lead", async || {
        // The leader refuses the transfer until it can reach the node.
        let _ = cluster.send_to_leader(OperatorRequest::Transfer { to: 3 }).await;
        has_logged(&cluster, 3, "is_gate_open=true")
    })
    .await;
    until("another node to lead", async || {
        assert!(matches!(client.reserve(1, 2, 1).await, Ok(ReserveOutcome::Insufficient { .. })));
        assert!(matches!(client.reserve(2, 2, 1).await, Ok(ReserveOutcome::NotOpen { .. })));
        cluster.current_leader().await.is_some_and(|leader| leader != 3)
    })
    .await;
}

#[tokio::test]
#[ignore = "needs faketime"]
async fn a_clock_jump_of_eight_days_needs_a_flag_and_ends_no_hold() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, client, id) = start_sale(dir.path(), 1).await;
    restart_with_clock(&mut cluster, 1, "+200h");
    until("the advice", async || has_logged(&cluster, 1, "--time-jump-max 10d")).await;
    let flags = ["--time-jump-max", "10d", "--outage-grace", "10m", "--clock-sync-wait", "1s"];
    cluster.node_mut(1).launch_mut().flags.extend(flags.map(str::to_owned));
    restart_with_clock(&mut cluster, 1, "+200h");
    assert!(matches!(client.reserve(2, 2, 1).await, Ok(ReserveOutcome::Reserved { .. })));
    assert!(matches!(client.reserve(1, 2, 1).await, Ok(ReserveOutcome::Insufficient { .. })));
    assert!(matches!(client.confirm(id).await, Ok(ConfirmOutcome::Confirmed { .. })));
    assert!(has_logged(&cluster, 1, "ledger time jumps forward after an outage"));
}
