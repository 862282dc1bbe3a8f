//! Builds stock statements: finds a state to start from and the later events, and merges the two.
//!
//! One statement is built at a time, see [`StatementBuilder::try_reserve_slot`]. The code runs on
//! the thread of the caller and may block. It checks regularly whether the reader is still
//! connected. Deliberately not here: creating that thread.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use sluice_client::statement::encoding::StatementHeader;
use sluice_client::statement::{
    StatementDelta, StatementDetails, StatementEntry, StatementMerger, StatementPurchase,
    StatementRefund, StatementTotals,
};
use sluice_core::ledger::Image;
use sluice_core::ledger::image::reader::ImageRow;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ClusterId, NodeId, ProductKey};
use sluice_storage::events::{EventReadError, EventReader, READ_EVENTS_MAX};
use sluice_storage::snapshot::{SnapshotError, SnapshotReader};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::StatementError;
use super::base_state::{self, BaseState, CHANGED_RESERVATIONS_MAX};
use super::replay::{DetailsReplay, StatementParts};
use crate::shared::NodeShared;

/// Interval between checks for an event that is not readable yet.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Maximum expected time until a committed event is in the event files. A request waits this long
/// for such an event, even if its own timeout is shorter.
const WRITE_DELAY_MAX: Duration = Duration::from_secs(10);

/// The parameters of a requested statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatementRequest {
    /// Sequence of the last event to include. `None` means the current state.
    pub(crate) at: Option<u64>,
    /// How long to wait for this event.
    pub(crate) wait: Duration,
    pub(crate) parts: StatementParts,
}

/// The reader of the statement has disconnected.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReaderDisconnected;

/// What a statement lists while its base state is read.
#[derive(Clone, Copy)]
pub(crate) enum StatementRow<'a> {
    Reservation(&'a StatementEntry, TextFields<'a>),
    Purchase(&'a StatementPurchase),
    Refund(&'a StatementRefund),
}

/// How writing a statement ended.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "there is one for each statement")]
pub(crate) enum WriteOutcome {
    /// The reader has received all entries. Only the totals and details remain to be sent.
    Completed(StatementTotals, StatementDetails),
    /// The reader disconnected before the end.
    Disconnected,
}

/// Builds stock statements, one at a time. The ops port owns it. Call `try_reserve_slot` first,
/// then `prepare`, and then `write_entries` on the result. Keep the permit of the slot until
/// `write_entries` has returned.
#[derive(Debug)]
pub(crate) struct StatementBuilder {
    shared: Arc<NodeShared>,
    identity: (ClusterId, NodeId),
    snapshots: SnapshotReader,
    event_reader: Mutex<EventReader>,
    slot: Arc<Semaphore>,
}

/// A base state, and the changes of the events after it.
#[derive(Debug)]
pub(crate) struct StatementSource<'a> {
    pub(crate) header: StatementHeader,
    base: BaseState,
    changes: StatementDelta,
    replay: DetailsReplay,
    event_reader: &'a Mutex<EventReader>,
}

impl StatementBuilder {
    pub(crate) fn new(
        shared: Arc<NodeShared>,
        identity: (ClusterId, NodeId),
        snapshots: SnapshotReader,
        event_reader: EventReader,
    ) -> Self {
        Self {
            shared,
            identity,
            snapshots,
            event_reader: Mutex::new(event_reader),
            slot: Arc::new(Semaphore::new(1)),
        }
    }

