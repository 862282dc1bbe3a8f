//! What a round offers of a product, and which round a new order meets.

use std::collections::BTreeMap;

use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{NEVER, NO_QUOTA, OfferTerms, OfferTier};
use sluice_protocol::tier::{TierTerms, TierView};

use super::state::{ModelDrop, ModelDrops, RoundId};
use crate::model::access::{ProductOffer, earlier};
use crate::model::applier::ModelApplier;
use crate::model::order_plan::{OrderPlan, PlannedLine};
use crate::model::product::ModelProduct;
use crate::model::record::ModelRecord;
use crate::model::shop_state::ShopState;

/// The units that an unlimited product counts as.
pub(in crate::model) const UNLIMITED_UNITS: u64 = 1 << 48;

impl ModelDrops {
    pub(in crate::model) fn is_running(&self, round: RoundId) -> bool {
        self.rounds[&round].is_running(self.owner(round).advanced_ms)
    }

    /// Whether a drop that has not ended offers this product.
    pub(in crate::model) fn is_scheduled(&self, product: u64) -> bool {
        self.unended(product).next().is_some()
    }

    pub(super) fn unended(&self, product: u64) -> impl Iterator<Item = &ModelDrop> {
        self.all.values().filter(move |it| it.offers.contains_key(&product) && !self.has_ended(it))
    }

    pub(super) fn has_ended(&self, drop: &ModelDrop) -> bool {
        self.rounds[&drop.front()].closes_ms <= drop.advanced_ms
    }

    /// Whether a round is before its public start.
    pub(super) fn is_early(&self, round: RoundId) -> bool {
        let drop = self.owner(round);
        drop.trial != Some(round) && drop.advanced_ms < self.rounds[&round].opens_ms
    }

    /// What binds if [`Self::room`] does.
    pub(super) fn binding(&self, round: RoundId, product: u64) -> Binding {
        let is_part = self.present_quota(round, product) < self.terms_of(round, product).quota;
        if is_part { Binding::Presale } else { Binding::Quota }
    }

    /// The further units that the quota of a round allows now.
    pub(in crate::model) fn room(&self, round: RoundId, product: u64) -> u64 {
        self.present_quota(round, product).saturating_sub(self.taken(round, product, None))
    }

    /// The units of its quota that a round has not sold.
    pub(in crate::model) fn unsold(&self, round: RoundId, product: u64) -> u64 {
        let (_, sold) = self.lines.held_and_sold(round, product);
        self.terms_of(round, product).quota.saturating_sub(sold)
    }

    /// A product that has left the drop has no quota.
    fn terms_of(&self, round: RoundId, product: u64) -> OfferTerms {
        self.owner(round).offers.get(&product).cloned().unwrap_or(OfferTerms::new(0))
    }

    fn present_quota(&self, round: RoundId, product: u64) -> u64 {
        let terms = self.terms_of(round, product);
        terms.presale.filter(|_| self.is_early(round)).unwrap_or(u64::MAX).min(terms.quota)
    }

    /// The held and sold units of one tier, or else of all users.
    fn taken(&self, round: RoundId, product: u64, tier: Option<u8>) -> u64 {
        let Some(tier) = tier else {
            let (held, sold) = self.lines.held_and_sold(round, product);
            return held + sold;
        };
        let results = self.results(|it| (it.round, it.product, it.tier) == (round, product, tier));
        results.held() + results.sold()
    }

    /// When something ends that lasts this long from the public start. A trial ignores that.
    fn end_ms(&self, round: RoundId, product: u64, length_ms: Option<u64>) -> u64 {
        let (drop, times) = (self.owner(round), &self.rounds[&round]);
        let own_ms = match length_ms {
            _ if !drop.offers.contains_key(&product) => drop.advanced_ms,
            Some(length_ms) if drop.trial != Some(round) => {
                times.opens_ms.saturating_add(length_ms)
            }
            _ => NEVER,
        };
        own_ms.min(times.closes_ms)
    }

