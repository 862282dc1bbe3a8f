//! The protocol of one connection, without its socket. It converts calls to bytes, and received
//! bytes to replies.
//!
//! The caller uses it in this order:
//!
//! 1. [`hello`] creates the first bytes to send. [`ClientSession::from_welcome`] reads the first
//!    frame of the server.
//! 2. [`ClientSession::write_calls`] is called whenever the socket can take more bytes. It writes
//!    the waiting calls into frames of one kind, with as many items as possible. It never waits for
//!    more calls, so a single call is sent at once.
//! 3. [`ClientSession::receive`] is called whenever bytes have arrived. It matches each reply to
//!    the frame that it answers, and completes the calls of that frame. The replies may arrive in
//!    any order. After an error the connection must be closed.
//! 4. [`ClientSession::check_overdue`] is called at the time that [`ClientSession::next_due`]
//!    returns.
//! 5. Dropping the session ends all calls that still wait for a reply. Their outcome is unknown.
//!
//! No received bytes can cause a panic. Deliberately not here: sockets, clocks and retries.

use std::time::Duration;

use bytes::{Buf, BytesMut};
use sluice_protocol::handshake::{Hello, ProtocolFault, Welcome};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::limits::{BUDGET_MS_MAX, FRAMES_IN_FLIGHT_MAX, ITEMS_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::{Operation, ReplyLength};
use sluice_protocol::{
    ClusterId, DecodeError, FrameType, HEADER_LEN, NodeId, PROTOCOL_VERSION, PROTOCOL_VERSION_MAX,
};
use tokio::time::Instant;

use crate::call::CallFailure;
use crate::send_queues::{QueuedCall, SendQueues};
use crate::server_failure::ServerFailure;
use crate::url::ServerAddress;

use frame_texts::FrameTextBuffer;
pub(crate) use limits::ServerLimits;
use replies::deliver_reply;
use sent_frame::{FrameWaiter, SentFrame};

mod frame_texts;
mod limits;
mod replies;
mod sent_frame;
#[cfg(test)]
mod tests;

/// The session starts no further frame while at least this many bytes wait to be sent. Calls that
/// arrive while the socket is busy then share the next frames.
const OUTBOUND_MAX: usize = 256 * 1024;

/// The server's time budget is the remaining time of a call minus a margin, so that its `Busy`
/// answer arrives before the deadline. The margin is the remaining time divided by this number.
const BUDGET_MARGIN_DIVISOR: u32 = 8;

/// The contents of the server's welcome that are needed to find the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WelcomeInfo {
    pub(crate) limits: ServerLimits,
    pub(crate) cluster: ClusterId,
    /// The id of this server.
    pub(crate) node: NodeId,
    /// The id of the leader, if the server knows it.
    pub(crate) leader: Option<NodeId>,
    /// The address of the leader, if the server knows it and is not the leader.
    pub(crate) leader_address: Option<ServerAddress>,
}

impl WelcomeInfo {
    /// Returns whether this server is the leader.
    pub(crate) fn is_leader(&self) -> bool {
        self.leader == Some(self.node)
    }
}

/// Encodes the hello, which is the first frame of a connection. It offers all versions, so that a
/// server that is too old says so in its welcome.
pub(crate) fn hello(name: &str, token: &str) -> Vec<u8> {
    let mut frame = vec![0; HEADER_LEN];
    let credentials = token.as_bytes();
    Hello { version_min: 1, version_max: PROTOCOL_VERSION_MAX, name, credentials }
        .encode(&mut frame);
    complete_frame(&mut frame, FrameType::Hello, 0, 0, 0, 0);
    frame
}

