//! The units that rounds keep, and the quota that products share (`docs/reference/deals.md`).
//! Nothing here changes the state.

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::NO_QUOTA;

use super::offers::UNLIMITED_UNITS;
use super::state::{ModelDrop, ModelDrops, RoundId};
use crate::model::access::ProductOffer;
use crate::model::order_plan::{OrderPlan, PlannedLine, sum_units};
use crate::model::product::ModelProduct;
use crate::model::shop_state::ShopState;

/// The stock and the quotas at rest, or in the middle of a request.
pub(in crate::model) struct ModelShelf<'a> {
    shop: &'a dyn ShopState,
    /// What has gone back to its quota, and what has gone back to the stock.
    returned: &'a [PlannedLine],
    restocked: &'a [PlannedLine],
    taken: Vec<PlannedLine>,
}

/// What is left of a shared quota: now, after the presale, and after all holds have ended too.
pub(in crate::model) struct SharedRest {
    pub(in crate::model) now: u64,
    needed: u64,
    pub(in crate::model) unsold: u64,
}

impl ModelDrop {
    fn is_sharing(&self) -> bool {
        let added = &self.terms.added;
        added.has_usual_orders || added.keeps_back || added.shared_quota > 0
    }
}

impl ModelDrops {
    /// Whether a drop that has not ended shares a product with other orders or products.
    pub(in crate::model) fn is_shared(&self, product: u64) -> bool {
        self.unended(product).any(ModelDrop::is_sharing)
    }

    /// The rounds that keep units of a product from the orders of a round, or from usual ones.
    pub(in crate::model) fn keepers(&self, product: u64, taker: Option<RoundId>) -> Vec<RoundId> {
        let keeps_back = |round: RoundId| {
            let drop = self.owner(round);
            drop.terms.added.keeps_back && drop.round == round && !self.has_ended(drop)
        };
        let mut rounds = Vec::new();
        for drop in self.unended(product) {
            let gives_way = taker
                .is_some_and(|it| drop.trial == Some(it) || (keeps_back(it) && it < drop.round));
            if self.is_running(drop.round) || (keeps_back(drop.round) && !gives_way) {
                rounds.push(drop.round);
            }
            rounds.extend(drop.trial.filter(|_| !drop.terms.added.has_usual_orders));
        }
        rounds.retain(|round| Some(*round) != taker);
        rounds
    }
}

impl dyn ShopState + '_ {
    pub(in crate::model) fn shelf(&self) -> ModelShelf<'_> {
        ModelShelf { shop: self, returned: &[], restocked: &[], taken: Vec::new() }
    }

    /// Whether the ordered units of a product count towards a shared quota in this round.
    pub(in crate::model) fn has_shared_quota(&self, round: Option<RoundId>, id: u64) -> bool {
        round.is_some_and(|it| self.access().drops.owner(it).terms.added.shared_quota > 0)
            && self.product(id).is_some_and(|product| !product.is_capacity)
    }
}

