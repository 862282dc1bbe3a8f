//! What one simulated customer does. `docs/reference/drop-file.md` lists these habits for users.

use std::ops::Range;

use serde::Serialize;
use sluice_client::outcome::Outcome;
use sluice_client::{
    Cart, CartOutcome, ClaimOutcome, Error, Place, Reference, Ticket, UserKey, WholeOrder,
};
use sluice_protocol::drops::NEVER;
use sluice_protocol::report::{Report, ReportStatus};

use crate::shop::RehearsalShop;

/// A reseller stops at this many units.
const RESELLER_UNITS: u32 = 50;

/// The time from the order to the payment.
const PAYING_MS: Range<u64> = 30_000..180_000;

/// After a refusal, a customer tries another product after this time, and this often.
const CLICK_MS: Range<u64> = 1000..4000;
const MISSES_MAX: u32 = 6;

/// A reseller's script needs this long for each order.
const SCRIPT_MS: u64 = 250;

/// When units may come back, a customer looks again within this time after that, and this often.
const COMING_BACK_MS: Range<u64> = 0..120_000;
const VISITS_MAX: u32 = 3;

/// Why a customer has got nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Disappointment {
    /// No unit was free.
    NothingLeft,
    /// A limit does not allow even the first purchase.
    Limit,
    /// The product did not open in time.
    NotOpen,
    /// The drop or the product had closed.
    Closed,
    /// The waiting room or a rate limit did not let the customer order in time.
    NoTurn,
    /// The customer left the cart.
    DidNotPay,
    /// The hold had expired at the payment, and the units were not to be had again.
    PaidTooLate,
}

/// What a customer does next.
#[derive(Clone, Debug)]
pub(crate) enum CustomerStep {
    Join,
    Claim,
    Order,
    Enter { product: usize },
    Pay { reference: Reference, product: usize, units: u32 },
}

/// How far a customer has come in the list of waiting carts. Each tries it once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitStage {
    Untried,
    Refused,
    FoundFull,
    Waiting { product: usize, units: u32, sequence: u64 },
    LostTurn,
    Offered,
}

/// The steps that follow one step, each with its time.
pub(crate) type NextSteps = Vec<(u64, CustomerStep)>;

#[derive(Debug)]
pub(crate) struct Customer {
    pub(crate) user: u64,
    pub(crate) tier: u8,
    /// The position of the round to which the customer has come.
    pub(crate) round: usize,
    pub(crate) is_reseller: bool,
    pub(crate) will_pay: bool,
    /// From when on the customer waits: the arrival, but not before the start of the tier.
    pub(crate) ready_ms: u64,
    pub(crate) place: Option<Place>,
    /// Whether the crowd must call the customer when the line does.
    pub(crate) awaits_call: bool,
    pub(crate) wait: WaitStage,
    pub(crate) first_cart_ms: Option<u64>,
    /// Each payment: the position of its product, its units, and its time.
    pub(crate) purchases: Vec<(usize, u32, u64)>,
    /// It counts only without a purchase.
    pub(crate) disappointment: Disappointment,
    pub(crate) random: fastrand::Rng,
    /// The ticket of the line.
    turn: Option<Ticket>,
    /// The most units in one order, as far as the customer has learnt.
    order_units: u32,
    /// The carts that were held. A refused cart keeps its name for the next try.
    carts: u32,
    carted_units: u32,
    misses: u32,
    visits: u32,
}

impl Customer {
    pub(crate) fn new(user: u64, tier: u8, seed: u64) -> Self {
        Self {
            user,
            tier,
            round: 0,
            is_reseller: false,
            will_pay: true,
            ready_ms: 0,
            place: None,
            awaits_call: false,
            wait: WaitStage::Untried,
            first_cart_ms: None,
            purchases: Vec::new(),
            disappointment: Disappointment::NoTurn,
            random: fastrand::Rng::with_seed(seed),
            turn: None,
            order_units: RESELLER_UNITS,
            carts: 0,
            carted_units: 0,
            misses: 0,
            visits: 0,
        }
    }

    pub(crate) async fn act(
        &mut self,
        shop: &RehearsalShop,
        step: CustomerStep,
        now_ms: u64,
    ) -> Result<NextSteps, Error> {
        Ok(match step {
            CustomerStep::Join => self.join(shop, now_ms).await?,
            CustomerStep::Claim => self.claim(shop, now_ms).await?,
            CustomerStep::Order => self.order(shop, now_ms).await?,
            CustomerStep::Enter { product } => self.enter(shop, product, now_ms).await?,
            CustomerStep::Pay { reference, product, units } => {
                let payment = format!("pay-{reference}");
                let decision = shop.client.settle_payment(reference, &payment, &[], false).await?;
                match decision.report().status == ReportStatus::Sold {
                    true => self.purchases.push((product, units, now_ms)),
                    false => self.disappointment = Disappointment::PaidTooLate,
                }
                // The drop may have limited only the unpaid holds.
                self.order_more(now_ms)
            }
        })
    }

