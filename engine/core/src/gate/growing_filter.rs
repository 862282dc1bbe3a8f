//! A [`CuckooFilter`] that can grow. It consists of layers, each twice as large as the one before.
//!
//! A key is inserted into the newest layer. If this layer is full, the key is inserted into the
//! oldest layer that has free space. The key stays in its layer. A reader checks all layers. With
//! 16 times the expected number of keys, there are up to five layers, so a reader makes five checks
//! instead of one. A full layer is never copied, and readers never wait. To grow, the filter
//! allocates zeroed memory for the next layer. It writes to the pages of this memory in advance,
//! one page for every 64 inserts, so that the page faults do not all happen when the layer is first
//! used.
//!
//! **A key is removed only if exactly one layer may contain it.** That layer contains the key,
//! because a filter has no false negatives. If several layers may contain the key, all but one are
//! false positives, and removing the key from the wrong layer would hide another key there. In that
//! case nothing is removed, and the key remains as a false positive. This happens to about one in
//! 10,000 removed keys.
//!
//! Deliberately not here: shrinking. A restart rebuilds the filters.

use std::fmt;
use std::sync::OnceLock;

use super::cuckoo_filter::CuckooFilter;
use super::sync::{AtomicU64, Ordering};
use sluice_ledger::bulk_load::insert_by_region;

/// The largest number of layers, enough for a million times the expected keys. With more keys the
/// number of false positives grows.
const LAYERS_MAX: usize = 20;

/// While the newest layer fills up, the filter writes to one page of the next layer after this many
/// inserts.
const INSERTS_PER_PAGE: u64 = 64;

/// One filter and the number of keys in it.
struct FilterLayer {
    filter: CuckooFilter,
    /// Only the writer uses this counter.
    keys: AtomicU64,
}

impl FilterLayer {
    fn new(keys: usize) -> Self {
        Self { filter: CuckooFilter::with_capacity(keys), keys: AtomicU64::new(0) }
    }

    fn keys(&self) -> u64 {
        self.keys.load(Ordering::Relaxed)
    }

    fn has_free_capacity(&self) -> bool {
        self.keys() < self.filter.capacity()
    }
}

/// An approximate set of hashes that can grow. One thread writes, and any number of threads read.
pub struct GrowingFilter {
    layers: [OnceLock<FilterLayer>; LAYERS_MAX],
    /// The number of layers that readers check. One more layer may already be allocated.
    layer_count: AtomicU64,
}

impl fmt::Debug for GrowingFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.layers().map(|layer| &layer.filter)).finish()
    }
}

impl GrowingFilter {
    /// A filter with one layer for this many keys. See [`CuckooFilter::with_capacity`].
    pub fn with_capacity(keys: usize) -> Self {
        let layers: [OnceLock<FilterLayer>; LAYERS_MAX] = std::array::from_fn(|_| OnceLock::new());
        layers[0].get_or_init(|| FilterLayer::new(keys));
        Self { layers, layer_count: AtomicU64::new(1) }
    }

    /// Whether the set may contain the key with this hash. If the insertion of the key happened
    /// before this call, in the sense of the memory model, the answer is `true` until the key is
    /// removed.
    pub fn maybe_contains(&self, hash: u64) -> bool {
        self.layers().any(|layer| layer.filter.maybe_contains(hash))
    }

    /// Starts to load the memory that [`GrowingFilter::insert`] of this hash will access first.
    #[inline]
    pub fn prefetch(&self, hash: u64) {
        self.newest_layer().filter.prefetch(hash);
    }

    /// Starts to load the memory that [`GrowingFilter::maybe_contains`] will read.
    #[inline]
    pub fn prefetch_lookup(&self, hash: u64) {
        self.layers().for_each(|layer| layer.filter.prefetch(hash));
    }

    /// Adds a key. A key that is added twice must be removed twice. Only the writer may call this.
    pub fn insert(&self, hash: u64) {
        let (newest, layer) = (self.newest_layer(), self.layer_for_insert());
        layer.filter.insert(hash);
        let keys = layer.keys() + 1;
        layer.keys.store(keys, Ordering::Relaxed);
        if std::ptr::eq(layer, newest) && keys.is_multiple_of(INSERTS_PER_PAGE) {
            self.prefault_next(layer);
        }
    }

