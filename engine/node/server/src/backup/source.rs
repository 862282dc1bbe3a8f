//! Writes a backup of a running node. The replica only freezes its ledger, as for a snapshot. All
//! other work blocks the thread of the caller.

use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use serde::Deserialize;
use sluice_core::ledger::Image;
use sluice_core::published::PublishedState;
use sluice_protocol::ticket::SECRET_LEN;
use sluice_protocol::{ClusterId, NodeId};
use sluice_storage::data_dir::{verify_checksum, with_checksum};
use sluice_storage::events::{EventReadError, EventReader, READ_EVENTS_MAX};
use sluice_storage::file_system::DiskPath;
use sluice_storage::files::replace_atomically;
use sluice_storage::rescue::backup_file::{BackupHeader, BackupRecord, BackupWriter};
use tokio::sync::Semaphore;

use super::addresses;
use super::log_feed::FEEDS_MAX;
use crate::backup_key::BackupKey;
use crate::clock::system_clock_ms;
use crate::config::Config;
use crate::shared::NodeShared;

/// How long a backup waits for the previous one, for log entries, and for each missing event.
const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Writes one backup at a time, and remembers the time of the last. The ops port owns it.
#[derive(Debug)]
pub(crate) struct BackupSource {
    pub(super) shared: Arc<NodeShared>,
    pub(crate) identity: (ClusterId, NodeId),
    pub(super) client_address: String,
    key_file: Option<PathBuf>,
    events: Mutex<EventReader>,
    time_file: Mutex<DiskPath>,
    /// When `sluice backup --follow` has last reported, and what it had stored.
    pub(crate) followed: Mutex<Option<(Instant, FollowedState)>>,
    /// One for each backup that may read the log at the same time.
    pub(super) feed_permits: Arc<Semaphore>,
}

/// What `sluice backup --follow` has stored.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct FollowedState {
    /// The last event.
    pub(crate) sequence: u64,
    /// The id of the key that a restore needs.
    pub(crate) key_id: Option<[u8; 8]>,
    /// The last entry, if it stores the log.
    pub(crate) index: Option<u64>,
}

/// The events that a backup has.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BackupEvents {
    /// Those that a consumer group has not acknowledged.
    Needed,
    All,
    /// For a command that only reads the ledger.
    None,
}

/// A backup that is ready to be written.
pub(crate) struct FrozenBackup<'a> {
    source: &'a BackupSource,
    events: MutexGuard<'a, EventReader>,
    header: BackupHeader,
    image: Image,
}

impl BackupSource {
    pub(crate) fn new(
        shared: &Arc<NodeShared>,
        identity: (ClusterId, NodeId),
        config: &Config,
        client_address: String,
        events: EventReader,
    ) -> Self {
        let time_file = DiskPath::from(&config.node.data).join("BACKUP");
        shared.metrics.last_backup_ms.set(read_time(&time_file).unwrap_or(0));
        let key_file = config.backup.key_file.clone();
        if let Some(Err(why)) = key_file.as_deref().map(BackupKey::read) {
            tracing::warn!("{why}. Backups fail until you correct this");
        }
        Self {
            shared: Arc::clone(shared),
            identity,
            client_address,
            key_file,
            events: events.into(),
            time_file: time_file.into(),
            followed: Mutex::default(),
            feed_permits: Arc::new(Semaphore::new(FEEDS_MAX)),
        }
    }

