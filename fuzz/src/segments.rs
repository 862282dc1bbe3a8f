//! Fuzzes the code that reads the log from segment files. The first byte of the input selects how
//! the target uses the other bytes:
//!
//! - It parses them as one log frame. If the frame is accepted, it must encode to the same bytes.
//! - It does the same, but first corrects the checksums, so that the parser reaches later checks.
//! - It builds a whole log from them according to docs/internals/storage.md, and damages this log.
//!   Recovery must either reject the log, or return it as it was after one of its log steps (one
//!   write and sync). Recovery must not lose a step that the sync mark records as acknowledged.
//!
//! Deliberately not here: files.

use arbitrary::{Arbitrary, Unstructured};
use bytes::Bytes;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry};
use sluice_storage::wal::record::LogState;
use sluice_storage::wal::segments::check;
use sluice_storage::wal::segments::frame::{
    self, DecodedFrame, FramePosition, HEADER_LEN, PAGE_LEN, SECTOR_LEN,
};
use sluice_storage::wal::sync_mark::SyncMark;
use sluice_storage::wal::{ENTRY_DATA_MAX, RecoveredLog};

use crate::allocations;

/// The number that is mixed into the checksum of each frame header. Its value does not matter.
const SALT: u64 = 0x5eed;

/// The position of a single frame: the first one in the first segment.
const POSITION: FramePosition =
    FramePosition { salt: SALT, segment: 1, offset: PAGE_LEN as u64, previous_crc: None };

/// Offsets in the header of a frame: its checksum, the checksum of its body, and its length.
const CRC_AT: usize = 8;
const BODY_CRC_AT: usize = 12;
const LEN_AT: usize = 16;

/// Number of pages in a segment, including the file header. Real segments are longer.
const PAGES: usize = 12;

/// Length of a segment, in bytes.
const SEGMENT_LEN: usize = PAGES * PAGE_LEN;

/// Checks a single frame or a whole log, depending on the first byte.
pub fn target(data: &[u8]) {
    let Some((mode, bytes)) = data.split_first() else { return };
    match mode % 3 {
        0 => check_frame(&padded(bytes)),
        1 => check_frame(&with_checksums(padded(bytes))),
        _ => {
            if let Ok(plan) = SegmentsPlan::arbitrary(&mut Unstructured::new(bytes)) {
                check_log(&plan);
            }
        }
    }
}

/// Pads the bytes to whole pages. The length of a frame is also a multiple of a page.
fn padded(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes.resize(bytes.len().max(1).next_multiple_of(PAGE_LEN), 0xa5);
    bytes
}

/// Corrects the checksums of a frame. If its length field is invalid, the checksum of the body is
/// not changed.
fn with_checksums(mut bytes: Vec<u8>) -> Vec<u8> {
    let len = u32::from_le_bytes([
        bytes[LEN_AT],
        bytes[LEN_AT + 1],
        bytes[LEN_AT + 2],
        bytes[LEN_AT + 3],
    ]);
    if let Some(body) = bytes.get(HEADER_LEN..len as usize) {
        let crc = crc32fast::hash(body).to_le_bytes();
        bytes[BODY_CRC_AT..BODY_CRC_AT + 4].copy_from_slice(&crc);
    }
    let checked =
        [&SALT.to_le_bytes()[..], &bytes[..CRC_AT], &bytes[BODY_CRC_AT..HEADER_LEN]].concat();
    bytes[CRC_AT..CRC_AT + 4].copy_from_slice(&crc32fast::hash(&checked).to_le_bytes());
    bytes
}

/// Decodes a frame. If it is valid, encodes it again and compares the bytes.
fn check_frame(bytes: &[u8]) {
    let (result, allocated) = allocations::allocated_by(|| frame::decode(bytes, &POSITION));
    // The parser copies the data of the entries once. It also needs a list element for each entry,
    // and an entry has at least 16 bytes in the frame.
    assert!(
        allocated <= 16 * bytes.len() as u64 + 1024,
        "{allocated} bytes were allocated to parse a frame of {} bytes",
        bytes.len()
    );
    let DecodedFrame::Complete(decoded) = result else { return };
    assert!(decoded.entries.iter().all(|entry| entry.data.len() <= ENTRY_DATA_MAX));
    assert!(decoded.state.hard.commit <= decoded.state.end_index);
    // The decoded frame does not contain the checksum of the previous frame. So the checksum is
    // read from the input.
    let previous_crc = Some(u32::from_le_bytes([bytes[28], bytes[29], bytes[30], bytes[31]]));
    let mut encoded = Vec::new();
    let position = FramePosition { previous_crc, ..POSITION };
    assert_eq!(
        frame::encode(&mut encoded, &position, &decoded.entries, &decoded.state),
        decoded.crc
    );
    assert_eq!(encoded.len(), decoded.padded_len);
    assert_eq!(encoded, bytes[..encoded.len()], "an accepted frame encodes to the same bytes");
}