    /// Whoever has found nothing left has not lost because of the time.
    pub(crate) fn disappoint(&mut self, cause: Disappointment) {
        let is_about_time = matches!(cause, Disappointment::Closed | Disappointment::NotOpen);
        let has_cause = self.disappointment == Disappointment::NothingLeft && is_about_time;
        if !has_cause && self.first_cart_ms.is_none() {
            self.disappointment = cause;
        }
    }

    /// The customer reads the shop's mail in the first half of the time to answer.
    pub(crate) fn take_offer(
        &mut self,
        offer: &WholeOrder,
        product: usize,
        units: u32,
        now_ms: u64,
    ) -> NextSteps {
        self.wait = WaitStage::Offered;
        self.first_cart_ms = Some(now_ms);
        let read_ms = now_ms + self.random.u64(..=offer.deadline_ms.saturating_sub(now_ms) / 2);
        let reference = offer.reference().expect("an offer has a reference");
        let payment = CustomerStep::Pay { reference, product, units };
        self.fill_cart(payment, units, read_ms)
    }

    pub(crate) fn lose_turn(&mut self) {
        self.wait = WaitStage::LostTurn;
        self.disappoint(Disappointment::Limit);
    }

    pub(crate) fn name(&self) -> UserKey {
        format!("customer-{}", self.user).into()
    }

    pub(crate) fn cart_name(&self) -> String {
        format!("cart-{}-{}-{}", self.round, self.user, self.carts)
    }

    async fn enter(
        &mut self,
        shop: &RehearsalShop,
        product: usize,
        now_ms: u64,
    ) -> Result<NextSteps, Error> {
        let units = self.wanted_units().min(self.order_units);
        let entry =
            shop.client.hold_cart(&self.cart(shop, product, units, now_ms).wait(true)).await?;
        if let CartOutcome::Waiting { sequence, .. } = entry.outcome {
            self.wait = WaitStage::Waiting { product, units, sequence };
            self.disappoint(Disappointment::NothingLeft);
            return Ok(Vec::new());
        }
        let report = entry.report();
        let again = CustomerStep::Enter { product };
        if report.status == ReportStatus::LimitReached && units > 1 {
            let lower = report.limit.filter(|limit| (1..units.into()).contains(limit));
            self.order_units = lower.map_or(units / 2, |limit| limit as u32);
            return Ok(vec![(now_ms + SCRIPT_MS, again)]);
        }
        if report.status == ReportStatus::Limited {
            return Ok(Vec::from_iter(self.retry_ms(&report, now_ms).map(|ms| (ms, again))));
        }
        self.wait = match report.status {
            ReportStatus::ListFull => WaitStage::FoundFull,
            _ => WaitStage::Refused,
        };
        let must_join = self.place.is_none() && shop.line().is_some();
        let step = if must_join { CustomerStep::Join } else { CustomerStep::Order };
        Ok(vec![(self.ready_ms.max(now_ms) + self.pause_ms(), step)])
    }

    async fn join(&mut self, shop: &RehearsalShop, now_ms: u64) -> Result<NextSteps, Error> {
        let outcome = shop.client.join_line(shop.sale.as_str(), self.name(), self.tier).await?;
        self.place = outcome.place();
        self.awaits_call = self.place.is_some();
        let report = outcome.report();
        if report.status == ReportStatus::Closed {
            self.disappoint(Disappointment::Closed);
        }
        // The waiting page joins by itself when the list opens.
        let opens_ms = report.opens_ms.filter(|ms| (now_ms + 1..NEVER).contains(ms));
        let again_ms = opens_ms.or_else(|| self.retry_ms(&report, now_ms));
        Ok(Vec::from_iter(again_ms.map(|ms| (ms, CustomerStep::Join))))
    }

    async fn claim(&mut self, shop: &RehearsalShop, now_ms: u64) -> Result<NextSteps, Error> {
        let place = self.place.expect("the line calls only customers who have joined");
        let wanted = self.wanted_units();
        let outcome =
            shop.client.claim_ticket(shop.sale.as_str(), self.name(), &place, wanted).await?;
        if let ClaimOutcome::Admitted { ticket, units, .. } = outcome {
            self.turn = Some(ticket);
            self.order_units = units;
            return Ok(vec![(now_ms + self.pause_ms(), CustomerStep::Order)]);
        }
        let report = outcome.report();
        // Earlier places have filled the wave.
        if report.stage == Some("not_called") {
            self.awaits_call = true;
            return Ok(Vec::new());
        }
        self.disappoint(disappointment_of(report.status));
        Ok(Vec::from_iter(self.retry_ms(&report, now_ms).map(|ms| (ms, CustomerStep::Claim))))
    }

