//! Upgrades a cluster from a released binary to this build, node by node, while callers buy and a
//! consumer reads. `.ci/run thorough` passes the path of this binary in SLUICE_RELEASE_BINARY.
//!
//! No call may fail, and the audit must hold on each node. Deliberately not here: a return to the
//! release after the last node is upgraded, which the formats may forbid.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use sluice_client::{Product, ProductTerms};
use sluice_testkit::harness::consumer::{
    RecordingConsumer, assert_events_match_stock, consume_with_new_group,
};
use sluice_testkit::harness::{ClusterHarness, RunningCallers, run, seed, snapshots_in};
use sluice_testkit::until;

/// Answers after each step.
const ANSWERS: usize = 300;

const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The product that the command line of the release buys. The callers use smaller ids.
const PRODUCT: u64 = 1_000;

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn a_selling_cluster_upgrades_node_by_node() {
    let (old, new) = binaries();
    run(async {
        let harness = ClusterHarness::start_with_binary(old.clone(), seed(), &FLAGS, &[]).await;
        let client = harness.client().await;
        let consumer = RecordingConsumer::start(client.consume("orders")).await;
        let callers = RunningCallers::start(&harness).await;
        let mut upgrade = Upgrade { harness, callers };

        // An old leader with a new follower, and then a new leader with old followers.
        upgrade.lead(2).await;
        upgrade.replace_binary(1, new).await;
        upgrade.lead(1).await;
        // Until the last node is upgraded, a node can return to the release, even a leader.
        upgrade.replace_binary(1, &old).await;
        // Each version installs a snapshot of the other one.
        upgrade.lead(2).await;
        upgrade.catch_up_by_snapshot(1, new).await;
        upgrade.replace_binary(2, new).await;
        upgrade.lead(1).await;
        upgrade.catch_up_by_snapshot(3, &old).await;
        // An old leader with two new followers is upgraded last.
        upgrade.lead(3).await;
        upgrade.replace_binary(3, new).await;

        let Upgrade { mut harness, callers } = upgrade;
        let audit_log = callers.finish(&harness).await;
        let bought = buy_with_command_line(&old, &harness).await;
        let (mut stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        stock.push(bought);
        let events = harness.wait("all events", consume_with_new_group(&client, "new", last)).await;
        assert_events_match_stock(&events, last, &stock);
        harness.wait_until("the consumer", || has_received(&consumer, last)).await;
        assert_eq!(consumer.gaps(), []);
        assert!(consumer.stop().await == events, "the consumer has received other events");
        harness.audit_on_every_node(&[audit_log]).await;
        let ops = |id| harness.cluster.node(id).process().unwrap().ops_address();
        let nodes = [1, 2, 3].map(|id| format!("--ops {}", ops(id))).join(" ");
        answer(&old, format!("digest {nodes} --at {last}")).await;
        harness.stop_and_compare().await;
    });
}

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn a_new_leader_stops_reservations_for_the_disks_of_old_followers() {
    let (old, new) = binaries();
    run(async {
        let mut harness = ClusterHarness::start_with_binary(old, seed(), &[], &[]).await;
        for id in 1..=3 {
            harness.stop(id).await;
            let launch = harness.cluster.node_mut(id).launch_mut();
            let at = launch.flags.iter().position(|flag| flag == "--disk-free-min").unwrap();
            match id {
                1 => launch.binary = new.to_owned(),
                _ => launch.flags[at + 1] = "1TiB".to_owned(),
            }
            harness.restart(id).await;
        }
        harness.transfer_leadership(1).await;
        let ops = harness.cluster.node(1).process().unwrap().ops_address();
        let is_stopped = || {
            let status = sluice_testkit::command::run_sluice(&["status", "--ops", ops]);
            let problems = status.json["problems"].to_string();
            let texts = ["new holds are stopped", "disk of node 2", "disk of node 3"];
            texts.iter().all(|text| problems.contains(text)).then_some(())
        };
        harness.wait_until("the warnings", is_stopped).await;
    });
}

#[test]
#[ignore = "needs the binary of a release: run `.ci/run thorough`"]
fn short_references_begin_with_the_last_node_and_earlier_ones_keep_their_text() {
    let (old, new) = binaries();
    run(async {
        let mut harness = ClusterHarness::start_with_binary(old, seed(), &[], &[]).await;
        let server = format!("--server {} --deadline 60s", harness.url);
        let sluice = async |line: String| answer(new, format!("{line} {server}")).await;
        let hold = async |cart: u64| {
            let held = sluice(format!("cart hold cart-{cart} MUG --user user-{cart}")).await;
            held["reference"].as_str().unwrap().to_owned()
        };
        let client = harness.client().await;
        assert!(client.put_product("MUG", 999, ProductTerms::default()).await.unwrap().is_done());
        let mut earlier = Vec::new();
        for id in 1..=3 {
            earlier.push((id, hold(id).await));
            harness.stop(id).await;
            harness.cluster.node_mut(id).launch_mut().binary = new.to_owned();
            harness.restart(id).await;
            harness.transfer_leadership(id).await;
        }
        let mut carts = 4..;
        until("a short reference", async || hold(carts.next().unwrap()).await.len() == 32).await;
        for (cart, reference) in earlier {
            assert_eq!(reference.len(), 44);
            assert_eq!(hold(cart).await, reference);
            sluice(format!("payment settle {reference} pay-{cart}")).await;
        }
        assert_eq!(client.product("MUG").await.unwrap().unwrap().sold, 3);
    });
}

/// The released binary, and that of this build.
fn binaries() -> (PathBuf, &'static Path) {
    let old = std::env::var_os("SLUICE_RELEASE_BINARY");
    let old = PathBuf::from(old.expect("SLUICE_RELEASE_BINARY is the path of a released `sluice`"));
    let new = Path::new(env!("CARGO_BIN_EXE_sluice"));
    assert!(std::fs::read(&old).unwrap() != std::fs::read(new).unwrap(), "both are one build");
    (old, new)
}

/// A cluster whose callers get answers after each step of the upgrade.
struct Upgrade {
    harness: ClusterHarness,
    callers: RunningCallers,
}

impl Upgrade {
    async fn sell(&self) {
        self.harness.wait("answers", self.callers.wait_for_answers(ANSWERS)).await;
    }

    async fn lead(&self, id: u64) {
        self.harness.transfer_leadership(id).await;
        self.sell().await;
    }

    async fn replace_binary(&mut self, id: u64, binary: &Path) {
        self.stop(id).await;
        self.start(id, binary).await;
    }

    /// Stops a follower until the others have truncated their logs, and starts it with this binary.
    /// Both must have the other binary, because an election can make either send the snapshot.
    async fn catch_up_by_snapshot(&mut self, id: u64, binary: &Path) {
        self.stop(id).await;
        let leader = self.harness.leader().await;
        let commit = self.harness.cluster.cluster_status(leader).unwrap().commit;
        let others = (1..=3).filter(|other| *other != id);
        let others =
            Vec::from_iter(others.map(|it| self.harness.cluster.node(it).launch().clone()));
        assert!(others.iter().all(|other| other.binary != binary));
        // A node keeps its log back to the older of its two snapshots.
        let is_truncated =
            || others.iter().all(|it| snapshots_in(&it.data).into_iter().min() > Some(commit));
        self.harness.fill_log_until(is_truncated).await;
        let offset = self.harness.node_log(id).len();
        self.start(id, binary).await;
        let log = || self.harness.node_log(id).split_off(offset);
        let is_installed = || log().contains("a snapshot from a peer is in use").then_some(());
        self.harness.wait_until("a snapshot to arrive", is_installed).await;
    }

    async fn stop(&mut self, id: u64) {
        let status = self.harness.cluster.stop(id).await.unwrap().unwrap();
        assert_eq!(status.code(), Some(0), "node {id}\n{}", self.harness.log_output());
        self.sell().await;
    }

    async fn start(&mut self, id: u64, binary: &Path) {
        self.harness.cluster.node_mut(id).launch_mut().binary = binary.to_owned();
        self.harness.restart(id).await;
        self.harness.wait_until_caught_up().await;
        self.sell().await;
    }
}

/// Whether the consumer has every event up to `last`.
fn has_received(consumer: &RecordingConsumer, last: u64) -> Option<()> {
    (consumer.last() >= last && consumer.has_no_missing_events()).then_some(())
}

/// Runs `binary LINE --json`, which must succeed. Other tasks of this thread continue.
async fn answer(binary: &Path, line: String) -> Value {
    let mut command = Command::new(binary);
    command.args(line.split(' ')).arg("--json");
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Buys two units of a new product with this binary, and returns the product.
async fn buy_with_command_line(binary: &Path, harness: &ClusterHarness) -> Product {
    let (client, url) = (harness.client().await, &harness.url);
    assert!(client.put_product(PRODUCT, 5, ProductTerms::default()).await.unwrap().is_done());
    // The release needs the flag.
    let hold = format!("cart hold A {PRODUCT}=2 --user 7 --one-purchase --server {url}");
    let held = answer(binary, hold).await;
    let reference = held["reference"].as_str().unwrap();
    answer(binary, format!("payment settle {reference} pay-A --server {url}")).await;
    let product = client.product(PRODUCT).await.unwrap().unwrap();
    assert_eq!((product.free, product.held, product.sold), (3, 0, 2));
    product
}
