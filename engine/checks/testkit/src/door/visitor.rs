//! A visitor with cookies, who can send any bytes as a path.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value, json};
use sluice_door::SolvedPuzzle;

use super::shop::header_in;
use crate::{TIMEOUT, wait_for_value, wait_until};

/// The header with which a browser asks for a page.
pub const PAGE: &str = "Accept: text/html\r\n";

/// Each question of a called visitor is a claim, of which a door allows four a second. A visitor
/// who asked faster would use them up, and her next request would have to wait.
const CLAIM_PAUSE: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub struct Visitor {
    pub door: SocketAddr,
    pub address: String,
    pub host: &'static str,
    /// The folder of the room that it calls.
    pub base: String,
    pub cookies: BTreeMap<String, String>,
    pub sends_cookies: bool,
}

#[derive(Debug)]
pub struct DoorReply {
    pub status: u16,
    pub head: String,
    pub body: String,
}

impl DoorReply {
    pub fn json(&self) -> Value {
        self.body.parse().unwrap_or_else(|_| panic!("{self:?}"))
    }

    pub fn header(&self, name: &str) -> &str {
        header_in(&self.head, name).unwrap_or_default()
    }

    /// A header of the request, as the shop has got it.
    pub fn seen_by_shop(&self, name: &str) -> Option<&str> {
        assert_eq!(self.status, 200, "{self:?}");
        header_in(&self.body, name)
    }

    /// The ticket for this room, as the shop has got it in `Sluice-Tickets`.
    pub fn ticket(&self, room: &str) -> Option<&str> {
        let mut tickets = self.seen_by_shop("sluice-tickets")?.split('&');
        tickets.find_map(|it| it.strip_prefix(room)?.strip_prefix('='))
    }
}

impl Visitor {
    pub fn new(door: SocketAddr, address: &str) -> Self {
        Self {
            door,
            address: address.to_owned(),
            host: "shop.example",
            base: "/_sluice/".to_owned(),
            cookies: BTreeMap::new(),
            sends_cookies: true,
        }
    }

    /// The same visitor at another door.
    pub fn at(&self, door: SocketAddr) -> Self {
        Self { door, ..self.clone() }
    }

    pub fn without_cookies(self) -> Self {
        Self { sends_cookies: false, ..self }
    }

    pub fn get(&mut self, target: &str) -> DoorReply {
        self.send(&format!("GET {target}"), "", "")
    }

    /// Opens a page, and follows the redirects of a free entry.
    pub fn open(&mut self, target: &str) -> DoorReply {
        let reply = self.send(&format!("GET {target}"), PAGE, "");
        let next = reply.header("location");
        if next.is_empty() || next.starts_with("/_sluice/wait") { reply } else { self.open(next) }
    }

    pub fn call(&mut self, name: &str, body: &Value) -> DoorReply {
        let request = format!("POST {}{name}", self.base);
        self.send(&request, "Content-Type: application/json\r\n", &body.to_string())
    }

    pub fn me(&mut self) -> Value {
        self.call("me", &json!({})).json()
    }

    pub fn solve(&mut self) -> SolvedPuzzle {
        wait_for_value("a puzzle", || {
            SolvedPuzzle::solve(&self.call("me?again", &json!({})).json())
        })
    }

    /// Like the page, it repeats a join that a stalled machine has made fail.
    pub fn join(&mut self) -> Value {
        let mut answer = Value::Null;
        wait_until("a place", || {
            let solved = json!(self.solve());
            answer = self.call("join", &solved).json();
            answer["error"] != "unavailable" && answer["state"] != "not_ready"
        });
        assert!(answer["state"].is_string(), "{answer}");
        answer
    }

    pub fn wait_for(&mut self, state: &str) {
        wait_until(state, || {
            let me = self.me();
            if me["state"] != state && me["called"] == true {
                sleep(CLAIM_PAUSE);
            }
            me["state"] == state
        });
    }

    /// `request` is the method and the target. Each of the `headers` ends its line.
    pub fn send(&mut self, request: &str, headers: &str, body: &str) -> DoorReply {
        let mut text = format!("{request} HTTP/1.0\r\nHost: {}\r\n{headers}", self.host);
        if !self.address.is_empty() {
            text += &format!("X-Forwarded-For: {}\r\n", self.address);
        }
        if self.sends_cookies {
            text += &format!("Cookie: {}\r\n", self.cookie_list());
        }
        text += &format!("Content-Length: {}\r\n\r\n{body}", body.len());
        let mut socket = TcpStream::connect(self.door).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.write_all(text.as_bytes()).unwrap();
        let mut bytes = Vec::new();
        // A door that has not read the body can reset the connection after its answer.
        _ = socket.read_to_end(&mut bytes);
        let response = String::from_utf8_lossy(&bytes);
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{request}"));
        for cookie in head.lines().filter_map(|line| header_in(line, "set-cookie")) {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
        DoorReply {
            status: head[9..12].parse().unwrap(),
            head: head.to_owned(),
            body: body.to_owned(),
        }
    }

    pub fn cookie_list(&self) -> String {
        let pairs = self.cookies.iter().map(|(name, value)| format!("; {name}={value}"));
        format!("session=of-the-shop{}", pairs.collect::<String>())
    }

    pub fn choose_room(&mut self, room: &str) {
        self.base = format!("/_sluice/rooms/{room}/");
    }

    pub fn get_badge_of(&mut self, room: &str) {
        self.choose_room(room);
        self.join();
        self.wait_for("admitted");
    }

    /// The room to which the door sends a request, or `shop`.
    pub fn destination(&mut self, request: &str, headers: &str) -> String {
        let reply = self.send(request, headers, "");
        if reply.status == 200 {
            return "shop".to_owned();
        }
        reply.json()["room"].as_str().unwrap_or_else(|| panic!("{request}: {reply:?}")).to_owned()
    }

    #[track_caller]
    pub fn assert_sent_to(&mut self, destination: &str, targets: &str) {
        for target in targets.split_whitespace() {
            assert_eq!(self.destination(&format!("GET {target}"), ""), destination, "{target}");
        }
    }

    pub fn wait_until_sent_to(&mut self, destination: &str, target: &str) {
        wait_until(destination, || self.destination(&format!("GET {target}"), "") == destination);
    }

    /// What the shop gets as `Sluice-Tickets` with a request.
    pub fn tickets(&mut self, request: &str) -> String {
        self.send(request, "", "").seen_by_shop("sluice-tickets").unwrap().to_owned()
    }

    pub fn await_stage(&mut self, stage: &str) -> Value {
        wait_for_value(stage, || Some(self.me()).filter(|me| me["turn"]["stage"] == stage))
    }

    pub fn ask_as_gateway(&mut self, path: &str, target: &str, headers: &str) -> DoorReply {
        let headers = format!("X-Forwarded-Method: POST\r\nX-Forwarded-Uri: {target}\r\n{headers}");
        self.send(&format!("GET {path}"), &headers, "")
    }
}
