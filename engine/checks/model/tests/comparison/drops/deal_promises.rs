//! Two promises of deals, judged only by the figures that staff can read from a ledger. Neither the
//! model nor the ledger computes what is computed here.
//!
//! - No order takes a round beyond its shared quota.
//! - No order lowers what the other rounds can still sell of what they keep, alone or together.
//!
//! Deliberately not here: capacities, and the parts that the bundles of a round still need.

use std::collections::BTreeMap;

use sluice_ledger::Ledger;
use sluice_protocol::drops::{DropStatus, DropSubject, Packed, ProductPage, ReadDropItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::{DropRound, ProductId};

/// More than any quota of the tests, and small enough for sums.
const PLENTY: u64 = 1 << 30;

/// The present or next rounds of all drops, and the free stock of their products.
#[derive(Debug, Default)]
pub(super) struct DealFigures {
    rounds: Vec<RoundFigures>,
    free: BTreeMap<ProductId, u64>,
}

#[derive(Debug)]
struct RoundFigures {
    name: DropRound,
    is_running: bool,
    keeps_back: bool,
    shared_quota: u64,
    ordered: u64,
    /// What is left of the own quota of each product.
    rests: BTreeMap<ProductId, u64>,
}

impl DealFigures {
    pub(super) fn read(ledger: &Ledger) -> Self {
        let mut figures = Self::default();
        for sale in ledger.sales_from(SaleName::NONE) {
            let status = ledger.drop_status(ledger.sale_named(sale.name).unwrap());
            let DropStatus { terms: Some(terms), round: Some(round), .. } = status else {
                continue;
            };
            let item = ReadDropItem::new(sale.name, DropSubject::Products(Some(round.round)), 0);
            let page = ProductPage::from_packed(&ledger.read_drop(&item).unwrap().1).unwrap();
            let mut rests = BTreeMap::new();
            for it in page.products.iter().filter(|it| !it.is_capacity) {
                let quota = it.offer.as_ref().map_or(0, |offer| offer.quota.min(PLENTY));
                rests.insert(it.id, quota.saturating_sub(it.results.held() + it.results.sold()));
                let unlimited = if it.contains.is_empty() { PLENTY } else { 0 };
                figures.free.insert(it.id, it.stock.map_or(unlimited, |_| it.free));
            }
            figures.rounds.push(RoundFigures {
                name: round.round,
                is_running: (round.begins_ms..round.closes_ms).contains(&ledger.now_ms()),
                keeps_back: terms.added.keeps_back && ledger.now_ms() < round.closes_ms,
                shared_quota: Some(terms.added.shared_quota).filter(|it| *it > 0).unwrap_or(PLENTY),
                ordered: round.results.ordered.held + round.results.ordered.sold,
                rests,
            });
        }
        figures
    }

    /// Checks the figures after one order, whose events name the rounds `own`. Returns whether it
    /// has taken stock, and has left no spare unit of a product that another round keeps.
    pub(super) fn check_order(&self, after: &Self, own: &[DropRound], is_by_staff: bool) -> bool {
        for (old, new) in self.rounds.iter().zip(&after.rounds) {
            assert!(new.ordered <= old.ordered.max(new.shared_quota), "{new:?} exceeds its quota");
        }
        // No figure shows which of two drops that keep units back was planned first.
        let may_be_first = self.rounds.iter().any(|it| it.keeps_back && own.contains(&it.name));
        let is_protected = |it: &&RoundFigures| {
            let is_own =
                own.iter().any(|own| *own == it.name || (own.is_trial && own.drop == it.name.drop));
            !is_own && ((it.is_running && !is_by_staff) || (it.keeps_back && !may_be_first))
        };
        let protected: Vec<_> = self.rounds.iter().filter(is_protected).collect();
        for rounds in protected.chunks(1).chain([&protected[..]]) {
            let is_kept = sellable(rounds, &after.free) >= sellable(rounds, &self.free);
            assert!(is_kept, "an order in {own:?} has left {:?} of {self:?}", after.free);
        }
        after.free.iter().filter(|(id, free)| Some(*free) < self.free.get(id)).any(|(id, free)| {
            let mut fewer = after.free.clone();
            fewer.insert(*id, free.saturating_sub(1));
            sellable(&protected, &fewer) < sellable(&protected, &after.free)
        })
    }
}

/// The most units that these rounds can sell together: the maximum flow from the products to them,
/// which equals the smallest cut (Ford and Fulkerson).
fn sellable(rounds: &[&RoundFigures], free: &BTreeMap<ProductId, u64>) -> u64 {
    let cut = |choice: u32| {
        let side =
            |bit| (0..).zip(rounds).filter(move |(nth, _)| choice >> nth & 1 == bit).map(|it| it.1);
        let of_quotas: u64 = side(0).map(|it| it.shared_quota.saturating_sub(it.ordered)).sum();
        let wanted = |id| side(1).filter_map(|it| it.rests.get(id)).sum::<u64>();
        of_quotas + free.iter().map(|(id, free)| wanted(id).min(*free)).sum::<u64>()
    };
    (0..1 << rounds.len()).map(cut).min().unwrap()
}
