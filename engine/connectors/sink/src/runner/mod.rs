//! The main loop of a sink, and its start and end. The loop receives events, commits
//! them and acknowledges them. If the database or Sluice fails, it retries.
//!
//! Each future here may be dropped at any point. Events that were committed but not acknowledged
//! are delivered again, and then recognised as already applied.
//!
//! - `attempts`: connects, checks the database, and runs a transaction
//! - `binding`: binds the group to the table
//! - `newest_orders`: notices that the table has lost its rows

use std::future::Future;
use std::mem;
use std::pin::pin;
use std::time::Duration;

use sluice_client::{Consumer, EventKind};
use sluice_connector_base::{
    Backoff, DestinationIdentity, GroupBinder, read_group, unless_stopped,
};
use sluice_protocol::event::PARTITIONS;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use self::newest_orders::NewestOrders;
use crate::batch_limit::BatchLimit;
use crate::consistency::CHECK_INTERVAL;
use crate::cursors::Cursors;
use crate::database::SinkDatabase;
use crate::error::SinkError;
use crate::failure::EventRefusal;
use crate::notice::{SinkCounts, SinkNotice};
use crate::open_deliveries::OpenDeliveries;
use crate::orders::payments::has_reference;
use crate::received::{ReceivedMessages, ReceivedNotice};
use crate::settings::SinkSettings;
use crate::transaction::{AppliedCounts, TransactionJob};

mod attempts;
mod binding;
mod newest_orders;

/// The pause after a first failure. It doubles with each further failure, up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// How long the sink may take to store its last positions before it leaves the group.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Processes events until `stop` completes or an error ends the sink, and then leaves the group.
pub async fn run_sink(
    sink: SinkSettings,
    db: &mut dyn SinkDatabase,
    stop: impl Future<Output = ()>,
) -> Result<SinkCounts, SinkError> {
    sink.validate()?;
    let mut runner = SinkRunner::new(sink, db);
    let mut joined_consumer = None;
    let result = unless_stopped(stop, runner.run(&mut joined_consumer)).await;
    if let Some(consumer) = joined_consumer {
        runner.leave(consumer).await;
    }
    result.transpose().map(|_| runner.counts)
}

/// The state of a running sink. [`run_sink`] creates it and calls `run`. If the sink has joined
/// the group, it then calls `leave`.
struct SinkRunner<'a> {
    sink: SinkSettings,
    db: &'a mut dyn SinkDatabase,
    binder: GroupBinder,
    /// `Some` after the sink has claimed its group.
    identity: Option<DestinationIdentity>,
    is_connected: bool,
    /// Whether the last consistency check on this connection has passed. Only then may the sink
    /// write events and positions.
    is_checked: bool,
    /// The warning of the last connection, which is not repeated.
    warning: Option<String>,
    /// Whether the sink has looked if its group gets the refunds.
    has_checked_refunds: bool,
    batch_limit: BatchLimit,
    backoff: Backoff,
    /// Whether this sink has joined the group as a member.
    has_joined: bool,
    /// The epoch of the group at the last successful consistency check. The check proves that this
    /// database has stored all acknowledged events.
    checked_epoch: u64,
    /// When the sink last started a periodic check.
    last_check: Instant,
    /// The cursors of the group in the cluster at the last successful check.
    cluster_cursors: Option<Cursors>,
    /// What this member has committed, and what the group had acknowledged at its checks. If the
    /// database has a lower cursor, it has lost a transaction.
    acknowledged: Cursors,
    /// The greatest cursor that the database had when it was last checked.
    found_through: u64,
    /// The number of gaps that the consumer has reported and this sink has recorded.
    recorded_gaps: u64,
    /// The gaps that were recorded since a cursor has last moved.
    recent_gaps: Vec<(u64, u64)>,
    /// `None` if a program's own handler writes the rows.
    newest_orders: Option<NewestOrders>,
    counts: SinkCounts,
}

impl<'a> SinkRunner<'a> {
    fn new(sink: SinkSettings, db: &'a mut dyn SinkDatabase) -> Self {
        Self {
            binder: GroupBinder::new(sink.consumer_builder()),
            identity: None,
            newest_orders: sink.destination.is_some().then(NewestOrders::default),
            sink,
            db,
            is_connected: false,
            is_checked: false,
            warning: None,
            has_checked_refunds: false,
            batch_limit: BatchLimit::NONE,
            backoff: Backoff::new(PAUSE_MIN, PAUSE_MAX),
            has_joined: false,
            checked_epoch: 0,
            last_check: Instant::now(),
            cluster_cursors: None,
            acknowledged: [0; PARTITIONS as usize],
            found_through: u64::MAX,
            recorded_gaps: 0,
            recent_gaps: Vec::new(),
            counts: SinkCounts::default(),
        }
    }

