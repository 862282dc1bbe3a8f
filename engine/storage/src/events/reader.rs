//! Reads events from files while the writer is running. Each event is checked, and damaged ones are
//! never returned.
//!
//! A reader looks up the location of an event in the index, and then reads the file without a lock.
//! So it does not delay the writer. Deliberately not here: threads and access rights.

use std::io;
use std::sync::Arc;

use sluice_protocol::event::EventRecord;
use zerocopy::{FromZeros, IntoBytes};

use super::format;
use super::sequence_index::{EventSegment, SequenceIndex, SequenceLocation, StoredSequences};
use super::{EventGap, EventReadError, READ_EVENTS_MAX};
use crate::file_system::{DiskPath, OpenMode};

/// Length of the part of an event that its checksum covers, in bytes. The fields between this part
/// and the checksum are set only when the event is delivered to a consumer. They are zero in a
/// stored event.
const CHECKED_LEN: usize = 73;

/// Position of the checksum in an event.
const CHECKSUM_AT: usize = 76;

/// Reads events from files. It opens a file again for each read, because a file that stayed open
/// would still use disk space after retention has deleted it.
#[derive(Debug)]
pub struct EventReader {
    dir: DiskPath,
    index: Arc<SequenceIndex>,
}

impl EventReader {
    pub(super) fn new(dir: DiskPath, index: Arc<SequenceIndex>) -> Self {
        Self { dir, index }
    }

    /// Returns the last written sequence.
    pub fn last(&self) -> u64 {
        self.index.last_written()
    }

    /// Returns the sequence of the oldest stored event. If no event is stored, returns the sequence
    /// after the last written one.
    pub fn first(&self) -> u64 {
        self.index.snapshot().first_sequence()
    }

    /// Returns the missing ranges, oldest first.
    pub fn gaps(&self) -> Vec<EventGap> {
        self.index.snapshot().gaps()
    }

    /// Reads consecutive events, starting with sequence `from`. Returns at most `max` events, and
    /// at most [`READ_EVENTS_MAX`]. If a later event cannot be read, returns only the events before
    /// it. A read that starts with the unreadable event returns the error.
    ///
    /// # Errors
    ///
    /// [`EventReadError`] if `from` itself cannot be read.
    ///
    /// # Panics
    ///
    /// If `from` is 0, because sequences start at 1.
    pub fn read(&mut self, from: u64, max: usize) -> Result<Vec<EventRecord>, EventReadError> {
        assert!(from > 0, "sequences start at 1");
        let mut events = Vec::new();
        let max = max.min(READ_EVENTS_MAX);
        while events.len() < max {
            let next = from + events.len() as u64;
            let result = match self.index.locate(next) {
                SequenceLocation::Stored(segment) => {
                    self.read_segment(segment, next, max, &mut events)
                }
                SequenceLocation::NotWritten => break,
                SequenceLocation::Missing(gap) => Err(EventReadError::Missing(gap)),
                SequenceLocation::Dropped { to } => Err(EventReadError::Dropped { to }),
            };
            match result {
                Err(error) if events.is_empty() => return Err(self.report(next, error)),
                Err(_) => break,
                Ok(()) => {}
            }
        }
        Ok(events)
    }

    /// Reports a stored event that cannot be read, so that it is fetched from another member.
    /// Missing events are fetched without a report, because the index shows them. If it is known
    /// that no member has the event, returns [`EventReadError::Lost`] instead of the error.
    fn report(&self, sequence: u64, error: EventReadError) -> EventReadError {
        let unavailable = &self.index.unavailable;
        if matches!(error, EventReadError::Dropped { .. }) {
            return error;
        }
        if let Some(lost) = unavailable.find_lost(sequence) {
            return EventReadError::Lost(lost);
        }
        if matches!(error, EventReadError::Damaged { .. } | EventReadError::Io { .. }) {
            unavailable.report_damaged(sequence);
        }
        error
    }

    /// Returns the sequence of the first event at or after a time. If there is no such event yet,
    /// returns the sequence after the last event. Ledger time never decreases, so this is a binary
    /// search.
    ///
    /// The time of a damaged event is unknown. If a damaged event could be the one that is searched
    /// for, its sequence is returned.
    ///
    /// # Errors
    ///
    /// [`EventReadError::Missing`] if a gap ends directly before the event that was found, because
    /// the correct event may then be in this gap. [`EventReadError::Io`] if a file cannot be read.
    pub fn find_time(&mut self, time_ms: u64) -> Result<u64, EventReadError> {
        loop {
            match self.search(time_ms) {
                // Retention has deleted events during the search, so it starts again.
                Err(EventReadError::Dropped { .. }) => {}
                result => return result,
            }
        }
    }

