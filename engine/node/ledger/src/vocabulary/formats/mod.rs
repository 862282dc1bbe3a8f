//! The formats of the data that nodes send to each other: log entries, snapshots and messages.
//!
//! A build reads all formats from the oldest to its newest. It writes only what the receivers read,
//! so that nodes can be upgraded one at a time. docs/internals/contributing.md says how to add a
//! format. `rules` has a name for each difference in how entries are applied.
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

    /// The first format of entries with the rules that protect waiting users and tiers: see
    /// "Honest buyers" in `docs/reference/line.md`.
    pub const BUYER_PROTECTION_FROM: u8 = 2;

    /// The first format of entries in which a leader can hand its refusals over.
    pub const HAND_OVER_FROM: u8 = 2;

    /// The first format of entries in which the verdict on a ticket says that it is single-use.
    pub const SINGLE_USE_FROM: u8 = 2;

    /// The first format of entries and snapshots in which a product can forbid late confirms.
    pub const LATE_CONFIRM_SETTING_FROM: u8 = 2;

    /// The first format of entries and snapshots in which a hold can have its own deadline.
    pub const OWN_DEADLINES_FROM: u8 = 2;

    /// The first format of entries and snapshots with texts and counts.
    pub const TEXTS_FROM: u8 = 2;

    /// The first format of entries and snapshots with baskets, returns, components and limits of
    /// sales.
    pub const ORDERS_FROM: u8 = 2;

    /// The first format of entries and snapshots of a restored ledger.
    pub const RESTORES_FROM: u8 = 2;

    /// The first format in which a restored ledger knows the nodes of the old cluster.
    pub const OLD_NODES_FROM: u8 = 3;

    /// The first format of entries and snapshots with pools.
    pub const POOLS_FROM: u8 = 2;

    /// The first format of entries and snapshots with folded records and return terms.
    pub const PURCHASES_FROM: u8 = 3;

    /// The first format of entries with orders from a shop's own list.
    pub const LISTED_ORDERS_FROM: u8 = 3;

    /// The first format of entries and snapshots with definitions of changes.
    pub const DEFINITIONS_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a consumer group has a destination.
    pub const BINDINGS_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a line keeps the place of each user who
    /// claims, takes any number of tiers, and counts as closed when all its products are.
    pub const KEPT_PLACES_FROM: u8 = 3;

    /// The first format of entries in which the ticket of a line can move to another user.
    pub const BOUND_TICKETS_FROM: u8 = 3;

    /// The first format of entries and snapshots with moves of holds, exchanges, transfers, and
    /// returns of single parts.
    pub const REPLACEMENTS_FROM: u8 = 3;

    /// The first format of entries and snapshots with buyer keys, limits that renew, moved places
    /// and forgotten users.
    pub const KEYS_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a folded order answers as before, and
    /// in which there are carts.
    pub const LASTING_ORDERS_FROM: u8 = 4;

    /// The first format of entries and snapshots with drops, pauses and capacities.
    pub const DROPS_FROM: u8 = 4;

    /// The first format of entries and snapshots in which a line forgives absences.
    pub const ABSENCES_FROM: u8 = 4;

    /// The first format of entries and snapshots with references and payments.
    pub const PAYMENTS_FROM: u8 = 5;

    /// The first format of entries and snapshots with the lots of addresses.
    pub const LOTS_FROM: u8 = 5;

    /// The first format of entries and snapshots with the payments of a provider's list, the list
    /// of unknown payments, and restores that have applied a log.
    pub const LISTED_PAYMENTS_FROM: u8 = 6;

    /// The first format of entries with the attempts of holds, and with payments that have failed.
    pub const FAILED_PAYMENTS_FROM: u8 = 6;

    /// The first format of entries and snapshots with deliveries.
    pub const DELIVERIES_FROM: u8 = 6;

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
