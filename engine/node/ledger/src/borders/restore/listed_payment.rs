//! Takes a payment from a provider's list, or what staff have decided about one.
//!
//! A row only becomes a claim. So it does not matter how often and in which order lists come.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::{
    FAILED_PAYMENT_PREFIX, PaymentText, PurchaseReturnItem, REASON_RELEASED, Reference,
    RefundCause, UnknownCause, is_payment_id,
};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ReservationKey, ReservationState};

use super::takeover::PORTIONS_MAX;
use crate::borders::EntryApplier;
use crate::rules::admission::LostGoods;
use crate::rules::orders::RunRefusal;
use crate::rules::purchases::{ListedPayment, Purchases};
use crate::state::applied_log::{ClaimStanding, PaymentClaim};
use crate::views::purchase::Purchase;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// A sale ends a hold, makes one and confirms it, and each portion can move further units.
pub(super) const SALE_SEQUENCES: u64 = 8 * PORTIONS_MAX as u64;

/// Whether the row of a payment without an answer becomes a claim.
pub(crate) fn is_claim(purchase: Purchase<'_>, listed: ListedPayment<'_>) -> bool {
    let ListedPayment { head, payment, .. } = listed;
    let log = purchase.book.log;
    if log.claims().find(payment).is_some() {
        return true;
    }
    match head.state {
        _ if log.unknown_payments().has_dismissed(payment) => false,
        // No shop has settled it, so it can only lack its hold.
        PaymentState::Pending => log.is_paused() && Purchases::has_lost_hold(purchase, listed),
        // After the first list, the shop settles by itself, and this row may be out of date.
        PaymentState::Authorised
            if !log.is_paused()
                && log.restore().has_payments_after(payment.reference.sequence()) =>
        {
            log.unknown_payments().find(payment).is_some()
        }
        _ if Purchases::concerns(purchase, listed) => true,
        // The sale of its cart can have replaced its reference.
        state => {
            state.is_live()
                && purchase.sale().is_some()
                && payment.reference.sequence() <= log.restore().gap_end()
                && !purchase.may_have_evicted(payment)
        }
    }
}

impl EntryApplier<'_, '_> {
    pub(super) fn enter_listed(
        &mut self,
        run: &[TakeOverItem],
        texts: &TextFields<'_>,
    ) -> Decision {
        let listed = self.read_listed(run, texts)?;
        let ListedPayment { head, payment, .. } = listed;
        ensure(self.log.claims().run.is_none(), Refusal::EntryExhausted)?;
        if head.state == PaymentState::Dismissed {
            return self.dismiss(payment);
        }
        ensure(self.log.restore().gap_end() > 0, Refusal::NotRestoring)?;
        ensure(self.log.restore().gap_end() > SALE_SEQUENCES, Refusal::GapTooSmall)?;
        let cart = self.purchases().listed_cart(listed)?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        purchase.earlier_answer(payment).map_or(Ok(()), Err)?;
        if head.state == PaymentState::Refused {
            return self.refund_claim(payment);
        }
        if !is_claim(purchase, listed) {
            return Ok(Outcome::Stored { has_changed: false });
        }
        let is_lost = Purchases::has_lost_hold(purchase, listed);
        let earlier = self.log.claims().find(payment).map(PaymentClaim::state);
        if head.state == PaymentState::GivenBack {
            self.release_claim(payment)?;
        }
        let mut claim = PaymentClaim::new(head, payment, run);
        claim.cart_text = listed.cart_text.to_vec();
        claim.user_text = listed.user_text.to_vec();
        let has_changed = self.log.claims_mut().put(claim).ok_or(Refusal::Full)?;
        let was_known = earlier.is_some_and(|it| it as u8 > PaymentState::Authorised as u8);
        if head.state.has_money() && !was_known && self.log.is_paused() {
            // Whoever has counted could not know of this.
            self.log.require_counts_from(self.log.now_ms().saturating_add(1));
        }
        if head.state.is_live() && is_lost {
            self.log.note_lost_sale(head.time_ms);
        }
        Ok(Outcome::Stored { has_changed })
    }

    fn dismiss(&mut self, payment: PaymentText<'_>) -> Decision {
        if self.log.claims().find(payment).is_some() {
            self.release_claim(payment)?;
            self.log.add_unknown(payment, UnknownCause::Lost);
            self.log.claims_mut().remove(payment);
        }
        Ok(Outcome::Stored { has_changed: self.log.dismiss_unknown(payment) })
    }

    /// No claim is refunded for which the shop has noted a sale.
    fn refund_claim(&mut self, payment: PaymentText<'_>) -> Decision {
        let claim = self.log.claims().find(payment).filter(|it| it.state() != PaymentState::Sold);
        let claim = claim.ok_or(Refusal::NotRestoring)?.clone();
        let obstacle = self.obstacle_of(&claim, false)?;
        self.release_claim(payment)?;
        let cart = self.orders.named_cart(payment.reference.cart().0, &[])?;
        let has_rival = self.log.claims().of_cart(cart.row.key).any(|it| it.payment() != payment);
        let cause = match obstacle {
            Some(ClaimStanding::Barred(cause)) => {
                RefundCause::from_byte(cause).expect("it was checked")
            }
            _ if has_rival || cart.head_if(ReservationState::Confirmed).is_some() => {
                RefundCause::PaidTwice
            }
            _ => RefundCause::SoldOut,
        };
        let refund = self.purchases().refund_goods(payment, cause, cart.last_head(), &cart);
        self.purchases().note_answer(payment, &refund);
        refund
    }

