//! One node of a cluster with three nodes has a disk that is really full. The node must stop, the
//! others must continue to sell, and the node must rejoin when there is free space.
//!
//! The disk is a small file system in memory. It is mounted in a namespace that only the test and
//! its servers see. Deliberately not here: disks that return errors (`node_faults`, and
//! `failing_disk` for a single server).

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use sluice_audit::InitialTerms;
use sluice_client::Client;
use sluice_launcher::ServerProcess;
use sluice_testkit::buying::new_cart;
use sluice_testkit::command::succeed;
use sluice_testkit::harness::{ClusterHarness, RunningSale, TIMEOUT, seed};
use sluice_testkit::isolation::{IsolatedResource, run_isolated};

/// Number of answers to wait for before, during and after each fault.
const ANSWERS: usize = 500;

const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The products: stock, limit for each user, and hold time.
const PRODUCTS: [InitialTerms; 2] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Three amounts of free space in KiB. The first is enough. The second is below `DISK_FREE_MIN`, so
/// the node stops new reservations. The third is too little for the next log segment.
pub const ENOUGH_KIB: u64 = 256 << 10;
pub const BELOW_MIN_KIB: u64 = 96 << 10;
const ALMOST_FULL_KIB: u64 = 1 << 10;

/// The value of `--disk-free-min` in the test of a nearly full disk.
pub const DISK_FREE_MIN: &str = "128MiB";

/// Maximum attempts to resize a disk that is in use.
const RESIZES_MAX: usize = 100;

/// Deadline of a request that must not be answered.
const SHORT_DEADLINE: Duration = Duration::from_millis(500);

/// Exit code of a process that cannot write its log.
const EXIT_LOG_ERROR: i32 = 70;

/// A file system in memory.
pub struct MemoryFileSystem(PathBuf);

impl MemoryFileSystem {
    /// Creates a directory, and mounts the file system there.
    pub fn at(dir: PathBuf) -> Self {
        fs::create_dir(&dir).unwrap();
        let disk = Self(dir);
        disk.mount(&format!("size={ENOUGH_KIB}k")).unwrap();
        disk
    }

    /// Resizes the file system until this many KiB are free.
    pub fn set_free_space(&self, kib: u64) {
        let resized = || {
            let stat = rustix::fs::statvfs(&self.0).unwrap();
            let used = (stat.f_blocks - stat.f_bfree) * stat.f_frsize / 1024;
            self.mount(&format!("remount,size={}k", used + kib))
        };
        // Resizing fails if the server has written too much in the meantime, so it is tried again.
        let errors: Vec<String> = (0..RESIZES_MAX).map_while(|_| resized().err()).collect();
        assert!(errors.len() < RESIZES_MAX, "{errors:?}");
    }

    fn mount(&self, options: &str) -> Result<(), String> {
        // Without the source and the type, `mount` would also pass the options of the existing
        // mount when it remounts. That would need more privileges.
        let mut command = Command::new("mount");
        command.args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(&self.0);
        let output = command.output().unwrap();
        let error = || String::from_utf8_lossy(&output.stderr).into_owned();
        output.status.success().then_some(()).ok_or_else(error)
    }
}

