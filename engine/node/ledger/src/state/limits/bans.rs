//! Bans: the table of banned users.
//!
//! A ban takes effect with its command, and ends when ledger time reaches its end. The ledger
//! deletes an ended ban a little later, and ignores it until then.
//!
//! While a ban is in force, each hold of its user is *revoked*: any command that uses the hold
//! cancels it first. So a revoked hold cannot be sold. Before format 7, a ban had to ask for this.
//! The replicated state has no index from users to holds. So the *ban sweep* reads all records, a
//! limited number in each entry, and cancels the revoked holds that it finds. If the ban ends
//! before the sweep reaches a hold, this hold stays.
//!
//! Deliberately not here: the copy of the bans that the net threads read (`gate::banned_users`).

use std::collections::BTreeSet;

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::ban::{AddBanItem, BanTerms, BanView};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Texts, UserId};

use super::Limits;
use crate::containers::{
    ChunkedTable, FrozenChunk, HashKey, KeySlot, ShardedTable, TextTable, prefetch_all,
};
use crate::vocabulary::command::WireBytes;

/// The number of rows in a chunk. A write to a chunk that an image still uses copies the chunk.
pub(crate) const BANS_PER_CHUNK: usize = 4096;

/// The user table has 2 to the power of `SHARD_BITS` shards, and only one shard grows at a time.
/// With a million bans, a shard has about 2,000 entries.
const SHARD_BITS: u32 = 9;

/// One ban, as the ledger stores it.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug)]
pub(crate) struct BanRow {
    #[rkyv(with = WireBytes<24>)]
    pub(crate) item: AddBanItem,
    pub(crate) since_index: u64,
    pub(crate) since_ms: u64,
}

impl BanRow {
    fn view(&self) -> BanView {
        let since = LedgerPosition { index: self.since_index, time_ms: self.since_ms };
        BanView { user: self.item.user(), terms: self.item.terms(), since }
    }
}

/// The progress of the ban sweep. A *pass* reads the records from the first slot to the last.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
pub(crate) struct BanSweep {
    pub(crate) next_slot: u32,
    /// The number of passes that have not ended, including the current one. A ban that arrives
    /// during a pass needs one more.
    pub(crate) passes_left: u8,
}

impl BanSweep {
    pub(crate) fn is_running(self) -> bool {
        self.passes_left > 0
    }

    /// Whether this progress is valid for a loaded ledger with this many record rows.
    pub(crate) fn is_valid(self, rows: u32) -> bool {
        self.passes_left <= 2 && (self.next_slot == 0 || self.is_running() && self.next_slot < rows)
    }
}

/// All bans. Only the rows and the sweep are part of an image. The indexes are rebuilt.
pub(crate) struct BanTable {
    /// The rows have no gaps: the last row takes the place of a deleted one.
    rows: ChunkedTable<BanRow, BANS_PER_CHUNK>,
    texts: TextTable<BANS_PER_CHUNK>,
    sweep: BanSweep,
    slots: ShardedTable<KeySlot, 4>,
    sorted_users: BTreeSet<u64>,
    /// The end and the user of each ban that has an end.
    ends: BTreeSet<(u64, u64)>,
}

impl BanTable {
    pub(crate) fn new(hash_key: HashKey) -> Self {
        Self {
            rows: ChunkedTable::new(),
            texts: TextTable::default(),
            sweep: BanSweep::default(),
            slots: ShardedTable::with_capacity(SHARD_BITS, 0, hash_key),
            sorted_users: BTreeSet::new(),
            ends: BTreeSet::new(),
        }
    }

    pub(crate) fn rows(&self) -> &ChunkedTable<BanRow, BANS_PER_CHUNK> {
        &self.rows
    }

    pub(crate) fn texts(&self) -> &TextTable<BANS_PER_CHUNK> {
        &self.texts
    }

    pub(crate) fn sweep(&self) -> BanSweep {
        self.sweep
    }

    /// The end and the user of the ban that ends first.
    pub(crate) fn first_end(&self) -> Option<(u64, u64)> {
        self.ends.first().copied()
    }

    /// The ban of this user, if it is in force at this ledger time.
    #[inline]
    pub(crate) fn in_force(&self, user: u64, time_ms: u64) -> Option<BanView> {
        let view = self.rows.get(self.find(user)?).view();
        view.terms.is_in_force(time_ms).then_some(view)
    }

    /// Starts to load the memory for lookups of these users.
    #[inline]
    pub(crate) fn prefetch(&self, users: impl Iterator<Item = u64>) {
        if self.rows.len() > 0 {
            prefetch_all(users.map(|user| self.slots.hash(user)), |hash| self.slots.prefetch(hash));
        }
    }

