//! A hold, as the rules get it. The dispatch of an entry decodes it once.

use sluice_protocol::text::{BuyerKey, TextFields};

use crate::state::records::{FoundCart, Orders};
use crate::views::book::OrderBook;
use crate::vocabulary::command::{
    BasketCommand, CartCommand, CartPlace, NamedItem, named_items, texts_of,
};
use crate::vocabulary::outcome::Refusal;

/// Asks to make the hold of a cart equal to these items. Its fields are valid.
pub(crate) struct HoldRequest<'a> {
    /// The order that it names: its number, its text, and its place in the cart.
    pub(super) id: u128,
    pub(super) id_text: &'a [u8],
    pub(super) place: CartPlace<&'a str>,
    pub(super) user: u64,
    pub(super) user_name: &'a [u8],
    pub(super) note: &'a [u8],
    pub(super) keys: &'a [BuyerKey],
    /// `None` unless its ticket is single-use.
    pub(super) ticket_id: Option<u128>,
    /// Whether its holds get references. If not, the cart is one of `older_carts`.
    pub(super) is_purchase: bool,
    /// Whether it wants a place in a list, if the units are gone.
    pub(super) waits: bool,
    /// The leader's verdict that no list may grow.
    pub(super) lacks_list_memory: bool,
    pub(super) stamp: RequestStamp,
    /// The number of this attempt, if its client can give it up.
    pub(super) attempt: Option<u64>,
    /// The tag that the cart must have for a change, if its client repeats it with another.
    pub(super) tag: Option<u32>,
    /// Whether it only sells a hold that has these items.
    pub(super) confirms: bool,
    pub(super) items: &'a [CartCommand],
    item_texts: &'a [TextFields<'a>],
}

/// The revision of a cart, or the time of a call. `older_carts` compares them.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct RequestStamp {
    /// 0 = none.
    pub(super) value: u64,
    pub(super) is_time: bool,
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
            is_purchase: terms.is_purchase(),
            waits: terms.waits(),
            lacks_list_memory: terms.lacks_list_memory(),
            stamp: RequestStamp { value: terms.without_attempt().stamp, is_time: terms.is_time() },
            attempt: terms.attempt(),
            tag: terms.tag(),
            confirms: item.confirms,
            items,
            item_texts: texts,
        })
    }

    #[inline]
    pub(crate) fn find_cart(&self, orders: &Orders) -> Result<FoundCart<'a>, Refusal> {
        orders.find_cart(self.id, self.id_text, self.place)
    }

    /// Whether it has no items, and so releases the hold.
    pub(super) fn is_empty(&self) -> bool {
        self.items[0].item.reserve.quantity == 0
    }

    pub(super) fn named_items(&self) -> impl Iterator<Item = NamedItem<'a>> + Clone + use<'a> {
        named_items(self.items.iter().map(|it| &it.item), self.item_texts)
    }

    /// The texts that its hold stores under this id.
    pub(super) fn texts_for(&self, id: &'a [u8]) -> TextFields<'a> {
        TextFields { id, ..texts_of(self.item_texts, 0) }
    }

    /// Replaces `basket` with its items, as this version of an order.
    pub(super) fn write_basket(&self, id: u128, version: u16, basket: &mut Vec<BasketCommand>) {
        basket.clear();
        for CartCommand { mut item, .. } in self.items.iter().copied() {
            item.reserve.id = id;
            basket.push(BasketCommand { version, ..item });
        }
    }

    /// Whether the order with this head has its user and its items.
    pub(super) fn matches(&self, book: &OrderBook<'_>, head: u32) -> bool {
        book.orders.get(head).user == self.user && book.has_portions_for(head, &self.named_items())
    }
}
