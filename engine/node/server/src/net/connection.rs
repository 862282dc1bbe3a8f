//! One client connection without its socket: a session, its login, its limits and its deadlines.
//!
//! Deliberately not here: the limits that all connections of a thread share (`admission`).

use std::time::{Duration, Instant};

use sluice_access::accounts::{Login, LoginError};
use sluice_core::frontend::fair_queue::FairQueueKey;
use sluice_core::frontend::{BUSY_RETRY_MS, FrameReply, ReplyTarget};
use sluice_core::request::ReplyItems;
use sluice_core::session::{BufferUsage, RequestCost, SessionEvent};
use sluice_os::sockets::{InputMode, SocketInterest};
use sluice_protocol::operation::Operation;
use sluice_protocol::{Answer, FaultCode, NodeId};
use sluice_storage::failpoint::{self, Point};

use super::admission::{ConnectionAdmission, READ_BYTES_MAX, is_small};
use super::requests::RequestExchange;
use super::session::ConnectionSession;
use super::stall::ReplyStall;
use crate::config::LimitsConfig;
use crate::metrics::labels::FaultLabel;
use crate::peers::with_cluster;
use crate::spare_connections::SpareConnection;

/// How long a client may need for one frame or for reading its replies before the connection counts
/// as slow. If memory is short, the thread closes slow connections.
const SLOW_AFTER: Duration = Duration::from_millis(250);

/// What all connections of a net thread use.
pub(super) struct NetContext {
    pub(super) limits: LimitsConfig,
    pub(super) requests: RequestExchange,
    pub(super) admission: ConnectionAdmission,
    /// The time of the current turn of the event loop.
    pub(super) now: Instant,
}

/// A client connection. The event loop passes inputs to the connection. Then the loop sends the
/// bytes of [`Self::outgoing`], and calls [`Self::interest`] to learn what the connection waits
/// for.
pub(super) struct ClientConnection {
    id: u64,
    session: Box<dyn ConnectionSession>,
    /// `None` before the hello, and after the token was refused.
    login: Option<Login>,
    spare: Option<Box<SpareConnection>>,
    /// When the roles or the groups of the login last changed, in microseconds of the node's clock.
    account_changed_us: Option<u64>,
    /// The client has closed its sending side. It may still read replies.
    is_half_closed: bool,
    /// The socket has not accepted all bytes, and has not become writable since then.
    is_socket_full: bool,
    /// The connection must be closed at once, without a fault.
    is_aborted: bool,
    /// When bytes were last read or written.
    last_activity: Instant,
    /// When the current incomplete frame started.
    frame_started: Option<Instant>,
    /// How long the client has not been reading its replies.
    reply_stall: ReplyStall,
    /// Why the next complete request is not processed yet.
    wait_reason: WaitReason,
    /// The socket is not read because the buffered part of a frame uses the connection's share of
    /// the memory.
    is_paused_for_memory: bool,
    /// Whether the last complete request was small.
    sends_small_requests: bool,
    /// The buffer usage that was last reported to the thread's memory budgets.
    reported_usage: BufferUsage,
    opened: Instant,
}

/// What the next complete request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WaitReason {
    /// It waits for nothing and can be processed.
    NotWaiting,
    /// It waits for earlier replies of the same connection: the node must compute them, or the
    /// client must read them.
    OwnReplies,
    /// It waits in the admission queue. The fields are its position in the queue, and the time when
    /// it started to wait, in microseconds of the node's clock.
    Queued(FairQueueKey, u64),
}

impl ClientConnection {
    pub(super) fn new(
        id: u64,
        session: Box<dyn ConnectionSession>,
        spare: Option<Box<SpareConnection>>,
        now: Instant,
    ) -> Self {
        Self {
            id,
            session,
            login: None,
            spare,
            account_changed_us: None,
            is_half_closed: false,
            is_socket_full: false,
            is_aborted: false,
            last_activity: now,
            frame_started: None,
            reply_stall: ReplyStall::default(),
            wait_reason: WaitReason::NotWaiting,
            is_paused_for_memory: false,
            sends_small_requests: false,
            reported_usage: BufferUsage::default(),
            opened: now,
        }
    }

    /// Processes the frames that have arrived together with the end of a TLS handshake.
    pub(super) fn start(&mut self, context: &mut NetContext) {
        self.process_input(&[], context);
    }

