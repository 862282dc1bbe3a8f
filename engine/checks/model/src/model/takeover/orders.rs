//! Gives one version of an order the state that it had in the lost cluster.
//!
//! A row can lack lines. If the ledger has them, all lines change together. Otherwise the order is
//! *split*: sold lines stay sold as plain reservations, and held ones are cancelled.

use std::collections::BTreeMap;

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Expired, Held};
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, QUANTITY_MAX, STOCK_MAX};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::rows::UNKNOWN_DEADLINE;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status};

use super::row::{RowEffect, id_of, sequence_of};
use crate::model::applier::ModelApplier;
use crate::model::order_record::ModelLink;
use crate::model::record::{ModelRecord, RecordKind};
use crate::model::shop_state::StoredLine;

impl ModelApplier<'_> {
    pub(super) fn repeat_order(
        &mut self,
        row: &[TakeOverItem],
        tiers: &[TakeOverItem],
        state: ReservationState,
    ) -> Result<RowEffect, Answer> {
        let first = &row[0];
        if self.is_sold_by_list(first.id().0) || self.is_folded_row(first) {
            return Ok(RowEffect::NONE);
        }
        self.fold_before_reuse(first);
        let stored =
            if self.forgotten_orders().is_empty() { self.stored_lines(row) } else { Vec::new() };
        let stored_state = stored.first().map(|(_, line)| line.state);
        let is_in_backup = first.sequence() <= self.state.restore.last_known;
        let newer: Vec<_> = row.iter().copied().filter(|it| self.is_news(it, state)).collect();
        if is_in_backup || newer.is_empty() {
            // An extension does not change the sequence of a hold.
            let has_changed = state == Held
                && stored_state == Some(Held)
                && self.repeat_extension(&stored, first);
            let is_split = !is_in_backup && stored.is_empty() && first.lines() > 1;
            return Ok(RowEffect { has_changed, is_split });
        }
        match (stored_state, state) {
            (Some(Held), Confirmed | Cancelled | Expired) | (Some(Expired), Confirmed) => {
                self.end_stored_lines(&stored, first, state)
            }
            _ => self.add_lines(first, &newer, tiers, state),
        }
    }

    /// Ends a hold, or sells an expired one. `first` has the sequence, the time and the reason.
    pub(super) fn end_stored_lines(
        &mut self,
        lines: &[StoredLine],
        first: &TakeOverItem,
        state: ReservationState,
    ) -> Result<RowEffect, Answer> {
        if lines[0].1.state == Expired {
            self.check_can_take(lines.iter().map(|(_, line)| (line.product, line.quantity)))?;
        }
        let keys = self.texts.fields().keys.to_vec();
        if state == Confirmed && !keys.is_empty() {
            self.check_space(lines.len() * keys.len()).map_or(Ok(()), Err)?;
            lines.iter().for_each(|(id, _)| self.replace_keys(*id, &keys));
        }
        let is_undated = state == Expired && first.detail() == UNKNOWN_DEADLINE;
        let latest_ms = if is_undated { lines[0].1.deadline_ms } else { u64::MAX };
        self.rewind(first.sequence(), first.time_ms().min(latest_ms));
        self.end_lines(lines, state, first.detail());
        if state == Confirmed {
            self.end_unpaid_holds(lines);
        }
        Ok(RowEffect::whole(true))
    }

    /// Stores lines that the ledger lacks. Each starts as a hold, and then gets its last state.
    pub(super) fn add_lines(
        &mut self,
        first: &TakeOverItem,
        items: &[TakeOverItem],
        tiers: &[TakeOverItem],
        state: ReservationState,
    ) -> Result<RowEffect, Answer> {
        for item in items {
            self.existing_product(item.product().0)?;
        }
        self.check_can_take(items.iter().map(|item| (item.product().0, item.quantity())))?;
        self.check_space(items.len() * (1 + self.texts.fields().keys.len())).map_or(Ok(()), Err)?;
        for id in self.forgotten_orders() {
            self.release_id(id)?;
        }
        for item in items {
            self.release_id(id_of(item))?;
        }

        let follows_version = self.cancel_earlier_version(first);
        let is_whole =
            items.len() == usize::from(first.lines()) && (first.version() == 1 || follows_version);
        let lines: Vec<_> =
            items.iter().map(|item| self.add_held_line(first, item, is_whole)).collect();
        let is_final = items.iter().zip(&lines).any(|(item, (_, line))| {
            !item.is_drawn()
                && !self.product_in(self.drops().round_of(line), line.product).late_confirms
        });
        lines.iter().for_each(|(id, _)| self.record_mut(*id).is_final = is_final);
        items.iter().for_each(|item| self.repeat_tier(item, tiers));
        self.count_lost_lines(first, &lines, is_whole);
        if state == Confirmed {
            lines
                .chunks(if is_whole { lines.len() } else { 1 })
                .for_each(|order| self.end_unpaid_holds(order));
        }
        if is_whole && follows_version {
            self.keep_record(first.id().0).changed_to = Some(first.version());
        }
        for (item, line) in items.iter().zip(lines) {
            if state != Held {
                self.rewind(sequence_of(item), first.time_ms());
                self.end_lines(&[line], state, first.detail());
            } else if is_whole {
                self.settle(item.product().0);
            } else {
                self.rewind(sequence_of(item), self.state.now_ms);
                self.end_lines(&[line], Cancelled, 0);
            }
        }
        if state == Confirmed && !is_whole {
            self.doubt(first.id().0, self.at.time_ms);
        }
        self.follow_cart(first, state);
        Ok(RowEffect { has_changed: true, is_split: !is_whole })
    }

    /// Gives held lines their last state, or sells expired ones. No late confirm can follow.
    pub(super) fn end_lines(&mut self, lines: &[StoredLine], state: ReservationState, reason: u32) {
        for (id, line) in lines {
            if state == Confirmed {
                self.sell_line(*id, line);
            } else {
                let reason = if state == Cancelled { reason } else { 0 };
                self.end_line(*id, state, reason, self.at.time_ms);
                self.record_mut(*id).is_final = true;
            }
            self.settle(line.product);
        }
    }

    fn sell_line(&mut self, id: u128, line: &ModelRecord) {
        // No sale is older than the one before it.
        if let Some(last) = self.state.confirmed.back() {
            self.at.time_ms = self.at.time_ms.max(self.state.records[last].ended_ms);
        }
        if line.state == Held {
            self.end_line(id, Confirmed, 0, self.at.time_ms);
        } else {
            self.make_free(line.product, line.quantity.into());
            self.sell_expired_line(id);
        }
    }

    /// Whether an item is newer than the record of its id. A sale always is, unless the id is sold.
    fn is_news(&self, item: &TakeOverItem, state: ReservationState) -> bool {
        let record = self.state.records.get(&id_of(item));
        let is_unsold = record.is_some_and(|record| record.state != Confirmed);
        (state == Confirmed && is_unsold) || !self.is_up_to_date(id_of(item), sequence_of(item))
    }

    /// All lines, if the ledger has the version of this row with the same user and units.
    fn stored_lines(&self, row: &[TakeOverItem]) -> Vec<StoredLine> {
        let first = &row[0];
        let lines = self.shop().lines_of_version(line_id(first.id(), first.version(), 1).0);
        let is_stored = |item: &TakeOverItem| {
            let (id, line) = lines[usize::from(item.line()) - 1];
            (id, line.kind, line.user) == (id_of(item), RecordKind::Reservation, first.user().0)
                && (line.product, line.quantity) == (item.product().0, item.quantity())
                && !line.state.took_nothing()
        };
        let is_same = lines.len() == usize::from(first.lines()) && row.iter().all(is_stored);
        if is_same { lines } else { Vec::new() }
    }

    /// Checks that the counters have space for these units of existing products.
    fn check_can_take(&self, lines: impl Iterator<Item = (u64, u32)>) -> Result<(), Answer> {
        let mut by_product = BTreeMap::<_, Vec<u32>>::new();
        for (id, units) in lines {
            by_product
                .entry((self.state.products[&id].creation_order, id))
                .or_default()
                .push(units);
        }
        for ((_, id), quantities) in by_product {
            let product = &self.state.products[&id];
            if product.retired {
                return Err(Answer::status_only(self.at, Status::Retired));
            }
            let units: u64 = quantities.iter().copied().map(u64::from).sum();
            let are_valid = quantities.iter().all(|units| (1..=QUANTITY_MAX).contains(units));
            if !are_valid || product.stock + units.saturating_sub(product.free()) > STOCK_MAX {
                let high = QUANTITY_MAX.into();
                return Err(Answer::invalid(self.at, RefusedField::Quantity, units, 1, high));
            }
        }
        Ok(())
    }

    /// Ends the version that a row replaces. Returns whether the order was ended by a change.
    fn cancel_earlier_version(&mut self, first: &TakeOverItem) -> bool {
        let lines = self.shop().lines(first.id().0);
        let Some(&(id, earlier)) = lines.first() else { return false };
        if earlier.order(id) != first.id().0 {
            return false;
        }
        if earlier.version() >= first.version() || earlier.sequence >= first.sequence() {
            return false;
        }
        if earlier.state == Held {
            // Its events come directly before those of the new version.
            let sequence = first.sequence().saturating_sub(lines.len() as u64);
            self.rewind(sequence.max(earlier.sequence), first.time_ms());
            self.end_lines(&lines, Cancelled, REASON_CHANGED);
        }
        self.state.records[&id].reason == REASON_CHANGED
    }

    /// No limit or ticket applies to the line. It keeps the texts of its row.
    fn add_held_line(
        &mut self,
        first: &TakeOverItem,
        item: &TakeOverItem,
        is_whole: bool,
    ) -> StoredLine {
        let (id, product, user) = (id_of(item), item.product().0, first.user().0);
        let units = u64::from(item.quantity());
        let round_line = self.add_lost_line(item, user, is_whole && item.is_drawn());
        self.make_free(product, units);
        self.take_units(product, user, units);
        self.product_mut(product).held += units;
        let is_plain = !is_whole || (item.version() == 1 && item.lines() == 1);
        let link = (!is_plain).then(|| ModelLink {
            order: item.id().0,
            version: item.version(),
            line: item.line(),
            lines: item.lines(),
            is_drawn: item.is_drawn(),
        });
        let (began_ms, deadline_ms) = self.hold_times_ms(first);
        let arrival = self.state.holds.iter().map(|(_, _, order, _)| order.2 + 1).max();
        let record = ModelRecord {
            state: Held,
            sequence: sequence_of(item),
            expiry_order: (u32::MAX, sequence_of(item), arrival.unwrap_or(0)),
            began_ms,
            deadline_ms,
            round_line,
            link,
            ..self.new_record(RecordKind::Reservation, product, user, item.quantity())
        };
        let row_texts = self.texts.clone();
        let texts = row_texts.fields();
        let fifth = link.map(|link| link.text(texts.id)).unwrap_or_default();
        let id_text = if id == item.id().0 { texts.id } else { &[] };
        let round = &self.drops().stamp_of(&record);
        // No reference sells a part of its goods.
        let payment =
            if is_whole || first.state() == Confirmed as u8 { texts.payment } else { &[] };
        self.texts = TextFields { id: id_text, order: &fifth, round, payment, ..texts }.into();
        self.store_record(id, record);
        self.texts = row_texts;
        (id, record)
    }

    /// Gives a hold the deadline of its row, if that is later. Its start only ever gets earlier.
    /// Returns whether the hold has changed.
    fn repeat_extension(&mut self, lines: &[StoredLine], first: &TakeOverItem) -> bool {
        let (mut began_ms, deadline_ms) = self.hold_times_ms(first);
        let hold = lines[0].1;
        let earliest_ms = deadline_ms.saturating_sub(HOLD_AGE_MS_MAX.into());
        began_ms = began_ms.min(hold.began_ms).max(earliest_ms);
        let is_older = began_ms < hold.began_ms;
        if deadline_ms < hold.deadline_ms || (deadline_ms == hold.deadline_ms && !is_older) {
            return false;
        }
        for (id, old) in lines {
            self.move_deadline(*id, ModelRecord { began_ms, deadline_ms, ..*old });
        }
        true
    }

    /// The start and the deadline of a hold, within the limits of the ledger.
    fn hold_times_ms(&self, first: &TakeOverItem) -> (u64, u64) {
        let (now_ms, age_ms_max) = (self.state.now_ms, u64::from(HOLD_AGE_MS_MAX));
        let deadline_ms = first.time_ms().clamp(1, now_ms + age_ms_max);
        let began_ms = deadline_ms.saturating_sub(first.detail().into()).min(now_ms);
        (began_ms.clamp(deadline_ms.saturating_sub(age_ms_max), deadline_ms - 1), deadline_ms)
    }
}
