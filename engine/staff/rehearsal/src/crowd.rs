//! Lets each customer of a rehearsal act at the right time.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;

use futures_util::future::try_join_all;
use sluice_client::{Error, LinePhase, LineView};
use sluice_core::ledger::Ledger;
use sluice_protocol::drops::NEVER;

use crate::customer::{Customer, CustomerStep, Disappointment, WaitStage};
use crate::list::ListedCustomers;
use crate::round::RehearsedRound;
use crate::shop::RehearsalShop;

/// Nobody waits for longer than this after the last product has opened.
const PATIENCE_MS: u64 = 24 * 3_600_000;

/// With a list, they also wait while a unit is offered to this many carts in a row.
const OFFERS_IN_A_ROW_MAX: u64 = 10;

/// The longest step of the clock while a line has work.
const LINE_STEP_MS: u64 = 1000;

/// The lowest rate of a line lets it call somebody after this time.
const CALL_GAP_MS_MAX: u64 = 60_000;

/// Steps within this time happen together, as requests that share a frame.
const TICK_MS: u64 = 250;

/// The most steps that are in flight at once.
const STEPS_AT_ONCE: usize = 1024;

#[derive(Default)]
pub(crate) struct Crowd {
    pub(crate) customers: Vec<Customer>,
    /// The steps of each tick, with the index of their customers.
    steps: BTreeMap<u64, Vec<(usize, CustomerStep)>>,
    /// The customers in the line whose positions are not known yet.
    undrawn: Vec<usize>,
    /// The others who wait for their call: the tier, the position and the customer.
    uncalled: BTreeSet<(u8, u64, usize)>,
    /// The id of the line in which these wait.
    line_id: u64,
    /// Whether this line has once had no unit left to promise.
    is_all_taken: bool,
    /// The line and the sequence of the last event, and when one of them has last changed.
    seen: Option<(LineView, u64)>,
    changed_ms: u64,
    /// The customers before this index have come to rounds that have ended.
    present_from: usize,
    listed: ListedCustomers,
}

impl Crowd {
    pub(crate) fn add(&mut self, arrivals: Vec<(Customer, u64, CustomerStep)>) {
        for (customer, time_ms, step) in arrivals {
            self.plan(self.customers.len(), time_ms, step);
            self.customers.push(customer);
        }
    }

    /// Returns when the round has ended, or nobody has anything left to do. Payments can remain.
    /// `progress` gets the time, and the number of customers who have finished.
    pub(crate) async fn run(
        &mut self,
        shop: &RehearsalShop,
        round: &RehearsedRound,
        mut progress: impl FnMut(u64, usize),
    ) -> Result<(), Error> {
        let last_start_ms = round.releases.keys().copied().fold(round.opens_ms, u64::max);
        let offers_ms = shop.list.map_or(0, |list| u64::from(list.answer_ms)) * OFFERS_IN_A_ROW_MAX;
        let end_ms = round.closes_ms.min(last_start_ms.saturating_add(PATIENCE_MS + offers_ms));
        let mut now_ms = shop.node.now_ms();
        while now_ms < end_ms && (!self.steps.is_empty() || self.waiting() > 0) {
            if let Some(line) = shop.line() {
                self.follow_line(&line, now_ms);
            }
            if let Some(due) = self.steps.first_entry().filter(|first| *first.key() <= now_ms) {
                let steps = due.remove();
                self.take_steps(shop, steps, now_ms).await?;
                let active = self.waiting() + self.steps.values().map(Vec::len).sum::<usize>();
                progress(now_ms, self.customers.len().saturating_sub(active));
            }
            let list_ms = self.follow_list(shop, now_ms).await?;
            let next_ms = self.next_moment(shop, now_ms).await?;
            now_ms = shop.node.advance_to(next_ms.min(list_ms).min(end_ms));
        }
        self.end_round(now_ms >= round.closes_ms);
        Ok(())
    }

