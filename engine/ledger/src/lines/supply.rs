//! Reads from the products of a sale what its line may promise.
//!
//! A ticket is valid for all products of the sale, so the units of all products are added up. A
//! user takes the set-aside units of the user's tier first, and then the *common* units.
//!
//! Deliberately not here: the units that are already promised (`admissions`).

use sluice_protocol::ProductId;
use sluice_protocol::sale::{NOT_SCHEDULED, SaleSettings};

use super::EntryConditions;
use super::line::LedgerLine;
use crate::Ledger;
use crate::product::LedgerProduct;

/// The units that an unlimited product counts as. It is more than all tickets can need.
const UNLIMITED_UNITS: u64 = 1 << 48;

/// The free units of the products that are open for one tier.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TierSupply {
    /// The units that are set aside for this tier.
    pub(super) own: u64,
    /// The units that are set aside for no tier.
    pub(super) common: u64,
}

/// The parts of the state of a sale on which its line depends.
#[derive(Debug, Default)]
pub(super) struct SaleSupply {
    pub(super) entry: EntryConditions,
    /// The earliest time at which the sale opens for any tier.
    pub(super) start_ms: u64,
    pub(super) is_closed: bool,
    /// Whether the sale is closed, is not open for any tier, or was postponed for a tier that has
    /// tickets or applicants. The same holds if all its products were postponed.
    pub(super) is_shut: bool,
    /// Whether reservations must wait, because a consumer group of any product lags too much, or
    /// the ledger has no space for their records.
    pub(super) must_wait: bool,
    /// Whether any product that has not closed has free or held units.
    pub(super) has_stock: bool,
    /// One element for each tier of the line, in the same order.
    pub(super) tiers: Vec<TierSupply>,
}

impl SaleSupply {
    /// The common units of the tier for which most products are open.
    pub(super) fn common(&self) -> u64 {
        self.tiers.iter().map(|tier| tier.common).max().unwrap_or(0)
    }
}

impl Ledger {
    /// Reads the supply of a line. Its time grows with the number of products in the sale.
    pub(super) fn supply_of(&self, line: &LedgerLine) -> SaleSupply {
        self.supply_under(line, self.settings_of_sale(line.state.sale), false)
    }

    /// The supply that a line would have if its sale had these settings. With `counts_unopened`,
    /// the opening times do not limit the units.
    pub(super) fn supply_under(
        &self,
        line: &LedgerLine,
        settings: SaleSettings,
        counts_unopened: bool,
    ) -> SaleSupply {
        let (sale, now_ms, entry) = (line.state.sale, self.now_ms, self.lines.entry);
        let mut supply = SaleSupply {
            entry,
            must_wait: entry.protects_buyers && self.records.len() >= self.settings.records_max,
            start_ms: settings.opens_ms,
            is_closed: (1..=now_ms).contains(&settings.closes_ms),
            tiers: vec![TierSupply::default(); line.state.tiers.len()],
            ..SaleSupply::default()
        };
        for product in self.unclosed_products(sale, settings) {
            for view in product.tiers.views().iter().filter(|_| settings.opens_ms != NOT_SCHEDULED)
            {
                let opens_ms = settings.opens_ms.saturating_sub(view.terms.early_ms);
                supply.start_ms = supply.start_ms.min(opens_ms);
            }
            supply.must_wait |=
                self.groups.any_exceeds_lag_limit(ProductId(product.id), self.sequence);
            supply.has_stock |= product.is_unlimited() || product.free() + product.held() > 0;
            for (units, cursor) in supply.tiers.iter_mut().zip(&line.state.tiers) {
                if counts_unopened || self.is_open_for(product, settings, cursor.tier) {
                    let common = self.free_for(product, 0);
                    units.common = units.common.saturating_add(common);
                    units.own =
                        units.own.saturating_add(self.free_for(product, cursor.tier) - common);
                }
            }
        }
        let is_postponed = |tier: u8| {
            line.admissions.last_of(tier).is_some()
                && (!self.has_opened_for(sale, settings, tier)
                    || entry.protects_buyers && self.awaits_products(sale, settings, tier))
        };
        supply.is_shut = supply.is_closed
            || now_ms < supply.start_ms
            || line.state.tiers.iter().any(|cursor| is_postponed(cursor.tier));
        supply
    }

    /// The most units up to `quantity` that a user could reserve now with one request. It is
    /// `quantity` if no product has free units, because the user then waits like all others.
    ///
    /// # Errors
    /// The user has reached the limit of each product with free units. The error contains the limit
    /// and the user's units of one of these products.
    pub(super) fn units_for_user(
        &self,
        sale: u64,
        user: u64,
        tier: u8,
        quantity: u32,
    ) -> Result<u32, (u32, u64)> {
        let settings = self.settings_of_sale(sale);
        let (mut most, mut reached_limit) = (0, None);
        for product in self.unclosed_products(sale, settings) {
            let free = self.free_for(product, tier);
            if free == 0 || !self.is_open_for(product, settings, tier) {
                continue;
            }
            let limit = product.per_user_limit(tier);
            let units = self.user_units(ProductId(product.id), user.into());
            let allowed = if limit == 0 { free } else { u64::from(limit).saturating_sub(units) };
            most = most.max(allowed.min(free));
            if most >= u64::from(quantity) {
                return Ok(quantity);
            }
            reached_limit = Some((limit, units));
        }
        match (most, reached_limit) {
            (0, Some(reached_limit)) => Err(reached_limit),
            (0, None) => Ok(quantity),
            _ => Ok(most as u32),
        }
    }

    pub(super) fn settings_of_sale(&self, sale: u64) -> SaleSettings {
        self.sales.get(sale).expect("each line has a sale").settings()
    }

    /// The products of a sale that are open, or will open.
    fn unclosed_products(
        &self,
        sale: u64,
        settings: SaleSettings,
    ) -> impl Iterator<Item = &LedgerProduct> {
        let products = self.sales.products(sale).values().map(|slot| self.products.get(*slot));
        products.filter(move |product| !self.has_closed(product, settings))
    }

    pub(super) fn has_closed(&self, product: &LedgerProduct, sale: SaleSettings) -> bool {
        product.retired || (1..=self.now_ms).contains(&product.window(Some(sale)).1)
    }

    /// Whether the schedule of a sale lets a tier buy now. The times of its products do not count.
    fn has_opened_for(&self, sale: u64, settings: SaleSettings, tier: u8) -> bool {
        let is_early = |product: &LedgerProduct| {
            product.tiers.opens_ms(tier, settings.opens_ms) <= self.now_ms
        };
        settings.opens_ms <= self.now_ms || self.unclosed_products(sale, settings).any(is_early)
    }

    /// Whether no product of a sale is open for a tier, but one will be.
    fn awaits_products(&self, sale: u64, settings: SaleSettings, tier: u8) -> bool {
        let mut products = self.unclosed_products(sale, settings).peekable();
        products.peek().is_some() && !products.any(|it| self.is_open_for(it, settings, tier))
    }

    pub(super) fn is_open_for(
        &self,
        product: &LedgerProduct,
        sale: SaleSettings,
        tier: u8,
    ) -> bool {
        product.tiers.opens_ms(tier, product.window(Some(sale)).0) <= self.now_ms
    }

    pub(super) fn free_for(&self, product: &LedgerProduct, tier: u8) -> u64 {
        match product.is_unlimited() {
            true => UNLIMITED_UNITS,
            false => {
                product.free().saturating_sub(product.tiers.set_aside_for_others(tier, self.now_ms))
            }
        }
    }
}
