//! The command for one item of a cart.

use rkyv::with::Skip;
use rkyv::{Archive, Archived, Deserialize, Serialize};
use sluice_protocol::cart::{CartStamp, split_cart_order_id};

use super::basket_command::BasketCommand;

/// The flags of [`CartTerms`].
const IS_TIME: u8 = 1;
const IS_PURCHASE: u8 = 2;
const ASKS_DEAL: u8 = 4;
const WAITS: u8 = 8;
const LACKS_LIST_MEMORY: u8 = 16;
const IS_ATTEMPT: u8 = 32;
const NAMES_LINES: u8 = 64;
const IS_TAGGED: u8 = 128;

/// One item of a cart. All its items follow each other in one batch.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct CartCommand {
    /// The item, as one of a new basket. The text of its id names the cart. With `confirms`, the
    /// command only sells a hold that has these items.
    pub item: BasketCommand,
    /// What a cart has besides.
    pub terms: CartTerms,
}

/// What the command for a cart has, and that for a basket lacks.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct CartTerms {
    /// The revision, the time, or the attempt and the tag of the request. 0 = none.
    pub stamp: u64,
    flags: u8,
    /// The user to whom a line has given the request's ticket, or else the user of the request.
    pub ticket_holder: u64,
    /// The id in the request's ticket, if this is single-use, or else [`Self::line`]. 0 = neither.
    #[rkyv(with = Skip)]
    pub ticket_id: u128,
}

impl CartTerms {
    /// Creates the terms of a request.
    pub fn new(stamp: CartStamp, ticket_holder: u64) -> Self {
        let (stamp, flags) = match stamp {
            CartStamp::Revision(stamp) => (stamp, 0),
            CartStamp::SentUs(stamp) => (stamp, IS_TIME),
            CartStamp::Attempt(attempt) => (attempt, IS_ATTEMPT),
            CartStamp::Tagged { attempt, tag } => (CartStamp::pack(attempt, tag), IS_TAGGED),
            _ => (0, 0),
        };
        Self { stamp, flags, ticket_holder, ticket_id: 0 }
    }

    /// These terms for a cart that is one purchase.
    #[must_use]
    pub fn as_purchase(self) -> Self {
        Self { flags: self.flags | IS_PURCHASE, ..self }
    }

    /// These terms for an item that asks for the deal, or does not.
    #[must_use]
    pub fn with_deal(self, asks: bool) -> Self {
        Self { flags: self.flags & !ASKS_DEAL | if asks { ASKS_DEAL } else { 0 }, ..self }
    }

    /// These terms for a purchase that waits. It asks for the deal.
    #[must_use]
    pub fn as_waiting(self) -> Self {
        Self { flags: self.flags | IS_PURCHASE | ASKS_DEAL | WAITS, ..self }
    }

    /// These terms while no list may grow. The leader's verdict is in the log, because only the log
    /// knows whether an earlier attempt has entered.
    #[must_use]
    pub fn without_list_memory(self) -> Self {
        Self { flags: self.flags | LACKS_LIST_MEMORY, ..self }
    }

    /// These terms for an item of a purchase without a single-use ticket. `line` has the ids of the
    /// sale and of the line whose key has verified the item's ticket.
    #[must_use]
    pub fn with_line(self, line: Option<(u64, u64)>) -> Self {
        let (sale, line_id) = line.unwrap_or_default();
        let ticket_id = u128::from(sale) << 64 | u128::from(line_id);
        Self { flags: self.flags | NAMES_LINES, ticket_id, ..self }
    }

    /// Whether the items of its request can have a [`Self::line`].
    #[inline]
    pub fn names_lines(&self) -> bool {
        self.flags & NAMES_LINES != 0
    }

    /// The ids that [`Self::with_line`] has got.
    #[inline]
    pub fn line(&self) -> Option<(u64, u64)> {
        let ids = ((self.ticket_id >> 64) as u64, self.ticket_id as u64);
        (self.names_lines() && self.ticket_id != 0).then_some(ids)
    }

