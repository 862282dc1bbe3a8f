//! Checks the native protocol with the frames of the released example session, which has at least
//! one request of every kind of version 1, and with frames of version 2 from the later releases.
//!
//! Deliberately not here: the meaning of each byte. The tests of `sluice-protocol` compare the
//! current `example_session.md` with the code, so it is enough that it still has these frames.

use std::collections::BTreeSet;
use std::io::Read;

use sluice_client::Client;
use sluice_protocol::{FrameHeader, FrameKind, HEADER_LEN, Status};
use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::raw_client::RawClient;
use sluice_testkit::{TestServer, until};

use crate::recorded::read;

const SESSION: &str = include_str!("data/71fa258f/session.txt");
const PAGE: &str = include_str!("../../../protocol/tests/wire_format/example_session.md");

/// One line of the recorded session. The file explains the fields.
struct Exchange {
    name: &'static str,
    result: &'static str,
    request: Vec<u8>,
    documented_reply: Vec<u8>,
}

/// Starts a server, and waits until it commits requests. Before that it answers `Busy`, and a
/// client without retries would see this.
pub fn serving_server() -> TestServer {
    let server = TestServer::start();
    run(async {
        let client = Client::builder().deadline(TIMEOUT).connect(&server.url()).await.unwrap();
        assert!(!client.remove_group("none").await.unwrap().is_done());
    });
    server
}

#[test]
fn the_specification_still_has_each_released_frame() {
    let frame = |block: &str| {
        let lines = block.lines().skip(1).take_while(|line| !line.starts_with("```"));
        bytes_of(&lines.map(|line| line.split('#').next().unwrap()).collect::<String>())
    };
    let frames: BTreeSet<Vec<u8>> = PAGE.split("\n```hex ").skip(1).map(frame).collect();
    for Exchange { name, request, documented_reply, .. } in session() {
        assert!(frames.contains(&request), "the request {name} has changed");
        assert!(frames.contains(&documented_reply), "the reply to {name} has changed");
    }
}

#[test]
fn a_server_answers_the_released_requests_like_the_released_servers() {
    let server = serving_server();
    let mut client = RawClient::connect(server.address());
    for Exchange { name, result, request, documented_reply } in session() {
        let reply = ask(&mut client, &request);
        let (header, body) = (FrameHeader::parse(&reply).unwrap().unwrap(), &reply[HEADER_LEN..]);
        let documented = FrameHeader::parse(&documented_reply).unwrap().unwrap();
        let identity = |header: &FrameHeader| (header.kind, header.version, header.correlation);
        assert_eq!(identity(&header), identity(&documented), "{name}");
        if result == "clock" {
            continue;
        }
        // Each item starts with its status. The items after the head of a delivery are events.
        let count = usize::from(header.count);
        let answers = if header.kind == FrameKind::FetchReply { 1 } else { count };
        let statuses: Vec<String> =
            (0..answers).map(|item| body[item * body.len() / count].to_string()).collect();
        assert_eq!(format!("{}:{}", body.len(), statuses.join(",")), result, "{name}");
    }
}

#[test]
fn a_server_answers_the_command_line_of_the_third_release_like_its_server() {
    replay_frames("856d6e24", 27);
}

#[test]
fn a_server_answers_the_command_line_of_the_fourth_release_like_its_server() {
    replay_frames("eeea3107", 40);
}

#[test]
fn a_server_answers_the_command_line_of_the_fifth_release_like_its_server() {
    replay_frames("93e47def", 52);
}

#[test]
fn a_server_answers_the_command_line_of_the_sixth_release_like_its_server() {
    replay_frames("126ceb9d", 70);
}

#[test]
fn a_server_answers_the_command_line_of_the_seventh_release_like_its_server() {
    replay_frames("0cc466a9", 74);
}

/// `recorder/record_frames.py` has written the file: a command, its requests and their replies.
fn replay_frames(release: &str, command_count: usize) {
    let frames = read(release, "frames.txt");
    let server = serving_server();
    // The length, the kind, the version and the count, and the first status.
    let outline = |frame: &[u8]| (frame[4..12].to_vec(), frame.get(HEADER_LEN).copied());
    let commands: Vec<_> = frames.split("# ").skip(1).collect();
    assert_eq!(commands.len(), command_count, "the number of recorded commands");
    for (command, exchanges) in commands.iter().map(|text| text.split_once('\n').unwrap()) {
        let mut client = RawClient::connect(server.address());
        for (request, reply) in exchanges.lines().map(|line| line.split_once(' ').unwrap()) {
            let found = ask(&mut client, &bytes_of(request));
            let mut expected = bytes_of(reply);
            if release == "eeea3107" && command.starts_with("tail") {
                add_forgotten_versions(&mut expected);
            }
            assert_eq!(outline(&found), outline(&expected), "{command}");
        }
    }
}

/// The recorded shop forgets a customer to whom a hold has moved. The release did not tell order
/// systems to erase the guest's version too. This takes one more event, of a released kind.
fn add_forgotten_versions(reply: &mut [u8]) {
    const EVENT_LEN: u32 = 114;
    if reply[8] == FrameKind::FetchReply as u8 && reply[10] > 1 {
        let body_len = u32::from_le_bytes(reply[4..8].try_into().unwrap());
        reply[4..8].copy_from_slice(&(body_len + EVENT_LEN).to_le_bytes());
        reply[10] += 1;
    }
}

/// Sends a request, and repeats it while the answer is `Busy`, which says that nothing was done.
/// Returns the frame of the reply.
fn ask(client: &mut RawClient, request: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    run(until("another answer than Busy", async || {
        client.send(request);
        frame = vec![0; HEADER_LEN];
        client.stream.read_exact(&mut frame).unwrap();
        let body_len = u32::from_le_bytes(frame[4..8].try_into().unwrap());
        frame.resize(HEADER_LEN + usize::try_from(body_len).unwrap(), 0);
        client.stream.read_exact(&mut frame[HEADER_LEN..]).unwrap();
        frame.get(HEADER_LEN) != Some(&(Status::Busy as u8))
    }));
    frame
}

fn session() -> Vec<Exchange> {
    let exchange = |line: &'static str| {
        let [name, result, request, reply] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("not four words: {line}");
        };
        Exchange { name, result, request: bytes_of(request), documented_reply: bytes_of(reply) }
    };
    let session: Vec<_> =
        SESSION.lines().filter(|line| !line.starts_with('#')).map(exchange).collect();
    assert_eq!(session.len(), 59, "the number of released requests");
    session
}

/// Converts hexadecimal digits to bytes. White space is ignored.
fn bytes_of(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    (0..digits.len()).step_by(2).map(byte).collect()
}
