//! What only entries of old formats run, and the step from their state to newer rules.
//!
//! Deliberately not here: which format has which rule (`formats::rules`).

use crate::admission::ledger_view::Promises;
use crate::command::ReserveCommand;
use crate::formats::{Formats, LastingRules, Rules};
use crate::outcome::Refusal;
use crate::records::forgotten::ForgottenOrders;
use crate::{Checkout, Ledger, Orders};

impl Ledger {
    /// Sets the rules of an entry, and adds the state that they need and older ones have left out.
    pub(crate) fn adopt_rules(&mut self, rules: Rules) {
        self.log.adopt_rules(rules);
        if rules.dated_folding && !self.stock.has_dated_folds() {
            self.date_folded_orders();
        }
        if rules.lasting_orders && self.orders.forgotten().is_none() {
            let has_unlisted = self.deadlines.purchases().has_forgotten_orders;
            let unlisted_ms = if has_unlisted { self.book().remembers_all_from_ms() } else { 0 };
            self.orders.adopt_filter(Some(ForgottenOrders::new(unlisted_ms)));
        }
    }

    /// Gives a time to the paid orders that an older format has folded without one. None of them is
    /// newer than a paid order that still has a record.
    #[cold]
    pub(crate) fn date_folded_orders(&mut self) {
        let oldest = self.orders.list_heads().confirmed.first(self.orders.rows());
        let unfolded_ms = oldest.map_or(self.log.now_ms(), |paid| paid.time_ms).saturating_add(1);
        self.stock.date_folded_orders(unfolded_ms);
    }
}

impl Checkout<'_, '_> {
    /// In formats 1 and 2, the promises of a line are the last check of a reserve, and no hold
    /// expires for them.
    #[inline(never)]
    pub(crate) fn admit_with_promises_last(
        &mut self,
        command: &ReserveCommand,
        slot: u32,
    ) -> Result<(), Refusal> {
        self.sweep_product(slot, |it| it.check_reserve(command, slot, Promises::Skipped))?;
        self.market().check_reserve(command, slot, Promises::Checked)
    }
}

impl Orders {
    #[inline]
    pub(crate) fn lasting_rules(&self) -> LastingRules {
        LastingRules::of(if self.forgotten().is_some() { Formats::LASTING_ORDERS_FROM } else { 1 })
    }
}
