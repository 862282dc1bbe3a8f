//! The list of texts that follows the items.

use std::fmt;

use super::fields::{LENGTHS_LEN, TextFields};
use super::kinds::TextKinds;
use crate::DecodeError;

/// The texts of consecutive items. It needs no memory while no item has a text.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TextList {
    bytes: Vec<u8>,
    /// Where each entry starts. The last entry has a text, and later items have no entry.
    starts: Vec<u32>,
}

impl TextList {
    pub const fn new() -> Self {
        Self { bytes: Vec::new(), starts: Vec::new() }
    }

    /// Reads the texts of `count` items. No bytes mean that no item has a text.
    ///
    /// # Errors
    /// [`DecodeError::BadText`] unless the bytes are exactly that many entries.
    #[inline]
    pub fn decode(bytes: &[u8], count: usize) -> Result<Self, DecodeError> {
        if bytes.is_empty() { Ok(Self::new()) } else { Self::decode_entries(bytes, count) }
    }

    fn decode_entries(bytes: &[u8], count: usize) -> Result<Self, DecodeError> {
        let mut starts = Vec::with_capacity(count.min(bytes.len()));
        let mut rest = bytes;
        let mut entries = 0;
        let mut len = 0;
        while starts.len() < count {
            starts.push((bytes.len() - rest.len()) as u32);
            let (fields, after) = TextFields::decode(rest).ok_or(DecodeError::BadText)?;
            rest = after;
            if !fields.is_empty() {
                entries = starts.len();
                len = bytes.len() - rest.len();
            }
        }
        starts.truncate(entries);
        rest.is_empty()
            .then(|| Self { bytes: bytes[..len].into(), starts })
            .ok_or(DecodeError::BadText)
    }

    /// Checks the texts of a request.
    ///
    /// # Errors
    /// [`DecodeError::BadText`] if one is not `allowed`, or cannot be a name.
    #[inline]
    pub fn check(&self, allowed: TextKinds) -> Result<(), DecodeError> {
        let is_valid = self.starts.iter().enumerate().all(|(index, start)| {
            let texts = self.get(index);
            let entry = &self.bytes[*start as usize..];
            texts.is_plainly_valid(entry, allowed) || texts.is_valid(allowed)
        });
        is_valid.then_some(()).ok_or(DecodeError::BadText)
    }

