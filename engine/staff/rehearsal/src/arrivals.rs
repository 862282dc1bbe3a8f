//! Who comes to a round, and when.

use std::collections::BTreeMap;
use std::iter::repeat_n;

use crate::customer::{Customer, CustomerStep};
use crate::round::RehearsedRound;
use crate::shop::RehearsalShop;

/// The most customers. Each needs less than a kilobyte in the crowd and in the node.
pub const CUSTOMERS_MAX: u32 = 1_000_000;

/// The early crowd of a line gathers in this time before its first list closes.
pub(crate) const GATHERING_MS: u64 = 600_000;

/// The last of them joins this long before.
const GATHERED_MS: u64 = 500;

/// By default, this many customers come for each unit. The least number is for each round, and the
/// most for all together.
const CUSTOMERS_PER_UNIT: u64 = 3;
const DEFAULT_CUSTOMERS_MIN: u64 = 200;
const DEFAULT_CUSTOMERS_MAX: u64 = 30_000;

/// The shares of the crowd that are in each tier, that resell, and that join a line early.
const TIER_PERCENT: u32 = 10;
const RESELLER_PERCENT: u32 = 2;
const EARLY_PERCENT: u32 = 70;

/// The others come this long after their start, on average.
const ARRIVAL_MS_MEAN: f64 = 20_000.0;

/// Who comes to a rehearsal.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct CrowdSettings {
    /// The customers of each round. `None` chooses a number that fits its units.
    pub customers: Option<u32>,
    /// The most customers of all rounds together. It limits the number of rounds.
    pub customers_max: u32,
    /// Tiers with their percentages of the crowd. The other tiers of the drop get a default.
    pub tier_percents: Vec<(u8, u32)>,
    /// The percentage of the customers with a cart who pay.
    pub paying_percent: u32,
    /// The same seed gives the same crowd. The line of a sale still draws its own order.
    pub seed: u64,
}

/// Creates the customers of each round. Only the resellers are the same in all.
pub(crate) struct CrowdArrivals {
    /// The tier of each customer of a round, and whether it is a reseller.
    kinds: Vec<(u8, bool)>,
    paying_percent: u32,
    random: fastrand::Rng,
}

impl CrowdArrivals {
    pub(crate) fn new(shop: &RehearsalShop, settings: &CrowdSettings, rounds: usize) -> Self {
        let first = shop.round();
        let fitting = first.buyable(&shop.shelf, first.units.clone()) * CUSTOMERS_PER_UNIT;
        let fitting = fitting.min(DEFAULT_CUSTOMERS_MAX / rounds as u64).max(DEFAULT_CUSTOMERS_MIN);
        let size = settings.customers.map_or(fitting, u64::from) as usize;
        let tiers = first.allowances.keys().filter(|tier| **tier > 0);
        let default_percent = (50 / tiers.clone().count().max(1) as u32).clamp(1, TIER_PERCENT);
        let mut percents: BTreeMap<_, _> = tiers.map(|tier| (*tier, default_percent)).collect();
        percents.extend(settings.tier_percents.iter().copied());

        let part = |whole: usize, percent: u32| (whole * percent as usize).div_ceil(100);
        let mut kinds = Vec::new();
        for (tier, percent) in percents.into_iter().chain([(0, 100)]) {
            let customers = part(size, percent).min(size - kinds.len());
            let resellers = part(customers, RESELLER_PERCENT);
            kinds.extend(repeat_n((tier, true), resellers));
            kinds.extend(repeat_n((tier, false), customers - resellers));
        }
        let random = fastrand::Rng::with_seed(settings.seed);
        Self { kinds, paying_percent: settings.paying_percent, random }
    }

