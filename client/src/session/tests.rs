//! Tests the session with prepared bytes: frames cut at each position, replies in any order, and
//! everything that a server must not send.

use proptest::prelude::*;
use sluice_protocol::cart::{CartItem, CartStamp};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, ReservationIdItem, ReserveItem, parse_items,
};
use sluice_protocol::response::{Answer, LedgerPosition};
use sluice_protocol::{ClusterId, NodeId, ProductId, ReservationId, UserId};
use zerocopy::IntoBytes;

use super::*;
use crate::call::{CallReply, CallRequest};
use crate::reply_channel::{self, ReplyReceiver};

mod handshake;
mod leading;
mod waiting;

const HOLD: FrameType = FrameType::Request(Operation::HoldPurchase);
const HOLD_REPLY: FrameType = FrameType::Reply(Operation::HoldPurchase);
const REPLY_GRACE: Duration = Duration::from_secs(1);
const LIMITS: ServerLimits = ServerLimits {
    version: PROTOCOL_VERSION_MAX,
    items_max: 4,
    body_max: REQUEST_BODY_MAX,
    frames_in_flight_max: 3,
};

fn welcome_frame(change: impl FnOnce(&mut Welcome<'_>)) -> Vec<u8> {
    let mut welcome = Welcome {
        version: PROTOCOL_VERSION_MAX,
        items_max: 100,
        body_max: 32_768,
        frames_in_flight_max: 7,
        cluster: ClusterId(1),
        node: NodeId(1),
        leader: NodeId(1),
        leader_address: "",
        time_ms: 1,
    };
    change(&mut welcome);
    let mut frame = vec![0; HEADER_LEN];
    welcome.encode(&mut frame);
    complete_frame(&mut frame, FrameType::Welcome, 0, 0, 0, 0);
    frame
}

fn parse_welcome(bytes: &[u8]) -> Result<Option<WelcomeInfo>, ServerFailure> {
    let mut inbound = BytesMut::from(bytes);
    Ok(ClientSession::from_welcome(&mut inbound, REPLY_GRACE)?
        .map(|(_, welcome_info)| welcome_info))
}

/// A session, its waiting calls, and the present time.
struct SessionFixture {
    session: ClientSession,
    send_queues: SendQueues,
    now: Instant,
}

impl SessionFixture {
    fn new() -> Self {
        Self {
            session: ClientSession::new(LIMITS, REPLY_GRACE),
            send_queues: SendQueues::default(),
            now: Instant::now(),
        }
    }

    /// Queues a call with a deadline in 800 ms.
    fn call(&mut self, request: impl Into<CallRequest>) -> ReplyReceiver {
        self.call_within(Duration::from_millis(800), request.into())
    }

    fn call_within(&mut self, time_limit: Duration, request: CallRequest) -> ReplyReceiver {
        let (reply_sender, reply_receiver) = reply_channel::channel();
        let deadline = self.now + time_limit;
        self.send_queues.push(QueuedCall { request, deadline, reply_sender });
        reply_receiver
    }

    fn hold(&mut self, id: u128) -> ReplyReceiver {
        self.call(RequestItems::HoldPurchase(&[hold_item(id)]))
    }

    /// Returns the frames that the session writes now.
    fn write_frames(&mut self) -> Vec<(Header, Vec<u8>)> {
        let mut out = Vec::new();
        self.session.write_calls(&mut self.send_queues, self.now, &mut out);
        let mut frames = Vec::new();
        while let Some(header) = Header::parse(&out).unwrap() {
            let rest = out.split_off(header.frame_len());
            header.check_body(&out).unwrap();
            frames.push((header, out.split_off(HEADER_LEN)));
            out = rest;
        }
        assert!(out.is_empty(), "the session writes complete frames");
        frames
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(), ServerFailure> {
        self.session.receive(&mut BytesMut::from(bytes), self.now)
    }
}

fn hold_item(id: u128) -> CartItem {
    let line = ReserveItem::new(ReservationId(id), ProductId(7), UserId(1), 1);
    CartItem::new(line, 1, CartStamp::None, 0)
}

fn reply(
    kind: FrameType,
    correlation: u64,
    items: &[impl IntoBytes + zerocopy::Immutable],
) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    items.iter().for_each(|item| frame.extend_from_slice(item.as_bytes()));
    complete_frame(&mut frame, kind, PROTOCOL_VERSION_MAX, items.len() as u16, 0, correlation);
    frame
}

/// Returns the answer to a successful hold whose event has this sequence.
fn held(sequence: u64) -> Answer {
    Answer::reserved(LedgerPosition { index: 1, time_ms: 2 }, sequence, 3)
}

/// Returns the sequence of the answer, or the failure if no answer has arrived.
fn answered_sequence(receiver: ReplyReceiver) -> Result<u64, CallFailure> {
    match receiver.cancel() {
        Ok(CallReply::Answer(answer)) => Ok(answer.sequence()),
        Ok(other) => panic!("expected an answer, got {other:?}"),
        Err(failure) => Err(failure),
    }
}

fn protocol_error(result: Result<(), ServerFailure>) -> String {
    match result {
        Err(ServerFailure::Protocol(text)) => text,
        other => panic!("expected a protocol error, got {other:?}"),
    }
}

#[test]
fn calls_of_one_kind_share_frames() {
    let mut fixture = SessionFixture::new();
    let _receivers: Vec<ReplyReceiver> = (1..=6).map(|id| fixture.hold(id)).collect();
    let _confirm = fixture.call(RequestItems::Confirm(&[ReservationIdItem::new(ReservationId(9))]));
    let frames = fixture.write_frames();
    let shape: Vec<_> = frames.iter().map(|(header, _)| (header.kind, header.count)).collect();
    assert_eq!(shape, [(HOLD, 4), (FrameType::Request(Operation::Confirm), 1), (HOLD, 2)]);
    let ids: Vec<u128> = parse_items::<CartItem>(&frames[0].1)
        .unwrap()
        .iter()
        .map(|item| item.reserve.id().0)
        .collect();
    assert_eq!(ids, [1, 2, 3, 4], "in the order of the calls");
}

#[test]
fn the_budget_is_the_shortest_remaining_time_minus_a_margin() {
    let mut fixture = SessionFixture::new();
    let _long = fixture.hold(1);
    let request = RequestItems::HoldPurchase(&[hold_item(2)]).into();
    let _short = fixture.call_within(Duration::from_millis(400), request);
    let frames = fixture.write_frames();
    // 400 ms minus the margin of one eighth.
    assert_eq!((frames.len(), frames[0].0.budget_ms), (1, 350));
}

#[test]
fn budgets_are_never_zero_and_never_above_the_limit() {
    assert_eq!(budget_ms(Duration::from_micros(1)), 1);
    assert_eq!(budget_ms(Duration::from_millis(1)), 1);
    assert_eq!(budget_ms(Duration::MAX), BUDGET_MS_MAX - BUDGET_MS_MAX / BUDGET_MARGIN_DIVISOR);
}

#[test]
fn the_number_of_frames_in_flight_is_limited() {
    let mut fixture = SessionFixture::new();
    let _receivers: Vec<ReplyReceiver> = (1..=20).map(|id| fixture.hold(id)).collect();
    let frames = fixture.write_frames();
    assert_eq!(frames.len(), 3);
    assert!(fixture.write_frames().is_empty());
    fixture.receive(&reply(HOLD_REPLY, frames[1].0.correlation, &[held(1); 4])).unwrap();
    assert_eq!(fixture.write_frames().len(), 1, "one reply allows one more frame");
}

#[test]
fn calls_that_are_cancelled_or_past_their_deadline_are_never_written() {
    let mut fixture = SessionFixture::new();
    drop(fixture.hold(1));
    let late = fixture.hold(2);
    let also_late = fixture.hold(3);
    fixture.now += Duration::from_millis(800);
    let sent = fixture.hold(4);
    let frames = fixture.write_frames();
    assert_eq!((frames.len(), frames[0].0.count), (1, 1));
    assert_eq!(parse_items::<CartItem>(&frames[0].1).unwrap()[0].reserve.id(), ReservationId(4));
    assert_eq!(
        (answered_sequence(late), answered_sequence(also_late), answered_sequence(sent)),
        (Err(CallFailure::NotSent), Err(CallFailure::NotSent), Err(CallFailure::InDoubt))
    );
}

#[test]
fn replies_can_arrive_in_any_order() {
    let mut fixture = SessionFixture::new();
    let receivers: Vec<ReplyReceiver> = (1..=9).map(|id| fixture.hold(id)).collect();
    let frames = fixture.write_frames();
    for (header, body) in frames.iter().rev() {
        let answers: Vec<Answer> = parse_items::<CartItem>(body)
            .unwrap()
            .iter()
            .map(|item| held(item.reserve.id().0 as u64))
            .collect();
        fixture.receive(&reply(HOLD_REPLY, header.correlation, &answers)).unwrap();
    }
    assert!(fixture.session.is_idle());
    for (receiver, id) in receivers.into_iter().zip(1..) {
        assert_eq!(answered_sequence(receiver), Ok(id));
    }
}

#[test]
fn replies_can_be_split_at_each_byte() {
    let write_and_reply = |fixture: &mut SessionFixture| {
        let frames = fixture.write_frames();
        let mut bytes = reply(HOLD_REPLY, frames[0].0.correlation, &[held(5), held(6)]);
        bytes.extend(reply(FrameType::Reply(Operation::Ping), frames[1].0.correlation, &[0_u8; 0]));
        bytes
    };
    let len = {
        let mut fixture = SessionFixture::new();
        let _receivers = (fixture.hold(1), fixture.hold(2), fixture.call(RequestItems::Ping(&())));
        // Skips the turn of the ping queue, so that the frame with the holds is written
        // first.
        fixture.send_queues.next_kind();
        write_and_reply(&mut fixture).len()
    };
    for cut in 0..=len {
        let mut fixture = SessionFixture::new();
        let (first, second) = (fixture.hold(1), fixture.hold(2));
        let ping = fixture.call(RequestItems::Ping(&()));
        fixture.send_queues.next_kind();
        let bytes = write_and_reply(&mut fixture);
        let mut inbound = BytesMut::from(&bytes[..cut]);
        fixture.session.receive(&mut inbound, fixture.now).unwrap();
        inbound.extend_from_slice(&bytes[cut..]);
        fixture.session.receive(&mut inbound, fixture.now).unwrap();
        assert!(inbound.is_empty());
        assert_eq!(
            (answered_sequence(first), answered_sequence(second)),
            (Ok(5), Ok(6)),
            "cut at {cut}"
        );
        assert!(matches!(ping.cancel(), Ok(CallReply::Pong(_))));
    }
}

#[test]
fn a_batch_shares_a_frame_and_gets_all_its_answers() {
    let mut fixture = SessionFixture::new();
    let single = fixture.hold(1);
    let batch =
        fixture.call(CallRequest::batch(RequestItems::HoldPurchase(&[hold_item(2), hold_item(3)])));
    let frames = fixture.write_frames();
    assert_eq!(frames[0].0.count, 3);
    fixture
        .receive(&reply(HOLD_REPLY, frames[0].0.correlation, &[held(1), held(2), held(3)]))
        .unwrap();
    assert_eq!(answered_sequence(single), Ok(1));
    match batch.cancel() {
        Ok(CallReply::Answers(answers)) => {
            assert_eq!(answers.iter().map(Answer::sequence).collect::<Vec<_>>(), [2, 3]);
        }
        other => panic!("expected a batch, got {other:?}"),
    }
}

#[test]
fn a_batch_is_never_split_and_fails_if_it_is_too_large_for_a_frame() {
    let mut fixture = SessionFixture::new();
    let too_long = fixture.call(CallRequest::batch(RequestItems::Confirm(
        &[ReservationIdItem::new(ReservationId(1)); 5],
    )));
    let _two = fixture.call(CallRequest::batch(RequestItems::Confirm(
        &[ReservationIdItem::new(ReservationId(1)); 2],
    )));
    let _three = fixture.call(CallRequest::batch(RequestItems::Confirm(
        &[ReservationIdItem::new(ReservationId(1)); 3],
    )));
    let counts: Vec<u16> = fixture.write_frames().iter().map(|(header, _)| header.count).collect();
    assert_eq!(counts, [2, 3]);
    assert!(matches!(too_long.cancel(), Err(CallFailure::NotSent)));
}

#[test]
fn each_list_request_has_its_own_frame_and_any_number_of_rows_in_the_reply() {
    let mut fixture = SessionFixture::new();
    let list = ListProductsItem::new(ProductId(0), 10);
    let first = fixture.call(RequestItems::ListProducts(&list));
    let _second = fixture.call(RequestItems::ListProducts(&list));
    let frames = fixture.write_frames();
    assert_eq!(frames.len(), 2);
    fixture
        .receive(&reply(
            FrameType::Reply(Operation::ListProducts),
            frames[0].0.correlation,
            &[0_u8; 0],
        ))
        .unwrap();
    assert!(matches!(first.cancel(), Ok(CallReply::Rows(page)) if page.is_empty()));
}

#[test]
fn invalid_replies_are_protocol_errors() {
    let correlation = {
        let mut fixture = SessionFixture::new();
        let _receiver = fixture.hold(1);
        fixture.write_frames()[0].0.correlation
    };
    let mut other_version = reply(HOLD_REPLY, correlation, &[held(1)]);
    complete_frame(&mut other_version, HOLD_REPLY, 6, 1, 0, correlation);
    let mut flipped = reply(HOLD_REPLY, correlation, &[held(1)]);
    flipped[HEADER_LEN + 9] ^= 1;
    let mut short = reply(HOLD_REPLY, correlation, &[held(1)]);
    short.pop();
    complete_frame(&mut short, HOLD_REPLY, PROTOCOL_VERSION_MAX, 1, 0, correlation);
    let invalid_replies = [
        ("correlation", reply(HOLD_REPLY, correlation + (1 << ENTRY_BITS), &[held(1)])),
        ("correlation", reply(HOLD_REPLY, correlation + 1, &[held(1)])),
        ("correlation", reply(HOLD_REPLY, 0, &[held(1)])),
        ("was answered by", reply(FrameType::Reply(Operation::Confirm), correlation, &[held(1)])),
        ("were answered by 2", reply(HOLD_REPLY, correlation, &[held(1); 2])),
        ("unexpected frame kind 0x08", reply(HOLD, correlation, &[hold_item(1)])),
        ("was answered by", welcome_frame(|_| {})),
        ("version 6", other_version),
        ("checksum", flipped),
        ("wrong length", short),
        ("magic", vec![0; HEADER_LEN]),
    ];
    for (expected, bytes) in invalid_replies {
        let mut fixture = SessionFixture::new();
        let receiver = fixture.hold(1);
        fixture.write_frames();
        let text = match fixture.receive(&bytes) {
            Err(ServerFailure::Protocol(text)) => text,
            other => panic!("{expected}: expected a protocol error, got {other:?}"),
        };
        // A welcome in the middle of a connection has version 0, which is detected first.
        assert!(
            text.contains(expected) || text.contains("version 0"),
            "expected {expected:?}, got {text:?}"
        );
        drop(fixture);
        assert_eq!(answered_sequence(receiver), Err(CallFailure::InDoubt), "{expected}");
    }
}

#[test]
fn a_repeated_reply_is_a_protocol_error() {
    let mut fixture = SessionFixture::new();
    let _receiver = fixture.hold(1);
    let correlation = fixture.write_frames()[0].0.correlation;
    let bytes = reply(HOLD_REPLY, correlation, &[held(1)]);
    fixture.receive(&bytes).unwrap();
    assert!(protocol_error(fixture.receive(&bytes)).contains("correlation"));
    let _next = fixture.hold(2);
    assert_ne!(
        fixture.write_frames()[0].0.correlation,
        correlation,
        "entries are reused, correlations are not"
    );
    assert!(protocol_error(fixture.receive(&bytes)).contains("correlation"));
}

#[test]
fn many_calls_of_one_kind_do_not_starve_another_kind() {
    let mut fixture = SessionFixture::new();
    let _receivers: Vec<ReplyReceiver> = (1..=100).map(|id| fixture.hold(id)).collect();
    let _query = fixture.call(RequestItems::QueryProduct(&[ProductIdItem::new(ProductId(1))]));
    let kinds: Vec<FrameType> =
        fixture.write_frames().iter().map(|(header, _)| header.kind).collect();
    assert_eq!(kinds, [HOLD, FrameType::Request(Operation::QueryProduct), HOLD]);
}

#[test]
fn a_reply_is_overdue_after_the_budget_and_the_grace_time() {
    let mut fixture = SessionFixture::new();
    assert_eq!(fixture.session.next_due(), None, "an idle session needs no timer");
    let _receiver = fixture.hold(1);
    let correlation = fixture.write_frames()[0].0.correlation;
    // The budget is the call's 800 ms minus the margin of one eighth.
    let due = fixture.now + Duration::from_millis(700) + REPLY_GRACE;
    assert_eq!(fixture.session.next_due(), Some(due));
    assert!(!fixture.session.check_overdue(due - Duration::from_millis(1)));
    assert!(fixture.session.check_overdue(due));
    fixture.receive(&reply(HOLD_REPLY, correlation, &[held(1)])).unwrap();
    assert_eq!(fixture.session.next_due(), None);
    assert!(!fixture.session.check_overdue(due));
}

#[test]
fn after_a_session_has_ended_only_the_outcome_of_sent_calls_is_unknown() {
    let mut fixture = SessionFixture::new();
    // `LIMITS` allows 3 frames of 4 items, so the 13th call stays in the queue.
    let receivers: Vec<ReplyReceiver> = (1..=13).map(|id| fixture.hold(id)).collect();
    fixture.write_frames();
    fixture.session = ClientSession::new(LIMITS, REPLY_GRACE);
    assert_eq!(fixture.send_queues.len(), 1);
    let results: Vec<_> = receivers.into_iter().map(answered_sequence).collect();
    assert!(results[..12].iter().all(|result| *result == Err(CallFailure::InDoubt)));
    assert_eq!(
        results[12],
        Err(CallFailure::NotSent),
        "cancelled while it waited for the next session"
    );
}

/// Frames with a valid checksum and otherwise random contents.
fn any_frame() -> impl Strategy<Value = Vec<u8>> {
    let mut kinds = vec![FrameType::Hello, FrameType::Welcome, FrameType::Fault];
    kinds.extend(
        Operation::ALL.iter().flat_map(|it| [FrameType::Request(*it), FrameType::Reply(*it)]),
    );
    let kind = prop_oneof![Just(HOLD_REPLY), proptest::sample::select(kinds)];
    let body = proptest::collection::vec(any::<u8>(), 0..300);
    (kind, body, prop_oneof![Just(0), 6..9_u8], 0..6_u16, any::<u32>(), 0..4_u64, 0..4_u64)
        .prop_map(|(kind, body, version, count, budget_ms, written, entry)| {
            let mut frame = vec![0; HEADER_LEN];
            frame.extend_from_slice(&body[..body.len().min(kind.body_len_max_with_texts())]);
            complete_frame(
                &mut frame,
                kind,
                version,
                count,
                budget_ms,
                (written << ENTRY_BITS) | entry,
            );
            frame
        })
}

proptest! {
    #[test]
    fn received_bytes_never_cause_a_panic(
        frames in proptest::collection::vec(any_frame(), 1..4),
        noise in proptest::collection::vec(any::<u8>(), 0..100),
    ) {
        let mut fixture = SessionFixture::new();
        let receivers: Vec<ReplyReceiver> = (1..=6).map(|id| fixture.hold(id)).collect();
        let ping = fixture.call(RequestItems::Ping(&()));
        fixture.write_frames();
        for frame in &frames {
            let _ = ClientSession::from_welcome(&mut BytesMut::from(&frame[..]), REPLY_GRACE);
        }
        let mut bytes = frames.concat();
        bytes.extend(noise);
        let _ = fixture.receive(&bytes);
        drop(fixture);
        let is_in_doubt = |result: &Result<CallReply, CallFailure>| matches!(result, Err(CallFailure::InDoubt));
        for result in receivers.into_iter().map(ReplyReceiver::cancel) {
            prop_assert!(is_in_doubt(&result) || result.as_ref().is_ok_and(|it| it.answer().is_some()), "{result:?}");
        }
        let result = ping.cancel();
        prop_assert!(is_in_doubt(&result) || matches!(result, Ok(CallReply::Pong(_))), "{result:?}");
    }
}
