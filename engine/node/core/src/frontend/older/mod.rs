//! What only a ledger of an earlier release needs.
//!
//! - `padded_users`: users with leading zeros, in a ledger that is older than names

mod padded_users;
