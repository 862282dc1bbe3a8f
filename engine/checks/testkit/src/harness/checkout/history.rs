//! Puts the steps of all orders into the order of their events, and checks what no final state
//! shows: the quota, the stock and the limit were kept at each moment, and each refusal was true
//! at its log index.
//!
//! Nobody knows when a hold began whose answer was lost. Until it has expired, its units may
//! explain a refusal, but they prove no excess.

use std::collections::BTreeMap;

use sluice_client::ReservationState::{Cancelled, Expired};
use sluice_protocol::drops::NO_QUOTA;

use super::audit::AuditedOrder;
use super::log::{CheckoutLog, SentStep, StepAnswer, StepEvent};
use super::offers::{CheckoutOffer, LIMIT};
use super::order::{OrderState, OrderStep};

/// What the checked histories have contained.
#[derive(Debug, Default)]
pub struct CheckedCarts {
    pub expired: usize,
    pub refused_by_quota: usize,
    pub refused_by_limit: usize,
}

/// Something of which all orders together may have only so many units.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum UnitBound {
    Product(String),
    User(String),
}

/// The least and the most units, or a change of both.
type UnitRange = [i64; 2];

struct RefusedStep<'a> {
    sent: &'a SentStep,
    before: Option<OrderState>,
}

#[derive(Default)]
struct CheckoutHistory {
    /// By sequence: first the change that an event makes, and after `add_up` the units after it.
    units: BTreeMap<UnitBound, BTreeMap<u64, UnitRange>>,
    /// The sequence and the log index of each event of which both are known.
    positions: Vec<(u64, u64)>,
}

/// Each step of the log must have its answer. `orders` is the result of its audit.
pub fn check_history(
    log: &CheckoutLog,
    orders: &[AuditedOrder],
    checked: &mut CheckedCarts,
) -> Result<(), String> {
    let mut history = CheckoutHistory::default();
    let refusals: Vec<_> = log.orders.values().flat_map(|it| history.add_steps(it)).collect();
    for AuditedOrder { order, sequence, is_unanswered } in orders {
        if *is_unanswered {
            history.add(0, order, [0, 1]);
        }
        if matches!(order.state, Cancelled | Expired) {
            history.add(*sequence, order, if *is_unanswered { [0, -1] } else { [-1, -1] });
        }
        checked.expired += usize::from(order.state == Expired);
    }
    history.sort_positions()?;
    history.add_up()?;
    refusals.iter().try_for_each(|refusal| history.check_refusal(refusal, checked))
}

impl UnitBound {
    fn units_max(&self) -> i64 {
        match self {
            Self::Product(name) => {
                let offer = CheckoutOffer::of_product(name);
                offer.quota.min(offer.stock) as i64
            }
            Self::User(_) => LIMIT.into(),
        }
    }

    fn is_quota(&self) -> bool {
        matches!(self, Self::Product(name) if CheckoutOffer::of_product(name).quota != NO_QUOTA)
    }

    fn units_of(&self, order: &OrderState) -> i64 {
        let units = match self {
            Self::User(user) => (*user == order.user).then(|| order.units()),
            Self::Product(name) => order.lines.iter().find(|it| it.product == *name).map(|line| {
                // A unit that is written off goes back to the quota, but not to the stock.
                let lost = if self.is_quota() { 0 } else { line.written_off };
                line.quantity - line.returned + lost
            }),
        };
        units.unwrap_or(0).into()
    }
}

