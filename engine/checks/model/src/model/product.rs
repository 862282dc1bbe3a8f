//! What the model stores about a product.

use std::hash::{Hash, Hasher};

use sluice_protocol::ProductId;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::ProductView;

use super::stored_texts::StoredTexts;

/// A product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModelProduct {
    /// The stock at creation. If a later put contains a stock, it must be the same.
    pub stock_at_creation: u64,
    /// All units that were added, without those that were written off. 0 if the stock is unlimited.
    pub stock: u64,
    /// Units of holds that have not ended. A due hold ends when it is swept.
    pub held: u64,
    /// Units of confirmed reservations.
    pub sold: u64,
    /// The terms of the product.
    pub terms: ProductTerms,
    /// Whether the product is sealed, so that its stock can never grow.
    pub sealed: bool,
    /// Whether a hold that starts now can be confirmed after its expiry.
    pub late_confirms: bool,
    /// The maximum age of a hold. 0 = twice the hold time.
    pub hold_age_ms: u32,
    /// Whether the product is retired.
    pub retired: bool,
    /// Whether a reservation was folded without a buyer total. Then the model no longer knows how
    /// many units each user has, and the product cannot get a per-user limit.
    pub has_forgotten_buyers: bool,
    /// The sequence of its last event.
    pub last_sequence: u64,
    /// The number of products that were created before this one. It determines the order of holds
    /// with the same deadline.
    pub creation_order: usize,
    /// Its name, if it has one.
    pub name: StoredTexts,
    /// The held units that do not exist, according to the last count.
    pub shortfall: u64,
    /// The moment of the last count. 0 if there was none.
    pub counted_ms: u64,
    /// The ledger has folded no sale from this time on.
    pub knows_sales_from_ms: u64,
    /// Whether an import has named a buyer of it.
    pub(super) has_imported_buyers: bool,
    /// Whether it is only sold and returned as a part of a bundle.
    pub(super) is_capacity: bool,
    /// All units that have come back.
    pub(super) returned: u64,
    /// The folded units that have not come back.
    pub(super) folded_sold: u64,
    /// The command that has set its draws, and the sequence of its event.
    pub(super) draws: Option<DrawsItem>,
    pub(super) draws_sequence: u64,
}

impl ModelProduct {
    /// Each product on which it draws, with the units.
    pub fn draws(&self) -> impl Iterator<Item = (u64, u64)> + use<> {
        self.draws.into_iter().flat_map(|item| item.draws()).map(|(id, units)| (id.0, units.into()))
    }

    /// The longest time from a reserve to the deadline of its hold.
    pub fn longest_hold_ms(&self) -> u64 {
        match self.hold_age_ms {
            0 => 2 * u64::from(self.terms.hold_ms),
            age_ms => age_ms.max(self.terms.hold_ms).into(),
        }
    }

    /// The units that exist and are not sold. The stock must be limited.
    pub(super) fn unsold(&self) -> u64 {
        self.stock - self.sold - self.shortfall
    }

    /// The number of units that can be reserved. 0 if the stock is unlimited.
    ///
    /// # Panics
    /// If the model has oversold the product, which would be a bug of the model.
    pub fn free(&self) -> u64 {
        if self.terms.unlimited {
            return 0;
        }
        self.stock.checked_sub(self.held + self.sold).expect("the model never oversells")
    }

    /// The result of reading the product.
    pub(super) fn view(&self, id: u64, earliest_return_ms: u64) -> ProductView {
        ProductView {
            product: ProductId(id),
            stock: self.stock,
            free: self.free(),
            held: self.held,
            sold: self.sold,
            terms: self.terms,
            sealed: self.sealed,
            retired: self.retired,
            earliest_return_ms,
        }
    }
}

impl Hash for ModelProduct {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let ProductTerms { opens_ms, closes_ms, per_user_limit, hold_ms, unlimited } = self.terms;
        (opens_ms, closes_ms, per_user_limit, hold_ms, unlimited).hash(hasher);
        (self.stock_at_creation, self.stock, self.held, self.sold, self.sealed).hash(hasher);
        (self.late_confirms, self.hold_age_ms).hash(hasher);
    }
}

/// A sale, a restock or a write-off that a client has requested. The model forgets none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct StockMovement {
    pub(super) product: u64,
    pub(super) time_ms: u64,
    /// Negative if the units have left the warehouse.
    pub(super) units: i64,
}
