//! The checks and the hash of one section of an image, which the loader and the reader share.

use rkyv::{access, deserialize, rancor};

use super::{
    ArchivedImageHeader, CHECKSUMMED_PREFIX_LEN, ImageHeader, PREFIX_LEN, SectionKind, checksum,
};
use crate::state::applied_log::RestoreState;
use crate::state::catalogue::{LedgerProduct, ProductExtras};
use crate::vocabulary::formats::Formats;
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::image_parts::{
    ArchivedRowSection, IMAGE_COUNTER_MAX, IMAGE_FORMAT, damaged_if,
};

/// Decodes and checks the first section of an image.
pub(crate) fn read_header(
    (kind, archive, appendix): (SectionKind, &[u8], &[u8]),
) -> Result<(ImageHeader, RestoreState), ImageError> {
    damaged_if(kind != SectionKind::Header, "it does not start with a header")?;
    let header = access_archive::<ArchivedImageHeader>(archive)?;
    let header: ImageHeader =
        deserialize::<_, rancor::Failure>(header).map_err(|_| Damaged("its header is invalid"))?;
    if header.index.max(header.sequence).max(header.last_sale_id) > IMAGE_COUNTER_MAX {
        return Err(Damaged("the index or sequence in its header is too large"));
    }
    if header.grace.after_ms > header.now_ms.min(header.grace.until_ms) {
        return Err(Damaged("its grace period starts too late"));
    }
    Ok((header, RestoreState::from_appendix(appendix, header.sequence)?))
}

/// Checks the header of a section. Returns the kind, the archive and the appendix.
pub(crate) fn open_section(section: &[u8]) -> Result<(SectionKind, &[u8], &[u8]), ImageError> {
    let Some((prefix, archive)) = section.split_at_checked(PREFIX_LEN) else {
        return Err(Damaged("a section is shorter than its header"));
    };
    if prefix[0] > IMAGE_FORMAT {
        return Err(ImageError::Newer { got: prefix[0] });
    }
    if checksum(section).to_le_bytes() != prefix[CHECKSUMMED_PREFIX_LEN..] {
        return Err(Damaged("the checksum of a section does not match"));
    }
    if prefix[0] < Formats::OLDEST.snapshots || prefix[2] > 1 || prefix[3] != 0 {
        return Err(Damaged("the header of a section is invalid"));
    }
    if prefix[4..CHECKSUMMED_PREFIX_LEN] != (archive.len() as u32).to_le_bytes() {
        return Err(Damaged("a section has the wrong length"));
    }
    let kind = match prefix[1] {
        1 => SectionKind::Header,
        2 => SectionKind::Products,
        3 => SectionKind::Records,
        4 => SectionKind::Groups,
        5 => SectionKind::Sales,
        6 => SectionKind::Bans,
        7 => SectionKind::Lines,
        8 => SectionKind::HoldAges,
        9 => SectionKind::Returns,
        10 => SectionKind::PaddedUsers,
        11 => SectionKind::Keys,
        12 => SectionKind::MovedPlaces,
        13 => SectionKind::Forgotten,
        14 => SectionKind::Drops,
        15 => SectionKind::Tallies,
        16 => SectionKind::Recall,
        17 => SectionKind::CartTimes,
        18 => SectionKind::Lists,
        19 => SectionKind::WaitingCarts,
        20 => SectionKind::Forgettings,
        _ => return Err(Damaged("the kind of a section is unknown")),
    };
    if prefix[2] == 0 {
        return Ok((kind, archive, &[]));
    }
    let parts = archive.split_last_chunk().and_then(|(both, len)| {
        both.split_at_checked(both.len().checked_sub(u32::from_le_bytes(*len) as usize)?)
    });
    match (kind, parts) {
        (
            SectionKind::Header
            | SectionKind::Products
            | SectionKind::Records
            | SectionKind::Bans
            | SectionKind::Groups
            | SectionKind::WaitingCarts
            | SectionKind::Lines,
            Some((archive, appendix @ [_, ..])),
        ) => Ok((kind, archive, appendix)),
        _ => Err(Damaged("the appendix of a section is invalid")),
    }
}

/// Decodes the products of a section.
pub(crate) fn read_products(
    section: &ArchivedRowSection<'_, LedgerProduct>,
    appendix: &[u8],
) -> Result<Vec<LedgerProduct>, ImageError> {
    type Extras = Vec<Option<Box<ProductExtras>>>;
    let invalid = |_: rancor::Failure| Damaged("a product is invalid");
    let products: Result<Vec<LedgerProduct>, _> = section.rows.iter().map(deserialize).collect();
    let mut products = products.map_err(invalid)?;
    if !appendix.is_empty() {
        let extras: Extras = rkyv::from_bytes(appendix).map_err(invalid)?;
        if extras.len() != products.len() || extras.iter().all(Option::is_none) {
            return Err(Damaged("the appendix of a section is invalid"));
        }
        products.iter_mut().zip(extras).for_each(|(product, extras)| product.load_extras(extras));
    }
    Ok(products)
}

pub(crate) fn access_archive<T>(archive: &[u8]) -> Result<&T, ImageError>
where
    T: rkyv::Portable
        + for<'a> rkyv::bytecheck::CheckBytes<rkyv::api::high::HighValidator<'a, rancor::Failure>>,
{
    access::<T, rancor::Failure>(archive).map_err(|_| Damaged("a section is not a valid archive"))
}

/// Adds bytes to a digest, eight at a time: xor, multiply, then xor the upper half into the lower.
/// This function must never change, because nodes of different versions compare their digests. It
/// detects accidental differences, but an attacker could forge a match.
pub(super) fn fold_digest(digest: u64, bytes: &[u8]) -> u64 {
    const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
    let step = |digest: u64, word: u64| {
        let mixed = (digest ^ word).wrapping_mul(MULTIPLIER);
        mixed ^ mixed >> 32
    };
    let (words, rest) = bytes.as_chunks::<8>();
    let digest = words.iter().fold(digest, |digest, word| step(digest, u64::from_le_bytes(*word)));
    let digest = rest.iter().fold(digest, |digest, byte| step(digest, u64::from(*byte)));
    step(digest, bytes.len() as u64)
}
