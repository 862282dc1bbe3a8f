//! Decides when waiting requests become log entries, and when an entry without commands is
//! necessary to move ledger time.

use raft::StateRole;
use sluice_protocol::Answer;

use super::ledger_clock::{TIME_ENTRY_EVERY_MS, TIME_ENTRY_RARELY_EVERY_MS};
use super::ticks::ticks_for_ms;
use super::{ENTRY_BYTES_MAX, Replica, ReplicaActions};
use crate::formats::Formats;
use crate::frontend::BUSY_RETRY_MS;
use crate::ledger::command::{CartCommand, CommandBatch, EntryPayload};
use crate::ledger::settings::FORGOTTEN_PER_ENTRY_MAX;
use crate::published::WriteLevel;
use crate::request::ReplicaRequest;
use crate::time::Moment;

/// The largest number of entries that are proposed together. They are written in one log step.
const ENTRIES_PER_LOG_STEP_MAX: usize = 8;
/// While lists have work, even the smallest entry takes far longer to apply than to store. So the
/// disk must not set the pace: only full entries are proposed while this many are not applied.
const COSTLY_ENTRIES_MAX: usize = 2;
/// Ticks after which a former leader gives up the requests that it has proposed but not applied,
/// and answers them with `OutcomeUnknown`. If it can reach the new leader, it learns their outcomes
/// within a few ticks.
const UNDECIDED_TIMEOUT_TICKS: u32 = ticks_for_ms(450);

impl Replica {
    /// Proposes waiting requests if the disk is idle or there are enough for a full entry. So a
    /// single request waits only for its own fsync. Under load, entries grow while the disk is
    /// busy.
    pub(super) fn propose(&mut self, now: Moment, actions: &mut ReplicaActions) {
        // The ledger clock runs only on a leader that has applied the first entry of its term.
        let Some(clock_ms) = self.pause_returns(now) else {
            if !self.proposal_queue.is_empty() {
                self.reject_unproposed(actions);
            }
            return;
        };
        self.propose_shedding(clock_ms, actions);
        let is_ledger_busy = self.applied.ledger().has_list_work()
            && self.pending_entries.len() >= COSTLY_ENTRIES_MAX;
        let mut proposed = 0;
        while proposed < ENTRIES_PER_LOG_STEP_MAX && self.proposal_queue.has_next_entry() {
            let is_idle = self.durability.is_idle() && !is_ledger_busy;
            let can_queue_full_entry = self.proposal_queue.bytes() >= ENTRY_BYTES_MAX
                && self.durability.can_queue_full_entry();
            if !(is_idle || can_queue_full_entry) {
                break;
            }
            self.reject_newer_commands(actions);
            self.reject_outdated_tickets(clock_ms, actions);
            if !self.proposal_queue.has_next_entry() {
                break;
            }
            let (batches, requests) = self.proposal_queue.next_entry();
            self.propose_entry(clock_ms, batches, requests, actions);
            proposed += 1;
        }
        if proposed == 0
            && self.durability.is_idle()
            && self.pending_entries.is_empty()
            && self.needs_time_entry(clock_ms)
        {
            self.propose_entry(clock_ms, Vec::new(), Vec::new(), actions);
        }
    }

    /// Makes a leader forget this many portions of purchase records, so that new reservations get
    /// their memory. The number replaces that of an earlier call.
    pub fn shed_purchases(&mut self, lines: u32) {
        self.purchases_to_shed = if self.is_gate_open() { lines } else { 0 };
    }

    fn propose_shedding(&mut self, clock_ms: u64, actions: &mut ReplicaActions) {
        if self.purchases_to_shed == 0 || !self.applied.ledger().can_shed() {
            return;
        }
        let may_write = self.applied.published().write_level() >= WriteLevel::ExistingReservations;
        if may_write && self.durability.is_idle() {
            let lines = self.purchases_to_shed.min(FORGOTTEN_PER_ENTRY_MAX as u32);
            self.purchases_to_shed -= lines;
            let batches = vec![CommandBatch::ForgetPurchases(vec![lines])];
            self.propose_entry(clock_ms, batches, Vec::new(), actions);
        }
    }

