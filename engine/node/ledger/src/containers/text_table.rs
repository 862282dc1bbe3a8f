//! The texts of the rows of a table, by slot. Rows without texts cost nothing.
//!
//! The texts of one chunk of rows share a buffer, so a reservation needs no allocation of its own.
//! A removed text stays in the buffer until a quarter of it is unused. An image has the texts in
//! the order of their slots, so its bytes do not depend on this.

use std::sync::Arc;

use sluice_protocol::text::{TextFields, TextList};

/// The start of a row that has no texts.
const ABSENT: u32 = u32::MAX;

/// The texts for a table in chunks of `N` rows. A clone shares the chunks.
#[derive(Clone, Default)]
pub(crate) struct TextTable<const N: usize> {
    chunks: Vec<Option<Arc<TextChunk<N>>>>,
}

#[derive(Clone)]
struct TextChunk<const N: usize> {
    starts: [u32; N],
    bytes: Vec<u8>,
    unused: usize,
}

impl<const N: usize> TextChunk<N> {
    #[inline(always)]
    fn get(&self, row: usize) -> TextFields<'_> {
        TextFields::reread(self.bytes.get(self.starts[row] as usize..).unwrap_or_default()).0
    }

    /// Appends the encoded texts of a row.
    #[inline]
    fn copy_entry(&self, row: usize, out: &mut Vec<u8>) {
        let Some(bytes) = self.bytes.get(self.starts[row] as usize..) else {
            return TextFields::NONE.encode(out);
        };
        let (_, rest) = TextFields::reread(bytes);
        out.extend_from_slice(&bytes[..bytes.len() - rest.len()]);
    }

    fn compact(&mut self) {
        let mut bytes = Vec::with_capacity(self.bytes.len() - self.unused);
        for row in 0..N {
            if self.starts[row] != ABSENT {
                let start = bytes.len() as u32;
                self.copy_entry(row, &mut bytes);
                self.starts[row] = start;
            }
        }
        self.bytes = bytes;
        self.unused = 0;
    }
}

impl<const N: usize> TextTable<N> {
    /// Whether no row has ever had texts.
    #[inline]
    pub(crate) fn is_unused(&self) -> bool {
        self.chunks.is_empty()
    }

    #[inline(always)]
    pub(crate) fn get(&self, slot: u32) -> TextFields<'_> {
        match self.chunks.get(slot as usize / N) {
            Some(Some(chunk)) => chunk.get(slot as usize % N),
            _ => TextFields::NONE,
        }
    }

    /// Stores the texts of a row that has none, without their trace.
    pub(crate) fn insert(&mut self, slot: u32, texts: TextFields<'_>) {
        let texts = texts.without_trace();
        if texts.is_empty() {
            return;
        }
        let number = slot as usize / N;
        let row = slot as usize % N;
        if number >= self.chunks.len() {
            self.chunks.resize(number + 1, None);
        }
        let (before, rest) = self.chunks.split_at_mut(number);
        let chunk = Arc::make_mut(rest[0].get_or_insert_with(|| {
            // A shop's texts have similar lengths, so most buffers never grow.
            let len = before.last().and_then(Option::as_ref).map_or(0, |it| it.bytes.len());
            Arc::new(TextChunk { starts: [ABSENT; N], bytes: Vec::with_capacity(len), unused: 0 })
        }));
        if chunk.bytes.capacity() - chunk.bytes.len() < texts.encoded_len() {
            // Doubling would leave a third of the memory unused on average.
            chunk.bytes.reserve_exact(texts.encoded_len() * (N / 8).max(1));
        }
        chunk.starts[row] = chunk.bytes.len() as u32;
        texts.encode(&mut chunk.bytes);
    }

    #[inline]
    pub(crate) fn remove(&mut self, slot: u32) {
        let number = slot as usize / N;
        let row = slot as usize % N;
        if matches!(self.chunks.get(number), Some(Some(chunk)) if chunk.starts[row] != ABSENT) {
            self.remove_existing(number, row);
        }
    }

    fn remove_existing(&mut self, number: usize, row: usize) {
        let chunk = Arc::make_mut(self.chunks[number].as_mut().expect("the row has texts"));
        chunk.unused += chunk.get(row).encoded_len();
        chunk.starts[row] = ABSENT;
        if chunk.unused == chunk.bytes.len() {
            self.chunks[number] = None;
        } else if chunk.unused > chunk.bytes.len() / 4 {
            chunk.compact();
        }
    }

    /// The most bytes in the appendix for the chunk with this slot.
    pub(crate) fn appendix_len_max(&self, slot: u32) -> usize {
        let chunk = self.chunks.get(slot as usize / N).and_then(Option::as_ref);
        chunk.map_or(0, |chunk| chunk.bytes.len() + N * TextFields::NONE.encoded_len())
    }

    /// Writes the appendix of the section with `rows` rows from the slot `first` on. The table then
    /// drops these texts, so that the ledger need not copy them before a change.
    pub(crate) fn take_appendix(&mut self, first: u32, rows: usize, out: &mut Vec<u8>) {
        if let Some(chunk) = self.chunks.get_mut(first as usize / N).and_then(Option::take) {
            (0..rows).for_each(|row| chunk.copy_entry(row, out));
        }
    }

    /// Drops the texts of the chunk with this slot.
    pub(crate) fn release(&mut self, slot: u32) {
        self.chunks.get_mut(slot as usize / N).map(Option::take);
    }

    /// Adds the appendix of a section. Returns `false` unless an image could have it.
    pub(crate) fn load(&mut self, first: u32, rows: usize, appendix: &[u8]) -> bool {
        let Ok(list) = TextList::decode(appendix, rows) else { return false };
        if !list.is_empty() {
            if (0..rows).any(|row| list.get(row).trace.is_some()) {
                return false;
            }
            (first..).zip(0..rows).for_each(|(slot, row)| self.insert(slot, list.get(row)));
        }
        list.is_empty() == appendix.is_empty()
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let chunks = self.chunks.iter().flatten();
        chunks.map(|chunk| (size_of::<TextChunk<N>>() + chunk.bytes.capacity()) as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_survive_the_removal_of_others_and_a_clone_does_not_change() {
        let texts = |id| TextFields { id, ..TextFields::NONE };
        let mut table = TextTable::<4>::default();
        for (slot, id) in [(0, &b"a"[..]), (1, b"bb"), (3, b"ccc"), (9, b"d")] {
            table.insert(slot, texts(id));
        }
        let frozen = table.clone();
        table.remove(1);
        table.remove(0);
        table.insert(1, texts(b"e"));
        let ids = |table: &TextTable<4>| [0, 1, 3, 5, 9].map(|slot| table.get(slot).id.to_vec());
        assert_eq!(ids(&table), ["", "e", "ccc", "", "d"].map(Vec::from));
        assert_eq!(ids(&frozen), ["a", "bb", "ccc", "", "d"].map(Vec::from));
        [1, 3, 9].into_iter().for_each(|slot| table.remove(slot));
        assert_eq!(table.memory_bytes(), 0);
    }
}
