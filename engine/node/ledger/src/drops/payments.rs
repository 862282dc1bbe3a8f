//! What a drop allows a payment that is late, or still under way.

use sluice_protocol::DropRound;

use super::table::Drops;
use crate::LimitCheck;
use crate::catalogue::offer::is_of_drop;

impl Drops {
    /// 0 outside drops, and without the setting.
    pub(crate) fn payment_hold_ms(&self, round: u32) -> u32 {
        if is_of_drop(round) { self.owner(round).terms.added.payment_hold_ms } else { 0 }
    }

    /// 0 outside drops, and without the setting.
    pub(crate) fn slow_payment_hold_ms(&self, round: u32) -> u32 {
        if is_of_drop(round) { self.owner(round).terms.added.slow_payment_hold_ms } else { 0 }
    }
}

impl LimitCheck<'_> {
    pub(crate) fn is_in_called_off_round(&self, slot: u32) -> bool {
        self.drops.rounds.get(&self.round_of(slot)).is_some_and(|round| round.is_called_off)
    }

    /// The round that sells the product of this portion now, if anybody could buy there at once.
    /// So a late payment takes nobody's turn, and nothing of a quota.
    pub(crate) fn serving_round(&self, slot: u32) -> Option<u32> {
        let offer = self.stock.get(self.orders.get(slot).product).offer.as_ref()?;
        let drop = self.drops.owner(offer.round);
        let sale = self.sales.existing(offer.sale);
        let own = DropRound::from_text(self.orders.texts().get(slot).round);
        let is_trial = offer.round == drop.trial || own.is_some_and(|round| round.is_trial);
        let now_ms = self.log.now_ms();
        let is_open = self.orders.portion(slot).is_component()
            || (offer.schedule.has_opened(now_ms) && !offer.schedule.has_closed(now_ms));
        let is_rationed = offer.has_quota()
            || offer.has_usual_orders
            || drop.terms.room.is_some()
            || sale.settings().requires_ticket;
        (offer.is_running && is_open && sale.pause.is_none() && !is_trial && !is_rationed)
            .then_some(offer.round)
    }
}
