//! What a takeover does for carts, moved orders, and ids that were used again.

use sluice_protocol::ReservationState::{self, Confirmed, Held};
use sluice_protocol::basket::{REASON_CHANGED, VersionItem, line_id};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::restore::TakeOverItem;

use crate::model::applier::ModelApplier;
use crate::model::cart_rows::{LAST_NUMBER, ModelCart};

impl ModelApplier<'_> {
    /// If a row has the id of a sale that the lost cluster had folded by then, folds this sale and
    /// all before it.
    pub(super) fn fold_before_reuse(&mut self, row: &TakeOverItem) {
        let lines = self.shop().lines(row.id().0);
        let Some((_, sale)) = lines.first().filter(|(_, it)| it.state == Confirmed) else { return };
        let is_later = row.sequence() > self.state.restore.last_known.max(sale.sequence)
            && row.time_ms() >= sale.ended_ms + self.state.retention_ms;
        if is_later {
            while lines.iter().any(|(id, _)| self.state.records.contains_key(id)) {
                self.fold_first_line(self.state.confirmed[0]);
            }
        }
    }

    /// Whether a row is no newer than a sale of its id that was folded after the backup.
    pub(super) fn is_folded_row(&self, row: &TakeOverItem) -> bool {
        let sales = self.state.horizon.sales;
        let id = row.id().0;
        let purchase = self.shop().purchase(id);
        let is_known = purchase.is_some_and(|it| it.lines[0].record.sequence >= row.sequence());
        let is_forgotten = self.shop().is_doubted(id) && row.time_ms() < sales.orders_ms;
        (is_known || is_forgotten) && row.sequence() > self.state.restore.last_known
    }

    /// Forgets the person in the earlier versions of an order. Returns whether any had one.
    pub(super) fn erase_replaced_lines(&mut self, order: &VersionItem) -> bool {
        let mut erased = 0;
        for version in 1..order.version() {
            for id in (1..=u16::MAX).map(|line| line_id(order.id(), version, line).0) {
                let Some(line) = self.shop().record(id) else { break };
                let texts = self.state.texts(line.texts);
                let is_earlier =
                    line.reason == REASON_CHANGED && line.sequence <= self.state.sequence;
                if is_earlier && texts != texts.without_person() {
                    let rest = texts.without_person().into();
                    self.record_mut(id).texts = self.state.text_store.add(rest);
                    erased += 1;
                }
            }
        }
        erased > 0
    }

    /// Lets the row of a cart name the order that was just stored, unless it names a newer one.
    pub(super) fn follow_cart(&mut self, first: &TakeOverItem, state: ReservationState) {
        let text = self.texts.fields().id.to_vec();
        let Some((name, number @ ..=LAST_NUMBER)) = split_cart_order_id(&text) else { return };
        if number == u16::MAX || !self.keeps_row(name, number) {
            return;
        }
        let key = cart_order_id(name, 1).id().0;
        let stored = self.shop().cart(key);
        let mut row = stored.unwrap_or(ModelCart { number: 1, ..ModelCart::default() });
        let named = cart_order_id(name, row.number).id().0;
        let record = self.shop().lines(named).first().map(|(_, it)| *it);
        let record = record.filter(|it| it.refused_with.is_none() || it.is_final);
        if row.number != number {
            if record.is_some_and(|it| {
                it.has_taken_units()
                    && (it.sequence > first.sequence() || self.state.is_paid_purchase(&it))
            }) {
                return;
            }
            let order = record.or(self.shop().purchase(named).map(|it| it.lines[0].record));
            if let Some(sale) = order.filter(|it| it.state == Confirmed) {
                self.doubt(key, sale.ended_ms);
            }
        }
        if !first.is_listed() {
            let length_ms = if state == Held { first.detail().into() } else { 0 };
            let held_ms = first.time_ms().saturating_sub(length_ms).min(self.state.now_ms);
            row.changed_ms = row.changed_ms.max(held_ms);
        }
        if stored.is_some() || self.check_space(1).is_none() {
            self.store_cart(key, ModelCart { number, is_emptied: false, ..row }, false);
        }
    }
}