    /// Freezes a state that includes the log entry `index`. The error is a message.
    pub(crate) fn freeze(
        &self,
        index: u64,
        wanted: BackupEvents,
    ) -> Result<FrozenBackup<'_>, String> {
        let key = self.read_key()?;
        let events = self.events.try_lock_for(WAIT_MAX).ok_or("another backup is running")?;
        let published = &self.shared.published;
        let started = Instant::now();
        while published.applied().index < index {
            self.wait(started, "this node lags behind the leader")?;
        }
        let taken_ms = system_clock_ms();
        let mut image = self.shared.freeze_ledger().ok_or("the node is stopping")?;
        let sequence = image.sequence();
        let secrets = image.take_secrets();
        let unneeded = match wanted {
            BackupEvents::Needed => image.last_unneeded(),
            BackupEvents::All => 0,
            BackupEvents::None => sequence,
        };
        let header = BackupHeader {
            cluster: self.identity.0,
            node: self.identity.1.0,
            taken_ms,
            sequence,
            index: image.index(),
            events_after: unneeded.max(published.stream.recent.range().first - 1).min(sequence),
            secrets: (secrets.len() / SECRET_LEN) as u64,
            sealed_secrets: key.map(|key| key.seal(secrets, &[])).unwrap_or_default(),
            members: Some(addresses::of_running_node(&self.shared, &self.client_address)),
        };
        Ok(FrozenBackup { source: self, events, header, image })
    }

    /// `None` if the node has no key. The error is a message.
    pub(crate) fn read_key(&self) -> Result<Option<BackupKey>, String> {
        self.key_file.as_deref().map(BackupKey::read).transpose()
    }

    /// `None` if the key cannot be read.
    pub(crate) fn key_id(&self) -> Option<[u8; 8]> {
        Some(BackupKey::id_of(self.read_key().ok()?.as_ref()))
    }

    /// Whether the key of this node would not open what this report is about.
    pub(crate) fn has_other_key(&self, followed: FollowedState) -> bool {
        followed.key_id.is_some_and(|key_id| self.key_id() != Some(key_id))
    }

    /// Takes a report of `sluice backup --follow`.
    pub(crate) fn record_followed(&self, state: FollowedState) {
        *self.followed.lock() = Some((Instant::now(), state));
        let applied = self.shared.published.applied().index;
        self.shared.metrics.backup_lag.set(state.index.map(|index| applied.saturating_sub(index)));
    }

    /// The state that the replica has published.
    pub(crate) fn published(&self) -> &PublishedState {
        &self.shared.published
    }

    /// Records that a client has stored a whole backup.
    pub(crate) fn record(&self, taken_ms: u64) -> io::Result<()> {
        let file = self.time_file.lock();
        let last_ms = &self.shared.metrics.last_backup_ms;
        let taken_ms = taken_ms.max(last_ms.get()).min(system_clock_ms());
        last_ms.set(taken_ms);
        let text = with_checksum(format!("format=1\ntaken_ms={taken_ms}\n"));
        replace_atomically(&file, &file.with_extension("tmp"), text.as_bytes(), None)
    }

    fn wait(&self, started: Instant, why: &str) -> Result<(), String> {
        std::thread::sleep(POLL_INTERVAL);
        if started.elapsed() < WAIT_MAX && !self.shared.is_stopping() {
            Ok(())
        } else {
            Err(why.to_owned())
        }
    }
}

impl FrozenBackup<'_> {
    pub(crate) fn write(mut self, output: impl Write) -> io::Result<()> {
        let mut writer = BackupWriter::start(output, &self.header)?;
        for section in self.image.sections() {
            writer.write(&BackupRecord::Section(section))?;
        }
        let mut after = self.header.events_after;
        let mut started = Instant::now();
        while after < self.header.sequence {
            let max = (self.header.sequence - after).min(READ_EVENTS_MAX as u64) as usize;
            match self.events.read_block(after + 1, max) {
                Ok(Some(block)) => {
                    after = block.last();
                    writer.write(&BackupRecord::Events(block))?;
                    started = Instant::now();
                }
                Err(EventReadError::Lost(lost)) => after = lost.to,
                Err(EventReadError::Dropped { to }) => after = to,
                // The node is writing the event, or fetching it from another member.
                other => {
                    let why =
                        other.err().map_or("events are not written".into(), |e| e.to_string());
                    self.source.wait(started, &why).map_err(io::Error::other)?;
                }
            }
        }
        writer.finish()
    }
}

fn read_time(file: &DiskPath) -> Option<u64> {
    let bytes = file.read().ok()?;
    let text = verify_checksum(&bytes, file.as_path(), file.as_path(), 1).ok()?;
    text.lines().find_map(|line| line.strip_prefix("taken_ms=")?.parse().ok())
}
