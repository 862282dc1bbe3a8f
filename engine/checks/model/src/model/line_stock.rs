//! What a line knows about its sale.
//!
//! Deliberately not here: how these numbers are found (`line_supply`).

use std::collections::BTreeMap;

/// Everything outside a line on which it depends, at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LineStock {
    /// How long an absent user can return.
    pub(super) absence_ms: u64,
    /// Whether everybody buys without a ticket.
    pub(super) is_off: bool,
    /// Whether the proposer of the entry has refused claims and reservations.
    pub(super) is_disk_full: bool,
    /// The earliest opening of any tier.
    pub(super) start_ms: u64,
    pub(super) is_closed: bool,
    /// Whether staff have paused the sale.
    pub(super) is_paused: bool,
    /// Whether the draw waits for the value of its beacon.
    pub(super) needs_beacon: bool,
    /// Whether it is a drop in the pause of a restored ledger.
    pub(super) is_halted: bool,
    /// Whether the schedule of the sale keeps out all users, or one who has a promise.
    pub(super) is_shut: bool,
    /// Whether an order system lags, the ledger is full, or waiting carts come first.
    pub(super) delays_buyers: bool,
    /// Whether carts wait for the same units.
    pub(super) has_rival_carts: bool,
    /// Whether any unit is free or held.
    pub(super) has_units: bool,
    /// Whether the line shows that each product of the sale has closed.
    pub(super) have_products_closed: bool,
    /// The free units that are set aside for each tier of the line.
    pub(super) set_aside: BTreeMap<u8, u64>,
    /// The other free units that each tier may buy.
    pub(super) common: BTreeMap<u8, u64>,
    /// For each tier, the products of which a user can have most. Empty in a small sale.
    pub(super) shortlists: BTreeMap<u8, Vec<u64>>,
}
