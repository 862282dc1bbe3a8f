//! The jobs in a run with texts: buyers who name products, a warehouse that counts, and support
//! staff who look orders up.
//!
//! Deliberately not here: the texts themselves (`vocabulary`).

use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::{RecordedReply, RecordedRequest as Request};
use sluice_model::model::Timeline;
use sluice_protocol::hold::HoldAgePutItem;
use sluice_protocol::request::{ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem};
use sluice_protocol::response::ProductView;
use sluice_protocol::stock::{CountItem, DeliveryItem, ListReservationsItem, SetStockItem};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

use super::choices::{SECOND_US, draw_start, new_hold, one, purchase};
use super::client_job::{ClientJob, JobRequest, JobSteps};
use super::gateway::ledger_ms;
use super::payers::blank_payment;
use super::vocabulary::{BESTSELLER, PADDED_ONE, SEASONAL};
use crate::coverage::Path;
use crate::plan::RunPlan;
use crate::random::SimRng;

/// Returns one such job for every four of the `count` ordinary ones.
pub(super) fn draw_jobs(plan: &RunPlan, count: usize, fault_times_us: &[u64]) -> Vec<ClientJob> {
    let create =
        |name| ClientJob::with_steps(0, SECOND_US, vec![(0, Request::PutProduct(put(name)))]);
    let mut jobs = vec![create(BESTSELLER), create(SEASONAL)];
    for number in 0..count as u64 / 4 {
        let mut random = plan.random("text job", number);
        let at_us = draw_start(&mut random, plan, fault_times_us);
        let client = random.below(plan.clients as u64) as usize;
        let mut user = ShopUser { plan, random, at_us };
        let steps = match user.random.weighted(&[8, 3, 4, 4, 2, 2, 1]) {
            0 => user.buy(),
            1 => user.count_during_hold(),
            2 => user.count(),
            3 => user.look_up(),
            4 => user.replace_product(),
            5 => user.set_stock(),
            _ => vec![(0, query(PADDED_ONE))],
        };
        // Some orders are cancelled with another text for their id.
        if let Some(hold) = steps[0].1.hold().filter(|_| user.random.chance(1, 6)) {
            let again_us = at_us + user.random.log_uniform(100, 10 * SECOND_US);
            let cancel = Request::Cancel(ReservationIdItem::new(hold.id));
            jobs.push(ClientJob {
                is_twin: true,
                ..ClientJob::with_steps(0, again_us, vec![(0, cancel)])
            });
        }
        jobs.push(ClientJob::with_steps(client, at_us, steps));
    }
    jobs
}

/// Gives the later requests of a job what the reply to its present request has told: the number of
/// a named product, or the cursor of the next page.
pub(super) fn follow_reply(job: &mut ClientJob, reply: &RecordedReply) {
    let Some(answer) = reply.answer().filter(|it| it.status() == Some(Status::Done)) else {
        return;
    };
    match (job.requests.front().map(|it| it.request), reply) {
        (Some(Request::QueryProduct(_)), RecordedReply::Product(row)) => {
            let number = ProductView::from(row.record).product;
            match job.requests.get_mut(1).map(|next| &mut next.request) {
                Some(Request::Retire(item)) => *item = ProductIdItem::new(number),
                Some(Request::SetCount(item)) => {
                    *item = CountItem::new(item.id(), number, item.units(), item.taken_ms());
                }
                _ => {}
            }
        }
        (Some(Request::ListReservations(item)), _) if answer.numbers()[0] != 0 => {
            let state = ReservationState::from_byte(item.state()).expect("the state is valid");
            let cursor = answer.numbers()[0] as u32;
            let next =
                ListReservationsItem::new(item.user(), item.product(), state, cursor, item.limit());
            let request = Request::ListReservations(next);
            job.requests.push_back(JobRequest { after_us: SECOND_US / 5, request });
        }
        _ => {}
    }
}

/// The rare situation that an answer shows, if any.
pub(super) fn path_of(request: &Request, answer: &Answer, timeline: &Timeline) -> Option<Path> {
    let (index, state) = (answer.as_of().index, timeline.state());
    match (request, answer.status()?) {
        (Request::Hold(hold), Status::Reserved) if request.product() == Some(SEASONAL.0) => {
            let product = timeline.record(hold.order_in(answer)?.0, index)?.product;
            let mut older = state.products().range(..product);
            let is_reused =
                older.any(|(id, _)| state.product_name(*id) == state.product_name(product));
            Some(if is_reused { Path::HeldByReusedName } else { Path::HeldByName })
        }
        (Request::Cancel(_), Status::IdConflict) => Some(Path::OtherText),
        (Request::SetCount(item), Status::Done) if item.taken_ms() != 0 => {
            Some(Path::CountWithMoment)
        }
        (Request::SetCount(_), Status::WrongPhase) => Some(Path::BadMoment),
        (Request::SetCount(_), Status::Already) => Some(Path::CountRepeated),
        (Request::ListReservations(item), Status::Done) if item.cursor() != 0 => {
            Some(Path::LaterPage)
        }
        _ => None,
    }
}

