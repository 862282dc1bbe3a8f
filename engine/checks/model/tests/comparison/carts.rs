//! Chooses requests for a few carts, and the late requests for orders that may be folded.

use sluice_ledger::command::{
    BasketCommand, CancelCommand, CartCommand, CartTerms, CommandBatch as Batch, TicketVerdict,
};
use sluice_protocol::ReservationId;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::returns::ReturnTermsItem;

use crate::shop::{RandomShop, SentOrder, basket, basket_items, run_texts};

const CARTS: [&str; 3] = ["a", "b", "c#1"];

impl RandomShop {
    /// Applies this many entries, most of them about carts and old orders. Time passes quickly.
    pub(crate) fn live_long(&mut self, entries: usize) {
        for _ in 0..entries {
            let batches = match self.random.u32(..20) {
                0..9 => self.change_cart(),
                9..13 => self.return_to_order(),
                13 => self.shorten_memory(),
                _ => self.command(),
            };
            self.sent.push(batches.clone());
            let later_ms = self.pick(&[0, 0, 1, 5, 20, 20, 90, 400]);
            self.pair.apply(later_ms, batches);
        }
    }

    pub(crate) fn change_cart(&mut self) -> Vec<Batch> {
        let name = self.pick(&CARTS);
        let mut order = self.last_order_of(name);
        let confirms = self.one_in(4);
        match self.random.u32(..if confirms { 20 } else { 8 }) {
            0 | 1 => order.items = vec![self.item()],
            2 => order.items.push(self.item()),
            3 => order.user = self.user(),
            4 => order.keys = self.keys(),
            _ => {}
        }
        // Other commands use the ids of the cart too, like a client that makes its own holds.
        let own = with_number(&order, name, self.pick(&[1, 1, 2, 2, 3, 4]));
        self.orders.push(own.clone());
        if self.one_in(12) {
            return basket(&own, confirms);
        }
        let mut order = if self.one_in(8) { own } else { with_number(&order, name, 1) };
        match self.random.u32(..60) {
            0..8 => order.items = vec![(0, 0)],
            8 => order.name = name.to_owned(),
            _ => {}
        }
        let mut terms = CartTerms::new(self.stamp(name), order.user);
        let hold_ms = if self.one_in(8) { self.pick(&[50, 500]) } else { 0 };
        let mut items = basket_items(&order, confirms);
        if self.one_in(20) {
            terms.ticket_id = ReservationId::with_time(1, self.sent.len() as u128 / 100).0;
            items.iter_mut().for_each(|item| item.reserve.ticket = TicketVerdict::SingleUse(1));
        }
        let command = |item| CartCommand { item: BasketCommand { hold_ms, ..item }, terms };
        vec![run_texts(&order), Batch::Cart(items.into_iter().map(command).collect())]
    }

    fn last_order_of(&mut self, cart: &str) -> SentOrder {
        let is_own =
            |order: &&SentOrder| order.name.rsplit_once('#').is_some_and(|it| it.0 == cart);
        self.orders.iter().rfind(is_own).cloned().unwrap_or_else(|| self.new_order())
    }

    /// Usually each cart has its own kind of stamp. Some stamps are late, or equal the last one.
    fn stamp(&mut self, cart: &str) -> CartStamp {
        let number = 1 + (self.sent.len() as u64 / 3).saturating_sub(self.pick(&[0, 0, 0, 1, 4]));
        match if self.one_in(8) { self.pick(&CARTS) } else { cart } {
            "a" => CartStamp::Revision(number),
            // The first time is before each sale, and the second after it.
            "b" if number.is_multiple_of(7) => CartStamp::SentUs(number),
            "b" => CartStamp::SentUs(u64::MAX / 2 + number),
            _ => CartStamp::None,
        }
    }

    /// Sends a request with any earlier id, as a repeat or for another purchase.
    fn return_to_order(&mut self) -> Vec<Batch> {
        if self.orders.is_empty() || self.one_in(4) {
            return basket(&self.new_order(), true);
        }
        let mut order = self.orders[self.random.usize(..self.orders.len())].clone();
        match self.random.u32(..8) {
            0 => order.items[0] = self.item(),
            1 => order.user = self.user(),
            _ => {}
        }
        self.orders.push(order.clone());
        match self.random.u32(..10) {
            0 => vec![Batch::Cancel(vec![CancelCommand { id: order.id, reason: 0 }])],
            1 => vec![Batch::Resolve(vec![order.id])],
            2 => vec![Batch::Confirm(vec![order.id])],
            _ => basket(&order, self.one_in(2)),
        }
    }

    fn shorten_memory(&mut self) -> Vec<Batch> {
        let terms =
            ReturnTermsItem::new(self.item().0.into(), Some(self.pick(&[0, 1500, 4000])), None);
        vec![if self.one_in(3) {
            Batch::ForgetPurchases(vec![1])
        } else {
            Batch::SetReturnTerms(vec![terms])
        }]
    }
}

fn with_number(order: &SentOrder, cart: &str, number: u16) -> SentOrder {
    let id = cart_order_id(cart, number).id().0;
    SentOrder { id, name: format!("{cart}#{number}"), version: 1, ..order.clone() }
}
