//! The jobs of buyers with tickets, and of bots: bad tickets, copied tickets, floods of requests,
//! and retries after a ban or after the ticket has expired.
//!
//! Deliberately not here: the staff of the drops (`staff_jobs`).

use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::RecordedRequest::Hold;
use sluice_protocol::{ProductId, UserId};

use super::choices::{SECOND_US, draw_start, new_hold, one, purchase};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{draw_fault, issue, ledger_ms, spoil};
use super::payers::blank_payment;
use super::staff_jobs::{SUSPECTS, add_ban, remove_ban};
use crate::plan::{RunMode, RunPlan};
use crate::random::SimRng;

/// Returns the jobs of `count` buyers and bots. About half of them start near one of
/// `busy_times_us`, when a fault begins or an operator changes a drop.
pub(super) fn draw_jobs(plan: &RunPlan, count: usize, busy_times_us: &[u64]) -> Vec<ClientJob> {
    let mut jobs = Vec::new();
    for number in 0..count {
        let mut random = plan.random("ticket job", number as u64);
        let at_us = draw_start(&mut random, plan, busy_times_us);
        Buyer { plan, random, at_us, jobs: &mut jobs }.draw();
    }
    jobs
}

/// Creates the jobs of one buyer or bot, who starts at `at_us`.
struct Buyer<'a> {
    plan: &'a RunPlan,
    random: SimRng,
    at_us: u64,
    jobs: &'a mut Vec<ClientJob>,
}

impl Buyer<'_> {
    fn draw(&mut self) {
        let user = self.draw_user();
        let hold = self.draw_hold(user);
        let ticket = hold.ticket.expect("the hold has a ticket");
        let later_us = self.random.log_uniform(1000, 4 * SECOND_US);
        match self.random.weighted(&[8, 8, 3, 3, 4, 2]) {
            0 => self.buy(0, hold),
            1 => {
                let ticket = spoil(ticket, draw_fault(&mut self.random), &mut self.random);
                self.buy(0, RecordedHold { ticket, ..hold });
            }
            2 => {
                // One bot copies the whole request, and another one only the ticket.
                let (other_user, copy_us) = (self.draw_user(), self.random.below(later_us));
                let user = if self.random.chance(1, 2) { user } else { other_user };
                let copy = RecordedHold { ticket: hold.ticket, ..self.draw_hold(user) };
                self.buy(0, hold);
                self.buy(later_us, hold);
                self.buy(copy_us, copy);
            }
            3 => self.flood(hold),
            4 => self.buy_and_get_banned(hold),
            _ => {
                // The retry is sent near the latest use of the ticket, or after it.
                let valid_us = 1000 * (ticket.claims().latest_ms - ledger_ms(self.at_us));
                let retry_us = (valid_us + later_us / 4).min(self.longest_delay_us());
                self.add_job(0, vec![(0, Hold(hold)), (retry_us, Hold(hold))]);
            }
        }
    }

    /// Sends many requests at once over several clients, from one user or from many. In the middle
    /// of the flood, the first request is sent again.
    fn flood(&mut self, first: RecordedHold) {
        let is_one_user = self.random.chance(1, 2);
        let count = self.random.between(3, if self.is_small() { 3 } else { 12 });
        let gap_us = self.random.log_uniform(100, 100_000);
        self.add_job(0, vec![(0, Hold(first)), (count * gap_us, Hold(first))]);
        for number in 1..count {
            let user = if is_one_user { first.user } else { self.draw_user() };
            let hold = self.draw_hold(user);
            self.add_job(number * gap_us, vec![(0, Hold(hold))]);
        }
    }

    /// The user is banned after a hold or a sale, then repeats the hold and pays. The user also
    /// tries to buy during the ban and after it.
    fn buy_and_get_banned(&mut self, hold: RecordedHold) {
        let longest_us = self.longest_delay_us();
        let [ban_us, retry_us, unban_us] =
            [100, 100, 100_000].map(|shortest_us| self.random.log_uniform(shortest_us, longest_us));
        let ban = add_ban(&mut self.random, hold.user, self.at_us + ban_us);
        let payment = blank_payment(hold.id);
        let mut steps = vec![(0, Hold(hold))];
        // A ban cancels each hold, so only a sale is still an outcome during it.
        steps.extend(self.random.chance(1, 3).then_some((0, payment)));
        steps.extend([(ban_us, ban), (retry_us, Hold(hold)), (0, payment), (0, Hold(hold))]);
        self.add_job(0, steps);
        self.add_job(ban_us + unban_us, vec![(0, remove_ban(hold.user))]);
        for after_us in [ban_us + unban_us / 2, ban_us + 2 * unban_us] {
            let other = self.draw_hold(hold.user);
            self.add_job(after_us, vec![(0, Hold(other))]);
        }
    }

    /// Holds a cart, and then pays, empties or abandons it.
    fn buy(&mut self, after_us: u64, hold: RecordedHold) {
        let is_small = self.is_small();
        let steps = purchase(hold, &mut self.random, is_small);
        self.add_job(after_us, steps);
    }

    fn add_job(&mut self, after_us: u64, steps: JobSteps) {
        let client = self.random.below(self.plan.clients as u64) as usize;
        self.jobs.push(ClientJob::with_steps(client, self.at_us + after_us, steps));
    }

    fn draw_user(&mut self) -> UserId {
        let user_max = if self.random.chance(1, 3) { SUSPECTS } else { 1000 };
        UserId(self.random.between(1, user_max))
    }

    /// Creates the hold of a new cart, with a valid ticket.
    fn draw_hold(&mut self, user: UserId) -> RecordedHold {
        let Self { plan, random, at_us, .. } = self;
        let any_product = random.between(1, plan.products + 1);
        let product = *random.pick(&[plan.main_product(), plan.main_product(), 1, any_product]);
        let product = if random.chance(1, 2) { plan.main_product() } else { product };
        let quantity = if random.chance(3, 4) { 1 } else { random.log_uniform(1, 60) as u32 };
        let item = RunItem { quantity, ..one(ProductId(product)) };
        let ticket = Some(issue(plan, random, (item.product, user), *at_us));
        RecordedHold { ticket, ..new_hold(random, user, &[item]) }
    }

    fn longest_delay_us(&self) -> u64 {
        if self.is_small() { 2 * SECOND_US } else { 20 * SECOND_US }
    }

    fn is_small(&self) -> bool {
        self.plan.mode == RunMode::Small
    }
}
