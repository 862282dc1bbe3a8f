//! The ledger as bytes: a sequence of sections, each with its own checksum.
//!
//! ```text
//! 0 1 version    the format of the newest entry or image that has contributed to the state
//! 1 1 kind       1 header (exactly one, first), 2 products, 3 records, 4 consumer groups,
//!                5 sales, 6 bans, 7 rooms, 8 maximum ages of holds, 9 return terms,
//!                10 names with leading zeros, 11 limits for keys, 12 moved places,
//!                13 forgotten orders, 14 drops, 15 their tallies, 16 a count of buyers,
//!                17 times of carts, 18 lists, 19 their carts, 20 forgotten users
//! 2 1 appendix   1 if the archive is followed by an appendix and its length (4 bytes), else 0
//! 3 1 reserved   zero
//! 4 4 length     bytes after these twelve
//! 8 4 checksum   CRC-32 (IEEE) of the eight bytes before and of all bytes after it
//! 12 … rkyv archive (little-endian, 32-bit offsets, unaligned)
//! ```
//!
//! The order of the sections is: header, sales, limits for keys, rooms, moved places, products,
//! records, forgotten orders, bans, drops, tallies, a count of buyers, lists, consumer groups.
//! If a product has a maximum age of holds, its section is followed by the ages of all its rows.
//! Their return terms and queues of folded orders follow in the same way. If records carry the rows
//! of carts, their section is followed by the times of these rows.
//!
//! The *appendix* has what format 1 lacks, unless no row has any: the texts of records, bans and
//! dead letters, and archives with the extras of products and, in the header, the restores. For a
//! pool it has `pool`, and for each acknowledged range the sequence before it and its last one.
//!
//! Each section after the header contains the log index of the image, and the number of the
//! section's first row. So the loader detects sections of another image or in the wrong order. If
//! there are no consumer groups, the image has one section for groups, which contains only the last
//! group id that was assigned.
//!
//! Tables that can be rebuilt from the rows are not part of an image. So the same state has the
//! same bytes with any hash key, and [`Ledger::digest`] is computed from these bytes. For a digest,
//! the secrets of ticket keys are first replaced with their fingerprints, so that the digest cannot
//! reveal them.
//!
//! This file writes an image, and `digest` hashes it. The other modules read one:
//!
//! - `loader` builds a ledger from it; `access_rules` loads its sales and bans
//! - `section` checks one section, and `lists` the lists and counters of the loaded ledger
//! - [`reader`] reads it for audits, and `names` for the search of the console
//! - `secrets` separates its keys, for a backup
//! - [`older`] converts an image of the first release
//!
//! Deliberately not here: files.

mod access_rules;
mod books;
mod drops;
mod lists;
mod loader;
mod names;
pub mod older;
pub mod reader;
mod secrets;
mod section;

use std::fmt;
use std::sync::Arc;

use rkyv::api::high::{HighSerializer, to_bytes_in};
use rkyv::ser::allocator::ArenaHandle;
use rkyv::{Archive, Deserialize, Serialize, rancor};

use self::access_rules::KeySection;
use self::drops::FrozenDrops;
use self::section::fold_digest;
use super::Ledger;
use crate::containers::{FrozenChunk, TextTable};
use crate::rules::groups::ConsumerGroups;
use crate::rules::rooms::{MovedPlace, RoomRow};
use crate::state::applied_log::GracePeriod;
use crate::state::catalogue::{LedgerProduct, LedgerSale};
use crate::state::limits::{
    BANS_PER_CHUNK, BanRow, BanSweep, FrozenTallies, PADDED_USERS_PER_SECTION, PaddedUsers,
};
use crate::state::lists::FrozenLists;
use crate::state::records::{
    CarriedCarts, ForgottenOrders, ForgottenSection, IdHorizon, ListHeads, OutcomeRecord,
    RECORDS_PER_CHUNK,
};
use crate::vocabulary::formats::{Formats, Rules};
use crate::vocabulary::image_parts::RowSection;
use crate::vocabulary::settings::LedgerSettings;

pub use self::books::{Books, MovedItem, Movement, MovementKind, MovementPlace};
pub use self::names::NamedRow;
pub use crate::vocabulary::image_parts::{IMAGE_FORMAT, ImageError};

