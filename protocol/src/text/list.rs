//! The texts of one item as bytes, and the list of them that follows the items.

use std::borrow::Cow;
use std::fmt;

use zerocopy::{FromBytes, IntoBytes};

use super::key::{plain_number, plain_uuid};
use super::kinds::TextKinds;
use super::round::{DropRound, ROUND_LENS};
use super::{BuyerKey, STORED_KEYS_MAX};
use super::{TraceParent, as_name, check_name};
use crate::DecodeError;
use crate::basket::OrderLink;
use crate::limits::{NAME_MAX, NOTE_MAX};

const LENGTHS_LEN: usize = 5;

/// The bit in the length of the note that announces the fifth text.
const HAS_ORDER: u16 = 1 << 15;
const ORDER_MAX: usize = size_of::<OrderLink>() + NAME_MAX;

/// The bit that announces the trace, which ends the entry.
const HAS_TRACE: u16 = 1 << 14;
const TRACE_LEN: usize = size_of::<TraceParent>();

/// The bit that announces the keys.
const HAS_KEYS: u16 = 1 << 13;
const KEYS_LEN_MAX: usize = 1 + STORED_KEYS_MAX * size_of::<BuyerKey>();

/// The bit that announces the round.
const HAS_ROUND: u16 = 1 << 12;
const ROUND_LEN_MAX: usize = 1 + *ROUND_LENS.end();

/// The most bytes of one entry.
pub const TEXTS_LEN_MAX: usize = LENGTHS_LEN
    + 3 * NAME_MAX
    + NOTE_MAX
    + 1
    + ORDER_MAX
    + KEYS_LEN_MAX
    + ROUND_LEN_MAX
    + TRACE_LEN;

/// The texts of one item. An empty text is none. The lengths are within their limits.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct TextFields<'a> {
    pub product: &'a [u8],
    pub user: &'a [u8],
    pub id: &'a [u8],
    pub note: &'a [u8],
    /// An [`OrderLink`], and then the name of its order.
    pub order: &'a [u8],
    /// The order's own keys are first. The ledger adds those of periods.
    pub keys: &'a [BuyerKey],
    /// The round of a drop, which only the ledger chooses.
    pub round: &'a [u8],
    /// It passes from a request to its events. No record stores it, and no repeat compares it.
    pub trace: Option<&'a TraceParent>,
}

