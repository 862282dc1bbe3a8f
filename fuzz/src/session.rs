//! Passes a byte stream to a session in parts of any size, and compares the result with that of the
//! reference parser, which gets the whole stream at once. The session must report the same frames
//! and the same fault, each as soon as its bytes have arrived. Replies may be sent in any order,
//! and nothing may follow a fault.
//!
//! The input is decoded to a plan. It lists the pieces of the stream, which are valid frames,
//! damaged frames or random bytes. It also says where the stream is split, and in which order the
//! frames are answered. Deliberately not here: the meaning of requests, and those that only older
//! programs send.

use arbitrary::{Arbitrary, Unstructured};
use sluice_core::request::ReplyItems;
use sluice_core::session::{ServerInfo, ServerSession, SessionEvent};
use sluice_protocol::header::{HEADER_LEN, complete_frame};
use sluice_protocol::limits::REQUEST_BODY_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, ClusterId, FaultCode, FrameType, NodeId};

use crate::frame::to_item_texts;
use crate::reference::{self, ClientMessage, KindRow};

/// The version of the valid frames.
const VERSION: u8 = 7;

/// Maximum number of items in a [`StreamPiece::Request`]. Other pieces have no such limit.
const ITEMS_MAX: u8 = 5;

/// What happens on one connection.
#[derive(Debug, Arbitrary)]
struct SessionPlan {
    frames_in_flight_max: u8,
    pieces: Vec<StreamPiece>,
    /// The positions at which the stream is split.
    splits: Vec<u16>,
    /// If true, frames are answered as soon as possible. If false, they are answered only when the
    /// session has reached its limit of frames in flight.
    answers_at_once: bool,
    /// Each number selects the frame that is answered next.
    answer_order: Vec<u8>,
    /// Whether the server closes the session at the end.
    closes: bool,
}

/// A piece of the stream.
#[derive(Debug, Arbitrary)]
enum StreamPiece {
    /// A valid hello frame.
    Hello,
    /// A ping with this correlation id.
    Ping(u64),
    /// A request of a valid length. Its items consist of the bytes in `content`, followed by zeros.
    Request {
        kind: u8,
        count: u8,
        content: Vec<u8>,
        /// Whether the reserved bytes and flags are valid.
        has_valid_reserved: bool,
        correlation: u64,
        budget_ms: u16,
    },
    /// A hello frame with any body.
    AnyHello { body: Vec<u8> },
    /// A frame of any kind with any fields.
    AnyFrame { kind: u8, version: u8, count: u16, budget_ms: u32, correlation: u64, body: Vec<u8> },
    /// A piece with one changed byte. If this byte is in the length field of the header, the frame
    /// can become longer, so that the next pieces count as a part of its body.
    Damaged { piece: Box<StreamPiece>, at: u8, mask: u8 },
    /// Any bytes.
    AnyBytes(Vec<u8>),
    /// A valid hello frame that also offers versions that do not exist yet.
    NewerHello,
    /// A request with items of zeros, their texts, and any further bytes.
    WithTexts { kind: u8, texts: Vec<[Vec<u8>; 5]>, rest: Option<Vec<u8>> },
}

/// Passes the stream of a plan to a session and to the reference parser, and compares the results.
pub fn target(data: &[u8]) {
    run_input(data);
}

/// Returns the messages of the stream.
pub(crate) fn run_input(data: &[u8]) -> Vec<(usize, ClientMessage)> {
    let Ok(plan) = &SessionPlan::arbitrary(&mut Unstructured::new(data)) else { return Vec::new() };
    let mut stream: Vec<u8> = plan.pieces.iter().flat_map(encode_piece).collect();
    // Any bytes can happen to be a retired request. The stream then ends before it.
    let mut ends = reference::parse_stream(&stream).into_iter();
    let last_start =
        ends.rfind(|(_, it)| !matches!(it, ClientMessage::Fault(_))).map_or(0, |it| it.0);
    if stream.get(last_start + 8).is_some_and(|kind| reference::is_retired(*kind)) {
        stream.truncate(last_start);
    }
    let expected = reference::parse_stream(&stream);
    let mut observed = ObservedSession::new(plan, &expected);
    let mut splits: Vec<usize> =
        plan.splits.iter().map(|split| usize::from(*split) % (stream.len() + 1)).collect();
    splits.push(stream.len());
    splits.sort_unstable();
    let mut start = 0;
    for end in splits {
        observed.receive(&stream[start..end]);
        observed.read_events(end);
        start = end;
    }
    observed.finish(plan.closes);
    expected
}

