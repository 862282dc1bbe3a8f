//! Numbers and emits the events of an entry, and limits how many it has.

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, RefusedField, ReservationId, Texts, UserId};

use crate::Journal;
use crate::effect::{LedgerChange, LedgerEvent};
use crate::fault::mutant;
use crate::outcome::{Refusal, ensure};
use crate::records::row::OutcomeRecord;

/// Where the texts of an event come from, besides the name of its product.
#[derive(Clone, Copy)]
pub(crate) enum TextSource<'a> {
    None,
    Command,
    Record(u32),
    /// Their note is a definition.
    Definition(&'a Texts),
    WaitingCart(&'a TextFields<'a>),
}

impl Journal<'_, '_> {
    /// Emits an event whose only text is the name of its product, and returns its sequence.
    pub(crate) fn emit_event(
        &mut self,
        change: LedgerChange,
        product_slot: u32,
        user: UserId,
        quantity: u64,
        id: ReservationId,
    ) -> u64 {
        self.emit(change, product_slot, (user, quantity, id), TextSource::None)
    }

    /// Emits an event about the reservation in this slot, and returns its sequence.
    #[inline(always)]
    pub(crate) fn emit_about(&mut self, change: LedgerChange, slot: u32) -> u64 {
        let OutcomeRecord { product, user, quantity, id, .. } = *self.orders.get(slot);
        let source = TextSource::Record(slot);
        mutant!(EventLosesTexts => let source = TextSource::None);
        self.emit(change, product, (user.into(), quantity.into(), id.into()), source)
    }

    /// Emits an event and returns its sequence.
    #[inline]
    pub(crate) fn emit(
        &mut self,
        change: LedgerChange,
        product_slot: u32,
        (user, quantity, id): (UserId, u64, ReservationId),
        source: TextSource<'_>,
    ) -> u64 {
        let sequence = self.log.count_event();
        let product = self.stock.get_mut_quietly(product_slot);
        product.last_sequence = sequence;
        let LedgerPosition { index, time_ms } = self.log.at();
        self.entry.effects.on_event(LedgerEvent {
            sequence,
            index,
            time_ms,
            change,
            product: ProductId(product.id),
            user,
            quantity,
            id,
        });
        let may_have_texts = match source {
            TextSource::None => false,
            TextSource::Command => !self.entry.texts.is_empty(),
            TextSource::Definition(_) | TextSource::WaitingCart(_) => true,
            TextSource::Record(_) => {
                !self.orders.texts().is_unused() || self.entry.texts.trace.is_some()
            }
        };
        if may_have_texts || product.extras.is_some() {
            // Any command can sweep the due holds of other buyers. A restock belongs to no buyer.
            let is_traced = !matches!(change, LedgerChange::Expired | LedgerChange::Restocked);
            self.emit_texts(product_slot, source, is_traced);
        }
        sequence
    }

    #[inline(never)]
    fn emit_texts(&mut self, product_slot: u32, source: TextSource<'_>, is_traced: bool) {
        let others = match source {
            TextSource::None => TextFields::NONE,
            TextSource::Command => self.entry.texts,
            TextSource::Definition(texts) => texts.fields(),
            TextSource::WaitingCart(texts) => {
                TextFields { trace: self.entry.texts.trace, ..*texts }
            }
            TextSource::Record(slot) => TextFields {
                trace: self.entry.texts.trace,
                ..self.orders.texts().get(slot).for_clients()
            },
        };
        let product = self.stock.get(product_slot).name();
        let texts = TextFields { product, trace: others.trace.filter(|_| is_traced), ..others };
        if !texts.is_empty() {
            self.entry.effects.on_event_texts(texts);
        }
    }

    /// Refuses if a command cannot be about this id.
    #[inline(always)]
    pub(crate) fn check_id(&self, id: u128) -> Result<(), Refusal> {
        ensure(id != 0, Refusal::missing(RefusedField::Reservation))?;
        let records = &self.orders;
        if let Err(busy) = self.check_event_limit()
            && records.find(id).is_some_and(|slot| records.get(slot).is_in_order())
        {
            return Err(busy);
        }
        ensure(!self.orders.belongs_to_other_text(id, self.entry.texts.id), Refusal::IdConflict)
    }

    /// Returns `Busy` if the entry has too many events for a further order.
    #[inline]
    pub(crate) fn check_event_limit(&self) -> Result<(), Refusal> {
        self.entry.budget.admit_order(self.log.sequence())
    }
}
