//! The jobs of buyers whose requests are unmarked, like those of a Redis client behind a proxy.
//!
//! Each copy of a request is a job of its own, usually of another client. So copies are in flight
//! together, and arrive long after the buyer has got an answer. Between the copies, operators
//! change whether the request can succeed.

use sluice_model::access_operation::AccessOperation;
use sluice_model::history::RecordedRequest;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::limits::{ATTEMPT_UNMARKED, QUANTITY_MAX};
use sluice_protocol::request::{ReserveItem, StockChangeItem};
use sluice_protocol::ticket::{TicketFault, TicketReserveItem};
use sluice_protocol::{ProductId, ReservationId, UserId};

use super::choices::{SECOND_US, draw_start, follow_up_requests};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{issue, ledger_ms, spoil};
use super::sale_jobs::remove_ban;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// The first user that is banned between two copies. No other job uses these users.
const BANNED_USER_FIRST: u64 = 1_000_000;

/// The longest delay of a copy. It is longer than the highest age limit of ids.
const LATE_US_MAX: u64 = 60 * SECOND_US;

/// The number of requests in a frame that makes a tiny memory evict its refusals.
const FLOOD_LEN: usize = 16;

/// After this time, no id of a buyer is fresh, even if its clock is ahead. So its refusal can be
/// evicted.
const AGED_US: u64 = 4_100_000;

/// Adds the jobs of `count` buyers. About half of them start near one of `fault_times_us`.
pub(super) fn add_jobs(
    plan: &RunPlan,
    count: usize,
    fault_times_us: &[u64],
    jobs: &mut Vec<ClientJob>,
) {
    for number in 0..count as u64 {
        let mut random = plan.random("copy job", number);
        let at_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        RepeatingBuyer { plan, random, at_us, client, jobs }.draw(number);
    }
}

/// Creates the jobs of one buyer, who starts at `at_us`.
struct RepeatingBuyer<'a> {
    plan: &'a RunPlan,
    random: SimRng,
    at_us: u64,
    /// The client that sends the first copy.
    client: usize,
    jobs: &'a mut Vec<ClientJob>,
}

