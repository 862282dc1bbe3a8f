//! The life of one call: queue the request, wait, evaluate the answer, pause, and retry. If no
//! answer arrived but the request may have been executed, resolve it.
//!
//! The rules for retries are in [`crate::retry_policy`]. A call ends at its deadline. A call that
//! must be resolved gets additional time for this: the *resolve budget*.

use std::sync::atomic::Ordering;
use std::time::Duration;

use sluice_protocol::operation::{Effect, Operation, RequestItems};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId, ReservationState};
use tokio::time::{Instant, timeout};
use zerocopy::{FromBytes, Immutable, KnownLayout, Unaligned};

use super::Client;
use crate::call::{CallFailure, CallReply, CallRequest};
use crate::connection::ConnectionHandle;
use crate::error::{Error, check_remembered};
use crate::outcome::Outcome;
use crate::pauses::Jitter;
use crate::reply_channel::ReplyReceiver;
use crate::request::IdempotentRequest;
use crate::retry_policy::{Attempts, Idempotency, NotDoneReason, RetryDecision};

/// The reason why a call has no final answer.
pub(crate) enum NoFinalAnswer {
    /// The request may have been executed.
    InDoubt,
    /// The request was not executed.
    NotDone(Error),
}

/// The error of a request that can be repeated.
impl From<NoFinalAnswer> for Error {
    fn from(reason: NoFinalAnswer) -> Self {
        match reason {
            NoFinalAnswer::InDoubt => Self::Unanswered,
            NoFinalAnswer::NotDone(error) => error,
        }
    }
}

impl Client {
    /// Sends a request that can be repeated, and decodes its outcome.
    pub(crate) async fn decide<O: Outcome>(
        &self,
        item: impl Into<CallRequest>,
    ) -> Result<O, Error> {
        O::from_answer(&self.answer_to(item).await?).ok_or(Error::Unanswered)
    }

    /// Like [`Self::decide`], for a request about an id that an earlier request has introduced.
    pub(crate) async fn decide_about<O: Outcome>(
        &self,
        id: ReservationId,
        item: RequestItems<'_>,
    ) -> Result<O, Error> {
        outcome_about(id, self.answer_to(item).await)
    }

    /// Sends a request that introduces an id, and decodes its outcome. If the outcome remains
    /// unknown, resolves the id.
    pub(crate) async fn decide_or_resolve<O: Outcome>(
        &self,
        request: &impl IdempotentRequest,
    ) -> Result<O, Error> {
        let answer = self.reply_or_resolve(request).await?.answer();
        outcome_of(request, answer.ok_or(Error::Unresolved { id: request.id() })?)
    }

    /// Like [`Self::decide_or_resolve`], but returns the reply to the request or to its resolve.
    pub(crate) async fn reply_or_resolve(
        &self,
        request: &impl IdempotentRequest,
    ) -> Result<CallReply, Error> {
        let id = request.id();
        let mut attempts = request.new_attempts();
        let deadline = Instant::now() + self.deadline;
        let make_request = |attempt| request.to_request(attempt);
        match self.retry_until_final(make_request, &mut attempts, deadline).await {
            Ok(reply) => Ok(reply),
            Err(NoFinalAnswer::NotDone(error)) => Err(error),
            Err(NoFinalAnswer::InDoubt) if !request.may_resolve() => Err(Error::Unresolved { id }),
            Err(NoFinalAnswer::InDoubt) => self.resolve_in_doubt(request, attempts.number()).await,
        }
    }

    /// Sends a read, and converts each row with `view`. Returns `None` if `view` does, which means
    /// that the server has refused the read, for example because the product is unknown.
    pub(crate) async fn read<Row: FromBytes + KnownLayout + Immutable + Unaligned, T>(
        &self,
        item: RequestItems<'_>,
        view: fn(&Row) -> Option<T>,
    ) -> Result<Option<Vec<T>>, Error> {
        Ok(self.send(item).await?.rows().iter().map(view).collect())
    }

