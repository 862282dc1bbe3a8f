//! Writes the files of the event stream: appends events, syncs on request, and deletes old events.
//!
//! A write returns before the data is durable. All events must be synced before a snapshot is
//! saved. To keep that sync short, the files are also synced after every few megabytes.
//!
//! The caller must hold the lock of the data directory. It must end the process after any error,
//! because then it is unknown what the disk contains. A failed sync is never repeated.
//!
//! Deliberately not here: threads, and the decision which events are still needed.

use std::borrow::Borrow;
use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};

use sluice_core::fault::mutant;
use sluice_core::stream::EventBlock;
use sluice_protocol::event::EventRecord;
use sluice_protocol::ids::ClusterId;

use super::format::{self, RowLayout};
use super::segment_writer::{self, OpenSegment};
use super::sequence_index::SequenceIndex;
use super::stored_sequences::{EventSegment, SequenceLocation};
use super::{
    DIR, EventGap, EventReader, EventRetention, EventsToFetch, StreamError, open, retention_mark,
};
use crate::failpoint::{self, Point};
use crate::file_system::DiskPath;
use crate::files::sync_dir;

/// The files are synced after this many bytes. All members do so at the same event, and the syncs
/// of their logs wait for it.
const SYNC_EVERY: u64 = 1 << 20;

/// Statistics of the writes since the last call of [`EventStore::take_write_stats`].
#[derive(Debug, Default)]
pub struct WriteStats {
    /// Number of writes to a segment.
    pub writes: u64,
    /// Bytes of written events, with their texts.
    pub bytes: u64,
    /// Duration of each sync.
    pub syncs: Vec<Duration>,
    /// Number of created segments.
    pub segments: u64,
}

/// The range and the size of the stored events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventStoreStats {
    /// The sequence of the oldest stored event. If no event is stored, `last` + 1.
    pub first: u64,
    /// The sequence of the last written event. If no event is stored, the one before the next
    /// event.
    pub last: u64,
    /// Size of all files, in bytes.
    pub bytes: u64,
    /// Number of missing events.
    pub missing_events: u64,
    /// Number of missing or damaged events that no member has.
    pub lost_events: u64,
    /// The last event that retention has deleted; 0 = none.
    pub dropped_up_to: u64,
}

/// The only writer of the event files. The thread that writes events owns it. [`Self::open`] also
/// recovers the files after a crash.
#[derive(Debug)]
pub struct EventStore {
    dir: DiskPath,
    cluster: ClusterId,
    retention: EventRetention,
    /// Events from this sequence on are never too old.
    ageless_from: u64,
    index: Arc<SequenceIndex>,
    /// The segment to which events are appended.
    open_segment: Option<OpenSegment>,
    /// Full segments that are not synced yet.
    full_segments: Vec<OpenSegment>,
    /// Bytes that are not synced yet.
    unsynced: u64,
    /// Whether a new file exists whose directory entry is not synced yet.
    is_dir_unsynced: bool,
    reader: EventReader,
    write_stats: WriteStats,
}

impl EventStore {
    /// Opens the event files in `data_dir`. `last_event` is the last event of the recovered ledger.
    /// Later events are removed, because the log will create them again. Events up to `last_event`
    /// that are neither stored nor dropped by retention count as missing.
    ///
    /// # Errors
    ///
    /// [`StreamError`] if the files belong to another cluster or a newer version, or if the file
    /// system fails.
    pub fn open(
        data_dir: impl Into<DiskPath>,
        cluster: ClusterId,
        last_event: u64,
        retention: EventRetention,
    ) -> Result<Self, StreamError> {
        let data_dir = &data_dir.into();
        let stored = open::open(data_dir, cluster, last_event)?;
        let dir = data_dir.join(DIR);
        let last = stored
            .segments
            .last()
            .copied()
            .filter(|last| last.next_sequence == stored.next_sequence);
        let open_segment = last.map(|last| OpenSegment::open(&dir, last)).transpose()?;
        let index = Arc::new(SequenceIndex::new(stored));
        let reader = EventReader::new(dir.clone(), Arc::clone(&index));
        Ok(Self {
            dir,
            cluster,
            retention,
            ageless_from: u64::MAX,
            index,
            open_segment,
            full_segments: Vec::new(),
            unsynced: 0,
            is_dir_unsynced: false,
            reader,
            write_stats: WriteStats::default(),
        })
    }

