//! The returns in a statement.
//!
//! The totals and the hashes ignore returns. To them, the
//! reservation stays sold, and units that go back to sale are a restock.

use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::event::Event;
use sluice_protocol::{ProductId, ReservationId, Texts, UserId};
use zerocopy::little_endian::{U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The returned units of a product. It follows the record of the product.
pub(super) const RETURNED: u8 = 9;
pub(super) const RETURN: u8 = 10;
/// The last sequence of a retired product that has returned units.
pub(super) const RETIRED: u8 = 11;

/// One line of a return.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StatementReturn {
    /// The id of the line. The first line has that of the return.
    pub id: ReservationId,
    /// The product.
    pub product: ProductId,
    /// The buyer.
    pub user: UserId,
    /// The units that have come back.
    pub quantity: u64,
    /// The sequence of its event.
    pub sequence: u64,
    /// The ledger time of its event, in milliseconds since 1970.
    pub time_ms: u64,
    /// See [`ReturnedUnits::is_written_off`].
    pub is_written_off: bool,
    /// See [`ReturnedUnits::keeps_limit`].
    pub keeps_limit: bool,
    /// Its names, and its [order](Texts::order).
    pub texts: Texts,
}

impl StatementReturn {
    /// `None` unless the event is a `Returned`.
    pub fn from_event(event: &Event, texts: &Texts) -> Option<Self> {
        let ReturnedUnits { is_written_off, keeps_limit, .. } = event.returned()?;
        let Event { id, product, user, quantity, sequence, time_ms, .. } = *event;
        let texts = texts.clone();
        Some(Self {
            id,
            product,
            user,
            quantity,
            sequence,
            time_ms,
            is_written_off,
            keeps_limit,
            texts,
        })
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct ReturnRecord {
    id: U128,
    product: U64,
    user: U64,
    sequence: U64,
    time_ms: U64,
    quantity: U64,
    kind: u8,
    is_written_off: u8,
    keeps_limit: u8,
    reserved: [u8; 5],
}

impl ReturnRecord {
    pub(super) fn new(line: &StatementReturn) -> Self {
        Self {
            id: line.id.0.into(),
            product: line.product.0.into(),
            user: line.user.0.into(),
            sequence: line.sequence.into(),
            time_ms: line.time_ms.into(),
            quantity: line.quantity.into(),
            kind: RETURN,
            is_written_off: line.is_written_off.into(),
            keeps_limit: line.keeps_limit.into(),
            reserved: [0; 5],
        }
    }

    pub(super) fn with_texts(&self, texts: Texts) -> StatementReturn {
        StatementReturn {
            id: ReservationId(self.id.get()),
            product: ProductId(self.product.get()),
            user: UserId(self.user.get()),
            quantity: self.quantity.get(),
            sequence: self.sequence.get(),
            time_ms: self.time_ms.get(),
            is_written_off: self.is_written_off != 0,
            keeps_limit: self.keeps_limit != 0,
            texts,
        }
    }
}
