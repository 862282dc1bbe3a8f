//! The results of reads of drops. Times are ledger time, in milliseconds since 1970.

use sluice_protocol::drops::{
    DropProduct, DropStatus, DropUnits, NEVER, NO_QUOTA, RoundTimes, RoundView,
};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::schedule::Schedule;
use sluice_protocol::{DropRound, ProductKey};

/// What all buyers may know about a drop or a sale, as of `at`. It does not show a trial.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DropState {
    /// The name.
    pub name: SaleName,
    /// What it is doing.
    pub phase: DropPhase,
    /// What staff tell buyers during a pause, if anything.
    pub pause_message: Option<String>,
    /// The round that runs, from the start of its presale. A pause does not change it.
    pub current: Option<DropSlot>,
    /// The next round that has a date.
    pub next: Option<DropSlot>,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

/// What a drop or a sale is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DropPhase {
    /// It has no start yet.
    Unscheduled,
    /// Its next round has not begun.
    Scheduled,
    /// Only members can buy. A sale is `Scheduled` instead.
    Presale,
    /// The public can buy what is left.
    Open,
    /// Staff have stopped new orders.
    Paused,
    /// Its last round has ended.
    Closed,
    /// Staff have ended it for good.
    CalledOff,
}

/// The times of one round for the public.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DropSlot {
    /// The regular start, by which orders name the slot. 0 in a drop without slots.
    pub slot_ms: u64,
    /// When it opens.
    pub opens_ms: u64,
    /// When it closes. 0 = never.
    pub closes_ms: u64,
}

/// What a drop or one of its rounds has sold.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DropSales {
    /// The ordered units. Capacities and the parts of bundles do not count again.
    pub units: SoldUnits,
    /// Each product that the drop offers, or has sold.
    pub products: Vec<OfferSales>,
    /// The present round, and the remembered rounds and trials that have had orders or joins.
    pub rounds: Vec<RoundSales>,
}

/// What a drop has sold of one product.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OfferSales {
    /// The product.
    pub product: ProductKey,
    /// What each round offers now. `None` if only the stock limits it.
    pub quota: Option<u64>,
    /// Its units, with those that are a part of other products.
    pub units: SoldUnits,
}

/// What one round has sold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RoundSales {
    /// Its name in orders.
    pub round: DropRound,
    /// Its times.
    pub times: DropSlot,
    /// The ordered units.
    pub units: SoldUnits,
}

/// Units in the orders of a drop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SoldUnits {
    /// Those that are not paid yet.
    pub held: u64,
    /// Those that are paid, and have not come back.
    pub sold: u64,
    /// Those that have come back.
    pub returned: u64,
}

impl DropPhase {
    /// The name in JSON, such as `called_off`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unscheduled => "unscheduled",
            Self::Scheduled => "scheduled",
            Self::Presale => "presale",
            Self::Open => "open",
            Self::Paused => "paused",
            Self::Closed => "closed",
            Self::CalledOff => "called_off",
        }
    }
}

impl DropState {
    /// `of_sale` counts only if the status is not that of a drop.
    #[doc(hidden)]
    pub fn new(status: &DropStatus, of_sale: Schedule, at: LedgerPosition) -> Self {
        let (opens_ms, closes_ms) = of_sale.to_fields();
        let (slot, begins_ms) = match &status.round {
            Some(round) => (DropSlot::of_round(round), round.begins_ms),
            None => (DropSlot { slot_ms: 0, opens_ms, closes_ms }, opens_ms),
        };
        let schedule = Schedule::from_fields(slot.opens_ms, slot.closes_ms);
        let following = status.following.map(DropSlot::new);
        let has_begun = begins_ms <= at.time_ms || schedule.has_opened(at.time_ms);
        let phase = match DropPhase::of(schedule, status.pause.is_some(), at.time_ms) {
            _ if status.called_off_ms.is_some() => DropPhase::CalledOff,
            DropPhase::Scheduled | DropPhase::Unscheduled if has_begun => DropPhase::Presale,
            phase => phase,
        };
        let (current, next) = match phase {
            _ if phase.is_over() => (None, None),
            _ if has_begun => (Some(slot), following),
            _ => (None, (!schedule.is_unscheduled()).then_some(slot)),
        };
        let pause = status.pause.as_ref().filter(|_| phase == DropPhase::Paused);
        let pause_message = pause.map(|it| it.message.clone()).filter(|it| !it.is_empty());
        Self { name: status.name, phase, pause_message, current, next, at }
    }
}

impl DropSlot {
    #[doc(hidden)]
    pub fn new(RoundTimes { slot_ms, opens_ms, closes_ms }: RoundTimes) -> Self {
        Self { slot_ms, opens_ms, closes_ms: if closes_ms == NEVER { 0 } else { closes_ms.max(1) } }
    }

    #[doc(hidden)]
    pub fn of_round(view: &RoundView) -> Self {
        let RoundView { round, opens_ms, closes_ms, .. } = *view;
        Self::new(RoundTimes { slot_ms: round.slot_ms, opens_ms, closes_ms })
    }
}

impl DropSales {
    pub(crate) fn new(products: Vec<DropProduct>, rounds: &[RoundView]) -> Self {
        let of_product = |found: DropProduct| OfferSales {
            product: found.product,
            quota: Some(found.offer.map_or(0, |offer| offer.quota)).filter(|it| *it != NO_QUOTA),
            units: SoldUnits::sum([found.results.ordered, found.results.drawn]),
        };
        let of_round = |view: &RoundView| RoundSales {
            round: view.round,
            times: DropSlot::of_round(view),
            units: SoldUnits::sum([view.results.ordered]),
        };
        Self {
            units: SoldUnits::sum(products.iter().map(|product| product.results.ordered)),
            products: products.into_iter().map(of_product).collect(),
            rounds: rounds.iter().map(of_round).collect(),
        }
    }
}

impl SoldUnits {
    fn sum(parts: impl IntoIterator<Item = DropUnits>) -> Self {
        parts.into_iter().fold(Self::default(), |sum, part| Self {
            held: sum.held.saturating_add(part.held),
            sold: sum.sold.saturating_add(part.sold),
            returned: sum.returned.saturating_add(part.returned),
        })
    }
}
