//! Opens all stores of a data directory in the right order, and loads the state from which a
//! replica starts. Also writes the state of a new node. The server and the simulator both use it.
//!
//! Deliberately not here: the detection of damaged files, which each store does itself.

use sluice_core::fault::mutant;
use sluice_core::hash_key::HashKey;
use sluice_core::join::in_sequence;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::image::ImageError;
use sluice_core::ledger::image::RECORD_BYTES;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{LogStep, Membership, SnapshotMeta};
use sluice_core::replica::{RecoveredState, StartError};
use thiserror::Error;

use crate::data_dir::{DataDir, DataDirError, DataDirIdentity};
use crate::events::{EventRetention, EventStore, StreamError};
use crate::failpoint::{self, Point};
use crate::file_system::DiskPath;
use crate::files;
use crate::snapshot::{Snapshot, SnapshotError, SnapshotStore};
use crate::wal::{Backend, LogOptions, LogStore, SegmentStore, StoreError};

/// Why the files of a node cannot be created or opened. The failed attempt has not lost any data.
#[derive(Debug, Error)]
pub enum StorageError {
    /// The directory itself cannot be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The log cannot be used.
    #[error(transparent)]
    Log(#[from] StoreError),
    /// The snapshots cannot be used.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The event files cannot be used.
    #[error(transparent)]
    Events(#[from] StreamError),
    /// The snapshot file is complete, but does not contain a valid ledger.
    #[error("the snapshot at index {index} cannot be used: {error}")]
    Image {
        /// The log index of the snapshot.
        index: u64,
        /// The reason.
        error: ImageError,
    },
    /// The snapshot and the log do not match.
    #[error("{0}. Restore the whole data directory from a copy taken after a clean stop")]
    Start(#[from] StartError),
}

impl StorageError {
    /// Returns whether the reason is a full disk, and not a damaged file.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::DataDir(DataDirError::Io { source, .. })
            | Self::Snapshot(SnapshotError::Io { source, .. }) => files::is_disk_full(source),
            Self::DataDir(DataDirError::Log(error)) | Self::Log(error) => {
                matches!(error, StoreError::DiskFull { .. })
            }
            Self::Snapshot(SnapshotError::DiskFull { .. })
            | Self::Events(StreamError::DiskFull { .. }) => true,
            _ => false,
        }
    }
}

/// How to open the stores and load the ledger.
pub struct RecoveryOptions {
    /// How to open the log.
    pub log: LogOptions,
    /// How long events are retained.
    pub retention: EventRetention,
    /// The number of records for which the tables of the ledger have space at the start.
    pub records_expected: usize,
    /// The secret key for the hash function of the ledger's tables.
    pub hash_key: HashKey,
}

/// The open stores of a node, and the state in them.
pub struct RecoveredStores {
    /// The log.
    pub log: Box<dyn LogStore>,
    /// The snapshots.
    pub snapshots: SnapshotStore,
    /// The event files. They end with the last event of the recovered ledger.
    pub events: EventStore,
    /// The state from which the replica starts.
    pub recovered: RecoveredState,
    /// The first index in the log.
    pub log_first: u64,
}

/// Completes a new data directory that already has an empty log: writes the first snapshot, and
/// then the identity. The snapshot contains the empty ledger, which depends only on `settings`. So
/// a node that joins a cluster can create it itself.
///
/// # Errors
///
/// [`StorageError`]. The next attempt completes the directory.
pub fn write_initial_state(
    data_dir: &mut DataDir,
    identity: DataDirIdentity,
    membership: Membership,
    settings: LedgerSettings,
) -> Result<(), StorageError> {
    mutant!(IdentityFirst => data_dir.complete_creation(identity)?);
    let meta = SnapshotMeta { index: 0, term: 0, membership };
    let image = Ledger::new(settings, HashKey::new(0)).freeze().upgraded();
    SnapshotStore::open(data_dir.path(), identity.cluster)?.save(
        &meta,
        image.sections(),
        |_| {},
    )?;
    if data_dir.identity().is_none() {
        data_dir.complete_creation(identity)?;
    }
    failpoint::reach(Point::CreateDone);
    Ok(())
}

/// Opens the log, loads the newest usable snapshot, and opens the event files.
///
/// # Errors
///
/// [`StorageError`] if acknowledged data is missing or damaged. Missing events are not an error.
///
/// # Panics
///
/// If the directory has no identity.
pub fn open_stores(
    data_dir: &DataDir,
    options: RecoveryOptions,
) -> Result<RecoveredStores, StorageError> {
    let identity = data_dir.identity().expect("the data directory is complete");
    let (log, recovered_log) = Backend::open(data_dir.path(), options.log)?;
    let log_first = recovered_log.first_index;
    let mut snapshots = SnapshotStore::open(data_dir.path(), identity.cluster)?;
    snapshots.finish_interrupted(recovered_log.reset_index)?;
    failpoint::reach(Point::StartSnapshots);
    let snapshot = snapshots
        .load_latest(log_first)?
        .ok_or(StartError::MissingEntries { snapshot: 0, first: 1 })?;
    let index = snapshot.meta.index;
    let ledger = load_ledger(&snapshot, options.records_expected, options.hash_key)?;
    failpoint::reach(Point::StartLoaded);
    let mut events =
        EventStore::open(data_dir.path(), identity.cluster, ledger.sequence(), options.retention)?;
    events.index().set_skipped(ledger.groups().skipped());
    events.log_gaps();
    if snapshot.meta.membership.is_only_member(identity.node.0)
        && ledger.groups().iter().next().is_none()
    {
        // No other node has the missing events, and no consumer group needs them.
        events.mark_dropped(ledger.sequence())?;
    }
    tracing::info!(
        snapshot = index,
        log_first,
        log_entries = recovered_log.entries.len(),
        records = ledger.totals().records,
        "recovered"
    );
    let older_indexes = snapshots
        .indexes()
        .iter()
        .copied()
        .filter(|older| *older < index && *older + 1 >= log_first);
    let recovered = RecoveredState {
        snapshot: snapshot.meta,
        older_snapshot: older_indexes.max().unwrap_or(index),
        ledger,
        hard_state: recovered_log.hard_state,
        entries: recovered_log.entries,
        log_reset_index: recovered_log.reset_index,
    };
    Ok(RecoveredStores { log, snapshots, events, recovered, log_first })
}

/// A second thread is worth starting only for a ledger with at least this many records.
const PARALLEL_RECORDS_MIN: usize = 10_000;

/// A [`Join`](sluice_core::join::Join) that runs the first job on a new thread.
pub fn on_two_threads(first: &mut (dyn FnMut() + Send), second: &mut (dyn FnMut() + Send)) {
    std::thread::scope(|scope| {
        scope.spawn(first);
        second();
    });
}

/// Loads the ledger from a snapshot.
///
/// # Errors
///
/// [`StorageError::Image`].
pub fn load_ledger(
    snapshot: &Snapshot,
    records_expected: usize,
    hash_key: HashKey,
) -> Result<Ledger, StorageError> {
    let index = snapshot.meta.index;
    // Tables that have their final size from the start are filled much faster.
    let records = snapshot.sections().map(<[u8]>::len).sum::<usize>() / RECORD_BYTES;
    let join = if records < PARALLEL_RECORDS_MIN { in_sequence } else { on_two_threads };
    let capacity = records_expected.max(records + records / 8);
    let ledger = Ledger::from_sections_with(snapshot.sections(), capacity, hash_key, join)
        .map_err(|error| StorageError::Image { index, error })?;
    if ledger.index() != index {
        // The replica applies the log from the entry after the index in the file's header. If the
        // ledger is at another index, it would skip entries or apply them twice.
        let error =
            ImageError::Damaged("the index of the file differs from the index of its ledger");
        return Err(StorageError::Image { index, error });
    }
    Ok(ledger)
}

/// Creates a log that contains one step.
pub(crate) fn write_log(
    dir: &DiskPath,
    backend: Backend,
    step: &LogStep,
    mut options: LogOptions,
) -> Result<(), StorageError> {
    // No other thread may still write when the files are synced and copied.
    options.segments.uses_thread = false;
    match backend {
        Backend::Segments => SegmentStore::create_with(dir, random_u64(dir)?, options.segments)?,
        Backend::Sled => backend.create(dir)?,
    }
    let (mut log, _) = Backend::open(dir, options)?;
    log.append(step)?;
    Ok(log.close()?)
}

/// Returns an unpredictable number. `dir` is for the error message.
pub(crate) fn random_u64(dir: &DiskPath) -> Result<u64, StorageError> {
    getrandom::u64().map_err(|error| {
        let source = std::io::Error::other(error.to_string());
        DataDirError::Io { file: dir.into(), doing: "drawing a random number", source }.into()
    })
}
