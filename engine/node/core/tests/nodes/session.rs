//! Tests sessions without a socket: handshakes, requests that are split at any byte, protocol
//! violations and limits.

use bytes::BytesMut;
use sluice_core::request::ReplyItems;
use sluice_core::session::{BufferUsage, RequestCost, ServerInfo, ServerSession, SessionEvent};
use sluice_protocol::FrameType::{Reply, Request};
use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::header::{HEADER_LEN, Header, complete_frame};
use sluice_protocol::limits::{REQUEST_BODY_MAX, SALE_NAME_MAX};
use sluice_protocol::operation::Operation::{self, HoldPurchase, Ping};
use sluice_protocol::retired::{RETIRED_REQUESTS, RetiredRequest};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{DropRound, TEXTS_LEN_MAX, TextFields};
use sluice_protocol::{
    Answer, ClusterId, FaultCode, FrameType, NodeId, PROTOCOL_VERSION, PROTOCOL_VERSION_MAX,
};
use zerocopy::IntoBytes;

use crate::support::carts::cart;

const VERSION: u8 = PROTOCOL_VERSION_MAX;

/// The version of the oldest supported client, that of release 0.1.3.
const OLDEST_VERSION: u8 = 6;

/// The lengths of the texts of a row, and the longest name.
const NAME_ENTRY_LEN: usize = 5 + 128;

fn session(frames_in_flight_max: usize) -> ServerSession {
    ServerSession::new(ServerInfo { cluster: ClusterId(5), node: NodeId(1), frames_in_flight_max })
}

fn frame(kind: FrameType, version: u8, count: u16, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    complete_frame(&mut frame, kind, version, count, 0, correlation);
    frame
}

fn hello() -> Vec<u8> {
    hello_with(OLDEST_VERSION, VERSION)
}

fn hello_with(version_min: u8, version_max: u8) -> Vec<u8> {
    let mut body = Vec::new();
    Hello { version_min, version_max, name: "test", credentials: b"" }.encode(&mut body);
    frame(FrameType::Hello, 0, 0, 0, &body)
}

/// A frame of holds. The session does not need their texts.
fn holds(correlation: u64, count: u16) -> Vec<u8> {
    let items = vec![cart(1, 1, 2, 3).to_item(); count.into()];
    frame(Request(HoldPurchase), VERSION, count, correlation, items.as_bytes())
}

/// The largest reply to this many holds, in bytes.
fn reply_len_max(holds: usize) -> usize {
    HEADER_LEN + holds * (size_of::<Answer>() + NAME_ENTRY_LEN)
}

/// Passes bytes to a session, and returns a line of text for each resulting event.
fn events(session: &mut ServerSession, bytes: &[u8]) -> Vec<String> {
    session.read_buffer().extend_from_slice(bytes);
    let mut seen = Vec::new();
    loop {
        match session.next_event() {
            Ok(SessionEvent::NeedsInput) => return seen,
            Ok(SessionEvent::AtFrameLimit) => {
                seen.push("full".into());
                return seen;
            }
            Ok(SessionEvent::Ping) => seen.push("ping".into()),
            Ok(SessionEvent::Hello { name, .. }) => seen.push(format!("hello {name}")),
            Ok(SessionEvent::Retired { request, items }) => {
                seen.push(format!("retired {} of {items}", request.name()));
            }
            Ok(SessionEvent::Request { correlation, items, .. }) => {
                seen.push(format!("{:?} #{correlation} of {}", items.operation(), items.len()));
            }
            Err(fault) => {
                seen.push(format!("fault {:?}", fault.code()));
                return seen;
            }
        }
    }
}

/// Returns the frames that the session wants to send: their kinds, correlation ids and bodies.
fn outgoing_frames(session: &mut ServerSession) -> Vec<(FrameType, u64, Vec<u8>)> {
    let mut frames = Vec::new();
    let mut bytes = session.outgoing();
    let all = bytes.len();
    while let Some(header) = Header::parse(bytes).expect("a valid header") {
        let (frame, rest) = bytes.split_at(header.frame_len());
        header.check_body(frame).expect("a valid body");
        frames.push((header.kind, header.correlation, frame[HEADER_LEN..].to_vec()));
        bytes = rest;
    }
    assert!(bytes.is_empty());
    session.mark_written(all);
    frames
}

