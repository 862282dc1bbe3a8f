//! A blocking HTTP/1.1 connection that stays open between requests.
//!
//! It relies on `Content-Length`, which the server sends on all routes that are used here.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::connection::connect;
use crate::error::BenchError;

/// A request is repeated for at most this long, with this pause between the attempts.
const RETRY_TIME_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

const SERVICE_UNAVAILABLE: u16 = 503;

/// One connection. It opens with the first request, and again after an error.
#[derive(Debug)]
pub(super) struct KeepAliveConnection {
    address: SocketAddr,
    stream: Option<BufReader<TcpStream>>,
}

impl KeepAliveConnection {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self { address, stream: None }
    }

    /// Returns the body of the response to a `GET`.
    pub(super) fn get(&mut self, path: &str) -> Result<String, BenchError> {
        self.send(&format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n"))
    }

    /// Returns the body of the response to a `POST`. Each line of `headers` ends with CRLF.
    pub(super) fn post(
        &mut self,
        path: &str,
        headers: &str,
        body: &str,
    ) -> Result<Value, BenchError> {
        parse_json(&self.send(&format!(
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n{headers}\r\n{body}",
            body.len()
        ))?)
    }

    /// Sends a request, and repeats it after a 503 or a lost connection, as a shop must.
    fn send(&mut self, request: &str) -> Result<String, BenchError> {
        let began = Instant::now();
        loop {
            let mut stream = match self.stream.take() {
                Some(stream) => stream,
                None => BufReader::new(connect(self.address)?),
            };
            let error = match exchange(&mut stream, request) {
                Ok((SERVICE_UNAVAILABLE, body)) => io::Error::other(format!("status 503: {body}")),
                Ok((_, body)) => {
                    self.stream = Some(stream);
                    return Ok(body);
                }
                Err(error) => error,
            };
            if began.elapsed() > RETRY_TIME_MAX {
                return Err(BenchError::io("sending an HTTP request")(error));
            }
            std::thread::sleep(RETRY_PAUSE);
        }
    }
}

pub(super) fn parse_json(body: &str) -> Result<Value, BenchError> {
    serde_json::from_str(body)
        .map_err(|_| BenchError::Protocol(format!("the response is not JSON: {body:?}")))
}

/// Returns the status and the body of the response.
fn exchange(stream: &mut BufReader<TcpStream>, request: &str) -> io::Result<(u16, String)> {
    stream.get_mut().write_all(request.as_bytes())?;
    let mut line = String::new();
    stream.read_line(&mut line)?;
    let status = line.split(' ').nth(1).and_then(|status| status.parse().ok());
    let mut length = None;
    while line.len() > "\r\n".len() {
        line.clear();
        stream.read_line(&mut line)?;
        if let Some((name, value)) = line.split_once(':')
            && name.eq_ignore_ascii_case("content-length")
        {
            length = value.trim().parse().ok();
        }
    }
    let (Some(status), Some(length)) = (status, length) else {
        return Err(io::Error::other("the response has no status or no length"));
    };
    let mut body = vec![0; length];
    stream.read_exact(&mut body)?;
    Ok((status, String::from_utf8(body).map_err(io::Error::other)?))
}
