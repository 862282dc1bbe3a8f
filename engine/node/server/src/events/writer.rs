//! The thread that writes events, and the handle with which other threads use it.
//!
//! The replica thread sends blocks of events, and never waits for the writer. The queue has no
//! limit. Instead, the node rejects new reservations while [`EventWriterHandle::queued_bytes`] is
//! above a limit. Above twice this limit, it also rejects confirms and cancels. Queued blocks are
//! written together. The snapshot thread waits until all events before its snapshot are durable.
//!
//! Deliberately not here: the files ([`sluice_storage::events`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::time::{Duration, Instant};

use sluice_core::stream::{EventBlock, RecentEvents};
use sluice_storage::events::SequenceIndex;
use sluice_storage::events::{EventGap, EventStore, EventsToFetch, StreamError};

use crate::metrics::Metrics;

/// Approximate maximum size of one write, in bytes.
const WRITE_BYTES_MAX: usize = 1 << 20;

/// How long the thread sleeps after a small write. Blocks that arrive in this time do not wake it,
/// and share the next write. Consumers read them from memory, so they do not wait for this.
const GATHER_TIME: Duration = Duration::from_millis(10);

/// Interval between two checks for old event files (*segments*) that retention can delete.
const RETAIN_INTERVAL: Duration = Duration::from_secs(60);

/// Replaces [`RETAIN_INTERVAL`] after a new segment was created, because the files may now exceed
/// their size limit.
const RETAIN_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// A job for the thread. If it has a [`SyncSender`], the thread reports the end of the job to it.
#[derive(Debug)]
enum WriterJob {
    Write(Arc<EventBlock>),
    /// Continue after this sequence, because the ledger was replaced.
    Reset(u64),
    /// Make all written events durable. The event with this sequence must be among them.
    Sync(u64, SyncSender<()>),
    StoreMissing(EventBlock, SyncSender<()>),
    Repair(EventBlock, SyncSender<()>),
    MarkDropped(u64),
    /// Only update the metrics, as after each job.
    UpdateMetrics,
    Stop,
}

/// State that the thread shares with its handles.
#[derive(Debug)]
struct EventWriterState {
    index: Arc<SequenceIndex>,
    /// The size of the events that were sent but are not written.
    queued_bytes: AtomicU64,
    /// The first sequence that is still needed.
    retention_floor: AtomicU64,
    ageless_from: AtomicU64,
    /// The current ledger time, in milliseconds.
    ledger_ms: AtomicU64,
}

/// The handle of the thread. The threads that create, sync or fetch events share it.
#[derive(Clone, Debug)]
pub struct EventWriterHandle {
    jobs: Sender<WriterJob>,
    state: Arc<EventWriterState>,
}

/// The state of the thread, which calls [`Self::run`].
#[derive(Debug)]
pub struct EventWriter {
    store: EventStore,
    jobs: Receiver<WriterJob>,
    state: Arc<EventWriterState>,
}

/// Creates the handle and the state of the thread.
pub fn new_writer(store: EventStore) -> (EventWriterHandle, EventWriter) {
    let (sender, receiver) = channel();
    let state = Arc::new(EventWriterState {
        index: store.index(),
        queued_bytes: AtomicU64::new(0),
        retention_floor: AtomicU64::new(0),
        ageless_from: AtomicU64::new(0),
        ledger_ms: AtomicU64::new(0),
    });
    (
        EventWriterHandle { jobs: sender, state: Arc::clone(&state) },
        EventWriter { store, jobs: receiver, state },
    )
}

impl EventWriterHandle {
    /// Sends the next events to the thread. Never waits.
    pub fn push(&self, block: Arc<EventBlock>) {
        self.state.queued_bytes.fetch_add(block.byte_len() as u64, Ordering::Relaxed);
        self.enqueue(WriterJob::Write(block));
    }

    /// Returns the size of the events that were sent but are not written, in bytes.
    pub fn queued_bytes(&self) -> u64 {
        self.state.queued_bytes.load(Ordering::Relaxed)
    }

