//! The requests that choose how long a hold lasts.

use zerocopy::little_endian::{U32, U64, U128};

use crate::ids::ReservationId;
use crate::request::{PutProductItem, RequestItem};
use crate::wire_type::layouts;

layouts! {
    /// Moves the deadline of a hold.
    pub struct ExtendItem: Debug, RequestItem {
        /// The id of the reservation.
        id: U128 => ReservationId,
        /// The new deadline, in ledger time.
        deadline_ms: U64 => u64,
    }

    /// Creates a product or changes its terms, and sets the maximum age of its holds.
    pub struct HoldAgePutItem: Debug, RequestItem {
        /// The request.
        pub put: PutProductItem,
        /// The longest time from the start of a hold to its deadline. 0 = twice the hold time.
        hold_age_ms_max: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl ExtendItem {
    /// Creates the item.
    pub fn new(id: ReservationId, deadline_ms: u64) -> Self {
        Self { id: id.0.into(), deadline_ms: deadline_ms.into() }
    }
}

impl HoldAgePutItem {
    /// Creates the item.
    pub fn new(put: PutProductItem, hold_age_ms_max: u32) -> Self {
        Self { put, hold_age_ms_max: hold_age_ms_max.into(), reserved: [0; 4] }
    }
}
