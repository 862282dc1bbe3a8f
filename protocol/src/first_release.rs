//! Deprecated aliases for the names that this crate had in the first release, commit cfa2960.
//!
//! Each module `in_…` contains the old names of one public module, which re-exports them.
//! Deliberately not here: renamed fields, variants with data, and functions whose parameters have
//! changed. Rust has no aliases for them, so `docs/reference/older-upgrades.md` lists them. The old
//! method `ListItem::from` would hide `From::from`, so it has no alias either.

#![allow(non_upper_case_globals, reason = "a constant stands for a variant")]

use crate::consumer_request::{AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem};
use crate::consumer_response::{DeadLetterReply, DeliveryHeader, MemberReply};
use crate::event::{EventKind, EventRecord};
use crate::frame_kind::FrameKind;
use crate::group::{GroupName, GroupSettings, JoinOrSeekItem, PutGroupItem};
use crate::ids::ProductId;
use crate::response::{Answer, LedgerPosition, RefusedField, ReservationState, Status};

/// Declares hidden, deprecated aliases. Each line has the form `old = new;`.
///
/// The client, PostgreSQL and relay crates use it too. It is not a part of the public API.
#[doc(hidden)]
#[macro_export]
macro_rules! renamed {
    ($(type $old:ident $(<$life:lifetime>)? = $new:ty;)+) => {$(
        #[doc(hidden)]
        #[deprecated = concat!("use `", stringify!($new), "`")]
        pub type $old $(<$life>)? = $new;
    )+};
    ($(const $old:ident: $type:ty = $new:path;)+) => {$(
        #[doc(hidden)]
        #[deprecated = concat!("use `", stringify!($new), "`")]
        pub const $old: $type = $new;
    )+};
    ($(fn $old:ident($($name:ident: $type:ty),*) $(-> $result:ty)? = $new:path;)+) => {$(
        #[doc(hidden)]
        #[deprecated = concat!("use `", stringify!($new), "`")]
        pub fn $old($($name: $type),*) $(-> $result)? {
            $new($($name),*)
        }
    )+};
    ($(async fn $old:ident($($name:ident: $type:ty),*) -> $result:ty = $new:path;)+) => {$(
        #[doc(hidden)]
        #[deprecated = concat!("use `", stringify!($new), "`")]
        pub async fn $old($($name: $type),*) -> $result {
            $new($($name),*).await
        }
    )+};
}

pub(crate) mod in_root {
    use super::{FrameKind, ReservationState};

    renamed! {
        type Kind = FrameKind;
        type State = ReservationState;
    }

    #[doc(hidden)]
    #[deprecated = "use `consumer_response`"]
    pub mod consumed {
        use crate::consumer_response;

        renamed! {
            type DeadReply = consumer_response::DeadLetterReply;
            type DeliveryHead = consumer_response::DeliveryHeader;
            type GroupRecord = consumer_response::GroupRecord;
            type GroupReply = consumer_response::GroupReply;
            type GroupView = consumer_response::GroupView;
            type MemberReply = consumer_response::MemberReply;
        }
        renamed! { const DELIVERY_ROW_LEN: usize = consumer_response::DELIVERY_ROW_LEN; }
    }

    #[doc(hidden)]
    #[deprecated = "use `consumer_request`"]
    pub mod seat {
        use crate::consumer_request;

        renamed! {
            type AckItem = consumer_request::AckItem;
            type FetchItem = consumer_request::FetchItem;
            type LetterItem = consumer_request::DeadLetterItem;
            type NakItem = consumer_request::NakItem;
            type SeatItem = consumer_request::MemberItem;
            type StreamItem = consumer_request::QueryStreamItem;
        }
    }
}

pub(crate) mod in_event {
    use crate::event::{PARTITIONS, partition_of};
    use crate::ids::ProductId;

    renamed! { const LANES: u32 = PARTITIONS; }
    renamed! { fn lane_of(product: ProductId) -> u32 = partition_of; }
}