/// Encodes a frame with a valid length and checksum.
fn encode_frame(
    kind: u8,
    version: u8,
    count: u16,
    budget_ms: u32,
    correlation: u64,
    body: &[u8],
) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    frame.extend_from_slice(body);
    let kind = FrameType::from_byte(kind).expect("the documented kinds exist in the code");
    complete_frame(&mut frame, kind, version, count, budget_ms, correlation);
    frame
}

/// Returns the bytes of a piece.
fn encode_piece(piece: &StreamPiece) -> Vec<u8> {
    match piece {
        StreamPiece::Hello => {
            let body = [1, VERSION, 4, 0, 0, 0, 0, 0, b'f', b'u', b'z', b'z'];
            encode_frame(reference::HELLO, 0, 0, 0, 0, &body)
        }
        StreamPiece::Ping(correlation) => {
            encode_frame(reference::PING, VERSION, 0, 0, *correlation, &[])
        }
        StreamPiece::Request {
            kind,
            count,
            content,
            has_valid_reserved,
            correlation,
            budget_ms,
        } => {
            let row = request_row(*kind);
            let count = if row.count.1 == 1 { 1 } else { 1 + u16::from(*count % ITEMS_MAX) };
            let mut body: Vec<u8> = content
                .iter()
                .copied()
                .chain(std::iter::repeat(0))
                .take(row.item_len * usize::from(count))
                .collect();
            for item in body.chunks_mut(row.item_len).filter(|_| *has_valid_reserved) {
                row.reserved.iter().for_each(|(from, to)| item[*from..*to].fill(0));
                reference::item_flags(row.kind).iter().for_each(|(at, valid)| item[*at] &= valid);
                // A group without flags must have the cancel reason 0.
                if matches!(row.kind, 0x30 | 0x60) && item[44] == 0 {
                    item[48..52].fill(0);
                }
            }
            encode_frame(row.kind, VERSION, count, u32::from(*budget_ms), *correlation, &body)
        }
        StreamPiece::AnyHello { body } => {
            encode_frame(reference::HELLO, 0, 0, 0, 0, &body[..body.len().min(4168)])
        }
        StreamPiece::AnyFrame { kind, version, count, budget_ms, correlation, body } => {
            let row = reference::KINDS[usize::from(*kind) % reference::KINDS.len()];
            let body = &body[..body.len().min(row.body_max)];
            encode_frame(row.kind, *version, *count, *budget_ms, *correlation, body)
        }
        StreamPiece::Damaged { piece, at, mask } => {
            let mut bytes = encode_piece(piece);
            let len = bytes.len();
            if let Some(byte) = bytes.get_mut(usize::from(*at) % len.max(1)) {
                *byte ^= *mask;
            }
            bytes
        }
        StreamPiece::AnyBytes(bytes) => bytes.clone(),
        StreamPiece::NewerHello => {
            encode_frame(reference::HELLO, 0, 0, 0, 0, &[VERSION, 255, 0, 0, 0, 0, 0, 0])
        }
        StreamPiece::WithTexts { kind, texts, rest } => {
            encode_with_texts(*kind, texts, rest.as_deref())
        }
    }
}

/// Selects a request that has items.
fn request_row(byte: u8) -> KindRow {
    let rows = reference::KINDS.iter().filter(|row| row.item_len != 0 && row.kind < 0x80);
    *rows.cycle().nth(byte.into()).expect("the list has no end")
}

