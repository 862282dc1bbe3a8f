//! The request that holds a cart. It is a run of items in one frame, and counts as one call.
//!
//! Deliberately not here: its effects ([`crate::model`]).

use sluice_ledger::command::{
    BasketCommand, CartCommand, CartTerms, ReserveCommand, TicketVerdict,
};
use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, ReservationId, ReservationKey, ReservationState, Texts, UserId};

use crate::checkout_request::{ItemRun, RunItem, RunItems, basket_command, split_runs};
use crate::log_command::{CommandKind, LogCommand, hash_of};

/// A request to hold a cart. The id in the texts of its call must name the cart's first order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedHold {
    /// The number N in the cart's name `cart-N`.
    pub cart: u64,
    /// The id of the cart's first order.
    pub id: ReservationId,
    /// The buyer.
    pub user: UserId,
    /// The products and quantities. An empty cart has one item with neither.
    pub items: RunItems,
    /// What orders it among the other requests for the cart.
    pub stamp: CartStamp,
    /// How often its sender has sent it before.
    pub attempt: u8,
    /// How long a new hold lasts. 0 = the shortest hold time of the products.
    pub hold_ms: u32,
    /// The ticket, if there is one.
    pub ticket: Option<Ticket>,
    /// A bit for each item that asks for the deal, the lowest for the first.
    pub deals: u8,
    /// Whether it wants to wait. Its only item then asks for the deal.
    pub waits: bool,
}

impl RecordedHold {
    /// A first attempt without a stamp and a ticket.
    pub fn new(cart: u64, user: UserId, items: &[RunItem]) -> Self {
        let empty = [RunItem::default()];
        Self {
            cart,
            id: Self::order_key(cart, 1).id(),
            user,
            items: RunItems::new(if items.is_empty() { &empty } else { items }),
            stamp: CartStamp::None,
            attempt: 0,
            hold_ms: 0,
            ticket: None,
            deals: 0,
            waits: false,
        }
    }

    /// The id of the order with this number in a cart.
    pub fn order_key(cart: u64, number: u16) -> ReservationKey {
        cart_order_id(&format!("cart-{cart}"), number)
    }

    /// The held or sold order that an answer to this request names.
    pub fn order_in(&self, answer: &Answer) -> Option<ReservationId> {
        let position = answer.cart().filter(|it| it.version > 0)?;
        matches!(answer.state(), ReservationState::Held | ReservationState::Confirmed)
            .then(|| Self::order_key(self.cart, position.number).id())
    }

    /// Its item, unless it has several.
    pub fn only_item(&self) -> Option<RunItem> {
        let mut items = self.items.iter();
        items.next().filter(|_| items.next().is_none())
    }

    /// Whether both want the same units for the same user.
    pub fn has_goods_of(&self, other: &Self) -> bool {
        (self.user, self.items) == (other.user, other.items)
    }

    /// Whether the item at this position asks for the deal.
    pub fn asks_deal(&self, nth: usize) -> bool {
        self.deals >> nth & 1 == 1
    }

    /// Whether only the log may refuse it.
    pub fn is_retry(&self) -> bool {
        !matches!(self.attempt, 0 | ATTEMPT_UNMARKED)
    }

    /// The tier that its ticket names. 0 without a ticket.
    pub fn tier(&self) -> u8 {
        self.ticket.map_or(0, |ticket| ticket.claims().tier)
    }

    /// Its commands, each with this verdict on the ticket.
    pub fn commands(&self, ticket: TicketVerdict) -> Vec<CartCommand> {
        let mut terms = CartTerms::new(self.stamp, self.user.0).as_purchase();
        if self.waits {
            terms = terms.as_waiting();
        }
        if let TicketVerdict::SingleUse(_) = ticket {
            terms.ticket_id =
                self.ticket.and_then(|it| it.claims().reservation).map_or(0, |id| id.0);
        }
        let (hold_ms, item_count) = (self.hold_ms, self.items.iter().count() as u8);
        let command = |(nth, item): (usize, RunItem)| {
            let reserve = ReserveCommand {
                id: self.id.0,
                product: item.product.0,
                user: self.user.0,
                quantity: item.quantity,
                ticket,
                hold_ms: None,
            };
            let item = BasketCommand { reserve, hold_ms, version: 1, item_count, confirms: false };
            CartCommand { item, terms: terms.with_deal(self.asks_deal(nth)) }
        };
        self.items.iter().enumerate().map(command).collect()
    }

    /// The items of its frame, without the ticket.
    pub(crate) fn wire_items(&self) -> Vec<CartItem> {
        let lines = self.items.iter().count() as u8;
        let wire_item = |(nth, item): (usize, RunItem)| {
            let mut wanted = ReserveItem::new(self.id, item.product, self.user, item.quantity);
            wanted.attempt = self.attempt;
            let line = CartItem::new(wanted, lines, self.stamp, self.hold_ms);
            line.with_wait(self.waits).with_deal(self.asks_deal(nth))
        };
        self.items.iter().enumerate().map(wire_item).collect()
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
    // A leader leaves the tag out while a member may not know tags.
    let terms = run.items[0].terms.without_tag();
    let deals: Vec<_> = run.items.iter().map(|it| it.terms.asks_deal()).collect();
    command.payload[5] =
        hash_of((terms.stamp, terms.is_time(), terms.is_purchase(), terms.waits(), deals));
    LogCommand { kind: CommandKind::Cart, ..command }
}
