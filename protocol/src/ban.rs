//! Bans: the items that add, remove and list them, and the reply that shows them.
//!
//! A banned user cannot reserve any product.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::error::DecodeError;
use crate::ids::UserId;
use crate::request::{RequestItem, check_zero};
use crate::response::{Answer, LedgerPosition};
use crate::wire_type::wire_type;

/// Flag bit of [`AddBanItem`].
const CANCELS_HOLDS: u32 = 1;

/// The terms of a ban. With the default, the ban never ends and the user's holds stay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct BanTerms {
    /// When the ban ends, in ledger time, in milliseconds since 1970. 0 = never.
    pub until_ms: u64,
    /// A code that the shop defines. Holds that the ban cancels get it as their reason.
    pub reason: u32,
    /// Whether the ledger cancels the holds of the user, so that they cannot be confirmed.
    pub cancels_holds: bool,
}

impl BanTerms {
    /// Whether the ban has not ended at this ledger time.
    #[inline]
    pub fn is_in_force(&self, time_ms: u64) -> bool {
        self.until_ms == 0 || time_ms < self.until_ms
    }
}

wire_type! {
    /// Bans a user, or replaces the terms of the user's ban: 24 bytes.
    ///
    /// ```text
    ///  0  8 user
    ///  8  8 until_ms   0 = never ends
    /// 16  4 reason
    /// 20  4 flags      bit 0: cancels the user's holds; others zero
    /// ```
    #[derive(Debug)]
    pub struct AddBanItem {
        user: U64,
        until_ms: U64,
        reason: U32,
        flags: U32,
    }
}

impl AddBanItem {
    /// Creates the item.
    pub fn new(user: UserId, terms: BanTerms) -> Self {
        Self {
            user: U64::new(user.0),
            until_ms: U64::new(terms.until_ms),
            reason: U32::new(terms.reason),
            flags: U32::new(if terms.cancels_holds { CANCELS_HOLDS } else { 0 }),
        }
    }

    /// The user.
    pub fn user(&self) -> UserId {
        UserId(self.user.get())
    }

    /// The terms of the ban.
    pub fn terms(&self) -> BanTerms {
        BanTerms {
            until_ms: self.until_ms.get(),
            reason: self.reason.get(),
            cancels_holds: self.flags.get() & CANCELS_HOLDS != 0,
        }
    }
}

impl RequestItem for AddBanItem {
    fn check(&self) -> Result<(), DecodeError> {
        match self.flags.get() & !CANCELS_HOLDS {
            0 => Ok(()),
            _ => Err(DecodeError::ReservedNotZero { offset: 20 }),
        }
    }
}

wire_type! {
    /// Removes the ban of a user: 8 bytes, the user id.
    #[derive(Debug)]
    pub struct UserIdItem {
        user: U64,
    }
}

impl UserIdItem {
    /// Creates the item.
    pub fn new(user: UserId) -> Self {
        Self { user: U64::new(user.0) }
    }

    /// The user.
    pub fn user(&self) -> UserId {
        UserId(self.user.get())
    }
}

impl RequestItem for UserIdItem {
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

wire_type! {
    /// Lists a page of the bans in force, in the order of the user ids: 16 bytes.
    ///
    /// ```text
    ///  0  8 first_user   the smallest id to return
    ///  8  4 limit        1 to ITEMS_MAX
    /// 12  4 reserved     zero
    /// ```
    #[derive(Debug)]
    pub struct ListBansItem {
        first_user: U64,
        limit: U32,
        reserved: [u8; 4],
    }
}

impl ListBansItem {
    /// Creates the item.
    pub fn new(first_user: UserId, limit: u32) -> Self {
        Self { first_user: U64::new(first_user.0), limit: U32::new(limit), reserved: [0; 4] }
    }

    /// The smallest user id to return.
    pub fn first_user(&self) -> UserId {
        UserId(self.first_user.get())
    }

    /// The maximum number of bans.
    pub fn limit(&self) -> u32 {
        self.limit.get()
    }
}

impl RequestItem for ListBansItem {
    fn check(&self) -> Result<(), DecodeError> {
        check_zero(&self.reserved, 12)
    }
}

/// The decoded fields of a [`BanReply`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BanView {
    /// The banned user.
    pub user: UserId,
    /// The terms of the ban.
    pub terms: BanTerms,
    /// The log entry with which these terms took effect.
    pub since: LedgerPosition,
}

wire_type! {
    /// One item of a page of bans: 88 bytes. It consists of an answer, an [`AddBanItem`], and the
    /// log index (8) and ledger time (8) at which the ban took effect. Everything after the answer
    /// is zero unless the answer is `Done`.
    #[derive(Debug)]
    pub struct BanReply {
        /// `Done`, or the reason why there is no page.
        pub answer: Answer,
        ban: AddBanItem,
        since_index: U64,
        since_ms: U64,
    }
}

impl BanReply {
    /// Creates the reply.
    pub fn new(answer: Answer, view: Option<BanView>) -> Self {
        view.map_or(Self { answer, ..Self::new_zeroed() }, |view| Self {
            answer,
            ban: AddBanItem::new(view.user, view.terms),
            since_index: U64::new(view.since.index),
            since_ms: U64::new(view.since.time_ms),
        })
    }

    /// The ban.
    pub fn view(&self) -> BanView {
        let since = LedgerPosition { index: self.since_index.get(), time_ms: self.since_ms.get() };
        BanView { user: self.ban.user(), terms: self.ban.terms(), since }
    }
}

const _: () = assert!(size_of::<AddBanItem>() == 24 && size_of::<BanReply>() == 88);
