//! Requests that manage consumer groups: the names and settings of groups, and the items that
//! create, change, move and join a group.
//!
//! A *consumer group* reads the stream of events. The ledger stores up to which event the group has
//! processed each *partition*. The product of an event determines its partition
//! ([`crate::event::partition_of`]), and each partition belongs to one *member* at a time.

use std::mem::offset_of;

use zerocopy::little_endian::{U32, U64};

use crate::error::DecodeError;
use crate::event::{EventKind, EventRecord};
use crate::ids::ProductId;
use crate::limits::{GROUP_NAME_MAX, GROUP_PRODUCTS_MAX};
use crate::request::RequestItem;
use crate::wire_type::{WireType, flags_where, layouts, name_type};

name_type! {
    /// The name of a consumer group: 1 to 32 characters of a–z, 0–9, `-`, `_` and `.`. On the wire
    /// it is padded with zeros.
    GroupName, GROUP_NAME_MAX
}

/// The settings of a consumer group: which events it receives, and what happens after failed
/// deliveries and when it lags. [`GroupSettings::default`] returns the default settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// The bit mask of the kinds of events that the group receives (see
    /// [`EventKind::bit`]). 0 = all kinds.
    pub kinds: u32,
    /// The products whose events the group receives. Unused elements are 0. If all are 0, the group
    /// receives the events of all products.
    pub products: [ProductId; GROUP_PRODUCTS_MAX],
    /// The number of failed deliveries after which an event becomes a dead letter. 0 = never.
    pub attempts_max: u32,
    /// The delay after the first failed delivery of an event, in milliseconds. It doubles with each
    /// further failure.
    pub retry_delay_ms: u32,
    /// The upper limit of the delay after a failed delivery, in milliseconds.
    pub retry_delay_ms_max: u32,
    /// The session timeout in milliseconds. A member that sends nothing for this long is removed
    /// from the group.
    pub session_timeout_ms: u32,
    /// If the `Reserved` event of a held reservation becomes a dead letter, the reservation is
    /// cancelled with this reason. With `None`, it stays held.
    pub dead_letter_cancel_reason: Option<u32>,
    /// The maximum number of unacknowledged events that the server keeps for the group. If the
    /// group lags by more, retention may delete its oldest events. 0 = no limit.
    pub backlog_max: u64,
    /// If the group lags by this number of events or more, holds for its products are
    /// answered with `Queueing`. 0 disables the check.
    pub admission_lag_max: u64,
}

impl GroupSettings {
    /// The bit mask of the kinds that the group receives. `TermsChanged` also selects the
    /// [later kinds](EventKind::later_bits), so that a stored group with all kinds misses none.
    #[inline]
    pub fn selected_kinds(&self) -> u32 {
        match self.kinds {
            0 => EventKind::all_bits(),
            kinds if kinds & EventKind::TermsChanged.bit() == 0 => kinds,
            kinds => kinds | EventKind::later_bits(),
        }
    }

    /// Whether the group receives the event. A forgetting reaches each group that gets users.
    #[inline]
    pub fn selects(&self, event: &EventRecord) -> bool {
        let has_kind = self.selected_kinds() & event.kind_bit() != 0;
        (has_kind || (event.is_forgetting() && self.gets_users()))
            && self.selects_product(event.product())
    }

    /// Whether the group reads the events of this product. Without any, it reads all.
    #[inline]
    pub fn selects_product(&self, product: ProductId) -> bool {
        self.products.contains(&product) || self.products.iter().all(|it| it.0 == 0)
    }

    /// Whether one of its kinds names users.
    pub fn gets_users(&self) -> bool {
        let kinds = self.selected_kinds();
        EventKind::ALL.iter().any(|kind| kind.has_user() && kinds & kind.bit() != 0)
    }
}

impl Default for GroupSettings {
    fn default() -> Self {
        Self {
            kinds: 0,
            products: [ProductId(0); GROUP_PRODUCTS_MAX],
            attempts_max: 0,
            retry_delay_ms: 1_000,
            retry_delay_ms_max: 60_000,
            session_timeout_ms: 10_000,
            dead_letter_cancel_reason: None,
            backlog_max: 0,
            admission_lag_max: 0,
        }
    }
}