impl RepeatingBuyer<'_> {
    fn draw(&mut self, number: u64) {
        let user = UserId(self.random.between(1, 300));
        match self.random.weighted(&[5, 4, 2, 4, 1, 1]) {
            0 => {
                let request = self.draw_request(user);
                self.buy(request);
                self.add_copies(request);
            }
            1 => self.restock_between_copies(user, SECOND_US / 10, LATE_US_MAX),
            2 => self.ban_first_copy(UserId(BANNED_USER_FIRST + number)),
            3 => self.ban_while_in_flight(UserId(BANNED_USER_FIRST + number)),
            4 => {
                let items = [self.draw_item(user), self.draw_item(user)];
                self.add_batch(0, [items, items].concat());
            }
            _ => self.evict_between_copies(user),
        }
    }

    /// Sends the request, and then pays, cancels or abandons the reservation. Sometimes a bot sends
    /// the same id with a bad ticket at the same time.
    fn buy(&mut self, request: RecordedRequest) {
        let id = ReservationId(request.id().expect("a reserve request has an id"));
        let mut steps = vec![(0, request)];
        steps.extend(follow_up_requests(id, &mut self.random, false));
        self.add_job(self.client, 0, steps);
        if let RecordedRequest::TicketReserve(item) = request
            && self.random.chance(1, 4)
            && let Some(ticket) = spoil(item.ticket, TicketFault::BadSignature, &mut self.random)
        {
            self.add_copies(RecordedRequest::TicketReserve(TicketReserveItem { ticket, ..item }));
        }
    }

    /// The first copy probably finds too few units, and a later one finds enough.
    fn restock_between_copies(&mut self, user: UserId, late_us_min: u64, late_us_max: u64) {
        let request = self.draw_request(user);
        let item = *request.reserve_item().expect("the request reserves units");
        let late_us = self.random.between(late_us_min, late_us_max);
        let id = self.plan.new_id(&mut self.random, self.at_us + late_us);
        let restock = StockChangeItem::new(id, item.product(), item.quantity());
        self.add_job(self.client, 0, vec![(0, request)]);
        self.add_job(0, late_us, vec![(0, RecordedRequest::Restock(restock)), (0, request)]);
    }

    /// Other requests are refused between two copies, which probably reach the same leader.
    fn evict_between_copies(&mut self, user: UserId) {
        self.restock_between_copies(user, AGED_US + SECOND_US / 10, AGED_US + SECOND_US);
        for after_us in [SECOND_US / 20, AGED_US] {
            let mut flood = Vec::new();
            for _ in 0..FLOOD_LEN {
                let id = self.draw_item(user).id();
                let mut item = ReserveItem::new(id, ProductId(1), user, QUANTITY_MAX);
                item.attempt = ATTEMPT_UNMARKED;
                flood.push(item);
            }
            self.add_batch(after_us, flood);
        }
    }

    /// The user is banned during the first copy, and no longer during the others.
    fn ban_first_copy(&mut self, user: UserId) {
        let request = self.draw_request(user);
        let late_us = self.random.between(SECOND_US, LATE_US_MAX);
        self.add_job(self.client, 0, vec![(0, add_ban(user)), (0, request)]);
        self.add_job(0, late_us, vec![(0, remove_ban(user)), (0, request)]);
    }

    /// A ban, its removal and a copy enter the log shortly after each other. Further copies arrive
    /// while the ban is applied and its removal is not. The first copy can still take units.
    fn ban_while_in_flight(&mut self, user: UserId) {
        let request = self.draw_request(user);
        let mut after_us = 0;
        for request in [add_ban(user), remove_ban(user), request] {
            self.add_job(self.client, after_us, vec![(0, request)]);
            after_us += self.random.log_uniform(100, 1000);
        }
        // The time for which an entry is in flight depends on the disks and on the network.
        for doublings in 0..6 {
            self.add_job(self.client, after_us + (250 << doublings), vec![(0, request)]);
        }
    }

    /// Sends these requests in one frame.
    fn add_batch(&mut self, after_us: u64, items: Vec<ReserveItem>) {
        let first_job = self.jobs.len();
        for item in items {
            self.add_job(self.client, after_us, vec![(0, RecordedRequest::Reserve(item))]);
        }
        for job in first_job + 1..self.jobs.len() {
            self.jobs[job].begins_us = u64::MAX;
            self.jobs[first_job].batched_jobs.push(job);
        }
    }

    /// Adds up to three copies from any clients. Half of them follow the first copy closely.
    fn add_copies(&mut self, request: RecordedRequest) {
        for _ in 0..self.random.below(4) {
            let after_us = match self.random.chance(1, 2) {
                true => self.random.log_uniform(10, 20_000),
                false => self.random.log_uniform(SECOND_US / 10, LATE_US_MAX),
            };
            let client = self.random.below(self.plan.clients as u64) as usize;
            self.add_job(client, after_us, vec![(0, request)]);
        }
    }

    fn add_job(&mut self, client: usize, after_us: u64, steps: JobSteps) {
        self.jobs.push(ClientJob::with_steps(client, self.at_us + after_us, steps));
    }

    /// Creates a request with a new id. In a run with sales, half of the requests have a ticket.
    fn draw_request(&mut self, user: UserId) -> RecordedRequest {
        let reserve = self.draw_item(user);
        if self.plan.ticket_buyers == 0 || self.random.chance(1, 2) {
            return RecordedRequest::Reserve(reserve);
        }
        // The gateway names only ids with a time in its tickets.
        let named_id = if self.random.chance(1, 2) { reserve.id() } else { ReservationId(1) };
        let named = ReserveItem::new(named_id, reserve.product(), user, reserve.quantity());
        let ticket = issue(self.plan, &mut self.random, &named, self.at_us);
        RecordedRequest::TicketReserve(TicketReserveItem { reserve, ticket })
    }

    fn draw_item(&mut self, user: UserId) -> ReserveItem {
        let Self { plan, random, at_us, .. } = self;
        let product = if random.chance(1, 3) { 1 } else { random.between(1, plan.products) };
        let quantity = if random.chance(2, 3) { 1 } else { random.between(2, 8) as u32 };
        let unique = random.next_u64().into();
        // The clocks of some clients lag or are ahead.
        let id = match random.weighted(&[10, 1, 1, 4]) {
            0 => ReservationId::with_time(ledger_ms(*at_us), unique),
            1 => ReservationId::with_time(ledger_ms(*at_us) - random.below(40_000), unique),
            2 => ReservationId::with_time(ledger_ms(*at_us) + random.below(4_000), unique),
            _ => plan.new_id(random, *at_us),
        };
        let mut item = ReserveItem::new(id, ProductId(product), user, quantity);
        item.attempt = ATTEMPT_UNMARKED;
        item
    }
}

/// Bans a user without an end. The ban cancels no holds.
fn add_ban(user: UserId) -> RecordedRequest {
    RecordedRequest::Access(AccessOperation::AddBan(AddBanItem::new(user, BanTerms::default())))
}
