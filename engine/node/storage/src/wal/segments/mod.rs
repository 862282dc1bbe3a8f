//! The log store on segment files. An append needs one write and one fdatasync.
//!
//! - [`frame`]: the bytes of one atomic step, and how an incomplete frame differs from a damaged
//!   one
//! - `segment_file`: one segment file, filled with zeros before frames are written to it
//! - `replay`: reads and checks the whole log
//! - `segment_allocator`: the thread that creates the next segment and deletes old ones
//!
//! Acknowledged bytes are never overwritten. If Raft replaces the end of the log, the old entries
//! stay in the file. When the log is read, the entries of a frame replace all older entries with
//! the same or a higher index. Deliberately not here: the format of the sync mark, and the rules
//! for appends.

pub mod frame;
mod replay;
mod segment_allocator;
mod segment_file;

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use sluice_core::replica::disk::{LogEntry, LogStep};

use self::frame::{FramePosition, PAGE_LEN};
use self::replay::{Replay, ReplayedLog, UsedSegment};
use self::segment_allocator::SegmentAllocator;
use self::segment_file::LogSegment;
use super::backend::{Backend, open_sync_mark, prepare_creation};
use super::record::LogState;
use super::store_common::{HasStoreCommon, StoreCommon};
use super::sync_mark::SyncMark;
use super::{AppendResult, LogOptions, LogStore, RecoveredLog, StoreError, append_steps};
use crate::failpoint::{self, Point};
use crate::file_system::{DiskPath, FileHandle, OpenMode};
use crate::files::{sync_dir, sync_tree, write_durably};

/// Maximum length of a frame, including padding, in bytes. A longer append is split into several
/// frames.
pub const FRAME_LEN_MAX: usize = 1 << 20;

/// Names in the data directory.
const STORE_DIR: &str = Backend::Segments.dir_name();
const STORE_DIR_TEMP: &str = "segments.tmp";

/// The settings of a [`SegmentStore`]. Servers always use [`Self::DEFAULT`]. The simulator uses no
/// separate thread. It also uses short segments, so that a run creates and deletes many of them.
#[derive(Clone, Copy, Debug)]
pub struct SegmentOptions {
    /// Length of the first segment, in bytes. It is a power of two, and large enough for a frame
    /// with the longest entry. Each further segment is twice as long as the previous one, if there
    /// is enough disk space. So a test installation needs little space, and a busy server has few
    /// files.
    pub len_min: u64,
    /// Maximum length of a segment, in bytes. It is a power of two.
    pub len_max: u64,
    /// Whether a separate thread creates and deletes the segments. Otherwise an append does this.
    pub uses_thread: bool,
}

impl SegmentOptions {
    /// The settings of a server.
    pub const DEFAULT: Self = Self { len_min: 4 << 20, len_max: 64 << 20, uses_thread: true };
}

/// The log store on segment files. The log thread owns it. `create` runs once for each data
/// directory, and `open` at each start.
pub struct SegmentStore {
    /// A random number that was chosen when the log was created. The checksum of each frame header
    /// covers it. Clients do not know it, so data that they send cannot look like a valid frame.
    salt: u64,
    /// Maximum length of a frame, in bytes. Such a frame fits into the shortest segment.
    frame_len_max: usize,
    common: StoreCommon,
    state: LogState,
    /// The checksum of the last frame.
    last_crc: u32,
    /// The segment to which frames are written.
    current: LogSegment,
    /// The position of the next frame in the current segment, in bytes.
    offset: u64,
    /// The segments that contain frames. The current one is last.
    segments: VecDeque<UsedSegment>,
    /// Empty segments that an earlier process has created.
    spare_segments: VecDeque<LogSegment>,
    allocator: SegmentAllocator,
    /// Entries before this index do not belong to the log, even if segments still contain them.
    first_live_index: u64,
    /// The bytes of the last frame. Its memory is used again for the next one.
    buffer: Vec<u8>,
    /// The locked directory. The lock prevents other processes from using the log.
    _lock: FileHandle,
}

impl SegmentStore {
    /// Creates an empty log in `data_dir`. It is durable when this function returns. If a crash has
    /// interrupted an earlier call, this call completes it.
    ///
    /// # Errors
    ///
    /// - [`StoreError::Damaged`] if there is already a log that was used
    /// - [`StoreError::AcknowledgedDataLost`] if the log is missing although the creation of the
    ///   data directory had already finished
    /// - errors of the file system
    pub fn create(data_dir: impl Into<DiskPath>) -> Result<(), StoreError> {
        let data_dir = &data_dir.into();
        let salt = getrandom::u64().map_err(|e| {
            StoreError::from_io(data_dir, "creating the log", io::Error::other(e.to_string()))
        })?;
        Self::create_with(data_dir, salt, SegmentOptions::DEFAULT)
    }

