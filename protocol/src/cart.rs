//! Carts: one request makes the hold of a cart equal to its items. They need version 4 of the
//! protocol.
//!
//! A cart has a name, and at most one hold at a time. Its holds are ordinary orders, with the ids
//! `NAME#1`, `NAME#2` and so on. The ledger takes the next number when a hold has ended.

use zerocopy::little_endian::{U32, U64};

use crate::limits::CART_NAME_MAX;
use crate::request::{RequestItem, ReserveItem};
use crate::response::LedgerPosition;
use crate::ticket::Ticket;
use crate::wire_type::layouts;
use crate::{Answer, ReservationId, ReservationKey, ReservationState, Status};

/// The id of the order with this number in a cart.
pub fn cart_order_id(cart: &str, number: u16) -> ReservationKey {
    // Each request for a cart needs the first id, and `format!` would allocate twice.
    let text = if number == 1 {
        let mut text = String::with_capacity(cart.len() + 2);
        text.push_str(cart);
        text.push_str("#1");
        text
    } else {
        format!("{cart}#{number}")
    };
    text.into()
}

/// The name of the cart and the number, if the text of an id has the form of [`cart_order_id`].
#[inline]
pub fn split_cart_order_id(id: &[u8]) -> Option<(&str, u16)> {
    let mark = id.iter().rposition(|byte| !byte.is_ascii_digit())?;
    if id[mark] != b'#' || id.get(mark + 1) == Some(&b'0') || !(1..=CART_NAME_MAX).contains(&mark) {
        return None;
    }
    let text = str::from_utf8(id).ok()?;
    Some((&text[..mark], text[mark + 1..].parse().ok()?))
}

/// How the ledger tells a late copy of a request from a newer cart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CartStamp {
    /// It cannot, so the request applies whenever it arrives.
    None,
    /// A number from 1 that the shop raises with each edit of the cart.
    Revision(u64),
    /// The time of the call in microseconds since 1970, for a shop that counts no revisions.
    SentUs(u64),
    /// A random number for this attempt of a purchase. Once its [`attempt_id`] is given up, the
    /// request no longer applies.
    Attempt(u64),
    /// An attempt that changes the cart only while this has the `tag`. A new cart has the tag 0,
    /// and each accepted request gives it another. It needs version 7 of the protocol.
    Tagged {
        /// As in [`Self::Attempt`]. 0 = none.
        attempt: u32,
        /// What the last answer to this call has named, or else 0.
        tag: u32,
    },
}

impl CartStamp {
    /// The number that stands for [`Self::Tagged`] in an item and in the log.
    #[doc(hidden)]
    #[inline]
    pub fn pack(attempt: u32, tag: u32) -> u64 {
        u64::from(tag) << u32::BITS | u64::from(attempt)
    }

    /// The attempt and the tag in the result of [`Self::pack`].
    #[doc(hidden)]
    #[inline]
    pub fn unpack(number: u64) -> (u32, u32) {
        (number as u32, (number >> u32::BITS) as u32)
    }
}

/// The high half of the id of an attempt: the text "attemp".
const ATTEMPT_ID_MARK: u128 = 0x6174_7465_6d70_0000;

/// The id with which a client gives an attempt up.
pub fn attempt_id(attempt: u64) -> ReservationId {
    ReservationId(ATTEMPT_ID_MARK << u64::BITS | u128::from(attempt))
}

/// Whether this is the result of [`attempt_id`].
pub fn is_attempt_id(id: ReservationId) -> bool {
    id.0 >> u64::BITS == ATTEMPT_ID_MARK
}

layouts! {
    /// One line of a cart. All lines have the same fields, except the product and the quantity.
    /// Only the first has the texts of the user and the id, the note and the keys.
    pub struct CartItem: Debug, RequestItem {
        /// The line, with the id `NAME#1`, or that of a later order of the cart. A single line with
        /// no product and no quantity is an empty cart.
        pub reserve: ReserveItem,
        /// The revision of the cart. 0 = none.
        revision: U64,
        /// How long a new hold lasts. 0 = the shortest hold time of the products.
        hold_ms: U32 => u32,
        /// The number of items in this cart: 1 to `BASKET_LINES_MAX`.
        pub lines: u8,
        flags: u8 {
            /// The field `revision` has the time of the call instead, in microseconds since 1970.
            const FLAG_SENT_US: u8 = 1;
            /// This item of a purchase asks for the deal.
            const FLAG_DEAL: u8 = 2;
            /// This purchase of one item waits for its units. It also asks for the deal.
            const FLAG_WAIT: u8 = 4;
            /// Since version 6: the field `revision` has the number of an attempt instead.
            const FLAG_ATTEMPT: u8 = 8;
            /// Since version 7: the lower half of `revision` has the number of an attempt, and the
            /// upper half the tag that the cart must have.
            const FLAG_TAGGED: u8 = 16;
        },
        reserved: [u8; 10] as WireForm::Reserved,
    }

    /// One line of a cart with a ticket. The ticket of the first line counts. In a purchase those
    /// of all lines count, and lines with no product and no quantity can follow with further ones.
    pub struct TicketCartItem: Debug, RequestItem {
        /// The line.
        pub line: CartItem,
        /// It applies to the lines in its sale. The ticket of a line may name another user.
        pub ticket: Ticket as WireForm::Unchecked(&Ticket::FORM),
    }
}

