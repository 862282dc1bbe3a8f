//! A blocking HTTP connection that stays open between requests, and repeats them as a shop must.

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use sluice_testkit::http_request::agent;
use ureq::http::{Response, StatusCode};
use ureq::{Agent, Body};

use crate::connection::READ_TIMEOUT;
use crate::error::BenchError;

/// A request is repeated for at most this long, with this pause between the attempts.
const RETRY_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// One connection. It opens with the first request, and again after an error.
#[derive(Debug)]
pub(crate) struct KeepAliveConnection {
    address: SocketAddr,
    agent: Agent,
}

impl KeepAliveConnection {
    pub(crate) fn new(address: SocketAddr) -> Self {
        Self { address, agent: agent(None, READ_TIMEOUT, READ_TIMEOUT) }
    }

    /// Returns the body of the response to a `GET`.
    pub(crate) fn get(&self, path: &str) -> Result<String, BenchError> {
        repeat(|| self.agent.get(format!("http://{}{path}", self.address)).call())
    }

    /// Returns the body of the response to a `POST`. `key` is the `Idempotency-Key`.
    pub(super) fn post(
        &self,
        path: &str,
        key: Option<&str>,
        body: &str,
    ) -> Result<Value, BenchError> {
        parse_json(&repeat(|| {
            let mut request = self.agent.post(format!("http://{}{path}", self.address));
            if let Some(key) = key {
                request = request.header("Idempotency-Key", key);
            }
            request.content_type("application/json").send(body)
        })?)
    }
}

pub(super) fn parse_json(body: &str) -> Result<Value, BenchError> {
    serde_json::from_str(body)
        .map_err(|_| BenchError::Protocol(format!("the response is not JSON: {body:?}")))
}

/// Sends a request, and repeats it after a 503 or a lost connection.
fn repeat(send: impl Fn() -> Result<Response<Body>, ureq::Error>) -> Result<String, BenchError> {
    let began = Instant::now();
    loop {
        let read = |mut got: Response<Body>| Ok((got.status(), got.body_mut().read_to_string()?));
        let error = match send().and_then(read) {
            Ok((StatusCode::SERVICE_UNAVAILABLE, body)) => {
                io::Error::other(format!("status 503: {body}"))
            }
            Ok((_, body)) => return Ok(body),
            Err(error) => error.into_io(),
        };
        if error.kind() == io::ErrorKind::ConnectionRefused || began.elapsed() > RETRY_TIME_MAX {
            return Err(BenchError::io("sending an HTTP request")(error));
        }
        std::thread::sleep(RETRY_PAUSE);
    }
}