    /// Makes the payments that remain after the last round.
    pub(crate) async fn finish(&mut self, shop: &RehearsalShop) -> Result<(), Error> {
        while let Some((time_ms, steps)) = self.steps.pop_first() {
            self.take_steps(shop, steps, shop.node.advance_to(time_ms)).await?;
        }
        Ok(())
    }

    fn waiting(&self) -> usize {
        self.undrawn.len() + self.uncalled.len() + self.listed.len()
    }

    fn plan(&mut self, customer: usize, time_ms: u64, step: CustomerStep) {
        if customer >= self.present_from {
            self.steps.entry(time_ms.next_multiple_of(TICK_MS)).or_default().push((customer, step));
        }
    }

    /// The time to which the clock can move without missing anything.
    async fn next_moment(&mut self, shop: &RehearsalShop, now_ms: u64) -> Result<u64, Error> {
        let step_ms = self.steps.first_key_value().map_or(NEVER, |(time_ms, _)| *time_ms);
        let Some(line) = shop.line() else { return Ok(step_ms) };
        let beacon_ms = shop.follow_beacon(&line).await?;
        let quiet_ms_max = match line.phase {
            _ if line.applicants + line.tickets > 0 => NEVER,
            LinePhase::Gathering => 0,
            LinePhase::Admitting => CALL_GAP_MS_MAX + u64::from(line.settings.wave_ms),
            // A line sees the units of an expired hold only in its next step.
            _ => LINE_STEP_MS,
        };
        let seen = Some((line, shop.node.read(Ledger::sequence)));
        if seen != self.seen {
            self.seen = seen;
            self.changed_ms = now_ms;
        }
        let is_idle = now_ms - self.changed_ms >= quiet_ms_max;
        let ledger_ms =
            shop.node.read(Ledger::next_time_entry_ms).map(|ms| ms.max(now_ms + TICK_MS));
        let line_ms = (!is_idle).then_some(now_ms + LINE_STEP_MS);
        Ok([beacon_ms, ledger_ms, line_ms].into_iter().flatten().fold(step_ms, u64::min))
    }

    /// Passes the offers on to their customers. Returns when the list can next change by itself.
    async fn follow_list(&mut self, shop: &RehearsalShop, now_ms: u64) -> Result<u64, Error> {
        if self.listed.len() == 0 {
            return Ok(NEVER);
        }
        let Some(list) = shop.client.drop_calls(shop.sale.as_str())?.lists().await?.pop() else {
            return Ok(NEVER);
        };
        let draw = list.draw.view().ok_or(Error::Unanswered)?;
        let turns = self.listed.take_turns(shop, &draw, list.carts as usize, &mut self.customers);
        for (nth, time_ms, step) in turns.await? {
            self.plan(nth, time_ms, step);
        }
        let beacon_ms = shop.follow_beacon(&draw).await?;
        let work_ms = shop.node.read(Ledger::has_due_records).then_some(now_ms);
        let ledger_ms = work_ms.or(shop.node.read(Ledger::next_time_entry_ms));
        Ok(ledger_ms.unwrap_or(NEVER).max(now_ms + TICK_MS).min(beacon_ms.unwrap_or(NEVER)))
    }

