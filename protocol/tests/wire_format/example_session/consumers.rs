//! The second half of the example: an order system reads the events of the sale as a consumer
//! group, fails to process one of them, and leaves.
//!
//! Deliberately not here: the sale, and the properties of all frames (`example_session.rs`).

use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, GroupView, MemberReply,
};
use sluice_protocol::event::{Event, EventKind, EventRecord};
use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::limits::GROUP_PRODUCTS_MAX;
use sluice_protocol::operation::Operation::*;
use sluice_protocol::request;
use sluice_protocol::response::{self, Answer, LedgerPosition, Status};
use sluice_protocol::{PROTOCOL_VERSION_MAX, ProductId, ReservationId, UserId};
use zerocopy::{FromBytes, IntoBytes};

use super::{ANNA, ANNAS, CLEO, CLEOS, NOON, SHOES, at, body_of, encode, frame};

const GROUP: u32 = 1;
const MEMBER: u64 = 0x9d2c_5681_f3a0_b7e4;
const EPOCH: u64 = 1;
const ALL_PARTITIONS: u64 = u64::MAX;
/// An application-defined code for the cause of the failure.
const CAUSE: u32 = 7;
const DELAY_MS: u32 = 500;

fn orders() -> GroupName {
    GroupName::new("orders").expect("the name is valid")
}

/// Same as [`at`], but `DELAY_MS` later. For the log entries after the retry of the failed event.
fn delayed(index: u64) -> LedgerPosition {
    LedgerPosition { index, time_ms: NOON + u64::from(DELAY_MS) + index }
}

fn settings() -> GroupSettings {
    let mut products = [ProductId(0); GROUP_PRODUCTS_MAX];
    products[0] = SHOES;
    let kinds = [EventKind::Reserved, EventKind::Confirmed, EventKind::Cancelled];
    GroupSettings {
        kinds: kinds.into_iter().fold(0, |mask, kind| mask | kind.bit()),
        products,
        attempts_max: 2,
        retry_delay_ms: 1_000,
        retry_delay_ms_max: 60_000,
        session_timeout_ms: 10_000,
        dead_letter_cancel_reason: Some(99),
        backlog_max: 1_000_000,
        admission_lag_max: 5_000,
    }
}

fn event(sequence: u64, kind: EventKind, user: UserId, quantity: u64, id: ReservationId) -> Event {
    let LedgerPosition { index, time_ms } = at(sequence);
    Event { sequence, index, time_ms, kind, product: SHOES, user, quantity, id, detail: 0 }
}

fn annas_event() -> Event {
    event(5, EventKind::Confirmed, ANNA, 1, ANNAS)
}

fn cleos_event() -> Event {
    Event { detail: 17, ..event(6, EventKind::Cancelled, CLEO, 2, CLEOS) }
}

fn member_item() -> MemberItem {
    MemberItem::new(GROUP, MEMBER)
}

/// The header of a fetch reply. The stream has events 1 to 9, and the fetch scanned all of them.
fn header(at: LedgerPosition, last_redrive: u64) -> DeliveryHeader {
    DeliveryHeader::new(Answer::delivery(at, 9, 9, 1), EPOCH, ALL_PARTITIONS, last_redrive)
}

fn delivery(correlation: u64, header: DeliveryHeader, events: &[EventRecord]) -> Vec<u8> {
    let body = [header.as_bytes(), events.as_bytes()].concat();
    frame(Reply(Fetch), PROTOCOL_VERSION_MAX, 1 + events.len() as u16, 0, correlation, &body)
}

fn nak() -> NakItem {
    NakItem::new(member_item(), EPOCH, cleos_event().into(), CAUSE).with_delay_ms(DELAY_MS)
}

fn group_view() -> GroupView {
    GroupView {
        id: GROUP,
        name: orders(),
        settings: settings(),
        cursor: 5,
        epoch: EPOCH,
        members: 1,
        dead_letters: 1,
        failed_deliveries: 2,
        oldest_unacked_ms: NOON + 6,
        ack_rate_milli: 2_000,
    }
}

fn dead_letter() -> DeadLetterReply {
    let event = EventRecord::from(cleos_event()).with_delivery_state(2, false);
    DeadLetterReply::new(Answer::done(delayed(15), 0), event, delayed(15).time_ms, CAUSE, 0)
}

fn member_reply() -> MemberReply {
    MemberReply::new(Answer::done(delayed(15), 9), MEMBER, ALL_PARTITIONS, EPOCH, 5)
}