pub(crate) mod in_group {
    use crate::group::{GroupNameItem, GroupSettings, JoinOrSeekItem};

    renamed! {
        type GroupItem = GroupNameItem;
        type GroupTerms = GroupSettings;
        type JoinItem = JoinOrSeekItem;
    }
}

pub(crate) mod in_handshake {
    use crate::handshake::ProtocolFault;

    renamed! { type Fault<'a> = ProtocolFault<'a>; }
}

pub(crate) mod in_header {
    use crate::frame_kind::FrameKind;
    use crate::header::write_header;

    renamed! {
        fn seal(
            frame: &mut [u8],
            kind: FrameKind,
            version: u8,
            count: u16,
            budget_ms: u32,
            correlation: u64
        ) = write_header;
    }
}

pub(crate) mod in_limits {
    use crate::{limits, response};

    renamed! {
        const DEAD_PAGE_MAX: usize = limits::DEAD_LETTERS_PAGE_MAX;
        const MEMBERS_MAX: usize = limits::GROUP_MEMBERS_MAX;
        const PRODUCT_REPLY_LEN: usize = response::PRODUCT_REPLY_LEN;
        const RETRY_MS_MAX: u32 = limits::RETRY_DELAY_MS_MAX;
        const SESSION_MS_MAX: u32 = limits::SESSION_TIMEOUT_MS_MAX;
        const SESSION_MS_MIN: u32 = limits::SESSION_TIMEOUT_MS_MIN;
        const WAIT_MS_MAX: u32 = limits::FETCH_WAIT_MS_MAX;
    }
}

pub(crate) mod in_request {
    use crate::error::DecodeError;
    use crate::request::{self, RequestItem};

    // A trait has no alias, and the compiler ignores `deprecated` on a re-export.
    #[doc(hidden)]
    pub use crate::request::RequestItem as Item;

    renamed! {
        type IdItem = request::ReservationIdItem;
        type ListItem = request::ListProductsItem;
        type ProductItem = request::ProductIdItem;
        type StockItem = request::StockChangeItem;
        type Terms = request::ProductTerms;
    }
    renamed! { const PUT_KEEP_STOCK: u32 = request::PUT_MUST_EXIST; }

    #[doc(hidden)]
    #[deprecated = "use `parse_items`"]
    pub fn items<T: RequestItem>(body: &[u8]) -> Result<&[T], DecodeError> {
        request::parse_items(body)
    }
}

pub(crate) mod in_response {
    use zerocopy::{FromBytes, Immutable, KnownLayout, Unaligned};

    use crate::response::{LedgerPosition, ReservationState, parse_items};

    renamed! {
        type At = LedgerPosition;
        type State = ReservationState;
    }

    #[doc(hidden)]
    #[deprecated = "use `parse_items`"]
    pub fn items<T: FromBytes + KnownLayout + Immutable + Unaligned>(body: &[u8]) -> Option<&[T]> {
        parse_items(body)
    }
}

impl FrameKind {
    renamed! {
        const ANSWERED: [Self; 50] = Self::ITEM_REQUESTS;
        const CALLS: [Self; 51] = Self::REQUESTS_AFTER_HELLO;
        const DropDead: Self = Self::DropDeadLetter;
        const DropDeadReply: Self = Self::DropDeadLetterReply;
        const ListDead: Self = Self::ListDeadLetters;
        const ListDeadReply: Self = Self::ListDeadLettersReply;
        const QueryPlace: Self = Self::QueryQueuePosition;
        const QueryPlaceReply: Self = Self::QueryQueuePositionReply;
    }
    renamed! {
        fn body_max(self: Self) -> usize = Self::body_len_max;
        fn count_range(self: Self) -> (usize, usize) = Self::item_count_range;
        fn is_read(self: Self) -> bool = Self::is_read_only;
        fn reply(self: Self) -> Self = Self::reply_kind;
    }
}

