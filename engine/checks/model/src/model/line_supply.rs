//! What the products of a sale offer to its line, and what the line has promised of it.

use std::cmp::Reverse;

use sluice_protocol::Answer;
use sluice_protocol::sale::NOT_SCHEDULED;
use sluice_protocol::tier::TierView;

use super::access::{ModelSale, ProductOffer};
use super::applier::ModelApplier;
use super::drops::UNLIMITED_UNITS;
use super::line_state::{ModelLine, UnitsByProduct};
use super::line_stock::LineStock;
use super::order_plan::PlannedLine;
use super::room_debts::free_units;

/// In a sale with more products, a claim relies on the last step.
const SHORTLIST_LEN: usize = 16;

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
        let tiers = || products.iter().flat_map(|id| self.selling_tiers(*id));
        let opening_ms = |only: Option<u8>| {
            let tiers = tiers().filter(|view| only.is_none_or(|tier| tier == view.tier));
            let early_ms = tiers.map(|view| view.terms.early_ms).max().unwrap_or(0);
            if opens_ms == NOT_SCHEDULED { opens_ms } else { opens_ms.saturating_sub(early_ms) }
        };
        let has_units = |id: &u64| {
            self.parts(sale, *id, 0).iter().all(|(part, each)| self.unsold_units(part.0) >= *each)
        };
        let is_closed = (1..=now_ms).contains(&sale.settings.closes_ms);
        let is_full = self.counted_records() >= self.state.records_max;
        let is_postponed = |tier: u8| {
            let has_product = products.iter().any(|id| self.open_units(*id, sale, tier).is_some());
            now_ms < opening_ms(Some(tier)) || (!products.is_empty() && !has_product)
        };
        let drop = self.drops().all.get(&sale.name);
        let start_ms = drop.map_or(opening_ms(None), |drop| drop.draw_ms());
        let beacon = drop.and_then(|drop| drop.terms.room?.beacon);
        let mut stock = LineStock {
            absence_ms: self.absence_ms(line),
            is_off: sale.is_room_off(),
            is_disk_full: self.changed.pauses_lines,
            start_ms,
            is_paused: sale.pause.is_some(),
            is_halted: self.state.restore.is_paused && sale.is_drop,
            needs_beacon: beacon.is_some_and(|beacon| beacon.is_required),
            is_closed,
            is_shut: is_closed
                || sale.pause.is_some()
                || sale.is_room_off()
                || now_ms < start_ms.max(line.shop_returns_ms)
                || line.promises.iter().any(|promise| is_postponed(promise.tier)),
            delays_buyers: is_full
                || self.is_list_first(sale.name)
                || products.iter().any(|id| self.has_to_wait(*id)),
            has_rival_carts: self.rival_carts(sale.name).is_some(),
            has_units: products.iter().any(has_units) && self.shared_units(sale).1 > 0,
            have_products_closed: products.is_empty() && !sale.products.is_empty(),
            ..LineStock::default()
        };
        self.add_units_of_tiers(&mut stock, line, sale);
        stock
    }

    fn add_units_of_tiers(&self, stock: &mut LineStock, line: &ModelLine, sale: &ModelSale) {
        let products = self.unclosed_products(sale);
        for tier in line.public.tiers.iter().map(|progress| progress.tier) {
            let is_open = |id: &u64| self.open_units(*id, sale, tier).is_some();
            let open: Vec<_> = products.iter().copied().filter(is_open).collect();
            let [common, all] = [0, tier].map(|tier| self.sellable_units(sale, open.clone(), tier));
            stock.set_aside.insert(tier, all[0] - common[0] + all[1].saturating_sub(common[1]));
            stock.common.insert(tier, self.shared_units(sale).0.min(common[0] + common[1]));
            if sale.products.len() > SHORTLIST_LEN {
                let mut best = products.clone();
                best.sort_by_cached_key(|id| {
                    let free = self.open_units(*id, sale, tier).unwrap_or(0);
                    let limit = self.selling_offer(*id, tier).per_user_limit;
                    Reverse(if limit == 0 { free } else { free.min(limit.into()) })
                });
                stock.shortlists.insert(tier, best.into_iter().take(SHORTLIST_LEN).collect());
            }
        }
    }

    /// The units that a claim for `wanted` units asks the line to promise: the most that the user
    /// could reserve of any one of these products. `Err` is the refusal if the limits allow none.
    pub(super) fn claimable_units(
        &self,
        (sale, products): (&ModelSale, &[u64]),
        (user, tier): (u64, u8),
        wanted: u64,
    ) -> Result<u64, Answer> {
        let (mut most, mut refusal) = (0, None);
        for id in self.unclosed_products(sale).into_iter().filter(|id| products.contains(id)) {
            for units in 1..=self.open_units(id, sale, tier).unwrap_or(0).min(wanted) {
                let mut taken = self.parts(sale, id, tier);
                taken.values_mut().for_each(|each| *each *= units);
                // The limit of the product itself is the first reason.
                let own = self.exceeded_product_limit(user, (id, tier), units);
                match own.or(self.exceeded_limit(sale, user, &taken)) {
                    None => most = most.max(units),
                    exceeded if units == 1 => refusal = exceeded,
                    Some(_) => break,
                }
            }
        }
        if most > 0 { Ok(most) } else { refusal.map_or(Ok(wanted), Err) }
    }

    /// The refusal if a user may not have all these further units.
    pub(super) fn exceeded_limit(
        &self,
        sale: &ModelSale,
        user: u64,
        taken: &UnitsByProduct,
    ) -> Option<Answer> {
        let in_sale = taken.iter().filter(|(part, _)| {
            self.shop().is_counted(sale, part.0) && self.shop().present_round(part.0).is_none()
        });
        let mut more: u64 = in_sale.map(|it| it.1).sum();
        if sale.is_drop {
            more = self.ordered_units(taken);
        }
        let has = self.shop().sale_units(sale, user);
        let limit = sale.per_user_limit;
        let is_over = limit != 0 && has + more > limit.into();
        let mut parts = taken.iter();
        let of_part =
            parts.find_map(|(part, units)| self.exceeded_product_limit(user, *part, *units));
        of_part.or(is_over.then(|| Answer::limit_reached(self.at, limit, has)))
    }

    /// Whether a line needs any of the free units that a late confirm takes, now or after its
    /// pause. Each element is a product, a tier and units.
    pub(super) fn are_units_promised(&mut self, holds: &[(u64, u8, u64)]) -> bool {
        let mut taken = UnitsByProduct::new();
        holds.iter().for_each(|(id, tier, units)| *taken.entry((*id, *tier)).or_default() += units);
        let sales =
            holds.iter().filter_map(|hold| self.state.access.selling_sale_of(hold.0).cloned());
        let sales: Vec<_> = sales.collect();
        sales.into_iter().any(|sale| {
            taken.iter().any(|(part, units)| self.takes_kept_units(&sale, *part, *units, None))
                || self.further_deficit(sale, &taken) > 0
        })
    }

    /// What one unit of a product takes.
    pub(super) fn parts(&self, sale: &ModelSale, product: u64, tier: u8) -> UnitsByProduct {
        let draws = self.state.products[&product].draws();
        let tier_of = |id: u64| if self.state.access.is_sold_by(sale, id) { tier } else { 0 };
        draws.chain([(product, 1)]).map(|(id, each)| ((id, tier_of(id)), each)).collect()
    }

    pub(super) fn unclosed_products(&self, sale: &ModelSale) -> Vec<u64> {
        let is_unclosed = |id: &u64| {
            self.state.access.is_sold_by(sale, *id)
                && self.offer_in(*id, sale, 0).closed_answer(self.at).is_none()
        };
        sale.products.iter().copied().filter(is_unclosed).collect()
    }

    /// The free units of a product for a tier. `None` if the product has not opened for it.
    pub(super) fn open_units(&self, product: u64, sale: &ModelSale, tier: u8) -> Option<u64> {
        let is_open =
            self.ignores_openings || self.offer_in(product, sale, tier).opens_ms <= self.at.time_ms;
        let parts = self.parts(sale, product, tier).into_iter().filter(|_| is_open);
        let free = parts.map(|((id, tier), each)| self.free_units(id, tier) / each).min()?;
        Some(free.min(self.shared_units(sale).0))
    }

    /// The free and the unsold units of the quota that the products of a sale share.
    pub(super) fn shared_units(&self, sale: &ModelSale) -> (u64, u64) {
        let drop = self.drops().all.get(&sale.name);
        let rest = drop.and_then(|drop| self.shop().shelf().shared_rest(drop.front()));
        rest.map_or((u64::MAX, u64::MAX), |rest| (rest.now, rest.unsold))
    }

    /// The units of a product that the bundles among these units contain.
    fn drawn_units(&self, taken: &UnitsByProduct, product: u64) -> u64 {
        let of_bundle = |((id, _), units): (&(u64, u8), &u64)| {
            Some(units * self.state.products[id].draws().find(|it| it.0 == product)?.1)
        };
        taken.iter().filter_map(of_bundle).sum()
    }

    /// These units without the parts of their bundles.
    pub(super) fn ordered_units(&self, taken: &UnitsByProduct) -> u64 {
        taken.iter().map(|((id, _), units)| units - self.drawn_units(taken, *id)).sum()
    }

    pub(super) fn free_units(&self, product: u64, tier: u8) -> u64 {
        free_units(self.shop(), product, tier)
    }

    pub(super) fn unsold_units(&self, product: u64) -> u64 {
        let round = self.shop().present_round(product);
        let of_quota = round.map_or(u64::MAX, |round| self.drops().unsold(round, product));
        let product = &self.state.products[&product];
        of_quota.min(if product.terms.unlimited {
            UNLIMITED_UNITS
        } else {
            product.stock - product.sold
        })
    }

    fn exceeded_product_limit(
        &self,
        user: u64,
        (id, tier): (u64, u8),
        more: u64,
    ) -> Option<Answer> {
        let (limit, has) = (
            self.selling_offer(id, tier).per_user_limit,
            self.shop().units_in(self.shop().present_round(id), id, user),
        );
        (limit != 0 && has + more > limit.into())
            .then(|| Answer::limit_reached(self.at, limit, has))
    }

    /// Sells all of each product, first of those that take least. Returns the units of the products
    /// that draw on no other, and those of the rest.
    fn sellable_units(&self, sale: &ModelSale, mut products: Vec<u64>, tier: u8) -> [u64; 2] {
        products.sort_by_cached_key(|id| self.parts(sale, *id, tier).values().sum::<u64>());
        let (mut sums, mut sold) = ([0, 0], UnitsByProduct::new());
        for parts in products.into_iter().map(|id| self.parts(sale, id, tier)) {
            let left = |it: &(u64, u8)| self.free_units(it.0, it.1) - sold.get(it).unwrap_or(&0);
            let units = parts.iter().map(|(part, each)| left(part) / each).min().unwrap_or(0);
            sums[usize::from(parts.len() > 1)] += units;
            parts.iter().for_each(|(part, each)| *sold.entry(*part).or_default() += units * each);
        }
        sums
    }

    /// The further promised units that would be missing after a buyer has taken these.
    pub(super) fn further_deficit(&mut self, sale: ModelSale, taken: &UnitsByProduct) -> u64 {
        self.deficit_after(sale, taken, true)
    }

    /// The same for any order. It tries the sale, and then undoes it.
    pub(super) fn deficit_after(
        &mut self,
        mut sale: ModelSale,
        taken: &UnitsByProduct,
        lowers_quotas: bool,
    ) -> u64 {
        let Some(line) = self.promising_line(sale.name).cloned() else { return 0 };
        let saved = (self.state.products.clone(), self.state.access.clone());
        if self.line_stock(&line, &sale).is_shut {
            sale.settings.closes_ms = 0;
            self.ignores_openings = true;
        }
        let (before, mut set_aside) = (self.line_stock(&line, &sale).deficit(&line), Vec::new());
        for (&(product, tier), &units) in taken {
            let round = self.shop().present_round(product).filter(|_| lowers_quotas);
            let drawn = self.drawn_units(taken, product).min(units);
            for (units, is_drawn) in [(units - drawn, false), (drawn, true)] {
                self.add_round_line(
                    &PlannedLine { product, sale: None, units, is_drawn, tier, round },
                    0,
                );
            }
            set_aside.push((product, tier, self.take_set_aside(product, tier, units)));
            let product = self.state.products.get_mut(&product).expect("the product exists");
            product.sold += units.min(product.free());
        }
        let after = self.line_stock(&line, &sale).deficit(&line);
        (self.state.products, self.state.access) = saved;
        self.ignores_openings = false;
        set_aside.into_iter().for_each(|(id, tier, units)| self.return_set_aside(id, tier, units));
        after.saturating_sub(before)
    }

    fn selling_offer(&self, product: u64, tier: u8) -> ProductOffer {
        self.shop().selling_offer(product, tier).expect("the product exists")
    }

    fn selling_tiers(&self, product: u64) -> Vec<TierView> {
        match self.shop().present_round(product) {
            Some(round) => self.drops().tiers_of(round, product),
            None => self.state.tiers(product).to_vec(),
        }
    }

    fn offer_in(&self, product: u64, sale: &ModelSale, tier: u8) -> ProductOffer {
        if sale.is_drop {
            return self.selling_offer(product, tier);
        }
        let view = self.state.product_view(product).expect("the products of a sale exist");
        ProductOffer::new(view, Some(sale), self.state.tiers(product), tier, self.at.time_ms)
            .unless_capacity(&self.state.products[&product])
    }
}
