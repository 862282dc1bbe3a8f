//! The changes that a series of events makes to an earlier state of the ledger (the *base*): the
//! latest state of each changed reservation, and the added and removed stock.
//!
//! The memory use depends on the number of changed reservations, not on the size of the state:
//! about 110 bytes per reservation, and up to three times that while the hash table grows. So a
//! state of any size can be brought up to date while it is read ([`super::StatementMerger`]). Each
//! event is checked against the earlier events of its reservation. For the first event of a
//! reservation, the delta records what the earlier state must contain.
//!
//! Deliberately not here: the earlier state, and the units per product. The merger counts the units
//! when it knows the final state of each reservation.

use std::collections::HashMap;
use std::collections::hash_map::Entry as MapEntry;

use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::{ProductId, ReservationId, ReservationState};

use super::entry::{ReservationParams, StatementEntry};
use super::error::StatementIntegrityError;

/// A reservation that at least one event has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReservationChange {
    /// The reservation after the last event. If the events have only extended a hold, the sequence
    /// is 0, because only the earlier state has it.
    pub latest: StatementEntry,
    /// Product, user and quantity in the first event. They may differ from those in `latest`,
    /// because an id can be used again after the servers have forgotten it.
    first_params: ReservationParams,
    /// What the first event requires of the reservation in the earlier state.
    required_in_base: RequiredState,
    /// Whether the merger has found the reservation in the earlier state.
    pub(super) found_in_base: bool,
}

/// The state that a reservation must have before an event, so that the event is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequiredState {
    /// The id is free for a new reservation. It has no entry, or the entry is from an earlier use
    /// of the id: cancelled, expired, or sold with an id that can be used again.
    Unused,
    Held,
    /// The reservation is held, or it has expired. A late confirmation can take the units of an
    /// expired hold if they are still free.
    HeldOrExpired,
}

/// Accumulates events in the order of their sequences. Pass every event to
/// [`Self::apply`] or [`Self::skip`], and then pass the delta to a
/// [`StatementMerger`](super::StatementMerger).
#[derive(Clone, Debug, Default)]
pub struct StatementDelta {
    last_sequence: u64,
    reservations: HashMap<ReservationId, ReservationChange>,
    /// Units added minus units removed, per product. A new product has an entry even if it has no
    /// units.
    stock: HashMap<ProductId, i128>,
    /// Sold reservations whose id was used again later. An id can be used again only after the
    /// ledger has folded its sale, so these sales count as folded.
    pub(super) sales_with_reused_id: Vec<StatementEntry>,
}

impl StatementDelta {
    /// Creates a delta without changes. The first event must be the one after `sequence`.
    pub fn since(sequence: u64) -> Self {
        Self { last_sequence: sequence, ..Self::default() }
    }

    /// The sequence of the last event that was applied or skipped.
    pub fn last_sequence(&self) -> u64 {
        self.last_sequence
    }

    /// The number of changed reservations.
    pub fn len(&self) -> usize {
        self.reservations.len()
    }

    /// Whether nothing has changed.
    pub fn is_empty(&self) -> bool {
        self.reservations.is_empty() && self.stock.is_empty()
    }

    /// Applies the next event.
    ///
    /// # Errors
    /// [`StatementIntegrityError::OutOfOrder`] if it is not the next event.
    /// [`StatementIntegrityError::ContradictoryEvent`] if it contradicts earlier events.
    pub fn apply(&mut self, event: &Event) -> Result<(), StatementIntegrityError> {
        self.skip(event.sequence)?;
        let units = i128::from(event.quantity);
        match event.kind {
            EventKind::Reserved => {
                self.record_change(event, ReservationState::Held, RequiredState::Unused)
            }
            EventKind::Confirmed => {
                self.record_change(event, ReservationState::Confirmed, RequiredState::HeldOrExpired)
            }
            EventKind::Cancelled => {
                self.record_change(event, ReservationState::Cancelled, RequiredState::Held)
            }
            EventKind::Expired => {
                self.record_change(event, ReservationState::Expired, RequiredState::Held)
            }
            EventKind::Restocked => self.record_stock_change(event.product, units),
            EventKind::WrittenOff => self.record_stock_change(event.product, -units),
            EventKind::Extended => self.record_extension(event),
            EventKind::Joined => Ok(()),
            _ => self.record_stock_change(event.product, 0),
        }
    }