impl Status {
    renamed! {
        const Fenced: Self = Self::Tombstone;
        const Unknown: Self = Self::OutcomeUnknown;
        const UnknownDead: Self = Self::UnknownDeadLetter;
    }
}

impl ReservationState {
    renamed! { const Fenced: Self = Self::Tombstone; }
}

impl RefusedField {
    renamed! {
        const RetryMs: Self = Self::RetryDelayMs;
        const SessionMs: Self = Self::SessionTimeoutMs;
    }
}

impl Answer {
    renamed! {
        fn at(self: &Self) -> LedgerPosition = Self::as_of;
        fn fenced(at: LedgerPosition) -> Self = Self::tombstone;
        fn found(at: LedgerPosition, state: ReservationState) -> Self = Self::reservation_found;
        fn grouped(at: LedgerPosition, group: u32, b: u64, lanes: u64) -> Self = Self::group_info;
        fn plain(at: LedgerPosition, status: Status) -> Self = Self::status_only;
        fn position(at: LedgerPosition, ahead: u64, eta_ms: u64, cursor: u64) -> Self =
            Self::queue_position;
        fn unknown() -> Self = Self::outcome_unknown;
        fn user_has(self: &Self) -> u64 = Self::user_units;
    }
}

impl EventKind {
    renamed! { fn all() -> u32 = Self::all_bits; }
}

impl EventRecord {
    renamed! {
        fn delivered(self: Self, attempts: u32, redriven: bool) -> Self = Self::with_delivery_state;
        fn stored(self: Self) -> Self = Self::without_delivery_state;
    }
}

impl GroupName {
    renamed! { fn is_sound(self: &Self) -> bool = Self::is_valid; }
}

impl PutGroupItem {
    renamed! {
        fn after(self: &Self) -> u64 = Self::start_after;
        fn terms(self: &Self) -> GroupSettings = Self::settings;
    }
}

impl JoinOrSeekItem {
    renamed! { fn number(self: &Self) -> u64 = Self::member_or_sequence; }
}

impl MemberItem {
    renamed! {
        fn group(self: &Self) -> u32 = Self::group_id;
        fn member(self: &Self) -> u64 = Self::member_id;
    }
}

impl FetchItem {
    renamed! {
        fn after(self: Self, after: u64, after_redriven: u64) -> Self = Self::starting_after;
        fn after_redriven(self: &Self) -> u64 = Self::last_redrive;
        fn at_most(self: Self, events_max: u32) -> Self = Self::with_events_max;
        fn looked_through(self: &Self) -> u64 = Self::scanned_upto;
        fn waiting(self: Self, wait_ms: u32) -> Self = Self::with_wait_ms;
    }
}

impl AckItem {
    renamed! { fn lanes(self: &Self) -> u64 = Self::partitions; }
}

impl NakItem {
    renamed! {
        fn after(self: Self, delay_ms: u32) -> Self = Self::with_delay_ms;
        fn for_good(self: Self) -> Self = Self::without_retry;
        fn is_for_good(self: &Self) -> bool = Self::is_permanent;
    }
}

impl DeadLetterItem {
    renamed! {
        fn group(self: &Self) -> u32 = Self::group_id;
        fn place(group: u32, sequence: u64, product: ProductId) -> Self = Self::queue_position;
    }
}

impl DeliveryHeader {
    renamed! {
        fn lanes(self: &Self) -> u64 = Self::partitions;
        fn redriven(self: &Self) -> u64 = Self::last_redrive;
    }
}

impl MemberReply {
    renamed! {
        fn epoch(self: &Self) -> u64 = Self::joined_epoch;
        fn lanes(self: &Self) -> u64 = Self::partitions;
        fn member(self: &Self) -> u64 = Self::member_id;
    }
}

impl DeadLetterReply {
    renamed! { fn died_ms(self: &Self) -> u64 = Self::parked_ms; }
}