/// The state of a connection after the handshake. It tracks the frames in flight. The connection
/// loop owns it, and calls `write_calls`, `receive` and `check_overdue` until the connection ends.
pub(crate) struct ClientSession {
    limits: ServerLimits,
    /// How long the client still waits for a reply after the server's time budget has passed.
    reply_grace: Duration,
    /// The frames in flight, and entries that can be reused.
    frames: Vec<SentFrame>,
    /// The indexes of the entries in `frames` that are not in flight.
    free_entries: Vec<u16>,
    /// The number of frames written so far. It makes each correlation unique. A correlation is the
    /// number in a frame header by which a reply is matched to its request.
    frames_written: u64,
    /// A lower bound for the time at which the next reply becomes overdue. It is not updated when a
    /// reply arrives, so it can be too early. `check_overdue` then computes the exact time.
    next_due: Option<Instant>,
    /// Whether the server has sent at least one complete reply.
    has_received: bool,
    /// Set if the server answered that it is not the leader, with the id of the leader if it knew
    /// it.
    reported_leader: Option<Option<NodeId>>,
    /// The time since which the server has sent nothing. It is set when a frame arrives, and when a
    /// frame is written while `non_polling_frames` is 0.
    silent_since: Instant,
    /// The number of frames in flight that are not long polls. A long poll is a fetch that may wait
    /// at the server for new events.
    non_polling_frames: usize,
}

/// The number of bits in a correlation for the index of the entry in `frames`.
const ENTRY_BITS: u32 = 16;

const _: () = assert!(FRAMES_IN_FLIGHT_MAX < 1 << ENTRY_BITS);

impl ClientSession {
    /// Reads the first frame of the server. Returns `None` until the frame is complete.
    ///
    /// # Errors
    /// The server sent a fault, a frame of another kind, or a welcome with an unsupported version
    /// or unusable limits.
    pub(crate) fn from_welcome(
        inbound: &mut BytesMut,
        reply_grace: Duration,
    ) -> Result<Option<(Self, WelcomeInfo)>, ServerFailure> {
        let handshake_failure = |text: String| ServerFailure::Handshake(text);
        let Some(header) =
            parse_frame(inbound).map_err(|error| handshake_failure(error.to_string()))?
        else {
            return Ok(None);
        };
        let body = &inbound[HEADER_LEN..header.frame_len()];
        let welcome = match header.kind {
            FrameType::Welcome => {
                Welcome::decode(body).map_err(|error| handshake_failure(error.to_string()))?
            }
            FrameType::Fault => return Err(fault_failure(body)),
            _ => return Err(handshake_failure("its first frame is no welcome".to_owned())),
        };
        check_version(welcome.version).map_err(handshake_failure)?;
        let limits = ServerLimits {
            version: welcome.version,
            items_max: usize::from(welcome.items_max).min(ITEMS_MAX),
            body_max: (welcome.body_max as usize).min(REQUEST_BODY_MAX),
            frames_in_flight_max: (welcome.frames_in_flight_max as usize).min(FRAMES_IN_FLIGHT_MAX),
        };
        let is_too_small = |kind: &Operation| limits.items_max_of(*kind) == Some(0);
        if limits.frames_in_flight_max == 0 || Operation::ALL.iter().any(is_too_small) {
            return Err(handshake_failure(format!(
                "its limits are too small for a request: {limits:?}"
            )));
        }
        let welcome_info = WelcomeInfo {
            limits,
            cluster: welcome.cluster,
            node: welcome.node,
            leader: known_node(welcome.leader),
            // An invalid address is an error of the server, but the connection is still usable.
            leader_address: welcome.leader_address.parse().ok(),
        };
        inbound.advance(header.frame_len());
        Ok(Some((Self::new(limits, reply_grace), welcome_info)))
    }

    fn new(limits: ServerLimits, reply_grace: Duration) -> Self {
        Self {
            limits,
            reply_grace,
            frames: Vec::new(),
            free_entries: Vec::new(),
            frames_written: 0,
            next_due: None,
            has_received: false,
            reported_leader: None,
            silent_since: Instant::now(),
            non_polling_frames: 0,
        }
    }