impl OrderPlan {
    /// The offer for a line, if its free units depend on other orders or products.
    pub(in crate::model) fn shared_offer(
        &self,
        shop: &dyn ShopState,
        line: &PlannedLine,
    ) -> Option<ProductOffer> {
        let &PlannedLine { product, round, tier, .. } = line;
        let drops = &shop.access().drops;
        let is_switched = self.switched.contains(&product);
        if !(is_switched || drops.is_shared(product) || shop.has_shared_quota(round, product)) {
            return None;
        }
        let mut offer = match round {
            Some(_) => shop.offer_of_round(round, product, tier)?,
            None => shop.offer(product, tier)?,
        };
        if offer.product.terms.unlimited {
            return Some(offer);
        }
        let shelf = self.shelf_before(shop, product);
        let own = sum_units(&self.old.freed, |it| it.product == product);
        let stock = shelf.stock(product);
        let mut bounds = vec![(stock, Binding::Stock)];
        bounds.push((
            stock.saturating_sub(shelf.kept(product, round, |_| true)).max(own),
            Binding::Kept,
        ));
        let mut unsold =
            (shop.shelf().stock(product) + shelf.product(product).held).max(bounds[1].0);
        if let Some(round) = round {
            let had = sum_units(&self.old.lines, |it| it.is_like(line));
            bounds.push((drops.room(round, product) + had, drops.binding(round, product)));
            unsold = unsold.min(drops.unsold(round, product));
            if let Some(rest) = shelf.rest_for(round, product).filter(|_| !line.is_drawn) {
                let had = sum_units(&self.old.lines, |it| it.is_like(line) && !it.is_drawn);
                let drawn = sum_units(&self.lines, |it| it.is_like(line) && it.is_drawn);
                let is_early = rest.now < rest.needed;
                unsold = unsold.max(bounds[1].0.min(bounds[2].0)).min(rest.unsold);
                bounds.push((
                    rest.now.max(had) + drawn,
                    if is_early { Binding::Presale } else { Binding::SharedQuota },
                ));
                offer.expect_units_at(if is_early { drops.rounds[&round].opens_ms } else { 0 });
            }
        }
        let (mut free, mut binds) = bounds.into_iter().min_by_key(|bound| bound.0)?;
        unsold = unsold.max(free);
        if let Some(unnamed) = self.unnamed_stock(shop, line).filter(|units| *units < free) {
            (free, binds) = (unnamed, Binding::Kept);
        }
        let sharing = drops.unended(product).filter(|drop| drop.terms.added.shared_quota > 0);
        let is_concerned = round.is_some() || stock.min(shelf.kept(product, None, |_| true)) > 0;
        for other in sharing.filter(|_| is_concerned).flat_map(|drop| drop.offers.keys()) {
            offer.expect_units_at(shop.offer(*other, 0)?.product.earliest_return_ms);
        }
        let mut offer =
            offer.with_units(free, unsold - free, binds).unless_capacity(shelf.product(product));
        offer.free = offer.free.max(own.min(free));
        Some(offer)
    }

    /// The stock that the tickets of another round with a shared quota leave to a line.
    fn unnamed_stock(&self, shop: &dyn ShopState, line: &PlannedLine) -> Option<u64> {
        let product = line.product;
        shop.present_round(product)
            .filter(|it| line.round != Some(*it) && shop.has_shared_quota(Some(*it), product))?;
        let named = shop.room_units(shop.access().selling_sale_of(product)?, (product, 0), None);
        let own = if self.switched.contains(&product) { &self.old.lines } else { &self.old.freed };
        Some(shop.shelf().stock(product) - named + sum_units(own, |it| it.product == product))
    }

    /// The old lines are given back. The earlier products have their new units, and the later ones
    /// those that they have had before.
    pub(in crate::model) fn shelf_before<'a>(
        &'a self,
        shop: &'a dyn ShopState,
        product: u64,
    ) -> ModelShelf<'a> {
        let position = |id| self.lines.iter().position(|line| line.product == id);
        let mut taken = Vec::new();
        for mut line in self.lines.iter().copied().filter(|line| line.product != product) {
            if position(line.product) > position(product) {
                let had = sum_units(&self.old.lines, |it| it.is_like(&line));
                line.units = line.units.min(had - sum_units(&taken, |it| it.is_like(&line)));
            }
            taken.push(line);
        }
        let restocked = if self.old.is_paid { &self.old.freed } else { &self.old.lines };
        ModelShelf { shop, returned: &self.old.lines, restocked, taken }
    }
}