impl<'a> TextFields<'a> {
    pub const NONE: Self = Self {
        product: &[],
        user: &[],
        id: &[],
        note: &[],
        order: &[],
        keys: &[],
        round: &[],
        trace: None,
    };

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.product.len() | self.user.len() | self.id.len() | self.note.len() | self.order.len()
            == 0
            && self.keys.len() | self.round.len() == 0
            && self.trace.is_none()
    }

    #[inline]
    #[must_use]
    pub fn without_trace(self) -> Self {
        Self { trace: None, ..self }
    }

    #[inline]
    #[must_use]
    pub fn without_keys(self) -> Self {
        Self { keys: &[], ..self }
    }

    /// What remains when the user is forgotten.
    #[must_use]
    pub fn without_person(self) -> Self {
        Self { user: &[], note: &[], keys: &[], ..self }
    }

    #[inline]
    pub fn encoded_len(&self) -> usize {
        let names_len = self.product.len() + self.user.len() + self.id.len();
        let order_len = self.order.len() + usize::from(!self.order.is_empty());
        let keys_len = size_of_val(self.keys) + usize::from(!self.keys.is_empty());
        let trace_len = self.trace.map_or(0, |_| TRACE_LEN);
        let round_len = self.round.len() + usize::from(!self.round.is_empty());
        LENGTHS_LEN + names_len + self.note.len() + order_len + keys_len + round_len + trace_len
    }

    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        let has_order = if self.order.is_empty() { 0 } else { HAS_ORDER };
        let has_trace = self.trace.map_or(0, |_| HAS_TRACE);
        let has_keys = if self.keys.is_empty() { 0 } else { HAS_KEYS };
        let has_round = if self.round.is_empty() { 0 } else { HAS_ROUND };
        let bits = has_order | has_keys | has_round | has_trace;
        let [low, high] = (self.note.len() as u16 | bits).to_le_bytes();
        let [product, user, id] = [self.product, self.user, self.id].map(|text| text.len() as u8);
        out.extend_from_slice(&[product, user, id, low, high]);
        for text in [self.product, self.user, self.id, self.note] {
            if !text.is_empty() {
                out.extend_from_slice(text);
            }
        }
        if has_order != 0 {
            out.push(self.order.len() as u8);
            out.extend_from_slice(self.order);
        }
        if has_keys != 0 {
            out.push(self.keys.len() as u8);
            out.extend_from_slice(self.keys.as_bytes());
        }
        if has_round != 0 {
            out.push(self.round.len() as u8);
            out.extend_from_slice(self.round);
        }
        if let Some(trace) = self.trace {
            out.extend_from_slice(trace.as_bytes());
        }
    }

    /// Returns the first entry, and the bytes after it. `None` if it is incomplete, or a text is
    /// too long.
    #[inline]
    pub fn decode(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (&[product, user, id, low, high], rest) = bytes.split_first_chunk()?;
        let last_length = u16::from_le_bytes([low, high]);
        let note = usize::from(last_length & !(HAS_ORDER | HAS_KEYS | HAS_ROUND | HAS_TRACE));
        if usize::from(product.max(user).max(id)) > NAME_MAX || note > NOTE_MAX {
            return None;
        }
        let (product, rest) = rest.split_at_checked(product.into())?;
        let (user, rest) = rest.split_at_checked(user.into())?;
        let (id, rest) = rest.split_at_checked(id.into())?;
        let (note, mut rest) = rest.split_at_checked(note)?;
        let mut fields =
            Self { product, user, id, note, order: &[], keys: &[], round: &[], trace: None };
        if last_length & HAS_ORDER != 0 {
            let len = usize::from(*rest.split_off_first()?);
            if !(size_of::<OrderLink>()..=ORDER_MAX).contains(&len) {
                return None;
            }
            fields.order = rest.split_off(..len)?;
        }
        if last_length & HAS_KEYS != 0 {
            let count = usize::from(*rest.split_off_first()?);
            if !(1..=STORED_KEYS_MAX).contains(&count) {
                return None;
            }
            (fields.keys, rest) = <[BuyerKey]>::ref_from_prefix_with_elems(rest, count).ok()?;
        }
        if last_length & HAS_ROUND != 0 {
            let len = usize::from(*rest.split_off_first()?);
            fields.round = rest.split_off(..len).filter(|_| ROUND_LENS.contains(&len))?;
        }
        if last_length & HAS_TRACE != 0 {
            fields.trace = Some(TraceParent::ref_from_bytes(rest.split_off(..TRACE_LEN)?).ok()?);
        }
        Some((fields, rest))
    }

    /// The link of a line of a basket or of a return, and the name of its order.
    #[inline]
    pub fn link(&self) -> Option<(OrderLink, &'a [u8])> {
        OrderLink::split(self.order)
    }

    #[inline]
    fn has_only(&self, allowed: TextKinds) -> bool {
        let present = [self.order, self.note, self.id, self.user, self.product]
            .iter()
            .fold(u8::from(self.trace.is_some()), |bits, text| {
                bits << 1 | u8::from(!text.is_empty())
            });
        present & !allowed.0 == 0
            && (self.round.is_empty() || allowed.0 & TextKinds::ROUND != 0)
            && (self.keys.is_empty() || self.has_valid_keys(allowed))
    }

    /// Only a request that repeats what the ledger has stored can have the keys of periods.
    fn has_valid_keys(&self, allowed: TextKinds) -> bool {
        allowed.0 & TextKinds::KEYS != 0
            && self.keys.iter().all(|key| !key.kind.as_str().is_empty())
            && (allowed.contains(TextKinds::STORED.in_version(3))
                || BuyerKey::are_of_one_order(self.keys))
    }

    /// Recognises most valid texts in one pass over their `entry`: ASCII that is no number or UUID.
    #[inline]
    fn is_plainly_valid(&self, entry: &[u8], allowed: TextKinds) -> bool {
        let names = &entry[LENGTHS_LEN..][..self.product.len() + self.user.len() + self.id.len()];
        let is_no_number = |name: &[u8]| name.is_empty() || !name.iter().all(u8::is_ascii_digit);
        // The highest bit is set for NUL, and for all that is not ASCII.
        names.iter().fold(0, |bits, byte| bits | byte | byte.wrapping_sub(1)) < 128
            && self.has_only(allowed)
            && self.order.is_empty()
            && is_no_number(self.product)
            && is_no_number(self.user)
            && !matches!(self.id.len(), 32 | 36)
    }

    /// Whether a request may have these texts. A number or a UUID belongs into the item, or one
    /// name would have two meanings.
    fn is_valid(&self, allowed: TextKinds) -> bool {
        let is_name = |bytes: &[u8], is_plain: fn(&str) -> bool| {
            bytes.is_empty()
                || as_name(bytes).is_some_and(|text| check_name(text).is_ok() && !is_plain(text))
        };
        self.has_only(allowed)
            && is_name(self.product, |text| plain_number(text).is_some())
            && is_name(self.user, |text| plain_number(text).is_some())
            && is_name(self.id, |text| plain_uuid(text).is_some())
            && self.link().is_none_or(|(_, name)| is_name(name, |text| plain_uuid(text).is_some()))
    }
}

