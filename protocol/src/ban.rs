//! Bans: the items that add, remove and list them, and the reply that shows them.
//!
//! A banned user cannot reserve any product.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::ids::UserId;
use crate::request::RequestItem;
use crate::response::{Answer, LedgerPosition};
use crate::wire_type::layouts;

/// The terms of a ban. With the default, the ban never ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct BanTerms {
    /// When the ban ends, in ledger time, in milliseconds since 1970. 0 = never.
    pub until_ms: u64,
    /// A code that the shop defines. Holds that the ban cancels get it as their reason.
    pub reason: u32,
    /// Whether the ledger cancels the holds of the user. Since ledger format 7, it always does.
    pub cancels_holds: bool,
}

impl BanTerms {
    /// Whether the ban has not ended at this ledger time.
    #[inline]
    pub fn is_in_force(&self, time_ms: u64) -> bool {
        self.until_ms == 0 || time_ms < self.until_ms
    }
}

layouts! {
    /// Bans a user, or replaces the terms of the user's ban.
    pub struct AddBanItem: Debug, RequestItem {
        /// The user.
        user: U64 => UserId,
        /// When the ban ends, after ledger time. 0 = never.
        until_ms: U64,
        /// A code that the shop defines.
        reason: U32,
        flags: U32 {
            /// The ban cancels the holds of the user. Since ledger format 7, each ban does.
            const CANCELS_HOLDS: u32 = 1;
        },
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

    /// The terms of the ban.
    pub fn terms(&self) -> BanTerms {
        BanTerms {
            until_ms: self.until_ms.get(),
            reason: self.reason.get(),
            cancels_holds: self.flags.get() & CANCELS_HOLDS != 0,
        }
    }
}

layouts! {
    /// Names a user.
    pub struct UserIdItem: Debug, RequestItem {
        /// The user.
        user: U64 => UserId,
    }
}

impl UserIdItem {
    /// Creates the item.
    pub fn new(user: UserId) -> Self {
        Self { user: U64::new(user.0) }
    }
}

layouts! {
    /// Lists a page of the bans in force, in the order of the user ids.
    pub struct ListBansItem: Debug, RequestItem {
        /// The smallest user id to return.
        first_user: U64 => UserId,
        /// The maximum number of bans: 1 to `ITEMS_MAX`.
        limit: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl ListBansItem {
    /// Creates the item.
    pub fn new(first_user: UserId, limit: u32) -> Self {
        Self { first_user: U64::new(first_user.0), limit: U32::new(limit), reserved: [0; 4] }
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

layouts! {
    /// One item of a page of bans. Everything after the answer is zero unless the answer is `Done`.
    pub struct BanReply: Debug {
        /// `Done`, or the reason why there is no page.
        pub answer: Answer,
        ban: AddBanItem,
        /// The log index at which these terms took effect.
        since_index: U64,
        /// Its ledger time.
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
