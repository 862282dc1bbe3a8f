//! Starts and ends holds. The lines of an order always end together.

use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::event::EventKind;
use sluice_protocol::{Answer, ReservationState};

use super::applier::ModelApplier;
use super::record::ModelRecord;
use super::shop_state::StoredLine;

impl ModelApplier<'_> {
    /// Takes the units of a record that has its times and its tier. Returns the event's sequence.
    pub(super) fn start_hold(&mut self, id: u128, mut record: ModelRecord) -> u64 {
        let ModelRecord { product, user, deadline_ms, .. } = record;
        let (units, usual_ms) =
            (record.quantity.into(), self.selling_product(product).terms.hold_ms);
        let is_usual =
            record.version() == 1 && deadline_ms - record.began_ms == u64::from(usual_ms);
        record.state = ReservationState::Held;
        record.sequence =
            self.record_event(EventKind::Reserved, product, (id, user), (units, deadline_ms));
        record.expiry_order = (if is_usual { usual_ms } else { u32::MAX }, record.sequence, 0);
        if record.round_line.is_none() {
            record.set_aside_units = self.take_set_aside(product, record.tier, units);
        }
        self.take_units(product, user, units);
        self.product_mut(product).held += units;
        self.store_record(id, record);
        self.count_in_round(id);
        record.sequence
    }

    pub(super) fn add_hold(&mut self, id: u128, record: &ModelRecord) {
        self.state.holds.insert((record.product, record.deadline_ms, record.expiry_order, id));
        self.state.holds_by_deadline.insert((
            record.deadline_ms,
            self.state.products[&record.product].creation_order,
            record.expiry_order,
            id,
        ));
    }

    /// Replaces the record of a hold by one with a deadline that a request has chosen.
    pub(super) fn move_deadline(&mut self, id: u128, mut new: ModelRecord) {
        let old = self.state.records[&id];
        new.expiry_order = (u32::MAX, old.expiry_order.1, old.expiry_order.2);
        self.remove_hold(id, &old);
        self.add_hold(id, &new);
        *self.record_mut(id) = new;
        self.changed.products.insert(old.product);
    }

    /// Gives all lines of a hold a later deadline.
    pub(super) fn postpone(&mut self, id: u128, deadline_ms: u64) -> Answer {
        let lines = self.shop().lines(id);
        for &(id, old) in &lines {
            self.move_deadline(id, ModelRecord { deadline_ms, ..old });
            let numbers = (old.quantity.into(), deadline_ms);
            self.record_event(EventKind::Extended, old.product, (id, old.user), numbers);
        }
        Answer::reserved(self.at, lines[0].1.sequence, deadline_ms)
    }

    /// Makes an expiry final, for payments too.
    pub(super) fn forbid_confirm(&mut self, lines: &[StoredLine]) {
        lines.iter().for_each(|(id, _)| self.record_mut(*id).is_final = true);
        self.record_mut(lines[0].0).notes.is_passed = false;
    }

    fn remove_hold(&mut self, id: u128, record: &ModelRecord) {
        self.state.holds.remove(&(record.product, record.deadline_ms, record.expiry_order, id));
        self.state.holds_by_deadline.remove(&(
            record.deadline_ms,
            self.state.products[&record.product].creation_order,
            record.expiry_order,
            id,
        ));
    }

    /// Returns the lines for which an id stands. If their deadline has passed, or a ban has revoked
    /// them, it ends them first. Each command that uses an existing record starts with this.
    pub(super) fn update_order(&mut self, id: u128) -> Vec<StoredLine> {
        if let Some((first, record)) = self.shop().lines(id).first() {
            if record.is_due(self.state.cutoff_ms) {
                self.expire(*first);
            }
            self.cancel_if_revoked(*first);
        }
        self.shop().lines(id)
    }

    /// Ends all lines of a hold, and returns the sequence of the first event. An expired hold ends
    /// at its deadline, and not at the time of the sweep.
    pub(super) fn end_hold(&mut self, id: u128, state: ReservationState, reason: u32) -> u64 {
        let lines = self.shop().lines(id);
        let reason = if reason == REASON_CHANGED && lines[0].1.link.is_some() { 0 } else { reason };
        let is_expiry = state == ReservationState::Expired;
        let ended_ms = if is_expiry { lines[0].1.deadline_ms } else { self.at.time_ms };
        lines.iter().for_each(|(id, _)| self.end_line(*id, state, reason, ended_ms));
        if state == ReservationState::Confirmed {
            self.end_unpaid_holds(&lines);
        }
        lines.iter().for_each(|(_, line)| self.pay_shortfall(line.product));
        self.state.records[&lines[0].0].sequence
    }

    pub(super) fn end_line(
        &mut self,
        id: u128,
        state: ReservationState,
        reason: u32,
        ended_ms: u64,
    ) {
        let mut record = self.state.records[&id];
        assert_eq!(record.state, ReservationState::Held, "a hold ends only once");
        let (product, user, units) = (record.product, record.user, u64::from(record.quantity));
        let kind = match state {
            ReservationState::Confirmed => EventKind::Confirmed,
            ReservationState::Cancelled => EventKind::Cancelled,
            _ => EventKind::Expired,
        };
        let sequence = self.record_event(kind, product, (id, user), (units, reason.into()));
        self.remove_hold(id, &record);
        self.end_round_line(&record, state);
        self.product_mut(product).held -= units;
        if state == ReservationState::Confirmed {
            self.product_mut(product).sold += units;
        } else {
            self.return_units(product, user, units);
            self.return_key_units(&self.keys_of(&record), product, units);
            self.return_set_aside(product, record.tier, record.set_aside_units);
            record.retention_position = self.state.add_to_retention_order(ended_ms, id);
        }
        *self.record_mut(id) = ModelRecord { state, reason, sequence, ended_ms, ..record };
    }

    /// Sells an expired line. Its units must be free.
    pub(super) fn sell_expired_line(&mut self, id: u128) {
        let expired @ ModelRecord { product, user, tier, quantity, .. } = self.state.records[&id];
        let units = u64::from(quantity);
        if expired.round_line.is_none() {
            self.take_set_aside(product, tier, units);
        }
        self.end_round_line(&expired, ReservationState::Confirmed);
        let sequence = self.record_event(EventKind::Confirmed, product, (id, user), (units, 0));
        self.take_units(product, user, units);
        self.take_key_units(&self.keys_of(&self.state.records[&id]), product, units);
        self.product_mut(product).sold += units;
        let ended_ms = self.at.time_ms;
        let record = self.keep_record(id);
        *record = ModelRecord { state: ReservationState::Confirmed, sequence, ended_ms, ..*record };
        self.count_in_round(id);
    }

    /// Expires a due hold, and returns the number of its lines.
    pub(super) fn expire(&mut self, id: u128) -> usize {
        self.end_hold(id, ReservationState::Expired, 0);
        self.shop().lines(id).len()
    }

    /// Expires due holds until this many lines have ended. Returns how many more could have.
    pub(super) fn expire_all_due(&mut self, mut lines_left: usize) -> usize {
        while let Some(id) = self.state.first_due().filter(|_| lines_left > 0) {
            lines_left = lines_left.saturating_sub(self.expire(id));
        }
        lines_left
    }
}
