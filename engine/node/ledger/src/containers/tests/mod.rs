//! Unit tests of the hash tables.
//!
//! - `sharded_table`: the table alone
//! - `chosen_keys`: the tables of the ledger, with the keys of an attacker

mod chosen_keys;
mod sharded_table;