#[test]
fn requests_after_the_handshake_are_answered_in_any_order() {
    let mut session = session(10);
    assert_eq!(events(&mut session, &hello()), ["hello test"]);
    session.send_welcome(NodeId(1), "", 99);
    let frames = outgoing_frames(&mut session);
    let welcome = Welcome::decode(&frames[0].2).unwrap();
    assert_eq!(
        (frames[0].0, welcome.cluster, welcome.time_ms),
        (FrameType::Welcome, ClusterId(5), 99)
    );
    let bytes = [holds(7, 2), frame(Request(Ping), VERSION, 0, 8, b""), holds(9, 1)].concat();
    assert_eq!(
        events(&mut session, &bytes),
        ["HoldPurchase #7 of 2", "ping", "HoldPurchase #9 of 1"]
    );
    assert_eq!(session.in_flight(), 2);
    session.send_reply(HoldPurchase, 9, &ReplyItems::Answers(vec![Answer::busy(1)]));
    session.send_reply(HoldPurchase, 7, &ReplyItems::Answers(vec![Answer::busy(1); 2]));
    let kinds: Vec<_> = outgoing_frames(&mut session)
        .into_iter()
        .map(|(kind, at, body)| (kind, at, body.len()))
        .collect();
    assert_eq!(
        kinds,
        [(Reply(Ping), 8, 0), (Reply(HoldPurchase), 9, 48), (Reply(HoldPurchase), 7, 96)]
    );
    assert_eq!(session.in_flight(), 0);
}

#[test]
fn the_input_may_be_split_at_any_byte() {
    let bytes =
        [hello(), holds(1, 3), frame(Request(Ping), VERSION, 0, 2, b""), holds(3, 1)].concat();
    let expected = events(&mut session(10), &bytes);
    assert_eq!(expected.len(), 4);
    for split in 0..bytes.len() {
        let mut session = session(10);
        let mut seen = events(&mut session, &bytes[..split]);
        seen.extend(events(&mut session, &bytes[split..]));
        assert_eq!(seen, expected, "split at byte {split}");
    }
    let mut session = session(10);
    let one_by_one: Vec<_> = bytes.chunks(1).flat_map(|byte| events(&mut session, byte)).collect();
    assert_eq!(one_by_one, expected);
}

#[test]
fn a_session_at_its_frame_limit_continues_after_a_reply() {
    let mut session = session(2);
    let bytes = [hello(), holds(1, 1), holds(2, 1), holds(3, 1)].concat();
    assert_eq!(
        events(&mut session, &bytes),
        ["hello test", "HoldPurchase #1 of 1", "HoldPurchase #2 of 1", "full"]
    );
    assert!(session.buffered() > 0 && session.is_at_frame_limit());
    session.send_reply(HoldPurchase, 2, &ReplyItems::Answers(vec![Answer::busy(1)]));
    assert_eq!(events(&mut session, b""), ["HoldPurchase #3 of 1", "full"]);
}

