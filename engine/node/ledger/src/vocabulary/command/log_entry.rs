//! The entries of the log, from which the ledger is built.

use bytes::Bytes;

/// The largest encoded entry in bytes. The log store relies on this limit.
pub const ENTRY_BYTES_MAX: usize = 64 * 1024;

/// One entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    /// The log index. Indexes have no gaps.
    pub index: u64,
    /// The Raft term in which the entry was proposed.
    pub term: u64,
    /// The kind of `data`.
    pub kind: EntryKind,
    /// The proposed bytes. Empty in the first entry of a new leader.
    pub data: Bytes,
}

/// The kind of data in an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum EntryKind {
    /// An [`EntryPayload`](crate::command::EntryPayload), or nothing in the first entry of
    /// a new leader.
    Normal = 0,
    /// A change of the membership: Raft's `ConfChangeV2`, in protobuf.
    Membership = 1,
}
