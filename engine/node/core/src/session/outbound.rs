//! The outgoing bytes of a session.
//!
//! After the socket has accepted bytes, their memory is reused or freed. So even if a client reads
//! its replies slowly, the buffer does not grow beyond twice the unsent bytes.

use sluice_protocol::handshake::ProtocolFault;
use sluice_protocol::header::{self, HEADER_LEN, Header};
use sluice_protocol::retired::RetiredRequest;
use sluice_protocol::{Answer, FaultCode, FrameType};
use zerocopy::IntoBytes;

/// The maximum capacity of an empty buffer, in bytes. A larger buffer is freed when it is empty.
/// This capacity is enough for a few replies to single requests, so those need no allocation.
const IDLE_CAPACITY_MAX: usize = 512;

/// The buffer for one session. Append frames with [`Self::push_frame`], write [`Self::unwritten`]
/// to the socket, and report the result with [`Self::mark_written`].
#[derive(Debug, Default)]
pub(super) struct OutboundBuffer {
    bytes: Vec<u8>,
    /// The number of bytes that the socket has accepted.
    written: usize,
}

impl OutboundBuffer {
    /// Appends a frame. `fill` writes its body.
    pub(super) fn push_frame(
        &mut self,
        kind: FrameType,
        version: u8,
        count: u16,
        correlation: u64,
        fill: impl FnOnce(&mut Vec<u8>),
    ) {
        // Move the unwritten bytes to the front only if they are at most as many as the written
        // ones. So each byte is moved at most once on average.
        if self.written > 0 && self.written >= self.bytes.len() - self.written {
            self.bytes.drain(..self.written);
            self.written = 0;
        }
        let start = self.bytes.len();
        self.bytes.resize(start + HEADER_LEN, 0);
        fill(&mut self.bytes);
        header::complete_frame(&mut self.bytes[start..], kind, version, count, 0, correlation);
    }

    pub(super) fn push_fault(&mut self, code: FaultCode, text: &str) {
        self.push_frame(FrameType::Fault, 0, 0, 0, |out| {
            ProtocolFault { code: code as u16, text }.encode(out);
        });
    }

    /// Appends the reply to the frame of a retired request with this header.
    #[cold]
    pub(super) fn push_retired(&mut self, request: RetiredRequest, header: &Header) {
        let answers = vec![Answer::retired_request(); header.count.into()];
        let kind = FrameType::RetiredReply(request);
        self.push_frame(kind, header.version, header.count, header.correlation, |out| {
            out.extend_from_slice(answers.as_bytes());
        });
    }

    /// The bytes that the socket has not accepted yet.
    pub(super) fn unwritten(&self) -> &[u8] {
        &self.bytes[self.written..]
    }

    /// Records that the socket has accepted this many bytes.
    pub(super) fn mark_written(&mut self, bytes: usize) {
        self.written += bytes;
        assert!(
            self.written <= self.bytes.len(),
            "the socket cannot accept more bytes than were passed to it"
        );
        if self.written == self.bytes.len() {
            self.written = 0;
            self.bytes.clear();
            if self.bytes.capacity() > IDLE_CAPACITY_MAX {
                self.bytes = Vec::new();
            }
        }
    }

    /// The memory of the buffer in bytes while it contains data. An empty buffer counts as 0,
    /// because it keeps at most [`IDLE_CAPACITY_MAX`] bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        if self.bytes.is_empty() { 0 } else { self.bytes.capacity() }
    }
}
