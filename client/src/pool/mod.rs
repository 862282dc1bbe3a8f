//! Pools: consumer groups whose *workers* take any next event, and acknowledge each event alone.
//!
//! An event is *pending* at its worker until it is acknowledged, or another worker claims it. A new
//! leader knows only the acknowledgements, and delivers all other events again.
//!
//! ```no_run
//! # async fn work(client: sluice_client::Client) -> Result<(), sluice_client::pool::PoolError> {
//! let pool = client.pool("mails")?.with_own_connection();
//! pool.create(sluice_client::Start::Beginning, &Default::default()).await?;
//! loop {
//!     let batch = pool.read("worker-1", 10, std::time::Duration::MAX).await?;
//!     batch.receipt.confirm();
//!     for event in batch.events {
//!         println!("{:?}", event.record.event());
//!         pool.ack(&[event.record.sequence()]).await?;
//!     }
//! }
//! # }
//! ```

mod types;

use std::ops::RangeInclusive;
use std::time::Duration;

use sluice_protocol::group::{
    GroupName, GroupNameItem, GroupSettings, JoinOrSeekItem, PutGroupItem,
};
use sluice_protocol::limits::{EVENTS_MAX, NOTE_MAX};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::pool::{
    PendingReply, PoolAckItem, PoolChange, PoolChangeItem, PoolReply, SELECT_OWN, SelectionItem,
    TAKE_KEEPS_DELIVERIES, TAKE_PENDING, TAKE_SETS_DELIVERIES, TAKE_WITHOUT_ACK, TakeItem,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status};
use tokio::runtime::Handle;
use tokio::time::Instant;

use self::types::numbers_of;
pub use self::types::{Claim, Pending, PoolError, PoolEvent, PoolInfo, Worker};
use crate::call::{CallReply, CallRequest};
use crate::client::Client;
use crate::client::groups::{Start, parse_group_name};
use crate::error::Error;

/// The longest wait of one request. A dropped read leaves its request at the leader for this long.
const WAIT_STEP: Duration = Duration::from_secs(1);

/// The calls for one pool. Cloning it is cheap. The name of a worker has at most 256 bytes.
#[derive(Clone, Debug)]
pub struct Pool {
    client: Client,
    name: GroupName,
}

/// New events for a worker.
#[derive(Debug)]
#[non_exhaustive]
pub struct Batch {
    /// At most 1,023 events, in the order of the stream.
    pub events: Vec<PoolEvent>,
    /// Confirm it when the worker has the events.
    pub receipt: Receipt,
}

/// Tells the leader whether a batch has reached its worker. The unacknowledged events go to the
/// next worker if this is dropped, or is not confirmed within the session timeout of the group.
#[derive(Debug)]
#[must_use = "dropping a receipt gives its events back"]
pub struct Receipt {
    pool: Pool,
    /// 0 for a batch without events.
    number: u64,
    change: PoolChange,
    runtime: Handle,
}

impl Receipt {
    /// Lets the events stay with their worker. The leader learns it in the background.
    pub fn confirm(mut self) {
        self.change = PoolChange::Confirm;
    }
}

impl Drop for Receipt {
    fn drop(&mut self) {
        if self.number != 0 {
            let pool = self.pool.clone();
            let change = self.change;
            let number = self.number;
            // If this fails, the session timeout gives the events back.
            self.runtime.spawn(async move { pool.change(change, number, "").await });
        }
    }
}

impl Client {
    /// Returns the calls for the pool of this name. It sends nothing.
    ///
    /// # Errors
    /// [`Error::InvalidSetting`] if no group can have this name.
    pub fn pool(&self, name: &str) -> Result<Pool, Error> {
        Ok(Pool { client: self.clone(), name: parse_group_name(name)? })
    }
}

impl Pool {
    /// Returns this pool on a new connection, so that a read that waits delays no other call.
    #[must_use]
    pub fn with_own_connection(&self) -> Self {
        Self { client: self.client.with_own_connection(), name: self.name }
    }

