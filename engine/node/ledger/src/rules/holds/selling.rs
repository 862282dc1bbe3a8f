//! Sells the portions of a hold. The caller has decided that it may be sold.

use sluice_protocol::ProductId;
use sluice_protocol::ReservationState::{Confirmed, Expired};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::stock::REASON_SHORTFALL;

use super::Holds;
use crate::state::catalogue::{is_of_drop, own_tier};
use crate::state::deadlines::remove_hold;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome};

#[derive(Default)]
pub(crate) struct OrderPayment {
    /// The exchange or the transfer that makes the order.
    pub(crate) part_of: Option<ReplacementKind>,
    /// The order and its first round. Most orders have no other, and so allocate nothing.
    first: Option<(u128, u32)>,
    other_rounds: Vec<u32>,
}

impl OrderPayment {
    pub(crate) fn new(part_of: Option<ReplacementKind>) -> Self {
        Self { part_of, ..Self::default() }
    }

    /// Returns whether no earlier portion of this order was in this round.
    pub(crate) fn add_round(&mut self, order: u128, round: u32) -> bool {
        match self.first.filter(|first| first.0 == order) {
            Some((_, first)) if first == round || self.other_rounds.contains(&round) => {
                return false;
            }
            Some(_) => self.other_rounds.push(round),
            None => (self.first, self.other_rounds) = (Some((order, round)), Vec::new()),
        }
        true
    }
}

impl Holds<'_, '_> {
    /// Confirms all portions, or cancels them if a count has not found the units of one.
    #[inline(never)]
    pub(crate) fn confirm_held_order(
        &mut self,
        head: u32,
        part_of: Option<ReplacementKind>,
    ) -> Decision {
        if self.lacks_counted_units(head) {
            self.cancel_hold(head, REASON_SHORTFALL);
            return Err(self.book().earlier_outcome(self.orders.get(head)));
        }
        let sequence = self.log.sequence() + 1;
        let mut payment = OrderPayment::new(part_of);
        for (slot, portion) in self.orders.portion_records(head) {
            _ = self.confirm_hold(slot, &portion, &mut payment);
        }
        Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
    }

    /// Confirms a hold (held → confirmed), or cancels it if a count has not found its units.
    #[inline(always)]
    pub(crate) fn confirm_hold(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Decision {
        let product = self.stock.get_mut(record.product);
        if u64::from(record.quantity) + product.shortfall() > product.held()
            && product.shortfall() > 0
        {
            self.cancel_hold(slot, REASON_SHORTFALL);
            return Err(self.book().earlier_outcome(self.orders.get(slot)));
        }
        remove_hold(self.orders, self.deadlines, product, slot);
        product.sell_held(record.quantity);
        Ok(self.record_confirmation(slot, record, payment))
    }

    /// Sells free units to all portions of an expired order, which has passed all checks.
    pub(crate) fn sell_expired_order(&mut self, head: u32) -> Outcome {
        let sequence = self.log.sequence() + 1;
        let mut payment = OrderPayment::default();
        for (slot, portion) in self.orders.portion_records(head) {
            let is_counted =
                self.add_user_units(portion.user, portion.product, portion.quantity.into());
            assert!(is_counted, "the unit counts were checked");
            self.sell_expired(slot, &portion, &mut payment);
        }
        Outcome::Confirmed { sequence, is_forgotten_early: false }
    }

    /// Sells free units to an expired hold. They already count towards the limits of its user.
    pub(crate) fn sell_expired(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        let own_tier = own_tier(self.limit_check().round_of(slot), record.tier());
        let product = self.stock.get_mut(record.product);
        product.sell_free(record.quantity);
        product.tiers.take(own_tier, self.log.at_ms(), record.quantity);
        if !product.is_unlimited() {
            self.entry
                .effects
                .on_available_change(ProductId(product.id), -i64::from(record.quantity));
        }
        self.add_key_units(slot, record.quantity.into());
        self.orders.delist(slot);
        self.record_confirmation(slot, record, payment)
    }

    pub(crate) fn record_confirmation(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        self.count_payment(slot, record.has_state(Expired), payment);
        let change = payment.part_of.map_or(LedgerChange::Confirmed, LedgerChange::ConfirmedAs);
        let sequence = self.journal().emit_about(change, slot);
        let sold_before = self.stock.get(record.product).ever_sold() - u64::from(record.quantity);
        self.stock.note_payment(record.product, self.log.at_ms(), sold_before);
        self.orders.set_state(slot, (Confirmed, 0), sequence, self.log.at_ms());
        Outcome::Confirmed { sequence, is_forgotten_early: false }
    }

    /// Counts the confirm of the portion in this slot, which is held or has expired.
    #[inline]
    fn count_payment(&mut self, slot: u32, has_expired: bool, payment: &mut OrderPayment) {
        let round = self.limit_check().round_of(slot);
        if !is_of_drop(round) {
            return;
        }
        if has_expired {
            self.count_hold(slot, round, false);
        }
        let order = self.orders.link_of(slot).order().0;
        let ends_hold = payment.part_of.is_none() && payment.add_round(order, round);
        self.offering().count_sale(slot, round, ends_hold);
    }

    /// Whether a count has not found the units of a portion of the hold with this head.
    pub(crate) fn lacks_counted_units(&self, head: u32) -> bool {
        let portions = || self.orders.order(head).portions().map(|portion| portion.row);
        portions().any(|portion| {
            let product = self.stock.get(portion.product);
            let own = || portions().filter(|other| other.product == portion.product);
            product.shortfall() > 0
                && own().map(|it| u64::from(it.quantity)).sum::<u64>() + product.shortfall()
                    > product.held()
        })
    }
}
