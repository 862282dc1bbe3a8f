//! The holds of one frame, grouped into at most two messages to the replica.

use sluice_protocol::response::LedgerPosition;

use super::Frontend;
use super::hold_attempt::HoldAttempt;
use super::pending_frames::PendingFrame;
use crate::gate::LentTokens;
use crate::ledger::command::{CartCommand, CommandBatch};
use crate::request::{ReplicaOperation, ReplicaRequest, ReplyItems, RequestOrigin};

/// The holds of one frame that the replica must handle.
#[derive(Debug)]
pub(super) struct RoutedHolds {
    /// The key of the frame. `None` if there is no frame yet.
    pub(super) frame: Option<u32>,
    /// The holds that the replica proposes to the log.
    pub(super) commands: RoutedItems,
    /// The holds that the replica first checks against the ledger.
    pub(super) ledger_checks: RoutedItems,
}

/// The items of one message to the replica.
#[derive(Debug, Default)]
pub(super) struct RoutedItems {
    commands: Vec<CartCommand>,
    /// The position of each in its frame.
    item_indexes: Vec<u16>,
    /// The ledger time before their tickets were verified.
    verified_ms: u64,
}

impl RoutedHolds {
    /// `applied` must have been loaded before any of the holds is decided.
    pub(super) fn new(frame: Option<u32>, applied: LedgerPosition) -> Self {
        let items = || RoutedItems { verified_ms: applied.time_ms, ..RoutedItems::default() };
        Self { frame, commands: items(), ledger_checks: items() }
    }
}

impl RoutedItems {
    /// Adds a hold whose first item has this position in its frame.
    pub(super) fn add(&mut self, hold: &HoldAttempt, first: u16) {
        hold.write_commands(&mut self.commands);
        self.item_indexes.extend(first..first + hold.commands.len() as u16);
    }

    /// Removes the commands, and returns them as a batch. `None` if there are none.
    fn take_batch(&mut self) -> Option<CommandBatch> {
        (!self.commands.is_empty()).then(|| CommandBatch::Cart(std::mem::take(&mut self.commands)))
    }
}

impl Frontend {
    /// Sends the holds in `routed` to the replica, and prepares `routed` for those of `next_frame`.
    /// If all items of the previous frame have answers, also sends its reply.
    pub(super) fn dispatch(&mut self, routed: &mut RoutedHolds, next_frame: u32) {
        let Some(frame) = routed.frame.replace(next_frame) else { return };
        if let Some(batch) = routed.commands.take_batch() {
            self.counts.admitted += batch.len() as u64;
            let operation = ReplicaOperation::Commands(batch);
            let tokens = self.hold_scratch.tokens.take_sums();
            self.send_routed(frame, operation, &mut routed.commands, tokens);
        }
        if let Some(batch) = routed.ledger_checks.take_batch() {
            self.counts.sent_to_ledger += batch.len() as u64;
            let operation = ReplicaOperation::CheckThenPropose(batch);
            self.send_routed(frame, operation, &mut routed.ledger_checks, LentTokens::default());
        }
        self.finish_frame(frame as usize);
    }

    /// Sends one message to the replica, and leaves `items` empty.
    fn send_routed(
        &mut self,
        frame: u32,
        operation: ReplicaOperation,
        items: &mut RoutedItems,
        lent_tokens: LentTokens,
    ) {
        let PendingFrame { serial, texts, .. } = &self.pending_frames[frame as usize];
        let request = Box::new(ReplicaRequest {
            origin: RequestOrigin { thread: self.thread, frame, serial: *serial },
            operation,
            texts: texts.clone(),
            item_indexes: std::mem::take(&mut items.item_indexes),
            lent_tokens,
            verified_ms: items.verified_ms,
            answered_early: Vec::new(),
            rounds: Default::default(),
            reply_items: ReplyItems::default(),
        });
        self.in_flight += 1;
        self.items_in_flight += request.len();
        if self.in_flight > self.limits.requests_in_flight_max {
            self.return_unsent(request);
        } else {
            self.outgoing.push(request);
        }
    }
}
