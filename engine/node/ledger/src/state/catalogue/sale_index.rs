//! Finds certain products of one sale, so that a request need not read all of them. The index has
//! no retired products, and is not part of an image.

use std::collections::{BTreeMap, BTreeSet};

use super::product::LedgerProduct;

/// The products of one sale that are not retired.
#[derive(Default)]
pub(crate) struct SaleIndex {
    by_id: BTreeMap<u64, IndexedProduct>,
    /// The longest early access of each product that has one, with its slot.
    by_early_access: BTreeSet<(u64, u32)>,
    /// The slot of each component, with the slot of its bundle.
    by_source: BTreeSet<(u32, u32)>,
}

/// The keys under which the index has a product.
struct IndexedProduct {
    slot: u32,
    early_ms: u64,
    sources: Box<[u32]>,
}

impl SaleIndex {
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The slots of the products, in the order of their ids.
    pub(crate) fn slots(&self) -> impl Iterator<Item = u32> {
        self.by_id.values().map(|product| product.slot)
    }

    /// The early access in milliseconds and the slot of each product with one, the longest first.
    pub(crate) fn early_accesses(&self) -> impl Iterator<Item = (u64, u32)> {
        self.by_early_access.iter().rev().copied()
    }

    /// The slots of the bundles that contain the product in this slot.
    pub(crate) fn bundles_with(&self, source: u32) -> impl Iterator<Item = u32> {
        self.by_source.range((source, 0)..=(source, u32::MAX)).map(|(_, slot)| *slot)
    }

    /// Adds a product that the index does not have.
    pub(crate) fn insert(&mut self, product: &LedgerProduct, slot: u32) {
        let tiers = product.tiers.views().iter();
        let early_ms = tiers.map(|view| view.terms.early_ms).max().unwrap_or(0);
        if early_ms > 0 {
            self.by_early_access.insert((early_ms, slot));
        }
        let sources: Box<[u32]> = product.components().iter().map(|(source, _)| *source).collect();
        self.by_source.extend(sources.iter().map(|source| (*source, slot)));
        self.by_id.insert(product.id, IndexedProduct { slot, early_ms, sources });
    }

    pub(crate) fn remove(&mut self, id: u64) {
        let Some(IndexedProduct { slot, early_ms, sources }) = self.by_id.remove(&id) else {
            return;
        };
        self.by_early_access.remove(&(early_ms, slot));
        for source in sources {
            self.by_source.remove(&(source, slot));
        }
    }
}
