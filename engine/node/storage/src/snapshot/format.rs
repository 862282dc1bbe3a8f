//! The format of a snapshot file: header, sections, trailer. docs/internals/storage.md contains the
//! tables.
//!
//! Deliberately not here: the names of the files, and the choice between them.

use std::io;
use std::ops::Range;

use sluice_core::replica::disk::{Membership, SnapshotMeta};
use sluice_protocol::ids::ClusterId;
use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::{FORMAT, MEMBERS_OF_KIND_MAX, REMOVED_MAX, SECTION_LEN_MAX};
use crate::failpoint::{self, Point};
use crate::file_system::{DiskPath, FileHandle, OpenMode, SyncScope};

/// The file is synced each time this many bytes have been written. A single sync of a gigabyte at
/// the end would delay the syncs of the log.
pub(super) const SYNC_INTERVAL_BYTES: u64 = 4 << 20;

/// The length of each write but the last. Whole pages can bypass the page cache, which would take
/// new memory for the whole file. A sync of the log may have to wait for one such write.
const BLOCK_LEN: usize = 256 << 10;

const MAGIC: [u8; 8] = *b"SLUICESN";

/// Marks the end of the sections. It is at the position where the length of the next section would
/// be.
const END_OF_SECTIONS: u32 = u32::MAX;

/// Length of the checksum at the end of a file, in bytes.
pub(super) const CRC_LEN: usize = 4;

/// The start of the header. It contains the lengths of the membership lists, which follow. The
/// header ends with a checksum of all bytes before it.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy)]
#[repr(C)]
struct SnapshotHeader {
    magic: [u8; 8],
    version: U16,
    reserved: [u8; 6],
    cluster: U128,
    index: U64,
    term: U64,
    voters: U32,
    learners: U32,
    outgoing: U32,
    learners_next: U32,
    removed: U32,
    incarnations: U32,
    auto_leave: u8,
    reserved_end: [u8; 7],
}

/// Precedes each section.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy)]
#[repr(C)]
struct SectionHeader {
    /// Length of the section in bytes, without this header.
    len: U32,
    /// Covers the section's number, its length and its bytes. Because of the number, swapped
    /// sections are detected.
    crc: U32,
}

/// The end of a file.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned, Clone, Copy)]
#[repr(C)]
struct SnapshotTrailer {
    /// Always [`END_OF_SECTIONS`].
    end: U32,
    reserved: U32,
    /// The number of sections.
    sections: U64,
    /// Length of the whole file in bytes.
    file_len: U64,
    /// Covers the whole file before this field.
    crc: U32,
}

const _: () = assert!(size_of::<SnapshotHeader>() == 80 && size_of::<SnapshotTrailer>() == 28);

/// Length of the largest possible header, including its lists, in bytes. There are four lists of
/// members and one of removed nodes, with one number of 8 bytes for each node. The list of
/// incarnations has two numbers for each member, so the factor is 4 + 2 = 6.
pub(super) const HEADER_LEN_MAX: usize = size_of::<SnapshotHeader>()
    + 8 * (6 * MEMBERS_OF_KIND_MAX as usize + REMOVED_MAX as usize)
    + CRC_LEN;

/// Counts and checksums the written bytes, and syncs the file regularly.
struct SnapshotWriter {
    file: FileHandle,
    /// The last bytes, which are not in the file yet.
    block: Vec<u8>,
    crc: crc32fast::Hasher,
    len: u64,
}

impl SnapshotWriter {
    fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        self.crc.update(bytes);
        while let Some(part) = bytes.split_off(..BLOCK_LEN - self.block.len()) {
            self.buffer(part);
            self.flush()?;
            if self.len.is_multiple_of(SYNC_INTERVAL_BYTES) {
                self.file.sync(SyncScope::Data)?;
            }
        }
        self.buffer(bytes);
        Ok(())
    }

    fn buffer(&mut self, bytes: &[u8]) {
        self.block.extend_from_slice(bytes);
        self.len += bytes.len() as u64;
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.block, self.len - self.block.len() as u64)?;
        self.block.clear();
        Ok(())
    }
}

/// Writes a whole file, which is synced on return. Calls `progress` after each section with the
/// number of bytes written so far. Returns the length of the file.
pub(super) fn write_file(
    path: &DiskPath,
    cluster: ClusterId,
    meta: &SnapshotMeta,
    sections: impl Iterator<Item = Vec<u8>>,
    progress: impl FnMut(u64),
) -> io::Result<u64> {
    let mut file = path.open(OpenMode::Truncate)?;
    file.bypass_cache();
    let mut writer =
        SnapshotWriter { file, block: Vec::new(), crc: crc32fast::Hasher::new(), len: 0 };
    writer.write(&header(cluster, meta))?;
    write_sections(&mut writer, sections, progress)
}

