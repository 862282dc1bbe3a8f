//! Purchase records: what the ledger keeps of a folded order, for its return period.
//!
//! A purchase record has one row for each portion of its order, with the user, the product, and the
//! units that were sold and have come back. Only the first row has texts. The rows share a table
//! with the outcomes, so the memory of a forgotten purchase can serve the next reservation.
//!
//! Format 3 keeps neither the text of the id, nor the note, nor the tiers.
//!
//! An order waits in the queue of the ordered product with the longest return period, and is
//! forgotten when this period has passed. A sale must not stop because of old orders. So if the
//! ledger needs the space, it forgets those early whose periods end first.
//!
//! Deliberately not here: what a folded order answers, and the rules of a return (`orders`).

use std::collections::BTreeSet;

use sluice_protocol::definition::Definition;
use sluice_protocol::limits::RETURN_PERIOD_MS_MAX;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, InvalidCause, ProductId, Status, Texts};

use crate::catalogue::product::LedgerProduct;
use crate::outcome::{Decision, Outcome, Refusal};
use crate::records::row::{OutcomeRecord, PurchasePortion};
use crate::settings::FORGOTTEN_PER_ENTRY_MAX;
use crate::{Filing, Holds, OrderBook};

/// The least memory that forgetting one portion of a purchase record frees, in bytes.
pub const PURCHASE_BYTES: u64 = size_of::<OutcomeRecord>() as u64;

/// What follows from the purchase records of all products. It is not part of an image.
#[derive(Default)]
pub(crate) struct PurchaseIndex {
    /// For each queue that has orders, when its first period ends, and the slot of its product.
    queue_ends: BTreeSet<(u64, u32)>,
    /// Whether any product [has forgotten orders](LedgerProduct::has_forgotten_orders).
    pub(crate) has_forgotten_orders: bool,
    /// The portions that this process has forgotten before the end of their period.
    pub(crate) forgotten_early: u64,
}

/// A portion of a purchase record, while its reservation is being folded.
pub(crate) struct NewPurchase {
    /// Its number in the order.
    number: u16,
    row: OutcomeRecord,
    texts: Texts,
    queue: u32,
}

impl Holds<'_, '_> {
    pub(crate) fn set_return_terms(&mut self, item: &ReturnTermsItem) -> Decision {
        let slot = self.stock.find_changeable_product(item.product().0)?;
        let current = self.stock.get(slot).returns();
        let period_ms = item.period_ms().unwrap_or(current.period_ms);
        let allows_unverified = item.allows_unverified().unwrap_or(current.allows_unverified);
        if period_ms > RETURN_PERIOD_MS_MAX {
            return Err(Refusal::invalid(InvalidCause::ReturnPeriod, period_ms));
        }
        if (period_ms, allows_unverified) == (current.period_ms, current.allows_unverified) {
            return Ok(Outcome::Done { sequence: 0 });
        }
        self.filing().change_queue(slot, |filing| {
            let terms = filing.stock.get_mut_quietly(slot).returns_mut();
            terms.period_ms = period_ms;
            terms.allows_unverified = allows_unverified;
        });
        let terms = ReturnTermsItem::new(item.product(), Some(period_ms), Some(allows_unverified));
        Ok(Outcome::Done { sequence: self.announce_terms(slot, &Definition::ReturnTerms(terms)) })
    }
}

