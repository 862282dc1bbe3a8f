//! Whether a product is on sale, and on which terms. Each page and each command shows this.

use sluice_protocol::availability::{DealOffer, ProductAvailability};
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::sale::{NOT_SCHEDULED, SaleName};
use sluice_protocol::schedule::Schedule;

use super::DropPhase;

/// What a user without a tier meets who wants a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Selling {
    /// It is never `Presale` or `CalledOff`. An open product can be sold out.
    pub phase: DropPhase,
    /// When it is open, unless it is paused.
    pub schedule: Schedule,
    /// The free units that the stock and the quotas allow. `None` if nothing limits them.
    pub left: Option<u64>,
    /// The units that can still become free, such as those in holds.
    pub held: u64,
    /// The most units for one user.
    pub limit: Option<u32>,
    /// The drop whose terms these are.
    pub drop: Option<SaleName>,
}

impl DropPhase {
    /// The phase in the order in which a hold is checked: the end, a pause, the start.
    pub fn of(schedule: Schedule, is_paused: bool, now_ms: u64) -> Self {
        match schedule {
            _ if schedule.has_closed(now_ms) => Self::Closed,
            _ if is_paused => Self::Paused,
            _ if schedule.has_opened(now_ms) => Self::Open,
            _ if schedule.opening().time_ms().is_some() => Self::Scheduled,
            _ => Self::Unscheduled,
        }
    }

    /// Whether nothing more will be sold.
    pub fn is_over(self) -> bool {
        matches!(self, Self::Closed | Self::CalledOff)
    }
}

impl Selling {
    /// For an item that does not ask for a deal.
    pub fn of(found: &ProductAvailability) -> Self {
        let limits = [found.per_user_limit, found.sale_limit];
        Self {
            phase: DropPhase::of(found.schedule(), found.is_paused, found.at.time_ms),
            schedule: found.schedule(),
            left: limited(found.available),
            held: found.held,
            limit: limits.into_iter().filter(|limit| *limit > 0).min(),
            drop: found.sale.filter(|_| found.is_drop),
        }
    }

    /// For an item that asks for the deal. `None` if that makes no difference.
    pub fn of_deal(found: &ProductAvailability) -> Option<Self> {
        let is_separate = |deal: &DealOffer| Self::of(found).drop != Some(deal.round.drop);
        let deal = found.deal.filter(is_separate)?;
        let opens_ms = deal.opens_ms.unwrap_or(NOT_SCHEDULED);
        let schedule = Schedule::from_fields(opens_ms, deal.closes_ms.unwrap_or(0));
        Some(Self {
            phase: DropPhase::of(schedule, deal.is_paused, found.at.time_ms),
            schedule,
            left: limited(deal.left),
            held: deal.held,
            limit: deal.limit,
            drop: Some(deal.round.drop),
        })
    }
}

fn limited(units: u64) -> Option<u64> {
    (units < STOCK_MAX).then_some(units)
}