    /// Removes an inserted key. Only the writer may call this. The module documentation explains
    /// when the key remains as a false positive.
    pub fn remove(&self, hash: u64) {
        let mut matching = self.layers().filter(|layer| layer.filter.maybe_contains(hash));
        if let (Some(layer), None) = (matching.next(), matching.next()) {
            layer.filter.remove(hash);
            layer.keys.store(layer.keys().saturating_sub(1), Ordering::Relaxed);
        }
    }

    /// Replaces all keys, and keeps the memory. Only the writer may call this. Concurrent readers
    /// may miss any key.
    pub fn refill(&self, hashes: impl Iterator<Item = u64>) {
        for layer in self.layers() {
            layer.filter.clear();
            layer.keys.store(0, Ordering::Relaxed);
        }
        let mut hashes = hashes.peekable();
        // The hashes of a layer are chosen before they are ordered by region. Otherwise some
        // regions of the layer would get too many.
        while hashes.peek().is_some() {
            let FilterLayer { filter, keys } = self.layer_for_insert();
            let free = filter.capacity().saturating_sub(keys.load(Ordering::Relaxed)).max(1);
            let share = hashes.by_ref().take(usize::try_from(free).unwrap_or(usize::MAX));
            insert_by_region(
                share,
                |hash| filter.region_of(*hash),
                |batch| {
                    batch.iter().for_each(|hash| filter.prefetch(*hash));
                    batch.iter().for_each(|hash| filter.insert(*hash));
                    keys.store(
                        keys.load(Ordering::Relaxed) + batch.len() as u64,
                        Ordering::Relaxed,
                    );
                },
            );
        }
    }

    /// The number of layers that a reader checks.
    pub fn layer_count(&self) -> usize {
        self.layer_count.load(Ordering::Relaxed) as usize
    }

    /// The number of buckets that report every key as possibly present.
    pub fn saturated_buckets(&self) -> u64 {
        self.layers().map(|layer| layer.filter.saturated_buckets()).sum()
    }

    /// The memory of all layers in bytes.
    pub fn memory_bytes(&self) -> u64 {
        self.layers().map(|layer| layer.filter.memory_bytes()).sum()
    }

    fn layers(&self) -> impl Iterator<Item = &FilterLayer> {
        let count = self.layer_count.load(Ordering::Acquire) as usize;
        self.layers[..count]
            .iter()
            .map(|layer| layer.get().expect("all counted layers are allocated"))
    }

    #[inline]
    fn newest_layer(&self) -> &FilterLayer {
        let count = self.layer_count.load(Ordering::Acquire) as usize;
        self.layers[count - 1].get().expect("all counted layers are allocated")
    }

    /// The layer that gets the next key. If all layers are full, the filter grows.
    #[inline]
    fn layer_for_insert(&self) -> &FilterLayer {
        let newest = self.newest_layer();
        if newest.has_free_capacity() {
            return newest;
        }
        self.layers().find(|layer| layer.has_free_capacity()).unwrap_or_else(|| self.grow())
    }

    /// The layer after the newest one, which readers do not use yet. It is allocated if necessary.
    /// `None` if the largest number of layers is reached.
    fn next_layer(&self) -> Option<&FilterLayer> {
        let next = self.layers.get(self.layer_count())?;
        let keys = 2 * self.newest_layer().filter.capacity();
        Some(next.get_or_init(|| FilterLayer::new(usize::try_from(keys).unwrap_or(usize::MAX))))
    }

    /// Writes to one page of the next layer, if the newest layer is nearly full. The last page is
    /// written when the newest layer becomes full. An earlier start would only use memory.
    fn prefault_next(&self, newest: &FilterLayer) {
        let next_pages = 2 * newest.filter.page_count();
        let start = newest.filter.capacity().saturating_sub(next_pages * INSERTS_PER_PAGE);
        let Some(extra_keys) = newest.keys().checked_sub(start) else { return };
        if let Some(next) = self.next_layer() {
            next.filter.prefault_page(extra_keys / INSERTS_PER_PAGE);
        }
    }

    /// Makes the next layer visible to readers, and returns it. If the largest number of layers is
    /// reached, returns the newest layer. The layer is published before any key is inserted into
    /// it. So a thread that must see such a key also sees the layer.
    #[cold]
    fn grow(&self) -> &FilterLayer {
        if let Some(next) = self.next_layer() {
            self.layer_count.store(self.layer_count() as u64 + 1, Ordering::Release);
            return next;
        }
        self.newest_layer()
    }
}
