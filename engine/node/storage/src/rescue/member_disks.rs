//! Replays the log of a cluster up to a fatal entry, and decides whether this loses an answer.
//!
//! Nothing is lost if no leader has got past the entry:
//!
//! - The process that proposed it has left a [mark](crate::fatal_entry). So the entry and all
//!   before it are committed, and this leader has answered nothing from there on.
//! - A later leader proposes commands only after it has applied all earlier entries. The logs of
//!   all members have no such commands.
//!
//! That the entry is fatal in a replay proves nothing: another version may have answered it. Event
//! files can only prove the opposite, because each start truncates them.

use std::path::{Path, PathBuf};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::command::EntryPayload;
use sluice_core::ledger::running_entry::RunningEntry;
use sluice_core::replica::disk::{COUNT_MAX, EntryKind, LogEntry};
use thiserror::Error;

use super::survivor::{self, ReplayEnd, Survivor, SurvivorError};
use super::{KEEP_ALL, io_error};
use crate::data_dir::{DataDirIdentity, read_identity};
use crate::events::{EventReader, EventStore};
use crate::fatal_entry::read_marks;
use crate::recovery::StorageError;
use crate::snapshot::SnapshotStore;
use crate::wal::{Backend, LogOptions};

/// Why there is no ledger from before the entry. All directories are unchanged.
#[derive(Debug, Error)]
pub enum MemberDisksError {
    /// Two directories have different clusters.
    #[error("{} and {} belong to different clusters: name the members of one", .0.display(), .1.display())]
    OtherCluster(PathBuf, PathBuf),
    /// Two directories have the same node.
    #[error("{} and {} both belong to node {}: name each member once", .0.display(), .1.display(), .2)]
    SameNode(PathBuf, PathBuf, u64),
    /// A member has got past the entry.
    #[error(
        "{} shows that entry {index} was applied: {evidence}. A new cluster without it could lack \
         answered orders. Check the number in the last message of the nodes. If it is right, start \
         the old nodes with the version that has applied it", .dir.display()
    )]
    Applied {
        /// The directory of this member.
        dir: PathBuf,
        /// The entry.
        index: u64,
        /// What the directory has.
        evidence: String,
    },
    /// The log ends earlier.
    #[error(
        "there is no entry {0}: the most complete log ends at {1}. Check the number in the last \
         message of the nodes, and name the directories of all members"
    )]
    NoEntry(u64, u64),
    /// One directory is damaged.
    #[error("{} cannot be read: {}. To recover without it, leave it out", .0.display(), .1)]
    Unreadable(PathBuf, String),
    /// The replay has failed.
    #[error(transparent)]
    Survivor(#[from] SurvivorError),
}

/// Why a ledger from before a fatal entry may lack answers.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RecoveryDoubt {
    /// This member may have got further.
    #[error("The directory of node {0} is missing.")]
    MissingMember(u64),
    /// Its proposer has left no mark.
    #[error("No directory shows that the leader who proposed entry {0} has stopped at it.")]
    NoMark(u64),
    /// The ledger has lacked answers before.
    #[error("The old cluster was itself restored, and has not resumed.")]
    UnfinishedRestore,
}

/// The state just before a fatal entry.
#[derive(Debug)]
pub struct StateBeforeEntry {
    /// The member with the most complete log, and the events of all.
    pub survivor: Survivor,
    /// Its directory.
    pub dir: PathBuf,
    /// Empty if it is certain that no answer is lost.
    pub doubts: Vec<RecoveryDoubt>,
}

/// What the members know about one entry. Call `add` for each, and then `replay`.
#[derive(Debug)]
pub struct MemberDisks {
    index: u64,
    disks: Vec<MemberDisk>,
}

#[derive(Debug)]
struct MemberDisk {
    dir: PathBuf,
    copy: PathBuf,
    node: u64,
    marks: Vec<RunningEntry>,
    snapshot_index: u64,
    /// The term and the index of the last entry. Raft compares logs in this order.
    log_end: (u64, u64),
    /// The term of the named entry, if the log has it.
    term: Option<u64>,
    has_later_leader: bool,
    events: EventReader,
}

/// Checks that these are different, stopped members of one cluster, and locks them.
pub fn lock_all(dirs: &[PathBuf]) -> Result<impl Sized + use<>, MemberDisksError> {
    let mut seen = Vec::<(PathBuf, DataDirIdentity)>::new();
    let mut locks = Vec::new();
    for dir in dirs {
        let identity = survivor::identity_of(dir)?;
        for (other, known) in &seen {
            if known.cluster != identity.cluster {
                return Err(MemberDisksError::OtherCluster(other.clone(), dir.clone()));
            }
            if known.node == identity.node {
                return Err(MemberDisksError::SameNode(other.clone(), dir.clone(), known.node.0));
            }
        }
        seen.push((dir.clone(), identity));
        locks.push(survivor::lock(dir)?);
    }
    Ok(locks)
}

impl MemberDisks {
    /// `index` is that of the fatal entry.
    pub fn new(index: u64) -> Self {
        Self { index, disks: Vec::new() }
    }

