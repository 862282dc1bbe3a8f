//! The methods of [`Checkers`] for the event stream. The test reports each event that a node
//! creates, stores, reads, delivers or deletes.
//!
//! If the test simulates disks that lose synced data, parts of the log can be lost. Then the events
//! are not checked. Deliberately not here: the checks themselves ([`super::stream`] and
//! [`super::groups`]).

use sluice_model::history::RecordedDelivery;
use sluice_model::violation::Violation;
use sluice_protocol::event::EventRecord;

use super::Checkers;
use super::groups::EffectTable;
use super::setup::OpenedEventFiles;

impl Checkers {
    /// Reports that a node has opened its event files. Call this before the node creates new
    /// events.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_events_opened(
        &mut self,
        node: u64,
        opened: OpenedEventFiles<'_>,
    ) -> Result<(), Violation> {
        let OpenedEventFiles { last_event, events, next, dropped_up_to } = opened;
        self.stream.on_ledger_loaded(node, last_event + 1);
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.stream.on_unavailable(node, self.setup.gap_end.unwrap_or(0));
        self.stream.check_first_event(node, dropped_up_to + 1)?;
        self.stream.check_opened(node, last_event, events.iter(), next, &self.run_checkers.timeline)
    }

    /// Reports that a received snapshot has replaced the ledger of a node. `next` is the sequence
    /// of the next event that the node creates.
    pub fn on_events_reset(&mut self, node: u64, next: u64) {
        self.stream.on_ledger_loaded(node, next);
    }

    /// Reports that a node has created events. Report the log entries that caused them first.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_events_made(&mut self, node: u64, events: &[EventRecord]) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.stream.check_made(node, events, &self.run_checkers.timeline)
    }

    /// Reports that these events are now durable on the node.
    pub fn on_events_synced(&mut self, node: u64, sequences: impl Iterator<Item = u64>) {
        self.stream.on_synced(node, sequences);
    }

    /// Reports that the test has removed durable events from the node's disk.
    pub fn on_events_lost(&mut self, node: u64) {
        self.stream.on_files_lost(node);
    }

    /// Reports that a node has deleted its events up to the sequence `upto`, while its ledger was
    /// at the log index `index`.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_events_dropped(&mut self, node: u64, upto: u64, index: u64) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.stream.check_dropped(node, upto, index, &self.run_checkers.timeline)
    }

    /// Checks the answer of a node to a fetch request.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_delivery(
        &mut self,
        node: u64,
        delivery: &RecordedDelivery,
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.groups.check_delivery(node, delivery, &mut self.stream, &self.run_checkers.timeline)
    }

    /// Checks the effects that the consumers of each group have recorded. Call this when no request
    /// is in flight and every group has reached the end of the stream.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_effects<'a>(
        &mut self,
        tables: impl Iterator<Item = (u32, &'a EffectTable)>,
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.groups.check_idle(tables, &self.run_checkers.timeline)
    }

    /// Reports that a node lacks events up to the sequence `upto` and cannot get them, because
    /// retention has deleted them on all nodes.
    pub fn on_events_unavailable(&mut self, node: u64, upto: u64) {
        self.stream.on_unavailable(node, upto);
    }

    /// Checks events that were read from the node's files.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_events_read(
        &mut self,
        node: u64,
        events: &[EventRecord],
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        events.iter().try_for_each(|event| {
            self.stream.check_event(node, "reads", event, &self.run_checkers.timeline)
        })
    }
}
