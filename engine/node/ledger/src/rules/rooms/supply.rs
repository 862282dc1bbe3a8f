//! Reads from the products of a sale what its room may promise.
//!
//! A ticket is valid for all products of the sale, so the units of all products are added up. A
//! user takes the set-aside units of the user's tier first, and then the *common* units. Units
//! that several bundles contain count once.
//!
//! Deliberately not here: the units that are already promised (`admissions`).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sluice_protocol::ProductId;
use sluice_protocol::sale::SaleSettings;

use super::RoomCheck;
use super::bounds::{ProductPart, UserAllowance};
use super::room::{LedgerRoom, SaleSurvey, TierSupply};
use crate::state::catalogue::LedgerProduct;
use crate::state::drops::LedgerDrop;
use crate::vocabulary::command::ClaimCommand;
use crate::vocabulary::formats::Rules;
use crate::vocabulary::outcome::Refusal;

/// A claim reads up to this many products. In a larger sale, it relies on the last step.
const CLAIM_PRODUCTS_MAX: usize = 16;

/// The parts of the state of a sale on which its room depends.
#[derive(Clone, Debug, Default)]
pub(super) struct SaleSupply {
    pub(super) rules: Rules,
    /// The earliest time at which the sale opens for any tier.
    pub(super) start_ms: u64,
    pub(super) is_closed: bool,
    /// Whether staff have paused the sale. It is then shut too.
    pub(super) is_paused: bool,
    /// Whether the room is off. It is then shut too, as during an outage of the shop.
    pub(super) is_off: bool,
    /// Whether the draw waits for the value of its beacon.
    pub(super) needs_beacon: bool,
    /// Whether the sale is closed, is not open for any tier, or was postponed for a tier that has
    /// tickets or applicants. The same holds if all its products were postponed.
    pub(super) is_shut: bool,
    /// Whether reservations must wait, because a consumer group of any product lags too much, or
    /// the ledger has no space for their records, or waiting carts come first.
    pub(super) must_wait: bool,
    /// Whether any product that has not closed has free or held units.
    pub(super) has_stock: bool,
    /// Whether the sale has products, and all of them have closed or are retired.
    pub(super) have_products_closed: bool,
    /// One element for each tier of the room, in the same order.
    pub(super) tiers: Vec<TierSupply>,
}

impl SaleSupply {
    /// Applies a quota that all products share. Such a drop sets no units aside.
    pub(super) fn limit(&mut self, units: u64) {
        self.tiers.iter_mut().for_each(|tier| tier.common = tier.common.min(units));
    }

    /// The common units of the tier for which most products are open.
    pub(super) fn common(&self) -> u64 {
        self.tiers.iter().map(|tier| tier.common).max().unwrap_or(0)
    }
}

impl<'p> RoomCheck<'p> {
    /// Reads the supply of a room. Its time grows with the number of products in the sale.
    pub(super) fn supply_of(&self, room: &LedgerRoom) -> SaleSupply {
        let settings = self.settings_of_sale(room.state.sale);
        self.supply_under(room, settings, false, |product, tier| self.free_for(product, tier))
    }

    /// The part of the supply that a claim needs.
    pub(super) fn supply_for_claims(&self, room: &LedgerRoom) -> SaleSupply {
        let Some(SaleSurvey { is_shut, tiers }) = room.survey() else {
            return self.supply_of(room);
        };
        let tiers = tiers.iter().map(|(units, _)| *units).collect();
        SaleSupply { rules: *self.log.rules(), is_shut: *is_shut, tiers, ..SaleSupply::default() }
    }

