//! What the ledger knows about each user.
//!
//! - `unit_counts`: the user's units of each product; `sale_sums`: those of each sale
//! - `user_units`: changes both; `keys`: cards and addresses, which count like users
//! - `recall`: counts the buyers of folded orders for a new limit
//! - `bans`: banned users
//! - `padded_users`: users with leading zeros, in a ledger that is older than names
//! - `tallies`: the units of users and keys in the rounds of drops; `tally_rows`: their memory

pub(crate) mod bans;
pub(crate) mod keys;
pub(crate) mod padded_users;
mod recall;
pub(crate) mod sale_sums;
pub(crate) mod tallies;
pub(crate) mod tally_rows;
pub(crate) mod unit_counts;
mod user_units;

use std::sync::Arc;

use self::bans::BanTable;
use self::keys::KeyState;
use self::padded_users::PaddedUsers;
use self::sale_sums::SaleSums;
use self::tallies::Tallies;
use self::unit_counts::UnitCounts;
use crate::demand::{BasketDemand, ProductDemand};
use crate::records::row::OutcomeRecord;
use crate::tables::hash_key::HashKey;

/// What counts against each user and each key: units and bans.
pub(crate) struct Limits {
    unit_counts: UnitCounts,
    sale_sums: SaleSums,
    bans: BanTable,
    keys: KeyState,
    tallies: Tallies,
    /// The pass of `recall` has yet to read the records before this one.
    unrecalled: u32,
    padded_users: Option<Arc<PaddedUsers>>,
}

impl Limits {
    pub(crate) fn with_capacity(records: usize, hash_key: HashKey) -> Self {
        Self {
            unit_counts: UnitCounts::with_capacity(records, hash_key),
            sale_sums: SaleSums::new(hash_key),
            bans: BanTable::new(hash_key),
            keys: KeyState::default(),
            tallies: Tallies::new(hash_key),
            unrecalled: 0,
            padded_users: None,
        }
    }

    pub(crate) fn unit_counts(&self) -> &UnitCounts {
        &self.unit_counts
    }

    pub(crate) fn sale_sums(&self) -> &UnitCounts {
        &self.sale_sums.table
    }

    pub(crate) fn bans(&self) -> &BanTable {
        &self.bans
    }

    pub(crate) fn unrecalled(&self) -> u32 {
        self.unrecalled
    }

    pub(crate) fn tallies(&self) -> &Tallies {
        &self.tallies
    }

    /// Whether the unit counts of a user and of the keys of a demand can count one of its products.
    pub(crate) fn can_count(
        &self,
        user: u64,
        demand: &BasketDemand,
        wanted: &ProductDemand,
    ) -> bool {
        self.unit_counts.can_add(user, wanted.known_slot(), wanted.units())
            && self.can_add_key_units(&demand.keys, wanted.known_slot(), wanted.units())
    }

    /// Counts the units in the records of an image. Returns `false` if a user has too many.
    pub(crate) fn load_units<'a>(&mut self, rows: impl Iterator<Item = &'a OutcomeRecord>) -> bool {
        let amounts = rows.map(|row| (row.user, row.product, row.user_units()));
        self.unit_counts.add_all(amounts.filter(|(.., units)| *units > 0)).is_ok()
    }
}
