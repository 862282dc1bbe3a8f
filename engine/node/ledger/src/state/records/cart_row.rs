//! The row of a cart, in the fields of a record, or carried by its first order (`carried_carts`).

use sluice_protocol::ReservationState::{self, Expired};
use sluice_protocol::Texts;
use sluice_protocol::text::TextFields;

use super::carried_carts::CarriedCarts;
use super::row::{IdPayload, IdUse, OutcomeRecord};
use super::table::Orders;
use crate::containers::NO_ROW;

/// The bit above the number in the field `quantity`.
const IS_EMPTIED: u32 = 1 << u16::BITS;

/// What the ledger knows about a cart, besides its orders.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct CartRow {
    /// The id of its first order. So one lookup tells a net thread that a cart is new.
    pub(crate) key: u128,
    /// The number of the order at which a search begins.
    pub(crate) number: u16,
    pub(crate) revision: u64,
    /// The latest time of a call that a request has named.
    pub(crate) sent_us: u64,
    /// The ledger time of its last request, or since when it is alone.
    pub(crate) changed_ms: u64,
    /// Whether its last request had no items.
    pub(crate) is_emptied: bool,
    /// Whether no order will free it.
    pub(crate) is_alone: bool,
}

impl CartRow {
    /// The row of a cart that has got its first hold from a request without a stamp.
    #[inline]
    fn after_first_request(key: u128, changed_ms: u64) -> Self {
        Self { key, number: 1, revision: 1, changed_ms, ..Self::default() }
    }

    /// The row after the order with this number has got a hold, or has kept it.
    #[inline]
    pub(crate) fn for_order(self, number: u16, changed_ms: u64) -> Self {
        Self { number, changed_ms, is_emptied: false, is_alone: false, ..self }
    }
}

impl From<&OutcomeRecord> for CartRow {
    #[inline]
    fn from(record: &OutcomeRecord) -> Self {
        Self {
            key: record.id,
            number: record.quantity as u16,
            revision: record.sequence,
            sent_us: record.user,
            changed_ms: record.time_ms,
            is_emptied: record.quantity & IS_EMPTIED != 0,
            is_alone: record.is_final == 1,
        }
    }
}

impl From<CartRow> for OutcomeRecord {
    #[inline]
    fn from(row: CartRow) -> Self {
        let quantity = u32::from(row.number) | if row.is_emptied { IS_EMPTIED } else { 0 };
        let payload =
            IdPayload { kind: IdUse::Cart, id: row.key, product: 0, user: row.sent_us, quantity };
        let mut record =
            Self::new(&payload, ReservationState::Applied, NO_ROW, row.revision, row.changed_ms);
        record.is_final = row.is_alone.into();
        record
    }
}

impl OutcomeRecord {
    /// Whether a loaded row of a cart has only the fields of one.
    pub(crate) fn is_valid_cart(&self) -> bool {
        let row = CartRow::from(self);
        let mut expected = Self::from(row);
        if row.is_alone {
            expected.next = self.next;
            expected.prev = self.prev;
        }
        *self == expected && row.number > 0
    }
}

impl Orders {
    pub(crate) fn carried_carts(&self) -> &CarriedCarts {
        &self.carried_carts
    }

    /// The row of the cart whose first order has this id.
    #[inline]
    pub(crate) fn cart_row(&self, key: u128) -> Option<CartRow> {
        let slot = self.find_row(key, OutcomeRecord::has_cart)?;
        let record = self.get(slot);
        Some(if record.is_cart() { record.into() } else { self.carried_row(slot) })
    }

    /// The name that the row of a cart has. A carried row has none.
    pub(crate) fn name_in_cart_row(&self, key: u128) -> &[u8] {
        self.find_row(key, OutcomeRecord::is_cart).map_or(&[], |slot| self.texts.get(slot).id)
    }

    /// The slot of the row of a cart, for a change. A carried row gets one now.
    #[inline]
    pub(crate) fn open_cart_row(&mut self, key: u128) -> Option<u32> {
        let slot = self.find_row(key, OutcomeRecord::has_cart)?;
        Some(if self.get(slot).is_cart() { slot } else { self.separate_cart(slot) })
    }

    /// Adds the first row of a cart whose new hold is in the slot `head`. It needs format 5.
    #[inline]
    pub(crate) fn add_cart_row(&mut self, head: u32, row: CartRow) {
        if row == CartRow::after_first_request(self.get(head).id, row.changed_ms) {
            self.get_mut(head).set_carries_cart(true);
            self.carried_carts.add(head, row.changed_ms);
        } else {
            self.insert(row.into());
        }
    }

    /// Loads a time for each carrier from the slot `first` on. Returns whether their number fits.
    pub(crate) fn load_cart_times(
        &mut self,
        first: u32,
        mut times: impl Iterator<Item = u64>,
    ) -> bool {
        for slot in (first..self.rows.len()).filter(|slot| self.rows.get(*slot).carries_cart()) {
            let Some(time_ms) = times.next() else { return false };
            self.carried_carts.add(slot, time_ms);
        }
        times.next().is_none()
    }

    /// Gives the row that a record carries a slot of its own, and returns it.
    #[inline(never)]
    pub(super) fn separate_cart(&mut self, carrier: u32) -> u32 {
        let row = self.carried_row(carrier);
        self.get_mut(carrier).set_carries_cart(false);
        self.carried_carts.count_removal();
        self.insert(row.into())
    }

    #[inline]
    fn carried_row(&self, slot: u32) -> CartRow {
        CartRow::after_first_request(self.get(slot).id, self.carried_carts.time_ms(slot))
    }

    /// Call it when the row of a cart has got the new order `head`, which follows `earlier`.
    #[inline]
    pub(crate) fn follow_in_cart(&mut self, earlier: Option<u32>, head: u32) {
        if let Some(earlier) = earlier {
            self.inherit_notices(earlier, head, false);
            self.supersede(earlier);
        }
        self.name_cart(head);
    }

    /// Gives the row of a purchase the name in this order.
    pub(crate) fn name_cart(&mut self, head: u32) {
        let Some(key) = self.reference(head).map(|reference| reference.cart().0) else { return };
        if self.order(head).id() != key
            && let Some(row) = self.open_cart_row(key)
            && self.texts().get(row).is_empty()
        {
            let id = &self.order_name(head).to_vec();
            self.add_texts(row, TextFields { id, ..TextFields::NONE });
        }
    }

    /// Makes an expiry final, because a confirm would sell the order beside a later one of its
    /// cart. Its reference can still sell.
    pub(crate) fn supersede(&mut self, head: u32) {
        if self.get(head).has_state(Expired) && self.get(head).is_final == 0 {
            self.forbid_confirm(head);
            self.change_mark(head, |state| state.is_superseded = true);
        }
    }

    /// Adds the row of a cart, or replaces the one in a slot.
    #[inline]
    pub(crate) fn store_cart(&mut self, slot: Option<u32>, row: CartRow) {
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
}