    /// Returns whether the server has ever sent a complete reply.
    pub(crate) fn has_received(&self) -> bool {
        self.has_received
    }

    /// Returns `Some` if the server has answered `NotLeader`. The inner value is the id of the
    /// leader, if the server knew it.
    pub(crate) fn reported_leader(&self) -> Option<Option<NodeId>> {
        self.reported_leader
    }

    /// Returns the start of the current silence of the server, or `None` if there are no frames in
    /// flight. The server may delay the reply to a long poll by `long_poll_wait`. So if only long
    /// polls are in flight, the silence does not start before the earliest end of such a wait.
    pub(crate) fn silent_since(&self) -> Option<Instant> {
        if self.non_polling_frames > 0 {
            return Some(self.silent_since);
        }
        let long_poll_ended_at =
            self.in_flight().map(|frame| frame.written_at + frame.long_poll_wait).min()?;
        Some(long_poll_ended_at.max(self.silent_since))
    }

    pub(crate) fn items_in_flight(&self) -> usize {
        self.in_flight().map(|frame| usize::from(frame.count)).sum()
    }

    fn in_flight(&self) -> impl Iterator<Item = &SentFrame> {
        self.frames.iter().filter(|frame| frame.correlation != 0)
    }

    /// Writes a ping for which no caller waits. A working server answers it at once, even if other
    /// replies take long. The ping gets the latest `due` time of all frames in flight, so it does
    /// not cause an earlier timeout of the connection.
    pub(crate) fn write_ping(&mut self, now: Instant, out: &mut Vec<u8>) {
        if !self.has_free_entry() {
            return;
        }
        let due = self.in_flight().map(|frame| frame.due).max();
        // The ping tests whether the current silence is a failure, so it must not change the start
        // of this silence.
        self.silent_since = self.silent_since().unwrap_or(now);
        let start = out.len();
        out.resize(start + HEADER_LEN, 0);
        let entry = self.take_entry(Operation::Ping, now);
        let correlation = self.mark_in_flight(entry, 0, due.unwrap_or(now + self.reply_grace));
        let ping = FrameType::Request(Operation::Ping);
        complete_frame(&mut out[start..], ping, self.limits.version, 0, 0, correlation);
    }

