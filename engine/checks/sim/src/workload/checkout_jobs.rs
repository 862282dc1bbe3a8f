//! The jobs of a shop with a checkout: baskets, changes, payments and returns, and the operators of
//! its products.
//!
//! Some baskets also have products of the other jobs, with their sales, tickets, tiers and names.

use std::time::Duration;

use sluice_core::ledger::command::SaleCommand;
use sluice_model::access_operation::AccessOperation::{self, AddBan, Forget};
use sluice_model::access_operation::AccessQuery;
use sluice_model::checkout_request::{BasketRequest, ReplaceRequest, RunItem, RunItems};
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::RecordedRequest as Request;
use sluice_model::model::Timeline;
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::basket::{BasketItem, DrawsItem, ReturnItem, SaleLimitItem, VersionItem};
use sluice_protocol::group::GroupName;
use sluice_protocol::hold::ExtendItem;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem, Renewal};
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::replacement::{AcceptReplacementsItem, MoveHoldItem, ReplaceItem};
use sluice_protocol::request::{
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, ReserveItem, StockChangeItem,
};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::sale::{RateLimit, SaleChange, SaleName, SalePageItem, SaleProductItem};
use sluice_protocol::stock::CountItem;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use super::choices::{SECOND_US, draw_start, follow_up_requests};
use super::client_job::{ClientJob, JobSteps};
use super::gateway::{draw_fault, issue, ledger_ms, spoil};
use super::sale_jobs::{BAN_REASON_FIRST, put_sale, sale_request};
use super::vocabulary::{BESTSELLER, BESTSELLER_NAME, buyer_key};
use crate::coverage::Path;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// Two sizes of a shoe, in a sale with a limit for each user.
const SMALL: ProductId = ProductId(301);
const LARGE: ProductId = ProductId(302);
const SOCKS: ProductId = ProductId(303);
/// It is unlimited, and draws one small shoe and two socks.
const BUNDLE: ProductId = ProductId(304);
/// It usually has no free unit.
const RARITY: ProductId = ProductId(305);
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
            2 => user.cross_baskets(),
            3 => user.lose_units(),
            4 => user.manage_customers(),
            5 => user.fill_cart(number),
            6 => user.return_to_order(),
            _ => user.operate(),
        }
    }
}

