//! The event loop of a net thread, as a state machine without sockets.
//!
//! | inputs | outputs |
//! |---|---|
//! | `accepted`, `received`, `writable`, `failed` | `outgoing`: bytes to send |
//! | `sent`: the result of a send | `drain_interests`: sockets to read, to pause or to close |
//! | `advance`: the thread was woken, answers are durable | its result: the replica has work |
//! | `set_time` | `next_deadline`: how long to sleep |
//!
//! Deliberately not here: system calls (`thread`, `driver`).

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use sluice_adapter::ports::{PortFrontend, PortLoop};
use sluice_core::frontend::{FrameReply, ReplyTarget};
use sluice_os::sockets::SocketInterest;
use sluice_protocol::FaultCode;

use super::admission::ConnectionAdmission;
use super::connection::{ClientConnection, NetContext};
use super::requests::RequestExchange;
use super::session::ConnectionSession;
use crate::config::LimitsConfig;
use crate::shared::NodeShared;
use crate::spare_connections::SpareConnection;

/// Interval between checks of request deadlines and of the buffer memory.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// When this many new items have arrived, the thread passes them to the replica and sends its
/// replies before it reads more connections. So the replica and the clients have work while the
/// thread decodes the next frames.
const BATCH_ITEMS_MAX: usize = 256;

/// The connections and requests of one net thread. In each turn, the thread calls `set_time`, the
/// other inputs, `advance`, `outgoing` and `sent`, `drain_interests`, and `next_deadline`.
pub(super) struct EventLoop {
    context: NetContext,
    connections: HashMap<u64, ConnectionEntry>,
    /// The connections that had an input since the last `drain_interests`.
    changed: Vec<u64>,
    /// One timer for each connection: a time and the id of the connection. The time is not later
    /// than the deadline of the connection. If the deadline moves to a later time, which is the
    /// usual case, the timer is corrected only when it expires.
    timers: BTreeSet<(Instant, u64)>,
    next_check: Instant,
    /// The replies of one flush. The list is kept only to reuse its memory.
    replies: Vec<FrameReply>,
}

/// A connection, and what the loop remembers about it.
struct ConnectionEntry {
    connection: ClientConnection,
    /// The interest that was last passed to the driver. `None` for a new connection.
    interest: Option<SocketInterest>,
    /// Its time in `timers`.
    timer: Option<Instant>,
    /// Whether it is in `changed`.
    is_changed: bool,
}

impl EventLoop {
    /// Creates the loop of the net thread with this index.
    pub(super) fn new(
        index: usize,
        limits: LimitsConfig,
        shared: Arc<NodeShared>,
        now: Instant,
    ) -> Self {
        let admission = ConnectionAdmission::new(&limits, shared.nets.len());
        let requests = RequestExchange::new(index, &limits, shared, now);
        Self {
            context: NetContext { limits, requests, admission, now },
            connections: HashMap::new(),
            changed: Vec::new(),
            timers: BTreeSet::new(),
            next_check: now,
            replies: Vec::new(),
        }
    }

    /// Sets the time of the following inputs.
    pub(super) fn set_time(&mut self, now: Instant) {
        self.context.now = now;
    }

    /// Adds a connection with a new id.
    pub(super) fn accepted(
        &mut self,
        id: u64,
        session: Box<dyn ConnectionSession>,
        spare: Option<Box<SpareConnection>>,
    ) {
        let mut connection = ClientConnection::new(id, session, spare, self.context.now);
        connection.start(&mut self.context);
        let entry = ConnectionEntry { connection, interest: None, timer: None, is_changed: true };
        self.connections.insert(id, entry);
        self.changed.push(id);
    }

    /// Returns how many bytes may be read from a socket that has input.
    pub(super) fn read_limit(&mut self, id: u64) -> usize {
        self.change(id, |connection, context| connection.read_limit(context)).unwrap_or(0)
    }

    /// Takes received bytes. An empty slice means that the client has closed its sending side.
    pub(super) fn received(&mut self, id: u64, bytes: &[u8]) {
        self.change(id, |connection, context| connection.receive(bytes, context));
    }

    /// Records that a socket accepts bytes again.
    pub(super) fn writable(&mut self, id: u64) {
        self.change(id, |connection, _| connection.mark_writable());
    }

    /// Records that a connection is broken.
    pub(super) fn failed(&mut self, id: u64) {
        self.change(id, |connection, _| connection.abort());
    }

    /// Whether so many requests have arrived that the caller should call `advance` and send the
    /// replies before it passes further inputs.
    pub(super) fn has_full_batch(&self) -> bool {
        self.context.requests.unflushed_items() >= BATCH_ITEMS_MAX
    }

    /// Takes the answers of other threads, checks the deadlines, and passes requests and replies
    /// on, also those of `ports`. Returns whether the replica has new work.
    pub(super) fn advance(&mut self, is_woken: bool, ports: &mut PortLoop<'_>) -> bool {
        let now = self.context.now;
        self.context.requests.collect(is_woken, now);
        if now >= self.next_check {
            self.next_check = now + CHECK_INTERVAL;
            self.context.requests.expire();
            self.free_memory();
        }
        while let Some(id) = self.context.admission.admit_next(self.context.requests.frontend()) {
            self.change(id, ClientConnection::admit_from_queue)
                .expect("a connection that ends leaves the queue");
        }
        let NetContext { requests, admission, .. } = &mut self.context;
        let is_open = !admission.has_queue() && requests.published().gate().is_some();
        ports.advance(is_open.then_some(requests as &mut dyn PortFrontend));
        let mut replies = std::mem::take(&mut self.replies);
        let has_replica_work = self.context.requests.flush(&mut replies);
        for reply in replies.drain(..) {
            if reply.target.connection == ReplyTarget::SHARED {
                let number = reply.target.correlation;
                reply.items.visit_answers(|all| ports.answered(number, all, reply.items.texts()));
                continue;
            }
            self.change(reply.target.connection, |connection, context| {
                connection.queue_reply(&reply, context);
            });
        }
        self.replies = replies;
        self.expire_connections();
        has_replica_work
    }