    /// Like [`Self::read`], for rows with texts.
    pub(crate) async fn read_named<Row: FromBytes + KnownLayout + Immutable + Unaligned, T>(
        &self,
        item: impl Into<CallRequest>,
        view: fn(&Row, TextFields<'_>) -> Option<T>,
    ) -> Result<Option<Vec<T>>, Error> {
        let reply = self.send(item).await?;
        Ok(reply.rows().iter().enumerate().map(|(nth, row)| view(row, reply.texts(nth))).collect())
    }

    /// Sends a request that can be repeated, and returns its final answer.
    pub(crate) async fn answer_to(&self, item: impl Into<CallRequest>) -> Result<Answer, Error> {
        self.send(item).await?.answer().ok_or(Error::Unanswered)
    }

    /// Sends a request that can be repeated, until it has a final answer. With
    /// [`ReadFrom::Any`](crate::ReadFrom::Any), a read tries the servers of the URL first.
    pub(crate) async fn send(&self, request: impl Into<CallRequest>) -> Result<CallReply, Error> {
        let request = request.into();
        let deadline = Instant::now() + self.deadline;
        if request.operation.declaration().effect == Effect::Read
            && let Some(read_router) = &self.shared.read_router
            && let Some(reply) = read_router.read(&request, deadline).await
        {
            return if reply.is_forbidden() {
                Err(Error::forbidden(request.operation))
            } else {
                Ok(reply)
            };
        }
        let mut attempts = Attempts::new(Idempotency::Inherent, 0);
        Ok(self.retry_until_final(|_| request.clone(), &mut attempts, deadline).await?)
    }

    /// Asks the server for the outcome of an id. If there is none, the server leaves a tombstone,
    /// so that a delayed request with the id cannot be executed. This step has a separate time
    /// budget, which starts now.
    async fn resolve_in_doubt(
        &self,
        request: &impl IdempotentRequest,
        attempt: u8,
    ) -> Result<CallReply, Error> {
        let id = request.id();
        let deadline = Instant::now() + self.shared.resolve_budget;
        let mut attempts = Attempts::new(Idempotency::Inherent, 0);
        let make_request = |_| request.to_resolve();
        let answer = match self.retry_until_final(make_request, &mut attempts, deadline).await {
            Ok(reply) => reply.answer().ok_or(Error::Unresolved { id })?,
            Err(_) => return Err(Error::Unresolved { id }),
        };
        if is_aborted(request, &answer) {
            return Err(Error::Aborted { id });
        }
        if request.has_new_id() {
            return Ok(CallReply::Answer(answer));
        }
        // The id has an outcome. But the id is not new, so the outcome may belong to an earlier
        // request with other parameters. So the client sends the original request again. It cannot
        // take units a second time, and the ledger compares its parameters with the stored ones.
        let mut attempts = Attempts::after_resolve(attempt);
        let make_request = |attempt| request.to_request(attempt);
        let result = self.retry_until_final(make_request, &mut attempts, deadline).await;
        result.map_err(|_| Error::Unresolved { id })
    }

    /// Sends the request again and again, with a pause between the attempts, until there is a final
    /// reply or the deadline has passed.
    pub(crate) async fn retry_until_final(
        &self,
        make_request: impl Fn(u8) -> CallRequest,
        attempts: &mut Attempts,
        deadline: Instant,
    ) -> Result<CallReply, NoFinalAnswer> {
        loop {
            let leader_generation = self.leader_generation();
            let mut request = make_request(attempts.number());
            let operation = request.operation;
            if attempts.is_untried() && self.skips(operation) {
                return Err(NoFinalAnswer::NotDone(self.server_failures().into()));
            }
            if let Some(trace) = self.trace_for(operation) {
                request.add_trace(trace);
            }
            let result = self.pick_connection().call(request, deadline).await;
            match attempts.next_step(
                result,
                deadline.saturating_duration_since(Instant::now()),
                self.jitter(),
            ) {
                RetryDecision::Done(reply) => return Ok(reply),
                RetryDecision::Pause(pause) => {
                    self.wait_before_retry(pause, leader_generation).await;
                }
                RetryDecision::InDoubt => return Err(NoFinalAnswer::InDoubt),
                RetryDecision::NotDone(reason) => {
                    return Err(NoFinalAnswer::NotDone(self.error_for(operation, reason)));
                }
            }
        }
    }

    /// Returns the number of leader changes that this client has seen.
    pub(crate) fn leader_generation(&self) -> u64 {
        self.shared.context.router.leader_generation()
    }

    /// Waits before a retry. Returns early if a new leader is found, because a pause that the old
    /// leader requested does not apply to the new one.
    pub(crate) async fn wait_before_retry(&self, pause: Duration, leader_generation: u64) {
        // The retry follows in both cases, so the result is ignored.
        let _ =
            timeout(pause, self.shared.context.router.wait_for_new_leader(leader_generation)).await;
    }

    /// Queues a request for the leader. Waits for a free place in the queue if necessary.
    pub(crate) async fn enqueue(
        &self,
        request: CallRequest,
        deadline: Instant,
    ) -> Result<ReplyReceiver, CallFailure> {
        self.pick_connection().enqueue(request, deadline).await
    }

    /// Selects a connection round-robin. Skips connections that fail to connect, unless all do.
    fn pick_connection(&self) -> &ConnectionHandle {
        let connections = &self.shared.connections;
        let start = self.shared.next_connection.fetch_add(1, Ordering::Relaxed);
        (0..connections.len())
            .map(|offset| &connections[start.wrapping_add(offset) % connections.len()])
            .find(|connection| !connection.is_failing())
            .unwrap_or(&connections[start % connections.len()])
    }

    /// Returns the error for a call that was not executed, and notices an outage.
    pub(crate) fn error_for(&self, request: Operation, reason: NotDoneReason) -> Error {
        self.watch_for_leader();
        let failures = || match self.leader() {
            // The connection is open, but had no capacity for the call before its deadline.
            Some(_) => Vec::new(),
            None => self.server_failures(),
        };
        match reason {
            NotDoneReason::Busy { retry_after_ms } => Error::Busy { retry_after_ms },
            NotDoneReason::Full { retry_after_ms } => Error::Full { retry_after_ms },
            NotDoneReason::NeedsUpgrade => Error::NeedsUpgrade,
            NotDoneReason::Forbidden => Error::forbidden(request),
            NotDoneReason::NotLeader => match failures() {
                failures if failures.is_empty() => Error::NotLeader,
                failures => Error::from(failures),
            },
            NotDoneReason::NotSent => Error::from(failures()),
            // Another connection may still be open, for example after the token was revoked.
            NotDoneReason::NoUsableServer => Error::from(self.server_failures()),
            NotDoneReason::RuntimeStopped => Error::RuntimeStopped,
        }
    }

    pub(crate) fn jitter(&self) -> &Jitter {
        &self.shared.context.jitter
    }

    pub(crate) fn resolve_budget(&self) -> Duration {
        self.shared.resolve_budget
    }

    /// Returns the number of items that the servers of all connections accept in one frame of this
    /// kind.
    pub(crate) fn batch_items_max(&self, kind: Operation) -> usize {
        self.shared
            .connections
            .iter()
            .map(|connection| connection.batch_items_max(kind))
            .min()
            .expect("a client has at least one connection")
    }

    /// Like [`Self::batch_items_max`], for the bytes of a frame with texts.
    pub(crate) fn text_body_max(&self) -> usize {
        self.shared.connections.iter().map(ConnectionHandle::text_body_max).min().unwrap_or(0)
    }
}

/// Returns whether the answer to a resolve request proves that the id of `request` has never taken
/// any units, and never will. A tombstone proves this only if the servers cannot have forgotten an
/// earlier outcome of the id. For a new id, there is no earlier outcome.
pub(crate) fn is_aborted(request: &impl IdempotentRequest, answer: &Answer) -> bool {
    answer.state() == ReservationState::Tombstone
        && (request.has_new_id() || answer.remembers_from_ms() == 0)
}

/// Decodes the answer to a request that introduces an id. A new id has no earlier outcome that the
/// servers could have forgotten, so it never gets `MaybeForgotten`.
pub(crate) fn outcome_of<O: Outcome>(
    request: &impl IdempotentRequest,
    answer: Answer,
) -> Result<O, Error> {
    let id = request.id();
    let answer = match check_remembered(id, answer) {
        Err(Error::MaybeForgotten { .. }) if request.has_new_id() => answer,
        result => result?,
    };
    O::from_answer_about(id, &answer).ok_or(Error::Unresolved { id })
}

/// Decodes the result of a request about an id that an earlier request has introduced.
pub(crate) fn outcome_about<O: Outcome>(
    id: ReservationId,
    result: Result<Answer, Error>,
) -> Result<O, Error> {
    let answer = match result {
        Err(Error::Unanswered) => return Err(Error::Unresolved { id }),
        result => check_remembered(id, result?)?,
    };
    O::from_answer_about(id, &answer).ok_or(Error::Unresolved { id })
}
