//! The names of products, and the texts that reads return.
//!
//! A named product also has a number, which events, tokens and released consumers use. A product
//! keeps its name for ever. After it was retired, a new product can take the name over, and the
//! name then finds the new one.

use std::ops::Range;

use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, ProductKey, ReservationId};

use crate::settings::PRODUCTS_MAX;
use crate::{OrderBook, Orders, Stock};

/// The number of a named product is this plus its slot. It fits into a `bigint` and into a number
/// of JavaScript, and is far from the numbers and bar codes of shops.
const FIRST_NAMED_NUMBER: u64 = 8_000_000_000_000_000;

/// So many ranges of `PRODUCTS_MAX` numbers follow the first one below 2^53, with room to spare.
const PAUSE_RANGES: u64 = 899_999_963;

/// The numbers for the products that are created while a restored ledger is paused. The usual ones
/// stay free for the products of the lost cluster.
fn numbers_of_pause(gap_end: u64) -> Range<u64> {
    let first = FIRST_NAMED_NUMBER + (1 + gap_end % PAUSE_RANGES) * PRODUCTS_MAX as u64;
    first..first + PRODUCTS_MAX as u64
}

impl<'p> OrderBook<'p> {
    /// The number for the next named product.
    pub(crate) fn unused_number(&self) -> u64 {
        let first = if self.log.is_paused() && self.log.rules().repeats_changes {
            numbers_of_pause(self.log.restore().gap_end()).start
        } else {
            FIRST_NAMED_NUMBER
        };
        let mut numbers = (first + u64::from(self.stock.len())..).step_by(PRODUCTS_MAX);
        numbers.find(|number| self.stock.find(*number).is_none()).expect("products are limited")
    }

    /// Whether a product got its number after the backup was restored, and before the sale resumed.
    pub(crate) fn is_from_pause(&self, product: ProductId) -> bool {
        let gap_ends = self.log.restore().skipped.iter().map(|(_, last)| *last);
        let mut of_this_backup = gap_ends.filter(|last| *last > self.log.restore().last_known);
        of_this_backup.any(|last| numbers_of_pause(last).contains(&product.0))
    }

    /// The texts of an id, with the name of its product.
    pub(crate) fn reservation_texts(self, id: ReservationId) -> TextFields<'p> {
        self.orders.find(id.0).map_or(TextFields::NONE, |slot| self.record_texts(slot))
    }

    pub(crate) fn record_texts(self, slot: u32) -> TextFields<'p> {
        let record = self.orders.get(slot);
        let stored = self.orders.texts().get(slot).for_clients();
        match record.product_slot() {
            Some(product) => TextFields { product: self.stock.get(product).name(), ..stored },
            // A refusal has the number of its product, or else the unknown name.
            None if stored.product.is_empty() => {
                TextFields { product: self.stock.product_name(record.sequence.into()), ..stored }
            }
            None => stored,
        }
    }
}

impl Orders {
    /// Whether the id of this text has a record that belongs to another text, or to none.
    #[inline]
    pub(crate) fn belongs_to_other_text(&self, id: u128, text: &[u8]) -> bool {
        !text.is_empty() && self.find(id).is_some_and(|slot| self.texts().get(slot).id != text)
    }
}

impl Stock {
    /// The product that a text finds. Digits with leading zeros that are no name still find a
    /// product that is older than names.
    pub(crate) fn find_name(&self, name: &[u8]) -> Option<ProductId> {
        if let Some(slot) = self.slot_named(name) {
            return Some(self.get(slot).id.into());
        }
        ProductKey::padded_number(name).filter(|id| self.predates_names(*id))
    }

    /// Whether the product exists, and was created by an entry of a format without names.
    pub(crate) fn predates_names(&self, product: ProductId) -> bool {
        let slot = self.find(product.0);
        slot.is_some_and(|slot| self.get(slot).predates_names())
    }

    /// The name of a product. Empty if it has none, or does not exist.
    pub(crate) fn product_name(&self, product: ProductId) -> &[u8] {
        self.find(product.0).map_or(&[], |slot| self.get(slot).name())
    }

    /// Whether a reserve whose product has this name has the number that the name has now. A net
    /// thread has looked it up, and 0 means that it has found none.
    #[inline(always)]
    pub(crate) fn is_current_number(&self, product: u64, name: &[u8]) -> bool {
        let is_live_owner = |slot| {
            let product = self.get(slot);
            product.name() == name && !product.retired
        };
        name.is_empty()
            || self.find(product).is_some_and(is_live_owner)
            || self.find_name(name).unwrap_or_default().0 == product
    }

    /// The number that a put creates for a text such as `0042`. A shop that began without names,
    /// and has named no product since, expects the number in its events.
    pub(crate) fn new_padded_number(&self, name: &[u8]) -> Option<u64> {
        if !self.is_older_than_names() || self.has_names() {
            return None;
        }
        let number = ProductKey::padded_number(name)?.0;
        (number != 0 && self.find(number).is_none()).then_some(number)
    }
}