    /// Like [`Self::create`], but the caller chooses the random salt and the settings.
    ///
    /// # Errors
    ///
    /// As [`Self::create`].
    pub fn create_with(
        data_dir: impl Into<DiskPath>,
        salt: u64,
        options: SegmentOptions,
    ) -> Result<(), StoreError> {
        let data_dir = &data_dir.into();
        let dir = data_dir.join(STORE_DIR);
        let temp_dir = data_dir.join(STORE_DIR_TEMP);
        let io = |e| StoreError::from_io(&temp_dir, "creating the log", e);
        prepare_creation(data_dir, &dir)?;
        if dir.exists() {
            return Ok(());
        }
        if temp_dir.exists() {
            temp_dir.remove_dir().map_err(io)?;
        }
        temp_dir.create_dir().map_err(io)?;
        segment_file::create(&temp_dir, 1, salt, options, |_, _| ())?;
        failpoint::reach(Point::CreateLog);
        failpoint::check(Point::CreateLogRename).map_err(io)?;
        temp_dir.rename_to(&dir).map_err(io)?;
        failpoint::check(Point::CreateLogRenamed).map_err(io)?;
        sync_dir(data_dir).map_err(io)
    }

    /// Opens the log in `data_dir` and reads all of it.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if an acknowledged entry is missing or damaged. Nothing is deleted or
    /// repaired, except for an incomplete write at the end.
    pub fn open(
        data_dir: impl Into<DiskPath>,
        options: LogOptions,
    ) -> Result<(Self, RecoveredLog), StoreError> {
        let data_dir = &data_dir.into();
        let dir = data_dir.join(STORE_DIR);
        let mark_file = open_sync_mark(data_dir)?;
        failpoint::reach(Point::StartSyncMark);
        let lock = lock_dir(&dir)?;
        let io = |e| StoreError::from_io(&dir, "syncing before the log is opened", e);
        sync_tree(&dir).map_err(io)?;
        failpoint::reach(Point::StartOpened);
        let (log, salt, mut files) = read_segments(&dir, mark_file.mark(), options.segments)?;
        let ReplayedLog {
            state,
            last_crc,
            recovered,
            segments,
            append_position: (current_number, offset),
            torn_len,
        } = log;
        failpoint::check(Point::StartScanned)
            .map_err(|e| StoreError::from_io(&dir, "reading the log", e))?;
        let current_position = files
            .iter()
            .position(|file| file.number == current_number)
            .expect("the log ends in a segment that was read");
        // The segments after the current one were created in advance and are empty.
        let mut spare_segments = files.split_off(current_position);
        let current = spare_segments.pop_front().expect("the list starts with the current segment");
        if torn_len > 0 {
            tracing::warn!(
                file = %current.path.display(),
                offset,
                "removing an incomplete append at the end of the log; it was never acknowledged"
            );
            segment_file::fill_with_zeros(&current, offset as u64, torn_len)?;
        }
        let last_term = recovered.entries.last().map_or(0, |entry| entry.term);
        let SegmentOptions { len_min, len_max, .. } = options.segments;
        let len_max = 1 << options.new_segment_len_max.clamp(len_min, len_max).ilog2();
        let new_segments = SegmentOptions { len_max, ..options.segments };
        let mut store = Self {
            allocator: SegmentAllocator::new(&dir, salt, new_segments)?,
            salt,
            frame_len_max: FRAME_LEN_MAX.min(options.segments.len_min as usize - PAGE_LEN),
            common: StoreCommon::new(
                mark_file,
                sync_mark(&state, last_term, last_crc),
                options.clock,
            ),
            state,
            last_crc,
            current,
            offset: offset as u64,
            segments: segments.into(),
            spare_segments,
            first_live_index: recovered.first_index,
            buffer: Vec::new(),
            _lock: lock,
        };
        if store.spare_segments.is_empty() {
            store.allocator.allocate(store.current.number + 1)?;
        }
        // All recovered entries are durable now, whether they were acknowledged or not. Raft may
        // rely on them from now on, so the sync mark must cover them.
        store.common.write_mark()?;
        failpoint::reach(Point::StartSyncMarkWritten);
        Ok((store, recovered))
    }

