//! One visitor, who sends the requests of the waiting page at the page's times
//! (`engine/door/web/room.js`). A door that offers no shortcuts gets those of its own page.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use sluice_protocol::ticket::KeySecret;
use tokio::time::{Instant, sleep, sleep_until};

use super::connections::{DoorAnswer, DoorConnections};
use crate::door::http::DoorIdentity;
use crate::door::solver::solve;

const BEAT_MS: u64 = 250;
const SHORT_PAUSE_MS: u64 = 2000;
const IDLE_PAUSE_MS: u64 = 15_000;
const QUIET_PAUSE_MS: u64 = 60_000;

/// What all visitors share.
pub(super) struct RushCrowd {
    pub(super) connections: DoorConnections,
    /// As a cache has it.
    pub(super) state: RefCell<Rc<PublicState>>,
    pub(super) placed: Cell<u32>,
    pub(super) tickets: Cell<u32>,
    pub(super) bought: Cell<u32>,
}

/// What the page reads of it, for the only tier.
#[derive(Default)]
pub(super) struct PublicState {
    phase: String,
    poll: Duration,
    called_below: u64,
    quiet_from: Option<u64>,
    seed: Option<ring::hmac::Key>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct OwnState {
    state: String,
    puzzle: String,
    seed: String,
    work: u32,
    may_join_first: bool,
    position: Option<u64>,
    called: bool,
    retry_after_ms: u64,
    is_quiet: bool,
    lot: Option<[u8; 8]>,
    is_new: bool,
    paused: bool,
}

struct WaitingPage<'a> {
    crowd: &'a RushCrowd,
    identity: DoorIdentity,
    /// The folder of the room, with its last slash.
    folder: String,
    shared: Rc<PublicState>,
    me: OwnState,
    asked: (Instant, Rc<PublicState>),
}

impl PublicState {
    pub(super) fn has_countdown(&self) -> bool {
        self.phase == "countdown"
    }

    pub(super) fn read(json: &Value) -> Self {
        let seed = json["quiet"]["seed"].as_str().and_then(|it| it.parse::<KeySecret>().ok());
        Self {
            phase: json["phase"].as_str().unwrap_or_default().to_owned(),
            poll: Duration::from_millis(json["poll_ms"].as_u64().unwrap_or(SHORT_PAUSE_MS)),
            called_below: json["called_below"]["0"].as_u64().unwrap_or(0),
            quiet_from: json["quiet"]["tiers"]["0"]["from"].as_u64(),
            seed: seed.map(|seed| ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &seed.0)),
        }
    }
}

/// Ends when the visitor has bought, or has read that all is sold.
pub(super) async fn visit(crowd: &RushCrowd, number: u32) -> io::Result<()> {
    let mut identity = DoorIdentity::new(Ipv4Addr::from(0x0b00_0001 + (number << 8)));
    let page = crowd.connections.send(&mut identity, "GET /checkout", "Accept: text/html\r\n", "");
    let DoorAnswer { status, location, .. } = page.await?;
    let Some((folder, _)) = location.split_once("wait") else {
        return Err(io::Error::other(format!("a newcomer gets {status} {location}")));
    };
    let shared = crowd.state.borrow().clone();
    let asked = (Instant::now(), Rc::clone(&shared));
    let (folder, me) = (folder.to_owned(), OwnState::default());
    let mut page = WaitingPage { crowd, identity, folder, shared, me, asked };
    page.join().await?;
    crowd.placed.update(|count| count + 1);
    if page.wait().await? { page.buy(number).await } else { Ok(()) }
}