impl fmt::Debug for TextFields<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = f.debug_struct("Texts");
        let texts = [self.product, self.user, self.id, self.note];
        for (name, text) in TextKinds::ALL.names().zip(texts).filter(|(_, text)| !text.is_empty()) {
            out.field(name, &String::from_utf8_lossy(text));
        }
        if let Some((link, name)) = self.link() {
            out.field("order", &(link, String::from_utf8_lossy(name)));
        }
        if !self.keys.is_empty() {
            out.field("keys", &self.keys);
        }
        if let Some(round) = DropRound::from_text(self.round) {
            out.field("round", &round);
        }
        if let Some(trace) = self.trace {
            out.field("trace", trace);
        }
        out.finish()
    }
}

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

    /// Whether any item has buyer keys.
    pub fn has_keys(&self) -> bool {
        (0..self.starts.len()).any(|index| !self.get(index).keys.is_empty())
    }

    /// The list for a reader that knows no buyer keys.
    #[must_use]
    pub fn without_keys(&self) -> Self {
        self.in_version(2).into_owned()
    }

    /// The list for a reader of this version of the protocol. Keys need 3, and rounds 4.
    pub fn in_version(&self, version: u8) -> Cow<'_, Self> {
        let known = TextKinds::ALL.in_version(version);
        let entries = (0..self.starts.len()).map(|index| self.get(index));
        if known == TextKinds::ALL || entries.clone().all(|texts| texts.has_only(known)) {
            return Cow::Borrowed(self);
        }
        let older = entries.map(|texts| TextFields { round: &[], ..texts });
        Cow::Owned(older.map(|it| if version < 3 { it.without_keys() } else { it }).collect())
    }

    /// The size of the entries in bytes, up to the last that has a text.
    pub fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    #[inline]
    pub fn get(&self, index: usize) -> TextFields<'_> {
        let Some(start) = self.starts.get(index) else { return TextFields::NONE };
        TextFields::decode(&self.bytes[*start as usize..]).expect("the entries were checked").0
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
        }
        let mut twice = list.clone();
        twice.append(items.len(), &list);
        assert_eq!(twice, items.into_iter().chain(items).collect());
    }
}
