//! The records that end at a time of their own: refunds, and the returns of purchases.
//!
//! The row of a refund has no product and is in no list. Its key is a hash of its cart and its
//! payment, which no id of a client finds. It outlasts the hold that was paid for, so it has the
//! user and the name of this order, and its goods in place of a note. Only the books read these.

use sluice_protocol::folded::hash_words;
use sluice_protocol::limits::NOTE_MAX;
use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationState, Texts};

use super::ending_index::Endings;
use super::lookup_index::FilterProbe;
use super::row::{IdPayload, IdUse, OutcomeRecord};
use super::table::Orders;
use crate::containers::NO_ROW;

/// The key of a refund. It is part of the format.
pub(crate) fn refund_key(payment: PaymentText<'_>) -> u128 {
    let cart = payment.reference.cart().0;
    let mut words = vec![cart as u64, (cart >> 64) as u64, payment.id.len() as u64];
    let word = |bytes: &[u8]| bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    words.extend(payment.id.chunks(8).map(word));
    hash_words(&words)
}

/// An ordered portion of the hold of a refund.
pub(crate) struct RefundedItem<'a> {
    /// The slot of its product.
    pub(crate) product: u32,
    pub(crate) units: u32,
    pub(crate) round: &'a [u8],
}

/// Stands in place of the length of a round, for that of the item before.
const SAME_ROUND: u8 = u8::MAX;

impl<'a> RefundedItem<'a> {
    /// The items in the note of a refund, and the number of those that had no space there.
    pub(crate) fn read_all(note: &'a [u8]) -> (Vec<Self>, usize) {
        let Some((count, mut rest)) = note.split_first() else { return (Vec::new(), 0) };
        let mut round = &[][..];
        let items = Vec::from_iter(std::iter::from_fn(|| {
            let mut number = || Some(u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?));
            let [product, units] = [number()?, number()?];
            match *rest.split_off_first()? {
                SAME_ROUND => {}
                len => round = rest.split_off(..len.into())?,
            }
            Some(Self { product, units, round })
        }));
        let omitted = usize::from(*count).saturating_sub(items.len());
        (items, omitted)
    }

    /// The first item of each round comes first, so that each drop finds the refund.
    fn write_all(mut items: Vec<Self>) -> Vec<u8> {
        items.sort_by_key(|item| item.round);
        let rounds = || items.chunk_by(|item, next| item.round == next.round);
        let sorted = rounds().map(|all| &all[0]).chain(rounds().flat_map(|all| &all[1..]));
        let mut note = vec![u8::try_from(items.len()).unwrap_or(u8::MAX)];
        let mut round = &[][..];
        for item in sorted {
            let end = note.len();
            note.extend([item.product, item.units].into_iter().flat_map(u32::to_le_bytes));
            if std::mem::replace(&mut round, item.round) == item.round {
                note.push(SAME_ROUND);
            } else {
                note.push(round.len() as u8);
                note.extend(round);
            }
            if note.len() > NOTE_MAX {
                note.truncate(end);
                break;
            }
        }
        note
    }
}

impl OutcomeRecord {
    fn refund(
        payment: PaymentText<'_>,
        cause: RefundCause,
        user: u64,
        sequence: u64,
        time_ms: u64,
    ) -> Self {
        let id = refund_key(payment);
        let quantity = cause as u32;
        let payload = IdPayload { kind: IdUse::Refund, id, product: 0, user, quantity };
        Self::new(&payload, ReservationState::Applied, NO_ROW, sequence, time_ms)
    }

    pub(crate) fn refund_cause(&self) -> Option<RefundCause> {
        RefundCause::from_byte(self.quantity.try_into().ok()?)
    }

