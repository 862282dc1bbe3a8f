//! What becomes of a purchase after its sale: exchanges, returns, and a payment that fails.

use sluice_protocol::ReservationState::Confirmed;
use sluice_protocol::basket::{ReturnItem, line_id};
use sluice_protocol::payment::{PaymentState, PaymentText, PurchaseReturnItem, Reference};
use sluice_protocol::replacement::ReplacementKind;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, InvalidCause, ReservationKey, ReservationState, Status, Texts};

use super::endings::refund_id;
use super::references::ReferredCart;
use super::state::PaymentNotes;
use crate::model::applier::ModelApplier;
use crate::model::checkout_case::PaymentCase;
use crate::model::past_order::{PastLines, PastOrder};
use crate::model::record::RecordKind;
use crate::model::shop_state::{ShopState, StoredLine, ordered};

/// The id of a payment and those of its further orders share this many bytes.
const SALE_BYTES: usize = 208;

impl dyn ShopState + '_ {
    /// The last order of a cart, and the known orders that have replaced it after its sale.
    pub(in crate::model) fn orders_of_sale(&self, sale: &[StoredLine]) -> Vec<Vec<StoredLine>> {
        let ids = self.names().texts(sale[0].1.notes.successors).note.as_chunks().0;
        let later = ids.iter().filter_map(|id| self.lasting_lines(u128::from_le_bytes(*id)));
        let later = later.filter(|lines| {
            self.paying_text(lines) == self.paying_text(sale)
                || self.names().texts(lines[0].1.texts).staff_reason().is_some()
        });
        [sale.to_vec()].into_iter().chain(later).collect()
    }

    /// The units that have come back without a replacement, and those that are still sold.
    pub(super) fn units_of_sale(&self, sale: &[StoredLine]) -> (u64, u64) {
        let bought: u64 = ordered(sale).map(|line| u64::from(line.quantity)).sum();
        let notes = sale[0].1.notes;
        if sold_units(sale) == bought || (notes.lacks_order && !notes.has_failed) {
            return (0, bought);
        }
        let sold: u64 = self.orders_of_sale(sale).iter().map(|lines| sold_units(lines)).sum();
        (bought.saturating_sub(sold), sold)
    }

    /// The order that this payment had bought before it has failed.
    pub(super) fn failed_sale(&self, id: &[u8], cart: &ReferredCart) -> Option<Vec<StoredLine>> {
        let mut failed = self.failed_sales(1, cart).into_iter();
        failed.find(|lines| self.names().payment_of(&lines[0].1) == Some(id))
    }

    /// What a row shows about the payment of a line.
    pub(in crate::model) fn payment_state(&self, (id, line): StoredLine) -> Option<PaymentState> {
        let reference = self.names().reference_of(&line).filter(|_| line.has_taken_units())?;
        let cart = self.referred_cart(reference.cart().0);
        let sale = cart.last_if(Confirmed);
        if line.state != Confirmed {
            let first = line.link.map_or(id, |it| line_id(it.order.into(), it.version, 1).0);
            let slow = self.record(first)?.notes.slow;
            let (access, keys) = (self.access(), self.names().texts(line.texts).keys);
            let is_ended = (access.drops.round_of(&line).is_some() && access.drops.is_lost(&line))
                || access.revoking_ban(line.user, keys, self.at().time_ms).is_some();
            let can_buy = !is_ended && sale.is_none() && self.goods_of(reference, &cart).is_ok();
            return (slow.sells_until_ms > self.cutoff_ms() && can_buy)
                .then_some(PaymentState::UnderWay);
        }
        let payment = self.names().payment_of(&line)?;
        let folded = self.purchase(line.order(id)).map(|it| it.unfolded());
        let mut orders = folded.into_iter().chain([self.lines(line.order(id))]);
        let own = orders.find(|it| it.iter().any(|it| it.1 == line)).unwrap_or_default();
        if ordered(&own).chain([&line]).all(|it| it.returned == 0 || it.is_drawn()) {
            return Some(PaymentState::Sold);
        }
        match sale.filter(|it| self.names().payment_of(&it[0].1) == Some(payment)) {
            Some(sale) if self.units_of_sale(sale).1 == 0 => Some(PaymentState::Returned),
            Some(_) => Some(PaymentState::Sold),
            None if self.failed_sale(payment, &cart).is_some() => Some(PaymentState::Failed),
            // After a restore, the cart can lack the sale behind an exchange.
            None => {
                let refund = refund_id(PaymentText { reference, id: payment });
                self.names().payments.refunds.contains_key(&refund).then_some(PaymentState::Refund)
            }
        }
    }

    fn paying_text(&self, lines: &[StoredLine]) -> Option<PaymentText<'_>> {
        let text = self.names().texts(lines[0].1.texts).payment_text();
        text.filter(|it| !it.id.is_empty() && lines[0].1.state == Confirmed)
    }
}