    /// Calls the customers whose positions the line calls, or sends all of them home.
    fn follow_line(&mut self, line: &LineView, now_ms: u64) {
        if line.id != self.line_id {
            // A presale has ended. Its members get their places in the next draw by joining again.
            self.line_id = line.id;
            self.is_all_taken = false;
            self.take_drawn().into_iter().for_each(|it| self.plan(it, now_ms, CustomerStep::Join));
        }
        if let Some(draw) = line.draw() {
            self.undrawn.retain(|nth| {
                let place = self.customers[*nth].place.expect("the customer has joined").claims();
                let is_drawn = place.line_id == line.id;
                self.uncalled.extend(is_drawn.then(|| (place.tier, place.position(&draw), *nth)));
                !is_drawn
            });
        }
        let mut called = Vec::new();
        for tier in &line.tiers {
            let range = (tier.tier, 0, 0)..(tier.tier, tier.called_below, 0);
            called.extend(self.uncalled.extract_if(range, |_| true));
        }
        for (.., nth) in called {
            let time_ms = now_ms + self.customers[nth].random.u64(..2000);
            self.plan(nth, time_ms, CustomerStep::Claim);
        }
        match line.phase {
            LinePhase::NoStock => self.send_line_home(Disappointment::NothingLeft),
            LinePhase::Closed => self.send_line_home(Disappointment::Closed),
            LinePhase::AllTaken if line.issued > 0 || self.listed.has_offered() => {
                self.is_all_taken = true;
            }
            _ => {}
        }
    }

    /// Removes those whose positions are known, and who have no ticket yet.
    fn take_drawn(&mut self) -> Vec<usize> {
        let mut drawn: Vec<_> = take(&mut self.uncalled).into_iter().map(|it| it.2).collect();
        // A called customer would go on claiming for as long as the line keeps the place.
        for steps in self.steps.values_mut() {
            let claims = steps.extract_if(.., |(_, step)| matches!(step, CustomerStep::Claim));
            drawn.extend(claims.map(|(nth, _)| nth));
        }
        drawn
    }

    fn send_line_home(&mut self, cause: Disappointment) {
        let cause = if self.is_all_taken { Disappointment::NothingLeft } else { cause };
        for nth in self.take_drawn().into_iter().chain(take(&mut self.undrawn)) {
            self.customers[nth].disappoint(cause);
        }
    }

    fn end_round(&mut self, has_closed: bool) {
        self.send_line_home(if has_closed {
            Disappointment::Closed
        } else {
            Disappointment::NoTurn
        });
        let cause =
            if self.is_all_taken { Disappointment::NothingLeft } else { Disappointment::Closed };
        for steps in self.steps.values_mut() {
            let others = steps.extract_if(.., |(_, it)| !matches!(it, CustomerStep::Pay { .. }));
            for (nth, _) in others.filter(|_| has_closed) {
                self.customers[nth].disappoint(cause);
            }
        }
        self.steps.retain(|_, steps| !steps.is_empty());
        self.present_from = self.customers.len();
        self.listed = ListedCustomers::default();
    }

    async fn take_steps(
        &mut self,
        shop: &RehearsalShop,
        mut steps: Vec<(usize, CustomerStep)>,
        now_ms: u64,
    ) -> Result<(), Error> {
        while !steps.is_empty() {
            // A reseller can have several steps, which must take turns.
            let mut batch = HashMap::new();
            let mut order = Vec::new();
            steps.retain(|(nth, step)| {
                let is_later = batch.len() == STEPS_AT_ONCE || batch.contains_key(nth);
                if !is_later {
                    batch.insert(*nth, step.clone());
                    order.push(*nth);
                }
                is_later
            });
            let acts = order.into_iter().map(|nth| {
                let mut customer =
                    std::mem::replace(&mut self.customers[nth], Customer::new(0, 0, 0));
                let step = batch.remove(&nth).expect("each customer of the batch has a step");
                async move {
                    let next = customer.act(shop, step, now_ms).await?;
                    Ok::<_, Error>((nth, take(&mut customer.awaits_call), customer, next))
                }
            });
            for (nth, is_waiting, customer, next) in try_join_all(acts.collect::<Vec<_>>()).await? {
                // A customer takes no further step while the cart waits.
                if matches!(customer.wait, WaitStage::Waiting { .. }) {
                    self.listed.add(nth);
                }
                self.customers[nth] = customer;
                self.undrawn.extend(is_waiting.then_some(nth));
                next.into_iter().for_each(|(time_ms, step)| self.plan(nth, time_ms, step));
            }
        }
        Ok(())
    }
}
