//! A client connection without its socket. It decodes received bytes into requests, and encodes
//! replies into bytes to be sent.
//!
//! The caller has these duties, in this order:
//!
//! 1. Read from the socket into a buffer that all sessions of a thread share, and pass it to
//!    [`ServerSession::receive`]. A caller with few sessions can read directly into
//!    [`ServerSession::read_buffer`] instead.
//! 2. Call [`ServerSession::next_event`] until it returns [`SessionEvent::NeedsInput`] or
//!    [`SessionEvent::AtFrameLimit`]. Before each call, [`ServerSession::next_request_cost`]
//!    returns the capacity that the next request needs. Wait until this capacity is free. After a
//!    [`SessionFault`], write [`ServerSession::outgoing`] to the socket, and close the socket. Do
//!    not read from the socket while [`ServerSession::is_at_frame_limit`] returns true.
//! 3. Return the shared buffer with [`ServerSession::return_buffer`].
//! 4. Pass each reply to [`ServerSession::send_reply`]. Replies may come in any order.
//! 5. Write [`ServerSession::outgoing`] to the socket, and report the written bytes with
//!    [`ServerSession::mark_written`].
//!
//! An idle session needs almost no memory. [`ServerSession::buffer_usage`] returns how much it
//! uses.
//!
//! The session uses the highest version of the protocol that both sides support. Only the session
//! knows this version. It also answers the requests that Sluice no longer has.

mod outbound;

use bytes::BytesMut;
use sluice_protocol::handshake::{Hello, Welcome};
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::limits::{FRAMES_IN_FLIGHT_MAX, ITEMS_MAX, NAME_MAX, REQUEST_BODY_MAX};
pub use sluice_protocol::operation::RequestItems;
use sluice_protocol::operation::{Operation, ReplyLength};
use sluice_protocol::retired::RetiredRequest;
use sluice_protocol::{
    ClusterId, DecodeError, FaultCode, FrameType, NodeId, PROTOCOL_VERSION, PROTOCOL_VERSION_MAX,
};
use thiserror::Error;

use sluice_protocol::text::{TEXTS_LEN_MAX, TextFields, TextKinds};

use self::outbound::OutboundBuffer;
use crate::request::{FrameTexts, ReplyItems};

/// The information about this server that clients receive when they connect.
#[derive(Clone, Debug)]
pub struct ServerInfo {
    /// The cluster id.
    pub cluster: ClusterId,
    /// The id of this node.
    pub node: NodeId,
    /// Maximum number of unanswered frames on a connection. It must not exceed
    /// [`FRAMES_IN_FLIGHT_MAX`].
    pub frames_in_flight_max: usize,
}

/// The capacity that a request needs until its reply is ready to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RequestCost {
    /// Number of items in the request.
    pub items: usize,
    /// Maximum size of the reply, in bytes.
    pub reply_bytes: usize,
}

impl RequestCost {
    /// `count` is the number of items in the request, or the number of rows in its reply.
    fn of(operation: Operation, count: usize) -> Self {
        let declared = operation.declaration();
        let (items, rows_max) = match declared.reply {
            ReplyLength::Each => (count, count),
            ReplyLength::Page(_) | ReplyLength::Delivery => (1, declared.row_count_range().1),
        };
        let texts_len = items * Self::texts_len_max(declared.row_texts);
        Self { items, reply_bytes: HEADER_LEN + rows_max * declared.row_len + texts_len }
    }

    /// The bytes to set aside for the texts of one row. Too many would make holds wait for memory
    /// that their replies never use.
    fn texts_len_max(kinds: TextKinds) -> usize {
        match kinds {
            TextKinds::NONE => 0,
            // A round is shorter than the longest name.
            TextKinds::PRODUCT | TextKinds::USER | TextKinds::ID | TextKinds::OF_ROUND => {
                TextFields { id: &[0; NAME_MAX], ..TextFields::NONE }.encoded_len()
            }
            _ => TEXTS_LEN_MAX,
        }
    }
}

/// Memory that a session uses, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct BufferUsage {
    /// Received bytes of incomplete frames, and of frames that have to wait.
    pub input: usize,
    /// Replies that wait to be sent, and the maximum size of the replies to all requests in flight.
    pub replies: usize,
}

