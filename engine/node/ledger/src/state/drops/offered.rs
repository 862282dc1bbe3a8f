//! Which drops offer a product, in which order their rounds count, and which quotas they share.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use sluice_protocol::drops::NO_QUOTA;

use super::table::{DropOffers, Drops, LedgerDrop, LedgerRound};
use crate::state::catalogue::{NO_ROUND, Stock};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::settings::UNSOLD_OFFERS_MAX;

/// A drop with no more unsold offers keeps them, and they do not count.
const FEW_OFFERS: usize = 256;

/// The rounds of a product, in the order in which they count.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RoundRank {
    /// With its start. Two run at once only if their overlap was too far ahead to be refused.
    Running(u64),
    Coming(u64),
    /// With its end.
    Ended(Reverse<u64>),
}

/// What is left of the quota that the products of a round share.
#[derive(Clone, Copy)]
pub(crate) struct SharedUnits {
    /// The units that it allows now.
    pub(crate) room: u64,
    /// Those that it allows after the presale.
    pub(crate) needed: u64,
    /// These, and the held ones.
    pub(crate) unsold: u64,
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
    pub(crate) fn is_shared(&self, slot: u32) -> bool {
        self.offering(slot).any(|drop| drop.shares_products() && !self.has_ended(drop))
    }

    pub(crate) fn has_ended(&self, drop: &LedgerDrop) -> bool {
        matches!(self.rank_of(drop), RoundRank::Ended(_))
    }

    /// Call it after a drop has advanced, or was loaded or removed.
    pub(crate) fn index_sharing(&mut self, sale: u64) {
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

    pub(crate) fn rank_of(&self, drop: &LedgerDrop) -> RoundRank {
        match &self.rounds[&drop.front_round()] {
            round if round.closes_ms <= drop.advanced_ms => {
                RoundRank::Ended(Reverse(round.closes_ms))
            }
            round if round.begins_ms <= drop.advanced_ms => RoundRank::Running(round.begins_ms),
            round => RoundRank::Coming(round.begins_ms),
        }
    }

    /// When a large drop has ended, and at least how many of its offers have no orders.
    fn end_and_unsold_offers(&self, drop: &LedgerDrop) -> Option<(u64, usize)> {
        let closes_ms =
            (drop.offers.len() > FEW_OFFERS).then(|| self.rounds[&drop.round].closes_ms)?;
        if closes_ms > drop.advanced_ms {
            return None;
        }
        let ordered: usize = self.rounds_from(drop.name, 0).map(|round| round.units.len()).sum();
        let unsold = drop.offers.len().saturating_sub(ordered + drop.earlier_results.len());
        (unsold > FEW_OFFERS).then_some((closes_ms, unsold))
    }

    /// The drop that has ended first, if the unsold offers are too many.
    pub(crate) fn first_with_surplus(&self) -> Option<u64> {
        let ended = self
            .drops
            .values()
            .filter_map(|drop| Some((self.end_and_unsold_offers(drop)?, drop.sale)));
        let unsold: usize = ended.clone().map(|((_, unsold), _)| unsold).sum();
        ended.min().filter(|_| unsold > UNSOLD_OFFERS_MAX).map(|(_, sale)| sale)
    }

    pub(crate) fn ordered_offers(&self, drop: &LedgerDrop) -> DropOffers {
        let of_rounds = self.rounds_from(drop.name, 0).flat_map(|round| round.units.keys());
        let slots = of_rounds.chain(drop.earlier_results.keys());
        slots.filter_map(|slot| Some((*slot, drop.offers.get(slot)?.clone()))).collect()
    }

    pub(crate) fn add_offer(&mut self, sale: u64, slot: u32) {
        self.offered.resize(self.offered.len().max(slot as usize + 1), Vec::new());
        let sales = &mut self.offered[slot as usize];
        sales.insert(sales.partition_point(|other| *other < sale), sale);
    }

    pub(crate) fn withdraw_offer(&mut self, sale: u64, slot: u32) {
        self.offered[slot as usize].retain(|other| *other != sale);
    }

    /// No drop offers a product from this slot on.
    pub(crate) fn offered_below(&self) -> u32 {
        self.offered.len() as u32
    }

    /// Whether any drop has a quota for the product in this slot.
    pub(crate) fn has_quota_for(&self, slot: u32) -> bool {
        self.offering(slot).any(|drop| drop.offers[&slot].quota != NO_QUOTA)
    }

    /// `None` unless this sale is a drop with a shared quota.
    #[inline]
    pub(crate) fn shared_units_of(&self, sale: u64) -> Option<SharedUnits> {
        self.shared_units(self.get(sale)?.front_round(), 0)
    }

    /// `further` are the units that a request has ordered in the round so far.
    pub(crate) fn shared_units(&self, number: u32, further: i64) -> Option<SharedUnits> {
        let drop = self.owner(number);
        let quota = Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0)?;
        let round = &self.rounds[&number];
        let ordered = round.results.ordered;
        mutant!(SharedQuotaPerItem => let further = further.min(0));
        let taken = (ordered.held + ordered.sold).saturating_add_signed(further);
        let is_presale = number != drop.trial && drop.advanced_ms < round.opens_ms;
        let presale = drop.terms.added.shared_presale;
        let present = if is_presale && presale > 0 { presale } else { quota };
        Some(SharedUnits {
            room: present.min(quota).saturating_sub(taken),
            needed: quota.saturating_sub(taken),
            unsold: quota.saturating_sub(ordered.sold),
        })
    }

    /// The rounds of a drop that keep their units from the orders of the round `taker`.
    pub(crate) fn keeping_rounds(
        &self,
        drop: &LedgerDrop,
        taker: u32,
    ) -> impl Iterator<Item = &LedgerRound> {
        let real = &*self.rounds[&drop.round];
        let comes_first = taker != NO_ROUND && {
            let other = self.owner(taker);
            let keeps_too =
                other.terms.added.keeps_back && other.round == taker && !self.has_ended(other);
            taker == drop.trial || (keeps_too && taker < real.number)
        };
        let keeps_back = drop.terms.added.keeps_back && !self.has_ended(drop) && !comes_first;
        mutant!(KeptUnitsSold => let keeps_back = false);
        let real = (keeps_back || real.is_running_at(drop.advanced_ms)).then_some(real);
        let trial = self.round(drop.trial).filter(|_| !drop.terms.added.has_usual_orders);
        real.into_iter().chain(trial).filter(move |round| round.number != taker)
    }

    /// The drops with a shared quota that have not ended.
    #[inline]
    pub(crate) fn sharing(&self) -> &BTreeSet<u64> {
        &self.sharing
    }

    /// The products of a shared quota change together. Call it at the end of each entry.
    #[inline]
    pub(crate) fn mark_sharers(&self, stock: &mut Stock) {
        let slots = |sale| self.drops[sale].offers.keys().copied();
        // What one drop keeps also depends on each other that has one of its products.
        for _ in 0..(self.sharing.len() + self.ended_sharing.len()).min(2) {
            let changed = self
                .sharing
                .iter()
                .chain(&self.ended_sharing)
                .filter(|sale| slots(*sale).any(|it| stock.has_changed(it)));
            for slot in changed.flat_map(slots).collect::<Vec<_>>() {
                stock.mark_changed(slot);
            }
        }
    }
}

impl LedgerDrop {
    /// Whether a product of it has other free units than its stock and one offer show.
    pub(crate) fn shares_products(&self) -> bool {
        let added = &self.terms.added;
        added.has_usual_orders || added.keeps_back || added.shared_quota > 0
    }
}
