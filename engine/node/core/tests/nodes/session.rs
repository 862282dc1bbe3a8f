//! Tests sessions without a socket: handshakes, requests that are split at any byte, protocol
//! violations and limits.

use bytes::BytesMut;
use sluice_core::request::ReplyItems;
use sluice_core::session::{BufferUsage, RequestCost, ServerInfo, ServerSession, SessionEvent};
use sluice_protocol::consumer_response::{DeadLetterReply, DeliveryHeader};
use sluice_protocol::event::{Event, EventKind, EventRecord, EventType, EventView};
use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::header::{self, FrameHeader, HEADER_LEN};
use sluice_protocol::limits::REQUEST_BODY_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::staff::PurchaseReply;
use sluice_protocol::{
    Answer, ClusterId, FaultCode, FrameKind, FrameType, NodeId, PROTOCOL_VERSION,
    PROTOCOL_VERSION_MAX,
};
use zerocopy::IntoBytes;

fn session(frames_in_flight_max: usize) -> ServerSession {
    ServerSession::new(ServerInfo { cluster: ClusterId(5), node: NodeId(1), frames_in_flight_max })
}

fn frame(kind: FrameKind, version: u8, count: u16, correlation: u64, body: &[u8]) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    header::write_header(&mut frame, kind, version, count, 0, correlation);
    frame
}

fn hello() -> Vec<u8> {
    hello_with(1, 1)
}

fn hello_with(version_min: u8, version_max: u8) -> Vec<u8> {
    let mut body = Vec::new();
    Hello { version_min, version_max, name: "test", credentials: b"" }.encode(&mut body);
    frame(FrameKind::Hello, 0, 0, 0, &body)
}

