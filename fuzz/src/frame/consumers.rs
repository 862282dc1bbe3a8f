//! Decodes the items and rows of consumers and of group administration, and encodes them again.

use sluice_protocol::consumer_request::{AckItem, FetchItem, MemberItem, NakItem, QueryStreamItem};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupRecord, GroupReply, GroupView, MemberReply,
};
use sluice_protocol::event::{EVENT_LEN, EventRecord};
use sluice_protocol::group::{GroupNameItem, JoinOrSeekItem, PutGroupItem};
use zerocopy::FromBytes;

use super::read_answer;

pub(super) fn reencode_put_group(item: &PutGroupItem) -> PutGroupItem {
    PutGroupItem::new(item.name(), item.start_after(), &item.settings()).keeping(item.kept())
}

pub(super) fn reencode_group_name(item: &GroupNameItem) -> GroupNameItem {
    GroupNameItem::new(item.name())
}

pub(super) fn reencode_join_or_seek(item: &JoinOrSeekItem) -> JoinOrSeekItem {
    JoinOrSeekItem::new(item.name(), item.member_or_sequence())
}

pub(super) fn reencode_query_stream(item: &QueryStreamItem) -> QueryStreamItem {
    QueryStreamItem::new(item.time_ms())
}

pub(super) fn reencode_member(item: &MemberItem) -> MemberItem {
    MemberItem::new(item.group_id(), item.member_id())
}

pub(super) fn reencode_ack(item: &AckItem) -> AckItem {
    AckItem::new(item.member, item.epoch(), item.partitions(), item.upto())
}

pub(super) fn reencode_fetch(item: &FetchItem) -> FetchItem {
    FetchItem::new(item.member, item.epoch())
        .starting_after(item.scanned_upto(), item.last_redrive())
        .with_events_max(item.events_max())
        .with_wait_ms(item.wait_ms())
}

pub(super) fn reencode_nak(item: &NakItem) -> NakItem {
    let reencoded = NakItem::new(item.member, item.epoch(), item.event, item.cause())
        .with_delay_ms(item.delay_ms());
    if item.is_permanent() { reencoded.without_retry() } else { reencoded }
}

pub(super) fn read_group(row: &GroupReply) {
    read_answer(&row.answer);
    let view = GroupView::from(row.record);
    assert_eq!(GroupView::from(GroupRecord::from(view)), view);
}

pub(super) fn read_member(row: &MemberReply) {
    read_answer(&row.answer);
}

pub(super) fn read_dead_letter(row: &DeadLetterReply) {
    read_answer(&row.answer);
    let _ = row.event.event();
}

pub(super) fn read_delivery(body: &[u8]) {
    let (header, events) = DeliveryHeader::read_from_prefix(body).expect("a reply has a header");
    read_answer(&header.answer);
    for bytes in events.as_chunks::<EVENT_LEN>().0 {
        let event =
            EventRecord::read_from_bytes(bytes).expect("each chunk has the length of an event");
        let reencoded = event.event().map(|view| EventRecord::from(view).without_delivery_state());
        assert!(reencoded.is_none_or(|reencoded| reencoded.event() == event.event()));
    }
}
