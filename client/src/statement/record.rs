//! What all records of an encoded statement have in common.

use zerocopy::{FromBytes, Unaligned};

/// The size of each record in bytes.
pub const RECORD_LEN: usize = 64;

pub(super) fn parse<T: FromBytes + Unaligned>(bytes: &[u8; RECORD_LEN]) -> T {
    T::read_from_bytes(bytes).expect("each record type has RECORD_LEN bytes")
}
