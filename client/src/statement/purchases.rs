//! The purchase records in a statement.
//!
//! The sums of the folded reservations include these sales, so no total or hash counts them again.

use sluice_protocol::{ProductId, ReservationId, Texts, UserId};
use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

pub(super) const PURCHASE: u8 = 12;

/// What a node remembers of one item of a folded order, until its return period ends. The items of
/// an order have consecutive sequences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StatementPurchase {
    /// The id of the order.
    pub order: ReservationId,
    /// The version that was sold. 0 if it is unknown.
    pub version: u16,
    /// The product.
    pub product: ProductId,
    /// The buyer.
    pub user: UserId,
    /// The sold units, with those that have come back.
    pub quantity: u32,
    /// The sequence of its confirmation.
    pub sequence: u64,
    /// The ledger time of its confirmation, in milliseconds since 1970.
    pub time_ms: u64,
    /// Whether it is item 1 of its order.
    pub is_first: bool,
    /// Whether another item draws on this product.
    pub is_drawn: bool,
    /// The name of the product. Item 1 also has the texts of its order.
    pub texts: Texts,
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct PurchaseRecord {
    order: U128,
    product: U64,
    user: U64,
    sequence: U64,
    time_ms: U64,
    quantity: U32,
    version: U16,
    reserved: [u8; 2],
    kind: u8,
    is_first: u8,
    is_drawn: u8,
    more_reserved: [u8; 5],
}

impl PurchaseRecord {
    pub(super) fn new(item: &StatementPurchase) -> Self {
        Self {
            order: item.order.0.into(),
            product: item.product.0.into(),
            user: item.user.0.into(),
            sequence: item.sequence.into(),
            time_ms: item.time_ms.into(),
            quantity: item.quantity.into(),
            version: item.version.into(),
            reserved: [0; 2],
            kind: PURCHASE,
            is_first: item.is_first.into(),
            is_drawn: item.is_drawn.into(),
            more_reserved: [0; 5],
        }
    }

    pub(super) fn with_texts(&self, texts: Texts) -> StatementPurchase {
        StatementPurchase {
            order: ReservationId(self.order.get()),
            version: self.version.get(),
            product: ProductId(self.product.get()),
            user: UserId(self.user.get()),
            quantity: self.quantity.get(),
            sequence: self.sequence.get(),
            time_ms: self.time_ms.get(),
            is_first: self.is_first != 0,
            is_drawn: self.is_drawn != 0,
            texts,
        }
    }
}
