//! Tests how the session learns which node is the leader, and since when its server has been
//! silent.

use super::*;

#[test]
fn a_welcome_can_name_another_node_as_the_leader() {
    let frame =
        welcome_frame(|welcome| (welcome.leader, welcome.leader_address) = (NodeId(2), "b:1"));
    let welcome_info = parse_welcome(&frame).unwrap().unwrap();
    assert!(!welcome_info.is_leader());
    assert_eq!(
        (welcome_info.leader, welcome_info.leader_address),
        (Some(NodeId(2)), "b:1".parse().ok())
    );
}

#[test]
fn a_welcome_without_a_leader_or_with_an_invalid_address_is_accepted() {
    let without_leader = welcome_frame(|welcome| welcome.leader = NodeId(0));
    let welcome_info = parse_welcome(&without_leader).unwrap().unwrap();
    assert_eq!((welcome_info.is_leader(), welcome_info.leader), (false, None));
    let invalid_address =
        welcome_frame(|welcome| (welcome.leader, welcome.leader_address) = (NodeId(2), "b:c:d"));
    let welcome_info = parse_welcome(&invalid_address).unwrap().unwrap();
    assert_eq!((welcome_info.leader, welcome_info.leader_address), (Some(NodeId(2)), None));
}

#[test]
fn a_not_leader_answer_reports_the_leader_if_it_is_known() {
    let mut fixture = SessionFixture::new();
    for (leader, expected) in [(0, None), (3, Some(NodeId(3)))] {
        let _receiver = fixture.hold(1);
        let correlation = fixture.write_frames()[0].0.correlation;
        fixture.receive(&reply(HOLD_REPLY, correlation, &[Answer::not_leader(leader)])).unwrap();
        assert_eq!(fixture.session.reported_leader(), Some(expected));
    }
    let mut fixture = SessionFixture::new();
    let _receiver = fixture.hold(1);
    let correlation = fixture.write_frames()[0].0.correlation;
    fixture.receive(&reply(HOLD_REPLY, correlation, &[held(1)])).unwrap();
    assert_eq!(fixture.session.reported_leader(), None);
}

#[test]
fn silence_starts_with_the_first_unanswered_frame_or_after_the_last_reply() {
    let mut fixture = SessionFixture::new();
    assert_eq!(fixture.session.silent_since(), None);
    fixture.now += Duration::from_millis(10);
    let (first_sent_at, _receiver) = (fixture.now, fixture.hold(1));
    let first = fixture.write_frames()[0].0.correlation;
    fixture.now += Duration::from_millis(10);
    let _receiver = fixture.hold(2);
    let second = fixture.write_frames()[0].0.correlation;
    assert_eq!(
        fixture.session.silent_since(),
        Some(first_sent_at),
        "sending another frame does not end the silence"
    );
    fixture.receive(&reply(HOLD_REPLY, first, &[held(1)])).unwrap();
    assert_eq!(fixture.session.silent_since(), Some(fixture.now), "a reply ends it");
    fixture.receive(&reply(HOLD_REPLY, second, &[held(1)])).unwrap();
    assert_eq!(fixture.session.silent_since(), None);
}

#[test]
fn the_reply_to_a_ping_of_the_session_ends_the_silence() {
    let mut fixture = SessionFixture::new();
    let _receiver = fixture.hold(1);
    fixture.write_frames();
    fixture.now += Duration::from_millis(10);
    let mut out = Vec::new();
    fixture.session.write_ping(fixture.now, &mut out);
    let header = Header::parse(&out).unwrap().unwrap();
    assert_eq!(
        (header.kind, header.count, out.len()),
        (FrameType::Request(Operation::Ping), 0, HEADER_LEN)
    );
    fixture
        .receive(&reply(FrameType::Reply(Operation::Ping), header.correlation, &[0_u8; 0]))
        .unwrap();
    assert_eq!(fixture.session.silent_since(), Some(fixture.now));
    assert!(!fixture.session.is_idle(), "the hold is still unanswered");
}

#[test]
fn no_ping_is_written_if_the_maximum_of_frames_is_in_flight() {
    let mut fixture = SessionFixture::new();
    let _receivers: Vec<ReplyReceiver> = (1..=20).map(|id| fixture.hold(id)).collect();
    fixture.write_frames();
    let mut out = Vec::new();
    fixture.session.write_ping(fixture.now, &mut out);
    assert!(out.is_empty());
}