    /// Whether a loaded refund has only the fields and the texts of one.
    pub(crate) fn is_valid_refund(&self, texts: TextFields<'_>) -> bool {
        let parts = PaymentText::split(texts.payment).zip(self.refund_cause());
        parts.is_some_and(|((payment, end), cause)| {
            *self == Self::refund(payment, cause, self.user, self.sequence, self.time_ms)
                && end.len() == size_of::<u64>()
                && texts.keys.is_empty()
                && TextFields { payment: &[], id: &[], ..texts.without_person() }.is_empty()
        })
    }
}

impl Orders {
    pub(crate) fn endings(&self) -> &Endings {
        &self.endings
    }

    /// Whether refunds are more than an eighth of all records. An honest shop has far fewer, and
    /// keeps them however short its memory is.
    pub(crate) fn has_surplus_refunds(&self) -> bool {
        self.endings.refunds() > (self.len() + self.folded_portions()) / 8
    }

    #[inline]
    pub(crate) fn find_refund(&self, payment: PaymentText<'_>) -> Option<&OutcomeRecord> {
        if self.endings.refunds() == 0 {
            return None;
        }
        self.find_row(refund_key(payment), OutcomeRecord::is_refund).map(|slot| self.get(slot))
    }

    /// Returns its slot. `paid` is the head of what was paid for. The caller sets its end.
    pub(crate) fn insert_refund(
        &mut self,
        payment: PaymentText<'_>,
        cause: RefundCause,
        paid: Option<u32>,
        sequence: u64,
        time_ms: u64,
    ) -> u32 {
        let mark = TextFields { payment: &payment.to_text(), ..TextFields::NONE };
        let texts = paid.map_or(mark.into(), |head| {
            let items = self.order(head).ordered_portions().map(|it| RefundedItem {
                product: it.row.product,
                units: it.row.quantity,
                round: self.texts.get(it.slot).round,
            });
            let note = &RefundedItem::write_all(items.collect());
            let user = self.portion(head).user_text();
            Texts::from(TextFields { user, id: self.order_name(head), note, ..mark })
        });
        let user = paid.map_or(0, |head| self.get(head).user);
        let slot = self.insert(OutcomeRecord::refund(payment, cause, user, sequence, time_ms));
        self.add_texts(slot, texts.fields());
        slot
    }

    /// Removes the name of a user from the refunds, and returns how many had it.
    pub(crate) fn erase_name_in_refunds(&mut self, user: u64) -> u64 {
        let has_name = |slot: &u32| {
            let row = self.get(*slot);
            row.is_refund() && row.user == user && !self.texts.get(*slot).user.is_empty()
        };
        let named = Vec::from_iter(self.slots_for(FilterProbe::user(user)).filter(has_name));
        for slot in named.iter().copied() {
            let rest = Texts::from(TextFields { user: &[], ..self.texts.get(slot) });
            self.set_texts(slot, rest.fields());
        }
        named.len() as u64
    }

    /// Sets or moves the end of a refund or a return that has a mark.
    pub(crate) fn end_at(&mut self, slot: u32, until_ms: u64) {
        self.remove_ending(slot);
        self.set_mark_appendix(slot, &until_ms.to_le_bytes());
        self.add_ending(slot);
    }

    #[inline]
    pub(super) fn add_ending(&mut self, slot: u32) {
        if let Some(key) = self.ending_key(slot) {
            self.endings.of(self.rows.get(slot)).insert(key, slot);
        }
    }

    #[inline]
    pub(super) fn remove_ending(&mut self, slot: u32) {
        if let Some(key) = self.ending_key(slot) {
            self.endings.of(self.rows.get(slot)).remove(&key);
        }
    }

    #[inline]
    fn ending_key(&self, slot: u32) -> Option<(u64, u128)> {
        let row = self.get(slot);
        if !row.has_state(ReservationState::Applied)
            || !matches!(row.kind(), IdUse::Refund | IdUse::Return)
        {
            return None;
        }
        Some((u64::from_le_bytes(self.mark_appendix(slot).try_into().ok()?), row.id))
    }
}