/// The rare situations that the first answer to a basket can show.
pub(super) fn paths_of(
    request: &Request,
    answer: &Answer,
    timeline: &Timeline,
) -> Vec<(bool, Path)> {
    let is_unlogged =
        request.refusal_id().is_some_and(|id| timeline.is_unused(id, answer.as_of().index));
    match answer.status() {
        Some(Status::Insufficient | Status::LimitReached) if is_unlogged => vec![
            (!answer.is_failed_line(), Path::BasketUnlogged),
            (request.is_change(), Path::ChangeUnlogged),
        ],
        Some(Status::Already) => vec![
            (is_unlogged && !request.is_change(), Path::BasketRefusalRepeated),
            (!request.may_bypass_log(), Path::BasketRepeated),
        ],
        Some(Status::Reserved) => vec![(request.ticket().is_some(), Path::BasketWithTicket)],
        Some(Status::Limited) => vec![(true, Path::BasketLimited)],
        _ => Vec::new(),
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
        let user_rate = Some(RateLimit { requests: 2, period_ms: 1000, burst: 3 });
        let requests = [
            put_sale(sale(), SaleChange { opens_ms: Some(0), user_rate, ..SaleChange::default() }),
            set_limit(4),
            put(SMALL, 40, 0, HOLD_MS),
            add_to_sale(SMALL),
            put(LARGE, 15, 3, 2 * HOLD_MS),
            add_to_sale(LARGE),
            put(SOCKS, 80, 0, HOLD_MS),
            put(RARITY, 0, 0, HOLD_MS),
            put(VOUCHER, 0, 0, HOLD_MS),
            put(BUNDLE, 0, 0, 3 * HOLD_MS),
            set_draws(2),
        ];
        self.add_job(0, requests.map(|request| (0, request)).into());
    }

    fn operate(&mut self) {
        let product = *self.random.pick(&[SMALL, LARGE, SOCKS]);
        let (units, later_us) = (self.random.between(1, 12) as u32, self.delay_us(5));
        let leave = sale_request(SaleCommand::RemoveProduct(SaleProductItem::new(sale(), LARGE)));
        let draws = Request::AccessQuery(AccessQuery::Draws(ProductIdItem::new(BUNDLE)));
        let sales = AccessQuery::Sales(SalePageItem::new(sale(), ProductId(0), 1));
        let steps = match self.random.below(10) {
            0 => vec![
                (0, set_limit(units % 7)),
                (0, Request::AccessQuery(sales)),
                (later_us, set_limit(4)),
            ],
            1 => vec![(0, leave), (later_us, add_to_sale(LARGE))],
            2 => vec![(0, draws), (0, set_draws(1 + units % 2))],
            3 => vec![
                (0, sale_request(SaleCommand::Close(sale()))),
                (later_us, sale_request(SaleCommand::Open(sale()))),
            ],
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

    /// Fills a basket, changes it, pays, and sends units back.
    pub(super) fn buy(&mut self) {
        let mut items: Vec<_> = (0..=self.random.below(3)).map(|_| self.draw_item()).collect();
        let mut basket = self.new_basket(&items);
        let (buyer, mut version) = (basket.shared.reserve, 1);
        if self.is_in_drop {
            basket.ticket = self.draw_member_ticket(buyer.user());
        } else if self.plan.ticket_buyers > 0 && self.random.chance(1, 3) {
            items.push(one(ProductId(self.plan.main_product())));
            basket = self.with_ticket(BasketRequest { items: RunItems::new(&items), ..basket });
        }
        let first = match basket.wire_items()[..] {
            [only] if [LARGE, BUNDLE].contains(&items[0].product) => Request::Reserve(only.reserve),
            _ => Request::Basket(basket),
        };
        let mut steps = vec![(0, first)];
        for _ in 0..self.random.below(4) {
            match self.random.below(4) {
                0 => items.insert(0, self.draw_item()),
                1 => items[0] = self.draw_item(),
                2 => items[0].quantity = self.random.between(1, 3) as u32,
                _ => drop(items.drain(..items.len() - 1)),
            }
            version += self.random.between(1, 2) as u16;
            basket.shared = BasketItem::new(buyer, 0, version, 0, self.random.chance(1, 10));
            basket.items = RunItems::new(&items);
            steps.push((self.delay_us(2), Request::Basket(basket)));
        }
        // The network delays a change until the next one has arrived.
        if steps.len() > 2 && self.random.chance(1, 4) {
            steps.swap(1, 2);
        }
        let mut buyer = buyer;
        if self.random.chance(1, 5) {
            let account = UserId(buyer.user().0 ^ 1);
            let item = MoveHoldItem::new(buyer.id(), buyer.user(), account);
            steps.push((self.delay_us(2), Request::MoveHold(item)));
            buyer = ReserveItem::new(buyer.id(), buyer.product(), account, buyer.quantity());
            version += 1;
        }
        steps.extend(self.pay(buyer.id(), version));
        for _ in 0..self.random.below(3) {
            let at_us = steps.iter().map(|(after_us, _)| after_us).sum();
            let (delay_us, mut request) = self.send_back(&buyer, &items, at_us);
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

    fn pay(&mut self, id: ReservationId, version: u16) -> JobSteps {
        let deadline_ms = ledger_ms(self.at_us) + self.random.between(4000, 8000);
        let confirm = (self.delay_us(20), Request::ConfirmVersion(VersionItem::new(id, version)));
        match self.random.below(4) {
            0 => vec![(0, Request::Extend(ExtendItem::new(id, deadline_ms))), confirm],
            1 => vec![confirm, (0, Request::QueryReservation(ReservationIdItem::new(id)))],
            _ => follow_up_requests(id, &mut self.random, false),
        }
    }

    /// A return after a step that is sent `after_us` into the job. Half of them wait until the
    /// order may be folded, if the run lasts so long.
    fn send_back(
        &mut self,
        buyer: &ReserveItem,
        items: &[RunItem],
        after_us: u64,
    ) -> (u64, Request) {
        let (at_us, folded_us) = (self.at_us + after_us, 1500 * self.plan.settings.retention_ms);
        let is_late = at_us + folded_us < self.plan.span_us
            && folded_us < 150 * SECOND_US
            && self.random.chance(1, 2);
        let delay_us = if is_late { folded_us } else { self.delay_us(5) };
        let id = self.plan.new_id(&mut self.random, at_us + delay_us);
        let shared =
            ReturnItem::new(id, buyer.id(), self.random.chance(3, 4).then(|| buyer.user()));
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

    /// Other clients send some baskets, changes and returns again: as retries, or unmarked.
    pub(super) fn add_copies(&mut self, steps: &JobSteps) {
        let mut after_us = 0;
        for (delay_us, request) in steps {
            after_us += delay_us;
            let can_repeat = request.run().is_some() || request.buyer_item().is_some();
            if can_repeat && self.random.chance(if request.is_unmarked() { 5 } else { 1 }, 6) {
                let again_us = after_us + self.delay_us(20);
                self.add_job(again_us, vec![(0, *request)]).count_attempt();
            }
        }
    }

    /// Three buyers want the last unit and another product, in both orders. Their baskets arrive
    /// in one frame, or at the same time.
    fn cross_baskets(&mut self) {
        let restock = self.restock(RARITY, 1);
        self.add_job(0, vec![(0, restock)]);
        let (first_job, is_one_frame) = (self.jobs.len(), self.random.chance(1, 2));
        for products in [[RARITY, SOCKS], [SOCKS, RARITY], [SOCKS, RARITY]] {
            let basket = self.new_basket(&products.map(one));
            let mut steps = vec![(0, Request::Basket(basket))];
            steps.extend(self.pay(basket.shared.reserve.id(), 1));
            self.add_job(SECOND_US / 2, steps);
        }
        for job in (first_job + 1..self.jobs.len()).filter(|_| is_one_frame) {
            self.jobs[job].begins_us = u64::MAX;
            self.jobs[first_job].batched_jobs.push(job);
        }
    }

    /// A count misses the unit of one line. The buyer pays in time, or late.
    fn lose_units(&mut self) {
        let basket = self.new_basket(&[SOCKS, RARITY].map(one));
        let count = CountItem::new(self.plan.new_id(&mut self.random, self.at_us), RARITY, 0, 0);
        let confirm = Request::Confirm(ReservationIdItem::new(basket.shared.reserve.id()));
        let steps = vec![
            (0, self.restock(RARITY, 1)),
            (0, Request::Basket(basket)),
            (0, Request::SetCount(count)),
            (self.random.below(2000 * u64::from(HOLD_MS)), confirm),
        ];
        self.add_job(0, steps);
    }

    pub(super) fn new_basket(&mut self, items: &[RunItem]) -> BasketRequest {
        let Self { plan, random, at_us, .. } = self;
        // The first users buy most, and are also those whom operators ban.
        let user = UserId(random.log_uniform(1, 300));
        let mut buyer = ReserveItem::new(plan.new_id(random, *at_us), ProductId(0), user, 0);
        buyer.attempt = if random.chance(1, 3) { ATTEMPT_UNMARKED } else { 0 };
        let hold_ms = if random.chance(1, 6) { random.between(1, 7000) as u32 } else { 0 };
        let shared = BasketItem::new(buyer, 0, 1, hold_ms, random.chance(1, 8));
        BasketRequest { shared, items: RunItems::new(items), ticket: None }
    }

    /// Adds a ticket for the sale of the last item. One in five has a fault.
    pub(super) fn with_ticket(&mut self, basket: BasketRequest) -> BasketRequest {
        let Self { plan, random, at_us, .. } = self;
        let ticket = basket.wire_items().last().map(|it| issue(plan, random, &it.reserve, *at_us));
        let spoilt = ticket.and_then(|ticket| spoil(ticket, draw_fault(random), random));
        BasketRequest { ticket: if random.chance(1, 5) { spoilt } else { ticket }, ..basket }
    }

    pub(super) fn draw_item(&mut self) -> RunItem {
        if self.is_in_drop {
            return self.draw_drop_item();
        }
        let other = ProductId(self.random.between(0, self.plan.products + 1));
        let named = if self.plan.uses_texts { BESTSELLER } else { SOCKS };
        let products = [SMALL, LARGE, SOCKS, BUNDLE, RARITY, other, named];
        let product = products[self.random.weighted(&[5, 5, 4, 5, 1, 2, 2])];
        let name = if product == BESTSELLER { BESTSELLER_NAME } else { "" };
        RunItem { product, name, quantity: *self.random.pick(&[1, 1, 1, 2, 3]) }
    }

    fn restock(&mut self, product: ProductId, units: u32) -> Request {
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

pub(super) fn one(product: ProductId) -> RunItem {
    RunItem { product, name: "", quantity: 1 }
}

fn sale() -> SaleName {
    SaleName::new("shoes").expect("the name is valid")
}

fn set_limit(limit: u32) -> Request {
    sale_request(SaleCommand::SetLimit(SaleLimitItem::new(sale(), limit)))
}

fn add_to_sale(product: ProductId) -> Request {
    sale_request(SaleCommand::AddProduct(SaleProductItem::new(sale(), product)))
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
