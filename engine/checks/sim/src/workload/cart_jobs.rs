//! The jobs of buyers who edit their carts, and of shops that send the name of a paid cart again.

use sluice_model::cart_request::RecordedHold;
use sluice_model::history::RecordedRequest as Request;
use sluice_protocol::UserId;
use sluice_protocol::request::ReservationIdItem;

use super::checkout_jobs::{CheckoutUser, RARITY, VOUCHER};
use super::choices::{SECOND_US, edit, follow_up_requests, new_hold, one};
use super::client_job::JobSteps;
use super::drop_jobs::has_deals;
use super::payers::blank_payment;

/// The longest delay of the copy of a first attempt. It is longer than any hold in a drop.
const LATE_US_MAX: u64 = 30 * SECOND_US;

impl CheckoutUser<'_> {
    /// Edits a cart, and usually pays. Other clients send late copies of the requests.
    pub(super) fn fill_cart(&mut self) {
        let wants_voucher = !self.is_in_drop && self.random.chance(1, 2);
        let mut items = vec![if wants_voucher { one(VOUCHER) } else { self.draw_item() }];
        let mut cart = self.new_cart(&items);
        let edits =
            if self.is_in_drop { self.random.between(1, 3) } else { self.random.between(2, 7) };
        let mut steps = JobSteps::new();
        for _ in 0..edits {
            let mut hold = cart;
            if self.is_in_drop {
                if has_deals(self.plan) && !items.is_empty() {
                    hold.deals = *self.random.pick(&[0, 1, 2, 15, 15, 15]);
                }
            } else if self.plan.ticket_buyers > 0 && !items.is_empty() && self.random.chance(1, 3) {
                hold = self.with_ticket(cart, &items[..1]);
            }
            let has_paid = steps.last().is_some_and(|(_, last)| last.hold().is_none());
            let delay_us = if self.random.chance(if has_paid { 4 } else { 1 }, 6) {
                self.until_folded_us(&steps)
            } else {
                self.delay_us(8)
            };
            steps.push((delay_us, Request::Hold(hold)));
            match self.random.below(7) {
                0 => items.clear(),
                1 => cart.user.0 ^= 1,
                2 => items = vec![self.draw_item()],
                3 => items.insert(0, self.draw_item()),
                4 => {}
                _ => steps.push((self.delay_us(8), blank_payment(cart.id))),
            }
            cart = edit(cart, &items);
        }
        self.add_copies(&steps);
        if self.is_in_drop && self.random.chance(1, 4) {
            // The network has kept the first attempt, perhaps until another round.
            let late_us = steps[0].0 + self.random.log_uniform(SECOND_US / 10, LATE_US_MAX);
            self.add_job(late_us, vec![(0, steps[0].1)]).is_copy = true;
        }
        // The buyer pays in another tab, perhaps for the second time.
        let edited_us: u64 = steps.iter().map(|(after_us, _)| after_us).sum();
        let late_us = edited_us + self.delay_us(20);
        self.add_job(late_us, vec![(0, blank_payment(cart.id))]);
        self.add_job(0, steps);
    }

    /// Enters a list, and asks again, changes or leaves. A repeat learns the reference of an offer.
    pub(super) fn wait_with_cart(&mut self) {
        let user = UserId(self.random.log_uniform(1, 300));
        let mut items = vec![self.draw_drop_item()];
        let mut cart = new_hold(&mut self.random, user, &items);
        let mut steps = JobSteps::new();
        for _ in 0..self.random.between(2, 4) {
            let waits = !items.is_empty();
            let hold = RecordedHold { deals: waits.into(), waits, ..cart };
            steps.push((self.delay_us(8), Request::Hold(hold)));
            match self.random.below(6) {
                0 => items.clear(),
                1 => items = vec![self.draw_drop_item()],
                2 => {}
                _ => steps.push((self.delay_us(8), blank_payment(cart.id))),
            }
            cart = edit(cart, &items);
        }
        self.add_copies(&steps);
        self.add_job(0, steps);
    }

    /// Buys, and uses the cart again when its order may be folded: for a repeat, or for other
    /// items. A restock comes again as late.
    pub(super) fn return_to_order(&mut self) {
        let mut hold = self.new_cart(&[one(VOUCHER)]);
        let mut steps = vec![(0, Request::Hold(hold)), (0, blank_payment(hold.id))];
        let folded_us = self.until_folded_us(&steps);
        steps.push((folded_us, Request::QueryReservation(ReservationIdItem::new(hold.id))));
        if self.random.chance(1, 2) {
            hold = edit(hold, &[one(VOUCHER); 2]);
        }
        steps.push((0, Request::Hold(hold)));
        steps.extend(follow_up_requests(hold, &mut self.random, false));
        self.add_job(0, steps);
        let restock = self.restock(RARITY, 1);
        self.add_job(0, vec![(0, restock), (folded_us, restock)]);
    }

    /// A delay after these steps in which an order is folded, if the run lasts so long.
    fn until_folded_us(&mut self, steps: &JobSteps) -> u64 {
        let folded_us = 1500 * self.plan.settings.retention_ms;
        let job_us = folded_us + steps.iter().map(|(after_us, _)| after_us).sum::<u64>();
        let fits = self.at_us + job_us < self.plan.span_us && job_us < 150 * SECOND_US;
        if fits { folded_us } else { self.delay_us(5) }
    }
}
