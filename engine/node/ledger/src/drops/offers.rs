//! What buyers meet of a drop: the offer that each product has, and the terms of the drop's sale.
//!
//! A product has the offer of the round that runs. If its own terms sell nothing, it has that of
//! its next round, or else of its last one. So its buyers learn when it opens, or has closed.

use std::cmp::Reverse;
use std::sync::Arc;

use sluice_protocol::drops::{NEVER, OfferTerms, OfferTier};
use sluice_protocol::sale::SaleSettings;
use sluice_protocol::schedule::Schedule;
use sluice_protocol::tier::{TierTerms, TierView};

use super::table::{DropOffers, LedgerDrop, leads_of};
use crate::catalogue::offer::ProductOffer;
use crate::catalogue::sales::{DropMarks, LedgerSale};
use crate::{Drops, Holds, Offering, Planning, Shelf};

/// The rounds of a product, in the order in which they count.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RoundRank {
    /// With its start. Two run at once only if their overlap was too far ahead to be refused.
    Running(u64),
    Coming(u64),
    /// With its end.
    Ended(Reverse<u64>),
}

fn schedule(opens_ms: u64, closes_ms: u64) -> Schedule {
    Schedule::from_fields(opens_ms, if closes_ms == NEVER { 0 } else { closes_ms.max(1) })
}

impl Holds<'_, '_> {
    /// Gives a product the offer that it must have. Call it after any change of its own schedule.
    #[inline]
    pub(crate) fn attach_offer(&mut self, slot: u32) {
        if self.drops.is_empty() {
            return;
        }
        // This also publishes the product, whose next deal can have changed.
        self.stock.get_mut(slot).is_shared = self.drops.is_shared(slot);
        let offer =
            self.shelf().present_round(slot).map(|round| self.shelf().offer_in(round, slot));
        let product = self.stock.get(slot);
        if offer.as_ref() == product.offer.as_deref() {
            return;
        }
        let hold_ms = offer.as_ref().map_or(product.terms().hold_ms, |offer| offer.hold_ms);
        if hold_ms != product.selling_hold_ms() {
            self.filing().end_hold_time(slot);
        }
        match (&mut self.stock.get_mut(slot).offer, offer) {
            (Some(stored), Some(offer)) => **stored = offer,
            (stored, offer) => *stored = offer.map(Box::new),
        }
    }
}

impl Offering<'_> {
    pub(super) fn index_offer(&mut self, sale: u64, slot: u32) {
        let offered = &mut self.drops.offered;
        offered.resize(offered.len().max(slot as usize + 1), Vec::new());
        let sales = &mut offered[slot as usize];
        sales.insert(sales.partition_point(|other| *other < sale), sale);
        self.sales.add_offer(sale, self.stock.get(slot), slot);
    }

    /// Gives the sale of a drop the terms, the times and the line of its present round.
    pub(super) fn mirror_sale(&mut self, id: u64) {
        let drop = &self.drops.drops[&id];
        let round = &self.drops.rounds[&drop.front_round()];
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
}

