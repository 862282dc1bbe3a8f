//! The requests with which an order gets another owner or other items. They need version 3 of the
//! protocol.
//!
//! A hold *moves* to another user as a change of its version. A paid order is *replaced*: one
//! command returns its units, and sells a new order. So their events are those of a change, a
//! return and a sale.
//!
//! From version 5 on, the first item of an exchange can have the mark of staff among its texts. So
//! can a transfer that has only new lines, and its own id as the old order. It replaces nothing.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U64, U128};

use crate::basket::ReturnItem;
use crate::group::GroupName;
use crate::limits::NAME_MAX;
pub use crate::replacement_kind::ReplacementKind;
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::text::ReservationKey;
use crate::wire_type::layouts;
use crate::{Answer, ProductId, ReservationId, Status, UserId};

layouts! {
    /// Gives a hold to another user. Its texts are those of the id and of the new owner.
    pub struct MoveHoldItem: Debug, RequestItem {
        /// The id of the hold.
        id: U128 => ReservationId,
        /// The new owner.
        user: U64 => UserId,
        /// The present owner.
        from: U64 => UserId,
    }

    /// One line of an exchange or a transfer. The lines that come back are first. All lines have
    /// the same fields, except the product, the quantity and `FLAG_NEW_LINE`. Only the first has
    /// the texts of the new owner, the id and the old order. From version 4 on, that of an exchange
    /// can have keys.
    pub struct ReplaceItem: Debug, RequestItem {
        /// The new owner in a transfer. Otherwise 0.
        user: U64,
        /// The line, as in a return. Its `id` is that of the new order, and its `lines` count all
        /// items.
        pub line: ReturnItem,
        flags: u8 {
            /// The line belongs to the new order. Without such lines, the new order has the units
            /// that come back.
            const FLAG_NEW_LINE: u8 = 1;
            /// The new order belongs to `user`. It can have no new lines, and no write-off.
            const FLAG_TRANSFER: u8 = 2;
            /// The new lines may have products that have closed.
            const FLAG_AFTER_CLOSING: u8 = 4;
        },
        reserved: [u8; 7] as WireForm::Reserved,
    }

    /// Says whether the consumers of a group understand exchanges and transfers.
    pub struct AcceptReplacementsItem: Debug, RequestItem {
        /// The name of the group.
        pub name: GroupName,
        flags: u8 {
            /// They understand them.
            const FLAG_ACCEPTS: u8 = 1;
        },
        reserved: [u8; 7] as WireForm::Reserved,
    }
}

impl ReplacementKind {
    /// The id of the return that belongs to a new order, such as `exchange:A-17`. So a table of
    /// returns shows which ones need no refund. If the text of the order is too long for this, its
    /// number stands for it.
    pub fn return_id(self, new_order: &ReservationKey) -> ReservationKey {
        let whole = format!("{}:{new_order}", self.name());
        if whole.len() <= NAME_MAX {
            return whole.as_str().into();
        }
        format!("{}:{}", self.name(), new_order.id()).as_str().into()
    }
}

impl MoveHoldItem {
    /// Creates the item.
    pub fn new(id: ReservationId, from: UserId, to: UserId) -> Self {
        Self { id: id.0.into(), user: to.0.into(), from: from.0.into() }
    }
}

impl ReplaceItem {
    /// Creates a line that comes back in an exchange.
    pub fn exchange(line: ReturnItem, is_after_closing: bool) -> Self {
        let flags = if is_after_closing { FLAG_AFTER_CLOSING } else { 0 };
        Self { line, flags, ..Self::new_zeroed() }
    }

    /// Creates a line of a transfer.
    pub fn transfer(line: ReturnItem, to: UserId) -> Self {
        Self { line, user: to.0.into(), flags: FLAG_TRANSFER, ..Self::new_zeroed() }
    }

    /// Makes this a line of the new order.
    #[must_use]
    pub fn for_new_order(self) -> Self {
        Self { flags: self.flags | FLAG_NEW_LINE, ..self }
    }

    /// What all lines have in common, for [`split_run`](crate::basket::split_run).
    pub fn shared(&self) -> (u8, Self) {
        let line = self.line.with_line(ProductId(0), 0, 0);
        (self.line.lines, Self { line, flags: self.flags & !FLAG_NEW_LINE, ..*self })
    }

    /// The new owner, if this is a transfer.
    pub fn recipient(&self) -> Option<UserId> {
        (self.flags & FLAG_TRANSFER != 0).then_some(UserId(self.user.get()))
    }

    /// Whether this is an exchange or a transfer.
    pub fn kind(&self) -> ReplacementKind {
        match self.recipient() {
            Some(_) => ReplacementKind::Transfer,
            None => ReplacementKind::Exchange,
        }
    }

    /// Whether the line belongs to the new order.
    pub fn is_new_line(&self) -> bool {
        self.flags & FLAG_NEW_LINE != 0
    }

    /// Whether the new lines may have products that have closed.
    pub fn is_after_closing(&self) -> bool {
        self.flags & FLAG_AFTER_CLOSING != 0
    }
}

impl AcceptReplacementsItem {
    /// Creates the item.
    pub fn new(name: GroupName, accepts: bool) -> Self {
        Self { name, flags: if accepts { FLAG_ACCEPTS } else { 0 }, reserved: [0; 7] }
    }

    /// Whether the consumers understand exchanges and transfers.
    pub fn accepts(&self) -> bool {
        self.flags & FLAG_ACCEPTS != 0
    }
}

impl Answer {
    /// Adds the version of a hold to the answer to a move.
    #[must_use]
    pub fn with_version(self, version: u16) -> Self {
        self.with_aux(version.into())
    }

    /// Adds to the answer to QueryBinding whether the group accepts exchanges and transfers.
    #[must_use]
    pub fn with_consent(self, accepts: bool) -> Self {
        self.with_aux(accepts.into())
    }

    /// See [`Self::with_consent`].
    pub fn has_consent(&self) -> bool {
        self.aux() == 1
    }

    /// The consumer group with this id has not accepted exchanges and transfers.
    pub fn not_accepted(at: LedgerPosition, group: u32) -> Self {
        Self::new(Status::InUse, at).with_numbers(0, 0, group.into())
    }
}