/// The result of [`ServerSession::next_event`].
#[derive(Debug)]
pub enum SessionEvent<'a> {
    /// The client has sent its hello. Check its token, and answer with
    /// [`ServerSession::send_welcome`] or [`ServerSession::reject`].
    Hello {
        /// The name that the client has chosen.
        name: String,
        /// The token of the client. Empty if it has sent none.
        token: &'a [u8],
    },
    /// A frame of requests.
    Request {
        /// The number with which the client matches the reply to this frame.
        correlation: u64,
        /// The time limit that the client has set, in milliseconds. 0 = the default of the server.
        budget_ms: u32,
        /// The requests.
        items: RequestItems<'a>,
        /// Their texts.
        texts: FrameTexts,
    },
    /// A ping. The session has already answered it.
    Ping,
    /// A frame of requests that Sluice no longer serves. The session has already answered it.
    Retired {
        /// Their kind.
        request: RetiredRequest,
        /// Their number.
        items: usize,
    },
    /// There is no complete frame. More bytes are needed.
    NeedsInput,
    /// The connection has the maximum number of unanswered frames. Do not read further.
    AtFrameLimit,
}

/// Why a session ended. [`ServerSession::outgoing`] contains a fault frame with the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum SessionFault {
    /// The received bytes violate the protocol.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The session ended for another reason, for example because the client sent a frame in the
    /// wrong order, or because the server is shutting down.
    #[error("{}", fault_text(*.0))]
    Closed(FaultCode),
}

impl SessionFault {
    /// The code in the fault frame.
    pub fn code(self) -> FaultCode {
        match self {
            Self::Decode(error) => error.code(),
            Self::Closed(code) => code,
        }
    }
}

/// The message in the fault frame for a [`SessionFault::Closed`].
fn fault_text(code: FaultCode) -> &'static str {
    match code {
        FaultCode::NoCommonVersion => {
            "this server supports only the protocol versions 6 and 7: move the program to `Shop` \
             of 0.1.3 or later, and upgrade each door, front node and connector"
        }
        FaultCode::HelloExpected => "the first frame of a connection must be a hello",
        FaultCode::HelloRepeated => "a connection can have only one hello, its first frame",
        FaultCode::HandshakeTimeout => "no hello arrived in time: connect again",
        FaultCode::IdleTimeout => "no data arrived for too long: connect again, and ping when idle",
        FaultCode::TooManyConnections => {
            "the server has the maximum number of connections: try again later"
        }
        FaultCode::SlowClient => {
            "the server has too little memory, and this client was slow to complete a frame or to read its replies: connect again"
        }
        FaultCode::CredentialsRefused => "the token is missing or unknown",
        FaultCode::ShuttingDown => {
            "the server is shutting down: connect again, here or to another node"
        }
        _ => "the received bytes violate the protocol",
    }
}

/// The server's side of one client connection. The net thread of this connection owns it. The
/// module documentation lists the duties of the caller.
#[derive(Debug)]
pub struct ServerSession {
    server_info: ServerInfo,
    handshake_done: bool,
    /// The version of the protocol. It is the oldest one until the hello has arrived.
    version: u8,
    inbound: BytesMut,
    /// Whether `inbound` is the buffer that all sessions share. [`ServerSession::return_buffer`]
    /// gives it back to the caller.
    uses_shared_buffer: bool,
    /// The bytes of the frame that was decoded last. The last [`SessionEvent`] borrows from them.
    current_frame: BytesMut,
    outbound: OutboundBuffer,
    in_flight: usize,
    /// The cost of all frames in flight.
    in_flight_cost: RequestCost,
    closed: bool,
}

impl ServerSession {
    /// Creates the session of a new connection.
    pub fn new(server_info: ServerInfo) -> Self {
        assert!(server_info.frames_in_flight_max <= FRAMES_IN_FLIGHT_MAX);
        Self {
            server_info,
            handshake_done: false,
            version: PROTOCOL_VERSION,
            inbound: BytesMut::new(),
            uses_shared_buffer: false,
            current_frame: BytesMut::new(),
            outbound: OutboundBuffer::default(),
            in_flight: 0,
            in_flight_cost: RequestCost::default(),
            closed: false,
        }
    }

    /// The buffer for bytes from the socket. Each call reserves free space for one frame of maximum
    /// size.
    pub fn read_buffer(&mut self) -> &mut BytesMut {
        self.inbound.reserve(HEADER_LEN + REQUEST_BODY_MAX);
        &mut self.inbound
    }

    /// Takes the bytes in the shared buffer. If the session has no unprocessed bytes, it takes the
    /// buffer itself, and `shared` is empty until [`ServerSession::return_buffer`] is called.
    pub fn receive(&mut self, shared: &mut BytesMut) {
        if self.inbound.is_empty() && !self.uses_shared_buffer {
            std::mem::swap(&mut self.inbound, shared);
            self.uses_shared_buffer = true;
        } else {
            self.inbound.extend_from_slice(shared);
            shared.clear();
        }
    }

