//! Keeps the offer, the shortfall and the tiers of a product right, after its terms or units
//! change.

use sluice_protocol::definition::Definition;
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::Holds;
use crate::vocabulary::effect::LedgerChange;

impl Holds<'_, '_> {
    /// Gives a product the offer that it must have. Call it after any change of its own schedule.
    #[inline]
    pub(crate) fn attach_offer(&mut self, slot: u32) {
        if self.drops.is_empty() {
            return;
        }
        // This also publishes the product, whose next deal can have changed.
        self.stock.get_mut(slot).set_shared(self.drops.is_shared(slot));
        let offer =
            self.shelf().present_round(slot).map(|round| self.shelf().offer_in(round, slot));
        let product = self.stock.get(slot);
        if offer.as_ref() == product.offer() {
            return;
        }
        let hold_ms = offer.as_ref().map_or(product.terms().hold_ms, |offer| offer.hold_ms);
        if hold_ms != product.selling_hold_ms() {
            self.deadlines.end_hold_time(
                self.orders,
                self.stock.get(slot),
                slot,
                self.log.sequence(),
            );
        }
        self.stock.get_mut(slot).set_offer(offer);
    }

    /// Emits the event `TermsChanged`, and returns its sequence.
    pub(crate) fn announce_terms(&mut self, slot: u32, definition: &Definition<'_>) -> u64 {
        self.entry.changed_sales.insert(self.stock.get(slot).sale());
        self.attach_offer(slot);
        self.journal().announce(LedgerChange::TermsChanged, slot, definition)
    }

    /// Like [`Self::announce_terms`], with the present terms of the product.
    pub(crate) fn announce_product(&mut self, slot: u32) -> u64 {
        let terms = self.stock.get(slot).definition();
        self.announce_terms(slot, &Definition::Product(terms, &[]))
    }

    pub(crate) fn announce_new_product(&mut self, slot: u32, name: &[u8]) -> u64 {
        let product = self.stock.get(slot);
        let name = if product.name().is_empty() { &[] } else { name };
        let reuses_name = self.stock.predecessors(slot).next().is_some();
        let terms = product.definition();
        let terms =
            terms.as_new(product.stock_at_creation(), reuses_name, product.predates_names());
        let sequence = self.announce_terms(slot, &Definition::Product(terms, name));
        if self.log.take_omitted_bans() {
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::OmittedBans);
        }
        sequence
    }

    /// Writes off the units that have just become free, as far as the product has a shortfall.
    #[inline]
    pub(crate) fn pay_shortfall(&mut self, slot: u32) {
        if self.stock.get(slot).shortfall() > 0 {
            self.write_off_shortfall(slot);
        }
    }

    #[cold]
    fn write_off_shortfall(&mut self, slot: u32) {
        let product = self.stock.get_mut(slot);
        let paid = product.shortfall().min(product.free());
        // Another portion of the same order can have paid, or a change has taken the units again.
        if paid == 0 {
            return;
        }
        product.change_stock(-(paid as i64));
        product.set_shortfall(product.shortfall() - paid);
        self.entry.effects.on_available_change(ProductId(product.id), -(paid as i64));
        self.journal().announce_units(LedgerChange::WrittenOff, slot, paid);
        self.fit_tiers(slot);
    }

    /// Lowers the set-aside units of the tiers to the free units, the highest tier first.
    pub(crate) fn fit_tiers(&mut self, slot: u32) {
        let product = self.stock.get_mut(slot);
        let now_ms = self.log.at_ms();
        let excess = product.tiers.set_aside_for_others(0, now_ms).saturating_sub(product.free());
        if excess > 0 {
            product.tiers.lower_set_aside(excess, now_ms);
            self.announce_product(slot);
        }
    }

    /// Writes off free units in the place of those that the takeover has added.
    pub(crate) fn replace_added_units(&mut self, slot: u32) {
        let Some(added) = self.log.take_added_units(slot) else { return };
        let product = self.stock.get_mut(slot);
        let units = added.min(product.free());
        if added > units {
            self.log.note_added_units(slot, added - units);
        }
        if units > 0 {
            product.change_stock(-(units as i64));
            self.entry.effects.on_available_change(product.id.into(), -(units as i64));
            self.journal().emit_event(
                LedgerChange::WrittenOff,
                slot,
                UserId(0),
                units,
                ReservationId(0),
            );
            self.fit_tiers(slot);
        }
    }

    /// Restores the rules for shortfalls and tiers after units of a product have moved.
    pub(crate) fn balance(&mut self, slot: u32) {
        let sequence = self.log.sequence();
        let at = self.log.at();
        let last_sequence = self.stock.get(slot).last_sequence();
        self.log.date_effects(self.log.now_ms());
        self.replace_added_units(slot);
        self.pay_shortfall(slot);
        self.fit_tiers(slot);
        self.log.continue_after(sequence);
        self.log.date_effects(at.time_ms);
        let product = self.stock.get_mut(slot);
        product.set_last_sequence(last_sequence);
        // Only a restock can have allowed the selling of units that a count had not found.
        let found = product.shortfall().saturating_sub(product.held());
        if found > 0 {
            product.set_shortfall(product.shortfall() - found);
            self.log.note_added_units(slot, found);
        }
    }
}
