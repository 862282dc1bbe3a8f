//! One connection of the load generator: its socket, its buffers, and the bursts that have not been
//! answered completely. A *burst* is a group of requests that are sent together. A request is *due*
//! at the time when the generator should send it, and its latency counts from that time.
//!
//! Deliberately not here: when to send, and the meaning of the answers.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};

use crate::error::BenchError;
use crate::protocol::{ProtocolAdapter, READ_TIMEOUT, ReceivedAnswers};

/// Size of the input buffer. A reply frame of 1,024 answers has 48 KiB.
const READ_BYTES: usize = 256 * 1024;

/// A burst that has not been answered completely.
#[derive(Clone, Copy, Debug)]
pub struct PendingBurst {
    tag: u64,
    /// When the first unanswered request was due, in nanoseconds since the start.
    due_ns: f64,
    /// Time between the due times of two consecutive requests.
    step_ns: f64,
    /// Number of unanswered requests.
    unanswered: u32,
}

/// Requests that were answered at the same time. The first was due at `due_ns`, and each of the
/// others `step_ns` after the previous one.
#[derive(Clone, Copy, Debug)]
pub struct AnsweredRequests {
    /// When the first request was due, in nanoseconds since the start.
    pub due_ns: f64,
    /// Time between the due times of two consecutive requests.
    pub step_ns: f64,
    /// Number of requests.
    pub items: u32,
}

/// One connection of the load generator. [`open`](Self::open) connects it. Then the driver queues
/// bursts with [`send_burst`](Self::send_burst), sends them with [`write`](Self::write), and gets
/// the answers from [`read`](Self::read).
#[derive(Debug)]
pub struct LoadConnection {
    stream: TcpStream,
    out: Vec<u8>,
    /// Number of bytes of `out` that have been written to the socket.
    written: usize,
    input: Vec<u8>,
    /// Number of bytes at the front of `input` that have been read and not parsed yet.
    filled: usize,
    /// The bursts that have not been answered completely, from the oldest to the newest.
    pending: VecDeque<PendingBurst>,
    received: Vec<ReceivedAnswers>,
}

impl LoadConnection {
    /// Connects, does the protocol's handshake, and makes the socket non-blocking.
    ///
    /// # Errors
    /// If the server cannot be reached, or its reply to the handshake is invalid.
    pub fn open(
        address: SocketAddr,
        adapter: &mut impl ProtocolAdapter,
    ) -> Result<Self, BenchError> {
        let mut stream = connect(address)?;
        adapter.handshake(&mut stream)?;
        stream.set_nonblocking(true).map_err(BenchError::io("setting up a connection"))?;
        Ok(Self {
            stream,
            out: Vec::new(),
            written: 0,
            input: vec![0; READ_BYTES],
            filled: 0,
            pending: VecDeque::new(),
            received: Vec::new(),
        })
    }

    /// The socket, to wait for it.
    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Whether bytes wait for room in the socket.
    pub fn has_output(&self) -> bool {
        self.written < self.out.len()
    }

    /// Number of bursts that have not been answered completely.
    pub fn in_flight(&self) -> usize {
        self.pending.len()
    }

    /// Number of requests without an answer.
    pub fn unanswered(&self) -> u64 {
        self.pending.iter().map(|burst| u64::from(burst.unanswered)).sum()
    }

    /// Queues a burst of at most `items` requests. Returns how many requests it contains.
    pub fn send_burst(
        &mut self,
        adapter: &mut impl ProtocolAdapter,
        items: u32,
        due_ns: f64,
        step_ns: f64,
    ) -> u32 {
        let sent = adapter.write_burst(items, &mut self.out);
        self.pending.push_back(PendingBurst {
            tag: sent.tag,
            due_ns,
            step_ns,
            unanswered: sent.items,
        });
        sent.items
    }

    /// Writes as many bytes as the socket accepts. Returns whether the queue is empty.
    ///
    /// # Errors
    /// If the connection is lost.
    pub fn write(&mut self) -> Result<bool, BenchError> {
        while self.written < self.out.len() {
            match self.stream.write(&self.out[self.written..]) {
                Ok(bytes) => self.written += bytes,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(BenchError::io("sending requests")(error)),
            }
        }
        self.out.clear();
        self.written = 0;
        Ok(true)
    }

