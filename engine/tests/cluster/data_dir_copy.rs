//! Copies of a node's data directory, and processes that run on them. Tests use them to simulate an
//! operator who restores the wrong backup.

use std::fs;

use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_testkit::copy_dir;
use sluice_testkit::harness::{ClusterHarness, TIMEOUT};

/// A copy of a node's data directory, with the settings to run a second process on it.
pub struct DataDirCopy {
    pub launch: ServerLaunch,
}

impl DataDirCopy {
    /// Copies the directory of a stopped node.
    pub fn of(harness: &ClusterHarness, id: u64, name: &str) -> Self {
        let original = harness.cluster.node(id).launch();
        let data = harness.dir.path().join(name);
        copy_dir(&original.data, &data);
        let mut launch = ServerLaunch {
            data,
            log: harness.dir.path().join(format!("{name}.log")),
            listen: free_address().unwrap(),
            ..original.clone()
        };
        let at = launch.flags.iter().position(|flag| flag == "--peer-listen").unwrap();
        launch.flags[at + 1] = free_address().unwrap().to_string();
        Self { launch }
    }

    /// Replaces the node's data directory with the copy.
    pub fn restore(&self, harness: &ClusterHarness, id: u64) {
        let original = &harness.cluster.node(id).launch().data;
        fs::remove_dir_all(original).unwrap();
        copy_dir(&self.launch.data, original);
    }

    pub async fn start_and_wait(&self) -> ServerProcess {
        let mut process = ServerProcess::start(&self.launch).unwrap();
        process
            .wait_until_ready(TIMEOUT)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        process
    }

    /// Starts a process that must refuse to serve. Returns its exit code and its log output.
    pub async fn start_refused(&self) -> (Option<i32>, String) {
        let log_offset = self.log_output().len();
        let process = ServerProcess::start(&self.launch).unwrap();
        let status = process
            .wait_for_exit(TIMEOUT)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
        (status.code(), self.log_output().split_off(log_offset))
    }

    pub fn log_output(&self) -> String {
        fs::read_to_string(&self.launch.log).unwrap_or_default()
    }
}