impl Filing<'_> {
    /// Forgets this many portions early, and the rest of the last order.
    pub(crate) fn shed_purchases(&mut self, portions: u32) -> Decision {
        let portions = portions.min(FORGOTTEN_PER_ENTRY_MAX as u32);
        self.forget_purchases_beyond(self.orders.purchases().saturating_sub(portions));
        Ok(Outcome::Done { sequence: 0 })
    }

    /// What remains of the confirmed portion in this slot. Call it for all portions of an order in
    /// turn, each before its row is freed. The first sets `folding_into` to the queue of the order,
    /// or to `None` if it leaves no record.
    pub(crate) fn purchase_of(
        &mut self,
        slot: u32,
        folding_into: &mut Option<u32>,
    ) -> Option<NewPurchase> {
        let paid = *self.orders.get(slot);
        let link = self.orders.link_of(slot);
        if link.line() == 1 {
            let keeps_records = self.log.rules().purchase_records;
            let queue = self.book().queue_of_sold(slot);
            let has_time_left = self.book().period_end_ms(queue, &paid) > self.log.cutoff_ms();
            *folding_into = (keeps_records && has_time_left).then_some(queue);
        }
        let Some(queue) = *folding_into else {
            self.deadlines.purchases.has_forgotten_orders = true;
            return None;
        };
        let portion = PurchasePortion {
            is_first: link.line() == 1,
            is_component: link.is_drawn(),
            is_in_total: self.stock.get(paid.product).keeps_buyers(),
            is_superseded: false,
            version: link.version().try_into().unwrap_or(0),
        };
        let stored =
            if portion.is_first { self.orders.texts().get(slot) } else { TextFields::NONE };
        let mut texts = TextFields { user: stored.user, keys: stored.keys, ..TextFields::NONE };
        let extras = self.orders.extras_of_sold(slot, link.version());
        if self.orders.answers_for_folded_orders() {
            texts.id = if portion.is_first { self.orders.order_name(slot) } else { &[] };
            texts.note = stored.note;
            texts.payment = stored.for_clients().payment;
            texts.round = self.orders.texts().get(slot).round;
            texts.order = extras.as_text();
        }
        let row = paid.to_purchase(link.order().0, portion);
        Some(NewPurchase { number: link.line(), row, texts: texts.into(), queue })
    }

    /// Stores a portion whose reservation has just been folded. It takes over `own_slot` with its
    /// entries in the id table, unless an older format has freed this row.
    pub(crate) fn keep_purchase(&mut self, purchase: NewPurchase, own_slot: Option<u32>) {
        let NewPurchase { number, row, texts, queue } = purchase;
        let slot = own_slot.unwrap_or_else(|| self.orders.insert(row));
        self.orders.store_purchase(slot, row, texts.fields());
        self.append_to_queue(queue, slot);
        if own_slot.is_none() {
            self.orders
                .purchase_ids(slot, number)
                .for_each(|id| self.orders.add_to_index(id, slot));
            self.orders.list_purchase(slot);
        }
        let sums = self.stock.get_mut_quietly(row.product).returns_mut();
        sums.recorded_units += u64::from(row.quantity);
        sums.recorded_sold += u64::from(row.purchased_units());
        if row.purchase_portion().is_in_total {
            self.change_buyer_total(row.product, row.user, 0, row.purchased_units());
        }
    }

    /// Takes units out of the sold ones of a portion. Its buyer total still has them.
    pub(crate) fn take_from_purchase(&mut self, slot: u32, units: u32) {
        let row = *self.orders.get(slot);
        self.orders.add_returned(slot, units);
        self.stock.get_mut_quietly(row.product).returns_mut().recorded_sold -= u64::from(units);
        // The totals of a retired product are being freed.
        if row.purchase_portion().is_in_total && !self.stock.get(row.product).retired {
            let key = OutcomeRecord::buyer_total(row.product, row.user).id;
            if let Some(total) = self.orders.find_key(key, true) {
                let total = self.orders.total_mut(total);
                total.quantity = total.quantity.saturating_sub(units);
            }
        }
    }

    /// Forgets a limited number of purchases whose period has passed, and then all that exceed the
    /// space which `records_max` leaves. These are at most as many as the entry has added records.
    pub(crate) fn forget_old_purchases(&mut self) {
        let mut portions = 0;
        while portions < FORGOTTEN_PER_ENTRY_MAX && self.book().has_due_purchases() {
            portions += self.end_first_period();
        }
        self.forget_purchases_beyond(
            self.log.settings().records_max.saturating_sub(self.orders.len()),
        );
    }

    /// Builds the index from the loaded products, whose queues must be valid.
    pub(crate) fn load_purchases(&mut self) {
        for slot in 0..self.stock.len() {
            self.deadlines.purchases.queue_ends.extend(self.book().queue_end(slot));
        }
        for slot in 0..self.orders.rows().len() {
            let row = self.orders.get(slot);
            if row.is_purchase() && row.purchase_portion().is_first {
                self.orders.index_loaded_purchase(slot);
            }
        }
        self.deadlines.purchases.has_forgotten_orders =
            self.stock.rows().iter().any(LedgerProduct::has_forgotten_orders);
    }

    /// Forgets the order whose period has ended first, unless another of its products has got a
    /// longer period since. Returns the number of its portions.
    fn end_first_period(&mut self) -> usize {
        let portions = self.take_first_order();
        let rows = portions.iter().map(|slot| self.orders.get(*slot));
        let ordered = rows
            .filter(|row| row.purchase_portion().is_first || !row.purchase_portion().is_component);
        let queue = self.book().with_longest_period(ordered.map(|row| row.product));
        if self.book().period_end_ms(queue, self.orders.get(portions[0])) > self.log.cutoff_ms() {
            portions.iter().for_each(|slot| self.append_to_queue(queue, *slot));
        } else {
            self.forget_order(&portions);
        }
        portions.len()
    }

    fn forget_purchases_beyond(&mut self, portions_max: u32) {
        while self.orders.purchases() > portions_max {
            if let Some((end_ms, _)) = self.deadlines.purchases.queue_ends.first() {
                self.orders.note_forgotten_early(*end_ms);
            }
            let portions = self.take_first_order();
            self.forget_order(&portions);
            self.deadlines.purchases.forgotten_early += portions.len() as u64;
        }
    }

    /// Removes the order whose period ends first from its queue, and returns its portions.
    fn take_first_order(&mut self) -> Vec<u32> {
        let (_, queue) = *self.deadlines.purchases.queue_ends.first().expect("there is a purchase");
        let portions = self.orders.portions_of(self.stock.get(queue).returns().queue.head);
        self.change_queue(queue, |filing| {
            let list = &mut filing.stock.get_mut_quietly(queue).returns_mut().queue;
            portions.iter().for_each(|slot| filing.orders.remove_from(list, *slot));
        });
        portions
    }

    /// Frees all portions of an order that is in no queue.
    fn forget_order(&mut self, portions: &[u32]) {
        let cart_order = self.orders.order(portions[0]).cart_place();
        let sold_ms = self.orders.get(portions[0]).time_ms;
        self.orders.doubt_cart_of(portions[0]);
        for (slot, number) in portions.iter().copied().zip(1..=u16::MAX) {
            for id in self.orders.purchase_ids(slot, number) {
                self.orders.forget_sold(id, sold_ms);
                self.orders.remove_from_index(id, slot);
            }
            self.forget_purchase(slot);
        }
        self.release_cart(cart_order, Some(sold_ms));
    }

    /// Frees a portion that is in no queue. From now on, its units can only come back unverified.
    fn forget_purchase(&mut self, slot: u32) {
        self.take_from_purchase(slot, self.orders.get(slot).purchased_units());
        let row = self.orders.free(slot);
        self.stock.get_mut_quietly(row.product).returns_mut().recorded_units -=
            u64::from(row.quantity);
        self.deadlines.purchases.has_forgotten_orders = true;
    }

    fn append_to_queue(&mut self, queue: u32, slot: u32) {
        let list = &mut self.stock.get_mut_quietly(queue).returns_mut().queue;
        self.orders.push_to(list, slot);
        if list.len == 1 {
            self.deadlines.purchases.queue_ends.extend(self.book().queue_end(queue));
        }
    }

    /// Changes the first order or the period of a queue.
    fn change_queue(&mut self, queue: u32, change: impl FnOnce(&mut Self)) {
        if let Some(end) = self.book().queue_end(queue) {
            self.deadlines.purchases.queue_ends.remove(&end);
        }
        change(self);
        self.deadlines.purchases.queue_ends.extend(self.book().queue_end(queue));
    }
}

