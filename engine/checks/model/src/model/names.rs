//! The texts with which a shop names products, users and ids, and the notes of reservations.
//!
//! Deliberately not here: the hashes of texts. Like a server, the model trusts the numbers in a
//! request, so two texts can have the same number.

use sluice_protocol::text::TextFields;

use super::product::ModelProduct;
use super::record::{ModelRecord, RecordKind};
use super::state::ModelState;
use super::stored_texts::StoredTexts;

/// The number of a named product is this plus the number of earlier products.
pub const FIRST_NAMED_PRODUCT: u64 = 8_000_000_000_000_000;

/// If a shop has used that number, it grows in these steps.
const NUMBER_STEP: u64 = 1 << 20;

/// The number of such steps among which a pause chooses.
const PAUSE_RANGES: u64 = 899_999_963;

impl ModelState {
    /// Returns stored texts.
    pub fn texts(&self, stored: StoredTexts) -> TextFields<'_> {
        self.text_store.get(stored)
    }

    /// The name of a product. Empty if it has none, or does not exist.
    pub fn product_name(&self, product: u64) -> &[u8] {
        self.products.get(&product).map_or(&[], |product| self.texts(product.name).product)
    }

    /// The product that a name finds now.
    pub fn find_name(&self, name: &[u8]) -> Option<u64> {
        self.newest_with_name(name, |_| true).map(|(id, _)| id)
    }

    /// The product that a name finds if only some of the products exist.
    pub(super) fn newest_with_name(
        &self,
        name: &[u8],
        exists: impl Fn(u64) -> bool,
    ) -> Option<(u64, &ModelProduct)> {
        let products = self.products.iter().map(|(id, product)| (*id, product));
        let named = products.filter(|(id, _)| self.product_name(*id) == name && exists(*id));
        named.max_by_key(|(_, product)| product.creation_order)
    }

    /// The number that the next named product gets. In a pause, the end of the gap selects a
    /// range of its own.
    pub(super) fn next_named_number(&self, gap_end: Option<u64>) -> u64 {
        let range = gap_end.map_or(0, |gap_end| 1 + gap_end % PAUSE_RANGES);
        let mut number = FIRST_NAMED_PRODUCT + range * NUMBER_STEP + self.products.len() as u64;
        while self.products.contains_key(&number) {
            number += NUMBER_STEP;
        }
        number
    }

    /// The texts that a read of this record returns. The product has its own name, and not the one
    /// in the request, unless that name has found nothing.
    pub(super) fn record_texts(&self, record: &ModelRecord) -> TextFields<'_> {
        let texts = self.texts(record.texts);
        match record.product {
            0 => texts,
            product => TextFields { product: self.product_name(product), ..texts },
        }
    }

    /// The text of the order's id for line 1 of any version, or else that of the record's own id.
    pub(super) fn order_name(&self, record: &ModelRecord) -> &[u8] {
        let texts = self.texts(record.texts);
        match texts.link() {
            Some((link, name)) if link.line() == 1 && record.has_taken_units() => name,
            _ => texts.id,
        }
    }

    /// Whether a request that names an id by this text means another id than that of the record. A
    /// request without a text means the record, whatever its text is.
    pub(super) fn is_other_text(&self, record: &ModelRecord, text: &[u8]) -> bool {
        !text.is_empty() && self.texts(record.texts).id != text
    }

    /// Whether a request with the id of a record gets its outcome, and not `IdConflict`. The note
    /// may differ. The number of a named product may differ too, because names get new products.
    pub(super) fn is_repetition(
        &self,
        record: &ModelRecord,
        kind: RecordKind,
        (product, user, quantity): (u64, u64, u32),
        texts: TextFields<'_>,
    ) -> bool {
        if record.kind == RecordKind::Tombstone {
            return !self.is_other_text(record, texts.id);
        }
        let first = self.record_texts(record);
        let has_same_name = !texts.product.is_empty() && texts.product == first.product;
        (has_same_name || (product != 0 && product == record.product))
            && (kind, user, quantity) == (record.kind, record.user, record.quantity)
            && texts.id == first.id
            && [texts.user, &[]].contains(&first.user)
    }
}
