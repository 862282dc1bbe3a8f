//! Who got what in a rehearsal, how long they waited, and what was left.

use std::collections::{BTreeMap, HashSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::ProductKey;
use sluice_drop::ShopZone;
use sluice_protocol::drops::NEVER;

use crate::customer::{Customer, Disappointment, WaitStage};
use crate::round::{RehearsedRound, ShelfProduct};
use crate::shop::RehearsalShop;

/// The end of a stock is foreseen for this many slots.
const FORESEEN_SLOTS_MAX: u64 = 10_000;

/// The result of a rehearsal.
#[derive(Clone, Debug, Default, Serialize)]
pub struct RehearsalReport {
    /// The tiers, then the customers without one, then the resellers.
    pub groups: Vec<GroupResult>,
    /// The products of the drop.
    pub products: Vec<ProductResult>,
    /// The number of customers without a purchase, for each cause.
    pub without_purchase: BTreeMap<Disappointment, u64>,
    /// The whole drop, or each slot that was rehearsed.
    pub rounds: Vec<RoundResult>,
    /// `None` unless carts can wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) waiting_list: Option<WaitingListResult>,
    /// The most units that the limits allow one customer of each tier in the first round.
    #[serde(skip)]
    pub(crate) allowances: BTreeMap<u8, u64>,
    #[serde(skip)]
    pub(crate) has_later_slots: bool,
    /// Whether the slots have no end.
    #[serde(skip)]
    pub(crate) is_endless: bool,
    /// The first product that a later slot will lack, and this slot.
    #[serde(skip)]
    pub(crate) stock_end: Option<(String, String)>,
}

/// What became of the customers who wanted to wait, in all rounds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct WaitingListResult {
    pub(crate) entries: usize,
    pub(crate) offers: usize,
    pub(crate) found_full: usize,
}

/// What one round has sold. A bundle is one unit, and what products share counts once.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoundResult {
    /// Its public start.
    pub opens_ms: u64,
    /// The same in the zone of the shop.
    #[serde(skip)]
    pub opens: String,
    /// The limited units that it had.
    pub units: u64,
    /// The units that were paid for.
    pub sold: u64,
    /// The limited units that it could still have sold.
    pub left: u64,
    /// Its customers without a purchase. The resellers, whom limits should stop, do not count.
    #[serde(skip)]
    pub(crate) turned_away: BTreeMap<Disappointment, u64>,
}

/// What one kind of customers got.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroupResult {
    /// Their tier. 0 = none.
    pub tier: u8,
    /// Whether they buy all that they can get.
    pub are_resellers: bool,
    /// Their number.
    pub customers: u64,
    /// Those who have paid for something.
    pub winners: u64,
    /// What they have paid for. A bundle is one unit.
    pub units: u64,
    /// The most units of one customer in one round.
    pub most_units: u64,
    /// The time until the first cart, of those who had one.
    pub wait_median_ms: Option<u64>,
    /// The longest of these times.
    pub wait_longest_ms: Option<u64>,
}

/// What became of one product.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProductResult {
    /// Its name or number.
    pub product: String,
    /// With the units in bundles.
    pub sold: u64,
    /// What its stock and its quotas would still have allowed, with the units in abandoned carts.
    /// `None` if it is unlimited.
    pub left: Option<u64>,
    /// The longest time from its opening in a round to a payment, if nothing is left.
    pub sold_out_after_ms: Option<u64>,
    /// Whether the file relies on a stock that the shop has already.
    #[serde(skip)]
    pub(crate) is_stock_assumed: bool,
    /// Whether it was open in any round.
    #[serde(skip)]
    pub(crate) is_offered: bool,
    #[serde(skip)]
    pub(crate) is_part: bool,
    /// Whether a round has left units of it, apart from a shared quota.
    #[serde(skip)]
    pub(crate) has_own_units: bool,
    /// Whether neither its own units nor its parts limit it.
    #[serde(skip)]
    pub(crate) is_endless: bool,
}

