//! Keeps a late confirm away from the units that a line has promised to tickets and applicants.
//! Their users have done everything in time, and the late payer has not.
//!
//! Deliberately not here: the other conditions of a late confirm (`ledger::reservation`).

use sluice_protocol::Answer;

use crate::Ledger;
use crate::effect::EffectSink;
use crate::entry_applier::EntryApplier;
use crate::expiry::ExpireOutcome;
use crate::fault::{self, Mutant};
use crate::record_row::OutcomeRecord;
use crate::settings::SWEEP_RETRY_MS;

impl<E: EffectSink> EntryApplier<'_, E> {
    /// Checks that no line needs the free units that this expired hold would take again. Before it
    /// refuses, it expires the due holds of the product, because their units may be enough for all.
    pub(crate) fn ensure_unpromised(&mut self, hold: &OutcomeRecord) -> Result<(), Answer> {
        if !self.ledger.lines.entry.protects_buyers
            || fault::is_on(Mutant::LateConfirmTakesPromisedUnits)
            || !self.ledger.breaks_promise(hold)
        {
            return Ok(());
        }
        match self.sweep_until(hold.product, &mut 0, |_| false) {
            Err(ExpireOutcome::SweepLimitReached) => Err(Answer::busy(SWEEP_RETRY_MS)),
            _ if self.ledger.breaks_promise(hold) => Err(Answer::expired(self.at, hold.sequence)),
            _ => Ok(()),
        }
    }
}

impl Ledger {
    /// Whether the line of the product's sale would lack more units if this hold took its units.
    fn breaks_promise(&self, hold: &OutcomeRecord) -> bool {
        let product = self.products.get(hold.product);
        let line = self.lines.lines.get(&product.sale);
        let Some(line) = line.filter(|line| line.admissions.iter().next().is_some()) else {
            return false;
        };
        let mut settings = self.settings_of_sale(product.sale);
        let mut supply = self.supply_of(line);
        let is_shut = supply.is_shut;
        if is_shut {
            // The tickets outlast the pause, and then need their units.
            settings.closes_ms = 0;
            supply = self.supply_under(line, settings, true);
        }
        if product.is_unlimited() || self.has_closed(product, settings) {
            return false;
        }
        let lacking = line.lacking_units(&supply);
        let set_aside = self.free_for(product, hold.tier()) - self.free_for(product, 0);
        let own = set_aside.min(hold.quantity.into());
        for (units, cursor) in supply.tiers.iter_mut().zip(&line.state.tiers) {
            if is_shut || self.is_open_for(product, settings, cursor.tier) {
                units.common = units.common.saturating_sub(u64::from(hold.quantity) - own);
                units.own -= if cursor.tier == hold.tier() { own } else { 0 };
            }
        }
        line.lacking_units(&supply) > lacking
    }
}
