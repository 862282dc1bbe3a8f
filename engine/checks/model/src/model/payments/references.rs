//! Finds the cart and the goods of a reference, and says whether an answer may be gone.

use sluice_protocol::ReservationState::{self, Cancelled, Confirmed, Held};
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::payment::{
    PaymentText, REASON_RELEASED, Reference, RefundCause, UnknownCause,
};

use super::endings::refund_id;
use crate::model::applier::ModelApplier;
use crate::model::cart_plan::KnownCart;
use crate::model::record::ModelRecord;
use crate::model::shop_state::{ShopState, StoredLine};

/// A reference stops selling with this many further holds of its cart.
const FURTHER_HOLDS: u16 = 100;

/// The cart of a reference. One that is forgotten has neither a name nor an order.
#[derive(Default)]
pub(in crate::model) struct ReferredCart {
    pub(super) name: String,
    pub(super) known: KnownCart,
}

impl ReferredCart {
    pub(in crate::model) fn last(&self) -> Option<&[StoredLine]> {
        self.known.last.as_ref().map(|order| &order.lines[..])
    }

    pub(super) fn last_if(&self, state: ReservationState) -> Option<&[StoredLine]> {
        self.last().filter(|lines| lines[0].1.state == state)
    }

    pub(super) fn order_id(&self, number: u16) -> u128 {
        cart_order_id(&self.name, number).id().0
    }
}

