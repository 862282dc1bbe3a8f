//! Reserve, confirm, cancel and resolve: the states of a reservation, and the changes between them.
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
//! An expired hold can still be confirmed if the payment arrives late. This is no longer possible
//! after a client has cancelled the hold, or has received the answer that the confirmation failed.
//! The shop may have refunded the payment by then, so a later retry must not sell the units. It
//! is never possible if the product forbade late confirms when the hold started.
//!
//! Deliberately not here: whether a user may have the units (`admission`), deadlines and sweeps
//! (`expiry`), and counters (`product`).

use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{ProductId, ReservationId, ReservationState, UserId};

use crate::admission::check_payload;
use crate::catalogue::offer::{is_of_drop, own_tier};
use crate::command::{ReserveCommand, TicketVerdict};
use crate::effect::LedgerChange;
use crate::entry_state::TextSource;
use crate::fault::mutant;
use crate::lifetime::expiry;
use crate::outcome::{Decision, Outcome, Refusal, ToAnswer, ensure};
use crate::payment::OrderPayment;
use crate::records::row::{IdPayload, IdUse, OutcomeRecord};
use crate::{Checkout, Holds, Orders};

impl Checkout<'_, '_> {
    // The copy for reserves without a hold time then has no code for one.
    #[inline(always)]
    pub(crate) fn reserve(&mut self, command: &ReserveCommand) -> Decision {
        let ReserveCommand { id, product, ticket, hold_ms, .. } = *command;
        let payload = command.payload();
        self.answer_before_product(command)?;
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
            self.book().check_hold_time(product_slot, hold_ms)?;
        }
        self.book().check_new_hold(id, self.book().is_single_use(ticket))?;
        self.hold_units(&payload, product_slot, ticket.tier(), hold_ms)
    }

    pub(crate) fn confirm(&mut self, id: u128) -> Decision {
        self.journal().check_id(id)?;
        let Some((slot, record)) = self.holds().find_order(id) else {
            return Err(self.book().unknown_payment(id));
        };
        ensure(!is_stock_change(&record), Refusal::IdConflict)?;
        if (self.limit_check().uses_keys() || !self.entry.texts.keys.is_empty())
            && self.can_be_sold(slot)
            && let Err(refusal) = self.holds().settle_keys(slot)
        {
            return self.report_payment(&record, Err(refusal));
        }
        match record.state() {
            ReservationState::Held if record.is_portion() => self.confirm_held_order(slot, None),
            ReservationState::Held => {
                self.confirm_hold(slot, &record, &mut OrderPayment::default())
            }
            ReservationState::Expired if record.is_final == 0 => {
                let decision = self.confirm_expired(slot, &record);
                self.report_payment(&record, decision)
            }
            ReservationState::Expired => self
                .report_payment(&record, Err(Refusal::HoldExpired { sequence: record.sequence })),
            ReservationState::Confirmed => Err(self.orders.already_sold(slot)),
            _ => Err(self.book().earlier_outcome(&record)),
        }
    }

    /// Returns the answer to a confirm, and reports it unless the order is sold.
    #[cold]
    fn report_payment(&mut self, head: &OutcomeRecord, decision: Decision) -> Decision {
        if let Err(refusal) = decision {
            let told = refusal.to_answer(self.log.at());
            let product = self.stock.get(head.product).id;
            self.entry.effects.on_refused_payment(UserId(head.user), product.into(), &told);
        }
        decision
    }

    /// Whether the reservation with this head is held, or has expired and may be paid late.
    fn can_be_sold(&self, head: u32) -> bool {
        let record = self.orders.get(head);
        match record.state() {
            ReservationState::Held => true,
            ReservationState::Expired => {
                !self.book().forbids_late_confirm(record)
                    && self.limit_check().revocation_reason(head).is_none()
                    && !self.limit_check().has_lost_round(head)
            }
            _ => false,
        }
    }

    pub(crate) fn cancel(&mut self, id: u128, reason: u32) -> Decision {
        self.journal().check_id(id)?;
        let Some((slot, record)) = self.holds().find_order(id) else {
            return self.insert_tombstone(id);
        };
        ensure(!is_stock_change(&record), Refusal::IdConflict)?;
        match record.state() {
            ReservationState::Held => {
                Ok(Outcome::Cancelled { sequence: self.holds().cancel_hold(slot, reason) })
            }
            ReservationState::Confirmed => {
                Err(Refusal::HoldConfirmed { sequence: record.sequence })
            }
            ReservationState::Expired => {
                self.orders.forbid_confirm(slot);
                Err(self.book().earlier_outcome(self.orders.get(slot)))
            }
            _ => self.pin_outcome(slot, &record),
        }
    }

    pub(crate) fn resolve(&mut self, id: u128) -> Decision {
        self.journal().check_id(id)?;
        let stock_change =
            self.holds().find_current(id).filter(|(_, record)| is_stock_change(record));
        match stock_change.or_else(|| self.holds().find_order(id)) {
            Some((slot, paid)) if paid.has_state(ReservationState::Confirmed) => {
                Err(self.orders.already_sold(slot))
            }
            Some((slot, record)) => self.pin_outcome(slot, &record),
            None => self.insert_tombstone(id),
        }
    }

    /// Like [`crate::Holds::check_request`], and also finds a folded order. A new id needs one search.
    #[inline(always)]
    fn answer_before_product(&mut self, command: &ReserveCommand) -> Result<(), Refusal> {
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
        let mut record = OutcomeRecord::new(
            payload,
            ReservationState::Held,
            product_slot,
            sequence,
            deadline_ms,
        );
        if !product.allows_late_confirms() {
            record.is_final = 1;
        }
        let slot = self.counting().insert_record(record.with_tier(tier, set_aside_units));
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

    /// Confirms a hold (held → confirmed), or cancels it if a count has not found its units.
    #[inline]
    pub(crate) fn confirm_hold(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Decision {
        let product = self.stock.get_mut(record.product);
        if u64::from(record.quantity) + product.shortfall() > product.held()
            && product.shortfall() > 0
        {
            self.holds().cancel_hold(slot, REASON_SHORTFALL);
            return Err(self.book().earlier_outcome(self.orders.get(slot)));
        }
        expiry::remove_hold(self.orders, self.deadlines, product, slot);
        product.sell_held(record.quantity);
        Ok(self.record_confirmation(slot, record, payment))
    }

    /// Confirms an expired hold (expired → confirmed), if the units are still available for this
    /// user, and no ban revokes the user's holds. Otherwise the hold can no longer be confirmed.
    fn confirm_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        if self.limit_check().revocation_reason(slot).is_some()
            || self.limit_check().has_lost_round(slot)
        {
            return Err(self.orders.end_late_confirms(slot));
        }
        let has_keys = !self.orders.keys_of(slot).is_empty();
        if record.is_portion()
            || has_keys
            || is_of_drop(self.limit_check().round_of(slot))
            || self.stock.get(record.product).is_compound()
        {
            return self.confirm_expired_order(slot);
        }
        if let Err(reason) = self.admit_expired_hold(record) {
            return Err(self.orders.fail_late_confirm(slot, reason));
        }
        if let Err(reason) = self.ensure_unpromised(&[*record]) {
            return Err(self.orders.fail_late_confirm(slot, reason));
        }
        if !self.stock.get(record.product).can_resell(record) {
            return Err(self.orders.end_late_confirms(slot));
        }
        if !self.holds().add_user_units(record.user, record.product, record.quantity.into()) {
            return Err(self.orders.end_late_confirms(slot));
        }
        Ok(self.sell_expired(slot, record, &mut OrderPayment::default()))
    }

    /// Sells free units to an expired hold. They already count towards the limits of its user.
    pub(crate) fn sell_expired(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        let own_tier = own_tier(self.limit_check().round_of(slot), record.tier());
        let product = self.stock.get_mut(record.product);
        product.sell_free(record.quantity);
        product.tiers.take(own_tier, self.log.at_ms(), record.quantity);
        if !product.is_unlimited() {
            self.entry
                .effects
                .on_available_change(ProductId(product.id), -i64::from(record.quantity));
        }
        self.holds().add_key_units(slot, record.quantity.into());
        self.orders.delist(slot);
        self.record_confirmation(slot, record, payment)
    }

    pub(crate) fn record_confirmation(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        self.holds().count_payment(slot, record.has_state(ReservationState::Expired), payment);
        let change = payment.part_of.map_or(LedgerChange::Confirmed, LedgerChange::ConfirmedAs);
        let sequence = self.journal().emit_about(change, slot);
        let sold_before = self.stock.get(record.product).ever_sold() - u64::from(record.quantity);
        self.stock.note_payment(record.product, self.log.at_ms(), sold_before);
        self.orders.set_state(slot, (ReservationState::Confirmed, 0), sequence, self.log.at_ms());
        Outcome::Confirmed { sequence, is_forgotten_early: false }
    }

    /// Stores a tombstone for an unknown id, so that the id cannot be used later.
    fn insert_tombstone(&mut self, id: u128) -> Decision {
        self.book().check_id_time(id)?;
        ensure(self.has_tombstone_capacity(), Refusal::Full)?;
        let tombstone = OutcomeRecord::tombstone(id, self.log.at_ms());
        let slot = self.counting().insert_record(tombstone);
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
            ensure(self.has_tombstone_capacity(), Refusal::Full)?;
            self.orders.pin_refusal(slot, self.log.at_ms());
        }
        Err(self.book().earlier_outcome(record))
    }

    pub(crate) fn has_tombstone_capacity(&self) -> bool {
        self.book().has_capacity()
            && self.orders.tombstones() < self.log.settings().tombstones_max()
    }
}

