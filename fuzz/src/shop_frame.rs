//! Reads arbitrary bytes as a shop's frame.
//!
//! The port must accept exactly the frames that `docs/reference/shop-frame.md` describes, and give
//! each call one answer. The items that it makes must be valid on the native port, since a follower
//! passes them on there. Deliberately not here: the decisions. Each cart is sold out.

use serde_json::Value;
use sluice_adapter::ports::FrameProbe;
use sluice_protocol::limits::{ITEMS_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, FrameType};

/// The fuzz target.
pub fn target(data: &[u8]) {
    match (FrameProbe::default().answer(data, refuse), count_calls(data)) {
        (Ok(response), Some(calls)) => assert_eq!(count_documents(&response), Some(calls)),
        (Ok(_), None) => panic!("the port has accepted bytes that are no frame"),
        (Err(problem), calls) => {
            assert_eq!(problem.document()["status"], if calls.is_some() { 503 } else { 400 });
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the probe gives the texts away")]
fn refuse(items: RequestItems<'_>, texts: TextList) -> (Vec<Answer>, TextList) {
    let mut encoded = Vec::new();
    texts.encode(items.len(), &mut encoded);
    assert!(items.len() <= ITEMS_MAX && items.bytes().len() + encoded.len() <= REQUEST_BODY_MAX);
    let decoded = TextList::decode(&encoded, items.len()).expect("the texts are valid");
    let allowed = FrameType::Request(items.operation()).texts();
    decoded.check(allowed).expect("the operation has such texts");
    let answer = match items {
        RequestItems::Settle(_) | RequestItems::AnnouncePayment(_) => Answer::busy(1),
        _ => Answer::sold_out(LedgerPosition { index: 1, time_ms: 1 }),
    };
    (vec![answer; items.len()], TextList::new())
}

fn count_calls(mut frame: &[u8]) -> Option<usize> {
    let rest = &mut frame;
    let mut products = 0;
    for calls in 1..=256 {
        let kind = *rest.split_off_first().filter(|kind| (1..=3).contains(*kind))?;
        for _ in 0..if kind == 2 { 1 } else { 2 } {
            text(rest)?;
        }
        for _ in 0..if kind == 1 { number(rest)? } else { 0 } {
            if number(rest).filter(|index| *index <= products)? == products {
                products += 1;
                text(rest)?;
            }
            text(rest)?;
        }
        for _ in 0..2 * number(rest)? {
            text(rest)?;
        }
        if rest.is_empty() {
            return Some(calls);
        }
    }
    None
}

fn count_documents(mut response: &[u8]) -> Option<usize> {
    let rest = &mut response;
    let mut shared = 0;
    let mut answers = 0;
    while !rest.is_empty() {
        if number(rest)?.checked_sub(2).filter(|index| *index <= shared)? == shared {
            let document: Value = serde_json::from_slice(text(rest)?).ok()?;
            assert!(document["code"].is_string(), "{document}");
            shared += 1;
        }
        answers += 1;
    }
    Some(answers)
}

fn text<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = number(rest)?;
    rest.split_off(..len)
}

fn number(rest: &mut &[u8]) -> Option<usize> {
    let last = rest.iter().take(3).position(|byte| *byte < 0x80)?;
    let bytes = rest.split_off(..=last)?.iter().rev();
    Some(bytes.fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f)))
}
