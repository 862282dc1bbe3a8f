//! Tells the nodes how far `sluice backup --follow` is, for `sluice status --drop`. They answer
//! whether their key differs from the one that a restore needs.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::ClusterId;
use sluice_storage::rescue::log_file::LogPosition;

use super::BackupArgs;
use crate::command::input::arguments::OpsAddress;
use crate::command::ops_client::OpsClient;

/// `sluice status --drop` waits for the next report, so a longer pause makes it slower.
const REPORT_PAUSE: Duration = Duration::from_secs(1);

const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// Has a thread for each node, so that a lost one delays nothing. They end with this value.
pub(super) struct BackupHeartbeat(Vec<ReportedNode>);

struct ReportedNode {
    reports: SyncSender<(LogPosition, Option<[u8; 8]>)>,
    /// Its last answer.
    has_other_key: Arc<AtomicBool>,
}

impl BackupHeartbeat {
    pub(super) fn start(args: &BackupArgs, cluster: ClusterId) -> Self {
        Self(args.ops.iter().map(|ops| start_thread(args.clone(), ops.clone(), cluster)).collect())
    }

    /// Call it after each step, with the last stored entry and the id of its key. It never waits.
    pub(super) fn report(&self, position: LogPosition, key_id: Option<[u8; 8]>) {
        for node in &self.0 {
            // A thread that is busy takes a later report.
            let _ = node.reports.try_send((position, key_id));
        }
    }

    pub(super) fn has_found_other_key(&self) -> bool {
        self.0.iter().any(|node| node.has_other_key.load(Ordering::Relaxed))
    }
}

/// `None` if the node does not say.
pub(super) fn read_key_id(node: &OpsClient<'_>) -> Option<[u8; 8]> {
    let setup = read_json(node.get("/setup").ok()?);
    serde_json::from_value(setup["backup_key_id"].clone()).ok()
}

fn start_thread(args: BackupArgs, ops: OpsAddress, cluster: ClusterId) -> ReportedNode {
    let (reports, received) = mpsc::sync_channel(0);
    let has_other_key = Arc::new(AtomicBool::new(false));
    let last_answer = Arc::clone(&has_other_key);
    thread::spawn(move || {
        let cluster = cluster.to_string();
        for (LogPosition { sequence, index, .. }, key_id) in received {
            let report = json!({ "cluster": cluster, "sequence": sequence, "index": index, "key_id": key_id });
            // The node may be down. This does not harm the backup.
            let answer = OpsClient::new(&ops, &args.credentials, args.deadline)
                .and_then(|node| node.post("/backup/following", &report));
            let differs = answer.is_ok_and(|body| read_json(body)["has_other_key"] == true);
            last_answer.store(differs, Ordering::Relaxed);
            thread::sleep(REPORT_PAUSE);
        }
    });
    ReportedNode { reports, has_other_key }
}

fn read_json(body: impl Read) -> Json {
    serde_json::from_reader(body.take(RESPONSE_BYTES_MAX)).unwrap_or_default()
}