impl dyn ShopState + '_ {
    /// The lines of the order that has taken units under an id, even if it is folded.
    pub(in crate::model) fn lasting_lines(&self, id: u128) -> Option<Vec<StoredLine>> {
        match self.record(id).filter(ModelRecord::has_taken_units) {
            Some(_) => Some(self.lines(id)),
            None => Some(self.purchase(id)?.unfolded()),
        }
    }

    /// The cart whose first order has this id.
    pub(in crate::model) fn referred_cart(&self, key: u128) -> ReferredCart {
        let of_order = self.lasting_lines(key).map(|lines| self.names().order_name(&lines[0].1));
        let of_row = self.cart(key).map(|row| self.names().texts(row.name).id);
        let Some((name, _)) = of_order.into_iter().chain(of_row).find_map(split_cart_order_id)
        else {
            return ReferredCart::default();
        };
        let known = self.search_cart(1, |number| cart_order_id(name, number).id().0);
        ReferredCart { name: name.to_owned(), known: known.expect("no test uses up a cart") }
    }

    /// The first line of what a reference has named, even if that can no longer sell.
    pub(super) fn paid_line(&self, reference: Reference) -> Option<ModelRecord> {
        let cart = self.referred_cart(reference.cart().0);
        if let Some(lines) = self.own_lines(reference, &cart) {
            return Some(lines[0].1);
        }
        let sold = cart.last_if(Confirmed)?[0].1;
        let place = (cart.known.last.as_ref()?.number, sold.version());
        let is_own = place == (reference.number(), reference.version());
        (is_own || self.names().reference_of(&sold) == Some(reference)).then_some(sold)
    }

    /// Whether a hold has a reference that it may give out again.
    pub(in crate::model) fn has_usable_reference(&self, number: u16, hold: &ModelRecord) -> bool {
        self.names().reference_of(hold).is_some_and(|it| {
            (it.number(), it.version()) == (number, hold.version())
                && self.names().restore.is_vouched_for(it.sequence())
        })
    }

    /// The hold of the cart, if it has this reference.
    pub(super) fn own_hold<'c>(
        &self,
        reference: Reference,
        cart: &'c ReferredCart,
    ) -> Option<&'c [StoredLine]> {
        cart.last_if(Held).filter(|hold| self.names().reference_of(&hold[0].1) == Some(reference))
    }

    /// What a reference buys. The error says why it no longer sells.
    pub(super) fn goods_of(
        &self,
        reference: Reference,
        cart: &ReferredCart,
    ) -> Result<Vec<StoredLine>, RefundCause> {
        if let Some(hold) = self.own_hold(reference, cart) {
            return Ok(hold.to_vec());
        }
        if !self.failed_sales(reference.number(), cart).is_empty() {
            return Err(RefundCause::Cancelled);
        }
        let last = cart.known.last.as_ref().ok_or(RefundCause::TooLate)?.number;
        let holds = self.holds_since(reference, cart);
        let waiting = holds.iter().find(|lines| lines[0].1.notes.awaited == Some(reference));
        let mut versions = waiting.cloned().into_iter().chain(self.own_lines(reference, cart));
        let goods = versions.find(|lines| self.is_in_time(lines)).ok_or(RefundCause::TooLate)?;
        if last.saturating_sub(reference.number()) >= FURTHER_HOLDS {
            return Err(RefundCause::TooLate);
        }
        let is_cancelled = |hold: &ModelRecord| {
            let is_by_buyer = [REASON_RELEASED, REASON_CHANGED].contains(&hold.reason);
            (hold.state == Cancelled && !is_by_buyer) || hold.notes.is_cancelled_by_staff
        };
        if holds.iter().any(|lines| is_cancelled(&lines[0].1)) {
            return Err(RefundCause::Cancelled);
        }
        Ok(goods)
    }

    pub(super) fn holds_since(
        &self,
        reference: Reference,
        cart: &ReferredCart,
    ) -> Vec<Vec<StoredLine>> {
        let last = cart.known.last.as_ref().map_or(0, |order| order.number);
        let holds = (reference.number()..=last).map(|it| self.lines(cart.order_id(it)));
        holds.filter(|lines| !lines.is_empty()).collect()
    }

    /// The orders from this number on whose payments have failed.
    pub(in crate::model) fn failed_sales(
        &self,
        from: u16,
        cart: &ReferredCart,
    ) -> Vec<Vec<StoredLine>> {
        let end = cart.known.last.as_ref().map_or(cart.known.number, |order| order.number);
        let numbers = from.max(end.saturating_sub(FURTHER_HOLDS))..end;
        let orders = numbers.map(|it| cart.order_id(it)).filter_map(|id| {
            let lines = self.lasting_lines(id)?;
            let is_foreign = self.names().reference_of(&lines[0].1).is_none();
            let folded = self.purchase(id).filter(|_| is_foreign && self.names().has_safe_defaults);
            Some(folded.map_or(lines, |it| it.unfolded()))
        });
        orders.filter(|lines| lines[0].1.notes.has_failed).collect()
    }

    /// The lines that are left of the version which has got this reference.
    pub(super) fn own_lines(
        &self,
        reference: Reference,
        cart: &ReferredCart,
    ) -> Option<Vec<StoredLine>> {
        let id = line_id(cart.order_id(reference.number()).into(), reference.version(), 1).0;
        let first = self.record(id).filter(ModelRecord::has_taken_units)?;
        (self.names().reference_of(&first)? == reference).then(|| self.lines_of_version(id))
    }

    fn is_in_time(&self, lines: &[StoredLine]) -> bool {
        let first = &lines[0].1;
        (self.is_retained(first) || self.is_only_awaited(first))
            && lines.len() == first.link.map_or(1, |link| link.lines.into())
    }

    fn is_retained(&self, first: &ModelRecord) -> bool {
        let end_ms = if first.state == Held { first.deadline_ms } else { first.ended_ms };
        self.cutoff_ms() < end_ms.saturating_add(self.names().retention_ms)
    }

    pub(super) fn is_only_awaited(&self, first: &ModelRecord) -> bool {
        !self.is_retained(first)
            && first.state != Confirmed
            && first.notes.slow.sells_until_ms > self.cutoff_ms()
    }
}

