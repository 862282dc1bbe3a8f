//! What a hold would do, for the replica. It follows the steps of `hold`, and changes nothing.

use super::hold::{describe_purchase, round_of};
use super::hold_plan::{HoldStep, plan_hold};
use super::hold_request::HoldRequest;
use super::tags::check_tag;
use super::tickets::{SingleUse, add_turn_end, check_lines, judge_single_use};
use super::waiting::{WaitPlan, plan_wait};
use crate::rules::admission::Market;
use crate::views::book::OrderBook;
use crate::views::demand::CartDemand;
use crate::views::purchase::Purchase;
use crate::vocabulary::new_order::NewOrder;
use crate::vocabulary::outcome::{CartOutcome, Refusal};

pub(crate) enum ForeseenHold<'a, 'r> {
    /// The cart stays as it is.
    Answer(CartOutcome),
    /// The purchase is held already, with the label of each item's round.
    Held(CartOutcome, Vec<&'a [u8]>),
    Refused(Refusal),
    /// The demand is that of the waiting cart.
    RefusedByList(Refusal),
    /// It changes the cart, and takes no units.
    Changes,
    /// Admission decides. The demand has begun with the items.
    TakesUnits(NewOrder<'r>),
}

pub(crate) fn foresee_hold<'a, 'r>(
    request: &HoldRequest<'r>,
    market: Market<'_>,
    book: OrderBook<'a>,
    demand: &mut CartDemand,
) -> ForeseenHold<'a, 'r> {
    let cart = match request.find_cart(book.orders) {
        Ok(cart) => cart,
        Err(refusal) => return ForeseenHold::Refused(refusal),
    };
    if Purchase::of(&book, &cart).ending_hold().is_some() {
        return ForeseenHold::Changes;
    }
    let plan = plan_hold(request, &book, &cart);
    let waiting = market.lists.find(cart.row.key);
    if let Err(refusal) = check_tag(&market, request, &cart, waiting, &plan) {
        return ForeseenHold::Refused(refusal);
    }
    if market.lists.has_waiting_carts() || request.waits {
        match plan_wait(&market, request, &cart, waiting, &plan, demand) {
            Ok(WaitPlan::Usual) => {}
            Ok(WaitPlan::Unchanged(outcome)) => return ForeseenHold::Answer(outcome),
            Ok(WaitPlan::Keep(_) | WaitPlan::Enter(_)) => return ForeseenHold::Changes,
            Err(refusal) => return ForeseenHold::RefusedByList(refusal),
        }
    }
    match plan {
        Err(refusal) => ForeseenHold::Refused(refusal),
        Ok(HoldStep::Unchanged(mut outcome)) => {
            add_turn_end(&mut outcome, &market.room_check(), &cart);
            let Some(head) = outcome.hold else {
                return ForeseenHold::Answer(outcome);
            };
            let rounds =
                request.named_items().map(|it| round_of(it, head, book.orders, book.stock));
            ForeseenHold::Held(outcome, rounds.collect())
        }
        Ok(HoldStep::Keep(_) | HoldStep::Release) => ForeseenHold::Changes,
        Ok(HoldStep::Take { id, version }) => {
            if let Err(stale) = check_lines(request, market.rooms) {
                return ForeseenHold::Refused(stale);
            }
            let order = request.new_order(id.id, version);
            let ticket = judge_single_use(request, book.orders, &order);
            describe_purchase(request, &market, &cart, demand);
            demand.begin(request.wanted_items(ticket == SingleUse::Spent));
            ForeseenHold::TakesUnits(order)
        }
    }
}
