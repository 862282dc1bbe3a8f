//! A TCP proxy between a library and the Redis port. It records what the library sends, and it can
//! take replies away after the server has executed their commands.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks};

/// What the proxy does to the next reply that has the status in the first field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyFault {
    /// Closes the connection instead of sending the reply.
    Cut(&'static str),
    /// Sends this error line instead of the reply.
    Error(&'static str, &'static str),
}

/// What a proxy has seen.
#[derive(Clone, Debug, Default)]
pub struct ProxyRecord {
    /// The bytes that the library has sent over each connection.
    pub connections: Vec<String>,
    /// The faults that have not happened yet, in their order.
    pub faults_left: VecDeque<ReplyFault>,
}

/// A running proxy. [`Self::stop`] ends it.
pub struct ReplyProxy {
    pub port: u16,
    record: Arc<Mutex<ProxyRecord>>,
    proxy: Proxy,
}

struct LibraryHooks {
    record: Arc<Mutex<ProxyRecord>>,
    /// The position in [`ProxyRecord::connections`].
    connection: usize,
}

impl ReplyProxy {
    pub fn start(server_port: u16, faults: &[ReplyFault]) -> Self {
        let faults_left = faults.iter().copied().collect();
        let record = Arc::new(Mutex::new(ProxyRecord { faults_left, ..ProxyRecord::default() }));
        let shared = Arc::clone(&record);
        let server = SocketAddr::from((Ipv4Addr::LOCALHOST, server_port));
        let proxy = Proxy::with_hooks(server, move || {
            let connections = &mut shared.lock().unwrap().connections;
            connections.push(String::new());
            LibraryHooks { record: Arc::clone(&shared), connection: connections.len() - 1 }
        });
        Self { port: proxy.address().port(), record, proxy }
    }

    pub fn stop(self) -> ProxyRecord {
        drop(self.proxy);
        self.record.lock().unwrap().clone()
    }
}

impl ProxyRecord {
    /// The words of all commands, with a space between them.
    pub fn words(&self) -> String {
        let lines = self.connections.iter().flat_map(|bytes| bytes.lines());
        lines.filter(|line| !line.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
    }

    fn apply_fault(&mut self, reply: &str) -> ProxyAction {
        let is_due = |fault: &mut ReplyFault| {
            let (ReplyFault::Cut(status) | ReplyFault::Error(status, _)) = *fault;
            reply.lines().any(|line| line == status)
        };
        match self.faults_left.pop_front_if(is_due) {
            Some(ReplyFault::Cut(_)) => ProxyAction::Cut,
            Some(ReplyFault::Error(status, error)) => {
                // Replies to `PING` may come before and after the array.
                let mut lines: Vec<_> = reply.lines().map(str::to_owned).collect();
                let start = lines.iter().position(|line| line == status).unwrap() - 2;
                let strings: usize = lines[start].strip_prefix('*').unwrap().parse().unwrap();
                lines.splice(start..=start + 2 * strings, [format!("-{error}")]);
                ProxyAction::Replace((lines.join("\r\n") + "\r\n").into_bytes())
            }
            None => ProxyAction::Pass,
        }
    }
}

impl ProxyHooks for LibraryHooks {
    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let request = str::from_utf8(request).unwrap();
        self.record.lock().unwrap().connections[self.connection].push_str(request);
        ProxyAction::Pass
    }

    /// The server writes a small reply with one call, so one read returns all of it.
    fn on_reply(&mut self, reply: &[u8]) -> ProxyAction {
        self.record.lock().unwrap().apply_fault(str::from_utf8(reply).unwrap())
    }
}
