//! The answer to a request whose id already has an outcome.
//!
//! This answer changes nothing. So the replica can give it without a log entry, like the answer to
//! a query, and a script that repeats a successful request does not fill the log.

use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationState};

use super::OrderBook;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::vocabulary::command::{ReserveCommand, TicketVerdict};
use crate::vocabulary::outcome::{EarlierOutcome, Refusal, ToAnswer};

/// What the ledger knows about the id of a reserve command.
pub enum IdLookup {
    /// The id has no outcome, and the ledger cannot have forgotten one.
    Unused,
    /// The id has an outcome, or is too old. A log entry would give the same answer.
    Outcome(Answer),
    /// The id has a hold that is due or revoked. A log entry must end the hold first.
    EndingHold,
}

impl OrderBook<'_> {
    /// Looks up the id of a reserve command whose fields are valid.
    pub(crate) fn look_up_id(&self, command: &ReserveCommand, texts: TextFields<'_>) -> IdLookup {
        let id = command.id;
        let answer = |refusal: Refusal| IdLookup::Outcome(refusal.to_answer(self.log.position()));
        if self.orders.has_folded_orders()
            && self.orders.may_know(id)
            && let Some(refusal) = self.folded_outcome(&[(*command).into()], &[texts])
        {
            return answer(refusal);
        }
        let Some(slot) = self.orders.find(id) else {
            return self.too_old_answer(id.into()).map_or(IdLookup::Unused, answer);
        };
        if self.limit_check().is_ending(self.orders.head_of(slot)) {
            return IdLookup::EndingHold;
        }
        answer(self.outcome_of_repeat(slot, &IdPayload::from(command), texts))
    }

    /// The answer to a request whose id has the record in this slot: its outcome, or `IdConflict`.
    /// The note is not compared.
    pub(crate) fn outcome_of_repeat(
        &self,
        slot: u32,
        payload: &IdPayload,
        texts: TextFields<'_>,
    ) -> Refusal {
        let record = self.orders.get(slot);
        if record.is_in_order() && payload.kind == IdUse::Reserve {
            let IdPayload { id, product, user, quantity, .. } = *payload;
            let ticket = TicketVerdict::Absent;
            let item = ReserveCommand { id, product, user, quantity, ticket, hold_ms: None }.into();
            let refusal =
                self.orders.find(id).and_then(|it| self.order_outcome(it, &[item], &[texts]));
            return refusal.expect("the id has an outcome, and version 1 is no change");
        }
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
