//! A connection to a door that stays open. The door takes the sender of each request from a header,
//! so one connection serves many visitors.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sluice_door::{SolvedPuzzle, VisitorState};

use super::solver::solve;
use crate::error::BenchError;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection that was idle for this long is replaced, because the door may be closing it.
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);

/// How often a sender tries to join, and how long it pauses if the door has put it off.
const JOIN_ATTEMPTS: u64 = 1000;
const JOIN_PAUSE: Duration = Duration::from_millis(500);

/// A connection sends up to this many requests before it reads their answers.
pub(super) const PIPELINE: usize = 64;

/// One sender: a visitor, or one identity of a script.
#[derive(Clone, Debug)]
pub(super) struct DoorIdentity {
    pub(super) address: Ipv4Addr,
    /// Each begins with its name and `=`.
    pub(super) cookies: Vec<String>,
    /// Whether the shop has refused its ticket.
    pub(super) is_sent_back: bool,
}

impl DoorIdentity {
    pub(super) fn new(address: Ipv4Addr) -> Self {
        Self { address, cookies: Vec::new(), is_sent_back: false }
    }

    pub(super) fn request(&self, line: &str, headers: &str, body: &str) -> String {
        let start = request_start(line, headers, body.len());
        let cookies = self.cookies.join("; ");
        format!("{start}X-Forwarded-For: {}\r\nCookie: {cookies}\r\n\r\n{body}", self.address)
    }

    fn question(&self) -> String {
        let line = if self.is_sent_back { "POST /_sluice/me?again" } else { "POST /_sluice/me" };
        self.request(line, "", "")
    }
}

/// The part of a request that all senders share. `line` is the method and the target. Each of the
/// `headers` ends its line.
pub(super) fn request_start(line: &str, headers: &str, body_len: usize) -> String {
    format!(
        "{line} HTTP/1.1\r\nHost: shop\r\n{headers}\
         Content-Type: application/json\r\nContent-Length: {body_len}\r\n"
    )
}

/// What one place has cost.
pub(super) struct JoinCost {
    /// The work of the puzzle that the door has accepted, and the hashes that it has needed.
    pub(super) work: u64,
    pub(super) hashes: u64,
    /// How often the door has put the sender off.
    pub(super) refusals: u64,
    pub(super) has_captcha: bool,
}

pub(super) struct DoorConnection {
    door: SocketAddr,
    stream: BufReader<TcpStream>,
    last_sent: Instant,
    line: String,
    body: Vec<u8>,
    /// The number of its answered requests.
    pub(super) requests: u64,
}

impl DoorConnection {
    pub(super) fn open(door: SocketAddr) -> Result<Self, BenchError> {
        let stream = connect(door).map_err(BenchError::io("connecting to a door"))?;
        let last_sent = Instant::now();
        Ok(Self { door, stream, last_sent, line: String::new(), body: Vec::new(), requests: 0 })
    }

    /// Returns the status of the answer, and stores its cookies.
    pub(super) fn send(
        &mut self,
        sender: &mut DoorIdentity,
        line: &str,
        headers: &str,
        body: &str,
    ) -> Result<u16, BenchError> {
        let sent = self.write(sender.request(line, headers, body).as_bytes());
        let status = sent.and_then(|()| self.read(Some(&mut sender.cookies)));
        status.map_err(BenchError::io("asking a door"))
    }

    pub(super) fn read_public_state(&mut self) -> Result<Value, BenchError> {
        self.send(&mut DoorIdentity::new(Ipv4Addr::LOCALHOST), "GET /_sluice/state", "", "")?;
        serde_json::from_slice(&self.body).map_err(|_| self.unexpected("the public state"))
    }

    /// `None` if the door has put the sender off.
    pub(super) fn ask(
        &mut self,
        sender: &mut DoorIdentity,
    ) -> Result<Option<VisitorState>, BenchError> {
        Ok(self.ask_all(std::iter::once(sender))?.pop().flatten())
    }

