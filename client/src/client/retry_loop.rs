//! The life of one call: queue the request, wait, evaluate the answer, pause, and retry, until the
//! deadline. The rules for retries are in [`crate::retry_policy`].

use std::sync::atomic::Ordering;
use std::time::Duration;

use sluice_protocol::operation::{Effect, Operation, RequestItems};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId};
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

impl NoFinalAnswer {
    /// The error of a change with this id.
    pub(crate) fn into_error_about(self, id: ReservationId) -> Error {
        match self {
            Self::InDoubt => Error::Unresolved { id },
            Self::NotDone(error) => error,
        }
    }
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

    /// Sends a change with an id, and returns its outcome and its reply.
    pub(crate) async fn decide_change<O: Outcome>(
        &self,
        request: &impl IdempotentRequest,
    ) -> Result<(O, CallReply), Error> {
        let id = request.id();
        let deadline = Instant::now() + self.deadline;
        let make_request = |attempt| request.to_request(attempt);
        let result =
            self.retry_until_final(make_request, &mut request.new_attempts(), deadline).await;
        let reply = result.map_err(|reason| reason.into_error_about(id))?;
        Ok((outcome_of(request, reply.answer().ok_or(Error::Unresolved { id })?)?, reply))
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
            if attempts.is_untried() && self.skips_calls() {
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
