//! The formats of the data that nodes send to each other: log entries, snapshots and messages.
//!
//! A build reads all formats from the oldest to its newest. It writes entries in the newest format
//! that all receivers read, so that the nodes of the last release can be upgraded one at a time.
//! docs/internals/contributing.md says how to add a format. `rules` has a name for each difference
//! in how entries are applied.
//!
//! Deliberately not here: the formats of files that never leave their node.

mod rules;

pub(crate) use self::rules::{LastingRules, Rules};

/// One format number for each kind of data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Formats {
    /// The format of log entries.
    pub entries: u8,
    /// The format of the images in snapshots.
    pub snapshots: u8,
    /// The format of messages between replicas.
    pub messages: u8,
}

impl Formats {
    /// The formats that every build reads.
    pub const OLDEST: Self = Self { entries: 1, snapshots: 1, messages: 1 };

    /// The formats of the last release. A node that reads only older ones cannot be a peer.
    pub const OLDEST_WRITTEN: Self = Self { entries: 6, snapshots: 6, messages: 1 };

    /// The newest formats that this build reads. With the feature `next-formats`, the build
    /// pretends to be a later version, for tests of upgrades. Its formats have higher numbers and
    /// the same layout.
    pub const NEWEST: Self = if cfg!(feature = "next-formats") {
        Self { entries: Self::LATEST_RULES + 1, snapshots: Self::LATEST_RULES + 1, messages: 2 }
    } else {
        Self { entries: Self::LATEST_RULES, snapshots: Self::LATEST_RULES, messages: 1 }
    };

    /// The last format of entries and snapshots that has changed a rule or a layout.
    pub const LATEST_RULES: u8 = 7;

    /// The first format of entries and snapshots of a restored ledger.
    pub const RESTORES_FROM: u8 = 2;

    /// The first format in which a restored ledger knows the nodes of the old cluster.
    pub const OLD_NODES_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a folded order answers as before, and
    /// in which there are carts.
    pub const LASTING_ORDERS_FROM: u8 = 4;

    /// The first format of entries and snapshots with the payments of a provider's list, the list
    /// of unknown payments, and restores that have applied a log.
    pub const LISTED_PAYMENTS_FROM: u8 = 6;

    /// The first format of entries in which a purchase names the lines of its tickets.
    pub const TICKET_LINES_FROM: u8 = 6;

    /// The first format of entries with the tags of carts, and with returns that name a payment.
    /// Its first entry also changes the old defaults in stored groups and bans.
    pub const SAFE_DEFAULTS_FROM: u8 = 7;

    /// The newest formats that two builds both read.
    pub fn shared_with(self, other: Self) -> Self {
        Self {
            entries: self.entries.min(other.entries),
            snapshots: self.snapshots.min(other.snapshots),
            messages: self.messages.min(other.messages),
        }
    }
}
