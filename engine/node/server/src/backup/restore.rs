//! Makes a new cluster from a backup or from data directories. No node runs meanwhile.
//!
//! Nobody knows the last sequence of the lost cluster. So the new one continues at the microseconds
//! since 1970. No earlier cluster has reached this number, unless it has created more than a
//! million events a second on average. Until the year 2255 it is below 2^53, and exact in JSON.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use sluice_client::Utc;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::{Image, ImageError, Ledger, LedgerTotals, OldNode};
use sluice_core::stream::EventBlock;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{ClusterId, NodeId};
use sluice_storage::data_dir::DataDirIdentity;
use sluice_storage::events::EventReadError;
use sluice_storage::recovery::StorageError;
use sluice_storage::rescue::backup_file::{BackupFileError, BackupMembers};
use sluice_storage::rescue::member_disks::{self, MemberDisks, MemberDisksError, RecoveryDoubt};
use sluice_storage::rescue::new_dir::NewClusterDir;
use sluice_storage::rescue::survivor::{self, ReplayEnd, Survivor, SurvivorError, SurvivorLog};
use sluice_storage::wal::LogOptions;
use thiserror::Error;

use super::addresses;
use super::log_replay::{LogReplayError, LogSummary};
use crate::clock::system_clock_ms;
use crate::config::Config;
use crate::peers::old_node_name;

const SEQUENCES_PER_MS: u64 = 1000;

/// How far the clock may be behind the old ledger. Voters may differ by as much.
const CLOCK_TOLERANCE_MS: u64 = 2000;

/// Why there is no new cluster.
#[derive(Debug, Error)]
pub enum RescueError {
    /// The backup cannot be read.
    #[error(transparent)]
    File(#[from] BackupFileError),
    /// Its ledger is invalid, or newer than this build.
    #[error("the ledger in the backup cannot be used: {0}")]
    Image(#[from] ImageError),
    /// The old directory cannot be read.
    #[error(transparent)]
    Survivor(#[from] SurvivorError),
    /// The directories of the members do not allow it.
    #[error(transparent)]
    Members(#[from] MemberDisksError),
    /// The events cannot be read.
    #[error(transparent)]
    Events(#[from] EventReadError),
    /// The new directory cannot be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The log after the backup cannot be applied.
    #[error(transparent)]
    Log(#[from] LogReplayError),
    /// The backup has the entry before which the operator wants to stop.
    #[error("the backup already has the entries up to {0}: name an older one")]
    EntryApplied(u64),
    /// The secrets cannot be decrypted.
    #[error(
        "{0}. Name the key of the old cluster with --backup-key-file. If it is lost, add \
        --without-secrets"
    )]
    Key(String),
    /// The clock may be wrong.
    #[error("the clock of this machine says {}, but the data is from {}. The new sequences come from \
        the clock, so correct it. If it is right, add --trust-clock", Utc(*.0), Utc(*.1))]
    Clock(u64, u64),
    /// All data is in the log, which the operator has given up.
    #[error(
        "there is nothing to recover from a snapshot, because all changes are still in the log. \
        Run the command without --snapshot-only"
    )]
    OnlyLog,
    /// There is only the initial snapshot.
    #[error("there is nothing to recover: the ledger has not applied any log entry")]
    Empty,
}

/// What has happened to the keys of tickets and lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RescuedSecrets {
    /// The ledger has all that it had.
    Complete,
    /// The drops and the rooms have new ones, and the ticket keys are gone.
    Renewed,
    /// The ledger has neither ticket keys nor lines.
    LeftOut,
    /// They are encrypted, and a verification had no key.
    NotChecked,
}

/// What a backup or a directory has.
#[derive(Debug)]
pub struct RescueReport {
    /// The cluster and the node that have written it.
    pub source: (ClusterId, u64),
    /// The new cluster, and its first sequence. `None` after a verification.
    pub new: Option<(ClusterId, u64)>,
    /// What is certainly committed.
    pub log: SurvivorLog,
    /// The number of later entries, and of their events.
    pub uncommitted: (u64, u64),
    /// Sales from this time on may be missing, in milliseconds since 1970.
    pub missing_from_ms: u64,
    /// The totals of the ledger.
    pub totals: LedgerTotals,
    /// The number of stored events.
    pub events: u64,
    /// The number of committed events that a group needs, and that are not stored.
    pub events_lost: u64,
    /// The state of the secrets.
    pub secrets: RescuedSecrets,
    /// The sales that had a ticket key or a line.
    pub sales_with_secrets: Vec<SaleName>,
    /// The drops that had a waiting room, and have not ended.
    pub drops_with_draws: Vec<SaleName>,
    /// Whether it is certain that the ledger has all that the old cluster has answered.
    pub is_lossless: bool,
    /// The log after a backup, if there is one.
    pub stored_log: Option<LogSummary>,
    /// The nodes that must be gone before the new cluster sells.
    old_nodes: Vec<OldNode>,
}

impl RescueReport {
    /// The addresses of the old nodes, as `sluice resume` lists them.
    pub fn old_node_addresses(&self) -> BTreeSet<&str> {
        self.old_nodes
            .iter()
            .map(|it| old_node_name(&it.peer_address, &it.client_address))
            .collect()
    }
}

/// One restore or recovery.
pub struct Rescue<'a> {
    /// The settings of the new node.
    pub config: &'a Config,
    /// Whether the data is only checked.
    pub is_verification: bool,
    /// Whether the clock may be behind the data.
    pub trusts_clock: bool,
    /// Gets the name of the current step, and the bytes that it has processed since the last call.
    pub progress: &'a mut dyn FnMut(&'static str, u64),
}