    fn search(&mut self, time_ms: u64) -> Result<u64, EventReadError> {
        let stored = self.index.snapshot();
        // The search uses positions: the stored events are numbered from 0, without gaps.
        // `first_positions` contains the position of the first event of each segment.
        let first_positions: Vec<u64> = stored
            .segments
            .iter()
            .scan(0, |count, segment| {
                let first_position = *count;
                *count += segment.next_sequence - segment.first_sequence;
                Some(first_position)
            })
            .collect();
        let sequence_of = |position: u64| {
            let segment = first_positions.partition_point(|first| *first <= position) - 1;
            stored.segments[segment].first_sequence + position - first_positions[segment]
        };
        let count: u64 = stored
            .segments
            .iter()
            .map(|segment| segment.next_sequence - segment.first_sequence)
            .sum();
        let (mut low, mut high) = (0, count);
        while low < high {
            let middle = low + (high - low) / 2;
            match self.first_intact(middle, high, sequence_of)? {
                Some((position, time)) if time < time_ms => low = position + 1,
                // The events between `middle` and the intact event are damaged. One of them may be
                // the first event at or after the time.
                _ => high = middle,
            }
        }
        let sequence = if low < count { sequence_of(low) } else { stored.next_sequence };
        match gap_before(&stored, sequence) {
            // The times of lost events will never be known, so lost events are skipped.
            Some(gap) if self.index.unavailable.find_lost(gap.to).is_none() => {
                Err(EventReadError::Missing(gap))
            }
            _ => Ok(sequence),
        }
    }

    /// Returns the position and the time of the first intact event between two positions. `to` is
    /// not included.
    fn first_intact(
        &mut self,
        from: u64,
        to: u64,
        sequence_of: impl Fn(u64) -> u64,
    ) -> Result<Option<(u64, u64)>, EventReadError> {
        for position in from..to {
            match self.read(sequence_of(position), 1) {
                Ok(events) => {
                    let time_ms = events.first().expect("a stored event can be read").time_ms();
                    return Ok(Some((position, time_ms)));
                }
                Err(EventReadError::Damaged { .. } | EventReadError::Lost(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Reads events of a segment, starting with sequence `from`, and appends them to `events` until
    /// there are `max`. If an event is damaged, appends those before it and returns an error.
    fn read_segment(
        &mut self,
        segment: EventSegment,
        from: u64,
        max: usize,
        events: &mut Vec<EventRecord>,
    ) -> Result<(), EventReadError> {
        let count = (segment.next_sequence - from).min((max - events.len()) as u64) as usize;
        let path = format::path_of(&self.dir, segment.first_sequence);
        let damaged = |sequence| EventReadError::Damaged { sequence, file: path.as_path().into() };
        let mut records =
            EventRecord::new_vec_zeroed(count).expect("the size of a read is limited");
        let result = path.open(OpenMode::Read).and_then(|file| {
            file.read_exact_at(
                records.as_mut_bytes(),
                format::offset_of(segment.first_sequence, from),
            )
        });
        match result {
            // Retention has deleted the file after the index was read. The caller looks up the
            // location again.
            Err(error)
                if error.kind() == io::ErrorKind::NotFound
                    && self.index.locate(from) != SequenceLocation::Stored(segment) =>
            {
                return Ok(());
            }
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(damaged(from));
            }
            result => result
                .map_err(|source| EventReadError::Io { file: path.as_path().into(), source })?,
        }
        let valid = (from..)
            .zip(&records)
            .take_while(|(sequence, record)| is_valid_event(record, *sequence))
            .count();
        events.extend_from_slice(&records[..valid]);
        if valid < count { Err(damaged(from + valid as u64)) } else { Ok(()) }
    }
}

/// Returns whether the record is an intact event with this sequence. The fields that describe a
/// delivery must be zero in a stored event.
fn is_valid_event(record: &EventRecord, sequence: u64) -> bool {
    let delivery_fields = &record.as_bytes()[CHECKED_LEN..CHECKSUM_AT];
    record.is_intact()
        && record.sequence() == sequence
        && delivery_fields == [0; CHECKSUM_AT - CHECKED_LEN]
}

/// Returns the gap that ends directly before a sequence, if there is one.
fn gap_before(stored: &StoredSequences, sequence: u64) -> Option<EventGap> {
    let previous = sequence.checked_sub(1).filter(|previous| *previous > 0)?;
    match stored.locate(previous) {
        SequenceLocation::Missing(gap) => Some(gap),
        _ => None,
    }
}
