//! What the model stores for payments. The reference and the payment of a line are among its texts.

use std::collections::BTreeMap;

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::payment::{PaymentText, Reference, RefundCause};
use sluice_protocol::text::TextFields;

use crate::model::applier::ModelApplier;
use crate::model::record::ModelRecord;
use crate::model::shop_state::StoredLine;
use crate::model::state::ModelState;
use crate::model::stored_texts::StoredTexts;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(in crate::model) struct ModelPayments {
    /// By a hash of the cart and the payment. Each counts as a record.
    pub(in crate::model) refunds: BTreeMap<u128, ModelRefund>,
    /// For each line of a return that has named a reference, the time until which it stays.
    pub(in crate::model) return_ends_ms: BTreeMap<u128, u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(in crate::model) struct ModelRefund {
    pub(super) cause: RefundCause,
    pub(super) sequence: u64,
    pub(super) time_ms: u64,
    pub(super) until_ms: u64,
    /// Its buyer, while it has her name.
    pub(super) named_user: Option<u64>,
}

/// What has happened to a hold with a reference. Only its first line has any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(in crate::model) struct PaymentNotes {
    /// Its expiry is final only because its cart has moved on. That stops no payment.
    pub(in crate::model) is_passed: bool,
    pub(in crate::model) is_cancelled_by_staff: bool,
    /// A list has offered it, so it keeps its user.
    pub(in crate::model) is_offer: bool,
    /// Its time runs only while its winner can answer.
    pub(in crate::model) awaits_answer: bool,
    pub(in crate::model) has_had_notice: bool,
    /// Whether any hold of its cart has waited for a slow payment.
    pub(super) has_waited: bool,
    /// The reference of that payment, if this is the hold that waits.
    pub(super) awaited: Option<Reference>,
    pub(in crate::model) slow: SlowTimes,
    /// Whether the payment that has bought it has failed since.
    pub(in crate::model) has_failed: bool,
    /// Whether an order that has replaced it is not among its successors.
    pub(super) lacks_order: bool,
    /// The ids of the orders that have replaced it after its sale, as a note.
    pub(super) successors: StoredTexts,
}

/// The times of a version after the notice of a slow payment. 0 stands for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(in crate::model) struct SlowTimes {
    pub(super) sells_until_ms: u64,
    pub(super) kept_until_ms: u64,
    /// When its retention time has last begun again.
    pub(in crate::model) queued_ms: u64,
}

impl ModelState {
    pub(in crate::model) fn reference_of(&self, line: &ModelRecord) -> Option<Reference> {
        Some(self.texts(line.texts).payment_text()?.reference)
    }

    /// The id of the payment that has bought a line.
    pub(super) fn payment_of(&self, line: &ModelRecord) -> Option<&[u8]> {
        Some(self.texts(line.texts).payment_text()?.id).filter(|id| !id.is_empty())
    }

    pub(in crate::model) fn is_paid_purchase(&self, line: &ModelRecord) -> bool {
        line.state == Confirmed && self.reference_of(line).is_some()
    }

    /// The same units in the same rounds, and the same note.
    pub(super) fn are_same_goods(&self, one: &[StoredLine], other: &[StoredLine]) -> bool {
        let goods = |lines: &[StoredLine]| {
            let units = lines.iter().map(|(_, it)| {
                ((it.product, it.is_drawn()), (it.quantity, self.texts(it.texts).round))
            });
            (self.texts(lines[0].1.texts).note, BTreeMap::from_iter(units))
        };
        goods(one) == goods(other)
    }

    /// Whether a payment for one version can buy the other.
    pub(super) fn stands_for(&self, one: &[StoredLine], other: &[StoredLine]) -> bool {
        (one[0].1.user == other[0].1.user || !self.has_safe_defaults)
            && self.are_same_goods(one, other)
    }

    fn with_payment(&mut self, texts: StoredTexts, payment: PaymentText<'_>) -> StoredTexts {
        self.text_store.add(TextFields { payment: &payment.to_text(), ..self.texts(texts) }.into())
    }
}

impl ModelApplier<'_> {
    /// Gives the hold of an order the notices of its previous version, or of the cart's last hold.
    pub(in crate::model) fn pass_notices_on(&mut self, old: &[StoredLine], order: u128) {
        let Some(&(id, first)) = old.first() else { return };
        let new = self.shop().lines(order);
        let mut notes =
            PaymentNotes { has_waited: first.notes.has_waited, ..PaymentNotes::default() };
        notes.slow.kept_until_ms = first.notes.slow.kept_until_ms;
        if first.order(id) == order {
            if first.notes.slow.sells_until_ms == 0 {
                self.record_mut(id).notes.slow = SlowTimes::default();
            }
            notes.is_offer = first.notes.is_offer;
            notes.awaits_answer = first.notes.awaits_answer;
            notes.has_had_notice = first.notes.has_had_notice;
            notes.awaited = first.notes.awaited.filter(|_| self.state.stands_for(old, &new));
        }
        self.record_mut(new[0].0).notes = notes;
    }

    /// Lets the row of a cart have its name, if this is a later hold with a reference.
    pub(in crate::model) fn keep_cart_name(&mut self, (id, first): StoredLine) {
        let key = self.state.reference_of(&first).map(|reference| reference.cart().0);
        let Some(key) = key.filter(|key| *key != first.order(id)) else { return };
        let name = TextFields { id: self.state.order_name(&first), ..TextFields::NONE }.into();
        if let Some(row) = self.state.carts.get_mut(&key) {
            row.name = self.state.text_store.add(name);
        }
    }

    /// Gives an order what the row of a takeover says about its payment.
    pub(in crate::model) fn repeat_payment(&mut self, order: u128) {
        let texts = self.texts.clone();
        let Some(lines) = self.shop().lasting_lines(order) else { return };
        let Some(payment) = texts.fields().payment_text() else {
            let sale = texts.fields().staff_reason().and_then(|_| self.sale_behind(order));
            return sale
                .into_iter()
                .for_each(|it| self.add_to_sale(it, lines[0].1.order(lines[0].0)));
        };
        match lines[0].1.state {
            Held => self.guess_notices(&lines),
            Confirmed if self.state.payment_of(&lines[0].1).is_none() && !payment.id.is_empty() => {
                self.store_payment(order, payment);
            }
            _ => {}
        }
        let (id, first) = self.shop().lasting_lines(order).expect("the order has stayed")[0];
        match self.sale_behind(order).filter(|sale| *sale != first.order(id)) {
            Some(sale) => self.add_to_sale(sale, first.order(id)),
            None => self.keep_cart_name((id, first)),
        }
    }

    pub(super) fn store_payment(&mut self, order: u128, payment: PaymentText<'_>) {
        if self.shop().record(order).is_some_and(|it| it.has_taken_units()) {
            for (id, line) in self.shop().lines(order) {
                self.record_mut(id).texts = self.state.with_payment(line.texts, payment);
            }
            return;
        }
        let known = &self.state.purchases.known;
        let nth = known.iter().position(|it| Some(it) == self.shop().purchase(order));
        let nth = nth.expect("the order is folded");
        let texts = known[nth].texts;
        self.state.purchases.known[nth].texts = self.state.with_payment(texts, payment);
    }
}
