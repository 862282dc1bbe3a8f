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

use std::sync::Arc;

use self::bans::BanTable;
use self::padded_users::PaddedUsers;
use self::sale_sums::SaleSums;
use self::tallies::Tallies;
use self::unit_counts::UnitCounts;
use crate::keys::KeyState;
use crate::tables::hash_key::HashKey;

/// What counts against each user and each key: units and bans.
pub(crate) struct Limits {
    pub(crate) unit_counts: UnitCounts,
    pub(crate) sale_sums: SaleSums,
    pub(crate) bans: BanTable,
    pub(crate) keys: KeyState,
    pub(crate) tallies: Tallies,
    pub(crate) padded_users: Option<Arc<PaddedUsers>>,
}

impl Limits {
    pub(crate) fn with_capacity(records: usize, hash_key: HashKey) -> Self {
        Self {
            unit_counts: UnitCounts::with_capacity(records, hash_key),
            sale_sums: SaleSums::new(hash_key),
            bans: BanTable::new(hash_key),
            keys: KeyState::default(),
            tallies: Tallies::new(hash_key),
            padded_users: None,
        }
    }
}
