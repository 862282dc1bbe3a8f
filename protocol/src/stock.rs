//! The requests that set the count of a product, import its buyers, and list reservations. They
//! need version 2 of the protocol.

use zerocopy::little_endian::{U32, U64, U128};

use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::wire_type::layouts;
use crate::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

/// The reason with which the ledger cancels a hold whose units a count has not found.
pub const REASON_SHORTFALL: u32 = 4_000_000_001;

layouts! {
    /// Sets the unsold units of a product.
    pub struct CountItem: Debug, RequestItem {
        /// The id of this count. Not 0.
        id: U128 => ReservationId,
        /// The counted product.
        product: U64 => ProductId,
        /// When the units were counted, in ledger time. 0 = now.
        taken_ms: U64 => u64,
        /// The free and the held units: 0 to `QUANTITY_MAX`.
        units: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Says how many units of a product a user has bought in another system.
    pub struct BuyerItem: Debug, RequestItem {
        /// A product without unsold units.
        product: U64 => ProductId,
        /// The buyer.
        user: U64 => UserId,
        /// The ledger time at which the import has started. It is the same in all its items.
        started_ms: U64 => u64,
        /// Up to `QUANTITY_MAX`. 0 ignores the user, and removes what earlier imports have left.
        units: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Lists a page of the reservations that have taken units. It names a user, a product, or both.
    pub struct ListReservationsItem: Debug, RequestItem {
        user: U64,
        /// 0 = all products.
        product: U64 => ProductId,
        /// 0 for the first page, and then the number a of the last reply.
        cursor: U32 => u32,
        /// The maximum number of reservations: 1 to `RESERVATIONS_PAGE_MAX`.
        limit: U32 => u32,
        /// Held, Confirmed, Cancelled or Expired. 0 = all of them.
        state: u8 => u8,
        flags: u8 {
            /// Only the reservations of `user`.
            const FLAG_BY_USER: u8 = 1;
        },
        reserved: [u8; 6] as WireForm::Reserved,
    }
}

impl CountItem {
    /// Creates the item.
    pub fn new(id: ReservationId, product: ProductId, units: u32, taken_ms: u64) -> Self {
        let (id, product) = (id.0.into(), product.0.into());
        Self { id, product, taken_ms: taken_ms.into(), units: units.into(), reserved: [0; 4] }
    }
}

impl BuyerItem {
    /// Creates the item.
    pub fn new(product: ProductId, user: UserId, units: u32, started_ms: u64) -> Self {
        let (product, user) = (product.0.into(), user.0.into());
        Self { product, user, started_ms: started_ms.into(), units: units.into(), reserved: [0; 4] }
    }
}

impl ListReservationsItem {
    /// Creates the item. [`ReservationState::None`] selects all states.
    pub fn new(
        user: Option<UserId>,
        product: ProductId,
        state: ReservationState,
        cursor: u32,
        limit: u32,
    ) -> Self {
        Self {
            user: user.unwrap_or_default().0.into(),
            product: product.0.into(),
            cursor: cursor.into(),
            limit: limit.into(),
            state: state as u8,
            flags: if user.is_some() { FLAG_BY_USER } else { 0 },
            reserved: [0; 6],
        }
    }

    /// The user, if the item selects one.
    pub fn user(&self) -> Option<UserId> {
        (self.flags & FLAG_BY_USER != 0).then_some(UserId(self.user.get()))
    }
}

impl Answer {
    /// The moment of a count is not from `earliest_ms` to `latest_ms`.
    pub fn bad_moment(at: LedgerPosition, earliest_ms: u64, latest_ms: u64) -> Self {
        Self::new(Status::WrongPhase, at).with_numbers(earliest_ms, 0, latest_ms)
    }

    /// The answer to a [`BuyerItem`] without units. With `has_more`, the client must repeat it.
    pub fn import_swept(at: LedgerPosition, has_more: bool) -> Self {
        Self::new(Status::Done, at).with_numbers(0, 0, has_more.into())
    }

    /// The answer beside a product: its shortfall, and the moment of its last count or 0.
    pub fn product_found(at: LedgerPosition, shortfall: u64, counted_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(0, shortfall, counted_ms)
    }

    /// The first row of a page of reservations. `cursor` is 0 after the last page. The ledger may
    /// have forgotten reservations that began before `remembers_from_ms`.
    pub fn reservation_page(at: LedgerPosition, cursor: u32, remembers_from_ms: u64) -> Self {
        Self::new(Status::Done, at).with_numbers(cursor.into(), 0, remembers_from_ms)
    }
}