    /// Asks for all these senders without waiting in between, as if each had its own connection.
    pub(super) fn ask_all<'a>(
        &mut self,
        senders: impl Iterator<Item = &'a mut DoorIdentity>,
    ) -> Result<Vec<Option<VisitorState>>, BenchError> {
        let senders: Vec<_> = senders.collect();
        let requests: String = senders.iter().map(|it| it.question()).collect();
        self.write(requests.as_bytes()).map_err(BenchError::io("asking a door"))?;
        let read = |sender: &mut DoorIdentity| match self
            .read(Some(&mut sender.cookies))
            .map_err(BenchError::io("asking a door"))?
        {
            429 | 503 => Ok(None),
            _ => self.last_state().map(Some),
        };
        senders.into_iter().map(read).collect()
    }

    /// Solves puzzles until the sender has a place.
    pub(super) fn join(&mut self, sender: &mut DoorIdentity) -> Result<JoinCost, BenchError> {
        self.try_join(sender, false)?.ok_or_else(|| self.unexpected("a place"))
    }

    /// `None` if the door insists on a captcha that the sender cannot pass.
    pub(super) fn try_join(
        &mut self,
        sender: &mut DoorIdentity,
        passes_captcha: bool,
    ) -> Result<Option<JoinCost>, BenchError> {
        for refusals in 0..JOIN_ATTEMPTS {
            let Some(VisitorState::New(offer)) = self.ask(sender)? else {
                std::thread::sleep(JOIN_PAUSE);
                continue;
            };
            let (answer, hashes) = solve(&offer.seed, offer.work);
            let has_captcha = passes_captcha && offer.captcha.is_some();
            let captcha = has_captcha.then(|| "solved".to_owned());
            let solved = SolvedPuzzle { puzzle: offer.puzzle, answer, captcha };
            match self.send(sender, "POST /_sluice/join", "", &json!(solved).to_string())? {
                200 if matches!(self.last_state()?, VisitorState::Waiting(_)) => {
                    return Ok(Some(JoinCost {
                        work: offer.work.into(),
                        hashes,
                        refusals,
                        has_captcha,
                    }));
                }
                200 if matches!(self.last_state()?, VisitorState::New(_)) => {
                    if !passes_captcha {
                        return Ok(None);
                    }
                }
                403 => {}
                429 | 503 => std::thread::sleep(JOIN_PAUSE),
                _ => break,
            }
        }
        Err(self.unexpected("a place"))
    }

    /// Sends `count` requests without waiting for the answers in between.
    pub(super) fn send_all(&mut self, requests: &[u8], count: usize) -> Result<(), BenchError> {
        let sent = self.write(requests);
        let read = sent.and_then(|()| (0..count).try_for_each(|_| self.read(None).map(drop)));
        read.map_err(BenchError::io("flooding a door"))
    }

    fn last_state(&self) -> Result<VisitorState, BenchError> {
        serde_json::from_slice(&self.body).map_err(|_| self.unexpected("the state of a visitor"))
    }

    fn unexpected(&self, expected: &str) -> BenchError {
        let answer = String::from_utf8_lossy(&self.body);
        BenchError::Protocol(format!("expected {expected} from a door, got {answer}"))
    }

    fn write(&mut self, requests: &[u8]) -> io::Result<()> {
        if self.last_sent.elapsed() > IDLE_TIME_MAX {
            self.stream = connect(self.door)?;
        }
        self.last_sent = Instant::now();
        self.stream.get_mut().write_all(requests)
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
                    keep_cookie(cookies, value);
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

/// `header` is the value of a `Set-Cookie`.
pub(super) fn keep_cookie(cookies: &mut Vec<String>, header: &str) {
    let cookie = header.split(';').next().unwrap_or_default();
    cookies.retain(|old| old.split('=').next() != cookie.split('=').next());
    if !cookie.ends_with('=') {
        cookies.push(cookie.to_owned());
    }
}

fn connect(door: SocketAddr) -> io::Result<BufReader<TcpStream>> {
    let socket = TcpStream::connect(door)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    Ok(BufReader::with_capacity(32 * 1024, socket))
}
