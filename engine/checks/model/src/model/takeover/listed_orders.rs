//! Takes over an order from a shop's own list, or says how it compares with the ledger.
//!
//! Such an order has no sequence and no time. It gets the present time and the last sequences of
//! the gap, so that it is newer than each row of an order table.

use sluice_protocol::ReservationState::{Cancelled, Confirmed, Expired, Held};
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::restore::listed::{ListedHead, OrderStanding};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, RefusedField, Status};

use super::row::{LINES_MAX, RowEffect, id_of};
use crate::model::applier::ModelApplier;
use crate::model::order_plan::{PlannedLine, plan_lines};
use crate::model::record::RecordKind;
use crate::model::shop_state::StoredLine;

/// An order from a list, with the drawn lines that the ledger adds.
struct ListedOrder {
    head: ListedHead,
    lines: Vec<PlannedLine>,
}

impl ListedOrder {
    fn items(&self) -> Vec<TakeOverItem> {
        let line = |it: &PlannedLine| (ProductId(it.product), it.units as u32, it.is_drawn);
        self.head.items(&self.lines.iter().map(line).collect::<Vec<_>>())
    }

    fn ordered(&self) -> impl Iterator<Item = &PlannedLine> {
        self.lines.iter().filter(|line| !line.is_drawn)
    }
}