fn encode_with_texts(kind: u8, texts: &[[Vec<u8>; 5]], rest: Option<&[u8]>) -> Vec<u8> {
    let row = request_row(kind);
    let texts = &texts[..texts.len().min(ITEMS_MAX.into())];
    let mut body = vec![0; texts.len() * row.item_len];
    for (nth, item) in texts.iter().enumerate() {
        body.extend(item[..3].iter().map(|text| text.len() as u8));
        let has_order = !item[4].is_empty();
        let has_trace = kind >= 128 && nth % 2 == 0;
        let bits = u16::from(has_order) << 15 | u16::from(has_trace) << 14;
        body.extend((item[3].len() as u16 | bits).to_le_bytes());
        body.extend(item[..4].concat());
        if has_order {
            // Two bytes of the fuzzer complete the link, and the others are the name.
            let start = [0_u8; reference::texts::LINK_LEN - 2];
            body.push((start.len() + item[4].len()) as u8);
            body.extend_from_slice(&start);
            body.extend_from_slice(&item[4]);
        }
        if has_trace {
            body.extend([nth as u8; 25]);
        }
    }
    body.extend(rest.unwrap_or_default());
    encode_frame(row.kind, VERSION, texts.len() as u16, 0, 1, &body)
}

/// The kind, the correlation id and the number of items of a frame. The kinds 0x81, 0x82 and 0xff
/// are Welcome, Pong and Fault.
type FrameSummary = (u8, u64, u16);

/// A session, its output so far, and the expected output.
struct ObservedSession<'a> {
    session: ServerSession,
    /// The messages that the session must report. Each has the number of bytes after which it must
    /// do so.
    expected: &'a [(usize, ClientMessage)],
    /// The number of messages that the session has reported.
    reported: usize,
    answers_at_once: bool,
    answer_order: std::slice::Iter<'a, u8>,
    /// The requests without an answer.
    unanswered: Vec<FrameSummary>,
    /// The frames that the session must have sent.
    expected_frames: Vec<FrameSummary>,
    /// The bytes that the session has sent.
    sent: Vec<u8>,
}

impl<'a> ObservedSession<'a> {
    fn new(plan: &'a SessionPlan, expected: &'a [(usize, ClientMessage)]) -> Self {
        let frames_in_flight_max = 1 + usize::from(plan.frames_in_flight_max % 8);
        let server_info =
            ServerInfo { cluster: ClusterId(5), node: NodeId(1), frames_in_flight_max };
        Self {
            session: ServerSession::new(server_info),
            expected,
            reported: 0,
            answers_at_once: plan.answers_at_once,
            answer_order: plan.answer_order.iter(),
            unanswered: Vec::new(),
            expected_frames: Vec::new(),
            sent: Vec::new(),
        }
    }