    async fn order(&mut self, shop: &RehearsalShop, now_ms: u64) -> Result<NextSteps, Error> {
        let units = self.wanted_units().min(self.order_units);
        if units == 0 {
            return Ok(Vec::new());
        }
        let page = shop.page(self.tier, now_ms);
        let Some(product) = self.random.choice(&page.available).copied() else {
            self.disappoint(match (!page.open.is_empty(), page.chance_ms) {
                (true, _) => Disappointment::NothingLeft,
                (false, Some(_)) => Disappointment::NotOpen,
                (false, None) => Disappointment::Closed,
            });
            let may_wait =
                shop.list.is_some() && self.wait == WaitStage::Untried && self.carts == 0;
            if may_wait && let Some(&product) = self.random.choice(&page.open) {
                return Ok(vec![(now_ms + self.pause_ms(), CustomerStep::Enter { product })]);
            }
            return Ok(self.come_back(page.chance_ms, now_ms));
        };
        let hold = shop.client.hold_cart(&self.cart(shop, product, units, now_ms)).await?;
        if hold.is_reserved() {
            let reference = hold.reference.expect("a hold has a reference");
            let payment = CustomerStep::Pay { reference, product, units };
            return Ok(self.fill_cart(payment, units, now_ms));
        }
        let report = hold.report();
        if disappointment_of(report.status) == Disappointment::NothingLeft {
            shop.doubt_pages();
        }
        Ok(self.follow_refusal(&report, units, now_ms))
    }

    fn cart(&self, shop: &RehearsalShop, product: usize, units: u32, now_ms: u64) -> Cart {
        let user = self.name();
        let cart = Cart::new(self.cart_name(), &user).with_keys(shop.keys_of(&user));
        let product = shop.shelf[product].product.key();
        let cart = match shop.must_ask {
            true => cart.deal_item(product, units),
            false => cart.item(product, units),
        };
        match self.turn.or_else(|| shop.own_ticket(&user, self.tier, now_ms)) {
            Some(ticket) => cart.with_ticket(ticket),
            None => cart,
        }
    }

    fn follow_refusal(&mut self, report: &Report, units: u32, now_ms: u64) -> NextSteps {
        self.disappoint(disappointment_of(report.status));
        if report.status == ReportStatus::Limited {
            return Vec::from_iter(
                self.retry_ms(report, now_ms).map(|ms| (ms, CustomerStep::Order)),
            );
        }
        let allowed = report.limit.map(|it| it.saturating_sub(report.user_units.unwrap_or(0)));
        // Others buy too, so fewer units will be free at the next try.
        match allowed.or(report.free.map(|free| free.div_ceil(2))) {
            Some(room @ 1..) if room < u64::from(units) => self.order_units = room as u32,
            // The numbers are those of a part of the bundle.
            Some(1..) if units > 1 => self.order_units = units / 2,
            _ => self.misses += 1,
        }
        if self.misses < MISSES_MAX {
            return vec![(now_ms + self.pause_ms(), CustomerStep::Order)];
        }
        let chance_ms = report.opens_ms.or(report.renews_ms).or(report.earliest_return_ms);
        self.come_back(chance_ms.filter(|ms| *ms > 0), now_ms)
    }

    fn fill_cart(&mut self, payment: CustomerStep, units: u32, now_ms: u64) -> NextSteps {
        self.first_cart_ms.get_or_insert(now_ms);
        self.carts += 1;
        self.carted_units += units;
        self.disappointment = Disappointment::DidNotPay;
        let mut steps = self.order_more(now_ms);
        if self.will_pay {
            steps.push((now_ms + self.random.u64(PAYING_MS), payment));
        }
        steps
    }

    fn order_more(&self, now_ms: u64) -> NextSteps {
        let goes_on = self.turn.is_none() && self.wanted_units() > 0;
        Vec::from_iter(goes_on.then_some((now_ms + SCRIPT_MS, CustomerStep::Order)))
    }

    fn wanted_units(&self) -> u32 {
        let all = if self.is_reseller { RESELLER_UNITS } else { 1 };
        all - self.carted_units
    }

    /// A turn in the line does not last that long.
    fn come_back(&mut self, chance_ms: Option<u64>, now_ms: u64) -> NextSteps {
        self.visits += 1;
        self.misses = 0;
        let chance_ms = chance_ms.filter(|_| self.visits <= VISITS_MAX && self.turn.is_none());
        let time_ms =
            chance_ms.map(|ms| ms.max(now_ms + 1).saturating_add(self.random.u64(COMING_BACK_MS)));
        Vec::from_iter(time_ms.map(|ms| (ms, CustomerStep::Order)))
    }

    /// When to send the same request again, if its answer asks for this.
    fn retry_ms(&mut self, report: &Report, now_ms: u64) -> Option<u64> {
        let wait_ms = u64::from(report.retry_after_ms?);
        Some(now_ms + wait_ms + self.pause_ms())
    }

    fn pause_ms(&mut self) -> u64 {
        if self.is_reseller { SCRIPT_MS } else { self.random.u64(CLICK_MS) }
    }
}

fn disappointment_of(status: ReportStatus) -> Disappointment {
    match status {
        ReportStatus::Insufficient | ReportStatus::SoldOut => Disappointment::NothingLeft,
        ReportStatus::LimitReached => Disappointment::Limit,
        ReportStatus::NotOpen => Disappointment::NotOpen,
        ReportStatus::Closed => Disappointment::Closed,
        _ => Disappointment::NoTurn,
    }
}
