//! Decodes the items and rows about lines, and encodes them again.

use sluice_protocol::line::{
    BeaconValueItem, ClaimItem, JoinLineItem, LineReply, PutLineItem, SignedReply,
};

use super::read_answer;

/// The decoder ignores the values of settings that are kept, so only the change is compared.
pub(super) fn reencode_put_line(item: &PutLineItem) -> PutLineItem {
    let change = item.change();
    let again = PutLineItem::new(item.name, change, item.signing_key, item.ordering_key);
    assert_eq!(again.change(), change);
    *item
}

pub(super) fn reencode_beacon_value(item: &BeaconValueItem) -> BeaconValueItem {
    let value = item.value.to_string().parse().expect("the text is valid");
    BeaconValueItem { name: item.name, value }
}

pub(super) fn reencode_join(item: &JoinLineItem) -> JoinLineItem {
    JoinLineItem::new(item.name, item.user(), item.tier)
}

pub(super) fn reencode_claim(item: &ClaimItem) -> ClaimItem {
    let parsed = item.place.to_string().parse().ok();
    assert_eq!(parsed, item.place.is_well_formed().then_some(item.place));
    ClaimItem::new(item.name, item.user(), item.quantity(), item.place)
}

pub(super) fn read_signed(row: &SignedReply) {
    read_answer(&row.answer);
    assert_eq!(SignedReply::with_place(row.answer, row.place()), *row);
    assert_eq!(SignedReply::with_ticket(row.answer, row.ticket()), *row);
}

/// Decodes the state of a line, and computes estimates from it, as a client does.
pub(super) fn read_line(reply: &LineReply) {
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
