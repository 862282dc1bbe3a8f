//! What the products of a sale offer to its line, and what the line has promised of it.

use std::collections::BTreeMap;

use sluice_protocol::Answer;
use sluice_protocol::sale::NOT_SCHEDULED;

use super::access::{ModelSale, ProductOffer};
use super::applier::ModelApplier;
use super::line_state::ModelLine;

/// The units of an unlimited product, as a line counts them.
const UNLIMITED_UNITS: u64 = 1 << 48;

/// Everything outside a line on which it depends, at one moment.
#[derive(Debug, Default)]
pub(super) struct LineStock {
    /// Whether the entry has a format with the rules that protect buyers.
    pub(super) protects_buyers: bool,
    /// Whether the proposer of the entry has refused claims and reservations.
    pub(super) is_disk_full: bool,
    /// The earliest opening of any tier.
    pub(super) start_ms: u64,
    pub(super) is_closed: bool,
    /// Whether the schedule of the sale keeps out all users, or one who has a promise.
    pub(super) is_shut: bool,
    /// Whether an order system lags, or the ledger is full.
    pub(super) delays_buyers: bool,
    /// Whether any unit is free or held.
    pub(super) has_units: bool,
    /// The free units that are set aside for each tier of the line.
    pub(super) set_aside: BTreeMap<u8, u64>,
    /// The other free units that each tier may buy.
    pub(super) common: BTreeMap<u8, u64>,
}

impl LineStock {
    /// The units of a tier's promises for which nothing is set aside.
    pub(super) fn common_need(&self, line: &ModelLine, tier: u8) -> u64 {
        line.promised_units(tier).saturating_sub(self.set_aside[&tier])
    }

    /// The common units that all tiers need together, and those that exist.
    pub(super) fn common_totals(&self, line: &ModelLine) -> (u64, u64) {
        let needed = self.common.keys().map(|tier| self.common_need(line, *tier)).sum();
        (needed, self.common.values().copied().max().unwrap_or(0))
    }

    /// The set-aside and the common units that a tier can still be promised.
    pub(super) fn spare(&self, line: &ModelLine, tier: u8) -> (u64, u64) {
        let (needed, all) = self.common_totals(line);
        let for_tier = self.common[&tier].saturating_sub(self.common_need(line, tier));
        let own = self.set_aside[&tier].saturating_sub(line.promised_units(tier));
        (own, all.saturating_sub(needed).min(for_tier))
    }

    fn deficit(&self, line: &ModelLine) -> u64 {
        let (needed, all) = self.common_totals(line);
        let of_tier =
            |(tier, free): (&u8, &u64)| self.common_need(line, *tier).saturating_sub(*free);
        self.common.iter().map(of_tier).max().unwrap_or(0).max(needed.saturating_sub(all))
    }
}

