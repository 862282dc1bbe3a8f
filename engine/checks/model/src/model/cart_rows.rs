//! The row of a cart lasts as long as its last order, and at least for the retention time.

use sluice_protocol::cart::{cart_order_id, split_cart_order_id};

use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;
use super::stored_texts::StoredTexts;

/// The highest number that an order of a cart can have.
pub(super) const LAST_NUMBER: u16 = u16::MAX - 1;

/// What the model knows about a cart, besides its orders. It counts as a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ModelCart {
    /// No order with a lower number matters.
    pub(super) number: u16,
    pub(super) revision: u64,
    pub(super) sent_us: u64,
    /// When it has last accepted a request, or has lost its order.
    pub(super) changed_ms: u64,
    pub(super) is_emptied: bool,
    /// The id of a later hold with a reference. It finds the cart when the first is forgotten.
    pub(super) name: StoredTexts,
    /// If no order keeps it, its position among the ended records. It then counts as a tombstone.
    pub(super) alone_at: Option<u64>,
}

impl ModelApplier<'_> {
    pub(super) fn store_cart(&mut self, key: u128, row: ModelCart, is_alone: bool) {
        self.remove_cart(key);
        let alone_at = is_alone.then(|| self.state.add_to_retention_order(row.changed_ms, key));
        self.state.tombstones += usize::from(is_alone);
        self.state.carts.insert(key, ModelCart { alone_at, ..row });
    }

    pub(super) fn remove_cart(&mut self, key: u128) {
        self.changed.carts.insert(key);
        if let Some(position) = self.state.carts.remove(&key).and_then(|row| row.alone_at) {
            self.state.retention_order.remove(&position);
            self.state.tombstones -= 1;
        }
    }

    /// A row stays with the last order whose payment has failed, if there is any.
    pub(super) fn end_cart(&mut self, key: u128) {
        let failed = self.shop().failed_sales(1, &self.shop().referred_cart(key)).pop();
        let place =
            failed.and_then(|it| Some(split_cart_order_id(self.state.order_name(&it[0].1))?.1));
        match place.zip(self.shop().cart(key)) {
            Some((number, row)) => {
                self.store_cart(key, ModelCart { number, is_emptied: false, ..row }, false);
            }
            None => self.remove_cart(key),
        }
    }

    /// Call it when something with this text as its id is forgotten, with the time of its sale.
    pub(super) fn release_cart(&mut self, text: &[u8], sold_ms: Option<u64>) {
        let Some((name, number @ ..=LAST_NUMBER)) = split_cart_order_id(text) else { return };
        let key = cart_order_id(name, 1).id().0;
        let row = self.shop().cart(key);
        let is_passed = row.is_some_and(|row| row.number > number);
        if is_passed || self.keeps_row(name, number) {
            return;
        }
        if let Some(sold_ms) = row.and(sold_ms) {
            self.doubt(key, sold_ms);
        }
        let next = ModelCart { number: number + 1, ..row.unwrap_or_default() };
        if self.keeps_row(name, next.number) {
            if row.is_some() || self.check_space(1).is_none() {
                self.store_cart(key, ModelCart { is_emptied: false, ..next }, false);
            }
        } else if row.is_some_and(|row| row.number == number && row.alone_at.is_none()) {
            if self.state.cutoff_ms < next.changed_ms.saturating_add(self.state.retention_ms) {
                self.store_cart(key, ModelCart { changed_ms: self.state.now_ms, ..next }, true);
                self.note(CheckoutCase::CartLeftAlone, true);
            } else {
                self.end_cart(key);
            }
        }
    }

    /// Whether this id of a cart has a record with a text, which cannot be evicted.
    pub(super) fn keeps_row(&self, name: &str, number: u16) -> bool {
        let id = cart_order_id(name, number).id().0;
        let record = self.shop().record(id).filter(|it| it.refused_with.is_none() || it.is_final);
        let texts = record.map(|it| it.texts).or(self.shop().purchase(id).map(|it| it.texts));
        texts.is_some_and(|texts| !self.state.texts(texts).id.is_empty())
    }
}
