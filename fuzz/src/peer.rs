//! Parses arbitrary bytes as a message from a peer. The parser must reject them, or return a
//! message that has the same value after it is encoded and parsed again.
//!
//! If the first byte is odd, the other bytes are parsed unchanged. Otherwise they are a message
//! without its version and checksum. The target adds both, so that the fuzzer reaches the code
//! after these checks. Deliberately not here: how a replica handles a message.

use bytes::Bytes;
use sluice_core::replica::peer::Envelope;

use crate::allocations;

/// Number of bytes that parsing may allocate for each byte of the message. Decoded values are
/// larger than their encoding: for example, each log entry becomes a struct of raft-rs.
const ALLOCATED_PER_BYTE: u64 = 16;

/// Number of bytes that parsing may allocate in addition, even for a short message.
const ALLOCATED_MAX: u64 = 4096;

/// Parses the input as a peer message, and checks the result and the allocated memory.
pub fn target(data: &[u8]) {
    let Some((mode, input)) = data.split_first() else { return };
    let bytes = Bytes::from(if mode & 1 == 1 { input.to_vec() } else { with_header(input) });
    let (result, allocated) = allocations::allocated_by(|| Envelope::decode(bytes.clone()));
    assert!(
        allocated <= ALLOCATED_MAX + ALLOCATED_PER_BYTE * bytes.len() as u64,
        "{allocated} bytes were allocated to parse a message of {} bytes",
        bytes.len()
    );
    let Ok(envelope) = result else { return };
    // The check may reject the message, but it must not panic.
    let _ = envelope.check();
    let encoded = envelope.encode();
    assert_eq!(Envelope::decode(encoded).as_ref(), Ok(&envelope));
}

/// Returns a message with the current version and a valid checksum. The input starts with the kind
/// of the message.
fn with_header(input: &[u8]) -> Vec<u8> {
    let (kind, body) = input.split_first().unwrap_or((&0, &[]));
    let mut bytes = vec![1, *kind, 0, 0];
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&bytes);
    hasher.update(body);
    bytes.extend_from_slice(&hasher.finalize().to_le_bytes());
    bytes.extend_from_slice(body);
    bytes
}
