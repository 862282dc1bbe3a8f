//! When holds, windows and return periods end. No image has these indexes.

use std::collections::{BTreeMap, BTreeSet};

use crate::state::catalogue::LedgerProduct;
use crate::state::records::{Orders, OutcomeRecord};

/// The times at which the state changes without a command: the earliest deadline of each product,
/// its opening and closing times, and the times until which units are set aside. The time from
/// opening to closing is the *window* of a product.
#[derive(Default)]
pub(crate) struct Deadlines {
    /// The earliest deadline of each product with holds, and the slot of the product.
    hold_deadlines: BTreeSet<(u64, u32)>,
    /// The times of windows and tiers, each with the slot of its product.
    windows: BTreeSet<(u64, u32)>,
    /// The holds with their own deadlines, as [`own_deadline_key`] describes them.
    own_deadlines: BTreeSet<(u32, u64, u64, u32)>,
    /// A hold in a queue knows only its deadline. This tells when it began, if the hold time of its
    /// product has changed since: for the slot of a product and a sequence, the hold time that
    /// applied up to this sequence.
    earlier_hold_times: BTreeMap<(u32, u64), u32>,
    folded: FoldedIndex,
}

/// What follows from the folded records of all products. It is not part of an image.
#[derive(Default)]
pub(crate) struct FoldedIndex {
    /// For each queue that has orders, when its first period ends, and the slot of its product.
    queue_ends: BTreeSet<(u64, u32)>,
    /// Whether any product [has forgotten orders](LedgerProduct::has_forgotten_orders).
    pub(crate) has_forgotten_orders: bool,
    /// The portions that this process has forgotten before the end of their period.
    pub(crate) forgotten_early: u64,
}

impl Deadlines {
    /// The earliest deadline, and the slot of its product.
    pub(crate) fn first_deadline(&self) -> Option<(u64, u32)> {
        self.hold_deadlines.first().copied()
    }

    /// The slots of all products that have holds.
    pub(crate) fn products_with_holds(&self) -> impl Iterator<Item = u32> {
        self.hold_deadlines.iter().map(|(_, slot)| *slot)
    }

    /// The deadline and the slot of each hold of a product that has its own deadline, in order.
    pub(crate) fn own_holds(&self, product_slot: u32) -> impl Iterator<Item = (u64, u32)> {
        let holds = self.own_deadlines.range((product_slot, 0, 0, 0)..(product_slot + 1, 0, 0, 0));
        holds.map(|(_, deadline_ms, _, slot)| (*deadline_ms, *slot))
    }

    /// Adds a hold that has its own deadline.
    pub(crate) fn add_own_hold(
        &mut self,
        product: &mut LedgerProduct,
        hold: &OutcomeRecord,
        slot: u32,
    ) {
        self.own_deadlines.insert(own_deadline_key(hold, slot));
        let old_deadline_ms = product.holds.first_deadline_ms();
        product.holds.first_own_deadline_ms = self.first_own_deadline_ms(hold.product);
        self.move_deadline(hold.product, old_deadline_ms, product.holds.first_deadline_ms());
    }

    /// An estimate: the nodes of a B-tree are at least half full.
    pub(crate) fn own_deadlines_bytes(&self) -> u64 {
        (2 * self.own_deadlines.len() * size_of::<(u32, u64, u64, u32)>()) as u64
    }

    fn first_own_deadline_ms(&self, product_slot: u32) -> u64 {
        self.own_holds(product_slot).next().map_or(0, |(deadline_ms, _)| deadline_ms)
    }

    /// The next time of a window or a tier after `now_ms`.
    pub(crate) fn next_window_ms(&self, now_ms: u64) -> Option<u64> {
        let after_now = (now_ms.checked_add(1)?, 0)..;
        self.windows.range(after_now).next().map(|(time_ms, _)| *time_ms)
    }

    /// Replaces the earliest deadline of a product. 0 means that it has no holds.
    #[inline]
    pub(crate) fn move_deadline(&mut self, product_slot: u32, from_ms: u64, to_ms: u64) {
        if from_ms == to_ms {
            return;
        }
        if from_ms != 0 {
            self.hold_deadlines.remove(&(from_ms, product_slot));
        }
        if to_ms != 0 {
            self.hold_deadlines.insert((to_ms, product_slot));
        }
    }

