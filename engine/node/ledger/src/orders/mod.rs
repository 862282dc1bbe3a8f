//! Orders: reservations of several portions. `docs/reference/checkout.md` has their rules.
//!
//! A *portion* is what an order has of one product. The protocol calls it a line, but in this crate
//! a line is a waiting room. Each portion is an ordinary record, whose fifth text links it to its
//! order. The ids of the other portions follow from this link, so an order needs no table. Portion
//! 1 of the current version is its *head*. After a change, the record with the id of the order is
//! its *anchor*: it is cancelled, is in no list, and points to the head.
//!
//! - `reservation`: reserve, cancel and resolve; `prefetch`: loads their memory early
//! - `extension`: later deadlines, and the maximum age of a hold
//! - `repeat`: the outcome of a repeated request; `folded`: for an order that is folded
//! - `basket`: reserves or replaces all portions; `hold_terms`: for how long; `new_portions`:
//!   stores them
//! - `confirm`: sells all portions, even late; `new_ids`: whether an id can get a record
//! - `returns`: takes sold units back; `sold_order`: finds their order, and checks them against it
//! - `moves`: gives a hold to another user; `replacements`: exchanges and transfers
//! - `staff_orders`: sells units past the rules for buyers
//! - `components`: products that take units of others, which the protocol calls draws

pub(crate) mod basket;
mod components;
mod confirm;
mod extension;
mod folded;
mod hold_terms;
mod moves;
mod new_ids;
mod new_portions;
mod prefetch;
mod repeat;
mod replacements;
mod reservation;
pub(crate) mod returns;
mod sold_order;
mod staff_orders;

use sluice_protocol::text::TextFields;

use crate::Stock;
use crate::command::{BasketCommand, ReserveCommand, TicketVerdict};
use crate::outcome::{Refusal, ensure};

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

/// An item that the ledger derives from an order.
pub(crate) fn item_without_ticket(
    id: u128,
    product: u64,
    user: u64,
    quantity: u32,
) -> BasketCommand {
    let ticket = TicketVerdict::Absent;
    ReserveCommand { id, product, user, quantity, ticket, hold_ms: None }.into()
}

/// The number and the name of an item's product, and its quantity.
pub(crate) type NamedItem<'a> = (u64, &'a [u8], u32);

pub(crate) fn named_items<'a>(
    items: impl Iterator<Item = &'a BasketCommand> + Clone,
    texts: &'a [TextFields<'a>],
) -> impl Iterator<Item = NamedItem<'a>> + Clone {
    items.enumerate().map(|(nth, item)| {
        (item.reserve.product, texts_of(texts, nth).product, item.reserve.quantity)
    })
}

impl Stock {
    /// Refuses if a name has got a new product since a net thread took tokens for the request.
    #[inline]
    pub(crate) fn check_numbers<'a>(
        &self,
        mut items: impl Iterator<Item = NamedItem<'a>>,
    ) -> Result<(), Refusal> {
        let are_current = items.all(|(product, name, _)| self.is_current_number(product, name));
        ensure(are_current, Refusal::StaleProductNumber)
    }
}
