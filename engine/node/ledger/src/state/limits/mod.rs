//! What the ledger knows about each user.
//!
//! - `unit_counts`: the user's units of each product; `sale_sums`: those of each sale
//! - `keys`: cards and addresses, which count like users; `bans`: banned users
//! - `tallies`: the units of users and keys in the rounds of drops; `tally_rows`: their memory
//! - `padded_users`: users with leading zeros, in a ledger that is older than names

mod bans;
mod keys;
mod padded_users;
mod sale_sums;
mod tallies;
mod tally_rows;
mod unit_counts;

use std::sync::Arc;

use self::bans::BanTable;
use self::keys::KeyState;
use self::sale_sums::SaleSums;
use self::tallies::Tallies;
use crate::containers::HashKey;
use crate::state::catalogue::LedgerProduct;
use crate::state::records::OutcomeRecord;

pub(crate) use self::bans::{BANS_PER_CHUNK, BanRow, BanSweep};
pub(crate) use self::keys::key_holder;
pub use self::padded_users::PaddedUsers;
pub(crate) use self::padded_users::{HASH_MIN, PADDED_USERS_PER_SECTION, PaddedUserRows};
pub(crate) use self::sale_sums::{NO_SUM, sum_key};
pub(crate) use self::tallies::{alias, tally_key};
pub(crate) use self::tally_rows::{FrozenTallies, Tally};
pub(crate) use self::unit_counts::{UnitCount, UnitCounts, hash_buyer};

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

    /// Counts the units in the records of an image. Returns `false` if a user has too many.
    pub(crate) fn load_units<'a>(&mut self, rows: impl Iterator<Item = &'a OutcomeRecord>) -> bool {
        let amounts = rows.map(|row| (row.user, row.product, row.user_units()));
        self.unit_counts.add_all(amounts.filter(|(.., units)| *units > 0)).is_ok()
    }

    /// Returns whether these are the user's first units of the product. `None` if the user would
    /// have too many to count. Then nothing has changed.
    #[inline(always)]
    pub(crate) fn add_units(
        &mut self,
        user: u64,
        slot: u32,
        of: &LedgerProduct,
        units: u64,
    ) -> Option<bool> {
        let is_first = self.unit_counts.add(user, slot, units).ok()?;
        if of.is_summed() {
            self.add_to_sum(user, slot, of, units);
        }
        Some(is_first)
    }

    /// Returns whether they were the user's last units of the product.
    #[inline(always)]
    pub(crate) fn release_units(
        &mut self,
        user: u64,
        slot: u32,
        of: &LedgerProduct,
        units: u64,
    ) -> bool {
        let were_last = self.unit_counts.release(user, slot, units);
        if of.is_summed() {
            self.take_from_sum(user, slot, of, units);
        }
        were_last
    }

    pub(crate) fn set_unrecalled(&mut self, rows: u32) {
        self.unrecalled = rows;
    }
}
