//! The texts of one item as bytes.

use std::fmt;

use zerocopy::{FromBytes, IntoBytes};

use super::key::{plain_number, plain_uuid};
use super::kinds::TextKinds;
use super::payment::{PAYMENT_LENS, PaymentText};
use super::round::{DropRound, ROUND_LENS};
use super::{BuyerKey, STORED_KEYS_MAX};
use super::{TraceParent, as_name, check_name};
use crate::basket::OrderLink;
use crate::limits::{NAME_MAX, NOTE_MAX};

pub(super) const LENGTHS_LEN: usize = 5;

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

/// The bit that announces the payment.
const HAS_PAYMENT: u16 = 1 << 11;
const PAYMENT_LEN_MAX: usize = 1 + *PAYMENT_LENS.end();

const ALL_BITS: u16 = HAS_ORDER | HAS_KEYS | HAS_ROUND | HAS_PAYMENT | HAS_TRACE;

/// The most bytes of one entry.
pub const TEXTS_LEN_MAX: usize = LENGTHS_LEN
    + 3 * NAME_MAX
    + NOTE_MAX
    + 1
    + ORDER_MAX
    + KEYS_LEN_MAX
    + ROUND_LEN_MAX
    + PAYMENT_LEN_MAX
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
    /// A [`PaymentText`], which only the ledger chooses, or the mark of an order by staff.
    pub payment: &'a [u8],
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
        payment: &[],
        trace: None,
    };

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.product.len() | self.user.len() | self.id.len() | self.note.len() | self.order.len()
            == 0
            && self.keys.len() | self.round.len() | self.payment.len() == 0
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
        let payment_len = self.payment.len() + usize::from(!self.payment.is_empty());
        let announced_len = order_len + keys_len + round_len + payment_len + trace_len;
        LENGTHS_LEN + names_len + self.note.len() + announced_len
    }

    #[inline]
    pub fn encode(&self, out: &mut Vec<u8>) {
        let has_order = if self.order.is_empty() { 0 } else { HAS_ORDER };
        let has_trace = self.trace.map_or(0, |_| HAS_TRACE);
        let has_keys = if self.keys.is_empty() { 0 } else { HAS_KEYS };
        let has_round = if self.round.is_empty() { 0 } else { HAS_ROUND };
        let has_payment = if self.payment.is_empty() { 0 } else { HAS_PAYMENT };
        let bits = has_order | has_keys | has_round | has_payment | has_trace;
        let [low, high] = (self.note.len() as u16 | bits).to_le_bytes();
        let Self { product, user, id, note, .. } = *self;
        out.extend_from_slice(&[product.len() as u8, user.len() as u8, id.len() as u8, low, high]);
        out.extend_from_slice(product);
        out.extend_from_slice(user);
        out.extend_from_slice(id);
        if !note.is_empty() {
            out.extend_from_slice(note);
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
        if has_payment != 0 {
            out.push(self.payment.len() as u8);
            out.extend_from_slice(self.payment);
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
        let note = usize::from(last_length & !ALL_BITS);
        if usize::from(product.max(user).max(id)) > NAME_MAX || note > NOTE_MAX {
            return None;
        }
        let (product, rest) = rest.split_at_checked(product.into())?;
        let (user, rest) = rest.split_at_checked(user.into())?;
        let (id, rest) = rest.split_at_checked(id.into())?;
        let (note, mut rest) = rest.split_at_checked(note)?;
        let mut fields = Self { product, user, id, note, ..Self::NONE };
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
        if last_length & HAS_PAYMENT != 0 {
            let len = usize::from(*rest.split_off_first()?);
            fields.payment = rest.split_off(..len).filter(|_| PAYMENT_LENS.contains(&len))?;
        }
        if last_length & HAS_TRACE != 0 {
            fields.trace = Some(TraceParent::ref_from_bytes(rest.split_off(..TRACE_LEN)?).ok()?);
        }
        Some((fields, rest))
    }

    /// Like [`Self::decode`], for an entry that was checked or written before. No bytes are no
    /// texts. It cannot fail, so the compiler leaves out the fields that the caller does not use.
    #[inline(always)]
    pub fn reread(bytes: &'a [u8]) -> (Self, &'a [u8]) {
        let Some((&[product, user, id, low, high], mut rest)) = bytes.split_first_chunk() else {
            return (Self::NONE, &[]);
        };
        let bits = u16::from_le_bytes([low, high]);
        let product = take_text(&mut rest, product.into());
        let user = take_text(&mut rest, user.into());
        let id = take_text(&mut rest, id.into());
        let note = take_text(&mut rest, (bits & !ALL_BITS).into());
        let mut fields = Self { product, user, id, note, ..Self::NONE };
        if bits & HAS_ORDER != 0 {
            fields.order = take_counted(&mut rest, 1);
        }
        if bits & HAS_KEYS != 0 {
            let keys = take_counted(&mut rest, size_of::<BuyerKey>());
            fields.keys = <[BuyerKey]>::ref_from_bytes(keys).unwrap_or_default();
        }
        if bits & HAS_ROUND != 0 {
            fields.round = take_counted(&mut rest, 1);
        }
        if bits & HAS_PAYMENT != 0 {
            fields.payment = take_counted(&mut rest, 1);
        }
        if bits & HAS_TRACE != 0 {
            fields.trace = TraceParent::ref_from_bytes(take_text(&mut rest, TRACE_LEN)).ok();
        }
        (fields, rest)
    }

    /// The link of a line of a cart or of a return, and the name of its order.
    #[inline]
    pub fn link(&self) -> Option<(OrderLink, &'a [u8])> {
        OrderLink::split(self.order)
    }

    #[inline]
    pub fn payment_text(&self) -> Option<PaymentText<'a>> {
        PaymentText::split(self.payment).map(|(text, _)| text)
    }

    /// These texts without what the ledger has appended to the payment for itself.
    #[inline]
    #[must_use]
    pub fn for_clients(self) -> Self {
        let Some((_, own)) = PaymentText::split(self.payment) else { return self };
        Self { payment: &self.payment[..self.payment.len() - own.len()], ..self }
    }

    #[inline]
    pub(super) fn has_only(&self, allowed: TextKinds) -> bool {
        let present = [self.order, self.note, self.id, self.user, self.product]
            .iter()
            .fold(u16::from(self.trace.is_some()), |bits, text| {
                bits << 1 | u16::from(!text.is_empty())
            });
        present & !allowed.0 == 0
            && (self.round.is_empty() || allowed.0 & TextKinds::ROUND != 0)
            && (self.payment.is_empty()
                || (allowed.0 & TextKinds::PAYMENT != 0
                    && (PaymentText::checked(self.payment).is_some()
                        || self.staff_reason().is_some())))
            && (self.keys.is_empty() || self.has_valid_keys(allowed))
    }

    /// Only a request that repeats what the ledger has stored can have the keys of periods.
    fn has_valid_keys(&self, allowed: TextKinds) -> bool {
        allowed.0 & TextKinds::KEYS != 0
            && self.keys.iter().all(|key| !key.kind.as_str().is_empty())
            && (allowed.contains(TextKinds::STORED_WITH_KEYS)
                || BuyerKey::are_of_one_order(self.keys))
    }

    /// Recognises most valid texts in one pass over their `entry`: ASCII that is no number or UUID.
    #[inline]
    pub(super) fn is_plainly_valid(&self, entry: &[u8], allowed: TextKinds) -> bool {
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
    pub(super) fn is_valid(&self, allowed: TextKinds) -> bool {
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

#[inline]
fn take_text<'a>(rest: &mut &'a [u8], len: usize) -> &'a [u8] {
    let (text, after) = rest.split_at(len.min(rest.len()));
    *rest = after;
    text
}

/// Takes a byte with a count, and as many elements.
#[inline]
fn take_counted<'a>(rest: &mut &'a [u8], element_len: usize) -> &'a [u8] {
    let count = rest.split_off_first().copied().unwrap_or(0);
    take_text(rest, usize::from(count).saturating_mul(element_len))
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
        if let Some(PaymentText { reference, id }) = self.payment_text() {
            out.field("payment", &(reference, String::from_utf8_lossy(id)));
        }
        if let Some(reason) = self.staff_reason() {
            out.field("staff_reason", &reason);
        }
        if let Some(trace) = self.trace {
            out.field("trace", trace);
        }
        out.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_readers_return_each_combination_of_texts() {
        let source: Vec<u8> = (0..=u8::MAX).cycle().take(TEXTS_LEN_MAX).collect();
        for present in 0..1_u16 << 9 {
            let text =
                |nth: usize, len: usize| &source[nth..][..len * usize::from(present >> nth & 1)];
            let texts = TextFields {
                product: text(0, 1),
                user: text(1, NAME_MAX),
                id: text(2, 7),
                note: text(3, NOTE_MAX),
                order: text(4, ORDER_MAX),
                keys: <[BuyerKey]>::ref_from_bytes(text(5, KEYS_LEN_MAX - 1)).unwrap(),
                round: text(6, *ROUND_LENS.start()),
                payment: text(7, *PAYMENT_LENS.end()),
                trace: TraceParent::ref_from_bytes(text(8, TRACE_LEN)).ok(),
            };
            let mut bytes = Vec::new();
            texts.encode(&mut bytes);
            bytes.extend_from_slice(b"next");
            assert_eq!(TextFields::reread(&bytes), (texts, &b"next"[..]));
            assert_eq!(TextFields::decode(&bytes), Some((texts, &b"next"[..])));
        }
    }
}