    /// Creates another reader of the same events.
    pub fn reader(&self) -> EventReader {
        EventReader::new(self.dir.clone(), Arc::clone(&self.index))
    }

    /// Returns the sequence of the last written event. If no event is stored, returns the one
    /// before the next event.
    pub fn last(&self) -> u64 {
        self.index.last_written()
    }

    /// Returns the range and the size of the stored events.
    pub fn stats(&self) -> EventStoreStats {
        let stored = self.index.snapshot();
        let missing_events =
            self.index.unavailable.missing(&stored).iter().map(|gap| gap.to - gap.from + 1).sum();
        EventStoreStats {
            first: stored.first_sequence(),
            last: stored.next_sequence - 1,
            bytes: stored.bytes(),
            missing_events,
            lost_events: self.index.unavailable.count_lost(stored.dropped_up_to),
            dropped_up_to: stored.dropped_up_to,
        }
    }

    /// Returns the index of the stored events, for other threads.
    pub fn index(&self) -> Arc<SequenceIndex> {
        Arc::clone(&self.index)
    }

    /// Returns the missing ranges, oldest first.
    pub fn gaps(&self) -> Vec<EventGap> {
        self.index.unavailable.missing(&self.index.snapshot())
    }

    /// Logs a warning for each missing range.
    pub(crate) fn log_gaps(&self) {
        open::log_gaps(&self.gaps());
    }

    /// Returns the next events to fetch from other members, because they are missing or damaged on
    /// this node.
    pub fn wanted(&self) -> Option<EventsToFetch> {
        self.index.wanted()
    }

    /// Marks events as lost, because no member has them. Later reads of them return this as the
    /// reason.
    pub fn mark_lost(&self, range: EventGap) {
        self.index.unavailable.mark_lost(range);
    }

    /// Returns the statistics since the last call.
    pub fn take_write_stats(&mut self) -> WriteStats {
        mem::take(&mut self.write_stats)
    }

    /// Appends events, with one system call for each file. The events can be read when this
    /// function returns, but they are not durable yet.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The caller must end the process.
    ///
    /// # Panics
    ///
    /// If the events and the last written event do not have consecutive sequences.
    pub fn append(&mut self, blocks: &[impl Borrow<EventBlock>]) -> Result<(), StreamError> {
        let mut next = self.last() + 1;
        let len_max = self.retention.segment_len_max();
        for block in blocks {
            let block = block.borrow();
            let mut rest = block.events();
            for record in rest {
                assert_eq!(record.sequence(), next, "events have consecutive sequences");
                next += 1;
            }
            while !rest.is_empty() {
                match self.open_segment.as_mut().map(|open| open.push(block, rest, len_max)) {
                    None | Some(0) => self.start_segment(RowLayout::of(block))?,
                    Some(count) => rest = &rest[count..],
                }
            }
        }
        self.write()?;
        if self.unsynced >= SYNC_EVERY { self.sync() } else { Ok(()) }
    }

    /// Makes all appended events durable.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The caller must end the process.
    pub fn sync(&mut self) -> Result<(), StreamError> {
        if self.unsynced == 0 {
            return Ok(());
        }
        let started = Instant::now();
        let current = self
            .open_segment
            .as_ref()
            .expect("the unsynced bytes were appended to the open segment");
        for segment in self.full_segments.iter().chain([current]) {
            segment.sync()?;
        }
        if self.is_dir_unsynced {
            sync_dir(&self.dir).map_err(|e| {
                StreamError::io(&self.dir, "syncing the directory of the events", e)
            })?;
        }
        self.full_segments.clear();
        self.unsynced = 0;
        self.is_dir_unsynced = false;
        self.write_stats.syncs.push(started.elapsed());
        Ok(())
    }