    /// Tells all clients that the node is shutting down, and closes their connections.
    pub(super) fn shut_down(&mut self) {
        for id in self.ids_where(|_| true) {
            self.close_with_fault(id, FaultCode::ShuttingDown);
        }
    }

    /// The connections that have bytes to send, with these bytes.
    pub(super) fn outgoing(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let all = self.changed.iter().map(|id| (*id, self.connections[id].connection.outgoing()));
        all.filter(|(_, bytes)| !bytes.is_empty())
    }

    /// Takes the result of a send.
    pub(super) fn sent(&mut self, id: u64, result: &io::Result<usize>) {
        self.change(id, |connection, context| match result {
            Ok(bytes) => connection.mark_sent(*bytes, context),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                connection.mark_sent(0, context);
            }
            Err(_) => connection.abort(),
        });
    }

    /// Appends the sockets whose interest has changed. `None` means that the caller must close the
    /// socket. Later answers for its connection are dropped.
    pub(super) fn drain_interests(&mut self, interests: &mut Vec<(u64, Option<SocketInterest>)>) {
        if self.context.admission.update_input_mode() {
            self.reconsider(|_| true);
        }
        let Self { context, connections, changed, timers, .. } = self;
        changed.retain(|id| {
            let entry = connections.get_mut(id).expect("only this function removes connections");
            let interest = entry.connection.interest(context);
            if interest.is_none() || interest != entry.interest {
                entry.interest = interest;
                interests.push((*id, interest));
            }
            let (deadline, _) = entry.connection.next_deadline(context);
            if let Some(old) = entry.timer.take_if(|old| interest.is_none() || deadline < *old) {
                timers.remove(&(old, *id));
            }
            if interest.is_none() {
                connections.remove(id);
                return false;
            }
            if entry.timer.is_none() {
                entry.timer = Some(deadline);
                timers.insert((deadline, *id));
            }
            // After a send, the connection may have processed more frames, such as a ping.
            entry.is_changed = !entry.connection.outgoing().is_empty();
            entry.is_changed
        });
        context.admission.update_metrics(context.requests.metrics());
    }

    /// When the next turn must start, even without an input. `None` if nothing is pending, so an
    /// idle node uses no processor time.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let NetContext { requests, admission, now, .. } = &self.context;
        let has_work = !self.changed.is_empty()
            || requests.unflushed_items() > 0
            || admission.next_to_admit(requests.frontend()).is_some();
        let needs_checks = !requests.frontend().is_idle() || admission.has_waiting();
        let deadlines = [
            has_work.then_some(*now),
            needs_checks.then_some(self.next_check),
            requests.next_recheck(),
            self.timers.first().map(|(time, _)| *time),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Passes an input to a connection. Returns `None` if the connection has ended.
    fn change<T>(
        &mut self,
        id: u64,
        input: impl FnOnce(&mut ClientConnection, &mut NetContext) -> T,
    ) -> Option<T> {
        let entry = self.connections.get_mut(&id)?;
        if !std::mem::replace(&mut entry.is_changed, true) {
            self.changed.push(id);
        }
        Some(input(&mut entry.connection, &mut self.context))
    }

    fn close_with_fault(&mut self, id: u64, code: FaultCode) {
        self.change(id, |connection, context| connection.close_with_fault(code, context));
    }

    fn ids_where(&self, condition: impl Fn(&ClientConnection) -> bool) -> Vec<u64> {
        let matching = self.connections.iter().filter(|(_, entry)| condition(&entry.connection));
        matching.map(|(id, _)| *id).collect()
    }

    /// Makes `drain_interests` look at these connections again.
    fn reconsider(&mut self, condition: impl Fn(&ClientConnection) -> bool) {
        for id in self.ids_where(condition) {
            self.change(id, |_, _| ());
        }
    }

    /// Closes the connections whose deadline has passed.
    fn expire_connections(&mut self) {
        while let Some(&(time, id)) = self.timers.first()
            && time <= self.context.now
        {
            self.timers.pop_first();
            self.connections.get_mut(&id).expect("a timer ends with its connection").timer = None;
            self.change(id, |connection, context| {
                let (deadline, code) = connection.next_deadline(context);
                if deadline <= context.now {
                    connection.close_with_fault(code, context);
                }
            });
        }
    }

    /// If connections wait for memory, closes slow connections. Also checks whether the connections
    /// that were paused for lack of memory can be read again.
    fn free_memory(&mut self) {
        if !self.context.admission.has_waiting() {
            return;
        }
        let slow = self.ids_where(|connection| connection.is_slow(self.context.now));
        let with_usage = |id| (id, self.connections[&id].connection.buffer_usage());
        let slow: Vec<_> = slow.into_iter().map(with_usage).collect();
        for id in self.context.admission.choose_to_close(&slow, self.connections.len()) {
            self.close_with_fault(id, FaultCode::SlowClient);
        }
        self.reconsider(ClientConnection::is_paused_for_memory);
    }
}