impl Holds<'_, '_> {
    /// Cancels a hold (held → cancelled). Returns the sequence of the event.
    pub(crate) fn cancel_hold(&mut self, slot: u32, reason: u32) -> u64 {
        // Consumers would wait for the next version of the order. A plain reservation keeps any
        // reason, because released clients may use all of them.
        let looks_replaced = reason == REASON_CHANGED && self.orders.get(slot).is_portion();
        let change = LedgerChange::Cancelled { reason: if looks_replaced { 0 } else { reason } };
        self.end_hold(slot, ReservationState::Cancelled, change, self.log.at_ms())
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
        if !record.has_state(ReservationState::Held) {
            return Some((slot, record));
        }
        if !record.is_held_at(self.log.cutoff_ms()) {
            self.expire_hold(slot);
        } else if let Some(reason) = self.limit_check().revocation_reason(slot) {
            self.cancel_hold(slot, reason);
        }
        Some((slot, *self.orders.get(slot)))
    }
}

impl Orders {
    /// Makes the expiry final, unless a confirm in a later entry may succeed.
    pub(crate) fn fail_late_confirm(&mut self, slot: u32, reason: Refusal) -> Refusal {
        if reason == Refusal::EntryExhausted {
            return reason;
        }
        self.end_late_confirms(slot)
    }

    /// Makes the expiry of a hold final.
    fn end_late_confirms(&mut self, slot: u32) -> Refusal {
        self.forbid_confirm(slot);
        Refusal::HoldExpired { sequence: self.get(slot).sequence }
    }

    /// Forbids a later confirmation of an expired hold.
    pub(crate) fn forbid_confirm(&mut self, slot: u32) {
        mutant!(ExpiredHoldConfirmed => return);
        if self.get(slot).is_final == 0 {
            for portion in self.portions_of(slot) {
                self.make_final(portion);
            }
        }
    }
}

pub(crate) fn is_stock_change(record: &OutcomeRecord) -> bool {
    matches!(
        record.kind(),
        IdUse::Restock | IdUse::WriteOff | IdUse::Count | IdUse::Return | IdUse::Stock
    )
}