/// The format from which digests are computed: the oldest one with the present layout. So nodes of
/// different versions can compare their states during an upgrade.
pub const DIGEST_FORMAT: u8 = 1;

/// The size of one record in an image.
pub const RECORD_BYTES: usize = size_of::<OutcomeRecord>();

/// Bytes before the archive of a section.
pub(super) const PREFIX_LEN: usize = 12;

/// Bytes of the section header that the checksum covers.
pub(super) const CHECKSUMMED_PREFIX_LEN: usize = 8;

/// The contents of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum SectionKind {
    Header = 1,
    Products = 2,
    Records = 3,
    Groups = 4,
    Sales = 5,
    Bans = 6,
    Lines = 7,
    HoldAges = 8,
    Returns = 9,
    PaddedUsers = 10,
    Keys = 11,
    MovedPlaces = 12,
    Forgotten = 13,
    Drops = 14,
    Tallies = 15,
    Recall = 16,
    CartTimes = 17,
    Lists = 18,
    WaitingCarts = 19,
    Forgettings = 20,
}

/// The whole state except rows and groups.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(super) struct ImageHeader {
    pub(super) settings: LedgerSettings,
    pub(super) index: u64,
    pub(super) now_ms: u64,
    pub(super) grace: GracePeriod,
    pub(super) horizon: IdHorizon,
    pub(super) sequence: u64,
    pub(super) products_len: u32,
    pub(super) records_len: u32,
    pub(super) list_heads: ListHeads,
    pub(super) sales_len: u32,
    pub(super) last_sale_id: u64,
    pub(super) bans_len: u32,
    pub(super) ban_sweep: BanSweep,
    pub(super) lines_len: u32,
}

/// The frozen state of a ledger at one index. Another thread can encode it while the ledger applies
/// further entries.
pub struct Image {
    /// A part of the state: some rules begin with the first entry of their format. So a ledger that
    /// has applied only older entries must say so, or its later entries would have other effects.
    format: u8,
    header: ImageHeader,
    header_appendix: Vec<u8>,
    is_paused: bool,
    products: Vec<FrozenChunk<LedgerProduct>>,
    records: Vec<FrozenChunk<OutcomeRecord>>,
    record_texts: TextTable<RECORDS_PER_CHUNK>,
    carried_carts: CarriedCarts,
    groups: ConsumerGroups,
    sales: Vec<Arc<LedgerSale>>,
    bans: Vec<FrozenChunk<BanRow>>,
    ban_texts: TextTable<BANS_PER_CHUNK>,
    lines: Vec<RoomRow>,
    keys: Option<KeySection>,
    forgotten: Option<ForgottenOrders>,
    moved_places: Vec<MovedPlace>,
    drops: FrozenDrops,
    tallies: FrozenTallies,
    unrecalled: Option<u32>,
    lists: FrozenLists,
    padded_users: Option<Arc<PaddedUsers>>,
}

impl fmt::Debug for Image {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Image").field("index", &self.header.index).finish_non_exhaustive()
    }
}

impl Image {
    /// Raises the format to one that this build writes. Call it only if no entry of an earlier
    /// release can follow, as in a new or a restored cluster.
    pub fn upgraded(self) -> Self {
        Self { format: self.format.max(Formats::OLDEST_WRITTEN.snapshots), ..self }
    }

    /// Whether a takeover can follow the image, and change the state without events.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// The index of the last entry in the image.
    pub fn index(&self) -> u64 {
        self.header.index
    }

    /// The sequence of the last event in the image. 0 if there is none.
    pub fn sequence(&self) -> u64 {
        self.header.sequence
    }

    /// The sequence up to which no consumer group needs the events.
    pub fn last_unneeded(&self) -> u64 {
        self.groups.last_unneeded(self.header.sequence)
    }

