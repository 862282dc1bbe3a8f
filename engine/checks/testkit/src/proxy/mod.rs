//! The proxy for all tests that watch or disturb the traffic between a client and a server.
//!
//! Without hooks, it is an address that can move to another server, as in a failover. With
//! [`ProxyHooks`], a test sees each message, and chooses a [`ProxyAction`] for it. The proxy has
//! its own threads, so it works with and without an asynchronous runtime.
//!
//! - `connection`: copies the messages of one connection

mod connection;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use sluice_protocol::header::Header;

use self::connection::ProxyConnection;
use crate::acceptor::Acceptor;
use crate::fixed_port::fixed_address;

/// What a test does with the messages of one connection. By default, it lets them pass.
///
/// The proxy calls one method at a time, before it passes the message on. So a method must not
/// block: it returns [`ProxyAction::Pause`] instead. If it panics, the connection is cut.
pub trait ProxyHooks: Send + 'static {
    /// Whether the server gets its connection only with the first request. Then a pause of this
    /// request hides the client from the server.
    const CONNECTS_WITH_FIRST_REQUEST: bool = false;

    /// The length of the message at the start of `bytes`, or `None` if they do not show it yet. By
    /// default, a message is what one read returns.
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        Some(bytes.len())
    }

    /// Decides about a message of the client.
    fn on_request(&mut self, _request: &[u8]) -> ProxyAction {
        ProxyAction::Pass
    }

    /// Decides about a message of the server.
    fn on_reply(&mut self, _reply: &[u8]) -> ProxyAction {
        ProxyAction::Pass
    }
}

/// What happens to one message.
#[allow(missing_debug_implementations, reason = "a closure has no such form")]
pub enum ProxyAction {
    /// It is passed on.
    Pass,
    /// It is passed on when this function has returned, unless the connection is cut before. Later
    /// messages in the same direction wait too.
    Pause(Box<dyn FnOnce()>),
    /// These bytes are passed on instead.
    Replace(Vec<u8>),
    /// It is lost, and its sender gets these bytes.
    Answer(Vec<u8>),
    /// It is lost.
    Drop,
    /// It is lost, and both sides are disconnected.
    Cut,
}

/// The server behind a proxy.
#[derive(Clone, Debug)]
pub enum ProxyTarget {
    /// A TCP port.
    Port(SocketAddr),
    /// A Unix socket.
    Socket(PathBuf),
}

impl From<SocketAddr> for ProxyTarget {
    fn from(address: SocketAddr) -> Self {
        Self::Port(address)
    }
}

/// Forwards the connections of a loopback port. Dropping it cuts them, and closes the port.
#[derive(Debug)]
pub struct Proxy {
    route: Arc<Mutex<ProxyRoute>>,
    acceptor: Acceptor,
}

#[derive(Debug)]
struct ProxyRoute {
    target: ProxyTarget,
    connections: Vec<Weak<ProxyConnection>>,
}

struct NoHooks;

impl ProxyHooks for NoHooks {}

impl Proxy {
    /// Starts a proxy that lets all messages pass.
    pub fn start(target: impl Into<ProxyTarget>) -> Self {
        Self::with_hooks(target, || NoHooks)
    }

    /// Starts a proxy that calls `new_hooks` once for each connection.
    pub fn with_hooks<H: ProxyHooks>(
        target: impl Into<ProxyTarget>,
        new_hooks: impl Fn() -> H + Send + Sync + 'static,
    ) -> Self {
        Self::at_address(fixed_address(), target, new_hooks)
    }

    /// Like [`Self::with_hooks`], at an address that others had to know earlier.
    pub fn at_address<H: ProxyHooks>(
        address: SocketAddr,
        target: impl Into<ProxyTarget>,
        new_hooks: impl Fn() -> H + Send + Sync + 'static,
    ) -> Self {
        let route = ProxyRoute { target: target.into(), connections: Vec::new() };
        let route = Arc::new(Mutex::new(route));
        let shared = Arc::clone(&route);
        let acceptor = Acceptor::start(address, move |client| {
            let connection = {
                let mut route = lock(&shared);
                let connection = Arc::new(ProxyConnection::new(client, route.target.clone())?);
                route.connections.retain(|connection| connection.strong_count() > 0);
                route.connections.push(Arc::downgrade(&connection));
                connection
            };
            connection.serve(new_hooks())
        });
        Self { route, acceptor }
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.acceptor.address()
    }

    /// Disconnects both sides of all connections. Paused messages are lost.
    pub fn cut_connections(&self) {
        lock(&self.route).cut_connections();
    }

    /// Cuts all connections, and forwards new ones to `target`.
    pub fn switch_to(&self, target: impl Into<ProxyTarget>) {
        let mut route = lock(&self.route);
        route.target = target.into();
        route.cut_connections();
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.cut_connections();
    }
}

impl ProxyRoute {
    fn cut_connections(&mut self) {
        for connection in self.connections.drain(..).filter_map(|it| it.upgrade()) {
            connection.cut();
        }
    }
}

/// [`ProxyHooks::message_len`] for the frames of Sluice's own protocol.
///
/// # Panics
/// If the bytes do not start with a frame.
pub fn frame_len(bytes: &[u8]) -> Option<usize> {
    let header = Header::parse(bytes).expect("the header is valid")?;
    Some(header.frame_len())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread of the proxy has panicked")
}
