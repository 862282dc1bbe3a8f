//! Counts: a warehouse says how many unsold units exist, while holds exist and buyers pay.
//!
//! A count ends no hold. If it finds fewer units than are held, the difference is the product's
//! *shortfall*, and nothing is free. Each unit that would become free is then written off until the
//! shortfall is paid, so `stock = free + held + sold` always holds. A confirm succeeds while the
//! units that exist are enough for it.
//!
//! A count has a moment. Payments, restocks and write-offs since then still apply. For the
//! millisecond of the moment itself, the ledger assumes the order that leaves fewer units.
//!
//! A *preview* passes the same checks as its count. It changes nothing, and is not remembered.
//!
//! A count can be newer than what a takeover repeats, and has then already found or missed these
//! units. So the takeover stores the order or the change, and leaves the unsold units as they are.

use sluice_protocol::basket::ReturnedUnits;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::stock::{CountEffect, CountItem};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, RefusedField, ReservationId, ReservationState, UserId};

use super::Warehouse;
use crate::containers::NO_ROW;
use crate::rules::journal::TextSource;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, ensure};
use crate::vocabulary::settings::COUNT_LEAD_MS_MAX;

impl Warehouse<'_, '_> {
    pub(crate) fn set_count(&mut self, item: &CountItem, texts: &TextFields<'_>) -> Decision {
        if let Some(units) = item.previewed_units() {
            return self.preview_count(item, units);
        }
        let id = item.id().0;
        let product = item.product().0;
        let taken_ms = item.taken_ms();
        let payload =
            IdPayload { kind: IdUse::Count, id, product, user: taken_ms, quantity: item.units() };
        let slot = self.find_for_stock_change(&payload, texts)?;
        match self.check_count(slot, item.units(), taken_ms) {
            Ok((moment_ms, effect)) => {
                self.book().check_new_record(id)?;
                Ok(self.apply_count(&payload, slot, moment_ms, effect, texts))
            }
            Err(Refusal::Sealed) => Err(self.holds().refuse(&payload, Refusal::Sealed, texts)),
            Err(refusal) => Err(refusal),
        }
    }

    pub(crate) fn apply_count(
        &mut self,
        count: &IdPayload,
        slot: u32,
        moment_ms: u64,
        effect: CountEffect,
        texts: &TextFields<'_>,
    ) -> Outcome {
        self.log.take_added_units(slot);
        let product = self.stock.get_mut(slot);
        let change = effect.free as i64 - product.free() as i64;
        let shortfall = effect.shortfall;
        product.change_stock(change);
        product.set_shortfall(shortfall);
        product.set_counted_ms(moment_ms);

        let id = ReservationId(count.id);
        let source = TextSource::Command(texts);
        let counted = LedgerChange::Counted { moment_ms };
        let units = count.quantity.into();
        let sequence = self.journal().emit(counted, slot, (UserId(shortfall), units, id), source);
        if change != 0 {
            let kind = if change > 0 { LedgerChange::Restocked } else { LedgerChange::WrittenOff };
            self.journal().emit(kind, slot, (UserId(0), change.unsigned_abs(), id), source);
            self.entry.effects.on_available_change(ProductId(count.product), change);
        }
        self.holds().fit_tiers(slot);
        // Unlike a restock, a count is forgotten after the retention time, because shops send many.
        let record_slot = self.remember_change(count, slot, sequence, texts);
        self.orders.push_ended(record_slot);
        Outcome::Counted { sequence, effect }
    }

    /// The earliest moment that a count of this product may name.
    fn earliest_count_ms(&self, product_slot: u32) -> u64 {
        let Some(extras) = &self.stock.get(product_slot).extras() else { return 0 };
        extras.unfolded_ms.max(extras.counted_ms)
    }

    /// The unsold units now, if there were `units` at this moment.
    fn unsold_after(&self, product_slot: u32, units: u32, moment_ms: u64) -> u64 {
        let product = self.stock.get(product_slot);
        let sold_before = self.stock.sold_history().sold_before(product_slot, moment_ms);
        mutant!(CountIgnoresSales => let sold_before = None);
        let mut removed = product.ever_sold() - sold_before.unwrap_or(product.ever_sold());
        let mut added = u64::from(units);
        let mut slot = product.stock_changes.tail;
        // A takeover appends old changes to those of the pause.
        let may_follow_newer = |change: &OutcomeRecord| {
            self.log.rules().settled_takeovers && self.log.restore().has_skipped(change.sequence)
        };
        while slot != NO_ROW {
            let change = self.orders.get(slot);
            match change.kind() {
                _ if change.time_ms < moment_ms && may_follow_newer(change) => {}
                _ if change.time_ms < moment_ms => break,
                IdUse::WriteOff => removed += u64::from(change.quantity),
                IdUse::Return
                    if ReturnedUnits::from_detail(change.return_detail()).is_written_off => {}
                _ if change.time_ms > moment_ms => added += u64::from(change.quantity),
                _ => {}
            }
            slot = change.prev;
        }
        added.saturating_sub(removed)
    }