    /// Runs until an error ends the sink or the consumer ends. The caller owns the consumer, so it
    /// can leave the group even if this future is dropped.
    async fn run(&mut self, joined_consumer: &mut Option<Consumer>) -> Result<(), SinkError> {
        // The database records the group before the first member joins. So if a group has had
        // members and the database has no record of it, another consumer has used the group.
        self.claim_group().await?;
        self.recall_orders().await?;
        let consumer = joined_consumer.insert(self.open_consumer().await?);
        self.has_joined = true;
        self.confirm_binding().await?;
        let batch_max = self.sink.batch_max;
        let mut received = ReceivedMessages::default();
        let mut last_start: Option<Instant> = None;
        loop {
            if self.last_check.elapsed() >= CHECK_INTERVAL {
                self.confirm_binding().await?;
                self.check_periodically(consumer.epoch(), consumer.positions()).await?;
            }
            if received.is_empty() {
                tokio::select! {
                    read = read_group(consumer, batch_max) => received.add(read, consumer.epoch()),
                    () = sleep_until(self.last_check + CHECK_INTERVAL) => continue,
                }
            }
            while let Some(due) = last_start.map(|start| start + received.gap(batch_max))
                && due > Instant::now()
            {
                let read = timeout_at(due, read_group(consumer, batch_max - received.len())).await;
                read.into_iter().for_each(|read| received.add(read, consumer.epoch()));
            }
            last_start = Some(Instant::now());
            if let Some(end) = received.end.take() {
                return end.map_err(SinkError::from);
            }
            let blocked_partitions = {
                let mut processing = pin!(self.process(mem::take(&mut received)));
                loop {
                    let capacity = batch_max.saturating_sub(received.len());
                    tokio::select! {
                        biased;
                        blocked_partitions = &mut processing => break blocked_partitions?,
                        read = read_group(consumer, capacity), if capacity > 0 && received.end.is_none() => {
                            received.add(read, consumer.epoch());
                        }
                    }
                }
            };
            // Later events of a partition must not overtake the failed one.
            received.return_partitions(blocked_partitions);
        }
    }

    /// Stores the last positions, acknowledges the last committed events, and leaves the group.
    async fn leave(&mut self, consumer: Consumer) {
        // If this fails, the check at the next start reads the events up to these positions.
        let _ = self.store_positions(consumer.positions(), LEAVE_TIMEOUT).await;
        if let Err(error) = consumer.close().await {
            // The events that were not acknowledged are delivered again, and then recognised as
            // already applied.
            self.notify(&SinkNotice::ConsumerError(error));
        }
    }

    fn notify(&mut self, notice: &SinkNotice) {
        self.counts.add(notice);
        if let Some(observe) = &mut self.sink.observer {
            observe(notice);
        }
    }

    async fn open_consumer(&mut self) -> Result<Consumer, SinkError> {
        loop {
            match self.sink.consumer_builder().open().await {
                Ok(consumer) => return Ok(consumer),
                Err(error) if error.is_transient() => {
                    self.notify(&SinkNotice::ConsumerError(error));
                }
                Err(error) => return Err(error.into()),
            }
            sleep(self.backoff.next_pause()).await;
        }
    }

    /// Processes the received messages. Returns a bit mask of the partitions in which an event has
    /// failed.
    async fn process(&mut self, mut received: ReceivedMessages) -> Result<u64, SinkError> {
        for notice in mem::take(&mut received.notices) {
            match notice {
                ReceivedNotice::Gap(from, to) => {
                    self.run_record_job(TransactionJob::Gap(from, to)).await?;
                    self.recorded_gaps += 1;
                    self.notify(&SinkNotice::Gap { from, to });
                }
                ReceivedNotice::Parked(event, attempts) => {
                    self.notify(&SinkNotice::Parked { event, attempts });
                }
                ReceivedNotice::Error(error) => self.notify(&SinkNotice::ConsumerError(error)),
            }
        }
        if received.epoch > self.checked_epoch {
            // Partitions have moved, perhaps from a consumer that has acknowledged events without
            // storing them here. The check must run now. It cannot find such events after the
            // cursors of this database have moved beyond them.
            self.confirm_binding().await?;
            self.ensure_ready().await?;
            self.checked_epoch = received.epoch;
        }
        if !self.has_checked_refunds
            && received.deliveries.iter().any(|it| has_reference(it.texts()))
        {
            self.warn_of_missed_refunds().await;
        }
        let blocked_partitions =
            self.apply_deliveries(OpenDeliveries::new(mem::take(&mut received.deliveries))).await?;
        while let Some(dead_letter) = received.redriven.pop() {
            self.apply_deliveries(OpenDeliveries::new(vec![dead_letter])).await?;
        }
        Ok(blocked_partitions)
    }

