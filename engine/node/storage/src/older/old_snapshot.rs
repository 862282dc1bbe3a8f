//! Reads the newest snapshot file of the first release.
//!
//! The file has the layout of today, but its header has the version 2.
//!
//! Deliberately not here: the image in the sections, which `sluice_core` converts.

use sluice_protocol::ClusterId;
use zerocopy::FromBytes;
use zerocopy::little_endian::U32;

use super::error::{ConversionError, io_error};
use crate::file_system::DiskPath;
use crate::snapshot::{self, Snapshot};

/// The magic and the version with which the file starts.
const START: &[u8; 10] = b"SLUICESN\x02\0";
const VERSION_AT: usize = 8;
/// The offset of the lengths of the six membership lists, and the offset of these lists.
const LIST_LENS_AT: usize = 48;
const LISTS_AT: usize = 80;

/// Returns the path and the contents of the newest snapshot in `dir`. An older one is of no use,
/// because this build cannot apply the entries after it.
pub(super) fn read_newest(
    dir: &DiskPath,
    cluster: ClusterId,
) -> Result<(DiskPath, Snapshot), ConversionError> {
    let files = if dir.exists() { dir.list().map_err(io_error(dir))? } else { Vec::new() };
    let with_index = |file: DiskPath| {
        let digits = file.name().strip_prefix("snapshot-")?.strip_suffix(".sluice")?;
        Some((u64::from_str_radix(digits, 16).ok()?, file))
    };
    let newest = files.into_iter().filter_map(with_index).max_by_key(|(index, _)| *index);
    let (index, file) =
        newest.ok_or_else(|| ConversionError::damaged(dir, "it contains no snapshot"))?;
    let mut bytes = file.read().map_err(io_error(&file))?;
    let what = match set_present_version(&mut bytes).and_then(|()| Snapshot::read(bytes)) {
        None => "its checksums or its length do not match".to_owned(),
        Some((found, _)) if found != cluster => format!("it belongs to the cluster {found}"),
        Some((_, snapshot)) if snapshot.meta.index == index => return Ok((file, snapshot)),
        Some((_, snapshot)) => format!("it contains the state at index {}", snapshot.meta.index),
    };
    Err(ConversionError::damaged(&file, what))
}

/// Changes the version in the header, and the checksum of the header. Returns `None` if the header
/// is damaged. The checksum of the whole file stays valid, because a CRC has the same value for all
/// blocks of one length that end with their own CRC.
fn set_present_version(bytes: &mut [u8]) -> Option<()> {
    let (lens, _) = <[U32; 6]>::read_from_prefix(bytes.get(LIST_LENS_AT..)?).ok()?;
    // Each element of the last list has two numbers.
    let numbers: u64 = lens.iter().chain(lens.last()).map(|len| u64::from(len.get())).sum();
    let header_len = usize::try_from(LISTS_AT as u64 + 8 * numbers).ok()?;
    let (header, rest) = bytes.split_at_mut_checked(header_len)?;
    let crc = rest.first_chunk_mut()?;
    if !header.starts_with(START) || *crc != crc32fast::hash(header).to_le_bytes() {
        return None;
    }
    header[VERSION_AT..START.len()].copy_from_slice(&snapshot::FORMAT.to_le_bytes());
    *crc = crc32fast::hash(header).to_le_bytes();
    Some(())
}