    /// Skips forward, so that the next event is `upto + 1`. Call this when a snapshot has replaced
    /// the ledger. `upto` is the last event of the new ledger. The skipped events count as missing.
    /// The stored events are kept, and are durable when this function returns.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The caller must end the process.
    ///
    /// # Panics
    ///
    /// If the new ledger is older than the last appended event.
    pub fn reset(&mut self, upto: u64) -> Result<(), StreamError> {
        self.sync()?;
        let last = self.last();
        assert!(last <= upto, "a ledger is only replaced by a newer one");
        if last < upto {
            // The events of a segment are consecutive, so the next event starts a new segment.
            tracing::warn!(
                from = last + 1,
                to = upto,
                "events are missing on this node and will be requested from other members"
            );
            self.open_segment = None;
            self.index.advance_next(upto + 1);
        }
        Ok(())
    }

    /// Stores events that were missing, in a new segment. The events are durable and can be read
    /// when this function returns. Events that retention has dropped during the fetch are ignored.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The events are still missing then.
    ///
    /// # Panics
    ///
    /// If the events are not consecutive, or if some of them are already stored.
    pub fn store_missing(&mut self, block: &EventBlock) -> Result<(), StreamError> {
        let dropped_up_to = self.stats().dropped_up_to;
        mutant!(FetchIgnoresRetention => let dropped_up_to = 0);
        let events = block.events_from(dropped_up_to + 1);
        let Some(first) = events.first().map(EventRecord::sequence) else { return Ok(()) };
        assert!(
            (first..).zip(events).all(|(sequence, event)| event.sequence() == sequence),
            "the events are consecutive"
        );
        let gap = self.gaps().into_iter().find(|gap| gap.from <= first && block.last() <= gap.to);
        assert!(gap.is_some(), "all events were missing");
        let segment = segment_writer::create_atomically(&self.dir, self.cluster, block, events)?;
        self.index.add_segment(segment);
        Ok(())
    }

    /// Overwrites a range of stored events, some of which are damaged, with the events of another
    /// node. All nodes have the same events, so undamaged events do not change. The result is
    /// durable when this function returns.
    ///
    /// # Errors
    ///
    /// [`StreamError`]. The caller must end the process.
    pub fn repair(&mut self, block: &EventBlock) -> Result<(), StreamError> {
        let mut rest = block.events();
        while let Some(first) = rest.first().map(EventRecord::sequence) {
            let SequenceLocation::Stored(segment) = self.index.locate(first) else { break };
            let (part, later) =
                rest.split_at(rest.len().min((segment.next_sequence - first) as usize));
            let texts_len = segment_writer::overwrite(&self.dir, segment, block, part)?;
            self.index.set_texts_len(segment.first_sequence, texts_len);
            if let Some(open) = &mut self.open_segment
                && open.first == segment.first_sequence
            {
                open.set_texts_len(texts_len);
            }
            self.index
                .unavailable
                .mark_fetched(EventGap { from: first, to: first + part.len() as u64 - 1 });
            rest = later;
        }
        Ok(())
    }

    /// Treats the missing events up to `upto` as if retention had deleted them. Call this if no
    /// node has them and no consumer group needs them.
    ///
    /// # Errors
    ///
    /// [`StreamError`].
    pub fn mark_dropped(&mut self, upto: u64) -> Result<(), StreamError> {
        // The retention mark is a file with one sequence: all events up to this sequence were
        // deleted. So the sequence must be below the oldest stored event.
        let oldest = self.stats().first;
        let upto = upto.min(oldest.saturating_sub(1));
        if upto > self.stats().dropped_up_to {
            retention_mark::write(&self.dir, upto)
                .map_err(|e| StreamError::io(&self.dir, "writing the retention mark", e))?;
            self.index.mark_dropped(upto);
        }
        Ok(())
    }

    /// Exempts the events from this sequence on from the limit of age, but not from that of size.
    pub fn set_ageless_from(&mut self, sequence: u64) {
        self.ageless_from = sequence;
    }

