//! One connection of the Redis port or the HTTP port, without its socket: its session, its current
//! batch, its limits and its deadlines.
//!
//! Many Redis libraries write a whole pipeline before they read the first reply. So a connection
//! continues to read while replies are unread, until they exceed the limit of the thread.

use std::time::{Duration, Instant};

use bytes::BytesMut;
use sluice_access::role::Permission;

use super::frames::{AnsweredFrame, ItemOwner, SharedFrames};
use super::tls_records::TlsRecords;
use crate::command::{AnswerTexts, BatchReply, CommandProgress, ForwardedBatch, RefusalTexts};
use crate::link::{AdapterPort, ConnectionSlot, PortLink};
use crate::session::{PortSession, SessionInput, SessionNeed};

/// The socket is not read while this many bytes wait, unless they are one long request.
const INPUT_BYTES_MAX: usize = 32 * 1024;

/// A connection may always have this many bytes of unread replies.
const UNREAD_BYTES_MIN: usize = 4 * 1024;

/// A connection frees its buffers when it has made no progress for this long.
const SHRINK_AFTER: Duration = Duration::from_secs(1);

/// A closing port ends an HTTP connection unannounced only after this time without a request.
/// On a busy connection, the next request may be on its way.
const QUIET_BEFORE_CLOSE: Duration = Duration::from_millis(250);

/// What all connections of a net thread use.
pub(super) struct PortContext<'a> {
    pub(super) link: &'a PortLink,
    pub(super) now: Instant,
    pub(super) frames: SharedFrames,
    pub(super) refusals: RefusalTexts,
    /// For each adapter thread, the batches of this turn.
    pub(super) forwarded: Vec<Vec<ForwardedBatch>>,
    /// The waiting input and the unread replies of all connections, in bytes.
    pub(super) input_bytes: usize,
    pub(super) unread_bytes: usize,
    /// The requests of each [`AdapterPort`] that the metrics still lack.
    pub(super) requests: [u64; 2],
    /// The same for the requests that were answered without an adapter thread.
    pub(super) direct_replies: u64,
    pub(super) is_stopping: bool,
}

impl PortContext<'_> {
    /// All net threads share the counters, so each writes to them only once in a turn.
    pub(super) fn report_requests(&mut self) {
        let metrics = &self.link.node.metrics;
        let [redis, http] = std::mem::take(&mut self.requests);
        let direct = std::mem::take(&mut self.direct_replies);
        for (counter, count) in [
            (&metrics.redis_requests, redis),
            (&metrics.http_requests, http),
            (&metrics.requests_direct, direct),
        ] {
            if count > 0 {
                counter.inc_by(count);
            }
        }
    }
}

pub(super) struct PortConnection<'a> {
    id: u64,
    port: AdapterPort,
    session: Box<dyn PortSession + 'a>,
    tls: Option<TlsRecords>,
    need: SessionNeed,
    input: BytesMut,
    /// How many bytes of the session's output are sent, if the connection has no TLS.
    written: usize,
    /// When the current batch started. `None` if there is none.
    batch_started: Option<Instant>,
    /// The commands of a batch whose items are in frames, and how many lack their answer.
    progress: Vec<CommandProgress>,
    unanswered: usize,
    /// The shares of this connection in the fields of the context with these names.
    input_bytes: usize,
    unread_bytes: usize,
    /// When the client last completed a request, started one, or read replies.
    last_progress: Instant,
    logged_out_since: Option<Instant>,
    is_shrunk: bool,
    is_half_closed: bool,
    pub(super) is_socket_full: bool,
    pub(super) is_aborted: bool,
    _slot: ConnectionSlot,
}

impl<'a> PortConnection<'a> {
    pub(super) fn new(
        id: u64,
        port: AdapterPort,
        session: Box<dyn PortSession + 'a>,
        tls: Option<TlsRecords>,
        slot: ConnectionSlot,
        now: Instant,
    ) -> Self {
        let mut connection = Self {
            id,
            port,
            session,
            tls,
            need: SessionNeed::Step,
            input: BytesMut::new(),
            written: 0,
            batch_started: None,
            progress: Vec::new(),
            unanswered: 0,
            input_bytes: 0,
            unread_bytes: 0,
            last_progress: now,
            logged_out_since: None,
            is_shrunk: true,
            is_half_closed: false,
            is_socket_full: false,
            is_aborted: false,
            _slot: slot,
        };
        // A request may have arrived together with the end of the handshake.
        connection.append(&[]);
        connection
    }

    /// Takes bytes from the socket. None mean that the client has closed its sending side.
    pub(super) fn receive(&mut self, bytes: &[u8], now: Instant) {
        self.is_half_closed |= bytes.is_empty();
        if self.need == SessionNeed::Close {
            return;
        }
        if self.need == SessionNeed::NextRequest && !self.is_socket_full {
            self.last_progress = now;
        }
        self.need = SessionNeed::Step;
        self.is_shrunk = false;
        self.append(bytes);
    }