    /// Encodes the image, section by section. Each chunk of rows is released after it is encoded,
    /// so that the ledger no longer has to copy it before a change.
    pub fn sections(mut self) -> impl Iterator<Item = Vec<u8>> + Send + 'static {
        let index = self.header.index;
        let format = self.format;
        let sales: Vec<LedgerSale> = self.sales.into_iter().map(Arc::unwrap_or_clone).collect();
        let header = encode_with(SectionKind::Header, format, &self.header, &self.header_appendix);
        let records = self.records.into_iter().flat_map(move |chunk| {
            let texts = &mut self.record_texts;
            let records = chunk_section(SectionKind::Records, format, index, &chunk, texts);
            let rows = &self.carried_carts.times_in(&chunk);
            let times = (!rows.is_empty()).then(|| {
                let section = RowSection { index, first: chunk.first_row, rows };
                encode_section(SectionKind::CartTimes, format, &section)
            });
            std::iter::once(records).chain(times)
        });
        let bans = self.bans.into_iter().map(move |chunk| {
            chunk_section(SectionKind::Bans, format, index, &chunk, &mut self.ban_texts)
        });
        let tallies = self.tallies.into_chunks().map(move |(first, rows)| {
            encode_section(SectionKind::Tallies, format, &RowSection { index, first, rows: &rows })
        });
        std::iter::once(header)
            .chain(whole_section(SectionKind::Sales, format, index, &sales))
            .chain(self.keys.map(|keys| encode_section(SectionKind::Keys, format, &keys)))
            .chain(line_sections(format, index, self.lines))
            .chain(whole_section(SectionKind::MovedPlaces, format, index, &self.moved_places))
            .chain(padded_user_sections(format, index, self.padded_users.as_deref()))
            .chain(
                self.products.into_iter().flat_map(move |it| product_sections(format, index, &it)),
            )
            .chain(records)
            .chain(forgotten_sections(format, index, self.forgotten))
            .chain(bans)
            .chain(drop_sections(format, index, self.drops))
            .chain(tallies)
            .chain(whole_section(SectionKind::Recall, format, index, self.unrecalled.as_slice()))
            .chain(whole_section(SectionKind::Forgettings, format, index, &self.lists.forgettings))
            .chain(list_sections(format, index, self.lists))
            .chain(self.groups.sections(index).map(move |(section, appendix)| {
                encode_with(SectionKind::Groups, format, &section, &appendix)
            }))
    }

    /// The value that [`Ledger::digest`] had at this index. Like `sections`, it releases each chunk
    /// of rows after it is encoded.
    pub fn digest(self) -> u64 {
        self.digest_with_pauses(|| ())
    }

    /// Like [`Self::digest`], and calls `pause` for each section.
    pub fn digest_with_pauses(mut self, mut pause: impl FnMut()) -> u64 {
        self.sales.iter_mut().for_each(|sale| Arc::make_mut(sale).hide_secrets());
        self.lines.iter_mut().for_each(RoomRow::hide_secrets);
        self.drops.hide_secrets();
        self.format = DIGEST_FORMAT;
        self.sections()
            .inspect(|_| pause())
            .fold(0, |digest, section| fold_digest(digest, &section))
    }
}

impl Ledger {
    /// Freezes the current state. This copies one pointer for each chunk of rows. While the image
    /// holds a chunk, the ledger copies this chunk before it first changes it.
    pub fn freeze(&mut self) -> Image {
        let products = self.stock.freeze();
        let records = self.orders.freeze_rows();
        let bans = self.limits.freeze_bans();
        let tallies = self.limits.freeze_tallies();
        self.lists.share_rows();
        self.image_with(products, records, bans, tallies)
    }

    /// A digest of the whole state. It is the same on all replicas at the same index. It copies and
    /// encodes all rows, so a node uses [`Image::digest`] on another thread.
    pub fn digest(&self) -> u64 {
        let bans = self.limits.bans().rows().copy();
        let tallies = self.limits.tallies().rows().copy();
        self.image_with(self.stock.rows().copy(), self.orders.rows().copy(), bans, tallies).digest()
    }

