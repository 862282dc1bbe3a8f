//! Invariant 16: each ticket verdict in the log is justified. A client has sent the same request
//! with a ticket for which the verdict was true at some time between the call and the log entry.
//!
//! The model refuses each logged request without a valid verdict. Both rules together show that a
//! forged, expired or foreign ticket never buys.

use std::collections::BTreeMap;

use sluice_core::replica::CLOCK_TOLERANCE_MS;
use sluice_model::history::{CallHistory, CallId, RecordedCall};
use sluice_model::log_command::{CommandKind, LogCommand};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;

use super::call_window::CallWindows;
use super::setup::violation;

/// Compares the verdicts in each committed entry with the tickets that clients have sent.
#[derive(Debug, Default)]
pub(super) struct TicketChecker {
    /// The number of checked verdicts.
    pub(super) checks: u64,
    /// The holds, by the command that they request.
    calls: BTreeMap<LogCommand, Vec<CallId>>,
    /// The most by which a leader has found its ledger clock ahead of the voters, and behind them.
    /// A ticket is also valid by the clocks of the voters.
    ledger_lead_ms: u64,
    ledger_lag_ms: u64,
}

impl TicketChecker {
    pub(super) fn on_voters_offset(&mut self, offset_ms: i64) {
        let largest_ms =
            if offset_ms < 0 { &mut self.ledger_lead_ms } else { &mut self.ledger_lag_ms };
        *largest_ms = offset_ms.unsigned_abs().max(*largest_ms);
    }

    pub(super) fn on_request(&mut self, id: CallId, call: &RecordedCall) {
        if let (Some(_), Some(command)) = (call.request.hold(), call.log_command()) {
            self.calls.entry(command).or_default().push(id);
        }
    }

    /// Checks the last entry of the timeline.
    pub(super) fn check_entry(
        &mut self,
        history: &CallHistory,
        windows: &CallWindows,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let index = timeline.last_index();
        let Some(entry) = timeline.applied_entry(index) else { return Ok(()) };
        for (position, verdict) in &entry.verdicts {
            let (command, answer) = &entry.answers[*position];
            let nth = if command.kind == CommandKind::LaterItem {
                command.payload[0] as usize
            } else {
                0
            };
            let command = &entry.answers[*position - nth].0;
            // The checker `finality` reports a command that no client has sent.
            let Some(calls) = self.calls.get(command) else { continue };
            self.checks += 1;
            let justifies = |call: &CallId| {
                let first = windows.get(*call).acknowledged;
                // The leader may correct its ledger clock backwards after it has checked a ticket.
                let last_ms = entry.time_ms + CLOCK_TOLERANCE_MS + self.ledger_lag_ms;
                let times_ms =
                    timeline.at(first).time_ms.saturating_sub(self.ledger_lead_ms)..=last_ms;
                let hold = history.get(*call).request.hold().expect("only holds are kept");
                timeline.is_verdict_possible(*verdict, (hold, nth), first..=index - 1, &times_ms)
            };
            if !calls.iter().any(justifies) {
                let requests: Vec<_> = calls.iter().map(|id| history.get(*id).request).collect();
                return violation!(
                    "tickets",
                    "entry {index} contains the verdict {verdict:?}, which leads to {answer:?}. \
                     It is true for none of these requests: {requests:?}"
                );
            }
        }
        Ok(())
    }
}
