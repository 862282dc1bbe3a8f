//! A table of rows in chunks. It can be frozen without copying any row. The number of a row is its
//! *slot*.
//!
//! The ledger owns its chunks exclusively until [`ChunkedTable::freeze`] shares them with an image.
//! Before the ledger writes to a shared chunk, it must own this chunk exclusively again. If the
//! image no longer uses the chunk, no copy is necessary. Otherwise the ledger copies this one
//! chunk. So a freeze copies one pointer per chunk. After it, only the first write to each chunk
//! needs atomic operations.
//!
//! Deliberately not here: the contents of rows, and which rows are in use.

use std::sync::Arc;

/// The slot that means "no row": the end of a list, an empty list, or no product.
pub(crate) const NO_ROW: u32 = u32::MAX;

/// A table in chunks of `N` rows, where `N` is a power of two.
pub(crate) struct ChunkedTable<T, const N: usize> {
    chunks: Vec<RowChunk<T>>,
    len: u32,
}

/// One chunk with capacity for `N` rows. Unused capacity is never written. To share a chunk, its
/// `Vec` is moved into an `Arc`, and later moved out again. This does not copy the rows.
enum RowChunk<T> {
    Owned(Vec<T>),
    Shared(Arc<Vec<T>>),
}

/// A frozen chunk: the slot of its first row, and the rows that existed at the freeze.
pub(crate) struct FrozenChunk<T> {
    pub(crate) first_row: u32,
    rows: Arc<Vec<T>>,
}

impl<T> FrozenChunk<T> {
    pub(crate) fn rows(&self) -> &[T] {
        &self.rows
    }
}

impl<T: Clone, const N: usize> ChunkedTable<T, N> {
    pub(crate) fn new() -> Self {
        const { assert!(N.is_power_of_two()) }
        Self { chunks: Vec::new(), len: 0 }
    }

    /// The number of rows.
    pub(crate) fn len(&self) -> u32 {
        self.len
    }

    /// The memory of all chunks in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        (self.chunks.len() * N * size_of::<T>()) as u64
    }

    /// Adds a row and returns its slot.
    pub(crate) fn push(&mut self, row: T) -> u32 {
        let slot = self.len;
        assert!(slot < NO_ROW, "the caller limits the number of rows");
        let chunk_index = slot as usize / N;
        if chunk_index == self.chunks.len() {
            self.chunks.push(RowChunk::Owned(Vec::with_capacity(N)));
        }
        self.owned_chunk(chunk_index).push(row);
        self.len += 1;
        slot
    }

    /// Removes and returns the last row. The table must have one.
    pub(crate) fn pop(&mut self) -> T {
        self.len = self.len.checked_sub(1).expect("the table has a row");
        let chunk = self.owned_chunk(self.len as usize / N);
        let row = chunk.pop().expect("the last chunk has a row");
        if chunk.is_empty() {
            self.chunks.pop();
        }
        row
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &T {
        let slot = slot as usize;
        match &self.chunks[slot / N] {
            RowChunk::Owned(rows) => &rows[slot % N],
            RowChunk::Shared(rows) => &rows[slot % N],
        }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut T {
        let slot = slot as usize;
        &mut self.owned_chunk(slot / N)[slot % N]
    }

    /// Returns the rows of a chunk for a change. If the chunk is shared with an image, this method
    /// first makes it exclusive.
    #[inline]
    fn owned_chunk(&mut self, chunk_index: usize) -> &mut Vec<T> {
        if let RowChunk::Shared(_) = self.chunks[chunk_index] {
            self.reclaim_chunk(chunk_index);
        }
        match &mut self.chunks[chunk_index] {
            RowChunk::Owned(rows) => rows,
            RowChunk::Shared(_) => unreachable!("the chunk was reclaimed above"),
        }
    }

    /// Iterates over all rows, in the order of their slots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flat_map(|chunk| match chunk {
            RowChunk::Owned(rows) => rows,
            RowChunk::Shared(rows) => &**rows,
        })
    }

    /// Like [`Self::freeze`], but copies the chunks that are not shared yet.
    pub(crate) fn copy(&self) -> Vec<FrozenChunk<T>> {
        let chunks = self.chunks.iter().map(|chunk| match chunk {
            RowChunk::Owned(rows) => Arc::new(rows.clone()),
            RowChunk::Shared(rows) => Arc::clone(rows),
        });
        chunks.zip(0..).map(|(rows, nth)| FrozenChunk { first_row: nth * N as u32, rows }).collect()
    }

    /// Shares every chunk with the caller.
    pub(crate) fn freeze(&mut self) -> Vec<FrozenChunk<T>> {
        for chunk in &mut self.chunks {
            if let RowChunk::Owned(rows) = chunk {
                *chunk = RowChunk::Shared(Arc::new(std::mem::take(rows)));
            }
        }
        self.copy()
    }

    /// Makes a shared chunk exclusive again. Copies its rows only if an image still uses them.
    #[cold]
    fn reclaim_chunk(&mut self, chunk_index: usize) {
        let RowChunk::Shared(shared) = &mut self.chunks[chunk_index] else { return };
        let rows = Arc::get_mut(shared).map(std::mem::take).unwrap_or_else(|| {
            let mut copy = Vec::with_capacity(N);
            copy.extend_from_slice(shared);
            copy
        });
        self.chunks[chunk_index] = RowChunk::Owned(rows);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frozen_rows_do_not_change() {
        let mut table = ChunkedTable::<u64, 4>::new();
        for row in 0..10 {
            table.push(row);
        }
        let frozen = table.freeze();
        *table.get_mut(1) = 100;
        table.push(10);
        let frozen_rows: Vec<u64> = frozen.iter().flat_map(|chunk| chunk.rows().to_vec()).collect();
        assert_eq!(frozen_rows, (0..10).collect::<Vec<_>>());
        assert_eq!(frozen.iter().map(|chunk| chunk.first_row).collect::<Vec<_>>(), [0, 4, 8]);
        let current_rows: Vec<u64> = table.iter().copied().collect();
        assert_eq!(current_rows, [0, 100, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    }

    #[test]
    fn a_write_reclaims_only_its_own_chunk() {
        let mut table = ChunkedTable::<u64, 4>::new();
        for row in 0..12 {
            table.push(row);
        }
        drop(table.freeze());
        *table.get_mut(5) = 50;
        let owned: Vec<bool> =
            table.chunks.iter().map(|chunk| matches!(chunk, RowChunk::Owned(_))).collect();
        assert_eq!(owned, [false, true, false]);
    }
}
