//! The event loop of one connection, from the server's welcome until the connection ends.
//!
//! Deliberately not here: the protocol ([`crate::session`]), and the choice of the next server
//! ([`crate::connection`]).

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use sluice_protocol::NodeId;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep_until};

use crate::call_queue::CallQueue;
use crate::connector::Transport;
use crate::frame_pacer::FramePacer;
use crate::handshake::EstablishedConnection;
use crate::leader_watchdog::LeaderWatchdog;
use crate::server_failure::ServerFailure;
use crate::session::ClientSession;

/// The free space in the read buffer before each read, in bytes.
const READ_CHUNK: usize = 64 * 1024;

/// How long to wait for outstanding replies from a server that is no longer the leader.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(50);

/// The reason why a connection ended.
pub(crate) enum DisconnectReason {
    /// All clients were dropped.
    NoClients,
    /// The server is not the leader. It may have named the leader.
    NotLeader(Option<NodeId>),
    /// The server did not respond, and another one is the leader now.
    LeaderChanged(Box<EstablishedConnection>),
    /// The connection failed.
    Failed(ServerFailure),
}

/// The state of an open connection. [`Self::run`] drives it until the connection ends.
pub(crate) struct ConnectionLoop {
    session: ClientSession,
    /// The received bytes that are not yet processed.
    inbound: BytesMut,
    /// The bytes to send. It is cleared when all of them are written.
    outbound: Vec<u8>,
    /// How many bytes of `outbound` are written.
    written: usize,
    watchdog: LeaderWatchdog,
    /// Whether to close the connection when the server stops being the leader.
    needs_leader: bool,
    /// Whether to send calls without letting other tasks add theirs first.
    sends_at_once: bool,
    pacer: Option<FramePacer>,
    /// Set when the server has stopped being the leader. Then no calls are sent any longer, and the
    /// loop waits until this time for the outstanding replies.
    drain_until: Option<Instant>,
    /// Whether the server has answered anything except "not the leader".
    has_useful_answer: bool,
}

impl ConnectionLoop {
    pub(crate) fn new(
        session: ClientSession,
        inbound: BytesMut,
        watchdog: LeaderWatchdog,
        needs_leader: bool,
        sends_at_once: bool,
        pacer: Option<FramePacer>,
    ) -> Self {
        Self {
            session,
            inbound,
            outbound: Vec::new(),
            written: 0,
            watchdog,
            needs_leader,
            sends_at_once,
            pacer,
            drain_until: None,
            has_useful_answer: false,
        }
    }

    /// Runs until the connection ends. Returns the reason, and whether the server has answered
    /// anything except "not the leader". Calls `on_first_answer` at the first such answer. At the
    /// end, the session is dropped, which ends the calls that still wait for a reply.
    pub(crate) async fn run(
        mut self,
        transport: Transport,
        call_queue: &mut CallQueue,
        on_first_answer: impl Fn(),
    ) -> (DisconnectReason, bool) {
        let reason = self.serve(transport, call_queue, on_first_answer).await;
        (reason, self.has_useful_answer)
    }

