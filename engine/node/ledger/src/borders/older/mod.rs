//! What only entries of old formats run, and the step from their state to newer rules.
//!
//! Deliberately not here: which format has which rule (`formats::rules`).

use super::Ledger;
use crate::state::records::ForgottenOrders;
use crate::vocabulary::formats::{Formats, Rules};

impl Ledger {
    /// Sets the rules of an entry, and adds the state that they need and older ones have left out.
    pub(crate) fn adopt_rules(&mut self, rules: Rules) {
        self.log.adopt_rules(rules);
        if rules.dated_folding && !self.stock.has_dated_folds() {
            self.date_folded_orders();
        }
        if rules.lasting_orders && self.orders.forgotten().is_none() {
            let has_unlisted = self.deadlines.folded().has_forgotten_orders;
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

    /// Changes the old defaults once. Call it before the format of the entry is recorded.
    #[inline]
    pub(crate) fn adopt_safe_defaults(&mut self, rules: &Rules) {
        if rules.safe_defaults && self.log.format_min() < Formats::SAFE_DEFAULTS_FROM {
            self.groups.lift_old_defaults();
            self.limits.let_bans_revoke();
        }
    }

    /// Call it before an entry with these rules changes anything.
    #[inline]
    pub(crate) fn settle_padded_users(&mut self, rules: &Rules) {
        if self.stock.is_older_than_names()
            && self.limits.settled_padded_users().is_none()
            && rules.padded_numbers
        {
            self.limits.adopt_padded_users(self.limit_check().padded_users());
        }
    }
}
