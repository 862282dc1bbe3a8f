//! A net thread. It owns the sockets of its clients, passes the events of the driver to the event
//! loop, and carries out the outputs of the loop.
//!
//! Deliberately not here: decisions about connections (`event_loop`).

use std::collections::HashMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use sluice_core::session::{ServerInfo, ServerSession};
use sluice_storage::failpoint::{self, Point};

use super::acceptor::Acceptor;
use super::admission::READ_BYTES_MAX;
use super::driver::{
    ClientSocket, LISTENER, OutgoingBytes, SocketDriver, SocketEvent, SocketInterest, send_now,
};
use super::event_loop::EventLoop;
use super::tls_session::TlsSession;
use crate::config::LimitsConfig;
use crate::shared::{AcceptedSocket, NodeShared, ReplicaScheduler};

/// How long clients can read their last replies when the node shuts down.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);

/// What a net thread needs to start.
pub(super) struct NetThreadParts {
    pub(super) index: usize,
    pub(super) limits: LimitsConfig,
    pub(super) server_info: ServerInfo,
    pub(super) shared: Arc<NodeShared>,
    pub(super) replica: Arc<dyn ReplicaScheduler>,
    /// The driver is dropped before the listener, because it may still have an operation for it.
    pub(super) driver: Box<dyn SocketDriver>,
    /// Only the first net thread has one.
    pub(super) acceptor: Option<Acceptor>,
}

/// The state of a running net thread.
struct NetThread {
    parts: NetThreadParts,
    event_loop: EventLoop,
    sockets: HashMap<u64, ClientSocket>,
    last_id: u64,
    read_buffer: Box<[u8]>,
    /// These two lists are kept only to reuse their memory.
    send_results: Vec<io::Result<usize>>,
    interests: Vec<(u64, Option<SocketInterest>)>,
}

/// Serves clients until the node has stopped and all requests are answered.
pub(super) fn run(mut parts: NetThreadParts) {
    parts.driver.start();
    let (limits, shared) = (parts.limits.clone(), Arc::clone(&parts.shared));
    let mut thread = NetThread {
        event_loop: EventLoop::new(parts.index, limits, Arc::clone(&shared), Instant::now()),
        parts,
        sockets: HashMap::new(),
        last_id: LISTENER,
        read_buffer: vec![0; READ_BYTES_MAX].into(),
        send_results: Vec::new(),
        interests: Vec::new(),
    };
    // When `is_all_answered` is true, the replica has put its last answers into the queue of this
    // thread. The code after the loop sends them.
    while !shared.is_all_answered() {
        thread.wait(None);
        thread.process();
    }
    thread.add_accepted();
    thread.event_loop.advance(true);
    thread.event_loop.shut_down();
    let deadline = Instant::now() + SHUTDOWN_GRACE;
    thread.process();
    while !thread.sockets.is_empty() && Instant::now() < deadline {
        thread.wait(Some(deadline));
        thread.process();
    }
}

impl NetThread {
    /// Sleeps until there is work or `deadline` has come. Passes the events to the event loop.
    fn wait(&mut self, deadline: Option<Instant>) {
        let NetThreadParts { index, shared, driver, acceptor, .. } = &mut self.parts;
        let now = Instant::now();
        let accept_at =
            acceptor.as_mut().and_then(|acceptor| acceptor.update_interest(&mut **driver, now));
        let deadline = [deadline, accept_at, self.event_loop.next_deadline()];
        let timeout = deadline.into_iter().flatten().min().map(|deadline| deadline - now);
        shared.nets[*index].waker.sleep_with(|may_sleep| {
            driver.wait(if may_sleep { timeout } else { Some(Duration::ZERO) });
        });
        self.event_loop.set_time(Instant::now());
        while self.handle_next_event() {
            if self.event_loop.has_full_batch() {
                self.process();
            }
        }
    }