impl ModelApplier<'_> {
    /// Finds the cart after its due and revoked holds have ended.
    pub(super) fn cart_of(&mut self, reference: Reference) -> ReferredCart {
        loop {
            let cart = self.shop().referred_cart(reference.cart().0);
            if cart.last_if(Held).is_none_or(|hold| self.update_order(hold[0].0) == hold) {
                return cart;
            }
        }
    }

    /// The id of the payment that has bought the cart of a reference.
    pub(in crate::model) fn buying_payment(&self, reference: Reference) -> Option<&[u8]> {
        self.state
            .payment_of(&self.shop().referred_cart(reference.cart().0).last_if(Confirmed)?[0].1)
    }

    /// The id and the text of the order that a payment has bought, or of the hold to buy.
    pub(in crate::model) fn order_for(&self, reference: Reference) -> Option<(u128, String)> {
        let cart = self.shop().referred_cart(reference.cart().0);
        let last = cart.known.last.as_ref()?;
        let is_meant = match last.lines[0].1.state {
            Confirmed => self.state.reference_of(&last.lines[0].1).is_some(),
            Held => self
                .shop()
                .goods_of(reference, &cart)
                .is_ok_and(|goods| self.state.stands_for(&last.lines, &goods)),
            _ => false,
        };
        is_meant.then(|| (cart.order_id(last.number), format!("{}#{}", cart.name, last.number)))
    }

    /// The orders of the row's cart that the lost cluster must have forgotten, because it has
    /// issued the row's reference later, and with a place that is not after theirs.
    pub(in crate::model) fn forgotten_orders(&self) -> Vec<u128> {
        let restore = &self.state.restore;
        let reference = self.texts.fields().payment_text().map(|it| it.reference);
        let is_lost =
            |it: &Reference| it.sequence() > restore.last_known && restore.skips(it.sequence());
        let Some(reference) = reference.filter(is_lost) else {
            return Vec::new();
        };
        let cart = self.shop().referred_cart(reference.cart().0);
        let Some(last) = &cart.known.last else { return Vec::new() };
        let first = &last.lines[0].1;
        let is_stale = first.state != Confirmed
            && self.state.reference_of(first).is_some()
            && first.sequence < reference.sequence()
            && (last.number, first.version()) >= (reference.number(), reference.version());
        let numbers = (reference.number()..=last.number).filter(|_| is_stale);
        numbers.map(|number| cart.order_id(number)).collect()
    }

    /// Why a payment without a stored answer may have had one.
    pub(super) fn gone_answer(
        &self,
        payment: PaymentText<'_>,
        cart: &ReferredCart,
    ) -> Option<UnknownCause> {
        let issued = payment.reference.sequence();
        if self.shop().own_hold(payment.reference, cart).is_some() {
            return (!self.state.restore.is_vouched_for(issued)).then_some(UnknownCause::Lost);
        }
        // If the lost cluster had this sale, it has refunded each other payment.
        let sale = cart.last_if(Confirmed).map(|lines| lines[0].1);
        let mut losses = self.state.restore.gap_ends_from(issued);
        // Each reference of an unnumbered state has the sequence 1.
        let last = if self.state.assigns_numbers { self.state.sequence } else { 1 };
        if issued > last || losses.any(|end| sale.is_none_or(|it| it.sequence > end)) {
            return Some(UnknownCause::Lost);
        }

        let has_lost_refund = self.shop().is_doubted(refund_id(payment));
        let own = self.shop().own_lines(payment.reference, cart);
        if own.as_ref().is_some_and(|lines| self.shop().is_in_time(lines))
            || self.shop().goods_of(payment.reference, cart).is_ok()
        {
            // Each answer outlasts its reference, unless the ledger has needed the space.
            let was_full = self.state.horizon.lacks_recent_sales(self.state.cutoff_ms);
            // But a sale can be forgotten before the reference of a slow payment.
            let has_lost_sale = own.is_some_and(|lines| self.shop().is_only_awaited(&lines[0].1))
                && sale.is_none()
                && self.shop().is_doubted(payment.reference.cart().0);
            return (has_lost_sale || has_lost_refund && was_full).then_some(UnknownCause::Evicted);
        }
        let paid = sale.and_then(|line| self.state.reference_of(&line));
        let is_of_this_sale = paid.is_some_and(|paid| paid.sequence() <= issued);
        if has_lost_refund
            || (self.shop().is_doubted(payment.reference.cart().0) && !is_of_this_sale)
        {
            return Some(UnknownCause::Evicted);
        }
        let has_failed = !self.shop().failed_sales(payment.reference.number(), cart).is_empty();
        let is_foreign =
            own.is_none() && sale.is_none() && !has_failed && self.state.horizon.untimed_ms == 0;
        is_foreign.then_some(UnknownCause::Lost)
    }
}
