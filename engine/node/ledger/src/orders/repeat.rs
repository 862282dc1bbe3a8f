//! The outcome of a basket or a change that its id and its version decide.

use sluice_protocol::ReservationState;
use sluice_protocol::text::TextFields;

use super::{NamedItem, named_items, named_portions, texts_of};
use crate::command::BasketCommand;
use crate::outcome::{Refusal, ToAnswer};
use crate::reads::stored_outcome::{IdLookup, is_same_name};
use crate::records::row::{IdUse, OutcomeRecord};
use crate::{OrderBook, OrderCheck};

impl OrderCheck<'_> {
    /// Looks up a basket whose fields are valid. A change of a hold that may be tried is `Unused`.
    pub(crate) fn look_up_basket(
        &self,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
    ) -> IdLookup {
        if self.orders.has_purchases()
            && let Some(refusal) = self.book().folded_outcome(items, texts)
        {
            return IdLookup::Outcome(refusal.to_answer(self.log.position()));
        }
        let id = items[0].reserve.id;
        let refusal = match self.orders.find(id) {
            Some(slot) if self.is_ending(self.orders.head_of(slot)) => {
                return IdLookup::EndingHold;
            }
            Some(slot) => self.book().order_outcome(slot, items, texts),
            None if items[0].version == 1 => self.book().too_old_answer(id.into()),
            None => Some(self.book().unknown_id(id)),
        };
        match refusal {
            Some(refusal) => IdLookup::Outcome(refusal.to_answer(self.log.position())),
            None => IdLookup::Unused,
        }
    }
}

impl OrderBook<'_> {
    /// The outcome of a basket whose id has the record in this slot. `None` for a new change.
    pub(crate) fn order_outcome(
        &self,
        slot: u32,
        items: &[BasketCommand],
        texts: &[TextFields<'_>],
    ) -> Option<Refusal> {
        let first = &items[0];
        let conflict = Refusal::IdConflict;
        if !self.is_same_order(slot, first, texts_of(texts, 0)) {
            return Some(conflict);
        }
        let head = self.orders.head_of(slot);
        let order = self.orders.get(head);
        if !order.has_taken_units() {
            return Some(self.repeated_outcome(order));
        }
        let version = self.orders.order(head).version();
        if first.version < version {
            return Some(Refusal::OtherVersion { state: order.state(), version });
        }
        if first.version == version {
            let wanted = named_items(items.iter(), texts);
            let is_repeat = self.has_portions_for(head, &wanted);
            return Some(if is_repeat { self.earlier_outcome(order) } else { conflict });
        }
        if order.has_state(ReservationState::Confirmed) {
            return Some(self.orders.too_late(head));
        }
        if !order.has_state(ReservationState::Held) {
            return Some(self.earlier_outcome(order));
        }
        // The change is new, unless the id of its portion 1 has a record.
        let earlier = self.orders.get(self.orders.find(first.refusal_id())?);
        let is_refused = earlier.has_state(ReservationState::Refused);
        Some(if is_refused { self.earlier_outcome(earlier) } else { conflict })
    }

    /// Whether items with these products, names and quantities have made the portions of this head.
    /// A name can have got a new product since.
    pub(crate) fn has_portions_for<'t>(
        &self,
        head: u32,
        items: &(impl Iterator<Item = NamedItem<'t>> + Clone),
    ) -> bool {
        self.has_units_for(head, items, |portion| portion.quantity)
    }

    /// The same, with other units of each portion than its quantity.
    pub(crate) fn has_units_for<'t>(
        &self,
        head: u32,
        items: &(impl Iterator<Item = NamedItem<'t>> + Clone),
        units_of: fn(&OutcomeRecord) -> u32,
    ) -> bool {
        let mut matched = 0;
        let portions = self.orders.portions_of(head);
        for &slot in named_portions(&portions, |slot| self.orders.portion(*slot).is_component()) {
            let portion = self.orders.get(slot);
            let product = self.stock.get(portion.product);
            let mut units = 0;
            for (number, name, quantity) in items.clone() {
                if number == product.id || (!name.is_empty() && name == product.name()) {
                    matched += 1;
                    units += u64::from(quantity);
                }
            }
            if units != u64::from(units_of(portion)) {
                return false;
            }
        }
        matched == items.clone().count()
    }

    /// Whether a basket with this first item means the order or the tombstone in this slot.
    fn is_same_order(&self, slot: u32, first: &BasketCommand, texts: TextFields<'_>) -> bool {
        let record = self.orders.get(slot);
        if record.has_state(ReservationState::Tombstone) {
            return !self.orders.belongs_to_other_text(record.id, texts.id);
        }
        let is_of_user = |slot| {
            self.orders.get(slot).user == first.reserve.user
                && is_same_name(self.orders.texts().get(slot).user, texts.user)
        };
        // After a move, the first owner can only learn that the hold has changed.
        let head = self.orders.head_of(slot);
        let is_outdated = || first.version < self.orders.order(head).version();
        record.kind() == IdUse::Reserve
            && (is_of_user(head) || (is_of_user(slot) && is_outdated()))
            && self.orders.texts().get(slot).id == texts.id
            && self.orders.link_of(slot).order().0 == record.id
    }
}
