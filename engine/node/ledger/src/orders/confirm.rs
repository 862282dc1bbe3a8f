//! Confirms all portions of an order in one step.
//!
//! An expired hold can still be confirmed if the payment arrives late. This is no longer possible
//! after a client has cancelled the hold, or has received the answer that the confirmation failed.
//! The shop may have refunded the payment by then, so a later retry must not sell the units. It
//! is never possible if the product forbade late confirms when the hold started.

use std::mem::take;

use sluice_protocol::ReservationState::{Confirmed, Expired, Held};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{ProductId, UserId};

use crate::catalogue::offer::{is_of_drop, own_tier};
use crate::demand::BasketDemand;
use crate::effect::LedgerChange;
use crate::fault::mutant;
use crate::lifetime::expiry;
use crate::outcome::{Decision, Outcome, Refusal, ToAnswer, ensure};
use crate::payment::OrderPayment;
use crate::records::row::OutcomeRecord;
use crate::{Checkout, Holds, OrderBook, Orders};

impl Checkout<'_, '_> {
    pub(crate) fn confirm(&mut self, id: u128) -> Decision {
        let Some((slot, record)) = self.holds().find_order(id)? else {
            return Err(self.book().unknown_payment(id));
        };
        if (self.limit_check().uses_keys() || !self.entry.texts.keys.is_empty())
            && self.can_be_sold(slot)
            && let Err(refusal) = self.holds().settle_keys(slot)
        {
            return Err(self.report_payment(&record, refusal));
        }
        match record.state() {
            Held if record.is_portion() => self.holds().confirm_held_order(slot, None),
            Held => self.holds().confirm_hold(slot, &record, &mut OrderPayment::default()),
            Expired if record.is_final == 0 => {
                self.confirm_expired(slot, &record).map_err(|it| self.report_payment(&record, it))
            }
            Expired => {
                Err(self
                    .report_payment(&record, Refusal::HoldExpired { sequence: record.sequence }))
            }
            Confirmed => Err(self.orders.already_sold(slot)),
            _ => Err(self.book().earlier_outcome(&record)),
        }
    }

    pub(crate) fn confirm_version(&mut self, id: u128, version: u16) -> Decision {
        if let Some((head, _)) = self.holds().find_order(id)?
            && let order = self.orders.order(head)
            && order.head.has_taken_units()
            && !order.may_have_version(version)
        {
            let state = order.head.state();
            return Err(Refusal::OtherVersion { state, version: order.version() });
        }
        self.confirm(id)
    }

    /// Confirms all portions of an expired order, or makes its expiry final.
    #[inline(never)]
    fn confirm_expired_order(&mut self, head: u32) -> Decision {
        let portions: Vec<_> = self.orders.order(head).portions().map(|it| *it.row).collect();
        let mut demand = take(&mut self.entry.demand);
        let result = self.check_expired_order(head, &portions, &mut demand);
        self.entry.demand = demand;
        if let Err(reason) = result {
            return Err(self.orders.fail_late_confirm(head, reason));
        }
        Ok(self.holds().sell_expired_order(head))
    }

    /// The error is the reason for which the portions cannot have their units again.
    fn check_expired_order(
        &mut self,
        head: u32,
        portions: &[OutcomeRecord],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        if portions.iter().any(|portion| !self.stock.get(portion.product).can_resell(portion)) {
            return Err(Refusal::Retired);
        }
        self.admit_expired_order(head, portions, demand)?;
        demand.first_failure().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        for wanted in &demand.products {
            ensure(self.limits.can_count(portions[0].user, demand, wanted), Refusal::Full)?;
        }
        // No line has promised the units that a running round leaves to other orders.
        let is_contested = |portion: &&OutcomeRecord| {
            let own = demand.products.iter().find(|it| it.slot == Some(portion.product));
            own.is_none_or(|own| self.stock.get(portion.product).sells_in(own.round))
        };
        let contested: Vec<_> = portions.iter().filter(is_contested).copied().collect();
        self.ensure_unpromised(&contested)
    }

