//! The first record of a statement, which also has its version.

use std::ops::RangeInclusive;

use sluice_protocol::{ClusterId, NodeId};
use zerocopy::little_endian::{U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::error::StatementIntegrityError;
use super::record::{RECORD_LEN, parse};

const MAGIC: [u8; 7] = *b"SLUSTMT";
const HEADER: u8 = 1;

/// Identifies a statement: the cluster, the node, and the last event that it includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementHeader {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node that produced the statement.
    pub node: NodeId,
    /// The sequence of the last event that the statement includes.
    pub sequence: u64,
    /// The log index of that event. 0 if the node no longer has the event, or if there was none.
    pub index: u64,
    /// The ledger time of that event, in milliseconds since 1970. 0 if `index` is 0.
    pub time_ms: u64,
}

/// The first record of a statement: an encoded [`StatementHeader`].
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct HeaderRecord {
    magic: [u8; 7],
    version_digit: u8,
    cluster: U128,
    node: U64,
    sequence: U64,
    index: U64,
    time_ms: U64,
    kind: u8,
    reserved: [u8; 7],
}

impl HeaderRecord {
    pub(super) fn new(header: &StatementHeader, version: u8) -> Self {
        Self {
            magic: MAGIC,
            version_digit: b'0' + version,
            cluster: U128::new(header.cluster.0),
            node: U64::new(header.node.0),
            sequence: U64::new(header.sequence),
            index: U64::new(header.index),
            time_ms: U64::new(header.time_ms),
            kind: HEADER,
            reserved: [0; 7],
        }
    }
}

/// Returns the header and its version, which must be one of these.
pub(super) fn parse_header(
    bytes: &[u8; RECORD_LEN],
    versions: RangeInclusive<u8>,
) -> Result<(StatementHeader, u8), StatementIntegrityError> {
    let record = parse::<HeaderRecord>(bytes);
    let version = record.version_digit.wrapping_sub(b'0');
    if record.magic != MAGIC || !versions.contains(&version) || record.kind != HEADER {
        return Err(StatementIntegrityError::Damaged(
            "the header is not that of a stock statement of this version",
        ));
    }
    let header = StatementHeader {
        cluster: ClusterId(record.cluster.get()),
        node: NodeId(record.node.get()),
        sequence: record.sequence.get(),
        index: record.index.get(),
        time_ms: record.time_ms.get(),
    };
    Ok((header, version))
}