    /// Whether the request must not let a list grow.
    pub fn lacks_list_memory(&self) -> bool {
        self.flags & LACKS_LIST_MEMORY != 0
    }

    /// Whether the cart wants to wait.
    #[inline]
    pub fn waits(&self) -> bool {
        self.flags & WAITS != 0
    }

    /// Whether this item asks for the deal.
    #[inline]
    pub fn asks_deal(&self) -> bool {
        self.flags & ASKS_DEAL != 0
    }

    /// The number of its attempt.
    #[inline]
    pub fn attempt(&self) -> Option<u64> {
        let own = self.without_tag();
        (own.flags & IS_ATTEMPT != 0).then_some(own.stamp)
    }

    /// The tag that the cart must have for a change.
    #[inline]
    pub fn tag(&self) -> Option<u32> {
        (self.flags & IS_TAGGED != 0).then(|| CartStamp::unpack(self.stamp).1)
    }

    /// These terms without a tag, which older formats take for a revision.
    #[inline]
    #[must_use]
    pub fn without_tag(self) -> Self {
        if self.flags & IS_TAGGED == 0 {
            return self;
        }
        let (attempt, _) = CartStamp::unpack(self.stamp);
        let flags = self.flags & !IS_TAGGED | if attempt == 0 { 0 } else { IS_ATTEMPT };
        Self { stamp: attempt.into(), flags, ..self }
    }

    /// These terms without the number of an attempt either.
    #[inline]
    #[must_use]
    pub fn without_attempt(self) -> Self {
        let marks = self.flags & (IS_ATTEMPT | IS_TAGGED);
        Self { stamp: if marks == 0 { self.stamp } else { 0 }, flags: self.flags & !marks, ..self }
    }

    /// Whether `stamp` is a time.
    #[inline]
    pub fn is_time(&self) -> bool {
        self.flags & IS_TIME != 0
    }

    /// Whether the cart is one purchase, whose holds have references.
    #[inline]
    pub fn is_purchase(&self) -> bool {
        self.flags & IS_PURCHASE != 0
    }
}

impl CartCommand {
    /// Reads a command that was stored together with the id of its ticket.
    pub fn with_ticket_id(stored: &Archived<(Self, u128)>) -> Self {
        let mut command = Self::from(&stored.0);
        command.terms.ticket_id = stored.1.to_native();
        command
    }

    /// Whether it is the hold of a purchase. All other commands for carts are in older entries.
    #[inline]
    pub(crate) fn is_hold(&self) -> bool {
        self.terms.is_purchase() && !self.item.confirms
    }

    /// What all items of a cart have in common.
    #[inline]
    pub fn shared(&self) -> (u8, impl PartialEq + use<>) {
        let (item_count, shared) = self.item.shared();
        (item_count, (shared, self.terms.stamp, self.terms.flags & !ASKS_DEAL))
    }
}

impl From<&ArchivedCartCommand> for CartCommand {
    #[inline]
    fn from(command: &ArchivedCartCommand) -> Self {
        let terms = CartTerms {
            stamp: command.terms.stamp.to_native(),
            flags: command.terms.flags,
            ticket_holder: command.terms.ticket_holder.to_native(),
            ticket_id: 0,
        };
        Self { item: (&command.item).into(), terms }
    }
}

/// The name of a cart, and the number of one of its orders.
#[derive(Clone, Copy)]
pub(crate) struct CartPlace<Name> {
    pub(crate) cart: Name,
    pub(crate) number: u16,
}

impl<'a, Name: From<&'a str>> CartPlace<Name> {
    /// `None` if the text of an id does not have the form of a cart's.
    #[inline]
    pub(crate) fn parse(id: &'a [u8]) -> Option<Self> {
        split_cart_order_id(id).map(|(cart, number)| Self { cart: cart.into(), number })
    }
}
