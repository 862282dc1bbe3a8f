//! Protocol adapter for the Redis port of Sluice.
//!
//! A burst is a pipeline of holds, each of a new cart. The adapter allocates no memory, and reads
//! only the status of each reply. Deliberately not here: retries.

use std::net::TcpStream;

use super::redis::{append_bulk_string, append_number};
use super::{ProtocolAdapter, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::error::BenchError;
use crate::workload::Workload;

/// Writes one command for each cart of a workload, and counts the replies. The drop must be open.
#[derive(Debug)]
pub(crate) struct RedisPortAdapter {
    workload: Workload,
    /// The bytes of a command after the user.
    tail: Vec<u8>,
    /// Number of the next request.
    next: u64,
    counts: ResponseCounts,
}

impl RedisPortAdapter {
    pub(crate) fn new(workload: Workload) -> Self {
        let mut tail = Vec::new();
        for word in ["ITEM", workload.sku(), "1", "TAG", "0"] {
            append_bulk_string(&mut tail, word);
        }
        Self { workload, tail, next: 0, counts: ResponseCounts::default() }
    }
}

impl ProtocolAdapter for RedisPortAdapter {
    fn handshake(&mut self, _: &mut TcpStream) -> Result<(), BenchError> {
        Ok(())
    }

    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let tag = self.next;
        self.next += u64::from(items);
        for cart in (tag..self.next).map(|number| self.workload.cart(number)) {
            out.extend_from_slice(b"*9\r\n$11\r\nSLUICE.CART\r\n$11\r\n");
            out.extend_from_slice(&cart.name());
            out.extend_from_slice(b"\r\n$4\r\nHOLD\r\n");
            append_number(out, cart.user.0);
            out.extend_from_slice(&self.tail);
        }
        SentBurst { tag, items }
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        let (mut rest, mut items) = (bytes, 0);
        while let Some((status, after)) = split_array(rest) {
            match status {
                b"reserved" => self.counts.accepted += 1,
                b"insufficient" | b"sold_out" => self.counts.refused += 1,
                _ => {
                    let reply = String::from_utf8_lossy(&rest[..rest.len() - after.len()]);
                    return Err(BenchError::Protocol(format!("unexpected reply: {reply:?}")));
                }
            }
            (rest, items) = (after, items + 1);
        }
        answers.push(ReceivedAnswers { tag: None, items });
        Ok(bytes.len() - rest.len())
    }

    fn response_counts(&self) -> ResponseCounts {
        self.counts
    }
}

/// Returns the first string of an array, or the line of any other reply, and the bytes after the
/// reply. `None` if it is incomplete. No string in the reply to a hold contains a line end.
fn split_array(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (head, rest) = split_line(bytes)?;
    let Some(strings) = head.strip_prefix(b"*").and_then(parse_length) else {
        return Some((head, rest));
    };
    let (status, mut rest) = split_line(split_line(rest)?.1)?;
    for _ in 2..2 * strings {
        rest = split_line(rest)?.1;
    }
    Some((status, rest))
}

fn split_line(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = bytes.iter().position(|byte| *byte == b'\r')?;
    Some((&bytes[..end], bytes.get(end + 2..)?))
}

fn parse_length(digits: &[u8]) -> Option<usize> {
    str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::WorkloadKind;

    #[test]
    fn only_complete_replies_with_a_known_status_are_counted() {
        let reply = "*3\r\n$8\r\nreserved\r\n$8\r\nsequence\r\n$1\r\n3\r\n";
        let mut adapter = RedisPortAdapter::new(Workload::new(WorkloadKind::Hot));
        let mut read = |text: &str| adapter.read_replies(text.as_bytes(), &mut Vec::new()).ok();
        assert!((0..reply.len()).all(|len| read(&reply[..len]) == Some(0)));
        assert_eq!(read(&reply.repeat(2)), Some(2 * reply.len()));
        assert_eq!(read(&reply.replace("reserved", "not_open")), None);
        assert_eq!(adapter.counts.accepted, 2);
    }
}