impl OrderBook<'_> {
    /// The answer to a query for the return terms of a product.
    pub(crate) fn return_terms(&self, product: ProductId) -> Answer {
        let Some(slot) = self.stock.find(product.0) else {
            return Answer::status_only(self.log.position(), Status::UnknownProduct);
        };
        let product = self.stock.get(slot);
        let terms = product.returns();
        let unverifiable = product.unverifiable_units();
        let at = self.log.position();
        let verifiable = product.sold() - unverifiable;
        Answer::return_terms(at, terms.period_ms, terms.allows_unverified, verifiable, unverifiable)
    }

    /// Whether the return period of a purchase record has passed.
    pub(crate) fn has_due_purchases(&self) -> bool {
        let first = self.deadlines.purchases.queue_ends.first();
        first.is_some_and(|(end_ms, _)| *end_ms <= self.log.cutoff_ms())
    }

    fn queue_end(&self, queue: u32) -> Option<(u64, u32)> {
        let first = self.stock.get(queue).returns().queue.first(self.orders.rows())?;
        Some((self.period_end_ms(queue, first), queue))
    }

    fn period_end_ms(&self, product: u32, paid: &OutcomeRecord) -> u64 {
        paid.time_ms.saturating_add(self.stock.get(product).returns().period_ms)
    }

    /// The product in whose queue the confirmed order with this head belongs.
    fn queue_of_sold(&self, head: u32) -> u32 {
        if !self.orders.get(head).is_portion() {
            return self.orders.get(head).product;
        }
        let is_ordered = |slot: &u32| *slot == head || !self.orders.portion(*slot).is_component();
        let ordered = self.orders.portions_of(head).into_iter().filter(is_ordered);
        self.with_longest_period(ordered.map(|slot| self.orders.get(slot).product))
    }

    /// The first of these products with the longest return period.
    fn with_longest_period(&self, products: impl Iterator<Item = u32>) -> u32 {
        let period_ms = |slot: &u32| std::cmp::Reverse(self.stock.get(*slot).returns().period_ms);
        products.min_by_key(period_ms).expect("an order has a first portion")
    }
}
