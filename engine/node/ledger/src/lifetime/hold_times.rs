//! When a hold has begun, even if the hold time of its product has changed since.

use crate::records::row::OutcomeRecord;
use crate::{Filing, OrderBook};

impl OrderBook<'_> {
    /// The time from the start of a hold to its deadline.
    pub(crate) fn length_ms(&self, hold: &OutcomeRecord) -> u32 {
        if let Some(own_ms) = hold.own_length_ms() {
            return own_ms;
        }
        let since = (hold.product, hold.sequence)..(hold.product + 1, 0);
        if let Some((_, earlier_ms)) = self.deadlines.earlier_hold_times.range(since).next() {
            return *earlier_ms;
        }
        self.stock.get(hold.product).selling_hold_ms()
    }

    /// The slot and the hold time of each hold in the queues of a product.
    pub(crate) fn queued_holds(self, product_slot: u32) -> impl Iterator<Item = (u32, u32)> {
        let queues = self.stock.get(product_slot).holds.queues.iter().rev();
        queues.flat_map(|queue| self.orders.iter_list(queue.head).map(|slot| (slot, queue.hold_ms)))
    }
}

impl Filing<'_> {
    /// Remembers the hold time of a product before it changes, and forgets those without holds.
    pub(crate) fn end_hold_time(&mut self, product_slot: u32) {
        let product = self.stock.get(product_slot);
        let earlier = self.deadlines.earlier_hold_times.entry((product_slot, self.log.sequence()));
        earlier.or_insert(product.selling_hold_ms());
        let heads = product.holds.queues.iter().map(|queue| self.orders.get(queue.head).sequence);
        let unused = (product_slot, 0)..(product_slot, heads.min().unwrap_or(u64::MAX));
        self.deadlines.earlier_hold_times.extract_if(unused, |_, _| true).for_each(drop);
    }

    /// Rebuilds the earlier hold times of a loaded product. Its queues must be valid.
    pub(crate) fn load_hold_times(&mut self, product_slot: u32) {
        let product = self.stock.get(product_slot);
        if product.holds.queues.iter().all(|queue| queue.hold_ms == product.selling_hold_ms()) {
            return;
        }
        let holds = self.book().queued_holds(product_slot);
        let mut holds: Vec<_> = holds
            .map(|(slot, hold_ms)| ((product_slot, self.orders.get(slot).sequence), hold_ms))
            .collect();
        holds.sort_unstable_by(|hold, other| other.cmp(hold));
        holds.dedup_by_key(|(_, hold_ms)| *hold_ms);
        self.deadlines.earlier_hold_times.extend(holds);
    }
}
