//! Batch calls: many requests in a few frames, each item with its own result.
//!
//! The client packs the items into frames before it queues them, so the cost per item is small. A
//! batch gives the same guarantees as single calls. The client sends unfinished items again until
//! the deadline. The items are independent: a refused item does not stop the others, and the server
//! may execute the frames in another order than they were sent.

use std::time::Duration;

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId};
use tokio::time::Instant;

use crate::call::{CallFailure, CallReply, CallRequest};
use crate::client::Client;
use crate::client::retry_loop::{NoFinalAnswer, outcome_about, outcome_of};
use crate::error::Error;
use crate::outcome::{CancelOutcome, Outcome};
use crate::request::IdempotentRequest;
use crate::retry_policy::{Attempts, Idempotency, RetryDecision};

impl Client {
    /// Like [`Self::decide_change`], for many changes with one item each.
    pub(crate) async fn decide_changes<R: IdempotentRequest, O: Outcome>(
        &self,
        changes: &[&R],
    ) -> Vec<Result<O, Error>> {
        let mut batch = CallBatch::new(changes.iter().map(|it| it.new_attempts()).collect());
        let encode = |index: usize, attempt, body: &mut Vec<u8>| {
            changes[index].with_item(attempt, |item| body.extend_from_slice(item.bytes()));
        };
        let texts_of = |index: usize| changes[index].texts();
        self.retry_batch(&|index| changes[index].operation(), &texts_of, &encode, &mut batch).await;
        let results = batch.into_results().zip(changes).map(|(result, change)| {
            outcome_of(*change, result.map_err(|reason| reason.into_error_about(change.id()))?)
        });
        results.collect()
    }

    /// Cancels many reservations for one reason. The results are in the order of `ids`.
    ///
    /// Each result is the same as that of [`Client::cancel`].
    pub async fn cancel_many(
        &self,
        ids: &[ReservationId],
        reason: u32,
    ) -> Vec<Result<CancelOutcome, Error>> {
        let items: Vec<_> =
            ids.iter().map(|id| ReservationIdItem::with_reason(*id, reason)).collect();
        let results = self.answer_each(RequestItems::Cancel(&items)).await;
        ids.iter().zip(results).map(|(id, result)| outcome_about(*id, result)).collect()
    }

    /// Like [`Self::decide`], for many items.
    pub(crate) async fn decide_each<O: Outcome>(
        &self,
        items: RequestItems<'_>,
    ) -> Vec<Result<O, Error>> {
        let results = self.answer_each(items).await.into_iter();
        results.map(|result| O::from_answer(&result?).ok_or(Error::Unanswered)).collect()
    }

    /// Sends items that can be repeated, until each has a final answer. They may need several
    /// frames.
    pub(crate) async fn answer_each(&self, items: RequestItems<'_>) -> Vec<Result<Answer, Error>> {
        let kind = items.operation();
        let bytes = items.bytes();
        let item_len = kind.declaration().item_len;
        let mut batch = CallBatch::new(vec![Attempts::new(Idempotency::Inherent, 0); items.len()]);
        let encode = |index: usize, _, body: &mut Vec<u8>| {
            body.extend_from_slice(&bytes[index * item_len..][..item_len]);
        };
        self.retry_batch(&|_| kind, &|_| TextFields::NONE, &encode, &mut batch).await;
        batch.into_results().map(|result| Ok(result?)).collect()
    }

    /// Like [`Self::decide_each`], for calls with one item each. An error takes the place of its
    /// result.
    pub(crate) async fn decide_calls<O: Outcome>(
        &self,
        calls: Vec<Result<CallRequest, Error>>,
    ) -> Vec<Result<O, Error>> {
        let mut valid = Vec::with_capacity(calls.len());
        let checks: Vec<_> = calls.into_iter().map(|call| call.map(|it| valid.push(it))).collect();
        let mut batch = CallBatch::new(vec![Attempts::new(Idempotency::Inherent, 0); valid.len()]);
        let encode =
            |index: usize, _, body: &mut Vec<u8>| body.extend_from_slice(&valid[index].body);
        let texts_of = |index: usize| TextFields::decode(&valid[index].texts).unwrap_or_default().0;
        self.retry_batch(&|index| valid[index].operation, &texts_of, &encode, &mut batch).await;
        let mut answers = batch.into_results();
        let result = |check: Result<(), Error>| {
            check?;
            let answer = answers.next().expect("each valid call has a result")?;
            O::from_answer(&answer).ok_or(Error::Unanswered)
        };
        checks.into_iter().map(result).collect()
    }