    fn image_with(
        &self,
        products: Vec<FrozenChunk<LedgerProduct>>,
        records: Vec<FrozenChunk<OutcomeRecord>>,
        bans: Vec<FrozenChunk<BanRow>>,
        tallies: FrozenTallies,
    ) -> Image {
        Image {
            format: self.log.format_min(),
            header: self.header(),
            header_appendix: self.log.restore().to_appendix(),
            is_paused: self.is_paused(),
            products,
            records,
            record_texts: self.orders.texts().clone(),
            carried_carts: self.orders.carried_carts().clone(),
            ban_texts: self.limits.bans().texts().clone(),
            groups: self.groups.clone(),
            sales: self.sales.freeze(),
            bans,
            lines: self.rooms.freeze(),
            keys: self.key_section(),
            forgotten: self.orders.forgotten().cloned(),
            moved_places: self.rooms.moved_places(),
            drops: self.freeze_drops(),
            lists: self.lists.to_frozen(),
            tallies,
            unrecalled: Some(self.limits.unrecalled()).filter(|rows| *rows > 0),
            padded_users: self.limits.settled_padded_users().cloned(),
        }
    }

    fn header(&self) -> ImageHeader {
        ImageHeader {
            settings: self.log.settings(),
            index: self.log.index(),
            now_ms: self.log.now_ms(),
            grace: self.log.grace(),
            horizon: *self.orders.horizon(),
            sequence: self.log.sequence(),
            products_len: self.stock.len(),
            records_len: self.orders.rows().len(),
            list_heads: *self.orders.list_heads(),
            sales_len: self.sales.len() as u32,
            last_sale_id: self.sales.last_id(),
            bans_len: self.limits.bans().rows().len(),
            ban_sweep: self.limits.bans().sweep(),
            lines_len: self.rooms.len(),
        }
    }
}

/// One section with all rows. `None` if there are no rows.
fn whole_section<T>(kind: SectionKind, format: u8, index: u64, rows: &[T]) -> Option<Vec<u8>>
where
    for<'a> RowSection<'a, T>: SectionContent,
{
    (!rows.is_empty()).then(|| encode_section(kind, format, &RowSection { index, first: 0, rows }))
}

/// One section for each room.
fn line_sections(format: u8, index: u64, lines: Vec<RoomRow>) -> impl Iterator<Item = Vec<u8>> {
    lines.into_iter().zip(0..).map(move |(line, first)| {
        let extras =
            if line.extras.is_empty() { Vec::new() } else { archive(&line.extras, Vec::new()) };
        let section = RowSection { index, first, rows: &[line] };
        encode_with(SectionKind::Lines, format, &section, &extras)
    })
}

fn drop_sections(format: u8, index: u64, drops: FrozenDrops) -> impl Iterator<Item = Vec<u8>> {
    drops.into_values().zip(0..).map(move |(value, first)| {
        encode_section(SectionKind::Drops, format, &RowSection { index, first, rows: &value })
    })
}

fn list_sections(format: u8, index: u64, mut all: FrozenLists) -> impl Iterator<Item = Vec<u8>> {
    let lists = all.lists.into_iter().zip(0..).map(move |(list, first)| {
        encode_section(SectionKind::Lists, format, &RowSection { index, first, rows: &[list] })
    });
    lists.chain(all.carts.into_iter().map(move |chunk| {
        chunk_section(SectionKind::WaitingCarts, format, index, &chunk, &mut all.texts)
    }))
}

fn forgotten_sections(
    format: u8,
    index: u64,
    forgotten: Option<ForgottenOrders>,
) -> impl Iterator<Item = Vec<u8>> {
    let lacks_filter = forgotten.is_none() && Rules::of(format).lasting_orders;
    let sections = forgotten.into_iter().flat_map(move |it| it.sections(index));
    let sections = sections.chain(lacks_filter.then(|| ForgottenSection::without_filter(index)));
    sections.map(move |section| encode_section(SectionKind::Forgotten, format, &section))
}

/// Only a ledger that is older than names has these sections.
fn padded_user_sections(format: u8, index: u64, padded: Option<&PaddedUsers>) -> Vec<Vec<u8>> {
    let rows = padded.map(PaddedUsers::to_rows).unwrap_or_default();
    let encode = |(rows, first)| {
        encode_section(SectionKind::PaddedUsers, format, &RowSection::<u64> { index, first, rows })
    };
    let firsts = (0..).step_by(PADDED_USERS_PER_SECTION);
    rows.chunks(PADDED_USERS_PER_SECTION).zip(firsts).map(encode).collect()
}

