//! What a purchase is: its cart, its references, its goods, its payment, and what has come back.
//!
//! A purchase has no record of its own. The holds of its cart are ordinary orders, with the ids
//! `NAME#1`, `NAME#2` and so on. A reference names one version of one of them, whose records say
//! what was paid for. So it can sell while these records last. A sale is remembered by the mark of
//! the sold order, which also has its exchanges and a failure of its payment. A refund has a row.

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Held};
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::payment::{
    PaymentState, PaymentText, REASON_RELEASED, Reference, RefundCause, UnknownCause,
};

use crate::state::records::{CartOrderId, CartRow, FoundCart, refund_key};
use crate::views::book::OrderBook;
use crate::vocabulary::outcome::{
    CartOutcome, Decision, EarlierOutcome, Refusal, ToAnswer, ensure,
};

/// A reference cannot sell after this many further holds of its cart. A payment reads them all.
const LATER_HOLDS_MAX: u16 = 100;

/// The purchase of one cart. Orders are named by the slots of their heads.
#[derive(Clone, Copy)]
pub(crate) struct Purchase<'a> {
    pub(crate) book: &'a OrderBook<'a>,
    pub(crate) cart: &'a FoundCart<'a>,
}

impl<'a> Purchase<'a> {
    #[inline]
    pub(crate) fn of(book: &'a OrderBook<'a>, cart: &'a FoundCart<'a>) -> Self {
        Self { book, cart }
    }

    /// The id of its hold, if this is due or revoked. A rule ends such a hold before it decides.
    #[inline]
    pub(crate) fn ending_hold(self) -> Option<u128> {
        let hold = self.cart.last.as_ref().filter(|order| order.state == Held)?;
        self.book.limit_check().is_ending(hold.head).then_some(hold.id.id)
    }

    /// Its hold, if it has this very reference.
    #[inline]
    pub(crate) fn hold_of(self, reference: Reference) -> Option<u32> {
        self.cart.head_if(Held).filter(|head| self.book.orders.reference(*head) == Some(reference))
    }

    /// Its hold, if a payment for another version can buy it.
    #[inline]
    pub(crate) fn hold_with(self, goods: u32) -> Option<u32> {
        self.cart.head_if(Held).filter(|hold| self.stands_for(*hold, goods))
    }

    #[inline]
    pub(crate) fn stands_for(self, head: u32, other: u32) -> bool {
        self.book.orders.stands_for(head, other, self.book.log.rules())
    }

    /// Whether its hold has a reference of its own, whose payment would get a certain answer.
    pub(crate) fn has_sound_reference(self) -> bool {
        let OrderBook { log, orders, .. } = self.book;
        let Some(hold) = &self.cart.last else { return false };
        let restore = log.restore();
        orders.reference(hold.head).is_some_and(|it| {
            it.suits(hold.id.number, orders.order(hold.head).version())
                && (!restore.doubts_hold(it.sequence())
                    || restore.has_payments_after(it.sequence()))
        })
    }

    /// A version that has the goods of a reference, if this can still sell.
    pub(crate) fn goods_of(self, reference: Reference) -> Result<u32, RefundCause> {
        if let Some(own) = self.hold_of(reference) {
            return Ok(own);
        }
        let orders = self.book.orders;
        let reference = self.with_place(reference);
        ensure(self.failed_sales(reference.number()).next().is_none(), RefundCause::Cancelled)?;
        let last = self.cart.last.as_ref().ok_or(RefundCause::TooLate)?.id.number;
        ensure(last.saturating_sub(reference.number()) < LATER_HOLDS_MAX, RefundCause::TooLate)?;
        let heads = self.holds_since(reference);
        let waiting = heads.iter().copied().find(|head| {
            reference.sequence() > 0 && orders.mark_state(*head).awaited == reference.sequence()
        });
        let mut versions = waiting.into_iter().chain(self.version_of(reference));
        let goods = versions.find(|head| self.is_in_time(*head)).ok_or(RefundCause::TooLate)?;
        ensure(!heads.iter().any(|head| self.is_cancelled(*head)), RefundCause::Cancelled)?;
        Ok(goods)
    }

