//! What the event loop needs from a protocol: bytes in, requests out; replies in, bytes out.
//!
//! Deliberately not here: the protocol itself ([`ServerSession`]), and encryption (`tls_session`).

use bytes::BytesMut;
use sluice_core::frontend::FrameReply;
use sluice_core::session::{BufferUsage, RequestCost, ServerSession, SessionEvent, SessionFault};
use sluice_protocol::{FaultCode, NodeId};

/// The protocol of one connection. Most methods correspond to a method of [`ServerSession`]. The
/// module `sluice_core::session` describes the order of the calls.
pub(super) trait ConnectionSession {
    /// Takes bytes from the socket. `shared` is the empty buffer that all sessions share.
    fn receive(&mut self, bytes: &[u8], shared: &mut BytesMut);
    fn next_request_cost(&self) -> Option<RequestCost>;
    fn next_event(&mut self) -> Result<SessionEvent<'_>, SessionFault>;
    fn return_buffer(&mut self, shared: &mut BytesMut);
    fn send_welcome(&mut self, leader: NodeId, leader_address: &str, time_ms: u64);
    fn send_reply(&mut self, reply: &FrameReply);
    fn close(&mut self, code: FaultCode);
    fn reject(&mut self, code: FaultCode, text: &str);
    /// Queues the bytes that must precede the close of the socket. Later calls do nothing.
    fn end_output(&mut self) {}
    fn outgoing(&self) -> &[u8];
    fn mark_written(&mut self, bytes: usize);
    fn progress(&self) -> SessionProgress;
}

/// The state of a session, from which its connection derives limits and deadlines.
#[derive(Clone, Copy, Debug)]
pub(super) struct SessionProgress {
    pub(super) is_handshake_done: bool,
    /// The session has ended, and decodes no further bytes.
    pub(super) is_closed: bool,
    /// The received bytes say that the client will send no more.
    pub(super) has_input_ended: bool,
    /// The number of received bytes that are not decoded yet.
    pub(super) buffered: usize,
    /// The number of unanswered frames, and their cost.
    pub(super) in_flight: usize,
    pub(super) in_flight_cost: RequestCost,
    /// The session has the maximum number of unanswered frames.
    pub(super) is_at_frame_limit: bool,
    pub(super) usage: BufferUsage,
}

impl ConnectionSession for ServerSession {
    fn receive(&mut self, bytes: &[u8], shared: &mut BytesMut) {
        shared.extend_from_slice(bytes);
        self.receive(shared);
    }

    fn next_request_cost(&self) -> Option<RequestCost> {
        self.next_request_cost()
    }

    fn next_event(&mut self) -> Result<SessionEvent<'_>, SessionFault> {
        self.next_event()
    }

    fn return_buffer(&mut self, shared: &mut BytesMut) {
        self.return_buffer(shared);
    }

    fn send_welcome(&mut self, leader: NodeId, leader_address: &str, time_ms: u64) {
        self.send_welcome(leader, leader_address, time_ms);
    }

    fn send_reply(&mut self, reply: &FrameReply) {
        self.send_reply(reply.target.operation, reply.target.correlation, &reply.items);
    }

    fn close(&mut self, code: FaultCode) {
        self.close(code);
    }

    fn reject(&mut self, code: FaultCode, text: &str) {
        self.reject(code, text);
    }

    fn outgoing(&self) -> &[u8] {
        self.outgoing()
    }

    fn mark_written(&mut self, bytes: usize) {
        self.mark_written(bytes);
    }

    fn progress(&self) -> SessionProgress {
        SessionProgress {
            is_handshake_done: self.is_handshake_done(),
            is_closed: self.is_closed(),
            has_input_ended: false,
            buffered: self.buffered(),
            in_flight: self.in_flight(),
            in_flight_cost: self.in_flight_cost(),
            is_at_frame_limit: self.is_at_frame_limit(),
            usage: self.buffer_usage(),
        }
    }
}
