//! Sends the committed entries to a backup. It reads only the node's buffer of recent entries, so a
//! slow backup neither delays a buyer nor keeps the log on the disk.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use sluice_core::published::{AppliedEntry, EntriesGone};
use sluice_core::replica::disk::EntryKind;
use sluice_storage::rescue::log_file::{LogHeader, LogPosition, LogRecord, LogSource};
use tokio::sync::OwnedSemaphorePermit;

use super::source::BackupSource;
use super::{addresses, stored_entry};
use crate::backup_key::BackupKey;

/// Each feed has a thread. A feed whose backup has gone ends within a second.
pub(super) const FEEDS_MAX: usize = 8;

/// The backup then asks again, so a revoked token takes effect.
pub(crate) const FEED_TIME: Duration = Duration::from_secs(20);

/// The pause of a feed that has sent all. It adds to the lag, and saves syncs on the backup's disk.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The members are sent this often, which also shows that the node lives.
const SOURCE_INTERVAL: Duration = Duration::from_millis(500);

/// The replica waits while this much is selected from its buffer.
const BATCH_BYTES: usize = 256 << 10;

/// Why a node sends no log.
#[derive(Debug)]
pub(crate) enum FeedRefusal {
    /// It no longer has the next entry.
    Gone,
    /// Another node may. This is why.
    Unavailable(String),
}

/// A log that is ready to be sent.
pub(crate) struct LogFeed {
    source: Arc<BackupSource>,
    key: Option<BackupKey>,
    last_index: u64,
    _permit: OwnedSemaphorePermit,
}

impl LogFeed {
    /// Without `after`, the feed starts with the next entry that the node applies.
    pub(crate) fn open(source: Arc<BackupSource>, after: Option<u64>) -> Result<Self, FeedRefusal> {
        let unavailable = |why: &str| FeedRefusal::Unavailable(why.to_owned());
        let key = source.read_key().map_err(FeedRefusal::Unavailable)?;
        let permit = Arc::clone(&source.feed_permits).try_acquire_owned();
        let permit =
            permit.map_err(|_| unavailable("too many backups read the log of this node"))?;
        let last_index = after.unwrap_or(source.published().applied().index);
        let feed = Self { source, key, last_index, _permit: permit };
        let next = feed.next_entries(1).map_err(|EntriesGone| FeedRefusal::Gone)?;
        if next.is_empty() && !feed.is_current() {
            return Err(unavailable("this node reaches no leader"));
        }
        Ok(feed)
    }

    /// Blocks for [`FEED_TIME`]. It ends earlier if this node is no longer a good source.
    pub(crate) fn write(mut self, mut output: impl Write) -> io::Result<()> {
        let cluster = self.source.identity.0;
        let mut bytes = Vec::new();
        let key_id = BackupKey::id_of(self.key.as_ref());
        LogHeader { cluster, after: self.last_index }.encode_for_key(key_id, &mut bytes);
        let started = Instant::now();
        let mut source_due = started;
        loop {
            // Entries that were committed before the node lost its leader are still sent.
            let is_last_round = !self.is_current();
            let Ok(entries) = self.next_entries(BATCH_BYTES) else { return Ok(()) };
            let changes_members = entries.iter().any(|it| it.entry.kind == EntryKind::Membership);
            if changes_members || source_due <= Instant::now() {
                if self.source.key_id() != Some(key_id) {
                    return Ok(());
                }
                self.describe_source(key_id).encode(&mut bytes);
                source_due = Instant::now() + SOURCE_INTERVAL;
            }
            for applied @ AppliedEntry { entry, sequence, time_ms, .. } in &entries {
                let position =
                    LogPosition { index: entry.index, sequence: *sequence, time_ms: *time_ms };
                let context = position.sealed_context(cluster);
                let stored = stored_entry::encode(applied, self.key.as_ref(), &context);
                LogRecord::Entry(position, stored).encode(&mut bytes);
                self.last_index = entry.index;
            }
            output.write_all(&bytes)?;
            let has_sent_all = self.next_entries(1).is_ok_and(|next| next.is_empty());
            if (is_last_round && has_sent_all) || started.elapsed() >= FEED_TIME {
                return Ok(());
            }
            if bytes.len() < BATCH_BYTES / 2 {
                std::thread::sleep(POLL_INTERVAL);
            }
            bytes.clear();
        }
    }

    fn next_entries(&self, bytes_max: usize) -> Result<Vec<AppliedEntry>, EntriesGone> {
        self.source.published().recent_entries.read_after(self.last_index, bytes_max)
    }

    /// A node that is cut off would look like a shop in which nothing happens.
    fn is_current(&self) -> bool {
        self.source.published().leader() != 0 && !self.source.shared.is_stopping()
    }

    fn describe_source(&self, key_id: [u8; 8]) -> LogRecord {
        let members = addresses::of_running_node(&self.source.shared, &self.source.client_address);
        LogRecord::Source(LogSource { key_id, members })
    }
}
