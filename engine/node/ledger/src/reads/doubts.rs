//! Whether an id without an order can have had one that the ledger has forgotten.
//!
//! From format 4 on, only a forgotten paid order or change of stock is a reason for doubt. A
//! forgotten hold or refusal has left no units, so the shop can treat its id like an unused one.

use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

use crate::Ledger;
use crate::records::row::OutcomeRecord;

impl Ledger {
    /// The answer to a query or a change for an id without a record.
    pub(crate) fn unknown_answer(&self, id: u128) -> Answer {
        match self.too_old_answer(id.into()) {
            Some(too_old) => self.with_early_warning(too_old, id),
            None => self.with_doubt(self.never_sold_answer(), id),
        }
    }

    /// The answer to a confirm for an id without a record. The age of an id does not matter if it
    /// was certainly never sold.
    pub(crate) fn unknown_payment_answer(&self, id: u128) -> Answer {
        if let Some(forgotten) = &self.forgotten
            && let Some(created_ms) = ReservationId(id).plausible_created_ms(self.now_ms)
            && created_ms >= forgotten.unlisted_ms
            && !forgotten.may_contain(id)
        {
            return self.never_sold_answer();
        }
        self.unknown_answer(id)
    }

    /// Adds the horizon to an answer which says that an id took no units, unless this is certain.
    pub(crate) fn with_doubt(&self, answer: Answer, id: u128) -> Answer {
        let Some(forgotten) = &self.forgotten else {
            return self.horizon.add_to_answer(answer, id);
        };
        let has_time = ReservationId(id).plausible_created_ms(self.now_ms).is_some();
        if has_time || answer.state() == ReservationState::Refused {
            return answer;
        }
        let listed_ms = if forgotten.may_contain(id) { forgotten.listed_ms } else { 0 };
        self.with_early_warning(answer.with_id_horizon(listed_ms.max(forgotten.unlisted_ms)), id)
    }

    /// The outcome for a request that would have taken or returned units. The tombstone has stopped
    /// it, so the paid orders that an older format has forgotten are no reason for doubt.
    pub(crate) fn repeated_outcome(&self, record: &OutcomeRecord) -> Answer {
        if record.has_state(ReservationState::Tombstone)
            && self.forgotten.as_ref().is_some_and(|it| !it.may_contain(record.id))
        {
            return Answer::tombstone(self.position());
        }
        self.outcome_answer(record)
    }

    /// Marks an answer about an id whose order may have given way before its return period ended.
    #[inline]
    pub(crate) fn with_early_warning(&self, answer: Answer, id: u128) -> Answer {
        match &self.forgotten {
            Some(forgotten) if self.lacks_recent_orders() && forgotten.may_contain(id) => {
                answer.with_forgotten_early()
            }
            _ => answer,
        }
    }

    /// Whether an order has given way whose return period still lasts.
    #[inline]
    pub(crate) fn lacks_recent_orders(&self) -> bool {
        self.forgotten.as_ref().is_some_and(|it| self.now_ms < it.early_until_ms)
    }

    fn never_sold_answer(&self) -> Answer {
        Answer::status_only(self.position(), Status::UnknownReservation)
    }
}
