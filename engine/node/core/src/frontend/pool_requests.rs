//! The requests of pools. A net thread of the leader answers them without the replica, except for
//! the creation and the acknowledgements.
//!
//! Deliberately not here: which worker gets which event (`stream`).

use sluice_protocol::consumer_response::DeliveryHeader;
use sluice_protocol::group::GroupNameItem;
use sluice_protocol::limits::{EVENTS_MAX, FETCH_WAIT_MS_MAX, POOL_PENDING_MAX, POOL_WORKERS_MAX};
use sluice_protocol::pool::{
    PoolChange, PoolChangeItem, SelectionItem, TAKE_PENDING, TakeItem, done,
};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, InvalidCause, RefusedField};

use super::event_fetches::{FETCHES_MAX, WaitingTake};
use super::pending_frames::NewFrame;
use super::{
    BUSY_RETRY_MS, EventFileRead, EventFileReadFailure, FrameReply, Frontend, ReplyTarget,
};
use crate::request::ReplyItems;
use crate::stream::{PoolDeliveries, PoolShortage, SelectedEvents, WorkerName};
use crate::time::Moment;

/// The first sequence of a read of the event files, and why it has failed.
type FailedRead = Option<(u64, EventFileReadFailure)>;

impl Frontend {
    pub(super) fn take_events(&mut self, frame: &NewFrame, item: &TakeItem, now: Moment) {
        let worker = worker_of(frame).into();
        if let Err(refusal) = self.submit_take(frame.target, item, worker, now.mono_ms) {
            self.reply_about_pool(frame.target, Err(refusal));
        }
    }

    pub(super) fn change_pool(&mut self, frame: &NewFrame, item: &PoolChangeItem, now: Moment) {
        let at = self.published.applied();
        let reply = self.published.stream.with_pool(item.name, at, |pool| {
            let number = change(pool, item, worker_of(frame), (at, now.mono_ms))?;
            Ok(ReplyItems::Answers(vec![Answer::done(at, number)]))
        });
        self.reply_about_pool(frame.target, reply);
    }

    pub(super) fn list_pending(&mut self, frame: &NewFrame, item: &SelectionItem, now: Moment) {
        let at = self.published.applied();
        let reply = self.published.stream.with_pool(item.name, at, |pool| {
            check_count(item, at)?;
            let rows = pool.pending_rows(item, worker_of(frame), (at, now.mono_ms));
            Ok(ReplyItems::from_named_rows(rows))
        });
        self.reply_about_pool(frame.target, reply);
    }

    pub(super) fn query_pool(&mut self, target: ReplyTarget, item: &GroupNameItem, now: Moment) {
        let stream = &self.published.stream;
        let at = self.published.applied();
        let reply = stream.with_pool(item.name(), at, |pool| {
            Ok(ReplyItems::from_named_rows(pool.summary_rows(stream, (at, now.mono_ms))))
        });
        self.reply_about_pool(target, reply);
    }

    /// Tries the waiting requests again, the oldest first. Another thread can make events ready
    /// without a log entry, so passing time is a reason too.
    pub(super) fn retry_takes(&mut self, now: Moment, has_read_ended: bool, failed: FailedRead) {
        for take in std::mem::take(&mut self.event_fetches.takes) {
            let state = (self.published.stream.recent.last(), now.mono_ms);
            if take.tried_at == state && !has_read_ended && self.gate.is_some() {
                self.event_fetches.takes.push(take);
            } else {
                self.try_take(take, failed, now.mono_ms);
            }
        }
    }

    fn submit_take(
        &mut self,
        target: ReplyTarget,
        item: &TakeItem,
        worker: WorkerName,
        now_ms: u64,
    ) -> Result<(), Answer> {
        let at = self.published.applied();
        let wait_ms = u64::from(item.wait_ms.get());
        check_count(&item.selection, at)?;
        let wait_ms_max = u64::from(FETCH_WAIT_MS_MAX);
        if wait_ms > wait_ms_max {
            return Err(Answer::invalid(at, RefusedField::WaitMs, wait_ms, 0, wait_ms_max));
        }
        let claimed = self.published.stream.with_pool(item.selection.name, at, |pool| {
            meet(pool, &worker, (at, now_ms))?;
            Ok(item.has(TAKE_PENDING).then(|| pool.claim(item, &worker, now_ms)))
        })?;
        if let Some((events, [next, time_ms])) = claimed {
            self.reply_events(target, item, done(at, [0, next, time_ms]), events);
        } else if self.event_fetches.takes.len() < FETCHES_MAX {
            let deadline_ms = now_ms + wait_ms;
            let take = WaitingTake { target, item: *item, worker, deadline_ms, tried_at: (0, 0) };
            self.try_take(take, None, now_ms);
        } else {
            return Err(Answer::busy(BUSY_RETRY_MS));
        }
        Ok(())
    }

