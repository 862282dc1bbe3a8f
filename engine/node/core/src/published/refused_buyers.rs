//! How many different users each round has refused, and why. The counts are only in the memory of
//! this process, and no decision reads them.
//!
//! Each count is a HyperLogLog (P. Flajolet and others, 2007). So a repeated request counts once,
//! no user is stored, and nearly each refusal only reads one byte.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};

use arc_swap::ArcSwap;
use sluice_protocol::drops::RefusedBuyers;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, DropRound, ProductId, Status};

use super::{ItemBuyer, PublishedState};

/// With this many registers, the standard error is 1.6 %.
const REGISTERS: usize = 4096;

/// A further sketch replaces the one that was unused for longest. All need 7 MiB.
const SKETCHES_MAX: usize = 256;

/// A net thread remembers the round of this many products.
const CACHED_PRODUCTS: usize = 1024;

const CAUSES: [Status; 7] = [
    Status::SoldOut,
    Status::LimitReached,
    Status::NotOpen,
    Status::Closed,
    Status::Banned,
    Status::BadTicket,
    Status::Limited,
];

/// The id of a sale, and one round, or else all but the trials.
type SketchKey = (u64, Option<DropRound>);

/// All net threads share it.
#[derive(Debug, Default)]
pub(crate) struct BuyerSketches {
    all: ArcSwap<BTreeMap<SketchKey, Arc<BuyerSketch>>>,
    /// Each replaced sketch was last used before this time.
    replaced_until_ms: AtomicU64,
}

#[derive(Debug)]
struct BuyerSketch {
    /// Those of one cause after the other.
    registers: Box<[AtomicU8]>,
    used_ms: AtomicU64,
    is_replaced: AtomicBool,
}

/// Counts the refusals of one net thread.
#[derive(Debug)]
pub(crate) struct RefusalCounter(Box<[CountedProduct; CACHED_PRODUCTS]>);

/// Where the refusals of a product count at one log index.
#[derive(Debug, Default)]
struct CountedProduct {
    asks_deal: bool,
    product: u64,
    index: u64,
    key: Option<SketchKey>,
    sketches: Vec<Arc<BuyerSketch>>,
}

impl BuyerSketches {
    pub(crate) fn read(&self, key: SketchKey, leader_since_ms: u64) -> RefusedBuyers {
        let mut by_status = BTreeMap::new();
        let mut any_cause = vec![0; REGISTERS];
        let all = self.all.load();
        let causes = all.get(&key).into_iter().flat_map(|it| it.registers.chunks(REGISTERS));
        for (registers, status) in causes.zip(CAUSES) {
            let ranks: Vec<u8> = registers.iter().map(|rank| rank.load(Relaxed)).collect();
            by_status.insert(status as u8, estimate(&ranks));
            any_cause.iter_mut().zip(ranks).for_each(|(most, rank)| *most = rank.max(*most));
        }
        RefusedBuyers {
            complete_from_ms: leader_since_ms.max(self.replaced_until_ms.load(Relaxed)),
            all: by_status.values().copied().fold(estimate(&any_cause), u64::max),
            by_status,
        }
    }

    fn find_or_add(&self, key: SketchKey, time_ms: u64) -> Arc<BuyerSketch> {
        loop {
            let known = self.all.load();
            if let Some(sketch) = known.get(&key) {
                return Arc::clone(sketch);
            }
            let mut all = BTreeMap::clone(&known);
            let oldest = known.iter().min_by_key(|(_, sketch)| sketch.used_ms.load(Relaxed));
            if let Some((key, sketch)) = oldest.filter(|_| known.len() == SKETCHES_MAX) {
                self.replaced_until_ms.fetch_max(sketch.used_ms.load(Relaxed) + 1, Relaxed);
                sketch.is_replaced.store(true, Relaxed);
                all.remove(key);
            }
            let registers = (0..CAUSES.len() * REGISTERS).map(|_| AtomicU8::new(0)).collect();
            let new = BuyerSketch { registers, used_ms: time_ms.into(), is_replaced: false.into() };
            all.insert(key, Arc::new(new));
            self.all.compare_and_swap(&*known, Arc::new(all));
        }
    }
}

impl RefusalCounter {
    /// A counter is either for the items that ask for the deal, or for all items.
    pub(crate) fn new(asks_deal: bool) -> Self {
        Self(Box::new(std::array::from_fn(|_| CountedProduct {
            asks_deal,
            ..CountedProduct::default()
        })))
    }

