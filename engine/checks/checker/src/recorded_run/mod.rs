//! Checks a run of real processes after it has ended. The evidence consists of the requests and
//! replies of the clients, and of the logs and snapshots on the disks of the nodes.
//!
//! The log is checked first, and then the calls in the order in which they were recorded. Each
//! answer contains a log index, and is compared with the state at that index. The recorded order
//! shows which answers the clients had received before a request was sent. The time at which a node
//! applied an entry is not needed. After a violation, the other checkers continue.
//!
//! - [`frames`]: converts recorded frames to calls and replies
//! - `merge_logs`: creates the committed log from the logs of the nodes
//!
//! Deliberately not here: invariants that cannot be checked from outside a process. These are the
//! number of disks that had an entry when it was applied (`quorum`), the tokens of the gate
//! (`gate`), and messages of nodes that must not send any (`exclusion`). `liveness` is not checked
//! either: a client can stop waiting for an answer, so a call without an answer is no violation.

pub mod frames;
mod merge_logs;

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_model::history::{CallId, RecordedCall, RecordedReply};
use sluice_protocol::ProductId;
use sluice_protocol::response::LedgerPosition;

pub use self::merge_logs::StoppedNodeLog;
use self::merge_logs::merge_logs;
use crate::checkers::{CheckCounts, RunCheckers, Violation};

/// An action of a client. Calls are numbered in the order in which they were sent.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "half of all events are of the larger kind")]
pub enum ClientEvent {
    /// The client sent a request for one item. The event is recorded before the server can receive
    /// the request.
    Sent(RecordedCall),
    /// The client received the answer to a call at this time, in microseconds. The event is
    /// recorded after the server has sent the answer.
    Answered(CallId, u64, RecordedReply),
}

/// The image of a ledger from a snapshot.
#[derive(Clone, Debug)]
pub struct SnapshotImage {
    /// The node id.
    pub node: u64,
    /// The log index of the snapshot.
    pub index: u64,
    /// The sections of the image.
    pub sections: Vec<Vec<u8>>,
}

impl SnapshotImage {
    /// Returns the log index and the ledger time if the image contains no products and no records.
    pub fn empty_at(&self) -> Option<LedgerPosition> {
        let sections = self.sections.iter().map(Vec::as_slice);
        let ledger = Ledger::from_sections(sections, 0, HashKey::new(SEED)).ok()?;
        let is_empty =
            ledger.totals().records == 0 && ledger.products_from(ProductId(0)).next().is_none();
        is_empty.then(|| ledger.position())
    }
}

/// Everything that was recorded of a run.
#[derive(Clone, Debug, Default)]
pub struct RunEvidence {
    /// The actions of all clients, in the order in which they were recorded.
    pub events: Vec<ClientEvent>,
    /// The logs in the order in which they were read: the last log of each node, and possibly
    /// earlier ones.
    pub logs: Vec<StoppedNodeLog>,
    /// The snapshots that existed at the end of the run.
    pub images: Vec<SnapshotImage>,
}

/// The result of the checks.
#[derive(Clone, Debug)]
pub struct RunVerdict {
    /// How often each checker was used.
    pub check_counts: CheckCounts,
    /// The first violation that each checker found, in the order in which they were found.
    pub violations: Vec<Violation>,
}

impl RunVerdict {
    /// Returns the checkers that had nothing to check.
    pub fn unused_checkers(&self) -> Vec<&'static str> {
        let unused = self.check_counts.checks.iter().filter(|(_, checks)| **checks == 0);
        unused.map(|(checker, _)| *checker).collect()
    }

    fn add_violation(&mut self, violation: Violation) {
        if self.violations.iter().all(|reported| reported.checker != violation.checker) {
            self.violations.push(violation);
        }
    }

    fn add_result(&mut self, result: Result<(), Violation>) {
        if let Err(violation) = result {
            self.add_violation(violation);
        }
    }
}

/// The node id under which the committed log is replayed. No real node has this id.
const REPLAY_NODE: u64 = 0;

