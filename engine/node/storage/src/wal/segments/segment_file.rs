//! One segment file of the log. It has a fixed length, and is filled with zeros before frames are
//! written to it.
//!
//! The first page identifies the log and the segment. The zeros are really written and not only
//! allocated, for two reasons: the sync of a frame does not have to write metadata, and if a power
//! failure interrupts the write of a frame, the missing sectors contain zeros, which the reader
//! detects.
//!
//! Deliberately not here: frames.

use std::io;

use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::super::StoreError;
use super::SegmentOptions;
use super::frame::PAGE_LEN;
use crate::failpoint::{self, Point};
use crate::file_system::{DiskPath, FileHandle, OpenMode, SyncScope};
use crate::files::sync_dir;

/// The format version that this build writes.
pub(super) const FORMAT: u16 = 1;

/// How many bytes of zeros one call writes while a segment is created. The kernel's page cache
/// manages the pages of one write as a unit. The larger this unit is, the more processor time a
/// later sync of a frame in it needs. So the writes are small.
const ZERO_WRITE_BYTES: usize = 32 * 1024;

/// How many bytes of zeros are written between two syncs. A sync of the log may have to wait for
/// one of these syncs.
const ZERO_SYNC_BYTES: u64 = 128 * 1024;

/// How many bytes of zeros one call writes past the page cache. No sync has to write them later.
const DIRECT_ZERO_BYTES: usize = 256 * 1024;

const MAGIC: [u8; 6] = *b"SLSEGM";
const EXTENSION: &str = "segment";
const TEMP_EXTENSION: &str = "tmp";

/// The header of a segment, at the start of its first page. The checksum covers all fields before
/// it.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy)]
#[repr(C)]
struct SegmentHeader {
    magic: [u8; 6],
    version: U16,
    number: U64,
    salt: U64,
    len: U64,
    crc: U32,
}

const HEADER_LEN: usize = size_of::<SegmentHeader>();
const CRC_AT: usize = HEADER_LEN - 4;

const _: () = assert!(HEADER_LEN == 36);

/// An open segment.
#[derive(Debug)]
pub(super) struct LogSegment {
    pub(super) file: FileHandle,
    pub(super) path: DiskPath,
    pub(super) number: u64,
    /// Length in bytes, including the first page.
    pub(super) len: u64,
}

/// Returns the length of a segment, given its number and the free bytes on the disk. A segment that
/// is longer than the minimum uses at most a quarter of the free space. When the disk is nearly
/// full, the node stops new reservations so that space remains for confirms and cancels. A long
/// segment could use up this space.
fn segment_len(number: u64, free: u64, options: SegmentOptions) -> u64 {
    let doublings = u32::try_from(number - 1)
        .unwrap_or(u32::MAX)
        .min(options.len_max.ilog2() - options.len_min.ilog2());
    let quarter = 1 << (free / 4).max(options.len_min).ilog2();
    (options.len_min << doublings).min(quarter)
}

/// Creates an empty segment. The file and its directory entry are durable when this function
/// returns. A crash can leave a file with a temporary name. `pause` is called after each sync of
/// zeros, with the written bytes and the length of the segment.
pub(super) fn create(
    dir: &DiskPath,
    number: u64,
    salt: u64,
    options: SegmentOptions,
    pause: impl Fn(u64, u64),
) -> Result<LogSegment, StoreError> {
    let path = path_of(dir, number);
    let temp_path = path.with_extension(TEMP_EXTENSION);
    let io = |e| StoreError::from_io(&temp_path, "creating a log segment", e);
    let len = segment_len(number, dir.free_bytes().map_err(io)?, options);
    let mut file = temp_path.open(OpenMode::Truncate).map_err(io)?;
    let is_direct = file.bypass_cache();
    let write_len = if is_direct { DIRECT_ZERO_BYTES } else { ZERO_WRITE_BYTES };
    let mut bytes = vec![0; write_len.min(len as usize)];
    bytes[..HEADER_LEN].copy_from_slice(header(number, salt, len).as_bytes());
    for at in (0..len).step_by(write_len) {
        if at > 0 && at.is_multiple_of(ZERO_SYNC_BYTES) {
            if !is_direct {
                file.sync(SyncScope::Data).map_err(io)?;
            }
            pause(at, len);
        }
        file.write_all_at(&bytes[..bytes.len().min((len - at) as usize)], at).map_err(io)?;
        bytes[..HEADER_LEN].fill(0);
    }
    failpoint::check(Point::SegmentRename).and_then(|()| file.sync(SyncScope::All)).map_err(io)?;
    temp_path.rename_to(&path).map_err(io)?;
    failpoint::check(Point::SegmentRenamed).and_then(|()| sync_dir(dir)).map_err(io)?;
    Ok(LogSegment { file, path, number, len })
}