    /// Returns whether there are no frames in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.free_entries.len() == self.frames.len()
    }

    /// Returns whether another frame may be written.
    fn has_free_entry(&self) -> bool {
        !self.free_entries.is_empty() || self.frames.len() < self.limits.frames_in_flight_max
    }

    /// Writes waiting calls to `out`. It stops if no calls are left, if the server allows no
    /// further frames in flight, or if `out` has enough bytes to keep the socket busy.
    pub(crate) fn write_calls(
        &mut self,
        send_queues: &mut SendQueues,
        now: Instant,
        out: &mut Vec<u8>,
    ) {
        while self.has_free_entry() && out.len() < OUTBOUND_MAX {
            let Some(kind) = send_queues.next_kind() else { return };
            self.write_frame(kind, send_queues, now, out);
        }
    }

    fn write_frame(
        &mut self,
        kind: Operation,
        send_queues: &mut SendQueues,
        now: Instant,
        out: &mut Vec<u8>,
    ) {
        // A ping has no items and needs its own frame.
        let (items_max, calls_max) =
            self.limits.items_max_of(kind).map_or((0, 1), |max| (max, max));
        let start = out.len();
        out.resize(start + HEADER_LEN, 0);
        let was_idle_or_polling = self.non_polling_frames == 0;
        let entry = self.take_entry(kind, now);
        let frame = &mut self.frames[usize::from(entry)];
        let mut count = 0;
        let mut deadline = None;
        let mut texts = FrameTextBuffer::new(self.limits.text_body_max());
        frame.long_poll_wait = Duration::ZERO;
        while frame.waiters.len() < calls_max {
            let space = items_max - count;
            // A batch that is too large for any frame is also taken here. It is rejected below.
            let fits = |call: &QueuedCall| {
                let items = call.request.item_count();
                (items <= space || items > items_max) && (count == 0 || texts.fits(&call.request))
            };
            let Some(call) = send_queues.pop_if(kind, fits) else { break };
            let QueuedCall { mut request, deadline: call_deadline, reply_sender } = call;
            if !request.fit_to_version(self.limits.version) {
                reply_sender.send(Err(CallFailure::NeedsUpgrade));
                continue;
            }
            if request.item_count() > items_max || call_deadline <= now || !texts.fits(&request) {
                reply_sender.send(Err(CallFailure::NotSent));
                continue;
            }
            if !reply_sender.claim() {
                continue;
            }
            out.extend_from_slice(&request.body);
            texts.add(&request, count);
            frame.long_poll_wait = request.long_poll_wait();
            count += request.item_count();
            deadline = Some(call_deadline.min(deadline.unwrap_or(call_deadline)));
            let items = request.item_count() as u16;
            let is_batch = request.is_batch;
            frame.waiters.push(FrameWaiter { reply_sender, items, is_batch });
        }
        // There is no deadline if no call was written. Then the empty frame is removed.
        let Some(deadline) = deadline else {
            out.truncate(start);
            self.free_entries.push(entry);
            return;
        };
        // Before this frame, no frames or only long polls were in flight. The server was allowed to
        // be silent, so the silence is measured from now.
        if was_idle_or_polling {
            self.silent_since = now;
        }
        let budget_ms = budget_ms(deadline - now);
        let due = now + Duration::from_millis(u64::from(budget_ms)) + self.reply_grace;
        let correlation = self.mark_in_flight(entry, count as u16, due);
        let kind = FrameType::Request(kind);
        let version = self.limits.version;
        texts.finish(count, out);
        complete_frame(&mut out[start..], kind, version, count as u16, budget_ms, correlation);
    }

    /// Marks a frame as in flight, and returns its correlation.
    fn mark_in_flight(&mut self, entry: u16, count: u16, due: Instant) -> u64 {
        self.frames_written += 1;
        let frame = &mut self.frames[usize::from(entry)];
        frame.correlation = (self.frames_written << ENTRY_BITS) | u64::from(entry);
        frame.count = count;
        frame.due = due;
        self.non_polling_frames += usize::from(frame.long_poll_wait.is_zero());
        self.next_due = Some(self.next_due.map_or(due, |earliest| earliest.min(due)));
        frame.correlation
    }

    /// Returns the index of a free entry in `frames`. Adds one if there is none.
    fn take_entry(&mut self, kind: Operation, now: Instant) -> u16 {
        let Some(entry) = self.free_entries.pop() else {
            self.frames.push(SentFrame {
                correlation: 0,
                kind,
                count: 0,
                written_at: now,
                long_poll_wait: Duration::ZERO,
                due: now,
                waiters: Vec::new(),
            });
            return (self.frames.len() - 1) as u16;
        };
        let frame = &mut self.frames[usize::from(entry)];
        frame.kind = kind;
        frame.written_at = now;
        frame.long_poll_wait = Duration::ZERO;
        entry
    }

    /// Handles all complete frames in `inbound`, and completes their calls.
    ///
    /// # Errors
    /// The server sent a fault, or violated the protocol. The connection must be closed.
    pub(crate) fn receive(
        &mut self,
        inbound: &mut BytesMut,
        now: Instant,
    ) -> Result<(), ServerFailure> {
        while let Some(header) = parse_frame(inbound).map_err(protocol_failure)? {
            self.handle_reply(header, &inbound[HEADER_LEN..header.frame_len()], now)?;
            inbound.advance(header.frame_len());
            self.has_received = true;
            self.silent_since = now;
        }
        Ok(())
    }

    fn handle_reply(
        &mut self,
        header: Header,
        body: &[u8],
        now: Instant,
    ) -> Result<(), ServerFailure> {
        if header.kind == FrameType::Fault {
            return Err(fault_failure(body));
        }
        if header.version != self.limits.version {
            let error =
                DecodeError::BadVersion { got: header.version, agreed: self.limits.version };
            return Err(protocol_failure(error));
        }
        let entry = (header.correlation & ((1 << ENTRY_BITS) - 1)) as u16;
        let frame = self
            .frames
            .get_mut(usize::from(entry))
            .filter(|frame| frame.correlation != 0 && frame.correlation == header.correlation)
            .ok_or_else(|| {
                ServerFailure::Protocol(format!(
                    "a reply with unknown correlation {:#x}",
                    header.correlation
                ))
            })?;
        if header.kind != FrameType::Reply(frame.kind) {
            let text = format!("{:?} was answered by {:?}", frame.kind, header.kind);
            return Err(ServerFailure::Protocol(text));
        }
        if header.count != frame.count && frame.kind.declaration().reply == ReplyLength::Each {
            let text = format!("{} items were answered by {}", frame.count, header.count);
            return Err(ServerFailure::Protocol(text));
        }
        let (body, texts) = header.split_body(body).map_err(protocol_failure)?;
        frame.correlation = 0;
        self.non_polling_frames -= usize::from(frame.long_poll_wait.is_zero());
        self.free_entries.push(entry);
        if let Some(answer) = deliver_reply(frame, body, &texts, now) {
            self.reported_leader = Some(known_node(NodeId(answer.leader())));
        }
        Ok(())
    }

    /// Returns when to call [`ClientSession::check_overdue`], or `None` if there are no frames in
    /// flight.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        if self.is_idle() { None } else { self.next_due }
    }

    /// Returns whether a reply is so late that the connection should be closed. Updates the time of
    /// the next check.
    pub(crate) fn check_overdue(&mut self, now: Instant) -> bool {
        self.next_due = self.in_flight().map(|frame| frame.due).min();
        self.next_due.is_some_and(|due| due <= now)
    }
}