#[test]
fn protocol_violations_end_with_one_fault_frame() {
    let mut corrupted = holds(1, 1);
    corrupted[HEADER_LEN] ^= 1;
    let mut oversized = holds(1, 1);
    oversized[4..8].copy_from_slice(&(REQUEST_BODY_MAX as u32 + 1).to_le_bytes());
    let unknown_version = frame(Request(Ping), VERSION + 1, 0, 0, b"");
    let reply = frame(Reply(Ping), VERSION, 0, 0, b"");
    let cases: &[(&[&[u8]], FaultCode)] = &[
        (&[b"GET / HTTP/1.1\r\nHost: x\r\n\r\n........"], FaultCode::BadMagic),
        (&[&holds(1, 1)], FaultCode::HelloExpected),
        (&[&hello(), &hello()], FaultCode::HelloRepeated),
        (&[&hello_with(VERSION + 1, VERSION + 2)], FaultCode::NoCommonVersion),
        (&[&hello_with(1, OLDEST_VERSION - 1)], FaultCode::NoCommonVersion),
        (&[&hello_with(VERSION, OLDEST_VERSION)], FaultCode::NoCommonVersion),
        (&[&hello_with(1, OLDEST_VERSION), &holds(1, 1)], FaultCode::BadVersion),
        (&[&hello(), &frame(Request(Ping), OLDEST_VERSION, 0, 0, b"")], FaultCode::BadVersion),
        (&[&hello(), &corrupted], FaultCode::BadChecksum),
        (&[&hello(), &oversized[..HEADER_LEN]], FaultCode::BodyTooLong),
        (&[&hello(), &unknown_version], FaultCode::BadVersion),
        (&[&hello(), &reply], FaultCode::BadKind),
    ];
    for (bytes, code) in cases {
        let mut session = session(10);
        let seen = events(&mut session, &bytes.concat());
        assert_eq!(seen.last().unwrap(), &format!("fault {code:?}"));
        assert!(session.is_closed());
        let frames = outgoing_frames(&mut session);
        let (kind, _, body) = frames.last().unwrap();
        let fault = ProtocolFault::decode(body).unwrap();
        assert_eq!((*kind, fault.code), (FrameType::Fault, *code as u16));
        assert!(!fault.text.is_empty());
        if *code == FaultCode::NoCommonVersion {
            let versions = format!("versions {PROTOCOL_VERSION} and {PROTOCOL_VERSION_MAX}");
            assert!(fault.text.contains(&versions), "{}", fault.text);
        }
        assert!(
            events(&mut session, &hello()).is_empty(),
            "an ended session must not read requests"
        );
        session.close(FaultCode::ShuttingDown);
        assert!(outgoing_frames(&mut session).is_empty(), "a fault must be the last frame");
    }
}

#[test]
fn a_retired_request_is_answered_at_once_and_the_holds_beside_it_go_on() {
    let mut session = session(1);
    events(&mut session, &hello_with(1, OLDEST_VERSION));
    for (number, item_len, name) in RETIRED_REQUESTS {
        let request = RetiredRequest::from_byte(number).unwrap();
        let items = vec![0; 2 * usize::from(item_len)];
        let bytes = frame(FrameType::Retired(request), OLDEST_VERSION, 2, 7, &items);
        assert_eq!(events(&mut session, &bytes), [format!("retired {name} of 2")]);
        let answers = [Answer::retired_request(); 2].as_bytes().to_vec();
        assert_eq!(outgoing_frames(&mut session), [(FrameType::RetiredReply(request), 7, answers)]);
        assert_eq!(session.buffer_usage().replies, 0);
    }
    let item = cart(1, 1, 2, 3).to_item();
    let hold = frame(Request(HoldPurchase), OLDEST_VERSION, 1, 8, item.as_bytes());
    assert_eq!(events(&mut session, &hold), ["HoldPurchase #8 of 1", "full"]);
}

#[test]
fn single_bytes_do_not_make_the_input_buffer_grow() {
    let mut session = session(10);
    assert_eq!(events(&mut session, &hello()), ["hello test"]);
    let largest = holds(1, 1024);
    for _ in 0..100 {
        for chunk in largest.chunks(1000) {
            let mut bytes = chunk;
            while let Some((byte, rest)) = bytes.split_first() {
                session.read_buffer().extend_from_slice(&[*byte]);
                bytes = rest;
            }
            assert!(session.read_buffer().capacity() <= 4 * (HEADER_LEN + REQUEST_BODY_MAX));
        }
        assert_eq!(events(&mut session, b""), ["HoldPurchase #1 of 1024"]);
        session.send_reply(HoldPurchase, 1, &ReplyItems::Answers(vec![Answer::busy(1); 1024]));
        outgoing_frames(&mut session);
    }
}

