//! The background task of a consumer. It fetches events ahead, sends acknowledgements, reports
//! failed deliveries, and sends heartbeats while the application works.
//!
//! At most one request of each kind is in flight. Lost requests are sent again, which is safe
//! because all of them are idempotent. The task ends when the consumer is closed or dropped, when
//! its group no longer exists, or when its account has lost the group. Deliberately not here: the
//! state of the deliveries ([`super::tracker`]).

use std::future::{pending, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::Status;
use sluice_protocol::consumer_request::{AckItem, NakItem};
use sluice_protocol::group::{GroupName, JoinOrSeekItem};
use sluice_protocol::limits::EVENTS_MAX;
use sluice_protocol::operation::{Operation, RequestItems};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::error::ConsumeError;
use super::shared::ConsumerShared;
use super::tracker::ConsumerNotice;
use super::tracker::fetches::{FetchAction, PendingFetch};
use crate::call::{CallFailure, CallReply, CallRequest};
use crate::client::Client;
use crate::connection::{ConnectionHandle, Route};
use crate::error::Error;
use crate::outcome::InvalidField;
use crate::retry_policy::{Attempts, Idempotency, NotDoneReason, RetryDecision};

/// The next fetch is sent while fewer events than this are ready. So one batch is ready while the
/// application processes another.
pub(super) const FETCH_AHEAD: usize = EVENTS_MAX;

/// The longest time that a fetch waits at the server for new events. The consumer cannot
/// distinguish this wait from a leader that hangs, so a longer wait would delay the search for a
/// new leader.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The shortest reply timeout, even if the client's deadline is shorter. With a shorter timeout,
/// the driver would repeat requests that are only slow, and the server would do the work twice.
const REPLY_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// The delay before acknowledgements that the server did not accept are sent again. It is also the
/// shortest pause between two reports of failed deliveries.
const RESEND_DELAY: Duration = Duration::from_millis(10);

/// The delay after an error that a quick retry cannot fix, for example if no server accepts this
/// client.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The shortest and the longest interval between checks for deliveries that the application has
/// kept for too long.
const TIMEOUT_CHECK_MIN: Duration = Duration::from_millis(10);
const TIMEOUT_CHECK_MAX: Duration = Duration::from_secs(1);

/// A request in flight.
type ReplyFuture = Pin<Box<dyn Future<Output = Result<CallReply, CallFailure>> + Send>>;

/// The requests of one kind. At most one of them is in flight.
struct RequestSlot {
    attempts: Attempts,
    in_flight: Option<ReplyFuture>,
    /// The next request is not sent before this time.
    not_before: Instant,
}

impl RequestSlot {
    fn new() -> Self {
        Self {
            attempts: Attempts::new(Idempotency::Inherent, 0),
            in_flight: None,
            not_before: Instant::now(),
        }
    }

    /// Returns whether a request may be sent now.
    fn is_free(&self, now: Instant) -> bool {
        self.in_flight.is_none() && self.not_before <= now
    }

    /// Returns the time at which the next request may be sent, or `None` if a request is in flight
    /// or this time has already come.
    fn free_at(&self, now: Instant) -> Option<Instant> {
        (self.in_flight.is_none() && self.not_before > now).then_some(self.not_before)
    }

    /// Waits for the result of the request in flight. Never returns if there is none.
    async fn completion(&mut self) -> Result<CallReply, CallFailure> {
        let result = match &mut self.in_flight {
            Some(reply) => poll_fn(|context| reply.as_mut().poll(context)).await,
            None => pending().await,
        };
        self.in_flight = None;
        result
    }
}

/// The purpose of the current fetch request.
enum FetchRequestKind {
    Events(Box<PendingFetch>),
    Join,
}

/// The state of the background task. [`Self::run`] drives it until the consumer ends.
pub(super) struct ConsumerDriver {
    client: Client,
    connection: Arc<ConnectionHandle>,
    shared: Arc<ConsumerShared>,
    group_name: GroupName,
    session_timeout: Duration,
    ack_interval: Duration,
    fetch: RequestSlot,
    fetch_kind: FetchRequestKind,
    ack: RequestSlot,
    /// The acknowledgements in flight.
    sent_acks: Vec<AckItem>,
    /// The time at which acknowledgements are sent, even if there are only a few.
    ack_at: Option<Instant>,
    nak: RequestSlot,
    /// The failed deliveries whose reports are in flight.
    sent_naks: Vec<NakItem>,
    /// The group has removed this member, so the member must join again.
    must_rejoin: bool,
    /// The time of the last fetch. Each fetch also serves as a heartbeat.
    last_heartbeat_at: Instant,
    last_reply_at: Instant,
    /// Whether the application was informed that no server answers.
    outage_reported: bool,
}

impl ConsumerDriver {
    pub(super) fn new(
        client: Client,
        shared: Arc<ConsumerShared>,
        group_name: GroupName,
        session_timeout: Duration,
        ack_interval: Duration,
    ) -> Self {
        let now = Instant::now();
        Self {
            connection: Arc::new(client.open_connection(Route::Leader)),
            client,
            shared,
            group_name,
            session_timeout,
            ack_interval,
            fetch: RequestSlot::new(),
            fetch_kind: FetchRequestKind::Join,
            ack: RequestSlot::new(),
            sent_acks: Vec::new(),
            ack_at: None,
            nak: RequestSlot::new(),
            sent_naks: Vec::new(),
            must_rejoin: false,
            last_heartbeat_at: now,
            last_reply_at: now,
            outage_reported: false,
        }
    }

    /// Runs until the consumer is closed or fails.
    pub(super) async fn run(mut self, redeliver_after: Duration) {
        let timeout_check_interval =
            (redeliver_after / 16).clamp(TIMEOUT_CHECK_MIN, TIMEOUT_CHECK_MAX);
        let mut timeout_check_at = Instant::now() + timeout_check_interval;
        let shared = Arc::clone(&self.shared);
        let error = loop {
            let now = Instant::now();
            shared.tracker().wake_if_ready(now);
            if timeout_check_at <= now {
                shared.tracker().fail_timed_out(now);
                timeout_check_at = now + timeout_check_interval;
            }
            self.send_due(now);
            if shared.tracker().is_closing {
                self.leave().await;
                break None;
            }
            let timeout_check = shared.tracker().has_outstanding().then_some(timeout_check_at);
            let timer = [timeout_check, self.next_timer(now)].into_iter().flatten().min();
            let error = tokio::select! {
                result = self.fetch.completion() => self.handle_fetch_reply(result),
                result = self.ack.completion() => self.handle_ack_reply(result),
                result = self.nak.completion() => self.handle_nak_reply(result),
                () = shared.ack_counter.driver_wakeup.notified() => None,
                () = sleep_until(timer.unwrap_or(now)), if timer.is_some() => None,
            };
            if error.is_some() {
                break error;
            }
        };
        shared.tracker().end(error);
        shared.ack_counter.flush_progress.notify_waiters();
    }

    /// Returns the interval between heartbeats. The server removes a member that is silent for a
    /// whole session timeout.
    fn heartbeat_interval(&self) -> Duration {
        (self.session_timeout / 3).min(WAIT_MAX)
    }

    /// Returns the time of the next action that does not depend on an answer or on the application.
    fn next_timer(&self, now: Instant) -> Option<Instant> {
        let heartbeat = self
            .fetch
            .in_flight
            .is_none()
            .then(|| self.last_heartbeat_at + self.heartbeat_interval());
        let slots = [&self.fetch, &self.ack, &self.nak].map(|slot| slot.free_at(now));
        let redelivery = self.shared.tracker().next_redelivery_at();
        let ack = self.ack_at.filter(|_| self.ack.in_flight.is_none());
        slots.into_iter().chain([heartbeat, redelivery, ack]).flatten().filter(|at| *at > now).min()
    }

    /// Sends all requests that are due.
    fn send_due(&mut self, now: Instant) {
        if self.fetch.is_free(now) {
            self.send_fetch(now);
        }
        if self.nak.is_free(now) && !self.must_rejoin {
            let mut tracker = self.shared.tracker();
            self.sent_naks = tracker.next_naks();
            let texts = tracker.nak_texts(&self.sent_naks);
            drop(tracker);
            if !self.sent_naks.is_empty() {
                let mut request = CallRequest::batch(RequestItems::Nak(&self.sent_naks));
                if !texts.is_empty() {
                    let mut bytes = Vec::new();
                    texts.encode(self.sent_naks.len(), &mut bytes);
                    request.texts = bytes.into();
                }
                self.nak.in_flight = Some(self.start_request(request));
            }
        }
        if self.ack.is_free(now) && !self.must_rejoin && self.is_time_to_ack(now) {
            self.sent_acks = self.shared.tracker().next_acks();
            self.ack_at = None;
            // The acknowledged events no longer count towards the window. So the application may be
            // able to receive more events.
            self.shared.tracker().wake();
            if !self.sent_acks.is_empty() {
                let request = CallRequest::batch(RequestItems::Ack(&self.sent_acks));
                self.ack.in_flight = Some(self.start_request(request));
            }
        }
    }

    /// Returns whether acknowledgements must be sent now. The first acknowledgement starts a timer.
    /// They are sent earlier if there are many, or if the application waits in a flush.
    fn is_time_to_ack(&mut self, now: Instant) -> bool {
        let (has_acks, has_many) = self.shared.tracker().has_acks();
        if has_acks && self.ack_at.is_none() {
            self.ack_at = Some(now + self.ack_interval);
        }
        has_many
            || self.ack_at.is_some_and(|at| at <= now)
            || self.shared.tracker().flush_waiters > 0
    }

    /// Sends a fetch if the application needs events or a heartbeat is due. If the group has
    /// removed this member, joins the group instead.
    fn send_fetch(&mut self, now: Instant) {
        if self.must_rejoin {
            let member = self.shared.tracker().assignment.member;
            let request = RequestItems::Join(&JoinOrSeekItem::new(self.group_name, member)).into();
            self.fetch_kind = FetchRequestKind::Join;
            self.fetch.in_flight = Some(self.start_request(request));
            return;
        }
        let (item, pending_fetch) = {
            let mut tracker = self.shared.tracker();
            let is_heartbeat = !tracker.wants_events(FETCH_AHEAD);
            if is_heartbeat
                && !tracker.is_assignment_stale
                && now < self.last_heartbeat_at + self.heartbeat_interval()
            {
                return;
            }
            let wait = self.heartbeat_interval().as_millis() as u32;
            tracker.next_fetch(is_heartbeat, EVENTS_MAX as u32, wait)
        };
        self.last_heartbeat_at = now;
        self.fetch_kind = FetchRequestKind::Events(Box::new(pending_fetch));
        self.fetch.in_flight = Some(self.start_request(RequestItems::Fetch(&item).into()));
    }

    /// Returns how long an answer may take.
    fn reply_timeout(&self) -> Duration {
        self.client.deadline().max(REPLY_TIMEOUT_MIN)
    }

    /// Sends a request over the consumer's own connection. The time that the request may wait at
    /// the server is added to the normal timeout.
    fn start_request(&self, request: CallRequest) -> ReplyFuture {
        let connection = Arc::clone(&self.connection);
        let deadline = Instant::now() + request.long_poll_wait() + self.reply_timeout();
        Box::pin(async move { connection.call(request, deadline).await })
    }

    fn handle_fetch_reply(
        &mut self,
        result: Result<CallReply, CallFailure>,
    ) -> Option<ConsumeError> {
        // The consumer fetches regularly. So it ends here, even if an ack was forbidden first.
        if result.as_ref().is_ok_and(CallReply::is_forbidden) {
            let request = if self.must_rejoin { Operation::Join } else { Operation::Fetch };
            return Some(Error::forbidden(request).into());
        }
        let reply = self.final_reply(result, |driver| &mut driver.fetch)?;
        let action = match (&self.fetch_kind, reply) {
            (FetchRequestKind::Events(pending_fetch), reply) => {
                let (header, events) = reply.delivery();
                self.shared.tracker().handle_fetch_reply(
                    header,
                    events,
                    reply.text_list(),
                    pending_fetch,
                )
            }
            (FetchRequestKind::Join, CallReply::Answer(answer)) => match answer.status() {
                Some(Status::Done) => {
                    let [_, epoch, partitions] = answer.numbers();
                    self.must_rejoin = false;
                    self.shared.tracker().apply_assignment(epoch, partitions);
                    FetchAction::Continue
                }
                Some(Status::Invalid) => {
                    return InvalidField::from_answer(&answer)
                        .map(ConsumeError::InvalidGroupSettings);
                }
                Some(Status::UnknownGroup) => FetchAction::End,
                _ => FetchAction::RetryLater,
            },
            _ => FetchAction::RetryLater,
        };
        match action {
            FetchAction::Continue => {}
            FetchAction::Rejoin => self.must_rejoin = true,
            // The next request is also a heartbeat, so the pause is one heartbeat interval.
            FetchAction::RetryLater => {
                self.fetch.not_before = Instant::now() + self.heartbeat_interval();
            }
            FetchAction::End => {
                return Some(ConsumeError::UnknownGroup { name: self.group_name.to_string() });
            }
        }
        // Even if no event was delivered, the server may have read past events that are not for
        // this member. The next acknowledgement moves the cursors beyond them.
        self.ack_at.get_or_insert_with(|| Instant::now() + self.ack_interval);
        None
    }

    fn handle_ack_reply(&mut self, result: Result<CallReply, CallFailure>) -> Option<ConsumeError> {
        let items = std::mem::take(&mut self.sent_acks);
        // Start the timer again, so that any acknowledgements that were lost are sent again.
        self.ack_at = Some(Instant::now() + self.ack_interval);
        let Some(CallReply::Answers(answers)) = self.final_reply(result, |driver| &mut driver.ack)
        else {
            return None;
        };
        let mut tracker = self.shared.tracker();
        let rejected = items
            .iter()
            .zip(&answers)
            .filter(|(item, answer)| !tracker.handle_ack_reply(item, answer))
            .count();
        drop(tracker);
        if rejected > 0 {
            self.ack.not_before = Instant::now() + RESEND_DELAY;
        }
        None
    }

    fn handle_nak_reply(&mut self, result: Result<CallReply, CallFailure>) -> Option<ConsumeError> {
        let items = std::mem::take(&mut self.sent_naks);
        let reply = self.final_reply(result, |driver| &mut driver.nak);
        let answers = match &reply {
            Some(CallReply::Answers(answers)) => &answers[..],
            _ => &[],
        };
        let now = Instant::now();
        self.nak.not_before = self.nak.not_before.max(now + RESEND_DELAY);
        let mut tracker = self.shared.tracker();
        for (index, item) in items.iter().enumerate() {
            tracker.handle_nak_reply(item, answers.get(index), now);
        }
        None
    }

    /// Evaluates the result of a request. Returns `None` if the request must be sent again after a
    /// pause. `slot` returns the slot of the request.
    fn final_reply(
        &mut self,
        result: Result<CallReply, CallFailure>,
        slot: fn(&mut Self) -> &mut RequestSlot,
    ) -> Option<CallReply> {
        let now = Instant::now();
        let client = self.client.clone();
        let is_unusable = matches!(result, Err(CallFailure::NoUsableServer));
        let attempts = &mut slot(self).attempts;
        let (pause, reason) = match attempts.next_step(result, Duration::MAX, client.jitter()) {
            RetryDecision::Done(reply) => {
                *attempts = Attempts::new(Idempotency::Inherent, 0);
                self.last_reply_at = now;
                self.outage_reported = false;
                return Some(reply);
            }
            RetryDecision::Pause(pause) => (pause, NotDoneReason::NotSent),
            RetryDecision::InDoubt if is_unusable => (RETRY_DELAY, NotDoneReason::NoUsableServer),
            RetryDecision::InDoubt => (RETRY_DELAY, NotDoneReason::NotSent),
            RetryDecision::NotDone(reason) => (RETRY_DELAY, reason),
        };
        slot(self).not_before = now + pause;
        if now >= self.last_reply_at + self.session_timeout && !self.outage_reported {
            self.outage_reported = true;
            let error = match client.error_for(Operation::Fetch, reason) {
                // The request was sent, but no server answered.
                Error::NotSent => Error::Unanswered,
                other => other,
            };
            let mut tracker = self.shared.tracker();
            tracker.push_notice(ConsumerNotice::Error(error.into()));
            tracker.wake();
        }
        None
    }

    /// Sends the last acknowledgements and leaves the group. Gives up at the client's deadline.
    async fn leave(&mut self) {
        let deadline = Instant::now() + self.client.deadline();
        let member = self.shared.tracker().member_item();
        let leave = async {
            loop {
                if self.ack.in_flight.is_none() {
                    self.sent_acks = self.shared.tracker().next_acks();
                    if self.sent_acks.is_empty() || self.must_rejoin {
                        break;
                    }
                    let request = CallRequest::batch(RequestItems::Ack(&self.sent_acks));
                    self.ack.in_flight = Some(self.start_request(request));
                }
                let result = self.ack.completion().await;
                self.handle_ack_reply(result);
                sleep_until(self.ack.not_before).await;
            }
            let _ = self.start_request(RequestItems::Leave(&member).into()).await;
        };
        // If the server does not receive the request, it removes the member after the session
        // timeout.
        let _ = timeout_at(deadline, leave).await;
    }
}
