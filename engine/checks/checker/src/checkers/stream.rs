//! Invariant 8: the event stream contains exactly the changes in the committed log, in the same
//! order and without gaps. It is identical on all nodes.
//!
//! Events are checked when a node creates them, when it opens its files, and when it reads or
//! delivers them. A node must keep its durable events until retention deletes them, and retention
//! must not delete events that a consumer group still needs.
//!
//! Deliberately not here: which member should receive which events (`groups`).

use std::collections::{BTreeMap, BTreeSet};

use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::event::EventRecord;

use super::setup::violation;

/// The events of one node.
#[derive(Debug, Default)]
struct NodeEventState {
    /// The sequence of the next event that the node creates.
    next: u64,
    /// The durable events that its files must contain.
    durable: BTreeSet<u64>,
    /// The last sequence that retention has deleted.
    dropped_upto: u64,
}

/// Tracks the events of all nodes and compares them with the model's timeline.
#[derive(Debug, Default)]
pub struct StreamChecker {
    /// The number of checked events.
    pub checks: u64,
    nodes: BTreeMap<u64, NodeEventState>,
}

impl StreamChecker {
    /// Records that a node has loaded its ledger. `next` is the sequence of the next event that the
    /// node creates.
    pub fn on_ledger_loaded(&mut self, node: u64, next: u64) {
        self.nodes.entry(node).or_default().next = next;
    }

    /// Checks events that a node has created.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_made(
        &mut self,
        node: u64,
        events: &[EventRecord],
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let next = &mut self.nodes.entry(node).or_default().next;
        for event in events {
            if event.sequence() != *next {
                return violation!(
                    "stream",
                    "node {node} creates event {}, expected {next}",
                    event.sequence()
                );
            }
            *next += 1;
        }
        events.iter().try_for_each(|event| self.check_event(node, "creates", event, timeline))
    }

    /// Compares one event with the log. `verb` says in an error message what the node does with the
    /// event.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_event(
        &mut self,
        node: u64,
        verb: &str,
        event: &EventRecord,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let expected = timeline.event(event.sequence());
        if expected.is_some() && event.event().as_ref() == expected {
            return Ok(());
        }
        violation!(
            "stream",
            "node {node} {verb} event {}, {:?}, expected {expected:?}",
            event.sequence(),
            event.event()
        )
    }

    /// Records that these events are now durable in the node's files.
    pub fn on_synced(&mut self, node: u64, sequences: impl Iterator<Item = u64>) {
        self.nodes.entry(node).or_default().durable.extend(sequences);
    }

    /// Records that the node's event files were deleted, damaged, or restored to an earlier state.
    pub fn on_files_lost(&mut self, node: u64) {
        self.nodes.entry(node).or_default().durable.clear();
    }

    /// Checks the events and the next sequence of a node's files when they are opened. `upto` is
    /// the last event of the recovered ledger.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_opened<'a>(
        &mut self,
        node: u64,
        upto: u64,
        events: impl Iterator<Item = &'a EventRecord>,
        next: u64,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        if next != upto + 1 {
            return violation!(
                "stream",
                "node {node} recovers event {upto}, but its files continue with {next}"
            );
        }
        let mut present = BTreeSet::new();
        for event in events {
            if event.sequence() > upto {
                let sequence = event.sequence();
                return violation!(
                    "stream",
                    "node {node} recovers event {upto}, but its files already contain {sequence}"
                );
            }
            self.check_event(node, "stores", event, timeline)?;
            present.insert(event.sequence());
        }
        let node_events = self.nodes.entry(node).or_default();
        if let Some(lost) =
            node_events.durable.range(..=upto).find(|sequence| !present.contains(*sequence))
        {
            return violation!(
                "stream",
                "event {lost} was durable on node {node}, but is missing after recovering event {upto}"
            );
        }
        // After a restart, the node applies the log again, and so may create events that retention
        // had already deleted. The node may delete these again at any time, so its files need not
        // keep them.
        node_events.durable = present.split_off(&(node_events.dropped_upto + 1));
        Ok(())
    }

    /// Checks that a node may delete all its events up to `upto`. `index` is the log index of its
    /// ledger. The consumer groups at this index determine which events are still needed.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_dropped(
        &mut self,
        node: u64,
        upto: u64,
        index: u64,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let first_needed = timeline.first_needed_event(index);
        if upto >= first_needed {
            return violation!(
                "stream",
                "node {node} deletes event {upto} at index {index}, but {first_needed} is still needed"
            );
        }
        let node_events = self.nodes.entry(node).or_default();
        node_events.dropped_upto = node_events.dropped_upto.max(upto);
        node_events.durable = node_events.durable.split_off(&(upto + 1));
        Ok(())
    }

    /// Records that the node lacks events up to `upto`, and that no other node has them.
    pub fn on_unavailable(&mut self, node: u64, upto: u64) {
        let node_events = self.nodes.entry(node).or_default();
        node_events.dropped_upto = node_events.dropped_upto.max(upto);
    }

    /// Checks a node's statement that `first` is its first retained event.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_first_event(&mut self, node: u64, first: u64) -> Result<(), Violation> {
        self.checks += 1;
        let dropped = self.nodes.get(&node).map_or(0, |node_events| node_events.dropped_upto);
        if first <= dropped + 1 {
            return Ok(());
        }
        violation!(
            "stream",
            "node {node} reports {first} as its first event, but has only deleted events up to {dropped}"
        )
    }
}