    /// The memory of the rows and indexes, in bytes. The size of the B-trees is an estimate.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let tree_bytes = 2 * size_of::<u64>() * (self.sorted_users.len() + 2 * self.ends.len());
        let table_bytes = self.slots.memory_bytes() + self.texts.memory_bytes();
        self.rows.memory_bytes() + table_bytes + tree_bytes as u64
    }

    #[inline]
    pub(crate) fn find(&self, user: u64) -> Option<u32> {
        if self.rows.len() == 0 {
            return None;
        }
        let entry = self.slots.find(self.slots.hash(user), |entry| entry.key == user, |_| true);
        entry.map(|entry| entry.slot)
    }

    fn insert(&mut self, row: BanRow) {
        let user = row.item.user().0;
        let until_ms = row.item.terms().until_ms;
        let slot = self.rows.push(row);
        self.slots.insert(self.slots.hash(user), KeySlot { key: user, slot });
        self.sorted_users.insert(user);
        if until_ms != 0 {
            self.ends.insert((until_ms, user));
        }
    }

    fn remove(&mut self, user: u64) {
        let removed = self.slots.remove(self.slots.hash(user), |entry| entry.key == user);
        let Some(KeySlot { slot, .. }) = removed else { return };
        self.sorted_users.remove(&user);
        self.ends.remove(&(self.rows.get(slot).item.terms().until_ms, user));
        let last = self.rows.pop();
        self.texts.remove(slot);
        if slot < self.rows.len() {
            let texts = Texts::from(self.texts.get(self.rows.len()));
            self.texts.remove(self.rows.len());
            self.texts.insert(slot, texts.fields());
            *self.rows.get_mut(slot) = last;
            let user = last.item.user().0;
            let moved =
                self.slots.update(self.slots.hash(user), |it| it.key == user, |it| it.slot = slot);
            moved.expect("each ban is in the user table");
        }
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.len() == 0
    }

    /// The users with a stored ban from this one on, in order.
    pub(crate) fn users_from(&self, user: u64) -> impl Iterator<Item = u64> {
        self.sorted_users.range(user..).copied()
    }
}

impl Limits {
    /// Adds or replaces a ban. One that is changed by its number keeps its name.
    pub(crate) fn put_ban(&mut self, row: BanRow, texts: TextFields<'_>) {
        let bans = &mut self.bans;
        let user = row.item.user().0;
        let named = bans.find(user).filter(|_| texts.is_empty());
        let earlier = named.map(|slot| Texts::from(bans.texts.get(slot)));
        bans.remove(user);
        bans.texts.insert(bans.rows.len(), earlier.as_ref().map_or(texts, Texts::fields));
        bans.insert(row);
    }

    /// Lets each stored ban revoke the holds of its user.
    pub(crate) fn let_bans_revoke(&mut self) {
        for slot in 0..self.bans.rows.len() {
            let BanView { user, terms, .. } = self.bans.rows.get(slot).view();
            if !terms.cancels_holds {
                let terms = BanTerms { cancels_holds: true, ..terms };
                self.bans.rows.get_mut(slot).item = AddBanItem::new(user, terms);
                self.restart_ban_sweep();
            }
        }
    }

    /// All stored bans in no particular order, including some that have ended.
    pub(crate) fn stored_bans(&self) -> impl Iterator<Item = BanView> {
        self.bans.rows.iter().map(BanRow::view)
    }

    pub(crate) fn remove_ban(&mut self, user: u64) {
        self.bans.remove(user);
    }

    /// The name with which a user was banned. Empty if it was a number.
    pub(crate) fn banned_name(&self, user: UserId) -> &[u8] {
        self.bans.find(user.0).map_or(&[], |slot| self.bans.texts.get(slot).user)
    }

    /// Returns whether the user has a ban that had any.
    pub(crate) fn erase_ban_texts(&mut self, user: u64) -> bool {
        let Some(slot) = self.bans.find(user) else { return false };
        let had_texts = !self.bans.texts.get(slot).is_empty();
        self.bans.texts.remove(slot);
        had_texts
    }

    /// Makes the sweep read all records from now on.
    pub(crate) fn restart_ban_sweep(&mut self) {
        self.bans.sweep.passes_left = if self.bans.sweep.next_slot == 0 { 1 } else { 2 };
    }

    pub(crate) fn continue_ban_sweep(&mut self, from: BanSweep) {
        self.bans.sweep = from;
    }

    pub(crate) fn freeze_bans(&mut self) -> Vec<FrozenChunk<BanRow>> {
        self.bans.rows.freeze()
    }

    /// Adds the texts of the next bans of an image. Returns `false` if they are invalid.
    pub(crate) fn load_ban_texts(&mut self, bans: usize, appendix: &[u8]) -> bool {
        self.bans.texts.load(self.bans.rows.len(), bans, appendix)
    }

    /// Adds the next ban of an image at `at`. Returns `false` if it is invalid.
    pub(crate) fn load_ban(&mut self, row: BanRow, at: LedgerPosition) -> bool {
        let BanView { user, terms, since } = row.view();
        let is_valid = row.item == AddBanItem::new(user, terms)
            && since.index <= at.index
            && since.time_ms <= at.time_ms
            && terms.is_in_force(since.time_ms)
            && self.bans.find(user.0).is_none();
        if is_valid {
            self.bans.insert(row);
        }
        is_valid
    }
}