    /// Reads the [copy](survivor::copy) of the locked directory `dir`.
    pub fn add(
        &mut self,
        dir: &Path,
        copy: &Path,
        options: LogOptions,
    ) -> Result<(), MemberDisksError> {
        let index = self.index;
        let disk = MemberDisk::read(dir, copy, index, options).map_err(|error| {
            if error.is_disk_full() {
                return MemberDisksError::Survivor(error.into());
            }
            MemberDisksError::Unreadable(dir.into(), error.to_string())
        })?;
        if let Some(later) = disk.marks.iter().map(|it| it.index).filter(|it| *it > index).max() {
            return Err(disk.applied(index, format!("its node has stopped at entry {later}")));
        }
        if disk.snapshot_index >= index {
            return Err(
                disk.applied(index, format!("it has a snapshot of entry {}", disk.snapshot_index))
            );
        }
        if disk.has_later_leader {
            return Err(disk.applied(index, "a later leader has continued the log".into()));
        }
        self.disks.push(disk);
        Ok(())
    }

    /// Applies the most complete log. `progress` gets the size of each entry.
    ///
    /// # Panics
    /// If no directory was added.
    pub fn replay(
        self,
        hash_key: HashKey,
        log_options: impl Fn() -> LogOptions,
        progress: &mut dyn FnMut(u64),
    ) -> Result<StateBeforeEntry, MemberDisksError> {
        let index = self.index;
        let is_marked = |disk: &MemberDisk| self.marks_for(disk).next().is_some();
        let best = self.disks.iter().max_by_key(|disk| (is_marked(disk), disk.log_end));
        let best = best.expect("a directory was added");
        if best.term.is_none() {
            return Err(MemberDisksError::NoEntry(index, best.log_end.1));
        }
        let end = ReplayEnd { before: index, is_committed: is_marked(best) };
        let replayed = Survivor::replay(&best.copy, end, hash_key, log_options, progress);
        let mut survivor = replayed.map_err(|error| match error {
            SurvivorError::Log(cause) => MemberDisksError::Unreadable(best.dir.clone(), cause),
            error => error.into(),
        })?;
        let sequence = survivor.ledger.sequence();
        if let Some(disk) = self.disks.iter().find(|disk| disk.last_event() > sequence) {
            return Err(disk.applied(index, format!("it has events after number {sequence}")));
        }
        let missing =
            survivor.members.iter().filter(|node| self.disks.iter().all(|it| it.node != **node));
        let mut doubts: Vec<_> = missing.copied().map(RecoveryDoubt::MissingMember).collect();
        if !self.marks_for(best).any(|mark| mark.is_own) {
            doubts.push(RecoveryDoubt::NoMark(index));
        }
        if survivor.ledger.may_lack_sales() {
            doubts.push(RecoveryDoubt::UnfinishedRestore);
        }
        let dir = best.dir.clone();
        for other in self.disks.into_iter().filter(|disk| disk.dir != dir) {
            survivor.events.add_member(other.events);
        }
        Ok(StateBeforeEntry { survivor, dir, doubts })
    }

    /// The marks of all members for the entry that this log has at the index.
    fn marks_for<'a>(&'a self, disk: &'a MemberDisk) -> impl Iterator<Item = &'a RunningEntry> {
        let marks = self.disks.iter().flat_map(|disk| &disk.marks);
        marks.filter(move |mark| mark.index == self.index && Some(mark.term) == disk.term)
    }
}

impl MemberDisk {
    fn read(
        dir: &Path,
        copy: &Path,
        index: u64,
        options: LogOptions,
    ) -> Result<Self, StorageError> {
        let identity = read_identity(&copy.into())?.expect("the identity was copied");
        let (_, log) = Backend::open(copy, options)?;
        let snapshots = SnapshotStore::open(copy, identity.cluster)?;
        let term = log.entries.iter().find(|entry| entry.index == index).map(|entry| entry.term);
        Ok(Self {
            dir: dir.into(),
            copy: copy.into(),
            node: identity.node.0,
            marks: read_marks(&dir.into()).map_err(io_error(dir, "listing"))?,
            snapshot_index: snapshots.indexes().iter().copied().fold(log.reset_index, u64::max),
            log_end: log.entries.last().map_or((0, log.reset_index), |it| (it.term, it.index)),
            term,
            has_later_leader: term
                .is_some_and(|term| log.entries.iter().any(|it| is_proposed_after(it, term))),
            // With this end, the store truncates nothing.
            events: EventStore::open(copy, identity.cluster, COUNT_MAX, KEEP_ALL)?.reader(),
        })
    }

    fn last_event(&self) -> u64 {
        self.events.gaps().last().map_or(COUNT_MAX, |unwritten| unwritten.from - 1)
    }

    fn applied(&self, index: u64, evidence: String) -> MemberDisksError {
        MemberDisksError::Applied { dir: self.dir.clone(), index, evidence }
    }
}

/// The empty first entry of a leader does not count, because it is written before any is applied.
fn is_proposed_after(entry: &LogEntry, term: u64) -> bool {
    if entry.term <= term || entry.kind != EntryKind::Normal || entry.data.is_empty() {
        return false;
    }
    !EntryPayload::decode(&entry.data).is_ok_and(|it| it.proposer_term.to_native() <= term)
}
