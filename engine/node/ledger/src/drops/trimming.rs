//! Takes the offers that nobody has ordered from large drops that have ended, the oldest drop
//! first. So a shop can offer its whole catalogue in one drop after another.
//!
//! The latest drops stay whole, because staff may open them again.

use std::sync::Arc;

use sluice_protocol::drops::{EditKind, NEVER};

use super::table::{DropOffers, LedgerDrop};
use crate::settings::UNSOLD_OFFERS_MAX;
use crate::{Drops, Planning};

/// A drop with no more unsold offers keeps them, and they do not count.
const FEW_OFFERS: usize = 256;

impl Drops {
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
    fn first_with_surplus(&self) -> Option<u64> {
        let ended = self
            .drops
            .values()
            .filter_map(|drop| Some((self.end_and_unsold_offers(drop)?, drop.sale)));
        let unsold: usize = ended.clone().map(|((_, unsold), _)| unsold).sum();
        ended.min().filter(|_| unsold > UNSOLD_OFFERS_MAX).map(|(_, sale)| sale)
    }

    fn ordered_offers(&self, drop: &LedgerDrop) -> DropOffers {
        let of_rounds = self.rounds_from(drop.name, 0).flat_map(|round| round.units.keys());
        let slots = of_rounds.chain(drop.earlier_results.keys());
        slots.filter_map(|slot| Some((*slot, drop.offers.get(slot)?.clone()))).collect()
    }
}

impl Planning<'_, '_> {
    /// When a drop that has just advanced must wake, so that this entry need not trim one too.
    pub(super) fn trim_ms(&self, sale: u64) -> u64 {
        let round = &self.drops.rounds[&self.drops.drops[&sale].round];
        let is_due = self.log.rules().trims_ended_drops
            && round.closes_ms <= self.log.now_ms()
            && self.drops.first_with_surplus().is_some();
        if is_due { self.log.now_ms().saturating_add(1) } else { NEVER }
    }

    /// Call it before the drops advance.
    pub(super) fn drop_to_trim(&self) -> Option<u64> {
        self.log.rules().trims_ended_drops.then(|| self.drops.first_with_surplus())?
    }

    /// It makes a revision, so older plans are refused, and a restored ledger can repeat it.
    pub(super) fn trim_drop(&mut self, sale: u64) {
        let drops = &mut *self.drops;
        let Some(kept) = drops.drops.get(&sale).map(|drop| drops.ordered_offers(drop)) else {
            return;
        };
        let drop = drops.drop_mut(sale);
        let earlier = Arc::clone(&drop.offers);
        let terms = drop.terms.clone();
        drop.revision += 1;
        drop.memo = Arc::default();
        let removed = earlier.len() - kept.len();
        let summary = format!("\tno longer lists {removed} products that nobody has ordered");
        self.offering().record_edit(sale, "", EditKind::Summary(summary));
        self.set_drop_terms(sale, terms, Arc::new(kept));
        self.journal().announce_revision(sale, &earlier, true);
        self.remove_due_rounds();
    }
}
