//! What buyers meet of a drop: the offer that each product has, and the terms of the drop's sale.
//!
//! A product has the offer of the round that runs. If its own terms sell nothing, it has that of
//! its next round, or else of its last one. So its buyers learn when it opens, or has closed.

use sluice_protocol::drops::{NEVER, OfferTerms, OfferTier};
use sluice_protocol::schedule::Schedule;
use sluice_protocol::tier::{TierTerms, TierView};

use super::Shelf;
use crate::state::catalogue::{DropMarks, ProductOffer};
use crate::state::drops::{LedgerDrop, RoundRank};

pub(crate) fn schedule(opens_ms: u64, closes_ms: u64) -> Schedule {
    Schedule::from_fields(opens_ms, if closes_ms == NEVER { 0 } else { closes_ms.max(1) })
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
        let round = self.drops.existing_round(number);
        let drop = self.drops.existing(round.sale);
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

    pub(crate) fn marks_of(&self, drop: &LedgerDrop) -> DropMarks {
        let present_periods = drop.terms.key_limits.iter().flat_map(|limit| {
            let period = limit.renewal.period_at(self.log.now_ms());
            period.into_iter().flat_map(|period| drop.periods_within(limit.kind, period))
        });
        let beacon = drop.terms.room.and_then(|room| room.beacon);
        DropMarks {
            front_round: self.drops.existing_round(drop.front_round()).name(),
            deal: self.drops.deal_marks(drop),
            testers: drop.testers.clone(),
            real_opens_ms: self.drops.existing_round(drop.round).opens_ms,
            real_closes_ms: schedule(0, self.drops.existing_round(drop.round).closes_ms)
                .to_fields()
                .1,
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
                .filter(|drop| !self.drops.has_ended(drop) && !product.is_retired());
            coming.min_by_key(|drop| self.drops.rank_of(drop)).map(LedgerDrop::front_round)
        };
        product.offer().map(|offer| offer.round).or_else(next)
    }

    pub(crate) fn present_round(&self, slot: u32) -> Option<u32> {
        let product = self.stock.get(slot);
        let drop = self.drops.offering(slot).min_by_key(|drop| self.drops.rank_of(drop))?;
        let own = product.schedule(self.sale_settings(product));
        let is_in_force = match self.drops.rank_of(drop) {
            RoundRank::Running(_) => true,
            _ => own.is_unscheduled() || own.has_closed(drop.advanced_ms),
        };
        (is_in_force && !product.is_retired()).then(|| drop.front_round())
    }

    /// Whether this sale is a drop that stands still.
    pub(crate) fn is_drop_halted(&self, sale: u64) -> bool {
        self.log.is_paused() && self.drops.has(sale)
    }
}
