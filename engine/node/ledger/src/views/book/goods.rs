//! Compares the items of a request with the portions of an order.

use super::OrderBook;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::command::{NamedItem, named_portions};

impl OrderBook<'_> {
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
}