/// A change of some settings of a group. If a field is `None`, an existing group keeps its value,
/// and a new group gets the value of [`GroupSettings::default`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupSettingsChange {
    /// Changes [`GroupSettings::kinds`].
    pub kinds: Option<u32>,
    /// Changes [`GroupSettings::products`].
    pub products: Option<[ProductId; GROUP_PRODUCTS_MAX]>,
    /// Changes [`GroupSettings::attempts_max`].
    pub attempts_max: Option<u32>,
    /// Changes [`GroupSettings::retry_delay_ms`].
    pub retry_delay_ms: Option<u32>,
    /// Changes [`GroupSettings::retry_delay_ms_max`].
    pub retry_delay_ms_max: Option<u32>,
    /// Changes [`GroupSettings::session_timeout_ms`].
    pub session_timeout_ms: Option<u32>,
    /// Changes [`GroupSettings::dead_letter_cancel_reason`]. With `Some(None)`, dead letters no
    /// longer cancel reservations.
    pub dead_letter_cancel_reason: Option<Option<u32>>,
    /// Changes [`GroupSettings::backlog_max`].
    pub backlog_max: Option<u64>,
    /// Changes [`GroupSettings::admission_lag_max`].
    pub admission_lag_max: Option<u64>,
}

impl GroupSettingsChange {
    /// Creates the change from the settings in a request. `kept` is the bit mask of the settings
    /// that do not change, see [`PutGroupItem::kept`].
    pub fn new(settings: &GroupSettings, kept: u32) -> Self {
        let changes = |bit: u32| kept & bit == 0;
        Self {
            kinds: changes(KEEP_KINDS).then_some(settings.kinds),
            products: changes(KEEP_PRODUCTS).then_some(settings.products),
            attempts_max: changes(KEEP_ATTEMPTS).then_some(settings.attempts_max),
            retry_delay_ms: changes(KEEP_RETRY_DELAY).then_some(settings.retry_delay_ms),
            retry_delay_ms_max: changes(KEEP_RETRY_DELAY_MAX)
                .then_some(settings.retry_delay_ms_max),
            session_timeout_ms: changes(KEEP_SESSION_TIMEOUT)
                .then_some(settings.session_timeout_ms),
            dead_letter_cancel_reason: changes(KEEP_CANCEL)
                .then_some(settings.dead_letter_cancel_reason),
            backlog_max: changes(KEEP_BACKLOG).then_some(settings.backlog_max),
            admission_lag_max: changes(KEEP_ADMISSION_LAG).then_some(settings.admission_lag_max),
        }
    }

    /// Returns the settings of an existing group after this change. `old` are its settings before
    /// the change.
    pub fn settings(&self, old: &GroupSettings) -> GroupSettings {
        GroupSettings {
            kinds: self.kinds.unwrap_or(old.kinds),
            products: self.products.unwrap_or(old.products),
            attempts_max: self.attempts_max.unwrap_or(old.attempts_max),
            retry_delay_ms: self.retry_delay_ms.unwrap_or(old.retry_delay_ms),
            retry_delay_ms_max: self.retry_delay_ms_max.unwrap_or(old.retry_delay_ms_max),
            session_timeout_ms: self.session_timeout_ms.unwrap_or(old.session_timeout_ms),
            dead_letter_cancel_reason: self
                .dead_letter_cancel_reason
                .unwrap_or(old.dead_letter_cancel_reason),
            backlog_max: self.backlog_max.unwrap_or(old.backlog_max),
            admission_lag_max: self.admission_lag_max.unwrap_or(old.admission_lag_max),
        }
    }

    /// Returns the bit mask of the settings that this change does not contain.
    fn kept(&self) -> u32 {
        flags_where([
            (self.kinds.is_none(), KEEP_KINDS),
            (self.products.is_none(), KEEP_PRODUCTS),
            (self.attempts_max.is_none(), KEEP_ATTEMPTS),
            (self.retry_delay_ms.is_none(), KEEP_RETRY_DELAY),
            (self.retry_delay_ms_max.is_none(), KEEP_RETRY_DELAY_MAX),
            (self.session_timeout_ms.is_none(), KEEP_SESSION_TIMEOUT),
            (self.dead_letter_cancel_reason.is_none(), KEEP_CANCEL),
            (self.backlog_max.is_none(), KEEP_BACKLOG),
            (self.admission_lag_max.is_none(), KEEP_ADMISSION_LAG),
        ])
    }
}

