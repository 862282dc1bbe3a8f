//! Batch calls: many requests in a few frames, each item with its own result.
//!
//! The client packs the items into frames before it queues them, so the cost per item is small. A
//! batch gives the same guarantees as single calls. The client sends unfinished items again until
//! the deadline. Then it resolves the items whose outcome is unknown. In both steps, many items
//! share a frame. The items are independent: a refused item does not stop the others, and the
//! server may execute the frames in another order than they were sent.

use std::time::Duration;

use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId};
use tokio::time::Instant;

use crate::call::{CallFailure, CallReply, CallRequest};
use crate::client::Client;
use crate::client::retry_loop::{NoFinalAnswer, is_aborted, outcome_about, outcome_of};
use crate::error::Error;
use crate::outcome::{CancelOutcome, ConfirmOutcome, Outcome, ReserveOutcome};
use crate::request::{IdempotentRequest, Reserve};
use crate::retry_policy::{Attempts, Idempotency, RetryDecision};

impl Client {
    /// Reserves units for many orders. The results are in the order of `orders`.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let server = sluice_testkit::TestServer::start();
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
    /// # let client = sluice_client::Client::connect(&server.url()).await?;
    /// # let terms = sluice_client::ProductTerms {
    /// #     opens_ms: 0, closes_ms: 0, per_user_limit: 0, hold_ms: 60_000, unlimited: false,
    /// # };
    /// # let _ = client.put_product(7, 100, terms).await?;
    /// use sluice_client::Reserve;
    ///
    /// let orders: Vec<Reserve> = (1..=50_u64).map(|user| Reserve::new(7, user, 1)).collect();
    /// for (order, result) in orders.iter().zip(client.reserve_many(&orders).await) {
    ///     assert!(result?.is_reserved(), "{order:?}");
    /// }
    /// # Ok(())
    /// # })
    /// # }
    /// ```
    ///
    /// Each result is the same as that of [`Client::reserve_with`]. Orders with and without a
    /// ticket can be in the same call.
    pub async fn reserve_many(&self, orders: &[Reserve]) -> Vec<Result<ReserveOutcome, Error>> {
        self.decide_or_resolve_each(orders).await
    }

    /// Like [`Self::decide_or_resolve_each`]. An error takes the place of its result.
    pub(crate) async fn decide_or_resolve_valid<R: IdempotentRequest, O: Outcome>(
        &self,
        requests: impl Iterator<Item = Result<R, Error>>,
    ) -> Vec<Result<O, Error>> {
        let mut valid = Vec::with_capacity(requests.size_hint().0);
        let checks: Vec<_> = requests.map(|request| request.map(|it| valid.push(it))).collect();
        let mut results = self.decide_or_resolve_each(&valid).await.into_iter();
        let result = |check: Result<(), Error>| {
            check.and_then(|()| results.next().ok_or(Error::Unanswered)?)
        };
        checks.into_iter().map(result).collect()
    }

    /// Like [`Self::decide_or_resolve`], for many requests.
    pub(crate) async fn decide_or_resolve_each<R: IdempotentRequest, O: Outcome>(
        &self,
        orders: &[R],
    ) -> Vec<Result<O, Error>> {
        let mut batch = CallBatch::new(orders.iter().map(R::new_attempts).collect());
        self.retry_requests(orders, &mut batch, self.deadline()).await;
        let in_doubt: Vec<usize> =
            batch.in_doubt().filter(|index| orders[*index].may_resolve()).collect();
        let mut resolved = self.resolve_many_in_doubt(orders, &in_doubt, &batch).await.into_iter();
        let results = batch.results.into_iter().zip(orders).map(|(result, order)| {
            let id = order.id();
            let answer = match result {
                Some(Ok(answer)) => answer,
                Some(Err(NoFinalAnswer::NotDone(error))) => return Err(error),
                _ if !order.may_resolve() => return Err(Error::Unresolved { id }),
                Some(Err(NoFinalAnswer::InDoubt)) | None => {
                    resolved.next().expect("each order in doubt has a result")?
                }
            };
            outcome_of(order, answer)
        });
        results.collect()
    }

    /// Confirms many reservations. The results are in the order of `ids`.
    ///
    /// Each result is the same as that of [`Client::confirm`].
    pub async fn confirm_many(&self, ids: &[ReservationId]) -> Vec<Result<ConfirmOutcome, Error>> {
        let items: Vec<_> = ids.iter().copied().map(ReservationIdItem::new).collect();
        self.decide_each_about(ids, RequestItems::Confirm(&items)).await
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
        self.decide_each_about(ids, RequestItems::Cancel(&items)).await
    }