#[test]
fn nothing_follows_a_fault() {
    let mut session = session(4);
    events(&mut session, &hello());
    events(&mut session, &holds(1, 1));
    outgoing_frames(&mut session);
    events(&mut session, &frame(Request(HoldPurchase), VERSION, 2, 2, &[0; 40]));
    session.send_reply(HoldPurchase, 1, &ReplyItems::Answers(vec![Answer::outcome_unknown()]));
    let kinds: Vec<_> = outgoing_frames(&mut session).into_iter().map(|(kind, ..)| kind).collect();
    assert_eq!(kinds, [FrameType::Fault]);
    assert_eq!(session.in_flight(), 0);
}

#[test]
fn an_idle_session_keeps_no_buffers() {
    let (mut session, mut shared) = (session(10), BytesMut::new());
    let mut receive = |session: &mut ServerSession, bytes: &[u8]| {
        shared.extend_from_slice(bytes);
        session.receive(&mut shared);
        let seen = events(session, b"");
        session.return_buffer(&mut shared);
        assert!(shared.is_empty());
        seen
    };
    assert_eq!(receive(&mut session, &hello()), ["hello test"]);
    session.send_welcome(NodeId(1), "", 99);
    outgoing_frames(&mut session);
    assert_eq!(session.buffer_usage(), BufferUsage::default());
    let frame = holds(1, 1024);
    let (first, rest) = frame.split_at(10_000);
    assert!(receive(&mut session, first).is_empty());
    assert_eq!(
        session.buffer_usage(),
        BufferUsage { input: first.len(), replies: 0 },
        "only the received bytes may be stored"
    );
    assert_eq!(receive(&mut session, rest), ["HoldPurchase #1 of 1024"]);
    let reply_len = HEADER_LEN + 1024 * size_of::<Answer>();
    assert_eq!(
        session.buffer_usage(),
        BufferUsage { input: 0, replies: reply_len_max(1024) },
        "the size of the reply must be counted in advance"
    );
    session.send_reply(HoldPurchase, 1, &ReplyItems::Answers(vec![Answer::busy(1); 1024]));
    assert!((reply_len..=2 * reply_len).contains(&session.buffer_usage().replies));
    outgoing_frames(&mut session);
    assert_eq!(session.buffer_usage(), BufferUsage::default());
}

#[test]
fn the_output_buffer_does_not_grow_under_constant_traffic() {
    let mut session = session(10);
    events(&mut session, &hello());
    let reply = HEADER_LEN + 64 * size_of::<Answer>();
    // The client lags by one reply, so the output buffer is never empty.
    for correlation in 0..1000 {
        events(&mut session, &holds(correlation, 64));
        session.send_reply(
            HoldPurchase,
            correlation,
            &ReplyItems::Answers(vec![Answer::busy(1); 64]),
        );
        if correlation > 0 {
            session.mark_written(reply);
        }
        assert_eq!(session.outgoing().len(), reply);
        assert!(
            session.buffer_usage().replies <= 8 * reply,
            "{:?} after {correlation}",
            session.buffer_usage()
        );
    }
}

#[test]
fn the_cost_of_the_next_request_is_known_in_advance() {
    let mut session = session(2);
    session.read_buffer().extend_from_slice(&holds(1, 3));
    assert_eq!(
        session.next_request_cost(),
        None,
        "a request before the handshake must not have a cost"
    );
    let mut session = self::session(2);
    events(&mut session, &hello());
    let frame = holds(1, 3);
    session.read_buffer().extend_from_slice(&frame[..frame.len() - 1]);
    assert_eq!(session.next_request_cost(), None, "an incomplete frame must not have a cost");
    session.read_buffer().extend_from_slice(&frame[frame.len() - 1..]);
    let cost = RequestCost { items: 3, reply_bytes: reply_len_max(3) };
    assert_eq!(
        (session.next_request_cost(), session.in_flight_cost()),
        (Some(cost), RequestCost::default())
    );
    assert_eq!(events(&mut session, b""), ["HoldPurchase #1 of 3"]);
    assert_eq!((session.next_request_cost(), session.in_flight_cost()), (None, cost));
    assert_eq!(events(&mut session, &holds(2, 1)), ["HoldPurchase #2 of 1", "full"]);
    session.read_buffer().extend_from_slice(&holds(3, 1));
    assert_eq!(session.next_request_cost(), None, "a full session must not report a cost");
    session.send_reply(HoldPurchase, 1, &ReplyItems::Answers(vec![Answer::busy(1); 3]));
    session.send_reply(HoldPurchase, 2, &ReplyItems::Answers(vec![Answer::busy(1)]));
    assert_eq!(session.in_flight_cost(), RequestCost::default());
}

