//! What a connection needs from its protocol: bytes in, commands out; replies in, bytes out.

use std::time::{Duration, Instant};

use bytes::BytesMut;
use sluice_access::accounts::Login;

use crate::command::{BatchReply, PortBatch};

/// The protocol of one connection. If [`Self::batch`] has commands after [`Self::step`], the
/// connection calls [`Self::complete`] before the next step.
pub(crate) trait PortSession {
    /// Removes requests from the start of the input, and does a limited amount of work for them.
    fn step(&mut self, input: SessionInput<'_>) -> SessionNeed;
    fn batch(&self) -> Option<(&Login, PortBatch<'_>)>;
    /// Takes one reply for each command of the batch. Returns whether the connection stays open.
    fn complete(&mut self, replies: &mut dyn Iterator<Item = BatchReply>) -> bool;
    fn outgoing(&self) -> &[u8];
    /// The same bytes. The connection removes those that it has sent.
    fn output(&mut self) -> &mut Vec<u8>;
    /// Records that the socket has taken the whole output.
    fn mark_all_sent(&mut self) {}
    /// How much input the current request may need, if this is more than usual.
    fn long_request_bytes_max(&self) -> usize {
        0
    }
    /// Frees the memory that large batches have needed.
    fn shrink(&mut self);
    /// Whether the client must still log in.
    fn needs_login(&self) -> bool;
    /// Whether the client may write a long pipeline before it reads.
    fn may_buffer_replies(&self) -> bool;
    /// How long the connection may be idle. `None` means for ever.
    fn idle_max(&self) -> Option<Duration>;
}

/// The received bytes of a connection.
pub(crate) struct SessionInput<'a> {
    pub(crate) bytes: &'a mut BytesMut,
    /// Whether the client has closed its sending side.
    pub(crate) has_ended: bool,
    /// When the first request in the bytes must be complete.
    pub(crate) deadline: Instant,
    pub(crate) now: Instant,
}

/// What a session waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionNeed {
    /// Its next step.
    Step,
    NextRequest,
    RestOfRequest,
    /// An adapter thread, which enforces the timeouts and wakes the connection.
    Worker,
    /// The connection must send the output, and then end.
    Close,
}