    /// Deletes old segments and returns their number. A segment is deleted if its events are too
    /// old at the ledger time `ledger_ms`, or if the files are too large. All its events must be
    /// below `floor`, the first sequence that is still needed. The last segment is never deleted.
    ///
    /// A file that cannot be deleted only uses disk space. The next start deletes it.
    pub fn apply_retention(&mut self, floor: u64, ledger_ms: u64) -> usize {
        let removable = self.removable_segments(floor, ledger_ms);
        let Some(last) = removable.last() else { return 0 };
        // After a restart, the replica creates events again from the log, even if retention had
        // deleted them. So a segment can end below the retention mark. Then the mark is not
        // written, because it must not decrease.
        let raises_mark = last.next_sequence - 1 > self.index.snapshot().dropped_up_to;
        mutant!(RetentionMarkLowered => let raises_mark = true);
        if raises_mark && let Err(error) = retention_mark::write(&self.dir, last.next_sequence - 1)
        {
            // The segments are deleted nevertheless, because this frees space on a full disk. But
            // without the mark, the deleted events count as missing after a restart.
            tracing::warn!(%error, "cannot write the retention mark");
        }
        for segment in &removable {
            assert_eq!(self.index.remove_oldest(), *segment, "only one thread changes the index");
            let path = format::path_of(&self.dir, segment.first_sequence);
            let remove_texts = |()| match segment.layout {
                RowLayout::Plain => Ok(()),
                RowLayout::WithTexts => {
                    format::texts_path_of(&self.dir, segment.first_sequence).remove_file()
                }
            };
            if let Err(error) = failpoint::check(Point::EventsDrop)
                .and_then(|()| path.remove_file())
                .and_then(remove_texts)
            {
                tracing::warn!(file = %path.display(), %error, "cannot delete old events");
            }
        }
        removable.len()
    }

    /// Returns the oldest segments that can be deleted.
    fn removable_segments(&mut self, floor: u64, ledger_ms: u64) -> Vec<EventSegment> {
        let stored = self.index.snapshot();
        let retain_ms = u64::try_from(self.retention.max_age.as_millis()).unwrap_or(u64::MAX);
        let mut bytes = stored.bytes();
        let mut is_removable = |segment: &&EventSegment| {
            let is_too_large = bytes > self.retention.max_bytes;
            bytes -= segment.bytes();
            let is_old = |newest_ms: u64| newest_ms.saturating_add(retain_ms) < ledger_ms;
            let can_age = segment.next_sequence <= self.ageless_from;
            segment.next_sequence <= floor
                && (is_too_large || (can_age && is_old(self.last_event_time_ms(**segment))))
        };
        let all_but_last = stored.segments.split_last().map_or(&[][..], |(_, older)| older);
        all_but_last.iter().take_while(&mut is_removable).copied().collect()
    }

    /// Returns the time of the last readable event in a segment. If no event is readable, returns
    /// 0, so that the segment counts as old.
    fn last_event_time_ms(&mut self, segment: EventSegment) -> u64 {
        let mut readable = (segment.first_sequence..segment.next_sequence)
            .rev()
            .filter_map(|sequence| self.reader.read(sequence, 1).ok());
        readable.next().and_then(|read| Some(read.first()?.time_ms())).unwrap_or(0)
    }

    /// Completes the open segment, and creates the next one.
    fn start_segment(&mut self, layout: RowLayout) -> Result<(), StreamError> {
        self.write()?;
        let next = OpenSegment::create(&self.dir, self.cluster, self.last() + 1, layout)?;
        self.is_dir_unsynced = true;
        let previous = self.open_segment.replace(next);
        if self.unsynced > 0 {
            self.full_segments.extend(previous);
        }
        self.write_stats.segments += 1;
        Ok(())
    }

    /// Writes the buffered events of the open segment. Readers can read these events only when all
    /// of them are written.
    fn write(&mut self) -> Result<(), StreamError> {
        let Some(current) = &mut self.open_segment else { return Ok(()) };
        let (bytes, written) = current.write()?;
        if bytes > 0 {
            self.unsynced += bytes;
            self.write_stats.writes += 1;
            self.write_stats.bytes += bytes;
            self.index.extend(written);
        }
        Ok(())
    }
}