/// All frames of this half: create a group, join it, read, acknowledge one event, fail to process
/// the next one, and remove everything.
pub(super) fn example_frames() -> Vec<(&'static str, Vec<u8>)> {
    let mut frames = reading();
    frames.extend(managing());
    frames
}

fn reading() -> Vec<(&'static str, Vec<u8>)> {
    let fetch = FetchItem::new(member_item(), EPOCH).with_events_max(100).with_wait_ms(5_000);
    let events: [EventRecord; 2] = [annas_event().into(), cleos_event().into()];
    vec![
        (
            "put-group",
            encode(Request(PutGroup), 14, &[PutGroupItem::new(orders(), 4, &settings())]),
        ),
        (
            "put-group-reply",
            encode(Reply(PutGroup), 14, &[Answer::group_info(at(11), GROUP, 4, 0)]),
        ),
        ("query-stream", encode(Request(QueryStream), 15, &[QueryStreamItem::new(NOON + 5)])),
        (
            "query-stream-reply",
            encode(Reply(QueryStream), 15, &[Answer::delivery(at(11), 1, 9, 5)]),
        ),
        ("join", encode(Request(Join), 16, &[JoinOrSeekItem::new(orders(), MEMBER)])),
        (
            "join-reply",
            encode(Reply(Join), 16, &[Answer::group_info(at(12), GROUP, EPOCH, ALL_PARTITIONS)]),
        ),
        (
            "query-queue-position",
            encode(
                Request(QueryQueuePosition),
                17,
                &[DeadLetterItem::queue_position(GROUP, 6, SHOES)],
            ),
        ),
        (
            "query-queue-position-reply",
            encode(Reply(QueryQueuePosition), 17, &[Answer::queue_position(at(12), 1, 0, 4)]),
        ),
        ("fetch", encode(Request(Fetch), 18, &[fetch])),
        ("fetch-reply", delivery(18, header(at(12), 0), &events)),
        ("ack", encode(Request(Ack), 19, &[AckItem::new(member_item(), EPOCH, ALL_PARTITIONS, 5)])),
        ("ack-reply", encode(Reply(Ack), 19, &[Answer::done(at(13), 0)])),
        ("nak", encode(Request(Nak), 20, &[nak()])),
        ("nak-reply", encode(Reply(Nak), 20, &[retried()])),
        ("nak-again", encode(Request(Nak), 21, &[nak()])),
        ("nak-again-reply", encode(Reply(Nak), 21, &[Answer::parked(delayed(15), 2)])),
    ]
}

fn retried() -> Answer {
    Answer::retried(at(14), 1, at(14).time_ms + u64::from(DELAY_MS))
}

fn managing() -> Vec<(&'static str, Vec<u8>)> {
    let fetch = FetchItem::new(member_item(), EPOCH)
        .starting_after(9, 0)
        .with_events_max(100)
        .with_wait_ms(5_000);
    let redriven = EventRecord::from(cleos_event()).with_delivery_state(2, true);
    let group_reply = GroupReply::from((Answer::done(delayed(15), 9), Some(group_view())));
    let done = |index| Answer::done(delayed(index), 0);
    vec![
        (
            "list-dead-letters",
            encode(Request(ListDeadLetters), 22, &[DeadLetterItem::page(GROUP, 0, 100)]),
        ),
        ("list-dead-letters-reply", encode(Reply(ListDeadLetters), 22, &[dead_letter()])),
        ("list-groups", encode(Request(ListGroups), 23, &[GroupNameItem::new(GroupName::NONE)])),
        ("list-groups-reply", encode(Reply(ListGroups), 23, &[group_reply])),
        ("list-members", encode(Request(ListMembers), 24, &[GroupNameItem::new(orders())])),
        ("list-members-reply", encode(Reply(ListMembers), 24, &[member_reply()])),
        ("redrive", encode(Request(Redrive), 25, &[DeadLetterItem::new(GROUP, 6)])),
        ("redrive-reply", encode(Reply(Redrive), 25, &[done(16)])),
        ("fetch-redriven", encode(Request(Fetch), 26, &[fetch])),
        ("fetch-redriven-reply", delivery(26, header(delayed(16), 1), &[redriven])),
        ("drop-dead-letter", encode(Request(DropDeadLetter), 27, &[DeadLetterItem::new(GROUP, 6)])),
        ("drop-dead-letter-reply", encode(Reply(DropDeadLetter), 27, &[done(17)])),
        ("seek-group", encode(Request(SeekGroup), 28, &[JoinOrSeekItem::new(orders(), 4)])),
        (
            "seek-group-reply",
            encode(Reply(SeekGroup), 28, &[Answer::group_info(delayed(18), GROUP, 4, 0)]),
        ),
        ("leave", encode(Request(Leave), 29, &[member_item()])),
        ("leave-reply", encode(Reply(Leave), 29, &[done(19)])),
        ("remove-group", encode(Request(RemoveGroup), 30, &[GroupNameItem::new(orders())])),
        ("remove-group-reply", encode(Reply(RemoveGroup), 30, &[done(20)])),
    ]
}