    /// Returns the sequence of the last written event. It can be read from the files.
    pub fn last_written(&self) -> u64 {
        self.state.index.last_written()
    }

    /// Called when a snapshot has replaced the ledger. `upto` is the last event of the new ledger.
    /// Events up to `upto` that were not passed to [`Self::push`] count as missing, and must be
    /// fetched from other nodes.
    pub fn reset(&self, upto: u64) {
        self.enqueue(WriterJob::Reset(upto));
    }

    /// See [`SequenceIndex::set_skipped`].
    pub fn set_skipped(&self, ranges: &[(u64, u64)]) {
        self.state.index.set_skipped(ranges);
    }

    /// Waits until all events up to this sequence are durable, except those that are missing. The
    /// events must already have been sent.
    pub fn sync_upto(&self, sequence: u64) {
        self.run_and_wait(|done| WriterJob::Sync(sequence, done));
    }

    /// Returns the next events to fetch from other members, because they are missing or damaged on
    /// this node.
    pub fn wanted(&self) -> Option<EventsToFetch> {
        self.state.index.wanted()
    }

    /// Marks events as lost, because no member has them. Later reads of them return this as the
    /// reason.
    pub fn mark_lost(&self, range: EventGap) {
        self.state.index.mark_lost(range);
        self.enqueue(WriterJob::UpdateMetrics);
    }

    /// Stores events that were missing, and waits until they are durable. Only one thread may call
    /// this, with events that are still missing.
    pub fn store_missing(&self, events: EventBlock) {
        self.run_and_wait(|done| WriterJob::StoreMissing(events, done));
    }

    /// Overwrites a range of events, some of which are damaged, and waits until the result is
    /// durable.
    pub fn repair(&self, events: EventBlock) {
        self.run_and_wait(|done| WriterJob::Repair(events, done));
    }

    /// Sends a job to the thread, and waits until it is done.
    fn run_and_wait(&self, new_job: impl FnOnce(SyncSender<()>) -> WriterJob) {
        let (done, receiver) = sync_channel(1);
        self.enqueue(new_job(done));
        // If the job fails, the process ends. Until then, this thread must not continue.
        while receiver.recv().is_err() {
            std::thread::park();
        }
    }

    /// Treats missing events up to this sequence as if retention had deleted them. This affects
    /// only events before the oldest stored event.
    pub fn mark_dropped(&self, upto: u64) {
        self.enqueue(WriterJob::MarkDropped(upto));
    }

    /// Sets the first sequence that is still needed, and the current ledger time. They determine
    /// which events are deleted.
    pub fn set_retention_floor(&self, floor: u64, ledger_ms: u64) {
        self.state.retention_floor.store(floor, Ordering::Relaxed);
        self.state.ledger_ms.store(ledger_ms, Ordering::Relaxed);
    }

    /// See [`EventStore::set_ageless_from`].
    pub fn set_ageless_from(&self, sequence: u64) {
        self.state.ageless_from.store(sequence, Ordering::Relaxed);
    }

    /// Stops the thread after it has written and synced all events that were sent before.
    pub fn stop(&self) {
        self.enqueue(WriterJob::Stop);
    }

    fn enqueue(&self, job: WriterJob) {
        self.jobs
            .send(job)
            .expect("the event writer ends after all threads that use it, or with the process");
    }
}

