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
use crate::entry_applier::{EntryApplier, TextSource};
use crate::fault::mutant;
use crate::lifetime::expiry;
use crate::outcome::{Decision, Outcome, Refusal, ToAnswer, ensure};
use crate::payment::OrderPayment;
use crate::records::row::{IdPayload, IdUse, OutcomeRecord};

impl EntryApplier<'_> {
    // The copy for reserves without a hold time then has no code for one.
    #[inline(always)]
    pub(crate) fn reserve(&mut self, command: &ReserveCommand) -> Decision {
        let ReserveCommand { id, product, ticket, hold_ms, .. } = *command;
        let payload = command.payload();
        self.answer_before_product(command)?;
        // The name has got a new product since a net thread took tokens for the request.
        if !self.ledger.is_current_number(product, self.texts.product) {
            return Err(Refusal::StaleProductNumber);
        }
        let Some(product_slot) = self.ledger.products.find(product) else {
            return Err(self.refuse(&payload, Refusal::UnknownProduct));
        };
        if self.ledger.products.get(product_slot).is_compound() || !self.texts.keys.is_empty() {
            return self.reserve_compound(*command);
        }
        if let Err(refusal) = self.admit_reserve(command, product_slot) {
            if self.spares_ticket(ticket, refusal) {
                return Err(refusal);
            }
            return Err(self.refuse(&payload, refusal));
        }
        if let Some(hold_ms) = hold_ms {
            self.check_hold_time(product_slot, hold_ms)?;
        }
        self.check_new_hold(id, self.is_single_use(ticket))?;
        self.hold_units(&payload, product_slot, ticket.tier(), hold_ms)
    }

    pub(crate) fn confirm(&mut self, id: u128) -> Decision {
        self.check_id(id)?;
        let Some((slot, record)) = self.find_order(id) else {
            return Err(self.ledger.unknown_payment_answer(id));
        };
        ensure(!is_stock_change(&record), Refusal::IdConflict)?;
        if (self.ledger.uses_keys() || !self.texts.keys.is_empty())
            && self.can_be_sold(slot)
            && let Err(refusal) = self.settle_keys(slot)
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
            ReservationState::Confirmed => Err(self.ledger.sold_answer(slot)),
            _ => Err(self.ledger.outcome_answer(&record)),
        }
    }

    /// Returns the answer to a confirm, and reports it unless the order is sold.
    #[cold]
    fn report_payment(&mut self, head: &OutcomeRecord, decision: Decision) -> Decision {
        if let Err(refusal) = decision {
            let told = refusal.to_answer(self.at);
            let product = self.ledger.products.get(head.product).id;
            self.effects.on_refused_payment(UserId(head.user), product.into(), &told);
        }
        decision
    }

    /// Whether the reservation with this head is held, or has expired and may be paid late.
    fn can_be_sold(&self, head: u32) -> bool {
        let record = self.ledger.records.get(head);
        match record.state() {
            ReservationState::Held => true,
            ReservationState::Expired => {
                !self.ledger.forbids_late_confirm(record)
                    && self.ledger.revocation_reason(head).is_none()
                    && !self.ledger.has_lost_round(head)
            }
            _ => false,
        }
    }

    pub(crate) fn cancel(&mut self, id: u128, reason: u32) -> Decision {
        self.check_id(id)?;
        let Some((slot, record)) = self.find_order(id) else {
            return self.insert_tombstone(id);
        };
        ensure(!is_stock_change(&record), Refusal::IdConflict)?;
        match record.state() {
            ReservationState::Held => {
                Ok(Outcome::Cancelled { sequence: self.cancel_hold(slot, reason) })
            }
            ReservationState::Confirmed => {
                Err(Refusal::HoldConfirmed { sequence: record.sequence })
            }
            ReservationState::Expired => {
                self.forbid_confirm(slot);
                Err(self.ledger.outcome_answer(self.ledger.records.get(slot)))
            }
            _ => self.pin_outcome(slot, &record),
        }
    }

    /// Cancels a hold (held → cancelled). Returns the sequence of the event.
    pub(crate) fn cancel_hold(&mut self, slot: u32, reason: u32) -> u64 {
        // Consumers would wait for the next version of the order. A plain reservation keeps any
        // reason, because released clients may use all of them.
        let looks_replaced = reason == REASON_CHANGED && self.ledger.records.get(slot).is_portion();
        let change = LedgerChange::Cancelled { reason: if looks_replaced { 0 } else { reason } };
        self.end_hold(slot, ReservationState::Cancelled, change, self.at.time_ms)
    }

    pub(crate) fn resolve(&mut self, id: u128) -> Decision {
        self.check_id(id)?;
        let stock_change = self.find_current(id).filter(|(_, record)| is_stock_change(record));
        match stock_change.or_else(|| self.find_order(id)) {
            Some((slot, paid)) if paid.has_state(ReservationState::Confirmed) => {
                Err(self.ledger.sold_answer(slot))
            }
            Some((slot, record)) => self.pin_outcome(slot, &record),
            None => self.insert_tombstone(id),
        }
    }

    /// Like [`Self::check_request`], and also finds a folded order. A new id needs one search.
    #[inline(always)]
    fn answer_before_product(&mut self, command: &ReserveCommand) -> Result<(), Refusal> {
        if self.ledger.records.may_know(command.id) {
            let folded = self.ledger.folded_answer(&[(*command).into()], &[self.texts]);
            return folded.map_or_else(|| self.check_request(&command.payload()), Err);
        }
        command.check_fields(!self.texts.product.is_empty())?;
        self.check_id_time(command.id)
    }

    /// The checks that do not depend on the product: the fields, and the outcome or age of the id.
    pub(crate) fn check_request(&mut self, payload: &IdPayload) -> Result<(), Refusal> {
        check_payload(payload, !self.texts.product.is_empty())?;
        if let Some((slot, _)) = self.find_current(payload.id) {
            return Err(self.ledger.repeat_answer(slot, payload, self.texts));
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
    ) -> Decision {
        if !self.add_user_units(payload.user, product_slot, payload.quantity.into()) {
            return Err(Refusal::Full);
        }
        let id = ReservationId(payload.id);
        let product_hold_ms = self.ledger.products.get(product_slot).terms().hold_ms;
        let hold_ms = hold_ms.unwrap_or(product_hold_ms);
        let deadline_ms = self.at.time_ms.saturating_add(u64::from(hold_ms));
        let change = LedgerChange::Reserved { deadline_ms };
        let fields = (UserId(payload.user), payload.quantity.into(), id);
        let sequence = self.emit(change, product_slot, fields, TextSource::Command);

        if self.ledger.has_lines() {
            let sale = self.ledger.products.get(product_slot).sale;
            if self.ledger.lines.use_ticket(sale, payload.user) {
                self.report_used_ticket(sale, payload.user);
            }
        }
        let product = self.ledger.products.get_mut(product_slot);
        product.hold(payload.quantity);
        let set_aside_units = product.tiers.take(tier, self.at.time_ms, payload.quantity);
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
        let slot = self.insert_record(record.with_tier(tier, set_aside_units));
        self.schedule_hold(product_slot, slot, hold_ms, hold_ms == product_hold_ms);
        if tier != 0 {
            self.announce_tiers(slot);
        }
        self.effects.on_known_id(id, true);
        let is_forgotten_early = self.ledger.may_be_forgotten_early(id.0);
        Ok(Outcome::Reserved { sequence, deadline_ms, is_forgotten_early })
    }

    /// Stores a refusal as the outcome of the id, so that a retry gets the same answer, unless it
    /// is temporary or concerns only this request.
    pub(crate) fn refuse(&mut self, payload: &IdPayload, refusal: Refusal) -> Refusal {
        if refusal.is_remembered() {
            let status = refusal.stored_status();
            self.insert_refusal(OutcomeRecord::refusal(payload, status, self.at.time_ms));
        }
        refusal
    }

    /// Whether a refusal must not be stored, because an early click would then use up a single-use
    /// ticket. Its buyer cannot choose another id.
    pub(crate) fn spares_ticket(&self, ticket: TicketVerdict, refusal: Refusal) -> bool {
        matches!(refusal, Refusal::NotOpen { .. } | Refusal::Paused) && self.is_single_use(ticket)
    }

    /// Confirms a hold (held → confirmed), or cancels it if a count has not found its units.
    #[inline]
    pub(crate) fn confirm_hold(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Decision {
        let product = self.ledger.products.get_mut(record.product);
        if u64::from(record.quantity) + product.shortfall() > product.held()
            && product.shortfall() > 0
        {
            self.cancel_hold(slot, REASON_SHORTFALL);
            return Err(self.ledger.outcome_answer(self.ledger.records.get(slot)));
        }
        expiry::remove_hold(&mut self.ledger.records, &mut self.ledger.deadlines, product, slot);
        product.sell_held(record.quantity);
        Ok(self.record_confirmation(slot, record, payment))
    }

    /// Confirms an expired hold (expired → confirmed), if the units are still available for this
    /// user, and no ban revokes the user's holds. Otherwise the hold can no longer be confirmed.
    fn confirm_expired(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        if self.ledger.revocation_reason(slot).is_some() || self.ledger.has_lost_round(slot) {
            return Err(self.end_late_confirms(slot));
        }
        let has_keys = !self.ledger.records.keys_of(slot).is_empty();
        if record.is_portion()
            || has_keys
            || is_of_drop(self.ledger.round_of(slot))
            || self.ledger.products.get(record.product).is_compound()
        {
            return self.confirm_expired_order(slot);
        }
        if let Err(reason) = self.admit_expired_hold(record) {
            return Err(self.fail_late_confirm(slot, reason));
        }
        if let Err(reason) = self.ensure_unpromised(&[*record]) {
            return Err(self.fail_late_confirm(slot, reason));
        }
        if !self.ledger.products.get(record.product).can_resell(record) {
            return Err(self.end_late_confirms(slot));
        }
        if !self.add_user_units(record.user, record.product, record.quantity.into()) {
            return Err(self.end_late_confirms(slot));
        }
        Ok(self.sell_expired(slot, record, &mut OrderPayment::default()))
    }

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
        Refusal::HoldExpired { sequence: self.ledger.records.get(slot).sequence }
    }

    /// Sells free units to an expired hold. They already count towards the limits of its user.
    pub(crate) fn sell_expired(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        let own_tier = own_tier(self.ledger.round_of(slot), record.tier());
        let product = self.ledger.products.get_mut(record.product);
        product.sell_free(record.quantity);
        product.tiers.take(own_tier, self.at.time_ms, record.quantity);
        if !product.is_unlimited() {
            self.effects.on_available_change(ProductId(product.id), -i64::from(record.quantity));
        }
        self.add_key_units(slot, record.quantity.into());
        self.ledger.records.remove_ended(slot);
        self.record_confirmation(slot, record, payment)
    }

    pub(crate) fn record_confirmation(
        &mut self,
        slot: u32,
        record: &OutcomeRecord,
        payment: &mut OrderPayment,
    ) -> Outcome {
        self.count_payment(slot, record.has_state(ReservationState::Expired), payment);
        let change = payment.part_of.map_or(LedgerChange::Confirmed, LedgerChange::ConfirmedAs);
        let sequence = self.emit_about(change, slot);
        let sold_before =
            self.ledger.products.get(record.product).ever_sold() - u64::from(record.quantity);
        self.ledger.sold_history.add(record.product, self.at.time_ms, sold_before);
        let records = &mut self.ledger.records;
        records.set_state(slot, (ReservationState::Confirmed, 0), sequence, self.at.time_ms);
        records.list_heads.confirmed.push(&mut records.rows, slot);
        Outcome::Confirmed { sequence, is_forgotten_early: false }
    }

    /// Forbids a later confirmation of an expired hold.
    pub(crate) fn forbid_confirm(&mut self, slot: u32) {
        mutant!(ExpiredHoldConfirmed => return);
        if self.ledger.records.get(slot).is_final == 0 {
            for portion in self.ledger.records.portions_of(slot) {
                self.ledger.records.get_mut(portion).is_final = 1;
            }
        }
    }

    /// Stores a tombstone for an unknown id, so that the id cannot be used later.
    fn insert_tombstone(&mut self, id: u128) -> Decision {
        self.check_id_time(id)?;
        ensure(self.has_tombstone_capacity(), Refusal::Full)?;
        let slot = self.insert_record(OutcomeRecord::tombstone(id, self.at.time_ms));
        self.ledger.records.push_ended(slot);
        self.effects.on_known_id(ReservationId(id), true);
        Ok(Outcome::Tombstone { doubt: self.ledger.doubt_about(id, ReservationState::Tombstone) })
    }

    /// Returns the outcome for a cancel or a resolve. If the outcome is a refusal, this method pins
    /// it. Otherwise the ledger could evict the refusal, and a delayed reserve request with this id
    /// could then take units. The answer is `Full` if there is no space for another tombstone.
    fn pin_outcome(&mut self, slot: u32, record: &OutcomeRecord) -> Decision {
        mutant!(RefusalNotPinned => return Err(self.ledger.outcome_answer(record)));
        if record.is_evictable() {
            ensure(self.has_tombstone_capacity(), Refusal::Full)?;
            self.ledger.records.pin_refusal(slot, self.at.time_ms);
        }
        Err(self.ledger.outcome_answer(record))
    }

    pub(crate) fn has_tombstone_capacity(&self) -> bool {
        self.has_capacity()
            && self.ledger.records.tombstones() < self.ledger.settings.tombstones_max()
    }

    /// Finds the record of an id, or the head of its order. If it is a hold whose deadline has
    /// passed, this method expires it first. If a ban has revoked it, this method cancels it first.
    pub(crate) fn find_current(&mut self, id: u128) -> Option<(u32, OutcomeRecord)> {
        let slot = self.ledger.records.head_of(self.ledger.records.find(id)?);
        let record = *self.ledger.records.get(slot);
        if !record.has_state(ReservationState::Held) {
            return Some((slot, record));
        }
        if !record.is_held_at(self.ledger.cutoff_ms()) {
            self.expire_hold(slot);
        } else if let Some(reason) = self.ledger.revocation_reason(slot) {
            self.cancel_hold(slot, reason);
        }
        Some((slot, *self.ledger.records.get(slot)))
    }
}

pub(crate) fn is_stock_change(record: &OutcomeRecord) -> bool {
    matches!(
        record.kind(),
        IdUse::Restock | IdUse::WriteOff | IdUse::Count | IdUse::Return | IdUse::Stock
    )
}