/// The frames of this half. They must not change.
pub(super) const GOLDEN: &[(&str, &str)] = &[
    (
        "put-group",
        "534c4331a800000030070100000000000e0000000000000000000000f0aeadd36f726465727300000000000000000000\
         0000000000000000000000000000000004000000000000000e000000010000006300000002000000e803000060ea0000\
         102700000000000040420f000000000088130000000000002a0000000000000000000000000000000000000000000000\
         000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000\
         0000000000000000",
    ),
    (
        "put-group-reply",
        "534c433130000000b0070100000000000e0000000000000000000000cc05a51b07000000000000000b00000000000000\
         0bae7acaa1010000010000000000000004000000000000000000000000000000",
    ),
    (
        "query-stream",
        "534c43311000000035070100000000000f00000000000000000000006276837f05ae7acaa10100000000000000000000",
    ),
    (
        "query-stream-reply",
        "534c433130000000b5070100000000000f0000000000000000000000953966ba07000000000000000b00000000000000\
         0bae7acaa1010000010000000000000009000000000000000500000000000000",
    ),
    (
        "join",
        "534c4331300000003607010000000000100000000000000000000000f294a4826f726465727300000000000000000000\
         00000000000000000000000000000000e4b7a0f381562c9d0000000000000000",
    ),
    (
        "join-reply",
        "534c433130000000b60701000000000010000000000000000000000007f9beca07000000000000000c00000000000000\
         0cae7acaa101000001000000000000000100000000000000ffffffffffffffff",
    ),
    (
        "query-queue-position",
        "534c4331180000003e070100000000001100000000000000000000002aa49f0f01000000000000000600000000000000\
         2a00000000000000",
    ),
    (
        "query-queue-position-reply",
        "534c433130000000be07010000000000110000000000000000000000042527f107000000000000000c00000000000000\
         0cae7acaa1010000010000000000000000000000000000000400000000000000",
    ),
    (
        "fetch",
        "534c4331300000003807010000000000120000000000000000000000f1c1de6c0100000000000000e4b7a0f381562c9d\
         0000000000000000000000000000000064000000881300000100000000000000",
    ),
    (
        "fetch-reply",
        "534c4331f0000000b8070300000000001200000000000000000000005d6d871d07000000000000000c00000000000000\
         0cae7acaa10100000900000000000000090000000000000001000000000000000100000000000000ffffffffffffffff\
         000000000000000000000000000000000500000000000000050000000000000005ae7acaa1010000a100000000000080\
         00700000000099012a00000000000000070000000000000001000000000000000000000000000000020000007cc5e80e\
         0600000000000000060000000000000006ae7acaa1010000c30000000000008000700000000099012a00000000000000\
         0900000000000000020000000000000011000000000000000300000032ff2846",
    ),
    (
        "ack",
        "534c43313000000039070100000000001300000000000000000000000724a2940100000000000000e4b7a0f381562c9d\
         0100000000000000ffffffffffffffff05000000000000000000000000000000",
    ),
    (
        "ack-reply",
        "534c433130000000b907010000000000130000000000000000000000c40cc10407000000000000000d00000000000000\
         0dae7acaa1010000000000000000000000000000000000000000000000000000",
    ),
    (
        "nak",
        "534c4331800000003a0701000000000014000000000000000000000058f917d80100000000000000e4b7a0f381562c9d\
         0100000000000000f4010000070000000000000000000000000000000000000006000000000000000600000000000000\
         06ae7acaa1010000c30000000000008000700000000099012a0000000000000009000000000000000200000000000000\
         11000000000000000300000032ff2846",
    ),
    (
        "nak-reply",
        "534c433130000000ba07010000000000140000000000000000000000263215e807000000000000000e00000000000000\
         0eae7acaa1010000010000000000000002b07acaa10100000000000000000000",
    ),
    (
        "nak-again",
        "534c4331800000003a0701000000000015000000000000000000000081fdcfb50100000000000000e4b7a0f381562c9d\
         0100000000000000f4010000070000000000000000000000000000000000000006000000000000000600000000000000\
         06ae7acaa1010000c30000000000008000700000000099012a0000000000000009000000000000000200000000000000\
         11000000000000000300000032ff2846",
    ),
    (
        "nak-again-reply",
        "534c433130000000ba07010000000000150000000000000000000000231b9fb708000000000000000f00000000000000\
         03b07acaa1010000020000000000000000000000000000000000000000000000",
    ),
    (
        "list-dead-letters",
        "534c4331180000003b070100000000001600000000000000000000009752698b01000000640000000000000000000000\
         0000000000000000",
    ),
    (
        "list-dead-letters-reply",
        "534c433198000000bb07010000000000160000000000000000000000464346d407000000000000000f00000000000000\
         03b07acaa101000000000000000000000000000000000000000000000000000006000000000000000600000000000000\
         06ae7acaa1010000c30000000000008000700000000099012a0000000000000009000000000000000200000000000000\
         11000000000000000302000032ff284603b07acaa101000007000000000000000000000000000000",
    ),
    (
        "list-groups",
        "534c43312000000032070100000000001700000000000000000000005eab84e000000000000000000000000000000000\
         00000000000000000000000000000000",
    ),
    (
        "list-groups-reply",
        "534c433110010000b207010000000000170000000000000000000000a5400e5007000000000000000f00000000000000\
         03b07acaa10100000900000000000000000000000000000000000000000000006f726465727300000000000000000000\
         0000000000000000000000000000000005000000000000000e000000010000006300000002000000e803000060ea0000\
         102700000000000040420f000000000088130000000000002a0000000000000000000000000000000000000000000000\
         000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000\
         0000000000000000010000000100000001000000000000000100000000000000020000000000000006ae7acaa1010000\
         d0070000000000000000000000000000",
    ),
    (
        "list-members",
        "534c4331200000003307010000000000180000000000000000000000ad2c2f166f726465727300000000000000000000\
         00000000000000000000000000000000",
    ),
    (
        "list-members-reply",
        "534c433150000000b30701000000000018000000000000000000000061dea5e507000000000000000f00000000000000\
         03b07acaa1010000090000000000000000000000000000000000000000000000e4b7a0f381562c9dffffffffffffffff\
         01000000000000000500000000000000",
    ),
    (
        "redrive",
        "534c4331180000003c070100000000001900000000000000000000005e1bd94301000000000000000600000000000000\
         0000000000000000",
    ),
    (
        "redrive-reply",
        "534c433130000000bc0701000000000019000000000000000000000054590adc07000000000000001000000000000000\
         04b07acaa1010000000000000000000000000000000000000000000000000000",
    ),
    (
        "fetch-redriven",
        "534c43313000000038070100000000001a0000000000000000000000329b399e0100000000000000e4b7a0f381562c9d\
         0900000000000000000000000000000064000000881300000100000000000000",
    ),
    (
        "fetch-redriven-reply",
        "534c4331a0000000b8070200000000001a0000000000000000000000770d0c2907000000000000001000000000000000\
         04b07acaa10100000900000000000000090000000000000001000000000000000100000000000000ffffffffffffffff\
         010000000000000000000000000000000600000000000000060000000000000006ae7acaa1010000c300000000000080\
         00700000000099012a000000000000000900000000000000020000000000000011000000000000000302010032ff2846",
    ),
    (
        "drop-dead-letter",
        "534c4331180000003d070100000000001b0000000000000000000000578c619801000000000000000600000000000000\
         0000000000000000",
    ),
    (
        "drop-dead-letter-reply",
        "534c433130000000bd070100000000001b0000000000000000000000c44d7fa907000000000000001100000000000000\
         05b07acaa1010000000000000000000000000000000000000000000000000000",
    ),
    (
        "seek-group",
        "534c43313000000034070100000000001c00000000000000000000008e1756a56f726465727300000000000000000000\
         0000000000000000000000000000000004000000000000000000000000000000",
    ),
    (
        "seek-group-reply",
        "534c433130000000b4070100000000001c00000000000000000000008d2a52fc07000000000000001200000000000000\
         06b07acaa1010000010000000000000004000000000000000000000000000000",
    ),
    (
        "leave",
        "534c43311000000037070100000000001d00000000000000000000001a92812a0100000000000000e4b7a0f381562c9d",
    ),
    (
        "leave-reply",
        "534c433130000000b7070100000000001d000000000000000000000029b24d9207000000000000001300000000000000\
         07b07acaa1010000000000000000000000000000000000000000000000000000",
    ),
    (
        "remove-group",
        "534c43312000000031070100000000001e0000000000000000000000fb4546396f726465727300000000000000000000\
         00000000000000000000000000000000",
    ),
    (
        "remove-group-reply",
        "534c433130000000b1070100000000001e0000000000000000000000e2a4083207000000000000001400000000000000\
         08b07acaa1010000000000000000000000000000000000000000000000000000",
    ),
];

