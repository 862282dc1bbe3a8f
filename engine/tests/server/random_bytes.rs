//! Fuzzes a real server through its sockets. Several clients send random frames, damaged or not, in
//! random pieces. The test also passes the same bytes directly to a `ServerSession`, without a
//! socket. Each client must get the same replies as this session gives.
//!
//! The limits of the server are small, so it often stops reading from a connection and continues
//! later. A driver that loses, repeats or reorders bytes at this point causes a wrong fault.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr};

use proptest::collection::vec;
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::sample::Index;
use proptest::test_runner::{Config, TestRunner};
use sluice_core::session::{ServerInfo, ServerSession, SessionEvent};
use sluice_protocol::handshake::ProtocolFault;
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::limits::FRAMES_IN_FLIGHT_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::{ClusterId, FrameType, NodeId, ProductId};
use sluice_testkit::raw_client::{
    HOLDS_MAX, RawClient, TERMS, frame, hello, hold_frame, hold_item,
};
use sluice_testkit::test_both_drivers;
use zerocopy::IntoBytes;

use crate::hostile_clients::start_server;

/// What one client sends.
#[derive(Clone, Debug)]
struct ClientScript {
    /// The kind of each frame, and the number of its items.
    frames: Vec<(Operation, usize)>,
    /// A byte that is changed, and the bits that change.
    damage: Option<(Index, u8)>,
    /// The positions at which a new write starts.
    cuts: Vec<Index>,
}

/// The replies to a client: the kind and the correlation number of each, in any order.
#[derive(Debug, Default, PartialEq)]
struct ReceivedReplies {
    frames: Vec<(u8, u64)>,
    fault: Option<u16>,
}

fn scripts() -> impl Strategy<Value = ClientScript> {
    let kinds = [Operation::HoldPurchase, Operation::QueryProduct, Operation::Ping].map(Just);
    let [hold, query, ping] = kinds;
    let frame = (prop_oneof![hold, query, ping], prop_oneof![3 => 1..4_usize, 1 => 1..=1024_usize]);
    let damage = proptest::option::of((any::<Index>(), 1..=u8::MAX));
    (vec(frame, 0..16), damage, vec(any::<Index>(), 0..24))
        .prop_map(|(frames, damage, cuts)| ClientScript { frames, damage, cuts })
}

impl ClientScript {
    fn bytes(&self) -> Vec<u8> {
        let mut bytes = hello();
        for (number, &(kind, items)) in (1..).zip(&self.frames) {
            let hold = |item| hold_item(u128::from(number << 16 | item), 1, item, 1);
            let query = ProductIdItem::new(ProductId(1));
            let request = FrameType::Request(kind);
            bytes.extend(match kind {
                Operation::HoldPurchase => {
                    hold_frame(number, &Vec::from_iter((0..items as u64).take(HOLDS_MAX).map(hold)))
                }
                Operation::Ping => frame(request, 0, number, &[]),
                _ => frame(request, items, number, vec![query; items].as_bytes()),
            });
        }
        if let Some((position, bits)) = self.damage {
            *position.get_mut(&mut bytes) ^= bits;
        }
        bytes
    }

    /// Sends the bytes, closes the sending side, and reads until the server closes the connection.
    fn run(&self, address: SocketAddr) -> ReceivedReplies {
        let (bytes, mut stream) = (self.bytes(), RawClient::connect(address).stream);
        let mut cuts: Vec<_> = self.cuts.iter().map(|cut| cut.index(bytes.len())).collect();
        cuts.extend([0, bytes.len()]);
        cuts.sort_unstable();
        let (mut writer, mut received) = (stream.try_clone().unwrap(), Vec::new());
        std::thread::scope(|scope| {
            scope.spawn(move || {
                // After a fault, the server may close the connection before all bytes are sent.
                if cuts.windows(2).all(|cut| writer.write_all(&bytes[cut[0]..cut[1]]).is_ok()) {
                    let _: std::io::Result<()> = writer.shutdown(Shutdown::Write);
                }
            });
            if let Err(error) = stream.read_to_end(&mut received) {
                assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
            }
        });
        parse_replies(&received)
    }
}

/// Parses the complete frames. A reset of the connection can cut the last one.
fn parse_replies(mut bytes: &[u8]) -> ReceivedReplies {
    let mut replies = ReceivedReplies::default();
    while let Some(header) = Header::parse(bytes).unwrap()
        && let Some((frame, rest)) = bytes.split_at_checked(header.frame_len())
    {
        assert_eq!(replies.fault, None, "a fault is the last frame");
        match header.kind {
            FrameType::Fault => {
                replies.fault = Some(ProtocolFault::decode(&frame[HEADER_LEN..]).unwrap().code);
            }
            kind => replies.frames.push((kind.byte(), header.correlation)),
        }
        bytes = rest;
    }
    replies.frames.sort_unstable();
    replies
}

/// The replies of a session that gets all bytes at once.
fn expected_replies(bytes: &[u8]) -> ReceivedReplies {
    let frames_in_flight_max = FRAMES_IN_FLIGHT_MAX;
    let info = ServerInfo { cluster: ClusterId(1), node: NodeId(1), frames_in_flight_max };
    let (mut session, mut frames) = (ServerSession::new(info), Vec::new());
    session.read_buffer().extend_from_slice(bytes);
    loop {
        match session.next_event() {
            Ok(SessionEvent::Hello { .. }) => session.send_welcome(NodeId(1), "", 0),
            Ok(SessionEvent::Request { items, correlation, .. }) => {
                frames.push((FrameType::Reply(items.operation()).byte(), correlation));
            }
            Ok(SessionEvent::Ping) => {}
            _ => break,
        }
    }
    let mut replies = parse_replies(session.outgoing());
    replies.frames.extend(frames);
    replies.frames.sort_unstable();
    replies
}

fn check_script(script: &ClientScript, address: SocketAddr) {
    let (expected, received) = (expected_replies(&script.bytes()), script.run(address));
    if expected.fault.is_none() {
        return assert_eq!(received, expected);
    }
    // When the server sends a fault, it drops the replies that are not ready. If the server closes
    // a socket with unread bytes, the reset may drop the fault too.
    assert!(received.frames.iter().all(|frame| expected.frames.contains(frame)), "{received:?}");
    assert!(received.fault.is_none() || received.fault == expected.fault, "{received:?}");
}

fn random_bytes_get_the_replies_of_their_session(io: &str) {
    let limits = [("limits.frames_in_flight_max", "3"), ("limits.replica_items_max", "1024")];
    let server = start_server(io, &[limits[0], limits[1], ("node.net_threads", "2")]);
    let address = server.address();
    RawClient::with_handshake(address).put_product(1, 1 << 30, TERMS);
    let config = Config::default();
    let config = Config { cases: config.cases / 4, failure_persistence: None, ..config };
    let result = TestRunner::new(config).run(&vec(scripts(), 4), |scripts| {
        std::thread::scope(|scope| {
            for script in &scripts {
                scope.spawn(move || check_script(script, address));
            }
        });
        Ok(())
    });
    result.unwrap();
}

test_both_drivers!(random_bytes_get_the_replies_of_their_session);