    /// The current version of each remembered order, from that of a reference to the last one.
    pub(crate) fn holds_since(self, reference: Reference) -> Vec<u32> {
        let orders = self.book.orders;
        let last = self.cart.last.as_ref().map_or(0, |order| order.id.number);
        let slots = (self.with_place(reference).number()..=last)
            .filter_map(|number| orders.find(CartOrderId::new(&self.cart.name, number).id));
        slots.map(|slot| orders.head_of(slot)).collect()
    }

    /// The order that this payment had bought, before the shop has reported it as failed.
    #[inline]
    pub(crate) fn failed_sale(self, payment: PaymentText<'_>) -> Option<u32> {
        let is_own =
            |sold: &u32| self.book.orders.mark(*sold).is_some_and(|it| it.id == payment.id);
        self.failed_sales(1).find(is_own)
    }

    pub(crate) fn last_failed_number(self) -> Option<u16> {
        let place = self.book.orders.order(self.failed_sales(1).last()?).cart_place()?;
        Some(place.number)
    }

    /// The orders from this number on whose payments have failed. Each has opened the cart again.
    #[inline]
    fn failed_sales(self, from: u16) -> impl Iterator<Item = u32> {
        let orders = self.book.orders;
        let after = self.cart.last.as_ref().map(|order| &order.id).or(self.cart.next.as_ref());
        let end = after.map_or(0, |id| id.number);
        let ids = (from.max(end.saturating_sub(LATER_HOLDS_MAX))..end)
            .map(move |number| CartOrderId::new(&self.cart.name, number).id);
        let looks_beneath = self.book.log.rules().marks_failed_payments;
        let slots = ids.filter_map(move |id| {
            let slot = orders.find_lasting(id, |it| it.has_taken_units())?;
            Some(orders.covered_folded(id, slot).filter(|_| looks_beneath).unwrap_or(slot))
        });
        slots.map(|slot| orders.head_of(slot)).filter(|head| orders.has_failed(*head))
    }

    /// The order that is sold.
    #[inline]
    pub(crate) fn sale(self) -> Option<u32> {
        self.cart.head_if(Confirmed)
    }

