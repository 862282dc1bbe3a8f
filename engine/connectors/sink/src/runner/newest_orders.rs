//! Notices that the table of orders was emptied or replaced, while the cursors have stayed.
//!
//! The sink looks up a few of its newest orders with each check. Counting all rows would take too
//! long, and a shop may archive old ones.

use std::pin::pin;

use sluice_client::{ConsumerBuilder, Event, EventKind, ReservationId, Start, Texts};
use sluice_protocol::door::is_seat;
use tokio::time::timeout;

use super::SinkRunner;
use crate::consistency::{CHECK_INTERVAL, PartitionRanges, READ_TIMEOUT, receives};
use crate::cursors::PartitionProgress;
use crate::database::SinkDatabase;
use crate::error::SinkError;
use crate::failure::{SinkFailure, within};
use crate::notice::SinkNotice;
use crate::orders::link_of;
use crate::shard::Shard;

/// One order would not do, because a later event can write its row again before the next check.
const ORDERS_MAX: usize = 16;

/// A starting sink takes its orders from so many acknowledged events. More would delay its start.
const EARLIER_EVENTS_MAX: u64 = 1_000;

const LOSS: &str = "orders that this sink has stored are no longer in the table. Somebody has \
    deleted rows, or replaced the table. To write them again, run `sluice reconcile --repair`";

/// Ids that the table must have: those of the last check, and then the newest ones.
#[derive(Default)]
pub(super) struct NewestOrders(Vec<ReservationId>);

impl NewestOrders {
    /// Adds committed events.
    pub(super) fn add(&mut self, events: &[(Event, &Texts)], shard: Shard) {
        let own = events.iter().rev().filter(|(event, _)| shard.has_event(event));
        let orders = own.filter(|(event, texts)| has_lasting_row(event, texts));
        self.0.extend(orders.take(ORDERS_MAX).map(|(event, _)| event.id));
        if self.0.len() > 2 * ORDERS_MAX {
            self.0.drain(ORDERS_MAX..self.0.len() - ORDERS_MAX);
        }
    }
}

impl SinkRunner<'_> {
    /// Finds the newest orders from before the start. Call it before the first event.
    pub(super) async fn recall_orders(&mut self) -> Result<(), SinkError> {
        if self.newest_orders.is_none() {
            return Ok(());
        }
        while let Err(failure) = self.try_recall_orders().await {
            self.handle_failure(failure).await?;
            self.ensure_ready().await?;
        }
        Ok(())
    }

    /// Reports a loss once. Call it after the consistency check, which explains a failover better.
    pub(super) async fn check_newest_orders(&mut self) -> Result<(), SinkFailure> {
        let Some(NewestOrders(ids)) = &mut self.newest_orders else { return Ok(()) };
        if ids.is_empty() {
            return Ok(());
        }
        match within(self.sink.transaction_timeout, has_orders(self.db, ids)).await? {
            Some(true) => *ids = ids.split_off(ids.len().saturating_sub(ORDERS_MAX)),
            Some(false) => {
                ids.clear();
                self.notify(&SinkNotice::Lost { message: LOSS.to_owned() });
            }
            None => {}
        }
        Ok(())
    }

    async fn try_recall_orders(&mut self) -> Result<(), SinkFailure> {
        let time_limit = self.sink.transaction_timeout;
        let Some(progress) = within(time_limit, read_progress(self.db)).await? else {
            return Ok(());
        };
        let consumer = self.sink.consumer.clone();
        let mut reading = pin!(read_last_orders(&consumer, self.sink.shard, &progress));
        let events = loop {
            match timeout(CHECK_INTERVAL, &mut reading).await {
                Ok(Ok(events)) => break events,
                Ok(Err(error)) if error.is_retryable() => return Err(error.into()),
                // Orders must flow even if the account may not read the stream again.
                Ok(Err(_)) => return Ok(()),
                // A catch-up recognises a running sink by these reads.
                Err(_) => _ = within(time_limit, read_progress(self.db)).await?,
            }
        };
        let ids = within(time_limit, applied_ids(self.db, &events)).await?;
        self.newest_orders = Some(NewestOrders(ids));
        Ok(())
    }
}

/// The other items of an order lose their ids if the shop uses its id again.
fn has_lasting_row(event: &Event, texts: &Texts) -> bool {
    matches!(event.kind, EventKind::Reserved | EventKind::Confirmed)
        && !is_seat(texts.fields())
        && link_of(texts).is_none_or(|link| link.order() == event.id)
}

async fn read_last_orders(
    consumer: &ConsumerBuilder,
    shard: Shard,
    progress: &PartitionProgress,
) -> Result<Vec<Event>, sluice_client::Error> {
    let done = PartitionRanges { after: progress.began_after, through: progress.done_through };
    let mut orders: Vec<Event> = Vec::new();
    if done.is_empty() {
        return Ok(orders);
    }
    let sluice = consumer.client();
    let Some(group) = sluice.group(consumer.group_name()).await? else { return Ok(orders) };
    let last = done.last().min(group.last);
    let mut tail = sluice.tail(Start::After(last.saturating_sub(EARLIER_EVENTS_MAX))).await?;
    while tail.last_sequence() < last {
        for (event, texts) in tail.next(READ_TIMEOUT).await?.with_texts() {
            let is_own = receives(&group.settings, event) && shard.has_event(event);
            if is_own && done.contains(event) && has_lasting_row(event, texts) {
                orders.push(*event);
            } else if matches!(event.kind, EventKind::Cancelled | EventKind::Expired) {
                // A repair may be unable to write this order, and each start would then miss it.
                orders.retain(|order| order.id != event.id);
            }
        }
    }
    Ok(orders.split_off(orders.len().saturating_sub(ORDERS_MAX)))
}

async fn read_progress(
    db: &mut dyn SinkDatabase,
) -> Result<Option<PartitionProgress>, SinkFailure> {
    let mut transaction = db.begin().await?;
    let rows = transaction.cursors().await?;
    transaction.rollback().await?;
    Ok(PartitionProgress::from_rows(&rows))
}

/// Leaves out the events that were refused, or are in a gap.
async fn applied_ids(
    db: &mut dyn SinkDatabase,
    events: &[Event],
) -> Result<Vec<ReservationId>, SinkFailure> {
    let mut transaction = db.begin().await?;
    let mut ids = Vec::new();
    for event in events {
        let skipped = transaction.skipped(event.sequence, event.sequence).await?;
        if skipped.is_empty() && !transaction.has_gap(event.sequence).await? {
            ids.push(event.id);
        }
    }
    transaction.rollback().await?;
    Ok(ids)
}

/// `None` if the table cannot be read. A migration may be replacing it, so only an event that
/// cannot be written ends the sink.
async fn has_orders(
    db: &mut dyn SinkDatabase,
    ids: &[ReservationId],
) -> Result<Option<bool>, SinkFailure> {
    let mut transaction = db.begin().await?;
    let stored = match transaction.stored_orders(ids).await {
        Err(failure @ SinkFailure::Transient(_)) => return Err(failure),
        result => result.ok(),
    };
    transaction.rollback().await?;
    Ok(stored.map(|stored| ids.iter().all(|id| stored.contains(id))))
}