fn one<T: request::RequestItem + Copy>(name: &str) -> T {
    request::parse_items::<T>(&body_of(name)).expect(name)[0]
}

#[test]
fn consumer_requests_decode_to_their_values() {
    let item: PutGroupItem = one("put-group");
    assert_eq!((item.name(), item.start_after(), item.settings()), (orders(), 4, settings()));
    assert_eq!(one::<QueryStreamItem>("query-stream").time_ms(), NOON + 5);
    let item: JoinOrSeekItem = one("join");
    assert_eq!((item.name(), item.member_or_sequence()), (orders(), MEMBER));
    let item: DeadLetterItem = one("query-queue-position");
    assert_eq!(
        (item.group_id(), item.limit(), item.sequence(), item.product()),
        (GROUP, 0, 6, SHOES)
    );

    let item: FetchItem = one("fetch-redriven");
    assert_eq!((item.member, item.scanned_upto(), item.last_redrive()), (member_item(), 9, 0));
    assert_eq!((item.events_max(), item.wait_ms(), item.epoch()), (100, 5_000, EPOCH));
    let item: AckItem = one("ack");
    assert_eq!(
        (item.member, item.epoch(), item.partitions(), item.upto()),
        (member_item(), EPOCH, ALL_PARTITIONS, 5)
    );
    let item: NakItem = one("nak");
    assert_eq!(
        (item.member, item.epoch(), item.delay_ms(), item.cause()),
        (member_item(), EPOCH, DELAY_MS, CAUSE)
    );
    assert_eq!((item.is_permanent(), item.event.event()), (false, Some(cleos_event())));

    let item: DeadLetterItem = one("list-dead-letters");
    assert_eq!(
        (item.group_id(), item.limit(), item.sequence(), item.product().0),
        (GROUP, 100, 0, 0)
    );
    assert_eq!(one::<GroupNameItem>("list-groups").name(), GroupName::NONE);
    let item: MemberItem = one("leave");
    assert_eq!((item.group_id(), item.member_id()), (GROUP, MEMBER));
}

