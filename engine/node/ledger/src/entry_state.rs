//! The state while one log entry is applied, and the checks and events that all commands share.
//!
//! Deliberately not here: the order in which an entry is applied (`entry_steps`).

use std::collections::BTreeSet;

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, RefusedField, ReservationId, Texts, UserId};

use crate::command::TicketVerdict;
use crate::demand::BasketDemand;
use crate::effect::{EffectSink, LedgerChange, LedgerEvent};
use crate::fault::mutant;
use crate::outcome::{Refusal, check_range, ensure};
use crate::records::row::OutcomeRecord;
use crate::settings::{COMMAND_SWEEPS_PER_ENTRY_MAX, ORDER_EVENTS_PER_ENTRY_MAX};
use crate::{AppliedLog, Counting, Journal, OrderBook, Stock};

/// Where the texts of an event come from, besides the name of its product.
#[derive(Clone, Copy)]
pub(super) enum TextSource<'a> {
    None,
    Command,
    Record(u32),
    /// Their note is a definition.
    Definition(&'a Texts),
}

/// The state while one entry is applied. Create it with [`Self::new`] and call [`Self::apply`].
pub(super) struct EntryState<'a> {
    /// A type parameter would compile all rules again for each kind of sink.
    pub(super) effects: &'a mut dyn EffectSink,
    /// How many extra holds the commands of this entry may still expire. Each command may expire
    /// `SWEEPS_PER_COMMAND_MIN` holds. Only the holds beyond that number count as extra.
    pub(super) sweeps_left: usize,
    /// From this sequence on, orders must wait for another entry.
    busy_sequence: u64,
    /// The ids of the sales whose start the commands of this entry may have moved.
    pub(super) changed_sales: BTreeSet<u64>,
    /// The texts of the present command.
    pub(super) texts: TextFields<'a>,
    /// The encoded texts of the later commands in its batch.
    pub(super) later_texts: &'a [u8],
    /// Memory that all baskets of the entry reuse.
    pub(super) demand: BasketDemand,
    pub(super) link_buffer: Vec<u8>,
    /// The number of events that bans have caused.
    pub(super) ban_events: u32,
    /// Whether a command of this entry has forgotten a user.
    pub(super) has_forgotten_user: bool,
    /// Whether one has tried to change a drop.
    pub(super) has_changed_drop: bool,
    /// The slots of the products from whose set-aside units a round may have taken some.
    pub(super) unfitted_tiers: BTreeSet<u32>,
}

impl<'a> Counting<'_, 'a> {
    /// The texts of all commands in the present batch. Empty if none has any.
    pub(super) fn take_texts(&mut self, commands: usize) -> Vec<TextFields<'a>> {
        let first = TextFields::decode(std::mem::take(&mut self.entry.later_texts));
        let all = std::iter::successors(first, |(_, rest)| TextFields::decode(rest));
        all.map(|(texts, _)| texts).take(commands).collect()
    }

    /// Stores the record of the present command with its texts, and returns its slot. The name of
    /// the product is stored only if no product has it, and the note only if units were taken.
    #[inline]
    pub(super) fn insert_record(&mut self, record: OutcomeRecord) -> u32 {
        let slot = self.orders.insert(record);
        if !self.entry.texts.is_empty() {
            let product = if record.sequence == 0 { self.entry.texts.product } else { &[] };
            let note = if record.has_taken_units() { self.entry.texts.note } else { &[] };
            self.orders.add_texts(
                slot,
                TextFields { product, note, order: &[], keys: &[], round: &[], ..self.entry.texts },
            );
        }
        slot
    }
}