impl Shelf<'_> {
    /// Whether the calendars may give a product to another sale between these times. Drops do not
    /// overlap, so one of them must end a round, unless the product has a sale of its own.
    pub(crate) fn may_change_sale(&self, product: u64, since_ms: u64, until_ms: u64) -> bool {
        let Some(slot) = self.stock.find(product) else { return false };
        let own = self.sale_settings(self.stock.get(slot));
        let has_own = own.is_some_and(|sale| !sale.schedule().has_closed(since_ms));
        let is_shared = self.drops.offering(slot).nth(1).is_some();
        self.drops.offering(slot).any(|drop| {
            let ends_round = || {
                let round = drop.terms.calendar.round_at(since_ms);
                round.is_some_and(|round| round.closes_ms <= until_ms)
            };
            (drop.advanced_ms > since_ms || drop.wakes_ms <= until_ms)
                && (has_own || (is_shared && ends_round()))
        })
    }

    /// What a round offers of a product. One that has left the drop has no quota, and is closed.
    pub(crate) fn offer_in(&self, number: u32, slot: u32) -> ProductOffer {
        let round = &self.drops.rounds[&number];
        let drop = &self.drops.drops[&round.sale];
        let units = round.units.get(&slot);
        let withdrawn;
        let (terms, end_ms) = match drop.offers.get(&slot) {
            Some(terms) => (terms, round.closes_ms),
            None => {
                withdrawn = OfferTerms::new(0);
                (&withdrawn, round.closes_ms.min(drop.advanced_ms))
            }
        };
        // In a trial, all products open at once, and for all tiers.
        let is_real = number != drop.trial;
        let after = |wait_ms: Option<u64>| {
            wait_ms.filter(|_| is_real).map(|wait_ms| round.opens_ms.saturating_add(wait_ms))
        };
        let tier_view = |(tier, own): (&u8, &OfferTier)| TierView {
            tier: *tier,
            terms: TierTerms {
                early_ms: if is_real { own.early_ms } else { 0 },
                per_user_limit: own.limit,
                set_aside: own.set_aside,
                set_aside_until_ms: after(own.set_aside_ms).unwrap_or(NEVER).min(end_ms),
            },
            taken: units.and_then(|it| it.of_tiers.get(tier)).copied().unwrap_or(0),
        };
        let opens_ms = after(Some(terms.opens_after_ms)).unwrap_or(round.opens_ms);
        let presale = terms.presale.filter(|_| is_real && drop.advanced_ms < round.opens_ms);
        ProductOffer {
            round: number,
            sale: round.sale,
            is_running: round.is_running_at(drop.advanced_ms),
            has_usual_orders: drop.terms.added.has_usual_orders,
            is_shared: drop.terms.added.shared_quota > 0 && !self.stock.get(slot).is_capacity(),
            schedule: schedule(
                if self.stock.get(slot).is_capacity() { NEVER } else { opens_ms },
                after(terms.closes_after_ms).unwrap_or(NEVER).min(end_ms),
            ),
            quota: terms.quota,
            present_quota: presale.unwrap_or(terms.quota).min(terms.quota),
            presale_until_ms: round.opens_ms,
            limit: terms.limit,
            hold_ms: terms.hold_ms,
            allows_late_confirms: terms.allows_late_confirms,
            tiers: terms.tiers.iter().map(tier_view).collect(),
            held: units.map_or(0, |it| it.results.held()),
            sold: units.map_or(0, |it| it.results.sold()),
        }
    }

    pub(super) fn marks_of(&self, drop: &LedgerDrop) -> DropMarks {
        let present_periods = drop.terms.key_limits.iter().flat_map(|limit| {
            let period = limit.renewal.period_at(self.log.now_ms());
            period.into_iter().flat_map(|period| drop.periods_within(limit.kind, period))
        });
        let beacon = drop.terms.room.and_then(|room| room.beacon);
        DropMarks {
            front_round: self.drops.rounds[&drop.front_round()].name(),
            deal: self.drops.deal_marks(drop),
            testers: drop.testers.clone(),
            real_opens_ms: self.drops.rounds[&drop.round].opens_ms,
            real_closes_ms: schedule(0, self.drops.rounds[&drop.round].closes_ms).to_fields().1,
            draw_ms: drop.draws.first().map_or(NEVER, |draw| draw.start_ms),
            needs_beacon: beacon.is_some_and(|beacon| beacon.is_required),
            later_keys: drop.line_keys().skip(1).collect(),
            door_secret: drop.secret.map(|secret| (secret.derive(b"door"), drop.round)),
            unpaid_holds: drop.terms.unpaid_holds,
            limit_in_all_slots: drop.terms.added.limit_in_all_slots,
            period_scopes: present_periods
                .map(|it| it.scope)
                .chain(drop.lasting_scopes())
                .collect(),
        }
    }

    /// The round that an item meets which asks for the deal.
    pub(crate) fn deal_round(&self, slot: u32) -> Option<u32> {
        let product = self.stock.get(slot);
        let next = || {
            let coming = self
                .drops
                .offering(slot)
                .filter(|drop| !self.drops.has_ended(drop) && !product.retired);
            coming.min_by_key(|drop| self.drops.rank_of(drop)).map(LedgerDrop::front_round)
        };
        product.offer.as_ref().map(|offer| offer.round).or_else(next)
    }

    pub(super) fn present_round(&self, slot: u32) -> Option<u32> {
        let product = self.stock.get(slot);
        let drop = self.drops.offering(slot).min_by_key(|drop| self.drops.rank_of(drop))?;
        let own = product.schedule(self.sale_settings(product));
        let is_in_force = match self.drops.rank_of(drop) {
            RoundRank::Running(_) => true,
            _ => own.is_unscheduled() || own.has_closed(drop.advanced_ms),
        };
        (is_in_force && !product.retired).then(|| drop.front_round())
    }
}

