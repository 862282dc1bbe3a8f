//! The records that end at a time of their own: refunds, and the returns of purchases.
//!
//! The row of a refund has no product and is in no list. Its key is a hash of its cart and its
//! payment, which no id of a client finds.

use sluice_protocol::ReservationState;
use sluice_protocol::folded::hash_words;
use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::text::TextFields;

use super::ending_index::Endings;
use super::row::{IdPayload, IdUse, OutcomeRecord};
use super::table::Orders;
use crate::containers::NO_ROW;

/// The key of a refund. It is part of the format.
pub(crate) fn refund_key(payment: PaymentText<'_>) -> u128 {
    let cart = payment.reference.cart().0;
    let mut words = vec![cart as u64, (cart >> 64) as u64, payment.id.len() as u64];
    let word = |bytes: &[u8]| bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    words.extend(payment.id.chunks(8).map(word));
    hash_words(&words)
}

impl OutcomeRecord {
    fn refund(payment: PaymentText<'_>, cause: RefundCause, sequence: u64, time_ms: u64) -> Self {
        let id = refund_key(payment);
        let quantity = cause as u32;
        let payload = IdPayload { kind: IdUse::Refund, id, product: 0, user: 0, quantity };
        Self::new(&payload, ReservationState::Applied, NO_ROW, sequence, time_ms)
    }

    pub(crate) fn refund_cause(&self) -> Option<RefundCause> {
        RefundCause::from_byte(self.quantity.try_into().ok()?)
    }

    /// Whether a loaded refund has only the fields and the texts of one.
    pub(crate) fn is_valid_refund(&self, texts: TextFields<'_>) -> bool {
        let parts = PaymentText::split(texts.payment).zip(self.refund_cause());
        parts.is_some_and(|((payment, end), cause)| {
            *self == Self::refund(payment, cause, self.sequence, self.time_ms)
                && end.len() == size_of::<u64>()
                && TextFields { payment: &[], ..texts }.is_empty()
        })
    }
}

impl Orders {
    pub(crate) fn endings(&self) -> &Endings {
        &self.endings
    }

    /// Whether refunds are more than an eighth of all records. An honest shop has far fewer, and
    /// keeps them however short its memory is.
    pub(crate) fn has_surplus_refunds(&self) -> bool {
        self.endings.refunds() > (self.len() + self.folded_portions()) / 8
    }

    #[inline]
    pub(crate) fn find_refund(&self, payment: PaymentText<'_>) -> Option<&OutcomeRecord> {
        if self.endings.refunds() == 0 {
            return None;
        }
        self.find_row(refund_key(payment), OutcomeRecord::is_refund).map(|slot| self.get(slot))
    }

    /// Returns its slot. The caller sets its end.
    pub(crate) fn insert_refund(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        sequence: u64,
        time_ms: u64,
    ) -> u32 {
        let slot = self.insert(OutcomeRecord::refund(payment, cause, sequence, time_ms));
        self.add_texts(slot, TextFields { payment: &payment.to_text(), ..TextFields::NONE });
        slot
    }

    /// Sets or moves the end of a refund or a return that has a mark.
    pub(crate) fn end_at(&mut self, slot: u32, until_ms: u64) {
        self.remove_ending(slot);
        self.set_mark_appendix(slot, &until_ms.to_le_bytes());
        self.add_ending(slot);
    }

    #[inline]
    pub(super) fn add_ending(&mut self, slot: u32) {
        if let Some(key) = self.ending_key(slot) {
            self.endings.of(self.rows.get(slot)).insert(key, slot);
        }
    }

    #[inline]
    pub(super) fn remove_ending(&mut self, slot: u32) {
        if let Some(key) = self.ending_key(slot) {
            self.endings.of(self.rows.get(slot)).remove(&key);
        }
    }

    #[inline]
    fn ending_key(&self, slot: u32) -> Option<(u64, u128)> {
        let row = self.get(slot);
        if !row.has_state(ReservationState::Applied)
            || !matches!(row.kind(), IdUse::Refund | IdUse::Return)
        {
            return None;
        }
        Some((u64::from_le_bytes(self.mark_appendix(slot).try_into().ok()?), row.id))
    }
}
