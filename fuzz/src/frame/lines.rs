//! Decodes frames about lines, and encodes them again.

use sluice_protocol::line::{
    BeaconValueItem, ClaimItem, JoinLineItem, LineReply, PutLineItem, SignedReply,
};
use sluice_protocol::response::Answer;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{DecodeError, FrameKind};

use super::{read_answer, reencode_items, reply_items};

/// Decodes a body and encodes it again. The body of a reply is only decoded, and is returned
/// unchanged.
pub(super) fn reencode(kind: FrameKind, body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    match kind {
        // The decoder ignores the values of settings that are kept, so only the change is compared.
        FrameKind::PutLine => reencode_items(body, |item: &PutLineItem| {
            let (name, change) = (item.name, item.change());
            let again = PutLineItem::new(name, change, item.signing_key, item.ordering_key);
            assert_eq!(again.change(), change);
            *item
        }),
        FrameKind::RemoveLine | FrameKind::QueryLine => {
            reencode_items(body, |name: &SaleName| *name)
        }
        FrameKind::PutBeaconValue => reencode_items(body, |item: &BeaconValueItem| {
            let value = item.value.to_string().parse().expect("the text is valid");
            BeaconValueItem { name: item.name, value }
        }),
        FrameKind::JoinLine => reencode_items(body, |item: &JoinLineItem| {
            JoinLineItem::new(item.name, item.user(), item.tier)
        }),
        FrameKind::ClaimTicket => reencode_items(body, |item: &ClaimItem| {
            let parsed = item.place.to_string().parse().ok();
            assert_eq!(parsed, item.place.is_well_formed().then_some(item.place));
            ClaimItem::new(item.name, item.user(), item.quantity(), item.place)
        }),
        reply => {
            read_reply(reply, body);
            Ok(body.to_vec())
        }
    }
}

fn read_reply(kind: FrameKind, body: &[u8]) {
    match kind {
        FrameKind::QueryLineReply => reply_items(body).iter().for_each(read_line),
        FrameKind::JoinLineReply | FrameKind::ClaimTicketReply => {
            for item in reply_items::<SignedReply>(body) {
                let answer = *read_answer(&item.answer);
                assert_eq!(SignedReply::with_place(answer, item.place()), *item);
                assert_eq!(SignedReply::with_ticket(answer, item.ticket()), *item);
            }
        }
        _ => {
            for answer in reply_items::<Answer>(body) {
                read_answer(answer);
            }
        }
    }
}

/// Decodes the state of a line, and computes estimates from it, as a client does.
fn read_line(reply: &LineReply) {
    let Some(view) = reply.view() else { return };
    assert_eq!(LineReply::new(reply.answer, Some(&view)).view().as_ref(), Some(&view));
    let [position, ..] = reply.answer.numbers();
    for progress in &view.tiers {
        let now_ms = reply.answer.as_of().time_ms;
        let estimate = view.estimate_position(position, progress.tier, now_ms);
        let waits = [Some(estimate.wait_ms_min), estimate.wait_ms_likely, estimate.wait_ms_max];
        assert!(waits.iter().flatten().is_sorted(), "{estimate:?}");
    }
}