/// The one to three sections for a chunk of products.
fn product_sections(format: u8, index: u64, chunk: &FrozenChunk<LedgerProduct>) -> Vec<Vec<u8>> {
    let first = chunk.first_row;
    let rows = chunk.rows();
    let mut appendix = Vec::new();
    if rows.iter().any(|product| product.extras().is_some()) {
        let extras: Vec<_> =
            rows.iter().map(|product| product.extras().cloned().map(Box::new)).collect();
        appendix = archive(&extras, appendix);
    }
    let section = RowSection { index, first, rows };
    let mut sections = vec![encode_with(SectionKind::Products, format, &section, &appendix)];
    let ages: Vec<u32> = rows.iter().map(|product| product.hold_age_setting_ms()).collect();
    if ages.iter().any(|age_ms| *age_ms != 0) {
        let section = RowSection { index, first, rows: &ages };
        sections.push(encode_section(SectionKind::HoldAges, format, &section));
    }
    let returns: Vec<_> = rows.iter().map(|it| it.stored_returns()).collect();
    if returns.iter().any(Option::is_some) {
        let section = RowSection { index, first, rows: &returns };
        sections.push(encode_section(SectionKind::Returns, format, &section));
    }
    sections
}

/// The section of a frozen chunk. It releases the texts of the chunk.
fn chunk_section<T, const N: usize>(
    kind: SectionKind,
    format: u8,
    index: u64,
    chunk: &FrozenChunk<T>,
    texts: &mut TextTable<N>,
) -> Vec<u8>
where
    for<'a> RowSection<'a, T>: SectionContent,
{
    let first = chunk.first_row;
    let rows = chunk.rows();
    let section = RowSection { index, first, rows };
    // A buffer that grows would be copied, and would need new pages for each section.
    let len_max = size_of_val(rows) + size_of_val(&section) + texts.appendix_len_max(first);
    let mut bytes = Vec::with_capacity(PREFIX_LEN + len_max);
    bytes.resize(PREFIX_LEN, 0);
    bytes = archive(&section, bytes);
    let archive_end = bytes.len();
    texts.take_appendix(first, rows.len(), &mut bytes);
    seal_section(kind, format, bytes.len() - archive_end, bytes)
}

/// Content that can be written into a section.
trait SectionContent:
    for<'a> Serialize<HighSerializer<Vec<u8>, ArenaHandle<'a>, rancor::Failure>>
{
}

impl<T> SectionContent for T where
    T: for<'a> Serialize<HighSerializer<Vec<u8>, ArenaHandle<'a>, rancor::Failure>>
{
}

fn encode_section(kind: SectionKind, format: u8, content: &impl SectionContent) -> Vec<u8> {
    encode_with(kind, format, content, &[])
}

fn archive(content: &impl SectionContent, out: Vec<u8>) -> Vec<u8> {
    to_bytes_in::<_, rancor::Failure>(content, out).expect("serialising rows to memory cannot fail")
}

fn encode_with(
    kind: SectionKind,
    format: u8,
    content: &impl SectionContent,
    appendix: &[u8],
) -> Vec<u8> {
    let mut bytes = archive(content, vec![0; PREFIX_LEN]);
    bytes.extend_from_slice(appendix);
    seal_section(kind, format, appendix.len(), bytes)
}

/// Writes the lengths and the checksum of a section that has its archive and its appendix.
fn seal_section(kind: SectionKind, format: u8, appendix_len: usize, mut bytes: Vec<u8>) -> Vec<u8> {
    if appendix_len > 0 {
        bytes[2] = 1;
        bytes.extend_from_slice(&(appendix_len as u32).to_le_bytes());
    }
    let length = u32::try_from(bytes.len() - PREFIX_LEN).expect("a section is smaller than 4 GiB");
    bytes[0] = format;
    bytes[1] = kind as u8;
    bytes[4..CHECKSUMMED_PREFIX_LEN].copy_from_slice(&length.to_le_bytes());
    let checksum = checksum(&bytes);
    bytes[CHECKSUMMED_PREFIX_LEN..PREFIX_LEN].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Computes the checksum for the header of a section.
pub(super) fn checksum(section: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&section[..CHECKSUMMED_PREFIX_LEN]);
    hasher.update(&section[PREFIX_LEN..]);
    hasher.finalize()
}