impl ModelShelf<'_> {
    pub(in crate::model) fn stock(&self, id: u64) -> u64 {
        let product = self.product(id);
        let free = if product.terms.unlimited { UNLIMITED_UNITS } else { product.free() };
        let is_own = |line: &PlannedLine| line.product == id;
        (free + sum_units(self.restocked, is_own)).saturating_sub(sum_units(&self.taken, is_own))
    }

    /// `None` if the round has no shared quota.
    pub(in crate::model) fn shared_rest(&self, round: RoundId) -> Option<SharedRest> {
        let drops = self.drops();
        let added = Some(&drops.owner(round).terms.added).filter(|it| it.shared_quota > 0)?;
        let ordered = drops.results(|line| line.round == round).ordered;
        let taken =
            self.count(ordered.held + ordered.sold, |it| it.round == Some(round) && !it.is_drawn);
        let needed = added.shared_quota.saturating_sub(taken);
        let presale = Some(added.shared_presale).filter(|it| *it > 0 && drops.is_early(round));
        let now = presale.map_or(needed, |units| units.saturating_sub(taken).min(needed));
        Some(SharedRest { now, needed, unsold: added.shared_quota.saturating_sub(ordered.sold) })
    }

    /// The units of a product that some of the drops keep from the orders of a round.
    pub(in crate::model) fn kept(
        &self,
        id: u64,
        taker: Option<RoundId>,
        counts: fn(&ModelDrop) -> bool,
    ) -> u64 {
        let drops = self.drops();
        let keepers =
            |id| drops.keepers(id, taker).into_iter().filter(|it| counts(drops.owner(*it)));
        let (mut sharing, others): (Vec<_>, Vec<_>) =
            keepers(id).partition(|it| self.rest_for(*it, id).is_some());
        sharing.sort_unstable();
        let mut kept = others.iter().map(|round| self.most(*round, id)).sum();
        let mut needed = 0;
        for &round in &sharing {
            // Its other products must first cover the earlier of these rounds, and all other ones.
            needed += self.rest_for(round, id).map_or(0, |rest| rest.needed);
            let cover = |other: u64| {
                let rivals = keepers(other).filter(|it| !sharing.contains(it));
                let spare =
                    self.stock(other).saturating_sub(rivals.map(|it| self.most(it, other)).sum());
                spare.min(self.own_rest(round, other))
            };
            let offered = drops.owner(round).offers.keys().copied();
            let covered = offered.filter(|it| *it != id && self.is_cover(*it)).map(cover).sum();
            kept += self.most(round, id).min(needed.saturating_sub(covered));
        }
        kept
    }

    /// Whether the stock of a product shows that a round can sell it.
    fn is_cover(&self, id: u64) -> bool {
        let product = self.product(id);
        !(product.retired
            || product.is_capacity
            || (product.terms.unlimited && product.draws().count() > 0))
    }

    /// The most units of a product that a round can still need.
    fn most(&self, round: RoundId, id: u64) -> u64 {
        self.own_rest(round, id).min(self.rest_for(round, id).map_or(u64::MAX, |it| it.needed))
    }

    fn rest_for(&self, round: RoundId, id: u64) -> Option<SharedRest> {
        self.shared_rest(round).filter(|_| !self.product(id).is_capacity)
    }

    fn own_rest(&self, round: RoundId, id: u64) -> u64 {
        let drop = self.drops().owner(round);
        let quota = drop.offers[&id].quota;
        if quota == NO_QUOTA && drop.is_sharing() && self.product(id).is_capacity {
            return 0;
        }
        let (held, sold) = self.drops().lines.held_and_sold(round, id);
        quota.saturating_sub(
            self.count(held + sold, |it| (it.round, it.product) == (Some(round), id)),
        )
    }

    fn count(&self, before: u64, counts: impl Fn(&PlannedLine) -> bool) -> u64 {
        (before + sum_units(&self.taken, &counts)).saturating_sub(sum_units(self.returned, &counts))
    }

    fn product(&self, id: u64) -> &ModelProduct {
        self.shop.product(id).expect("it has an offer")
    }

    fn drops(&self) -> &ModelDrops {
        &self.shop.access().drops
    }
}
