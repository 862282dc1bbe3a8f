//! Finds names by their beginning, in any letter case.
//!
//! The names lie in sorted *segments*, which never change. New names form a new segment, and two
//! segments of similar size are merged. So a search is one binary search in each of a few dozen
//! segments, and shares no lock with the writer.

use std::cmp::Ordering;
use std::fmt::{Display, Write};
use std::sync::Arc;

/// More new names are sorted at once only if they still fit into the cache of the processor.
const NEW_BYTES_MAX: usize = 512 << 10;

/// A name without letter case, and its own spelling if that differs.
type NameEntry<'a> = (&'a [u8], &'a [u8]);

/// Each entry is one byte with the length of its spelling, the spelling, and the folded name.
#[derive(Debug, Default)]
struct NameSegment {
    bytes: Vec<u8>,
    /// Where each entry ends.
    ends: Vec<u32>,
}

/// Names in the order of their arrival.
#[derive(Debug, Default)]
pub(super) struct NewNames {
    unsorted: NameSegment,
    scratch: String,
}

/// All names of one kind. A clone shares them.
#[derive(Clone, Debug, Default)]
pub(crate) struct NameShelf {
    /// The oldest comes first.
    segments: Vec<Arc<NameSegment>>,
    has_forgotten: bool,
}

impl NewNames {
    /// A name has at most 128 bytes.
    pub(super) fn push(&mut self, name: &str) {
        fold_into(name, &mut self.scratch);
        let spelling = if self.scratch == name { "" } else { name };
        self.unsorted.push((self.scratch.as_bytes(), spelling.as_bytes()));
    }

    /// Lets [`NameShelf::look_up`] find a name by another text.
    pub(super) fn push_alias(&mut self, alias: &str, name: &str) {
        fold_into(alias, &mut self.scratch);
        self.unsorted.push((self.scratch.as_bytes(), name.as_bytes()));
    }

    /// Numbers and UUIDs have no capitals.
    pub(super) fn push_number(&mut self, number: impl Display) {
        self.scratch.clear();
        write!(self.scratch, "{number}").expect("a string takes all text");
        self.unsorted.push((self.scratch.as_bytes(), &[]));
    }

    pub(super) fn is_large(&self, segment_bytes_max: usize) -> bool {
        self.unsorted.bytes.len() >= NEW_BYTES_MAX.min(segment_bytes_max)
    }
}

impl NameShelf {
    /// Up to `limit` names, in the order of the alphabet. So an equal name comes first.
    pub(crate) fn find(&self, beginning: &str, limit: usize) -> Vec<String> {
        let mut wanted = String::new();
        fold_into(beginning, &mut wanted);
        let wanted = wanted.as_bytes();
        let mut found = Vec::new();
        for segment in &self.segments {
            let entries = (segment.first_from(wanted)..segment.len()).map(|nth| segment.get(nth));
            found.extend(entries.take(limit).take_while(|(folded, _)| folded.starts_with(wanted)));
        }
        found.sort_unstable();
        found.dedup();
        let spell = |(folded, spelling): NameEntry<'_>| {
            String::from_utf8_lossy(if spelling.is_empty() { folded } else { spelling })
                .into_owned()
        };
        found.into_iter().take(limit).map(spell).collect()
    }

    /// The names that have exactly this alias, in any letter case.
    pub(crate) fn look_up(&self, alias: &str) -> Vec<String> {
        let mut wanted = String::new();
        fold_into(alias, &mut wanted);
        let wanted = wanted.as_bytes();
        let entries = self.segments.iter().flat_map(|segment| {
            let entries = (segment.first_from(wanted)..segment.len()).map(|nth| segment.get(nth));
            entries.take_while(|(folded, _)| *folded == wanted)
        });
        entries.map(|(_, name)| String::from_utf8_lossy(name).into_owned()).collect()
    }

    /// Whether names were dropped because of the limit of memory.
    pub(crate) fn has_forgotten(&self) -> bool {
        self.has_forgotten
    }

    pub(super) fn add(&mut self, new: NewNames, segment_bytes_max: usize) {
        let NewNames { unsorted, .. } = new;
        if unsorted.len() == 0 {
            return;
        }
        let mut segment = unsorted.sorted();
        while let Some(older) = self.segments.pop_if(|older| {
            older.bytes() <= 2 * segment.bytes()
                && older.bytes() + segment.bytes() <= segment_bytes_max
        }) {
            segment = older.merged(&segment);
        }
        self.segments.push(Arc::new(segment));
    }

    pub(super) fn remove(&mut self, name: &str) {
        let mut folded = String::new();
        fold_into(name, &mut folded);
        let removed = (folded.as_bytes(), if folded == name { &[] } else { name.as_bytes() });
        for segment in &mut self.segments {
            let similar =
                (segment.first_from(removed.0)..segment.len()).map(|nth| segment.get(nth));
            if similar.take_while(|entry| entry.0 == removed.0).any(|entry| entry == removed) {
                let mut kept = NameSegment::with_room_for(&[segment]);
                let entries = (0..segment.len()).map(|nth| segment.get(nth));
                entries.filter(|entry| *entry != removed).for_each(|entry| kept.push(entry));
                *segment = Arc::new(kept);
            }
        }
    }

    pub(super) fn forget_oldest(&mut self) {
        self.segments.remove(0);
        self.has_forgotten = true;
    }

    pub(super) fn bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.bytes()).sum()
    }
}