impl CheckoutHistory {
    /// Adds the steps of one order, but not the end of its hold. Returns the refused ones.
    fn add_steps<'a>(&mut self, steps: &'a [SentStep]) -> Vec<RefusedStep<'a>> {
        let mut refusals = Vec::new();
        let mut before = None;
        for sent in steps {
            let answer = sent.answer.as_ref().expect("each step has its answer");
            let Some(StepEvent { sequence, index }) = answer.event() else {
                refusals.push(RefusedStep { sent, before: before.clone() });
                continue;
            };
            self.positions.extend(index.map(|index| (sequence, index)));
            let after = sent.step.apply(before.as_ref()).expect("the audit has allowed the step");
            if matches!(
                (answer, &sent.step),
                (StepAnswer::Held { .. }, _) | (_, OrderStep::Return { .. })
            ) {
                if let Some(before) = &before {
                    self.add(sequence, before, [-1, -1]);
                }
                self.add(sequence, &after, [1, 1]);
            }
            before = Some(after);
        }
        refusals
    }

    /// Adds the units of an order, multiplied by these factors.
    fn add(&mut self, sequence: u64, order: &OrderState, [least, most]: UnitRange) {
        let products = order.lines.iter().map(|line| UnitBound::Product(line.product.clone()));
        for bound in products.chain([UnitBound::User(order.user.clone())]) {
            let units = bound.units_of(order);
            let change = self.units.entry(bound).or_default().entry(sequence).or_default();
            *change = [change[0] + least * units, change[1] + most * units];
        }
    }

    fn sort_positions(&mut self) -> Result<(), String> {
        self.positions.sort_unstable();
        match self.positions.windows(2).find(|it| it[0].0 == it[1].0 || it[0].1 > it[1].1) {
            Some(pair) => {
                Err(format!("wrong: sequences and indexes do not rise together: {pair:?}"))
            }
            None => Ok(()),
        }
    }

    fn add_up(&mut self) -> Result<(), String> {
        for (bound, changes) in &mut self.units {
            let units_max = bound.units_max();
            let mut sum = [0, 0];
            for (sequence, change) in changes {
                sum = [sum[0] + change[0], sum[1] + change[1]];
                *change = sum;
                if sum[0] > units_max {
                    let units = sum[0];
                    return Err(format!("wrong: {bound:?} had {units} units at event {sequence}"));
                }
            }
        }
        Ok(())
    }

    fn check_refusal(
        &self,
        RefusedStep { sent, before }: &RefusedStep<'_>,
        checked: &mut CheckedCarts,
    ) -> Result<(), String> {
        let wanted = sent.step.apply(before.as_ref()).expect("a customer sends possible steps");
        let own = |bound: &UnitBound| before.as_ref().map_or(0, |order| bound.units_of(order));
        // `taken` is what all orders had, if the answer is true.
        let (index, bound, taken) = match &sent.answer {
            Some(StepAnswer::TooFewUnits { index, product, free }) => {
                let bound = UnitBound::Product(product.clone());
                let taken = bound.units_max() + own(&bound) - *free as i64;
                checked.refused_by_quota += usize::from(sent.step.names_cart() && bound.is_quota());
                (*index, bound, taken)
            }
            Some(StepAnswer::LimitReached { index, user_units }) => {
                checked.refused_by_limit += usize::from(sent.step.names_cart());
                (*index, UnitBound::User(wanted.user.clone()), *user_units as i64)
            }
            _ => return Ok(()),
        };
        if taken - own(&bound) + bound.units_of(&wanted) <= bound.units_max() {
            return Err(format!("wrong: {bound:?} had room for {sent:?}"));
        }
        let possible = self.units_during(&bound, index);
        if !possible.iter().any(|[least, most]| (least..=most).contains(&&taken)) {
            return Err(format!("wrong: {bound:?} had {possible:?} and not {taken} for {sent:?}"));
        }
        Ok(())
    }

    /// The units from the last event that is known to precede an entry, up to the first that is
    /// known to follow it.
    fn units_during(&self, bound: &UnitBound, index: u64) -> Vec<UnitRange> {
        let Some(units) = self.units.get(bound) else { return vec![[0, 0]] };
        let earlier = &self.positions[..self.positions.partition_point(|it| it.1 < index)];
        let later = &self.positions[self.positions.partition_point(|it| it.1 <= index)..];
        let from = earlier.last().map_or(0, |(sequence, _)| *sequence);
        let to = later.first().map_or(u64::MAX, |(sequence, _)| *sequence);
        let first = units.range(..=from).next_back().map_or([0, 0], |(_, range)| *range);
        [first].into_iter().chain(units.range(from + 1..to).map(|(_, range)| *range)).collect()
    }
}