    /// Answers the requests that not all members understand. Nothing was done for them.
    fn reject_newer_commands(&mut self, actions: &mut ReplicaActions) {
        if self.applied.ledger().format_min() >= Formats::LATEST_RULES {
            return;
        }
        let format = self.entry_format();
        for mut request in self.proposal_queue.remove_newer_than(format) {
            request.return_tokens(0);
            request.answer_all(Answer::busy_until_upgrade());
            actions.completed.push(request);
        }
    }

    /// The log has only the verdict on a ticket, which must not count for the next drop.
    fn reject_outdated_tickets(&mut self, clock_ms: u64, actions: &mut ReplicaActions) {
        let ledger = self.applied.ledger();
        if !ledger.advances_drops(0, clock_ms) {
            return;
        }
        for mut request in self.proposal_queue.remove_outdated_tickets(ledger, clock_ms) {
            request.return_tokens(0);
            request.answer_all(Answer::busy(1));
            actions.completed.push(request);
        }
    }

    /// Proposes to remove members of consumer groups whose session has timed out, and to
    /// acknowledge the events that pools have passed.
    pub(super) fn expire_sessions(&mut self, now: Moment, actions: &mut ReplicaActions) {
        let Some(clock_ms) = self.ledger_clock.read(now) else {
            return;
        };
        if !self.is_gate_open() {
            return;
        }
        let stream = &self.applied.published().stream;
        let may_ack = self.applied.published().write_level() >= WriteLevel::ExistingReservations;
        for batch in self.session_timeouts.check(now.mono_ms, self.applied.ledger(), stream) {
            // No client waits for this entry. If Raft does not accept it, the next check proposes
            // it again.
            if may_ack || !matches!(batch, CommandBatch::AckEvents(_)) {
                self.propose_entry(clock_ms, vec![batch], Vec::new(), actions);
            }
        }
    }

    /// Proposes one entry. Returns whether Raft has accepted it.
    pub(super) fn propose_entry(
        &mut self,
        clock_ms: u64,
        mut batches: Vec<CommandBatch>,
        requests: Vec<Box<ReplicaRequest>>,
        actions: &mut ReplicaActions,
    ) -> bool {
        if self.pauses_lines() {
            batches.push(CommandBatch::PauseLines);
        }
        let format = self.entry_format();
        if format < Formats::SAFE_DEFAULTS_FROM {
            batches.iter_mut().for_each(remove_tags);
        }
        let payload = EntryPayload {
            proposer_term: self.node.raft.term,
            proposer_time_ms: clock_ms,
            grace_ms: self.ledger_clock.grace_ms(),
            batches,
        };
        let data = payload.encode_as(format);
        let sizes = (payload.batches.iter().map(CommandBatch::len).sum(), data.len());
        match self.node.propose(Vec::new(), data) {
            Ok(()) => {
                actions.proposed_sizes.push(sizes);
                if let Some(jump) = self.ledger_clock.record_proposal(self.accepts_confirms()) {
                    actions.time_jump = Some(jump);
                }
                let index = self.node.raft.raft_log.last_index();
                self.pending_entries.push(index, self.node.raft.term, requests);
                true
            }
            // Raft did not accept the entry, so nothing was done.
            Err(_) => {
                for mut request in requests {
                    request.return_tokens(0);
                    request.answer_all(Answer::busy(BUSY_RETRY_MS));
                    actions.completed.push(request);
                }
                false
            }
        }
    }

    /// Whether the next entry must pause the lines, because this node refuses their users.
    fn pauses_lines(&self) -> bool {
        !self.applied.published().can_sell()
            && (self.applied.ledger().has_rooms() || self.applied.ledger().has_waiting_carts())
    }

    /// Whether a time entry is necessary: a hold has reached its deadline, old records can be
    /// deleted, a sale must open or close, or ledger time lags the ledger clock too much.
    fn needs_time_entry(&self, clock_ms: u64) -> bool {
        let ledger_ms = self.applied.ledger().now_ms();
        let is_change_due = self
            .applied
            .ledger()
            .next_time_entry_ms()
            .is_some_and(|due_ms| due_ms <= clock_ms && due_ms > ledger_ms);
        self.lag_ms_max().is_some_and(|lag_ms_max| {
            self.applied.ledger().has_due_holds()
                || self.applied.ledger().has_due_records()
                || self.applied.ledger().has_units_to_move()
                || is_change_due
                || !self.ledger_clock.is_ledger_current(ledger_ms)
                || clock_ms >= ledger_ms.saturating_add(lag_ms_max)
        })
    }