/// Chooses the requests of one job, which starts at `at_us`.
struct ShopUser<'a> {
    plan: &'a RunPlan,
    random: SimRng,
    at_us: u64,
}

impl ShopUser<'_> {
    fn buy(&mut self) -> JobSteps {
        let product = if self.random.chance(1, 4) { SEASONAL } else { BESTSELLER };
        purchase(self.draw_hold(product), &mut self.random, false)
    }

    /// A count probably misses the units of a hold, and a later one finds many.
    fn count_during_hold(&mut self) -> JobSteps {
        let product = self.draw_product();
        let (hold, units) = (self.draw_hold(product), self.random.below(4) as u32);
        let mut steps = vec![(0, Request::Hold(hold))];
        steps.extend(self.count_steps(product, units, 0));
        let ends = [blank_payment(hold.id), Request::Cancel(ReservationIdItem::new(hold.id))];
        steps.push((self.random.log_uniform(100, SECOND_US), *self.random.pick(&ends)));
        steps.extend(self.count_steps(product, 100, 0));
        steps
    }

    fn count(&mut self) -> JobSteps {
        let (product, units) = (self.draw_product(), self.random.log_uniform(1, 300) as u32);
        let taken_ms = ledger_ms(self.at_us) + 500 - self.random.log_uniform(100, 100_000);
        self.count_steps(product, units, taken_ms)
    }

    /// A count needs the number of its product, so it first asks for that of a name.
    fn count_steps(&mut self, product: ProductId, units: u32, taken_ms: u64) -> JobSteps {
        let id = self.plan.new_id(&mut self.random, self.at_us);
        let count = Request::SetCount(CountItem::new(id, product, units, taken_ms));
        let requests = (product == BESTSELLER).then(|| query(product)).into_iter().chain([count]);
        requests.map(|request| (0, request)).collect()
    }

    /// Its late copy must change nothing.
    fn set_stock(&mut self) -> JobSteps {
        let id = self.plan.new_id(&mut self.random, self.at_us);
        let product = ProductId(self.random.between(1, self.plan.products));
        let units = self.random.below(300);
        let request = match units % 3 {
            // Few ids, so that the same delivery comes again, also with other units.
            0 => Request::Deliver(DeliveryItem::new(
                ReservationId(1 + u128::from(units % 4)),
                product,
                1 + units as u32 / 150,
            )),
            _ => Request::SetStock(SetStockItem::new(id, product, units)),
        };
        vec![(0, request), (self.random.log_uniform(100, SECOND_US), request)]
    }

    fn look_up(&mut self) -> JobSteps {
        // The first users buy most.
        let user = self.random.chance(1, 2).then(|| UserId(self.random.log_uniform(1, 8)));
        let product = ProductId(self.random.below(self.plan.products + 1));
        let state =
            *self.random.pick(&ReservationState::ALL[..=ReservationState::Tombstone as usize]);
        let limit = self.random.log_uniform(3, 60) as u32;
        vec![(
            0,
            Request::ListReservations(ListReservationsItem::new(user, product, state, 0, limit)),
        )]
    }

    /// Retires a named product, and gives its name to a new one.
    fn replace_product(&mut self) -> JobSteps {
        let reuse = Request::ReuseName(HoldAgePutItem::new(put(SEASONAL), 0));
        let retire = Request::Retire(ProductIdItem::new(SEASONAL));
        vec![(0, query(SEASONAL)), (0, retire), (self.random.log_uniform(100, SECOND_US), reuse)]
    }

    fn draw_product(&mut self) -> ProductId {
        let number = ProductId(self.random.between(1, self.plan.products));
        if self.random.chance(1, 2) { BESTSELLER } else { number }
    }

    fn draw_hold(&mut self, product: ProductId) -> RecordedHold {
        let user = UserId(self.random.log_uniform(1, 300));
        let item = RunItem { quantity: self.random.between(1, 3) as u32, ..one(product) };
        new_hold(&mut self.random, user, &[item])
    }
}

fn put(name: ProductId) -> PutProductItem {
    let hold_ms = if name == BESTSELLER { 8000 } else { 700 };
    let terms =
        ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit: 6, hold_ms, unlimited: false };
    PutProductItem::new(name, Some(30), terms)
}

fn query(product: ProductId) -> Request {
    Request::QueryProduct(ProductIdItem::new(product))
}
