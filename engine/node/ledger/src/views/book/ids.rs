//! Whether an unused id can get a record, and whether it may have had one that is forgotten.
//!
//! From format 4 on, only a forgotten paid order or change of stock is a reason for doubt. A
//! forgotten hold or refusal has left no units, so the shop can treat its id like an unused one.

use std::ops::Range;

use sluice_protocol::basket::line_id;
use sluice_protocol::{InvalidCause, ProductId, RefusedField, ReservationId, ReservationState};

use super::OrderBook;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::{
    Decision, EarlierOutcome, IdDoubt, Outcome, Refusal, check_range, ensure,
};
use crate::vocabulary::settings::PRODUCTS_MAX;

/// The number of a named product is this plus its slot. It fits into a `bigint` and into a number
/// of JavaScript, and is far from the numbers and bar codes of shops.
const FIRST_NAMED_NUMBER: u64 = 8_000_000_000_000_000;

/// So many ranges of `PRODUCTS_MAX` numbers follow the first one below 2^53, with room to spare.
const PAUSE_RANGES: u64 = 899_999_963;

impl<'p> OrderBook<'p> {
    /// Whether the ledger has space for another outcome record.
    pub(crate) fn has_capacity(&self) -> bool {
        self.orders.len() < self.log.settings().records_max
    }

    pub(crate) fn has_capacity_for(&self, records: usize) -> bool {
        self.orders.len() as usize + records <= self.log.settings().records_max as usize
    }

    /// The creation time in an id, as this entry understands it.
    #[inline]
    pub(crate) fn id_time_ms(&self, id: u128) -> Option<u64> {
        if self.log.rules().random_ids {
            ReservationId(id).plausible_created_ms(self.log.at_ms())
        } else {
            ReservationId(id).created_ms()
        }
    }

    /// Refuses an id without a record whose time is too far in the future, or before the horizon.
    #[inline]
    pub(crate) fn check_id_time(&self, id: u128) -> Result<(), Refusal> {
        let Some(created_ms) = self.id_time_ms(id) else { return Ok(()) };
        let latest_ms = self.log.at_ms().saturating_add(self.log.settings().id_lead_ms_max());
        check_range(RefusedField::IdTimeMs, created_ms, 0, latest_ms)?;
        self.orders.horizon().check_age(created_ms)
    }

    /// Refuses if this id cannot get a record. It is `TooOld` if the ledger may have
    /// refused the id earlier and then evicted the refusal to make space, and `Full` if the ledger
    /// is full. A request that would change the stock makes this check after all others, so that a
    /// full ledger still answers "sold out".
    #[inline]
    pub(crate) fn check_new_record(&self, id: u128) -> Result<(), Refusal> {
        if let Some(created_ms) = self.id_time_ms(id) {
            self.orders.horizon().check_evicted(created_ms)?;
        }
        ensure(self.has_capacity(), Refusal::Full)
    }

    /// Like [`Self::check_new_record`], for a reservation. The buyer with a single-use ticket
    /// cannot choose another id, so the refusals of other buyers must not make this id too old.
    #[inline]
    pub(crate) fn check_new_hold(&self, id: u128, is_single_use: bool) -> Result<(), Refusal> {
        if !is_single_use {
            return self.check_new_record(id);
        }
        ensure(self.has_capacity(), Refusal::Full)
    }

    /// Whether the ticket is valid and single-use, as this entry understands it.
    #[inline]
    pub(crate) fn is_single_use(&self, ticket: TicketVerdict) -> bool {
        matches!(ticket, TicketVerdict::SingleUse(_)) && self.log.rules().single_use_tickets
    }

    pub(crate) fn has_tombstone_capacity(&self) -> bool {
        self.has_capacity() && self.orders.tombstones() < self.log.settings().tombstones_max()
    }

    /// Checks that no client has used the id of a later portion. The caller has checked the first.
    pub(crate) fn check_portion_ids(
        &self,
        id: u128,
        version: u16,
        portions: usize,
    ) -> Result<(), Refusal> {
        let mut ids = (2..=portions as u16).map(|portion| line_id(id.into(), version, portion).0);
        ensure(!ids.any(|id| self.orders.find(id).is_some()), Refusal::IdConflict)
    }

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

    /// The number for the next named product.
    pub(crate) fn unused_number(&self) -> u64 {
        let first = if self.log.is_paused() && self.log.rules().repeats_changes {
            numbers_of_pause(self.log.restore().gap_end()).start
        } else {
            FIRST_NAMED_NUMBER
        };
        let mut numbers = (first + u64::from(self.stock.len())..).step_by(PRODUCTS_MAX);
        numbers.find(|number| self.stock.find(*number).is_none()).expect("products are limited")
    }

    /// Whether a product got its number after the backup was restored, and before the sale resumed.
    pub(crate) fn is_from_pause(&self, product: ProductId) -> bool {
        let gap_ends = self.log.restore().skipped.iter().map(|(_, last)| *last);
        let mut of_this_backup = gap_ends.filter(|last| *last > self.log.restore().last_known);
        of_this_backup.any(|last| numbers_of_pause(last).contains(&product.0))
    }

    /// The next version for the hold with this head. It skips the versions that have a refusal.
    pub(crate) fn unused_version(&self, head: u32) -> Result<u16, Refusal> {
        let link = self.orders.link_of(head);
        let is_unused =
            |version: &u16| self.orders.find(line_id(link.order(), *version, 1).0).is_none();
        let version = (link.version()..=u16::MAX).skip(1).find(is_unused);
        version.ok_or(Refusal::invalid(InvalidCause::TooManyMoves, u64::from(u16::MAX) + 1))
    }

    /// The answer for an id without an outcome, if it is older than what the ledger remembers.
    pub(crate) fn too_old_answer(&self, id: ReservationId) -> Option<Refusal> {
        self.orders.horizon().check_age(id.plausible_created_ms(self.log.now_ms())?).err()
    }
}

/// The numbers for the products that are created while a restored ledger is paused. The usual ones
/// stay free for the products of the lost cluster.
fn numbers_of_pause(gap_end: u64) -> Range<u64> {
    let first = FIRST_NAMED_NUMBER + (1 + gap_end % PAUSE_RANGES) * PRODUCTS_MAX as u64;
    first..first + PRODUCTS_MAX as u64
}
