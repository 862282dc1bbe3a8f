//! The jobs of buyers with carts, and of shops that send the id of a folded order again.

use sluice_model::cart_request::CartRequest;
use sluice_model::checkout_request::{BasketRequest, RunItem, RunItems};
use sluice_model::history::RecordedRequest as Request;
use sluice_model::model::Timeline;
use sluice_protocol::basket::BasketItem;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::request::{ReservationIdItem, ReserveItem};
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::checkout_jobs::{CheckoutUser, VOUCHER, one};
use super::choices::{SECOND_US, follow_up_requests};
use super::client_job::JobSteps;
use super::drop_jobs::has_deals;
use super::payers::blank_payment;
use crate::coverage::Path;

/// The longest delay of the copy of a first attempt. It is longer than any hold in a drop.
const LATE_US_MAX: u64 = 30 * SECOND_US;

/// The rare situations that the first answer to a cart can show.
pub(super) fn paths_of(
    cart: &CartRequest,
    answer: &Answer,
    timeline: &Timeline,
) -> Vec<(bool, Path)> {
    let id = cart.basket.shared.reserve.id().0;
    let index = answer.as_of().index;
    let mut logged = timeline.applied_entry(index).into_iter().flat_map(|entry| &entry.answers);
    let is_unlogged = logged.all(|(command, _)| command.subject != id);
    match answer.status() {
        Some(Status::Insufficient | Status::LimitReached) if is_unlogged => vec![
            (timeline.is_unused(id, index), Path::NewCartUnlogged),
            (!timeline.is_unused(id, index), Path::KnownCartUnlogged),
        ],
        _ => Vec::new(),
    }
}