fn check_version(version: u8) -> Result<(), String> {
    match version {
        ..PROTOCOL_VERSION => {
            Err("the node is older than Sluice 0.1.3, so upgrade it first".to_owned())
        }
        PROTOCOL_VERSION..=PROTOCOL_VERSION_MAX => Ok(()),
        _ => Err(format!("it chose version {version}, which this client has not offered")),
    }
}

/// Converts a node id of the protocol, in which 0 means unknown.
fn known_node(node: NodeId) -> Option<NodeId> {
    Some(node).filter(|node| *node != NodeId(0))
}

/// Returns the header of the first frame in `inbound`, or `None` if the frame is not complete.
/// Fails if the header or the body is invalid, or if the frame is a request.
fn parse_frame(inbound: &BytesMut) -> Result<Option<Header>, DecodeError> {
    let Some(header) = Header::parse(inbound)? else { return Ok(None) };
    if header.kind.is_request() {
        return Err(DecodeError::BadKind { got: header.kind.byte() });
    }
    let Some(frame) = inbound.get(..header.frame_len()) else { return Ok(None) };
    header.check_body(frame)?;
    Ok(Some(header))
}

fn protocol_failure(error: DecodeError) -> ServerFailure {
    ServerFailure::Protocol(error.to_string())
}

fn fault_failure(body: &[u8]) -> ServerFailure {
    match ProtocolFault::decode(body) {
        Ok(fault) => ServerFailure::Fault { code: fault.code, text: fault.text.to_owned() },
        Err(error) => protocol_failure(error),
    }
}

/// Returns the server's budget for a call with this remaining time. It is never 0, because 0 would
/// mean the server's default.
fn budget_ms(remaining: Duration) -> u32 {
    let remaining_ms = u32::try_from(remaining.as_millis()).unwrap_or(u32::MAX).min(BUDGET_MS_MAX);
    (remaining_ms - remaining_ms / BUDGET_MARGIN_DIVISOR).max(1)
}