    /// Adds the opening and closing time of a product, and the times of its tiers.
    pub(crate) fn add_windows(&mut self, product_slot: u32, product: &LedgerProduct) {
        self.windows.extend(product.window_times().map(|time_ms| (time_ms, product_slot)));
    }

    /// Reverses [`Deadlines::add_windows`].
    pub(crate) fn remove_windows(&mut self, product_slot: u32, product: &LedgerProduct) {
        for time_ms in product.window_times() {
            self.windows.remove(&(time_ms, product_slot));
        }
    }

    pub(crate) fn folded(&self) -> &FoldedIndex {
        &self.folded
    }

    /// Remembers the hold time of a product before it changes, and forgets those without holds.
    pub(crate) fn end_hold_time(
        &mut self,
        orders: &Orders,
        product: &LedgerProduct,
        product_slot: u32,
        sequence: u64,
    ) {
        let earlier = self.earlier_hold_times.entry((product_slot, sequence));
        earlier.or_insert(product.selling_hold_ms());
        let heads = product.holds.queues.iter().map(|queue| orders.get(queue.head).sequence);
        let unused = (product_slot, 0)..(product_slot, heads.min().unwrap_or(u64::MAX));
        self.earlier_hold_times.extract_if(unused, |_, _| true).for_each(drop);
    }

    /// Rebuilds the earlier hold times of a loaded product. Its queues must be valid.
    pub(crate) fn load_hold_times(
        &mut self,
        orders: &Orders,
        product: &LedgerProduct,
        product_slot: u32,
    ) {
        if product.holds.queues.iter().all(|queue| queue.hold_ms == product.selling_hold_ms()) {
            return;
        }
        let holds = product.holds.queued(orders);
        let mut holds: Vec<_> = holds
            .map(|(slot, hold_ms)| ((product_slot, orders.get(slot).sequence), hold_ms))
            .collect();
        holds.sort_unstable_by(|hold, other| other.cmp(hold));
        holds.dedup_by_key(|(_, hold_ms)| *hold_ms);
        self.earlier_hold_times.extend(holds);
    }

    /// The hold time with which a queued hold has begun, if its product has had another since.
    #[inline]
    pub(crate) fn earlier_hold_ms(&self, hold: &OutcomeRecord) -> Option<u32> {
        let since = (hold.product, hold.sequence)..(hold.product + 1, 0);
        self.earlier_hold_times.range(since).next().map(|(_, hold_ms)| *hold_ms)
    }

    pub(crate) fn folded_mut(&mut self) -> &mut FoldedIndex {
        &mut self.folded
    }
}

fn own_deadline_key(hold: &OutcomeRecord, slot: u32) -> (u32, u64, u64, u32) {
    (hold.product, hold.time_ms, hold.sequence, slot)
}

/// Removes a hold from its product, and updates the deadline index. `slot` is the slot of the
/// hold's record.
#[inline]
pub(crate) fn remove_hold(
    records: &mut Orders,
    deadlines: &mut Deadlines,
    product: &mut LedgerProduct,
    slot: u32,
) {
    let product_slot = records.get(slot).product;
    let old_deadline_ms = product.holds.first_deadline_ms();
    if records.get(slot).own_length_ms().is_some() {
        deadlines.own_deadlines.remove(&own_deadline_key(records.get(slot), slot));
        records.set_own_deadline(slot, records.get(slot).time_ms, 0);
        product.holds.first_own_deadline_ms = deadlines.first_own_deadline_ms(product_slot);
    } else {
        product.holds.remove(records, slot);
    }
    deadlines.move_deadline(product_slot, old_deadline_ms, product.holds.first_deadline_ms());
}

impl FoldedIndex {
    /// When the first period ends, and the slot of the product in whose queue its order waits.
    #[inline]
    pub(crate) fn first_end(&self) -> Option<(u64, u32)> {
        self.queue_ends.first().copied()
    }

    pub(crate) fn add_end(&mut self, end: Option<(u64, u32)>) {
        self.queue_ends.extend(end);
    }

    pub(crate) fn remove_end(&mut self, end: (u64, u32)) {
        self.queue_ends.remove(&end);
    }

    pub(crate) fn note_forgotten(&mut self) {
        self.has_forgotten_orders = true;
    }

    pub(crate) fn count_forgotten_early(&mut self, portions: usize) {
        self.forgotten_early += portions as u64;
    }
}