    /// Takes as many of the items with these indexes as fit into a frame, and encodes them.
    pub(crate) fn next_frame<'a, 't>(
        &self,
        kind: Operation,
        rest: &mut &'a [usize],
        texts_of: &impl Fn(usize) -> TextFields<'t>,
        encode: impl Fn(usize, &mut Vec<u8>),
    ) -> (&'a [usize], CallRequest) {
        let item_len = kind.declaration().item_len;
        let mut texts = Vec::new();
        let mut count = rest.len().min(self.batch_items_max(kind));
        let trace = self.trace_for(kind);
        let texts_of = |index| {
            let own = texts_of(index);
            TextFields { trace: own.trace.or(trace), ..own }
        };
        if rest[..count].iter().any(|index| !texts_of(*index).is_empty()) {
            let candidates = &rest[..std::mem::take(&mut count)];
            let body_max = self.text_body_max();
            for fields in candidates.iter().map(|index| texts_of(*index)) {
                let body_len = (count + 1) * item_len + texts.len() + fields.encoded_len();
                if body_len > body_max && count > 0 {
                    break;
                }
                fields.encode(&mut texts);
                count += 1;
            }
        }
        let indexes = rest.split_off(..count).expect("there are that many items");
        let mut body = Vec::with_capacity(count * item_len);
        indexes.iter().for_each(|index| encode(*index, &mut body));
        (
            indexes,
            CallRequest { operation: kind, body: body.into(), texts: texts.into(), is_batch: true },
        )
    }

    /// Sends all items without a result, pauses, and repeats this until each item has a result.
    /// `kind_of` returns the kind of the item with an index. `encode` appends the item with an
    /// index and the number of an attempt.
    async fn retry_batch<'t>(
        &self,
        kind_of: &impl Fn(usize) -> Operation,
        texts_of: &impl Fn(usize) -> TextFields<'t>,
        encode: &impl Fn(usize, u8, &mut Vec<u8>),
        batch: &mut CallBatch,
    ) {
        if self.skips_calls() {
            let error = Error::from(self.server_failures());
            return batch.results.fill_with(|| Some(Err(NoFinalAnswer::NotDone(error.clone()))));
        }
        let deadline = Instant::now() + self.deadline;
        let mut open: Vec<usize> = (0..batch.results.len()).collect();
        open.sort_by_key(|index| kind_of(*index));
        while !open.is_empty() {
            let leader_generation = self.leader_generation();
            let mut frames = Vec::new();
            for same_kind in open.chunk_by(|first, second| kind_of(*first) == kind_of(*second)) {
                let kind = kind_of(same_kind[0]);
                let mut rest = same_kind;
                while !rest.is_empty() {
                    let (indexes, request) =
                        self.next_frame(kind, &mut rest, texts_of, |index, body| {
                            encode(index, batch.attempts[index].number(), body);
                        });
                    frames.push((indexes, self.enqueue(request, deadline).await));
                }
            }
            let mut still_open = Vec::new();
            let mut longest_pause = Duration::ZERO;
            for (indexes, queued) in frames {
                let reply = match queued {
                    Ok(reply_receiver) => reply_receiver.wait_until(deadline).await,
                    Err(failure) => Err(failure),
                };
                let remaining = deadline.saturating_duration_since(Instant::now());
                for (nth, index) in indexes.iter().enumerate() {
                    let result = nth_result(&reply, nth);
                    if let Some(pause) =
                        self.record_attempt(batch, *index, kind_of(*index), result, remaining)
                    {
                        longest_pause = longest_pause.max(pause);
                        still_open.push(*index);
                    }
                }
            }
            open = still_open;
            if !open.is_empty() {
                self.wait_before_retry(longest_pause, leader_generation).await;
            }
        }
    }

    /// Records the result of one attempt. Returns the pause before the next attempt, or `None` if
    /// the item is finished.
    fn record_attempt(
        &self,
        batch: &mut CallBatch,
        index: usize,
        kind: Operation,
        result: Result<CallReply, CallFailure>,
        remaining: Duration,
    ) -> Option<Duration> {
        let final_result = match batch.attempts[index].next_step(result, remaining, self.jitter()) {
            RetryDecision::Pause(pause) => return Some(pause),
            RetryDecision::Done(reply) => reply.answer().ok_or(NoFinalAnswer::InDoubt),
            RetryDecision::InDoubt => Err(NoFinalAnswer::InDoubt),
            RetryDecision::NotDone(reason) => {
                Err(NoFinalAnswer::NotDone(self.error_for(kind, reason)))
            }
        };
        batch.results[index] = Some(final_result);
        None
    }
}

/// The items of a batch, each with its attempts and its result.
struct CallBatch {
    attempts: Vec<Attempts>,
    /// `None` until the item has a final result.
    results: Vec<Option<Result<Answer, NoFinalAnswer>>>,
}

impl CallBatch {
    fn new(attempts: Vec<Attempts>) -> Self {
        let results = attempts.iter().map(|_| None).collect();
        Self { attempts, results }
    }

    fn into_results(self) -> impl Iterator<Item = Result<Answer, NoFinalAnswer>> {
        self.results.into_iter().map(|result| result.unwrap_or(Err(NoFinalAnswer::InDoubt)))
    }
}

/// Returns the result of one item from the reply to its frame.
fn nth_result(
    reply: &Result<CallReply, CallFailure>,
    nth: usize,
) -> Result<CallReply, CallFailure> {
    match reply {
        Ok(CallReply::Answers(answers)) => {
            answers.get(nth).map(|answer| CallReply::Answer(*answer)).ok_or(CallFailure::InDoubt)
        }
        Ok(_) => Err(CallFailure::InDoubt),
        Err(failure) => Err(*failure),
    }
}
