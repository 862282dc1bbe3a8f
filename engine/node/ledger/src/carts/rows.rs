//! How long the row of a cart lasts: as long as its last order, and at least for the retention time
//! after its last request.
//!
//! The row of a cart with an order is in no list, and the order frees it. A row that is *alone* is
//! among the ended records, like a tombstone.

use sluice_protocol::Texts;

use super::search::{CartOrderId, FoundCart};
use crate::records::cart_row::{CartPlace, CartRow};
use crate::{Filing, Orders};

impl Filing<'_> {
    /// Call it after the record with this place in a cart was freed. `sold_ms` is the time of its
    /// payment, if it was paid.
    pub(crate) fn release_cart(&mut self, place: Option<CartPlace<String>>, sold_ms: Option<u64>) {
        let Some(CartPlace { cart, number }) = place else { return };
        let name = cart.as_str();
        if number == u16::MAX
            || !self.orders.lasting_rules().carts
            || self.orders.knows_order(name, number)
        {
            return;
        }
        let key = CartOrderId::new(name, 1).id;
        let slot = self.orders.open_cart_row(key);
        let stored = slot.map(|slot| CartRow::from(self.orders.get(slot)));
        if stored.is_some_and(|row| row.number > number) {
            return;
        }
        if let Some(sold_ms) = sold_ms.filter(|_| stored.is_some()) {
            self.orders.hide_effect(key, sold_ms);
        }
        let next = CartRow { key, number: number + 1, ..stored.unwrap_or_default() };
        // A client or a catch-up has made the next order. A search must not end at the gap.
        if self.orders.knows_order(name, next.number) {
            if slot.is_some() || self.book().has_capacity() {
                self.orders
                    .store_cart(slot, CartRow { is_emptied: false, is_alone: false, ..next });
            }
            return;
        }
        let Some((slot, row)) = slot.zip(stored) else { return };
        if row.is_alone || row.number < number {
            return;
        }
        if row.changed_ms.saturating_add(self.log.settings().retention_ms) > self.log.cutoff_ms() {
            self.orders.store_cart(
                Some(slot),
                CartRow { is_alone: true, changed_ms: self.log.now_ms(), ..next },
            );
        } else {
            self.orders.free(slot);
        }
    }

    /// Makes an order that was taken over the last one of its cart, unless that one is newer. A
    /// search might not reach it: no record has the refused ids before it, and the lost cluster may
    /// have forgotten the cart and begun with 1 again. The cart had the order at `held_ms`.
    pub(crate) fn point_cart_at(&mut self, place: CartPlace<&str>, sequence: u64, held_ms: u64) {
        let CartPlace { cart: name, number } = place;
        if number == u16::MAX
            || !self.orders.lasting_rules().carts
            || !self.orders.knows_order(name, number)
        {
            return;
        }
        let key = CartOrderId::new(name, 1).id;
        let slot = self.orders.open_cart_row(key);
        let stored = slot.map(|slot| CartRow::from(self.orders.get(slot)));
        let row = stored.unwrap_or(CartRow { key, number: 1, ..CartRow::default() });
        if row.number != number
            && let Some(last) = self.orders.find_cart_order(name, row.number)
        {
            let last = self.orders.order(self.orders.head_of(last));
            if last.outranks(sequence) {
                return;
            }
            if last.head.is_paid() {
                self.orders.hide_effect(key, last.head.row.time_ms);
            }
        }
        if slot.is_some() || self.book().has_capacity() {
            let row = CartRow { number, changed_ms: row.changed_ms.max(held_ms), ..row };
            self.orders.store_cart(slot, CartRow { is_emptied: false, is_alone: false, ..row });
        }
    }
}

impl Orders {
    /// Gives a cart its next row.
    #[inline]
    pub(crate) fn update_cart(&mut self, cart: &FoundCart<'_>, row: CartRow) {
        let slot = if cart.has_row { self.open_cart_row(row.key) } else { None };
        self.store_cart(slot, row);
    }

    /// Adds the row of a cart, or replaces the one in a slot.
    #[inline]
    fn store_cart(&mut self, slot: Option<u32>, row: CartRow) {
        let slot = match slot {
            Some(slot) => {
                if CartRow::from(self.get(slot)).is_alone {
                    self.delist(slot);
                }
                let name = Texts::from(self.texts().get(slot));
                self.replace(slot, row.into());
                self.add_texts(slot, name.fields());
                slot
            }
            None => self.insert(row.into()),
        };
        if row.is_alone {
            self.push_ended(slot);
        }
    }

    /// Whether this id of a cart has a record that will call [`Filing::release_cart`].
    fn knows_order(&self, name: &str, number: u16) -> bool {
        self.find_cart_order(name, number).is_some_and(|slot| !self.order_name(slot).is_empty())
    }

    fn find_cart_order(&self, name: &str, number: u16) -> Option<u32> {
        self.find_lasting(CartOrderId::new(name, number).id, |record| !record.is_evictable())
    }
}
