//! Spreads orders over several databases, by their user.
//!
//! No transaction spans two databases. So each has its own group and its own cursors, receives all
//! events, and applies only its own. An outage of one does not delay the others.

use std::fmt;

use sluice_client::{ClusterId, Event, Texts, UserId};

use crate::orders::forgetting::is_forgetting;

/// The row of the table of groups that says which shard these tables hold. No group has a space in
/// its name. Tables with all orders have no such row, as in the earlier releases.
pub const SHARD_ROW: &str = "this shard";

/// The row that has the first cluster in a series of restores. No group has a space in its name.
pub(crate) fn origin_row(group: &str) -> String {
    format!("origin of {group}")
}

/// One of several databases. It gets the events whose user id, divided by [`Self::count`], leaves
/// the remainder [`Self::index`]. Shard 0 also gets the events without a user, and each
/// shard gets those that forget one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    index: u32,
    count: u32,
}

impl Shard {
    /// The only database.
    pub const WHOLE: Self = Self { index: 0, count: 1 };

    /// Returns `None` unless `index` is less than `count`.
    pub fn new(index: u32, count: u32) -> Option<Self> {
        (index < count).then_some(Self { index, count })
    }

    /// The number of this database, from 0.
    pub fn index(self) -> u32 {
        self.index
    }

    /// The number of databases.
    pub fn count(self) -> u32 {
        self.count
    }

    /// Whether the orders of this user belong here.
    pub fn has_user(self, user: UserId) -> bool {
        user.0 % u64::from(self.count) == u64::from(self.index)
    }

    /// Whether this event takes effect here. A moved cart can have left a name in any shard.
    pub fn takes(self, event: &Event, texts: &Texts) -> bool {
        self.has_event(event) || is_forgetting(event, texts)
    }

    /// Whether this is the one shard to which the event belongs.
    pub fn has_event(self, event: &Event) -> bool {
        if event.kind.has_user() { self.has_user(event.user) } else { self.index == 0 }
    }

    /// The group that the commands use for this database, such as `mysql-sink-0-of-2`.
    pub fn group_name(self, base: &str) -> String {
        match self {
            Self::WHOLE => base.to_owned(),
            Self { index, count } => format!("{base}-{index}-of-{count}"),
        }
    }

    /// Reads the column `cluster` of the row [`SHARD_ROW`], if the row exists.
    #[doc(hidden)]
    pub fn from_row(value: Option<ClusterId>) -> Self {
        value.and_then(|id| Self::new((id.0 >> 32) as u32, id.0 as u32)).unwrap_or(Self::WHOLE)
    }

    pub(crate) fn to_row(self) -> ClusterId {
        ClusterId(u128::from(self.index) << 32 | u128::from(self.count))
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::WHOLE => f.write_str("the only database"),
            Self { index, count } => write!(f, "shard {index} of {count}"),
        }
    }
}