    fn try_append(&mut self, append: &LogStep) -> Result<AppendResult, StoreError> {
        let new_state = append_steps::state_before_entries(&self.state, append);
        let compacts = new_state.compact_to > self.state.compact_to;
        if append.reset.is_some() {
            // A reset replaces the whole log with a received snapshot. So the entries in all
            // existing frames are no longer part of the log.
            self.segments.iter_mut().for_each(UsedSegment::clear);
        }
        if append.reset.is_some() || new_state.end_index > self.state.end_index {
            // The snapshot replaces the whole log.
            self.first_live_index = new_state.end_index + 1;
        }
        self.state = new_state;
        let mut result = AppendResult::default();
        let mut remaining = append.entries.as_slice();
        loop {
            let entries = entries_of_one_frame(remaining, self.frame_len_max);
            remaining = &remaining[entries.len()..];
            append_steps::advance_state(&mut self.state, append, entries);
            if compacts {
                failpoint::reach(Point::LogCompact);
            }
            result.fsync += self.write_frame(entries)?;
            result.bytes += self.buffer.len() as u64;
            failpoint::reach(Point::LogSynced);
            if compacts {
                failpoint::reach(Point::LogCompacted);
            }
            if remaining.is_empty() {
                break;
            }
        }
        self.common.write_mark_if_due()?;
        self.remove_compacted_segments()?;
        result.first_index = self.first_index();
        result.last_index = self.state.end_index;
        result.disk_bytes = self.segments.iter().map(|segment| segment.len).sum();
        Ok(result)
    }

    /// Writes and syncs one frame after the last one. If the current segment does not have enough
    /// space, starts the next one. Returns the duration of the write and the sync.
    fn write_frame(&mut self, entries: &[LogEntry]) -> Result<Duration, StoreError> {
        if self.offset + frame::padded_len(entries) as u64 > self.current.len {
            self.start_next_segment()?;
        }
        let position = FramePosition {
            salt: self.salt,
            segment: self.current.number,
            offset: self.offset,
            previous_crc: Some(self.last_crc),
        };
        self.last_crc = frame::encode(&mut self.buffer, &position, entries, &self.state);
        let Self { current, buffer, offset, .. } = &*self;
        let points = [Point::LogWrite, Point::LogBuffered, Point::LogSync];
        let duration = self
            .common
            .measure(|| write_durably(&current.file, buffer, *offset, points, buffer.len() / 2))
            .map_err(|e| StoreError::from_io(&current.path, "writing and syncing the log", e))?;
        self.offset += self.buffer.len() as u64;
        self.allocator.keep_up_with(self.offset, self.current.len);
        self.segments.back_mut().expect("the list contains the current segment").add(entries);
        let last_term = entries.last().map_or(self.common.mark.term, |entry| entry.term);
        self.common.mark = sync_mark(&self.state, last_term, self.last_crc);
        Ok(duration)
    }

    /// Continues in the next segment, which was created in advance, and requests another one.
    fn start_next_segment(&mut self) -> Result<(), StoreError> {
        self.current = match self.spare_segments.pop_front() {
            Some(spare) => spare,
            None => self.allocator.wait_for(self.current.number + 1)?,
        };
        self.offset = PAGE_LEN as u64;
        self.segments.push_back(UsedSegment {
            number: self.current.number,
            len: self.current.len,
            index_range: None,
        });
        if self.spare_segments.is_empty() {
            self.allocator.allocate(self.current.number + 1)?;
        }
        Ok(())
    }

    /// Deletes the oldest segments whose entries are all replaced by a snapshot.
    fn remove_compacted_segments(&mut self) -> Result<(), StoreError> {
        let compact_to = self.state.compact_to;
        let mut removed = Vec::new();
        while self.segments.len() > 1
            && self.segments[0].index_range.is_none_or(|(_, last)| last <= compact_to)
        {
            removed.extend(self.segments.pop_front().map(|segment| segment.number));
        }
        if removed.is_empty() { Ok(()) } else { self.allocator.remove(removed) }
    }

    /// Returns the first index of the log, or the index after the last one if the log is empty.
    fn first_index(&self) -> u64 {
        let first = self
            .segments
            .iter()
            .find_map(|segment| segment.index_range)
            .map(|(first, _)| first.max(self.first_live_index));
        first.unwrap_or(self.first_live_index).min(self.state.end_index + 1)
    }
}