    /// Whether no item has a text.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// The size of the entries in bytes, up to the last that has a text.
    pub fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    #[inline(always)]
    pub fn get(&self, index: usize) -> TextFields<'_> {
        let Some(start) = self.starts.get(index) else { return TextFields::NONE };
        TextFields::reread(&self.bytes[*start as usize..]).0
    }

    /// The entries of these items. Those of neighbours are one slice, so a frame is copied at once.
    pub fn encoded<'a>(&'a self, indexes: &'a [u16]) -> impl Iterator<Item = &'a [u8]> {
        let start = |index: u16| self.starts.get(usize::from(index)).map(|start| *start as usize);
        let runs =
            indexes.chunk_by(move |index, next| index + 1 == *next && start(*next).is_some());
        runs.map(move |run| match (start(run[0]), start(run[run.len() - 1] + 1)) {
            (Some(first), end) => &self.bytes[first..end.unwrap_or(self.bytes.len())],
            (None, _) => &[0; LENGTHS_LEN],
        })
    }

    /// A list in which the items with these ascending indexes have the entries from `first` on.
    #[must_use]
    pub fn spread(&self, first: usize, indexes: &[u16]) -> Self {
        let start = |nth: usize| self.starts.get(nth).map_or(self.bytes.len(), |it| *it as usize);
        let bytes = Vec::with_capacity(start(first + indexes.len()) - start(first));
        let mut list = Self { bytes, starts: Vec::with_capacity(indexes.len()) };
        for (nth, index) in (first..).zip(indexes) {
            let entry = &self.bytes[start(nth)..start(nth + 1)];
            if entry.len() > LENGTHS_LEN {
                list.pad_to((*index).into());
                list.starts.push(list.bytes.len() as u32);
                list.bytes.extend_from_slice(entry);
            }
        }
        list
    }

    /// Moves the entries to a list without spare memory. This one keeps its memory for the next.
    pub fn take_exact(&mut self) -> Self {
        let taken = self.clone();
        self.bytes.clear();
        self.starts.clear();
        taken
    }

    /// Sets the texts of an item.
    ///
    /// # Panics
    /// If this item or a later one has texts already.
    #[inline]
    pub fn set(&mut self, index: usize, fields: TextFields<'_>) {
        if fields.is_empty() {
            return;
        }
        self.pad_to(index);
        self.starts.push(self.bytes.len() as u32);
        fields.encode(&mut self.bytes);
    }

    #[inline]
    fn pad_to(&mut self, index: usize) {
        assert!(index >= self.starts.len(), "texts are added in the order of their items");
        while self.starts.len() < index {
            self.starts.push(self.bytes.len() as u32);
            self.bytes.extend_from_slice(&[0; LENGTHS_LEN]);
        }
    }

    /// Appends the texts of `other`, whose first item has this index.
    pub fn append(&mut self, index: usize, other: &Self) {
        if !other.is_empty() {
            self.pad_to(index);
            self.starts.extend(other.starts.iter().map(|start| start + self.bytes.len() as u32));
            self.bytes.extend_from_slice(&other.bytes);
        }
    }

    /// Gives the items that have no texts those which they have in `other`.
    #[inline]
    pub fn merge(&mut self, other: Self) {
        if self.is_empty() {
            *self = other;
        } else if !other.is_empty() {
            let either =
                |nth| if self.get(nth).is_empty() { other.get(nth) } else { self.get(nth) };
            *self = (0..self.starts.len().max(other.starts.len())).map(either).collect();
        }
    }

    /// Appends the entries of `count` items, also if none has a text.
    pub fn encode(&self, count: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.bytes);
        out.resize(out.len() + (count - self.starts.len()) * LENGTHS_LEN, 0);
    }
}

impl<'a> FromIterator<TextFields<'a>> for TextList {
    fn from_iter<I: IntoIterator<Item = TextFields<'a>>>(items: I) -> Self {
        let mut list = Self::new();
        items.into_iter().enumerate().for_each(|(index, fields)| list.set(index, fields));
        list
    }
}

impl fmt::Debug for TextList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries((0..self.starts.len()).map(|index| self.get(index))).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quick_check_agrees_with_the_full_one() {
        let uuid = b"7c9e6679742540de944b000000000000";
        let names: [&[u8]; 10] =
            [b"", b"a", b"12", b"012", b"1a", b"a\0", b"\xc3", b"\xa4", b"\x80", uuid];
        for nth in 0..1000 {
            let [product, user, id] = [nth / 100, nth / 10, nth].map(|nth| names[nth % 10]);
            let texts = TextFields { product, user, id, ..TextFields::NONE };
            for allowed in [TextKinds::USER, TextKinds::ALL] {
                let is_accepted = TextList::from_iter([texts]).check(allowed).is_ok();
                assert_eq!(is_accepted, texts.is_valid(allowed), "{texts:?}");
            }
        }
    }

    #[test]
    fn copied_entries_equal_those_that_are_encoded_one_by_one() {
        let items = ["", "a", "bb", "", "c", "", ""]
            .map(|id| TextFields { id: id.as_bytes(), ..TextFields::NONE });
        let list = TextList::from_iter(items);
        for chosen in 0..128 {
            let indexes: Vec<u16> = (0..7).filter(|index| chosen >> index & 1 == 1).collect();
            let mut expected = Vec::new();
            indexes.iter().for_each(|index| items[usize::from(*index)].encode(&mut expected));
            assert_eq!(list.encoded(&indexes).collect::<Vec<_>>().concat(), expected);
            for first in 0..items.len() {
                let mut spread = TextList::new();
                for (index, texts) in indexes.iter().zip(&items[first..]) {
                    spread.set((*index).into(), *texts);
                }
                assert_eq!(list.spread(first, &indexes), spread);
            }
        }
        let mut twice = list.clone();
        twice.append(items.len(), &list);
        assert_eq!(twice, items.into_iter().chain(items).collect());
    }
}