    /// `None` if claims can read all products of the sale.
    pub(super) fn survey(&self, room: &LedgerRoom, supply: &SaleSupply) -> Option<SaleSurvey> {
        let sale = room.state.sale;
        let settings = self.settings_of_sale(sale);
        if !supply.rules.protects_buyers || self.sales.products(sale).len() <= CLAIM_PRODUCTS_MAX {
            return None;
        }
        let best = room.state.tiers.iter().map(|cursor| {
            let mut best = Vec::new();
            for product in self.unclosed_products(sale, settings) {
                let limit = u64::from(product.selling_limit(cursor.tier));
                let rank = |free: u64| {
                    (Reverse(if limit == 0 { free } else { free.min(limit) }), product.id)
                };
                // The product's own units rule out most products cheaply.
                let at_best = rank(self.free_for(product, cursor.tier));
                if best.get(CLAIM_PRODUCTS_MAX - 1).is_none_or(|last| at_best < *last) {
                    let rank = rank(self.open_units(product, settings, cursor.tier));
                    best.insert(best.partition_point(|other| *other < rank), rank);
                    best.truncate(CLAIM_PRODUCTS_MAX);
                }
            }
            best.into_iter().map(|(_, id)| id).collect()
        });
        let tiers = supply.tiers.iter().copied().zip(best).collect();
        Some(SaleSurvey { is_shut: supply.is_shut, tiers })
    }

