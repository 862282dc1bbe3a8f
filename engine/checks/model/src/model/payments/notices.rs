//! Keeps the units of a reference while its payment is under way.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::drops::AddedTerms;
use sluice_protocol::payment::{PayingItem, Reference};
use sluice_protocol::{Answer, Status};

use super::references::ReferredCart;
use super::settling::PaymentFailure;
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::PaymentCase;
use crate::model::drops::RoundId;
use crate::model::record::ModelRecord;
use crate::model::shop_state::{StoredLine, ordered};

/// No hold gets older than 14 days.
pub(super) const OLDEST_HOLD_MS: u64 = 14 * 86_400_000;

pub(super) const SLOWEST_PAYMENT_MS: u64 = 30 * 86_400_000;

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(in crate::model) fn announce_payment(
        &mut self,
        item: &PayingItem,
    ) -> Result<Answer, Answer> {
        let cart = self.cart_of(item.reference);
        if let Some(sale) = cart.last_if(Confirmed) {
            return Err(Answer::already_confirmed(self.at, sale[0].1.sequence));
        }
        let goods = self.shop().goods_of(item.reference, &cart).or(Err(self.not_held()))?;
        if item.is_slow() {
            self.lengthen_reference(item.reference, &cart);
        }
        let cart = self.shop().referred_cart(item.reference.cart().0);
        let hold = match cart.last_if(Held) {
            Some(hold) if self.state.stands_for(hold, &goods) => hold.to_vec(),
            None if item.is_slow() => self.hold_for_slow_payment(&goods, &cart)?,
            _ => return Err(self.not_held()),
        };

        let (id, ModelRecord { mut notes, began_ms, deadline_ms, .. }) = hold[0];
        let mut wanted_ms = 0;
        if !notes.has_had_notice {
            notes.has_had_notice = true;
            wanted_ms = ordered(&hold).map(|line| self.payment_end_ms(line)).min().unwrap_or(0);
        }
        if item.is_slow() && !notes.has_waited && self.slow_wait_ms(&hold) > 0 {
            notes.has_waited = true;
            notes.awaited = Some(item.reference);
            wanted_ms = wanted_ms.max(self.at.time_ms.saturating_add(self.slow_wait_ms(&hold)));
            self.note_payment(PaymentCase::SlowPaymentAwaited, true);
        }
        self.record_mut(id).notes = notes;
        let wanted_ms = wanted_ms.min(began_ms.saturating_add(OLDEST_HOLD_MS));
        Ok(if wanted_ms > deadline_ms {
            self.postpone(id, wanted_ms)
        } else {
            self.shop().outcome(id)
        })
    }

    /// The first slow notice lets a reference sell for 30 days, and keeps its cart's later holds.
    fn lengthen_reference(&mut self, reference: Reference, cart: &ReferredCart) {
        let own = self.shop().own_lines(reference, cart).map(|lines| lines[0]);
        let Some((own, _)) = own.filter(|(_, it)| it.notes.slow.sells_until_ms == 0) else {
            return;
        };
        let until_ms = self.at.time_ms.saturating_add(SLOWEST_PAYMENT_MS);
        for id in
            self.shop().holds_since(reference, cart).iter().map(|lines| lines[0].0).chain([own])
        {
            if self.state.reference_of(&self.state.records[&id]).is_some() {
                self.record_mut(id).notes.slow.kept_until_ms = until_ms;
            }
        }
        self.record_mut(own).notes.slow.sells_until_ms = until_ms;
    }

    /// The version of an ended line, if a slow payment has ever needed it.
    pub(in crate::model) fn kept_for_slow_payment(&self, id: u128) -> Option<Vec<StoredLine>> {
        let lines = self.shop().lines_of_version(id);
        let (_, first) = lines.first()?;
        (first.state != Confirmed && first.notes.slow.kept_until_ms > 0).then_some(lines)
    }

    /// Lets the retention time of these lines begin again. Returns whether they are still needed.
    pub(in crate::model) fn keep_longer(&mut self, lines: &[StoredLine]) -> bool {
        if lines[0].1.notes.slow.kept_until_ms <= self.state.cutoff_ms {
            return false;
        }
        let now_ms = self.state.now_ms;
        for (id, line) in lines.iter().filter(|(_, line)| line.changed_to.is_none()) {
            self.keep_record(*id);
            let position = self.state.add_to_retention_order(line.ended_ms, *id);
            self.record_mut(*id).retention_position = position;
        }
        self.record_mut(lines[0].0).notes.slow.queued_ms = now_ms;
        true
    }

    /// A hold that is taken over has had the notices that can explain its length.
    pub(super) fn guess_notices(&mut self, hold: &[StoredLine]) {
        let (id, first) = hold[0];
        let length_ms = first.deadline_ms - first.began_ms;
        let is_extended = length_ms > self.selling_product(first.product).terms.hold_ms.into();
        if is_extended && self.state.reference_of(&first).is_some() {
            self.record_mut(id).notes.has_had_notice = true;
            let has_waited = (1..=length_ms).contains(&self.slow_wait_ms(hold));
            self.record_mut(id).notes.has_waited |= has_waited;
            if length_ms == self.slow_wait_ms(hold) && first.notes.awaited.is_none() {
                self.record_mut(id).notes.awaited = self.guess_awaited(hold);
            }
            if has_waited && self.record_mut(id).notes.awaited.is_none() {
                self.record_mut(id).notes.awaited = self.state.reference_of(&first);
            }
        }
    }

    /// A hold that began with its notice waits for the hold before it, if their goods are equal.
    fn guess_awaited(&self, hold: &[StoredLine]) -> Option<Reference> {
        let (cart, number) =
            split_cart_order_id(self.state.order_name(&hold[0].1)).filter(|it| it.1 > 1)?;
        let before = self.shop().lines(cart_order_id(cart, number - 1).id().0);
        let (_, first) = before.first().filter(|(_, line)| line.has_taken_units())?;
        self.state.reference_of(first).filter(|_| self.state.stands_for(&before, hold))
    }

    fn hold_for_slow_payment(
        &mut self,
        goods: &[StoredLine],
        cart: &ReferredCart,
    ) -> Result<Vec<StoredLine>, Answer> {
        let not_held = self.not_held();
        let refusal = |failure| match failure {
            PaymentFailure::Refund(_) => not_held,
            PaymentFailure::Open(answer) => answer,
        };
        if cart.last().is_some_and(|lines| lines[0].1.notes.has_waited) {
            return Err(not_held);
        }
        let late = self.late_order(goods, cart, false).map_err(refusal)?;
        let mut named = late.plan.lines.iter().filter(|line| !line.is_drawn);
        if named.any(|line| self.payment_terms(line.round).slow_payment_hold_ms == 0) {
            return Err(not_held);
        }
        let hold = self.hold_again(&late, cart).map_err(refusal)?;
        self.note_payment(PaymentCase::HeldForSlowPayment, true);
        Ok(hold)
    }

    fn payment_end_ms(&self, line: &ModelRecord) -> u64 {
        let round = self.drops().round_of(line);
        match self.payment_terms(round).payment_hold_ms {
            0 => {
                line.began_ms.saturating_add(self.product_in(round, line.product).longest_hold_ms())
            }
            hold_ms => self.at.time_ms.saturating_add(hold_ms.into()),
        }
    }

    fn slow_wait_ms(&self, hold: &[StoredLine]) -> u64 {
        let terms = ordered(hold).map(|line| self.payment_terms(self.drops().round_of(line)));
        terms.map(|it| it.slow_payment_hold_ms).min().map_or(0, u64::from)
    }

    pub(in crate::model) fn payment_terms(&self, round: Option<RoundId>) -> AddedTerms {
        round.map(|round| self.drops().owner(round).terms.added.clone()).unwrap_or_default()
    }

    fn not_held(&self) -> Answer {
        Answer::status_only(self.at, Status::UnknownReservation)
    }
}