impl ModelApplier<'_> {
    /// The stock of a line in this sale.
    pub(super) fn line_stock(&self, line: &ModelLine, sale: &ModelSale) -> LineStock {
        let (now_ms, opens_ms) = (self.at.time_ms, sale.settings.opens_ms);
        let products = self.unclosed_products(sale);
        let tiers = || products.iter().flat_map(|id| self.state.tiers(*id));
        let opening_ms = |only: Option<u8>| {
            let tiers = tiers().filter(|view| only.is_none_or(|tier| tier == view.tier));
            let early_ms = tiers.map(|view| view.terms.early_ms).max().unwrap_or(0);
            if opens_ms == NOT_SCHEDULED { opens_ms } else { opens_ms.saturating_sub(early_ms) }
        };
        let has_units = |id: &u64| {
            let product = &self.state.products[id];
            product.terms.unlimited || product.stock > product.sold
        };
        let is_closed = (1..=now_ms).contains(&sale.settings.closes_ms);
        let is_full = self.protects_buyers() && self.counted_records() >= self.state.records_max;
        let is_postponed = |tier: u8| {
            let has_product = products.iter().any(|id| self.open_units(*id, sale, tier).is_some());
            now_ms < opening_ms(Some(tier))
                || self.protects_buyers() && !products.is_empty() && !has_product
        };
        let mut stock = LineStock {
            protects_buyers: self.protects_buyers(),
            is_disk_full: self.changed.pauses_lines,
            start_ms: opening_ms(None),
            is_closed,
            is_shut: is_closed
                || now_ms < opening_ms(None)
                || line.promises.iter().any(|promise| is_postponed(promise.tier)),
            delays_buyers: is_full || products.iter().any(|id| self.has_to_wait(*id)),
            has_units: products.iter().any(has_units),
            ..LineStock::default()
        };
        for tier in line.public.tiers.iter().map(|progress| progress.tier) {
            let (mut all, mut common) = (0, 0);
            for id in &products {
                if let Some(free) = self.open_units(*id, sale, tier) {
                    all += free;
                    common += self.free_units(*id, sale, 0);
                }
            }
            stock.set_aside.insert(tier, all - common);
            stock.common.insert(tier, common);
        }
        stock
    }

    /// The units that a claim for `wanted` units asks the line to promise: the most that the user
    /// could reserve of any one product. `Err` contains the refusal if the limits allow none.
    pub(super) fn claimable_units(
        &self,
        sale: &ModelSale,
        (user, tier): (u64, u8),
        wanted: u64,
    ) -> Result<u64, Answer> {
        let mut options = Vec::new();
        for id in self.unclosed_products(sale) {
            if let Some(free @ 1..) = self.open_units(id, sale, tier) {
                let (limit, has) = (self.offer(id, tier).per_user_limit, self.user_units(id, user));
                let allowed = if limit == 0 { free } else { u64::from(limit).saturating_sub(has) };
                options.push((allowed.min(free), Answer::limit_reached(self.at, limit, has)));
            }
        }
        match options.into_iter().max_by_key(|(units, _)| *units) {
            None => Ok(wanted),
            Some((0, refusal)) => Err(refusal),
            Some((units, _)) => Ok(units.min(wanted)),
        }
    }

    /// Whether the line of the product's sale needs any of these free units, now or after its
    /// pause. It tries the sale of the units, and then restores the products.
    pub(super) fn are_units_promised(&mut self, product: u64, tier: u8, units: u64) -> bool {
        let Some(mut sale) = self.state.access.sale_of(product).cloned() else { return false };
        let line = self.state.lines.get(&sale.name).filter(|_| self.protects_buyers());
        let Some(line) = line.cloned() else { return false };
        let products = self.state.products.clone();
        if self.line_stock(&line, &sale).is_shut {
            (sale.settings.opens_ms, sale.settings.closes_ms) = (0, 0);
            self.state.products.values_mut().for_each(|product| product.terms.opens_ms = 0);
        }
        let before = self.line_stock(&line, &sale).deficit(&line);
        let own_units = self.take_set_aside(product, tier, units);
        self.state.products.get_mut(&product).expect("the product exists").sold += units;
        let after = self.line_stock(&line, &sale).deficit(&line);
        self.state.products = products;
        self.return_set_aside(product, tier, own_units);
        after > before
    }

    fn unclosed_products(&self, sale: &ModelSale) -> Vec<u64> {
        let is_unclosed = |id: &u64| self.offer_in(*id, sale, 0).closed_answer(self.at).is_none();
        sale.products.iter().copied().filter(is_unclosed).collect()
    }

    /// The free units of a product for a tier. `None` if the product has not opened for it.
    fn open_units(&self, product: u64, sale: &ModelSale, tier: u8) -> Option<u64> {
        let is_open = self.offer_in(product, sale, tier).opens_ms <= self.at.time_ms;
        is_open.then(|| self.free_units(product, sale, tier))
    }

    fn free_units(&self, product: u64, sale: &ModelSale, tier: u8) -> u64 {
        match self.state.products[&product].terms.unlimited {
            true => UNLIMITED_UNITS,
            false => self.offer_in(product, sale, tier).free,
        }
    }

    fn offer_in(&self, product: u64, sale: &ModelSale, tier: u8) -> ProductOffer {
        let view = self.state.product_view(product).expect("the products of a sale exist");
        ProductOffer::new(view, Some(sale), self.state.tiers(product), tier, self.at.time_ms)
    }
}
