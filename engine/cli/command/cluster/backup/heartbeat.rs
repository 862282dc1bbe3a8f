//! Tells the nodes how far `sluice backup --follow` is, for `sluice status --drop`. They answer
//! whether they have secrets that its last backup lacks.

use std::io::Read;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::ClusterId;
use sluice_server::backup::secrets::SecretsMark;

use super::BackupArgs;
use crate::command::input::arguments::OpsAddress;
use crate::command::ops_client::OpsClient;

/// `sluice status --drop` waits for the next report, so a longer pause makes it slower.
const REPORT_PAUSE: Duration = Duration::from_secs(1);

const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// Has a thread for each node, so that a lost one delays nothing. They end with this value.
pub(super) struct BackupHeartbeat {
    nodes: Vec<SyncSender<BackupProgress>>,
    /// The secrets in the last backup.
    pub(super) secrets: Option<SecretsMark>,
    /// The reported secrets for which a node has newer ones.
    outdated: Receiver<Option<SecretsMark>>,
}

struct BackupProgress {
    sequence: u64,
    index: Option<u64>,
    secrets: Option<SecretsMark>,
}

impl BackupHeartbeat {
    pub(super) fn start(args: &BackupArgs, cluster: ClusterId) -> Self {
        let (answers, outdated) = mpsc::sync_channel(1);
        let start =
            |ops: &OpsAddress| start_thread(args.clone(), ops.clone(), cluster, answers.clone());
        Self { nodes: args.ops.iter().map(start).collect(), secrets: None, outdated }
    }

    /// Call it after each step. It never waits. `index` is the last entry of a log.
    pub(super) fn report(&self, sequence: u64, index: Option<u64>) {
        for node in &self.nodes {
            // A thread that is busy takes a later report.
            let _ = node.try_send(BackupProgress { sequence, index, secrets: self.secrets });
        }
    }

    /// Takes the answers, and returns whether one says that the last backup lacks a secret.
    pub(super) fn take_request_for_backup(&self) -> bool {
        self.outdated.try_iter().any(|reported| reported == self.secrets)
    }
}

/// `None` if the node has no key, or does not answer.
pub(super) fn read_secrets(node: &OpsClient<'_>) -> Option<SecretsMark> {
    let setup = read_json(node.get("/setup").ok()?);
    serde_json::from_value(setup["secrets"].clone()).ok()
}

fn start_thread(
    args: BackupArgs,
    ops: OpsAddress,
    cluster: ClusterId,
    outdated: SyncSender<Option<SecretsMark>>,
) -> SyncSender<BackupProgress> {
    let (sender, reports) = mpsc::sync_channel(0);
    thread::spawn(move || {
        let cluster = cluster.to_string();
        for BackupProgress { sequence, index, secrets } in reports {
            let report = json!({ "cluster": cluster, "sequence": sequence, "index": index, "secrets": secrets });
            // The node may be down. This does not harm the backup.
            let answer = OpsClient::new(&ops, &args.credentials, args.deadline)
                .and_then(|node| node.post("/backup/following", &report));
            if answer.is_ok_and(|body| read_json(body)["lacks_secrets"] == true) {
                // If the queue is full, the next report gets the same answer.
                let _ = outdated.try_send(secrets);
            }
            thread::sleep(REPORT_PAUSE);
        }
    });
    sender
}

fn read_json(body: impl Read) -> Json {
    serde_json::from_reader(body.take(RESPONSE_BYTES_MAX)).unwrap_or_default()
}