    /// Creates the pool. Returns `false` if any group has this name, also after a lost reply. The
    /// settings for retries and dead letters have no effect.
    pub async fn create(&self, start: Start, settings: &GroupSettings) -> Result<bool, PoolError> {
        let after = self.stored_after(self.client.sequence_before(start).await?).await?;
        let item = PutGroupItem::new(self.name, after, settings);
        let answer = self.client.answer_to(RequestItems::CreatePool(&item)).await?;
        if answer.status() == Some(Status::IdConflict) {
            return Ok(false);
        }
        numbers_of(&answer).map(|_| true)
    }

    /// Lets the pool continue after this sequence, or at the nearest stored event. Nothing is
    /// pending afterwards.
    pub async fn seek(&self, after: u64) -> Result<(), PoolError> {
        let group = self.client.group(self.name.as_str()).await?.ok_or(PoolError::UnknownGroup)?;
        if !group.is_pool {
            return Err(PoolError::NotAPool);
        }
        let item = JoinOrSeekItem::new(self.name, self.stored_after(after.min(group.last)).await?);
        numbers_of(&self.client.answer_to(RequestItems::SeekGroup(&item)).await?).map(drop)
    }

    /// Takes up to `count` new events, and waits for the first one. Dropping the call loses none.
    pub async fn read(
        &self,
        worker: &str,
        count: usize,
        wait: Duration,
    ) -> Result<Batch, PoolError> {
        self.read_new(worker, TakeItem::new(self.selection(0..=u64::MAX, count), 0), wait).await
    }

    /// Like [`Self::read`], but the confirmed receipt acknowledges the events.
    pub async fn read_without_ack(
        &self,
        worker: &str,
        count: usize,
        wait: Duration,
    ) -> Result<Batch, PoolError> {
        let item = TakeItem::new(self.selection(0..=u64::MAX, count), TAKE_WITHOUT_ACK);
        self.read_new(worker, item, wait).await
    }

    /// Delivers the worker's own pending events after a sequence again, as it needs at its start.
    pub async fn read_pending(
        &self,
        worker: &str,
        after: u64,
        count: usize,
    ) -> Result<Vec<PoolEvent>, PoolError> {
        let mut first = after.saturating_add(1);
        let mut events = Vec::new();
        while first != 0 && events.len() < count {
            let mut selection = self.selection(first..=u64::MAX, count - events.len());
            selection.flags.set(SELECT_OWN);
            let (page, [_, next, _]) =
                self.take(worker, &TakeItem::new(selection, TAKE_PENDING)).await?;
            events.extend(page);
            first = next;
        }
        Ok(events)
    }

    /// Acknowledges events durably. Returns how many were delivered and not yet acknowledged, which
    /// can be too few after a lost reply.
    pub async fn ack(&self, sequences: &[u64]) -> Result<u64, PoolError> {
        let item = |sequence: &u64| PoolAckItem { name: self.name, sequence: (*sequence).into() };
        let mut count = 0;
        for part in sequences.chunks(self.client.batch_items_max(Operation::AckEvents).max(1)) {
            let items: Vec<_> = part.iter().map(item).collect();
            for answer in self.client.send(RequestItems::AckEvents(&items)).await?.rows::<Answer>()
            {
                count += numbers_of(answer)?[0];
            }
        }
        Ok(count)
    }

    /// Takes over those of these events that are pending, from any worker.
    pub async fn claim(
        &self,
        worker: &str,
        sequences: &[u64],
        claim: &Claim,
    ) -> Result<Vec<PoolEvent>, PoolError> {
        let mut events = Vec::new();
        for &sequence in sequences {
            let item = claim_item(self.selection(sequence..=sequence, 1), claim);
            events.extend(self.take(worker, &item).await?.0);
        }
        Ok(events)
    }

