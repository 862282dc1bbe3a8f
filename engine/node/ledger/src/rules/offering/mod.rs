//! Keeps sales equal to their products and drops, without events.
//!
//! - `counting`: the results and the tallies of rounds

mod counting;

use sluice_protocol::drops::NEVER;
use sluice_protocol::sale::SaleSettings;

use crate::borrower::borrower;
use crate::state::catalogue::LedgerSale;
use crate::state::limits::sum_key;
use crate::views::limit_check::LimitCheck;
use crate::views::shelf::{Shelf, schedule};

borrower! {
    /// Keeps sales up to date, and counts the results of rounds.
    Offering as offering changes [stock, sales, drops, limits] reads [log, orders]
        calls [Shelf, LimitCheck]
}

impl Offering<'_> {
    pub(crate) fn index_offer(&mut self, sale: u64, slot: u32) {
        self.drops.add_offer(sale, slot);
        self.sales.add_offer(sale, self.stock.get(slot), slot);
    }

    /// Gives the sale of a drop the terms, the times and the room of its present round.
    pub(crate) fn mirror_sale(&mut self, id: u64) {
        let drop = self.drops.existing(id);
        let round = self.drops.existing_round(drop.front_round());
        let opens_ms = if round.opens_ms < round.closes_ms { round.opens_ms } else { NEVER };
        let (opens_ms, closes_ms) = schedule(opens_ms, round.closes_ms).to_fields();
        let has_room = drop.terms.room.is_some();
        let settings = SaleSettings {
            opens_ms,
            closes_ms,
            requires_ticket: if has_room {
                !self.sales.is_room_off(id)
            } else {
                drop.terms.needs_ticket
            },
            user_rate: drop.terms.user_rate,
            sale_rate: drop.terms.sale_rate,
        };
        let mut sale = LedgerSale::clone(self.sales.get(id).expect("each drop has a sale"));
        sale.set_settings(settings, false);
        sale.set_per_user_limit(drop.terms.limit);
        sale.key_limits.clone_from(&drop.terms.key_limits);
        sale.line_key = drop.line_keys().next();
        sale.marks = Some(self.shelf().marks_of(drop));
        self.publish_sale(sale);
    }

    pub(crate) fn set_awaits_limit(&mut self, slots: &[u32], awaits: bool) {
        for slot in slots.iter().copied() {
            let product = self.stock.get(slot);
            let sale = product.sale();
            if product.awaits_limit() != awaits && !product.is_retired() {
                self.stock.get_mut(slot).set_awaits_limit(awaits);
                self.assign_sale(slot, sale);
            }
        }
    }

    /// Puts a product into a sale, or applies a new limit, new components, new tiers or its
    /// retirement.
    pub(crate) fn assign_sale(&mut self, slot: u32, sale: u64) {
        let product = self.stock.get(slot);
        let earlier = product.sale();
        let is_source = product.bundle_count() > 0;
        self.assign_product(slot, sale, !product.has_buyers());
        if is_source && earlier != sale {
            self.reassign_bundles(earlier, slot);
            self.reassign_bundles(sale, slot);
        }
    }

    /// Builds the indexes and the sums of the sales of a loaded image.
    pub(crate) fn load_sale_sums(&mut self) {
        for slot in 0..self.stock.len() {
            self.assign_product(slot, self.stock.get(slot).sale(), true);
        }
        self.limits.build_sale_sums(self.stock);
    }

    /// Updates the bundles of a sale whose component has joined or left it.
    fn reassign_bundles(&mut self, sale: u64, source: u32) {
        if !self.sales.has_sums(sale) {
            return;
        }
        for slot in self.sales.index(sale).bundles_with(source).collect::<Vec<_>>() {
            self.assign_sale(slot, sale);
        }
    }

    /// `is_unsummed` says that no sum has units of the product, so that none must move.
    fn assign_product(&mut self, slot: u32, sale: u64, is_unsummed: bool) {
        let product = self.stock.get(slot);
        let is_limited = self.sales.has_sums(sale);
        let mut sources = product.components().iter();
        let has_component_in_sale =
            sources.any(|(source, _)| self.stock.get(*source).sale() == sale);
        self.sales.index_product(product, slot, sale);
        self.stock.mark_changed(slot);
        self.limits.change_summed(self.stock, slot, |product| {
            product.join_sale(sale, is_limited, has_component_in_sale);
            if is_unsummed {
                product.begin_sum(sum_key(product.limiting_sale()));
                product.complete_sum();
            }
        });
    }

    /// Stores a sale, and returns whether it has changed. The published state of a product contains
    /// its sale, so all products of the sale must be published again.
    pub(crate) fn publish_sale(&mut self, sale: LedgerSale) -> bool {
        let id = sale.id;
        if self.sales.get(id).is_some_and(|stored| **stored == sale) {
            return false;
        }
        self.sales.put(sale);
        self.sales.products(id).values().for_each(|slot| self.stock.mark_changed(*slot));
        true
    }
}