#[test]
fn the_cost_of_a_request_includes_only_the_texts_that_its_rows_can_have() {
    let round = DropRound::new(SaleName::new(&"x".repeat(SALE_NAME_MAX)).unwrap(), 1, true);
    let longest = TextFields { round: &round.to_text(), ..TextFields::NONE }.encoded_len();
    assert!(longest <= NAME_ENTRY_LEN);
    for (operation, texts_len) in [
        (Operation::QueryReservation, TEXTS_LEN_MAX),
        (Operation::QueryProduct, NAME_ENTRY_LEN),
        (Operation::Settle, NAME_ENTRY_LEN),
        (HoldPurchase, NAME_ENTRY_LEN),
        (Operation::Cancel, 0),
    ] {
        let (mut session, declared) = (session(1), operation.declaration());
        let request = frame(Request(operation), VERSION, 2, 7, &vec![0; 2 * declared.item_len]);
        events(&mut session, &[hello(), request].concat());
        let expected = HEADER_LEN + 2 * (declared.row_len + texts_len);
        assert_eq!(session.in_flight_cost().reply_bytes, expected);
    }
}

/// Sends a request with one item of zeros in this version, and returns the body of its reply.
fn reply_body(version: u8, operation: Operation, reply: &ReplyItems) -> Vec<u8> {
    let mut session = session(1);
    let mut request = vec![0; HEADER_LEN + operation.declaration().item_len];
    complete_frame(&mut request, Request(operation), version, 1, 0, 7);
    let seen = events(&mut session, &[hello_with(1, version), request].concat());
    assert_eq!(seen[1], format!("{operation:?} #7 of 1"));
    session.send_reply(operation, 7, reply);
    let header = Header::parse(session.outgoing()).unwrap().unwrap();
    header.check_body(session.outgoing()).unwrap();
    assert_eq!((header.kind, header.version), (Reply(operation), version));
    assert_eq!(session.in_flight_cost(), RequestCost::default());
    session.outgoing()[HEADER_LEN..].to_vec()
}

#[test]
fn a_session_uses_the_highest_common_version() {
    for (min, max, version) in [(1, 6, 6), (6, 6, 6), (6, 7, 7), (7, 7, 7), (0, 255, 7)] {
        let mut session = session(1);
        assert_eq!(events(&mut session, &hello_with(min, max)), ["hello test"]);
        session.send_welcome(NodeId(1), "", 99);
        assert_eq!(Welcome::decode(&outgoing_frames(&mut session)[0].2).unwrap().version, version);
        assert_eq!(events(&mut session, &frame(Request(Ping), version, 0, 8, b"")), ["ping"]);
        assert_eq!(session.outgoing(), frame(Reply(Ping), version, 0, 8, b""));
    }
}

#[test]
fn the_row_of_each_refusal_is_its_answer_and_zeros() {
    for &operation in Operation::ALL.iter().filter(|operation| **operation != Ping) {
        let mut row = Answer::busy(1).as_bytes().to_vec();
        row.resize(operation.declaration().row_len, 0);
        for version in OLDEST_VERSION..=VERSION {
            let refusal = ReplyItems::Answers(vec![Answer::busy(1)]);
            assert_eq!(reply_body(version, operation, &refusal), row, "{operation:?}");
        }
    }
}
