//! The names, shortfalls, counts and returns of a statement, and their records. The hash of a
//! statement does not cover them.

use std::collections::BTreeMap;

use sluice_protocol::text::{TEXTS_LEN_MAX, TextFields, Texts};
use sluice_protocol::{ProductId, ProductKey, ReservationId};
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::error::StatementIntegrityError;
use super::purchases::{PURCHASE, PurchaseRecord, StatementPurchase};
use super::record::{RECORD_LEN, parse};
use super::refunds::{REFUND, RefundRecord, StatementRefund};
use super::returns::{RETIRED, RETURN, RETURNED, ReturnRecord, StatementReturn};

/// A part of the texts of the next record that has another kind.
pub(super) const TEXTS: u8 = 6;
/// The shortfall of a product. It follows the record of the product.
pub(super) const SHORTFALL: u8 = 7;
pub(super) const COUNT: u8 = 8;

/// The bytes of texts in one record.
const PART_LEN: usize = 56;

/// The names, shortfalls, counts and returns as of the sequence of a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StatementDetails {
    /// The name of each product that has one. A retired product can share it with a newer one.
    pub names: BTreeMap<ProductId, String>,
    /// The held units that counts have not found, for each product that has any.
    pub shortfalls: BTreeMap<ProductId, u64>,
    /// The counts that the node remembers, in the order of their sequences. Nodes forget a count at
    /// different events.
    pub counts: Vec<StatementCount>,
    /// All units that have come back, for each product that has any.
    pub returned: BTreeMap<ProductId, u64>,
    /// The lines of returns, in the order of their sequences. A node forgets the return of a
    /// payment when it forgets its order.
    pub returns: Vec<StatementReturn>,
    /// The products whose returns the node may have forgotten, with the sequence of their
    /// retirement.
    pub retired: BTreeMap<ProductId, u64>,
    /// The purchase records, by sequence.
    pub purchases: Vec<StatementPurchase>,
    /// The refunds that the node remembers, by sequence.
    pub refunds: Vec<StatementRefund>,
}

impl StatementDetails {
    /// The product with this number, as its shop names it.
    pub fn product_key(&self, product: ProductId) -> ProductKey {
        ProductKey::from_parts(product, self.names.get(&product).map(String::as_str))
    }

    /// Reads a record of one of these kinds.
    pub(super) fn read(
        &mut self,
        kind: u8,
        bytes: &[u8; RECORD_LEN],
        texts: &mut TextParts,
    ) -> Result<(), StatementIntegrityError> {
        match kind {
            TEXTS => texts.push(&parse(bytes))?,
            SHORTFALL => parse::<NumberRecord>(bytes).add_to(&mut self.shortfalls),
            RETURNED => parse::<NumberRecord>(bytes).add_to(&mut self.returned),
            RETIRED => parse::<NumberRecord>(bytes).add_to(&mut self.retired),
            RETURN => self.returns.push(parse::<ReturnRecord>(bytes).with_texts(texts.take()?)),
            COUNT => self.counts.push(parse::<CountRecord>(bytes).with_texts(texts.take()?)),
            PURCHASE => {
                self.purchases.push(parse::<PurchaseRecord>(bytes).with_texts(texts.take()?));
            }
            REFUND => self.refunds.push(parse::<RefundRecord>(bytes).with_texts(&texts.take()?)?),
            _ => return Err(StatementIntegrityError::Damaged("unexpected record type")),
        }
        Ok(())
    }

    /// The records that follow that of a product.
    pub(super) fn numbers_of(&self, product: ProductId) -> impl Iterator<Item = NumberRecord> {
        [(SHORTFALL, &self.shortfalls), (RETURNED, &self.returned), (RETIRED, &self.retired)]
            .into_iter()
            .filter_map(move |(kind, all)| {
                Some(NumberRecord::new(kind, product, *all.get(&product)?))
            })
    }
}

/// A count that has set the unsold units of a product.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StatementCount {
    /// The id of the count.
    pub id: ReservationId,
    /// The counted product.
    pub product: ProductId,
    /// The sequence of its event.
    pub sequence: u64,
    /// When it was taken, in ledger milliseconds since 1970.
    pub taken_ms: u64,
    /// The counted units.
    pub units: u32,
    /// The held units that it did not find. `None` if the node no longer has its event.
    pub shortfall: Option<u64>,
    /// The names of its product and of its id.
    pub texts: Texts,
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct TextsRecord {
    part: [u8; PART_LEN],
    kind: u8,
    reserved: [u8; 7],
}

impl TextsRecord {
    /// The records of these texts. There are none for empty texts.
    pub(super) fn split(texts: TextFields<'_>) -> impl Iterator<Item = Self> {
        let mut entry = Vec::new();
        if !texts.is_empty() {
            texts.encode(&mut entry);
        }
        entry.resize(entry.len().next_multiple_of(PART_LEN), 0);
        (0..entry.len() / PART_LEN).map(move |nth| Self {
            part: entry.as_chunks().0[nth],
            kind: TEXTS,
            reserved: [0; 7],
        })
    }
}

/// The parts of texts that were read since the last record of another kind.
#[derive(Default)]
pub(super) struct TextParts(Vec<u8>);

impl TextParts {
    const INVALID: StatementIntegrityError = StatementIntegrityError::Damaged("texts are invalid");