impl Rescue<'_> {
    /// Reads the data directory `old`. A verification copies it into the empty folder `scratch`.
    pub fn recover(
        &mut self,
        old: &Path,
        scratch: Option<&Path>,
        uses_log: bool,
    ) -> Result<RescueReport, RescueError> {
        let _lock = survivor::lock(old)?;
        let dir = self.create_dir()?;
        let copy = copy_path(&scratch_of(dir.as_ref(), scratch), 0);
        survivor::copy(old, &copy, uses_log, &mut |len| (self.progress)("copying", len))?;
        let hash_key = HashKey::new(random());
        let options = log_options(self.config);
        let progress = &mut |len| (self.progress)("applying the log", len);
        let survivor = if uses_log {
            Survivor::replay(&copy, ReplayEnd::WHOLE_LOG, hash_key, options, progress)?
        } else {
            Survivor::from_snapshot(&copy, hash_key).map_err(SurvivorError::from)?
        };
        if !uses_log && survivor.ledger.index() == 0 {
            return Err(RescueError::OnlyLog);
        }
        self.continue_from(survivor, old, dir, false)
    }

    /// Like [`Self::recover`], with the directories of several members, and without the entries
    /// from `index` on. Also returns why answers may be lost.
    pub fn recover_before(
        &mut self,
        index: u64,
        members: &[PathBuf],
        scratch: Option<&Path>,
    ) -> Result<(RescueReport, Vec<RecoveryDoubt>), RescueError> {
        let _locks = member_disks::lock_all(members)?;
        let dir = self.create_dir()?;
        let scratch = scratch_of(dir.as_ref(), scratch);
        let options = log_options(self.config);
        let mut disks = MemberDisks::new(index);
        for (nth, old) in members.iter().enumerate() {
            let copy = copy_path(&scratch, nth);
            survivor::copy(old, &copy, true, &mut |len| (self.progress)("copying", len))?;
            disks.add(old, &copy, options())?;
        }
        let progress = &mut |len| (self.progress)("applying the log", len);
        let state = disks.replay(HashKey::new(random()), options, progress)?;
        let report =
            self.continue_from(state.survivor, &state.dir, dir, state.doubts.is_empty())?;
        Ok((report, state.doubts))
    }

    fn continue_from(
        &mut self,
        survivor: Survivor,
        old: &Path,
        mut dir: Option<NewClusterDir>,
        is_lossless: bool,
    ) -> Result<RescueReport, RescueError> {
        let Survivor { identity, mut ledger, log, mut events, .. } = survivor;
        let source = (identity.cluster, identity.node.0);
        let members = addresses::of_directory(old);
        let mut report = self.describe(&ledger, source, &[members], log)?;
        report.is_lossless = is_lossless;
        let mut stored = StoredEvents::after(events.after(), dir.as_mut())?;
        while let Some(block) = events.read()? {
            (self.progress)("reading events", block.byte_len() as u64);
            stored.append(&block)?;
        }
        stored.count(&ledger, &mut report);
        let Some(dir) = dir else { return Ok(report) };
        self.complete(dir, mark_restored(&mut ledger, &report), report)
    }

    pub(super) fn create_dir(&self) -> Result<Option<NewClusterDir>, StorageError> {
        let identity = DataDirIdentity {
            cluster: ClusterId(random()),
            node: NodeId(1),
            incarnation: random() as u64,
        };
        let create = || NewClusterDir::create(&self.config.node.data, identity);
        (!self.is_verification).then(create).transpose()
    }

    /// Starts the report, and checks that a cluster can continue from this ledger now.
    pub(super) fn describe(
        &self,
        ledger: &Ledger,
        source: (ClusterId, u64),
        members: &[BackupMembers],
        log: SurvivorLog,
    ) -> Result<RescueReport, RescueError> {
        if ledger.index() == 0 {
            return Err(RescueError::Empty);
        }
        let now_ms = system_clock_ms();
        if now_ms + CLOCK_TOLERANCE_MS < ledger.now_ms()
            && !self.trusts_clock
            && !self.is_verification
        {
            return Err(RescueError::Clock(now_ms, ledger.now_ms()));
        }
        let groups = ledger.groups();
        let sales = ledger.shared_sales();
        let (drops, sales): (Vec<_>, Vec<_>) = (sales.iter())
            .filter(|sale| !sale.accepted_keys().is_empty())
            .partition(|sale| sale.marks.is_some() && ledger.line_of(sale.id).is_some());
        let drops =
            drops.iter().filter(|sale| !sale.settings().schedule().has_closed(ledger.now_ms()));
        let unfinished = ledger.restore_status().filter(|status| !status.is_selling());
        Ok(RescueReport {
            source,
            new: None,
            log,
            uncommitted: (
                ledger.index() - log.commit_index,
                ledger.sequence() - log.commit_sequence,
            ),
            missing_from_ms: unfinished.map_or(log.commit_ms, |status| status.missing_from_ms()),
            totals: ledger.totals(),
            events: 0,
            events_lost: groups
                .events_between(groups.last_unneeded(log.commit_sequence), log.commit_sequence),
            secrets: RescuedSecrets::Complete,
            sales_with_secrets: sales.iter().map(|sale| sale.name).collect(),
            drops_with_draws: drops.map(|sale| sale.name).collect(),
            is_lossless: false,
            stored_log: None,
            old_nodes: addresses::old_nodes(source.0, members, ledger),
        })
    }

    pub(super) fn complete(
        &mut self,
        dir: NewClusterDir,
        image: Image,
        report: RescueReport,
    ) -> Result<RescueReport, RescueError> {
        let new = Some((dir.identity().cluster, image.sequence() + 1));
        let mut before = 0;
        dir.complete(image, self.config.log.backend, |written| {
            (self.progress)(
                "writing the ledger",
                written - std::mem::replace(&mut before, written),
            );
        })?;
        Ok(RescueReport { new, ..report })
    }
}

