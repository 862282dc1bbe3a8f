//! The Redis connections and the HTTP connections of one net thread, as a state machine without
//! sockets.
//!
//! The holds, settles and payment notices of one turn become one frame for each kind. The leader
//! passes it to the thread's own frontend. Any other node passes it on whole, through an adapter
//! thread. So does the leader if its frontend has no capacity: the frame then waits in the fair
//! queue. All other batches of the turn go to the adapter threads as commands.
//!
//! - `connection`: one connection; `tls_records`: its encryption
//! - `frames`: the frames that connections share
//! - `probe`: the way of a shop's frame without a connection

mod connection;
mod frames;
mod probe;
mod tls_records;

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::TcpStream;
use std::time::Instant;

use sluice_protocol::Answer;
use sluice_protocol::text::TextList;

use self::connection::{PortConnection, PortContext};
pub use self::frames::PortFrontend;
use self::frames::{AnsweredFrame, SharedFrames};
pub use self::probe::FrameProbe;
pub use self::tls_records::TlsRecords;
use crate::command::RefusalTexts;
use crate::http::HttpSession;
use crate::link::{AdapterPort, ConnectionSlot, PortLink, PortMessage, PortSocket};
use crate::redis::session::RedisSession;
use crate::session::PortSession;

/// After this many received bytes, which are about 256 Redis commands, the thread passes its
/// requests on before it reads more. So the replica has work while the thread parses.
const BATCH_BYTES_MAX: usize = 24 * 1024;

/// In each turn, the net thread calls `set_time`, passes the events of sockets, and calls
/// `collect`, `advance`, `answered`, `forward`, `outgoing` and `sent`, `drain_interests`, and
/// `next_deadline`.
pub struct PortLoop<'a> {
    context: PortContext<'a>,
    connections: HashMap<u64, Box<PortEntry<'a>>>,
    next_id: u64,
    /// The connections that need a turn.
    changed: Vec<u64>,
    /// At most one timer for each connection. It may be too early, and is corrected when it fires.
    timers: BTreeSet<(Instant, u64)>,
    /// The bytes that were received since the last `advance`.
    new_bytes: usize,
    is_memory_short: bool,
}

/// What the thread must report about a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortInterest {
    /// Received bytes.
    pub input: bool,
    /// Whether the thread must not read more than [`PortLoop::read_limit`].
    pub is_input_limited: bool,
    /// That the socket accepts bytes again.
    pub output: bool,
}

struct PortEntry<'a> {
    connection: PortConnection<'a>,
    interest: Option<PortInterest>,
    timer: Option<Instant>,
    is_changed: bool,
}

impl<'a> PortLoop<'a> {
    /// Creates a loop without connections.
    pub fn new(link: &'a PortLink, now: Instant) -> Self {
        let context = PortContext {
            link,
            now,
            frames: SharedFrames::default(),
            refusals: RefusalTexts::default(),
            forwarded: link.workers.iter().map(|_| Vec::new()).collect(),
            input_bytes: 0,
            unread_bytes: 0,
            requests: [0; 2],
            direct_replies: 0,
            is_stopping: false,
        };
        Self {
            context,
            connections: HashMap::new(),
            next_id: 1,
            changed: Vec::new(),
            timers: BTreeSet::new(),
            new_bytes: 0,
            is_memory_short: false,
        }
    }

    /// Whether an id belongs to these ports. The thread must give even ids to its other sockets.
    #[inline]
    pub fn is_own(id: u64) -> bool {
        id % 2 == 1
    }

    /// Sets the time of the following inputs.
    pub fn set_time(&mut self, now: Instant) {
        self.context.now = now;
    }

    /// Returns how many bytes may be read from a socket that has input.
    pub fn read_limit(&mut self, id: u64) -> usize {
        self.change(id, |connection, context| connection.read_limit(context)).unwrap_or(0)
    }

