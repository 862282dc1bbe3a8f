//! The first record of a statement, which also has its version.

use sluice_protocol::{ClusterId, NodeId};
use zerocopy::little_endian::{U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::error::StatementIntegrityError;
use super::record::{RECORD_LEN, parse};

const MAGIC: [u8; 7] = *b"SLUSTMT";
const VERSION_DIGIT: u8 = b'4';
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
    pub(super) fn new(header: &StatementHeader) -> Self {
        Self {
            magic: MAGIC,
            version_digit: VERSION_DIGIT,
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

pub(super) fn parse_header(
    bytes: &[u8; RECORD_LEN],
) -> Result<StatementHeader, StatementIntegrityError> {
    let record = parse::<HeaderRecord>(bytes);
    if record.magic != MAGIC || record.version_digit != VERSION_DIGIT || record.kind != HEADER {
        return Err(StatementIntegrityError::Damaged(
            "the header is not that of a stock statement of this version",
        ));
    }
    Ok(StatementHeader {
        cluster: ClusterId(record.cluster.get()),
        node: NodeId(record.node.get()),
        sequence: record.sequence.get(),
        index: record.index.get(),
        time_ms: record.time_ms.get(),
    })
}
