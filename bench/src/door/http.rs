//! A connection to a door that stays open. The door takes the sender of each request from a header,
//! so one connection serves many visitors.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::{Value, json};
use sluice_door::SolvedPuzzle;

use crate::error::BenchError;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection sends up to this many requests before it reads their answers.
pub(super) const PIPELINE: usize = 64;

/// One sender: a visitor, or one identity of a script.
#[derive(Clone, Debug)]
pub(super) struct DoorIdentity {
    pub(super) address: Ipv4Addr,
    /// Each begins with its name and `=`.
    pub(super) cookies: Vec<String>,
}

impl DoorIdentity {
    /// `line` is the method and the target. Each of the `headers` ends its line.
    pub(super) fn request(&self, line: &str, headers: &str, body: &str) -> String {
        format!(
            "{line} HTTP/1.1\r\nHost: shop\r\nX-Forwarded-For: {}\r\nCookie: {}\r\n{headers}\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.address,
            self.cookies.join("; "),
            body.len()
        )
    }
}

pub(super) struct DoorConnection {
    stream: BufReader<TcpStream>,
    line: String,
    body: Vec<u8>,
    /// The number of its answered requests.
    pub(super) requests: u64,
}

impl DoorConnection {
    pub(super) fn open(door: SocketAddr) -> Result<Self, BenchError> {
        let open = || {
            let socket = TcpStream::connect(door)?;
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(TIMEOUT))?;
            Ok(BufReader::with_capacity(32 * 1024, socket))
        };
        let stream = open().map_err(BenchError::io("connecting to a door"))?;
        Ok(Self { stream, line: String::new(), body: Vec::new(), requests: 0 })
    }

    /// Returns the status and the JSON of the answer, and stores its cookies.
    pub(super) fn send(
        &mut self,
        sender: &mut DoorIdentity,
        line: &str,
        headers: &str,
        body: &str,
    ) -> Result<(u16, Value), BenchError> {
        let request = sender.request(line, headers, body);
        let sent = self.stream.get_mut().write_all(request.as_bytes());
        let status = sent.and_then(|()| self.read(Some(&mut sender.cookies)));
        let status = status.map_err(BenchError::io("asking a door"))?;
        Ok((status, serde_json::from_slice(&self.body).unwrap_or_default()))
    }

    pub(super) fn ask(&mut self, sender: &mut DoorIdentity) -> Result<Value, BenchError> {
        Ok(self.send(sender, "POST /_sluice/me", "", "")?.1)
    }

    /// Asks for all these senders without waiting in between, as if each had its own connection.
    pub(super) fn ask_all<'a>(
        &mut self,
        senders: impl Iterator<Item = &'a mut DoorIdentity>,
    ) -> Result<Vec<Value>, BenchError> {
        let senders: Vec<_> = senders.collect();
        let requests: String =
            senders.iter().map(|it| it.request("POST /_sluice/me", "", "")).collect();
        let sent = self.stream.get_mut().write_all(requests.as_bytes());
        let read = |sender: &mut DoorIdentity| {
            self.read(Some(&mut sender.cookies))?;
            Ok(serde_json::from_slice(&self.body).unwrap_or_default())
        };
        let answers = sent.and_then(|()| senders.into_iter().map(read).collect());
        answers.map_err(BenchError::io("asking a door"))
    }

    /// Solves puzzles until the sender has a place. Returns how often the door has put it off.
    pub(super) fn join(&mut self, sender: &mut DoorIdentity) -> Result<u64, BenchError> {
        for refusals in 0..1000 {
            let me = self.ask(sender)?;
            let solved = SolvedPuzzle::solve(&me)
                .ok_or_else(|| BenchError::Protocol(format!("expected a puzzle, got {me}")))?;
            match self.send(sender, "POST /_sluice/join", "", &json!(solved).to_string())? {
                (200, _) => return Ok(refusals),
                (403, _) => {}
                _ => std::thread::sleep(Duration::from_millis(200)),
            }
        }
        Err(BenchError::CheckFailed("a door refuses to let a visitor join"))
    }

    /// Sends `count` requests without waiting for the answers in between.
    pub(super) fn send_all(&mut self, requests: &[u8], count: usize) -> Result<(), BenchError> {
        let sent = self.stream.get_mut().write_all(requests);
        let read = sent.and_then(|()| (0..count).try_for_each(|_| self.read(None).map(drop)));
        read.map_err(BenchError::io("flooding a door"))
    }

    fn read(&mut self, mut cookies: Option<&mut Vec<String>>) -> io::Result<u16> {
        let mut status = 0;
        let mut length = 0;
        loop {
            self.line.clear();
            if self.stream.read_line(&mut self.line)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            match self.line.trim_end().split_once(' ') {
                None => break,
                Some(("HTTP/1.1", rest)) => status = rest[..3].parse().map_err(io::Error::other)?,
                Some(("content-length:", it)) => length = it.parse().map_err(io::Error::other)?,
                Some(("set-cookie:", value)) if let Some(cookies) = &mut cookies => {
                    let cookie = value.split(';').next().unwrap_or_default();
                    cookies.retain(|old| old.split('=').next() != cookie.split('=').next());
                    cookies.push(cookie.to_owned());
                }
                Some(_) => {}
            }
        }
        self.body.resize(length, 0);
        self.stream.read_exact(&mut self.body)?;
        self.requests += 1;
        Ok(status)
    }
}
