//! The disk of a simulated node. The real stores of `sluice-storage` run on it.
//!
//! - `file`: the bytes of a file, in the page cache and on the disk
//! - `tree`: directories and names
//! - `file_system`: the operations, and their faults
//!
//! Deliberately not here: the formats of the files, and the duration of operations, which `world`
//! determines.

mod file;
mod file_system;
mod tree;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sluice_checker::checkers::first_ledger;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{Membership, SnapshotMeta};
use sluice_storage::data_dir::{DataDir, DataDirIdentity};
use sluice_storage::events::{EventRetention, EventStore};
use sluice_storage::file_system::DiskPath;
use sluice_storage::recovery::{self, RecoveredStores, RecoveryOptions, StorageError};
use sluice_storage::snapshot::SnapshotStore;
use sluice_storage::wal::sync_mark::SLOT_LEN;
use sluice_storage::wal::{LogOptions, SegmentOptions, SegmentStore};

pub use self::file_system::{Countdown, FileFaults, SimFileSystem};
use crate::random::SimRng;

/// The data directory. The first start of a node creates it and its parent.
pub const DATA_DIR: &str = "/sluice/data";
/// The directory of the log.
pub const LOG_DIR: &str = "/sluice/data/segments";
/// The directory of the snapshots.
pub const SNAPSHOT_DIR: &str = "/sluice/data/snapshots";
/// The directory of the event files.
pub const EVENT_DIR: &str = "/sluice/data/events";

/// A segment holds 31 short log steps, so a run creates and deletes many segments.
const SEGMENTS: SegmentOptions =
    SegmentOptions { len_min: 128 << 10, len_max: 128 << 10, uses_thread: false };

/// Event files are as short as possible, and retention may delete each file that no consumer group
/// needs.
const RETENTION: EventRetention = EventRetention { max_age: Duration::ZERO, max_bytes: 0 };

/// The file in which a bit is flipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorruptionTarget {
    /// A segment of the log.
    Log,
    /// The newest snapshot.
    Snapshot,
    /// All snapshots.
    AllSnapshots,
    /// One slot of the sync mark.
    SyncMark,
    /// An event file.
    Events,
}

/// The disk of one node, and what the simulator knows about its contents.
#[derive(Clone, Debug)]
pub struct SimDisk {
    /// The files.
    pub files: SimFileSystem,
    /// The identity that the first start writes to the data directory.
    pub identity: DataDirIdentity,
    /// The boot count of the last process that has started. The next one must be higher.
    pub boot_count: u64,
    /// Retention has deleted all events up to this sequence. After a restart, the event store must
    /// report at least this sequence as dropped.
    pub dropped_up_to: u64,
    /// Whether the disk may have lost synced data, because it was damaged or ignored syncs. Then it
    /// may be rejected at the next start.
    pub has_lost_synced_data: bool,
    /// Whether a bit of the newest snapshot or of the sync mark was flipped before. A node must
    /// tolerate only the first of these faults.
    was_corrupted: bool,
    /// The membership and the settings in the first snapshot.
    initial_state: (Membership, LedgerSettings),
    gap_end: Option<u64>,
}

impl SimDisk {
    /// Creates an empty disk. Its first start creates a node with these values.
    pub fn new(identity: DataDirIdentity, members: Membership, settings: LedgerSettings) -> Self {
        Self {
            files: SimFileSystem::new(identity.incarnation),
            identity,
            boot_count: 0,
            dropped_up_to: 0,
            has_lost_synced_data: false,
            was_corrupted: false,
            initial_state: (members, settings),
            gap_end: None,
        }
    }

    /// With the end of a gap, the first start creates a node of a restored cluster.
    #[must_use]
    pub fn with_gap_end(self, gap_end: Option<u64>) -> Self {
        Self { gap_end, ..self }
    }

