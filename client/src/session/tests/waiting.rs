//! Tests of fetches, which wait at the server for new events, and of replies with a variable number
//! of rows.

use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::consumer_response::{DeliveryHeader, GroupReply};
use sluice_protocol::event::{Event, EventKind, EventRecord};
use sluice_protocol::group::{GroupName, GroupNameItem};

use super::*;

const LONG_POLL_WAIT: Duration = Duration::from_millis(500);

fn fetch(fixture: &mut SessionFixture) -> ReplyReceiver {
    let item =
        FetchItem::new(MemberItem::new(1, 2), 3).with_wait_ms(LONG_POLL_WAIT.as_millis() as u32);
    fixture.call(RequestItems::Fetch(&item))
}

fn record(sequence: u64) -> EventRecord {
    EventRecord::from(Event {
        sequence,
        index: 1,
        time_ms: 2,
        kind: EventKind::Reserved,
        product: ProductId(7),
        user: UserId(1),
        quantity: 1,
        id: ReservationId(9),
        detail: 0,
    })
}

fn delivery(correlation: u64, sequences: std::ops::Range<u64>) -> Vec<u8> {
    let header = DeliveryHeader::new(
        Answer::delivery(LedgerPosition::default(), sequences.end, 9, 1),
        3,
        4,
        5,
    );
    let mut body = header.as_bytes().to_vec();
    sequences.clone().for_each(|sequence| body.extend_from_slice(record(sequence).as_bytes()));
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(&body);
    let count = 1 + sequences.count() as u16;
    complete_frame(
        &mut frame,
        FrameType::Reply(Operation::Fetch),
        PROTOCOL_VERSION_MAX,
        count,
        0,
        correlation,
    );
    frame
}

#[test]
fn a_delivery_has_a_header_and_any_number_of_events() {
    for sequences in [5..5, 5..8] {
        let mut fixture = SessionFixture::new();
        let receiver = fetch(&mut fixture);
        let correlation = fixture.write_frames()[0].0.correlation;
        fixture.receive(&delivery(correlation, sequences.clone())).unwrap();
        let reply = receiver.cancel().unwrap();
        let (header, events) = reply.delivery();
        assert_eq!((header.epoch(), header.partitions(), header.last_redrive()), (3, 4, 5));
        assert!(events.iter().map(EventRecord::sequence).eq(sequences));
    }
}

#[test]
fn lists_can_be_empty() {
    let mut fixture = SessionFixture::new();
    let receiver = fixture.call(RequestItems::ListGroups(&GroupNameItem::new(GroupName::NONE)));
    let correlation = fixture.write_frames()[0].0.correlation;
    let none: [GroupReply; 0] = [];
    fixture.receive(&reply(FrameType::Reply(Operation::ListGroups), correlation, &none)).unwrap();
    assert!(matches!(receiver.cancel(), Ok(CallReply::Rows(rows)) if rows.is_empty()));
}

#[test]
fn a_waiting_fetch_counts_as_silence_only_after_its_wait_time() {
    let mut fixture = SessionFixture::new();
    let fetched_at = fixture.now;
    let _fetch = fetch(&mut fixture);
    fixture.write_frames();
    assert_eq!(fixture.session.silent_since(), Some(fetched_at + LONG_POLL_WAIT));
    fixture.now += Duration::from_millis(100);
    let (held_at, _receiver) = (fixture.now, fixture.hold(1));
    let hold = fixture.write_frames()[0].0.correlation;
    assert_eq!(fixture.session.silent_since(), Some(held_at), "a hold must be answered at once");
    fixture.receive(&reply(HOLD_REPLY, hold, &[held(1)])).unwrap();
    assert_eq!(
        fixture.session.silent_since(),
        Some(fetched_at + LONG_POLL_WAIT),
        "only the fetch is outstanding again"
    );
}

#[test]
fn a_ping_does_not_restart_the_silence_while_a_fetch_is_unanswered() {
    let mut fixture = SessionFixture::new();
    let fetched_at = fixture.now;
    let _fetch = fetch(&mut fixture);
    let fetch_correlation = fixture.write_frames()[0].0.correlation;
    fixture.now += LONG_POLL_WAIT + Duration::from_millis(50);
    let mut out = Vec::new();
    fixture.session.write_ping(fixture.now, &mut out);
    assert_eq!(fixture.session.silent_since(), Some(fetched_at + LONG_POLL_WAIT));
    fixture.receive(&delivery(fetch_correlation, 1..1)).unwrap();
    assert_eq!(fixture.session.silent_since(), Some(fixture.now), "the ping is unanswered");
    let ping_correlation = Header::parse(&out).unwrap().unwrap().correlation;
    fixture
        .receive(&reply(FrameType::Reply(Operation::Ping), ping_correlation, &[0_u8; 0]))
        .unwrap();
    assert_eq!(fixture.session.silent_since(), None);
}

#[test]
fn a_fetch_reply_can_report_that_the_server_is_not_the_leader() {
    let mut fixture = SessionFixture::new();
    let _fetch = fetch(&mut fixture);
    let correlation = fixture.write_frames()[0].0.correlation;
    let header = DeliveryHeader::new(Answer::not_leader(3), 0, 0, 0);
    fixture.receive(&reply(FrameType::Reply(Operation::Fetch), correlation, &[header])).unwrap();
    assert_eq!(fixture.session.reported_leader(), Some(Some(NodeId(3))));
}