    pub(in crate::model) fn tiers_of(&self, round: RoundId, product: u64) -> Vec<TierView> {
        let is_trial = self.owner(round).trial == Some(round);
        let view = |(tier, own): (u8, OfferTier)| {
            let terms = TierTerms {
                early_ms: if is_trial { 0 } else { own.early_ms },
                per_user_limit: own.limit,
                set_aside: own.set_aside,
                set_aside_until_ms: self.end_ms(round, product, own.set_aside_ms),
            };
            TierView { tier, terms, taken: self.taken(round, product, Some(tier)) }
        };
        self.terms_of(round, product).tiers.into_iter().map(view).collect()
    }
}

impl dyn ShopState + '_ {
    /// The round that offers this product now. With usual orders, an item must ask for it.
    pub(in crate::model) fn present_round(&self, product: u64) -> Option<RoundId> {
        self.access().drops.present.get(&product).copied()
    }

    /// The offer of that round, or else the own one.
    pub(in crate::model) fn selling_offer(&self, product: u64, tier: u8) -> Option<ProductOffer> {
        self.offer_of_round(self.present_round(product), product, tier)
    }

    /// What a new item of this user meets, if it is alone.
    pub(in crate::model) fn offer_for_user(
        &self,
        round: Option<RoundId>,
        product: u64,
        user: u64,
        tier: u8,
    ) -> Option<ProductOffer> {
        let line = PlannedLine { product, sale: None, units: 0, is_drawn: false, tier, round };
        let offer = OrderPlan::default().shared_offer(self, &line);
        let offer = offer.or_else(|| self.offer_of_round(round, product, tier))?;
        Some(round.map_or(offer, |round| self.steered(offer, round, user)))
    }

    /// What the orders of a round are offered, or else those outside drops, if nothing is shared.
    pub(in crate::model) fn offer_of_round(
        &self,
        round: Option<RoundId>,
        product: u64,
        tier: u8,
    ) -> Option<ProductOffer> {
        let mut own = self.offer(product, tier)?;
        let stock = self.stock_for(round, product);
        let Some(round) = round else {
            own.withhold(own.free.saturating_sub(stock), Binding::Kept);
            return Some(own);
        };
        let drops = &self.access().drops;
        let terms = drops.terms_of(round, product);
        let start_ms = drops.rounds[&round].opens_ms;
        let is_trial = drops.owner(round).trial == Some(round);
        let closes_ms = drops.end_ms(round, product, terms.closes_after_ms);

        let mut view = own.product;
        view.sealed &= !view.terms.unlimited && view.free + view.held == 0;
        view.free = drops.room(round, product).min(stock);
        view.held = drops.unsold(round, product).min(stock + view.held) - view.free;
        view.terms.unlimited &= !self.has_quota(round, product);
        view.terms.per_user_limit = terms.limit;
        view.terms.opens_ms =
            start_ms.saturating_add(if is_trial { 0 } else { terms.opens_after_ms });
        view.terms.closes_ms = if closes_ms == NEVER { 0 } else { closes_ms };
        if drops.present_quota(round, product) < terms.quota {
            view.earliest_return_ms = earlier(view.earliest_return_ms, start_ms);
        }
        let tiers = drops.tiers_of(round, product);
        let offer = ProductOffer::new(view, None, &tiers, tier, self.at().time_ms);
        let binds = match () {
            () if view.free < stock => drops.binding(round, product),
            () if stock < own.product.free => Binding::Kept,
            () => Binding::Stock,
        };
        Some(offer.with_units(view.free, view.held, binds).unless_capacity(self.product(product)?))
    }

    fn has_quota(&self, round: RoundId, product: u64) -> bool {
        self.access().drops.present_quota(round, product) != NO_QUOTA
            || self.has_shared_quota(Some(round), product)
    }

    /// The free stock, without what another round that runs still needs for its quota.
    pub(in crate::model) fn stock_for(&self, round: Option<RoundId>, id: u64) -> u64 {
        let (drops, product) = (&self.access().drops, self.product(id).expect("it has an offer"));
        if product.terms.unlimited {
            return UNLIMITED_UNITS;
        }
        let other = self.present_round(id).filter(|it| Some(*it) != round && drops.is_running(*it));
        let needed = other.map_or(0, |other| {
            drops.terms_of(other, id).quota.saturating_sub(drops.taken(other, id, None))
        });
        product.free().saturating_sub(needed)
    }

    /// Applies the pause and the trial of a round's drop to its offer for one user.
    pub(in crate::model) fn steered(
        &self,
        mut offer: ProductOffer,
        round: RoundId,
        user: u64,
    ) -> ProductOffer {
        let drops = &self.access().drops;
        let drop = drops.owner(round);
        offer.is_paused = self.access().sales[&drops.drop_name(round)].pause.is_some();
        if drops.undrawn.contains(&drops.drop_name(round)) {
            offer.opens_ms = NEVER;
        }
        if !drop.lets_in(user) {
            offer.opens_ms = offer.opens_ms.max(drops.rounds[&drop.round].opens_ms);
        }
        offer
    }
}