    /// Takes over up to `count` pending events from a sequence on, and examines ten times as many.
    /// Also returns the sequence and the ledger time of the next pending event.
    pub async fn claim_from(
        &self,
        worker: &str,
        from: u64,
        count: usize,
        claim: &Claim,
    ) -> Result<(Vec<PoolEvent>, Option<(u64, u64)>), PoolError> {
        let item = claim_item(self.selection(from..=u64::MAX, count), claim);
        let (events, [_, next, time_ms]) = self.take(worker, &item).await?;
        Ok((events, position([next, time_ms])))
    }

    /// Lists the pending events with these sequences, of one worker or of all.
    pub async fn pending(
        &self,
        range: RangeInclusive<u64>,
        count: usize,
        worker: Option<&str>,
        idle_ms_min: u64,
    ) -> Result<Vec<Pending>, PoolError> {
        let mut first = *range.start();
        let mut list = Vec::new();
        loop {
            let mut item = self.selection(first..=*range.end(), (count - list.len()).max(1));
            item.idle_ms_min.set(idle_ms_min);
            item.flags.set(worker.map_or(0, |_| SELECT_OWN));
            let request = named(RequestItems::ListPending(&item), worker.unwrap_or_default())?;
            let reply = self.client.send(request).await?;
            let rows = reply.rows::<PendingReply>();
            for (nth, row) in rows.iter().enumerate() {
                numbers_of(&row.answer)?;
                first = row.sequence.get().saturating_add(1);
                list.push(Pending {
                    sequence: row.sequence.get(),
                    time_ms: row.time_ms.get(),
                    worker: worker_name(&reply, nth),
                    idle_ms: row.idle_ms.get(),
                    deliveries: row.deliveries.get() as u32,
                });
            }
            if rows.len() < EVENTS_MAX || list.len() >= count {
                list.truncate(count);
                return Ok(list);
            }
        }
    }

    /// Returns the progress and the workers of the pool.
    pub async fn info(&self) -> Result<PoolInfo, PoolError> {
        let item = GroupNameItem::new(self.name);
        let reply = self.client.send(RequestItems::QueryPool(&item)).await?;
        let (head, rows) = reply.rows::<PoolReply>().split_first().ok_or(Error::Unanswered)?;
        let [pending, last_delivered, lag] = numbers_of(&head.answer)?;
        let worker = |(row, nth): (&PoolReply, usize)| {
            let [pending, idle_ms, inactive_ms] = row.answer.numbers();
            let inactive_ms = (inactive_ms != u64::MAX).then_some(inactive_ms);
            Worker { name: worker_name(&reply, nth), pending, idle_ms, inactive_ms }
        };
        Ok(PoolInfo {
            last_delivered,
            lag,
            pending,
            first_pending: position(head.first_pending.map(Into::into)),
            last_pending: position(head.last_pending.map(Into::into)),
            workers: rows.iter().zip(1..).map(worker).collect(),
        })
    }

    /// Adds a worker, as its first read would. Returns whether it is new.
    pub async fn add_worker(&self, worker: &str) -> Result<bool, PoolError> {
        Ok(self.change(PoolChange::AddWorker, 0, worker).await? == 1)
    }

    /// Removes a worker. Returns the number of its pending events, which the next reads get.
    pub async fn remove_worker(&self, worker: &str) -> Result<u64, PoolError> {
        self.change(PoolChange::RemoveWorker, 0, worker).await
    }