    /// Answers a request for new events, or lets it wait.
    fn try_take(&mut self, mut take: WaitingTake, failed: FailedRead, now_ms: u64) {
        let Some(term) = self.gate.as_ref().map(|gate| gate.term()) else {
            return self.reply_all(take.target, 1, self.published.gate_shut_answer());
        };
        let stream = &self.published.stream;
        let at = self.published.applied();
        take.tried_at = (stream.recent.last(), now_ms);
        let blocks = self.event_fetches.file_blocks.make_contiguous();
        let selection = take.item.selection;
        let attempt = stream.with_pool(selection.name, at, |pool| {
            match (pool.prepare(stream, blocks, selection.count.get() as usize), failed) {
                (Ok(()), _) => {
                    meet(pool, &take.worker, (at, now_ms))?;
                    let receipt = stream.next_receipt(term);
                    Ok(Ok((receipt, pool.deliver(&take.item, &take.worker, receipt, now_ms))))
                }
                (Err(PoolShortage::NeedsFiles(from)), Some((read, why))) if read == from => {
                    match why {
                        EventFileReadFailure::Lost { next } => Ok(Err(pool.meet_gap(next))),
                        _ => Err(Answer::busy(BUSY_RETRY_MS)),
                    }
                }
                (Err(shortage), _) => Ok(Err(shortage)),
            }
        });
        let answer = match attempt {
            Err(answer) => answer,
            Ok(Ok((receipt, events))) => {
                return self.reply_events(
                    take.target,
                    &take.item,
                    done(at, [receipt, 0, 0]),
                    events,
                );
            }
            Ok(Err(PoolShortage::NeedsFiles(from))) => {
                self.event_fetches.request_file_read(EventFileRead::Events(from));
                return self.event_fetches.takes.push(take);
            }
            Ok(Err(PoolShortage::Gap(next))) => Answer::gap(at, next),
            Ok(Err(PoolShortage::Unscanned)) => done(at, [0, 1, 0]),
            Ok(Err(_)) if now_ms < take.deadline_ms => return self.event_fetches.takes.push(take),
            Ok(Err(PoolShortage::EndOfStream)) => done(at, [0; 3]),
            Ok(Err(PoolShortage::TooManyPending)) => {
                Answer::limit_reached(at, POOL_PENDING_MAX as u32, 0)
            }
        };
        self.reply_all(take.target, 1, answer);
    }

    fn reply_about_pool(&mut self, target: ReplyTarget, reply: Result<ReplyItems, Answer>) {
        let items = reply.unwrap_or_else(|refusal| ReplyItems::Answers(vec![refusal]));
        self.replies.push(FrameReply { target, items });
    }

    fn reply_events(
        &mut self,
        target: ReplyTarget,
        item: &TakeItem,
        answer: Answer,
        mut events: SelectedEvents,
    ) {
        let stream = &self.published.stream;
        let pool = stream.groups().by_name(item.selection.name).map_or(0, |it| it.id());
        stream.forgotten.hide(&mut events, pool);
        self.counts.delivered_events += events.records.len() as u64;
        let header = DeliveryHeader::new(answer, 0, 0, 0);
        let items = ReplyItems::Delivery(header, events.records, events.texts);
        self.replies.push(FrameReply { target, items });
    }
}

/// The name of the worker travels as the note of the item.
fn worker_of(frame: &NewFrame) -> &[u8] {
    frame.texts.get(0_usize).note
}

/// Returns the number for the answer.
fn change(
    pool: &mut PoolDeliveries,
    item: &PoolChangeItem,
    worker: &[u8],
    (at, now_ms): (LedgerPosition, u64),
) -> Result<u64, Answer> {
    match PoolChange::from_byte(item.change) {
        Some(PoolChange::Confirm) => pool.end_receipt(item.number.get(), true),
        Some(PoolChange::GiveBack) => pool.end_receipt(item.number.get(), false),
        Some(PoolChange::PassGap) => pool.pass_gap(item.number.get()),
        Some(PoolChange::AddWorker) if pool.has_worker(worker) => {}
        Some(PoolChange::AddWorker) => return meet(pool, &worker.into(), (at, now_ms)).map(|()| 1),
        Some(PoolChange::RemoveWorker) => return Ok(pool.remove_worker(worker)),
        None => {
            return Err(InvalidCause::UnknownPoolChange.answer(at, item.change.into()));
        }
    }
    Ok(0)
}

fn meet(
    pool: &mut PoolDeliveries,
    worker: &WorkerName,
    (at, now_ms): (LedgerPosition, u64),
) -> Result<(), Answer> {
    pool.meet(worker, now_ms).ok_or_else(|| Answer::in_use(at, POOL_WORKERS_MAX as u64, 0, 0))
}

fn check_count(selection: &SelectionItem, at: LedgerPosition) -> Result<(), Answer> {
    let count = u64::from(selection.count.get());
    let high = EVENTS_MAX as u64;
    if !(1..=high).contains(&count) {
        return Err(Answer::invalid(at, RefusedField::EventsMax, count, 1, high));
    }
    Ok(())
}
