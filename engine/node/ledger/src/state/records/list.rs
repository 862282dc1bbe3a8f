//! Doubly linked lists of records. The links are fields of the rows. So a list allocates no memory,
//! and each operation takes constant time.

use rkyv::{Archive, Deserialize, Serialize};

use super::row::OutcomeRecord;
use crate::containers::{ChunkedTable, NO_ROW};

/// The number of rows in a chunk. They take 256 KiB. A write to a chunk that an image still uses
/// copies the whole chunk.
#[cfg(not(fuzzing))]
pub(crate) const RECORDS_PER_CHUNK: usize = 4096;

/// Small, so that a fuzzer with few records uses several chunks and copies little.
#[cfg(fuzzing)]
pub(crate) const RECORDS_PER_CHUNK: usize = 8;

/// The rows of all records.
pub(crate) type RecordRows = ChunkedTable<OutcomeRecord, RECORDS_PER_CHUNK>;

/// The slots of the first and the last record of a list, and its length.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordList {
    pub(crate) head: u32,
    pub(crate) tail: u32,
    pub(crate) len: u32,
}

impl Default for RecordList {
    fn default() -> Self {
        Self { head: NO_ROW, tail: NO_ROW, len: 0 }
    }
}

impl RecordList {
    #[inline]
    pub(crate) fn first(self, rows: &RecordRows) -> Option<&OutcomeRecord> {
        (self.len > 0).then(|| rows.get(self.head))
    }

    /// Appends a record that is in no list.
    #[inline]
    pub(super) fn push(&mut self, rows: &mut RecordRows, slot: u32) {
        self.append(rows, Self { head: slot, tail: slot, len: 1 });
    }

    /// Appends all records of another list.
    #[inline]
    pub(super) fn append(&mut self, rows: &mut RecordRows, other: Self) {
        if self.len == 0 {
            *self = other;
        } else if other.len > 0 {
            rows.link_after(self.tail, other.head);
            self.tail = other.tail;
            self.len += other.len;
        }
    }

    /// Removes a record of this list, at any position.
    #[inline]
    pub(super) fn remove(&mut self, rows: &mut RecordRows, slot: u32) {
        let (prev, next) = rows.unlink(slot);
        if prev == NO_ROW {
            self.head = next;
        }
        if next == NO_ROW {
            self.tail = prev;
        }
        self.len -= 1;
    }
}

impl RecordRows {
    /// The first portion of the folded record with this portion, and the number of this one.
    pub(crate) fn place_in_folded(&self, slot: u32) -> (u32, u16) {
        let mut first = slot;
        let mut number: u16 = 1;
        while !self.get(first).folded_portion().is_first && self.get(first).prev != NO_ROW {
            first = self.get(first).prev;
            number = number.saturating_add(1);
        }
        (first, number)
    }

    /// Links the record in `slot` after `last`. Returns `slot`, which is the new end of the list.
    /// The record must be in no list. If `last` is [`NO_ROW`], a new list starts with the record.
    #[inline]
    pub(super) fn link_after(&mut self, last: u32, slot: u32) -> u32 {
        self.get_mut(slot).prev = last;
        if last != NO_ROW {
            self.get_mut(last).next = slot;
        }
        slot
    }

    /// Removes a record from its list, and returns its neighbours. The caller must update the ends
    /// of the list.
    #[inline]
    pub(super) fn unlink(&mut self, slot: u32) -> (u32, u32) {
        let row = self.get_mut(slot);
        let prev = std::mem::replace(&mut row.prev, NO_ROW);
        let next = std::mem::replace(&mut row.next, NO_ROW);
        if prev != NO_ROW {
            self.get_mut(prev).next = next;
        }
        if next != NO_ROW {
            self.get_mut(next).prev = prev;
        }
        (prev, next)
    }
}
