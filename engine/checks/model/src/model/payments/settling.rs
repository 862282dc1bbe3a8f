//! Settles a payment. The checks are the rows of the table in the reference, in their order.

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Held};
use sluice_protocol::payment::{
    PaymentText, REASON_RELEASED, RefundCause, SettleItem, UnknownCause,
};
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{Answer, InvalidCause, Status};

use super::endings::refund_id;
use super::references::ReferredCart;
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::{CheckoutCase, PaymentCase};
use crate::model::shop_state::{StoredLine, ordered};

/// Why a payment does not get its goods.
pub(super) enum PaymentFailure {
    Refund(RefundCause),
    /// This answer decides nothing.
    Open(Answer),
}

impl From<Answer> for PaymentFailure {
    fn from(refusal: Answer) -> Self {
        match refusal.status() {
            Some(Status::Insufficient | Status::SoldOut) => Self::Refund(RefundCause::SoldOut),
            Some(Status::LimitReached) => Self::Refund(RefundCause::LimitReached),
            Some(Status::Banned) => Self::Refund(RefundCause::Banned),
            _ => Self::Open(refusal),
        }
    }
}

impl ModelApplier<'_> {
    /// `Err` contains an answer that decides nothing.
    pub(in crate::model) fn settle_payment(&mut self, item: &SettleItem) -> Result<Answer, Answer> {
        let id = &self.texts.fields().note.to_vec()[..];
        self.check_payment_id(id)?;
        let payment = PaymentText { reference: item.reference, id };
        let cart = self.cart_of(item.reference);
        let sale = cart.last_if(Confirmed);
        if let Some(sale) = sale.filter(|it| self.state.payment_of(&it[0].1) == Some(id)) {
            self.note_payment(PaymentCase::SaleRepeated, true);
            let (returned, still_sold) = self.shop().units_of_sale(sale);
            let sold = sale[0].1.outcome(self.at, false).with_order_returns(returned, still_sold);
            return Ok(self.with_order_name(sold, sale));
        }
        if let Some(failed) = self.shop().failed_sale(id, &cart) {
            let returned = ordered(&failed).map(|line| u64::from(line.returned)).sum();
            let sold = failed[0].1.outcome(self.at, false).with_order_returns(returned, 0);
            return Ok(self.with_order_name(sold.with_failed_payment(), &failed));
        }
        if let Some(refund) = self.state.payments.refunds.get(&refund_id(payment)).copied() {
            self.note_payment(PaymentCase::RefundRepeated, true);
            return Ok(Answer::refund(self.at, refund.sequence, refund.cause, true));
        }
        if let Some(cause) = self.gone_answer(payment, &cart) {
            if !item.is_anew() {
                return Err(Answer::payment_unknown(self.at, cause));
            }
            self.note_payment(PaymentCase::DecidedAnew, true);
        }
        if sale.is_some_and(|it| self.state.payment_of(&it[0].1).is_none()) {
            return Err(Answer::payment_unknown(self.at, UnknownCause::SoldWithoutId));
        }
        if sale.is_some() {
            self.note_payment(PaymentCase::PaidTwice, true);
            return self.refund(payment, RefundCause::PaidTwice, sale);
        }
        match self.shop().goods_of(item.reference, &cart) {
            Ok(goods) => self.sell_or_refund(payment, &goods, &cart, item.is_anew()),
            Err(cause) => self.refund(payment, cause, cart.last()),
        }
    }

    pub(super) fn check_payment_id(&self, id: &[u8]) -> Result<(), Answer> {
        if !(1..=200).contains(&id.len()) || id.contains(&0) || str::from_utf8(id).is_err() {
            return Err(InvalidCause::PaymentId.answer(self.at, id.len() as u64));
        }
        Ok(())
    }

    fn sell_or_refund(
        &mut self,
        payment: PaymentText<'_>,
        goods: &[StoredLine],
        cart: &ReferredCart,
        is_anew: bool,
    ) -> Result<Answer, Answer> {
        let own = self.shop().own_hold(payment.reference, cart);
        let lines = match cart.last_if(Held).filter(|it| self.state.stands_for(it, goods)) {
            Some(hold) => self
                .ready_hold(hold)
                .inspect(|_| self.note_payment(PaymentCase::LaterHoldSold, own.is_none())),
            None => self.ready_late_goods(goods, cart, is_anew),
        };
        match lines {
            Ok(lines) => {
                self.note_payment(
                    PaymentCase::SoldToSlowPayment,
                    self.shop().is_only_awaited(&goods[0].1),
                );
                Ok(self.sell_to(payment, &lines))
            }
            Err(PaymentFailure::Open(answer)) => Err(answer),
            Err(PaymentFailure::Refund(cause)) => {
                let answer = self.refund(payment, cause, Some(goods))?;
                own.into_iter().for_each(|hold| self.renew_reference(hold[0].0));
                Ok(answer)
            }
        }
    }

    /// Returns the lines of a hold, if nothing forbids their sale.
    fn ready_hold(&mut self, hold: &[StoredLine]) -> Result<Vec<StoredLine>, PaymentFailure> {
        self.take_keys_of_confirm(hold)?;
        if !self.units_exist(hold) {
            self.note(CheckoutCase::LinesBeyondCount, hold.len() > 1);
            self.end_hold(hold[0].0, Cancelled, REASON_SHORTFALL);
            return Err(PaymentFailure::Refund(RefundCause::Cancelled));
        }
        Ok(hold.to_vec())
    }

    /// Sells held or expired lines.
    fn sell_to(&mut self, payment: PaymentText<'_>, lines: &[StoredLine]) -> Answer {
        let (id, first) = lines[0];
        let answer = Answer::confirmed(self.at, self.state.sequence + 1);
        self.store_payment(id, payment);
        if first.state == Held {
            self.end_hold(id, Confirmed, 0);
        } else {
            lines.iter().for_each(|(id, _)| self.sell_expired_line(*id));
            self.end_unpaid_holds(lines);
            self.note_payment(PaymentCase::ExpiredHoldSold, true);
        }
        let is_restored = payment.reference.sequence() <= self.state.restore.gap_end();
        self.note_payment(PaymentCase::SoldAfterRestore, is_restored);
        self.with_order_name(answer, lines)
    }

    fn with_order_name(&mut self, answer: Answer, sold: &[StoredLine]) -> Answer {
        self.changed.sold_orders.push((answer, self.state.order_name(&sold[0].1).to_vec()));
        answer
    }

    /// A hold that cannot get its next version is released.
    fn renew_reference(&mut self, id: u128) {
        let lines = self.shop().lines(id);
        let first = lines[0].1;
        if first.state != Held {
            return;
        }
        let name = self.state.texts(first.texts).user.to_vec();
        match self.give_hold(&lines, first.user, &name) {
            Ok(_) => self.note_payment(PaymentCase::ReferenceRenewed, true),
            Err(_) => _ = self.end_hold(id, Cancelled, REASON_RELEASED),
        }
    }
}