    /// If the servers do not answer, the next reference leads to another attempt.
    async fn warn_of_missed_refunds(&mut self) {
        let name = self.sink.consumer.group_name().to_owned();
        let found = timeout(CHECK_INTERVAL / 2, self.sink.consumer.client().group(&name)).await;
        let Ok(Ok(Some(group))) = found else { return };
        self.has_checked_refunds = true;
        let gets_refunds = group.settings.selected_kinds() & EventKind::TermsChanged.bit() != 0;
        if !gets_refunds && self.sink.shard.index() == 0 {
            let message = format!(
                "group {name} gets no refunds, because it does not select the kind terms-changed. \
                 Run `sluice group create {name} --update --kind all`. A repair adds earlier ones"
            );
            self.notify(&SinkNotice::Warning { message });
        }
    }

    /// Applies the events of these deliveries in transactions that are as large as possible. If a
    /// transaction is refused, the sink halves its batch until it has found the refused event.
    /// After a transient failure, it tries again with fewer events. Returns a bit mask of the
    /// partitions with a refused event.
    async fn apply_deliveries(&mut self, mut deliveries: OpenDeliveries) -> Result<u64, SinkError> {
        let all = 0..deliveries.events.len();
        let mut parts = vec![all];
        while let Some(part) = parts.pop() {
            let indexes = deliveries.unblocked(part.clone());
            if indexes.is_empty() {
                continue;
            }
            if let Some(&split) = indexes.get(self.batch_limit.events_max()) {
                parts.extend([split..part.end, part.start..split]);
                continue;
            }
            let events = deliveries.with_texts(&indexes);
            let Some(result) = self.attempt(TransactionJob::Apply(&events)).await? else {
                self.batch_limit.shrink(events.len());
                parts.push(part);
                continue;
            };
            match result {
                Ok(AppliedCounts { applied, repeated }) => {
                    self.batch_limit.grow(events.len());
                    // The shop may have archived the rows of repeated events.
                    if let Some(orders) = &mut self.newest_orders
                        && repeated == 0
                    {
                        orders.add(&events, self.sink.shard);
                    }
                    deliveries.acknowledge(&indexes);
                    self.notify(&SinkNotice::Committed { applied, repeated });
                }
                Err(refusal) if indexes.len() == 1 => {
                    self.skip_refused(&mut deliveries, indexes[0], refusal).await?;
                }
                Err(_) => {
                    let middle = indexes[indexes.len() / 2];
                    parts.extend([middle..part.end, part.start..middle]);
                }
            }
        }
        Ok(deliveries.blocked_partitions)
    }

    /// Skips a refused event. The sink records the event as skipped before it reports the failure,
    /// which can make the event a dead letter. Without this record, the event would count as
    /// applied as soon as the partition's cursor is beyond it, and a redrive would have no effect.
    async fn skip_refused(
        &mut self,
        deliveries: &mut OpenDeliveries,
        index: usize,
        refusal: EventRefusal,
    ) -> Result<(), SinkError> {
        let EventRefusal { cause, reason } = refusal;
        let event = deliveries.events[index];
        let counts = self.run_record_job(TransactionJob::Skip(&event, &reason)).await?;
        if counts.repeated > 0 {
            // Another member has applied the event in the meantime.
            deliveries.acknowledge(&[index]);
            return Ok(());
        }
        deliveries.fail(index, cause);
        self.notify(&SinkNotice::EventRefused { event, cause, reason });
        Ok(())
    }

    /// Runs a job that only records a gap or a skipped event. If the database refuses it, the sink
    /// ends, because skipping an event cannot help.
    async fn run_record_job(
        &mut self,
        job: TransactionJob<'_>,
    ) -> Result<AppliedCounts, SinkError> {
        let into_sink_error = |EventRefusal { cause, reason }| SinkError::Refused { cause, reason };
        loop {
            if let Some(result) = self.attempt(job).await? {
                return result.map_err(into_sink_error);
            }
        }
    }
}
