//! Executes the commands about reservations: reserve, extend, confirm, cancel and resolve.

use sluice_ledger::command::{ReserveCommand, TicketVerdict};
use sluice_ledger::settings::{FULL_RETRY_MS, SWEEP_RETRY_MS};
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status};

use super::access::tier_of;
use super::applier::{ModelApplier, SweepResult};
use super::checkout_case::CheckoutCase;
use super::order_record::ModelPurchase;
use super::record::{ModelRecord, RecordKind};
use super::shop_state::StoredLine;

/// Why a user cannot get units of a product.
#[derive(Clone, Copy, Debug)]
enum Shortage {
    /// The user would exceed the per-user limit.
    UserLimit,
    /// Not enough units are free.
    Units,
}

impl ModelApplier<'_> {
    /// Reserves units for a user.
    pub(super) fn reserve(&mut self, item: &ReserveCommand) -> Answer {
        if let Some(answer) = self.invalid_request(item.id, item.product, item.quantity) {
            return answer;
        }
        let items = [(*item).into()];
        let texts = [self.texts.clone()];
        if let Some(answer) = self.repeat_folded(&items, &texts) {
            return answer;
        }
        if self.update_order(item.id).iter().any(|(_, line)| line.link.is_some()) {
            return self.shop().earlier_answer(&items, &texts).expect("version 1 is no change");
        }
        if self.state.records.contains_key(&item.id) {
            return self.outcome_of(
                item.id,
                RecordKind::Reservation,
                (item.product, item.user, item.quantity),
            );
        }
        if let Some(answer) = self.unusable_id(item.id) {
            return answer;
        }
        if self.is_outdated(item.product, self.texts.fields().product) {
            return Answer::busy(1);
        }
        let has_keys = !self.texts.fields().keys.is_empty();
        if self.depends_on_others(item.product)
            || (has_keys && self.state.products.contains_key(&item.product))
        {
            return self.reserve_as_basket(item).unwrap_or_else(|answer| answer);
        }
        let refusal = match self.refusal(item) {
            Ok(refusal) => refusal,
            Err(busy) => return busy,
        };
        let mut record =
            self.new_record(RecordKind::Reservation, item.product, item.user, item.quantity);
        let is_single_use = matches!(item.ticket, TicketVerdict::SingleUse(_));
        if let Some(answer) = refusal {
            if is_single_use && answer.status() == Some(Status::NotOpen) {
                return answer;
            }
            return self.record_refusal(item.id, record, answer);
        }
        let product = self.state.products[&item.product];
        let hold_ms = item.hold_ms.unwrap_or(product.terms.hold_ms);
        let allowed =
            self.check_range(RefusedField::HoldMs, hold_ms.into(), 1..=product.longest_hold_ms());
        if let Some(answer) = allowed.err().or(self.check_can_record(item.id, is_single_use)) {
            return answer;
        }
        (record.is_final, record.tier) = (!product.late_confirms, tier_of(item.ticket));
        record.deadline_ms = self.at.time_ms.saturating_add(u64::from(hold_ms));
        record.began_ms = record.deadline_ms - u64::from(hold_ms);
        self.use_line_ticket(item.product, item.user);
        let sequence = self.start_hold(item.id, record);
        self.record_tier(item.id);
        self.shop()
            .with_early_warning(Answer::reserved(self.at, sequence, record.deadline_ms), item.id)
    }

    /// Whether a name has got another product since the net thread has looked its number up.
    pub(super) fn is_outdated(&self, product: u64, name: &[u8]) -> bool {
        !name.is_empty() && self.state.find_name(name).unwrap_or(0) != product
    }

    /// Whether a product draws on others, shares the limit of its sale, or is in a drop.
    fn depends_on_others(&self, id: u64) -> bool {
        let product = self.state.products.get(&id).filter(|product| !product.retired);
        product.is_some_and(|it| it.draws().count() > 0 || self.state.access.shares_limit(id))
            || self.shop().present_round(id).is_some()
            || self.drops().is_shared(id)
    }

    /// Decides whether a reservation is refused. Returns the refusal, or `None` if the units can be
    /// reserved. Sweeps due holds first, if this could free enough units. `Err` contains an answer
    /// that is not stored as the outcome of the id: `Busy` if the sweep limit is reached, or
    /// `Queueing` if a consumer group lags too much.
    fn refusal(&mut self, item: &ReserveCommand) -> Result<Option<Answer>, Answer> {
        let (at, units, tier) = (self.at, u64::from(item.quantity), tier_of(item.ticket));
        let Some(offer) = self.state.offer(item.product, tier, at.time_ms) else {
            return Ok(Some(Answer::status_only(at, Status::UnknownProduct)));
        };
        let sale = self.shop().sale_in(None, item.product);
        let refusal = self.access_refusal(item).or(offer.closed_answer(at));
        if let Some(refusal) =
            refusal.or(offer.not_open_answer(at)).or(self.line_refusal(sale, item, tier))
        {
            return Ok(Some(refusal));
        }
        if let Some(refusal) = self.lasting_promise_refusal(item, tier)? {
            return Ok(Some(refusal));
        }
        match self.find_shortage(item.product, item.user, tier, units)? {
            None if let Some(refusal) = self.promise_refusal(item, tier) => Ok(Some(refusal)),
            None if self.has_to_wait(item.product) => Err(Answer::queueing()),
            None => {
                let taken = [((item.product, tier), units)].into();
                match sale
                    .is_some_and(|it| self.must_let_tickets_pass(it, (item.user, units), &taken))
                {
                    true => Err(Answer::queueing()),
                    false => Ok(None),
                }
            }
            Some(Shortage::UserLimit) => {
                let user_units = self.user_units(item.product, item.user);
                Ok(Some(Answer::limit_reached(at, offer.per_user_limit, user_units)))
            }
            Some(Shortage::Units) => Ok(Some(self.offer(item.product, tier).shortage_answer(at))),
        }
    }

    /// Sweeps due holds while one could help a reserve. Returns the refusal if a waiting room then
    /// keeps the free units for others. The error is `Busy`.
    fn lasting_promise_refusal(
        &mut self,
        item: &ReserveCommand,
        tier: u8,
    ) -> Result<Option<Answer>, Answer> {
        let units = u64::from(item.quantity);
        let is_decided = |applier: &Self| {
            let offer = applier.offer(item.product, tier);
            let owned = applier.user_units(item.product, item.user);
            let exceeds_limit = (1..owned + units).contains(&offer.per_user_limit.into());
            applier.promise_refusal(item, tier).is_none()
                && if exceeds_limit { owned == 0 } else { offer.has_free(units) }
        };
        match self.sweep(item.product, is_decided) {
            SweepResult::Exhausted => Err(Answer::busy(SWEEP_RETRY_MS)),
            SweepResult::Enough | SweepResult::Insufficient => Ok(self.promise_refusal(item, tier)),
        }
    }

    /// The refusal if the user is banned, or has no valid ticket.
    fn access_refusal(&self, item: &ReserveCommand) -> Option<Answer> {
        if let Some(ban) = self.state.access.ban(item.user, self.at.time_ms) {
            return Some(Answer::banned(self.at, &ban));
        }
        self.state.access.ticket_refusal(item, self.shop().sale_in(None, item.product), self.at)
    }

    /// Sweeps due holds until the user can get these units. Returns the reason if this is not
    /// possible, even after all due holds are swept. The error is `Busy` if the sweep limit is
    /// reached first.
    fn find_shortage(
        &mut self,
        product: u64,
        user: u64,
        tier: u8,
        units: u64,
    ) -> Result<Option<Shortage>, Answer> {
        let limit = u64::from(self.offer(product, tier).per_user_limit);
        let is_within_limit =
            |applier: &Self| limit == 0 || applier.user_units(product, user) + units <= limit;
        // A sweep lowers the user's units only by expiring holds of this user. So stop sweeping
        // when the user has no units left.
        let is_enough =
            |applier: &Self| is_within_limit(applier) || applier.user_units(product, user) == 0;
        match self.sweep(product, is_enough) {
            SweepResult::Enough if is_within_limit(self) => {}
            SweepResult::Enough | SweepResult::Insufficient => {
                return Ok(Some(Shortage::UserLimit));
            }
            SweepResult::Exhausted => return Err(Answer::busy(SWEEP_RETRY_MS)),
        }
        match self.sweep(product, |applier| applier.offer(product, tier).has_free(units)) {
            SweepResult::Enough => Ok(None),
            SweepResult::Insufficient => Ok(Some(Shortage::Units)),
            SweepResult::Exhausted => Err(Answer::busy(SWEEP_RETRY_MS)),
        }
    }

    pub(super) fn full_answer(&self) -> Answer {
        Answer::full(self.at, FULL_RETRY_MS)
    }

    /// Stores a refusal as the outcome of the id, and returns it.
    pub(super) fn record_refusal(
        &mut self,
        id: u128,
        mut record: ModelRecord,
        answer: Answer,
    ) -> Answer {
        record.state = ReservationState::Refused;
        record.refused_with = answer.status();
        self.store_record(id, record);
        answer
    }

    /// Returns the answer to a request whose id already has a record. `payload` contains the
    /// product, the user and the quantity of the request.
    pub(super) fn outcome_of(
        &mut self,
        id: u128,
        kind: RecordKind,
        payload: (u64, u64, u32),
    ) -> Answer {
        self.update_order(id);
        let record = self.state.records[&id];
        if !self.state.is_repetition(&record, kind, payload, self.texts.fields()) {
            return Answer::status_only(self.at, Status::IdConflict);
        }
        self.shop().repeated_outcome(id)
    }

    /// Returns the stored outcome of an id. If its hold is due or revoked, ends the hold first.
    fn existing_outcome(&mut self, id: u128) -> Answer {
        self.update_order(id);
        self.shop().outcome(id)
    }

    /// The answer if an id is invalid, or belongs to another text than that of the command.
    fn wrong_id(&self, id: u128) -> Option<Answer> {
        let is_other = |record| self.state.is_other_text(record, self.texts.fields().id);
        let conflict = Answer::status_only(self.at, Status::IdConflict);
        self.invalid_request(id, 1, 1).or(self
            .state
            .records
            .get(&id)
            .is_some_and(is_other)
            .then_some(conflict))
    }

    /// The folded order that a command about a reservation concerns.
    pub(super) fn addressed_purchase(&self, id: u128) -> Option<&ModelPurchase> {
        self.shop().folded_order(id).filter(|_| self.wrong_id(id).is_none())
    }

    /// The lines that a command about a reservation concerns, or its answer if there are none.
    pub(super) fn addressed_lines(&mut self, id: u128) -> Result<Vec<StoredLine>, Answer> {
        self.wrong_id(id).map_or(Ok(()), Err)?;
        if let Some(purchase) = self.shop().folded_order(id) {
            return Err(self.shop().outcome_of_lines(&purchase.unfolded()));
        }
        match self.state.records.get(&id).map(|record| record.kind) {
            None => Err(self.shop().unknown_answer(id)),
            Some(RecordKind::Reservation | RecordKind::Tombstone) => Ok(self.update_order(id)),
            Some(_) => Err(Answer::status_only(self.at, Status::IdConflict)),
        }
    }

    /// Moves the deadline of a hold to a later time.
    pub(super) fn extend(&mut self, id: u128, deadline_ms: u64) -> Answer {
        let (first, lines) = match self.addressed_lines(id) {
            Ok(lines) => (lines[0].1, lines),
            Err(answer) => return answer,
        };
        if first.state != ReservationState::Held || first.deadline_ms >= deadline_ms {
            return self.existing_outcome(id);
        }
        let ordered = lines.iter().filter(|(_, line)| !line.is_drawn());
        let ages_ms = ordered.map(|(_, line)| {
            self.product_in(self.drops().round_of(line), line.product).longest_hold_ms()
        });
        let oldest_ms = first.began_ms.saturating_add(ages_ms.min().unwrap_or(0));
        if deadline_ms > oldest_ms {
            let latest_ms = oldest_ms.max(first.deadline_ms);
            return Answer::too_long(self.at, deadline_ms, first.deadline_ms, latest_ms);
        }
        self.note(CheckoutCase::LinesExtended, lines.len() > 1);
        self.postpone(id, deadline_ms)
    }

    /// Like [`Self::confirm`], unless the reservation has another version.
    pub(super) fn confirm_version(&mut self, id: u128, version: u16) -> Answer {
        let is_other = |sold: &u16| *sold != version;
        if let Some(sold) = self.addressed_purchase(id).map(ModelPurchase::version).filter(is_other)
        {
            return Answer::changed(self.at, ReservationState::Confirmed, sold);
        }
        match self.addressed_lines(id).map(|lines| lines[0].1) {
            Ok(first) if !first.state.took_nothing() && first.version() != version => {
                self.note(CheckoutCase::OtherVersionPaid, true);
                Answer::changed(self.at, first.state, first.version())
            }
            _ => self.confirm(id),
        }
    }

    /// Confirms a reservation. If the hold has expired, takes the units again if enough units are
    /// free, the user's limit allows it, and no ban revokes the user's holds.
    pub(super) fn confirm(&mut self, id: u128) -> Answer {
        if id != 0 && self.shop().record(id).is_none() && self.shop().folded_order(id).is_none() {
            return self.shop().unknown_payment_answer(id);
        }
        let lines = match self.addressed_lines(id) {
            Ok(lines) => lines,
            Err(answer) => return answer,
        };
        // The new order of an exchange or a transfer needs no key.
        if self.can_be_sold(&lines)
            && self.replacement.is_none()
            && let Err(refusal) = self.take_keys_of_confirm(&lines)
        {
            return refusal;
        }
        let lines = self.shop().lines(id);
        match lines[0].1.state {
            ReservationState::Held if !self.units_exist(&lines) => {
                self.note(CheckoutCase::LinesBeyondCount, lines.len() > 1);
                self.end_hold(id, ReservationState::Cancelled, REASON_SHORTFALL);
                self.existing_outcome(id)
            }
            ReservationState::Held => {
                Answer::confirmed(self.at, self.end_hold(id, ReservationState::Confirmed, 0))
            }
            ReservationState::Expired => self.confirm_late(&lines).unwrap_or_else(|busy| busy),
            _ => self.existing_outcome(id),
        }
    }

    fn can_be_sold(&self, lines: &[StoredLine]) -> bool {
        let first = &lines[0].1;
        let may_be_late = || {
            !first.is_final
                && !self.shop().is_discontinued(first)
                && self.revocation(lines).is_none()
        };
        first.state == ReservationState::Held
            || (first.state == ReservationState::Expired && may_be_late())
    }

    /// Whether the warehouse has the units of a hold. It may lack them after a count.
    pub(super) fn units_exist(&self, lines: &[StoredLine]) -> bool {
        lines.iter().all(|(_, line)| {
            let product = &self.state.products[&line.product];
            let own = lines.iter().filter(|(_, other)| other.product == line.product);
            let units: u64 = own.map(|(_, line)| u64::from(line.quantity)).sum();
            product.terms.unlimited || product.unsold() >= units
        })
    }

    fn confirm_late(&mut self, lines: &[StoredLine]) -> Result<Answer, Answer> {
        if !self.allows_late_confirm(lines)? {
            lines.iter().for_each(|(id, _)| self.record_mut(*id).is_final = true);
            return Ok(Answer::expired(self.at, lines[0].1.sequence));
        }
        lines.iter().for_each(|(id, _)| self.sell_expired_line(*id));
        self.end_unpaid_holds(lines);
        self.note(CheckoutCase::LinesConfirmedLate, lines.len() > 1);
        Ok(Answer::confirmed(self.at, self.state.records[&lines[0].0].sequence))
    }

    /// The error is `Busy`.
    fn allows_late_confirm(&mut self, lines: &[StoredLine]) -> Result<bool, Answer> {
        let first @ ModelRecord { product, user, tier, quantity, .. } = lines[0].1;
        if first.is_final || self.revocation(lines).is_some() {
            return Ok(false);
        }
        let has_keys = !self.keys_of(&first).is_empty();
        let is_order = first.link.is_some() || first.round_line.is_some();
        let has_units = match is_order || has_keys || self.depends_on_others(product) {
            true => self.can_take_again(lines)?,
            false => self.find_shortage(product, user, tier, quantity.into())?.is_none(),
        };
        if !has_units {
            return Ok(false);
        }
        let contested =
            lines.iter().filter(|(_, it)| self.is_contested(self.drops().round_of(it), it.product));
        let holds: Vec<_> =
            contested.map(|(_, it)| (it.product, it.tier, u64::from(it.quantity))).collect();
        Ok(!self.stay_promised(&holds)? && !self.shop().is_discontinued(&first))
    }

    /// Whether a line or a list needs these units, even after a sweep. The error is `Busy`.
    pub(super) fn stay_promised(&mut self, holds: &[(u64, u8, u64)]) -> Result<bool, Answer> {
        if !self.are_units_promised(holds) {
            return self.are_kept_for_carts(holds);
        }
        if holds.iter().any(|hold| self.sweep(hold.0, |_| false) == SweepResult::Exhausted) {
            return Err(Answer::busy(SWEEP_RETRY_MS));
        }
        Ok(self.are_units_promised(holds) || self.are_kept_for_carts(holds)?)
    }

    /// Cancels a reservation. If the id is unknown, it gets a tombstone, so that a late reserve
    /// request takes no units.
    pub(super) fn cancel(&mut self, id: u128, reason: u32) -> Answer {
        if let Some(purchase) = self.addressed_purchase(id) {
            return self.shop().too_late(purchase);
        }
        let lines = match self.addressed_lines(id) {
            Ok(lines) => lines,
            Err(_) if !self.state.records.contains_key(&id) => return self.resolve(id),
            Err(answer) => return answer,
        };
        if self.state.reference_of(&lines[0].1).is_some()
            && lines[0].1.state != ReservationState::Confirmed
        {
            self.record_mut(lines[0].0).notes.is_cancelled_by_staff = true;
        }
        match lines[0].1.state {
            ReservationState::Held => {
                Answer::cancelled(self.at, self.end_hold(id, ReservationState::Cancelled, reason))
            }
            ReservationState::Confirmed => Answer::already_confirmed(self.at, lines[0].1.sequence),
            ReservationState::Expired => {
                self.forbid_confirm(&lines);
                self.existing_outcome(id)
            }
            _ => self.pin_outcome(id),
        }
    }

    /// Returns the outcome of an id. If it has none, it gets a tombstone.
    pub(super) fn resolve(&mut self, id: u128) -> Answer {
        if let Some(answer) = self.wrong_id(id) {
            return answer;
        }
        if let Some(purchase) = self.shop().folded_order(id)
            && self.shop().record(id).is_none_or(|it| it.kind == RecordKind::Tombstone)
        {
            return self.shop().outcome_of_lines(&purchase.unfolded());
        }
        if self.state.records.contains_key(&id) {
            self.pin_outcome(id)
        } else {
            self.record_tombstone(id)
        }
    }

    /// Returns the stored outcome of an id. A refusal is pinned: from now on, it is kept like a new
    /// tombstone.
    fn pin_outcome(&mut self, id: u128) -> Answer {
        let mut record = self.state.records[&id];
        if record.state == ReservationState::Refused && !record.is_final {
            if !self.has_tombstone_space() {
                return self.full_answer();
            }
            self.state.refusals.retain(|refused| *refused != id);
            self.state.tombstones += 1;
            (record.is_final, record.ended_ms) = (true, self.at.time_ms);
            record.retention_position = self.state.add_to_retention_order(self.at.time_ms, id);
            self.state.records.insert(id, record);
            self.changed.ids.insert(id);
        }
        self.existing_outcome(id)
    }

    pub(super) fn has_tombstone_space(&self) -> bool {
        let records_max = self.state.records_max;
        self.counted_records() < records_max && 2 * self.state.tombstones < records_max
    }

    fn record_tombstone(&mut self, id: u128) -> Answer {
        if let Some(answer) = self.unusable_id(id) {
            return answer;
        }
        if !self.has_tombstone_space() {
            return self.full_answer();
        }
        let mut record = self.new_record(RecordKind::Tombstone, 0, 0, 0);
        record.state = ReservationState::Tombstone;
        self.store_record(id, record);
        self.shop().outcome(id)
    }
}
