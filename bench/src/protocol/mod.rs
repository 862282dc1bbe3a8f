//! The interface between the load generator and the protocol of the measured system. The same load
//! generator measures all systems.
//!
//! A *burst* is a group of requests that are sent together: one frame of Sluice, or a pipeline of
//! Redis commands. Deliberately not here: sockets and time.

mod frames;
pub mod redis;
pub(crate) mod redis_port;
pub mod sluice;

use std::net::TcpStream;
use std::time::Duration;

use crate::error::BenchError;

/// Read timeout of a blocking connection.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Writes the requests and parses the replies of one system.
pub trait ProtocolAdapter {
    /// Does the protocol's handshake on a new connection, before the first burst. The connection is
    /// still blocking.
    ///
    /// # Errors
    /// If the server's reply is not the expected one.
    fn handshake(&mut self, stream: &mut TcpStream) -> Result<(), BenchError>;

    /// Appends a burst of at least one and at most `items` requests to `out`.
    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst;

    /// Parses the complete replies at the front of `bytes`, and appends the answers to `answers`.
    /// Returns the number of parsed bytes.
    ///
    /// # Errors
    /// If the bytes are not valid replies.
    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError>;

    /// Number of answers so far, by kind.
    fn response_counts(&self) -> ResponseCounts;
}

/// A burst that was written.
#[derive(Clone, Copy, Debug)]
pub struct SentBurst {
    /// Identifies the burst on its connection.
    pub tag: u64,
    /// Number of requests.
    pub items: u32,
}

/// Answers that the adapter has parsed.
#[derive(Clone, Copy, Debug)]
pub struct ReceivedAnswers {
    /// The tag of the burst that they answer. `None` means the oldest burst that has unanswered
    /// requests.
    pub tag: Option<u64>,
    /// Number of answers.
    pub items: u32,
}

/// Number of answers by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct ResponseCounts {
    /// A unit was held.
    pub accepted: u64,
    /// The request was refused: too few units are free, or the user has reached the limit.
    pub refused: u64,
    /// Nothing was done, and the client may retry.
    pub busy: u64,
    /// Any other answer. The expected value is 0.
    pub other: u64,
}

impl ResponseCounts {
    /// Returns the number of answers since an earlier reading.
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        Self {
            accepted: self.accepted - earlier.accepted,
            refused: self.refused - earlier.refused,
            busy: self.busy - earlier.busy,
            other: self.other - earlier.other,
        }
    }

    /// Number of answers that are outcomes.
    pub fn outcomes(self) -> u64 {
        self.accepted + self.refused
    }
}