    /// Resolves the orders whose outcome is unknown. `in_doubt` contains their indexes in `orders`.
    /// The server returns the outcome of each id. If there is none, the server leaves a tombstone,
    /// so that a delayed request with the id cannot reserve units. Returns one result for each
    /// index.
    async fn resolve_many_in_doubt(
        &self,
        orders: &[impl IdempotentRequest],
        in_doubt: &[usize],
        batch: &CallBatch,
    ) -> Vec<Result<Answer, Error>> {
        if in_doubt.is_empty() {
            return Vec::new();
        }
        let deadline = Instant::now() + self.resolve_budget();
        let ids: Vec<ReservationId> = in_doubt.iter().map(|index| orders[*index].id()).collect();
        let resolves: Vec<_> = in_doubt.iter().map(|index| orders[*index].to_resolve()).collect();
        let mut results = self.answer_calls(&resolves, self.resolve_budget()).await;
        for ((result, id), index) in results.iter_mut().zip(&ids).zip(in_doubt) {
            match result {
                Ok(answer) if is_aborted(&orders[*index], answer) => {
                    *result = Err(Error::Aborted { id: *id });
                }
                Ok(_) => {}
                Err(_) => *result = Err(Error::Unresolved { id: *id }),
            }
        }
        // If an id is not new, its outcome may belong to an earlier request with other parameters.
        // So the client sends such an order again, and the server compares its parameters with the
        // stored ones. See `resolve_in_doubt`. `compared` contains the positions of these orders in
        // `in_doubt`.
        let compared: Vec<usize> = (0..in_doubt.len())
            .filter(|nth| results[*nth].is_ok() && !orders[in_doubt[*nth]].has_new_id())
            .collect();
        let compared_orders: Vec<_> = compared.iter().map(|nth| &orders[in_doubt[*nth]]).collect();
        let attempts = compared
            .iter()
            .map(|nth| Attempts::after_resolve(batch.attempts[in_doubt[*nth]].number()));
        let mut comparison = CallBatch::new(attempts.collect());
        let remaining = deadline.saturating_duration_since(Instant::now());
        self.retry_requests(&compared_orders, &mut comparison, remaining).await;
        for (nth, result) in compared.into_iter().zip(comparison.results) {
            let unresolved = Error::Unresolved { id: ids[nth] };
            results[nth] = result.and_then(Result::ok).ok_or(unresolved);
        }
        results
    }

    /// Like [`Self::decide`], for many items.
    pub(crate) async fn decide_each<O: Outcome>(
        &self,
        items: RequestItems<'_>,
    ) -> Vec<Result<O, Error>> {
        let results = self.answer_each(items, self.deadline()).await.into_iter();
        results.map(|result| O::from_answer(&result?).ok_or(Error::Unanswered)).collect()
    }

    /// Like [`Self::decide_about`], with one item for each id.
    async fn decide_each_about<O: Outcome>(
        &self,
        ids: &[ReservationId],
        items: RequestItems<'_>,
    ) -> Vec<Result<O, Error>> {
        let results = self.answer_each(items, self.deadline()).await;
        ids.iter().zip(results).map(|(id, result)| outcome_about(*id, result)).collect()
    }

    /// Sends items that can be repeated, until each has a final answer. They may need several
    /// frames.
    pub(crate) async fn answer_each(
        &self,
        items: RequestItems<'_>,
        time: Duration,
    ) -> Vec<Result<Answer, Error>> {
        let kind = items.operation();
        let bytes = items.bytes();
        let item_len = kind.declaration().item_len;
        let mut batch = CallBatch::new(vec![Attempts::new(Idempotency::Inherent, 0); items.len()]);
        let encode = |index: usize, _, body: &mut Vec<u8>| {
            body.extend_from_slice(&bytes[index * item_len..][..item_len]);
        };
        self.retry_batch(&|_| kind, &|_| TextFields::NONE, &encode, &mut batch, time).await;
        batch.into_answers()
    }

    /// Like [`Self::decide_each`], for calls with one item each. An error takes the place of its
    /// result.
    pub(crate) async fn decide_calls<O: Outcome>(
        &self,
        calls: Vec<Result<CallRequest, Error>>,
    ) -> Vec<Result<O, Error>> {
        let mut valid = Vec::with_capacity(calls.len());
        let checks: Vec<_> = calls.into_iter().map(|call| call.map(|it| valid.push(it))).collect();
        let mut answers = self.answer_calls(&valid, self.deadline()).await.into_iter();
        let result = |check: Result<(), Error>| {
            let answer = check.and_then(|()| answers.next().ok_or(Error::Unanswered)?)?;
            O::from_answer(&answer).ok_or(Error::Unanswered)
        };
        checks.into_iter().map(result).collect()
    }

    /// Like [`Self::answer_each`], for calls with one item each.
    async fn answer_calls(
        &self,
        calls: &[CallRequest],
        time: Duration,
    ) -> Vec<Result<Answer, Error>> {
        let mut batch = CallBatch::new(vec![Attempts::new(Idempotency::Inherent, 0); calls.len()]);
        let encode =
            |index: usize, _, body: &mut Vec<u8>| body.extend_from_slice(&calls[index].body);
        let texts_of = |index: usize| TextFields::decode(&calls[index].texts).unwrap_or_default().0;
        self.retry_batch(&|index| calls[index].operation, &texts_of, &encode, &mut batch, time)
            .await;
        batch.into_answers()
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

    /// Sends the orders until each has a result in `batch`.
    async fn retry_requests(
        &self,
        orders: &[impl IdempotentRequest],
        batch: &mut CallBatch,
        time: Duration,
    ) {
        let encode = |index: usize, attempt, body: &mut Vec<u8>| {
            orders[index].with_item(attempt, |item| body.extend_from_slice(item.bytes()));
        };
        let texts_of = |index: usize| orders[index].texts();
        self.retry_batch(&|index| orders[index].operation(), &texts_of, &encode, batch, time).await;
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
        time: Duration,
    ) {
        if batch.attempts.first().is_some_and(|it| it.is_untried() && self.skips(kind_of(0))) {
            let error = Error::from(self.server_failures());
            return batch.results.fill_with(|| Some(Err(NoFinalAnswer::NotDone(error.clone()))));
        }
        let deadline = Instant::now() + time;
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

    fn into_answers(self) -> Vec<Result<Answer, Error>> {
        self.results.into_iter().map(|result| Ok(result.ok_or(Error::Unanswered)??)).collect()
    }

    /// Returns the indexes of the items whose outcome is unknown.
    fn in_doubt(&self) -> impl Iterator<Item = usize> {
        (0..self.results.len()).filter(|index| {
            matches!(self.results[*index], Some(Err(NoFinalAnswer::InDoubt)) | None)
        })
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