    async fn serve(
        &mut self,
        transport: Transport,
        call_queue: &mut CallQueue,
        on_first_answer: impl Fn(),
    ) -> DisconnectReason {
        let Transport { mut reader, mut writer } = transport;
        let timer = sleep_until(Instant::now());
        tokio::pin!(timer);
        loop {
            let held_until = self.write_calls(call_queue);
            if self.drain_until.is_some() && self.outbound.is_empty() && self.session.is_idle() {
                return DisconnectReason::NotLeader(self.session.reported_leader().flatten());
            }
            let timer_at = self.next_timer().into_iter().chain(held_until).min();
            if let Some(at) = timer_at.filter(|at| *at != timer.deadline()) {
                timer.as_mut().reset(at);
            }
            self.inbound.reserve(READ_CHUNK);
            tokio::select! {
                result = reader.read_buf(&mut self.inbound) => {
                    if let Err(failure) = self.handle_read(result, &on_first_answer) {
                        return DisconnectReason::Failed(failure);
                    }
                }
                result = write_or_flush(&mut writer, &self.outbound[self.written..]),
                    if !self.outbound.is_empty() => match result {
                        Ok(count) => self.advance_written(count),
                        Err(error) => {
                            return DisconnectReason::Failed(ServerFailure::Io(error.to_string()));
                        }
                    },
                has_clients = call_queue.receive_calls(),
                    if self.drain_until.is_none() && call_queue.has_capacity() =>
                {
                    if !has_clients {
                        return DisconnectReason::NoClients;
                    }
                    // Other tasks may be ready to send calls too. They run now, so that their calls
                    // share the frame. If there are none, this costs one pass through the
                    // scheduler.
                    if !self.sends_at_once {
                        tokio::task::yield_now().await;
                    }
                    call_queue.sort_received();
                }
                connection = self.watchdog.new_leader() => {
                    return DisconnectReason::LeaderChanged(Box::new(connection));
                }
                () = &mut timer, if timer_at.is_some() => {
                    if let Some(reason) = self.handle_timer(Instant::now()) {
                        return reason;
                    }
                }
            }
        }
    }

    /// Writes the waiting calls if possible. If the pacer holds them, returns until when.
    fn write_calls(&mut self, call_queue: &mut CallQueue) -> Option<Instant> {
        if !self.outbound.is_empty() || self.drain_until.is_some() {
            return None;
        }
        let queues = &mut call_queue.send_queues;
        let now = Instant::now();
        let held_until = self.pacer.as_mut().and_then(|pacer| {
            pacer.hold_until(queues.items(), self.session.items_in_flight(), now)
        });
        if held_until.is_none() {
            self.session.write_calls(queues, now, &mut self.outbound);
        }
        held_until
    }

    /// Returns the time at which the next timer expires.
    fn next_timer(&self) -> Option<Instant> {
        let timers =
            [self.session.next_due(), self.watchdog.next_check_at(&self.session), self.drain_until];
        timers.into_iter().flatten().min()
    }

    /// Handles expired timers. Returns the reason if the connection must end.
    fn handle_timer(&mut self, now: Instant) -> Option<DisconnectReason> {
        if self.drain_until.is_some_and(|deadline| deadline <= now) {
            return Some(DisconnectReason::NotLeader(self.session.reported_leader().flatten()));
        }
        if self.session.next_due().is_some_and(|at| at <= now) && self.session.check_overdue(now) {
            return Some(DisconnectReason::Failed(ServerFailure::Io(
                "no reply in time".to_owned(),
            )));
        }
        self.watchdog.check(&mut self.session, now, &mut self.outbound);
        None
    }

    /// Records that `count` more bytes of `outbound` are written. 0 means that all are flushed.
    fn advance_written(&mut self, count: usize) {
        self.written += count;
        if count == 0 && self.written == self.outbound.len() {
            self.outbound.clear();
            self.written = 0;
        }
    }

    /// Handles the result of a read.
    fn handle_read(
        &mut self,
        result: io::Result<usize>,
        on_first_answer: impl Fn(),
    ) -> Result<(), ServerFailure> {
        match result {
            Ok(0) => return Err(ServerFailure::Io("the server closed the connection".to_owned())),
            Ok(_) => self.session.receive(&mut self.inbound, Instant::now())?,
            Err(error) => return Err(ServerFailure::Io(error.to_string())),
        }
        self.watchdog.cancel_search();
        if self.needs_leader && self.session.reported_leader().is_some() {
            self.drain_until.get_or_insert_with(|| Instant::now() + DRAIN_TIMEOUT);
        } else if !self.has_useful_answer && self.session.has_received() {
            self.has_useful_answer = true;
            on_first_answer();
        }
        Ok(())
    }
}

/// Writes some of the bytes, and returns their number. If there are none, flushes the writer and
/// returns 0. TLS needs this, because it buffers bytes that the socket does not accept at once.
async fn write_or_flush(writer: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<usize> {
    if bytes.is_empty() { writer.flush().await.map(|()| 0) } else { writer.write(bytes).await }
}
