//! Protocol adapter for Redis. One `EVALSHA` command makes a complete reservation.
//!
//! A burst is a pipeline of these commands. The adapter does as little work as the one for Sluice:
//! it writes numbers without allocating memory, and separates replies by their line ends. The
//! script gets the time as an argument, so that Redis need not call `TIME`. Deliberately not here:
//! confirming and cancelling reservations.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::{SystemTime, UNIX_EPOCH};

use super::{ProtocolAdapter, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::error::BenchError;
use crate::workload::Workload;

/// The Lua script that makes a reservation.
const RESERVE_SCRIPT: &str = include_str!("whole_job.lua");

/// The keys that the script uses: the product, the set of its buyers, and the stream of events.
pub const KEYS: [&str; 3] = ["product", "buyers", "events"];

/// Writes one `EVALSHA` command for each reservation of a workload, and counts the replies. Call
/// [`prepare`](Self::prepare) once for each server before you create an adapter.
#[derive(Debug)]
pub struct RedisAdapter {
    workload: Workload,
    /// The bytes of a command before the user id.
    head: Vec<u8>,
    /// The bytes of a command after the user id.
    tail: Vec<u8>,
    /// Number of the next request.
    next: u64,
    counts: ResponseCounts,
}

impl RedisAdapter {
    /// Creates an adapter that requests the reservations of `workload`. `digest` identifies the
    /// script.
    ///
    /// # Panics
    /// If the system clock is before 1970.
    pub fn new(workload: Workload, digest: &str) -> Self {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .expect("the clock is after 1970")
            .as_millis();
        let mut head = b"*9\r\n$7\r\nEVALSHA\r\n".to_vec();
        for word in [digest, "3"].into_iter().chain(KEYS) {
            append_bulk_string(&mut head, word);
        }
        let mut tail = Vec::new();
        append_bulk_string(&mut tail, "1");
        append_bulk_string(&mut tail, &now.to_string());
        Self { workload, head, tail, next: 0, counts: ResponseCounts::default() }
    }

    /// Loads the script, and puts the product of the workload on sale. Returns the digest of the
    /// script.
    ///
    /// # Errors
    /// If Redis refuses one of the commands.
    pub fn prepare(workload: &Workload, stream: &mut TcpStream) -> Result<String, BenchError> {
        let units = workload.quota().to_string();
        call(stream, &["HSET", KEYS[0], "free", &units, "opens", "0", "closes", "0"])?;
        call(stream, &["SCRIPT", "LOAD", RESERVE_SCRIPT])
    }

    fn count(&mut self, reply: &[u8]) -> Result<(), BenchError> {
        match reply {
            b":1" => self.counts.accepted += 1,
            // -1: too few units are free. -2: the user already has a unit.
            b":-1" | b":-2" => self.counts.refused += 1,
            [b':', ..] => self.counts.other += 1,
            other => {
                return Err(BenchError::Protocol(format!(
                    "unexpected reply from Redis: {:?}",
                    String::from_utf8_lossy(other)
                )));
            }
        }
        Ok(())
    }
}

impl ProtocolAdapter for RedisAdapter {
    fn handshake(&mut self, _: &mut TcpStream) -> Result<(), BenchError> {
        Ok(())
    }

    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let tag = self.next;
        for number in tag..tag + u64::from(items) {
            out.extend_from_slice(&self.head);
            append_number(out, self.workload.cart(number).user.0);
            out.extend_from_slice(&self.tail);
        }
        self.next += u64::from(items);
        SentBurst { tag, items }
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        let (mut consumed, mut items) = (0, 0);
        while let Some(length) = bytes[consumed..].iter().position(|byte| *byte == b'\n') {
            let line = &bytes[consumed..consumed + length];
            self.count(line.strip_suffix(b"\r").unwrap_or(line))?;
            consumed += length + 1;
            items += 1;
        }
        if items > 0 {
            answers.push(ReceivedAnswers { tag: None, items });
        }
        Ok(consumed)
    }

    fn response_counts(&self) -> ResponseCounts {
        self.counts
    }
}

/// Sends a command on a blocking connection and returns the text of the reply.
///
/// # Errors
/// If Redis answers with an error, or does not answer.
pub fn call(stream: &mut TcpStream, words: &[&str]) -> Result<String, BenchError> {
    stream.write_all(&command(words)).map_err(BenchError::io("sending a command to Redis"))?;
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line).map_err(BenchError::io("reading a reply from Redis"))?;
    match line.trim_end().split_at_checked(1) {
        Some(("$", length)) => {
            let length: usize = length.parse().map_err(|_| {
                BenchError::Protocol(format!("Redis sent {line:?} instead of a length"))
            })?;
            let mut text = vec![0; length + 2];
            std::io::Read::read_exact(&mut reader, &mut text)
                .map_err(BenchError::io("reading a reply from Redis"))?;
            text.truncate(length);
            Ok(String::from_utf8_lossy(&text).into_owned())
        }
        Some(("+" | ":", text)) => Ok(text.to_owned()),
        _ => Err(BenchError::Protocol(format!("unexpected reply from Redis: {line:?}"))),
    }
}

/// Encodes a command as Redis expects it: an array of strings.
pub fn command(words: &[&str]) -> Vec<u8> {
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        append_bulk_string(&mut command, word);
    }
    command
}

/// Appends a bulk string of Redis: its length, then its bytes.
pub(super) fn append_bulk_string(out: &mut Vec<u8>, word: &str) {
    out.extend_from_slice(format!("${}\r\n{word}\r\n", word.len()).as_bytes());
}

/// Appends a number as a bulk string, without allocating memory.
pub(super) fn append_number(out: &mut Vec<u8>, mut number: u64) {
    /// Number of digits of `u64::MAX`.
    const DIGITS_MAX: usize = 20;
    let mut digits = [0; DIGITS_MAX];
    let mut start = DIGITS_MAX;
    loop {
        start -= 1;
        digits[start] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    let digits = &digits[start..];
    out.push(b'$');
    if digits.len() >= 10 {
        out.push(b'0' + (digits.len() / 10) as u8);
    }
    out.push(b'0' + (digits.len() % 10) as u8);
    out.extend_from_slice(b"\r\n");
    out.extend_from_slice(digits);
    out.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::WorkloadKind;

    #[test]
    fn numbers_are_written_as_bulk_strings() {
        let mut out = Vec::new();
        for number in [0, 7, 1_234_567_890, u64::MAX] {
            out.clear();
            append_number(&mut out, number);
            let text = number.to_string();
            assert_eq!(
                String::from_utf8(out.clone()).unwrap(),
                format!("${}\r\n{text}\r\n", text.len())
            );
        }
    }

    #[test]
    fn only_complete_replies_are_counted() {
        let mut adapter = RedisAdapter::new(Workload::new(WorkloadKind::Hot), "digest");
        let mut answers = Vec::new();
        assert_eq!(adapter.read_replies(b":1\r\n:-1\r\n:-2\r\n:", &mut answers).unwrap(), 14);
        assert_eq!(answers[0].items, 3);
        assert_eq!(
            adapter.response_counts(),
            ResponseCounts { accepted: 1, refused: 2, ..ResponseCounts::default() }
        );
        assert!(adapter.read_replies(b"-NOSCRIPT No matching script\r\n", &mut answers).is_err());
    }
}