    /// Takes bytes from the socket, and passes the complete frames to the frontend. An empty slice
    /// means that the client has closed its sending side.
    pub(super) fn receive(&mut self, bytes: &[u8], context: &mut NetContext) {
        self.is_half_closed |= bytes.is_empty();
        if bytes.is_empty() || self.session.progress().is_closed {
            return;
        }
        failpoint::reach(Point::NetRead);
        context.requests.metrics().received_bytes.inc_by(bytes.len() as u64);
        self.last_activity = context.now;
        self.process_input(bytes, context);
    }

    /// Queues a reply. A fetch may have waited for a long time, so it gets no events if its
    /// account has changed since then. The client repeats it, and the node checks it again.
    pub(super) fn queue_reply(&mut self, reply: &FrameReply, context: &NetContext) {
        let target = reply.target;
        if matches!(target.operation, Operation::Fetch | Operation::TakeEvents)
            && self.refresh_login(&context.requests)
            && self.account_changed_us >= Some(target.arrived_us)
        {
            let items = ReplyItems::Answers(vec![Answer::busy(BUSY_RETRY_MS)]);
            return self.session.send_reply(&FrameReply { target, items });
        }
        self.session.send_reply(reply);
    }

    /// The bytes to send now.
    pub(super) fn outgoing(&self) -> &[u8] {
        if self.is_socket_full || self.is_aborted { &[] } else { self.session.outgoing() }
    }

    /// Records that the socket has accepted this many of the outgoing bytes. Then processes the
    /// requests that have waited until earlier replies were sent.
    pub(super) fn mark_sent(&mut self, bytes: usize, context: &mut NetContext) {
        self.session.mark_written(bytes);
        let unsent = self.session.outgoing().len();
        self.is_socket_full = unsent > 0;
        self.reply_stall = self.reply_stall.after_write(bytes, unsent, context.now);
        if bytes > 0 {
            context.requests.metrics().sent_bytes.inc_by(bytes as u64);
            self.last_activity = context.now;
        }
        if self.session.progress().buffered > 0 {
            self.process_requests(context, None);
        } else {
            self.report_usage(&mut context.admission);
        }
    }

    /// Records that the socket accepts bytes again.
    pub(super) fn mark_writable(&mut self) {
        self.is_socket_full = false;
    }

    /// Ends the connection without a fault. This is no error: the client will connect again and
    /// repeat its requests.
    pub(super) fn abort(&mut self) {
        self.is_aborted = true;
    }

    /// Queues a fault for the client, and stops reading from it. If the client does not read its
    /// earlier replies, the connection ends without the fault.
    pub(super) fn close_with_fault(&mut self, code: FaultCode, context: &NetContext) {
        if !self.session.progress().is_closed {
            context.requests.metrics().faults.get_or_create(&FaultLabel(code)).inc();
            self.session.close(code);
        }
        // A shutdown does not abort the connection, because the net thread itself limits how long
        // clients may still read.
        self.is_aborted |= self.reply_stall.since().is_some() && code != FaultCode::ShuttingDown;
    }

    /// What the driver must report about the socket. `None` if the connection has ended. In this
    /// case the connection has left the admission queue and has returned its memory to the budgets,
    /// and the caller must drop it.
    pub(super) fn interest(&mut self, context: &mut NetContext) -> Option<SocketInterest> {
        let progress = self.session.progress();
        let is_done = progress.is_closed
            || self.is_half_closed && progress.in_flight == 0 && !self.is_waiting();
        // While replies are unsent, buffered frames may still cause further replies.
        if is_done && self.session.outgoing().is_empty() {
            self.session.end_output();
        }
        if self.is_aborted || is_done && self.session.outgoing().is_empty() {
            if let WaitReason::Queued(key, _) = self.wait_reason {
                context.admission.leave_queue(key);
            }
            context.admission.update_usage(self.reported_usage, BufferUsage::default());
            context.admission.update_paused(self.is_paused_for_memory, false);
            return None;
        }
        self.report_usage(&mut context.admission);
        let wants_input = self.wants_input(context);
        let is_paused = wants_input && self.free_input_bytes(context) == 0;
        context.admission.update_paused(self.is_paused_for_memory, is_paused);
        self.is_paused_for_memory = is_paused;
        let input = if wants_input && !is_paused {
            context.admission.input_mode()
        } else {
            InputMode::Paused
        };
        Some(SocketInterest { input, output: self.is_socket_full })
    }

    /// How many bytes may be read from the socket now.
    pub(super) fn read_limit(&self, context: &NetContext) -> usize {
        if self.wants_input(context) { self.free_input_bytes(context) } else { 0 }
    }

