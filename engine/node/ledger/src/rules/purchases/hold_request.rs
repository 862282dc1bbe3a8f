//! A hold, as the rules get it. The dispatch of an entry decodes it once.

use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::ticket::TicketFault;

use crate::state::records::{FoundCart, Orders};
use crate::views::book::OrderBook;
use crate::vocabulary::command::{
    CartCommand, CartPlace, NamedItem, TicketVerdict, named_items, texts_of,
};
use crate::vocabulary::new_order::{NewOrder, WantedItem};
use crate::vocabulary::outcome::Refusal;

/// Asks to make the hold of a cart equal to these items. Its fields are valid.
pub(crate) struct HoldRequest<'a> {
    /// The order that it names: its number, its text, and its place in the cart.
    pub(crate) id: u128,
    pub(crate) id_text: &'a [u8],
    pub(crate) place: CartPlace<&'a str>,
    pub(crate) user: u64,
    pub(crate) user_name: &'a [u8],
    pub(crate) note: &'a [u8],
    pub(crate) keys: &'a [BuyerKey],
    /// `None` unless its ticket is single-use.
    pub(crate) ticket_id: Option<u128>,
    /// Whether it wants a place in a list, if the units are gone.
    pub(crate) waits: bool,
    /// The leader's verdict that no list may grow.
    pub(crate) lacks_list_memory: bool,
    pub(crate) stamp: RequestStamp,
    /// The number of this attempt, if its client can give it up.
    pub(crate) attempt: Option<u64>,
    /// The tag that the cart must have for a change, if its client repeats it with another.
    pub(crate) tag: Option<u32>,
    pub(crate) items: &'a [CartCommand],
    item_texts: &'a [TextFields<'a>],
}

/// The revision of a cart, or in an older entry the time of a call. `stamps` compares them.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct RequestStamp {
    /// 0 = none.
    pub(crate) value: u64,
    pub(crate) is_time: bool,
}

impl<'a> HoldRequest<'a> {
    /// Decodes the items of one cart. `texts` begins with those of the first.
    #[inline]
    pub(crate) fn decode(
        items: &'a [CartCommand],
        texts: &'a [TextFields<'a>],
    ) -> Result<Self, Refusal> {
        let place = CartCommand::checked_place(items, |nth| texts_of(texts, nth))?;
        let CartCommand { item, terms } = &items[0];
        let own = texts_of(texts, 0);
        Ok(Self {
            id: item.reserve.id,
            id_text: own.id,
            place,
            user: item.reserve.user,
            user_name: own.user,
            note: own.note,
            keys: own.keys,
            ticket_id: Some(terms.ticket_id).filter(|id| *id != 0 && !terms.names_lines()),
            waits: terms.waits(),
            lacks_list_memory: terms.lacks_list_memory(),
            stamp: RequestStamp { value: terms.without_attempt().stamp, is_time: terms.is_time() },
            attempt: terms.attempt(),
            tag: terms.tag(),
            items,
            item_texts: texts,
        })
    }

    #[inline]
    pub(crate) fn find_cart(&self, orders: &Orders) -> Result<FoundCart<'a>, Refusal> {
        orders.find_cart(self.id, self.id_text, self.place)
    }

    /// Whether it has no items, and so releases the hold.
    pub(crate) fn is_empty(&self) -> bool {
        self.items[0].item.reserve.quantity == 0
    }

    pub(crate) fn named_items(&self) -> impl Iterator<Item = NamedItem<'a>> + Clone + use<'a> {
        named_items(self.items.iter().map(|it| &it.item), self.item_texts)
    }

    /// The texts that its hold stores under this id.
    pub(crate) fn texts_for(&self, id: &'a [u8]) -> TextFields<'a> {
        TextFields { id, ..texts_of(self.item_texts, 0) }
    }

    /// Its items. With `is_ticket_spent`, its single-use ticket is invalid for them.
    #[inline]
    pub(crate) fn wanted_items(
        &self,
        is_ticket_spent: bool,
    ) -> impl Iterator<Item = WantedItem> + Clone + use<'a> {
        self.items.iter().map(move |CartCommand { item, .. }| {
            let ticket = match item.reserve.ticket {
                TicketVerdict::SingleUse(_) if is_ticket_spent => {
                    TicketVerdict::Invalid(TicketFault::WrongReservation as u8)
                }
                verdict => verdict,
            };
            (item.reserve.product, item.reserve.quantity, ticket)
        })
    }

    /// What it asks for, as this version of an order.
    #[inline]
    pub(crate) fn new_order(&self, id: u128, version: u16) -> NewOrder<'a> {
        let hold_ms = Some(self.items[0].item.hold_ms).filter(|ms| *ms != 0);
        NewOrder { keys: self.keys, hold_ms, ..NewOrder::new(id, version, self.user) }
    }

    /// Whether the order with this head has its user and its items.
    pub(crate) fn matches(&self, book: &OrderBook<'_>, head: u32) -> bool {
        book.orders.get(head).user == self.user && book.has_portions_for(head, &self.named_items())
    }
}
