//! Stores refunds and the returns of purchases, and forgets them when their time is over.
//!
//! Deliberately not here: more of them than one entry frees.

use sluice_protocol::definition::Definition;
use sluice_protocol::folded::hash_words;
use sluice_protocol::payment::{PaymentText, RefundCause, RefundHead};
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status};

use super::notices::{OLDEST_HOLD_MS, SLOWEST_PAYMENT_MS};
use super::state::ModelRefund;
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::PaymentCase;
use crate::model::shop_state::{StoredLine, ordered};

/// Among refunds that end together, the one with the lowest such number is evicted first.
pub(super) fn refund_id(payment: PaymentText<'_>) -> u128 {
    let cart = payment.reference.cart().0;
    let head = [cart as u64, (cart >> 64) as u64, payment.id.len() as u64];
    let word = |bytes: &[u8]| bytes.iter().fold(0, |sum, byte| 256 * sum + u64::from(*byte));
    hash_words(&Vec::from_iter(head.into_iter().chain(payment.id.chunks(8).map(word))))
}

impl ModelApplier<'_> {
    /// Keeps the line of a return as long as this order, and at least for the retention time.
    pub(in crate::model) fn keep_return(&mut self, id: u128, sale: &[StoredLine]) {
        let end_ms = sale[0].1.ended_ms.saturating_add(self.return_period_ms(sale));
        let retained_ms = self.state.now_ms.saturating_add(self.state.retention_ms);
        self.state.payments.return_ends_ms.insert(id, end_ms.max(retained_ms));
    }

    /// Takes a refund over. That in a shop's list has no sequence, and must not contradict a sale.
    pub(in crate::model) fn repeat_refund(
        &mut self,
        head: &RefundHead,
        id: &[u8],
        sequence: u64,
    ) -> Result<bool, Answer> {
        if sequence == 0 && self.buying_payment(head.reference) == Some(id) {
            return Err(Answer::status_only(self.at, Status::IdConflict));
        }
        self.store_refund(head, id, sequence)
    }

    /// Returns whether the refund is new. The error is `Full`.
    pub(in crate::model) fn has_refund(&self, payment: PaymentText<'_>) -> bool {
        self.state.payments.refunds.contains_key(&refund_id(payment))
    }

    fn store_refund(
        &mut self,
        head: &RefundHead,
        id: &[u8],
        sequence: u64,
    ) -> Result<bool, Answer> {
        let id = refund_id(PaymentText { reference: head.reference, id });
        let refunds = &self.state.payments.refunds;
        if refunds.contains_key(&id) {
            return Ok(false);
        }
        if 4 * refunds.len() >= self.state.records_max {
            self.evict_refund();
        }
        self.check_space(1).map_or(Ok(()), Err)?;
        let paid = self.shop().paid_line(head.reference).filter(|_| self.format >= 7);
        let refund = ModelRefund {
            named_user: paid
                .filter(|it| !self.state.texts(it.texts).user.is_empty())
                .map(|it| it.user),
            cause: head.cause().expect("the definition is valid"),
            sequence,
            time_ms: self.at.time_ms,
            until_ms: if head.until_ms() == 0 { self.refund_end_ms(None) } else { head.until_ms() },
        };
        self.state.payments.refunds.insert(id, refund);
        Ok(true)
    }

    /// Returns how many had the name.
    pub(in crate::model) fn erase_name_in_refunds(&mut self, user: u64) -> u64 {
        let refunds = self.state.payments.refunds.values_mut();
        refunds.filter_map(|refund| refund.named_user.take_if(|it| *it == user)).count() as u64
    }

    pub(in crate::model) fn evict_refund(&mut self) {
        let refunds = self.state.payments.refunds.iter();
        if let Some((until_ms, first)) = refunds.map(|(id, it)| (it.until_ms, *id)).min() {
            let sales = &mut self.state.horizon.sales;
            sales.early_until_ms = sales.early_until_ms.max(until_ms);
            self.forget_refund(first);
            self.note_payment(PaymentCase::RefundEvicted, true);
        }
    }

    pub(in crate::model) fn forget_old_payments(&mut self) {
        let cutoff_ms = self.state.cutoff_ms;
        let refunds = self.state.payments.refunds.iter().filter(|(_, it)| it.until_ms <= cutoff_ms);
        for id in Vec::from_iter(refunds.map(|(id, _)| *id)) {
            self.forget_refund(id);
            self.note_payment(PaymentCase::RefundEnded, true);
        }
        let returns = self.state.payments.return_ends_ms.iter().filter(|(_, ms)| **ms <= cutoff_ms);
        for id in Vec::from_iter(returns.map(|(id, _)| *id)) {
            self.end_return(id);
        }
    }

    /// `goods` choose the product of the event, and the period. The error is `Full`.
    pub(super) fn refund(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        goods: Option<&[StoredLine]>,
    ) -> Result<Answer, Answer> {
        let own =
            goods.map(|lines| lines[0].1.product).filter(|id| !self.state.products[id].retired);
        let product = own.or(self.newest_product());
        let sequence = if product.is_some() { self.state.sequence + 1 } else { 0 };
        let head = RefundHead::new(payment.reference, self.refund_end_ms(goods), cause);
        self.store_refund(&head, payment.id, sequence)?;
        if let Some(product) = product {
            self.record_for_shop(product, &Definition::Refund(head, payment.id), TextFields::NONE);
        }
        Ok(Answer::refund(self.at, sequence, cause, false))
    }

    /// A refund outlasts its reference: its retention time, a slow payment, and that time again.
    fn refund_end_ms(&self, goods: Option<&[StoredLine]>) -> u64 {
        let period_ms = goods.map_or(RETURN_PERIOD_MS_DEFAULT, |it| self.return_period_ms(it));
        let slow_ms = OLDEST_HOLD_MS + SLOWEST_PAYMENT_MS;
        self.state.now_ms.saturating_add(period_ms.max(2 * self.state.retention_ms + slow_ms))
    }

    fn return_period_ms(&self, lines: &[StoredLine]) -> u64 {
        ordered(lines).map(|line| self.state.purchases.period_ms(line.product)).max().unwrap_or(0)
    }

    fn forget_refund(&mut self, id: u128) {
        let refund = self.state.payments.refunds.remove(&id).expect("the refund is stored");
        self.doubt(id, refund.time_ms);
    }

    fn end_return(&mut self, id: u128) {
        let line = self.state.records[&id];
        if let Some(sale) = self.shop().lasting_lines(line.order(id))
            && self.state.reference_of(&sale[0].1) == self.state.reference_of(&line)
        {
            return self.keep_return(id, &sale);
        }
        // Counts need the return as long as any sale before it.
        if self
            .state
            .confirmed
            .front()
            .is_some_and(|it| self.state.records[it].ended_ms < line.ended_ms)
        {
            let later_ms = self.state.now_ms.saturating_add(self.state.retention_ms);
            self.state.payments.return_ends_ms.insert(id, later_ms);
            return;
        }
        let product = self.product_mut(line.product);
        if !product.retired {
            product.knows_sales_from_ms = product.knows_sales_from_ms.max(line.ended_ms + 1);
        }
        self.state.retention_order.retain(|_, (_, other)| *other != id);
        self.forget_unsold(id);
        self.note_payment(PaymentCase::ReturnEnded, true);
    }
}