impl WaitingPage<'_> {
    /// Repeats a call until the door answers it.
    async fn call(&mut self, name: &str, mut body: Value) -> io::Result<()> {
        body["follows_state"] = true.into();
        let (line, body) = (format!("POST {}{name}", self.folder), body.to_string());
        let asked_state = Rc::clone(&self.shared);
        for failures in 0.. {
            let answer = self.crowd.connections.send(&mut self.identity, &line, "", &body).await?;
            if answer.json["state"].is_string() {
                self.me = serde_json::from_value(answer.json)?;
                break;
            } else if !matches!(answer.status, 429 | 503) {
                return Err(io::Error::other(format!("{line}: {}", answer.json)));
            }
            let pause = Duration::from_millis((500 << failures.min(3)).min(3000));
            sleep(pause.mul_f64(1.0 + fastrand::f64() / 2.0)).await;
        }
        self.asked = (Instant::now(), asked_state);
        self.crowd.tickets.update(|count| count + u32::from(self.me.is_new));
        Ok(())
    }

    async fn join(&mut self) -> io::Result<()> {
        self.call("me?again", json!({})).await?;
        let is_first = self.me.may_join_first;
        let (answer, _) = solve(&self.me.seed, self.me.work);
        let proof = json!({ "puzzle": self.me.puzzle, "answer": answer, "is_first": is_first });
        if !is_first {
            self.call("me?again", json!({})).await?;
        }
        self.call("join", proof).await?;
        if !self.me.is_quiet {
            self.call("me", json!({})).await?;
        }
        Ok(())
    }

    /// Returns whether the visitor is admitted.
    async fn wait(&mut self) -> io::Result<bool> {
        let mut next_poll = Instant::now() + self.shared.poll;
        loop {
            match self.me.state.as_str() {
                "admitted" if !self.me.is_new && !self.me.paused => return Ok(true),
                "sold_out" => return Ok(false),
                "waiting" if self.shared.phase == "sold_out" => return Ok(false),
                "waiting" | "admitted" | "not_ready" => {}
                other => return Err(io::Error::other(format!("a visitor is {other:?}"))),
            }
            let due = self.asked.0 + Duration::from_millis(self.pause_ms());
            if due < next_poll {
                sleep_until(due).await;
                self.call("me", json!({})).await?;
            } else {
                sleep_until(next_poll).await;
                self.poll();
                next_poll = Instant::now() + self.shared.poll;
            }
        }
    }

    fn poll(&mut self) {
        self.shared = self.crowd.state.borrow().clone();
        if let (None, Some(lot), Some(seed)) = (self.me.position, self.me.lot, &self.shared.seed) {
            let tag = ring::hmac::sign(seed, &lot);
            self.me.position = tag.as_ref().first_chunk().map(|it| u64::from_be_bytes(*it) >> 12);
        }
    }

    fn pause_ms(&self) -> u64 {
        let Self { me, shared, .. } = self;
        let is_far = match me.position {
            None => shared.phase == "countdown",
            Some(position) => shared.quiet_from.is_some_and(|from| position >= from),
        };
        let is_called =
            me.position.map_or(shared.phase != "countdown", |it| it < shared.called_below);
        match me.state.as_str() {
            _ if me.is_new => 0,
            _ if me.is_quiet && is_far => QUIET_PAUSE_MS,
            _ if me.is_quiet => me.retry_after_ms.min(SHORT_PAUSE_MS),
            _ if me.position.is_none() && shared.phase != self.asked.1.phase => 0,
            "waiting" if is_called && !me.called => me.retry_after_ms.clamp(BEAT_MS, 500),
            "waiting" => me.retry_after_ms.clamp(BEAT_MS, IDLE_PAUSE_MS),
            _ => SHORT_PAUSE_MS,
        }
    }

    /// Opens the checkout, and orders.
    async fn buy(&mut self, number: u32) -> io::Result<()> {
        let account = format!("Account: buyer-{number}@example.com\r\n");
        for (line, expected) in [("GET /checkout", 200), ("POST /checkout", 201)] {
            let answer =
                self.crowd.connections.send(&mut self.identity, line, &account, "").await?;
            if answer.status != expected {
                return Err(io::Error::other(format!("{line} has the status {}", answer.status)));
            }
        }
        self.crowd.bought.update(|count| count + 1);
        Ok(())
    }
}
