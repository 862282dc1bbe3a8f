//! A reserve: holds units of one product under an id of its own.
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
//! Before it is refused, the due holds of its product expire one by one. So units whose hold has
//! expired can always be sold. If too many are due for one entry, the answer is `Busy`.

use sluice_protocol::ReservationState::Held;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, UserId};

use super::OlderCommands;
use super::admission::{Promises, check_reserve};
use super::repeat::{folded_outcome, outcome_of_reserve};
use crate::rules::admission::Market;
use crate::rules::journal::TextSource;
use crate::state::catalogue::NO_ROUND;
use crate::state::records::{IdPayload, OutcomeRecord};
use crate::vocabulary::command::{ReserveCommand, TicketVerdict};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl OlderCommands<'_, '_> {
    pub(crate) fn reserve(&mut self, command: &ReserveCommand, texts: &TextFields<'_>) -> Decision {
        let ReserveCommand { id, product, ticket, hold_ms, .. } = *command;
        let payload = IdPayload::from(command);
        self.check_before_product(command, texts)?;
        // The name has got a new product since a net thread took tokens for the request.
        if !self.stock.is_current_number(product, texts.product) {
            return Err(Refusal::StaleProductNumber);
        }
        let Some(product_slot) = self.stock.find(product) else {
            return Err(self.holds().refuse(&payload, Refusal::UnknownProduct, texts));
        };
        if self.stock.get(product_slot).is_compound() || !texts.keys.is_empty() {
            return self.reserve_compound(*command, texts);
        }
        if let Err(refusal) = self.admit_reserve(command, product_slot) {
            if self.spares_ticket(ticket, refusal) {
                return Err(refusal);
            }
            return Err(self.holds().refuse(&payload, refusal, texts));
        }
        if let Some(hold_ms) = hold_ms {
            self.stock.check_hold_time(product_slot, NO_ROUND, hold_ms)?;
        }
        self.book().check_new_hold(id, self.book().is_single_use(ticket))?;
        self.hold_units(&payload, product_slot, ticket.tier(), hold_ms, texts)
    }

    /// Like `Holds::check_request`, and also finds a folded order.
    fn check_before_product(
        &mut self,
        command: &ReserveCommand,
        texts: &TextFields<'_>,
    ) -> Result<(), Refusal> {
        if self.orders.may_know(command.id)
            && let Some(refusal) = folded_outcome(&self.book(), &[(*command).into()], &[*texts])
        {
            return Err(refusal);
        }
        command.check_fields(!texts.product.is_empty())?;
        if let Some((slot, _)) = self.holds().find_current(command.id) {
            return Err(outcome_of_reserve(&self.book(), slot, command, *texts));
        }
        self.book().check_id_time(command.id)
    }

    /// Holds the units. The caller has already checked that this is allowed.
    fn hold_units(
        &mut self,
        payload: &IdPayload,
        product_slot: u32,
        tier: u8,
        hold_ms: Option<u32>,
        texts: &TextFields<'_>,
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
        let sequence =
            self.journal().emit(change, product_slot, fields, TextSource::Command(texts));

        if self.rooms.has_rooms() {
            let sale = self.stock.get(product_slot).sale();
            if self.rooms.use_ticket(sale, payload.user) {
                self.reception().report_used_ticket(sale, payload.user);
            }
        }
        let product = self.stock.get_mut(product_slot);
        product.hold(payload.quantity);
        let set_aside_units = product.tiers.take(tier, self.log.at_ms(), payload.quantity);
        let mut record = OutcomeRecord::new(payload, Held, product_slot, sequence, deadline_ms);
        record.is_final = u8::from(!product.allows_late_confirms());
        let slot = self.holds().insert_record(record.with_tier(tier, set_aside_units), texts);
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
    pub(super) fn spares_ticket(&self, ticket: TicketVerdict, refusal: Refusal) -> bool {
        matches!(refusal, Refusal::NotOpen { .. } | Refusal::Paused)
            && self.book().is_single_use(ticket)
    }

    /// In formats 1 and 2, the promises of a room are the last check of a reserve, and no hold
    /// expires for them.
    fn admit_with_promises_last(
        &mut self,
        command: &ReserveCommand,
        slot: u32,
    ) -> Result<(), Refusal> {
        self.sweep_product(slot, |it| check_reserve(it, command, slot, Promises::Skipped))?;
        check_reserve(&self.market(), command, slot, Promises::Checked)
    }

    /// Admits a reserve of the product in this slot, which is not compound.
    fn admit_reserve(&mut self, command: &ReserveCommand, slot: u32) -> Result<(), Refusal> {
        mutant!(QueueingBeforeStock => self.market().check_lag(command.product)?);
        if !self.log.rules().one_admission && self.rooms.has_rooms() {
            self.admit_with_promises_last(command, slot)?;
        } else {
            self.sweep_product(slot, |it| check_reserve(it, command, slot, Promises::Checked))?;
        }
        if self.rooms.has_rooms() {
            let sale = self.stock.get(slot).sale();
            let part = std::iter::once(((slot, command.ticket.tier()), command.quantity.into()));
            self.room_check().spare_admitted_buyers(
                sale,
                (command.user, command.quantity),
                part,
            )?;
        }
        self.market().check_lag(command.product)
    }

    /// Expires due holds of one product until `check` passes, or until its refusal is certain.
    pub(super) fn sweep_product(
        &mut self,
        slot: u32,
        check: impl Fn(&Market<'_>) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let mut swept = 0;
        while let Err(refusal) = check(&self.market()) {
            mutant!(RefuseBeforeSweep => return Err(refusal));
            if !refusal.depends_on_holds() {
                return Err(refusal);
            }
            // The quantity alone exceeds the limit, so no expiry can help.
            if let Refusal::LimitReached { units: 0, .. } = refusal {
                return Err(refusal);
            }
            if !self.holds().expire_first_due_of(slot, &mut swept)? {
                return Err(refusal);
            }
        }
        Ok(())
    }
}
