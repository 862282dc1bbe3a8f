//! The holds of one product: a queue for each hold time.

use rkyv::with::Skip;
use rkyv::{Archive, Deserialize, Serialize};

use crate::containers::NO_ROW;
use crate::state::records::Orders;

/// The largest number of hold times that one product can use at the same time. Each change of the
/// hold time adds one until the holds with the old time have ended.
pub(crate) const HOLD_QUEUES_MAX: usize = 64;

/// The holds of one product that have the same hold time, sorted by deadline.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HoldQueue {
    pub(crate) hold_ms: u32,
    /// The slot of the record that expires first.
    pub(crate) head: u32,
    /// The slot of the record that expires last.
    pub(crate) tail: u32,
    /// The deadline of `head`. It is stored here so that the deadline index does not have to read
    /// the record.
    pub(crate) first_deadline_ms: u64,
}

/// All holds of one product. The queues are sorted by hold time, and none is empty.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProductHolds {
    pub(crate) queues: Vec<HoldQueue>,
    /// The earliest of the deadlines that holds have outside the queues. 0 if there are none.
    #[rkyv(with = Skip)]
    pub(crate) first_own_deadline_ms: u64,
}

impl ProductHolds {
    /// The earliest deadline. 0 if the product has no holds.
    #[inline]
    pub(crate) fn first_deadline_ms(&self) -> u64 {
        let queued = self.queues.iter().map(|queue| queue.first_deadline_ms);
        queued.chain(Some(self.first_own_deadline_ms).filter(|ms| *ms != 0)).min().unwrap_or(0)
    }

    /// Whether a hold with this hold time can be added without exceeding the limit of queues.
    pub(crate) fn can_add(&self, hold_ms: u32) -> bool {
        self.queues.len() < HOLD_QUEUES_MAX
            || self.queues.iter().any(|queue| queue.hold_ms == hold_ms)
    }

    /// The same for the hold time of a drop, which must leave a queue for the product's own.
    #[inline]
    pub(crate) fn can_lend(&self, hold_ms: u32) -> bool {
        self.queues.len() + 1 < HOLD_QUEUES_MAX
            || self.queues.iter().any(|queue| queue.hold_ms == hold_ms)
    }

    /// Whether the queues satisfy the invariants of [`ProductHolds::push`]: they are sorted by hold
    /// time, and their number is within the limit.
    pub(crate) fn is_valid(&self) -> bool {
        self.queues.len() <= HOLD_QUEUES_MAX
            && self.queues.is_sorted_by(|queue, next| queue.hold_ms < next.hold_ms)
    }

    /// The slot of the record that expires first. If several have the same deadline, it is the one
    /// with the shortest hold time. `None` if a hold outside the queues expires before all others.
    pub(crate) fn first_to_expire(&self) -> Option<u32> {
        let first_ms = self.first_deadline_ms();
        self.queues.iter().find(|queue| queue.first_deadline_ms == first_ms).map(|queue| queue.head)
    }

    /// Adds a record whose deadline is already set.
    #[inline]
    pub(crate) fn push(&mut self, records: &mut Orders, hold_ms: u32, slot: u32) {
        let deadline_ms = records.get(slot).time_ms;
        match self.queues.binary_search_by_key(&hold_ms, |queue| queue.hold_ms) {
            Ok(queue_index) => {
                let queue = &mut self.queues[queue_index];
                queue.tail = records.link_after(queue.tail, slot);
            }
            Err(queue_index) => {
                records.link_after(NO_ROW, slot);
                self.queues.insert(
                    queue_index,
                    HoldQueue { hold_ms, head: slot, tail: slot, first_deadline_ms: deadline_ms },
                );
            }
        }
    }

    /// Removes a record from its queue, at any position.
    #[inline]
    pub(crate) fn remove(&mut self, records: &mut Orders, slot: u32) {
        let (prev, next) = records.unlink(slot);
        if prev != NO_ROW && next != NO_ROW {
            return;
        }
        let queue_index = self
            .queues
            .iter()
            .position(|queue| queue.head == slot || queue.tail == slot)
            .expect("a hold with at most one neighbour is the first or last of a queue");
        let queue = &mut self.queues[queue_index];
        match (prev, next) {
            (NO_ROW, NO_ROW) => {
                self.queues.remove(queue_index);
            }
            (NO_ROW, next) => {
                queue.head = next;
                queue.first_deadline_ms = records.get(next).time_ms;
            }
            (prev, _) => queue.tail = prev,
        }
    }

    /// The slot and the hold time of each hold in the queues.
    pub(crate) fn queued(&self, orders: &Orders) -> impl Iterator<Item = (u32, u32)> {
        let queues = self.queues.iter().rev();
        queues.flat_map(|queue| orders.iter_list(queue.head).map(|slot| (slot, queue.hold_ms)))
    }
}
