//! TLS around the session of one connection, after the handshake.
//!
//! The session decrypts received bytes at once, and it encrypts each reply at once. So the limits
//! and deadlines of a connection are the same with and without TLS. In addition, rustls keeps at
//! most one incomplete record of 18 KiB for each connection. The buffer budgets do not contain this
//! record: `limits.connections_max` limits its memory.
//!
//! Deliberately not here: the handshake (`handshakes`).

use bytes::BytesMut;
use rustls::ServerConnection;
use sluice_adapter::ports::TlsRecords;
use sluice_core::frontend::FrameReply;
use sluice_core::session::{RequestCost, ServerSession, SessionEvent, SessionFault};
use sluice_protocol::{FaultCode, NodeId};

use super::session::{ConnectionSession, SessionProgress};

/// An encrypted session. The event loop uses it through [`ConnectionSession`].
pub(super) struct TlsSession {
    session: ServerSession,
    tls: TlsRecords,
}

impl TlsSession {
    /// Wraps a new session. `tls` has completed its handshake, and may contain received bytes.
    pub(super) fn new(session: ServerSession, tls: Box<ServerConnection>) -> Self {
        Self { session, tls: TlsRecords::new(tls) }
    }

    fn encrypt(&mut self) {
        let plaintext = self.session.outgoing();
        self.tls.encrypt(plaintext);
        if !plaintext.is_empty() {
            self.session.mark_written(plaintext.len());
        }
    }
}

impl ConnectionSession for TlsSession {
    fn receive(&mut self, bytes: &[u8], shared: &mut BytesMut) {
        self.tls.decrypt(bytes, shared);
        if self.tls.has_output_ended {
            // The client gets the alert of rustls, and not this fault.
            self.session.close(FaultCode::BadChecksum);
        }
        self.session.receive(shared);
    }

    fn next_request_cost(&self) -> Option<RequestCost> {
        self.session.next_request_cost()
    }

    fn next_event(&mut self) -> Result<SessionEvent<'_>, SessionFault> {
        self.session.next_event()
    }

    /// Also encrypts the pongs and the fault that `next_event` has queued.
    fn return_buffer(&mut self, shared: &mut BytesMut) {
        self.session.return_buffer(shared);
        self.encrypt();
    }

    fn send_welcome(&mut self, leader: NodeId, leader_address: &str, time_ms: u64) {
        self.session.send_welcome(leader, leader_address, time_ms);
        self.encrypt();
    }

    fn send_reply(&mut self, reply: &FrameReply) {
        ConnectionSession::send_reply(&mut self.session, reply);
        self.encrypt();
    }

    fn close(&mut self, code: FaultCode) {
        self.session.close(code);
        self.encrypt();
    }

    fn reject(&mut self, code: FaultCode, text: &str) {
        self.session.reject(code, text);
        self.encrypt();
    }

    fn end_output(&mut self) {
        self.tls.end_output();
    }

    fn outgoing(&self) -> &[u8] {
        self.tls.outgoing()
    }

    fn mark_written(&mut self, bytes: usize) {
        self.tls.mark_written(bytes);
    }

    fn progress(&self) -> SessionProgress {
        let mut progress = self.session.progress();
        progress.is_closed |= self.tls.has_output_ended;
        progress.has_input_ended = self.tls.has_input_ended;
        progress.usage.replies += self.tls.memory_bytes();
        progress
    }
}