    /// Confirms an expired hold (expired → confirmed), if the units are still available for this
    /// user, and no ban revokes the user's holds. Otherwise the hold can no longer be confirmed.
    fn confirm_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        if self.limit_check().revocation_reason(slot).is_some()
            || self.limit_check().has_lost_round(slot)
        {
            return Err(self.orders.end_late_confirms(slot));
        }
        let has_keys = !self.orders.keys_of(slot).is_empty();
        if record.is_portion()
            || has_keys
            || is_of_drop(self.limit_check().round_of(slot))
            || self.stock.get(record.product).is_compound()
        {
            return self.confirm_expired_order(slot);
        }
        let admission = self.admit_expired_hold(record);
        if let Err(reason) = admission.and_then(|()| self.ensure_unpromised(&[*record])) {
            return Err(self.orders.fail_late_confirm(slot, reason));
        }
        if !self.stock.get(record.product).can_resell(record)
            || !self.holds().add_user_units(record.user, record.product, record.quantity.into())
        {
            return Err(self.orders.end_late_confirms(slot));
        }
        Ok(self.holds().sell_expired(slot, record, &mut OrderPayment::default()))
    }

    /// Whether the reservation with this head is held, or has expired and may be paid late.
    fn can_be_sold(&self, head: u32) -> bool {
        let record = self.orders.get(head);
        match record.state() {
            Held => true,
            Expired => {
                !self.book().forbids_late_confirm(record)
                    && self.limit_check().revocation_reason(head).is_none()
                    && !self.limit_check().has_lost_round(head)
            }
            _ => false,
        }
    }

    /// Reports the refusal of a confirm, and returns it.
    #[cold]
    pub(crate) fn report_payment(&mut self, head: &OutcomeRecord, refusal: Refusal) -> Refusal {
        let told = refusal.to_answer(self.log.at());
        let product = self.stock.get(head.product).id;
        self.entry.effects.on_refused_payment(UserId(head.user), product.into(), &told);
        refusal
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
        let portions = self.orders.portion_records(head);
        if self.book().lacks_counted_units(&portions) {
            self.cancel_hold(head, REASON_SHORTFALL);
            return Err(self.book().earlier_outcome(self.orders.get(head)));
        }
        let sequence = self.log.sequence() + 1;
        let mut payment = OrderPayment::new(part_of);
        for (slot, portion) in &portions {
            _ = self.confirm_hold(*slot, portion, &mut payment);
        }
        Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
    }

    /// Confirms a hold (held → confirmed), or cancels it if a count has not found its units.
    #[inline(always)]
    fn confirm_hold(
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
        expiry::remove_hold(self.orders, self.deadlines, product, slot);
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
}

impl OrderBook<'_> {
    /// Whether a count has not found the units of one of these portions of a hold.
    pub(crate) fn lacks_counted_units(&self, portions: &[(u32, OutcomeRecord)]) -> bool {
        let lacks_units = |(_, portion): &(u32, OutcomeRecord)| {
            let product = self.stock.get(portion.product);
            let own = portions.iter().filter(|(_, other)| other.product == portion.product);
            product.shortfall() > 0
                && own.map(|(_, it)| u64::from(it.quantity)).sum::<u64>() + product.shortfall()
                    > product.held()
        };
        portions.iter().any(lacks_units)
    }
}

impl Orders {
    /// Makes the expiry final, unless a confirm in a later entry may succeed.
    fn fail_late_confirm(&mut self, slot: u32, reason: Refusal) -> Refusal {
        if reason == Refusal::EntryExhausted {
            return reason;
        }
        self.end_late_confirms(slot)
    }

    /// Makes the expiry of a hold final.
    fn end_late_confirms(&mut self, slot: u32) -> Refusal {
        self.forbid_confirm(slot);
        Refusal::HoldExpired { sequence: self.get(slot).sequence }
    }

    /// Forbids a later confirmation of an expired hold.
    pub(crate) fn forbid_confirm(&mut self, slot: u32) {
        mutant!(ExpiredHoldConfirmed => return);
        self.change_mark(slot, |state| state.is_superseded = false);
        if self.get(slot).is_final == 0 {
            for portion in self.portions_of(slot) {
                self.make_final(portion);
            }
        }
    }

    pub(crate) fn portion_records(&self, head: u32) -> Vec<(u32, OutcomeRecord)> {
        self.order(head).portions().map(|it| (it.slot, *it.row)).collect()
    }
}
