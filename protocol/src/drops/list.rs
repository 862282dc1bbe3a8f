//! The list in which the carts of a drop wait: its terms, and what staff read about it.

use cbor4ii::core::dec::{self, Decode};
use cbor4ii::core::enc::{self, Encode};
use cbor4ii::core::types::Bytes;

use super::packed::Packed;
use super::terms::{BeaconTerms, RoomTerms};
use crate::limits::{HOLD_MS_MAX, LIST_CARTS_MAX};
use crate::line::{LineReply, LineSettings};
use crate::status::byte_enum;
use crate::{DropRound, ProductId, ProductKey, UserId, packed};

/// A read returns at most this many waiting carts.
pub const SHOWN_CARTS_MAX: usize = 100;

/// The most bytes in the address of the shop's form.
pub const LIST_FORM_MAX: usize = 500;

packed! {
    /// The list of each round. The default means that a drop has none.
    #[derive(Copy, Default)]
    pub struct ListTerms {
        /// The most carts that wait at once.
        pub size: u32,
        /// How long the hold of an offer lasts.
        pub answer_ms: u32,
        /// How long before the public start carts can enter. With 0, there is no raffle.
        pub opens_lead_ms: u64,
        /// How long before the public start the raffle closes.
        pub closes_lead_ms: u64,
        pub beacon: Option<BeaconTerms>,
    }

    /// A list that has not ended.
    pub struct ListSummary {
        pub round: DropRound,
        /// Its draw, in the form of a line. `issued` counts the offers.
        pub draw: LineReply,
        pub carts: u32,
        /// Why it offers nothing at all.
        pub obstacle: Option<ListObstacle>,
        /// The products of the drop for which carts wait.
        pub products: Vec<ListDemand>,
    }

    pub struct ListDemand {
        pub product: ProductKey,
        pub id: ProductId,
        pub carts: u32,
        pub units: u64,
        /// Why none of these carts gets an offer.
        pub obstacle: Option<ListObstacle>,
    }

    pub struct WaitingCartView {
        pub round: DropRound,
        pub cart: String,
        pub user: UserId,
        /// Empty if the user is a number.
        pub user_name: String,
        pub product: ProductKey,
        pub quantity: u32,
        /// The earlier carts for this product. `None` before the draw.
        pub ahead: Option<u64>,
    }
}

byte_enum! {
    /// Why a list makes no offer.
    ListObstacle {
        /// The round has not opened for the public, or the product opens later.
        NotOpen = 1,
        /// The draw needs the value of its beacon.
        AwaitsBeacon = 2,
        /// A restore has lost the secret of the drop. Apply its file again.
        LacksSecret = 3,
        /// The ledger is putting the carts in their order.
        Drawing = 4,
        /// Staff have paused the drop.
        Paused = 5,
        /// An order system lags, the ledger or the disk is full, or a restore is not complete.
        HeldUp = 6,
        /// The product has closed.
        TooLate = 7,
        /// Too few units are free.
        NoUnits = 8,
        /// The waiting room has promised the free units, or has earlier users who may want them.
        Promised = 9,
    }
}

impl ListTerms {
    /// What a raffle announces whose draw is at this time.
    pub fn line_settings(&self, start_ms: u64) -> LineSettings {
        RoomTerms { list_lead_ms: self.closes_lead_ms, beacon: self.beacon, ..RoomTerms::default() }
            .line_settings(start_ms)
    }

    /// A value of a beacon names only its drop, so the list and the room cannot both have one.
    pub(super) fn is_valid(&self, room: Option<&RoomTerms>) -> bool {
        let has_other_beacon = room.is_some_and(|room| room.beacon.is_some());
        (1..=LIST_CARTS_MAX).contains(&self.size)
            && (1..=HOLD_MS_MAX).contains(&self.answer_ms)
            && (self.closes_lead_ms == 0 || self.closes_lead_ms < self.opens_lead_ms)
            && self.beacon.is_none_or(|it| it.fits_into(self.closes_lead_ms) && !has_other_beacon)
    }
}

impl Encode for ListTerms {
    fn encode<W: enc::Write>(&self, writer: &mut W) -> Result<(), enc::Error<W::Error>> {
        Bytes(self.to_packed().as_slice()).encode(writer)
    }
}

/// Invalid bytes give the default, which no map of settings may contain.
impl<'de> Decode<'de> for ListTerms {
    fn decode<R: dec::Read<'de>>(reader: &mut R) -> Result<Self, dec::Error<R::Error>> {
        let Bytes(bytes) = Bytes::<Vec<u8>>::decode(reader)?;
        Ok(Self::from_packed(&bytes).unwrap_or_default())
    }
}

impl Packed for ListObstacle {
    fn pack(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        Self::from_byte(u8::unpack(bytes)?)
    }
}
