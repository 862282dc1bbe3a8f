//! When the products have sold their units, for the counts that name an earlier moment.

use std::collections::VecDeque;

/// For each product, the milliseconds in which it has sold, each with its sold units before them.
/// It covers the confirmed records, and is rebuilt from them when an image is loaded.
#[derive(Default)]
pub(crate) struct SoldHistory {
    products: Vec<VecDeque<(u64, u64)>>,
    /// Whether `date_folded_orders` would change nothing.
    pub(super) is_dated: bool,
}

impl SoldHistory {
    #[inline]
    pub(super) fn add(&mut self, product_slot: u32, time_ms: u64, sold_before: u64) {
        let slot = product_slot as usize;
        if self.products.len() <= slot {
            self.products.resize_with(slot + 1, VecDeque::new);
        }
        if self.products[slot].back().is_none_or(|(last_ms, _)| *last_ms < time_ms) {
            self.products[slot].push_back((time_ms, sold_before));
        }
    }

    /// Forgets the paid orders up to this time.
    pub(super) fn forget(&mut self, product_slot: u32, time_ms: u64) {
        let Some(times) = self.products.get_mut(product_slot as usize) else { return };
        while times.pop_front_if(|(first_ms, _)| *first_ms <= time_ms).is_some() {}
        if times.len() <= times.capacity() / 4 {
            times.shrink_to(2 * times.len());
        }
    }

    /// The sold units before this time. `None` if nothing was sold since.
    pub(crate) fn sold_before(&self, product_slot: u32, time_ms: u64) -> Option<u64> {
        let times = self.products.get(product_slot as usize)?;
        times.get(times.partition_point(|(sold_ms, _)| *sold_ms < time_ms)).map(|(_, sold)| *sold)
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let entries: usize = self.products.iter().map(VecDeque::capacity).sum();
        (size_of_val(&self.products[..]) + entries * size_of::<(u64, u64)>()) as u64
    }
}