/// The seed for the hash keys of the ledgers in this module. The replayed ledger uses `SEED`, and
/// the images of node N use `SEED + N`. If the state of a ledger depended on its hash key, the
/// ledgers would differ, and a checker would report it.
const SEED: u128 = 5;

impl RunEvidence {
    /// Returns the committed log from index 1.
    ///
    /// # Errors
    /// A message if a part of the log is missing.
    pub fn committed_log(&self) -> Result<Vec<LogEntry>, String> {
        merge_logs(&self.logs)
    }

    /// Checks the run.
    ///
    /// # Errors
    /// A message if the evidence is incomplete: a part of the log is missing, or there is no valid
    /// image.
    pub fn check(&self) -> Result<RunVerdict, String> {
        let (mut ledgers, mut invalid_images) = (Vec::new(), Vec::new());
        for image in &self.images {
            let sections = image.sections.iter().map(Vec::as_slice);
            match Ledger::from_sections(sections, 0, HashKey::new(SEED + u128::from(image.node))) {
                Ok(ledger) => ledgers.push((image.node, ledger)),
                Err(error) => invalid_images.push((image, error)),
            }
        }
        // Requests can raise the settings, so the oldest image is nearest to the first ones.
        let settings = ledgers
            .iter()
            .min_by_key(|(_, ledger)| ledger.index())
            .map(|(_, ledger)| ledger.settings())
            .ok_or("no snapshot with a valid image was found")?;
        let committed = self.committed_log()?;
        let mut checker = RecordedRunChecker::new(settings);
        checker.check_logs(&self.logs);
        let replayed = checker.replay(&committed, settings, &ledgers);
        checker.check_logs_against_committed(&self.logs);
        for (SnapshotImage { node, index, .. }, error) in invalid_images {
            let what = format!(
                "node {node} has a snapshot at index {index} that cannot be loaded: {error}"
            );
            checker.verdict.add_violation(Violation { checker: "replicas", what });
        }
        checker.check_images(&ledgers);
        checker.check_final_states(&self.logs, &committed, ledgers);
        checker.check_calls(&self.events);
        Ok(checker.finish(&replayed))
    }
}

/// Runs the checkers on the evidence of one run and collects the violations.
struct RecordedRunChecker {
    checkers: RunCheckers,
    verdict: RunVerdict,
}

impl RecordedRunChecker {
    fn new(settings: LedgerSettings) -> Self {
        // Digests are compared only at the indexes of the images and at the end.
        let checkers = RunCheckers::new(settings, u64::MAX);
        Self {
            checkers,
            verdict: RunVerdict { check_counts: CheckCounts::default(), violations: Vec::new() },
        }
    }

    /// Compares the logs with each other, before it is known which entries are committed.
    fn check_logs(&mut self, logs: &[StoppedNodeLog]) {
        for log in logs {
            let RunCheckers { raft, timeline, .. } = &mut self.checkers;
            self.verdict.add_result(raft.check_log(
                log.node,
                log.hard_state,
                &log.entries,
                timeline,
            ));
        }
    }

    /// Replays the committed log with the model and with a ledger, and compares the two after each
    /// entry. Returns the ledger.
    fn replay(
        &mut self,
        committed: &[LogEntry],
        settings: LedgerSettings,
        images: &[(u64, Ledger)],
    ) -> Ledger {
        let mut ledger = Ledger::new(settings, HashKey::new(SEED));
        let image_indexes: BTreeSet<u64> = images.iter().map(|(_, image)| image.index()).collect();
        for entry in committed {
            let RunCheckers { timeline, replicas, .. } = &mut self.checkers;
            let applied = timeline.replay(entry).and_then(|()| apply(&mut ledger, entry));
            if let Err(what) = applied {
                self.verdict.add_violation(Violation { checker: "replicas", what });
                break;
            }
            replicas.on_committed(entry);
            match replicas.on_applied(REPLAY_NODE, entry.index, timeline, &ledger) {
                Ok(Some(entries)) => {
                    let result = self.checkers.check_entries(REPLAY_NODE, &entries, &ledger);
                    self.verdict.add_result(result);
                }
                Ok(None) => {}
                Err(violation) => self.verdict.add_violation(violation),
            }
            if image_indexes.contains(&entry.index) {
                self.verdict.add_result(self.checkers.replicas.check_digest(REPLAY_NODE, &ledger));
            }
        }
        ledger
    }

