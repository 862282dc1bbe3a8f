//! What the model says about an id that may have had a sale which is forgotten.
//!
//! Deliberately not here: the Bloom filter. The model has the exact set of the *doubted* ids, and
//! no test forgets so many that the filter differs.

use sluice_protocol::{Answer, ReservationState, Status};

use super::applier::ModelApplier;
use super::horizon::id_time_ms;
use super::shop_state::ShopState;

impl ModelApplier<'_> {
    /// Notes that an id no longer leads to the effect that it has had at this time.
    pub(super) fn doubt(&mut self, id: u128, time_ms: u64) {
        let sales = &mut self.state.horizon.sales;
        sales.doubted_ms = sales.doubted_ms.max(time_ms.saturating_add(1));
        self.state.doubted_since.entry(id).or_insert(self.at.index);
    }
}

impl dyn ShopState + '_ {
    pub(super) fn is_doubted(&self, id: u128) -> bool {
        self.names().doubted_since.get(&id).is_some_and(|index| *index <= self.at().index)
    }

    /// The answer about an id without a record.
    pub(super) fn unknown_answer(&self, id: u128) -> Answer {
        let by_age = self.horizon().unknown_answer(self.at(), id);
        match by_age.status() {
            Some(Status::TooOld) => self.with_early_warning(by_age, id),
            _ => self.with_doubt(by_age, id),
        }
    }

    /// Like [`Self::unknown_answer`], but no id is too old that has certainly sold nothing.
    pub(super) fn unknown_payment_answer(&self, id: u128) -> Answer {
        if id_time_ms(id, self.at().time_ms).is_some() && !self.is_doubted(id) {
            return Answer::status_only(self.at(), Status::UnknownReservation);
        }
        self.unknown_answer(id)
    }

    /// Completes an answer which says that an id has taken nothing.
    pub(super) fn with_doubt(&self, answer: Answer, id: u128) -> Answer {
        if answer.state() == ReservationState::Refused
            || id_time_ms(id, self.at().time_ms).is_some()
        {
            return answer;
        }
        let doubted_ms = if self.is_doubted(id) { self.horizon().sales.doubted_ms } else { 0 };
        self.with_early_warning(answer.with_id_horizon(doubted_ms), id)
    }

    /// The outcome for a request with items. Only a doubted id makes its tombstone uncertain.
    pub(super) fn repeated_outcome(&self, id: u128) -> Answer {
        let outcome = self.outcome(id);
        match outcome.status() {
            Some(Status::Tombstone) if !self.is_doubted(id) => Answer::tombstone(self.at()),
            _ => outcome,
        }
    }

    pub(super) fn with_early_warning(&self, answer: Answer, id: u128) -> Answer {
        match self.is_doubted(id) && self.horizon().lacks_recent_sales(self.at().time_ms) {
            true => answer.with_forgotten_early(),
            false => answer,
        }
    }
}