    /// Counts the buyer if the answer is a refusal. `at` is the applied position.
    #[inline]
    pub(crate) fn count(
        &mut self,
        published: &PublishedState,
        at: LedgerPosition,
        buyer: &ItemBuyer,
        answer: &Answer,
    ) {
        let status = match answer.status() {
            None | Some(Status::Reserved) => return,
            Some(Status::Insufficient) => Status::SoldOut,
            Some(status) => status,
        };
        let Some(cause) = CAUSES.iter().position(|cause| *cause == status) else { return };
        let counted = &mut self.0[buyer.product as usize % CACHED_PRODUCTS];
        if (counted.product, counted.index) != (buyer.product, at.index) {
            counted.look_up(published, buyer.product, at);
        }
        counted.sketches.iter().for_each(|sketch| sketch.add(cause, buyer.user));
    }
}

impl CountedProduct {
    fn look_up(&mut self, published: &PublishedState, product: u64, at: LedgerPosition) {
        let mut rules = None;
        if let Some(cell) = published.products.pin().get(&ProductId(product)) {
            cell.read_with_rules(&mut rules);
        }
        let rules = if self.asks_deal { rules.and_then(|it| it.deal.clone()) } else { rules };
        let rules = rules.filter(|rules| rules.sale.is_some());
        let key = rules.map(|it| (it.sale_id(), it.marks().map(|marks| marks.front_round)));
        if key != self.key || self.sketches.iter().any(|it| it.is_replaced.load(Relaxed)) {
            let real = key.filter(|(_, round)| round.is_some_and(|round| !round.is_trial));
            let keys = key.into_iter().chain(real.map(|(sale, _)| (sale, None)));
            self.sketches =
                keys.map(|key| published.refused_buyers.find_or_add(key, at.time_ms)).collect();
        }
        for sketch in self.sketches.iter().filter(|it| it.used_ms.load(Relaxed) < at.time_ms) {
            sketch.used_ms.store(at.time_ms, Relaxed);
        }
        self.product = product;
        self.index = at.index;
        self.key = key;
    }
}

impl BuyerSketch {
    #[inline]
    fn add(&self, cause: usize, user: u64) {
        let hash = spread(user);
        let register = &self.registers[cause * REGISTERS + hash as usize % REGISTERS];
        let rank = (hash | REGISTERS as u64).leading_zeros() as u8 + 1;
        if register.load(Relaxed) < rank {
            register.fetch_max(rank, Relaxed);
        }
    }
}

/// One step of SplitMix64 (G. Steele, D. Lea, C. Flood, 2014), because users can be serial numbers.
#[inline]
fn spread(user: u64) -> u64 {
    let hash = user.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// While many registers are empty, their number gives the better estimate.
fn estimate(ranks: &[u8]) -> u64 {
    let len = REGISTERS as f64;
    let empty: f64 = ranks.iter().map(|rank| f64::from(*rank == 0)).sum();
    let by_empty = len * (len / empty).ln();
    let sum: f64 = ranks.iter().map(|rank| 1.0 / (1_u64 << rank) as f64).sum();
    let by_ranks = len * len / (2.0 * std::f64::consts::LN_2 * sum);
    (if by_empty <= 3.0 * len { by_empty } else { by_ranks }).round() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_counts_once_in_few_and_in_many() {
        let sketches = BuyerSketches::default();
        let sketch = sketches.find_or_add((1, None), 0);
        for users in [0, 1, 20, 1000, 12_000, 200_000] {
            (0..users).for_each(|user| sketch.add(0, user));
            (0..users / 2).for_each(|user| sketch.add(1, user));
            let found = sketches.read((1, None), 0);
            let limited = found.by_status[&(Status::LimitReached as u8)];
            assert!(found.all.abs_diff(users) <= users / 20, "{users}: {found:?}");
            assert!(limited.abs_diff(users / 2) <= users / 40, "{users}: {found:?}");
        }
    }

    #[test]
    fn a_count_that_was_replaced_is_not_called_complete() {
        let sketches = BuyerSketches::default();
        for sale in 0..=SKETCHES_MAX as u64 {
            assert_eq!(sketches.read((999, None), 5).complete_from_ms, 5);
            sketches.find_or_add((sale, None), 100 + sale).add(0, 7);
        }
        let found = sketches.read((0, None), 5);
        assert_eq!((found.all, found.complete_from_ms), (0, 101));
    }
}
