//! The memory of one shard of a hash table: an array that keeps its first allocation when it grows.
//!
//! A table is created on the thread that loads the ledger, and grows on the thread that applies
//! entries. The allocator has a separate heap for each thread. If a shard freed its first
//! allocation, this memory would stay resident, and no growing shard could use it.
//!
//! Deliberately not here: the contents of a line (`sharded_table`).

use std::ops::{Index, IndexMut};

use prefetch_index::prefetch_index;

/// The lines of a shard, numbered from 0.
pub(super) struct ShardLines<L> {
    /// The lines with which the shard was created, and all later ones.
    parts: [Box<[L]>; 2],
}

impl<L: Copy> ShardLines<L> {
    /// Creates `len` copies of `empty`.
    pub(super) fn new(len: usize, empty: L) -> Self {
        Self { parts: [vec![empty; len].into(), Box::default()] }
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        self.parts[0].len() + self.parts[1].len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &L> {
        self.parts.iter().flatten()
    }

    /// Starts to load a line into the processor cache. The line need not exist.
    #[inline]
    pub(super) fn prefetch(&self, line: usize) {
        let (part, offset) = self.locate(line);
        prefetch_index(&self.parts[part], offset);
    }

    /// Replaces the lines with `len` copies of `empty`, and returns the old lines. `len` must not
    /// be less than the current length.
    pub(super) fn grow_and_take(&mut self, len: usize, empty: L) -> Vec<L> {
        let old = self.parts.concat();
        self.parts[0].fill(empty);
        // Free the old part first, so that the allocator can use its memory for the new one.
        self.parts[1] = Box::default();
        self.parts[1] = vec![empty; len - self.parts[0].len()].into();
        old
    }

    /// The part that contains a line, and the position in this part. It uses no branch, because the
    /// processor cannot predict the part.
    #[inline]
    fn locate(&self, line: usize) -> (usize, usize) {
        let first_len = self.parts[0].len();
        let second = (1, line.wrapping_sub(first_len));
        std::hint::select_unpredictable(line < first_len, (0, line), second)
    }
}

impl<L: Copy> Index<usize> for ShardLines<L> {
    type Output = L;

    #[inline]
    fn index(&self, line: usize) -> &L {
        let (part, offset) = self.locate(line);
        &self.parts[part][offset]
    }
}

impl<L: Copy> IndexMut<usize> for ShardLines<L> {
    #[inline]
    fn index_mut(&mut self, line: usize) -> &mut L {
        let (part, offset) = self.locate(line);
        &mut self.parts[part][offset]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_returns_the_old_lines_and_keeps_the_first_allocation() {
        let mut lines = ShardLines::new(2, 0);
        let first_address = std::ptr::from_ref(&lines[0]);
        for len in [3, 5, 9] {
            let numbers: Vec<usize> = (1..=lines.len()).collect();
            numbers.iter().for_each(|number| lines[number - 1] = *number);
            assert_eq!(lines.grow_and_take(len, 0), numbers);
            assert_eq!(lines.iter().copied().collect::<Vec<_>>(), vec![0; len]);
            assert_eq!(std::ptr::from_ref(&lines[0]), first_address);
        }
    }
}