    /// Takes received bytes. An empty slice means that the client has closed its sending side.
    pub fn received(&mut self, id: u64, bytes: &[u8]) {
        self.new_bytes += bytes.len();
        self.change(id, |connection, context| connection.receive(bytes, context.now));
    }

    /// Records that a socket accepts bytes again.
    pub fn writable(&mut self, id: u64) {
        self.change(id, |connection, _| connection.is_socket_full = false);
    }

    /// Records that a connection is broken.
    pub fn failed(&mut self, id: u64) {
        self.change(id, |connection, _| connection.is_aborted = true);
    }

    /// Whether the thread should complete a turn before it passes further inputs.
    #[inline]
    pub fn has_full_batch(&self) -> bool {
        self.new_bytes >= BATCH_BYTES_MAX
    }

    /// Takes the messages of the adapter threads. Passes each new socket to `add_socket`.
    pub fn collect(&mut self, mut add_socket: impl FnMut(u64, TcpStream, ConnectionSlot)) {
        let link = self.context.link;
        let now = self.context.now;
        for message in link.inbox.try_iter() {
            match message {
                PortMessage::Accepted(PortSocket { port, stream, tls, slots: [open, slot] }) => {
                    let id = self.next_id;
                    self.next_id += 2;
                    let session: Box<dyn PortSession + 'a> = match port {
                        AdapterPort::Redis => {
                            Box::new(RedisSession::on_link(link, id, stream.local_addr().ok()))
                        }
                        AdapterPort::Http => Box::new(HttpSession::new(link, id)),
                    };
                    let connection =
                        PortConnection::new(id, port, session, tls.map(TlsRecords::new), slot, now);
                    let entry =
                        PortEntry { connection, interest: None, timer: None, is_changed: true };
                    self.connections.insert(id, Box::new(entry));
                    self.changed.push(id);
                    add_socket(id, stream, open);
                }
                PortMessage::Replies(batches) => {
                    for (id, replies) in batches {
                        self.change(id, |it, _| it.complete_forwarded(replies, now));
                    }
                }
                PortMessage::Answered(number, answers, texts) => {
                    let frame = AnsweredFrame { answers: &answers, texts: &texts, is_own: false };
                    self.take_answers(number, &frame);
                }
                PortMessage::Ready(id) => {
                    self.change(id, |connection, _| connection.wake());
                }
                PortMessage::Closing => {
                    self.context.is_stopping = true;
                    self.change_all();
                }
            }
        }
    }

    /// Parses the received requests, and submits their frames. Without a frontend, all frames are
    /// passed on.
    pub fn advance(&mut self, mut frontend: Option<&mut dyn PortFrontend>) {
        self.new_bytes = 0;
        while let Some(&(time, id)) = self.timers.first()
            && time <= self.context.now
        {
            self.timers.pop_first();
            self.connections.get_mut(&id).expect("a timer ends with its connection").timer = None;
            self.change(id, |_, _| ());
        }
        for id in &self.changed {
            let entry = self.connections.get_mut(id).expect("a changed connection exists");
            entry.connection.step(&mut self.context);
        }
        let link = self.context.link;
        let budget_ms = link.node.limits.deadline.as_millis() as u32;
        // The frames of one turn keep their order on one adapter thread.
        let mut first_passed = None;
        self.context.frames.submit(|number, items, texts| {
            match frontend.as_mut().filter(|it| it.has_capacity(items.len())) {
                Some(frontend) => frontend.submit(number, items, texts, budget_ms),
                None => link.pass_on(*first_passed.get_or_insert(number), number, items, texts),
            }
        });
    }

    /// Takes the answers to the frame with this number, and their texts.
    ///
    /// # Panics
    /// If no such frame waits, or if it has another number of items.
    pub fn answered(&mut self, number: u64, answers: &[Answer], texts: &TextList) {
        self.take_answers(number, &AnsweredFrame { answers, texts, is_own: true });
    }

    /// Sends the other batches of this turn to the adapter threads, in one message for each.
    pub fn forward(&mut self) {
        self.context.report_requests();
        for (worker, batches) in self.context.link.workers.iter().zip(&mut self.context.forwarded) {
            if !batches.is_empty() {
                // This fails only if the node was dropped without a stop.
                let _ = worker.batches.send(std::mem::take(batches));
            }
        }
    }

    /// The connections that have bytes to send, with these bytes.
    pub fn outgoing(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let all = self.changed.iter().map(|id| (*id, self.connections[id].connection.outgoing()));
        all.filter(|(_, bytes)| !bytes.is_empty())
    }

    /// Takes the result of a send.
    pub fn sent(&mut self, id: u64, result: &io::Result<usize>) {
        self.change(id, |connection, context| match result {
            Ok(bytes) => connection.mark_sent(*bytes, context.now),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                connection.mark_sent(0, context.now);
            }
            Err(_) => connection.is_aborted = true,
        });
    }

    /// Reports the sockets whose interest has changed. `None` means that the caller must close the
    /// socket.
    pub fn drain_interests(&mut self, mut report: impl FnMut(u64, Option<PortInterest>)) {
        // The two thresholds differ, so that the state does not change in each turn.
        let divisor = if self.is_memory_short { 8 } else { 4 };
        let is_input_limited =
            self.context.input_bytes > self.context.link.node.limits.reply_bytes_max / divisor;
        if is_input_limited && !self.is_memory_short {
            self.change_all();
        }
        self.is_memory_short = is_input_limited;
        let Self { context, connections, changed, timers, .. } = self;
        changed.retain(|&id| {
            let entry = connections.get_mut(&id).expect("only this function removes connections");
            let is_open = entry.connection.settle(context);
            let next_check = entry.connection.next_check(context);
            let is_outdated = |old: &mut Instant| !is_open || next_check.is_some_and(|t| t < *old);
            if let Some(old) = entry.timer.take_if(is_outdated) {
                timers.remove(&(old, id));
            }
            if !is_open {
                connections.remove(&id);
                report(id, None);
                return false;
            }
            if let (None, Some(time)) = (entry.timer, next_check) {
                entry.timer = next_check;
                timers.insert((time, id));
            }
            let input = entry.connection.read_limit(context) > 0;
            let output = entry.connection.is_socket_full;
            let interest = Some(PortInterest { input, is_input_limited, output });
            if std::mem::replace(&mut entry.interest, interest) != interest {
                report(id, interest);
            }
            entry.is_changed = entry.connection.has_work(context);
            entry.is_changed
        });
    }

    /// When the next turn must start, even without an input.
    pub fn next_deadline(&self) -> Option<Instant> {
        if !self.changed.is_empty() {
            return Some(self.context.now);
        }
        self.timers.first().map(|(time, _)| *time)
    }

    fn take_answers(&mut self, number: u64, answered: &AnsweredFrame<'_>) {
        let frame = self.context.frames.take_answered(number);
        assert_eq!(frame.item_count, answered.answers.len(), "each item has one answer");
        let mut first = 0;
        for owners in frame.owners.chunk_by(|first, second| first.connection == second.connection) {
            let id = owners[0].connection;
            self.change(id, |it, context| it.answer(owners, (answered, first), context));
            first += owners.iter().map(|owner| owner.item_count).sum::<usize>();
        }
        self.context.frames.spare = Some(frame);
    }

    /// Passes an input to a connection. Returns `None` if the connection has ended.
    fn change<T>(
        &mut self,
        id: u64,
        input: impl FnOnce(&mut PortConnection<'a>, &mut PortContext<'a>) -> T,
    ) -> Option<T> {
        let entry = self.connections.get_mut(&id)?;
        if !std::mem::replace(&mut entry.is_changed, true) {
            self.changed.push(id);
        }
        Some(input(&mut entry.connection, &mut self.context))
    }

    fn change_all(&mut self) {
        self.connections.values_mut().for_each(|entry| entry.is_changed = true);
        self.changed = self.connections.keys().copied().collect();
    }
}