    /// The supply that a room would have if its sale had these settings. With `counts_unopened`,
    /// the opening times do not limit the units. `free_for` gives those of a product for a tier.
    pub(super) fn supply_under(
        &self,
        room: &LedgerRoom,
        settings: SaleSettings,
        counts_unopened: bool,
        free_for: impl Fn(&LedgerProduct, u8) -> u64,
    ) -> SaleSupply {
        let sale = room.state.sale;
        let mut supply = self.supply_without_products(room, settings);
        let is_open = |product: &LedgerProduct, tier: u8| {
            counts_unopened || self.is_open_for(product, settings, tier)
        };
        let mut bundles = Vec::new();
        for product in self.unclosed_products(sale, settings) {
            supply.have_products_closed = false;
            supply.must_wait |=
                self.groups.any_exceeds_lag_limit(ProductId(product.id), self.log.sequence());
            if !product.components().is_empty() {
                supply.has_stock |=
                    self.parts_of(product, 0).all(|it| it.product.selling_unsold() >= it.each);
                bundles.push(product);
                continue;
            }
            supply.has_stock |= product.selling_unsold() > 0;
            for (units, cursor) in supply.tiers.iter_mut().zip(&room.state.tiers) {
                if is_open(product, cursor.tier) {
                    units.add(free_for(product, 0), free_for(product, cursor.tier));
                }
            }
        }
        // The smallest bundles give the most units.
        bundles.sort_by_key(|product| self.parts_of(product, 0).map(|it| it.each).sum::<u64>());
        for (units, cursor) in supply.tiers.iter_mut().zip(&room.state.tiers) {
            let uncounted = |&ProductPart { product, tier, .. }: &ProductPart<'_>| {
                let is_counted = product.selling_sale() == sale
                    && product.components().is_empty()
                    && !self.has_closed(product, settings)
                    && is_open(product, cursor.tier);
                if is_counted { 0 } else { free_for(product, tier) }
            };
            let [common, all] = [0, cursor.tier].map(|tier| {
                let open = bundles.iter().filter(|product| is_open(product, cursor.tier));
                shared_units(open.map(|it| self.parts_of(it, tier).collect()), uncounted)
            });
            units.add(common, all);
        }
        if let Some(shared) = self.drops.shared_units_of(sale) {
            supply.has_stock &= shared.unsold > 0;
            supply.limit(shared.room);
        }
        let is_postponed = |tier: u8| {
            room.admissions.last_of(tier).is_some()
                && (!self.has_opened_for(sale, settings, tier)
                    || self.log.rules().protects_buyers
                        && self.awaits_products(sale, settings, tier))
        };
        supply.is_shut = supply.is_closed
            || supply.is_paused
            || supply.is_off
            || self.log.now_ms() < room.added.outage_until_ms
            || self.log.now_ms() < supply.start_ms
            || room.state.tiers.iter().any(|cursor| is_postponed(cursor.tier));
        supply
    }

    fn supply_without_products(&self, room: &LedgerRoom, settings: SaleSettings) -> SaleSupply {
        let sale = self.sales.existing(room.state.sale);
        SaleSupply {
            rules: *self.log.rules(),
            must_wait: self.log.rules().protects_buyers
                && (self.orders.len() >= self.log.settings().records_max
                    || self.is_list_first(sale.id)),
            start_ms: self.start_ms(sale.id, settings),
            have_products_closed: !self.sales.products(sale.id).is_empty(),
            is_closed: self.has_sale_closed(settings),
            is_paused: sale.pause.is_some(),
            is_off: sale.is_room_off(),
            needs_beacon: sale.marks.as_ref().is_some_and(|marks| marks.needs_beacon),
            tiers: vec![TierSupply::default(); room.state.tiers.len()],
            ..SaleSupply::default()
        }
    }

    /// The most units up to `quantity` that a user could reserve now with one request. It is
    /// `quantity` if no product has free units, because the user then waits like all others.
    ///
    /// # Errors
    /// The user has reached the limit of each product with free units. The error contains the limit
    /// and the user's units of one of these products.
    pub(super) fn units_for_user(
        &self,
        room: &LedgerRoom,
        claim: &ClaimCommand,
    ) -> Result<u32, Refusal> {
        let sale = room.state.sale;
        let settings = self.settings_of_sale(sale);
        if let Some(survey) = room.survey() {
            let (_, ids) = &survey.tiers[room.tier_index(claim.tier)];
            let best = ids.iter().filter_map(|id| self.unclosed_product(sale, ProductId(*id)));
            let units = self.most_units(best, settings, claim);
            // Only all products, or the limit of the sale, can justify a refusal.
            if units.is_ok() || self.log.rules().keeps_places && self.is_at_limit(sale, claim.user)
            {
                return units;
            }
        }
        self.most_units(self.unclosed_products(sale, settings), settings, claim)
    }

    /// Like [`Self::units_for_user`], for a tier that the last step may not have seen. In a large
    /// sale, it checks only the limit of the sale.
    pub(super) fn check_limits_of_newcomer(
        &self,
        room: &LedgerRoom,
        claim: &ClaimCommand,
    ) -> Result<(), Refusal> {
        let sale = room.state.sale;
        if self.is_at_limit(sale, claim.user) {
            let units = self.limit_check().sale_units(sale, claim.user);
            return Err(Refusal::limit_reached(self.sales.sale_limit(sale), units));
        }
        if room.survey().is_none() {
            self.units_for_user(room, claim)?;
        }
        Ok(())
    }

    /// The earliest time at which a sale with these settings opens for any tier.
    pub(super) fn start_ms(&self, sale: u64, settings: SaleSettings) -> u64 {
        if let Some(marks) = self.sales.get(sale).and_then(|sale| sale.marks.as_ref()) {
            return marks.draw_ms;
        }
        if settings.schedule().is_unscheduled() || self.has_sale_closed(settings) {
            return settings.opens_ms;
        }
        let longest = self.sales.index(sale).early_accesses().find(|(_, slot)| {
            self.rooms.count_reads(1);
            !self.has_closed(self.stock.get(*slot), settings)
        });
        settings.opens_ms.saturating_sub(longest.map_or(0, |(early_ms, _)| early_ms))
    }

    /// Whether the sale has this many free units that each tier can buy now. It reads only until it
    /// has found them, and skips the bundles.
    pub(super) fn has_common_units(&self, sale: u64, mut units: u64) -> bool {
        if self.shared_room(sale) < units {
            return false;
        }
        let settings = self.settings_of_sale(sale);
        for slot in self.sales.index(sale).slots() {
            self.rooms.count_reads(1);
            let product = self.stock.get(slot);
            if product.selling_sale() == sale
                && product.components().is_empty()
                && !self.has_closed(product, settings)
            {
                units = units.saturating_sub(self.open_units(product, settings, 0));
            }
            if units == 0 {
                return true;
            }
        }
        false
    }

    fn is_at_limit(&self, sale: u64, user: u64) -> bool {
        let limit = u64::from(self.sales.sale_limit(sale));
        limit != 0 && self.limit_check().sale_units(sale, user) >= limit
    }

    /// The units of a product that a user of this tier could take now.
    fn open_units(&self, product: &LedgerProduct, settings: SaleSettings, tier: u8) -> u64 {
        if !self.is_open_for(product, settings, tier) {
            return 0;
        }
        let free =
            self.parts_of(product, tier).map(|it| self.free_for(it.product, it.tier) / it.each);
        free.fold(self.shared_room(product.selling_sale()), u64::min)
    }

    /// The units that all products of a sale can have together.
    pub(super) fn shared_room(&self, sale: u64) -> u64 {
        self.drops.shared_units_of(sale).map_or(u64::MAX, |shared| shared.room)
    }

    fn most_units<'a>(
        &self,
        products: impl Iterator<Item = &'a LedgerProduct>,
        settings: SaleSettings,
        &ClaimCommand { user, tier, quantity, .. }: &ClaimCommand,
    ) -> Result<u32, Refusal> {
        let mut most = 0;
        let mut reached_limit = None;
        for product in products {
            let free = self.open_units(product, settings, tier);
            if free == 0 {
                continue;
            }
            let tightest = self.allowances(product, user, tier).min_by_key(UserAllowance::units);
            most = most.max(tightest.as_ref().map_or(free, |it| it.units().min(free)));
            if most >= u64::from(quantity) {
                return Ok(quantity);
            }
            reached_limit = tightest.map(|it| (it.limit, it.used));
        }
        match (most, reached_limit) {
            (0, Some((limit, units))) => Err(Refusal::limit_reached(limit, units)),
            (0, None) => Ok(quantity),
            _ => Ok(most as u32),
        }
    }

    pub(super) fn settings_of_sale(&self, sale: u64) -> SaleSettings {
        self.sales.existing(sale).settings()
    }

    /// The products of a sale that are open, or will open.
    fn unclosed_products(
        self,
        sale: u64,
        settings: SaleSettings,
    ) -> impl Iterator<Item = &'p LedgerProduct> {
        let index = self.sales.index(sale);
        let len = if self.has_sale_closed(settings) { 0 } else { index.len() };
        self.rooms.count_reads(len);
        let products = index.slots().take(len).map(|slot| self.stock.get(slot));
        products.filter(move |product| {
            product.selling_sale() == sale && !self.has_closed(product, settings)
        })
    }

    fn has_sale_closed(&self, settings: SaleSettings) -> bool {
        settings.schedule().has_closed(self.log.now_ms())
    }

    pub(super) fn has_closed(&self, product: &LedgerProduct, sale: SaleSettings) -> bool {
        product.is_retired() || product.selling_schedule(sale).has_closed(self.log.now_ms())
    }

    /// Whether the schedule of a sale lets a tier buy now. The times of its products do not count.
    fn has_opened_for(&self, sale: u64, settings: SaleSettings, tier: u8) -> bool {
        let is_early = |product: &LedgerProduct| {
            product.selling_tiers().opens_ms(tier, settings.opens_ms) <= self.log.now_ms()
        };
        settings.schedule().has_opened(self.log.now_ms())
            || self.unclosed_products(sale, settings).any(is_early)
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
        product.selling_tiers().opens_ms(tier, product.selling_schedule(sale).opening().to_field())
            <= self.log.now_ms()
    }

    /// Whether the room of a sale must stand still. It relies on the last serving of the list,
    /// because the units of a list depend on the promises of the room.
    pub(super) fn is_list_first(&self, sale: u64) -> bool {
        let round = self.drops.get(sale).map(LedgerDrop::front_round);
        let list = round.and_then(|it| self.lists.started(it, self.drops, self.log.now_ms()));
        list.is_some_and(|list| !list.is_ordered() || list.state.is_offering)
    }
}

impl TierSupply {
    fn add(&mut self, common: u64, with_own: u64) {
        self.common = self.common.saturating_add(common);
        self.own = self.own.saturating_add(with_own.saturating_sub(common));
    }
}

/// The units of products with these parts, if each takes all that the earlier ones have left.
fn shared_units<'a>(
    products: impl Iterator<Item = Vec<ProductPart<'a>>>,
    free: impl Fn(&ProductPart<'a>) -> u64,
) -> u64 {
    let mut sum = 0_u64;
    let mut left = BTreeMap::new();
    for parts in products {
        let fitting =
            parts.iter().map(|it| *left.entry(it.product.id).or_insert(free(it)) / it.each);
        let units = fitting.min().unwrap_or(0);
        for part in parts {
            *left.entry(part.product.id).or_default() -= units * part.each;
        }
        sum = sum.saturating_add(units);
    }
    sum
}
