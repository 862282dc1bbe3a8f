//! What the ledger knows about each user.
//!
//! - `unit_counts`: the user's units of each product; `sale_sums`: those of each sale
//! - `bans`: banned users
//! - `padded_users`: users with leading zeros, in a ledger that is older than names
//! - `tallies`: the units of users and keys in the rounds of drops

pub(crate) mod bans;
pub(crate) mod padded_users;
pub(crate) mod sale_sums;
pub(crate) mod tallies;
pub(crate) mod unit_counts;