impl EventWriter {
    /// Writes events until it is stopped.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The caller must end the process. It must not drop this `EventWriter` until
    /// then, because other threads may still send events, and would panic if the queue were closed.
    pub fn run(
        &mut self,
        metrics: &Metrics,
        recent_events: &RecentEvents,
    ) -> Result<(), StreamError> {
        self.update_metrics(metrics, recent_events);
        let mut last_retention = Instant::now();
        let mut has_new_segment = true;
        loop {
            let job = match self.jobs.recv_timeout(RETAIN_INTERVAL) {
                Ok(job) => Some(job),
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => Some(WriterJob::Stop),
            };
            let is_write = matches!(job, Some(WriterJob::Write(_)));
            let continues = job.map_or(Ok(true), |job| self.run_job(job))?;
            has_new_segment |= self.update_metrics(metrics, recent_events);
            if !continues {
                return Ok(());
            }
            if last_retention.elapsed()
                >= if has_new_segment { RETAIN_INTERVAL_MIN } else { RETAIN_INTERVAL }
            {
                last_retention = Instant::now();
                has_new_segment = false;
                self.store.set_ageless_from(self.state.ageless_from.load(Ordering::Relaxed));
                let floor = &self.state.retention_floor;
                let ledger_ms = &self.state.ledger_ms;
                self.store.apply_retention(
                    floor.load(Ordering::Relaxed),
                    ledger_ms.load(Ordering::Relaxed),
                );
                self.update_metrics(metrics, recent_events);
            }
            if is_write && self.state.queued_bytes.load(Ordering::Relaxed) < WRITE_BYTES_MAX as u64
            {
                std::thread::sleep(GATHER_TIME);
            }
        }
    }

    /// Runs a job. A write takes further writes from the queue, and may take one job of another
    /// kind while it does so. This job is run too. Returns whether the thread continues.
    fn run_job(&mut self, job: WriterJob) -> Result<bool, StreamError> {
        let mut next = Some(job);
        while let Some(job) = next.take() {
            match job {
                WriterJob::Write(block) => next = self.write(block)?,
                WriterJob::Reset(upto) => self.store.reset(upto)?,
                WriterJob::Sync(sequence, done) => {
                    assert!(
                        self.store.last() >= sequence,
                        "the events of a snapshot are sent before the snapshot"
                    );
                    self.store.sync()?;
                    // The waiting thread may already have ended with the process.
                    let _ = done.send(());
                }
                WriterJob::StoreMissing(events, done) => {
                    self.store.store_missing(&events)?;
                    let _ = done.send(());
                }
                WriterJob::Repair(events, done) => {
                    self.store.repair(&events)?;
                    let _ = done.send(());
                }
                WriterJob::MarkDropped(upto) => self.store.mark_dropped(upto)?,
                WriterJob::UpdateMetrics => {}
                WriterJob::Stop => {
                    self.store.sync()?;
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Writes a block, together with the blocks that follow it in the queue. If another job was
    /// taken from the queue, returns this job.
    fn write(&mut self, block: Arc<EventBlock>) -> Result<Option<WriterJob>, StreamError> {
        let mut bytes = block.byte_len();
        let mut blocks = vec![block];
        let mut next = None;
        while bytes < WRITE_BYTES_MAX {
            match self.jobs.try_recv() {
                Ok(WriterJob::Write(block)) => {
                    bytes += block.byte_len();
                    blocks.push(block);
                }
                Ok(other) => {
                    next = Some(other);
                    break;
                }
                Err(_) => break,
            }
        }
        self.store.append(&blocks)?;
        self.state.queued_bytes.fetch_sub(bytes as u64, Ordering::Relaxed);
        Ok(next)
    }

    /// Updates the metrics, and the range of stored events in `recent_events`. Returns whether a
    /// segment was created.
    fn update_metrics(&mut self, metrics: &Metrics, recent_events: &RecentEvents) -> bool {
        let write_stats = self.store.take_write_stats();
        metrics.event_writes.inc_by(write_stats.writes);
        metrics.event_bytes.inc_by(write_stats.bytes);
        write_stats
            .syncs
            .iter()
            .for_each(|duration| metrics.event_fsync_duration.record(*duration));
        let stats = self.store.stats();
        recent_events.set_stored_upto(stats.last);
        recent_events.set_first_stored(stats.dropped_up_to + 1);
        metrics.event_first.set(stats.first);
        metrics.event_last.set(stats.last);
        metrics.event_disk_bytes.set(stats.bytes);
        metrics.events_missing.set(stats.missing_events);
        metrics.events_lost.set(stats.lost_events);
        write_stats.segments > 0
    }
}
