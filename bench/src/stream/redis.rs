//! Measures the baseline for the event stream: a consumer group on a stream of Redis, with
//! `XREADGROUP` and `XACK`.
//!
//! The Lua script that makes reservations also makes the entries. An entry contains what an order
//! system needs: user and quantity. The consumer does as little work as the protocol allows. Its
//! batches have the same size as those of the consumer of Sluice. It requests the next batch while
//! it processes the current one, as the client crate does. Deliberately not here: durability. Redis
//! keeps all data in memory only.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use super::args::{GROUP, StreamArgs};
use super::consumer::{BATCH, ConsumptionResult, ConsumptionTimer};
use super::fill::fill_with;
use crate::connection::connect;
use crate::driver::{LoadPlan, RequestPacing};
use crate::error::BenchError;
use crate::protocol::redis::{KEYS, RedisAdapter, call, command};
use crate::server::redis::{REDIS_SERVER, RedisDurability, RedisServer};
use crate::workload::{Workload, WorkloadKind};

/// The load that creates the entries. Redis is fastest with this burst size. Requests that are
/// still in flight at the end of a round are not counted, but they are a small part of the round.
const LOAD: LoadPlan = LoadPlan {
    pacing: RequestPacing::Closed,
    connections: 50,
    frame: 64,
    pipeline: 1,
    warm_up: std::time::Duration::ZERO,
    measure: std::time::Duration::from_millis(500),
};

/// The stream is the last key of the script.
pub(super) const STREAM: &str = KEYS[2];

/// The only member of the group.
const MEMBER: &str = "one";

/// Size of the read buffer, as in the load generator.
const READ_BYTES: usize = 256 * 1024;