impl ModelApplier<'_> {
    /// A product with the terms for holds that a round gives it.
    pub(in crate::model) fn product_in(&self, round: Option<RoundId>, id: u64) -> ModelProduct {
        let mut product = self.state.products[&id];
        if let Some(terms) = round.map(|round| self.drops().terms_of(round, id)) {
            product.terms.hold_ms = terms.hold_ms;
            product.late_confirms = terms.allows_late_confirms;
        }
        product
    }

    /// The same in the round that a new order joins.
    pub(in crate::model) fn selling_product(&self, id: u64) -> ModelProduct {
        self.product_in(self.shop().present_round(id), id)
    }

    /// The same for a line of a plan. The times of a drop do not concern a usual order.
    pub(in crate::model) fn planned_product(&self, plan: &OrderPlan, id: u64) -> ModelProduct {
        match plan.line(id).and_then(|line| line.round) {
            Some(_) => self.selling_product(id),
            None => self.product_in(self.drops().round_for(id, false), id),
        }
    }

    /// Whether a waiting room can have promised these units. It promises only those of its round.
    pub(in crate::model) fn is_contested(&self, round: Option<RoundId>, product: u64) -> bool {
        let own = round.filter(|it| self.drops().is_running(*it));
        [None, own].contains(&self.shop().present_round(product))
    }

    /// The round that sells the product of a line now, if it serves the late payments of others.
    pub(in crate::model) fn serving_round(&self, line: &ModelRecord) -> Option<RoundId> {
        let drops = self.drops();
        let round = self.shop().present_round(line.product).filter(|it| drops.is_running(*it))?;
        let sale = &self.state.access.sales[&drops.drop_name(round)];
        let has_quota = self.shop().has_quota(round, line.product);
        if has_quota || drops.owner(round).terms.room.is_some() || sale.settings.requires_ticket {
            return None;
        }
        let was_trial = line.round_line.is_some_and(|nth| drops.lines[nth].name.is_trial);
        if drops.must_ask(Some(round)) {
            return None;
        }
        if was_trial || drops.rounds[&round].name.is_trial || sale.pause.is_some() {
            return None;
        }
        let offer = self.shop().selling_offer(line.product, 0)?;
        let is_open =
            offer.opens_ms <= self.at.time_ms && !(1..=self.at.time_ms).contains(&offer.closes_ms);
        (is_open || line.is_drawn()).then_some(round)
    }

    /// Chooses the present round of each product anew. Call it after each command.
    pub(in crate::model) fn choose_offers(&mut self) {
        let offered = self.drops().all.values().flat_map(|drop| drop.offers.keys());
        let present: BTreeMap<_, _> =
            offered.filter_map(|id| Some((*id, self.round_to_meet(*id)?))).collect();
        if present != self.drops().present {
            self.drops_mut().present = present;
        }
    }

    /// The round that runs. If the own terms sell nothing, the next round, or else the last one.
    fn round_to_meet(&self, product: u64) -> Option<RoundId> {
        let drops = self.drops();
        let rank = |drop: &&ModelDrop| match &drops.rounds[&drop.front()] {
            round if round.is_running(drop.advanced_ms) => (0, round.begins_ms, drop.id),
            round if drop.advanced_ms < round.closes_ms => (1, round.begins_ms, drop.id),
            round => (2, NEVER - round.closes_ms, drop.id),
        };
        let offering = drops.all.values().filter(|drop| drop.offers.contains_key(&product));
        let drop = offering.min_by_key(rank)?;
        let own = self.offer(product, 0);
        let is_idle = own.opens_ms == NEVER || (1..=drop.advanced_ms).contains(&own.closes_ms);
        Some(drop.front()).filter(|it| !own.product.retired && (is_idle || drops.is_running(*it)))
    }
}
