//! The progress of a sink in each partition.

use sluice_client::Event;
use sluice_protocol::event::{PARTITIONS, partition_of};

/// A row of the table of cursors: the partition, `began_after` and `done_through`.
pub type CursorRow = (usize, u64, u64);

/// A sequence for each partition.
pub type Cursors = [u64; PARTITIONS as usize];

/// Returns the greater of the two cursors of each partition.
pub fn greatest(first: &Cursors, second: &Cursors) -> Cursors {
    std::array::from_fn(|partition| first[partition].max(second[partition]))
}

/// The progress of all partitions of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionProgress {
    pub began_after: [u64; PARTITIONS as usize],
    pub done_through: [u64; PARTITIONS as usize],
}

impl PartitionProgress {
    /// Returns `None` unless there is a row for each partition.
    pub fn from_rows(rows: &[CursorRow]) -> Option<Self> {
        let zeros = [0; PARTITIONS as usize];
        let mut progress = Self { began_after: zeros, done_through: zeros };
        for &(partition, began_after, done_through) in rows {
            *progress.began_after.get_mut(partition)? = began_after;
            progress.done_through[partition] = done_through;
        }
        (rows.len() == zeros.len()).then_some(progress)
    }

    /// Returns the smallest `began_after`. In some partitions the sink may have started after a
    /// later sequence.
    pub fn began_after(&self) -> u64 {
        self.began_after.iter().copied().min().unwrap_or(0)
    }

    /// Returns the sequence up to which all partitions are processed.
    pub fn min_done_through(&self) -> u64 {
        self.done_through.iter().copied().min().unwrap_or(0)
    }

    /// Returns the largest processed sequence of any partition.
    pub fn max_done_through(&self) -> u64 {
        self.done_through.iter().copied().max().unwrap_or(0)
    }
}

/// Returns the partition of an event as an index.
pub fn partition_index(event: &Event) -> usize {
    partition_of(event.product) as usize
}
