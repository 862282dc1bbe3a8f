//! Takes back what a reference has bought, also after an exchange. So the return is never
//! unverified, and never meets a later purchase under the same name.
//!
//! A payment that has failed after its sale is such a return. It also opens the cart again.

use sluice_protocol::basket::{ReturnItem, line_id};
use sluice_protocol::limits::NAME_MAX;
use sluice_protocol::payment::{
    FAILED_PAYMENT_PREFIX, PaymentText, PurchaseReturnItem, Reference, is_payment_id,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{InvalidCause, ReservationId, ReservationKey};

use super::Purchases;
use crate::rules::orders::RunRefusal;
use crate::state::records::IdUse;
use crate::views::purchase::Purchase;
use crate::vocabulary::command::texts_of;
use crate::vocabulary::outcome::{EarlierOutcome, IdDoubt, Outcome, Refusal, ensure};

const NO_PURCHASE: Refusal =
    Refusal::UnknownOrder { doubt: IdDoubt { horizon_ms: 0, is_forgotten_early: false } };

impl Purchases<'_, '_> {
    pub(crate) fn return_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let reference = items[0].reference;
        let lines: Vec<ReturnItem> =
            items.iter().map(|item| item.line.with_order(reference.cart())).collect();
        let plain = |it: &TextFields<'_>| it.note.is_empty() || !self.log.rules().follows_exchanges;
        let first = texts_of(texts, 0);
        let payment = PaymentText { reference, id: first.note };
        let names_payment = items[0].names_payment() && self.log.rules().marks_failed_payments;
        let has_failed = !names_payment && !plain(&first);
        // Events, tables and restores know a failed payment by this id.
        let has_its_id = first.id.starts_with(FAILED_PAYMENT_PREFIX.as_bytes());
        let is_misnamed = has_failed != has_its_id && self.log.rules().marks_failed_payments;
        ensure(!is_misnamed, Refusal::invalid(InvalidCause::FailedPaymentId, 0))?;
        let mut texts: Vec<_> = texts.iter().copied().take(items.len()).collect();
        texts.iter_mut().for_each(|it| it.order = &[]);
        if has_failed {
            return self.fail_payment(payment, &lines, &texts);
        }
        if names_payment {
            self.check_has_bought(payment)?;
        }
        self.return_goods(reference, &lines, &texts)
    }

    /// The refusal is not stored, so the same id can still serve the payment that has bought.
    fn check_has_bought(&self, payment: PaymentText<'_>) -> Result<(), Refusal> {
        let invalid = Refusal::invalid(InvalidCause::PaymentId, payment.id.len() as u64);
        ensure(is_payment_id(payment.id), invalid)?;
        let cart = self.orders.named_cart(payment.reference.cart().0, &[])?;
        ensure(Purchase::of(&self.book(), &cart).payment() == Some(payment), NO_PURCHASE)
    }

    fn fail_payment(
        &mut self,
        payment: PaymentText<'_>,
        lines: &[ReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let invalid = Refusal::invalid(InvalidCause::PaymentId, payment.id.len() as u64);
        ensure(is_payment_id(payment.id) && names_no_items(lines), invalid)?;
        let cart = self.orders.named_cart(payment.reference.cart().0, &[])?;
        let book = self.book();
        let purchase = Purchase::of(&book, &cart);
        if purchase.failed_sale(payment).is_some() {
            let earlier = EarlierOutcome::Returned { sequence: 0, is_unverified: false };
            return Err(Refusal::Already(earlier).into());
        }
        let sold = purchase.sale().filter(|_| purchase.payment() == Some(payment));
        let sold = sold.ok_or(NO_PURCHASE)?;
        // A sealed product takes no units back, and the failure must be recorded all the same.
        let portions = self.orders.orders_of_sale(sold).into_iter();
        let mut portions = portions.flat_map(|head| self.orders.order(head).portions());
        let is_sealed =
            portions.any(|it| it.sold_units() > 0 && self.stock.get(it.row.product).is_sealed());
        drop(portions);
        let writes_off =
            lines[0].writes_off() || (is_sealed && self.log.rules().marks_failed_payments);
        let line = lines[0].with_terms(writes_off, lines[0].keeps_limit());
        let outcome = self.return_goods(payment.reference, &[line], texts)?;
        self.orders.mark_as_failed(sold);
        Ok(outcome)
    }

    fn return_goods(
        &mut self,
        reference: Reference,
        lines: &[ReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let cart = self.orders.named_cart(reference.cart().0, &[])?;
        let sold = Purchase::of(&self.book(), &cart).sale();
        let sold = sold.filter(|head| self.orders.reference(*head) == Some(reference));
        let heads = sold.map_or(Vec::new(), |sold| self.orders.orders_of_sale(sold));
        // The record of a return can outlast its order.
        let earlier = self.orders.find(lines[0].id().0).filter(|slot| {
            let is_own =
                |head: &u32| self.orders.link_of(*slot).order().0 == self.orders.order(*head).id();
            self.orders.get(*slot).kind() == IdUse::Return
                && (self.orders.reference(*slot) == Some(reference) || heads.iter().any(is_own))
        });
        let chosen = match (earlier, &heads[..]) {
            (_, [only]) => vec![*only],
            (Some(earlier), _) => vec![earlier],
            (None, []) => return Err(NO_PURCHASE.into()),
            (None, _) => self.checkout().orders_to_return(&heads, lines, texts)?,
        };
        self.journal().check_event_limit()?;
        let mut outcome = self.return_order(chosen[0], lines, texts)?;
        for (head, nth) in chosen[1..].iter().zip(2..) {
            let key = further_return_id(lines[0].id(), texts_of(texts, 0).id, nth);
            let own = TextFields { id: key.text().unwrap_or("").as_bytes(), ..TextFields::NONE };
            let further = self.return_order(*head, &[lines[0].with_id(key.id())], &[own])?;
            if let (Outcome::Returned { units, .. }, Outcome::Returned { units: more, .. }) =
                (&mut outcome, further)
            {
                *units += more;
            }
        }
        Ok(outcome)
    }

    /// `known` is the head of the order, or an earlier return of it.
    fn return_order(
        &mut self,
        known: u32,
        lines: &[ReturnItem],
        texts: &[TextFields<'_>],
    ) -> Result<Outcome, RunRefusal> {
        let order = self.orders.link_of(known).order();
        let lines: Vec<ReturnItem> = lines.iter().map(|line| line.with_order(order)).collect();
        // An order by staff has none.
        let reference = self.orders.reference(known);
        self.checkout().take_back_at_once(&lines, texts, reference)
    }
}

/// Each return of a failed payment says so in its id.
fn further_return_id(first: ReservationId, name: &[u8], nth: u16) -> ReservationKey {
    let text = format!("{}/{nth}", String::from_utf8_lossy(name));
    match text.starts_with(FAILED_PAYMENT_PREFIX) && text.len() <= NAME_MAX {
        true => text.as_str().into(),
        false => line_id(first, nth, 1).into(),
    }
}

fn names_no_items(lines: &[ReturnItem]) -> bool {
    matches!(lines, [line] if line.quantity() == 0)
}
