//! The parts of an image that a table needs to load its rows. They depend on no table.
//!
//! Deliberately not here: the header, and the layout of the bytes (`image`).

use rkyv::with::InlineAsBox;
use rkyv::{Archive, Serialize};
use thiserror::Error;

use self::ImageError::Damaged;
use crate::vocabulary::formats::Formats;

/// The newest format that this build reads.
pub const IMAGE_FORMAT: u8 = Formats::NEWEST.snapshots;

/// Upper limit for the counters in an image, such as the index and the sequence. No real log
/// reaches this limit. It ensures that later additions to these numbers do not overflow.
pub(crate) const IMAGE_COUNTER_MAX: u64 = u64::MAX / 2;

/// Consecutive rows of one table.
#[derive(Archive, Serialize)]
pub(crate) struct RowSection<'a, T> {
    pub(crate) index: u64,
    pub(crate) first: u32,
    #[rkyv(with = InlineAsBox)]
    pub(crate) rows: &'a [T],
}

/// Why an image cannot be loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ImageError {
    /// A newer version of Sluice has written the image.
    #[error("image has format {got}; this build reads up to {IMAGE_FORMAT}: run the newer version")]
    Newer {
        /// The format of the image.
        got: u8,
    },
    /// The bytes differ from those that were written, or some are missing.
    #[error("image is damaged: {0}; use an older snapshot, or let the node rejoin with a new id")]
    Damaged(&'static str),
}

/// Checks that a section belongs to this image, and follows the rows that are already loaded.
pub(crate) fn check_section_position(
    index: u64,
    len: u32,
    section_index: u64,
    first: u32,
) -> Result<(), ImageError> {
    damaged_if(section_index != index, "a section belongs to another image")?;
    damaged_if(first != len, "a section is missing or out of order")
}

impl<T: Archive> ArchivedRowSection<'_, T> {
    /// See [`check_section_position`].
    pub(crate) fn check_position(&self, index: u64, len: u32) -> Result<(), ImageError> {
        check_section_position(index, len, self.index.into(), self.first.into())
    }
}

pub(crate) fn damaged_if(is_damaged: bool, how: &'static str) -> Result<(), ImageError> {
    if is_damaged { Err(Damaged(how)) } else { Ok(()) }
}