    fn preview_count(&self, item: &CountItem, units: u32) -> Decision {
        let slot = self.stock.find_changeable_product(item.product().0)?;
        if self.stock.get(slot).is_unlimited() {
            return Err(Refusal::out_of_range(RefusedField::Unlimited, units.into(), 0, 0));
        }
        let (_, effect) = self.check_count(slot, units, item.taken_ms())?;
        ensure(self.book().has_capacity(), Refusal::Full)?;
        Ok(Outcome::Counted { sequence: 0, effect })
    }

    /// Whether a count of this product may name this moment. 0 = now.
    pub(crate) fn is_count_moment(&self, slot: u32, taken_ms: u64) -> bool {
        let now_ms = self.log.at_ms();
        let is_known = taken_ms.min(now_ms) >= self.earliest_count_ms(slot);
        taken_ms == 0 || (is_known && taken_ms <= now_ms.saturating_add(COUNT_LEAD_MS_MAX))
    }

    /// Returns the moment and the effect of a count, or its refusal.
    pub(crate) fn check_count(
        &self,
        slot: u32,
        units: u32,
        taken_ms: u64,
    ) -> Result<(u64, CountEffect), Refusal> {
        let now_ms = self.log.at_ms();
        let earliest_ms = self.earliest_count_ms(slot);
        let latest_ms = now_ms.saturating_add(COUNT_LEAD_MS_MAX);
        let (moment_ms, unsold) = match taken_ms {
            0 => (now_ms, units.into()),
            _ if !self.is_count_moment(slot, taken_ms) => {
                return Err(Refusal::BadMoment { earliest_ms, latest_ms });
            }
            _ => {
                let moment_ms = taken_ms.min(now_ms);
                (moment_ms, self.unsold_after(slot, units, moment_ms))
            }
        };
        let product = self.stock.get(slot);
        let before = product.free() + product.held() - product.shortfall();
        let mut effect = CountEffect::new(product.held(), before, unsold);
        effect.lowers_set_aside = product.tiers.set_aside_for_others(0, now_ms) > effect.free;
        ensure(!product.is_sealed() || effect.change() <= 0, Refusal::Sealed)?;
        check_range(RefusedField::Stock, unsold + product.sold(), 0, STOCK_MAX)?;
        Ok((moment_ms, effect))
    }

    /// Gives a product the unsold units from `Shelf::counted_units` again.
    pub(crate) fn keep_counted_units(&mut self, slot: u32, unsold: u64) {
        let product = self.stock.get_mut(slot);
        let is_too_much = unsold.max(product.held()) + product.sold() > STOCK_MAX;
        if product.is_unlimited() || product.is_retired() || is_too_much {
            return;
        }
        let change = unsold.saturating_sub(product.held()) as i64 - product.free() as i64;
        product.change_stock(change);
        product.set_shortfall(product.held().saturating_sub(unsold));
        if change != 0 {
            self.entry.effects.on_available_change(product.id.into(), change);
        }
        self.log.take_added_units(slot);
        self.holds().balance(slot);
    }

    /// Stores only the id of a count that a later one has replaced.
    pub(crate) fn remember_count(
        &mut self,
        slot: u32,
        count: &CountItem,
        texts: &TextFields<'_>,
    ) -> Decision {
        let id = count.id().0;
        let product = count.product().0;
        let quantity = count.units();
        let payload =
            IdPayload { kind: IdUse::Count, id, product, user: count.taken_ms(), quantity };
        self.find_for_stock_change(&payload, texts)?;
        self.book().check_new_record(id)?;
        let state = ReservationState::Applied;
        let sequence = self.log.sequence() + 1;
        let record = OutcomeRecord::new(&payload, state, slot, sequence, self.log.at_ms());
        let record_slot = self.holds().insert_record(record, texts);
        self.orders.push_ended(record_slot);
        self.entry.effects.on_known_id(count.id(), true);
        Ok(Outcome::Done { sequence })
    }
}
