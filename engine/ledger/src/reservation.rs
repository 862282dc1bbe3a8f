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
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{
    Answer, ProductId, RefusedField, ReservationId, ReservationState, Status, UserId,
};

use crate::command::ReserveCommand;
use crate::effect::{EffectSink, LedgerChange};
use crate::entry_applier::{EntryApplier, TextSource};
use crate::expiry;
use crate::fault::{self, Mutant};
use crate::record_row::{IdPayload, IdUse, OutcomeRecord};

impl<E: EffectSink> EntryApplier<'_, E> {
    // The copy for reserves without a hold time then has no code for one.
    #[inline(always)]
    pub(super) fn reserve(&mut self, command: &ReserveCommand) -> Answer {
        let ReserveCommand { id, product, user, quantity, ticket, hold_ms } = *command;
        let payload = IdPayload { kind: IdUse::Reserve, id, product, user, quantity };
        if fault::is_on(Mutant::BanHidesOutcome)
            && let Some(ban) = self.ledger.ban(UserId(user))
        {
            return Answer::banned(self.at, &ban.terms);
        }
        if let Some(answer) = self.check_request(&payload) {
            return answer;
        }
        // The name has got a new product since a net thread took tokens for the request.
        if !self.ledger.is_current_number(product, self.texts.product) {
            return Answer::busy(1);
        }
        let product_slot = self.ledger.products.find(product);
        if product_slot.is_some_and(|slot| self.ledger.products.get(slot).is_compound()) {
            return self.reserve_compound(*command);
        }
        match self.check_admission(product_slot, &payload, ticket) {
            Ok(product_slot) => hold_ms
                .and_then(|hold_ms| self.check_hold_time(product_slot, hold_ms))
                .or_else(|| self.check_new_hold(payload.id, ticket))
                .unwrap_or_else(|| self.hold_units(&payload, product_slot, ticket.tier(), hold_ms)),
            // An early click must not use up a ticket, whose buyer cannot choose another id.
            Err(refusal)
                if refusal.status() == Some(Status::NotOpen) && self.is_single_use(ticket) =>
            {
                refusal
            }
            Err(refusal) => self.refuse(&payload, refusal),
        }
    }

    pub(super) fn confirm(&mut self, id: u128) -> Answer {
        if let Some(answer) = self.check_id(id) {
            return answer;
        }
        let Some((slot, record)) = self.find_current(id) else {
            return self.ledger.horizon.unknown_answer(self.at, id);
        };
        match record.state() {
            _ if is_stock_change(&record) => Answer::status_only(self.at, Status::IdConflict),
            ReservationState::Held if record.is_line() => self.confirm_held_order(slot),
            ReservationState::Held => self.confirm_hold(slot, &record),
            ReservationState::Expired if record.is_final == 0 => {
                self.confirm_expired(slot, &record)
            }
            ReservationState::Expired => Answer::expired(self.at, record.sequence),
            _ => self.ledger.outcome_answer(&record),
        }
    }

    pub(super) fn cancel(&mut self, id: u128, reason: u32) -> Answer {
        if let Some(answer) = self.check_id(id) {
            return answer;
        }
        let Some((slot, record)) = self.find_current(id) else {
            return self.insert_tombstone(id);
        };
        match record.state() {
            _ if is_stock_change(&record) => Answer::status_only(self.at, Status::IdConflict),
            ReservationState::Held => Answer::cancelled(self.at, self.cancel_hold(slot, reason)),
            ReservationState::Confirmed => Answer::already_confirmed(self.at, record.sequence),
            ReservationState::Expired => {
                self.forbid_confirm(slot);
                self.ledger.outcome_answer(self.ledger.records.get(slot))
            }
            _ => self.pin_outcome(slot, &record),
        }
    }

    /// Cancels a hold (held → cancelled). Returns the sequence of the event.
    pub(super) fn cancel_hold(&mut self, slot: u32, reason: u32) -> u64 {
        // Consumers would wait for the next version of the order. A plain reservation keeps any
        // reason, because released clients may use all of them.
        let looks_replaced = reason == REASON_CHANGED && self.ledger.records.get(slot).is_line();
        let change = LedgerChange::Cancelled { reason: if looks_replaced { 0 } else { reason } };
        self.end_hold(slot, ReservationState::Cancelled, change, self.at.time_ms)
    }

    pub(super) fn resolve(&mut self, id: u128) -> Answer {
        if let Some(answer) = self.check_id(id) {
            return answer;
        }
        match self.find_current(id) {
            Some((slot, record)) => self.pin_outcome(slot, &record),
            None => self.insert_tombstone(id),
        }
    }

    /// Returns the answer if it does not depend on the product: the request is invalid, the id
    /// already has an outcome, or the id is too old.
    pub(super) fn check_request(&mut self, payload: &IdPayload) -> Option<Answer> {
        if payload.id == 0 {
            return Some(self.invalid_id_answer());
        }
        if payload.product == 0 && self.texts.product.is_empty() {
            return Some(self.invalid_product_answer());
        }
        let low = payload.kind.quantity_min();
        if !(low..=QUANTITY_MAX).contains(&payload.quantity) {
            let (value, high) = (u64::from(payload.quantity), u64::from(QUANTITY_MAX));
            return Some(Answer::invalid(self.at, RefusedField::Quantity, value, low.into(), high));
        }
        if let Some((slot, _)) = self.find_current(payload.id) {
            return Some(self.ledger.repeat_answer(slot, payload, self.texts));
        }
        self.check_id_time(payload.id)
    }

    /// Holds the units. The caller has already checked that this is allowed.
    #[inline]
    fn hold_units(
        &mut self,
        payload: &IdPayload,
        product_slot: u32,
        tier: u8,
        hold_ms: Option<u32>,
    ) -> Answer {
        if !self.add_user_units(payload.user, product_slot, payload.quantity.into()) {
            return self.full_answer();
        }
        let (id, user) = (ReservationId(payload.id), UserId(payload.user));
        let product_hold_ms = self.ledger.products.get(product_slot).terms().hold_ms;
        let hold_ms = hold_ms.unwrap_or(product_hold_ms);
        let deadline_ms = self.at.time_ms.saturating_add(u64::from(hold_ms));
        let change = LedgerChange::Reserved { deadline_ms };
        let fields = (user, payload.quantity.into(), id);
        let sequence = self.emit(change, product_slot, fields, TextSource::Command);

        let product = self.ledger.products.get_mut(product_slot);
        product.hold(payload.quantity);
        self.ledger.lines.use_ticket(product.sale, payload.user);
        let set_aside_units = product.tiers.take(tier, self.at.time_ms, payload.quantity);
        let mut record = OutcomeRecord::new(
            payload,
            ReservationState::Held,
            product_slot,
            sequence,
            deadline_ms,
        );
        if !product.allows_late_confirms() && !fault::is_on(Mutant::LateConfirmNotForbidden) {
            record.is_final = 1;
        }
        let slot = self.insert_record(record.with_tier(tier, set_aside_units));
        self.schedule_hold(product_slot, slot, hold_ms, hold_ms == product_hold_ms);
        self.effects.on_known_id(id, true);
        Answer::reserved(self.at, sequence, deadline_ms)
    }

    /// Stores a refusal as the outcome of the id, so that a retry gets the same answer. `Full`,
    /// `Busy`, `Queueing` and `Invalid` are not stored, because they are temporary or concern only
    /// this request.
    pub(super) fn refuse(&mut self, payload: &IdPayload, refusal: Answer) -> Answer {
        let Some(status) = refusal
            .status()
            .filter(|status| !matches!(status, Status::Full | Status::Busy | Status::Invalid))
            .filter(|status| {
                *status != Status::Queueing || fault::is_on(Mutant::QueueingAnswerRemembered)
            })
        else {
            return refusal;
        };
        if !fault::is_on(Mutant::RefusalForgotten) {
            self.insert_refusal(OutcomeRecord::refusal(payload, status, self.at.time_ms));
        }
        refusal
    }

    /// Confirms a hold (held → confirmed), or cancels it if a count has not found its units.
    #[inline]
    pub(super) fn confirm_hold(&mut self, slot: u32, record: &OutcomeRecord) -> Answer {
        let product = self.ledger.products.get_mut(record.product);
        if u64::from(record.quantity) + product.shortfall() > product.held()
            && product.shortfall() > 0
        {
            if !fault::is_on(Mutant::ConfirmBeyondCount) {
                self.cancel_hold(slot, REASON_SHORTFALL);
                return self.ledger.outcome_answer(self.ledger.records.get(slot));
            }
            product.extras.get_or_insert_default().shortfall = 0;
        }
        if !fault::is_on(Mutant::ConfirmedExpires) {
            expiry::remove_hold(
                &mut self.ledger.records,
                &mut self.ledger.deadlines,
                product,
                slot,
            );
        }
        product.sell_held(record.quantity);
        self.record_confirmation(slot, record)
    }

    /// Confirms an expired hold (expired → confirmed), if the units are still available for this
    /// user, and no ban revokes the user's holds. Otherwise the hold can no longer be confirmed.
    fn confirm_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Answer {
        let product = self.ledger.products.get(record.product);
        let (can_resell, is_compound) = (product.can_resell(record), product.is_compound());
        let (user, tier) = (record.user, record.tier());
        if self.ledger.bans.revocation_reason(user, self.at.time_ms).is_some()
            && !fault::is_on(Mutant::RevokedHoldConfirmed)
        {
            self.forbid_confirm(slot);
            return Answer::expired(self.at, record.sequence);
        }
        if record.is_line() || is_compound {
            return self.confirm_expired_order(slot);
        }
        let available = self.ensure_available(record.product, user, tier, record.quantity);
        let is_added = match available.and_then(|()| self.ensure_unpromised(&[*record])) {
            Ok(()) if !can_resell && !fault::is_on(Mutant::RetiredProductSells) => false,
            Ok(()) => self.add_user_units(user, record.product, record.quantity.into()),
            // A later confirm may succeed, so do not call `forbid_confirm`.
            Err(answer) if answer.status() == Some(Status::Busy) => return answer,
            Err(_) => false,
        };
        if !is_added {
            self.forbid_confirm(slot);
            return Answer::expired(self.at, record.sequence);
        }
        self.sell_expired(slot, record)
    }

    /// Sells free units to an expired hold. They already count towards the limits of its user.
    pub(super) fn sell_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Answer {
        let product = self.ledger.products.get_mut(record.product);
        product.sell_free(record.quantity);
        product.tiers.take(record.tier(), self.at.time_ms, record.quantity);
        let (product_id, has_stock_limit) = (ProductId(product.id), !product.is_unlimited());
        if has_stock_limit {
            self.effects.on_available_change(product_id, -i64::from(record.quantity));
        }
        self.ledger.records.remove_ended(slot);
        self.record_confirmation(slot, record)
    }

    pub(super) fn record_confirmation(&mut self, slot: u32, record: &OutcomeRecord) -> Answer {
        let sequence = self.emit_about(LedgerChange::Confirmed, slot);
        let sold_before =
            self.ledger.products.get(record.product).ever_sold() - u64::from(record.quantity);
        self.ledger.sales_history.add(record.product, self.at.time_ms, sold_before);
        let records = &mut self.ledger.records;
        records.set_state(slot, (ReservationState::Confirmed, 0), sequence, self.at.time_ms);
        if !fault::is_on(Mutant::ConfirmedExpires) {
            records.list_heads.confirmed.push(&mut records.rows, slot);
        }
        Answer::confirmed(self.at, sequence)
    }

    /// Forbids a later confirmation of an expired hold.
    pub(super) fn forbid_confirm(&mut self, slot: u32) {
        if self.ledger.records.get(slot).is_final == 0
            && !fault::is_on(Mutant::ExpiredHoldConfirmed)
        {
            for line in self.ledger.lines_of(slot) {
                self.ledger.records.get_mut(line).is_final = 1;
            }
        }
    }

    /// Stores a tombstone for an unknown id, so that the id cannot be used later.
    fn insert_tombstone(&mut self, id: u128) -> Answer {
        if let Some(answer) = self.check_id_time(id) {
            return answer;
        }
        if !self.has_tombstone_capacity() {
            return self.full_answer();
        }
        if !fault::is_on(Mutant::NoTombstone) {
            let slot = self.insert_record(OutcomeRecord::tombstone(id, self.at.time_ms));
            self.ledger.records.push_ended(slot);
            self.effects.on_known_id(ReservationId(id), true);
        }
        self.ledger.horizon.add_to_answer(Answer::tombstone(self.at), id)
    }

    /// Returns the outcome for a cancel or a resolve. If the outcome is a refusal, this method pins
    /// it. Otherwise the ledger could evict the refusal, and a delayed reserve request with this id
    /// could then take units. The answer is `Full` if there is no space for another tombstone.
    fn pin_outcome(&mut self, slot: u32, record: &OutcomeRecord) -> Answer {
        if record.is_evictable() && !fault::is_on(Mutant::RefusalNotPinned) {
            if !self.has_tombstone_capacity() {
                return self.full_answer();
            }
            self.ledger.records.pin_refusal(slot, self.at.time_ms);
        }
        self.ledger.outcome_answer(record)
    }

    fn has_tombstone_capacity(&self) -> bool {
        self.has_capacity()
            && self.ledger.records.tombstones() < self.ledger.settings.tombstones_max()
    }

    /// Finds the record of an id, or the head of its order. If it is a hold whose deadline has
    /// passed, this method expires it first. If a ban has revoked it, this method cancels it first.
    pub(super) fn find_current(&mut self, id: u128) -> Option<(u32, OutcomeRecord)> {
        let slot = self.ledger.head_of(self.ledger.records.find(id)?);
        let record = *self.ledger.records.get(slot);
        let is_unexpired =
            record.is_held_at(self.ledger.cutoff_ms()) || fault::is_on(Mutant::HeldUntilSwept);
        if !record.has_state(ReservationState::Held) {
            return Some((slot, record));
        }
        if !is_unexpired {
            self.expire_hold(slot);
        } else if let Some(reason) =
            self.ledger.bans.revocation_reason(record.user, self.at.time_ms)
            && !fault::is_on(Mutant::RevokedHoldConfirmed)
        {
            self.cancel_hold(slot, reason);
        }
        Some((slot, *self.ledger.records.get(slot)))
    }
}

pub(super) fn is_stock_change(record: &OutcomeRecord) -> bool {
    matches!(record.kind(), IdUse::Restock | IdUse::WriteOff | IdUse::Count | IdUse::Return)
}
