//! The rows of carts that have no slot of their own.
//!
//! After the first request of a purchase, the row of its cart says only when that came. Most
//! carts never get another one. So the record with the cart's key *carries* the row: it has a flag,
//! and this table has the time. The row gets a slot before it changes, and before its carrier is
//! freed or folded. It counts as a record in both forms, so no rule can tell them apart.

use std::sync::Arc;

use super::cart_row::CartRow;
use super::list::RECORDS_PER_CHUNK;
use super::row::OutcomeRecord;
use super::table::Orders;
use crate::tables::chunked_table::FrozenChunk;

/// The times of the carried rows, by the slot of their carrier. A clone shares the chunks.
#[derive(Clone, Default)]
pub(crate) struct CarriedCarts {
    /// The time for a slot means nothing unless its record has the flag.
    chunks: Vec<Option<Arc<[u64]>>>,
    len: u32,
}

impl CarriedCarts {
    pub(super) fn len(&self) -> u32 {
        self.len
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.chunks.iter().flatten().map(|times| size_of_val(&**times) as u64).sum()
    }

    /// The time for each carrier in a chunk, in the order of their slots.
    pub(crate) fn times_in(&self, chunk: &FrozenChunk<OutcomeRecord>) -> Vec<u64> {
        let Some(Some(times)) = self.chunks.get(chunk.first_row as usize / RECORDS_PER_CHUNK)
        else {
            return Vec::new();
        };
        let carriers = chunk.rows().iter().zip(&**times).filter(|(row, _)| row.carries_cart());
        carriers.map(|(_, time_ms)| *time_ms).collect()
    }

    #[inline]
    fn time_ms(&self, slot: u32) -> u64 {
        let times = self.chunks[slot as usize / RECORDS_PER_CHUNK].as_ref();
        times.expect("a carrier has a time")[slot as usize % RECORDS_PER_CHUNK]
    }

    #[inline]
    fn add(&mut self, slot: u32, time_ms: u64) {
        let number = slot as usize / RECORDS_PER_CHUNK;
        if number >= self.chunks.len() {
            self.chunks.resize(number + 1, None);
        }
        let zeros = || std::iter::repeat_n(0, RECORDS_PER_CHUNK).collect();
        let times = Arc::make_mut(self.chunks[number].get_or_insert_with(zeros));
        times[slot as usize % RECORDS_PER_CHUNK] = time_ms;
        self.len += 1;
    }
}

impl Orders {
    pub(crate) fn carried_carts(&self) -> &CarriedCarts {
        &self.carried_carts
    }

    /// The row of the cart whose first order has this id.
    #[inline]
    pub(crate) fn cart_row(&self, key: u128) -> Option<CartRow> {
        let slot = self.find_row(key, OutcomeRecord::has_cart)?;
        let record = self.get(slot);
        Some(if record.is_cart() { record.into() } else { self.carried_row(slot) })
    }

    /// The name that the row of a cart has. A carried row has none.
    pub(crate) fn name_in_cart_row(&self, key: u128) -> &[u8] {
        self.find_row(key, OutcomeRecord::is_cart).map_or(&[], |slot| self.texts.get(slot).id)
    }

    /// The slot of the row of a cart, for a change. A carried row gets one now.
    #[inline]
    pub(crate) fn open_cart_row(&mut self, key: u128) -> Option<u32> {
        let slot = self.find_row(key, OutcomeRecord::has_cart)?;
        Some(if self.get(slot).is_cart() { slot } else { self.separate_cart(slot) })
    }

    /// Adds the first row of a cart whose new hold is in the slot `head`. It needs format 5.
    #[inline]
    pub(crate) fn add_cart_row(&mut self, head: u32, row: CartRow) {
        if row == CartRow::after_first_request(self.get(head).id, row.changed_ms) {
            self.get_mut(head).set_carries_cart(true);
            self.carried_carts.add(head, row.changed_ms);
        } else {
            self.insert(row.into());
        }
    }

    /// Loads a time for each carrier from the slot `first` on. Returns whether their number fits.
    pub(crate) fn load_cart_times(
        &mut self,
        first: u32,
        mut times: impl Iterator<Item = u64>,
    ) -> bool {
        for slot in (first..self.rows.len()).filter(|slot| self.rows.get(*slot).carries_cart()) {
            let Some(time_ms) = times.next() else { return false };
            self.carried_carts.add(slot, time_ms);
        }
        times.next().is_none()
    }

    /// Gives the row that a record carries a slot of its own, and returns it.
    #[inline(never)]
    pub(super) fn separate_cart(&mut self, carrier: u32) -> u32 {
        let row = self.carried_row(carrier);
        self.get_mut(carrier).set_carries_cart(false);
        self.carried_carts.len -= 1;
        self.insert(row.into())
    }

    #[inline]
    fn carried_row(&self, slot: u32) -> CartRow {
        CartRow::after_first_request(self.get(slot).id, self.carried_carts.time_ms(slot))
    }
}
