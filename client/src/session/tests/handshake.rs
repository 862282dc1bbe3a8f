//! Tests of the handshake: the hello of the client, and the welcome of the server.

use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::{PurchaseReturnItem, Reference};

use super::*;

#[test]
fn the_client_sends_a_valid_hello() {
    let frame = hello("shop", "");
    let header = Header::parse(&frame).unwrap().unwrap();
    header.check_body(&frame).unwrap();
    let hello = Hello::decode(&frame[HEADER_LEN..]).unwrap();
    assert_eq!((header.kind, header.version), (FrameType::Hello, 0));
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
        ServerLimits { version: 7, items_max: 100, body_max: 32_768, frames_in_flight_max: 7 };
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
        welcome_frame(|welcome| welcome.version = 8),
        welcome_frame(|welcome| welcome.items_max = 0),
        // Too small for one item of some kinds. For example, a PutProduct item has 48 bytes.
        welcome_frame(|welcome| welcome.body_max = 47),
        welcome_frame(|welcome| welcome.frames_in_flight_max = 0),
        b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n".to_vec(),
        reply(HOLD_REPLY, 1, &[held(1)]),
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
    complete_frame(&mut frame, FrameType::Fault, 0, 0, 0, 0);
    assert_eq!(
        parse_welcome(&frame),
        Err(ServerFailure::Fault { code: 37, text: "full".to_owned() })
    );
}

#[test]
fn both_sides_use_the_version_of_the_welcome() {
    for (version, other_version) in [(6, 7), (7, 6)] {
        let mut welcome = BytesMut::from(&welcome_frame(|welcome| welcome.version = version)[..]);
        let (session, _) = ClientSession::from_welcome(&mut welcome, REPLY_GRACE).unwrap().unwrap();
        let mut fixture = SessionFixture { session, ..SessionFixture::new() };
        let receiver = fixture.hold(1);
        let header = fixture.write_frames()[0].0;
        assert_eq!(header.version, version);
        let reply_of = |version| {
            let mut frame = reply(HOLD_REPLY, 0, &[held(5)]);
            complete_frame(&mut frame, HOLD_REPLY, version, 1, 0, header.correlation);
            frame
        };
        assert!(protocol_error(fixture.receive(&reply_of(other_version))).contains("version"));
        fixture.receive(&reply_of(version)).unwrap();
        assert_eq!(answered_sequence(receiver), Ok(5));
    }
}

#[test]
fn a_server_of_version_6_gets_no_tag_and_no_return_that_names_a_payment() {
    let mut fixture = SessionFixture::new();
    fixture.session = ClientSession::new(ServerLimits { version: 6, ..LIMITS }, REPLY_GRACE);
    let hold = CartItem::new(hold_item(1).reserve, 1, CartStamp::Tagged { attempt: 5, tag: 9 }, 0);
    let _hold = fixture.call(RequestItems::HoldPurchase(&[hold]));
    let line = ReturnItem::new(ReservationId(2), ReservationId(1), None);
    let item = PurchaseReturnItem::new(line, Reference::new(ReservationId(1), 1, 1, 1));
    let named = fixture.call(RequestItems::ReturnPurchase(&[item.naming_payment(true)]));
    let frames = fixture.write_frames();
    assert_eq!(frames.len(), 1);
    assert_eq!(parse_items::<CartItem>(&frames[0].1).unwrap()[0].stamp(), CartStamp::Attempt(5));
    assert_eq!(answered_sequence(named), Err(CallFailure::NeedsUpgrade));
}
