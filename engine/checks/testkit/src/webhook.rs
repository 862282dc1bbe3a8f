//! Receives webhooks on threads of the test process, and checks their signatures as the
//! specification of Standard Webhooks describes it.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::mem;
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use base64::prelude::{BASE64_STANDARD, Engine};
use ring::hmac;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use sluice_access::test_certificates::TestCertificates;
use sluice_access::tls::NodeTls;

use crate::acceptor::Acceptor;
use crate::fixed_port::fixed_address;

/// A valid secret for signatures.
pub const WEBHOOK_SECRET: &str = "whsec_dGhlIHNlY3JldCBvZiB0aGUgdGVzdCByZWNlaXZlciE=";

/// A request that has arrived completely.
#[derive(Clone, Debug)]
pub struct WebhookRequest {
    /// The path and the query.
    pub target: String,
    /// The body.
    pub body: Vec<u8>,
    /// The status of the answer, or 0 before it is chosen.
    pub status: u16,
    head: String,
}

impl WebhookRequest {
    /// The value of the first header with this name.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// Whether one of the signatures was made with this secret, which must be base64.
    pub fn is_signed_with(&self, secret: &str) -> bool {
        let key = BASE64_STANDARD.decode(secret.trim_start_matches("whsec_"));
        let key = hmac::Key::new(hmac::HMAC_SHA256, &key.expect("the secret is base64"));
        let names = ["webhook-id", "webhook-timestamp", "webhook-signature"];
        let [Some(id), Some(time), Some(signatures)] = names.map(|name| self.header(name)) else {
            return false;
        };
        let tag = hmac::sign(&key, &[format!("{id}.{time}.").as_bytes(), &self.body].concat());
        let expected = format!("v1,{}", BASE64_STANDARD.encode(tag));
        signatures.split(' ').any(|signature| signature == expected)
    }
}

/// A response without a body.
#[derive(Clone, Debug)]
pub struct WebhookAnswer {
    status: u16,
    headers: String,
}

impl WebhookAnswer {
    /// A response with this status.
    pub fn status(status: u16) -> Self {
        Self { status, headers: String::new() }
    }

    /// Adds a header.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers += &format!("{name}: {value}\r\n");
        self
    }
}

/// An HTTP server on a loopback port that stays the same after a restart. It answers 204 until
/// [`Self::answer_with`] is called.
pub struct WebhookReceiver {
    address: SocketAddr,
    endpoint: Arc<Endpoint>,
    acceptor: Option<Acceptor>,
}

impl WebhookReceiver {
    /// Starts a receiver without TLS.
    pub fn start() -> Self {
        Self::create(Endpoint::default())
    }

    /// Starts a receiver that accepts only TLS.
    pub fn start_with_tls(certificates: &TestCertificates) -> Self {
        let tls = NodeTls::load(&certificates.node_files()).expect("the certificates are valid");
        Self::create(Endpoint { tls: Some(tls.server), ..Endpoint::default() })
    }

    /// The URL for the relay.
    pub fn url(&self) -> String {
        let scheme = if self.endpoint.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}/events", self.address)
    }

    /// The address on which the receiver listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Chooses the answers from now on, for one request at a time.
    pub fn answer_with(&self, rule: impl FnMut(&WebhookRequest) -> WebhookAnswer + Send + 'static) {
        self.endpoint.inbox().rule = Some(Box::new(rule));
    }

    /// All requests, also the refused ones. A request is recorded before its answer is sent.
    pub fn requests(&self) -> Vec<WebhookRequest> {
        self.endpoint.inbox().requests.clone()
    }

    /// Like [`Self::requests`], and forgets them.
    pub fn take_requests(&self) -> Vec<WebhookRequest> {
        mem::take(&mut self.endpoint.inbox().requests)
    }

    /// Closes the port and all connections. The recorded requests stay.
    pub fn kill(&mut self) {
        self.acceptor = None;
    }

    /// Opens the port again.
    pub fn restart(&mut self) {
        self.kill();
        let endpoint = Arc::clone(&self.endpoint);
        let serve = move |stream: &TcpStream| match endpoint.tls.clone().map(ServerConnection::new)
        {
            Some(tls) => endpoint.serve(StreamOwned::new(tls.expect("TLS is set up"), stream)),
            None => endpoint.serve(stream),
        };
        self.acceptor = Some(Acceptor::start(self.address, serve));
    }

    /// Neither records nor answers requests until [`Self::resume`].
    pub fn pause(&self) {
        self.endpoint.inbox().is_paused = true;
    }

    /// Continues, also with the requests whose sender has given up.
    pub fn resume(&self) {
        self.endpoint.inbox().is_paused = false;
        self.endpoint.resumed.notify_all();
    }

    fn create(endpoint: Endpoint) -> Self {
        let endpoint = Arc::new(endpoint);
        let mut receiver = Self { address: fixed_address(), endpoint, acceptor: None };
        receiver.restart();
        receiver
    }
}

impl Drop for WebhookReceiver {
    fn drop(&mut self) {
        self.resume();
    }
}

type AnswerRule = Box<dyn FnMut(&WebhookRequest) -> WebhookAnswer + Send>;

#[derive(Default)]
struct WebhookInbox {
    requests: Vec<WebhookRequest>,
    rule: Option<AnswerRule>,
    is_paused: bool,
}

#[derive(Default)]
struct Endpoint {
    tls: Option<Arc<ServerConfig>>,
    inbox: Mutex<WebhookInbox>,
    resumed: Condvar,
}

impl Endpoint {
    fn inbox(&self) -> MutexGuard<'_, WebhookInbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, stream: impl Read + Write) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let WebhookAnswer { status, headers } = self.record(read_request(&mut stream)?);
            let response = format!("HTTP/1.1 {status} \r\n{headers}Content-Length: 0\r\n\r\n");
            stream.get_mut().write_all(response.as_bytes())?;
            stream.get_mut().flush()?;
        }
    }

    fn record(&self, request: WebhookRequest) -> WebhookAnswer {
        let inbox = self.resumed.wait_while(self.inbox(), |inbox| inbox.is_paused);
        let mut inbox = inbox.expect("no rule has panicked");
        let answer = inbox.rule.as_mut().map_or(WebhookAnswer::status(204), |rule| rule(&request));
        inbox.requests.push(WebhookRequest { status: answer.status, ..request });
        answer
    }
}

fn read_request(stream: &mut dyn BufRead) -> io::Result<WebhookRequest> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let target = head.split(' ').nth(1).unwrap_or_default().to_owned();
    let mut request = WebhookRequest { target, body: Vec::new(), status: 0, head };
    let length = request.header("content-length").unwrap_or("0").parse();
    request.body = vec![0; length.map_err(io::Error::other)?];
    stream.read_exact(&mut request.body)?;
    Ok(request)
}
