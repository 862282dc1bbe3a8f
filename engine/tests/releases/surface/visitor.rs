//! A visitor of a door. Like a released app, it shares no code with the door.

use std::collections::BTreeMap;
use std::io::{BufReader, Write, read_to_string};
use std::net::TcpStream;

use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use sluice_testkit::TIMEOUT;
use sluice_testkit::door::shop::read_head;

use super::{Items, items};

/// The headers of the door on whose values a cache or an app relies.
const STEADY_HEADERS: [&str; 3] = ["cache-control", "content-type", "location"];

/// It keeps its cookies, and solves each puzzle that it gets.
#[derive(Default)]
pub struct ReleasedVisitor {
    cookies: BTreeMap<String, String>,
    solution: Value,
}

#[derive(Debug)]
pub struct VisitResponse {
    pub status: String,
    pub head: String,
    pub body: String,
}

impl ReleasedVisitor {
    /// Sends a request such as `GET /checkout | Accept: text/html`.
    pub fn send(&mut self, url: &str, request: &str) -> VisitResponse {
        let mut parts = request.split(" | ");
        let route = parts.next().unwrap();
        let mut lines = vec![format!("{route} HTTP/1.0"), "Host: shop.example".to_owned()];
        lines.extend(parts.map(str::to_owned));
        lines.extend(self.cookies.iter().map(|(name, value)| format!("Cookie: {name}={value}")));
        let body = if route.ends_with("/join") { self.solution.to_string() } else { String::new() };
        if route.starts_with("POST ") {
            lines.push("Content-Type: application/json".to_owned());
            lines.push(format!("Content-Length: {}", body.len()));
        }
        let mut socket = TcpStream::connect(url.split('/').nth(2).unwrap()).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let message = format!("{}\r\n\r\n{body}", lines.join("\r\n"));
        socket.write_all(message.as_bytes()).unwrap();

        let mut reader = BufReader::new(socket);
        let head = read_head(&mut reader).unwrap();
        let status = head.split(' ').nth(1).unwrap().to_owned();
        let response = VisitResponse { status, head, body: read_to_string(reader).unwrap() };
        self.remember(&response);
        response
    }

    fn remember(&mut self, response: &VisitResponse) {
        for (_, cookie) in headers(&response.head).filter(|(name, _)| name == "set-cookie") {
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
        let fields = response.json();
        if let (Some(seed), Some(work)) = (fields["seed"].as_str(), fields["work"].as_u64()) {
            self.solution = json!({ "puzzle": fields["puzzle"], "answer": solve(seed, work) });
        }
    }
}

impl VisitResponse {
    /// `Null` for any other body.
    pub fn json(&self) -> Value {
        self.body.parse().unwrap_or_default()
    }

    /// Adds the fields, headers and cookies of the door, or the headers that the shop has got.
    pub fn add_items(&self, request: &str, found: &mut Items) {
        let route = request.split(" | ").next().unwrap();
        let source = format!("door {route} {}", self.status);
        let is_from_shop = self.body.starts_with(route);
        if is_from_shop {
            found.extend(headers(&self.body).map(|(name, _)| format!("{source} passes {name}")));
            return;
        }
        if self.json().is_object() {
            items::add_json(&source, &self.json(), found);
        }
        for (name, value) in headers(&self.head) {
            if name == "set-cookie" {
                let (cookie, rest) = value.split_once('=').unwrap();
                let attributes = rest.split("; ").skip(1).filter(|it| !it.starts_with("Max-Age"));
                found.extend(attributes.map(|it| format!("{source} cookie {cookie} {it}")));
            } else if STEADY_HEADERS.contains(&name.as_str()) {
                found.insert(format!("{source} header {name}: {value}"));
            } else if name.starts_with("sluice-") || name == "retry-after" {
                found.insert(format!("{source} header {name}"));
            }
        }
    }
}

/// The names are in lower case.
fn headers(head: &str) -> impl Iterator<Item = (String, &str)> {
    let pairs = head.lines().filter_map(|line| line.split_once(": "));
    pairs.map(|(name, value)| (name.to_lowercase(), value))
}

/// The rule of "The puzzle" in `docs/reference/door.md`.
fn solve(seed: &str, work: u64) -> u32 {
    let is_right = |answer: &u32| {
        let hash = digest(&SHA256, format!("{seed}{answer}").as_bytes());
        let number = u32::from_be_bytes(*hash.as_ref().first_chunk().unwrap());
        u64::from(number) < (1 << 32) / work
    };
    (0..u32::MAX).find(is_right).unwrap()
}