impl Drops {
    /// Whether any drop has followed its calendar after `since_ms`, or will until `until_ms`.
    #[inline]
    pub(crate) fn advances_drops(&self, since_ms: u64, until_ms: u64) -> bool {
        self.advanced_ms > since_ms
            || self.next_wake_ms().is_some_and(|wake_ms| wake_ms <= until_ms)
    }

    /// Whether a drop that has not ended offers the product in this slot.
    pub(crate) fn is_scheduled(&self, slot: u32) -> bool {
        self.offering(slot).any(|drop| !self.has_ended(drop))
    }

    /// Whether such a drop shares it with other orders or products.
    pub(super) fn is_shared(&self, slot: u32) -> bool {
        self.offering(slot).any(|drop| drop.shares_products() && !self.has_ended(drop))
    }

    pub(super) fn has_ended(&self, drop: &LedgerDrop) -> bool {
        matches!(self.rank_of(drop), RoundRank::Ended(_))
    }

    /// Call it after a drop has advanced, or was loaded or removed.
    pub(super) fn index_sharing(&mut self, sale: u64) {
        self.sharing.remove(&sale);
        self.ended_sharing.remove(&sale);
        let Some(drop) = self.get(sale).filter(|it| it.terms.added.shared_quota > 0) else {
            return;
        };
        if self.has_ended(drop) {
            self.ended_sharing.insert(sale);
        } else {
            self.sharing.insert(sale);
        }
    }

    fn rank_of(&self, drop: &LedgerDrop) -> RoundRank {
        match &self.rounds[&drop.front_round()] {
            round if round.closes_ms <= drop.advanced_ms => {
                RoundRank::Ended(Reverse(round.closes_ms))
            }
            round if round.begins_ms <= drop.advanced_ms => RoundRank::Running(round.begins_ms),
            round => RoundRank::Coming(round.begins_ms),
        }
    }
}

impl Planning<'_, '_> {
    /// The caller advances the drop afterwards.
    pub(super) fn replace_offers(&mut self, sale: u64, offers: Arc<DropOffers>) {
        let drop = self.drops.drop_mut(sale);
        drop.leads_ms = leads_of(&offers);
        let earlier = std::mem::replace(&mut drop.offers, offers);
        let offers = Arc::clone(&drop.offers);
        for slot in earlier.keys().filter(|slot| !offers.contains_key(slot)) {
            self.drops.offered[*slot as usize].retain(|other| *other != sale);
            self.sales.withdraw_offer(sale, self.stock.get(*slot));
            self.holds().attach_offer(*slot);
        }
        for slot in offers.keys().filter(|slot| !earlier.contains_key(slot)) {
            self.offering().index_offer(sale, *slot);
        }
    }
}