/// Writes the sections and the trailer, and syncs the file. Returns the length of the file.
fn write_sections(
    writer: &mut SnapshotWriter,
    sections: impl Iterator<Item = Vec<u8>>,
    mut progress: impl FnMut(u64),
) -> io::Result<u64> {
    let mut count: u32 = 0;
    for section in sections {
        assert!(section.len() <= SECTION_LEN_MAX, "section {count} exceeds the limit");
        let len = u32::try_from(section.len()).expect("the limit of a section is below 4 GiB");
        let crc = section_crc(count, len, &section);
        writer.write(SectionHeader { len: U32::new(len), crc: U32::new(crc) }.as_bytes())?;
        // If a test kills the process at this fail point, half of the section is written first.
        failpoint::check_with(Point::SnapshotSection, || {
            drop(writer.write(&section[..section.len() / 2]).and_then(|()| writer.flush()));
        })?;
        writer.write(&section)?;
        count = count.checked_add(1).expect("a snapshot has fewer than 2^32 sections");
        progress(writer.len);
    }
    let trailer = SnapshotTrailer {
        end: U32::new(END_OF_SECTIONS),
        reserved: U32::ZERO,
        sections: U64::new(u64::from(count)),
        file_len: U64::new(writer.len + size_of::<SnapshotTrailer>() as u64),
        crc: U32::ZERO,
    };
    writer.write(&trailer.as_bytes()[..size_of::<SnapshotTrailer>() - CRC_LEN])?;
    let crc = writer.crc.clone().finalize();
    writer.write(&crc.to_le_bytes())?;
    writer.flush()?;
    failpoint::check(Point::SnapshotSync)?;
    writer.file.sync(SyncScope::All)?;
    Ok(writer.len)
}

/// Encodes the whole header.
fn header(cluster: ClusterId, meta: &SnapshotMeta) -> Vec<u8> {
    let Membership { voters, learners, outgoing, learners_next, auto_leave, incarnations, removed } =
        &meta.membership;
    let count = |len: usize, max: u32| {
        let count = u32::try_from(len).unwrap_or(u32::MAX);
        assert!(
            count <= max,
            "a cluster has at most {MEMBERS_OF_KIND_MAX} members and {REMOVED_MAX} removed nodes"
        );
        U32::new(count)
    };
    let fixed_part = SnapshotHeader {
        magic: MAGIC,
        version: U16::new(FORMAT),
        reserved: [0; 6],
        cluster: U128::new(cluster.0),
        index: U64::new(meta.index),
        term: U64::new(meta.term),
        voters: count(voters.len(), MEMBERS_OF_KIND_MAX),
        learners: count(learners.len(), MEMBERS_OF_KIND_MAX),
        outgoing: count(outgoing.len(), MEMBERS_OF_KIND_MAX),
        learners_next: count(learners_next.len(), MEMBERS_OF_KIND_MAX),
        removed: count(removed.len(), REMOVED_MAX),
        incarnations: count(incarnations.len(), MEMBERS_OF_KIND_MAX),
        auto_leave: u8::from(*auto_leave),
        reserved_end: [0; 7],
    };
    let mut bytes = fixed_part.as_bytes().to_vec();
    let mut append = |number: &u64| bytes.extend_from_slice(&number.to_le_bytes());
    [voters, learners, outgoing, learners_next, removed]
        .into_iter()
        .flatten()
        .for_each(&mut append);
    for (node, incarnation) in incarnations {
        append(node);
        append(incarnation);
    }
    let crc = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&crc.to_le_bytes());
    bytes
}

fn section_crc(number: u32, len: u32, data: &[u8]) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    crc.update(&number.to_le_bytes());
    crc.update(&len.to_le_bytes());
    crc.update(data);
    crc.finalize()
}