    /// The customers of the round with this position, each with the first step and its time.
    pub(crate) fn of_round(
        &mut self,
        shop: &RehearsalShop,
        round: &RehearsedRound,
        nth_round: usize,
    ) -> Vec<(Customer, u64, CustomerStep)> {
        let now_ms = shop.node.now_ms();
        let gathering_ms = shop.line().map(|line| {
            let list_ms = Some(line.settings.announcement.early_until_ms).filter(|ms| *ms > 0);
            let end_ms = list_ms.unwrap_or(u64::MAX).min(round.begins_ms());
            [GATHERING_MS, GATHERED_MS].map(|ms| end_ms.saturating_sub(ms).max(now_ms))
        });
        let raffle_ms = raffle_times_ms(shop, round);
        let releases: Vec<_> = round.releases.values().collect();
        let shares = running_shares(shop, round);
        let random = &mut self.random;
        let mut customers = Vec::new();
        for (number, &(tier, is_reseller)) in (1..).zip(&self.kinds) {
            let earlier = if is_reseller { 0 } else { nth_round * self.kinds.len() };
            let mut customer = Customer::new(number + earlier as u64, tier, random.u64(..));
            let point = random.u64(..shares.last().copied().unwrap_or(1));
            let nth_release = shares.partition_point(|share| *share <= point);
            let start_ms = releases.get(nth_release).map_or(round.opens_ms, |release| {
                *release.starts_ms.get(&tier).unwrap_or(&release.starts_ms[&0])
            });
            // Members prefer their presale.
            let raffle_ms = raffle_ms.filter(|_| start_ms >= round.opens_ms);
            let is_early = is_reseller
                || gathering_ms.or(raffle_ms).is_some() && random.u32(..100) < EARLY_PERCENT;
            let delay_ms =
                if is_early { 0.0 } else { -ARRIVAL_MS_MEAN * (1.0 - random.f64()).ln() };
            // In a short slot, they come in its first half.
            let coming_ms = round.closes_ms.saturating_sub(start_ms) / 2 + 1;
            customer.round = nth_round;
            customer.is_reseller = is_reseller;
            customer.will_pay = is_reseller || random.u32(..100) < self.paying_percent;
            customer.ready_ms = start_ms.max(now_ms) + delay_ms as u64 % coming_ms;
            if let Some([first_ms, last_ms]) = raffle_ms.filter(|_| is_early)
                && let Some(release) = releases.get(nth_release)
                && let Some(&product) = random.choice(&release.products)
            {
                let time_ms = random.u64(first_ms..=last_ms);
                customers.push((customer, time_ms, CustomerStep::Enter { product }));
                continue;
            }
            let (time_ms, step) = match gathering_ms {
                Some([first_ms, last_ms]) if is_early && nth_release == 0 => {
                    (random.u64(first_ms..=last_ms), CustomerStep::Join)
                }
                Some(_) => (customer.ready_ms, CustomerStep::Join),
                None => (customer.ready_ms, CustomerStep::Order),
            };
            customers.push((customer, time_ms, step));
        }
        customers
    }
}

/// When the first and the last customer enter the raffle. `None` if there is none.
fn raffle_times_ms(shop: &RehearsalShop, round: &RehearsedRound) -> Option<[u64; 2]> {
    let list = shop.list.filter(|list| list.opens_lead_ms > 0)?;
    let from_ms = round.opens_ms.saturating_sub(list.opens_lead_ms).max(shop.node.now_ms());
    let end_ms = round.opens_ms.saturating_sub(list.closes_lead_ms);
    Some([GATHERING_MS, GATHERED_MS].map(|ms| end_ms.saturating_sub(ms).max(from_ms)))
}

/// The running sum of the shares that the releases have in the crowd. Half of it follows the units,
/// and the other half is even, so that a small release has customers too.
fn running_shares(shop: &RehearsalShop, round: &RehearsedRound) -> Vec<u64> {
    let units_of = |nth: usize| shop.shelf[nth].units_from(&round.units).unwrap_or(0);
    let even = 1 + round.offered().map(units_of).sum::<u64>() / round.releases.len().max(1) as u64;
    let sums = round.releases.values().scan(0, |sum, release| {
        *sum += even + release.products.iter().copied().map(units_of).sum::<u64>();
        Some(*sum)
    });
    sums.collect()
}
