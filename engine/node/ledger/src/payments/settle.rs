//! Decides whether a payment buys its cart, and stores the answer.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::definition::Definition;
use sluice_protocol::payment::{
    PaymentText, REASON_RELEASED, RefundCause, RefundHead, SettleItem, UnknownCause, is_payment_id,
};
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ReservationId, UserId};

use crate::Checkout;
use crate::carts::NamedCart;
use crate::effect::LedgerChange;
use crate::fault::mutant;
use crate::journal::TextSource;
use crate::outcome::{Decision, Outcome, Refusal, ensure};

/// Why a payment does not get its goods.
#[derive(Clone, Copy)]
pub(super) enum NoSale {
    Refund(RefundCause),
    /// The same payment can still sell.
    Undecided(Refusal),
}

impl From<RefundCause> for NoSale {
    fn from(cause: RefundCause) -> Self {
        Self::Refund(cause)
    }
}

impl From<Refusal> for NoSale {
    fn from(refusal: Refusal) -> Self {
        use Refusal::{Banned, HoldExpired, Insufficient, SoldOut};
        match refusal {
            Insufficient { .. } | SoldOut { .. } | HoldExpired { .. } => {
                RefundCause::SoldOut.into()
            }
            Banned { .. } => RefundCause::Banned.into(),
            _ if refusal.is_limit() => RefundCause::LimitReached.into(),
            _ => Self::Undecided(refusal),
        }
    }
}

impl Checkout<'_, '_> {
    pub(crate) fn settle(&mut self, item: &SettleItem) -> Decision {
        let id = std::mem::take(&mut self.entry.texts.note);
        ensure(is_payment_id(id), Refusal::invalid(InvalidCause::PaymentId, id.len() as u64))?;
        let payment = PaymentText { reference: item.reference, id };
        let cart = self.current_cart(item.reference.cart().0)?;
        self.check_unanswered(payment, &cart)?;
        if !item.is_anew()
            && let Some(cause) = self.book().doubt_about_payment(payment, &cart)
        {
            return Err(Refusal::PaymentUnknown { cause });
        }
        if let Some(sold) = cart.head_if(Confirmed) {
            let has_id = self.orders.mark(sold).is_some_and(|mark| !mark.id.is_empty());
            ensure(has_id, Refusal::PaymentUnknown { cause: UnknownCause::SoldWithoutId })?;
            mutant!(SecondPaymentKept => return Err(self.orders.already_sold(sold)));
            return self.refund(payment, RefundCause::PaidTwice, Some(sold));
        }
        let goods = match self.book().goods_of(item.reference, &cart) {
            Ok(goods) => goods,
            Err(cause) => {
                let last = cart.found.last.as_ref().map(|order| order.head);
                return self.refund(payment, cause, last);
            }
        };
        let trace = self.entry.texts.trace;
        let sale = match cart.head_if(Held) {
            Some(hold) if self.orders.have_same_goods(hold, goods) => self.sell_hold(hold, payment),
            _ => self.sell_late(goods, &cart, payment, item.is_anew()),
        };
        match sale {
            Ok(head) => {
                self.entry.effects.on_answer_text(self.orders.order_name(head));
                let sequence = self.orders.get(head).sequence;
                Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
            }
            Err(NoSale::Undecided(refusal)) => Err(refusal),
            Err(NoSale::Refund(cause)) => {
                // A refused key has cleared the texts of the command.
                self.entry.texts.trace = trace;
                let refund = self.refund(payment, cause, Some(goods))?;
                if let Some(hold) = self.book().own_hold(item.reference, &cart) {
                    self.renew_reference(hold);
                }
                Ok(refund)
            }
        }
    }

    /// The error is the answer that the payment has had.
    fn check_unanswered(
        &mut self,
        payment: PaymentText<'_>,
        cart: &NamedCart,
    ) -> Result<(), Refusal> {
        if let Some(sold) = cart.head_if(Confirmed)
            && self.orders.mark(sold).is_some_and(|mark| mark.id == payment.id)
        {
            self.entry.effects.on_answer_text(self.orders.order_name(sold));
            return Err(self.orders.already_sold(sold));
        }
        let Some(refund) = self.orders.find_refund(payment) else { return Ok(()) };
        let cause = refund.refund_cause().expect("the row was checked");
        Err(Refusal::Refunded { sequence: refund.sequence, cause })
    }

    /// Returns the head of the sold order.
    fn sell_hold(&mut self, head: u32, payment: PaymentText<'_>) -> Result<u32, NoSale> {
        if (self.limit_check().uses_keys() || !self.entry.texts.keys.is_empty())
            && let Err(refusal) = self.holds().settle_keys(head)
        {
            return Err(self.report_payment(&{ *self.orders.get(head) }, refusal).into());
        }
        if self.book().lacks_counted_units(&self.orders.portion_records(head)) {
            self.holds().cancel_hold(head, REASON_SHORTFALL);
            return Err(RefundCause::Cancelled.into());
        }
        self.orders.mark_as_paid(head, payment);
        self.holds().confirm_held_order(head, None)?;
        Ok(head)
    }

    /// `order` is the head of the order whose products the refund is about.
    fn refund(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        order: Option<u32>,
    ) -> Decision {
        let own = order.map(|head| self.orders.get(head).product);
        // A retired product has had its last event.
        let product = own.filter(|slot| !self.stock.get(*slot).retired);
        let product = product.or_else(|| self.stock.newest_product());
        let sequence = product.map_or(0, |_| self.log.sequence() + 1);
        let refund = RefundHead::new(payment.reference, self.book().refund_end_ms(order), cause);
        let outcome = Outcome::Refund { sequence, cause };
        mutant!(RefundForgotten => return Ok(outcome));
        self.holds().filing().store_refund(&refund, payment.id, sequence)?;
        if let Some(product) = product {
            let note = &Definition::Refund(refund, payment.id).encode();
            let texts = TextFields { note, ..TextFields::NONE }.into();
            let source = TextSource::Definition(&texts);
            let fields = (UserId(0), 0, ReservationId(0));
            self.journal().emit(LedgerChange::TermsChanged, product, fields, source);
        }
        Ok(outcome)
    }

    /// A provider would answer the old reference with the refunded payment. So the hold gets its
    /// next version, or ends if it cannot have one.
    fn renew_reference(&mut self, head: u32) {
        let hold = *self.orders.get(head);
        let name = self.orders.texts().get(head).user.to_vec();
        if hold.has_state(Held) && self.give_hold(head, hold.user, &name).is_err() {
            self.holds().cancel_hold(head, REASON_RELEASED);
        }
    }
}
