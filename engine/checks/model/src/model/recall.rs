//! Counts the buyers of folded orders when their product comes under a limit.

use sluice_protocol::{Answer, RefusedField};

use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;

impl ModelApplier<'_> {
    /// Whether the model still has all folded orders of a product, and may count them.
    pub(super) fn can_recall_buyers(&self, product: u64) -> bool {
        !self.state.purchases.with_forgotten_orders.contains(&product)
    }

    /// Prepares a product for a limit. 0 is none. `Err` contains a refusal.
    pub(super) fn recall_buyers(&mut self, id: u64, limit: u32) -> Result<(), Answer> {
        let product = &self.state.products[&id];
        if limit == 0 || product.retired || !product.has_forgotten_buyers {
            return Ok(());
        }
        if !self.can_recall_buyers(id) {
            return self.check_range(RefusedField::PerUserLimit, limit.into(), 0..=0);
        }
        let mut purchases = self.state.purchases.known.clone();
        let mut uncounted = Vec::new();
        for purchase in &mut purchases {
            for line in purchase.lines.iter_mut().filter(|it| it.product == id && !it.is_in_total) {
                line.is_in_total = true;
                let keys = self.state.texts(purchase.texts).keys.to_vec();
                uncounted.push((purchase.user, keys, u64::from(line.sold)));
            }
        }
        let records = uncounted.iter().map(|(_, keys, _)| 1 + keys.len()).sum();
        self.check_space(records).map_or(Ok(()), Err)?;
        self.state.purchases.known = purchases;
        for (user, keys, units) in uncounted.into_iter().filter(|(.., units)| *units > 0) {
            self.take_units(id, user, units);
            self.change_total(id, user, |total| total.sold += units);
            for key in keys.iter().filter(|key| key.period_start_ms().is_none()) {
                self.take_units(id, key.number().0, units);
                self.add_to_key_total(key, id, units, None);
            }
        }
        self.product_mut(id).has_forgotten_buyers = false;
        self.note(CheckoutCase::BuyersRecalled, true);
        Ok(())
    }
}