    /// Opens the data directory as a server does, and creates it if necessary. The log reads the
    /// virtual time from `clock_us`. Returns the boot count and the stores.
    ///
    /// # Errors
    /// [`StorageError`] if synced data is damaged or missing, or if an operation fails.
    pub fn open(
        &self,
        seed: u64,
        clock_us: Arc<AtomicU64>,
    ) -> Result<(u64, RecoveredStores), StorageError> {
        let mut data_dir = DataDir::open(self.files.path(DATA_DIR))?;
        if data_dir.identity().is_none() {
            SegmentStore::create_with(data_dir.path(), seed, SEGMENTS)?;
            self.write_initial_state(&mut data_dir)?;
        }
        if let Some(gap_end) = self.gap_end
            && self.boot_count == 0
        {
            // An unfinished creation may leave no event files. So they follow it, at each start
            // until one has succeeded.
            let cluster = self.identity.cluster;
            EventStore::open(data_dir.path(), cluster, gap_end, RETENTION)?
                .mark_dropped(gap_end)?;
        }
        // The log uses only differences of times, so the real time does not affect the run.
        let origin = Instant::now();
        let clock =
            Box::new(move || origin + Duration::from_micros(clock_us.load(Ordering::Relaxed)));
        let options = RecoveryOptions {
            log: LogOptions { clock, segments: SEGMENTS, ..LogOptions::default() },
            retention: RETENTION,
            records_expected: 0,
            hash_key: HashKey::new(seed.into()),
        };
        Ok((data_dir.boot_count(), recovery::open_stores(&data_dir, options)?))
    }

    /// A real restore creates one node, which the others join. Here all nodes start with its image.
    fn write_initial_state(&self, data_dir: &mut DataDir) -> Result<(), StorageError> {
        let (membership, settings) = self.initial_state.clone();
        if self.gap_end.is_none() {
            return recovery::write_initial_state(data_dir, self.identity, membership, settings);
        }
        let (path, cluster) = (data_dir.path(), self.identity.cluster);
        let meta = SnapshotMeta { index: 0, term: 0, membership };
        let image = first_ledger(settings, self.gap_end).freeze().upgraded();
        SnapshotStore::open(path, cluster)?.save(&meta, image.sections(), |_| {})?;
        Ok(data_dir.complete_creation(self.identity)?)
    }

    /// Flips a random bit in the target, if it exists. No process may be running.
    pub fn corrupt(&mut self, target: CorruptionTarget, random: &mut SimRng) {
        let mut files = match target {
            CorruptionTarget::Log => self.list(LOG_DIR, ".segment"),
            CorruptionTarget::Snapshot | CorruptionTarget::AllSnapshots => {
                self.list(SNAPSHOT_DIR, ".sluice")
            }
            CorruptionTarget::SyncMark => self.list(DATA_DIR, ".mark"),
            CorruptionTarget::Events => self.list(EVENT_DIR, ".events"),
        };
        if files.is_empty() {
            return;
        }
        // A node must tolerate damage to its events, to one slot of the sync mark, and to the
        // newest snapshot if the log contains all entries after an older snapshot.
        self.has_lost_synced_data |= match target {
            CorruptionTarget::Log | CorruptionTarget::AllSnapshots => true,
            CorruptionTarget::Snapshot => {
                std::mem::replace(&mut self.was_corrupted, true) || !self.has_spare_snapshot()
            }
            CorruptionTarget::SyncMark => std::mem::replace(&mut self.was_corrupted, true),
            CorruptionTarget::Events => false,
        };
        match target {
            CorruptionTarget::AllSnapshots => {}
            CorruptionTarget::Snapshot => files.truncate(1),
            _ => files = vec![random.pick(&files).clone()],
        }
        for file in files {
            let len = file.read().map_or(0, |bytes| bytes.len() as u64);
            let offset = match target {
                // Only the start of a slot is used.
                CorruptionTarget::SyncMark => random.below(2) * SLOT_LEN as u64 + random.below(32),
                _ => random.below(len),
            };
            if offset < len {
                self.files.flip_bit(file.as_path(), offset as usize, random.below(8));
            }
        }
    }

    /// Returns whether the node has an older snapshot from which it must be able to start. A
    /// snapshot from before the last reset of the log does not count, because the log lacks the
    /// entries after it.
    fn has_spare_snapshot(&self) -> bool {
        self.clone().open(0, Arc::default()).is_ok_and(|(_, stores)| {
            let older = stores.snapshots.indexes().iter().nth_back(1);
            older.is_some_and(|older| *older >= stores.recovered.log_reset_index)
        })
    }

    /// Returns the files in `dir` whose names end with `suffix`, newest first.
    fn list(&self, dir: &str, suffix: &str) -> Vec<DiskPath> {
        let mut files = self.files.path(dir).list().unwrap_or_default();
        files.retain(|file| file.name().ends_with(suffix));
        files
    }
}