    /// Advances by one event without applying it.
    ///
    /// # Errors
    /// [`StatementIntegrityError::OutOfOrder`] if it is not the next event.
    pub fn skip(&mut self, sequence: u64) -> Result<(), StatementIntegrityError> {
        let expected = self.last_sequence + 1;
        if sequence != expected {
            return Err(StatementIntegrityError::OutOfOrder { expected, got: sequence });
        }
        self.last_sequence = sequence;
        Ok(())
    }

    /// The change of a reservation, or `None` if no event has changed it.
    pub fn get(&self, id: ReservationId) -> Option<&ReservationChange> {
        self.reservations.get(&id)
    }

    pub(super) fn get_mut(&mut self, id: ReservationId) -> Option<&mut ReservationChange> {
        self.reservations.get_mut(&id)
    }

    pub(super) fn into_parts(
        self,
    ) -> (impl Iterator<Item = ReservationChange>, HashMap<ProductId, i128>) {
        (self.reservations.into_values(), self.stock)
    }

    /// An extension states the hold again with another deadline. The hold keeps its sequence.
    fn record_extension(&mut self, event: &Event) -> Result<(), StatementIntegrityError> {
        let sequence = self.get(event.id).map_or(0, |change| change.latest.sequence);
        let hold = Event { kind: EventKind::Reserved, ..*event };
        self.record_change(&hold, ReservationState::Held, RequiredState::Held)?;
        self.get_mut(event.id).expect("the change is recorded").latest.sequence = sequence;
        Ok(())
    }

    fn record_change(
        &mut self,
        event: &Event,
        state: ReservationState,
        required: RequiredState,
    ) -> Result<(), StatementIntegrityError> {
        let contradiction =
            StatementIntegrityError::ContradictoryEvent { sequence: event.sequence, id: event.id };
        let Ok(quantity) = u32::try_from(event.quantity) else { return Err(contradiction) };
        let entry = StatementEntry::from_event(event, state, quantity);
        match self.reservations.entry(event.id) {
            MapEntry::Vacant(vacant) => {
                vacant.insert(ReservationChange {
                    latest: entry,
                    first_params: entry.params(),
                    required_in_base: required,
                    found_in_base: false,
                });
            }
            MapEntry::Occupied(mut change)
                if required.allows(&change.get().latest, entry.params()) =>
            {
                let previous = std::mem::replace(&mut change.get_mut().latest, entry);
                self.sales_with_reused_id
                    .extend(previous.is_sale_with_reusable_id().then_some(previous));
            }
            MapEntry::Occupied(_) => return Err(contradiction),
        }
        Ok(())
    }

    fn record_stock_change(
        &mut self,
        product: ProductId,
        units: i128,
    ) -> Result<(), StatementIntegrityError> {
        *self.stock.entry(product).or_default() += units;
        Ok(())
    }
}

impl ReservationChange {
    /// Returns whether this entry of the earlier state is consistent with the first event.
    pub(super) fn accepts_base_entry(&self, entry: &StatementEntry) -> bool {
        self.required_in_base.allows(entry, self.first_params)
    }

    /// Returns whether the reservation may be absent from the earlier state.
    pub(super) fn may_be_new(&self) -> bool {
        self.required_in_base == RequiredState::Unused
    }
}

impl RequiredState {
    /// Returns whether an event is valid after `previous`, the last state of the reservation.
    /// `self` is the state that the event requires, and `params` are the parameters of the event.
    /// For `Unused`, these parameters may differ from those of `previous`, because a forgotten id
    /// can be used again.
    fn allows(self, previous: &StatementEntry, params: ReservationParams) -> bool {
        match self {
            Self::Unused => !previous.is_live() || previous.is_sale_with_reusable_id(),
            Self::Held => previous.state == ReservationState::Held && previous.params() == params,
            Self::HeldOrExpired => {
                matches!(previous.state, ReservationState::Held | ReservationState::Expired)
                    && previous.params() == params
            }
        }
    }
}
