//! What the ledger knows about a reference, and what it may have lost. Nothing here changes it.

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Held};
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::payment::{
    PaymentText, REASON_RELEASED, Reference, RefundCause, UnknownCause,
};

use crate::OrderBook;
use crate::carts::{CartOrderId, NamedCart};
use crate::outcome::ensure;
use crate::records::endings::refund_key;

/// A reference cannot sell after this many further holds of its cart. A payment reads them all.
const LATER_HOLDS_MAX: u16 = 100;

impl OrderBook<'_> {
    /// The head of a version that has the goods of a reference, if this can still sell.
    pub(super) fn goods_of(
        &self,
        reference: Reference,
        cart: &NamedCart,
    ) -> Result<u32, RefundCause> {
        if let Some(own) = self.own_hold(reference, cart) {
            return Ok(own);
        }
        let last = cart.found.last.as_ref().ok_or(RefundCause::TooLate)?.id.number;
        ensure(last.saturating_sub(reference.number()) < LATER_HOLDS_MAX, RefundCause::TooLate)?;
        let slots = (reference.number()..=last)
            .filter_map(|number| self.orders.find(CartOrderId::new(&cart.name, number).id));
        let heads: Vec<u32> = slots.map(|slot| self.orders.head_of(slot)).collect();
        let waiting = heads.iter().copied().find(|head| {
            reference.sequence() > 0
                && self.orders.mark_state(*head).awaited == reference.sequence()
        });
        let goods = waiting.or_else(|| self.own_version(reference, cart));
        let goods = goods.filter(|head| self.is_in_time(*head)).ok_or(RefundCause::TooLate)?;
        ensure(!heads.iter().any(|head| self.is_cancelled(*head)), RefundCause::Cancelled)?;
        Ok(goods)
    }

    /// The head of the cart's hold, if it has this very reference.
    #[inline]
    pub(super) fn own_hold(&self, reference: Reference, cart: &NamedCart) -> Option<u32> {
        cart.head_if(Held).filter(|head| self.orders.reference(*head) == Some(reference))
    }

    /// Why a payment that has no stored answer may have had one.
    pub(super) fn doubt_about_payment(
        &self,
        payment: PaymentText<'_>,
        cart: &NamedCart,
    ) -> Option<UnknownCause> {
        let reference = payment.reference;
        let restores = self.log.restore();
        if self.own_hold(reference, cart).is_some() {
            // Any answer would have ended this hold, or given it another reference.
            return restores.doubts_hold(reference.sequence()).then_some(UnknownCause::Lost);
        }
        let sold = cart.head_if(Confirmed);
        // A lost cluster that has sold the cart to another payment can only have refunded this one.
        let is_lost = restores.first_loss_after(reference.sequence()).is_some_and(|gap_end| {
            sold.is_none_or(|head| self.orders.get(head).sequence > gap_end)
        });
        if is_lost || reference.sequence() > self.log.sequence() {
            return Some(UnknownCause::Lost);
        }
        let forgotten = self.orders.forgotten()?;
        let may_be_refunded = forgotten.may_contain(refund_key(payment));
        // Once its time is over, the record of a hold can outlast the sale of its cart.
        let own = self.own_version(reference, cart);
        if own.is_some_and(|head| self.is_in_time(head)) || self.goods_of(reference, cart).is_ok() {
            let is_short_of_space = forgotten.early_until_ms > self.log.cutoff_ms();
            return (may_be_refunded && is_short_of_space).then_some(UnknownCause::Evicted);
        }
        // The name may have served an earlier purchase, unless an older reference has bought it.
        let paid = sold.and_then(|head| self.orders.reference(head));
        let may_be_sold = paid.is_none_or(|paid| paid.sequence() > reference.sequence())
            && forgotten.may_contain(reference.cart().0);
        if may_be_refunded || may_be_sold {
            return Some(UnknownCause::Evicted);
        }
        // A ledger that has forgotten nothing has not issued this reference.
        (own.is_none() && sold.is_none() && self.orders.horizon().untimed_ms == 0)
            .then_some(UnknownCause::Lost)
    }

    fn own_version(&self, reference: Reference, cart: &NamedCart) -> Option<u32> {
        let order = CartOrderId::new(&cart.name, reference.number()).id;
        let head = self.orders.find(line_id(order.into(), reference.version(), 1).0)?;
        let is_own = self.orders.get(head).has_taken_units()
            && self.orders.reference(head) == Some(reference);
        is_own.then_some(head)
    }

    /// The first portion of a changed order can outlast the others.
    fn is_in_time(&self, head: u32) -> bool {
        let row = self.orders.get(head);
        row.time_ms.saturating_add(self.log.settings().retention_ms) > self.log.cutoff_ms()
            && self.orders.portions_of(head).len() == usize::from(self.orders.link_of(head).lines())
    }

    fn is_cancelled(&self, head: u32) -> bool {
        let row = self.orders.get(head);
        (row.has_state(Cancelled) && !matches!(row.reason(), REASON_RELEASED | REASON_CHANGED))
            || self.orders.mark_state(head).is_cancelled
    }
}
