//! Tests of the handshake: the hello of the client, and the welcome of the server.

use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::{TextFields, TraceParent};

use super::*;

#[test]
fn the_client_sends_a_valid_hello() {
    let frame = hello("shop", "");
    let header = FrameHeader::parse(&frame).unwrap().unwrap();
    header.check_body(&frame).unwrap();
    let hello = Hello::decode(&frame[HEADER_LEN..]).unwrap();
    assert_eq!((header.kind, header.version), (FrameKind::Hello, 0));
    assert_eq!((hello.version_min, hello.version_max), (1, 7));
    assert_eq!((hello.name, hello.credentials), ("shop", &b""[..]));
}

#[test]
fn a_welcome_is_parsed_when_it_is_complete() {
    let frame = welcome_frame(|_| {});
    for cut in 0..frame.len() {
        assert_eq!(parse_welcome(&frame[..cut]), Ok(None), "cut at {cut}");
    }
    let limits =
        ServerLimits { version: 1, items_max: 100, body_max: 4096, frames_in_flight_max: 7 };
    let (cluster, node) = (ClusterId(1), NodeId(1));
    let expected = WelcomeInfo { limits, cluster, node, leader: Some(node), leader_address: None };
    assert!(expected.is_leader());
    assert_eq!(parse_welcome(&frame), Ok(Some(expected)));
}

#[test]
fn limits_above_those_of_the_protocol_are_reduced() {
    let frame = welcome_frame(|welcome| {
        (welcome.items_max, welcome.body_max, welcome.frames_in_flight_max) =
            (u16::MAX, u32::MAX, u32::MAX);
    });
    let limits = parse_welcome(&frame).unwrap().unwrap().limits;
    assert_eq!((limits.items_max, limits.body_max), (ITEMS_MAX, REQUEST_BODY_MAX));
    assert_eq!(limits.frames_in_flight_max, FRAMES_IN_FLIGHT_MAX);
}

#[test]
fn an_unusable_welcome_is_rejected() {
    let invalid_frames = [
        welcome_frame(|welcome| welcome.version = 0),
        welcome_frame(|welcome| welcome.version = 4),
        welcome_frame(|welcome| welcome.items_max = 0),
        // Too small for one item of some kinds. For example, a PutProduct item has 48 bytes.
        welcome_frame(|welcome| welcome.body_max = 47),
        welcome_frame(|welcome| welcome.frames_in_flight_max = 0),
        b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n".to_vec(),
        reply(FrameKind::ReserveReply, 1, &[reserved(1)]),
        hello("a client, not a server", ""),
    ];
    for frame in invalid_frames {
        assert!(matches!(parse_welcome(&frame), Err(ServerFailure::Handshake(_))), "{frame:x?}");
    }
}

#[test]
fn a_fault_instead_of_a_welcome_is_returned() {
    let mut frame = vec![0; HEADER_LEN];
    ProtocolFault { code: 37, text: "full" }.encode(&mut frame);
    write_header(&mut frame, FrameKind::Fault, 0, 0, 0, 0);
    assert_eq!(
        parse_welcome(&frame),
        Err(ServerFailure::Fault { code: 37, text: "full".to_owned() })
    );
}

#[test]
fn both_sides_use_the_version_of_the_welcome() {
    for (version, other_version) in [(1, 2), (2, 1)] {
        let mut welcome = BytesMut::from(&welcome_frame(|welcome| welcome.version = version)[..]);
        let (session, _) = ClientSession::from_welcome(&mut welcome, REPLY_GRACE).unwrap().unwrap();
        let mut fixture = SessionFixture { session, ..SessionFixture::new() };
        let receiver = fixture.reserve(1);
        let header = fixture.write_frames()[0].0;
        assert_eq!(header.version, version);
        let reply_of = |version| {
            let mut frame = reply(FrameKind::ReserveReply, 0, &[reserved(5)]);
            write_header(&mut frame, FrameKind::ReserveReply, version, 1, 0, header.correlation);
            frame
        };
        assert!(protocol_error(fixture.receive(&reply_of(other_version))).contains("version"));
        fixture.receive(&reply_of(version)).unwrap();
        assert_eq!(answered_sequence(receiver), Ok(5));
    }
}

#[test]
fn a_request_is_never_sent_in_a_version_that_lacks_it() {
    for &operation in Operation::ALL {
        let declared = operation.declaration();
        for version in [declared.since - 1, declared.since] {
            let mut fixture = SessionFixture::new();
            fixture.session = ClientSession::new(ServerLimits { version, ..LIMITS }, REPLY_GRACE);
            let body = vec![0; declared.item_len].into();
            let receiver = fixture.call(CallRequest {
                operation,
                body,
                texts: Box::default(),
                is_batch: false,
            });
            let mut out = Vec::new();
            fixture.session.write_calls(&mut fixture.send_queues, fixture.now, &mut out);
            let expected = match version < declared.since {
                true => (0, CallFailure::NeedsUpgrade),
                false => (HEADER_LEN + declared.item_len, CallFailure::InDoubt),
            };
            assert_eq!((out.len(), receiver.cancel().unwrap_err()), expected, "{operation:?}");
        }
    }
}

#[test]
fn a_server_of_version_1_gets_a_request_without_its_trace() {
    let item = [ReservationIdItem::new(1_u128.into())];
    for (version, id, len) in [(1, "", HEADER_LEN + 24), (2, "", HEADER_LEN + 54), (1, "a", 0)] {
        let mut fixture = SessionFixture::new();
        fixture.session = ClientSession::new(ServerLimits { version, ..LIMITS }, REPLY_GRACE);
        let texts = TextFields { id: id.as_bytes(), ..TextFields::NONE };
        let mut request = CallRequest::new(RequestItems::Confirm(&item), texts);
        request.add_trace(&TraceParent::from_wire([1; 25]));
        let (_receiver, mut out) = (fixture.call(request), Vec::new());
        fixture.session.write_calls(&mut fixture.send_queues, fixture.now, &mut out);
        assert_eq!(out.len(), len);
    }
}
