//! A basket or a cart from its arrival until it is decided, which can take several attempts.

use sluice_protocol::cart::CartItem;
use sluice_protocol::ticket::Ticket;

use super::access::ReserveAttempt;
use crate::ledger::command::{BasketCommand, CartTerms, TicketVerdict};

/// One basket, with the results of its checks so far.
#[derive(Clone, Debug, Default)]
pub(super) struct BasketAttempt {
    pub(super) items: Vec<BasketCommand>,
    /// The id of each of its sales, with the checks of the ticket and the rate limits in that sale.
    pub(super) sales: Vec<(u64, ReserveAttempt)>,
    pub(super) cart: Option<CartAttempt>,
    /// The positions of the items that ask for the deal.
    pub(super) deals: Vec<u16>,
    /// All tickets of a purchase. Empty for other requests.
    pub(super) tickets: Vec<Ticket>,
    pub(super) picks: Vec<TicketPick>,
    /// The applied index at which its refusal has lacked only the ReadIndex.
    pub(super) unconfirmed_at: Option<u64>,
    /// Its only item, if it is a purchase whose refusal other carts of its frame may get.
    pub(super) purchase: Option<CartItem>,
}

/// The ticket that a purchase uses for one of its products.
#[derive(Clone, Copy, Debug)]
pub(super) struct TicketPick {
    pub(super) product: u64,
    /// The user whose ticket a line must have.
    pub(super) holder: u64,
    pub(super) ticket: Ticket,
    /// The ids of its sale and line, if the log can check that their key still counts.
    pub(super) line: Option<(u64, u64)>,
    /// Whether it is of a line, and the log cannot check this.
    pub(super) needs_ledger: bool,
}

/// What a basket has besides, if its items are those of a cart.
#[derive(Clone, Copy, Debug)]
pub(super) struct CartAttempt {
    pub(super) terms: CartTerms,
    /// Whether it has items and the id of its first order. If this id is unknown, so is the cart.
    pub(super) may_be_new: bool,
}

impl BasketAttempt {
    #[inline]
    pub(super) fn clear(&mut self) {
        self.items.clear();
        self.sales.clear();
        self.tickets.clear();
        self.picks.clear();
        self.deals.clear();
        self.cart = None;
        self.unconfirmed_at = None;
        self.purchase = None;
    }

    #[inline]
    pub(super) fn waits(&self) -> bool {
        self.cart.is_some_and(|cart| cart.terms.waits())
    }

    /// The checks in one sale so far. They start as those of `whole`.
    pub(super) fn attempt_in(&mut self, sale: u64, whole: &ReserveAttempt) -> &mut ReserveAttempt {
        let nth = self.sales.iter().position(|(id, _)| *id == sale).unwrap_or(self.sales.len());
        if nth == self.sales.len() {
            self.sales.push((sale, *whole));
        }
        let attempt = &mut self.sales[nth].1;
        attempt.command.id = self.items[0].reserve.id;
        attempt.command.ticket = TicketVerdict::Absent;
        attempt
    }
}
