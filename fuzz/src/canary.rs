//! A target that must fail: a frame parser with one planted bug. The bug exists only in this file.
//!
//! If a fuzzer does not find the bug, the fuzzer does not work. For example, it gets no coverage
//! data, its inputs do not reach the target, or it does not report failures. So `fuzz/run smoke`
//! fails if this target passes. Only a frame of the right kind and length triggers the bug, and it
//! must contain a certain 32-bit number at the right position. Random inputs will not do this, but
//! a fuzzer that traces comparisons finds such a frame soon.

use sluice_protocol::FrameType;
use sluice_protocol::header::Header;
use sluice_protocol::operation::Operation;

use crate::reference;

const ITEM_LEN: usize = 24;

/// The cancel reason that triggers the bug.
const REASON: u32 = 0x0bad_cafe;

/// Parses the input with the buggy parser and compares the result with a correct one.
pub fn target(data: &[u8]) {
    let mut bytes = data.to_vec();
    // The number of items and the budget are set to valid values, so that the fuzzer does not have
    // to find them.
    if let Some((header, body)) = bytes.split_at_mut_checked(reference::HEADER_LEN) {
        let count = (body.len() / ITEM_LEN) as u16;
        header[10..12].copy_from_slice(&count.to_le_bytes());
        header[12..16].fill(0);
    }
    reference::correct_header(&mut bytes);
    let Ok(Some(header)) = Header::parse(&bytes) else { return };
    if header.kind != FrameType::Request(Operation::Confirm) || header.check_body(&bytes).is_err() {
        return;
    }
    let body = &bytes[reference::HEADER_LEN..][..ITEM_LEN * usize::from(header.count)];
    let expected: Vec<u64> =
        body.chunks(ITEM_LEN).map(|item| reference::number(&item[..16])).collect();
    assert_eq!(ids(body).len(), expected.len(), "canary: the planted bug was found");
}

/// Returns the ids of the items. This function contains the bug: if an item between the first and
/// the last one has the reason [`REASON`], one byte too many is skipped after it. So the last id is
/// lost.
fn ids(body: &[u8]) -> Vec<u64> {
    let mut ids = Vec::new();
    let mut at = 0;
    while let Some(item) = body.get(at..at + ITEM_LEN) {
        let triggers_bug = !ids.is_empty() && item[16..20] == REASON.to_le_bytes();
        ids.push(reference::number(&item[..16]));
        at += ITEM_LEN + usize::from(triggers_bug);
    }
    ids
}
