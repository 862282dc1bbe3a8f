//! Buyer keys: the hashes of cards or addresses that an order has among its texts.
//!
//! A key counts like a second user of its order. It has a number, under which the unit counts, the
//! sums of sales, the bans and the lookups treat it as they treat a user. So all that keeps the
//! limit of a user exact does the same for a key, also if the limit is set after the first orders.
//!
//! A limit that renews adds the *key of a period* to the order. Its number follows from the user or
//! the card, and from the start of the period in which the hold began. In the next period, the same
//! buyer has another one, and so no units.
//!
//! - `checks`: which keys an order gets, and whether they allow its units
//! - `confirms`: keys that come with a confirm
//! - `totals`: the units of keys in holds, paid orders and folded orders
//! - `kept_counts`: the units that go on counting when their buyer is forgotten
//! - `terms`: the limits of sales, and their section of an image

mod checks;
mod confirms;
mod kept_counts;
mod terms;
mod totals;

use std::collections::BTreeSet;

pub(crate) use checks::key_holder;
pub(crate) use terms::KeySection;

/// What the ledger knows about keys, besides their orders and their totals.
#[derive(Default)]
pub(super) struct KeyState {
    /// The id of the shop's secret. The first key sets it. 0 = none yet.
    secret_id: u32,
    /// The end in seconds and the slot of each total of a period. It is not part of an image.
    total_ends: BTreeSet<(u32, u32)>,
}