    /// Reads once from the socket, and calls `on_answered` with the requests that were answered.
    /// Returns whether the socket may have more bytes.
    ///
    /// # Errors
    /// If the connection is lost, or the bytes are not valid replies.
    pub fn read(
        &mut self,
        adapter: &mut impl ProtocolAdapter,
        mut on_answered: impl FnMut(AnsweredRequests),
    ) -> Result<bool, BenchError> {
        let free_bytes = self.input.len() - self.filled;
        let bytes = match self.stream.read(&mut self.input[self.filled..]) {
            Ok(0) => {
                return Err(BenchError::io("reading replies")(io::Error::from(
                    ErrorKind::UnexpectedEof,
                )));
            }
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Err(error) => return Err(BenchError::io("reading replies")(error)),
        };
        self.filled += bytes;
        self.received.clear();
        let consumed = adapter.read_replies(&self.input[..self.filled], &mut self.received)?;
        self.input.copy_within(consumed..self.filled, 0);
        self.filled -= consumed;
        for answers in &self.received {
            match_answers(&mut self.pending, *answers, &mut on_answered)?;
        }
        Ok(bytes == free_bytes)
    }
}

/// Finds the bursts to which these answers belong, and calls `on_answered` with the answered
/// requests.
fn match_answers(
    pending: &mut VecDeque<PendingBurst>,
    answers: ReceivedAnswers,
    on_answered: &mut impl FnMut(AnsweredRequests),
) -> Result<(), BenchError> {
    let mut items = answers.items;
    while items > 0 {
        let position = match answers.tag {
            None => 0,
            Some(tag) => pending.iter().position(|burst| burst.tag == tag).unwrap_or(usize::MAX),
        };
        let Some(burst) = pending.get_mut(position) else {
            return Err(BenchError::Protocol(format!(
                "received an answer without a request: {answers:?}"
            )));
        };
        let answered = burst.unanswered.min(items);
        on_answered(AnsweredRequests {
            due_ns: burst.due_ns,
            step_ns: burst.step_ns,
            items: answered,
        });
        burst.unanswered -= answered;
        burst.due_ns += burst.step_ns * f64::from(answered);
        items -= answered;
        if burst.unanswered == 0 {
            pending.remove(position);
        }
    }
    Ok(())
}

/// Opens a blocking connection without Nagle's algorithm and with a read timeout.
///
/// # Errors
/// If the server does not accept the connection.
pub fn connect(address: SocketAddr) -> Result<TcpStream, BenchError> {
    let stream = TcpStream::connect(address).map_err(BenchError::io("connecting"))?;
    stream.set_nodelay(true).map_err(BenchError::io("setting up a connection"))?;
    stream
        .set_read_timeout(Some(READ_TIMEOUT))
        .map_err(BenchError::io("setting up a connection"))?;
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the due time and the number of the requests that `match_answers` reports, or `None`
    /// if it returns an error.
    fn answered_requests(
        pending: &mut VecDeque<PendingBurst>,
        tag: Option<u64>,
        items: u32,
    ) -> Option<Vec<(f64, u32)>> {
        let mut all = Vec::new();
        let result = match_answers(pending, ReceivedAnswers { tag, items }, &mut |answered| {
            all.push((answered.due_ns, answered.items));
        });
        result.is_ok().then_some(all)
    }

    #[test]
    fn answers_without_a_tag_belong_to_the_oldest_requests() {
        let burst = |tag, due_ns| PendingBurst { tag, due_ns, step_ns: 10.0, unanswered: 4 };
        let mut pending = VecDeque::from([burst(0, 0.0), burst(4, 40.0)]);
        assert_eq!(answered_requests(&mut pending, None, 3), Some(vec![(0.0, 3)]));
        assert_eq!(answered_requests(&mut pending, None, 2), Some(vec![(30.0, 1), (40.0, 1)]));
        assert_eq!(answered_requests(&mut pending, None, 3), Some(vec![(50.0, 3)]));
        assert_eq!(answered_requests(&mut pending, None, 1), None, "all bursts have been answered");
    }

    #[test]
    fn answers_with_a_tag_belong_to_the_burst_with_this_tag() {
        let burst = |tag| PendingBurst { tag, due_ns: 0.0, step_ns: 0.0, unanswered: 1 };
        let mut pending = VecDeque::from([burst(7), burst(8)]);
        assert_eq!(answered_requests(&mut pending, Some(8), 1), Some(vec![(0.0, 1)]));
        assert_eq!(
            answered_requests(&mut pending, Some(8), 1),
            None,
            "this burst has been answered already"
        );
        assert_eq!(answered_requests(&mut pending, Some(7), 1), Some(vec![(0.0, 1)]));
    }
}
