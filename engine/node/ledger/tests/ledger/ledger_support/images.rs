//! Saves a ledger as an image, and loads it again.

use sluice_ledger::hash_key::HashKey;
use sluice_ledger::{ImageError, Ledger};

/// Returns the image of a ledger.
pub(crate) fn sections(ledger: &mut Ledger) -> Vec<Vec<u8>> {
    let index = ledger.index();
    let image = ledger.freeze();
    assert_eq!(image.index(), index);
    image.sections().collect()
}

/// Loads a ledger from an image.
pub(crate) fn load(sections: &[Vec<u8>], seed: u64) -> Result<Ledger, ImageError> {
    Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(seed.into()))
}

/// Writes a matching checksum into a damaged section of an image.
pub(crate) fn fix_checksum(section: &mut [u8]) {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&section[..8]);
    hasher.update(&section[12..]);
    let checksum = hasher.finalize();
    section[8..12].copy_from_slice(&checksum.to_le_bytes());
}