    /// Gives the shared buffer back to the caller, and clears it. The session first copies the
    /// bytes of incomplete or waiting frames to its own buffer.
    pub fn return_buffer(&mut self, shared: &mut BytesMut) {
        self.current_frame = BytesMut::new();
        if self.uses_shared_buffer {
            self.uses_shared_buffer = false;
            std::mem::swap(&mut self.inbound, shared);
            self.inbound = BytesMut::from(&shared[..]);
            shared.clear();
        } else if self.inbound.is_empty() {
            self.inbound = BytesMut::new();
        }
    }

    /// The cost of the request that the next call of [`ServerSession::next_event`] would return.
    /// `None` if it would not return a request.
    pub fn next_request_cost(&self) -> Option<RequestCost> {
        let header = Header::parse(&self.inbound).ok().flatten()?;
        let FrameType::Request(operation) = header.kind else { return None };
        let (low, high) = header.kind.item_count_range();
        let items = usize::from(header.count);
        // An invalid frame ends the session, so it does not have to wait for capacity.
        let is_valid = (low.max(1)..=high).contains(&items);
        let is_accepting = self.handshake_done && !self.closed && !self.is_at_frame_limit();
        (is_valid && is_accepting && self.inbound.len() >= header.frame_len())
            .then(|| RequestCost::of(operation, items))
    }

