//! TLS around the session of one connection, after the handshake.
//!
//! The session decrypts received bytes at once, and it encrypts each reply at once. So the limits
//! and deadlines of a connection are the same with and without TLS. In addition, rustls keeps at
//! most one incomplete record of 18 KiB for each connection. The buffer budgets do not contain this
//! record: `limits.connections_max` limits its memory.
//!
//! Deliberately not here: the handshake (`handshakes`).

use std::io::{self, BufRead, Write};

use bytes::BytesMut;
use rustls::ServerConnection;
use sluice_core::frontend::FrameReply;
use sluice_core::session::{RequestCost, ServerSession, SessionEvent, SessionFault};
use sluice_protocol::{FaultCode, NodeId};

use super::session::{ConnectionSession, SessionProgress};

/// The maximum capacity of an empty buffer for records, in bytes. A larger one is freed.
const IDLE_CAPACITY_MAX: usize = 512;

/// An encrypted session. The event loop uses it through [`ConnectionSession`].
pub(super) struct TlsSession {
    session: ServerSession,
    tls: Box<ServerConnection>,
    /// The encrypted bytes to send. The socket has accepted the first `written` of them.
    records: Vec<u8>,
    written: usize,
    /// The client has sent `close_notify`.
    has_input_ended: bool,
    /// The last record is queued: `close_notify`, or the alert for an invalid record.
    has_output_ended: bool,
}

impl TlsSession {
    /// Wraps a new session. `tls` has completed its handshake, and may contain received bytes.
    pub(super) fn new(session: ServerSession, mut tls: Box<ServerConnection>) -> Self {
        // `encrypt` empties the buffer of rustls after each write.
        tls.set_buffer_limit(None);
        let (has_input_ended, has_output_ended) = (false, false);
        Self { session, tls, records: Vec::new(), written: 0, has_input_ended, has_output_ended }
    }

    /// Appends the contents of all complete records to `plaintext`.
    fn decrypt(&mut self, mut bytes: &[u8], plaintext: &mut BytesMut) -> io::Result<()> {
        loop {
            let state = self.tls.process_new_packets().map_err(io::Error::other)?;
            let mut reader = self.tls.reader();
            // The only error is `WouldBlock`, which means that all plaintext was read.
            while let Ok(chunk @ [_, ..]) = reader.fill_buf() {
                plaintext.extend_from_slice(chunk);
                let len = chunk.len();
                reader.consume(len);
            }
            self.has_input_ended = state.peer_has_closed();
            if bytes.is_empty() || self.has_input_ended {
                return Ok(());
            }
            self.tls.read_tls(&mut bytes)?;
        }
    }

    /// Moves the outgoing bytes of the session and of rustls to `records`.
    fn encrypt(&mut self) {
        let plaintext = self.session.outgoing();
        if !plaintext.is_empty() {
            // rustls fails only if the connection has used up its sequence numbers.
            if !self.has_output_ended && self.tls.writer().write_all(plaintext).is_err() {
                self.has_output_ended = true;
            }
            self.session.mark_written(plaintext.len());
        }
        // The unsent bytes move only if they are at most as many as the sent ones. So each byte
        // moves at most once on average.
        if self.tls.wants_write() && 2 * self.written >= self.records.len() {
            self.records.drain(..std::mem::take(&mut self.written));
        }
        while self.tls.wants_write() {
            self.tls.write_tls(&mut self.records).expect("a vector accepts all bytes");
        }
    }
}

impl ConnectionSession for TlsSession {
    fn receive(&mut self, bytes: &[u8], shared: &mut BytesMut) {
        if let Err(error) = self.decrypt(bytes, shared) {
            tracing::debug!(%error, "closing after an invalid TLS record");
            // The client gets the alert of rustls, and not this fault.
            self.has_output_ended = true;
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
        if !std::mem::replace(&mut self.has_output_ended, true) {
            self.tls.send_close_notify();
            self.encrypt();
        }
    }

    fn outgoing(&self) -> &[u8] {
        &self.records[self.written..]
    }

    fn mark_written(&mut self, bytes: usize) {
        self.written += bytes;
        if self.written == self.records.len() {
            self.written = 0;
            self.records.clear();
            if self.records.capacity() > IDLE_CAPACITY_MAX {
                self.records = Vec::new();
            }
        }
    }

    fn progress(&self) -> SessionProgress {
        let mut progress = self.session.progress();
        progress.is_closed |= self.has_output_ended;
        progress.has_input_ended = self.has_input_ended;
        if !self.records.is_empty() {
            progress.usage.replies += self.records.capacity();
        }
        progress
    }
}
