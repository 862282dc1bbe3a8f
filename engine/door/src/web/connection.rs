//! Serves one connection with HTTP/1 or HTTP/2. All later modules see the form of HTTP/1.1.
//!
//! The door does not offer WebSockets over HTTP/2, so a browser opens them with HTTP/1.1.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hyper::body::{Body as _, Incoming};
use hyper::header::{CONNECTION, CONTENT_LENGTH, COOKIE, HOST, HeaderValue};
use hyper::rt::Executor;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, StatusCode, Version};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use super::batching::{BatchedWrites, let_others_catch_up};
use super::occupancy::AddressSlot;
use super::proxy::ShopProxy;
use super::responses::{DoorResponse, ResponseHeaders, error};
use super::routes;
use crate::address::DoorPeer;
use crate::door::Door;

/// What the door offers in a TLS handshake. It refuses a client that names only other protocols.
pub(super) const PROTOCOLS: [&[u8]; 3] = [HTTP_2, b"http/1.1", b"http/1.0"];
const HTTP_2: &[u8] = b"h2";

/// The time in which a visitor must complete a handshake, or the head of the next request. It is
/// longer than the minute for which gateways keep an idle connection.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// The same for a trusted proxy. Google's load balancer keeps an idle connection for 600 seconds,
/// and fails a request that meets its closing.
const PROXY_IDLE_TIMEOUT: Duration = Duration::from_secs(620);

/// The longest head of a request. A browser also sends all cookies of the shop.
const HEAD_BYTES_MAX: u16 = 60 * 1024;

/// The most requests in progress on a connection. Browsers send this many before they know it.
const STREAMS_MAX: u32 = 100;

/// What the door keeps for one stream in each direction, while the receiver does not read.
const STREAM_RECEIVE_BYTES: u32 = 256 * 1024;
const STREAM_SEND_BYTES: usize = 64 * 1024;

/// What the connections of one thread share.
pub(super) struct DoorThread {
    pub(super) door: Arc<Door>,
    pub(super) proxy: Option<ShopProxy>,
    /// Tells the connections to end after their responses. Each has a receiver until it has ended.
    pub(super) closing: watch::Sender<()>,
}

pub(super) struct VisitorConnection {
    thread: Arc<DoorThread>,
    peer: DoorPeer,
    slot: AddressSlot,
    closing: watch::Receiver<()>,
}

impl VisitorConnection {
    pub(super) fn new(thread: &Arc<DoorThread>, peer: DoorPeer, slot: AddressSlot) -> Self {
        Self { thread: Arc::clone(thread), peer, slot, closing: thread.closing.subscribe() }
    }

    /// The visitor has caused each error of a connection, and knows it, so none is reported.
    pub(super) async fn serve(mut self, socket: TcpStream, tls: Option<TlsAcceptor>) {
        // The boxed futures are large, and a gateway's connections never need them.
        if let Some(tls) = tls {
            return Box::pin(self.serve_tls(socket, tls)).await;
        }
        let mut start = [0; 3];
        match self.await_opening(socket.peek(&mut start)).await {
            Some(_) if start == *b"PRI" => Box::pin(self.serve_http2(socket)).await,
            Some(_) => self.serve_http1(socket).await,
            None => {}
        }
    }

    async fn serve_tls(mut self, socket: TcpStream, tls: TlsAcceptor) {
        let Some(stream) = self.await_opening(tls.accept(socket)).await else { return };
        if stream.get_ref().1.alpn_protocol() == Some(HTTP_2) {
            self.serve_http2(stream).await;
        } else {
            self.serve_http1(stream).await;
        }
    }

    async fn await_opening<T>(
        &mut self,
        opening: impl Future<Output = std::io::Result<T>>,
    ) -> Option<T> {
        tokio::select! {
            biased;
            opened = timeout(idle_timeout(self.peer), opening) => opened.ok()?.ok(),
            _ = self.closing.changed() => None,
        }
    }

    async fn serve_http1(mut self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let stream = BatchedWrites::new(stream);
        let thread = &*self.thread;
        let peer = self.peer;
        let service = service_fn(move |request| answer_http1(thread, peer, request));
        let settings = http1_settings(idle_timeout(peer));
        let mut connection =
            pin!(settings.serve_connection(TokioIo::new(stream), service).with_upgrades());
        tokio::select! {
            biased;
            _ = &mut connection => return,
            _ = self.closing.changed() => connection.as_mut().graceful_shutdown(),
        }
        _ = connection.await;
    }

