//! Turns: in a room with the setting `turn`, the cart that has used a ticket needs no other until a
//! deadline. They need version 5 of the protocol.

use zerocopy::little_endian::{U64, U128};

use crate::ids::{SaleName, UserId};
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::status::byte_enum;
use crate::wire_type::layouts;
use crate::{Answer, ReservationId, Status};

byte_enum! {
    /// What has become of the last ticket that a line has given to a user.
    #[non_exhaustive]
    TurnStage {
        /// The line has neither a ticket nor a turn of this user. A claim may give a ticket.
        None = 0,
        /// The ticket is valid and unused.
        Ticket = 1,
        /// A cart has used it, and can still grow.
        Shopping = 2,
        /// The turn is over, but its cart has a hold that can be paid.
        Holding = 3,
        /// Its cart is paid.
        Paid = 4,
        /// The turn is over, and its cart holds nothing.
        Over = 5,
    }
}

layouts! {
    /// Asks for the turn of a user.
    pub struct TurnItem: Debug, RequestItem {
        /// The drop.
        pub name: SaleName,
        /// The user whom the ticket names.
        user: U64 => UserId,
    }

    /// A cart has got a turn. The round follows.
    pub struct TurnBegun: Debug {
        /// The id of the cart's first order.
        cart: U128 => ReservationId,
        /// The user whose ticket it has used.
        holder: U64 => UserId,
        /// The tier of that ticket.
        pub tier: u8,
    }
}

impl TurnItem {
    /// Creates the item.
    pub fn new(name: SaleName, user: UserId) -> Self {
        Self { name, user: user.0.into() }
    }
}

impl TurnBegun {
    #[doc(hidden)]
    pub fn new(cart: ReservationId, holder: UserId, tier: u8) -> Self {
        Self { cart: cart.0.into(), holder: holder.0.into(), tier }
    }
}

impl Answer {
    /// The answer to QueryTurn. `time_ms` is the end of the ticket, the turn or the hold, or the
    /// time of the payment.
    pub fn turn_found(at: LedgerPosition, stage: TurnStage, time_ms: u64) -> Self {
        Self::new(Status::Done, at).with_aux(stage as u32).with_numbers(time_ms, 0, 0)
    }

    /// The values of [`Answer::turn_found`].
    pub fn turn_stage(&self) -> Option<(TurnStage, u64)> {
        let stage = TurnStage::from_byte(self.aux().try_into().ok()?)?;
        (self.status() == Some(Status::Done)).then_some((stage, self.numbers()[0]))
    }
}