    /// The payment that has bought it. Its id is empty if a confirm has sold the order.
    #[inline]
    pub(crate) fn payment(self) -> Option<PaymentText<'a>> {
        self.book.orders.mark(self.sale()?)
    }

    /// The answer that a payment has had: the refund, or the sale with the units that have come
    /// back since.
    #[inline]
    pub(crate) fn earlier_answer(self, payment: PaymentText<'_>) -> Option<Refusal> {
        let orders = self.book.orders;
        if self.payment().is_some_and(|paid| paid.id == payment.id) {
            let sold = self.sale()?;
            let (returned, still_sold) = orders.units_of_sale(sold);
            let sequence = orders.get(sold).sequence;
            return Some(Refusal::Already(EarlierOutcome::Sold { sequence, returned, still_sold }));
        }
        if let Some(sold) = self.failed_sale(payment) {
            let (returned, _) = orders.order(sold).returned_and_sold();
            return Some(Refusal::PaymentFailed { sequence: orders.get(sold).sequence, returned });
        }
        let refund = orders.find_refund(payment)?;
        let cause = refund.refund_cause().expect("the row was checked");
        Some(Refusal::Refunded { sequence: refund.sequence, cause })
    }

    /// The state of the payment of the portion in this slot. That of a sold one is what a repeated
    /// settle would answer.
    pub(crate) fn payment_state(book: &OrderBook<'_>, slot: u32) -> Option<PaymentState> {
        let OrderBook { log, orders, .. } = book;
        let cart_of = |reference: Reference| orders.named_cart(reference.cart().0, &[]).ok();
        if let Some((_, slow)) = orders.kept_version(slot) {
            let reference =
                orders.reference(slot).filter(|_| slow.sells_until_ms > log.cutoff_ms())?;
            let cart = cart_of(reference)?;
            let purchase = Purchase::of(book, &cart);
            let limits = book.limit_check();
            let is_ended = limits.is_in_called_off_round(slot) || limits.ban_reason(slot).is_some();
            let can_buy =
                !is_ended && purchase.sale().is_none() && purchase.goods_of(reference).is_ok();
            return can_buy.then_some(PaymentState::UnderWay);
        }
        let head = orders.portion(slot).is_paid().then(|| orders.head_of(slot))?;
        let payment = orders.paying_mark(head)?;
        if orders.order(head).returned_and_sold().0 == 0 {
            return Some(PaymentState::Sold);
        }
        let answer = Purchase::of(book, &cart_of(payment.reference)?).earlier_answer(payment)?;
        PaymentState::of_settled(&answer.to_answer(log.position()))
    }

    /// Why a payment that has no stored answer may have had one.
    pub(crate) fn doubt_about(self, payment: PaymentText<'_>) -> Option<UnknownCause> {
        let OrderBook { log, orders, .. } = self.book;
        let reference = payment.reference;
        if log.claims().keep(reference.cart().0) {
            return Some(UnknownCause::Lost);
        }
        if log.restore().has_payments_after(reference.sequence()) {
            return self.doubt_despite_list(payment);
        }
        if self.hold_of(reference).is_some() {
            // Any answer would have ended this hold, or given it another reference.
            return log.restore().doubts_hold(reference.sequence()).then_some(UnknownCause::Lost);
        }
        let sold = self.sale();
        // A lost cluster that has sold the cart to another payment can only have refunded this one.
        let loss = log.restore().first_loss_after(reference.sequence());
        let is_lost =
            loss.is_some_and(|gap_end| sold.is_none_or(|head| orders.get(head).sequence > gap_end));
        if is_lost || reference.sequence() > log.sequence() {
            return Some(UnknownCause::Lost);
        }
        self.doubt_from_forgetting(payment)
    }

    /// Whether the ledger itself may have answered a payment, and forgotten it.
    pub(crate) fn may_have_evicted(self, payment: PaymentText<'_>) -> bool {
        self.hold_of(payment.reference).is_none()
            && self.doubt_from_forgetting(payment) == Some(UnknownCause::Evicted)
    }

    /// A provider's list has had all payments that a lost cluster has answered.
    #[cold]
    fn doubt_despite_list(self, payment: PaymentText<'_>) -> Option<UnknownCause> {
        match self.book.log.unknown_payments().find(payment) {
            Some(undecided) => Some(undecided.cause()),
            None => self.may_have_evicted(payment).then_some(UnknownCause::Evicted),
        }
    }

    fn doubt_from_forgetting(self, payment: PaymentText<'_>) -> Option<UnknownCause> {
        let OrderBook { log, orders, .. } = self.book;
        let forgotten = orders.forgotten()?;
        let reference = self.with_place(payment.reference);
        let may_be_refunded = forgotten.may_contain(refund_key(payment));
        // Once its time is over, the record of a hold can outlast the sale of its cart.
        let own = self.version_of(reference);
        if own.is_some_and(|head| self.is_in_time(head)) || self.goods_of(reference).is_ok() {
            let is_short_of_space = forgotten.early_until_ms > log.cutoff_ms();
            // The hold of a slow payment is in time for longer than a sale must be remembered.
            let may_be_sold = own.is_some_and(|head| self.is_only_awaited(head))
                && self.sale().is_none()
                && forgotten.may_contain(reference.cart().0);
            let may_be_gone = may_be_sold || (may_be_refunded && is_short_of_space);
            return may_be_gone.then_some(UnknownCause::Evicted);
        }
        // The name may have served an earlier purchase, unless an older reference has bought it.
        let paid = self.payment().map(|paid| paid.reference);
        let may_be_sold = paid.is_none_or(|paid| paid.sequence() > reference.sequence())
            && forgotten.may_contain(reference.cart().0);
        if may_be_refunded || may_be_sold {
            return Some(UnknownCause::Evicted);
        }
        // A ledger that has forgotten nothing has not issued this reference. But a sale replaces
        // the reference of its hold with that of its payment, also if this fails later.
        let was_sold = self.sale().or(self.failed_sales(reference.number()).next()).is_some();
        (own.is_none() && !was_sold && orders.horizon().untimed_ms == 0)
            .then_some(UnknownCause::Lost)
    }

    /// Whether the cluster that has issued this reference had forgotten the cart, and has begun to
    /// count its orders again. The numbers of one cart only grow otherwise.
    pub(crate) fn has_begun_again(self, reference: Reference) -> bool {
        let orders = self.book.orders;
        self.cart.last.as_ref().is_some_and(|last| {
            let place = (last.id.number, orders.order(last.head).version());
            last.state != Confirmed
                && !reference.lacks_place()
                && orders.get(last.head).sequence < reference.sequence()
                && orders.reference(last.head).is_some()
                && place >= (reference.number(), reference.version())
        })
    }

    /// Adds to a decision about its last order which one of the cart this is.
    pub(crate) fn outcome(self, decision: Decision) -> CartOutcome {
        let CartRow { number, revision, .. } = self.cart.row;
        let Some(order) = &self.cart.last else {
            return CartOutcome::new(decision, number, 0, revision);
        };
        let version = self.book.orders.order(order.head).version();
        CartOutcome::new(decision, order.id.number, version, revision)
    }

    /// The version that has issued a reference.
    pub(crate) fn version_of(self, reference: Reference) -> Option<u32> {
        let orders = self.book.orders;
        let reference = self.with_place(reference);
        let order = CartOrderId::new(&self.cart.name, reference.number()).id;
        let head = orders.find(line_id(order.into(), reference.version(), 1).0)?;
        let is_own =
            orders.get(head).has_taken_units() && orders.reference(head) == Some(reference);
        is_own.then_some(head)
    }

    /// The same reference with a number and a version, also if its text has no space for them.
    #[inline]
    fn with_place(self, reference: Reference) -> Reference {
        if reference.lacks_place() { self.find_place(reference) } else { reference }
    }

    /// Searches the holds that can still sell. If none has it, it gets the number of the first of
    /// them, and a version that no order has.
    #[cold]
    fn find_place(self, reference: Reference) -> Reference {
        let orders = self.book.orders;
        let last = self.cart.last.as_ref().map(|order| &order.id).or(self.cart.next.as_ref());
        let last = last.map_or(1, |id| id.number);
        let first = last.saturating_sub(LATER_HOLDS_MAX).max(1);
        let mut places = (first..=last).flat_map(|number| {
            let order = CartOrderId::new(&self.cart.name, number).id;
            let newest = orders.find(order).map(|slot| orders.order(orders.head_of(slot)));
            let has_it = move |version: &u16| {
                let head = orders.find(line_id(order.into(), *version, 1).0);
                head.and_then(|head| orders.reference(head)) == Some(reference)
            };
            let versions = 1..=newest.map_or(0, |order| order.version());
            versions.filter(has_it).map(move |version| (number, version))
        });
        let (number, version) = places.next().unwrap_or((first, 0));
        Reference::new(reference.cart(), reference.sequence(), number, version)
    }

    /// The version that has issued a reference, or the sold order that this version has become.
    /// That can be folded, or have the reference of another payment.
    pub(crate) fn paid_for(self, reference: Reference) -> Option<u32> {
        let orders = self.book.orders;
        self.version_of(reference).or_else(|| {
            let sold = self.sale()?;
            let place = (self.cart.last.as_ref()?.id.number, orders.order(sold).version());
            let is_own = place == (reference.number(), reference.version());
            (is_own || orders.reference(sold) == Some(reference)).then_some(sold)
        })
    }

    /// The first portion of a changed order can outlast the others.
    fn is_in_time(self, head: u32) -> bool {
        let orders = self.book.orders;
        (self.is_retained(head) || self.is_only_awaited(head))
            && orders.portions_of(head).len() == usize::from(orders.link_of(head).lines())
    }

    fn is_retained(self, head: u32) -> bool {
        let OrderBook { log, orders, .. } = self.book;
        orders.get(head).time_ms.saturating_add(log.settings().retention_ms) > log.cutoff_ms()
    }

    /// Whether only the notice of a slow payment lets this version sell.
    fn is_only_awaited(self, head: u32) -> bool {
        let OrderBook { log, orders, .. } = self.book;
        !self.is_retained(head) && orders.mark_state(head).slow.sells_until_ms > log.cutoff_ms()
    }

    fn is_cancelled(self, head: u32) -> bool {
        let row = self.book.orders.get(head);
        (row.has_state(Cancelled) && !matches!(row.reason(), REASON_RELEASED | REASON_CHANGED))
            || self.book.orders.mark_state(head).is_cancelled
    }
}