impl ModelApplier<'_> {
    /// Returns the answer to each item. `Err` contains the answer to all of them.
    pub(in crate::model) fn return_purchase(
        &mut self,
        items: &[PurchaseReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let reference = items[0].reference;
        let names_payment = items[0].names_payment() && self.format >= 7;
        let mut items: Vec<_> =
            items.iter().map(|item| item.line.with_order(reference.cart())).collect();
        let id = texts[0].fields().note;
        let mut texts = texts.to_vec();
        texts[0] = TextFields { order: &[], ..texts[0].fields() }.into();
        let has_failed = !id.is_empty() && !names_payment;
        if self.format >= 7 && has_failed != texts[0].fields().id.starts_with(b"payment-failed:") {
            return Err(InvalidCause::FailedPaymentId.answer(self.at, 0));
        }
        if !has_failed && !names_payment {
            return self.return_bought_units(reference, &items, &texts);
        }
        self.check_payment_id(id)?;
        if has_failed && (items.len() > 1 || items[0].quantity() > 0) {
            return Err(InvalidCause::PaymentId.answer(self.at, id.len() as u64));
        }
        let cart = self.shop().referred_cart(reference.cart().0);
        if has_failed && self.shop().failed_sale(id, &cart).is_some() {
            return Err(Answer::already(self.at, ReservationState::Applied, 0, 0));
        }
        let payment = Some(PaymentText { reference, id });
        let sale = cart.last().filter(|sale| self.shop().paying_text(sale) == payment);
        let sale = sale.ok_or(Answer::status_only(self.at, Status::UnknownReservation))?;
        if names_payment {
            return self.return_bought_units(reference, &items, &texts);
        }
        let lines = self.shop().orders_of_sale(sale).concat();
        let is_sealed =
            |(_, it): &StoredLine| it.sold() > 0 && self.state.products[&it.product].sealed;
        if self.format >= 7 && lines.iter().any(is_sealed) {
            items[0] = items[0].with_terms(true, items[0].keeps_limit());
        }
        let answers = self.return_bought_units(reference, &items, &texts)?;
        self.change_notes(order_id(sale), |notes| notes.has_failed = true);
        self.note_payment(PaymentCase::PaymentFailed, true);
        Ok(answers)
    }

    /// The id of the order that was sold to the payment which this order has.
    pub(in crate::model) fn sale_behind(&self, order: u128) -> Option<u128> {
        self.sale_behind_lines(&self.shop().lasting_lines(order)?)
    }

    /// The same for the order of an exchange, whose id a later order can have.
    pub(in crate::model) fn sale_behind_past(&self, order: &PastOrder) -> Option<u128> {
        match &order.lines {
            PastLines::Stored(lines) => self.sale_behind_lines(lines),
            PastLines::Purchased(nth, _) => {
                self.sale_behind_lines(&self.state.purchases.known[*nth].unfolded())
            }
            PastLines::Forgotten => None,
        }
    }

    fn sale_behind_lines(&self, lines: &[StoredLine]) -> Option<u128> {
        let shop = self.shop();
        let mut chain =
            std::iter::successors(Some(lines.to_vec()), |it| self.before_staff(it)).take(17);
        let paid = chain.find_map(|lines| shop.paying_text(&lines))?;
        let cart = shop.referred_cart(paid.reference.cart().0);
        cart.last().filter(|sale| shop.paying_text(sale) == Some(paid)).map(order_id)
    }

    /// The order that staff have exchanged for this one, which has no payment.
    fn before_staff(&self, lines: &[StoredLine]) -> Option<Vec<StoredLine>> {
        self.state.texts(lines[0].1.texts).staff_reason()?;
        let name = str::from_utf8(self.state.order_name(&lines[0].1)).ok();
        let key =
            ReservationKey::from_parts(order_id(lines).into(), name.filter(|it| !it.is_empty()));
        let id = ReplacementKind::Exchange.return_id(&key).id().0;
        self.shop().lasting_lines(self.shop().record(id)?.order(id))
    }

    /// Gives an order the reference and the payment of a sale.
    pub(in crate::model) fn pass_payment_on(&mut self, sale: u128, order: u128) {
        let lines = self.shop().lasting_lines(sale).expect("the sale is known");
        let texts = Texts::from(self.state.texts(lines[0].1.texts));
        self.store_payment(order, texts.fields().payment_text().expect("it is paid"));
    }

    /// Orders without units give way to the new one.
    pub(in crate::model) fn add_to_sale(&mut self, sale: u128, order: u128) {
        let lines = self.shop().lasting_lines(sale).expect("the sale is known");
        let orders = self.shop().orders_of_sale(&lines);
        if orders.iter().any(|lines| order_id(lines) == order) {
            return;
        }
        let kept = orders[1..].iter().filter(|lines| sold_units(lines) > 0);
        let ids = kept.map(|lines| order_id(lines)).chain([order]);
        let note: Vec<u8> = ids.flat_map(u128::to_le_bytes).collect();
        if note.len() + self.state.payment_of(&lines[0].1).map_or(0, <[u8]>::len) <= SALE_BYTES {
            let ids =
                self.state.text_store.add(TextFields { note: &note, ..TextFields::NONE }.into());
            self.change_notes(sale, |notes| notes.successors = ids);
            self.note_payment(PaymentCase::ExchangeFollowed, true);
        } else {
            self.change_notes(sale, |notes| notes.lacks_order = true);
        }
    }

    /// The order can be folded.
    pub(in crate::model) fn change_notes(
        &mut self,
        order: u128,
        change: impl FnOnce(&mut PaymentNotes),
    ) {
        if self.shop().record(order).is_some_and(|it| it.has_taken_units()) {
            let (id, _) = self.shop().lines(order)[0];
            return change(&mut self.record_mut(id).notes);
        }
        let known = &self.state.purchases.known;
        let nth = known.iter().position(|it| Some(it) == self.shop().purchase(order));
        let folded = &mut self.state.purchases.known[nth.expect("the order is folded")];
        change(&mut folded.lines[0].record.notes);
    }

    fn return_bought_units(
        &mut self,
        reference: Reference,
        items: &[ReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let id = items[0].id();
        let cart = self.shop().referred_cart(reference.cart().0);
        let is_named = |line: &_| self.state.reference_of(line) == Some(reference);
        let sale = cart.last_if(Confirmed).filter(|sale| is_named(&sale[0].1));
        let orders = sale.map_or(Vec::new(), |sale| self.shop().orders_of_sale(sale));
        let earlier = self.shop().record(id.0).filter(|line| {
            line.kind == RecordKind::Return
                && (is_named(line) || orders.iter().any(|it| order_id(it) == line.order(id.0)))
        });
        let chosen = match (earlier, &orders[..]) {
            (_, [only]) => vec![only[0]],
            (Some(earlier), _) => vec![(id.0, earlier)],
            (None, []) => return Err(Answer::status_only(self.at, Status::UnknownReservation)),
            (None, _) => self.choose_orders(&orders, items, texts)?,
        };
        let mut answers = self.return_from(chosen[0], items, texts)?;
        for (line, nth) in chosen[1..].iter().zip(2..) {
            let name = format!("{}/{nth}", String::from_utf8_lossy(texts[0].fields().id));
            let has_name = name.starts_with("payment-failed:") && name.len() <= 128;
            let key: ReservationKey =
                if has_name { name.as_str().into() } else { line_id(id, nth, 1).into() };
            let whole = [items[0].with_id(key.id())];
            let own = TextFields { id: key.text().unwrap_or("").as_bytes(), ..TextFields::NONE };
            let units = self.return_from(*line, &whole, &[own.into()])?[0].numbers()[1];
            let first = answers[0];
            answers[0] =
                Answer::returned(self.at, first.sequence(), first.numbers()[1] + units, false);
        }
        let is_later = |line: &StoredLine| orders.iter().skip(1).any(|it| it[0] == *line);
        self.note_payment(PaymentCase::ExchangeReturned, chosen.iter().any(is_later));
        Ok(answers)
    }

    /// Named items come from one order. Otherwise all orders come back, unless one cannot.
    fn choose_orders(
        &self,
        orders: &[Vec<StoredLine>],
        items: &[ReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<StoredLine>, Answer> {
        let named = self.returned_items(items, texts)?;
        let (mut possible, mut refused, mut records) = (Vec::new(), Vec::new(), 0);
        for lines in orders.iter().filter(|lines| sold_units(lines) > 0) {
            let item = items[0].with_order(order_id(lines).into());
            let paid = self.state.reference_of(&lines[0].1);
            match self.best_return(&item, TextFields::NONE, &named, !item.writes_off(), paid)? {
                Some(tried) if tried.reasons.iter().all(Option::is_none) => {
                    records += tried.order.records(tried.lines.len(), item.keeps_limit());
                    possible.push(lines[0]);
                }
                _ => refused.push(lines[0]),
            }
        }
        if named.is_empty() && refused.is_empty() && !possible.is_empty() {
            return self.check_space(records).map_or(Ok(possible), Err);
        }
        let only = possible.first().filter(|_| !named.is_empty()).or(refused.first());
        Ok(vec![*only.unwrap_or(&orders[0][0])])
    }

    /// The line is the first of the order, or of an earlier return of it.
    fn return_from(
        &mut self,
        (id, line): StoredLine,
        items: &[ReturnItem],
        texts: &[Texts],
    ) -> Result<Vec<Answer>, Answer> {
        let items: Vec<_> = items.iter().map(|it| it.with_order(line.order(id).into())).collect();
        self.take_back(&items, texts, self.state.reference_of(&line))
    }
}

fn order_id(lines: &[StoredLine]) -> u128 {
    lines[0].1.order(lines[0].0)
}

fn sold_units(lines: &[StoredLine]) -> u64 {
    ordered(lines).map(|line| u64::from(line.sold())).sum()
}