    /// The next deadline, and the fault that is sent to the client when it passes.
    pub(super) fn next_deadline(&self, context: &NetContext) -> (Instant, FaultCode) {
        let progress = self.session.progress();
        let limits = &context.limits;
        if !progress.is_handshake_done {
            let spare = self.spare.as_deref();
            let timeout = SpareConnection::handshake_timeout(spare, limits.handshake_timeout);
            let fault =
                spare.map_or(FaultCode::HandshakeTimeout, |_| FaultCode::TooManyConnections);
            return (self.opened + timeout, fault);
        }
        if let Some(since) = self.waits_for_client_since() {
            return (since + limits.frame_timeout, FaultCode::IdleTimeout);
        }
        if progress.in_flight > 0 || self.is_waiting() {
            // The frontend enforces the deadlines of the requests. Check again later.
            return (context.now + limits.idle_timeout, FaultCode::IdleTimeout);
        }
        (self.last_activity + limits.idle_timeout, FaultCode::IdleTimeout)
    }

    /// Processes the request that waited in the admission queue, because there is capacity for it
    /// now.
    pub(super) fn admit_from_queue(&mut self, context: &mut NetContext) {
        let WaitReason::Queued(_, since_us) = self.wait_reason else {
            unreachable!("only a queued connection is admitted from the queue")
        };
        self.wait_reason = WaitReason::NotWaiting;
        self.process_requests(context, Some(since_us));
    }

    /// The buffer usage in bytes.
    pub(super) fn buffer_usage(&self) -> BufferUsage {
        self.reported_usage
    }

    /// Whether the client is slow to send a frame or to read its replies.
    pub(super) fn is_slow(&self, now: Instant) -> bool {
        self.waits_for_client_since().is_some_and(|since| now >= since + SLOW_AFTER)
    }

    /// Whether the connection is not read because memory is short.
    pub(super) fn is_paused_for_memory(&self) -> bool {
        self.is_paused_for_memory
    }

    fn is_waiting(&self) -> bool {
        self.wait_reason != WaitReason::NotWaiting
    }

    /// Since when the connection has been waiting for the rest of a frame, or for the client to
    /// read its replies.
    fn waits_for_client_since(&self) -> Option<Instant> {
        self.frame_started.into_iter().chain(self.reply_stall.since()).min()
    }

    /// Whether the connection could process more requests.
    fn wants_input(&self, context: &NetContext) -> bool {
        let progress = self.session.progress();
        let unsent = self.session.outgoing().len();
        let replies_fit = unsent == 0 || unsent < reply_bytes_max(context);
        let has_ended = progress.is_closed || self.is_half_closed || self.is_aborted;
        replies_fit && !has_ended && !self.is_waiting() && !progress.is_at_frame_limit
    }

    /// How many bytes may be read at once. If the buffered bytes already use the connection's share
    /// of the memory, the result is 0.
    fn free_input_bytes(&self, context: &NetContext) -> usize {
        let share = context.admission.input_share(self.sends_small_requests);
        share.saturating_sub(self.session.progress().buffered).min(READ_BYTES_MAX)
    }

    fn process_input(&mut self, bytes: &[u8], context: &mut NetContext) {
        self.session.receive(bytes, &mut context.admission.read_buffer);
        self.is_half_closed |= self.session.progress().has_input_ended;
        self.process_requests(context, None);
    }

    /// Passes complete frames to the frontend until there is no capacity. If the first request was
    /// admitted from the queue, `queued_since_us` is the time when it started to wait. Such a
    /// request is processed without another check of the capacity.
    fn process_requests(&mut self, context: &mut NetContext, mut queued_since_us: Option<u64>) {
        if self.wait_reason == WaitReason::OwnReplies {
            self.wait_reason = WaitReason::NotWaiting;
        }
        let mut has_processed = false;
        while !self.is_waiting() {
            if queued_since_us.is_none()
                && let Some(cost) = self.session.next_request_cost()
            {
                self.sends_small_requests = is_small(cost);
                self.wait_reason = self.check_admission(context, cost);
            }
            if self.is_waiting() || !self.process_event(context, queued_since_us.take()) {
                break;
            }
            has_processed = true;
        }
        self.session.return_buffer(&mut context.admission.read_buffer);
        let progress = self.session.progress();
        let is_partial = progress.buffered > 0 && !progress.is_at_frame_limit && !self.is_waiting();
        self.frame_started = match self.frame_started {
            _ if !is_partial => None,
            // If no frame was processed, this is still the same incomplete frame, even if more
            // bytes have arrived.
            Some(since) if !has_processed => Some(since),
            _ => Some(context.now),
        };
        self.report_usage(&mut context.admission);
    }