impl CartItem {
    /// Creates one of the `lines` items of a cart.
    pub fn new(reserve: ReserveItem, lines: u8, stamp: CartStamp, hold_ms: u32) -> Self {
        let (revision, flags) = match stamp {
            CartStamp::None => (0, 0),
            CartStamp::Revision(revision) => (revision, 0),
            CartStamp::SentUs(time_us) => (time_us, FLAG_SENT_US),
            CartStamp::Attempt(attempt) => (attempt, FLAG_ATTEMPT),
            CartStamp::Tagged { attempt, tag } => (CartStamp::pack(attempt, tag), FLAG_TAGGED),
        };
        let revision = revision.into();
        Self { reserve, revision, hold_ms: hold_ms.into(), lines, flags, reserved: [0; 10] }
    }

    /// Lets this item of a purchase ask for the deal.
    #[must_use]
    pub fn with_deal(self, asks: bool) -> Self {
        Self { flags: self.flags | if asks { FLAG_DEAL } else { 0 }, ..self }
    }

    /// Whether it asks for the deal.
    pub fn asks_deal(&self) -> bool {
        self.flags & (FLAG_DEAL | FLAG_WAIT) != 0
    }

    /// Lets the purchase with this one item enter the list of its drop.
    #[must_use]
    pub fn with_wait(self, waits: bool) -> Self {
        Self { flags: self.flags | if waits { FLAG_WAIT } else { 0 }, ..self }
    }

    /// Whether it waits.
    pub fn waits(&self) -> bool {
        self.flags & FLAG_WAIT != 0
    }

    /// Removes its tag if this version of the protocol lacks tags.
    #[doc(hidden)]
    pub fn fit_to_version(&mut self, version: u8) {
        if let (CartStamp::Tagged { attempt, .. }, ..7) = (self.stamp(), version) {
            self.revision = u64::from(attempt).into();
            self.flags = self.flags & !FLAG_TAGGED | FLAG_ATTEMPT;
        }
    }

    /// What orders this request among the others for its cart.
    pub fn stamp(&self) -> CartStamp {
        match self.revision.get() {
            packed if self.flags & FLAG_TAGGED != 0 => {
                let (attempt, tag) = CartStamp::unpack(packed);
                CartStamp::Tagged { attempt, tag }
            }
            0 => CartStamp::None,
            attempt if self.flags & FLAG_ATTEMPT != 0 => CartStamp::Attempt(attempt),
            time_us if self.flags & FLAG_SENT_US != 0 => CartStamp::SentUs(time_us),
            revision => CartStamp::Revision(revision),
        }
    }
}

impl TicketCartItem {
    /// Creates the item.
    pub fn new(line: CartItem, ticket: Ticket) -> Self {
        Self { line, ticket }
    }
}

/// What an answer says about a cart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CartPosition {
    /// The number in the id of its order. For an empty cart, that of its next order.
    pub number: u16,
    /// The version of this order. 0 if there is none.
    pub version: u16,
    /// The revision of the cart. 0 in an answer that has the end of a turn.
    pub revision: u64,
}

impl Answer {
    /// Makes this answer about an order one about its cart. `b` gets the returned units of a sale.
    #[must_use]
    pub fn of_cart(self, number: u16, version: u16, revision: u64) -> Self {
        let [a, b, _] = self.numbers();
        let b = self.order_returns().map_or(b, |(returned, _)| returned);
        let aux = u32::from(number) << 16 | u32::from(version);
        self.with_cart_flag().with_aux(aux).with_numbers(a, b, revision)
    }

    /// The values of [`Answer::of_cart`]. `None` for a refusal of the items.
    pub fn cart(&self) -> Option<CartPosition> {
        (self.has_cart_flag() && !self.is_time_promised()).then(|| CartPosition {
            number: (self.aux() >> 16) as u16,
            version: self.aux() as u16,
            revision: if self.turn_ends_ms().is_some() { 0 } else { self.numbers()[2] },
        })
    }

    /// The cart has had a newer request. `sent_us` is the latest time that one has named, and
    /// becomes `a`. Nothing was done.
    pub fn cart_outdated(at: LedgerPosition, sent_us: u64) -> Self {
        Self::new(Status::IdConflict, at).with_numbers(sent_us, 0, 0)
    }

    /// The cart has another tag than the request has named. It becomes `a`. Nothing was done.
    #[doc(hidden)]
    pub fn other_tag(at: LedgerPosition, tag: u32) -> Self {
        Self::new(Status::IdConflict, at).with_numbers(tag.into(), 0, 0).with_drop_flag(true)
    }

    /// The tag in [`Self::other_tag`].
    #[doc(hidden)]
    pub fn cart_tag(&self) -> Option<u32> {
        self.has_drop_flag(Status::IdConflict).then(|| self.numbers()[0] as u32)
    }

    /// The hold was promised a longer time than the further goods allow. Nothing was done.
    #[doc(hidden)]
    pub fn time_promised(at: LedgerPosition) -> Self {
        Self::new(Status::LimitReached, at).with_cart_flag()
    }

    /// Whether this is a [`Self::time_promised`].
    #[doc(hidden)]
    pub fn is_time_promised(&self) -> bool {
        self.status() == Some(Status::LimitReached) && self.has_cart_flag()
    }

    /// The cart had no hold, and should have none.
    pub fn cart_was_empty(at: LedgerPosition) -> Self {
        Self::already(at, ReservationState::Cancelled, 0, 0)
    }
}
