//! Executes counts, and pays the shortfalls that they leave.

use sluice_ledger::command::StockChangeCommand;
use sluice_ledger::settings::COUNT_LEAD_MS_MAX;
use sluice_protocol::event::EventKind;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::stock::{CountEffect, CountItem};
use sluice_protocol::{Answer, RefusedField, ReservationState, Status};

use super::applier::ModelApplier;
use super::product::{ModelProduct, StockMovement};
use super::record::{ModelRecord, RecordKind};
use super::state::ModelState;

impl ModelState {
    /// The unsold units now, if there were `units` at this moment. What has left in the same
    /// millisecond was still counted, and so was what has arrived in it.
    fn unsold_since(&self, product: u64, units: u32, moment_ms: u64) -> u64 {
        let is_later = |movement: &&StockMovement| {
            movement.time_ms > moment_ms || (movement.time_ms == moment_ms && movement.units < 0)
        };
        let later = self.movements.iter().filter(|it| it.product == product).filter(is_later);
        u64::from(units).saturating_add_signed(later.map(|movement| movement.units).sum())
    }
}

impl ModelApplier<'_> {
    /// Sets the unsold units of a product. If the count has no moment, they were counted just now.
    pub(super) fn count(&mut self, sent: &CountItem) -> Answer {
        let (item, taken_ms) = (&counted_change(sent), sent.taken_ms());
        if let Some(units) = sent.previewed_units() {
            return self.preview(item.product, units, taken_ms);
        }
        let record = match self.prepare_change(RecordKind::Count, item, taken_ms) {
            Ok((_, record)) => record,
            Err(answer) => return answer,
        };
        match self.counted_product(item.product, item.quantity, taken_ms) {
            Ok(counted) => self
                .check_can_record(item.id, false)
                .unwrap_or_else(|| self.apply_count(item.id, record, counted)),
            Err(answer) if answer.status() == Some(Status::Sealed) => {
                self.record_refusal(item.id, record, answer)
            }
            Err(answer) => answer,
        }
    }

    /// A preview is answered like a count with an unused id, whose changes are then thrown away.
    fn preview(&self, id: u64, units: u32, taken_ms: u64) -> Answer {
        match self.state.products.get(&id) {
            None if id == 0 => Answer::invalid(self.at, RefusedField::Product, 0, 1, u64::MAX),
            None => Answer::status_only(self.at, Status::UnknownProduct),
            Some(product) if product.retired => Answer::status_only(self.at, Status::Retired),
            Some(product) if product.terms.unlimited => {
                Answer::invalid(self.at, RefusedField::Unlimited, units.into(), 0, 0)
            }
            Some(_) => match self.counted_product(id, units, taken_ms) {
                Ok(counted) => self
                    .check_can_record(0, false)
                    .unwrap_or_else(|| Answer::counted(self.at, 0, self.effect_of(id, &counted))),
                Err(answer) => answer,
            },
        }
    }

    /// The product as it is after a count, or the refusal.
    pub(super) fn counted_product(
        &self,
        id: u64,
        units: u32,
        taken_ms: u64,
    ) -> Result<ModelProduct, Answer> {
        let (product, now_ms) = (self.state.products[&id], self.at.time_ms);
        let (mut moment_ms, mut unsold) = (now_ms, u64::from(units));
        if taken_ms != 0 {
            moment_ms = taken_ms.min(now_ms);
            let earliest_ms = product.counted_ms.max(product.knows_sales_from_ms);
            let latest_ms = now_ms.saturating_add(COUNT_LEAD_MS_MAX);
            if moment_ms < earliest_ms || taken_ms > latest_ms {
                return Err(Answer::bad_moment(self.at, earliest_ms, latest_ms));
            }
            unsold = self.state.unsold_since(id, units, moment_ms);
        }
        if product.sealed && unsold > product.unsold() {
            return Err(Answer::status_only(self.at, Status::Sealed));
        }
        self.check_range(RefusedField::Stock, product.sold + unsold, 0..=STOCK_MAX)?;
        Ok(ModelProduct {
            stock: product.sold + unsold.max(product.held),
            shortfall: product.held.saturating_sub(unsold),
            counted_ms: moment_ms,
            ..product
        })
    }

    fn effect_of(&self, id: u64, counted: &ModelProduct) -> CountEffect {
        let (before, mut effect) = (&self.state.products[&id], CountEffect::default());
        (effect.free_before, effect.shortfall_before) = (before.free(), before.shortfall);
        (effect.free, effect.shortfall) = (counted.free(), counted.shortfall);
        let set_aside = self.state.tiers(id).iter().map(|tier| tier.free(self.at.time_ms));
        effect.lowers_set_aside = set_aside.sum::<u64>() > effect.free;
        effect
    }

    /// Replaces the product with the counted one, and gives the id its outcome.
    pub(super) fn apply_count(
        &mut self,
        id: u128,
        mut record: ModelRecord,
        counted: ModelProduct,
    ) -> Answer {
        let (product, effect) = (record.product, self.effect_of(record.product, &counted));
        let before = self.state.products.insert(product, counted).expect("the product exists");
        self.changed.products.insert(product);
        self.state.restore.added_units.remove(&product);
        let units_and_moment = (record.quantity.into(), counted.counted_ms);
        record.state = ReservationState::Applied;
        record.sequence = self.record_event(
            EventKind::Counted,
            product,
            (id, counted.shortfall),
            units_and_moment,
        );
        if counted.stock != before.stock {
            let has_grown = counted.stock > before.stock;
            let kind = if has_grown { EventKind::Restocked } else { EventKind::WrittenOff };
            self.record_event(kind, product, (id, 0), (counted.stock.abs_diff(before.stock), 0));
        }
        self.fit_tiers(product);
        record.retention_position = self.state.add_to_retention_order(self.at.time_ms, id);
        self.store_record(id, record);
        Answer::counted(self.at, record.sequence, effect)
    }

    /// Remembers units that have arrived at the warehouse, or have left it if they are negative.
    pub(super) fn record_movement(&mut self, product: u64, units: i64) {
        if self.state.assigns_numbers {
            self.state.movements.push(StockMovement { product, time_ms: self.at.time_ms, units });
        }
    }

    /// Writes off the free units of a product that a count has not found.
    pub(super) fn pay_shortfall(&mut self, id: u64) {
        let product = self.state.products.get_mut(&id).expect("the product exists");
        let paid = product.shortfall.min(product.free());
        if paid > 0 {
            (product.stock, product.shortfall) = (product.stock - paid, product.shortfall - paid);
            self.record_event(EventKind::WrittenOff, id, (0, 0), (paid, 0));
            self.fit_tiers(id);
        }
    }
}

/// What a count has in common with a restock.
pub(super) fn counted_change(item: &CountItem) -> StockChangeCommand {
    StockChangeCommand { id: item.id().0, product: item.product().0, quantity: item.units() }
}