/// Bits of [`PutGroupItem::kept`]: one for each setting that an existing group can keep.
pub const GROUP_KEEP_SETTINGS: u32 = (1 << 9) - 1;

layouts! {
    /// Creates a group, or changes the settings of an existing one. The request is idempotent.
    pub struct PutGroupItem: Debug {
        /// The name of the group.
        name: GroupName => GroupName,
        /// A new group receives the events after this sequence. If it is greater than the last one,
        /// such as 2^64 − 1, the group receives only new events.
        start_after: U64 => u64,
        /// Bit k selects the events of kind k. 0 = all.
        kinds: U32,
        flags: U32 {
            /// Cancel a held reservation whose `Reserved` event becomes a dead letter.
            const FLAG_CANCEL_HELD: u32 = 1;
        },
        /// The reason of this cancellation. It is reserved without bit 0.
        cancel_reason: U32,
        /// The failed deliveries that make a dead letter. 0 = never.
        attempts_max: U32,
        /// The delay after the first failure. At least 1.
        retry_delay_ms: U32,
        /// The longest delay. At least `retry_delay_ms`.
        retry_delay_ms_max: U32,
        /// A member that is silent for this time is removed.
        session_timeout_ms: U32,
        keep: U32 {
            /// An existing group keeps `kinds`.
            const KEEP_KINDS: u32 = 1;
            /// An existing group keeps `products`.
            const KEEP_PRODUCTS: u32 = 2;
            /// An existing group keeps `attempts_max`.
            const KEEP_ATTEMPTS: u32 = 4;
            /// An existing group keeps `retry_delay_ms`.
            const KEEP_RETRY_DELAY: u32 = 8;
            /// An existing group keeps `retry_delay_ms_max`.
            const KEEP_RETRY_DELAY_MAX: u32 = 16;
            /// An existing group keeps `session_timeout_ms`.
            const KEEP_SESSION_TIMEOUT: u32 = 32;
            /// An existing group keeps `flags` and `cancel_reason`.
            const KEEP_CANCEL: u32 = 64;
            /// An existing group keeps `backlog_max`.
            const KEEP_BACKLOG: u32 = 128;
            /// An existing group keeps `admission_lag_max`.
            const KEEP_ADMISSION_LAG: u32 = 256;
            /// The group must exist. Otherwise the answer is `UnknownGroup`.
            pub const GROUP_MUST_EXIST: u32 = 512;
        },
        /// The most unacknowledged events that are stored. 0 = no limit.
        backlog_max: U64,
        /// The lag from which holds get `Queueing`. 0 = never.
        admission_lag_max: U64,
        /// Eight selected ids. 0 = unused, and all 0 = every product.
        products: [U64; GROUP_PRODUCTS_MAX],
        reserved: [u8; 16] as WireForm::Reserved,
    }
}

impl PutGroupItem {
    /// Creates the item. A new group receives the events after the sequence `start_after`. With
    /// [`u64::MAX`], it receives only events after its creation.
    pub fn new(name: GroupName, start_after: u64, settings: &GroupSettings) -> Self {
        Self {
            name,
            start_after: U64::new(start_after),
            kinds: U32::new(settings.kinds),
            flags: U32::new(if settings.dead_letter_cancel_reason.is_some() {
                FLAG_CANCEL_HELD
            } else {
                0
            }),
            cancel_reason: U32::new(settings.dead_letter_cancel_reason.unwrap_or(0)),
            attempts_max: U32::new(settings.attempts_max),
            retry_delay_ms: U32::new(settings.retry_delay_ms),
            retry_delay_ms_max: U32::new(settings.retry_delay_ms_max),
            session_timeout_ms: U32::new(settings.session_timeout_ms),
            keep: U32::ZERO,
            backlog_max: U64::new(settings.backlog_max),
            admission_lag_max: U64::new(settings.admission_lag_max),
            products: settings.products.map(|product| U64::new(product.0)),
            reserved: [0; 16],
        }
    }

