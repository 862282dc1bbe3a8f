//! The jobs of a shop with a checkout: large carts, changes, payments, returns and exchanges, and
//! the operators of its products.
//!
//! Some carts also have products of the other jobs, with their drops, tickets, tiers and names.

use std::time::Duration;

use sluice_model::access_operation::AccessOperation::{self, AddBan, Forget};
use sluice_model::access_operation::AccessQuery;
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::{ReplaceRequest, RunItem, RunItems};
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::RecordedRequest as Request;
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER, NO_QUOTA, OfferTerms};
use sluice_protocol::group::GroupName;
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, Renewal};
use sluice_protocol::replacement::{AcceptReplacementsItem, ReplaceItem};
use sluice_protocol::request::{
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem,
};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{RateLimit, SaleName, SalePageItem};
use sluice_protocol::stock::CountItem;
use sluice_protocol::{ProductId, UserId};

use super::choices::{SECOND_US, draw_start, edit, follow_up_requests, new_hold, one};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{draw_fault, issue, ledger_ms, spoil};
use super::payers::blank_payment;
use super::staff_jobs::{BAN_REASON_FIRST, commit, pause};
use super::vocabulary::{BESTSELLER, buyer_key};
use crate::plan::RunPlan;
use crate::random::SimRng;

/// Two sizes of a shoe, in a drop with a limit for each user.
const SMALL: ProductId = ProductId(301);
const LARGE: ProductId = ProductId(302);
const SOCKS: ProductId = ProductId(303);
/// It is unlimited, and draws one small shoe and two socks.
const BUNDLE: ProductId = ProductId(304);
/// It usually has no free unit.
pub(super) const RARITY: ProductId = ProductId(305);
/// It is unlimited and keeps its return period, so its orders are sold, folded and remembered.
pub(super) const VOUCHER: ProductId = ProductId(306);

/// The shortest hold time of these products.
const HOLD_MS: u32 = 3000;

/// Adds `count` buyers and operators. About half of them start near one of `fault_times_us`.
pub(super) fn add_jobs(
    plan: &RunPlan,
    count: usize,
    fault_times_us: &[u64],
    jobs: &mut Vec<ClientJob>,
) {
    for number in 0..count as u64 {
        let mut random = plan.random("checkout job", number);
        let at_us =
            if number == 0 { SECOND_US } else { draw_start(&mut random, plan, fault_times_us) };
        let mut user = CheckoutUser { plan, random, at_us, jobs, is_in_drop: false };
        match if number == 0 { 0 } else { user.random.weighted(&[2, 60, 6, 4, 12, 20, 6, 18]) } {
            0 => user.prepare_shop(),
            1 => user.buy(),
            2 => user.cross_carts(),
            3 => user.lose_units(),
            4 => user.manage_customers(),
            5 => user.fill_cart(),
            6 => user.return_to_order(),
            _ => user.operate(),
        }
    }
}

/// Creates the jobs of one buyer or operator, who starts at `at_us`.
pub(super) struct CheckoutUser<'a> {
    pub(super) plan: &'a RunPlan,
    pub(super) random: SimRng,
    pub(super) at_us: u64,
    pub(super) jobs: &'a mut Vec<ClientJob>,
    /// Whether the buyer has come for the products of the drops.
    pub(super) is_in_drop: bool,
}

