//! The requests of one frame, grouped into at most two messages to the replica.

use sluice_protocol::Answer;

use super::reserve_decision::ReserveDecision;
use crate::ledger::command::ReserveCommand;

/// The reserve requests of one frame that the replica must handle: commands to propose, and
/// requests that the ledger must check first. An item index is the position of a request in its
/// frame.
#[derive(Debug, Default)]
pub(super) struct RoutedRequests {
    /// The key of the frame. `None` if there is no frame yet.
    pub(super) frame: Option<u32>,
    pub(super) commands: Vec<ReserveCommand>,
    pub(super) command_indexes: Vec<u16>,
    /// Whether the gate has given tokens for each of the commands.
    pub(super) has_tokens: Vec<bool>,
    pub(super) ledger_checks: Vec<ReserveCommand>,
    pub(super) ledger_check_indexes: Vec<u16>,
    /// The requests in `ledger_checks` that have reached a rate limit: the item index and the
    /// `Limited` answer of each.
    pub(super) limited: Vec<(u16, Answer)>,
}

impl RoutedRequests {
    /// Adds a request to the commands or to the ledger checks, depending on its decision. A refusal
    /// is returned, and the caller stores it as the answer to the item.
    pub(super) fn route(
        &mut self,
        decision: ReserveDecision,
        item: ReserveCommand,
        item_index: u16,
    ) -> Option<Answer> {
        match decision {
            ReserveDecision::Admit | ReserveDecision::Propose => {
                self.commands.push(item);
                self.command_indexes.push(item_index);
                self.has_tokens.push(decision == ReserveDecision::Admit);
            }
            ReserveDecision::CheckLedger | ReserveDecision::CheckOutcome(_) => {
                if let ReserveDecision::CheckOutcome(answer) = decision {
                    self.limited.push((item_index, answer));
                }
                self.ledger_checks.push(item);
                self.ledger_check_indexes.push(item_index);
            }
            ReserveDecision::Refuse(answer) => return Some(answer),
            ReserveDecision::Defer => unreachable!("a deferred request is stored elsewhere"),
        }
        None
    }
}