    /// Processes the next frame. Returns `false` if there is none, or if it is invalid.
    fn process_event(&mut self, context: &mut NetContext, queued_since_us: Option<u64>) -> bool {
        let requests = &mut context.requests;
        if !self.refresh_login(requests) {
            return false;
        }
        match self.session.next_event() {
            Ok(SessionEvent::Request { correlation, budget_ms, items, texts }) => {
                failpoint::reach(Point::NetFrame);
                let now_us = requests.now_us();
                let arrived_us = queued_since_us.unwrap_or(now_us);
                let connection = self.id;
                let operation = items.operation();
                let target = ReplyTarget { connection, correlation, operation, arrived_us };
                let login = self.login.as_ref().expect("a session without a login has no requests");
                let waited_ms = now_us.saturating_sub(arrived_us) / 1000;
                requests.submit(login, target, (items, texts), budget_ms, waited_ms);
            }
            Ok(SessionEvent::Hello { name, token }) => {
                tracing::debug!(connection = self.id, name, "handshake received");
                match requests.accounts().log_in(token) {
                    Ok(login) => {
                        if self.spare.as_mut().is_some_and(|it| !it.admit(&name, login.account())) {
                            self.session.close(FaultCode::TooManyConnections);
                            return false;
                        }
                        self.login = Some(login);
                    }
                    Err(error) => {
                        self.refuse_login(error, requests);
                        return false;
                    }
                }
                let published = requests.published();
                let leader = NodeId(published.leader());
                let address = requests.client_address(leader);
                self.session.send_welcome(leader, &address, published.applied().time_ms);
            }
            Ok(SessionEvent::Retired { request, items }) => requests.count_retired(request, items),
            Ok(SessionEvent::Ping) => {}
            Ok(SessionEvent::NeedsInput | SessionEvent::AtFrameLimit) => return false,
            Err(fault) => {
                requests.metrics().faults.get_or_create(&FaultLabel(fault.code())).inc();
                tracing::debug!(connection = self.id, %fault, "closing after a protocol error");
                return false;
            }
        }
        true
    }

    /// Applies changes of the accounts. If the token was revoked, ends the session, which then
    /// drops all replies, and returns `false`.
    #[inline]
    fn refresh_login(&mut self, requests: &RequestExchange) -> bool {
        match self.login.as_mut().map(|login| requests.accounts().refresh(login)) {
            Some(Err(error)) => {
                self.refuse_login(error, requests);
                return false;
            }
            Some(Ok(true)) => self.account_changed_us = Some(requests.now_us()),
            Some(Ok(false)) | None => {}
        }
        true
    }

    /// Ends the session, because the token is missing, unknown or revoked.
    fn refuse_login(&mut self, error: LoginError, requests: &RequestExchange) {
        tracing::debug!(connection = self.id, %error, "closing after a refused token");
        let metrics = requests.metrics();
        let code = FaultCode::CredentialsRefused;
        metrics.logins_refused.inc();
        metrics.faults.get_or_create(&FaultLabel(code)).inc();
        self.login = None;
        let reason = match metrics.identity.get() {
            Some(node) if matches!(error, LoginError::MissingToken) => {
                with_cluster(&error.to_string(), node.cluster)
            }
            _ => error.to_string(),
        };
        self.session.reject(code, &reason);
    }

    /// What the next complete request must wait for.
    fn check_admission(&self, context: &mut NetContext, cost: RequestCost) -> WaitReason {
        let in_flight = self.session.progress().in_flight_cost;
        let reply_bytes = in_flight.reply_bytes + self.session.outgoing().len();
        let items_max = context.limits.connection_items_max;
        let exceeds_items = in_flight.items > 0 && in_flight.items + cost.items > items_max;
        let exceeds_bytes =
            reply_bytes > 0 && reply_bytes + cost.reply_bytes > reply_bytes_max(context);
        if exceeds_items || exceeds_bytes {
            return WaitReason::OwnReplies;
        }
        let frontend = context.requests.frontend();
        match context.admission.try_admit(self.id, in_flight.items, cost, frontend) {
            Ok(()) => WaitReason::NotWaiting,
            Err(key) => WaitReason::Queued(key, context.requests.now_us()),
        }
    }

    /// Reports the current buffer usage to the thread's memory budgets.
    fn report_usage(&mut self, admission: &mut ConnectionAdmission) {
        let usage = self.session.progress().usage;
        admission.update_usage(std::mem::replace(&mut self.reported_usage, usage), usage);
    }
}

/// How many bytes the replies of one connection may use now.
fn reply_bytes_max(context: &NetContext) -> usize {
    context.limits.reply_bytes_max.min(context.admission.reply_share())
}