    /// Reserves the only slot. Returns `None` if another statement is being built.
    pub(crate) fn try_reserve_slot(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.slot).try_acquire_owned().ok()
    }

    /// Finds the base state and reads the events after it. `is_disconnected` returns whether the
    /// reader of the statement has disconnected.
    pub(crate) fn prepare(
        &self,
        request: StatementRequest,
        is_disconnected: &dyn Fn() -> bool,
    ) -> Result<StatementSource<'_>, StatementError> {
        let mut event_reader = self.event_reader.lock();
        let (base_sequence, base) = self.find_base_state(request.at, &mut event_reader)?;
        let at = request.at.unwrap_or(base_sequence);
        let mut wait = EventWait {
            shared: &self.shared,
            is_disconnected,
            started: Instant::now(),
            timeout: request.wait,
            at,
        };
        let mut changes = StatementDelta::since(base_sequence);
        let mut replay = DetailsReplay::new(request.parts);
        let mut last_position = None;
        while changes.last_sequence() < at {
            let max = usize::try_from(at - changes.last_sequence())
                .map_or(READ_EVENTS_MAX, |remaining| remaining.min(READ_EVENTS_MAX));
            let read = event_reader.read_block(changes.last_sequence() + 1, max);
            let Some(block) = read.map_err(|error| self.not_retained(at, error))? else {
                wait.sleep(changes.last_sequence())?;
                continue;
            };
            for record in block.events() {
                let Some(event) = record.event() else { continue };
                changes.apply(&event)?;
                replay.apply(&event, block.texts_of(record));
                last_position = Some((event.index, event.time_ms));
            }
            if changes.len() + replay.weight() > CHANGED_RESERVATIONS_MAX {
                return Err(StatementError::TooManyChanges { at, base: base_sequence });
            }
        }
        let (index, time_ms) = match last_position {
            Some(position) => position,
            None => wait.last_event_position(&mut event_reader)?,
        };
        let (cluster, node) = self.identity;
        Ok(StatementSource {
            header: StatementHeader { cluster, node, sequence: at, index, time_ms },
            base,
            changes,
            replay,
            event_reader: &self.event_reader,
        })
    }

    /// Converts digits with leading zeros that are no name into the number of a product that is
    /// older than names. Any other product stays as it is.
    pub(crate) fn resolve(
        &self,
        product: ProductKey,
        details: &StatementDetails,
    ) -> Result<ProductKey, StatementError> {
        let text = product.text().filter(|text| details.names.values().all(|name| name != text));
        match text.and_then(|text| ProductKey::padded_number(text.as_bytes())) {
            Some(id) if base_state::predates_names(self.request_current_state()?, id)? => {
                Ok(id.into())
            }
            _ => Ok(product),
        }
    }

    /// Returns the sequence of the last event in the base state, and this state. `at` is the
    /// requested sequence. The base state is the newest available state at or before it.
    fn find_base_state(
        &self,
        at: Option<u64>,
        event_reader: &mut EventReader,
    ) -> Result<(u64, BaseState), StatementError> {
        let newest = self.shared.published.stream.recent.last();
        if at.is_none_or(|at| at >= newest) {
            let image = self.request_current_state()?;
            if at.is_none_or(|at| at >= image.sequence()) {
                return Ok((image.sequence(), BaseState::Image(Box::new(image))));
            }
        }
        let at = at.expect("the current state satisfies a request without a sequence");
        let mut lowest_available = newest;
        for index in self.snapshots.indexes()? {
            let snapshot = match self.snapshots.load(index) {
                Ok(snapshot) => snapshot,
                // The snapshot was removed a moment ago, or is damaged. An older one may be usable.
                Err(SnapshotError::Io { .. } | SnapshotError::Damaged { .. }) => continue,
                Err(error) => return Err(error.into()),
            };
            match base_state::sequence_of(&snapshot)? {
                sequence if sequence <= at => {
                    return Ok((sequence, BaseState::SnapshotFile(Box::new(snapshot))));
                }
                sequence => lowest_available = lowest_available.min(sequence),
            }
        }
        if at == 0 || event_reader.first() == 1 {
            return Ok((0, BaseState::Empty));
        }
        let why = format!(
            "it has no snapshot at or before this sequence, and its oldest event is {}",
            event_reader.first()
        );
        Err(StatementError::NotRetained { at, lowest_available, why })
    }

    /// Requests the current state from the replica thread.
    fn request_current_state(&self) -> Result<Image, StatementError> {
        self.shared.freeze_ledger().ok_or(StatementError::Stopping)
    }

    /// Converts the error of a failed event read. If the events are no longer stored, the result
    /// contains the lowest later sequence for which this node can build a statement.
    fn not_retained(&self, at: u64, error: EventReadError) -> StatementError {
        let why = match &error {
            EventReadError::Missing(_)
            | EventReadError::Lost(_)
            | EventReadError::Dropped { .. } => error.to_string(),
            _ => return error.into(),
        };
        let indexes = self.snapshots.indexes().unwrap_or_default();
        let snapshots = indexes.into_iter().filter_map(|index| self.snapshots.load(index).ok());
        let sequences = snapshots.filter_map(|snapshot| base_state::sequence_of(&snapshot).ok());
        let newest = self.shared.published.stream.recent.last();
        let lowest_available =
            sequences.filter(|sequence| *sequence > at).chain([newest]).min().unwrap_or(newest);
        StatementError::NotRetained { at, lowest_available, why }
    }
}

