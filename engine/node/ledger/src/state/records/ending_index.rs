//! Finds the refund or the return that ends next. `endings` keeps it up to date.

use std::collections::BTreeMap;

use super::row::OutcomeRecord;

/// The slots of such records, by their end and their id. It is not part of an image.
#[derive(Default)]
pub(crate) struct Endings {
    refunds: BTreeMap<(u64, u128), u32>,
    returns: BTreeMap<(u64, u128), u32>,
}

/// A record, and the ledger time from which it can be freed.
#[derive(Clone, Copy)]
pub(crate) struct Ending {
    pub(crate) slot: u32,
    pub(crate) until_ms: u64,
}

impl Endings {
    pub(crate) fn refunds(&self) -> u32 {
        self.refunds.len() as u32
    }

    pub(crate) fn first_refund(&self) -> Option<Ending> {
        first_of(&self.refunds)
    }

    /// The refund or the return that ends first, if its time has come.
    #[inline]
    pub(crate) fn first_due(&self, now_ms: u64) -> Option<Ending> {
        let is_due = |ending: &Ending| ending.until_ms <= now_ms;
        self.first_refund().filter(is_due).or_else(|| first_of(&self.returns).filter(is_due))
    }

    /// The nodes of a tree are about half full.
    pub(super) fn memory_bytes(&self) -> u64 {
        let entry = size_of::<(u64, u128)>() + size_of::<u32>();
        (2 * entry * (self.refunds.len() + self.returns.len())) as u64
    }

    pub(super) fn of(&mut self, row: &OutcomeRecord) -> &mut BTreeMap<(u64, u128), u32> {
        if row.is_refund() { &mut self.refunds } else { &mut self.returns }
    }
}

fn first_of(slots: &BTreeMap<(u64, u128), u32>) -> Option<Ending> {
    slots.first_key_value().map(|(&(until_ms, _), &slot)| Ending { slot, until_ms })
}
