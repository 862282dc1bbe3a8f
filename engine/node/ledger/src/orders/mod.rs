//! Orders: reservations of several portions. `docs/reference/checkout.md` has their rules.
//!
//! A *portion* is what an order has of one product. The protocol calls it a line, but in this crate
//! a line is a waiting room. Each portion is an ordinary record, whose fifth text links it to its
//! order. The ids of the other portions follow from this link, so an order needs no table. Portion
//! 1 of the current version is its *head*. After a change, the record with the id of the order is
//! its *anchor*: it is cancelled, is in no list, and points to the head.
//!
//! - `reservation`: reserve, confirm, cancel and resolve; `prefetch`: loads their memory early
//! - `extension`: later deadlines, and the maximum age of a hold
//! - `repeat`: the answer for an id that has an outcome; `folded`: for an order that is folded
//! - `basket`: reserves or replaces all portions; `hold_terms`: for how long; `new_portions`:
//!   stores them
//! - `ending`: confirms, cancels, expires and forgets all portions
//! - `returns`: takes sold units back; `sold_order`: finds their order, and checks them against it
//! - `moves`: gives a hold to another user; `replacements`: exchanges and transfers
//! - `components`: products that take units of others, which the protocol calls draws

pub(crate) mod basket;
mod components;
mod ending;
pub(crate) mod extension;
mod folded;
mod hold_terms;
mod moves;
mod new_portions;
pub(crate) mod prefetch;
mod repeat;
mod replacements;
pub(crate) mod reservation;
mod returns;
mod sold_order;

use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id};
use sluice_protocol::text::TextFields;

use super::Ledger;
use crate::command::BasketCommand;
use crate::demand::{BasketDemand, ProductDemand};
use crate::records::row::{IdUse, OutcomeRecord};
use crate::tables::chunked_table::NO_ROW;

/// The texts of an item. The list is empty if no item has any.
#[inline]
pub(crate) fn texts_of<'a>(texts: &[TextFields<'a>], item: usize) -> TextFields<'a> {
    texts.get(item).copied().unwrap_or(TextFields::NONE)
}

/// The portions of an order or a return that its request has named. The components of its bundles
/// follow them. A return can begin with components: these are parts that it has named.
pub(crate) fn named_portions<T>(portions: &[T], is_component: impl Fn(&T) -> bool) -> &[T] {
    match portions.iter().rposition(|portion| !is_component(portion)) {
        Some(last) => &portions[..=last],
        None => portions,
    }
}

/// The number, the name and the quantity of each item's product.
pub(crate) fn named_items<'a>(
    items: impl Iterator<Item = &'a BasketCommand> + Clone,
    texts: &'a [TextFields<'a>],
) -> impl Iterator<Item = (u64, &'a [u8], u32)> + Clone {
    items.enumerate().map(|(nth, item)| {
        (item.reserve.product, texts_of(texts, nth).product, item.reserve.quantity)
    })
}

impl Ledger {
    /// Whether the unit counts of a user and of the keys of a demand can count one of its products.
    fn can_count(&self, user: u64, demand: &BasketDemand, wanted: &ProductDemand) -> bool {
        self.unit_counts.can_add(user, wanted.known_slot(), wanted.units())
            && self.can_add_key_units(&demand.keys, wanted.known_slot(), wanted.units())
    }

    /// The link of a record. One without a link is the only portion of its order.
    pub(crate) fn link_of(&self, slot: u32) -> OrderLink {
        if self.records.get(slot).is_purchase() {
            return self.records.purchase_link(slot);
        }
        match self.records.texts.get(slot).link() {
            Some((link, _)) => link,
            None => OrderLink::new(self.records.get(slot).id.into(), 1, 1, 1, false),
        }
    }

    /// The text of the id of a head's order, or of any other record's own id.
    #[inline]
    pub(crate) fn order_name(&self, slot: u32) -> &[u8] {
        let texts = self.records.texts.get(slot);
        match texts.link().filter(|_| self.records.get(slot).is_portion()) {
            Some((link, name)) if link.line() == 1 => name,
            _ => texts.id,
        }
    }

    /// The record that decides the requests for the one in this slot.
    #[inline]
    pub(crate) fn head_of(&self, slot: u32) -> u32 {
        let record = self.records.get(slot);
        if record.is_in_order() || record.is_purchase() { self.find_head(slot) } else { slot }
    }