/// The events of the new cluster. A verification only counts them.
pub(super) struct StoredEvents<'a> {
    dir: Option<&'a mut NewClusterDir>,
    /// The sequence before each run of events, and its last one.
    runs: Vec<(u64, u64)>,
}

impl<'a> StoredEvents<'a> {
    pub(super) fn after(
        sequence: u64,
        mut dir: Option<&'a mut NewClusterDir>,
    ) -> Result<Self, StorageError> {
        dir.iter_mut().try_for_each(|dir| dir.start_events(sequence))?;
        Ok(Self { dir, runs: Vec::new() })
    }

    pub(super) fn append(&mut self, block: &EventBlock) -> Result<(), StorageError> {
        match self.runs.last_mut().filter(|(_, last)| *last + 1 == block.first()) {
            Some((_, last)) => *last = block.last(),
            None => self.runs.push((block.first() - 1, block.last())),
        }
        self.dir.iter_mut().try_for_each(|dir| dir.append(block))
    }

    pub(super) fn count(self, ledger: &Ledger, report: &mut RescueReport) {
        let unneeded = ledger.groups().last_unneeded(report.log.commit_sequence);
        for (after, last) in self.runs {
            report.events += last - after;
            let needed = last.saturating_sub(after.max(unneeded));
            report.events_lost = report.events_lost.saturating_sub(needed);
        }
    }
}

/// Where a recovery keeps its copy of the old directory with this position.
pub fn copy_path(scratch: &Path, nth: usize) -> PathBuf {
    scratch.join(format!("{nth}.copy"))
}

fn scratch_of(dir: Option<&NewClusterDir>, for_verification: Option<&Path>) -> PathBuf {
    match dir {
        Some(dir) => dir.scratch().as_path().into(),
        None => for_verification.expect("a verification has a folder for the copy").into(),
    }
}

fn log_options(config: &Config) -> impl Fn() -> LogOptions + use<> {
    let open_timeout = config.log.open_timeout;
    move || LogOptions { open_timeout, ..LogOptions::default() }
}

pub(super) fn mark_restored(ledger: &mut Ledger, report: &RescueReport) -> Image {
    let now_ms = system_clock_ms();
    let mut resume_after = now_ms.max(1) * SEQUENCES_PER_MS;
    // The clock of an earlier restore was ahead.
    if resume_after <= ledger.sequence() {
        resume_after += ledger.sequence();
    }
    if report.is_lossless {
        ledger.mark_lossless(report.source.0, resume_after, now_ms);
    } else {
        // A ledger that was still paused lacks what its own restore has lacked.
        let has_log = report.stored_log.as_ref().is_some_and(|log| log.is_applied);
        let is_exact = has_log && !ledger.is_paused();
        ledger.mark_restored(report.source.0, resume_after, now_ms);
        if is_exact {
            ledger.note_log();
        }
        ledger.widen_gap(report.log.commit_sequence, report.log.commit_ms);
    }
    ledger.set_old_nodes(report.old_nodes.clone());
    ledger.freeze().upgraded()
}

pub(super) fn random() -> u128 {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("the operating system has random numbers");
    u128::from_le_bytes(bytes)
}