impl Disappointment {
    /// The rest of a sentence that begins with a number of customers.
    pub fn words(self) -> &'static str {
        match self {
            Self::NothingLeft => "found nothing left",
            Self::Limit => "were stopped by a limit before their first unit",
            Self::NotOpen => "wanted a product that did not open",
            Self::Closed => "came to their turn after the end",
            Self::NoTurn => "got no turn to order",
            Self::DidNotPay => "left their cart",
            Self::PaidTooLate => "paid after their cart had expired",
        }
    }
}

impl RehearsalReport {
    /// `assumed` are the products for which the file has no stock.
    pub(crate) fn new(
        shop: &RehearsalShop,
        rounds: &[RehearsedRound],
        customers: &[Customer],
        assumed: &HashSet<ProductKey>,
        zone: &ShopZone,
    ) -> Self {
        let mut report = Self { allowances: rounds[0].allowances.clone(), ..Self::default() };
        let mut by_kind: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for customer in customers {
            let kind = (customer.is_reseller, customer.tier == 0, customer.tier);
            by_kind.entry(kind).or_default().push(customer);
        }
        report.groups = by_kind.values().map(|members| GroupResult::new(members)).collect();
        report.without_purchase = count_causes(customers.iter());
        report.waiting_list = shop.list.map(|_| WaitingListResult::new(customers));
        report.products.extend(shop.shelf.iter().map(|it| ProductResult {
            product: it.product.key().to_string(),
            sold: shop.node.read(|ledger| ledger.product(it.product.id)).map_or(0, |it| it.sold),
            left: Some(0),
            sold_out_after_ms: None,
            is_stock_assumed: assumed.contains(&it.product.key()),
            is_offered: false,
            has_own_units: false,
            is_part: it.product.is_drawn_on,
            is_endless: it.units_from(&rounds[0].units).is_none(),
        }));

        let products = shop.shelf.iter().map(|it| &it.product);
        let mut stock: Vec<_> =
            products.map(|it| (!it.terms.unlimited).then_some(it.stock)).collect();
        for (round, own) in rounds.iter().zip(customers.chunk_by(|a, b| a.round == b.round)) {
            report.add_round(&shop.shelf, round, own, &mut stock, zone);
        }
        for (product, stock) in report.products.iter_mut().zip(&stock) {
            product.left = least(product.left, *stock);
            product.sold_out_after_ms.take_if(|_| product.left != Some(0));
        }
        report.foresee(shop, rounds, &stock, zone);
        report
    }

    /// `stock` is what the earlier rounds have left. It loses what this one has sold.
    fn add_round(
        &mut self,
        shelf: &[ShelfProduct],
        round: &RehearsedRound,
        customers: &[Customer],
        stock: &mut [Option<u64>],
        zone: &ShopZone,
    ) {
        let mut starts_ms = vec![round.begins_ms(); shelf.len()];
        for (opens_ms, release) in &round.releases {
            for nth in &release.products {
                self.products[*nth].is_offered = true;
                starts_ms[*nth] = release.starts_ms.values().copied().fold(*opens_ms, u64::min);
            }
        }
        let mut left: Vec<_> =
            round.units.iter().zip(&*stock).map(|(a, b)| least(*a, *b)).collect();
        let units = round.buyable(shelf, left.clone());
        let mut sold = 0;
        for &(nth, units, time_ms) in customers.iter().flat_map(|it| &it.purchases) {
            sold += u64::from(units);
            shelf[nth].take_from(&mut left, units.into());
            shelf[nth].take_from(stock, units.into());
            for (part, _) in &shelf[nth].parts {
                let longest_ms = &mut self.products[*part].sold_out_after_ms;
                *longest_ms = Some(time_ms.saturating_sub(starts_ms[*part])).max(*longest_ms);
            }
        }
        let shared_left = round.shared_quota.map(|quota| quota.saturating_sub(sold));
        for (product, left) in self.products.iter_mut().zip(&left) {
            product.has_own_units |= *left != Some(0);
            let left = least(*left, shared_left.filter(|_| !product.is_part));
            product.left = product.left.zip(left).map(|(earlier, left)| earlier + left);
        }
        self.rounds.push(RoundResult {
            opens_ms: round.opens_ms,
            opens: zone.format_seconds(round.opens_ms),
            units,
            sold,
            left: round.buyable(shelf, left).min(shared_left.unwrap_or(u64::MAX)),
            turned_away: count_causes(customers.iter().filter(|it| !it.is_reseller)),
        });
    }

