//! Reads everything that one data directory has. The stores repair and truncate their files when
//! they are opened, so they get a copy. The original is only read, and may be mounted read-only.

use std::collections::BTreeSet;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::{fs, io};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::{DiscardEffects, EffectSink, LedgerEvent};
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_core::replica::{RecoveredState, StartError};
use sluice_core::stream::EventBlock;
use sluice_protocol::event::EventRecord;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId};
use thiserror::Error;

use super::surviving_events::SurvivingEvents;
use super::{KEEP_ALL, STORE_NAMES, io_error};
use crate::data_dir::{DataDir, DataDirIdentity, read_identity};
use crate::events::EventStore;
use crate::fatal_entry::{self, FatalEntry};
use crate::file_system::{DiskPath, OpenMode};
use crate::names::{IDENTITY_FILE, SECRET_FILE};
use crate::older::{self, ConversionError};
use crate::recovery::{RecoveredStores, RecoveryOptions, StorageError, load_ledger, open_stores};
use crate::snapshot::SnapshotStore;
use crate::wal::LogOptions;

/// Why a directory cannot be read. It is unchanged.
#[derive(Debug, Error)]
pub enum SurvivorError {
    /// It has no identity.
    #[error("{} is not a data directory: it has no file {IDENTITY_FILE}", .0.display())]
    NoNode(PathBuf),
    /// Its node runs.
    #[error("a node is running on {}: stop it first", .0.display())]
    Running(PathBuf),
    /// This build cannot apply its log.
    #[error(
        "the first release (cfa2960) has written this directory, and only it can apply the log: \
        {0}. Start the old binary on a copy, stop it with SIGTERM, and recover from this copy. Or add \
        --snapshot-only to give up these entries"
    )]
    OldLog(String),
    /// The log, or the snapshot that it continues, cannot be used.
    #[error("{0}. To recover without the log, add --snapshot-only")]
    Log(String),
    /// An entry makes this build panic.
    #[error("{0}")]
    Fatal(FatalEntry),
    /// The snapshot of the first release cannot be used.
    #[error(transparent)]
    Conversion(#[from] ConversionError),
    /// Another file cannot be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// How far the log of a survivor reaches.
#[derive(Clone, Copy, Debug)]
pub struct SurvivorLog {
    /// The index of the snapshot.
    pub snapshot_index: u64,
    /// The last entry that is certainly committed.
    pub commit_index: u64,
    /// The last event up to this entry.
    pub commit_sequence: u64,
    /// The ledger time of this entry, in milliseconds.
    pub commit_ms: u64,
}

/// Where a replay stops.
#[derive(Clone, Copy, Debug)]
pub struct ReplayEnd {
    /// The first entry that is left out.
    pub before: u64,
    /// Whether all earlier entries are known to be committed, even if the node has not stored this.
    pub is_committed: bool,
}

impl ReplayEnd {
    /// Leaves nothing out.
    pub const WHOLE_LOG: Self = Self { before: u64::MAX, is_committed: false };
}

/// The contents of a data directory.
#[derive(Debug)]
pub struct Survivor {
    /// Whose directory it was.
    pub identity: DataDirIdentity,
    /// The state after all entries. A client may have got an answer for each of them.
    pub ledger: Ledger,
    /// Which of them are committed.
    pub log: SurvivorLog,
    /// The events of the committed entries.
    pub events: SurvivingEvents,
    /// The voters and learners after these entries.
    pub members: BTreeSet<u64>,
}

/// Checks that `dir` has a stopped node. No node starts on it until the result is dropped.
pub fn lock(dir: &Path) -> Result<impl Sized + use<>, SurvivorError> {
    identity_of(dir)?;
    let path = DiskPath::from(dir).join("LOCK");
    let failed = io_error(path.clone(), "locking");
    let file = path.exists().then(|| path.open(OpenMode::Read)).transpose().map_err(&failed)?;
    match file.as_ref().map(|file| file.try_lock()).transpose().map_err(&failed)? {
        Some(false) => Err(SurvivorError::Running(dir.into())),
        _ => Ok(file),
    }
}

/// Copies the data of a locked directory. `progress` gets the size of each file.
pub fn copy(
    dir: &Path,
    target: &Path,
    has_log: bool,
    progress: &mut dyn FnMut(u64),
) -> Result<(), StorageError> {
    fs::create_dir_all(target).map_err(io_error(target, "creating"))?;
    let is_wanted = |name: &&str| has_log || !["segments", "wal", "wal.mark"].contains(name);
    let names = STORE_NAMES.into_iter().chain([IDENTITY_FILE, "converted"]).filter(is_wanted);
    for name in names.filter(|name| dir.join(name).symlink_metadata().is_ok()) {
        copy_tree(&dir.join(name), &target.join(name), progress)?;
    }
    // The conversion of a member only asks whether this file exists.
    fs::write(target.join(SECRET_FILE), "").map_err(io_error(target, "writing"))
}

impl Survivor {
    /// Opens a [`copy`], and applies its log. `progress` gets the size of each entry.
    pub fn replay(
        copy: &Path,
        end: ReplayEnd,
        hash_key: HashKey,
        log_options: impl Fn() -> LogOptions,
        progress: &mut dyn FnMut(u64),
    ) -> Result<Self, SurvivorError> {
        older::convert(copy, log_options()).map_err(|error| match error {
            ConversionError::NeedsCleanStop { what, .. } => SurvivorError::OldLog(what),
            ConversionError::Damaged { .. } => SurvivorError::Log(error.to_string()),
            error => error.into(),
        })?;
        let dir = DataDir::open(copy).map_err(StorageError::from)?;
        let identity = dir.identity().expect("the identity was copied");
        let options = RecoveryOptions {
            log: log_options(),
            retention: KEEP_ALL,
            records_expected: 0,
            hash_key,
        };
        let RecoveredStores { mut events, mut recovered, .. } = open_stores(&dir, options)
            .map_err(|error| match error {
                StorageError::Log(_) | StorageError::Snapshot(_) if !error.is_disk_full() => {
                    SurvivorError::Log(error.to_string())
                }
                error => error.into(),
            })?;
        recovered.entries.retain(|entry| entry.index < end.before);
        let members = recovered.last_members();
        // Nobody else can have replaced an entry of the only member.
        let is_alone = recovered.snapshot.membership.is_only_member(identity.node.0)
            && recovered.is_only_member(identity.node.0);
        let RecoveredState { mut ledger, entries, hard_state, snapshot, .. } = recovered;
        let mut log = SurvivorLog::of(snapshot.index, &ledger);
        for entry in entries.into_iter().filter(|entry| entry.index > snapshot.index) {
            if is_alone || end.is_committed || entry.index <= hard_state.commit {
                if let Some(block) = apply_committed(&mut ledger, &entry)? {
                    events.append(&[block]).map_err(StorageError::from)?;
                }
                log = SurvivorLog::of(snapshot.index, &ledger);
            } else {
                apply(&mut ledger, &entry, &mut DiscardEffects)?;
            }
            progress(entry.data.len() as u64);
        }
        Ok(Self { identity, ledger, log, events: SurvivingEvents::of(&events), members })
    }

    /// Opens the newest intact snapshot of a [`copy`], and ignores the log.
    pub fn from_snapshot(copy: &Path, hash_key: HashKey) -> Result<Self, ConversionError> {
        let identity = read_identity(&copy.into()).map_err(StorageError::from)?;
        let identity = identity.expect("the identity was copied");
        older::convert_only_snapshot(&copy.into(), identity.cluster)?;
        let open = || {
            let snapshot = SnapshotStore::open(copy, identity.cluster)?.load_latest(0)?;
            let missing =
                || io_error(copy, "looking for a snapshot")(io::ErrorKind::NotFound.into());
            let snapshot = snapshot.ok_or_else(missing)?;
            let members = snapshot.meta.membership.nodes().collect();
            let ledger = load_ledger(&snapshot, 0, hash_key)?;
            let events = EventStore::open(copy, identity.cluster, ledger.sequence(), KEEP_ALL)?;
            let log = SurvivorLog::of(ledger.index(), &ledger);
            let events = SurvivingEvents::of(&events);
            Ok::<_, StorageError>(Self { identity, ledger, log, events, members })
        };
        Ok(open()?)
    }
}

impl SurvivorLog {
    /// Describes a log that is committed up to the state of this ledger.
    pub fn of(snapshot_index: u64, ledger: &Ledger) -> Self {
        Self {
            snapshot_index,
            commit_index: ledger.index(),
            commit_sequence: ledger.sequence(),
            commit_ms: ledger.now_ms(),
        }
    }
}

/// Applies an entry with its own time, and returns its events.
pub fn apply_committed(
    ledger: &mut Ledger,
    entry: &LogEntry,
) -> Result<Option<EventBlock>, SurvivorError> {
    apply_disclosed(ledger, entry, Vec::new())
}

/// Like [`apply_committed`], for a ledger without its secrets. `disclosed` has the values that have
/// come from them in this entry.
pub fn apply_disclosed(
    ledger: &mut Ledger,
    entry: &LogEntry,
    disclosed: Vec<u8>,
) -> Result<Option<EventBlock>, SurvivorError> {
    let mut new = ReplayedEvents { disclosed: disclosed.into(), ..ReplayedEvents::default() };
    apply(ledger, entry, &mut new)?;
    Ok((!new.events.is_empty()).then(|| EventBlock::with_texts(new.events, new.texts)))
}

pub(super) fn identity_of(dir: &Path) -> Result<DataDirIdentity, SurvivorError> {
    let identity = read_identity(&dir.into()).map_err(StorageError::from)?;
    identity.ok_or_else(|| SurvivorError::NoNode(dir.into()))
}

#[derive(Default)]
struct ReplayedEvents {
    events: Vec<EventRecord>,
    texts: TextList,
    disclosed: VecDeque<u8>,
}

impl EffectSink for ReplayedEvents {
    fn on_disclosure(&mut self, value: &mut [u8]) {
        value.iter_mut().for_each(|byte| *byte = self.disclosed.pop_front().unwrap_or(*byte));
    }

    fn on_answer(&mut self, _: Answer) {}

    fn on_available_change(&mut self, _: ProductId, _: i64) {}

    fn on_event(&mut self, event: LedgerEvent) {
        self.events.push(event.into());
    }

    fn on_event_texts(&mut self, texts: TextFields<'_>) {
        self.texts.set(self.events.len() - 1, texts);
    }
}

fn apply(
    ledger: &mut Ledger,
    entry: &LogEntry,
    effects: &mut dyn EffectSink,
) -> Result<(), SurvivorError> {
    let data: &[u8] = if entry.kind == EntryKind::Normal { &entry.data } else { &[] };
    let invalid =
        |error| SurvivorError::Log(StartError::Entry { index: entry.index, error }.to_string());
    let LogEntry { index, term, .. } = *entry;
    let applied = fatal_entry::catch(index, term, || ledger.apply(index, term, data, effects));
    applied.map_err(SurvivorError::Fatal)?.map(drop).map_err(invalid)
}

/// Follows links, so that no path of the copy leads to the original. Copies no permissions.
fn copy_tree(
    source: &Path,
    target: &Path,
    progress: &mut dyn FnMut(u64),
) -> Result<(), StorageError> {
    let failed = io_error(source, "making a temporary copy");
    if !source.is_dir() {
        let mut input = fs::File::open(source).map_err(&failed)?;
        let copied =
            fs::File::create(target).and_then(|mut output| io::copy(&mut input, &mut output));
        return copied.map(progress).map_err(&failed);
    }
    for item in fs::create_dir(target).and_then(|()| fs::read_dir(source)).map_err(&failed)? {
        let name = item.map_err(&failed)?.file_name();
        if name != "lost+found" {
            copy_tree(&source.join(&name), &target.join(&name), progress)?;
        }
    }
    Ok(())
}