    /// Copies bytes of the stream into the read buffer of the session.
    fn receive(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let buffer = self.session.read_buffer();
            let len = bytes.len().min(buffer.capacity() - buffer.len());
            assert!(len > 0, "the read buffer always has free space");
            buffer.extend_from_slice(&bytes[..len]);
            assert!(buffer.capacity() <= 4 * (HEADER_LEN + REQUEST_BODY_MAX) + bytes.len());
            bytes = &bytes[len..];
        }
    }

    /// Reads all events that the session reports after the first `received_len` bytes of the
    /// stream.
    fn read_events(&mut self, received_len: usize) {
        loop {
            let message = match self.session.next_event() {
                Ok(SessionEvent::NeedsInput) => break,
                Ok(SessionEvent::AtFrameLimit) => {
                    assert!(!self.unanswered.is_empty());
                    // Sometimes more bytes arrive before a frame is answered.
                    if !self.answers_at_once && self.answer_order.len().is_multiple_of(2) {
                        self.answer_order.next();
                        self.check_reported(received_len, false);
                        return;
                    }
                    self.answer_one();
                    continue;
                }
                Ok(SessionEvent::Hello { name, .. }) => ClientMessage::Hello(name),
                Ok(SessionEvent::Ping) => ClientMessage::Ping(self.expect_pong()),
                Ok(SessionEvent::Retired { request, .. }) => panic!("no stream has {request:?}"),
                Ok(SessionEvent::Request { correlation, budget_ms, items, texts }) => {
                    let texts = (0..items.len()).map(|index| texts.get(index));
                    let kind = items.operation() as u8;
                    self.unanswered.push((kind, correlation, items.len() as u16));
                    ClientMessage::Request {
                        kind,
                        correlation,
                        budget_ms,
                        body: items.bytes().to_vec(),
                        texts: texts.map(to_item_texts).collect(),
                    }
                }
                Err(fault) => ClientMessage::Fault(fault.code() as u16),
            };
            let (complete_at, expected) =
                self.expected.get(self.reported).expect("the session reports only expected events");
            assert_eq!((&message, *complete_at <= received_len), (expected, true));
            self.reported += 1;
            match message {
                ClientMessage::Hello(_) => {
                    self.session.send_welcome(NodeId(1), "", 99);
                    self.expected_frames.push((0x81, 0, 0));
                }
                ClientMessage::Fault(_) => self.expected_frames.push((0xff, 0, 0)),
                _ => {}
            }
            if self.answers_at_once {
                self.answer_one();
            }
        }
        self.check_reported(received_len, true);
    }

    /// Checks that the session has reported all messages in the first `received_len` bytes. If
    /// `all` is false, the session has reached its limit, and may have reported fewer.
    fn check_reported(&self, received_len: usize, all: bool) {
        let complete = self.expected.iter().filter(|(at, _)| *at <= received_len).count();
        assert!(if all { self.reported == complete } else { self.reported <= complete });
        assert_eq!(self.session.in_flight(), self.unanswered.len());
    }

    /// Records that the session must have answered a ping. Returns the correlation id of the ping.
    /// The event does not contain it, so it is taken from the expected message.
    fn expect_pong(&mut self) -> u64 {
        let correlation = match self.expected.get(self.reported) {
            Some((_, ClientMessage::Ping(correlation))) => *correlation,
            other => panic!("the session reported a ping instead of {other:?}"),
        };
        self.expected_frames.push((0x82, correlation, 0));
        correlation
    }

    /// Answers one of the requests, if there is one without an answer.
    fn answer_one(&mut self) {
        if self.unanswered.is_empty() {
            return;
        }
        let position =
            usize::from(self.answer_order.next().copied().unwrap_or(0)) % self.unanswered.len();
        let (kind_byte, correlation, count) = self.unanswered.swap_remove(position);
        // A closed session sends no replies.
        let was_closed = self.session.is_closed();
        let kind = Operation::from_byte(kind_byte).expect("the kind belongs to a request");
        self.session.send_reply(
            kind,
            correlation,
            &ReplyItems::Answers(vec![Answer::busy(1); usize::from(count)]),
        );
        if !was_closed {
            self.expected_frames.push((kind_byte | 0x80, correlation, count));
        }
        // The socket accepts only a few bytes, so that most frames are sent in several parts.
        let written_len = self.session.outgoing().len().min(7 + position);
        self.write(written_len);
    }

    /// Simulates a socket that accepts `len` bytes.
    fn write(&mut self, len: usize) {
        self.sent.extend_from_slice(&self.session.outgoing()[..len]);
        self.session.mark_written(len);
    }

    /// Answers all requests, closes the session if `closes` is true, and checks all sent frames.
    fn finish(mut self, closes: bool) {
        // If the session has stopped at its limit, it continues after the answers, and reports the
        // remaining events.
        let stream_len = self.expected.last().map_or(0, |(at, _)| *at);
        self.answers_at_once = true;
        while self.reported < self.expected.len() {
            self.answer_one();
            self.read_events(stream_len);
        }
        while !self.unanswered.is_empty() {
            self.answer_one();
        }
        let has_fault = matches!(self.expected.last(), Some((_, ClientMessage::Fault(_))));
        assert_eq!(self.session.is_closed(), has_fault);
        if closes {
            self.session.close(FaultCode::ShuttingDown);
            if !has_fault {
                self.expected_frames.push((0xff, 0, 0));
            }
        }
        let remaining = self.session.outgoing().len();
        self.write(remaining);
        check_sent_frames(&self.sent, &self.expected_frames);
    }
}

/// Checks that exactly the expected frames were sent, that they are valid, and that no frame
/// follows a fault.
fn check_sent_frames(mut bytes: &[u8], expected: &[FrameSummary]) {
    let mut frames = Vec::new();
    while let Some(header) = reference::parse_header(bytes).expect("the header is valid") {
        let (frame, rest) = bytes.split_at(reference::HEADER_LEN + header.length);
        assert_eq!(reference::check_body(&header, frame), Ok(()));
        frames.push((header.row.kind, header.correlation, header.count));
        bytes = rest;
    }
    assert!(bytes.is_empty(), "only complete frames are sent");
    assert_eq!(frames, expected);
    assert!(
        frames.iter().rev().skip(1).all(|(kind, ..)| *kind != 0xff),
        "no frame follows a fault"
    );
}