    /// Only a payment that fails opens a paid cart again. So a later order of the cart in the lost
    /// cluster proves this failure, and the ledger repeats it.
    pub(super) fn repeat_failure_before(&mut self, later: Reference) -> Result<(), Refusal> {
        let restore = self.log.restore();
        let cart = self.orders.named_cart(later.cart().0, &[])?;
        let sold = cart.last.as_ref().filter(|order| {
            let row = self.orders.get(order.head);
            restore.has_lost(later.sequence())
                && order.id.number < later.number()
                && row.has_state(ReservationState::Confirmed)
                && row.sequence < later.sequence()
        });
        let paid = sold.and_then(|order| self.orders.mark(order.head));
        let Some(paid) = paid.filter(|paid| !paid.id.is_empty()) else { return Ok(()) };
        let reference = paid.reference;
        let payment = paid.id.to_vec();
        let id = format!("{FAILED_PAYMENT_PREFIX}{reference}");
        let line = ReturnItem::new(ReservationKey::from(id.as_str()).id(), 0.into(), None);
        let item = PurchaseReturnItem::new(line.with_line(0.into(), 0, 1), reference);
        let texts = TextFields { id: id.as_bytes(), note: &payment, ..TextFields::NONE };
        match self.purchases().return_purchase(&[item], &[texts]) {
            Err(RunRefusal::Whole(Refusal::EntryExhausted)) => Err(Refusal::EntryExhausted),
            // After any other refusal, the claim stays a second payment of its cart.
            _ => Ok(()),
        }
    }

    /// Frees the units that a claim keeps, unless its cart has another one.
    pub(super) fn release_claim(&mut self, payment: PaymentText<'_>) -> Result<(), Refusal> {
        let cart = self.orders.named_cart(payment.reference.cart().0, &[])?;
        let mut live = self.log.claims().of_cart(cart.row.key).peekable();
        let keeps =
            |it: &PaymentClaim| it.payment() == payment && it.standing != ClaimStanding::Listed;
        let is_only = live.peek().is_some() && live.all(keeps);
        drop(live);
        if let Some(hold) = cart.head_if(ReservationState::Held).filter(|_| is_only) {
            self.holds().cancel_hold(hold, REASON_RELEASED);
        }
        Ok(())
    }

    pub(super) fn read_listed<'t>(
        &self,
        run: &[TakeOverItem],
        texts: &TextFields<'t>,
    ) -> Result<ListedPayment<'t>, Refusal> {
        Self::check_listed_items(run)?;
        let state = Refusal::invalid(InvalidCause::OrderState, run[0].state().into());
        let mut head = run[0].payment_head().ok_or(state)?;
        let payment = texts.payment_text().filter(|it| is_payment_id(it.id));
        let payment = payment.ok_or(Refusal::invalid(InvalidCause::PaymentId, 0))?;
        ensure(payment.reference.cart() == head.cart, Refusal::IdConflict)?;
        let user_text;
        (head.user, user_text) = self.listed_user(head.user, texts.user);
        Ok(ListedPayment { head, payment, cart_text: texts.id, user_text })
    }

    /// `None` if the list or the ledger lacks a product, or the ledger a round.
    pub(super) fn lost_goods(
        &mut self,
        head: PaymentHead,
        run: &[TakeOverItem],
        takes_deals: bool,
    ) -> Option<LostGoods> {
        let portions = self.with_components(run).ok()?;
        let time_ms = head.time_ms.max(self.log.restore().missing_from_ms).min(self.log.now_ms());
        let order = ListedHead::new(head.cart, head.user, ReservationState::Held);
        let mut goods = LostGoods {
            user: head.user.0,
            items: run.iter().map(|item| (item.product().0, item.quantity())).collect(),
            rounds: [].into(),
        };
        for item in order.items(&portions) {
            let slot = self.stock.find(item.product().0);
            let slot = slot.filter(|slot| !self.stock.get(*slot).is_retired())?;
            goods.rounds.insert(slot, self.planning().lost_round(&item, time_ms, takes_deals)?);
        }
        Some(goods)
    }

    /// In the pause, this repeats what the lost cluster has probably done. So it has no events, and
    /// the last sequences of the gap.
    pub(super) fn as_lost_change<T>(
        &mut self,
        change: impl FnOnce(&mut EntryApplier<'_, '_>) -> T,
    ) -> T {
        if !self.log.is_paused() {
            return change(self);
        }
        let sequence = self.log.sequence();
        self.log.continue_after(self.log.restore().gap_end() - SALE_SEQUENCES);
        let result = self.without_events(change);
        self.log.continue_after(sequence);
        result
    }

    pub(super) fn sale_of(&self, head: u32) -> Outcome {
        Outcome::Confirmed { sequence: self.orders.get(head).sequence, is_forgotten_early: false }
    }
}