    /// Finds out how long the stock lasts if the later slots sell like the rehearsed ones.
    fn foresee(
        &mut self,
        shop: &RehearsalShop,
        rounds: &[RehearsedRound],
        stock: &[Option<u64>],
        zone: &ShopZone,
    ) {
        let Some((calendar, last)) = shop.slot_calendar().zip(rounds.last()) else { return };
        self.has_later_slots = calendar.round_at(last.closes_ms).is_some();
        self.is_endless = calendar.closes_ms == NEVER;
        let selling = self.products.iter().zip(stock).filter(|(product, _)| product.sold > 0);
        let reaches = selling.filter_map(|(product, stock)| {
            Some((((*stock)? * rounds.len() as u64).div_ceil(product.sold), &product.product))
        });
        if let Some((slots @ ..FORESEEN_SLOTS_MAX, product)) = reaches.min()
            && let Some(slot) = calendar.rounds_from(last.closes_ms).nth(slots as usize)
        {
            self.stock_end = Some((product.clone(), zone.format_seconds(slot.opens_ms)));
        }
    }
}

impl GroupResult {
    /// The group in words.
    pub fn name(&self) -> String {
        match (self.are_resellers, self.tier) {
            (true, 0) => "resellers".to_owned(),
            (true, tier) => format!("tier {tier} resellers"),
            (false, 0) => "no tier".to_owned(),
            (false, tier) => format!("tier {tier}"),
        }
    }

    fn new(members: &[&Customer]) -> Self {
        let units_of = |it: &&Customer| it.purchases.iter().map(|it| u64::from(it.1)).sum::<u64>();
        let wait_of = |it: &&Customer| Some(it.first_cart_ms?.saturating_sub(it.ready_ms));
        let mut waits_ms: Vec<_> = members.iter().filter_map(wait_of).collect();
        waits_ms.sort_unstable();
        Self {
            tier: members[0].tier,
            are_resellers: members[0].is_reseller,
            customers: members.len() as u64,
            winners: members.iter().filter(|it| !it.purchases.is_empty()).count() as u64,
            units: members.iter().map(units_of).sum(),
            most_units: members.iter().map(units_of).max().unwrap_or(0),
            wait_median_ms: waits_ms.get(waits_ms.len() / 2).copied(),
            wait_longest_ms: waits_ms.last().copied(),
        }
    }
}

impl WaitingListResult {
    fn new(customers: &[Customer]) -> Self {
        use WaitStage::{FoundFull, LostTurn, Offered, Waiting};
        let stages = || customers.iter().map(|customer| customer.wait);
        Self {
            entries: stages()
                .filter(|it| matches!(it, Waiting { .. } | LostTurn | Offered))
                .count(),
            offers: stages().filter(|it| *it == Offered).count(),
            found_full: stages().filter(|it| *it == FoundFull).count(),
        }
    }
}

fn count_causes<'a>(
    customers: impl Iterator<Item = &'a Customer>,
) -> BTreeMap<Disappointment, u64> {
    let mut causes = BTreeMap::new();
    for customer in customers.filter(|customer| customer.purchases.is_empty()) {
        *causes.entry(customer.disappointment).or_default() += 1;
    }
    causes
}

/// `None` means unlimited.
fn least(units: Option<u64>, other: Option<u64>) -> Option<u64> {
    units.into_iter().chain(other).min()
}
