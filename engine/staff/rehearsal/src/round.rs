//! What one round offers, as the node's ledger has it before the start.

use std::collections::{BTreeMap, BTreeSet};

use sluice_client::{Client, Error, Product, ProductId, SaleName};
use sluice_core::ledger::{Ledger, ProductState, ProductTiers};
use sluice_protocol::drops::{NEVER, NO_QUOTA};

/// Nobody comes for a product that opens this long after its round.
const DISTANT_MS: u64 = 365 * 24 * 3_600_000;

/// The units of each product, by its position. `None` if nothing limits them.
pub(crate) type UnitsByProduct = Vec<Option<u64>>;

/// A product of the rehearsal, as it was created.
pub(crate) struct ShelfProduct {
    pub(crate) product: Product,
    /// What one unit takes: the position of each product, with its units. The first is itself.
    pub(crate) parts: Vec<(usize, u64)>,
}

pub(crate) struct RehearsedRound {
    /// The public start.
    pub(crate) opens_ms: u64,
    pub(crate) closes_ms: u64,
    pub(crate) units: UnitsByProduct,
    /// The most ordered units of all products together.
    pub(crate) shared_quota: Option<u64>,
    /// The products that anybody can order, by the time at which they open for the public.
    pub(crate) releases: BTreeMap<u64, ProductRelease>,
    /// The most units that the limits allow one customer of each tier, 0 included. Unlimited
    /// products do not count.
    pub(crate) allowances: BTreeMap<u8, u64>,
}

/// Products that open together, and so have a crowd of their own.
#[derive(Default)]
pub(crate) struct ProductRelease {
    pub(crate) products: Vec<usize>,
    /// When each tier can first buy one of them.
    pub(crate) starts_ms: BTreeMap<u8, u64>,
}

impl ShelfProduct {
    /// The node has only the products of the file.
    pub(crate) async fn read_all(client: &Client) -> Result<Vec<Self>, Error> {
        let mut shelf = Vec::new();
        let mut positions = BTreeMap::new();
        let mut products = client.products();
        while let Some(product) = products.next().await? {
            positions.insert(product.id, shelf.len());
            shelf.push(Self { product, parts: vec![(shelf.len(), 1)] });
        }
        for bundle in shelf.iter_mut().filter(|it| it.product.draws > 0) {
            for (part, each) in client.draws(bundle.product.id).await?.unwrap_or_default() {
                bundle.parts.push((positions[&part.id], each.into()));
            }
        }
        Ok(shelf)
    }

    /// How many of it can be made from these units. `None` if there is no end.
    pub(crate) fn units_from(&self, units: &[Option<u64>]) -> Option<u64> {
        self.parts.iter().filter_map(|(part, each)| Some(units[*part]? / each)).min()
    }

    pub(crate) fn take_from(&self, units: &mut [Option<u64>], taken: u64) {
        for (part, each) in &self.parts {
            units[*part] = units[*part].map(|units| units.saturating_sub(taken * each));
        }
    }
}

impl RehearsedRound {
    /// The round that runs, or else the next one.
    pub(crate) fn read(ledger: &Ledger, name: SaleName, shelf: &[ShelfProduct]) -> Self {
        let sale = ledger.sale_named(name).expect("the file was applied");
        let ids = || shelf.iter().map(|it| it.product.id);
        let tiers = ids().flat_map(|id| deal_of(ledger, id).1.views().to_vec());
        let tiers: BTreeSet<u8> = tiers.map(|view| view.tier).chain([0]).collect();
        let unsold = |id| {
            let state = Some(deal_of(ledger, id).0).filter(|state| !state.unlimited)?;
            Some(state.free + state.held).filter(|units| *units < NO_QUOTA)
        };
        let mut round = Self {
            opens_ms: sale.settings().opens_ms,
            closes_ms: sale.settings().schedule().closing_ms().unwrap_or(NEVER),
            units: ids().map(unsold).collect(),
            shared_quota: ledger
                .drop_status(sale)
                .terms
                .map(|it| it.added.shared_quota)
                .filter(|it| *it > 0),
            releases: BTreeMap::new(),
            allowances: BTreeMap::new(),
        };
        ids().enumerate().for_each(|(nth, id)| round.add_product(ledger, nth, id, &tiers));

        let limits = [sale.lowest_key_limit(), sale.per_user_limit()].into_iter();
        let overall = limits.filter(|limit| *limit > 0).min().map_or(u64::MAX, u64::from);
        for tier in tiers {
            let allowed = ids().zip(&round.units).map(|(id, units)| {
                let limit = u64::from(state_for(ledger, id, tier).per_user_limit);
                units.iter().copied().chain((limit > 0).then_some(limit)).min()
            });
            let allowed = round.buyable(shelf, allowed.collect());
            round.allowances.insert(tier, allowed.min(overall));
        }
        round
    }

    /// The earliest start of any tier.
    pub(crate) fn begins_ms(&self) -> u64 {
        let starts = self.releases.values().flat_map(|release| release.starts_ms.values());
        starts.copied().fold(self.opens_ms, u64::min)
    }

    pub(crate) fn offered(&self) -> impl Iterator<Item = usize> {
        self.releases.values().flat_map(|release| &release.products).copied()
    }

    /// How many limited units customers can order from these. What products share counts once.
    pub(crate) fn buyable(&self, shelf: &[ShelfProduct], mut units: UnitsByProduct) -> u64 {
        let mut products: Vec<_> = self.offered().map(|nth| &shelf[nth]).collect();
        products.retain(|product| product.units_from(&self.units).is_some());
        // The smallest bundles give the most units.
        products.sort_by_key(|product| product.parts.iter().map(|(_, each)| each).sum::<u64>());
        let mut sum = 0;
        for product in products {
            let taken = product.units_from(&units).unwrap_or(0);
            product.take_from(&mut units, taken);
            sum += taken;
        }
        sum.min(self.shared_quota.unwrap_or(sum))
    }

    fn add_product(&mut self, ledger: &Ledger, nth: usize, id: ProductId, tiers: &BTreeSet<u8>) {
        let public = state_for(ledger, id, 0);
        let starts = || tiers.iter().map(|tier| (*tier, state_for(ledger, id, *tier).opens_ms));
        if public.opens_ms > self.opens_ms.saturating_add(DISTANT_MS)
            || starts().all(|(_, ms)| public.schedule().has_closed(ms.max(ledger.now_ms())))
        {
            return;
        }
        let release = self.releases.entry(public.opens_ms).or_default();
        release.products.push(nth);
        for (tier, start_ms) in starts() {
            let first_ms = release.starts_ms.entry(tier).or_insert(start_ms);
            *first_ms = start_ms.min(*first_ms);
        }
    }
}

/// The times, the limit and the units that a customer of this tier meets now.
pub(crate) fn state_for(ledger: &Ledger, id: ProductId, tier: u8) -> ProductState {
    let (state, tiers) = deal_of(ledger, id);
    state.for_tier(&tiers, tier, ledger.now_ms())
}

/// What an item meets that asks for the deal.
fn deal_of(ledger: &Ledger, id: ProductId) -> (ProductState, ProductTiers) {
    if let Some(deal) = ledger.separate_deal(id) {
        return (deal.state, deal.tiers);
    }
    let found = ledger.product_state(id).zip(ledger.selling_tiers(id));
    let (state, (tiers, _)) = found.expect("the product was listed");
    (state, tiers.clone())
}
