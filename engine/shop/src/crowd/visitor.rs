//! One visitor of the shop: a source address, cookies, and a log of each request and its answer.
//!
//! Deliberately not here: what the visitor wants (`buyer`, `bots`).

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::header::SET_COOKIE;
use serde_json::{Value, json};
use sluice_client::{ReservationId, UserId};
use sluice_door::SolvedPuzzle;
use tokio::sync::Semaphore;

use crate::http_client::JsonClient;
use crate::settings::{SALE, ShopError, now_ms};

/// The paths of the door.
pub(super) const DOOR_STATE: &str = "/_sluice/state";
pub(super) const DOOR_ME: &str = "/_sluice/me";
pub(super) const DOOR_JOIN: &str = "/_sluice/join";
pub(super) const DOOR_LEAVE: &str = "/_sluice/leave";

/// The pause before a visitor repeats a request.
pub(super) const PAUSE: Duration = Duration::from_millis(250);

/// Limits the proofs of work in progress, so that the shop still gets processor time.
static SOLVERS: Semaphore = Semaphore::const_new(2);

/// How a bot cheats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trick {
    /// Joins and orders without a login.
    NoLogin,
    /// Joins without a proof of work, and with a wrong one.
    WrongWork,
    /// Joins with the proof of work of another user.
    CopiedWork,
    /// Sends requests without a pause. All these bots share one address.
    Flood,
    /// Orders and cancels with the place of an admitted buyer, and without the badge.
    CopiedPlace,
    /// Changes a byte of such a place, and sends the headers of the door itself.
    ForgedPlace,
    /// Orders without joining the line.
    NoTurn,
    /// Joins several times, to get a better position.
    ManyJoins,
    /// Tells the shop that an unpaid order is paid.
    ForgedCallback,
}

/// One request and its answer.
#[derive(Clone, Debug, Default)]
pub struct Exchange {
    /// The path of the request.
    pub path: &'static str,
    /// The body of the request. It is `null` if there is none.
    pub request: Value,
    /// The HTTP status. `None` if no answer has arrived.
    pub status: Option<u16>,
    /// The body of the answer. It is `null` if there is none.
    pub answer: Value,
    /// The arrival of the answer, in milliseconds since 1970.
    pub received_ms: u64,
}

impl Exchange {
    /// The state in the answer. It is empty if the answer has none.
    pub fn state(&self) -> &str {
        self.answer["state"].as_str().unwrap_or_default()
    }

    /// Why the shop or the door says that the visitor gets nothing.
    pub fn refusal(&self) -> Option<&str> {
        let phase = self.answer["phase"].as_str().filter(|it| matches!(*it, "sold_out" | "closed"));
        self.answer["reason"].as_str().or(phase)
    }

    /// The order that the answer names.
    pub fn order(&self) -> Option<ReservationId> {
        self.answer["order"].as_str()?.parse().ok()
    }

    /// Whether the visitor cannot know what the request has done.
    pub fn is_unanswered(&self) -> bool {
        matches!(self.status, None | Some(502 | 503))
    }
}

/// All requests of one visitor, in the order in which the visitor sent them.
#[derive(Clone, Debug, Default)]
pub struct VisitorLog {
    /// The name for the login.
    pub name: String,
    /// `None` for an honest buyer.
    pub trick: Option<Trick>,
    /// Whether the buyer has decided to leave without a unit.
    pub has_left: bool,
    /// The requests. Polls of the public state are included only if they have led to a decision.
    pub exchanges: Vec<Exchange>,
}

impl VisitorLog {
    /// The user of the last login.
    pub fn user(&self) -> Option<UserId> {
        let mut logins = self.exchanges.iter().rev().filter(|sent| sent.path == "/api/login");
        logins.find_map(|login| login.answer["user"].as_u64()).map(UserId)
    }

    /// The last answer with a state of the buyer.
    pub fn last_state(&self) -> Option<&Exchange> {
        self.exchanges
            .iter()
            .rfind(|it| it.answer["user"].is_u64() || it.path.starts_with("/_sluice/"))
    }
}

/// A browser or a script. It can have several requests in progress, as after a double click.
#[derive(Debug)]
pub(super) struct Visitor {
    http: JsonClient,
    gateway: SocketAddr,
    cookies: Mutex<BTreeMap<String, String>>,
    log: Mutex<VisitorLog>,
}

impl Visitor {
    pub(super) fn new(gateway: SocketAddr, source: IpAddr, log: VisitorLog) -> Self {
        let http = JsonClient::new(Some(source));
        Self { http, gateway, cookies: Mutex::default(), log: Mutex::new(log) }
    }

    pub(super) fn log(&self) -> MutexGuard<'_, VisitorLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn cookies(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.cookies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn get(&self, path: &'static str) -> Exchange {
        self.repeat(path, None).await
    }

    pub(super) async fn post(&self, path: &'static str, body: &Value) -> Exchange {
        self.repeat(path, Some(body)).await
    }

    pub(super) async fn log_in(&self) -> Exchange {
        let name = self.log().name.clone();
        self.post("/api/login", &json!({ "name": name })).await
    }

    /// Reads the public state of the door. Returns `null` if the door does not answer.
    pub(super) async fn room(&self) -> Value {
        let response = self.http.send(self.gateway, DOOR_STATE, &[], None).await.ok();
        response.and_then(|room| serde_json::from_slice(room.body()).ok()).unwrap_or_default()
    }

    pub(super) async fn ask_door(&self) -> Exchange {
        self.post(DOOR_ME, &json!({})).await
    }

    /// Fetches a puzzle and solves it. Returns the body of a join, or `null` without a puzzle.
    pub(super) async fn prove_work(&self) -> Result<Value, ShopError> {
        // The puzzle is fetched after this wait, so it cannot expire during the wait.
        let _solver = SOLVERS.acquire().await?;
        let puzzle = self.ask_door().await.answer;
        Ok(json!(tokio::task::spawn_blocking(move || SolvedPuzzle::solve(&puzzle)).await?))
    }

    /// Sends a request once. The log has the request before the gateway gets it.
    pub(super) async fn send(&self, path: &'static str, body: Option<&Value>) -> Exchange {
        let mut exchange =
            Exchange { path, request: body.cloned().unwrap_or_default(), ..Exchange::default() };
        let index = {
            let mut log = self.log();
            log.exchanges.push(exchange.clone());
            log.exchanges.len() - 1
        };
        let cookies: Vec<String> =
            self.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let cookies = cookies.join("; ");
        let ticket = format!("{SALE}={}", "A".repeat(150));
        let mut headers = vec![("cookie", &*cookies)];
        if self.log().trick == Some(Trick::ForgedPlace) {
            headers.extend([("sluice-turn", "1"), ("sluice-tickets", &*ticket)]);
        }
        if let Ok(response) = self.http.send(self.gateway, path, &headers, body).await {
            let headers = response.headers().get_all(SET_COOKIE).iter();
            let pairs = headers.filter_map(|h| h.to_str().ok()?.split(';').next()?.split_once('='));
            self.cookies().extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            exchange.status = Some(response.status().as_u16());
            exchange.answer = serde_json::from_slice(response.body()).unwrap_or_default();
            exchange.received_ms = now_ms();
            self.log().exchanges[index] = exchange.clone();
        }
        exchange
    }

    /// Repeats a request after a lost connection, 503 or 429. Only the run's time limit ends this.
    async fn repeat(&self, path: &'static str, body: Option<&Value>) -> Exchange {
        loop {
            let exchange = self.send(path, body).await;
            if !exchange.is_unanswered() && exchange.status != Some(429) {
                return exchange;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