impl Drop for MemoryFileSystem {
    fn drop(&mut self) {
        // If the test has failed, a server may still use the file system. With `--lazy`, it
        // disappears when this server ends.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

/// A cluster under load. One node has a disk of its own.
struct FullDiskScenario {
    // Declared first, so that it is unmounted before the directory of the cluster is removed.
    disk: MemoryFileSystem,
    harness: ClusterHarness,
    load: RunningSale,
    node: u64,
}

impl FullDiskScenario {
    async fn start(disk_free_min: &str) -> Self {
        let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
        let load = harness.start_sale(&PRODUCTS).await;
        let node = 1 + harness.leader().await % 3;
        harness.cluster.stop(node).await.unwrap();
        let disk = MemoryFileSystem::at(harness.dir.path().join("disk"));
        let launch = harness.cluster.node_mut(node).launch_mut();
        let data = disk.0.join("data");
        succeed(Command::new("cp").arg("--archive").args([&launch.data, &data]));
        launch.data = data;
        let at = launch.flags.iter().position(|flag| flag == "--disk-free-min").unwrap();
        disk_free_min.clone_into(&mut launch.flags[at + 1]);
        harness.restart(node).await;
        harness.transfer_leadership(node).await;
        let scenario = Self { disk, harness, load, node };
        scenario.wait_for_answers("answers").await;
        scenario
    }

    async fn wait_for_answers(&self, what: &str) {
        self.harness.wait(what, self.load.callers.wait_for_answers(ANSWERS)).await;
    }

    /// Waits until the process has ended, and checks its exit code.
    async fn expect_log_error(&self, process: ServerProcess) {
        let status = process.wait_for_exit(TIMEOUT).await.unwrap();
        assert_eq!(status.code(), Some(EXIT_LOG_ERROR), "{}", self.harness.log_output());
    }

    /// Waits until the node has logged `text`. The first `log_offset` bytes of its log output are
    /// ignored.
    async fn wait_for_log(&self, text: &str, log_offset: usize) {
        let logged = || self.harness.node_log(self.node)[log_offset..].contains(text).then_some(());
        self.harness.wait_until(text, logged).await;
    }

    async fn finish(self) {
        let Self { disk, mut harness, load, .. } = self;
        let audit_log = harness.wait("all requests to be answered", load.finish()).await;
        harness.audit_on_every_node(&[audit_log]).await;
        harness.stop_and_compare().await;
        drop(disk);
    }
}

#[test]
#[ignore = "mounts a small file system"]
fn a_leader_with_a_full_disk_stops_and_can_restart_when_space_is_free() {
    run_isolated(
        IsolatedResource::Mounts,
        a_leader_with_a_full_disk_stops_and_can_restart_when_space_is_free,
        async {
            let mut scenario = FullDiskScenario::start("0").await;
            scenario.disk.set_free_space(ALMOST_FULL_KIB);
            let node = scenario.node;
            let mut process = scenario.harness.cluster.node_mut(node).take_process().unwrap();
            while process.try_wait().unwrap().is_none() {
                scenario.wait_for_answers("answers").await;
            }
            scenario.expect_log_error(process).await;
            scenario.wait_for_answers("answers of the other nodes").await;
            // The node starts on a disk without any free space. It must fail without damaging its
            // files.
            scenario.disk.set_free_space(0);
            scenario.harness.start_without_waiting(node);
            let process = scenario.harness.cluster.node_mut(node).take_process().unwrap();
            scenario.expect_log_error(process).await;
            scenario.disk.set_free_space(ENOUGH_KIB);
            scenario.harness.restart(node).await;
            scenario.wait_for_answers("answers").await;
            scenario.finish().await;
        },
    );
}

#[test]
#[ignore = "mounts a small file system"]
fn a_leader_with_a_nearly_full_disk_is_replaced_and_admits_no_reservation() {
    let name = a_leader_with_a_nearly_full_disk_is_replaced_and_admits_no_reservation;
    run_isolated(IsolatedResource::Mounts, name, async {
        let scenario = FullDiskScenario::start(DISK_FREE_MIN).await;
        let log_offset = scenario.harness.node_log(scenario.node).len();
        scenario.disk.set_free_space(BELOW_MIN_KIB);
        scenario
            .wait_for_log("new holds are stopped; payments, cancels and reads continue", log_offset)
            .await;
        let other = async {
            while scenario
                .harness
                .cluster
                .current_leader()
                .await
                .is_none_or(|leader| leader == scenario.node)
            {
                tokio::task::yield_now().await;
            }
        };
        scenario.harness.wait("another leader", other).await;
        scenario.wait_for_answers("answers of the other nodes").await;
        scenario.harness.transfer_leadership(scenario.node).await;
        let builder = Client::builder().deadline(TIMEOUT).connections(1);
        let url =
            format!("sluice://{}", scenario.harness.cluster.node(scenario.node).launch().listen);
        let client = builder.connect(&url).await.unwrap();
        let product = scenario.load.audit_log.products()[1];
        let outcome =
            client.with_deadline(SHORT_DEADLINE).hold_cart(&new_cart(product, 1, 1)).await;
        assert!(outcome.is_err(), "the hold must not be admitted: {outcome:?}");
        assert!(client.product(product).await.unwrap().is_some());
        scenario.disk.set_free_space(ENOUGH_KIB);
        scenario.wait_for_log("enough disk space is free again", log_offset).await;
        scenario.wait_for_answers("answers after space was freed").await;
        scenario.finish().await;
    });
}
