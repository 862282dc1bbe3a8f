//! When a hold has begun, and when holds, folded orders, refunds and returns end.

use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_protocol::payment::SLOW_PAYMENT_MS;
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;
use sluice_protocol::{Answer, ProductId, Status};

use super::OrderBook;
use crate::state::records::{OutcomeRecord, RecordList};

impl OrderBook<'_> {
    /// The time from the start of a hold to its deadline.
    pub(crate) fn length_ms(&self, hold: &OutcomeRecord) -> u32 {
        if let Some(own_ms) = hold.own_length_ms() {
            return own_ms;
        }
        let earlier_ms = self.deadlines.earlier_hold_ms(hold);
        earlier_ms.unwrap_or_else(|| self.stock.get(hold.product).selling_hold_ms())
    }

    /// The end of a new refund for the goods of this head, or for unknown goods. It outlasts the
    /// time in which its reference can sell, even with a slow payment.
    pub(crate) fn refund_end_ms(&self, goods: Option<u32>) -> u64 {
        let period_ms = goods.map_or(RETURN_PERIOD_MS_DEFAULT, |head| self.return_period_ms(head));
        let slow_ms = if self.log.rules().awaits_slow_payments { SLOW_PAYMENT_MS } else { 0 };
        let retained_ms = self.log.settings().retention_ms.saturating_mul(2);
        let selling_ms = retained_ms.saturating_add(u64::from(HOLD_AGE_MS_MAX) + slow_ms);
        self.log.now_ms().saturating_add(period_ms.max(selling_ms))
    }

    /// The end of a return of the sold order with this head.
    pub(crate) fn return_end_ms(&self, sold: u32) -> u64 {
        let period_end_ms =
            self.orders.get(sold).time_ms.saturating_add(self.return_period_ms(sold));
        period_end_ms.max(self.log.now_ms().saturating_add(self.log.settings().retention_ms))
    }

    fn return_period_ms(&self, head: u32) -> u64 {
        let ordered = self.orders.order(head).ordered_portions();
        ordered.map(|it| self.stock.get(it.row.product).returns().period_ms).max().unwrap_or(0)
    }

    /// The slots of all held portions of a product.
    pub(crate) fn holds_of(&self, product_slot: u32) -> Vec<u32> {
        let queues = self.stock.get(product_slot).holds.queues.iter();
        let queued = queues.flat_map(|queue| self.orders.iter_list(queue.head));
        queued.chain(self.deadlines.own_holds(product_slot).map(|(_, slot)| slot)).collect()
    }

    pub(crate) fn first_hold_of(&self, product_slot: u32) -> u32 {
        if let Some(slot) = self.stock.get(product_slot).holds.first_to_expire() {
            return slot;
        }
        let own = self.deadlines.own_holds(product_slot).next();
        let (_, slot) = own.expect("a product in the deadline index has a hold");
        slot
    }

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

    /// Whether the return period of a folded record has passed.
    pub(crate) fn has_due_folded_orders(&self) -> bool {
        let first = self.deadlines.folded().first_end();
        first.is_some_and(|(end_ms, _)| end_ms <= self.log.cutoff_ms())
    }

    pub(crate) fn queue_end(&self, queue: u32) -> Option<(u64, u32)> {
        let first = self.stock.get(queue).returns().queue.first(self.orders.rows())?;
        Some((self.period_end_ms(queue, first), queue))
    }

    pub(crate) fn period_end_ms(&self, product: u32, paid: &OutcomeRecord) -> u64 {
        paid.time_ms.saturating_add(self.stock.get(product).returns().period_ms)
    }

    /// The product in whose queue the confirmed order with this head belongs.
    pub(crate) fn queue_of_sold(&self, head: u32) -> u32 {
        if !self.orders.get(head).is_portion() {
            return self.orders.get(head).product;
        }
        let is_ordered = |slot: &u32| *slot == head || !self.orders.portion(*slot).is_component();
        let ordered = self.orders.portions_of(head).into_iter().filter(is_ordered);
        self.with_longest_period(ordered.map(|slot| self.orders.get(slot).product))
    }

    /// The first of these products with the longest return period.
    pub(crate) fn with_longest_period(&self, products: impl Iterator<Item = u32>) -> u32 {
        let period_ms = |slot: &u32| std::cmp::Reverse(self.stock.get(*slot).returns().period_ms);
        products.min_by_key(period_ms).expect("an order has a first portion")
    }

    /// Whether the first record of the list can be freed: its retention time has passed, and the
    /// sequences of the events of all its portions are at most `last_sequence`.
    #[inline]
    pub(crate) fn is_first_due(&self, list: RecordList, last_sequence: u64) -> bool {
        list.first(self.orders.rows()).is_some_and(|record| {
            let age_ms = self.log.cutoff_ms().checked_sub(record.time_ms);
            let link = record.is_portion().then(|| self.orders.link_of(list.head));
            let later_portions = link.map_or(0, |link| u64::from(link.lines() - link.line()));
            age_ms >= Some(self.log.settings().retention_ms)
                && record.sequence + later_portions <= last_sequence
                && self.orders.kept_version(list.head).is_none_or(|(_, slow)| {
                    slow.queued_ms.saturating_add(self.log.settings().retention_ms)
                        <= self.log.cutoff_ms()
                })
        })
    }

    /// Whether due holds remain that were not swept yet. Then another time entry should follow at
    /// once.
    pub(crate) fn has_due_holds(&self) -> bool {
        self.deadlines.first_deadline().is_some_and(|(due_ms, _)| due_ms <= self.log.cutoff_ms())
    }
}
