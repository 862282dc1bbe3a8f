//! The settings of the checkers, the descriptions that the test passes to them, and their results.

use std::collections::BTreeMap;

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{HardState, LogEntry, Membership};
use sluice_model::model::{CheckoutCase, PaymentCase};
use sluice_protocol::ClusterId;
use sluice_protocol::event::EventRecord;
use sluice_protocol::operation::Operation;

/// The settings of a run. Start with [`CheckerSetup::new`] and change single fields.
#[derive(Clone, Debug)]
pub struct CheckerSetup {
    /// The initial nodes.
    pub nodes: Vec<u64>,
    /// The membership in the first snapshot of the cluster, which has index 0.
    pub members: Membership,
    /// The ledger settings in the first image.
    pub settings: LedgerSettings,
    /// If the first image is that of an empty ledger which was restored, the last sequence that the
    /// restore has skipped.
    pub gap_end: Option<u64>,
    /// The digests of the ledgers are compared at each multiple of this log index, and at the end.
    /// 0 disables this. Each comparison reads the whole state.
    pub digest_every: u64,
    /// The longest time in microseconds until the answer to a call that was sent after
    /// [`super::Checkers::on_faults_ended`]: the time budget plus a tolerance.
    pub wait_us_max: u64,
    /// How much faster or slower the clock of a node can run, in parts per million.
    pub drift_ppm_max: u64,
    /// Whether a quorum always keeps its synced data. If not, acknowledged outcomes can be lost, so
    /// ledgers, logs and answers are not compared with each other.
    pub disks_are_reliable: bool,
    /// Whether to search for a sequential order of the calls. This is only fast enough for small
    /// runs (see the module `search`).
    pub searches_order: bool,
}

impl CheckerSetup {
    /// Default settings for a cluster with these voters and reliable disks.
    pub fn new(voters: &[u64]) -> Self {
        Self {
            nodes: voters.to_vec(),
            members: Membership { voters: voters.to_vec(), ..Membership::default() },
            settings: LedgerSettings::default(),
            gap_end: None,
            digest_every: 512,
            wait_us_max: 15_000_000,
            drift_ppm_max: 0,
            disks_are_reliable: true,
            searches_order: false,
        }
    }
}

/// The cluster that a restored one replaces.
pub(super) const LOST_CLUSTER: ClusterId = ClusterId(1);

/// The ledger in the first image. The arguments are fields of [`CheckerSetup`].
pub fn first_ledger(settings: LedgerSettings, gap_end: Option<u64>) -> Ledger {
    let mut ledger = Ledger::new(settings, HashKey::new(1));
    if let Some(gap_end) = gap_end {
        ledger.mark_restored(LOST_CLUSTER, gap_end, 0);
    }
    ledger
}

/// The content of a disk when a process is about to recover from it.
#[derive(Clone, Copy, Debug)]
pub struct RecoveredDisk<'a> {
    /// Raft's hard state.
    pub hard_state: HardState,
    /// Index and term of the snapshot from which the node recovers. (0, 0) for the first snapshot
    /// of the cluster, and if there is none.
    pub snapshot: (u64, u64),
    /// The log as read from disk. It may include entries that are also in the snapshot.
    pub log: &'a [LogEntry],
}

/// An action that only a running member with an intact disk may perform. Do not report attempts
/// without effect, such as a vote request that all peers reject, or an answer that says nothing
/// about the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberAction {
    /// The node granted or requested a vote (not a pre-vote), and a peer accepted it.
    Vote,
    /// The node sent a message that only leaders send, and a peer accepted it.
    Lead,
    /// The node answered a client with something other than `Busy`, `NotLeader` or
    /// `OutcomeUnknown`.
    Serve,
}

/// The numbers of answers and checks in a run. They show whether the checkers had anything to
/// check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckCounts {
    /// The number of answers by status.
    pub statuses: BTreeMap<String, u64>,
    /// The number of unanswered calls.
    pub unanswered: u64,
    /// The number of checks per checker.
    pub checks: BTreeMap<&'static str, u64>,
    /// The highest index that any node has applied.
    pub committed: u64,
    /// Each occurrence of a rare case of a checkout in the log.
    pub checkout_cases: Vec<CheckoutCase>,
    /// Those of payments.
    pub payment_cases: Vec<PaymentCase>,
    /// For each kind of request, the calls whose answer the model has computed from the log.
    pub logged_requests: BTreeMap<Operation, u64>,
}

/// The content of a node's event files when they are opened.
#[derive(Clone, Copy, Debug)]
pub struct OpenedEventFiles<'a> {
    /// The sequence of the last event of the recovered ledger.
    pub last_event: u64,
    /// All readable events, in order.
    pub events: &'a [EventRecord],
    /// The sequence of the next event to be written.
    pub next: u64,
    /// The sequence of the last event that the files report as deleted by retention.
    pub dropped_up_to: u64,
}

/// Returns a [`Violation`] as an error.
macro_rules! violation {
    ($checker:literal, $($what:tt)+) => {
        Err(sluice_model::violation::Violation { checker: $checker, what: format!($($what)+) })
    };
}
pub(crate) use violation;

/// If disks are unreliable, the complete ledger is checked after each entry whose index is a
/// multiple of this number. The check reads all reservations, so it is too slow for every entry.
pub(super) const FULL_CHECK_EVERY_ENTRIES: u64 = 256;
