//! Sets the stock of a product: one command restocks or writes off the difference.
//!
//! Its record is that of an ordinary restock or write-off, so counts and restores need no rule for
//! it. The record has the target in the place of a user. A request that changes nothing gets a
//! record too, because its late copy could otherwise undo a newer stock.

use sluice_protocol::RefusedField;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::stock::SetStockItem;
use sluice_protocol::text::TextFields;

use super::Warehouse;
use crate::state::records::{HAS_TARGET, IS_UNMET, IdPayload, IdUse};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_quantity, check_range};

impl Warehouse<'_, '_> {
    pub(crate) fn set_stock(&mut self, item: &SetStockItem, texts: &TextFields<'_>) -> Decision {
        let target = item.stock();
        check_range(RefusedField::Stock, target, 0, STOCK_MAX)?;
        if let Some(outcome) = self.repeated_stock(item, texts) {
            return Ok(outcome);
        }
        let id = item.id().0;
        let product = item.product().0;
        let mut payload =
            IdPayload { kind: IdUse::Stock, id, product, user: target | HAS_TARGET, quantity: 0 };
        let slot = self.find_for_stock_change(&payload, texts)?;
        let before = self.stock.get(slot);
        let stock = before.stock();
        if target > stock && before.is_sealed() {
            return Err(self.holds().refuse(&payload, Refusal::Sealed, texts));
        }

        let change = match target > stock {
            // The first new units pay a shortfall.
            true => (target - stock + before.shortfall()).cast_signed(),
            false => -self.free_units_above(slot, target)?.cast_signed(),
        };
        let units = change.unsigned_abs();
        if units > 0 {
            check_quantity(units, 1)?;
        }
        self.book().check_new_record(id)?;
        let is_unmet = self.stock.get(slot).stock() > target + units;
        payload.user |= if is_unmet { IS_UNMET } else { 0 };
        let sequence = self.apply_stock_change(&payload, slot, change, texts);
        let stock = self.stock.get(slot).stock();
        Ok(Outcome::StockSet { sequence, stock, is_unmet, is_repeat: false })
    }

    /// The outcome if the same request was executed earlier.
    fn repeated_stock(&self, item: &SetStockItem, texts: &TextFields<'_>) -> Option<Outcome> {
        let record = self.orders.get(self.orders.find(item.id().0)?);
        let product = self.stock.get(record.product_slot()?);
        // No event has the target. So after a catch-up, only the stock can show that it was met.
        let is_taken_over = matches!(record.kind(), IdUse::Restock | IdUse::WriteOff)
            && self.log.restore().has_skipped(record.sequence);
        let target = record.stock_target().or(is_taken_over.then(|| product.stock()))?;
        if (product.id, target) != (item.product().0, item.stock())
            || self.orders.belongs_to_other_text(record.id, texts.id)
        {
            return None;
        }
        let is_unmet = record.user & IS_UNMET != 0;
        let sequence = record.sequence;
        Some(Outcome::StockSet { sequence, stock: product.stock(), is_unmet, is_repeat: true })
    }

    /// The units above the target that a write-off can take.
    fn free_units_above(&mut self, slot: u32, target: u64) -> Result<u64, Refusal> {
        // During a shortfall, an expiry lowers the stock itself, perhaps below the target. So such
        // holds are left to the end of the entry.
        let product = self.stock.get(slot);
        if product.shortfall() > 0 {
            return Ok(0);
        }
        let excess = product.stock() - target;
        let now_ms = self.log.at_ms();
        match self.holds().sweep_until(slot, |it| it.has_free(0, now_ms, excess))? {
            true => Ok(excess),
            false => Ok(self.shelf().state_for_tier(slot, 0).free),
        }
    }

    /// Returns the sequence of the event, or 0 without a change.
    pub(crate) fn apply_stock_change(
        &mut self,
        request: &IdPayload,
        slot: u32,
        change: i64,
        texts: &TextFields<'_>,
    ) -> u64 {
        if change == 0 {
            let record_slot = self.remember_change(request, slot, 0, texts);
            self.orders.push_ended(record_slot);
            return 0;
        }
        let (kind, event) = match change > 0 {
            true => (IdUse::Restock, LedgerChange::Restocked),
            false => (IdUse::WriteOff, LedgerChange::WrittenOff),
        };
        self.stock.get_mut(slot).change_stock(change);
        self.entry.effects.on_available_change(request.product.into(), change);
        let payload = IdPayload { kind, quantity: change.unsigned_abs() as u32, ..*request };
        let sequence = self.record_stock_change(&payload, slot, event, texts);
        self.holds().pay_shortfall(slot);
        sequence
    }
}
