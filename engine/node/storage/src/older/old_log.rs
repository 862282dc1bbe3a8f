//! Reads the log of the first release: its hard state, and which entries it has.
//!
//! The formats are those of today, with two differences. The sync mark has another name and magic.
//! And frames and records contain the reset index only if they have version 2, after their header.
//!
//! Deliberately not here: the commands in the entries, and any repair. No file of the log changes.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, LogStep, SnapshotMeta};
use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, IntoBytes};

use super::copy_dir;
use super::error::{ConversionError, io_error};
use crate::file_system::DiskPath;
use crate::wal::guard::{self, GuardError};
use crate::wal::record::{LogState, STATE_KEY};
use crate::wal::segments::frame::{PAGE_LEN, is_blank};
use crate::wal::sync_mark::{SLOT_LEN, SyncMark};

/// The segment size with which the first release has created its sled database, in bytes.
const SLED_SEGMENT_LEN: usize = 8 << 20;

/// The header of a frame in a segment file, up to the state.
#[derive(FromBytes)]
#[repr(C)]
struct OldFrameHeader {
    _magic: [u8; 4],
    version: u8,
    _reserved: [u8; 3],
    crc: U32,
    body_crc: U32,
    len: U32,
    entries: U32,
    _zero_sectors: U32,
    previous_crc: U32,
    segment: U64,
    offset: U64,
    first_index: U64,
}

/// The length of a frame's header with its state, in bytes. The header checksum ends here.
const FRAME_HEADER_LEN: usize = size_of::<OldFrameHeader>() + size_of::<[U64; 6]>();

/// The header of an entry in a frame.
#[derive(FromBytes)]
#[repr(C)]
struct OldEntryHeader {
    term: U64,
    len: U32,
    kind: u8,
    _reserved: [u8; 3],
}

/// The header of a record in sled, up to the state.
#[derive(FromBytes)]
#[repr(C)]
struct OldRecordHeader {
    version: u8,
    kind: u8,
    _reserved: [u8; 2],
    crc: U32,
    index: U64,
    term: U64,
}

/// What the conversion must know of an entry.
#[derive(Clone, Copy)]
struct OldEntry {
    term: u64,
    /// Whether this is the empty entry of a new leader. It changes nothing in any release.
    is_no_op: bool,
}

/// A log of the first release. Read it, and then call [`OldLog::step_after`].
#[derive(Default)]
pub(super) struct OldLog {
    /// The state after the newest step.
    state: LogState,
    /// The entries by index. Only those after the reset index and up to the end index are valid.
    entries: BTreeMap<u64, OldEntry>,
}

/// Returns the newest valid slot of the file `wal.fence`.
pub(super) fn parse_fence(bytes: &[u8]) -> Option<SyncMark> {
    let slots = bytes.as_chunks::<SLOT_LEN>().0.iter().filter_map(|slot| {
        let (numbers, rest) =
            <[U64; 5]>::read_from_prefix(slot.strip_prefix(b"SLFENC\x01\0")?).ok()?;
        let [counter, step, index, term, compact_to] = numbers.map(U64::get);
        let [last_crc, crc] = <[U32; 2]>::read_from_prefix(rest).ok()?.0.map(U32::get);
        let mark = SyncMark { step, index, term, last_crc, compact_to };
        (crc == crc32fast::hash(&slot[..52])).then_some((counter, mark))
    });
    slots.max_by_key(|(counter, _)| *counter).map(|(_, mark)| mark)
}

impl OldLog {
    /// Reads the segment files in `dir`.
    pub(super) fn from_segments(dir: &DiskPath, fence: SyncMark) -> Result<Self, ConversionError> {
        let mut files = dir.list().map_err(io_error(dir))?;
        files.retain(|file| file.name().ends_with(".segment"));
        files.sort_by(|file, other| file.name().cmp(other.name()));
        let mut log = Self::default();
        let mut last_crc = None;
        for file in &files {
            let bytes = file.read().map_err(io_error(file))?;
            let (number, salt) = parse_segment_header(&bytes).ok_or_else(|| {
                ConversionError::damaged(file, "its first page or its length is wrong")
            })?;
            let mut at = PAGE_LEN;
            while !is_blank(&bytes[at..]) {
                let Some((crc, len)) = log.add_frame(&bytes, (number, at), salt, last_crc) else {
                    if log.state.step < fence.step {
                        let what = format!("byte {at}: an acknowledged frame is not valid");
                        return Err(ConversionError::damaged(file, what));
                    }
                    let what = "its log ends with an incomplete write".to_owned();
                    return Err(ConversionError::NeedsCleanStop { dir: dir.parent().into(), what });
                };
                if log.state.step == fence.step && crc != fence.last_crc {
                    return Err(ConversionError::damaged(file, "it does not match wal.fence"));
                }
                last_crc = Some(crc);
                at += len;
            }
        }
        log.check_complete(dir, fence)
    }