/// Lists the numbers of the segments in a directory. Deletes incomplete segments that a crash has
/// left, because they never contained frames.
pub(super) fn list(dir: &DiskPath) -> Result<Vec<u64>, StoreError> {
    let io = |e| StoreError::from_io(dir, "listing the log segments", e);
    let mut numbers = Vec::new();
    for path in dir.list().map_err(io)? {
        if path.as_path().extension().is_some_and(|extension| extension == TEMP_EXTENSION) {
            path.remove_file().map_err(io)?;
            continue;
        }
        let number = path
            .as_path()
            .file_stem()
            .and_then(|stem| u64::from_str_radix(stem.to_str()?, 16).ok());
        match number.filter(|number| path_of(dir, *number).name() == path.name()) {
            Some(number) => numbers.push(number),
            None => return Err(StoreError::damaged_file(&path, "it is not a log segment")),
        }
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Opens a segment and reads all of it. Returns the segment, its bytes, and the salt of the log. If
/// the caller passes a salt, the segment must have the same one.
pub(super) fn read(
    dir: &DiskPath,
    number: u64,
    salt: Option<u64>,
    options: SegmentOptions,
) -> Result<(LogSegment, Vec<u8>, u64), StoreError> {
    let path = path_of(dir, number);
    let io = |e| StoreError::from_io(&path, "reading the log", e);
    let file = path.open(OpenMode::Write).map_err(io)?;
    let len = file.size().map_err(io)?;
    // The length is checked before a buffer of this size is allocated.
    if !(options.len_min..=options.len_max).contains(&len) {
        return Err(StoreError::damaged_file(
            &path,
            format!("its length is {len} bytes, which is not valid for a segment"),
        ));
    }
    let mut bytes = vec![0; len as usize];
    file.read_exact_at(&mut bytes, 0).map_err(io)?;
    let (stored_header, _) =
        SegmentHeader::read_from_prefix(&bytes).expect("a segment is longer than its header");
    if stored_header.magic == MAGIC
        && stored_header.version.get() > FORMAT
        && has_valid_checksum(&stored_header)
    {
        return Err(StoreError::NewerFormat {
            file: path.into(),
            found: stored_header.version.get().to_string(),
            supported: FORMAT.to_string(),
        });
    }
    let salt = salt.unwrap_or(stored_header.salt.get());
    let rest_is_blank = super::frame::is_blank(&bytes[HEADER_LEN..PAGE_LEN]);
    if stored_header.as_bytes() != header(number, salt, len).as_bytes() || !rest_is_blank {
        return Err(StoreError::damaged_file(&path, "its first page is damaged"));
    }
    Ok((LogSegment { file, path, number, len }, bytes, salt))
}

/// Overwrites an incomplete frame with zeros. The change is durable when this function returns.
pub(super) fn fill_with_zeros(segment: &LogSegment, at: u64, len: usize) -> Result<(), StoreError> {
    segment
        .file
        .write_durably_at(&vec![0; len], at)
        .map_err(|e| StoreError::from_io(&segment.path, "removing an incomplete frame", e))
}

/// Deletes a segment that a snapshot has replaced. The deletion is durable when this function
/// returns. A missing file is not an error.
pub(super) fn remove(dir: &DiskPath, number: u64) -> Result<(), StoreError> {
    let path = path_of(dir, number);
    match path.remove_file() {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => sync_dir(dir),
    }
    .map_err(|e| StoreError::from_io(&path, "removing a segment that a snapshot has replaced", e))
}

fn path_of(dir: &DiskPath, number: u64) -> DiskPath {
    dir.join(format!("{number:016x}.{EXTENSION}"))
}

fn header(number: u64, salt: u64, len: u64) -> SegmentHeader {
    let mut header = SegmentHeader {
        magic: MAGIC,
        version: U16::new(FORMAT),
        number: U64::new(number),
        salt: U64::new(salt),
        len: U64::new(len),
        crc: U32::ZERO,
    };
    header.crc = crc_of(&header);
    header
}

fn has_valid_checksum(header: &SegmentHeader) -> bool {
    header.crc == crc_of(header)
}

fn crc_of(header: &SegmentHeader) -> U32 {
    U32::new(crc32fast::hash(&header.as_bytes()[..CRC_AT]))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const OPTIONS: SegmentOptions = SegmentOptions::DEFAULT;

    #[test]
    fn the_first_page_matches_the_documentation() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DiskPath::from(temp.path());
        let segment = create(&dir, 1, 0x5a17, OPTIONS, |_, _| ()).unwrap();
        assert_eq!(segment.path.name(), "0000000000000001.segment");
        let mut expected = b"SLSEGM\x01\0".to_vec();
        for number in [1_u64, 0x5a17, 4 << 20] {
            expected.extend_from_slice(&number.to_le_bytes());
        }
        expected.extend_from_slice(&crc32fast::hash(&expected).to_le_bytes());
        expected.resize(4 << 20, 0);
        let (_, bytes, salt) = read(&dir, 1, None, OPTIONS).unwrap();
        assert!(bytes == expected && salt == 0x5a17);
    }

    #[test]
    fn segment_lengths_double_up_to_the_maximum() {
        let mib = |number| segment_len(number, u64::MAX, OPTIONS) >> 20;
        assert_eq!([1, 2, 3, 4, 5, 6, u64::MAX].map(mib), [4, 8, 16, 32, 64, 64, 64]);
    }

    #[test]
    fn segments_are_shorter_if_little_disk_space_is_free() {
        let mib = |free_mib: u64| segment_len(9, free_mib << 20, OPTIONS) >> 20;
        assert_eq!([256, 255, 64, 63, 16, 15, 0].map(mib), [64, 32, 16, 8, 4, 4, 4]);
    }

    #[test]
    fn every_changed_byte_of_the_first_page_is_detected() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DiskPath::from(temp.path());
        let segment = create(&dir, 1, 7, OPTIONS, |_, _| ()).unwrap();
        let (_, bytes, _) = read(&dir, 1, None, OPTIONS).unwrap();
        for at in (0..HEADER_LEN + 8).chain([PAGE_LEN - 1]) {
            segment.file.write_all_at(&[bytes[at] ^ 1 << (at % 8)], at as u64).unwrap();
            assert!(read(&dir, 1, None, OPTIONS).is_err(), "byte {at}");
            segment.file.write_all_at(&bytes[at..=at], at as u64).unwrap();
        }
        assert!(read(&dir, 1, Some(8), OPTIONS).is_err(), "a segment of another log");
        segment.path.rename_to(&path_of(&dir, 2)).unwrap();
        assert!(read(&dir, 2, None, OPTIONS).is_err(), "a segment under another number");
    }

    #[test]
    fn incomplete_segments_are_removed_and_unknown_files_kept() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DiskPath::from(temp.path());
        create(&dir, 1, 7, OPTIONS, |_, _| ()).unwrap();
        fs::write(temp.path().join("0000000000000002.tmp"), b"half").unwrap();
        assert_eq!(list(&dir).unwrap(), [1]);
        assert!(!temp.path().join("0000000000000002.tmp").exists());
        fs::write(temp.path().join("1.segment"), b"").unwrap();
        assert!(matches!(list(&dir), Err(StoreError::Damaged { .. })));
        assert!(temp.path().join("1.segment").exists());
    }
}