/// The appends that write a log, and the damage that is then done to the log. Many fields are
/// reduced to small numbers before they are used.
#[derive(Debug, Arbitrary)]
struct SegmentsPlan {
    appends: Vec<SegmentsAppend>,
    damages: Vec<SegmentsDamage>,
    /// The step after which the sync mark was written.
    sync_mark_step: u8,
}

/// One append. It writes one step.
#[derive(Debug, Arbitrary)]
struct SegmentsAppend {
    /// Number of entries at the end of the log that are replaced.
    replaced_entries: u8,
    /// Number of new entries.
    new_entries: u8,
    /// Whether a new term starts.
    starts_term: bool,
    /// Length of the data in each new entry.
    data_len: u16,
    /// Increases the commit index by this number.
    commit_advance: u8,
    /// Increases the index of the newest snapshot by this number.
    compact_advance: u8,
    /// Whether the newest snapshot replaces the whole log.
    compacts_all: bool,
    /// If set, the log is reset to a snapshot from the leader before the append. The snapshot is
    /// this many entries older than the end of the log.
    reset: Option<u8>,
}

/// One damage of the log.
#[derive(Debug, Arbitrary)]
enum SegmentsDamage {
    /// A sector was never written.
    MissingSector { segment: u8, sector: u8 },
    /// Some bits of a byte are flipped.
    FlippedBits { segment: u8, at: u16, mask: u8 },
    /// A page was also written to the position of another one.
    MisplacedPage { segment: u8, from: u8, to: u8 },
    /// This page and all pages after it were never written.
    MissingEnd { segment: u8, first_page: u8 },
    /// The last segment is missing.
    MissingSegment,
}

/// A simple implementation of the log, and its content after each step.
struct ReferenceSegments {
    segments: Vec<Vec<u8>>,
    /// The position of the next frame in the last segment.
    offset: usize,
    /// The checksum of the last frame.
    last_crc: u32,
    entries: Vec<LogEntry>,
    state: LogState,
    /// The expected recovery result after each step, and the sync mark that describes it.
    history: Vec<(RecoveredLog, SyncMark)>,
}

impl ReferenceSegments {
    fn new() -> Self {
        let empty =
            (RecoveredLog { first_index: 1, ..RecoveredLog::default() }, SyncMark::default());
        Self {
            segments: vec![vec![0; SEGMENT_LEN]],
            offset: PAGE_LEN,
            last_crc: 0,
            entries: Vec::new(),
            state: LogState::default(),
            history: vec![empty],
        }
    }

    /// Changes the state and the entries, and writes the step.
    fn append(&mut self, append: &SegmentsAppend) {
        let state = &mut self.state;
        if let Some(distance) = append.reset {
            let reset_index_min = state.hard.commit.max(state.compact_to).max(1);
            let reset_index =
                state.end_index.saturating_sub(u64::from(distance % 4)).max(reset_index_min);
            state.reset_index = reset_index;
            state.compact_to = reset_index;
            state.end_index = reset_index;
            state.hard.commit = reset_index;
            self.entries.clear();
        }
        let compact_advance = u64::from(append.compact_advance % 4);
        let compact_to = if append.compacts_all && append.reset.is_none() {
            state.end_index + compact_advance
        } else {
            (state.compact_to + compact_advance).min(state.hard.commit)
        };
        let compact_to = compact_to.max(state.compact_to);
        if compact_to > state.end_index {
            state.end_index = compact_to;
            state.hard.commit = compact_to;
            self.entries.clear();
        }
        state.compact_to = compact_to;
        // Committed entries are never replaced.
        let last_kept = state
            .end_index
            .saturating_sub(u64::from(append.replaced_entries % 4))
            .max(state.hard.commit)
            .max(state.compact_to);
        state.hard.term += u64::from(append.starts_term || state.hard.term == 0);
        let term = state.hard.term;
        let data =
            Bytes::from(vec![(append.data_len % 3) as u8; usize::from(append.data_len % 6000)]);
        let new_count = u64::from(append.new_entries % 5);
        let new_entries: Vec<LogEntry> = (last_kept + 1..=last_kept + new_count)
            .map(|index| LogEntry { index, term, kind: EntryKind::Normal, data: data.clone() })
            .collect();
        if let (Some(first), Some(last)) = (new_entries.first(), new_entries.last()) {
            self.entries.retain(|entry| entry.index < first.index);
            self.entries.extend_from_slice(&new_entries);
            state.end_index = last.index;
        }
        let commit =
            (state.hard.commit + u64::from(append.commit_advance % 4)).min(state.end_index);
        state.hard = HardState { commit, ..state.hard };
        state.step += 1;
        self.write_frame(&new_entries);
    }

