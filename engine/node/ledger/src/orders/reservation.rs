//! Reserve, cancel and resolve: the states of a reservation, and the changes between them.
//!
//! ```text
//! reserve ─► held ─► confirmed          (final)
//!    │        ├────► cancelled          (final)
//!    │        └────► expired ─► confirmed, if it is paid late and the units are still free
//!    └─► refused                        (final)
//!
//! cancel or resolve of an unknown id ─► tombstone      (final)
//! ```
//!
//! An id has one outcome. A repeated command gets the same outcome again, and another use of the id
//! gets `IdConflict`.
//!
//! If the ledger stores too many refusals, it *evicts* the oldest: it deletes the record before its
//! retention time ends. But the answer to a cancel or a resolve promises that the id will never
//! take units. So these commands *pin* a refusal: the answer stays the same, but the record is kept
//! and counted like a tombstone.
//!
//! Deliberately not here: whether a user may have the units (`admission`), deadlines and sweeps
//! (`expiry`), payments (`confirm`), and counters (`product`).

use sluice_protocol::ReservationState::{Confirmed, Expired, Held};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, ReservationState, UserId};

use crate::admission::check_payload;
use crate::catalogue::offer::NO_ROUND;
use crate::command::{ReserveCommand, TicketVerdict};
use crate::effect::LedgerChange;
use crate::fault::mutant;
use crate::journal::TextSource;
use crate::outcome::{Decision, Outcome, Refusal, ensure};
use crate::records::row::{IdPayload, OutcomeRecord};
use crate::{Checkout, Holds};

impl Checkout<'_, '_> {
    // The copy for reserves without a hold time then has no code for one.
    #[inline(always)]
    pub(crate) fn reserve(&mut self, command: &ReserveCommand) -> Decision {
        let ReserveCommand { id, product, ticket, hold_ms, .. } = *command;
        let payload = command.payload();
        self.check_before_product(command)?;
        // The name has got a new product since a net thread took tokens for the request.
        if !self.stock.is_current_number(product, self.entry.texts.product) {
            return Err(Refusal::StaleProductNumber);
        }
        let Some(product_slot) = self.stock.find(product) else {
            return Err(self.holds().refuse(&payload, Refusal::UnknownProduct));
        };
        if self.stock.get(product_slot).is_compound() || !self.entry.texts.keys.is_empty() {
            return self.reserve_compound(*command);
        }
        if let Err(refusal) = self.admit_reserve(command, product_slot) {
            if self.spares_ticket(ticket, refusal) {
                return Err(refusal);
            }
            return Err(self.holds().refuse(&payload, refusal));
        }
        if let Some(hold_ms) = hold_ms {
            self.stock.check_hold_time(product_slot, NO_ROUND, hold_ms)?;
        }
        self.book().check_new_hold(id, self.book().is_single_use(ticket))?;
        self.hold_units(&payload, product_slot, ticket.tier(), hold_ms)
    }

    /// Like [`Holds::check_request`], and also finds a folded order. A new id needs one search.
    #[inline(always)]
    fn check_before_product(&mut self, command: &ReserveCommand) -> Result<(), Refusal> {
        if self.orders.may_know(command.id) {
            let folded = self.book().folded_outcome(&[(*command).into()], &[self.entry.texts]);
            return folded.map_or_else(|| self.holds().check_request(&command.payload()), Err);
        }
        command.check_fields(!self.entry.texts.product.is_empty())?;
        self.book().check_id_time(command.id)
    }

    /// Holds the units. The caller has already checked that this is allowed.
    #[inline]
    fn hold_units(
        &mut self,
        payload: &IdPayload,
        product_slot: u32,
        tier: u8,
        hold_ms: Option<u32>,
    ) -> Decision {
        if !self.holds().add_user_units(payload.user, product_slot, payload.quantity.into()) {
            return Err(Refusal::Full);
        }
        let id = ReservationId(payload.id);
        let product_hold_ms = self.stock.get(product_slot).terms().hold_ms;
        let hold_ms = hold_ms.unwrap_or(product_hold_ms);
        let deadline_ms = self.log.at_ms().saturating_add(u64::from(hold_ms));
        let change = LedgerChange::Reserved { deadline_ms };
        let fields = (UserId(payload.user), payload.quantity.into(), id);
        let sequence = self.journal().emit(change, product_slot, fields, TextSource::Command);

        if self.rooms.has_lines() {
            let sale = self.stock.get(product_slot).sale;
            if self.rooms.use_ticket(sale, payload.user) {
                self.reception().report_used_ticket(sale, payload.user);
            }
        }
        let product = self.stock.get_mut(product_slot);
        product.hold(payload.quantity);
        let set_aside_units = product.tiers.take(tier, self.log.at_ms(), payload.quantity);
        let mut record = OutcomeRecord::new(payload, Held, product_slot, sequence, deadline_ms);
        record.is_final = u8::from(!product.allows_late_confirms());
        let slot = self.holds().insert_record(record.with_tier(tier, set_aside_units));
        self.holds().schedule_hold(product_slot, slot, hold_ms, hold_ms == product_hold_ms);
        if tier != 0 {
            self.journal().announce_tiers(slot);
        }
        self.entry.effects.on_known_id(id, true);
        let is_forgotten_early = self.book().may_be_forgotten_early(id.0);
        Ok(Outcome::Reserved { sequence, deadline_ms, is_forgotten_early })
    }