    /// How far ledger time may lag the clock, in milliseconds. Each time entry uses a page of the
    /// log, so there are fewer of them while the disk is nearly full. `None` if the disk has no
    /// space for time entries.
    fn lag_ms_max(&self) -> Option<u64> {
        match self.applied.published().write_level() {
            WriteLevel::AllRequests => Some(TIME_ENTRY_EVERY_MS),
            // One more entry shows the pause to the users who wait.
            WriteLevel::ExistingReservations
                if self.pauses_lines() && self.applied.ledger().has_running_room() =>
            {
                Some(TIME_ENTRY_EVERY_MS)
            }
            WriteLevel::ExistingReservations => Some(TIME_ENTRY_RARELY_EVERY_MS),
            WriteLevel::GroupCommands | WriteLevel::ReadOnly => None,
        }
    }

    /// Time until [`Replica::drive`] has work to do without any input, in milliseconds.
    pub fn next_action_in_ms(&self, now: Moment) -> u64 {
        if self.applied.has_outdated() && !self.is_ending() {
            return 0;
        }
        if self.return_pause.clock_ms().is_some() {
            // The frontends do not wake the replica when their long waits have ended.
            return 1;
        }
        // Only an idle leader with an open gate and with disk space proposes time entries. In all
        // other cases, return a long time. If a log step is in progress, the report of the disk
        // wakes the caller earlier.
        let is_idle = self.durability.is_idle()
            && self.pending_entries.is_empty()
            && !self.ledger_clock.is_unset();
        let Some(lag_ms_max) = self.lag_ms_max() else {
            return TIME_ENTRY_EVERY_MS;
        };
        if !is_idle || !self.is_gate_open() {
            return TIME_ENTRY_EVERY_MS;
        }
        if self.applied.ledger().has_due_holds() || self.applied.ledger().has_due_records() {
            return 0;
        }
        let lag_due_ms = self.applied.ledger().now_ms().saturating_add(lag_ms_max);
        let next_entry_ms = self
            .applied
            .ledger()
            .next_time_entry_ms()
            .map_or(lag_due_ms, |due_ms| due_ms.min(lag_due_ms));
        self.ledger_clock
            .read(now)
            .map_or(TIME_ENTRY_EVERY_MS, |clock_ms| next_entry_ms.saturating_sub(clock_ms))
    }

    /// On a former leader, answers the requests that it has proposed but not applied with
    /// `OutcomeUnknown`. If this node is cut off from the others, it may not learn the outcome for
    /// a long time. The clients can ask the new leader.
    pub(super) fn fail_undecided(&mut self, actions: &mut ReplicaActions) {
        let leads = self.node.raft.state == StateRole::Leader;
        if leads
            || self.leadership.ticks_since_leading() < UNDECIDED_TIMEOUT_TICKS
            || self.pending_entries.is_empty()
        {
            return;
        }
        for mut request in self.pending_entries.take_up_to(u64::MAX) {
            request.answer_all(Answer::outcome_unknown());
            actions.completed.push(request);
        }
    }

    /// Answers the requests that were not proposed. Nothing was done for them.
    pub(super) fn reject_unproposed(&mut self, actions: &mut ReplicaActions) {
        let answer = self.applied.published().gate_shut_answer();
        for mut request in self.proposal_queue.drain() {
            request.return_tokens(0);
            request.answer_all(answer);
            actions.completed.push(request);
        }
    }
}

/// Until all members know tags, a hold applies whatever its tag says.
fn remove_tags(batch: &mut CommandBatch) {
    let apply = |command: &mut CartCommand| command.terms = command.terms.without_tag();
    match batch {
        CommandBatch::Cart(commands) => commands.iter_mut().for_each(apply),
        CommandBatch::CartWithTicketId(all) => all.iter_mut().for_each(|it| apply(&mut it.0)),
        _ => {}
    }
}