fn reserve(correlation: u64, items: usize) -> Vec<u8> {
    let items: Vec<_> = (0..items)
        .map(|at| ReserveItem::new((at as u128 + 1).into(), 1.into(), 2.into(), 3))
        .collect();
    frame(FrameKind::Reserve, PROTOCOL_VERSION, items.len() as u16, correlation, items.as_bytes())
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
fn outgoing_frames(session: &mut ServerSession) -> Vec<(FrameKind, u64, Vec<u8>)> {
    let mut frames = Vec::new();
    let mut bytes = session.outgoing();
    let all = bytes.len();
    while let Some(header) = FrameHeader::parse(bytes).expect("a valid header") {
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
        (FrameKind::Welcome, ClusterId(5), 99)
    );
    let bytes = [reserve(7, 2), frame(FrameKind::Ping, 1, 0, 8, b""), reserve(9, 1)].concat();
    assert_eq!(events(&mut session, &bytes), ["Reserve #7 of 2", "ping", "Reserve #9 of 1"]);
    assert_eq!(session.in_flight(), 2);
    session.send_reply(Operation::Reserve, 9, &ReplyItems::Answers(vec![Answer::busy(1)]));
    session.send_reply(Operation::Reserve, 7, &ReplyItems::Answers(vec![Answer::busy(1); 2]));
    let kinds: Vec<_> = outgoing_frames(&mut session)
        .into_iter()
        .map(|(kind, at, body)| (kind, at, body.len()))
        .collect();
    assert_eq!(
        kinds,
        [
            (FrameKind::Pong, 8, 0),
            (FrameKind::ReserveReply, 9, 48),
            (FrameKind::ReserveReply, 7, 96)
        ]
    );
    assert_eq!(session.in_flight(), 0);
}

#[test]
fn the_input_may_be_split_at_any_byte() {
    let bytes =
        [hello(), reserve(1, 3), frame(FrameKind::Ping, 1, 0, 2, b""), reserve(3, 1)].concat();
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
    let bytes = [hello(), reserve(1, 1), reserve(2, 1), reserve(3, 1)].concat();
    assert_eq!(
        events(&mut session, &bytes),
        ["hello test", "Reserve #1 of 1", "Reserve #2 of 1", "full"]
    );
    assert!(session.buffered() > 0 && session.is_at_frame_limit());
    session.send_reply(Operation::Reserve, 2, &ReplyItems::Answers(vec![Answer::busy(1)]));
    assert_eq!(events(&mut session, b""), ["Reserve #3 of 1", "full"]);
}

#[test]
fn protocol_violations_end_with_one_fault_frame() {
    let mut corrupted = reserve(1, 1);
    corrupted[HEADER_LEN] ^= 1;
    let mut oversized = reserve(1, 1);
    oversized[4..8].copy_from_slice(&(REQUEST_BODY_MAX as u32 + 1).to_le_bytes());
    let unknown_version = {
        let item = ReserveItem::new(1.into(), 1.into(), 2.into(), 3);
        frame(FrameKind::Reserve, 8, 1, 0, item.as_bytes())
    };
    let reply = frame(FrameKind::Pong, 1, 0, 0, b"");
    let cases: &[(&[&[u8]], FaultCode)] = &[
        (&[b"GET / HTTP/1.1\r\nHost: x\r\n\r\n........"], FaultCode::BadMagic),
        (&[&reserve(1, 1)], FaultCode::HelloExpected),
        (&[&hello(), &hello()], FaultCode::HelloRepeated),
        (&[&hello_with(8, 9)], FaultCode::NoCommonVersion),
        (&[&hello_with(0, 0)], FaultCode::NoCommonVersion),
        (&[&hello_with(2, 1)], FaultCode::NoCommonVersion),
        (&[&hello_with(1, 2), &reserve(1, 1)], FaultCode::BadVersion),
        (&[&hello(), &frame(FrameKind::Ping, 2, 0, 0, b"")], FaultCode::BadVersion),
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
        assert_eq!((*kind, fault.code), (FrameKind::Fault, *code as u16));
        assert!(!fault.text.is_empty());
        if *code == FaultCode::NoCommonVersion {
            let versions = format!("{PROTOCOL_VERSION} to {PROTOCOL_VERSION_MAX}");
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
fn single_bytes_do_not_make_the_input_buffer_grow() {
    let mut session = session(10);
    assert_eq!(events(&mut session, &hello()), ["hello test"]);
    let largest = reserve(1, 1024);
    for _ in 0..100 {
        for chunk in largest.chunks(1000) {
            let mut bytes = chunk;
            while let Some((byte, rest)) = bytes.split_first() {
                session.read_buffer().extend_from_slice(&[*byte]);
                bytes = rest;
            }
            assert!(session.read_buffer().capacity() <= 4 * (HEADER_LEN + REQUEST_BODY_MAX));
        }
        assert_eq!(events(&mut session, b""), ["Reserve #1 of 1024"]);
        session.send_reply(
            Operation::Reserve,
            1,
            &ReplyItems::Answers(vec![Answer::busy(1); 1024]),
        );
        outgoing_frames(&mut session);
    }
}

#[test]
fn nothing_follows_a_fault() {
    let mut session = session(4);
    events(&mut session, &hello());
    events(&mut session, &reserve(1, 1));
    outgoing_frames(&mut session);
    events(&mut session, &frame(FrameKind::Reserve, PROTOCOL_VERSION, 2, 2, &[0; 40]));
    session.send_reply(
        Operation::Reserve,
        1,
        &ReplyItems::Answers(vec![Answer::outcome_unknown()]),
    );
    let kinds: Vec<_> = outgoing_frames(&mut session).into_iter().map(|(kind, ..)| kind).collect();
    assert_eq!(kinds, [FrameKind::Fault]);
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
    let frame = reserve(1, 1024);
    let (first, rest) = frame.split_at(10_000);
    assert!(receive(&mut session, first).is_empty());
    assert_eq!(
        session.buffer_usage(),
        BufferUsage { input: first.len(), replies: 0 },
        "only the received bytes may be stored"
    );
    assert_eq!(receive(&mut session, rest), ["Reserve #1 of 1024"]);
    let reply_len = HEADER_LEN + 1024 * size_of::<Answer>();
    assert_eq!(
        session.buffer_usage(),
        BufferUsage { input: 0, replies: reply_len },
        "the size of the reply must be counted in advance"
    );
    session.send_reply(Operation::Reserve, 1, &ReplyItems::Answers(vec![Answer::busy(1); 1024]));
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
        events(&mut session, &reserve(correlation, 64));
        session.send_reply(
            Operation::Reserve,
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
    session.read_buffer().extend_from_slice(&reserve(1, 3));
    assert_eq!(
        session.next_request_cost(),
        None,
        "a request before the handshake must not have a cost"
    );
    let mut session = self::session(2);
    events(&mut session, &hello());
    let frame = reserve(1, 3);
    session.read_buffer().extend_from_slice(&frame[..frame.len() - 1]);
    assert_eq!(session.next_request_cost(), None, "an incomplete frame must not have a cost");
    session.read_buffer().extend_from_slice(&frame[frame.len() - 1..]);
    let cost = RequestCost { items: 3, reply_bytes: HEADER_LEN + 3 * size_of::<Answer>() };
    assert_eq!(
        (session.next_request_cost(), session.in_flight_cost()),
        (Some(cost), RequestCost::default())
    );
    assert_eq!(events(&mut session, b""), ["Reserve #1 of 3"]);
    assert_eq!((session.next_request_cost(), session.in_flight_cost()), (None, cost));
    assert_eq!(events(&mut session, &reserve(2, 1)), ["Reserve #2 of 1", "full"]);
    session.read_buffer().extend_from_slice(&reserve(3, 1));
    assert_eq!(session.next_request_cost(), None, "a full session must not report a cost");
    session.send_reply(Operation::Reserve, 1, &ReplyItems::Answers(vec![Answer::busy(1); 3]));
    session.send_reply(Operation::Reserve, 2, &ReplyItems::Answers(vec![Answer::busy(1)]));
    assert_eq!(session.in_flight_cost(), RequestCost::default());
}

#[test]
fn the_cost_of_a_query_includes_the_texts_of_its_rows() {
    let cost = |version| {
        let (mut session, operation) = (session(1), Operation::QueryReservation);
        let mut request = vec![0; HEADER_LEN + 2 * operation.declaration().item_len];
        header::complete_frame(&mut request, FrameType::Request(operation), version, 2, 0, 7);
        events(&mut session, &[hello_with(1, version), request].concat());
        session.in_flight_cost().reply_bytes
    };
    assert_eq!(cost(2) - cost(1), 2 * sluice_protocol::text::TEXTS_LEN_MAX);
}

/// Sends a request with one item of zeros in this version, and returns the body of its reply.
fn reply_body(version: u8, operation: Operation, reply: &ReplyItems) -> Vec<u8> {
    let mut session = session(1);
    let mut request = vec![0; HEADER_LEN + operation.declaration().item_len];
    header::complete_frame(&mut request, FrameType::Request(operation), version, 1, 0, 7);
    let seen = events(&mut session, &[hello_with(1, version), request].concat());
    assert_eq!(seen[1], format!("{operation:?} #7 of 1"));
    session.send_reply(operation, 7, reply);
    let header = header::Header::parse(session.outgoing(), version).unwrap().unwrap();
    header.check_body(session.outgoing()).unwrap();
    assert_eq!((header.kind, header.version), (FrameType::Reply(operation), version));
    assert_eq!(session.in_flight_cost(), RequestCost::default());
    session.outgoing()[HEADER_LEN..].to_vec()
}

#[test]
fn a_session_uses_the_highest_common_version() {
    for (min, max, version) in
        [(0, 1, 1), (1, 1, 1), (1, 2, 2), (2, 2, 2), (1, 3, 3), (1, 4, 4), (1, 5, 5), (1, 255, 7)]
    {
        let mut session = session(1);
        assert_eq!(events(&mut session, &hello_with(min, max)), ["hello test"]);
        session.send_welcome(NodeId(1), "", 99);
        assert_eq!(Welcome::decode(&outgoing_frames(&mut session)[0].2).unwrap().version, version);
        assert_eq!(events(&mut session, &frame(FrameKind::Ping, version, 0, 8, b"")), ["ping"]);
        assert_eq!(session.outgoing(), frame(FrameKind::Pong, version, 0, 8, b""));
    }
}

#[test]
fn the_row_of_each_refusal_is_its_answer_and_zeros() {
    for &operation in Operation::ALL.iter().filter(|operation| **operation != Operation::Ping) {
        let mut row = Answer::busy(1).as_bytes().to_vec();
        row.resize(operation.declaration().row_len, 0);
        for version in operation.declaration().since..=4 {
            let refusal = ReplyItems::Answers(vec![Answer::busy(1)]);
            assert_eq!(reply_body(version, operation, &refusal), row, "{operation:?}");
        }
    }
}

#[test]
fn only_version_1_gets_stand_ins_for_later_events() {
    let (product, user, id) = (3.into(), 4.into(), 5.into());
    let kind = EventKind::Reserved;
    let old = EventView {
        sequence: 1,
        index: 1,
        time_ms: 2,
        kind,
        product,
        user,
        quantity: 1,
        id,
        detail: 6,
    };
    let later = Event::from(EventView { sequence: 2, ..old }).with_kind(EventType::Extended);
    let delivered = |event: Event| {
        [EventRecord::from(old), event.into()].map(|record| record.with_delivery_state(3, true))
    };
    let done = Answer::done(Default::default(), 0);
    let head = DeliveryHeader::new(done, 1, 2, 3);
    let letters = |event| delivered(event).map(|event| DeadLetterReply::new(done, event, 7, 8, 9));
    for (version, expected) in [(1, later.stand_in().into()), (2, later)] {
        let delivery = ReplyItems::Delivery(head, delivered(later).to_vec(), Default::default());
        let body = reply_body(version, Operation::Fetch, &delivery);
        assert_eq!(body, [head.as_bytes(), delivered(expected).as_bytes()].concat());
        let page = ReplyItems::from_rows(letters(later));
        let body = reply_body(version, Operation::ListDeadLetters, &page);
        assert_eq!(body, letters(expected).as_bytes());
    }
}

#[test]
fn only_version_4_learns_when_a_limit_renews() {
    use Operation::*;
    let plain = Answer::limit_reached(Default::default(), 2, 1);
    let renewing = plain.with_renewal(1_800_000_000_000);
    let judged = |verdict| PurchaseReply::new(Default::default(), verdict, 1.into(), 0);
    for (version, expected) in [(1, plain), (2, plain), (3, plain), (4, renewing)] {
        let all = [Reserve, ReserveWithTicket, ReserveBasket, Confirm, MoveHold, ReplaceOrder];
        for operation in all.into_iter().filter(|it| it.declaration().since <= version) {
            let body = reply_body(version, operation, &ReplyItems::Answers(vec![renewing]));
            assert_eq!(body, expected.as_bytes(), "{operation:?} in version {version}");
        }
        if version >= 3 {
            let body =
                reply_body(version, QueryPurchase, &ReplyItems::from_rows([judged(renewing)]));
            assert_eq!(body, judged(expected).as_bytes());
        }
    }
}
