//! The outcome of an id: finds it, and stores a cancel, a tombstone or a refusal.
//!
//! An id has one outcome. A repeated command gets the same outcome again, and another use of the id
//! gets `IdConflict`.
//!
//! If the ledger stores too many refusals, it *evicts* the oldest: it deletes the record before its
//! retention time ends. But the answer to a cancel or a resolve promises that the id will never
//! take units. So these commands *pin* a refusal: the answer stays the same, but the record is kept
//! and counted like a tombstone.

use sluice_protocol::ReservationId;
use sluice_protocol::ReservationState::{self, Confirmed, Expired, Held};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::text::TextFields;

use super::Holds;
use crate::state::records::{IdPayload, OutcomeRecord};
use crate::vocabulary::command::check_ids;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity, ensure};

impl Holds<'_, '_> {
    pub(crate) fn cancel(&mut self, id: u128, reason: u32, texts: &TextFields<'_>) -> Decision {
        let Some((slot, record)) = self.find_order(id, texts)? else {
            return self.insert_tombstone(id, texts);
        };
        if !self.orders.texts().is_unused() && !record.has_state(Confirmed) {
            self.orders.change_mark(slot, |state| state.is_cancelled = true);
        }
        match record.state() {
            Held => Ok(Outcome::Cancelled { sequence: self.cancel_hold(slot, reason) }),
            Confirmed => Err(self.orders.too_late(slot)),
            Expired => {
                self.orders.forbid_confirm(slot);
                Err(self.book().earlier_outcome(self.orders.get(slot)))
            }
            _ => self.pin_outcome(slot, &record),
        }
    }

    /// Stores a tombstone for an unknown id, so that the id cannot be used later.
    pub(crate) fn insert_tombstone(&mut self, id: u128, texts: &TextFields<'_>) -> Decision {
        self.book().check_id_time(id)?;
        ensure(self.book().has_tombstone_capacity(), Refusal::Full)?;
        let tombstone = OutcomeRecord::tombstone(id, self.log.at_ms());
        let slot = self.insert_record(tombstone, texts);
        self.orders.push_ended(slot);
        self.entry.effects.on_known_id(ReservationId(id), true);
        Ok(Outcome::Tombstone { doubt: self.book().doubt_about(id, ReservationState::Tombstone) })
    }

    /// Returns the outcome for a cancel or a resolve. If the outcome is a refusal, this method pins
    /// it. Otherwise the ledger could evict the refusal, and a delayed reserve request with this id
    /// could then take units. The answer is `Full` if there is no space for another tombstone.
    pub(crate) fn pin_outcome(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        mutant!(RefusalNotPinned => return Err(self.book().earlier_outcome(record)));
        if record.is_evictable() {
            ensure(self.book().has_tombstone_capacity(), Refusal::Full)?;
            self.orders.pin_refusal(slot, self.log.at_ms());
        }
        Err(self.book().earlier_outcome(record))
    }

    /// Cancels a hold (held → cancelled). Returns the sequence of the event.
    pub(crate) fn cancel_hold(&mut self, slot: u32, reason: u32) -> u64 {
        // Consumers would wait for the next version of the order. A plain reservation keeps any
        // reason, because released clients may use all of them.
        let looks_replaced = reason == REASON_CHANGED && self.orders.get(slot).is_portion();
        let change = LedgerChange::Cancelled { reason: if looks_replaced { 0 } else { reason } };
        self.end_hold(slot, change, self.log.at_ms())
    }

    /// The checks that do not depend on the product: the fields, and the outcome or age of the id.
    pub(crate) fn check_request(
        &mut self,
        payload: &IdPayload,
        texts: &TextFields<'_>,
    ) -> Result<(), Refusal> {
        check_ids(payload.id, payload.product, !texts.product.is_empty())?;
        check_quantity(payload.quantity.into(), payload.kind.quantity_min().into())?;
        if let Some((slot, _)) = self.find_current(payload.id) {
            return Err(self.book().outcome_of_repeat(slot, payload, *texts));
        }
        self.book().check_id_time(payload.id)
    }

    /// Stores a refusal as the outcome of the id, so that a retry gets the same answer, unless it
    /// is temporary or concerns only this request.
    pub(crate) fn refuse(
        &mut self,
        payload: &IdPayload,
        refusal: Refusal,
        texts: &TextFields<'_>,
    ) -> Refusal {
        if refusal.is_remembered() {
            let status = refusal.stored_status();
            self.insert_refusal(OutcomeRecord::refusal(payload, status, self.log.at_ms()), texts);
        }
        refusal
    }

    /// Finds the record of an id, or the head of its order. If it is a hold whose deadline has
    /// passed, this method expires it first. If a ban has revoked it, this method cancels it first.
    pub(crate) fn find_current(&mut self, id: u128) -> Option<(u32, OutcomeRecord)> {
        let slot = self.orders.head_of(self.orders.find(id)?);
        let record = *self.orders.get(slot);
        if !record.has_state(Held) {
            return Some((slot, record));
        }
        if !record.is_held_at(self.log.cutoff_ms()) {
            self.expire_hold(slot);
        } else if let Some(reason) = self.limit_check().revocation_reason(slot) {
            self.cancel_hold(slot, reason);
        }
        Some((slot, *self.orders.get(slot)))
    }

    /// Like [`Self::find_current`], for a request about an order, which may be folded.
    #[inline(always)]
    pub(crate) fn find_order(
        &mut self,
        id: u128,
        texts: &TextFields<'_>,
    ) -> Result<Option<(u32, OutcomeRecord)>, Refusal> {
        self.journal().check_id(id, texts)?;
        match self.orders.find_folded(id).or_else(|| self.find_current(id)) {
            Some((_, record)) if record.kind().is_stock_change() => Err(Refusal::IdConflict),
            found => Ok(found),
        }
    }

    /// Stores the record of the present command with its texts, and returns its slot. The name of
    /// the product is stored only if no product has it, and the note only if units were taken.
    #[inline]
    pub(crate) fn insert_record(&mut self, record: OutcomeRecord, texts: &TextFields<'_>) -> u32 {
        let slot = self.orders.insert(record);
        if !texts.is_empty() {
            let product = if record.sequence == 0 { texts.product } else { &[] };
            let note = if record.has_taken_units() { texts.note } else { &[] };
            self.orders.add_texts(
                slot,
                TextFields { product, note, order: &[], keys: &[], round: &[], ..*texts },
            );
        }
        slot
    }
}