    /// Decodes the next received frame. The result is a session event, which has nothing to do with
    /// the events of the stream.
    ///
    /// # Errors
    ///
    /// [`SessionFault`] if the next frame is not allowed. This ends the session. Write
    /// [`ServerSession::outgoing`], which contains a fault frame, and close the socket. Later calls
    /// return [`SessionEvent::NeedsInput`].
    pub fn next_event(&mut self) -> Result<SessionEvent<'_>, SessionFault> {
        // Releases the last frame, so that its space in the buffer can be used again.
        self.current_frame = BytesMut::new();
        if self.closed {
            return Ok(SessionEvent::NeedsInput);
        }
        if self.is_at_frame_limit() {
            return Ok(SessionEvent::AtFrameLimit);
        }
        let header = match self.next_header() {
            Ok(Some(header)) => header,
            Ok(None) => return Ok(SessionEvent::NeedsInput),
            Err(fault) => return Err(self.fail(fault)),
        };
        self.current_frame = self.inbound.split_to(header.frame_len());
        let fault = match parse_frame(&header, &self.current_frame) {
            Ok(ParsedFrame::Request(RequestItems::Ping(()), _)) => {
                let pong = FrameType::Reply(Operation::Ping);
                self.outbound.push_frame(pong, self.version, 0, header.correlation, |_| {});
                return Ok(SessionEvent::Ping);
            }
            Ok(ParsedFrame::Request(items, texts)) => {
                self.in_flight += 1;
                let cost = RequestCost::of(items.operation(), header.count.into());
                self.in_flight_cost.items += cost.items;
                self.in_flight_cost.reply_bytes += cost.reply_bytes;
                return Ok(SessionEvent::Request {
                    correlation: header.correlation,
                    budget_ms: header.budget_ms,
                    items,
                    texts,
                });
            }
            Ok(ParsedFrame::Retired(request)) => {
                self.outbound.push_retired(request, &header);
                return Ok(SessionEvent::Retired { request, items: header.count.into() });
            }
            Ok(ParsedFrame::Hello(hello, version)) => {
                self.handshake_done = true;
                self.version = version;
                let name = hello.name.to_owned();
                let token = hello.credentials;
                return Ok(SessionEvent::Hello { name, token });
            }
            Err(fault) => fault,
        };
        self.outbound.push_fault(fault.code(), &fault.to_string());
        self.closed = true;
        Err(fault)
    }

    /// Answers the client's hello.
    pub fn send_welcome(&mut self, leader: NodeId, leader_address: &str, time_ms: u64) {
        let welcome = Welcome {
            version: self.version,
            items_max: ITEMS_MAX as u16,
            body_max: REQUEST_BODY_MAX as u32,
            frames_in_flight_max: self.server_info.frames_in_flight_max as u32,
            cluster: self.server_info.cluster,
            node: self.server_info.node,
            leader,
            leader_address,
            time_ms,
        };
        self.outbound.push_frame(FrameType::Welcome, 0, 0, 0, |out| welcome.encode(out));
    }

    /// Sends the reply to a frame of requests. If the session has ended, the reply is dropped,
    /// because the fault frame must be the last one.
    pub fn send_reply(&mut self, operation: Operation, correlation: u64, reply: &ReplyItems) {
        let count = reply.len();
        self.in_flight =
            self.in_flight.checked_sub(1).expect("there are more replies than requests");
        let cost = RequestCost::of(operation, count);
        self.in_flight_cost.items = self
            .in_flight_cost
            .items
            .checked_sub(cost.items)
            .expect("the reply has more items than the requests in flight");
        self.in_flight_cost.reply_bytes -= cost.reply_bytes;
        if self.closed {
            return;
        }
        let kind = FrameType::Reply(operation);
        self.outbound.push_frame(kind, self.version, count as u16, correlation, |out| {
            reply.encode(operation.declaration().row_len, out);
            reply.encode_texts(out);
        });
    }

    /// Ends the session, and adds a fault frame with this code to [`ServerSession::outgoing`].
    pub fn close(&mut self, code: FaultCode) {
        if !self.closed {
            self.fail(SessionFault::Closed(code));
        }
    }

    /// Like [`ServerSession::close`], with an explanation of the caller.
    pub fn reject(&mut self, code: FaultCode, text: &str) {
        if !std::mem::replace(&mut self.closed, true) {
            self.outbound.push_fault(code, text);
        }
    }

    /// Bytes that the caller must write to the socket.
    pub fn outgoing(&self) -> &[u8] {
        self.outbound.unwritten()
    }

    /// Reports that this many bytes of [`ServerSession::outgoing`] were written.
    pub fn mark_written(&mut self, bytes: usize) {
        self.outbound.mark_written(bytes);
    }

    /// The cost of all requests in flight.
    pub fn in_flight_cost(&self) -> RequestCost {
        self.in_flight_cost
    }

    /// The memory that the session uses. The shared buffer does not count.
    pub fn buffer_usage(&self) -> BufferUsage {
        let input = if self.uses_shared_buffer { 0 } else { self.inbound.capacity() };
        BufferUsage {
            input,
            replies: self.outbound.memory_bytes() + self.in_flight_cost.reply_bytes,
        }
    }

    /// Whether the connection has the maximum number of unanswered frames.
    pub fn is_at_frame_limit(&self) -> bool {
        self.in_flight >= self.server_info.frames_in_flight_max
    }

    /// Number of unanswered frames.
    pub fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Number of received bytes that are not decoded yet.
    pub fn buffered(&self) -> usize {
        self.inbound.len()
    }

    /// Whether the client has sent its hello.
    pub fn is_handshake_done(&self) -> bool {
        self.handshake_done
    }

    /// Whether the session has ended. It decodes no further frames.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    fn next_header(&mut self) -> Result<Option<Header>, SessionFault> {
        let Some(header) = Header::parse(&self.inbound)? else { return Ok(None) };
        // Check the header before the body has arrived. Otherwise, the server would wait for up to
        // 64 KiB before it rejects an invalid frame.
        if !header.kind.is_request() {
            return Err(DecodeError::BadKind { got: header.kind.byte() }.into());
        }
        match (header.kind, self.handshake_done) {
            (FrameType::Hello, true) => {
                return Err(SessionFault::Closed(FaultCode::HelloRepeated));
            }
            (FrameType::Hello, false) | (_, true) => {}
            (_, false) => return Err(SessionFault::Closed(FaultCode::HelloExpected)),
        }
        let expected_version = if header.kind == FrameType::Hello { 0 } else { self.version };
        if header.version != expected_version {
            return Err(
                DecodeError::BadVersion { got: header.version, agreed: expected_version }.into()
            );
        }
        if self.inbound.len() < header.frame_len() {
            return Ok(None);
        }
        Ok(Some(header))
    }

    fn fail(&mut self, fault: SessionFault) -> SessionFault {
        self.outbound.push_fault(fault.code(), &fault.to_string());
        self.closed = true;
        fault
    }
}

enum ParsedFrame<'a> {
    /// A hello, and the highest version that both sides support.
    Hello(Hello<'a>, u8),
    Request(RequestItems<'a>, FrameTexts),
    Retired(RetiredRequest),
}

/// Decodes a frame that is a request or a hello.
fn parse_frame<'a>(header: &Header, frame: &'a [u8]) -> Result<ParsedFrame<'a>, SessionFault> {
    header.check_body(frame)?;
    let body = &frame[HEADER_LEN..];
    if let FrameType::Request(operation) = header.kind {
        let (items, texts) = header.split_body(body)?;
        return Ok(ParsedFrame::Request(RequestItems::parse(operation, items)?, texts.into()));
    }
    if let FrameType::Retired(request) = header.kind {
        return Ok(ParsedFrame::Retired(request));
    }
    let hello = Hello::decode(body)?;
    let version = hello.version_max.min(PROTOCOL_VERSION_MAX);
    if version < hello.version_min.max(PROTOCOL_VERSION) {
        return Err(SessionFault::Closed(FaultCode::NoCommonVersion));
    }
    Ok(ParsedFrame::Hello(hello, version))
}
