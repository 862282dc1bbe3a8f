//! Whether an id without an order can have had one that the ledger has forgotten.
//!
//! From format 4 on, only a forgotten paid order or change of stock is a reason for doubt. A
//! forgotten hold or refusal has left no units, so the shop can treat its id like an unused one.

use sluice_protocol::{ReservationId, ReservationState};

use crate::OrderBook;
use crate::outcome::{Decision, EarlierOutcome, IdDoubt, Outcome, Refusal};
use crate::records::row::OutcomeRecord;

impl OrderBook<'_> {
    /// The answer to a query or a change for an id without a record.
    pub(crate) fn unknown_id(&self, id: u128) -> Refusal {
        match self.too_old_answer(id.into()) {
            Some(Refusal::TooOld { mut doubt }) => {
                doubt.is_forgotten_early = self.may_be_forgotten_early(id);
                Refusal::TooOld { doubt }
            }
            _ => Refusal::UnknownOrder { doubt: self.doubt_about(id, ReservationState::None) },
        }
    }

    /// The answer to a confirm for an id without a record. The age of an id does not matter if it
    /// was certainly never sold.
    pub(crate) fn unknown_payment(&self, id: u128) -> Refusal {
        if let Some(forgotten) = self.orders.forgotten()
            && let Some(created_ms) = ReservationId(id).plausible_created_ms(self.log.now_ms())
            && created_ms >= forgotten.unlisted_ms
            && !forgotten.may_contain(id)
        {
            return Refusal::UnknownOrder { doubt: IdDoubt::default() };
        }
        self.unknown_id(id)
    }

    /// The doubt that remains if an id in this state seems to have taken no units.
    pub(crate) fn doubt_about(&self, id: u128, state: ReservationState) -> IdDoubt {
        let horizon_ms = match self.orders.forgotten() {
            _ if ReservationId(id).plausible_created_ms(self.log.now_ms()).is_some() => {
                return IdDoubt::default();
            }
            None => self.orders.horizon().untimed_ms,
            Some(_) if state == ReservationState::Refused => return IdDoubt::default(),
            Some(it) if it.may_contain(id) => it.listed_ms.max(it.unlisted_ms),
            Some(it) => it.unlisted_ms,
        };
        IdDoubt { horizon_ms, is_forgotten_early: self.may_be_forgotten_early(id) }
    }

    /// The outcome for a request that would have taken or returned units. The tombstone has stopped
    /// it, so the paid orders that an older format has forgotten are no reason for doubt.
    pub(crate) fn repeated_outcome(&self, record: &OutcomeRecord) -> Refusal {
        if record.has_state(ReservationState::Tombstone)
            && self.orders.forgotten().is_some_and(|it| !it.may_contain(record.id))
        {
            return Refusal::Already(EarlierOutcome::Tombstone { doubt: IdDoubt::default() });
        }
        self.earlier_outcome(record)
    }

    /// Whether the order of this id may have given way before its return period ended.
    #[inline]
    pub(crate) fn may_be_forgotten_early(&self, id: u128) -> bool {
        self.orders.forgotten().is_some_and(|it| self.lacks_recent_orders() && it.may_contain(id))
    }

    /// Adds that warning to the end of an order that was held and confirmed in one step.
    pub(crate) fn with_early_warning(&self, mut sale: Decision, id: u128) -> Decision {
        if let Ok(Outcome::Confirmed { is_forgotten_early, .. })
        | Err(Refusal::Already(EarlierOutcome::Ended { is_forgotten_early, .. })) = &mut sale
        {
            *is_forgotten_early = self.may_be_forgotten_early(id);
        }
        sale
    }

    /// The ledger remembers all reservations that have taken units and began at this time or later.
    pub(crate) fn remembers_all_from_ms(&self) -> u64 {
        let retained_ms = self.log.cutoff_ms().saturating_sub(self.log.settings().retention_ms);
        self.orders.horizon().all_ms(retained_ms.saturating_add(1))
    }

    /// Whether an order has given way whose return period still lasts.
    #[inline]
    pub(crate) fn lacks_recent_orders(&self) -> bool {
        self.orders.forgotten().is_some_and(|it| self.log.now_ms() < it.early_until_ms)
    }
}
