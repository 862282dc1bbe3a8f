//! Follows the answers to holds and settles. Each hold, sale and refund has its event in the same
//! entry, and no reference sells twice. Scripts take their references and tags from here.
//!
//! Deliberately not here: which payment buys a cart.

use sluice_core::ledger::command::CommandBatch;
use sluice_core::ledger::effect::{LedgerChange, LedgerEvent};
use sluice_protocol::payment::Reference;
use sluice_protocol::{Answer, Status};

/// What the answers about purchases have said so far.
#[derive(Debug, Default)]
pub struct ObservedPurchases {
    references: Vec<Reference>,
    sold: Vec<Reference>,
    last_tag: u32,
}

impl ObservedPurchases {
    /// The references of all holds, the oldest first.
    pub fn references(&self) -> &[Reference] {
        &self.references
    }

    /// The references that have sold.
    pub fn sold(&self) -> &[Reference] {
        &self.sold
    }

    /// The tag in the last answer that has named one, or 0.
    pub fn last_tag(&self) -> u32 {
        self.last_tag
    }

    /// Checks the answer to the command at `position` in a batch against the events of its entry.
    pub fn observe_answer(
        &mut self,
        batch: &CommandBatch,
        position: usize,
        answer: &Answer,
        events: &[LedgerEvent],
    ) {
        let event = events.iter().find(|event| event.sequence == answer.sequence());
        let change = event.map(|event| event.change);
        match (batch, answer.status()) {
            (CommandBatch::Cart(_), Some(Status::IdConflict)) => {
                self.last_tag = answer.cart_tag().unwrap_or(self.last_tag);
            }
            (CommandBatch::Cart(items), Some(Status::Reserved))
                if items[position].terms.is_purchase() =>
            {
                let line = items[position].item.reserve;
                let deadline_ms = answer.deadline_ms();
                assert_eq!(change, Some(LedgerChange::Reserved { deadline_ms }), "{answer:?}");
                assert_eq!(event.map(|event| event.user.0), Some(line.user));
                let reference = answer.reference_in(line.id.into());
                let reference = reference.expect("a held purchase has a reference");
                if self.references.last() != Some(&reference) {
                    self.references.push(reference);
                }
            }
            (CommandBatch::Settle(items), Some(Status::Confirmed)) => {
                let reference = items[position].reference;
                assert_eq!(change, Some(LedgerChange::Confirmed), "{answer:?}");
                assert!(!self.sold.contains(&reference), "{reference:?} has sold twice");
                self.sold.push(reference);
            }
            // A ledger without products has no event for a refund.
            (CommandBatch::Settle(_), Some(Status::Cancelled)) if answer.sequence() != 0 => {
                assert_eq!(change, Some(LedgerChange::TermsChanged), "{answer:?}");
            }
            _ => {}
        }
    }
}