    /// Creates an item that changes some settings of an existing group. The group keeps its other
    /// settings.
    pub fn change(name: GroupName, change: &GroupSettingsChange) -> Self {
        let settings = change.settings(&GroupSettings::default());
        Self::new(name, 0, &settings).keeping(change.kept() | GROUP_MUST_EXIST)
    }

    /// Returns this item, changed so that an existing group also keeps the settings in the bit mask
    /// `keep`. [`PutGroupItem::kept`] describes the bits.
    #[must_use]
    pub fn keeping(mut self, keep: u32) -> Self {
        self.keep = U32::new(self.keep.get() | keep & (GROUP_KEEP_SETTINGS | GROUP_MUST_EXIST));
        self
    }

    /// Returns the bit mask of the settings that an existing group keeps. Bit 0 stands for the
    /// first field of [`GroupSettingsChange`], bit 1 for the second, and so on. The bit
    /// [`GROUP_MUST_EXIST`] may also be set.
    pub fn kept(&self) -> u32 {
        self.keep.get()
    }

    /// The settings in this item. For an existing group, the settings that [`PutGroupItem::kept`]
    /// selects have no effect.
    pub fn settings(&self) -> GroupSettings {
        GroupSettings {
            kinds: self.kinds.get(),
            products: self.products.map(|product| ProductId(product.get())),
            attempts_max: self.attempts_max.get(),
            retry_delay_ms: self.retry_delay_ms.get(),
            retry_delay_ms_max: self.retry_delay_ms_max.get(),
            session_timeout_ms: self.session_timeout_ms.get(),
            dead_letter_cancel_reason: (self.flags.get() & FLAG_CANCEL_HELD != 0)
                .then_some(self.cancel_reason.get()),
            backlog_max: self.backlog_max.get(),
            admission_lag_max: self.admission_lag_max.get(),
        }
    }
}

impl RequestItem for PutGroupItem {
    fn check(&self) -> Result<(), DecodeError> {
        if self.flags.get() == 0 && self.cancel_reason.get() != 0 {
            let offset = offset_of!(Self, cancel_reason) as u32;
            return Err(DecodeError::ReservedNotZero { offset });
        }
        self.check_at(0)
    }
}

layouts! {
    /// Names a group.
    pub struct GroupNameItem: Debug, RequestItem {
        /// The name of the group. In ListGroups, all zero selects all groups.
        name: GroupName => GroupName,
    }
}

impl GroupNameItem {
    /// Creates the item for one group.
    pub fn new(name: GroupName) -> Self {
        Self { name }
    }
}

layouts! {
    /// Joins a group, or moves its cursors.
    pub struct JoinOrSeekItem: Debug, RequestItem {
        /// The name of the group.
        name: GroupName => GroupName,
        /// Join: the id of the member, which is random and never 0. SeekGroup: the group receives
        /// the events after this sequence.
        member_or_sequence: U64 => u64,
        reserved: [u8; 8] as WireForm::Reserved,
    }
}

impl JoinOrSeekItem {
    /// Creates the item. For a Join, the number is the id of the member. For a SeekGroup, it is the
    /// sequence after which the group receives events.
    pub fn new(name: GroupName, member_or_sequence: u64) -> Self {
        Self { name, member_or_sequence: U64::new(member_or_sequence), reserved: [0; 8] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_names_are_accepted() {
        for valid in ["a", "orders", "orders-2.eu_1", "abcdefghijklmnopqrstuvwxyz012345"] {
            let name = GroupName::new(valid).expect("the name must be valid");
            assert_eq!(name.as_str(), valid);
            assert!(name.is_valid());
        }
        for invalid in ["", "Orders", "a b", "ä", "a\0b", "abcdefghijklmnopqrstuvwxyz0123456"] {
            assert_eq!(GroupName::new(invalid), None, "{invalid:?}");
        }
        let mut name_with_gap = GroupName::new("ab").expect("the name must be valid").bytes();
        name_with_gap[3] = b'c';
        assert!(!GroupName::from(name_with_gap).is_valid());
        assert!(!GroupName::NONE.is_valid());
    }
}
