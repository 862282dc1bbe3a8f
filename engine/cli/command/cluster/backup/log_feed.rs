//! Reads the log from any node that has its next entry.

use std::io::BufReader;
use std::thread;

use sluice_client::ClusterId;
use sluice_storage::rescue::log_file::{LogReader, LogRecord};
use tokio::sync::mpsc;

use super::BackupArgs;
use super::schedule::STEP_WAIT;
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, Exit};

/// The records that wait for the disk. They have at most 64 MiB.
pub(super) const QUEUED_ITEMS_MAX: usize = 1024;

const HTTP_NOT_FOUND: u16 = 404;
const HTTP_CONFLICT: u16 = 409;
const HTTP_GONE: u16 = 410;
const HTTP_NOT_IMPLEMENTED: u16 = 501;

/// What the thread of a feed finds.
pub(super) enum FeedItem {
    /// The log begins, or begins again, after this index.
    Start(u64),
    Record(LogRecord),
    /// No node sends the log just now.
    Trouble(CommandError),
    /// An operator must correct this.
    End(CommandError),
}

/// The receiver has gone.
struct FeedClosed;

struct LogFeed {
    args: BackupArgs,
    cluster: ClusterId,
    /// The last entry that was passed on. `None` if any node may begin with its present one.
    last_index: Option<u64>,
    /// The position in `--ops` of the node that is asked first.
    node: usize,
    items: mpsc::Sender<FeedItem>,
}

/// Starts a thread, which ends when the result is dropped.
pub(super) fn start(
    args: &BackupArgs,
    cluster: ClusterId,
    last_index: Option<u64>,
) -> mpsc::Receiver<FeedItem> {
    let (items, receiver) = mpsc::channel(QUEUED_ITEMS_MAX);
    let mut feed = LogFeed { args: args.clone(), cluster, last_index, node: 0, items };
    thread::spawn(move || while feed.ask_nodes().is_ok() {});
    receiver
}

impl LogFeed {
    /// Copies from the first node that sends something, until that ends.
    fn ask_nodes(&mut self) -> Result<(), FeedClosed> {
        let mut errors = Vec::new();
        for _ in 0..self.args.ops.len() {
            match self.copy_from_node()? {
                Ok(()) => return Ok(()),
                Err(error) => errors.push(error),
            }
            self.node = (self.node + 1) % self.args.ops.len();
        }
        if errors.iter().any(|error| has_status(error, HTTP_GONE)) {
            self.last_index = None;
            return Ok(());
        }
        let item = if errors.iter().all(|error| has_status(error, HTTP_CONFLICT)) {
            let message =
                format!("{}. After a restore, start this command again", errors[0].line());
            FeedItem::End(CommandError::new(Exit::Usage, "clusters", message))
        } else if errors.iter().all(is_lasting) {
            FeedItem::End(errors.remove(0))
        } else {
            FeedItem::Trouble(errors.remove(0))
        };
        self.send(item)?;
        thread::sleep(STEP_WAIT);
        Ok(())
    }

    fn copy_from_node(&mut self) -> Result<Result<(), CommandError>, FeedClosed> {
        let BackupArgs { ops, credentials, deadline, .. } = &self.args;
        let opened = OpsClient::new(&ops[self.node], credentials, *deadline).and_then(|node| {
            let body = node.get(&path(self.cluster, self.last_index))?;
            let started = LogReader::start(BufReader::new(body));
            Ok((started.map_err(|error| node.unavailable(error))?, node))
        });
        let ((mut reader, header), node) = match opened {
            Ok(opened) => opened,
            Err(error) => return Ok(Err(error)),
        };
        if self.last_index.replace(header.after) != Some(header.after) {
            self.send(FeedItem::Start(header.after))?;
        }
        loop {
            match reader.read() {
                Ok(Some(record)) => {
                    if let LogRecord::Entry(position, _) = &record {
                        self.last_index = Some(position.index);
                    }
                    self.send(FeedItem::Record(record))?;
                }
                Ok(None) => return Ok(Ok(())),
                Err(error) => return Ok(Err(node.unavailable(format!("its log: {error}")))),
            }
        }
    }

    fn send(&self, item: FeedItem) -> Result<(), FeedClosed> {
        self.items.blocking_send(item).map_err(|_| FeedClosed)
    }
}

fn path(cluster: ClusterId, after: Option<u64>) -> String {
    let after = after.map_or(String::new(), |index| format!("&after={index}"));
    format!("/backup/log?cluster={cluster}{after}")
}

/// A node of an earlier release may have no log to send, until it is upgraded.
fn is_lasting(error: &CommandError) -> bool {
    error.exit() != Exit::Unavailable
        && !has_status(error, HTTP_NOT_FOUND)
        && !has_status(error, HTTP_NOT_IMPLEMENTED)
}

fn has_status(error: &CommandError, status: u16) -> bool {
    error.json()["status"] == status
}
