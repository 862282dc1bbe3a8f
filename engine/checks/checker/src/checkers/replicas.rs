//! Invariant 10: ledgers at the same index are identical, byte for byte. A ledger that is loaded
//! from a snapshot and applies the later entries has the same state as one that applies the whole
//! log. All ledgers agree with the model.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;

use super::setup::violation;

/// The entries that a node has applied since its ledger was last checked, and the data that they
/// may have changed.
#[derive(Debug, Default)]
pub struct AppliedEntries {
    /// The index of the ledger at the last check. The first of the entries has the next index.
    pub after: u64,
    /// The index of the last entry.
    pub last: u64,
    /// Products that may have changed.
    pub products: BTreeSet<u64>,
    /// Ids that may have changed.
    pub ids: BTreeSet<u128>,
    /// Whether consumer groups may have changed.
    pub touches_groups: bool,
}

/// Compares the ledgers of all nodes with each other, with the model, and with a replay of the log.
/// Report each committed entry and each applied entry, in order.
pub struct ReplicaChecker {
    /// The number of comparisons.
    pub checks: u64,
    digest_every: u64,
    applied: BTreeMap<u64, AppliedEntries>,
    /// For each index, the first node that reached it, and the digest of its ledger.
    digests: BTreeMap<u64, (u64, u64)>,
    /// A ledger that applies the whole log and loads no snapshots, and the entries that it has not
    /// applied yet.
    pub(super) replayed: Ledger,
    not_replayed: Vec<LogEntry>,
}

impl std::fmt::Debug for ReplicaChecker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicaChecker").field("checks", &self.checks).finish_non_exhaustive()
    }
}

impl ReplicaChecker {
    /// Creates a checker for replicas that start with an empty ledger. Digests are compared at each
    /// multiple of `digest_every`, and at the end. 0 disables them.
    pub fn new(settings: LedgerSettings, digest_every: u64) -> Self {
        Self {
            checks: 0,
            digest_every,
            applied: BTreeMap::new(),
            digests: BTreeMap::new(),
            replayed: Ledger::new(settings, HashKey::new(1)),
            not_replayed: Vec::new(),
        }
    }

    /// Records a committed entry when the first node applies it.
    pub fn on_committed(&mut self, entry: &LogEntry) {
        self.not_replayed.push(entry.clone());
    }

    /// Records that the process of a node has restarted. Report its ledger next.
    pub fn on_restart(&mut self, node: u64) {
        self.applied.remove(&node);
    }