    /// Handles one event of the driver. Returns `false` if there is none.
    fn handle_next_event(&mut self) -> bool {
        let Some(event) = self.parts.driver.next_event() else { return false };
        match (event, &mut self.parts.acceptor) {
            (SocketEvent::Accepted(Ok(stream)), Some(acceptor)) => acceptor.admit(stream),
            (SocketEvent::Accepted(Err(error)), Some(acceptor)) => acceptor.pause(&error),
            (SocketEvent::Readable(LISTENER), Some(acceptor)) => acceptor.accept_waiting(),
            (SocketEvent::Accepted(_), None) => unreachable!("this thread has no listener"),
            (SocketEvent::Received(id, bytes), _) => self.event_loop.received(id, bytes),
            (SocketEvent::Readable(id), _) => self.read(id),
            (SocketEvent::Writable(id), _) => self.event_loop.writable(id),
            (SocketEvent::Failed(id), _) => self.event_loop.failed(id),
        }
        true
    }

    /// Reads once from a socket, unless its connection may not buffer more bytes now.
    fn read(&mut self, id: u64) {
        let buffer = &mut self.read_buffer[..self.event_loop.read_limit(id)];
        if buffer.is_empty() {
            return;
        }
        match recv(&self.sockets[&id].stream, &mut *buffer, RecvFlags::DONTWAIT) {
            Ok((len, _)) => self.event_loop.received(id, &buffer[..len]),
            Err(Errno::AGAIN | Errno::INTR) => {}
            Err(_) => self.event_loop.failed(id),
        }
    }

    /// Advances the event loop, and carries out its outputs.
    fn process(&mut self) {
        loop {
            let is_woken = self.parts.shared.nets[self.parts.index].waker.take_wake();
            self.add_accepted();
            // The replica runs before the replies are sent, so that the log thread can write while
            // this thread sends.
            let must_write = self.event_loop.advance(is_woken) && self.parts.replica.run();
            self.send();
            self.update_interests();
            if !must_write {
                return;
            }
            self.parts.replica.write_log();
            self.event_loop.set_time(Instant::now());
        }
    }

    /// Adds the connections that the acceptor has given to this thread.
    fn add_accepted(&mut self) {
        let accepted = &self.parts.shared.nets[self.parts.index].accepted;
        while let Some(AcceptedSocket { socket: stream, tls }) = accepted.pop() {
            self.last_id += 1;
            let open_count = self.parts.shared.metrics.connections_open.clone();
            self.sockets.insert(self.last_id, ClientSocket { stream, open_count });
            let session = ServerSession::new(self.parts.server_info.clone());
            match tls {
                Some(tls) => {
                    self.event_loop.accepted(self.last_id, Box::new(TlsSession::new(session, tls)));
                }
                None => self.event_loop.accepted(self.last_id, Box::new(session)),
            }
        }
    }

    /// Sends the bytes of all connections.
    fn send(&mut self) {
        let to_send =
            |(id, bytes)| (id, OutgoingBytes { socket: self.sockets[&id].stream.as_fd(), bytes });
        let (ids, sends): (Vec<_>, Vec<_>) = self.event_loop.outgoing().map(to_send).unzip();
        for send in &sends {
            failpoint::reach(Point::ReplyWrite);
            failpoint::reach_with(Point::ReplyHalf, || {
                let bytes = &send.bytes[..send.bytes.len().div_ceil(2)];
                // The process is killed here, so the result does not matter.
                let _: io::Result<usize> = send_now(OutgoingBytes { bytes, ..*send });
            });
        }
        self.parts.driver.send_all(&sends, &mut self.send_results);
        for (id, result) in ids.into_iter().zip(self.send_results.drain(..)) {
            failpoint::reach(Point::ReplyWritten);
            self.event_loop.sent(id, &result);
        }
    }

    /// Tells the driver which sockets to watch, and closes the connections that have ended.
    fn update_interests(&mut self) {
        self.event_loop.drain_interests(&mut self.interests);
        for (id, interest) in self.interests.drain(..) {
            let Some(interest) = interest else {
                let socket = self.sockets.remove(&id).expect("each connection has a socket");
                self.parts.driver.close(id, socket);
                continue;
            };
            if let Err(error) =
                self.parts.driver.watch(id, self.sockets[&id].stream.as_fd(), interest)
            {
                tracing::warn!(%error, "cannot watch a client connection, so it is closed");
                self.event_loop.failed(id);
            }
        }
    }
}
