//! What only entries of old formats run, and the step from their state to newer rules.
//!
//! Deliberately not here: which format has which rule (`formats::rules`).

use crate::Ledger;
use crate::admission::ledger_view::Promises;
use crate::command::ReserveCommand;
use crate::entry_applier::EntryApplier;
use crate::formats::{Formats, LastingRules, Rules};
use crate::outcome::Refusal;
use crate::records::forgotten::ForgottenOrders;

impl EntryApplier<'_> {
    /// In formats 1 and 2, the promises of a line are the last check of a reserve, and no hold
    /// expires for them.
    #[inline(never)]
    pub(crate) fn admit_with_promises_last(
        &mut self,
        command: &ReserveCommand,
        slot: u32,
    ) -> Result<(), Refusal> {
        self.sweep_product(slot, |it| it.check_reserve(command, slot, Promises::Skipped))?;
        self.ledger.check_reserve(command, slot, Promises::Checked)
    }
}

impl Ledger {
    /// Sets the rules of an entry, and adds the state that they need and older ones have left out.
    pub(crate) fn adopt_rules(&mut self, rules: Rules) {
        self.rules = rules;
        if rules.dated_folding && !self.sold_history.is_dated {
            self.date_folded_orders();
        }
        if rules.lasting_orders && self.forgotten.is_none() {
            let has_unlisted = self.purchases.has_forgotten_orders;
            let unlisted_ms = if has_unlisted { self.remembers_all_from_ms() } else { 0 };
            self.forgotten = Some(ForgottenOrders::new(unlisted_ms));
        }
    }

    #[inline]
    pub(crate) fn lasting_rules(&self) -> LastingRules {
        LastingRules::of(if self.forgotten.is_some() { Formats::LASTING_ORDERS_FROM } else { 1 })
    }

    /// Gives a time to the paid orders that an older format has folded without one. None of them is
    /// newer than a paid order that still has a record.
    #[cold]
    pub(crate) fn date_folded_orders(&mut self) {
        let oldest = self.records.list_heads.confirmed.first(&self.records.rows);
        let unfolded_ms = oldest.map_or(self.now_ms, |paid| paid.time_ms).saturating_add(1);
        for slot in 0..self.products.len() {
            let product = self.products.get(slot);
            let has_time = product.extras.as_ref().is_some_and(|extras| extras.unfolded_ms > 0);
            if product.folded.units > 0 && !has_time {
                let product = self.products.rows.get_mut(slot);
                product.extras.get_or_insert_default().unfolded_ms = unfolded_ms;
            }
        }
        self.sold_history.is_dated = true;
    }
}
