//! Keeps an order by staff away from the units that lines have promised. Unlike other orders, it
//! lowers only the stock, and no quota.

use super::line::LedgerLine;
use crate::Market;
use crate::admission::RequestSoFar;
use crate::demand::ProductDemand;

impl Market<'_> {
    /// The free units of a product that tickets and wishes name.
    pub(crate) fn promised_by_all_lines(&self, slot: u32) -> u64 {
        self.rooms.lines.keys().map(|sale| self.promised_to_others(*sale, (slot, 0), None)).sum()
    }

    /// The most promised units that a line would lack because of `wanted`. Tickets that name no
    /// product need any of its sale, so the `earlier` products of the order count too.
    pub(crate) fn lack_of_lines(&self, earlier: &[ProductDemand], wanted: &ProductDemand) -> u64 {
        let all = [earlier, &[*wanted]].concat();
        let lines = self.rooms.lines.values();
        lines
            .filter(|line| self.keeps_promises(line) && line.admissions.iter().next().is_some())
            .map(|line| self.lack_after(line, &all).saturating_sub(self.lack_after(line, earlier)))
            .max()
            .unwrap_or(0)
    }

    fn lack_after(&self, line: &LedgerLine, taken: &[ProductDemand]) -> u64 {
        let mut settings = self.settings_of_sale(line.state.sale);
        // The tickets outlast a pause, and then need their units.
        let is_shut = self.supply_of(line).is_shut;
        if is_shut {
            settings.closes_ms = 0;
        }
        line.lacking_units(&self.supply_under(line, settings, is_shut, |product, tier| {
            let free = self.free_for(product, tier);
            let Some(wanted) = taken.iter().find(|it| it.product == product.id) else {
                return free;
            };
            let round = product.selling_round();
            let kept = self.shelf().kept_from(round, wanted.known_slot(), &RequestSoFar::default());
            let set_aside = product.selling_tiers().set_aside_for_others(tier, self.log.now_ms());
            let left = product.free_stock().saturating_sub(kept);
            free.min(left.saturating_sub(set_aside + wanted.growth()))
        }))
    }
}
