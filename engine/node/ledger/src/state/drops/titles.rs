//! The titles of products. The change of a drop sets them, and they outlast it. No rule reads them.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The slots in one chunk. A change copies its chunk if an image shares that.
const CHUNK_SLOTS: u32 = 1024;

/// What a title needs besides its text, in a tree that may be half empty.
const ENTRY_BYTES: usize = 2 * size_of::<(u32, String)>();

/// Titles by the slot of their product.
pub(crate) type TitleChunk = Arc<BTreeMap<u32, String>>;

#[derive(Default)]
pub(crate) struct TitleTable {
    /// It grows with each change.
    pub(crate) version: u64,
    /// None of them is empty.
    chunks: BTreeMap<u32, TitleChunk>,
    pub(super) memory_bytes: usize,
}

impl TitleTable {
    /// An empty title removes one.
    pub(super) fn set(&mut self, slot: u32, title: &str) {
        let chunk = Arc::make_mut(self.chunks.entry(slot / CHUNK_SLOTS).or_default());
        if let Some(old) = chunk.remove(&slot) {
            self.memory_bytes -= ENTRY_BYTES + old.len();
        }
        if !title.is_empty() {
            self.memory_bytes += ENTRY_BYTES + title.len();
            chunk.insert(slot, title.to_owned());
        }
        if chunk.is_empty() {
            self.chunks.remove(&(slot / CHUNK_SLOTS));
        }
        self.version = self.version.wrapping_add(1);
    }

    pub(crate) fn starting_at(&self, slot: u32) -> impl Iterator<Item = (&u32, &String)> {
        self.chunks.range(slot / CHUNK_SLOTS..).flat_map(move |(_, chunk)| chunk.range(slot..))
    }

    pub(super) fn freeze(&self) -> Vec<TitleChunk> {
        self.chunks.values().cloned().collect()
    }
}
