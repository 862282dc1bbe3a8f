//! A settle: decides whether a payment buys its cart, and stores the answer.
//! `docs/reference/payments.md` has the rules.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::definition::Definition;
use sluice_protocol::payment::{
    PaymentText, REASON_RELEASED, Reference, RefundCause, RefundHead, SettleItem, UnknownCause,
    is_payment_id,
};
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::{InvalidCause, ReservationId, UserId};

use super::Purchases;
use crate::rules::journal::TextSource;
use crate::state::records::FoundCart;
use crate::views::purchase::Purchase;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// Asks whether a payment buys its cart.
#[derive(Clone, Copy)]
pub(crate) struct SettleRequest<'a> {
    /// The reference that was paid, and the provider's id of the payment.
    pub(crate) payment: PaymentText<'a>,
    /// Keys that are known only at the payment, such as that of a card.
    pub(super) keys: &'a [BuyerKey],
    /// Whether the ledger shall decide even if an earlier answer may be lost.
    pub(crate) is_anew: bool,
}

impl<'a> SettleRequest<'a> {
    /// The log has the id of the payment as the note of the command.
    #[inline]
    pub(crate) fn decode(item: &SettleItem, texts: &TextFields<'a>) -> Result<Self, Refusal> {
        let id = texts.note;
        ensure(is_payment_id(id), Refusal::invalid(InvalidCause::PaymentId, id.len() as u64))?;
        let payment = PaymentText { reference: item.reference, id };
        Ok(Self { payment, keys: texts.keys, is_anew: item.is_anew() })
    }
}

/// Why a payment does not get its goods.
#[derive(Clone, Copy)]
pub(crate) enum NoSale {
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

impl Purchases<'_, '_> {
    pub(crate) fn settle(&mut self, request: SettleRequest<'_>) -> Decision {
        let decision = self.decide_payment(request);
        self.note_answer(request.payment, &decision);
        decision
    }

    /// Keeps the list of the payments that staff must decide.
    #[inline]
    pub(crate) fn note_answer(&mut self, payment: PaymentText<'_>, decision: &Decision) {
        match decision {
            Ok(Outcome::Confirmed { .. } | Outcome::Refund { .. })
            | Err(Refusal::Already(_) | Refusal::Refunded { .. } | Refusal::PaymentFailed { .. }) =>
            {
                self.log.remove_unknown(payment);
            }
            Err(Refusal::PaymentUnknown { cause }) => self.log.add_unknown(payment, *cause),
            _ => {}
        }
    }

    #[inline]
    fn decide_payment(&mut self, request: SettleRequest<'_>) -> Decision {
        let SettleRequest { payment, is_anew, .. } = request;
        let cart = self.cart_of(payment.reference)?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        if let Some(answer) = purchase.earlier_answer(payment) {
            let sold = purchase.failed_sale(payment).or(purchase.sale());
            if let Some(sold) = sold.filter(|_| !matches!(answer, Refusal::Refunded { .. })) {
                self.entry.effects.on_answer_text(self.orders.order_name(sold));
            }
            return Err(answer);
        }
        if !is_anew && let Some(cause) = purchase.doubt_about(payment) {
            return Err(Refusal::PaymentUnknown { cause });
        }
        if let Some(sold) = purchase.sale() {
            let has_id = purchase.payment().is_some_and(|paid| !paid.id.is_empty());
            ensure(has_id, Refusal::PaymentUnknown { cause: UnknownCause::SoldWithoutId })?;
            mutant!(SecondPaymentKept => return Err(self.orders.already_sold(sold)));
            return self.refund(payment, RefundCause::PaidTwice, Some(sold));
        }
        let goods = match purchase.goods_of(payment.reference) {
            Ok(goods) => goods,
            Err(cause) => return self.refund(payment, cause, cart.last_head()),
        };
        let sale = match purchase.hold_with(goods) {
            Some(hold) => self.sell_hold(request, hold),
            None => self.sell_late(request, goods, &cart),
        };
        match sale {
            Ok(head) => {
                self.entry.effects.on_answer_text(self.orders.order_name(head));
                let sequence = self.orders.get(head).sequence;
                Ok(Outcome::Confirmed { sequence, is_forgotten_early: false })
            }
            Err(NoSale::Undecided(refusal)) => Err(refusal),
            Err(NoSale::Refund(cause)) => self.refund_goods(payment, cause, Some(goods), &cart),
        }
    }

    /// Refunds a payment whose reference may be that of the cart's hold.
    pub(crate) fn refund_goods(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        goods: Option<u32>,
        cart: &FoundCart<'_>,
    ) -> Decision {
        let refund = self.refund(payment, cause, goods)?;
        self.renew_reference(payment.reference, cart);
        Ok(refund)
    }

    /// The cart of a reference. Its hold is not due.
    pub(super) fn cart_of(&mut self, reference: Reference) -> Result<FoundCart<'static>, Refusal> {
        self.journal().check_event_limit()?;
        self.current_cart(|orders| orders.named_cart(reference.cart().0, &[]))
    }

    /// Returns the head of the sold order.
    fn sell_hold(&mut self, request: SettleRequest<'_>, head: u32) -> Result<u32, NoSale> {
        if (self.limit_check().uses_keys() || !request.keys.is_empty())
            && let Err(refusal) = self.checkout().settle_keys(head, request.keys)
        {
            let hold = *self.orders.get(head);
            return Err(self.checkout().report_payment(&hold, refusal).into());
        }
        self.sell_to(request.payment, head)
    }

    /// Sells a hold whose keys need no check. Returns its head.
    #[inline]
    pub(crate) fn sell_to(&mut self, payment: PaymentText<'_>, head: u32) -> Result<u32, NoSale> {
        if self.holds().lacks_counted_units(head) {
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
        let product = own.filter(|slot| !self.stock.get(*slot).is_retired());
        let product = product.or_else(|| self.stock.newest_product());
        let sequence = product.map_or(0, |_| self.log.sequence() + 1);
        let refund = RefundHead::new(payment.reference, self.book().refund_end_ms(order), cause);
        let outcome = Outcome::Refund { sequence, cause };
        mutant!(RefundForgotten => return Ok(outcome));
        self.holds().store_refund(&refund, payment.id, sequence)?;
        if let Some(product) = product {
            let note = &Definition::Refund(refund, payment.id).encode();
            let texts = TextFields { note, ..TextFields::NONE }.into();
            let source = TextSource::Definition(&texts);
            let fields = (UserId(0), 0, ReservationId(0));
            self.journal().emit(LedgerChange::TermsChanged, product, fields, source);
        }
        Ok(outcome)
    }

    /// A provider would answer the old reference with the refunded payment. So a hold with this
    /// reference gets its next version, or ends if it cannot have one.
    pub(super) fn renew_reference(&mut self, reference: Reference, cart: &FoundCart<'_>) {
        let head = Purchase::of(&self.book(), cart).hold_of(reference);
        let Some(head) = head.filter(|_| !self.log.claims().keep(cart.row.key)) else { return };
        let hold = *self.orders.get(head);
        let name = self.orders.texts().get(head).user.to_vec();
        if hold.has_state(Held) && self.checkout().give_hold(head, hold.user, &name).is_err() {
            self.holds().cancel_hold(head, REASON_RELEASED);
        }
    }
}
