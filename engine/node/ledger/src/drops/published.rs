//! What the gate and the net threads must know about deals, beyond the state of each product.

use sluice_protocol::drops::{NEVER, NO_QUOTA};

use super::table::LedgerDrop;
use crate::catalogue::offer::NO_ROUND;
use crate::{DealMarks, Drops, Shelf};

/// Units that the orders of several products draw on, with the id of a drop that has a shared
/// quota. They are never fewer than the free units of one of these products.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum JointUnits {
    /// What is left of that quota.
    Quota(u64),
    /// What usual orders can take before the products no longer cover it.
    Spare(u64),
}

impl Drops {
    pub(super) fn deal_marks(&self, drop: &LedgerDrop) -> DealMarks {
        let round = &self.rounds[&drop.round];
        let following = drop.terms.calendar.round_at(round.closes_ms.max(drop.advanced_ms));
        let following = following.filter(|it| drop.called_off_ms.is_none() && it.opens_ms != NEVER);
        DealMarks {
            round: round.name(),
            following_ms: following.map(|times| times.opens_ms),
            shared_quota: Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0),
            has_usual_orders: drop.terms.added.has_usual_orders,
            has_list: drop.terms.list().is_some(),
            turn_ms: drop.terms.room.map(|room| room.added.turn_ms),
        }
    }
}

impl Shelf<'_> {
    /// The own quota of the product in this slot. The round can be 0.
    pub(crate) fn quota_in(&self, round: u32, slot: u32) -> Option<u64> {
        let quota = (round != NO_ROUND).then(|| self.offer_of_round(round, slot).quota);
        quota.filter(|quota| *quota != NO_QUOTA)
    }

    /// What the orders of a round, or else usual orders, draw on besides the product in this slot.
    #[inline]
    pub(crate) fn joint_units_of(&self, round: u32, slot: u32) -> Option<JointUnits> {
        // Also after the end of its drop, since a refusal names the free units of each item.
        if round != NO_ROUND {
            let offer = self.offer_of_round(round, slot);
            return offer.is_shared.then(|| JointUnits::Quota(offer.sale));
        }
        if self.drops.sharing.is_empty() {
            return None;
        }
        let keeps_units = |drop: &&LedgerDrop| {
            let runs = self.drops.rounds[&drop.round].is_running_at(drop.advanced_ms);
            self.drops.sharing.contains(&drop.sale) && (runs || drop.terms.added.keeps_back)
        };
        let drop = self.drops.offering(slot).find(keeps_units)?;
        (!self.stock.get(slot).is_unlimited()).then_some(JointUnits::Spare(drop.sale))
    }

    /// Passes joint units to `visit`: all, or those with a product that has changed.
    ///
    /// The spare units are those of the product with the most. So there can be more, and the gate
    /// then admits them a log entry later.
    pub(crate) fn visit_joint_units(
        &self,
        visits_all: bool,
        mut visit: impl FnMut(JointUnits, u64),
    ) {
        for &sale in &self.drops.sharing {
            let slots = self.drops.drops[&sale].offers.keys().copied();
            if !visits_all && !slots.clone().any(|slot| self.stock.has_changed(slot)) {
                continue;
            }
            let shared = self.drops.shared_units_of(sale).expect("the drop has a shared quota");
            visit(JointUnits::Quota(sale), shared.room);
            let free = slots.map(|slot| self.state_of(self.stock.get(slot)).free);
            visit(JointUnits::Spare(sale), free.max().unwrap_or(0));
        }
    }
}
