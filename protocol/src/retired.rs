//! The requests that 0.1.3 has, and that Sluice no longer serves. Their numbers are not used again.
//!
//! A client of that release sends them on the same connection as its holds, and closes it at any
//! fault. So the server still reads such a frame, and gives each item [`Answer::retired_request`].
//!
//! [`Answer::retired_request`]: crate::Answer::retired_request

/// What the operator must do about a client that sends a retired request.
pub const UPGRADE_STEP: &str = "move its program to `Shop` and to the file of a drop";

/// The kind of a retired request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RetiredRequest {
    /// The kind of its frames.
    pub number: u8,
    /// The size of one item in bytes.
    pub item_len: u8,
}

/// The number, the size of an item and the name of each.
pub const RETIRED_REQUESTS: [(u8, u8, &str); 14] = [
    (0x10, 40, "Reserve"),
    (0x16, 152, "ReserveWithTicket"),
    (0x17, 160, "ReserveFor"),
    (0x1A, 48, "ReserveBasket"),
    (0x1B, 160, "ReserveBasketWithTicket"),
    (0x1C, 24, "ConfirmVersion"),
    (0x1D, 32, "MoveHold"),
    (0x45, 40, "AddSaleProduct"),
    (0x4A, 40, "PutTier"),
    (0x4F, 40, "SetSaleLimit"),
    (0x68, 64, "HoldCart"),
    (0x69, 176, "HoldCartWithTicket"),
    (0x6A, 64, "ConfirmCart"),
    (0x79, 48, "LockSale"),
];

impl RetiredRequest {
    /// Returns the retired request with this number.
    pub fn from_byte(number: u8) -> Option<Self> {
        let (_, item_len, _) = RETIRED_REQUESTS.into_iter().find(|it| it.0 == number)?;
        Some(Self { number, item_len })
    }

    /// The name that it had.
    pub fn name(self) -> &'static str {
        RETIRED_REQUESTS.iter().find(|it| it.0 == self.number).map_or("", |it| it.2)
    }
}