impl NameSegment {
    fn with_room_for(parts: &[&Self]) -> Self {
        let bytes = Vec::with_capacity(parts.iter().map(|part| part.bytes.len()).sum());
        Self { bytes, ends: Vec::with_capacity(parts.iter().map(|part| part.len()).sum()) }
    }

    fn len(&self) -> usize {
        self.ends.len()
    }

    fn bytes(&self) -> usize {
        self.bytes.capacity() + self.ends.capacity() * size_of::<u32>()
    }

    fn get(&self, nth: usize) -> NameEntry<'_> {
        let start = nth.checked_sub(1).map_or(0, |before| self.ends[before] as usize);
        let texts = &self.bytes[start + 1..self.ends[nth] as usize];
        let (spelling, folded) = texts.split_at(self.bytes[start].into());
        (folded, spelling)
    }

    fn push(&mut self, (folded, spelling): NameEntry<'_>) {
        self.bytes.push(u8::try_from(spelling.len()).expect("the protocol limits names"));
        self.bytes.extend_from_slice(spelling);
        self.bytes.extend_from_slice(folded);
        self.ends.push(u32::try_from(self.bytes.len()).expect("the settings limit a segment"));
    }

    /// The position of the first name that is not before `folded`.
    fn first_from(&self, folded: &[u8]) -> usize {
        let mut range = 0..self.len();
        while !range.is_empty() {
            let middle = range.start + range.len() / 2;
            match self.get(middle).0 < folded {
                true => range.start = middle + 1,
                false => range.end = middle,
            }
        }
        range.start
    }

    fn sorted(&self) -> Self {
        let mut entries: Vec<_> = (0..self.len()).map(|nth| self.get(nth)).collect();
        entries.sort_unstable();
        entries.dedup();
        let mut sorted = Self::with_room_for(&[self]);
        entries.into_iter().for_each(|entry| sorted.push(entry));
        sorted.shrunk()
    }

    fn merged(&self, other: &Self) -> Self {
        let mut merged = Self::with_room_for(&[self, other]);
        let mut own = (0..self.len()).map(|nth| self.get(nth)).peekable();
        let mut others = (0..other.len()).map(|nth| other.get(nth)).peekable();
        while let (Some(left), Some(right)) = (own.peek().copied(), others.peek().copied()) {
            let order = left.cmp(&right);
            merged.push(if order == Ordering::Greater { right } else { left });
            own.next_if(|_| order != Ordering::Greater);
            others.next_if(|_| order != Ordering::Less);
        }
        own.chain(others).for_each(|entry| merged.push(entry));
        merged.shrunk()
    }

    fn shrunk(mut self) -> Self {
        self.bytes.shrink_to_fit();
        self.ends.shrink_to_fit();
        self
    }
}

/// The way through capitals makes `ß` equal to `ss`, and `ς` to `σ`.
fn fold_into(name: &str, folded: &mut String) {
    folded.clear();
    if name.is_ascii() {
        folded.push_str(name);
        return folded.make_ascii_lowercase();
    }
    let capitals = name.chars().flat_map(char::to_lowercase).flat_map(char::to_uppercase);
    folded.extend(capitals.flat_map(char::to_lowercase));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn shelve(shelf: &mut NameShelf, names: &[impl AsRef<str>]) {
        let mut new = NewNames::default();
        names.iter().for_each(|name| new.push(name.as_ref()));
        shelf.add(new, 2000);
    }

    #[test]
    fn letter_case_does_not_matter_in_any_script() {
        let mut shelf = NameShelf::default();
        shelve(&mut shelf, &["Ann@x.de", "ann@x.de", "Straße-1", "ΟΔΟΣ-7", "Ärger", "李雷"]);
        assert_eq!(shelf.find("ANN", 9), ["ann@x.de", "Ann@x.de"]);
        for (beginning, name) in [
            ("STRASS", "Straße-1"),
            ("STRAẞ", "Straße-1"),
            ("οδος", "ΟΔΟΣ-7"),
            ("äR", "Ärger"),
            ("李", "李雷"),
        ] {
            assert_eq!(shelf.find(beginning, 9), [name]);
        }
        assert!(shelf.find("nn", 9).is_empty());
    }

    #[test]
    fn a_search_finds_what_a_sorted_list_of_all_names_has() {
        let mut random = fastrand::Rng::with_seed(7);
        let mut name = |len_max| -> String {
            (0..random.usize(1..=len_max))
                .map(|_| random.choice(['a', 'B', 'b', '1', 'Ü']).unwrap())
                .collect()
        };
        let mut shelf = NameShelf::default();
        let mut all = BTreeSet::new();
        for round in 0..150 {
            let names: Vec<_> = (0..round % 30).map(|_| name(6)).collect();
            shelve(&mut shelf, &names);
            all.extend(
                names.into_iter().map(|it| (it.to_lowercase(), it.to_lowercase() != it, it)),
            );
            let beginning = name(3);
            let expected = all.iter().filter(|it| it.0.starts_with(&beginning.to_lowercase()));
            let expected: Vec<_> = expected.take(12).map(|it| it.2.as_str()).collect();
            assert_eq!(shelf.find(&beginning, 12), expected, "{beginning}");
        }
        assert!((5..40).contains(&shelf.segments.len()), "{}", shelf.segments.len());
    }
}