    /// Reads the sled database in `dir`. sled writes to each database that it opens. So it opens a
    /// copy, for which this function creates the directory `copy`.
    pub(super) fn from_sled(
        dir: &DiskPath,
        fence: SyncMark,
        copy: &DiskPath,
        timeout: Duration,
    ) -> Result<Self, ConversionError> {
        copy_dir(dir, copy).map_err(io_error(copy))?;
        let path = copy.as_path().to_owned();
        let log = match guard::run(timeout, move || read_sled(&path, fence)) {
            Ok(Ok(Some(log))) => Ok(log),
            Ok(Ok(None)) => Err("a record is not valid, or does not match wal.fence".to_owned()),
            Ok(Err(sled::Error::Io(error))) if error.raw_os_error().is_some() => {
                return Err(io_error(copy)(error).into());
            }
            Ok(Err(error)) => Err(format!("sled failed ({error})")),
            Err(GuardError::Panicked(message)) => Err(format!("sled failed ({message})")),
            Err(GuardError::NoThread(reason)) => {
                return Err(io_error(dir)(std::io::Error::other(reason)).into());
            }
            Err(GuardError::TimedOut(limit)) => Err(format!(
                "it could not be read within {limit:?} (raise log.open_timeout if it is very large)"
            )),
        };
        let log = log.map_err(|what| ConversionError::damaged(dir, what))?;
        copy.remove_dir().map_err(io_error(copy))?;
        log.check_complete(dir, fence)
    }

    /// Returns the step that makes an empty log equal to this one, if the entries up to `snapshot`
    /// are left out. `dir` is the directory of this log.
    ///
    /// No entry may be dropped, not even one that looks uncommitted: the leader may have committed
    /// it. And no command may be kept, because other nodes may have applied it by the old rules.
    pub(super) fn step_after(
        &self,
        dir: &DiskPath,
        snapshot: &SnapshotMeta,
    ) -> Result<LogStep, ConversionError> {
        let LogState { end_index, reset_index, hard, .. } = self.state;
        let entry = |index| self.entries.get(&index).filter(|_| index > reset_index);
        let mut entries = Vec::new();
        for index in snapshot.index.saturating_add(1)..=end_index {
            let Some(&OldEntry { term, is_no_op: true }) = entry(index) else {
                let what = format!(
                    "its newest snapshot ends at entry {}, and its log at entry {end_index}",
                    snapshot.index
                );
                return Err(ConversionError::NeedsCleanStop { dir: dir.parent().into(), what });
            };
            entries.push(LogEntry { index, term, kind: EntryKind::Normal, data: Bytes::new() });
        }
        let terms = [snapshot.term].into_iter().chain(entries.iter().map(|entry| entry.term));
        if end_index < snapshot.index.max(hard.commit)
            || entry(snapshot.index).is_some_and(|entry| entry.term != snapshot.term)
            || !terms.chain([hard.term]).is_sorted()
        {
            let what = format!("it does not continue the snapshot at entry {}", snapshot.index);
            return Err(ConversionError::damaged(dir, what));
        }
        Ok(LogStep {
            hard_state: Some(HardState { commit: hard.commit.max(snapshot.index), ..hard }),
            entries,
            compact_to: 0,
            reset: (snapshot.index > 0).then_some((snapshot.index, snapshot.term)),
        })
    }

    fn check_complete(self, dir: &DiskPath, fence: SyncMark) -> Result<Self, ConversionError> {
        let found = self.state.step;
        let acknowledged = fence.step;
        if found < acknowledged {
            let what =
                format!("it ends with step {found}, but step {acknowledged} was acknowledged");
            return Err(ConversionError::damaged(dir, what));
        }
        Ok(self)
    }