impl ModelApplier<'_> {
    /// `Err` contains a refusal, or the answer to a question.
    pub(super) fn repeat_listed_order(
        &mut self,
        row: &[TakeOverItem],
    ) -> Result<RowEffect, Answer> {
        let mut order = self.listed_order(row)?;
        let texts = self.texts.clone();
        let reference = texts.fields().payment_text().map(|it| it.reference);
        if let Some((id, text)) = reference.and_then(|it| self.order_for(it)) {
            order.head.id = id.into();
            self.texts = TextFields { id: text.as_bytes(), ..texts.fields() }.into();
        }
        let id = order.head.id.0;
        let standing = self.standing_of(&order)?;
        if row[0].is_question() {
            return Err(Answer::order_standing(
                self.at,
                standing,
                self.forgotten_before_ms(&order),
            ));
        }
        let effect = match standing {
            OrderStanding::Different => return Ok(RowEffect::NONE),
            OrderStanding::Known => Ok(RowEffect::NONE),
            OrderStanding::Outdated => self.end_listed_hold(order),
            OrderStanding::Unknown | OrderStanding::Unsold => self.add_listed_order(order),
        };
        effect.inspect(|_| self.repeat_payment(id))
    }

    /// Whether a list has given the ledger the sale of this order.
    pub(super) fn is_sold_by_list(&self, order: u128) -> bool {
        let restore = &self.state.restore;
        let listed = (restore.last_known + 1).max(restore.gap_end().saturating_sub(LINES_MAX))..;
        let is_listed_sale =
            |(_, it): &StoredLine| it.state == Confirmed && listed.contains(&it.sequence);
        self.shop().lines(order).first().is_some_and(is_listed_sale)
    }

    fn listed_order(&self, row: &[TakeOverItem]) -> Result<ListedOrder, Answer> {
        let (first, high) = (&row[0], BASKET_LINES_MAX as u64);
        if row.len() != usize::from(first.lines()) || row.len() > BASKET_LINES_MAX {
            return Err(Answer::invalid(self.at, RefusedField::Limit, row.len() as u64, 1, high));
        }
        self.check_range(RefusedField::Reservation, first.state().into(), 1..=4)?;
        let state = [Held, Confirmed, Cancelled, Expired][usize::from(first.state()) - 1];
        // A later list can end a hold, so holds get earlier sequences.
        let sequences = if state == Held { 2 * LINES_MAX } else { LINES_MAX };
        let Some(before) = self.state.restore.gap_end().checked_sub(sequences) else {
            return Err(Answer::status_only(self.at, Status::Gap));
        };
        for item in row {
            self.existing_product(item.product().0)?;
        }
        let units: Vec<_> = row.iter().map(|item| (item.product().0, item.quantity())).collect();
        let head = ListedHead::new(first.id(), first.user(), state);
        let head = ListedHead { sequence: before + 1, time_ms: self.at.time_ms, ..head };
        Ok(ListedOrder { head, lines: plan_lines(self.shop(), &units)? })
    }

    /// The error is `IdConflict`.
    fn standing_of(&self, order: &ListedOrder) -> Result<OrderStanding, Answer> {
        let (id, user, listed_state) = (order.head.id.0, order.head.user.0, order.head.state);
        let conflict = Answer::status_only(self.at, Status::IdConflict);
        if let Some(listed) = self.texts.fields().payment_text().filter(|it| !it.id.is_empty())
            && self.buying_payment(listed.reference).is_some_and(|id| id != listed.id)
        {
            return Ok(OrderStanding::Different);
        }
        if let Some(listed) = self.texts.fields().payment_text() {
            if self.has_refund(listed) {
                return Ok(OrderStanding::Different);
            }
            if !self.forgotten_orders().is_empty() {
                return Ok(OrderStanding::Unknown);
            }
        }
        let mut purchases = self.state.purchases.known.iter().filter(|it| it.order == id);
        if purchases.clone().any(|purchase| purchase.user == user) {
            return Ok(OrderStanding::Known);
        }
        let Some(record) = self.state.records.get(&id) else {
            let name = String::from_utf8_lossy(self.texts.fields().id);
            let cart = self.shop().cart(cart_order_id(&name, 1).id().0);
            if !name.is_empty() && cart.is_some() {
                return Err(conflict);
            }
            return purchases.next().map_or(Ok(OrderStanding::Unknown), |_| Err(conflict));
        };
        let is_held = self.shop().lines(id)[0].1.state == Held;
        let is_own = (record.kind, record.order(id)) == (RecordKind::Reservation, id)
            && (is_held || self.was_owner(order));
        if !is_own && !record.state.took_nothing() {
            return Err(conflict);
        }
        let stored = self.shop().lines(id);
        Ok(match (stored[0].1.state, listed_state) {
            (Confirmed, Confirmed) => self.standing_of_sale(order, &stored),
            (Confirmed, Cancelled | Expired) => OrderStanding::Different,
            (Held, Confirmed | Cancelled | Expired) | (Expired, Confirmed) => {
                OrderStanding::Outdated
            }
            (_, Confirmed) => OrderStanding::Unsold,
            _ => OrderStanding::Known,
        })
    }

    fn was_owner(&self, order: &ListedOrder) -> bool {
        let id = order.head.id.0;
        let owners = [self.state.records[&id].user, self.shop().lines(id)[0].1.user];
        owners.contains(&order.head.user.0)
    }

    fn standing_of_sale(&self, order: &ListedOrder, stored: &[StoredLine]) -> OrderStanding {
        if self.has_same_items(order, stored) {
            return OrderStanding::Known;
        }
        // An order table may have had only some of its lines.
        let (_, first) = stored[0];
        if first.link.is_some() || first.sequence <= self.state.restore.last_known {
            return OrderStanding::Different;
        }
        match self.unsold_items(order).as_deref() {
            Ok([]) => OrderStanding::Known,
            Ok(_) => OrderStanding::Unknown,
            Err(_) => OrderStanding::Different,
        }
    }

    fn has_same_items(&self, order: &ListedOrder, stored: &[StoredLine]) -> bool {
        let named =
            |it: &PlannedLine| (it.product, self.state.product_name(it.product), it.units as u32);
        self.shop().are_same_lines(stored, order.ordered().map(named).collect())
    }

    /// The items whose ids are not sold. The error is `IdConflict`, if one has sold something else.
    fn unsold_items(&self, order: &ListedOrder) -> Result<Vec<TakeOverItem>, Answer> {
        let mut unsold = Vec::new();
        for item in order.items() {
            match self.state.records.get(&id_of(&item)).filter(|it| it.state == Confirmed) {
                None => unsold.push(item),
                Some(it) if (it.product, it.quantity) == (item.product().0, item.quantity()) => {}
                Some(_) => return Err(Answer::status_only(self.at, Status::IdConflict)),
            }
        }
        Ok(unsold)
    }

    fn end_listed_hold(&mut self, mut order: ListedOrder) -> Result<RowEffect, Answer> {
        let stored = self.shop().lines(order.head.id.0);
        let is_same = self.was_owner(&order) && self.has_same_items(&order, &stored);
        if order.head.state != Confirmed || is_same {
            return self.end_stored_lines(&stored, &order.items()[0], order.head.state);
        }
        // The buyer has changed or moved the order before paying. Only a hold can get a next
        // version.
        if stored[0].1.state == Held {
            order.head.version = stored[0].1.version() + 1;
        }
        self.add_listed_order(order)
    }

    fn add_listed_order(&mut self, mut order: ListedOrder) -> Result<RowEffect, Answer> {
        if order.head.state == Held {
            let products = order.ordered().map(|line| self.selling_product(line.product));
            let hold_ms = products.map(|it| it.terms.hold_ms).min().expect("an order has an item");
            order.head.detail = hold_ms;
            order.head.time_ms += u64::from(hold_ms);
        }
        let items = self.unsold_items(&order)?;
        let Some(first) = items.first() else { return Ok(RowEffect::NONE) };
        self.add_lines(first, &items, &[], order.head.state)
    }

    /// The time before which the ledger may have forgotten a sale of all these items, or 0.
    fn forgotten_before_ms(&self, order: &ListedOrder) -> u64 {
        let products = &self.state.products;
        let of_line = |line: &PlannedLine| {
            let name = self.state.product_name(line.product);
            let had_name = |id: u64| {
                let is_older =
                    products[&id].creation_order < products[&line.product].creation_order;
                is_older && !name.is_empty() && self.state.product_name(id) == name
            };
            let forgetful = self.state.purchases.with_forgotten_orders.iter();
            let own = forgetful.filter(|id| **id == line.product || had_name(**id));
            own.map(|id| products[id].knows_sales_from_ms).max().unwrap_or(0)
        };
        order.ordered().map(of_line).min().unwrap_or(0)
    }
}
