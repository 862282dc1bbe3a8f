//! The guests who have joined from each address, and the banned addresses. No lot is ever removed.
//! Net threads share this table with the ledger, so it has parts, and a join copies only one.
//!
//! Deliberately not here: who may join (`door_joins`).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_protocol::drops::Packed;
use sluice_protocol::limits::{ADDRESS_BANS_MAX, LINE_LOTS_MAX};
use sluice_protocol::lots::{LotPage, LotSummary};

/// With fewer, a join would copy and move more lots.
const PARTS: u64 = 1021;

/// Further guests of one address are not counted, because its part would become slow.
const COUNTED_LOTS_MAX: usize = 10_000;

/// The number of addresses with the most lots that a summary names.
const LEADING_LEN: usize = 10;

/// A page ends with the part in which it gets this many addresses.
const PAGE_LEN: usize = 2048;

/// An address, and a guest.
type Lot = (u64, u64);

/// A clone is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AddressLots {
    /// Each part is sorted.
    parts: Arc<BTreeMap<u64, Arc<Vec<Lot>>>>,
    len: usize,
    banned: Arc<BTreeSet<u64>>,
    /// Each guest of a banned address, with this address.
    banned_guests: Arc<BTreeSet<(u64, u64)>>,
}

impl AddressLots {
    pub(super) fn count(&self, address: u64) -> u32 {
        self.of_address(address).len() as u32
    }

    pub(super) fn has(&self, address: u64, guest: u64) -> bool {
        self.of_address(address).binary_search(&(address, guest)).is_ok()
    }

    pub(super) fn is_full(&self) -> bool {
        self.len == LINE_LOTS_MAX
    }

    pub(super) fn is_banned(&self, address: u64) -> bool {
        self.banned.contains(&address)
    }

    pub(super) fn is_guest_banned(&self, guest: u64) -> bool {
        self.banned_guests.range((guest, 0)..=(guest, u64::MAX)).next().is_some()
    }

    /// Returns whether it has counted a new lot. The address must have no ban.
    pub(super) fn add(&mut self, address: u64, guest: u64) -> bool {
        let has_space = !self.is_full() && self.of_address(address).len() < COUNTED_LOTS_MAX;
        if !has_space || self.has(address, guest) {
            return false;
        }
        let part = Arc::make_mut(&mut self.parts).entry(address % PARTS).or_default();
        let index = part.partition_point(|lot| *lot < (address, guest));
        Arc::make_mut(part).insert(index, (address, guest));
        self.len += 1;
        true
    }

    /// Returns whether this is a change. `None` if there are too many bans.
    pub(super) fn set_banned(&mut self, address: u64, is_banned: bool) -> Option<bool> {
        if is_banned == self.is_banned(address) {
            return Some(false);
        }
        if is_banned && self.banned.len() == ADDRESS_BANS_MAX {
            return None;
        }
        let guests: Vec<_> = self.of_address(address).iter().map(|lot| (lot.1, address)).collect();
        if is_banned {
            Arc::make_mut(&mut self.banned).insert(address);
            Arc::make_mut(&mut self.banned_guests).extend(guests);
        } else {
            Arc::make_mut(&mut self.banned).remove(&address);
            Arc::make_mut(&mut self.banned_guests).retain(|(_, own)| *own != address);
        }
        Some(true)
    }

    /// It reads all lots.
    pub(super) fn summary(&self, line_id: u64) -> LotSummary {
        let mut leading = BTreeSet::new();
        for lots in self.parts.values().flat_map(|part| part.chunk_by(|a, b| a.0 == b.0)) {
            let rank = (Reverse(lots.len() as u32), lots[0].0);
            if leading.len() == LEADING_LEN && Some(&rank) < leading.last() {
                leading.pop_last();
            }
            if leading.len() < LEADING_LEN {
                leading.insert(rank);
            }
        }
        LotSummary {
            line_id,
            lots: self.len as u64,
            is_full: self.is_full(),
            leading: leading.into_iter().map(|(count, address)| (address, count.0)).collect(),
            banned: self.banned.iter().map(|address| (*address, self.count(*address))).collect(),
        }
    }

    /// `from` is the number of its first part plus 1.
    pub(super) fn page(&self, from: u64) -> LotPage {
        let mut page = LotPage::default();
        for (number, part) in self.parts.range(from - 1..) {
            if page.addresses.len() >= PAGE_LEN {
                return LotPage { next: Some(number + 1), ..page };
            }
            let addresses = part.chunk_by(|a, b| a.0 == b.0);
            page.addresses.extend(addresses.map(|lots| (lots[0].0, lots.len() as u32)));
        }
        page
    }

    fn of_address(&self, address: u64) -> &[Lot] {
        let Some(part) = self.parts.get(&(address % PARTS)) else { return &[] };
        let rest = &part[part.partition_point(|lot| lot.0 < address)..];
        &rest[..rest.partition_point(|lot| lot.0 == address)]
    }
}

/// An empty table has no bytes, as in format 4. Any other begins with 0, unlike what follows it.
impl Packed for AddressLots {
    fn pack(&self, out: &mut Vec<u8>) {
        if self.len > 0 || !self.banned.is_empty() {
            out.push(0);
            Vec::from_iter(self.parts.values().flat_map(|part| part.iter().copied())).pack(out);
            Vec::from_iter(self.banned.iter().copied()).pack(out);
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        let mut table = Self::default();
        let Some(rest) = bytes.strip_prefix(&[0]) else { return Some(table) };
        *bytes = rest;
        for (address, guest) in Vec::<Lot>::unpack(bytes)? {
            table.add(address, guest).then_some(())?;
        }
        for address in Vec::unpack(bytes)? {
            table.set_banned(address, true)?;
        }
        Some(table)
    }
}
