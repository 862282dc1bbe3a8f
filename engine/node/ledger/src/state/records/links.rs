//! Finds the rows of an order from one of them. `rules::orders` explains links, heads and anchors.

use sluice_protocol::basket::{OrderLink, REASON_CHANGED, line_id};

use super::row::{IdUse, OutcomeRecord};
use super::table::Orders;
use crate::containers::NO_ROW;

impl Orders {
    /// The link of a record. One without a link is the only portion of its order.
    pub(crate) fn link_of(&self, slot: u32) -> OrderLink {
        if self.get(slot).is_folded() {
            return self.folded_link(slot);
        }
        match self.texts.get(slot).link() {
            Some((link, _)) => link,
            None => OrderLink::new(self.get(slot).id.into(), 1, 1, 1, false),
        }
    }

    /// The text of the id of a head's order, or of any other record's own id.
    #[inline]
    pub(crate) fn order_name(&self, slot: u32) -> &[u8] {
        let texts = self.texts.get(slot);
        match texts.link().filter(|_| self.get(slot).is_portion()) {
            Some((link, name)) if link.line() == 1 => name,
            _ => texts.id,
        }
    }

    /// The record that decides the requests for the one in this slot.
    #[inline]
    pub(crate) fn head_of(&self, slot: u32) -> u32 {
        let record = self.get(slot);
        if record.is_in_order() || record.is_folded() { self.find_head(slot) } else { slot }
    }

    fn find_head(&self, slot: u32) -> u32 {
        let record = self.get(slot);
        if record.is_folded() {
            return self.rows.place_in_folded(slot).0;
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
        if self.get(head).is_folded() {
            return self.folded_portions_of(head).collect();
        }
        let link = self.link_of(head);
        (1..=link.lines()).filter_map(|portion| self.find_portion(head, link, portion)).collect()
    }

    /// Another portion of the order in this slot, or of the return whose head it is.
    fn find_portion(&self, slot: u32, link: OrderLink, portion: u16) -> Option<u32> {
        if portion == link.line() {
            return Some(slot);
        }
        let record = self.get(slot);
        let id = match record.kind() {
            IdUse::Return => line_id(record.id.into(), 1, portion),
            _ => line_id(link.order(), link.version(), portion),
        };
        let shared = |it: &OutcomeRecord| (it.kind(), it.state(), it.user, it.time_ms);
        self.find(id.0).filter(|other| shared(self.get(*other)) == shared(record))
    }

    /// Whether each order of a loaded image has all its portions, and each anchor its head.
    pub(crate) fn has_whole_orders(&self) -> bool {
        let mut records = (0..).zip(self.rows.iter()).filter(|(_, it)| it.is_in_order());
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
                && head < self.rows.len()
                && self.get(head).is_portion()
                && self.anchor_of(head) == Some(slot);
        }
        if is_replaced {
            return true;
        }
        self.find_portion(slot, link, link.line() % link.lines() + 1).is_some_and(|next| {
            self.get(next).is_portion() && self.link_of(next).lines() == link.lines()
        })
    }

    /// The anchor that points to this record.
    pub(crate) fn anchor_of(&self, head: u32) -> Option<u32> {
        let link = self.link_of(head);
        if link.version() <= 1 || link.line() != 1 {
            return None;
        }
        let anchor = self.find(link.order().0)?;
        (self.get(anchor).anchored_head() == Some(head)).then_some(anchor)
    }

    /// Whether the id of this text has a record that belongs to another text, or to none.
    #[inline]
    pub(crate) fn belongs_to_other_text(&self, id: u128, text: &[u8]) -> bool {
        !text.is_empty() && self.find(id).is_some_and(|slot| self.texts().get(slot).id != text)
    }
}
