//! How many units of each product a drop can still take, and when. With this, the check of one drop
//! sees all others.

use std::collections::{HashMap, HashSet};

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, ProductKey, SaleName};
use sluice_protocol::drops::{DropStatus, DropTerms, NEVER, NO_QUOTA};

/// More rounds count as endless.
const ROUNDS_MAX: usize = 400;

/// What a drop that has not ended asks of the stock.
#[derive(Clone, Debug)]
pub(crate) struct DropAppetite {
    /// It grows with each new drop.
    id: u64,
    keeps_back: bool,
    has_slots: bool,
    /// The public starts of its rounds, from the present one on.
    starts_ms: Vec<u64>,
    ends_ms: Vec<u64>,
    has_usual_orders: bool,
    /// The products that it offers, and those that its bundles contain.
    offered: HashSet<ProductKey>,
    parts: HashSet<ProductKey>,
    shared: QuotaUse,
    products: HashMap<ProductKey, QuotaUse>,
}

/// A quota, and the units of it that the present round holds or has sold.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct QuotaUse {
    pub(crate) quota: u64,
    pub(crate) taken: u64,
}

/// An offered product, with what it contains.
pub(crate) type OfferUse<'a> = (&'a ProductKey, QuotaUse, &'a [(ProductKey, u32)]);

impl QuotaUse {
    fn left_in(self, rounds: u64) -> u64 {
        match self.quota.saturating_mul(rounds) {
            NO_QUOTA.. => NO_QUOTA,
            units => units.saturating_sub(self.taken),
        }
    }
}

impl DropAppetite {
    /// Those of all drops but this one.
    pub(crate) async fn read_others(client: &Client, name: SaleName) -> Result<Vec<Self>, Error> {
        let mut others = Vec::new();
        for sale in client.sales().await? {
            let calls = DropCalls { client, name: sale.name };
            if sale.name != name
                && !sale.settings.schedule().has_closed(sale.at.time_ms)
                && let Some((status, at)) = calls.status().await?
                && let (Some(terms), Some(round)) = (&status.terms, &status.round)
            {
                let products = calls.products(Some(round.round)).await?;
                let offers = products.iter().filter_map(|it| {
                    let taken = it.results.held() + it.results.sold();
                    let used = QuotaUse { quota: it.offer.as_ref()?.quota, taken };
                    Some((&it.product, used, &it.contains[..]))
                });
                others.push(Self::new(Some(&status), terms, &Vec::from_iter(offers), at.time_ms));
            }
        }
        Ok(others)
    }

    pub(crate) fn new(
        status: Option<&DropStatus>,
        terms: &DropTerms,
        offers: &[OfferUse<'_>],
        now_ms: u64,
    ) -> Self {
        let round = status.and_then(|status| status.round.as_ref());
        let shared = QuotaUse {
            quota: Some(terms.added.shared_quota).filter(|it| *it > 0).unwrap_or(NO_QUOTA),
            taken: round.map_or(0, |it| it.results.ordered.held + it.results.ordered.sold),
        };
        let mut products = HashMap::<_, QuotaUse>::new();
        for (_, bundle, parts) in offers {
            for (key, each) in *parts {
                let part = products.entry(key.clone()).or_default();
                let units = bundle.quota.min(shared.quota).saturating_mul((*each).into());
                part.quota = part.quota.saturating_add(units);
                part.taken = part.taken.saturating_add(bundle.taken.saturating_mul((*each).into()));
            }
        }
        for (key, own, _) in offers {
            let used = products.entry((*key).clone()).or_default();
            // A shared quota does not count the parts of bundles.
            *used =
                QuotaUse { quota: own.quota.min(shared.quota.saturating_add(used.quota)), ..*own };
        }
        let rounds = Vec::from_iter(terms.calendar.rounds_from(now_ms).take(ROUNDS_MAX));
        Self {
            id: status.map_or(u64::MAX, |status| status.id),
            keeps_back: terms.added.keeps_back,
            has_slots: !terms.calendar.slots.is_empty(),
            starts_ms: rounds.iter().map(|round| round.opens_ms).collect(),
            ends_ms: rounds.iter().map(|round| round.closes_ms).collect(),
            has_usual_orders: terms.added.has_usual_orders,
            offered: offers.iter().map(|(key, ..)| (*key).clone()).collect(),
            parts: offers.iter().flat_map(|(.., parts)| *parts).map(|it| it.0.clone()).collect(),
            shared,
            products,
        }
    }

    /// What its present round can still take of a product.
    pub(crate) fn need(&self, key: &ProductKey) -> u64 {
        self.units_in(1, key)
    }

    /// The same for all its rounds.
    pub(crate) fn whole_need(&self, key: &ProductKey) -> u64 {
        self.units_in(self.rounds_before(NEVER).max(1), key)
    }

    /// The same for its present round and all products, if they share a quota.
    pub(crate) fn shared_need(&self) -> Option<u64> {
        Some(self.shared.left_in(1)).filter(|units| *units < NO_QUOTA)
    }

    /// The units of a product that it keeps from usual orders at this time.
    pub(crate) fn kept_at(&self, time_ms: u64, key: &ProductKey) -> u64 {
        let is_running = self.starts_ms.first().is_some_and(|start_ms| *start_ms <= time_ms);
        if self.keeps_back || is_running { self.need(key) } else { 0 }
    }

    /// The parts of the other drop's bundles that nobody gets while this one runs.
    pub(crate) fn stopped_parts<'a>(&'a self, other: &'a Self) -> Vec<&'a ProductKey> {
        let overlaps = self.starts_ms.iter().zip(&self.ends_ms).any(|(start_ms, end_ms)| {
            let next = other.ends_ms.partition_point(|other_ms| other_ms <= start_ms);
            other.starts_ms.get(next).is_some_and(|other_ms| other_ms < end_ms)
        });
        let parts = other.parts.intersection(&self.offered).filter(|it| !other.counts_seats(it));
        parts.filter(|_| overlaps && !self.has_usual_orders).collect()
    }

    /// Whether this is a room that counts visitors in that product. Nobody buys its bundle.
    fn counts_seats(&self, part: &ProductKey) -> bool {
        let room = part.text().and_then(sluice_protocol::door::room_of_seats);
        room.is_some_and(|room| self.offered.contains(&format!("{room}.turns").into()))
    }

    pub(crate) fn has_later_slots(&self) -> bool {
        self.starts_ms.len() > 1
    }

    /// The units of a product that it can sell or keep before the present round of `other` has
    /// them.
    pub(crate) fn units_ahead_of(&self, other: &Self, key: &ProductKey) -> u64 {
        let start_ms = other.starts_ms.first().copied().unwrap_or(0);
        let rounds = match other.keeps_back {
            // A slot counts as planned only when the one before it ends.
            true => u64::from(self.keeps_back && (self.id < other.id || other.has_slots)),
            false => {
                let keeps = self.keeps_back && self.starts_ms.last() >= Some(&start_ms);
                self.rounds_before(start_ms) + u64::from(keeps)
            }
        };
        self.units_in(rounds, key)
    }

    fn rounds_before(&self, time_ms: u64) -> u64 {
        match self.starts_ms.partition_point(|start_ms| *start_ms < time_ms) {
            ROUNDS_MAX => NO_QUOTA,
            rounds => rounds as u64,
        }
    }

    fn units_in(&self, rounds: u64, key: &ProductKey) -> u64 {
        self.products.get(key).map_or(0, |used| used.left_in(rounds))
    }
}
