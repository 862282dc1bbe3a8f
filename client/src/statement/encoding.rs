//! The binary encoding of a stock statement: records of 64 bytes, little-endian.
//! docs/internals/statements.md lists the fields.
//!
//! The encoding starts with a header. The reservations follow in any order, then the products
//! sorted by id, and last a trailer. The trailer has the number of reservations and products, the
//! hash of the statement ([`StatementTotals::hash`]), and a checksum of all bytes before it. So a
//! reader detects a truncated stream and any changed bit. The reader processes one record at a time
//! and needs no memory for the reservations.
//!
//! Further kinds of records have texts, shortfalls, counts, returns, purchases and refunds.
//!
//! Deliberately not here: HTTP, and the computation of a statement.

use std::io::{self, Read};

use sluice_protocol::folded::FoldedSales;
use sluice_protocol::payment::PaymentText;
use sluice_protocol::text::{TextFields, Texts};
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::details::{CountRecord, StatementDetails, TEXTS, TextParts, TextsRecord};
use super::entry::StatementEntry;
use super::error::StatementIntegrityError;
pub use super::header::StatementHeader;
use super::header::{HeaderRecord, parse_header};
use super::merge::{ProductTotals, StatementTotals};
use super::purchases::{PurchaseRecord, StatementPurchase};
pub use super::record::RECORD_LEN;
use super::record::parse;
use super::refunds::{REFUND, RefundRecord, StatementRefund};
use super::returns::ReturnRecord;

/// The offset of the byte with the kind of a record.
const KIND_AT: usize = 56;
/// The offset of the checksum in the trailer.
const CHECKSUM_AT: usize = 60;

// The kinds of records.
const ENTRY: u8 = 2;
const PRODUCT: u8 = 3;
const TRAILER: u8 = 4;
/// The sums of the folded reservations of a product. This record follows that of the product.
const FOLDED: u8 = 5;

/// The record of one reservation.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct EntryRecord {
    id: U128,
    product: U64,
    user: U64,
    sequence: U64,
    detail: U64,
    quantity: U32,
    reserved: [u8; 4],
    kind: u8,
    state: u8,
    more_reserved: [u8; 6],
}

/// The record with the units and the hash of one product.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct ProductTotalsRecord {
    product: U64,
    stock: U64,
    free: U64,
    held: U64,
    sold: U64,
    hash: U128,
    kind: u8,
    reserved: [u8; 7],
}

/// The record with the sums of the folded reservations of one product.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct FoldedRecord {
    product: U64,
    reservations: U64,
    units: U64,
    first_sequence: U64,
    last_sequence: U64,
    hash: U128,
    kind: u8,
    reserved: [u8; 7],
}

/// The last record of a statement, with its counts, its hash and its checksum.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct TrailerRecord {
    entries: U64,
    products: U64,
    hash: U128,
    reserved: [u8; 24],
    kind: u8,
    more_reserved: [u8; 3],
    checksum: U32,
}

const _: () = assert!(
    size_of::<HeaderRecord>() == RECORD_LEN
        && size_of::<EntryRecord>() == RECORD_LEN
        && size_of::<ProductTotalsRecord>() == RECORD_LEN
        && size_of::<FoldedRecord>() == RECORD_LEN
        && size_of::<TrailerRecord>() == RECORD_LEN
);

/// Encodes a statement into a buffer in memory. Call [`Self::new`], then [`Self::write_entry`] for
/// each reservation, and [`Self::finish`] last. Empty the buffer with [`Self::take_bytes`] in
/// between.
#[derive(Debug)]
pub struct StatementWriter {
    bytes: Vec<u8>,
    checksum: crc32fast::Hasher,
    /// The number of reservations so far.
    entries: u64,
}

impl StatementWriter {
    /// Starts a statement with its header.
    pub fn new(header: &StatementHeader) -> Self {
        let mut writer = Self { bytes: Vec::new(), checksum: crc32fast::Hasher::new(), entries: 0 };
        writer.write_record(&HeaderRecord::new(header));
        writer
    }

    /// Appends a reservation with its texts.
    pub fn write_entry(&mut self, entry: &StatementEntry, texts: TextFields<'_>) {
        self.write_texts(texts);
        self.entries += 1;
        self.write_record(&EntryRecord {
            id: U128::new(entry.id.0),
            product: U64::new(entry.product.0),
            user: U64::new(entry.user.0),
            sequence: U64::new(entry.sequence),
            detail: U64::new(entry.detail),
            quantity: U32::new(entry.quantity),
            reserved: [0; 4],
            kind: ENTRY,
            state: entry.state as u8,
            more_reserved: [0; 6],
        });
    }