impl CheckoutUser<'_> {
    /// Edits a cart, and usually pays. Other clients send late copies of the requests.
    pub(super) fn fill_cart(&mut self, cart: u64) {
        let mut user = UserId(self.random.log_uniform(1, 300));
        let wants_voucher = !self.is_in_drop && self.random.chance(1, 2);
        let mut items = vec![if wants_voucher { one(VOUCHER) } else { self.draw_item() }];
        let ticket = if self.is_in_drop { self.draw_member_ticket(user) } else { None };
        let edits =
            if self.is_in_drop { self.random.between(1, 3) } else { self.random.between(2, 7) };
        let mut steps = JobSteps::new();
        for edit in 1..=edits {
            let stamps = [
                CartStamp::Revision(edit),
                CartStamp::SentUs(u64::MAX / 2 + edit),
                match cart % 8 {
                    // These are late copies from the second edit on.
                    7 => CartStamp::Tagged { attempt: edit as u32, tag: 0 },
                    odd if odd % 2 == 1 => CartStamp::Attempt(edit),
                    _ => CartStamp::None,
                },
            ];
            let mut request = cart_request(cart, user, &items, stamps[cart as usize % 3]);
            if self.is_in_drop {
                request.basket.ticket = ticket;
                if request.is_purchase && has_deals(self.plan) && !items.is_empty() {
                    request.deals = *self.random.pick(&[0, 1, 2, 15, 15, 15]);
                }
            } else if self.plan.ticket_buyers > 0 && !items.is_empty() && self.random.chance(1, 3) {
                request.basket.items =
                    RunItems::new(&[items[0], one(ProductId(self.plan.main_product()))]);
                request.basket = self.with_ticket(request.basket);
            }
            let has_paid = steps.last().is_some_and(|(_, last)| last.basket().is_none());
            let delay_us = if self.random.chance(if has_paid { 4 } else { 1 }, 6) {
                self.until_folded_us(&steps)
            } else {
                self.delay_us(8)
            };
            steps.push((delay_us, Request::Cart(request)));
            match self.random.below(7) {
                0 => items.clear(),
                1 => user.0 ^= 1,
                2 => items = vec![self.draw_item()],
                3 => items.insert(0, self.draw_item()),
                4 => {}
                _ => steps.push((self.delay_us(8), payment_of(request))),
            }
        }
        self.add_copies(&steps);
        if self.is_in_drop && self.random.chance(1, 4) {
            // The network has kept the first attempt, perhaps until another round.
            let late_us = steps[0].0 + self.random.log_uniform(SECOND_US / 10, LATE_US_MAX);
            self.add_job(late_us, vec![(0, steps[0].1)]);
        }
        if let Request::Cart(first @ CartRequest { is_purchase: true, .. }) = steps[0].1 {
            // The buyer pays in another tab, perhaps for the second time.
            let edited_us: u64 = steps.iter().map(|(after_us, _)| after_us).sum();
            let late_us = edited_us + self.delay_us(20);
            self.add_job(late_us, vec![(0, payment_of(first))]);
        }
        self.add_job(0, steps);
    }

    /// Enters a list, and asks again, changes or leaves. A repeat learns the reference of an offer.
    pub(super) fn wait_with_cart(&mut self, cart: u64) {
        let user = UserId(self.random.log_uniform(1, 300));
        let mut items = vec![self.draw_drop_item()];
        let mut steps = JobSteps::new();
        for edit in 1..=self.random.between(2, 4) {
            let stamp =
                [CartStamp::Revision(edit), CartStamp::None, CartStamp::None][cart as usize % 3];
            let waits = !items.is_empty();
            let request = CartRequest {
                is_purchase: true,
                deals: waits.into(),
                waits,
                ..cart_request(cart, user, &items, stamp)
            };
            steps.push((self.delay_us(8), Request::Cart(request)));
            match self.random.below(6) {
                0 => items.clear(),
                1 => items = vec![self.draw_drop_item()],
                2 => {}
                _ => steps.push((self.delay_us(8), payment_of(request))),
            }
        }
        self.add_copies(&steps);
        self.add_job(0, steps);
    }

    /// Buys, and uses the id again when the order may be folded: for a repeat, or for other items.
    pub(super) fn return_to_order(&mut self) {
        let mut basket = self.new_basket(&[one(VOUCHER)]);
        let id = basket.shared.reserve.id();
        let mut steps =
            vec![(0, Request::Basket(basket)), (0, Request::Confirm(ReservationIdItem::new(id)))];
        steps.push((
            self.until_folded_us(&steps),
            Request::QueryReservation(ReservationIdItem::new(id)),
        ));
        if !Request::Basket(basket).is_unmarked() && self.random.chance(1, 2) {
            basket.items = RunItems::new(&[one(VOUCHER); 2]);
        }
        steps.push((0, Request::Basket(basket)));
        steps.extend(follow_up_requests(id, &mut self.random, false));
        self.add_job(0, steps);
    }

    /// A delay after these steps in which an order is folded, if the run lasts so long.
    fn until_folded_us(&mut self, steps: &JobSteps) -> u64 {
        let folded_us = 1500 * self.plan.settings.retention_ms;
        let job_us = folded_us + steps.iter().map(|(after_us, _)| after_us).sum::<u64>();
        let fits = self.at_us + job_us < self.plan.span_us && job_us < 150 * SECOND_US;
        if fits { folded_us } else { self.delay_us(5) }
    }
}

/// The id of the order with this number.
pub(super) fn order_of_cart(cart: u64, number: u16) -> ReservationId {
    cart_order_id(&format!("cart-{cart}"), number).id()
}

/// The payment of a purchase, or else the confirm for the user and the items of this request.
pub(super) fn payment_of(mut cart: CartRequest) -> Request {
    if cart.is_purchase {
        return blank_payment(cart.basket.shared.reserve.id());
    }
    cart.basket.shared = BasketItem::new(cart.basket.shared.reserve, 0, 1, 0, true);
    Request::Cart(cart)
}

pub(super) fn cart_request(
    cart: u64,
    user: UserId,
    items: &[RunItem],
    stamp: CartStamp,
) -> CartRequest {
    let buyer = ReserveItem::new(CartRequest::first_order(cart).id(), ProductId(0), user, 0);
    let items =
        if items.is_empty() { RunItems::new(&[RunItem::default()]) } else { RunItems::new(items) };
    let basket =
        BasketRequest { shared: BasketItem::new(buyer, 0, 1, 0, false), items, ticket: None };
    let is_purchase = !matches!(stamp, CartStamp::SentUs(_)) && !cart.is_multiple_of(11);
    CartRequest { cart, basket, stamp, is_purchase, deals: 0, waits: false }
}