impl HasStoreCommon for SegmentStore {
    fn common(&mut self) -> &mut StoreCommon {
        &mut self.common
    }
}

impl LogStore for SegmentStore {
    fn append(&mut self, step: &LogStep) -> Result<AppendResult, StoreError> {
        self.unless_poisoned(|store| store.try_append(step))
    }

    fn flush_sync_mark(&mut self) -> Result<(), StoreError> {
        self.unless_poisoned(|store| store.common.write_mark())
    }

    fn close(mut self: Box<Self>) -> Result<(), StoreError> {
        self.unless_poisoned(|store| store.common.write_mark())
    }
}

/// Performs the checks of [`SegmentStore::open`] on the bytes of segments, which are numbered from
/// 1, and on a sync mark. Returns the recovered log and the sync mark that describes it. Only the
/// fuzz targets use this function.
///
/// # Errors
///
/// A description of the damage.
#[doc(hidden)]
pub fn check(
    salt: u64,
    segments: &[Vec<u8>],
    mark: &SyncMark,
) -> Result<(RecoveredLog, SyncMark), String> {
    let mut replay = Replay::new(salt, *mark);
    let describe = |error| format!("{error:?}");
    for (number, bytes) in (1..).zip(segments) {
        replay.read_segment(number, bytes).map_err(describe)?;
    }
    let ReplayedLog { state, last_crc, recovered, .. } = replay.finish().map_err(describe)?;
    let last_term = recovered.entries.last().map_or(0, |entry| entry.term);
    Ok((recovered, sync_mark(&state, last_term, last_crc)))
}

/// Returns the sync mark that describes a log.
fn sync_mark(state: &LogState, last_term: u64, last_crc: u32) -> SyncMark {
    SyncMark {
        step: state.step,
        index: state.end_index,
        term: last_term,
        last_crc,
        compact_to: state.compact_to,
    }
}

/// Returns as many entries as fit into one frame, but at least one if there are any.
fn entries_of_one_frame(entries: &[LogEntry], len_max: usize) -> &[LogEntry] {
    let fits = |entries: &[LogEntry]| frame::padded_len(entries) <= len_max;
    if fits(entries) {
        return entries;
    }
    let counts = (1..entries.len()).take_while(|count| fits(&entries[..*count]));
    &entries[..counts.last().unwrap_or(1)]
}

/// Locks the directory of the log. The lock is held as long as the returned file is open.
fn lock_dir(dir: &DiskPath) -> Result<FileHandle, StoreError> {
    let file = match dir.open(OpenMode::Read) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            return Err(StoreError::lost_data(dir, "the directory is missing"));
        }
        Err(e) => return Err(StoreError::from_io(dir, "opening the log", e)),
    };
    match file.try_lock() {
        Ok(true) => Ok(file),
        Ok(false) => Err(StoreError::Locked { file: dir.into() }),
        Err(e) => Err(StoreError::from_io(dir, "locking the log", e)),
    }
}

/// Reads all segments in order. Returns the log, its salt, and the files.
fn read_segments(
    dir: &DiskPath,
    mark: SyncMark,
    options: SegmentOptions,
) -> Result<(ReplayedLog, u64, VecDeque<LogSegment>), StoreError> {
    let mut replay: Option<(Replay, u64)> = None;
    let mut segments = VecDeque::<LogSegment>::new();
    for number in segment_file::list(dir)? {
        if let Some(last) = segments.back()
            && last.number + 1 != number
        {
            return Err(StoreError::lost_data(
                dir,
                format!("segment {:016x} is missing", last.number + 1),
            ));
        }
        let salt = replay.as_ref().map(|(_, salt)| *salt);
        let (segment, bytes, salt) = segment_file::read(dir, number, salt, options)?;
        let (replay, _) = replay.get_or_insert_with(|| (Replay::new(salt, mark), salt));
        replay
            .read_segment(number, &bytes)
            .map_err(|error| error.into_store_error(segment.path.as_path(), frame::FORMAT))?;
        segments.push_back(segment);
    }
    let Some((replay, salt)) = replay else {
        return Err(StoreError::lost_data(dir, "there are no segments"));
    };
    let log =
        replay.finish().map_err(|error| error.into_store_error(dir.as_path(), frame::FORMAT))?;
    Ok((log, salt, segments))
}