/// Why bytes are not a valid snapshot.
pub(super) enum SnapshotFormatError {
    /// The file has a newer format.
    Newer(u16),
    /// The file differs from what was written.
    Damaged(&'static str),
}

/// The content of a valid file.
pub(super) struct ParsedSnapshot {
    pub(super) cluster: ClusterId,
    pub(super) meta: SnapshotMeta,
    /// The byte range of each section.
    pub(super) sections: Vec<Range<usize>>,
    /// The checksum of the whole file except the last four bytes, which contain it.
    pub(super) crc: u32,
}

/// Parses a whole file and checks every byte.
pub(super) fn parse(bytes: &[u8]) -> Result<ParsedSnapshot, SnapshotFormatError> {
    let (cluster, meta, mut at) = parse_header(bytes)?;
    let mut sections = Vec::new();
    let mut file_crc = crc32fast::Hasher::new();
    file_crc.update(&bytes[..at]);
    loop {
        let rest = &bytes[at..];
        let (len, _) = U32::read_from_prefix(rest)
            .map_err(|_| SnapshotFormatError::Damaged("it ends within its sections"))?;
        if len.get() == END_OF_SECTIONS {
            break;
        }
        let (section_header, _) = SectionHeader::read_from_prefix(rest)
            .map_err(|_| SnapshotFormatError::Damaged("it ends within a section's header"))?;
        let start = at + size_of::<SectionHeader>();
        let end = start + len.get() as usize;
        let data = bytes
            .get(start..end)
            .ok_or(SnapshotFormatError::Damaged("it ends within a section"))?;
        let number = u32::try_from(sections.len())
            .map_err(|_| SnapshotFormatError::Damaged("it has too many sections"))?;
        if section_crc(number, len.get(), data) != section_header.crc.get() {
            return Err(SnapshotFormatError::Damaged("the checksum of a section does not match"));
        }
        // The section is still in the processor cache now.
        file_crc.update(&bytes[at..end]);
        sections.push(start..end);
        at = end;
    }
    let trailer = SnapshotTrailer::read_from_bytes(&bytes[at..])
        .map_err(|_| SnapshotFormatError::Damaged("it does not end with its trailer"))?;
    file_crc.update(&bytes[at..bytes.len() - CRC_LEN]);
    let crc = file_crc.finalize();
    if trailer.crc.get() != crc
        || trailer.reserved != U32::ZERO
        || trailer.sections.get() != sections.len() as u64
        || trailer.file_len.get() != bytes.len() as u64
    {
        return Err(SnapshotFormatError::Damaged("its trailer does not match"));
    }
    Ok(ParsedSnapshot { cluster, meta, sections, crc })
}

/// Parses the header, which `bytes` must contain completely. Also returns the position of the first
/// section.
pub(super) fn parse_header(
    bytes: &[u8],
) -> Result<(ClusterId, SnapshotMeta, usize), SnapshotFormatError> {
    let ends_early = || SnapshotFormatError::Damaged("it ends within its header");
    let (header, lists) = SnapshotHeader::read_from_prefix(bytes).map_err(|_| ends_early())?;
    if header.magic != MAGIC {
        return Err(SnapshotFormatError::Damaged(
            "it does not start with the magic bytes of a snapshot",
        ));
    }
    // The version is checked before the checksum, because a newer format may have its checksum
    // elsewhere.
    let version = header.version.get();
    if version > FORMAT {
        return Err(SnapshotFormatError::Newer(version));
    }
    let list_lens =
        [header.voters, header.learners, header.outgoing, header.learners_next, header.removed];
    let [voters, learners, outgoing, learners_next, removed] =
        list_lens.map(|len| len.get() as usize);
    let incarnations = header.incarnations.get() as usize;
    let longest = [voters, learners, outgoing, learners_next, incarnations].into_iter().max();
    if longest > Some(MEMBERS_OF_KIND_MAX as usize) || removed > REMOVED_MAX as usize {
        return Err(SnapshotFormatError::Damaged("it contains too many members"));
    }
    let number_count = voters + learners + outgoing + learners_next + removed + 2 * incarnations;
    let crc_at = bytes.len() - lists.len() + number_count * size_of::<u64>();
    let Some(crc) = bytes.get(crc_at..crc_at + CRC_LEN) else { return Err(ends_early()) };
    if crc != crc32fast::hash(&bytes[..crc_at]).to_le_bytes() {
        return Err(SnapshotFormatError::Damaged("the checksum of its header does not match"));
    }
    let reserved_are_zero = header.reserved == [0; 6] && header.reserved_end == [0; 7];
    if version != FORMAT || !reserved_are_zero || header.auto_leave > 1 {
        return Err(SnapshotFormatError::Damaged("its version or a reserved byte is wrong"));
    }
    let mut numbers = lists.as_chunks().0.iter().copied().map(u64::from_le_bytes);
    let mut take = |count: usize| numbers.by_ref().take(count).collect::<Vec<_>>();
    let membership = Membership {
        voters: take(voters),
        learners: take(learners),
        outgoing: take(outgoing),
        learners_next: take(learners_next),
        auto_leave: header.auto_leave == 1,
        removed: take(removed),
        incarnations: take(2 * incarnations)
            .as_chunks()
            .0
            .iter()
            .map(|&pair| pair.into())
            .collect(),
    };
    let meta = SnapshotMeta { index: header.index.get(), term: header.term.get(), membership };
    Ok((ClusterId(header.cluster.get()), meta, crc_at + CRC_LEN))
}