impl Journal<'_, '_> {
    /// Emits an event whose only text is the name of its product, and returns its sequence.
    pub(super) fn emit_event(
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
    #[inline]
    pub(super) fn emit_about(&mut self, change: LedgerChange, slot: u32) -> u64 {
        let OutcomeRecord { product, user, quantity, id, .. } = *self.orders.get(slot);
        let source = TextSource::Record(slot);
        mutant!(EventLosesTexts => let source = TextSource::None);
        self.emit(change, product, (user.into(), quantity.into(), id.into()), source)
    }

    /// Emits an event and returns its sequence.
    #[inline]
    pub(super) fn emit(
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
            TextSource::Definition(_) => true,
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
            TextSource::Record(slot) => {
                TextFields { trace: self.entry.texts.trace, ..self.orders.texts().get(slot) }
            }
        };
        let product = self.stock.get(product_slot).name();
        let texts = TextFields { product, trace: others.trace.filter(|_| is_traced), ..others };
        if !texts.is_empty() {
            self.entry.effects.on_event_texts(texts);
        }
    }

    /// Refuses if a command cannot be about this id.
    #[inline]
    pub(super) fn check_id(&self, id: u128) -> Result<(), Refusal> {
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
    pub(super) fn check_event_limit(&self) -> Result<(), Refusal> {
        ensure(self.log.sequence() < self.entry.busy_sequence, Refusal::EntryExhausted)
    }
}

impl OrderBook<'_> {
    /// Whether the ledger has space for another outcome record.
    pub(super) fn has_capacity(&self) -> bool {
        self.orders.len() < self.log.settings().records_max
    }

    pub(super) fn has_capacity_for(&self, records: usize) -> bool {
        self.orders.len() as usize + records <= self.log.settings().records_max as usize
    }

    /// The creation time in an id, as this entry understands it.
    #[inline]
    pub(super) fn id_time_ms(&self, id: u128) -> Option<u64> {
        if self.log.rules().random_ids {
            ReservationId(id).plausible_created_ms(self.log.at_ms())
        } else {
            ReservationId(id).created_ms()
        }
    }

    /// Refuses an id without a record whose time is too far in the future, or before the horizon.
    #[inline]
    pub(super) fn check_id_time(&self, id: u128) -> Result<(), Refusal> {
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
    pub(super) fn check_new_record(&self, id: u128) -> Result<(), Refusal> {
        if let Some(created_ms) = self.id_time_ms(id) {
            self.orders.horizon().check_evicted(created_ms)?;
        }
        ensure(self.has_capacity(), Refusal::Full)
    }

    /// Like [`Self::check_new_record`], for a reservation. The buyer with a single-use ticket
    /// cannot choose another id, so the refusals of other buyers must not make this id too old.
    #[inline]
    pub(super) fn check_new_hold(&self, id: u128, is_single_use: bool) -> Result<(), Refusal> {
        if !is_single_use {
            return self.check_new_record(id);
        }
        ensure(self.has_capacity(), Refusal::Full)
    }

    /// Whether the ticket is valid and single-use, as this entry understands it.
    #[inline]
    pub(super) fn is_single_use(&self, ticket: TicketVerdict) -> bool {
        matches!(ticket, TicketVerdict::SingleUse(_)) && self.log.rules().single_use_tickets
    }
}

impl<'a> EntryState<'a> {
    pub(super) fn new(log: &AppliedLog, effects: &'a mut dyn EffectSink) -> Self {
        Self {
            busy_sequence: log.sequence() + ORDER_EVENTS_PER_ENTRY_MAX,
            effects,
            sweeps_left: COMMAND_SWEEPS_PER_ENTRY_MAX,
            changed_sales: BTreeSet::new(),
            texts: TextFields::NONE,
            later_texts: &[],
            demand: BasketDemand::default(),
            link_buffer: Vec::new(),
            ban_events: 0,
            has_forgotten_user: false,
            has_changed_drop: false,
            unfitted_tiers: BTreeSet::new(),
        }
    }
}

impl Stock {
    /// Returns the slot of a product.
    pub(super) fn find_product(&self, id: u64) -> Result<u32, Refusal> {
        ensure(id != 0, Refusal::missing(RefusedField::Product))?;
        self.find(id).ok_or(Refusal::UnknownProduct)
    }
}
