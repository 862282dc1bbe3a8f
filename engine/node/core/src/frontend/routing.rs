//! The requests of one frame, grouped into at most two messages to the replica.

use sluice_protocol::Answer;
use sluice_protocol::response::LedgerPosition;

use super::access::ReserveAttempt;
use super::basket_attempt::BasketAttempt;
use super::reserve_decision::ReserveDecision;
use crate::ledger::command::{BasketCommand, CartCommand, CommandBatch, ReserveCommand};
use crate::refusal_memory::CopyKey;

/// The reserves or baskets of one frame that the replica must handle.
#[derive(Debug)]
pub(super) struct RoutedRequests {
    /// The key of the frame. `None` if there is no frame yet.
    pub(super) frame: Option<u32>,
    /// The requests that the replica proposes to the log.
    pub(super) commands: RoutedItems,
    /// The requests that the replica first checks against the ledger.
    pub(super) ledger_checks: RoutedItems,
}

/// The items of one message to the replica. An item index is the position of an item in its frame.
#[derive(Debug, Default)]
pub(super) struct RoutedItems {
    /// A frame has only one of these three kinds.
    reserves: Vec<ReserveCommand>,
    baskets: Vec<BasketCommand>,
    carts: Vec<CartCommand>,
    pub(super) item_indexes: Vec<u16>,
    /// Whether the gate has given tokens for each of the reserves. Empty for ledger checks.
    pub(super) has_tokens: Vec<bool>,
    /// The requests that may not take units: the item index and the answer of each.
    pub(super) fallback_answers: Vec<(u16, Answer)>,
    /// The unmarked requests that may take units: the item index and the key of each.
    pub(super) copy_keys: Vec<(u16, CopyKey)>,
    /// The ledger time before their tickets were verified.
    pub(super) verified_ms: u64,
}

impl RoutedRequests {
    /// `applied` must have been loaded before any of the requests is decided.
    pub(super) fn new(frame: Option<u32>, applied: LedgerPosition) -> Self {
        let items = || RoutedItems { verified_ms: applied.time_ms, ..RoutedItems::default() };
        Self { frame, commands: items(), ledger_checks: items() }
    }

    /// Adds a reserve to the commands or to the ledger checks, depending on its decision. A refusal
    /// is returned, and the caller stores it as the answer to the item.
    #[inline]
    pub(super) fn route(
        &mut self,
        decision: ReserveDecision,
        attempt: &ReserveAttempt,
        item_index: u16,
    ) -> Option<Answer> {
        match decision {
            ReserveDecision::Admit | ReserveDecision::Propose => {
                self.commands.add_reserve(attempt.command, item_index);
                self.commands.add_copy_key(attempt, item_index);
                self.commands.has_tokens.push(decision == ReserveDecision::Admit);
            }
            ReserveDecision::CheckLedger => {
                self.ledger_checks.add_reserve(attempt.command, item_index);
                self.ledger_checks.add_copy_key(attempt, item_index);
            }
            ReserveDecision::CheckOutcome(answer) => {
                self.ledger_checks.add_reserve(attempt.command, item_index);
                self.ledger_checks.fallback_answers.push((item_index, answer));
            }
            ReserveDecision::Refuse(answer) => return Some(answer),
            ReserveDecision::Defer | ReserveDecision::AsBasket => {
                unreachable!("the request is not decided yet")
            }
        }
        None
    }

    /// Adds a basket that goes to the replica. The index of its first item stands for it in the
    /// lists of keys and answers.
    pub(super) fn route_basket(
        &mut self,
        decision: ReserveDecision,
        attempt: &ReserveAttempt,
        basket: &BasketAttempt,
        first: u16,
    ) {
        match decision {
            ReserveDecision::Propose => {
                self.commands.add_basket(basket, first);
                self.commands.add_copy_key(attempt, first);
            }
            ReserveDecision::CheckLedger => {
                self.ledger_checks.add_basket(basket, first);
                self.ledger_checks.add_copy_key(attempt, first);
            }
            ReserveDecision::CheckOutcome(answer) => {
                self.ledger_checks.add_basket(basket, first);
                self.ledger_checks.fallback_answers.push((first, answer));
            }
            ReserveDecision::Admit
            | ReserveDecision::Refuse(_)
            | ReserveDecision::Defer
            | ReserveDecision::AsBasket => {
                unreachable!("no basket goes to the replica with this decision")
            }
        }
    }
}

impl RoutedItems {
    /// Removes the commands, and returns them as a batch. `None` if there are none.
    pub(super) fn take_batch(&mut self) -> Option<CommandBatch> {
        if !self.reserves.is_empty() {
            return Some(CommandBatch::Reserve(std::mem::take(&mut self.reserves)));
        }
        if !self.baskets.is_empty() {
            return Some(CommandBatch::Basket(std::mem::take(&mut self.baskets)));
        }
        if !self.carts.is_empty() {
            return Some(CommandBatch::Cart(std::mem::take(&mut self.carts)));
        }
        None
    }

    #[inline]
    fn add_reserve(&mut self, command: ReserveCommand, item_index: u16) {
        self.reserves.push(command);
        self.item_indexes.push(item_index);
    }

    fn add_basket(&mut self, basket: &BasketAttempt, first: u16) {
        let items = &basket.items;
        match basket.cart.map(|cart| cart.terms) {
            Some(terms) => {
                let start = self.carts.len();
                self.carts.extend(items.iter().map(|&item| CartCommand { item, terms }));
                for nth in &basket.deals {
                    self.carts[start + usize::from(*nth)].terms = terms.with_deal(true);
                }
                let names_lines = basket.picks.iter().any(|pick| pick.line.is_some());
                for command in &mut self.carts[start..] {
                    let product = command.item.reserve.product;
                    let pick = basket.picks.iter().find(|pick| pick.product == product);
                    if let Some(pick) = pick {
                        command.terms.ticket_holder = pick.holder;
                    }
                    if names_lines {
                        command.terms = command.terms.with_line(pick.and_then(|pick| pick.line));
                    }
                }
            }
            None => self.baskets.extend_from_slice(items),
        }
        self.item_indexes.extend(first..first + items.len() as u16);
    }

    #[inline]
    fn add_copy_key(&mut self, attempt: &ReserveAttempt, item_index: u16) {
        if let Some(key) = attempt.copy_key {
            self.copy_keys.push((item_index, key));
        }
    }
}
