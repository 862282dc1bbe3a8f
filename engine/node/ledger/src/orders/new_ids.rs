//! Whether an unused id can get a record: its time is in range, and the ledger has space.

use sluice_protocol::basket::line_id;
use sluice_protocol::{RefusedField, ReservationId};

use crate::OrderBook;
use crate::command::TicketVerdict;
use crate::outcome::{Refusal, check_range, ensure};

impl OrderBook<'_> {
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
}
