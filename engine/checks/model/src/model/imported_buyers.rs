//! Imports the units that users have bought in another system.

use sluice_protocol::definition::Definition;
use sluice_protocol::event::EventKind;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::stock::BuyerItem;
use sluice_protocol::{Answer, RefusedField, Status};

use super::applier::ModelApplier;
use super::drops::RoundId;
use super::order_record::BuyerTotal;

impl ModelApplier<'_> {
    /// Adds to the units of a user until the user has those of the item. `Err` contains a refusal.
    pub(super) fn import_buyer(&mut self, item: &BuyerItem) -> Result<Answer, Answer> {
        let (id, user, started_ms) = (item.product().0, item.user().0, item.started_ms());
        let product = self.changeable_product(id)?;
        let units = u64::from(item.units());
        self.check_range(RefusedField::Quantity, units, 0..=QUANTITY_MAX.into())?;
        if product.terms.unlimited || product.stock > product.sold {
            return Err(Answer::in_use(self.at, product.held, product.last_sequence, 0));
        }
        let earliest_ms = self.newest_import_ms(id).max(1);
        if started_ms < earliest_ms || started_ms > self.at.time_ms {
            return Err(Answer::bad_moment(self.at, earliest_ms, self.at.time_ms));
        }
        if units == 0 {
            return Ok(self.finish_import(id, started_ms));
        }
        let total = self.totals_of(id).find(|total| total.is_of_user(id, user));
        if total.is_none() {
            self.check_space(1).map_or(Ok(()), Err)?;
        }
        let total = total.unwrap_or(BuyerTotal::empty(id, user));
        let own_units = match self.round_of_import(id) {
            Some(round) => self.drops().own_units(round, user, Some(id)),
            None => self.user_units(id, user) - total.imported,
        };
        self.set_imported(total, units.saturating_sub(own_units), started_ms);
        Ok(Answer::status_only(self.at, Status::Done))
    }

    /// When the newest import has started of which a buyer total is left.
    pub(super) fn newest_import_ms(&self, product: u64) -> u64 {
        self.totals_of(product).last().map_or(0, |total| total.import_ms)
    }

    /// Removes what earlier imports have left, as far as the entry may still sweep.
    fn finish_import(&mut self, product: u64, started_ms: u64) -> Answer {
        if self.state.records_catalogue && self.totals_of(product).next().is_some() {
            self.record_change(EventKind::TermsChanged, product, &Definition::OmittedBuyers);
        }
        let totals = self.totals_of(product).take_while(|total| total.import_ms < started_ms);
        let outdated: Vec<_> = totals.collect();
        let swept = outdated.len().min(self.sweeps_left);
        self.sweeps_left -= swept;
        for total in &outdated[..swept] {
            self.set_imported(*total, 0, started_ms);
        }
        let is_in_drop = self.round_of_import(product).is_some();
        Answer::import_swept(self.at, is_in_drop, swept < outdated.len())
    }

    /// Replaces the imported units of a total, and makes it the newest one.
    fn set_imported(&mut self, old: BuyerTotal, imported: u64, import_ms: u64) {
        let BuyerTotal { product, user, .. } = old;
        let new = BuyerTotal { imported, import_ms, ..old };
        self.state.buyer_totals.retain(|total| *total != old);
        if new.units() > 0 {
            self.state.buyer_totals.push(new);
        }
        self.take_units(product, user, new.imported);
        self.return_units(product, user, old.imported);
        self.product_mut(product).has_imported_buyers = true;
        if let Some(round) = self.round_of_import(product) {
            self.drops_mut().import(round, user, product, imported);
        }
    }

    fn round_of_import(&self, product: u64) -> Option<RoundId> {
        self.drops().round_of_import(product).filter(|_| self.format >= 7)
    }

    fn totals_of(&self, product: u64) -> impl Iterator<Item = BuyerTotal> {
        self.state.buyer_totals.iter().copied().filter(move |total| total.product == product)
    }
}