    /// Records that a node has applied an entry. If the node applied several entries at once,
    /// `ledger` is already beyond `index`, and the result is `None`. Otherwise this method checks
    /// the ledger, and returns the entries since the last check and what they may have changed.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_applied(
        &mut self,
        node: u64,
        index: u64,
        timeline: &Timeline,
        ledger: &Ledger,
    ) -> Result<Option<AppliedEntries>, Violation> {
        let entries = self.applied.entry(node).or_insert_with(|| AppliedEntries {
            after: index - 1,
            last: index - 1,
            ..AppliedEntries::default()
        });
        if index != entries.last + 1 {
            return violation!(
                "replicas",
                "node {node} applies entry {index}, but its last entry was {}",
                entries.last
            );
        }
        entries.last = index;
        if let Some(results) = timeline.applied_entry(index) {
            entries.products.extend(&results.products);
            entries.ids.extend(&results.ids);
            entries.touches_groups |= results.touches_groups;
        }
        if ledger.index() < index {
            return violation!(
                "replicas",
                "node {node} reports entry {index} as applied, but its ledger is at index {}",
                ledger.index()
            );
        }
        if ledger.index() > index {
            return Ok(None);
        }
        let entries = std::mem::take(entries);
        self.applied.insert(
            node,
            AppliedEntries { after: index, last: index, ..AppliedEntries::default() },
        );
        self.compare(node, &entries, timeline, ledger)?;
        Ok(Some(entries))
    }

    fn compare(
        &mut self,
        node: u64,
        entries: &AppliedEntries,
        timeline: &Timeline,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let index = entries.last;
        let sequence = timeline.sequence_at(index);
        if ledger.position() != timeline.at(index) || ledger.sequence() != sequence {
            return violation!(
                "replicas",
                "node {node} is at {:?} with event {}, but the log is at {:?} with event {sequence}",
                ledger.position(),
                ledger.sequence(),
                timeline.at(index)
            );
        }
        for product in &entries.products {
            if let Err(difference) = timeline.compare_product(*product, ledger) {
                return violation!("replicas", "node {node}: {difference}");
            }
        }
        if (entries.after + 1..=index).any(|index| timeline.changes_access(index))
            && let Err(difference) = timeline.compare_access(ledger)
        {
            return violation!("replicas", "node {node}: {difference}");
        }
        for id in &entries.ids {
            if let Err(difference) = timeline.compare_record(*id, ledger) {
                return violation!("replicas", "node {node}: {difference}");
            }
        }
        // Only the groups of the first node that reaches this index are compared with the model. A
        // difference on another node shows in the digests.
        if entries.touches_groups
            && index == timeline.last_index()
            && let Err(difference) = timeline.compare_groups(ledger)
        {
            return violation!("groups", "node {node}: {difference}");
        }
        if index == timeline.last_index()
            && let Err(difference) = timeline.compare_lines(ledger)
        {
            return violation!("replicas", "node {node}: {difference}");
        }
        if self.digest_every != 0 && index.is_multiple_of(self.digest_every) {
            self.check_digest(node, ledger)
        } else {
            Ok(())
        }
    }

    /// Checks that this ledger has the same digest as the first ledger that was reported at its
    /// index.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_digest(&mut self, node: u64, ledger: &Ledger) -> Result<(), Violation> {
        self.checks += 1;
        let digest = ledger.digest();
        let (first, expected) = *self.digests.entry(ledger.index()).or_insert((node, digest));
        if expected == digest {
            return Ok(());
        }
        violation!("replicas", "nodes {first} and {node} differ at index {}", ledger.index())
    }

    /// Checks a ledger that a node has loaded from a snapshot. `index` is the index of the
    /// snapshot.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_installed(
        &mut self,
        node: u64,
        index: u64,
        timeline: &Timeline,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        self.checks += 1;
        if index > timeline.last_index() {
            return violation!(
                "replicas",
                "node {node} has a snapshot of index {index}, which no node has applied"
            );
        }
        self.applied.insert(
            node,
            AppliedEntries { after: index, last: index, ..AppliedEntries::default() },
        );
        // If the node has already applied entries after the snapshot, the state at the index of the
        // snapshot no longer exists.
        if ledger.index() != index {
            return Ok(());
        }
        match timeline.compare_ledger(ledger) {
            Ok(()) => Ok(()),
            Err(difference) => violation!(
                "replicas",
                "node {node} has loaded a snapshot that differs from the replayed log: {difference}"
            ),
        }
    }

    /// Checks the final states. Call this when nothing is in flight. All ledgers must be at the
    /// last index, and must equal the ledger that has applied the whole log.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_idle(
        &mut self,
        nodes: &[(u64, &Ledger)],
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        for entry in self.not_replayed.drain(..) {
            let data: &[u8] = if entry.kind == EntryKind::Membership { &[] } else { &entry.data };
            self.replayed
                .apply(entry.index, entry.term, data, &mut DiscardEffects)
                .expect("the model has already decoded this entry");
        }
        for (node, ledger) in nodes {
            self.checks += 1;
            if ledger.index() != timeline.last_index() {
                return violation!(
                    "replicas",
                    "nothing is in flight, but node {node} is at index {}, and the log at {}",
                    ledger.index(),
                    timeline.last_index()
                );
            }
            if self.digest_every != 0 && ledger.digest() != self.replayed.digest() {
                let difference = timeline.compare_ledger(ledger).err().unwrap_or_default();
                return violation!(
                    "replicas",
                    "node {node} differs from a replay of the whole log: {difference}"
                );
            }
        }
        if let Some((node, ledger)) = nodes.first()
            && let Err(difference) = timeline.compare_ledger(ledger)
        {
            return violation!("replicas", "node {node}: {difference}");
        }
        Ok(())
    }
}
