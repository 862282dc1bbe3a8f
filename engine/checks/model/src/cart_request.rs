//! The request that holds or confirms a cart. It is a run of items, like a basket.
//!
//! Deliberately not here: its effects ([`crate::model`]).

use sluice_ledger::command::{CartCommand, CartTerms};
use sluice_protocol::basket::BasketItem;
use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::{ReservationKey, Texts};

use crate::checkout_request::{BasketRequest, ItemRun, basket_command, basket_line, split_runs};
use crate::log_command::{CommandKind, LogCommand, hash_of};

/// A request for a cart. Its call must have the text of [`Self::first_order`] as its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CartRequest {
    /// The number in the name of the cart.
    pub cart: u64,
    /// The items, as a basket of version 1. If it confirms, the request is the cart's confirm.
    pub basket: BasketRequest,
    /// What orders it among the other requests for the cart.
    pub stamp: CartStamp,
    /// Whether the cart is one purchase. A confirm never says so.
    pub is_purchase: bool,
    /// A bit for each item that asks for the deal, the lowest for the first.
    pub deals: u8,
    /// Whether it wants to wait. Only a purchase whose item asks for the deal says so.
    pub waits: bool,
}

impl CartRequest {
    /// The id that the requests for the cart with this number name.
    pub fn first_order(cart: u64) -> ReservationKey {
        cart_order_id(&format!("cart-{cart}"), 1)
    }

    /// Whether the item at this position asks for the deal.
    pub fn asks_deal(&self, nth: usize) -> bool {
        self.deals >> nth & 1 == 1
    }

    /// The items of its frame, without the ticket.
    pub(crate) fn wire_items(&self) -> Vec<CartItem> {
        let item = |it: BasketItem| CartItem::new(it.reserve, it.lines, self.stamp, it.hold_ms());
        let items = self.basket.wire_items().into_iter().map(item).enumerate();
        items.map(|(nth, item)| item.with_wait(self.waits).with_deal(self.asks_deal(nth))).collect()
    }

    /// Its commands, without a verdict on the ticket.
    pub fn commands(&self) -> Vec<CartCommand> {
        let terms = CartTerms::new(self.stamp, self.basket.shared.reserve.user().0);
        let terms = if self.is_purchase { terms.as_purchase() } else { terms };
        let terms = if self.waits { terms.as_waiting() } else { terms };
        let command = |(nth, item)| CartCommand {
            item: basket_line(&item),
            terms: terms.with_deal(self.asks_deal(nth)),
        };
        self.basket.wire_items().into_iter().enumerate().map(command).collect()
    }
}

pub(crate) fn cart_runs(items: &[CartCommand], texts: &[Texts]) -> Vec<ItemRun<CartCommand>> {
    split_runs(items, texts, |CartCommand { item, terms }| {
        let order = (item.reserve.id, item.reserve.user, item.hold_ms, item.version, item.confirms);
        let stamp = (terms.stamp, terms.is_time(), terms.attempt(), terms.tag());
        (item.item_count, (order, stamp, terms.is_purchase(), terms.waits()))
    })
}

pub(crate) fn cart_command(run: &ItemRun<CartCommand>) -> LogCommand {
    let items = run.items.iter().map(|command| command.item).collect();
    let mut command = basket_command(&ItemRun { items, texts: run.texts.clone(), wrong_len: None });
    let terms = run.items[0].terms;
    let deals: Vec<_> = run.items.iter().map(|it| it.terms.asks_deal()).collect();
    command.payload[5] =
        hash_of((terms.stamp, terms.is_time(), terms.is_purchase(), terms.waits(), deals));
    LogCommand { kind: CommandKind::Cart, ..command }
}