    /// Appends an item of a purchase record.
    #[doc(hidden)]
    pub fn write_purchase(&mut self, item: &StatementPurchase) {
        self.write_texts(item.texts.fields());
        self.write_record(&PurchaseRecord::new(item));
    }

    /// Appends a refund.
    #[doc(hidden)]
    pub fn write_refund(&mut self, refund: &StatementRefund) {
        let payment = PaymentText { reference: refund.reference, id: refund.payment.as_bytes() };
        self.write_texts(TextFields { payment: &payment.to_text(), ..TextFields::NONE });
        self.write_record(&RefundRecord::new(refund));
    }

    /// Returns the number of bytes in the buffer.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether the buffer is empty.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Empties the buffer and returns its content.
    pub fn take_bytes(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// Appends the products and the trailer, and returns the content of the buffer.
    pub fn finish(mut self, totals: &StatementTotals, details: &StatementDetails) -> Vec<u8> {
        for product in &totals.products {
            if let Some(name) = details.names.get(&product.product) {
                self.write_texts(TextFields { product: name.as_bytes(), ..TextFields::NONE });
            }
            self.write_record(&ProductTotalsRecord {
                product: U64::new(product.product.0),
                stock: U64::new(product.stock),
                free: U64::new(product.free),
                held: U64::new(product.held),
                sold: U64::new(product.sold),
                hash: U128::new(product.hash),
                kind: PRODUCT,
                reserved: [0; 7],
            });
            let folded = product.folded;
            if folded.reservations > 0 {
                self.write_record(&FoldedRecord {
                    product: U64::new(product.product.0),
                    reservations: U64::new(folded.reservations),
                    units: U64::new(folded.units),
                    first_sequence: U64::new(folded.first_sequence),
                    last_sequence: U64::new(folded.last_sequence),
                    hash: U128::new(folded.hash),
                    kind: FOLDED,
                    reserved: [0; 7],
                });
            }
            details.numbers_of(product.product).for_each(|record| self.write_record(&record));
        }
        for count in &details.counts {
            self.write_texts(count.texts.fields());
            self.write_record(&CountRecord::new(count));
        }
        for line in &details.returns {
            self.write_texts(line.texts.fields());
            self.write_record(&ReturnRecord::new(line));
        }
        for item in &details.purchases {
            self.write_purchase(item);
        }
        for refund in &details.refunds {
            self.write_refund(refund);
        }
        let mut trailer = TrailerRecord {
            entries: U64::new(self.entries),
            products: U64::new(totals.products.len() as u64),
            hash: U128::new(totals.hash()),
            reserved: [0; 24],
            kind: TRAILER,
            more_reserved: [0; 3],
            checksum: U32::ZERO,
        };
        self.checksum.update(&trailer.as_bytes()[..CHECKSUM_AT]);
        trailer.checksum = U32::new(self.checksum.finalize());
        self.bytes.extend_from_slice(trailer.as_bytes());
        self.bytes
    }

    fn write_texts(&mut self, texts: TextFields<'_>) {
        TextsRecord::split(texts).for_each(|record| self.write_record(&record));
    }

    fn write_record(&mut self, record: &(impl IntoBytes + Immutable)) {
        self.checksum.update(record.as_bytes());
        self.bytes.extend_from_slice(record.as_bytes());
    }
}

/// Reads a complete statement and calls `on_entry` for each reservation. Do not use the
/// reservations before this function has returned without an error, because the checksum is at the
/// end of the statement.
///
/// # Errors
/// [`StatementIntegrityError::Damaged`] if the statement is truncated or was changed.
/// [`StatementIntegrityError::Io`] if reading fails.
pub fn read_statement(
    mut source: impl Read,
    mut on_entry: impl FnMut(StatementEntry, Texts),
) -> Result<(StatementHeader, StatementTotals, StatementDetails), StatementIntegrityError> {
    let mut checksum = crc32fast::Hasher::new();
    let header_bytes = read_record(&mut source)?;
    checksum.update(&header_bytes);
    let header = parse_header(&header_bytes)?;
    let mut details = StatementDetails::default();
    let mut texts = TextParts::default();
    let mut entries = 0_u64;
    let mut totals = StatementTotals::default();
    // The hash of a product is the sum of the hashes of its reservations. So if the hashes of all
    // reservations, listed or folded, are added here, and those of all products are subtracted, the
    // result must be 0.
    let mut hash_difference = 0_u128;
    loop {
        let bytes = read_record(&mut source)?;
        match bytes[KIND_AT] {
            ENTRY if totals.products.is_empty() => {
                let entry = parse_entry(&bytes)?;
                entries += 1;
                totals.live_reservations += u64::from(entry.is_live());
                hash_difference = hash_difference.wrapping_add(entry.hash_share());
                on_entry(entry, texts.take()?);
            }
            PRODUCT => {
                let product = parse_product(&bytes);
                if totals.products.last().is_some_and(|last| last.product >= product.product) {
                    return Err(StatementIntegrityError::Damaged("products are not sorted by id"));
                }
                hash_difference = hash_difference.wrapping_sub(product.hash);
                let name = texts.take()?.product().map(str::to_owned);
                details.names.extend(name.map(|name| (product.product, name)));
                totals.products.push(product);
            }
            FOLDED => {
                hash_difference = hash_difference.wrapping_add(add_folded(&bytes, &mut totals)?);
            }
            kind @ TEXTS..=REFUND => details.read(kind, &bytes, &mut texts)?,
            TRAILER => {
                checksum.update(&bytes[..CHECKSUM_AT]);
                let trailer = parse::<TrailerRecord>(&bytes);
                let is_consistent = trailer.checksum.get() == checksum.finalize()
                    && trailer.entries.get() == entries
                    && trailer.products.get() == totals.products.len() as u64
                    && trailer.hash.get() == totals.hash()
                    && hash_difference == 0;
                if !is_consistent {
                    return Err(StatementIntegrityError::Damaged(
                        "trailer does not match the records before it",
                    ));
                }
                details.purchases.sort_unstable_by_key(|item| item.sequence);
                details.refunds.sort_by_key(|refund| refund.sequence);
                return check_end(&mut source).map(|()| (header, totals, details));
            }
            _ => return Err(StatementIntegrityError::Damaged("unexpected record type")),
        }
        checksum.update(&bytes);
    }
}

fn check_end(source: &mut impl Read) -> Result<(), StatementIntegrityError> {
    match source.read(&mut [0])? {
        0 => Ok(()),
        _ => Err(StatementIntegrityError::Damaged("unexpected data after the trailer")),
    }
}

fn read_record(source: &mut impl Read) -> Result<[u8; RECORD_LEN], StatementIntegrityError> {
    let mut bytes = [0; RECORD_LEN];
    match source.read_exact(&mut bytes) {
        Ok(()) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Err(StatementIntegrityError::Damaged("unexpected end of data"))
        }
        Err(error) => Err(error.into()),
    }
}