    pub(super) fn push(&mut self, record: &TextsRecord) -> Result<(), StatementIntegrityError> {
        if self.0.len() >= TEXTS_LEN_MAX {
            return Err(Self::INVALID);
        }
        self.0.extend_from_slice(&record.part);
        Ok(())
    }

    /// Joins the parts, and removes them.
    pub(super) fn take(&mut self) -> Result<Texts, StatementIntegrityError> {
        if self.0.is_empty() {
            return Ok(Texts::default());
        }
        let texts = TextFields::decode(&self.0).ok_or(Self::INVALID)?.0.into();
        self.0.clear();
        Ok(texts)
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct NumberRecord {
    product: U64,
    number: U64,
    reserved: [u8; 40],
    kind: u8,
    more_reserved: [u8; 7],
}

impl NumberRecord {
    fn new(kind: u8, product: ProductId, number: u64) -> Self {
        let product = product.0.into();
        let number = number.into();
        Self { product, number, reserved: [0; 40], kind, more_reserved: [0; 7] }
    }

    pub(super) fn add_to(&self, numbers: &mut BTreeMap<ProductId, u64>) {
        numbers.insert(ProductId(self.product.get()), self.number.get());
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct CountRecord {
    id: U128,
    product: U64,
    sequence: U64,
    taken_ms: U64,
    shortfall: U64,
    units: U32,
    reserved: [u8; 4],
    kind: u8,
    is_shortfall_known: u8,
    more_reserved: [u8; 6],
}

impl CountRecord {
    pub(super) fn new(count: &StatementCount) -> Self {
        Self {
            id: count.id.0.into(),
            product: count.product.0.into(),
            sequence: count.sequence.into(),
            taken_ms: count.taken_ms.into(),
            shortfall: count.shortfall.unwrap_or(0).into(),
            units: count.units.into(),
            reserved: [0; 4],
            kind: COUNT,
            is_shortfall_known: count.shortfall.is_some().into(),
            more_reserved: [0; 6],
        }
    }

    pub(super) fn with_texts(&self, texts: Texts) -> StatementCount {
        StatementCount {
            id: ReservationId(self.id.get()),
            product: ProductId(self.product.get()),
            sequence: self.sequence.get(),
            taken_ms: self.taken_ms.get(),
            units: self.units.get(),
            shortfall: (self.is_shortfall_known != 0).then_some(self.shortfall.get()),
            texts,
        }
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::{ClusterId, NodeId, ReservationState, UserId};

    use super::super::encoding::{StatementHeader, StatementWriter, read_statement};
    use super::super::{ProductTotals, StatementEntry, StatementTotals};
    use super::*;

    const HEADER: StatementHeader = StatementHeader {
        cluster: ClusterId(1),
        node: NodeId(2),
        sequence: 9,
        index: 4,
        time_ms: 5,
    };

    const ENTRY: StatementEntry = StatementEntry {
        id: ReservationId(1),
        product: ProductId(7),
        user: UserId(3),
        quantity: 1,
        state: ReservationState::Expired,
        sequence: 2,
        detail: 0,
    };

    fn details() -> StatementDetails {
        let texts = TextFields { product: b"SKU", id: b"monday", ..TextFields::NONE }.into();
        let known = StatementCount { shortfall: Some(0), units: 3, texts, ..Default::default() };
        StatementDetails {
            names: [(ProductId(7), "SKU".to_owned())].into(),
            shortfalls: [(ProductId(7), 2)].into(),
            counts: vec![known, StatementCount { sequence: 8, ..Default::default() }],
            retired: [(ProductId(8), 9)].into(),
            returned: [(ProductId(8), 4)].into(),
            returns: vec![StatementReturn { quantity: 4, keeps_limit: true, ..Default::default() }],
            purchases: vec![StatementPurchase { version: 2, is_drawn: true, ..Default::default() }],
            ..StatementDetails::default()
        }
    }

    fn encode(texts: TextFields<'_>) -> Vec<u8> {
        let product = |id| ProductTotals { product: ProductId(id), ..Default::default() };
        let totals =
            StatementTotals { live_reservations: 0, products: vec![product(7), product(8)] };
        let mut writer = StatementWriter::new(&HEADER);
        writer.write_entry(&ENTRY, texts);
        writer.write_entry(&ENTRY, TextFields::NONE);
        writer.finish(&totals, &details())
    }

    #[test]
    fn texts_of_any_length_and_the_details_are_read_back() {
        let name = [b'x'; 128];
        for len in 0..=256 {
            let (name, note) = (&name[..len / 2], &vec![0; len]);
            let texts =
                TextFields { product: name, user: name, id: name, note, ..TextFields::NONE };
            let mut found = Vec::new();
            let read = read_statement(&encode(texts)[..], |_, texts| found.push(texts));
            assert_eq!((read.unwrap().2, found), (details(), vec![texts.into(), Texts::default()]));
        }
    }

    #[test]
    fn any_changed_byte_and_any_truncation_are_detected() {
        let bytes = encode(TextFields { note: &[1; 100], ..TextFields::NONE });
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(read_statement(&changed[..], |_, _| {}).is_err(), "{at}");
            assert!(read_statement(&bytes[..at], |_, _| {}).is_err(), "{at}");
        }
    }
}