    async fn serve_http2(self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        let Self { thread, peer, slot, mut closing } = self;
        let streams = StreamTasks { slot: Arc::new(slot), running: watch::Sender::new(()) };
        let service = service_fn(move |request| answer_http2(Arc::clone(&thread), peer, request));
        let connection = http2::Builder::new(streams.clone())
            .max_concurrent_streams(STREAMS_MAX)
            .max_header_list_size(HEAD_BYTES_MAX.into())
            .initial_stream_window_size(STREAM_RECEIVE_BYTES)
            .max_send_buf_size(STREAM_SEND_BYTES)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection);
        tokio::select! {
            _ = &mut connection => return,
            _ = closing.changed() => {}
            () = streams.await_idle(idle_timeout(peer)) => {}
        }
        connection.as_mut().graceful_shutdown();
        // A client could leave the announcement unanswered for ever.
        tokio::select! {
            _ = connection => {}
            () = streams.await_idle(IDLE_TIMEOUT) => {}
        }
    }
}

fn idle_timeout(peer: DoorPeer) -> Duration {
    if peer.is_trusted { PROXY_IDLE_TIMEOUT } else { IDLE_TIMEOUT }
}

pub(super) fn http1_settings(idle: Duration) -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(idle);
    builder.max_buf_size(HEAD_BYTES_MAX.into());
    // Most responses are small, so a copy costs less than a write of several parts.
    builder.writev(false);
    builder
}

/// Runs the streams of one connection, each from its request to the end of its response.
#[derive(Clone)]
struct StreamTasks {
    slot: Arc<AddressSlot>,
    /// It changes when a stream begins, and each stream has a receiver.
    running: watch::Sender<()>,
}

impl StreamTasks {
    async fn await_idle(&self, idle: Duration) {
        loop {
            self.running.closed().await;
            if timeout(idle, self.running.subscribe().changed()).await.is_err() {
                return;
            }
        }
    }
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for StreamTasks {
    fn execute(&self, stream: F) {
        // Dropping a stream resets it.
        let Some(slot) = self.slot.for_stream() else { return };
        let running = self.running.subscribe();
        self.running.send_replace(());
        tokio::spawn(async move {
            stream.await;
            drop((slot, running));
        });
    }
}

async fn answer_http1(
    thread: &DoorThread,
    peer: DoorPeer,
    mut request: Request<Incoming>,
) -> Result<DoorResponse, Infallible> {
    if request.version() == Version::HTTP_11 && !request.headers().contains_key(HOST) {
        return Ok(lacks_host());
    }
    set_host(&mut request);
    let_others_catch_up().await;
    let response = routes::answer(&thread.door, thread.proxy.as_ref(), peer, request).await;
    // A connection that closed without notice could meet the next request.
    let is_last = thread.door.is_stopping.load(Ordering::Relaxed)
        && response.status() != StatusCode::SWITCHING_PROTOCOLS;
    Ok(if is_last { response.with(CONNECTION, "close") } else { response })
}

async fn answer_http2(
    thread: Arc<DoorThread>,
    peer: DoorPeer,
    mut request: Request<Incoming>,
) -> Result<DoorResponse, Infallible> {
    set_host(&mut request);
    join_cookies(request.headers_mut());
    let is_head = request.method() == Method::HEAD;
    let mut response = match request.headers().contains_key(HOST) {
        true => routes::answer(&thread.door, thread.proxy.as_ref(), peer, request).await,
        false => lacks_host(),
    };
    // The library leaves the body out only in HTTP/1.
    if is_head && let Some(length @ 1..) = std::mem::take(response.body_mut()).size_hint().exact() {
        response.headers_mut().insert(CONTENT_LENGTH, length.into());
    }
    Ok(response)
}

/// Only HTTP/1.0 can do without one (RFC 9112, 3.2).
fn lacks_host() -> DoorResponse {
    error(StatusCode::BAD_REQUEST, "invalid", "A request needs the header Host.")
}

/// The host of a whole URL replaces the header (RFC 9112, 3.2.2, and RFC 9113, 8.3.1).
fn set_host(request: &mut Request<Incoming>) {
    if let Some(authority) = request.uri().authority() {
        let host = HeaderValue::from_str(authority.as_str()).expect("an authority is printable");
        request.headers_mut().insert(HOST, host);
    }
}

/// HTTP/2 can have a header for each cookie, and HTTP/1.1 only one for all (RFC 9113, 8.2.3).
fn join_cookies(headers: &mut HeaderMap) {
    let cookies: Vec<_> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1 {
        let list = HeaderValue::try_from(cookies.join(&b"; "[..])).expect("its parts are values");
        headers.insert(COOKIE, list);
    }
}