    /// Checks that the committed entries of each log are those of the committed log. If a node was
    /// stopped cleanly at the end, all its entries up to the end of the committed log are checked,
    /// also those beyond its own commit index.
    fn check_logs_against_committed(&mut self, logs: &[StoppedNodeLog]) {
        let RunCheckers { raft, timeline, .. } = &mut self.checkers;
        for log in logs {
            let committed_upto = if log.is_final {
                timeline.last_index()
            } else {
                log.hard_state.commit.max(log.applied)
            };
            for entry in log.entries.iter().filter(|entry| entry.index <= committed_upto) {
                self.verdict.add_result(raft.check_applied(log.node, entry, timeline));
            }
        }
    }

    /// Compares the ledger of each snapshot with the model and with the replayed ledger.
    fn check_images(&mut self, images: &[(u64, Ledger)]) {
        for (node, ledger) in images {
            let index = ledger.index();
            let RunCheckers { replicas, timeline, .. } = &mut self.checkers;
            self.verdict.add_result(replicas.check_installed(*node, index, timeline, ledger));
            if index > 0 {
                self.verdict.add_result(replicas.check_digest(*node, ledger));
            }
            self.verdict.add_result(self.checkers.check_ledger(*node, ledger));
        }
    }

    /// Checks that each node has the correct final state: its newest image, with the later entries
    /// of its own log applied. If the node's log ends early, the rest of the committed log is
    /// applied too.
    fn check_final_states(
        &mut self,
        logs: &[StoppedNodeLog],
        committed: &[LogEntry],
        images: Vec<(u64, Ledger)>,
    ) {
        let mut newest: BTreeMap<u64, Ledger> = BTreeMap::new();
        for (node, ledger) in images {
            let newest_index = newest.get(&node).map_or(0, Ledger::index);
            if ledger.index() >= newest_index {
                newest.insert(node, ledger);
            }
        }
        for (node, ledger) in &mut newest {
            let own_entries = logs
                .iter()
                .filter(|log| log.is_final && log.node == *node)
                .flat_map(|log| &log.entries);
            for entry in own_entries.chain(committed) {
                if entry.index == ledger.index() + 1
                    && entry.index <= committed.len() as u64
                    && let Err(what) = apply(ledger, entry)
                {
                    self.verdict.add_violation(Violation { checker: "replicas", what });
                }
            }
        }
        let nodes: Vec<(u64, &Ledger)> =
            newest.iter().map(|(node, ledger)| (*node, ledger)).collect();
        let RunCheckers { replicas, timeline, .. } = &mut self.checkers;
        self.verdict.add_result(replicas.check_idle(&nodes, timeline));
    }

    fn check_calls(&mut self, events: &[ClientEvent]) {
        for event in events {
            match event {
                ClientEvent::Sent(call) => drop(self.checkers.on_request(call.clone())),
                ClientEvent::Answered(id, at_us, reply) => {
                    for violation in self.checkers.check_reply(*id, reply) {
                        self.verdict.add_violation(violation);
                    }
                    self.checkers.history.record_reply(*id, *at_us, reply.clone());
                }
            }
        }
    }

    fn finish(mut self, replayed: &Ledger) -> RunVerdict {
        let RunCheckers { finality, outcome, .. } = &mut self.checkers;
        self.verdict.add_result(finality.check_idle(replayed, outcome));
        for result in self.checkers.check_totals() {
            self.verdict.add_result(result);
        }
        self.verdict.check_counts = self.checkers.check_counts();
        self.verdict
    }
}

fn apply(ledger: &mut Ledger, entry: &LogEntry) -> Result<(), String> {
    let data: &[u8] = if entry.kind == EntryKind::Membership { &[] } else { &entry.data };
    let applied = ledger.apply(entry.index, entry.term, data, &mut DiscardEffects);
    applied.map(drop).map_err(|error| format!("entry {} cannot be applied: {error}", entry.index))
}
