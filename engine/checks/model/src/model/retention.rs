//! Forgets and folds old records, retires products, and raises the limits.

use sluice_ledger::settings::{FORGOTTEN_PER_ENTRY_MAX, REFUSED_ID_LEAD_MS_MAX};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::definition::Definition;
use sluice_protocol::event::{EventKind, partition_of};
use sluice_protocol::limits::{RECORDS_MAX, RETENTION_MS_MAX};
use sluice_protocol::{Answer, RefusedField, ReservationState, Status};

use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;
use super::horizon::id_time_ms;
use super::order_record::BuyerTotal;
use super::record::{ModelRecord, RecordKind};

impl ModelApplier<'_> {
    /// Retires a product. `Err` contains a refusal.
    pub(super) fn retire(&mut self, id: u64) -> Result<Answer, Answer> {
        let product = self.existing_product(id)?;
        if product.retired {
            return Ok(Answer::done(self.at, 0));
        }
        let has_open_limit = self.state.access.sale_of(id).is_some_and(|sale| {
            sale.has_limit() && !(1..=self.at.time_ms).contains(&sale.settings.closes_ms)
        });
        let partition = partition_of(id.into()) as usize;
        let lagging = self.state.groups.values().find(|group| {
            group.wants_product(id.into())
                && group.partitions[partition].cursor < product.last_sequence
        });
        let has_buyers = product.sold + product.returned > 0 || product.has_imported_buyers;
        let limits_buyers = has_open_limit && has_buyers;
        let is_needed = self.is_drawn_on(id) || limits_buyers || self.drops().is_scheduled(id);
        if product.held != 0 || lagging.is_some() || is_needed {
            let group = lagging.map_or(0, |group| group.id);
            return Err(Answer::in_use(self.at, product.held, product.last_sequence, group));
        }
        Ok(self.retire_unchecked(id))
    }

    /// Retires a product that has no holds, and on which no other draws.
    pub(super) fn retire_unchecked(&mut self, id: u64) -> Answer {
        self.changed.sales.extend(self.state.access.sale_of(id).map(|sale| sale.name));
        let product = self.state.products.get_mut(&id).expect("the product exists");
        (product.retired, product.sealed, product.draws) = (true, true, None);
        if !(1..=self.at.time_ms).contains(&product.terms.closes_ms) {
            product.terms.closes_ms = self.at.time_ms;
            product.terms.opens_ms = product.terms.opens_ms.min(self.at.time_ms.saturating_sub(1));
        }
        // The records of restocks and write-offs (state `Applied`) are kept until their product is
        // retired. From now on they can be forgotten, like other outcomes.
        let stock_changes = self.state.records.iter().filter(|(_, record)| {
            (record.product, record.state) == (id, ReservationState::Applied)
                && !record.kind.names_a_total()
        });
        let mut stock_changes: Vec<_> =
            stock_changes.map(|(id, record)| (record.sequence, record.ended_ms, *id)).collect();
        stock_changes.sort_unstable();
        for (_, ended_ms, change) in stock_changes {
            self.state.add_to_retention_order(ended_ms, change);
        }
        // A retired product needs no buyer totals. They wait in `released_totals` until
        // `forget_old_outcomes` deletes them.
        let totals = self.state.buyer_totals.extract_if(.., |total| total.product == id);
        self.state.released_totals.extend(totals);
        self.changed.products.insert(id);
        Answer::done(self.at, self.record_change(EventKind::Retired, id, &Definition::Retire))
    }

    /// Raises the limits of the ledger. An argument of 0 leaves its limit unchanged.
    pub(super) fn raise_limits(&mut self, records_max: u64, retention_ms: u64) -> Answer {
        let (low, high) = (self.state.records_max as u64, u64::from(RECORDS_MAX));
        if (1..low).contains(&records_max) || records_max > high {
            return Answer::invalid(self.at, RefusedField::RecordsMax, records_max, low, high);
        }
        let (low, high) = (self.state.retention_ms, RETENTION_MS_MAX);
        if (1..low).contains(&retention_ms) || retention_ms > high {
            return Answer::invalid(self.at, RefusedField::RetentionMs, retention_ms, low, high);
        }
        self.state.records_max = self.state.records_max.max(records_max as usize);
        self.state.retention_ms = low.max(retention_ms);
        Answer::limits(
            self.at,
            self.counted_records() as u32,
            self.state.records_max as u32,
            self.state.retention_ms,
        )
    }

    /// The number of records that count towards the limit.
    pub(super) fn counted_records(&self) -> usize {
        let totals = self.state.buyer_totals.len() + self.state.released_totals.len();
        self.state.records.len() - self.state.refusals.len()
            + self.state.carts.len()
            + self.state.payments.refunds.len()
            + totals
            + self.stored_keys()
    }

    fn id_time_ms(&self, id: u128) -> Option<u64> {
        id_time_ms(id, self.at.time_ms)
    }

    /// The time in the id of a record that ended at `ended_ms`. An id that was too far ahead to be
    /// accepted at that time has none.
    fn ended_id_time_ms(&self, id: u128, ended_ms: u64) -> Option<u64> {
        self.id_time_ms(id).filter(|ms| ms.saturating_sub(ended_ms) <= self.state.retention_ms / 2)
    }

    /// Checks the creation time in an id that has no record. Returns the answer if this time is
    /// before the id horizon or too far in the future.
    pub(super) fn unusable_id(&self, id: u128) -> Option<Answer> {
        let latest_ms = self.at.time_ms.saturating_add(self.state.retention_ms / 2);
        match self.id_time_ms(id)? {
            ms if ms > latest_ms => {
                Some(Answer::invalid(self.at, RefusedField::IdTimeMs, ms, 0, latest_ms))
            }
            ms if ms < self.state.horizon.timed_ms => {
                let too_old = Answer::status_only(self.at, Status::TooOld);
                Some(too_old.with_id_horizon(self.state.horizon.timed_ms))
            }
            _ => None,
        }
    }

    /// Checks whether a request that would otherwise succeed can get a record. Returns `TooOld` if
    /// the ledger may have evicted a refusal of this id, and `Full` if the ledger has no space.
    /// An eviction does not make the id of a single-use ticket too old.
    pub(super) fn check_can_record(&self, id: u128, is_single_use: bool) -> Option<Answer> {
        let refused_ms = self.state.horizon.refused_ms;
        if !is_single_use && self.id_time_ms(id).is_some_and(|ms| ms < refused_ms) {
            return Some(Answer::status_only(self.at, Status::TooOld).with_id_horizon(refused_ms));
        }
        self.check_space(1)
    }

    /// Returns `Full` unless the ledger has space for this many more records.
    pub(super) fn check_space(&self, records: usize) -> Option<Answer> {
        (self.counted_records() + records > self.state.records_max).then(|| self.full_answer())
    }

    /// Takes an ended record out of the order in which outcomes are forgotten.
    pub(super) fn keep_record(&mut self, id: u128) -> &mut ModelRecord {
        let position = std::mem::take(&mut self.record_mut(id).retention_position);
        self.state.retention_order.remove(&position);
        self.record_mut(id)
    }

    /// Changes a buyer total. Only one with units takes space.
    pub(super) fn change_total(
        &mut self,
        product: u64,
        user: u64,
        change: impl Fn(&mut BuyerTotal),
    ) {
        let import_ms = self.newest_import_ms(product);
        let totals = &mut self.state.buyer_totals;
        totals.push(BuyerTotal { import_ms, ..BuyerTotal::empty(product, user) });
        let oldest = totals.iter_mut().find(|it| it.is_of_user(product, user));
        change(oldest.expect("one was added"));
        totals.retain(|total| total.units() > 0);
    }

    /// Adds a refused id, and evicts the oldest one if there are too many.
    pub(super) fn add_refusal(&mut self, id: u128) {
        let is_full = self.state.refusals.len() >= self.state.records_max.div_ceil(2);
        if let Some(oldest) = self.state.refusals.pop_front_if(|_| is_full) {
            // The evicted id must never take units, so `refused_ms` moves beyond its creation time.
            // The creation time counts only up to `latest_ms`. Without this limit, a client whose
            // clock is ahead would block the new ids of all other clients.
            let ended_ms = self.remove(oldest).ended_ms;
            let latest_ms = ended_ms.saturating_add(REFUSED_ID_LEAD_MS_MAX);
            let after_ms =
                self.ended_id_time_ms(oldest, ended_ms).map_or(0, |ms| ms.min(latest_ms) + 1);
            self.state.horizon.refused_ms = self.state.horizon.refused_ms.max(after_ms);
        }
        self.state.refusals.push_back(id);
        if !self.state.assigns_numbers {
            // This state belongs to `checkers::search`, which tries the same calls in one order
            // after another. Sort the ids, so that this list does not depend on that order.
            self.state.refusals.make_contiguous().sort_unstable();
        }
    }

    /// Frees the records whose retention time has passed.
    pub(super) fn forget_old_outcomes(&mut self) {
        // The first event that a consumer group still needs. A reservation is folded only if its
        // event is before this one.
        let first_needed =
            self.state.groups.values().map(|group| group.first_needed(self.state.stream())).min();
        self.forget_ended();
        for id in self.due(self.state.refusals.iter()) {
            self.state.refusals.pop_front();
            self.forget_unsold(id);
        }
        let is_unneeded = |id: &&u128| {
            let lines = self.shop().lines(**id);
            first_needed.is_none_or(|first| lines.iter().all(|(_, line)| line.sequence < first))
        };
        for id in self.due(self.state.confirmed.iter().take_while(is_unneeded)) {
            self.fold_first_line(id);
        }
        for _ in 0..FORGOTTEN_PER_ENTRY_MAX {
            let Some(total) = self.state.released_totals.pop_front() else {
                break;
            };
            self.return_units(total.product, total.user, total.units());
        }
        self.forget_ended_periods();
        self.forget_old_purchases();
        self.forget_old_payments();
    }

    /// Folds the oldest confirmed line, which has this id.
    pub(super) fn fold_first_line(&mut self, id: u128) {
        self.state.confirmed.pop_front();
        let is_first = self.state.records[&id].link.is_none_or(|link| link.line == 1);
        let purchase = is_first.then(|| self.purchase_of(&self.shop().lines(id)));
        let record = self.forget(id);
        self.fold(&record);
        self.keep_key_units(&self.keys_of(&record), record.product, record.sold().into());
        if let Some(purchase) = purchase {
            self.remember_purchase(purchase);
        }
    }

    /// Like [`Self::due`], for the ended records and the rows of carts, which it also forgets.
    fn forget_ended(&mut self) {
        let latest_ms = self.state.cutoff_ms.checked_sub(self.state.retention_ms);
        let mut count = 0;
        while let Some((&position, &(since_ms, id))) = self.state.retention_order.first_key_value()
        {
            let is_cart = self.shop().cart(id).is_some_and(|it| it.alone_at == Some(position));
            let record = self.shop().record(id).filter(|_| !is_cart);
            let current = record.filter(|it| it.has_taken_units() && it.reason != REASON_CHANGED);
            let is_later_line = current.and_then(|it| it.link).is_some_and(|link| link.line > 1);
            let kept = record.and_then(|_| self.kept_for_slow_payment(id));
            let queued_ms = kept.as_ref().map_or(0, |lines| lines[0].1.notes.slow.queued_ms);
            let is_due =
                Some(record.map_or(since_ms, |it| it.ended_ms).max(queued_ms)) <= latest_ms;
            if !is_due || (count >= FORGOTTEN_PER_ENTRY_MAX && !is_later_line) {
                return;
            }
            count += 1;
            let Some(record) = record else {
                self.end_cart(id);
                continue;
            };
            if kept.is_some_and(|lines| self.keep_longer(&lines)) {
                continue;
            }
            self.state.retention_order.pop_first();
            self.state.tombstones -= usize::from(record.state.took_nothing());
            self.forget_unsold(id);
        }
    }

    pub(super) fn forget_unsold(&mut self, id: u128) {
        let record = self.forget(id);
        if record.state == ReservationState::Applied {
            self.doubt(id, record.ended_ms);
        }
        let name = self.state.order_name(&record).to_vec();
        self.release_cart(&name, None);
    }

    /// Takes ids from the start of `ids` as long as their retention time has passed. Returns at
    /// most [`FORGOTTEN_PER_ENTRY_MAX`] of them, and the other lines of the last order.
    fn due<'a>(&self, ids: impl Iterator<Item = &'a u128>) -> Vec<u128> {
        let latest_ms = self.state.cutoff_ms.checked_sub(self.state.retention_ms);
        let is_due = |id: &u128| Some(self.state.records[id].ended_ms) <= latest_ms;
        let fits = |(nth, id): &(usize, u128)| {
            *nth < FORGOTTEN_PER_ENTRY_MAX || self.shop().lines(*id)[0].0 != *id
        };
        ids.copied().take_while(is_due).enumerate().take_while(fits).map(|(_, id)| id).collect()
    }

    /// Whether folded units of this product stay in buyer totals.
    pub(super) fn keeps_buyers(&self, id: u64) -> bool {
        let product = &self.state.products[&id];
        let has_other_limit = self.state.access.shares_limit(id)
            || self.state.tiers(id).iter().any(|tier| tier.terms.per_user_limit != 0);
        !product.retired && (product.terms.per_user_limit != 0 || has_other_limit)
    }

    fn fold(&mut self, record: &ModelRecord) {
        let (id, user, units) = (record.product, record.user, u64::from(record.sold()));
        let keeps_buyers = self.keeps_buyers(id);
        let product = self.state.products.get_mut(&id).expect("the product exists");
        product.folded_sold += units;
        product.knows_sales_from_ms = record.ended_ms.saturating_add(1);
        if !keeps_buyers {
            product.has_forgotten_buyers = true;
            self.changed.products.insert(id);
            return self.return_units(id, user, units);
        }
        self.change_total(id, user, |total| total.sold += units);
    }

    /// Removes a record, and moves the id horizon beyond it. An id with a creation time moves
    /// `timed_ms` beyond that time. Any other id moves `untimed_ms` beyond the record's end time.
    fn forget(&mut self, id: u128) -> ModelRecord {
        let record = self.remove(id);
        self.forget_changed_order(id, &record);
        if record.has_taken_units() {
            self.supersede_purchases(id);
        }
        let (horizon_ms, time_ms) = match self.ended_id_time_ms(id, record.ended_ms) {
            Some(created_ms) => (&mut self.state.horizon.timed_ms, created_ms),
            None => (&mut self.state.horizon.untimed_ms, record.ended_ms),
        };
        *horizon_ms = time_ms.saturating_add(1).max(*horizon_ms);
        let horizon = &mut self.state.horizon;
        if record.deadline_ms != 0 {
            horizon.began_ms = horizon.began_ms.max(record.began_ms + 1);
        }
        if horizon.retention_ms == 0 {
            horizon.retention_ms = self.state.retention_ms;
        }
        record
    }

    /// The id of a changed order is remembered as long as its current lines. Call this for each
    /// record that is removed.
    pub(super) fn forget_changed_order(&mut self, id: u128, record: &ModelRecord) {
        if record.kind == RecordKind::Reservation
            && let Some(order) = self.state.records.get_mut(&record.order(id))
            && order.changed_to == Some(record.version())
        {
            order.ended_ms = order.ended_ms.max(record.ended_ms);
            self.forget(record.order(id));
            self.note(CheckoutCase::ChangedOrderForgotten, true);
        }
    }

    /// Removes a record, and does not move the id horizon.
    pub(super) fn remove(&mut self, id: u128) -> ModelRecord {
        self.changed.ids.insert(id);
        self.state.payments.return_ends_ms.remove(&id);
        self.state.records.remove(&id).expect("the id has a record")
    }
}