    /// Whether a refusal must not be stored, because an early click would then use up a single-use
    /// ticket. Its buyer cannot choose another id.
    pub(crate) fn spares_ticket(&self, ticket: TicketVerdict, refusal: Refusal) -> bool {
        matches!(refusal, Refusal::NotOpen { .. } | Refusal::Paused)
            && self.book().is_single_use(ticket)
    }
}

impl Holds<'_, '_> {
    pub(crate) fn cancel(&mut self, id: u128, reason: u32) -> Decision {
        let Some((slot, record)) = self.find_order(id)? else {
            return self.insert_tombstone(id);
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

    pub(crate) fn resolve(&mut self, id: u128) -> Decision {
        self.journal().check_id(id)?;
        let current = self.find_current(id);
        let stock_change = current.filter(|(_, record)| record.kind().is_stock_change());
        match stock_change.or_else(|| self.orders.find_folded(id)).or(current) {
            Some((slot, paid)) if paid.has_state(Confirmed) => Err(self.orders.already_sold(slot)),
            Some((slot, record)) => self.pin_outcome(slot, &record),
            None => self.insert_tombstone(id),
        }
    }

    /// Stores a tombstone for an unknown id, so that the id cannot be used later.
    fn insert_tombstone(&mut self, id: u128) -> Decision {
        self.book().check_id_time(id)?;
        ensure(self.book().has_tombstone_capacity(), Refusal::Full)?;
        let tombstone = OutcomeRecord::tombstone(id, self.log.at_ms());
        let slot = self.insert_record(tombstone);
        self.orders.push_ended(slot);
        self.entry.effects.on_known_id(ReservationId(id), true);
        Ok(Outcome::Tombstone { doubt: self.book().doubt_about(id, ReservationState::Tombstone) })
    }

    /// Returns the outcome for a cancel or a resolve. If the outcome is a refusal, this method pins
    /// it. Otherwise the ledger could evict the refusal, and a delayed reserve request with this id
    /// could then take units. The answer is `Full` if there is no space for another tombstone.
    fn pin_outcome(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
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
    pub(crate) fn check_request(&mut self, payload: &IdPayload) -> Result<(), Refusal> {
        check_payload(payload, !self.entry.texts.product.is_empty())?;
        if let Some((slot, _)) = self.find_current(payload.id) {
            return Err(self.order_check().outcome_of_repeat(slot, payload, self.entry.texts));
        }
        self.book().check_id_time(payload.id)
    }

    /// Stores a refusal as the outcome of the id, so that a retry gets the same answer, unless it
    /// is temporary or concerns only this request.
    pub(crate) fn refuse(&mut self, payload: &IdPayload, refusal: Refusal) -> Refusal {
        if refusal.is_remembered() {
            let status = refusal.stored_status();
            self.insert_refusal(OutcomeRecord::refusal(payload, status, self.log.at_ms()));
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
    pub(super) fn find_order(&mut self, id: u128) -> Result<Option<(u32, OutcomeRecord)>, Refusal> {
        self.journal().check_id(id)?;
        match self.orders.find_folded(id).or_else(|| self.find_current(id)) {
            Some((_, record)) if record.kind().is_stock_change() => Err(Refusal::IdConflict),
            found => Ok(found),
        }
    }

    /// Stores the record of the present command with its texts, and returns its slot. The name of
    /// the product is stored only if no product has it, and the note only if units were taken.
    #[inline]
    pub(crate) fn insert_record(&mut self, record: OutcomeRecord) -> u32 {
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
