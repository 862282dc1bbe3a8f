//! The answers to a cart that the replica can give without a log entry.

use sluice_protocol::Answer;
use sluice_protocol::text::TextFields;

use super::plan::{CartRequest, CartStep};
use super::search::FoundCart;
use super::waiting::WaitPlan;
use crate::Ledger;
use crate::command::CartCommand;
use crate::demand::BasketDemand;
use crate::outcome::ToAnswer;
use crate::records::cart_row::CartPlace;

/// What the replica can say about a cart without a log entry.
#[derive(Debug)]
pub enum CartCheck<'a> {
    /// The answer to all items.
    Answer(Answer),
    /// The answer to a purchase that is held already, and the text of each item's round.
    Held(Answer, Vec<&'a [u8]>),
    /// The demand has the refusals of the items.
    ItemsRefused,
    /// The log decides. The demand has the products that the cart would hold.
    NeedsLog,
}

impl Ledger {
    /// Checks a cart whose fields are valid. `clock_ms` is the ledger clock.
    pub fn check_cart(
        &self,
        items: &[CartCommand],
        texts: &[TextFields<'_>],
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> CartCheck<'_> {
        let at = self.position();
        let request = CartRequest { items, texts };
        demand.begin(std::iter::empty());
        let text = request.own_texts().id;
        let place = CartPlace::parse(text).expect("the request was checked");
        let cart = match self.orders.find_cart(request.first().reserve.id, text, place) {
            Ok(cart) => cart,
            Err(refusal) => return CartCheck::Answer(refusal.to_answer(at)),
        };
        if cart.last.as_ref().is_some_and(|order| self.order_check().is_ending(order.head)) {
            return CartCheck::NeedsLog;
        }
        if (self.lists.has_waiting_carts() || request.terms().waits())
            && let Some(check) = self.check_wait(request, &cart, clock_ms, demand)
        {
            return check;
        }
        let mut basket = Vec::new();
        let has_terms = self.market().has_wanted_terms(request, &cart);
        match self.book().plan_cart(request, &cart, has_terms) {
            Err(refusal) => return CartCheck::Answer(refusal.to_answer(at)),
            Ok(CartStep::Unchanged(outcome)) => {
                let outcome = self.market().with_turn_end(outcome, request, cart.row.key);
                let Some(head) = outcome.hold.filter(|_| request.terms().is_purchase()) else {
                    return CartCheck::Answer(outcome.to_answer(at));
                };
                let round = |nth| request.round_of(nth, head, &self.orders, &self.stock);
                return CartCheck::Held(
                    outcome.to_answer(at),
                    (0..items.len()).map(round).collect(),
                );
            }
            Ok(CartStep::Keep(_) | CartStep::Empty) => return CartCheck::NeedsLog,
            Ok(CartStep::Hold { id, version }) => request.write_basket(id.id, version, &mut basket),
        }
        self.orders.judge_single_use(request.terms().ticket_id, &mut basket);
        self.market().describe_cart(request, &cart, demand);
        let refusal = self.refusal_of_basket(&basket, request.own_texts().keys, clock_ms, demand);
        demand.forget_cart();
        let of_item = demand.first_failure().map(|(_, first)| first.to_answer(at));
        match refusal {
            None => CartCheck::NeedsLog,
            Some(_) if of_item == refusal => CartCheck::ItemsRefused,
            Some(whole) => CartCheck::Answer(whole),
        }
    }

    /// `None` if the request is an ordinary one.
    #[inline(never)]
    fn check_wait(
        &self,
        request: CartRequest<'_>,
        cart: &FoundCart<'_>,
        clock_ms: u64,
        demand: &mut BasketDemand,
    ) -> Option<CartCheck<'_>> {
        let at = self.position();
        let stored = self.lists.find(cart.row.key);
        let refusal = match self.market().plan_wait(self.book(), request, cart, stored, demand) {
            Ok(WaitPlan::Usual) => return None,
            Ok(WaitPlan::Unchanged(outcome)) => {
                return Some(CartCheck::Answer(outcome.to_answer(at)));
            }
            Ok(WaitPlan::Keep(_) | WaitPlan::Enter(_)) => return Some(CartCheck::NeedsLog),
            Err(refusal) => refusal,
        };
        let may_pass = refusal.is_limit()
            && (self.has_due_holds() || self.limit_check().renews_until(demand, clock_ms));
        if may_pass || !self.outlasts_clock(refusal, request.first().reserve.user, clock_ms) {
            return Some(CartCheck::NeedsLog);
        }
        Some(CartCheck::Answer(refusal.to_answer(at)))
    }
}