    /// Lets the session make one step, and passes its new batch on.
    pub(super) fn step(&mut self, context: &mut PortContext) {
        if !self.may_step(context) || self.need == SessionNeed::NextRequest {
            return self.encrypt();
        }
        let now = context.now;
        let output_len = self.session.outgoing().len();
        let deadline = self.last_progress + context.link.node.limits.request_timeout;
        let bytes = &mut self.input;
        let has_ended = self.is_half_closed;
        self.need = self.session.step(SessionInput { bytes, has_ended, deadline, now });
        if self.session.outgoing().len() > output_len {
            self.last_progress = now;
            self.is_shrunk = false;
        }
        if self.input.is_empty() && self.input.try_reclaim(4 * INPUT_BYTES_MAX) {
            self.input = BytesMut::new();
        }
        let since = self.logged_out_since.unwrap_or(now);
        self.logged_out_since = self.session.needs_login().then_some(since);
        self.encrypt();
        self.start_batch(context);
    }

    /// Takes the answers to some of its commands. They begin at the item `first` of their frame.
    pub(super) fn answer(
        &mut self,
        owners: &[ItemOwner],
        (answered, mut first): (&AnsweredFrame<'_>, usize),
        context: &mut PortContext,
    ) {
        let (_, batch) = self.session.batch().expect("a batch waits for all its answers");
        for owner in owners {
            let answers = &answered.answers[first..][..owner.item_count];
            let texts = AnswerTexts { of_frame: answered.texts, first };
            let command = batch.direct(owner.command);
            self.progress[owner.command] =
                command.progress_after(answers, texts, &mut context.refusals);
            first += owner.item_count;
        }
        self.unanswered -= owners.len();
        if self.unanswered > 0 {
            return;
        }
        let lacks_answer = |it: &CommandProgress| !matches!(it, CommandProgress::Answered(_));
        if self.progress.iter().any(lacks_answer) {
            // Redis libraries repeat no command.
            if matches!(self.port, AdapterPort::Http) {
                CommandProgress::release_answers(&mut self.progress);
            }
            if self.progress.iter().any(lacks_answer) {
                return self.forward(context);
            }
        }
        let mut progress = std::mem::take(&mut self.progress);
        context.direct_replies += if answered.is_own { progress.len() as u64 } else { 0 };
        self.complete(&mut progress.drain(..).filter_map(CommandProgress::into_reply), context.now);
        self.progress = progress;
    }

    /// Takes the replies to the commands that an adapter thread has had.
    pub(super) fn complete_forwarded(&mut self, replies: Vec<BatchReply>, now: Instant) {
        if self.progress.is_empty() {
            return self.complete(&mut replies.into_iter(), now);
        }
        let all = std::mem::take(&mut self.progress).into_iter();
        let mut all = all.filter_map(|progress| match progress {
            CommandProgress::Forwarded(index) => Some(replies[index].clone()),
            other => other.into_reply(),
        });
        self.complete(&mut all, now);
    }

    fn complete(&mut self, replies: &mut dyn Iterator<Item = BatchReply>, now: Instant) {
        if !self.session.complete(replies) {
            self.need = SessionNeed::Close;
        }
        self.batch_started = None;
        self.last_progress = now;
        self.is_shrunk = false;
        self.encrypt();
    }

    /// The bytes to send now.
    pub(super) fn outgoing(&self) -> &[u8] {
        if self.is_socket_full || self.is_aborted { &[] } else { self.unsent() }
    }

    pub(super) fn mark_sent(&mut self, bytes: usize, now: Instant) {
        if let Some(tls) = &mut self.tls {
            tls.mark_written(bytes);
        } else {
            self.written += bytes;
            // Each byte is moved at most once on average.
            let output = self.session.output();
            if 2 * self.written >= output.len() {
                output.drain(..std::mem::take(&mut self.written));
            }
        }
        self.is_socket_full = !self.unsent().is_empty();
        if !self.is_socket_full {
            self.session.mark_all_sent();
        }
        if bytes > 0 && self.unread_bytes > 0 {
            self.last_progress = now;
        }
    }

    /// Ends the turn of this connection. Returns `false` if the caller must drop it.
    pub(super) fn settle(&mut self, context: &mut PortContext) -> bool {
        use SessionNeed::{Close, NextRequest, RestOfRequest};
        let lacks_input = matches!(self.need, NextRequest | RestOfRequest)
            && (self.is_half_closed || self.close_at(context).is_some_and(|at| at <= context.now));
        let is_done = (self.need == Close || lacks_input) && self.batch_started.is_none();
        if let Some(tls) = self.tls.as_mut().filter(|it| is_done && it.outgoing().is_empty()) {
            tls.end_output();
            self.need = Close;
            self.last_progress = context.now;
        }
        let is_late = self.deadline(context).is_some_and(|deadline| deadline <= context.now);
        if is_late {
            tracing::debug!(connection = self.id, "closing a slow or idle connection");
        }
        let has_ended = self.is_aborted || is_late || is_done && self.unsent().is_empty();
        if !self.is_shrunk && context.now >= self.last_progress + SHRINK_AFTER {
            self.input = BytesMut::from(&self.input[..]);
            self.is_shrunk = true;
            self.progress.shrink_to(1);
            self.session.shrink();
        }
        context.input_bytes -= self.input_bytes;
        context.unread_bytes -= self.unread_bytes;
        self.input_bytes = if has_ended { 0 } else { self.input.len() };
        self.unread_bytes = if has_ended { 0 } else { self.unsent().len() };
        context.input_bytes += self.input_bytes;
        context.unread_bytes += self.unread_bytes;
        !has_ended
    }

    /// Whether the connection needs another turn, even without an input.
    pub(super) fn has_work(&self, context: &PortContext) -> bool {
        self.need == SessionNeed::Step && self.may_step(context) || !self.outgoing().is_empty()
    }

    /// Records that another thread has something for the session.
    pub(super) fn wake(&mut self) {
        let may_be_subscriber =
            matches!((self.port, self.need), (AdapterPort::Redis, SessionNeed::NextRequest));
        if self.need == SessionNeed::Worker || may_be_subscriber {
            self.need = SessionNeed::Step;
        }
    }

    /// How many bytes may be read from the socket now.
    pub(super) fn read_limit(&self, context: &PortContext) -> usize {
        let has_ended = self.is_half_closed || self.need == SessionNeed::Close;
        let is_paused = has_ended || context.is_stopping && matches!(self.port, AdapterPort::Redis);
        match self.input.len() {
            _ if is_paused => 0,
            len @ ..INPUT_BYTES_MAX => INPUT_BYTES_MAX - len,
            len => self.session.long_request_bytes_max().saturating_sub(len).min(INPUT_BYTES_MAX),
        }
    }

    /// When the connection needs a turn at the latest.
    pub(super) fn next_check(&self, context: &PortContext) -> Option<Instant> {
        let shrink_at = (!self.is_shrunk).then(|| self.last_progress + SHRINK_AFTER);
        let close_at = self.close_at(context).filter(|at| *at > context.now);
        self.deadline(context).into_iter().chain(shrink_at).chain(close_at).min()
    }

    /// When a closing port stops waiting for input. Redis cannot announce the end of a connection,
    /// so a wait would not help its clients.
    fn close_at(&self, context: &PortContext) -> Option<Instant> {
        match self.port {
            _ if !context.is_stopping => None,
            AdapterPort::Redis => Some(context.now),
            AdapterPort::Http => {
                self.input.is_empty().then(|| self.last_progress + QUIET_BEFORE_CLOSE)
            }
        }
    }

    fn deadline(&self, context: &PortContext) -> Option<Instant> {
        let limits = &context.link.node.limits;
        let patience = match self.need {
            _ if self.is_socket_full => Some(limits.request_timeout),
            _ if self.batch_started.is_some() => None,
            SessionNeed::RestOfRequest => Some(limits.request_timeout),
            SessionNeed::NextRequest => self.session.idle_max(),
            SessionNeed::Step | SessionNeed::Worker | SessionNeed::Close => None,
        };
        let login = self.logged_out_since.map(|since| since + limits.handshake_timeout);
        patience.map(|time| self.last_progress + time).into_iter().chain(login).min()
    }

    /// A connection may have as many unread bytes as are still free, so it cannot take all.
    fn may_step(&self, context: &PortContext) -> bool {
        if self.batch_started.is_some() || self.need == SessionNeed::Close || self.is_aborted {
            return false;
        }
        let free = context.link.node.limits.reply_bytes_max.saturating_sub(context.unread_bytes);
        let unread = self.unsent().len();
        unread < UNREAD_BYTES_MIN || unread < free && self.session.may_buffer_replies()
    }

    fn start_batch(&mut self, context: &mut PortContext) {
        let Some((login, batch)) = self.session.batch() else { return };
        self.batch_started = Some(context.now);
        context.requests[self.port as usize] += batch.len() as u64;
        if batch.is_direct() && login.account().check(Permission::Buy).is_ok() {
            self.progress.resize_with(batch.len(), || CommandProgress::Open);
            let is_added =
                |index: &usize| context.frames.add(self.id, *index, batch.direct(*index));
            self.unanswered = (0..batch.len()).filter(is_added).count();
        }
        if self.unanswered == 0 {
            self.forward(context);
        }
    }

    fn forward(&mut self, context: &mut PortContext) {
        let batch = self.session.batch().expect("the connection has a batch");
        let started = self.batch_started.expect("the batch has started");
        let forwarded = ForwardedBatch::new(self.id, batch, &mut self.progress, started);
        context.forwarded[context.link.worker_of(self.id)].push(forwarded);
    }

    fn append(&mut self, bytes: &[u8]) {
        let Some(tls) = &mut self.tls else { return self.input.extend_from_slice(bytes) };
        tls.decrypt(bytes, &mut self.input);
        self.is_half_closed |= tls.has_input_ended;
    }

    fn encrypt(&mut self) {
        if let Some(tls) = &mut self.tls {
            tls.encrypt(self.session.outgoing());
            self.session.output().clear();
            if tls.has_output_ended {
                self.need = SessionNeed::Close;
            }
        }
    }

    fn unsent(&self) -> &[u8] {
        match &self.tls {
            Some(tls) => tls.outgoing(),
            None => &self.session.outgoing()[self.written..],
        }
    }
}