    async fn read_new(
        &self,
        worker: &str,
        mut item: TakeItem,
        wait: Duration,
    ) -> Result<Batch, PoolError> {
        let start = Instant::now();
        loop {
            let step = wait.saturating_sub(start.elapsed()).min(WAIT_STEP);
            item.wait_ms.set(step.as_micros().div_ceil(1000) as u32);
            // The task outlives a dropped call, and then drops the receipt.
            let task = tokio::spawn(self.clone().take_batch(worker.to_owned(), item));
            let result = task.await.map_err(|_| Error::RuntimeStopped)?;
            let may_wait = start.elapsed() < wait;
            match result {
                Ok((batch, has_more)) if batch.events.is_empty() && (has_more || may_wait) => {}
                Err(PoolError::TooManyPending) if may_wait => {}
                Err(PoolError::Gap { next }) => {
                    // If this fails, the next read reports the gap again.
                    let _ = self.change(PoolChange::PassGap, next, "").await;
                    return Err(PoolError::Gap { next });
                }
                result => return result.map(|(batch, _)| batch),
            }
        }
    }

    /// Also returns whether the leader has more events to examine.
    async fn take_batch(self, worker: String, item: TakeItem) -> Result<(Batch, bool), PoolError> {
        let (events, [number, more, _]) = self.take(&worker, &item).await?;
        let change = PoolChange::GiveBack;
        let runtime = Handle::current();
        Ok((Batch { events, receipt: Receipt { pool: self, number, change, runtime } }, more != 0))
    }

    async fn take(
        &self,
        worker: &str,
        item: &TakeItem,
    ) -> Result<(Vec<PoolEvent>, [u64; 3]), PoolError> {
        let request = named(RequestItems::TakeEvents(item), worker)?;
        // A retry at a new leader waits again.
        let deadline = self.client.deadline() + 2 * request.long_poll_wait();
        let reply = self.client.with_deadline(deadline).send(request).await?;
        let (header, records) = reply.delivery();
        let events = records.iter().zip(1..).map(|(record, row)| PoolEvent {
            record: record.without_delivery_state(),
            texts: reply.texts(row).into(),
            deliveries: record.attempts().into(),
        });
        Ok((events.collect(), numbers_of(&header.answer)?))
    }

    async fn change(
        &self,
        change: PoolChange,
        number: u64,
        worker: &str,
    ) -> Result<u64, PoolError> {
        let item = PoolChangeItem::new(self.name, change, number);
        let request = named(RequestItems::ChangePool(&item), worker)?;
        Ok(numbers_of(&self.client.answer_to(request).await?)?[0])
    }

    async fn stored_after(&self, after: u64) -> Result<u64, Error> {
        Ok(after.max(self.client.stream_bounds().await?.first.saturating_sub(1)))
    }

    fn selection(&self, range: RangeInclusive<u64>, count: usize) -> SelectionItem {
        let any = SelectionItem::new(self.name, count.min(EVENTS_MAX) as u32);
        SelectionItem { first: (*range.start()).into(), last: (*range.end()).into(), ..any }
    }
}

fn claim_item(selection: SelectionItem, claim: &Claim) -> TakeItem {
    let counting = match claim.deliveries {
        Some(_) => TAKE_SETS_DELIVERIES,
        None if claim.keeps_deliveries => TAKE_KEEPS_DELIVERIES,
        None => 0,
    };
    let mut item = TakeItem::new(selection, TAKE_PENDING | counting);
    item.selection.idle_ms_min.set(claim.idle_ms_min);
    item.idle_ms.set(claim.idle_ms);
    item.deliveries.set(claim.deliveries.unwrap_or(0));
    item
}

fn named(item: RequestItems<'_>, worker: &str) -> Result<CallRequest, Error> {
    if worker.len() > NOTE_MAX {
        let got = format!("{} bytes", worker.len());
        let allowed = "at most 256 bytes";
        return Err(Error::InvalidSetting { setting: "name of a worker", got, allowed });
    }
    Ok(CallRequest::new(item, TextFields { note: worker.as_bytes(), ..TextFields::NONE }))
}

fn worker_name(reply: &CallReply, row: usize) -> String {
    String::from_utf8_lossy(reply.texts(row).note).into_owned()
}

fn position([sequence, time_ms]: [u64; 2]) -> Option<(u64, u64)> {
    (sequence != 0).then_some((sequence, time_ms))
}