impl CheckoutUser<'_> {
    /// Several operators do this, because a fault can make one give up.
    fn prepare_shop(&mut self) {
        let put = |product, stock, per_user_limit, hold_ms| {
            let unlimited = [BUNDLE, VOUCHER].contains(&product);
            let terms =
                ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit, hold_ms, unlimited };
            Request::PutProduct(PutProductItem::new(product, Some(stock), terms))
        };
        let requests = [
            put(SMALL, 40, 0, HOLD_MS),
            put(LARGE, 15, 3, 2 * HOLD_MS),
            put(SOCKS, 80, 0, HOLD_MS),
            put(RARITY, 0, 0, HOLD_MS),
            put(VOUCHER, 0, 0, HOLD_MS),
            put(BUNDLE, 0, 0, 3 * HOLD_MS),
            set_draws(2),
        ];
        let mut steps = Vec::from(requests.map(|request| (0, request)));
        steps.extend(self.offer_shoes(4, true));
        self.add_job(0, steps);
    }

    /// Makes or changes the drop, which has this limit for each user.
    fn offer_shoes(&mut self, limit: u32, has_large: bool) -> JobSteps {
        let mut terms = DropTerms::new(DropCalendar::once(ledger_ms(0), NEVER));
        terms.limit = limit;
        terms.user_rate = RateLimit { requests: 2, period_ms: 1000, burst: 3 };
        let mut change = DropChange::from(terms);
        for (product, limit, holds) in [(SMALL, 0, 1), (LARGE, 3, 2), (BUNDLE, 0, 3)] {
            let offer = OfferTerms { limit, hold_ms: holds * HOLD_MS, ..OfferTerms::new(NO_QUOTA) };
            change.offers.push((product.into(), (has_large || product != LARGE).then_some(offer)));
        }
        commit(sale(), &change, &mut self.random)
    }

    fn operate(&mut self) {
        let product = *self.random.pick(&[SMALL, LARGE, SOCKS]);
        let (units, later_us) = (self.random.between(1, 12) as u32, self.delay_us(5));
        let draws = Request::AccessQuery(AccessQuery::Draws(ProductIdItem::new(BUNDLE)));
        let sales = AccessQuery::Sales(SalePageItem::new(sale(), ProductId(0), 1));
        let steps = match self.random.below(10) {
            choice @ 0..2 => {
                let mut steps = self.offer_shoes(units % 7, choice == 0);
                steps.push((later_us, Request::AccessQuery(sales)));
                [steps, self.offer_shoes(4, true)].concat()
            }
            2 => vec![(0, draws), (0, set_draws(1 + units % 2))],
            3 => pause(sale(), later_us),
            4 => vec![(0, Request::QueryProduct(ProductIdItem::new(product)))],
            5 => {
                let (period_ms, allows) = (u64::from(units % 3) * 2000, units % 2 > 0);
                let terms = |it| ReturnTermsItem::new(it, Some(period_ms), Some(allows));
                [SMALL, LARGE, SOCKS].map(|it| (0, Request::SetReturnTerms(terms(it)))).to_vec()
            }
            _ => vec![(0, self.restock(product, units))],
        };
        self.add_job(0, steps);
    }

    /// Changes a limit for keys, bans a key, or forgets a user.
    fn manage_customers(&mut self) {
        let kind = *self.random.pick(&["card", "card", "address", "user"]);
        let now_ms = ledger_ms(self.at_us);
        let operation = match self.random.below(6) {
            0..2 => Forget(UserIdItem::new(UserId(self.random.log_uniform(1, 20)))),
            2 if kind != "user" => {
                let key = buyer_key(kind, self.random.below(3).into());
                let cancels_holds = self.random.chance(1, 2);
                let until_ms = now_ms + self.random.between(500, 5000);
                let terms = BanTerms { until_ms, reason: BAN_REASON_FIRST, cancels_holds };
                AddBan(AddBanItem::new(key.number(), terms))
            }
            _ => {
                let units = *self.random.pick(&[0, 2, 4, 9]);
                let mut limit = KeyLimit::new(kind.parse().expect("the kind is valid"), units)
                    .required(kind == "card" && self.random.chance(1, 3));
                if kind == "user" || self.random.chance(1, 3) {
                    let renewal = Renewal::new("", Duration::from_secs(4), [now_ms]);
                    limit = limit.renewing(renewal.expect("the period is valid"));
                }
                let item = KeyLimitItem::new(sale(), limit, buyer_key("card", 0).secret_id());
                AccessOperation::KeyLimit(item)
            }
        };
        self.add_job(0, vec![(0, Request::Access(operation))]);
    }

    /// Fills a cart, changes it, pays, and lets staff take units back.
    pub(super) fn buy(&mut self) {
        let mut items: Vec<_> = (0..=self.random.below(3)).map(|_| self.draw_item()).collect();
        let mut hold = self.new_cart(&items);
        if !self.is_in_drop && self.plan.ticket_buyers > 0 && self.random.chance(1, 3) {
            hold = self.with_ticket(hold, &items);
            items = hold.items.iter().collect();
        }
        let mut steps = vec![(0, Request::Hold(hold))];
        for _ in 0..self.random.below(4) {
            match self.random.below(5) {
                0 => items.insert(0, self.draw_item()),
                1 => items[0] = self.draw_item(),
                2 => items[0].quantity = self.random.between(1, 3) as u32,
                3 => hold.user.0 ^= 1,
                _ => drop(items.drain(..items.len() - 1)),
            }
            hold = edit(hold, &items);
            steps.push((self.delay_us(2), Request::Hold(hold)));
        }
        // The network delays a change until the next one has arrived.
        if steps.len() > 2 && self.random.chance(1, 4) {
            steps.swap(1, 2);
        }
        steps.extend(self.pay(hold));
        for _ in 0..self.random.below(3) {
            let at_us = steps.iter().map(|(after_us, _)| after_us).sum();
            let (delay_us, mut request) = self.send_back(&hold, &items, at_us);
            if let Request::Return(shared, back) = request
                && self.random.chance(1, 3)
            {
                steps.extend(accept_replacements());
                request = Request::Replace(self.replace(shared, back));
            }
            steps.push((delay_us, request));
        }
        self.add_copies(&steps);
        self.add_job(0, steps);
    }

    fn pay(&mut self, hold: RecordedHold) -> JobSteps {
        let deadline_ms = ledger_ms(self.at_us) + self.random.between(4000, 8000);
        let payment = (self.delay_us(20), blank_payment(hold.id));
        match self.random.below(4) {
            0 => vec![(0, Request::Extend(ExtendItem::new(hold.id, deadline_ms))), payment],
            1 => vec![payment, (0, Request::QueryReservation(ReservationIdItem::new(hold.id)))],
            _ => follow_up_requests(hold, &mut self.random, false),
        }
    }

    /// A return after a step that is sent `after_us` into the job. Half of them wait until the
    /// order may be folded, if the run lasts so long.
    fn send_back(
        &mut self,
        hold: &RecordedHold,
        items: &[RunItem],
        after_us: u64,
    ) -> (u64, Request) {
        let (at_us, folded_us) = (self.at_us + after_us, 1500 * self.plan.settings.retention_ms);
        let is_late = at_us + folded_us < self.plan.span_us
            && folded_us < 150 * SECOND_US
            && self.random.chance(1, 2);
        let delay_us = if is_late { folded_us } else { self.delay_us(5) };
        let id = self.plan.new_id(&mut self.random, at_us + delay_us);
        let shared = ReturnItem::new(id, hold.id, self.random.chance(3, 4).then_some(hold.user));
        let shared = shared.with_terms(self.random.chance(1, 4), self.random.chance(1, 4));
        let items = match self.random.below(3) {
            0 => RunItems::new(&[RunItem::default()]),
            1 if items[0].product == BUNDLE && self.random.chance(2, 3) => {
                RunItems::new(&[one(SOCKS)])
            }
            1 => RunItems::new(&[RunItem { quantity: 1, ..items[0] }]),
            _ => RunItems::new(items),
        };
        (delay_us, Request::Return(shared, items))
    }

    /// Makes an exchange or a transfer of a return.
    fn replace(&mut self, line: ReturnItem, back: RunItems) -> ReplaceRequest {
        let mut items: Vec<_> = back.iter().take(3).collect();
        let old_items = items.len() as u8;
        let shared = if self.random.chance(1, 2) {
            let friend = UserId(line.user().unwrap_or_default().0 ^ 2);
            ReplaceItem::transfer(line.with_terms(false, line.keeps_limit()), friend)
        } else {
            items.push(self.draw_item());
            ReplaceItem::exchange(line, self.random.chance(1, 2))
        };
        ReplaceRequest { shared, items: RunItems::new(&items), old_items }
    }

    /// Other clients send some holds and returns again, as first attempts or as retries.
    pub(super) fn add_copies(&mut self, steps: &JobSteps) {
        let mut after_us = 0;
        for (delay_us, request) in steps {
            after_us += delay_us;
            if request.run().is_some() && self.random.chance(1, 4) {
                let again_us = after_us + self.delay_us(20);
                let attempt = self.random.below(2) as u8;
                let job = self.add_job(again_us, vec![(0, *request)]);
                (job.is_copy, job.attempt) = (true, attempt);
            }
        }
    }

    /// Three buyers want the last unit and another product, in both orders. Their carts arrive
    /// in one frame, or at the same time.
    fn cross_carts(&mut self) {
        let restock = self.restock(RARITY, 1);
        self.add_job(0, vec![(0, restock)]);
        let (first_job, is_one_frame) = (self.jobs.len(), self.random.chance(1, 2));
        for products in [[RARITY, SOCKS], [SOCKS, RARITY], [SOCKS, RARITY]] {
            let hold = self.new_cart(&products.map(one));
            let mut steps = vec![(0, Request::Hold(hold))];
            steps.extend(self.pay(hold));
            self.add_job(SECOND_US / 2, steps);
        }
        for job in (first_job + 1..self.jobs.len()).filter(|_| is_one_frame) {
            self.jobs[job].begins_us = u64::MAX;
            self.jobs[first_job].batched_jobs.push(job);
        }
    }

    /// A count misses the unit of one line. The buyer pays in time, or late.
    fn lose_units(&mut self) {
        let hold = self.new_cart(&[SOCKS, RARITY].map(one));
        let count = CountItem::new(self.plan.new_id(&mut self.random, self.at_us), RARITY, 0, 0);
        let steps = vec![
            (0, self.restock(RARITY, 1)),
            (0, Request::Hold(hold)),
            (0, Request::SetCount(count)),
            (self.random.below(2000 * u64::from(HOLD_MS)), blank_payment(hold.id)),
        ];
        self.add_job(0, steps);
    }

    pub(super) fn new_cart(&mut self, items: &[RunItem]) -> RecordedHold {
        // The first users buy most, and are also those whom operators ban.
        let user = UserId(self.random.log_uniform(1, 300));
        let mut hold = new_hold(&mut self.random, user, items);
        if self.is_in_drop {
            hold.ticket = self.draw_member_ticket(user);
        } else if self.random.chance(1, 6) {
            hold.hold_ms = self.random.between(1, 7000) as u32;
        }
        hold
    }

    /// The cart has these items and the main product, with a ticket. One in five has a fault.
    pub(super) fn with_ticket(&mut self, cart: RecordedHold, items: &[RunItem]) -> RecordedHold {
        let Self { plan, random, at_us, .. } = self;
        let product = ProductId(plan.main_product());
        let ticket = issue(plan, random, (product, cart.user), *at_us);
        let spoilt = spoil(ticket, draw_fault(random), random);
        let ticket = if random.chance(1, 5) { spoilt } else { Some(ticket) };
        RecordedHold { items: RunItems::new(&[items, &[one(product)]].concat()), ticket, ..cart }
    }

    pub(super) fn draw_item(&mut self) -> RunItem {
        if self.is_in_drop {
            return self.draw_drop_item();
        }
        let other = ProductId(self.random.between(0, self.plan.products + 1));
        let named = if self.plan.uses_texts { BESTSELLER } else { SOCKS };
        let products = [SMALL, LARGE, SOCKS, BUNDLE, RARITY, other, named];
        let product = products[self.random.weighted(&[5, 5, 4, 5, 1, 2, 2])];
        RunItem { quantity: *self.random.pick(&[1, 1, 1, 2, 3]), ..one(product) }
    }

    pub(super) fn restock(&mut self, product: ProductId, units: u32) -> Request {
        let id = self.plan.new_id(&mut self.random, self.at_us);
        Request::Restock(StockChangeItem::new(id, product, units))
    }

    pub(super) fn delay_us(&mut self, seconds_max: u64) -> u64 {
        self.random.log_uniform(1000, seconds_max * SECOND_US)
    }

    pub(super) fn add_job(&mut self, after_us: u64, steps: JobSteps) -> &mut ClientJob {
        let client = self.random.below(self.plan.clients as u64) as usize;
        self.jobs.push(ClientJob::with_steps(client, self.at_us + after_us, steps));
        self.jobs.last_mut().expect("a job was added")
    }
}

fn sale() -> SaleName {
    SaleName::new("shoes").expect("the name is valid")
}

fn set_draws(socks: u32) -> Request {
    Request::SetDraws(DrawsItem::new(BUNDLE, &[(SMALL, 1), (SOCKS, socks)]).expect("two draws fit"))
}

/// The consent of each group that a run can have.
fn accept_replacements() -> JobSteps {
    let accept = |name| {
        let name = GroupName::new(name).expect("the name is valid");
        (0, Request::Group(GroupOperation::Accept(AcceptReplacementsItem::new(name, true))))
    };
    ["orders", "mails", "counts", "packers"].map(accept).into()
}