#[test]
fn consumer_replies_decode_to_their_values() {
    let body = body_of("fetch-reply");
    let (header, events) = DeliveryHeader::read_from_prefix(&body).unwrap();
    assert_eq!((header.answer.as_of(), header.answer.numbers()), (at(12), [9, 9, 1]));
    assert_eq!(
        (header.epoch(), header.partitions(), header.last_redrive()),
        (EPOCH, ALL_PARTITIONS, 0)
    );
    let events = response::parse_items::<EventRecord>(events).unwrap();
    let views: Vec<_> = events.iter().map(EventRecord::event).collect();
    assert_eq!(views, [Some(annas_event()), Some(cleos_event())]);

    let body = body_of("fetch-redriven-reply");
    let (header, events) = DeliveryHeader::read_from_prefix(&body).unwrap();
    let again = response::parse_items::<EventRecord>(events).unwrap()[0];
    assert_eq!((header.last_redrive(), again.attempts(), again.is_redriven()), (1, 2, true));
    assert_eq!(
        again.event(),
        Some(cleos_event()),
        "the checksum does not cover the fields about deliveries"
    );

    let answer = response::parse_items::<Answer>(&body_of("nak-again-reply")).unwrap()[0];
    assert_eq!((answer.status(), answer.numbers()), (Some(Status::Parked), [2, 0, 0]));
    let letter =
        response::parse_items::<DeadLetterReply>(&body_of("list-dead-letters-reply")).unwrap()[0];
    assert_eq!((letter.event.event(), letter.event.attempts()), (Some(cleos_event()), 2));
    assert_eq!(
        (letter.parked_ms(), letter.cause(), letter.redrive()),
        (delayed(15).time_ms, CAUSE, 0)
    );
    let group = response::parse_items::<GroupReply>(&body_of("list-groups-reply")).unwrap()[0];
    assert_eq!(GroupView::from(group.record), group_view());
    let member = response::parse_items::<MemberReply>(&body_of("list-members-reply")).unwrap()[0];
    assert_eq!((member.member_id(), member.partitions()), (MEMBER, ALL_PARTITIONS));
    assert_eq!((member.joined_epoch(), member.cursor()), (EPOCH, 5));
}