    fn find_head(&self, slot: u32) -> u32 {
        let record = self.records.get(slot);
        if record.is_purchase() {
            return self.records.rows.place_in_purchase(slot).0;
        }
        if let Some(head) = record.anchored_head() {
            return head;
        }
        if record.reason() == REASON_CHANGED {
            return slot;
        }
        self.find_portion(slot, self.link_of(slot), 1).unwrap_or(slot)
    }

    /// The slots of all portions of the order or the return with this head.
    pub(crate) fn portions_of(&self, head: u32) -> Vec<u32> {
        if self.records.get(head).is_purchase() {
            return self.records.purchase_portions(head).collect();
        }
        let link = self.link_of(head);
        (1..=link.lines()).filter_map(|portion| self.find_portion(head, link, portion)).collect()
    }

    /// The ordered units of this confirmed head's order that have come back, and the others.
    pub(crate) fn returned_and_sold(&self, head: &OutcomeRecord) -> (u64, u64) {
        match self.records.find(head.id).filter(|_| head.is_portion()) {
            Some(slot) => self.returned_and_sold_of(slot),
            None => (head.returned_units().into(), head.sold_units().into()),
        }
    }

    /// The same for the head in this slot, which may be folded.
    fn returned_and_sold_of(&self, head: u32) -> (u64, u64) {
        let mut returned = 0;
        let mut sold = 0;
        for slot in self.portions_of(head).into_iter().filter(|it| !self.is_component(*it)) {
            let row = *self.records.get(slot);
            let portion = if row.is_purchase() { row.to_sold(0) } else { row };
            returned += u64::from(portion.returned_units());
            sold += u64::from(portion.sold_units());
        }
        (returned, sold)
    }

    fn is_component(&self, slot: u32) -> bool {
        match self.records.get(slot) {
            row if row.is_purchase() => row.purchase_portion().is_component,
            _ => self.link_of(slot).is_drawn(),
        }
    }

    /// Another portion of the order in this slot, or of the return whose head it is.
    fn find_portion(&self, slot: u32, link: OrderLink, portion: u16) -> Option<u32> {
        if portion == link.line() {
            return Some(slot);
        }
        let record = self.records.get(slot);
        let id = match record.kind() {
            IdUse::Return => line_id(record.id.into(), 1, portion),
            _ => line_id(link.order(), link.version(), portion),
        };
        let shared = |it: &OutcomeRecord| (it.kind(), it.state(), it.user, it.time_ms);
        self.records.find(id.0).filter(|other| shared(self.records.get(*other)) == shared(record))
    }

    /// Whether each order of a loaded image has all its portions, and each anchor its head.
    pub(crate) fn has_whole_orders(&self) -> bool {
        let mut records = (0..).zip(self.records.rows.iter()).filter(|(_, it)| it.is_in_order());
        records.all(|(slot, record)| self.is_linked(slot, record))
    }

    /// Whether a record of an order has the id of its link, and leads to its head or its next
    /// portion.
    fn is_linked(&self, slot: u32, record: &OutcomeRecord) -> bool {
        let link = self.link_of(slot);
        if line_id(link.order(), link.version(), link.line()).0 != record.id {
            return false;
        }
        if !(1..=link.lines()).contains(&link.line()) {
            return false;
        }
        let is_replaced = record.reason() == REASON_CHANGED;
        if let Some(head) = record.anchored_head() {
            return is_replaced
                && record.prev == NO_ROW
                && head < self.records.rows.len()
                && self.records.get(head).is_portion()
                && self.anchor_of(head) == Some(slot);
        }
        if is_replaced {
            return true;
        }
        self.find_portion(slot, link, link.line() % link.lines() + 1).is_some_and(|next| {
            self.records.get(next).is_portion() && self.link_of(next).lines() == link.lines()
        })
    }

    /// The anchor that points to this record.
    pub(crate) fn anchor_of(&self, head: u32) -> Option<u32> {
        let link = self.link_of(head);
        if link.version() <= 1 || link.line() != 1 {
            return None;
        }
        let anchor = self.records.find(link.order().0)?;
        (self.records.get(anchor).anchored_head() == Some(head)).then_some(anchor)
    }
}