impl StatementSource<'_> {
    /// Passes every entry of the statement to `write`, and returns the totals at the end. Stops if
    /// `write` reports that the reader has disconnected.
    ///
    /// # Errors
    ///
    /// [`StatementError`] if the state is damaged or contradicts the events.
    pub(crate) fn write_entries(
        self,
        mut write: impl FnMut(StatementRow<'_>) -> Result<(), ReaderDisconnected>,
    ) -> Result<WriteOutcome, StatementError> {
        let mut merger = StatementMerger::new(self.changes);
        let mut replay = self.replay;
        let result = self.base.for_each_row(|row, texts| match row {
            ImageRow::Count(count) => {
                replay.add_count(count, None, texts);
                Ok(())
            }
            ImageRow::Return(event) => {
                replay.add_base_return(&event, texts);
                Ok(())
            }
            ImageRow::Folded(item) => replay
                .add_purchase(&item, texts)
                .map_or(Ok(()), |item| write(StatementRow::Purchase(&item)))
                .map_err(|ReaderDisconnected| WriteError::Disconnected),
            ImageRow::Refund(sequence, cause) => replay
                .base_refund(sequence, cause, texts)
                .map_or(Ok(()), |refund| write(StatementRow::Refund(&refund)))
                .map_err(|ReaderDisconnected| WriteError::Disconnected),
            ImageRow::Product(view, product) => {
                replay.add_base_product(&view, &product, texts.product);
                merger.add_base_folded(view.product, product.folded);
                // The totals of a statement ignore returns.
                let stock = if view.terms.unlimited { 0 } else { view.stock + product.returned };
                merger.add_base_product(
                    view.product,
                    stock,
                    view.held,
                    view.sold + product.returned,
                );
                Ok(())
            }
            ImageRow::Reservation(state, view) => {
                let entry = merger
                    .merge_entry(base_state::entry(state, &view))
                    .map_err(|e| WriteError::Failed(e.into()))?;
                write(StatementRow::Reservation(&entry, replay.texts_of(&entry, texts)))
                    .map_err(|ReaderDisconnected| WriteError::Disconnected)
            }
        });
        match result {
            Ok(()) => {}
            Err(WriteError::Disconnected) => return Ok(WriteOutcome::Disconnected),
            Err(WriteError::Failed(error)) => return Err(error),
        }
        let mut result = Ok(());
        let totals = merger.finish(|entry| {
            if result.is_ok() {
                let texts = replay.texts_of(&entry, TextFields::NONE);
                result = write(StatementRow::Reservation(&entry, texts));
            }
        })?;
        if result.is_err() {
            return Ok(WriteOutcome::Disconnected);
        }
        let details = replay.finish(&totals, &mut self.event_reader.lock())?;
        Ok(WriteOutcome::Completed(totals, details))
    }
}

/// Why writing stopped before the last entry.
#[derive(Debug)]
enum WriteError {
    /// The reader has disconnected.
    Disconnected,
    /// The state is damaged or contradicts the events.
    Failed(StatementError),
}

impl<E: Into<StatementError>> From<E> for WriteError {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// Waits until events can be read, but not longer than the timeout of the request.
struct EventWait<'a> {
    shared: &'a NodeShared,
    is_disconnected: &'a dyn Fn() -> bool,
    started: Instant,
    timeout: Duration,
    /// The requested sequence.
    at: u64,
}

impl EventWait<'_> {
    /// Sleeps for a short time, because the next event cannot be read yet. Returns an error if the
    /// timeout has passed. `current` is the last sequence that this node can read.
    fn sleep(&mut self, current: u64) -> Result<(), StatementError> {
        if self.shared.is_stopping() || (self.is_disconnected)() {
            return Err(StatementError::Stopping);
        }
        let is_committed = self.at <= self.shared.published.stream.recent.last();
        let timeout = if is_committed { self.timeout.max(WRITE_DELAY_MAX) } else { self.timeout };
        let waited = self.started.elapsed();
        if waited >= timeout {
            return Err(StatementError::NotReached { at: self.at, current, waited });
        }
        std::thread::sleep(POLL_INTERVAL);
        Ok(())
    }

    /// Returns the log index and the time of the last event in the statement, or zeros if this node
    /// no longer has the event.
    fn last_event_position(
        &mut self,
        event_reader: &mut EventReader,
    ) -> Result<(u64, u64), StatementError> {
        while self.at > 0 {
            let last_written = event_reader.last();
            match event_reader.read(self.at, 1) {
                Ok(events) => match events.first().and_then(|event| event.event()) {
                    Some(event) => return Ok((event.index, event.time_ms)),
                    // The base state includes the event, but the event files do not contain it yet.
                    None => self.sleep(last_written)?,
                },
                Err(_) => break,
            }
        }
        Ok((0, 0))
    }
}
