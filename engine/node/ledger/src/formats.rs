//! The formats of the data that nodes send to each other: log entries, snapshots and messages.
//!
//! A build reads all formats from the oldest to its newest. It writes only what the receivers read,
//! so that nodes can be upgraded one at a time. docs/internals/contributing.md says how to add a
//! format.
//!
//! | format | entries and snapshots |
//! |---|---|
//! | 1 | Each id that looks like a UUID of version 7 has a time. |
//! | 2 | The same layout. An id whose time is not plausible has none, and can have a record. |
//! | 2 | A batch can pause the lines. Lines and sales have the rules that protect honest buyers. |
//! | 2 | A leader can hand its refusals over. No eviction or `NotOpen` ends a single-use ticket. |
//! | 2 | A product can forbid late confirms. Its flags and its holds store this. |
//! | 2 | A hold can have its own deadline, and a product a maximum age of holds. |
//! | 2 | Commands, products, records, bans and dead letters can have texts. Stock can be counted. |
//! | 2 | Orders have portions, versions and returns. There are bundles, and sales have limits. |
//! | 2 | A buyer total can have imported units. |
//! | 2 | A claim can name products. In a large sale, a plain claim relies on the last step. |
//! | 2 | A ledger can be restored: it skips sequences, pauses, and takes orders over. |
//! | 2 | A consumer group can be a pool. |
//! | 3 | A folded order leaves a purchase record, and products have return terms. |
//! | 3 | A restored ledger takes over the orders of a shop's own list. |
//! | 3 | Events can have definitions, and a restored ledger repeats their changes. |
//! | 3 | A change shortens a hold that is too long for a new item. |
//! | 3 | A pool remembers how far its events were delivered. |
//! | 3 | A consumer group can have a destination. |
//! | 3 | A line keeps the place of each user who claims, and takes any number of tiers. |
//! | 3 | In a ledger of 71fa258f, new users and products with leading zeros are numbers. |
//! | 3 | A reserve and a basket of one item get the same decision. |
//! | 3 | The ticket of a line can move to another user. |
//! | 3 | A hold can move to another user, a paid order can be replaced, and a part can come back. |
//! | 3 | Orders have buyer keys, limits can renew, a place can move, and a user can be forgotten. |
//! | 4 | A folded order keeps its texts and answers as before. A filter has the forgotten sales. |
//! | 4 | One command makes the hold of a cart equal to its items. |
//! | 4 | Events can have tiers and moved tickets. A takeover follows these, carts and reused ids. |
//! | 4 | One command sets the stock. A later limit counts the buyers of folded orders. |
//! | 4 | An exchange needs the keys of a sale that it adds to. A return can mix parts and items. |
//! | 4 | A limit can keep its count when a user is forgotten. The ban of a key checks its secret. |
//! | 4 | There are drops, pauses and capacities. The refusal of a limit says when it renews. |
//! | 4 | A line forgives absences, gives tickets at once, and can be off or wait for the shop. |
//! | 5 | A restore keeps later places, used single-use tickets, and the times of holds. |
//! | 5 | A drop that is removed leaves its name. |
//! | 5 | A command that ends a trial never moves its end to a later time. |
//! | 5 | The counts that a drop keeps of forgotten users have events. |
//! | 5 | A drop can have added settings. A change keeps those that its sender does not know. |
//!
//! Deliberately not here: the formats of files that never leave their node.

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
    pub const LATEST_RULES: u8 = 5;

    /// The first format of entries in which an id whose time is not plausible has no time.
    pub const RANDOM_IDS_FROM: u8 = 2;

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

    /// The first format of entries and snapshots with purchase records and return terms.
    pub const PURCHASES_FROM: u8 = 3;

    /// The first format of entries with orders from a shop's own list.
    pub const LISTED_ORDERS_FROM: u8 = 3;

    /// The first format of entries and snapshots with definitions of changes.
    pub const DEFINITIONS_FROM: u8 = 3;

    /// The first format of entries in which a change can make a deadline earlier.
    pub const SHORTENING_CHANGES_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a pool has its last delivered event.
    pub const POOL_DELIVERIES_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a consumer group has a destination.
    pub const BINDINGS_FROM: u8 = 3;

    /// The first format of entries and snapshots in which a line keeps the place of each user who
    /// claims, takes any number of tiers, and counts as closed when all its products are.
    pub const KEPT_PLACES_FROM: u8 = 3;

    /// The first format in which a ledger that is older than names reads a new text with leading
    /// zeros as a number.
    pub const PADDED_NUMBERS_FROM: u8 = 3;

    /// The first format of entries in which a reserve and a basket of one item are always decided
    /// alike.
    pub const ONE_ADMISSION_FROM: u8 = 3;

    /// The first format of entries in which the old time of a row that was taken over affects
    /// neither its refusal nor a later count, and in which the end of a pause starts a ban sweep.
    pub const SETTLED_TAKEOVERS_FROM: u8 = 3;

    /// The first format of entries in which a new buyer total gets the start of the newest import.
    pub const DATED_TOTALS_FROM: u8 = 3;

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

    /// The first format of entries in which a restored ledger keeps the places of waiting users,
    /// the single-use tickets that carts have used, and the start and the end of each hold.
    pub const RESTORED_BUYERS_FROM: u8 = 5;

    /// The first format of entries and snapshots in which a removed drop leaves its name.
    pub const ENDED_DROPS_FROM: u8 = 5;

    /// The first format of entries in which a trial keeps an end that has passed.
    pub const KEPT_TRIAL_ENDS_FROM: u8 = 5;

    /// The first format of entries in which a drop announces the counts of forgotten users.
    pub const KEPT_TALLIES_FROM: u8 = 5;

    /// The newest formats that two builds both read.
    pub fn shared_with(self, other: Self) -> Self {
        Self {
            entries: self.entries.min(other.entries),
            snapshots: self.snapshots.min(other.snapshots),
            messages: self.messages.min(other.messages),
        }
    }
}