    /// Writes the frame of a step, and adds the expected recovery result to the history.
    fn write_frame(&mut self, new_entries: &[LogEntry]) {
        let len = frame::padded_len(new_entries);
        if self.offset + len > SEGMENT_LEN {
            self.segments.push(vec![0; SEGMENT_LEN]);
            self.offset = PAGE_LEN;
        }
        let position = FramePosition {
            salt: SALT,
            segment: self.segments.len() as u64,
            offset: self.offset as u64,
            previous_crc: Some(self.last_crc),
        };
        let mut bytes = Vec::new();
        self.last_crc = frame::encode(&mut bytes, &position, new_entries, &self.state);
        let segment = self.segments.last_mut().expect("the log has at least one segment");
        segment[self.offset..self.offset + len].copy_from_slice(&bytes);
        self.offset += len;
        let state = self.state;
        let recovered = RecoveredLog {
            hard_state: state.hard,
            entries: self.entries.clone(),
            first_index: self.entries.first().map_or(state.end_index + 1, |entry| entry.index),
            compact_to: state.compact_to,
            reset_index: state.reset_index,
        };
        let mark = SyncMark {
            step: state.step,
            index: state.end_index,
            term: self.entries.last().map_or(0, |entry| entry.term),
            last_crc: self.last_crc,
            compact_to: state.compact_to,
        };
        self.history.push((recovered, mark));
    }
}

/// Writes a log and checks the recovery after each step. Then damages the log and recovers it
/// again.
fn check_log(plan: &SegmentsPlan) {
    let mut reference = ReferenceSegments::new();
    for append in plan.appends.iter().take(24) {
        reference.append(append);
        let (recovered, mark) = check(SALT, &reference.segments, &SyncMark::default())
            .expect("a log without damage is accepted");
        let (expected, expected_mark) =
            reference.history.last().expect("the log has at least one step");
        assert_eq!(&recovered, expected);
        assert_eq!(&mark, expected_mark);
    }
    let sync_mark_step = usize::from(plan.sync_mark_step) % reference.history.len();
    let sync_mark = reference.history[sync_mark_step].1;
    let mut segments = reference.segments.clone();
    plan.damages.iter().take(4).for_each(|damage| apply_damage(&mut segments, damage));
    // If the damaged log is accepted, it must be as it was after one of the steps, and this step
    // must not be older than the sync mark.
    if let Ok((recovered, mark)) = check(SALT, &segments, &sync_mark) {
        let step = mark.step as usize;
        assert!(
            step >= sync_mark_step,
            "step {sync_mark_step} was acknowledged, but only step {step} was recovered"
        );
        let (expected, expected_mark) = &reference.history[step];
        assert_eq!(
            (recovered.hard_state, recovered.compact_to),
            (expected.hard_state, expected.compact_to)
        );
        assert_eq!(recovered.reset_index, expected.reset_index);
        // Entries at the start of the log may be missing if a snapshot replaces them. If no entry
        // remains, the term of the last one is unknown.
        assert_eq!(mark, SyncMark { term: mark.term, ..*expected_mark });
        assert!(mark.term == expected_mark.term || recovered.entries.is_empty());
        assert!((expected.first_index..=recovered.compact_to + 1).contains(&recovered.first_index));
        let missing = (recovered.first_index - expected.first_index) as usize;
        assert_eq!(recovered.entries, expected.entries[missing..]);
    }
}

fn apply_damage(segments: &mut Vec<Vec<u8>>, damage: &SegmentsDamage) {
    let count = segments.len();
    let segment_position = |segment: u8| usize::from(segment) % count;
    // The first page of a segment is the file header, which this target does not damage.
    let page_offset = |page: u8| (1 + usize::from(page) % (PAGES - 1)) * PAGE_LEN;
    match *damage {
        SegmentsDamage::MissingSector { segment, sector } => {
            let sectors = (SEGMENT_LEN - PAGE_LEN) / SECTOR_LEN;
            let at = PAGE_LEN + usize::from(sector) % sectors * SECTOR_LEN;
            segments[segment_position(segment)][at..at + SECTOR_LEN].fill(0);
        }
        SegmentsDamage::FlippedBits { segment, at, mask } => {
            let at = PAGE_LEN + usize::from(at) % (SEGMENT_LEN - PAGE_LEN);
            segments[segment_position(segment)][at] ^= mask;
        }
        SegmentsDamage::MisplacedPage { segment, from, to } => {
            let from = page_offset(from);
            segments[segment_position(segment)].copy_within(from..from + PAGE_LEN, page_offset(to));
        }
        SegmentsDamage::MissingEnd { segment, first_page } => {
            segments[segment_position(segment)][page_offset(first_page)..].fill(0);
        }
        SegmentsDamage::MissingSegment => {
            if count > 1 {
                segments.pop();
            }
        }
    }
}
