//! The published cells of all products, and which of them still lack a change.
//!
//! When several large drops begin a round, it would take the replica too long to publish all their
//! products. So it marks them as *outdated*, and publishes a part of them in each later turn. A net
//! thread defers the requests for such a product, and serves the others meanwhile.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::gate::ProductStateCell;

/// With more changed products, all become outdated. One drop has fewer.
pub(super) const AT_ONCE_MAX: usize = 20_000;

/// The outdated products that one turn publishes. A hold needs several turns of two nodes.
const PART_LEN: usize = 512;

#[derive(Debug, Default)]
pub(super) struct ProductCells {
    by_slot: Vec<Option<Arc<ProductStateCell>>>,
    /// Some of these slots can have been published since.
    outdated: VecDeque<u32>,
}

impl ProductCells {
    #[inline]
    pub(super) fn get(&self, slot: u32) -> Option<&Arc<ProductStateCell>> {
        self.by_slot.get(slot as usize)?.as_ref()
    }

    pub(super) fn insert(&mut self, cell: Arc<ProductStateCell>) {
        let nth = cell.slot as usize;
        self.by_slot.resize(self.by_slot.len().max(nth + 1), None);
        self.by_slot[nth] = Some(cell);
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<ProductStateCell>> {
        self.by_slot.iter().flatten()
    }

    #[inline]
    pub(super) fn has_outdated(&self) -> bool {
        !self.outdated.is_empty()
    }

    pub(super) fn is_outdated(&self, slot: u32) -> bool {
        self.get(slot).is_some_and(|cell| cell.is_outdated())
    }

    /// Returns `false` for a new product. That cannot wait, because it would count as unknown.
    pub(super) fn mark_outdated(&mut self, slot: u32) -> bool {
        let Some(cell) = self.get(slot) else { return false };
        if !cell.is_outdated() {
            cell.set_outdated(true);
            self.outdated.push_back(slot);
        }
        true
    }

    /// The slots that have waited longest.
    pub(super) fn take_part(&mut self) -> Vec<u32> {
        self.outdated.drain(..PART_LEN.min(self.outdated.len())).collect()
    }
}
