//! The answers that the replica can give to a reserve or a basket, without a log entry.

use sluice_protocol::Answer;
use sluice_protocol::text::{BuyerKey, TextFields};

use crate::borders::Ledger;
use crate::rules::older::admission::{Promises, check_reserve};
use crate::rules::older::basket::{basket_items, basket_order};
use crate::rules::older::repeat::{folded_outcome, order_outcome, outcome_of_reserve};
use crate::views::demand::BasketDemand;
use crate::views::limit_check::ComingPortion;
use crate::vocabulary::command::{BasketCommand, ReserveCommand};
use crate::vocabulary::outcome::{Refusal, ToAnswer};

/// What the ledger knows about the id of a reserve command.
pub enum IdLookup {
    /// The id has no outcome, and the ledger cannot have forgotten one.
    Unused,
    /// The id has an outcome, or is too old. A log entry would give the same answer.
    Outcome(Answer),
    /// The id has a hold that is due or revoked. A log entry must end the hold first.
    EndingHold,
}

impl Ledger {
    /// Looks up the id of a reserve command whose fields are valid.
    pub fn look_up_id(&self, command: &ReserveCommand, texts: TextFields<'_>) -> IdLookup {
        let id = command.id;
        let answer = |refusal: Refusal| IdLookup::Outcome(refusal.to_answer(self.log.position()));
        if self.orders.has_folded_orders()
            && self.orders.may_know(id)
            && let Some(refusal) = folded_outcome(&self.book(), &[(*command).into()], &[texts])
        {
            return answer(refusal);
        }
        let Some(slot) = self.orders.find(id) else {
            return self.book().too_old_answer(id.into()).map_or(IdLookup::Unused, answer);
        };
        if self.limit_check().is_ending(self.orders.head_of(slot)) {
            return IdLookup::EndingHold;
        }
        answer(outcome_of_reserve(&self.book(), slot, command, texts))
    }

    /// Looks up a basket whose fields are valid. A change of a hold that may be tried is `Unused`.
    pub fn look_up_basket(&self, items: &[BasketCommand], texts: &[TextFields<'_>]) -> IdLookup {
        if self.orders.has_folded_orders()
            && let Some(refusal) = folded_outcome(&self.book(), items, texts)
        {
            return IdLookup::Outcome(refusal.to_answer(self.log.position()));
        }
        let id = items[0].reserve.id;
        let refusal = match self.orders.find(id) {
            Some(slot) if self.limit_check().is_ending(self.orders.head_of(slot)) => {
                return IdLookup::EndingHold;
            }
            Some(slot) => order_outcome(&self.book(), slot, items, texts),
            None if items[0].version == 1 => self.book().too_old_answer(id.into()),
            None => Some(self.book().unknown_id(id)),
        };
        match refusal {
            Some(refusal) => IdLookup::Outcome(refusal.to_answer(self.log.position())),
            None => IdLookup::Unused,
        }
    }

    /// The certain refusal of a reserve whose lookup is `Unused`. `None` if the log has to decide.
    /// `clock_ms` is the ledger clock, and `demand` is memory for a product that is compound.
    pub fn refusal_of_reserve(
        &self,
        command: &ReserveCommand,
        keys: &[BuyerKey],
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> Option<Answer> {
        let Some(slot) = self.stock.find(command.product) else {
            return Some(Refusal::UnknownProduct.to_answer(self.position()));
        };
        let product = self.stock.get(slot);
        if product.is_compound() || !keys.is_empty() {
            return self.refusal_of_basket(&[(*command).into()], keys, clock_ms, demand);
        }
        let refusal = check_reserve(&self.market(), command, slot, Promises::Checked).err()?;
        if refusal.depends_on_holds()
            && !self.shelf().state_of(product).has_no_due_holds(self.log.now_ms())
        {
            return None;
        }
        self.outlasts_clock(refusal, command.user, clock_ms)
            .then(|| refusal.to_answer(self.position()))
    }

    /// Like [`Self::refusal_of_reserve`], for a basket or a change, whose `demand` it fills.
    pub fn refusal_of_basket(
        &self,
        items: &[BasketCommand],
        keys: &[BuyerKey],
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> Option<Answer> {
        demand.begin(basket_items(items));
        self.refusal_of_order(&basket_order(&self.book(), items, keys), clock_ms, demand)
    }

    /// Prefetches what the checks of these reserves read.
    pub fn prefetch_reserves(&self, commands: impl Iterator<Item = ReserveCommand> + Clone) {
        self.limit_check().prefetch_portions(commands.map(|it| ComingPortion::from(&it)));
    }
}