impl StreamArgs {
    /// Measures one round on a new server. Returns `None` if Redis is not installed.
    pub(super) fn redis_round(&self) -> Result<Option<ConsumptionResult>, BenchError> {
        let server = match RedisServer::start(
            REDIS_SERVER,
            &self.server.bench.folder,
            RedisDurability::Memory,
        ) {
            Ok(server) => server,
            Err(BenchError::NoRedis(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        create_entries(server.address(), self.events)?;
        let mut stream = connect(server.address())?;
        call(&mut stream, &["XGROUP", "CREATE", STREAM, GROUP, "0"])?;
        let timer = ConsumptionTimer::begin(server.process());
        let events = RedisConsumer::new(stream).consume_all(MEMBER, BATCH, 2)?;
        Ok(Some(timer.end(events)))
    }
}

/// Reserves units at Redis until `target` reservations have been granted. Each of them adds an
/// entry to the stream.
fn create_entries(address: SocketAddr, target: u64) -> Result<(), BenchError> {
    let workload = Workload::new(WorkloadKind::Hot);
    let script_digest = RedisAdapter::prepare(&workload, &mut connect(address)?)?;
    let mut adapter = RedisAdapter::new(workload, &script_digest);
    fill_with(&LOAD, "reserving at Redis", &mut adapter, address, target)?;
    Ok(())
}

/// A command that Redis has not answered yet.
#[derive(Clone, Copy, Debug)]
enum PendingCommand {
    Read,
    Ack,
}

/// A consumer of a Redis stream. Redis answers commands in order, so the next reply belongs to the
/// oldest pending command.
#[derive(Debug)]
pub(super) struct RedisConsumer {
    stream: BufReader<TcpStream>,
    pending: VecDeque<PendingCommand>,
    /// The last line or string that was read.
    line: Vec<u8>,
    /// Ids of the entries in the last reply.
    ids: Vec<String>,
}

impl RedisConsumer {
    pub(super) fn new(stream: TcpStream) -> Self {
        let stream = BufReader::with_capacity(READ_BYTES, stream);
        Self { stream, pending: VecDeque::new(), line: Vec::new(), ids: Vec::new() }
    }

    /// Reads entries until there are none left, and acknowledges each of them. Returns their
    /// number. `reads` are in flight at a time, each for `count` entries.
    pub(super) fn consume_all(
        mut self,
        name: &str,
        count: usize,
        reads: usize,
    ) -> Result<u64, BenchError> {
        let count = count.to_string();
        let read_command =
            command(&["XREADGROUP", "GROUP", GROUP, name, "COUNT", &count, "STREAMS", STREAM, ">"]);
        let (mut events, mut acknowledged) = (0, 0);
        for _ in 0..reads {
            self.send_command(&read_command, PendingCommand::Read)?;
        }
        while let Some(pending) = self.pending.pop_front() {
            match pending {
                PendingCommand::Ack => acknowledged += self.read_number(b':')?.unwrap_or(0),
                PendingCommand::Read if self.read_entries()? == 0 => {}
                PendingCommand::Read => {
                    events += self.ids.len() as u64;
                    let words: Vec<&str> = ["XACK", STREAM, GROUP]
                        .into_iter()
                        .chain(self.ids.iter().map(String::as_str))
                        .collect();
                    let ack_command = command(&words);
                    self.send_command(&ack_command, PendingCommand::Ack)?;
                    self.send_command(&read_command, PendingCommand::Read)?;
                }
            }
        }
        if acknowledged == events { Ok(events) } else { Err(unexpected_reply(&self.line)) }
    }

    /// The names and the values in the last entry.
    pub(super) fn last_fields(mut self) -> Result<Vec<String>, BenchError> {
        let read = command(&["XREVRANGE", STREAM, "+", "-", "COUNT", "1"]);
        self.send_command(&read, PendingCommand::Read)?;
        self.read_number(b'*')?;
        self.read_number(b'*')?;
        self.read_bulk_string()?;
        (0..self.read_number(b'*')?.unwrap_or(0))
            .map(|_| self.read_bulk_string().map(|()| String::from_utf8_lossy(&self.line).into()))
            .collect()
    }

    fn send_command(&mut self, command: &[u8], kind: PendingCommand) -> Result<(), BenchError> {
        self.pending.push_back(kind);
        self.stream
            .get_mut()
            .write_all(command)
            .map_err(BenchError::io("sending a command to Redis"))
    }

    /// Reads one reply of `XREADGROUP`: an array of streams, each with a name and an array of
    /// entries. An entry has an id and an array of fields. Returns the number of entries.
    fn read_entries(&mut self) -> Result<usize, BenchError> {
        self.ids.clear();
        for _ in 0..self.read_number(b'*')?.unwrap_or(0) {
            self.read_number(b'*')?;
            self.read_bulk_string()?;
            for _ in 0..self.read_number(b'*')?.unwrap_or(0) {
                self.read_number(b'*')?;
                self.read_bulk_string()?;
                self.ids.push(String::from_utf8_lossy(&self.line).into_owned());
                for _ in 0..self.read_number(b'*')?.unwrap_or(0) {
                    self.read_bulk_string()?;
                }
            }
        }
        Ok(self.ids.len())
    }

    /// Reads a line that starts with `prefix`, and returns its number, or `None` for a null value.
    fn read_number(&mut self, prefix: u8) -> Result<Option<u64>, BenchError> {
        self.line.clear();
        self.stream
            .read_until(b'\n', &mut self.line)
            .map_err(BenchError::io("reading a reply from Redis"))?;
        match self.line.trim_ascii_end() {
            [first, b'-', ..] if *first == prefix => Ok(None),
            [first, digits @ ..] if *first == prefix && digits.iter().all(u8::is_ascii_digit) => {
                Ok(Some(
                    digits.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0')),
                ))
            }
            line => Err(unexpected_reply(line)),
        }
    }

    /// Reads a bulk string into `line`.
    fn read_bulk_string(&mut self) -> Result<(), BenchError> {
        let length = self.read_number(b'$')?.unwrap_or(0) as usize;
        self.line.resize(length + 2, 0);
        self.stream
            .read_exact(&mut self.line)
            .map_err(BenchError::io("reading a reply from Redis"))?;
        self.line.truncate(length);
        Ok(())
    }
}

fn unexpected_reply(line: &[u8]) -> BenchError {
    BenchError::Protocol(format!(
        "unexpected reply from Redis: {:?}",
        String::from_utf8_lossy(line)
    ))
}