fn parse_entry(bytes: &[u8; RECORD_LEN]) -> Result<StatementEntry, StatementIntegrityError> {
    let record = parse::<EntryRecord>(bytes);
    let state = ReservationState::from_byte(record.state).filter(|state| {
        matches!(
            state,
            ReservationState::Held
                | ReservationState::Confirmed
                | ReservationState::Cancelled
                | ReservationState::Expired
        )
    });
    Ok(StatementEntry {
        id: ReservationId(record.id.get()),
        product: ProductId(record.product.get()),
        user: UserId(record.user.get()),
        quantity: record.quantity.get(),
        state: state.ok_or(StatementIntegrityError::Damaged("an order has an invalid state"))?,
        sequence: record.sequence.get(),
        detail: record.detail.get(),
    })
}

fn parse_product(bytes: &[u8; RECORD_LEN]) -> ProductTotals {
    let record = parse::<ProductTotalsRecord>(bytes);
    ProductTotals {
        product: ProductId(record.product.get()),
        stock: record.stock.get(),
        free: record.free.get(),
        held: record.held.get(),
        sold: record.sold.get(),
        hash: record.hash.get(),
        folded: FoldedSales::default(),
    }
}

/// Adds folded reservations to the last product, and returns their hash.
fn add_folded(
    bytes: &[u8; RECORD_LEN],
    totals: &mut StatementTotals,
) -> Result<u128, StatementIntegrityError> {
    let record = parse::<FoldedRecord>(bytes);
    let folded = FoldedSales {
        reservations: record.reservations.get(),
        units: record.units.get(),
        hash: record.hash.get(),
        first_sequence: record.first_sequence.get(),
        last_sequence: record.last_sequence.get(),
    };
    match totals.products.last_mut() {
        Some(last)
            if last.product.0 == record.product.get()
                && last.folded.reservations == 0
                && (1..=folded.units).contains(&folded.reservations) =>
        {
            last.folded = folded;
            totals.live_reservations = totals.live_reservations.saturating_add(folded.reservations);
            Ok(folded.hash)
        }
        _ => Err(StatementIntegrityError::Damaged("folded sums do not match their product")),
    }
}