    /// Adds the frame at offset `at` of the segment with this number and these bytes. Returns its
    /// checksum and its padded length, or `None` if there is no valid frame.
    fn add_frame(
        &mut self,
        segment: &[u8],
        (number, at): (u64, usize),
        salt: U64,
        previous_crc: Option<u32>,
    ) -> Option<(u32, usize)> {
        let (header, _) = OldFrameHeader::read_from_prefix(&segment[at..]).ok()?;
        let padded_len = (header.len.get() as usize).next_multiple_of(PAGE_LEN);
        let frame = segment.get(at..at + padded_len)?.get(..header.len.get() as usize)?;
        let (head, body) = frame.split_at_checked(FRAME_HEADER_LEN)?;
        let (state, mut rest) = parse_state(header.version, &frame[size_of_val(&header)..])?;
        if header.crc != checksum([salt.as_bytes(), &head[..8], &head[12..]])
            || header.body_crc != checksum([body])
            || (header.segment.get(), header.offset.get()) != (number, at as u64)
            || previous_crc.is_some_and(|crc| crc != header.previous_crc.get())
        {
            return None;
        }
        // These entries replace the old ones. If more old ones follow, they are beyond the end.
        for number in 0..u64::from(header.entries.get()) {
            let (entry, data) = OldEntryHeader::read_from_prefix(rest).ok()?;
            rest = data.get(entry.len.get() as usize..)?;
            let is_no_op = entry.kind == EntryKind::Normal as u8 && entry.len == U32::ZERO;
            let index = header.first_index.get().checked_add(number)?;
            self.entries.insert(index, OldEntry { term: entry.term.get(), is_no_op });
        }
        self.state = state;
        Some((header.crc.get(), padded_len))
    }

    /// Adds a record of sled. Returns `None` if it is not valid.
    fn add_record(&mut self, key: &[u8], value: &[u8], fence: SyncMark) -> Option<()> {
        let (header, rest) = OldRecordHeader::read_from_prefix(value).ok()?;
        let (state, data) = parse_state(header.version, rest)?;
        if header.crc != checksum([&value[..4], &value[8..]]) {
            return None;
        }
        if key != STATE_KEY {
            let index = header.index.get();
            let is_in_fence = index == fence.index && fence.term != 0 && state.step <= fence.step;
            if key != index.to_be_bytes() || (is_in_fence && header.crc.get() != fence.last_crc) {
                return None;
            }
            let is_no_op = header.kind == EntryKind::Normal as u8 && data.is_empty();
            self.entries.insert(index, OldEntry { term: header.term.get(), is_no_op });
        }
        if state.step > self.state.step {
            self.state = state;
        }
        Some(())
    }
}

/// Reads all records of a database. Returns `None` if one is not valid.
fn read_sled(dir: &Path, fence: SyncMark) -> sled::Result<Option<OldLog>> {
    // sled would read its incomplete snapshots as if they were complete.
    for file in DiskPath::from(dir).list()? {
        if file.name().ends_with(".generating") {
            file.remove_file()?;
        }
    }
    let config = sled::Config::new().path(dir).segment_size(SLED_SEGMENT_LEN);
    let db = config.cache_capacity(4 * SLED_SEGMENT_LEN as u64).flush_every_ms(None).open()?;
    let mut log = Some(OldLog::default());
    for record in db.iter() {
        let (key, value) = record?;
        log = log.and_then(|mut log| log.add_record(&key, &value, fence).map(|()| log));
    }
    drop(db);
    // The threads of sled may use the files until they release this lock.
    File::open(dir.join("db"))?.lock()?;
    Ok(log)
}

/// Returns the number and the salt of a segment.
fn parse_segment_header(bytes: &[u8]) -> Option<(u64, U64)> {
    let fields = bytes.get(..PAGE_LEN)?.strip_prefix(b"SLSEGM\x01\0")?;
    let ([number, salt, len], rest) = <[U64; 3]>::read_from_prefix(fields).ok()?;
    let is_valid = rest.starts_with(checksum([&bytes[..32]]).as_bytes());
    (is_valid && len.get() == bytes.len() as u64).then_some((number.get(), salt))
}

/// Parses the state in a frame or a record of this version. Also returns the bytes after it.
fn parse_state(version: u8, bytes: &[u8]) -> Option<(LogState, &[u8])> {
    let (numbers, rest) = <[U64; 6]>::read_from_prefix(bytes).ok()?;
    let [step, end_index, compact_to, term, vote, commit] = numbers.map(U64::get);
    let (reset_index, rest) = match version {
        1 => (U64::ZERO, rest),
        2 => U64::read_from_prefix(rest).ok()?,
        _ => return None,
    };
    let hard = HardState { term, vote, commit };
    Some((LogState { step, end_index, compact_to, hard, reset_index: reset_index.get() }, rest))
}

fn checksum<const N: usize>(parts: [&[u8]; N]) -> U32 {
    let mut hasher = crc32fast::Hasher::new();
    parts.into_iter().for_each(|part| hasher.update(part));
    U32::new(hasher.finalize())
}
