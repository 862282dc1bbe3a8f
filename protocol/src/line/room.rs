//! What version 4 of the protocol adds to a line: its absence, why it stands still, and the items
//! that doors send.

use zerocopy::little_endian::{U32, U64};

use super::place::{ClaimItem, JoinLineItem, MovePlaceItem};
use super::view::LineReply;
use crate::ids::{SaleName, UserId};
use crate::request::RequestItem;
use crate::status::byte_enum;
use crate::wire_type::layouts;

byte_enum! {
    /// Why a line admits nobody. Neither tickets nor absences run out meanwhile.
    #[non_exhaustive]
    Standstill {
        /// Staff have switched the room off, so everybody buys without a ticket.
        Off = 1,
        /// Staff have paused the sale.
        Paused = 2,
        /// A door reports that the shop is down.
        ShopDown = 3,
        /// An order system lags, the disk or the ledger is full, or the sale was postponed.
        HeldUp = 4,
    }
}

/// The waiting room of a sale, also while it is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RoomStatus {
    /// How long the line keeps the place of an absent user, in milliseconds.
    pub absence_ms: u32,
    /// Why the line stands still, if it does.
    pub standstill: Option<Standstill>,
    /// Its public state.
    pub line: LineReply,
}

impl RoomStatus {
    #[doc(hidden)]
    pub fn new(absence_ms: u32, standstill: Option<Standstill>, line: LineReply) -> Self {
        Self { absence_ms, standstill, line }
    }

    /// Whether everybody buys without a ticket.
    pub fn is_off(&self) -> bool {
        self.standstill == Some(Standstill::Off)
    }
}

layouts! {
    /// Says that the shop is down.
    pub struct OutageItem: Debug, RequestItem {
        /// The sale.
        pub name: SaleName,
        /// How long its line stands still from now on. 0 = the shop is back.
        lease_ms: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }

    /// Adds a user to a line, with a proof that is worth one place.
    pub struct JoinOnceItem: Debug, RequestItem {
        /// The join.
        pub join: JoinLineItem,
        /// When the proof was made, in ledger time. Earlier tickets of the user do not count.
        since_ms: U64 => u64,
    }

    /// Gives a place in a line to a user who has a tier.
    pub struct MoveToTierItem: Debug, RequestItem {
        /// The user who gets the place.
        user: U64 => UserId,
        /// The place and its present holder. The quantity is ignored.
        pub claim: ClaimItem,
        /// The tier that a late place gets. An early one keeps its own.
        pub tier: u8,
        reserved: [u8; 7] as WireForm::Reserved,
    }
}

impl OutageItem {
    /// Creates the item.
    pub fn new(name: SaleName, lease_ms: u32) -> Self {
        Self { name, lease_ms: lease_ms.into(), reserved: [0; 4] }
    }
}

impl JoinOnceItem {
    /// Creates the item.
    pub fn new(join: JoinLineItem, since_ms: u64) -> Self {
        Self { join, since_ms: since_ms.into() }
    }
}

impl MoveToTierItem {
    /// Creates the item.
    pub fn new(item: &MovePlaceItem, tier: u8) -> Self {
        Self { user: item.user().0.into(), claim: item.claim, tier, reserved: [0; 7] }
    }
}
