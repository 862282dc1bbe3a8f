//! The answer to a request whose id already has an outcome.

use sluice_protocol::ReservationState;
use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::text::TextFields;

use super::OrderBook;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::vocabulary::outcome::{EarlierOutcome, Refusal};

impl OrderBook<'_> {
    /// The answer to a request whose id has the record in this slot: its outcome, or `IdConflict`.
    /// The note is not compared.
    pub(crate) fn outcome_of_repeat(
        &self,
        slot: u32,
        payload: &IdPayload,
        texts: TextFields<'_>,
    ) -> Refusal {
        let record = self.orders.get(slot);
        let outcome_applies = if record.has_state(ReservationState::Tombstone) {
            !self.orders.belongs_to_other_text(payload.id, texts.id)
        } else {
            let first = self.payload_of(record);
            let stored = self.record_texts(slot);
            // A name can have got a product, or a new one, since the first request.
            let is_same_product = (payload.product == first.product && first.product != 0)
                || (texts.product == stored.product && !texts.product.is_empty());
            is_same_product
                && first == IdPayload { product: first.product, ..*payload }
                && texts.id == stored.id
                && is_same_name(stored.user, texts.user)
        };
        if outcome_applies { self.repeated_outcome(record) } else { Refusal::IdConflict }
    }

    /// The contents of the request that created a record.
    fn payload_of(&self, record: &OutcomeRecord) -> IdPayload {
        let product = match record.state() {
            ReservationState::Refused => record.sequence,
            _ => self.stock.get(record.product).id,
        };
        let OutcomeRecord { id, user, quantity, .. } = *record;
        IdPayload { kind: record.kind(), id, product, user, quantity }
    }

    /// The answer to a repeated request for an id that has an outcome.
    pub(crate) fn earlier_outcome(&self, record: &OutcomeRecord) -> Refusal {
        let sequence = record.sequence;
        let doubt = || self.doubt_about(record.id, record.state());
        Refusal::Already(match record.state() {
            ReservationState::Tombstone => EarlierOutcome::Tombstone { doubt: doubt() },
            ReservationState::Refused => {
                EarlierOutcome::Refused { status: record.refusal_status(), doubt: doubt() }
            }
            ReservationState::Held => {
                EarlierOutcome::Held { sequence, deadline_ms: record.time_ms }
            }
            ReservationState::Confirmed => {
                let head = self.orders.find(record.id).filter(|_| record.is_portion());
                let own = (record.returned_units().into(), record.sold_units().into());
                let (returned, sold) =
                    head.map_or(own, |it| self.orders.order(it).returned_and_sold());
                EarlierOutcome::Sold { sequence, returned, still_sold: sold }
            }
            ReservationState::Applied if record.kind() == IdUse::Return => {
                let units = ReturnedUnits::from_detail(record.return_detail());
                EarlierOutcome::Returned { sequence, is_unverified: units.is_unverified }
            }
            state => {
                let is_final = self.forbids_late_confirm(record);
                EarlierOutcome::Ended { state, sequence, is_final, is_forgotten_early: false }
            }
        })
    }

    /// Whether no late confirm of this reservation can ever succeed. A ban does not count, because
    /// it can end. The record must have a product.
    pub(crate) fn forbids_late_confirm(&self, record: &OutcomeRecord) -> bool {
        record.is_final == 1 || !self.stock.get(record.product).can_resell(record)
    }
}

/// Whether a request for the same number can mean the user of a record. A forgotten user has no
/// name.
pub(crate) fn is_same_name(stored: &[u8], given: &[u8]) -> bool {
    stored == given || stored.is_empty()
}
