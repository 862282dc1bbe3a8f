//! What limits the units that a round can still sell: quotas, the stock, and other drops.

use std::collections::{HashMap, HashSet};

use sluice_client::{Client, ProductKey};
use sluice_protocol::DropRound;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{DropProduct, NO_QUOTA};

use crate::error::ConsoleResult;

pub(super) struct RoundBounds<'a> {
    /// With their results in this round.
    products: &'a [DropProduct],
    /// The units that each cause leaves of a product. One that nothing limits is missing.
    own: HashMap<ProductKey, Vec<(Binding, u64)>>,
    /// The rest of the quota that all products share.
    shared: Option<u64>,
    /// The products of which members have taken their part.
    after_presale: HashSet<&'a ProductKey>,
}

impl<'a> RoundBounds<'a> {
    pub(super) fn of_quotas(products: &'a [DropProduct], shared_quota: Option<u64>) -> Self {
        let shared = shared_quota.map(|quota| quota.saturating_sub(ordered_units(products)));
        let mut bounds =
            Self { products, own: HashMap::new(), shared, after_presale: HashSet::new() };
        for product in products {
            if let Some(quota) = quota_of(product) {
                let rest = quota.saturating_sub(taken_units(product));
                bounds.add(&product.product, product.is_capacity, Binding::Quota, rest);
            }
        }
        bounds
    }

    pub(super) async fn add_stock(&mut self, client: &Client) -> ConsoleResult<()> {
        let mut seen: HashSet<_> = self.products.iter().map(|it| &it.product).collect();
        let parts = self.products.iter().flat_map(|it| &it.contains).map(|(key, _)| key);
        let outside: Vec<_> = parts.filter(|key| seen.insert(*key)).cloned().collect();
        let outside =
            if outside.is_empty() { Vec::new() } else { client.find_products(&outside).await? };
        for part in outside.iter().flatten().filter(|it| !it.terms.unlimited) {
            self.add(&part.key(), part.is_capacity, Binding::Stock, part.free);
        }
        for product in self.products.iter().filter(|it| it.stock.is_some()) {
            self.add(&product.product, product.is_capacity, Binding::Stock, product.free);
        }
        Ok(())
    }

    /// Call it after the public start. A deal then has fewer units than the stock and the quotas
    /// allow only if another drop keeps them, or if an order has come between the two reads.
    pub(super) async fn add_kept(
        &mut self,
        client: &Client,
        round: DropRound,
    ) -> ConsoleResult<()> {
        let plain = self.products.iter().filter(|it| it.contains.is_empty() && !it.is_capacity);
        let plain: Vec<_> = plain.filter(|it| it.stock.is_some() && it.free > 0).collect();
        let keys: Vec<_> = plain.iter().map(|it| ProductKey::from(it.id)).collect();
        let mut short = Vec::new();
        for (product, found) in plain.into_iter().zip(client.availability(&keys).await?) {
            let deal = found.and_then(|it| it.deal).filter(|deal| deal.round == round);
            short.extend(
                deal.filter(|it| Some(it.left) < self.orderable(product))
                    .map(|it| (product, it.left)),
            );
        }
        let keys: Vec<_> = short.iter().map(|(it, _)| ProductKey::from(it.id)).collect();
        let later = short.iter().zip(client.find_products(&keys).await?);
        let ordered_since: u64 =
            later.filter_map(|((it, _), later)| Some(it.free.saturating_sub(later?.free))).sum();
        for (product, left) in short {
            if Some(left + ordered_since) < self.orderable(product) {
                self.add(&product.product, false, Binding::Kept, left);
            }
        }
        Ok(())
    }

    /// Call it during a presale. The units stay free, because the public can still have them.
    pub(super) fn add_presale(&mut self, shared_presale: u64) {
        let is_shared_taken = (1..=ordered_units(self.products)).contains(&shared_presale);
        for product in self.products {
            let presale = product.offer.as_ref().and_then(|offer| offer.presale);
            if is_shared_taken || presale.is_some_and(|units| units <= taken_units(product)) {
                self.after_presale.insert(&product.product);
            }
        }
    }

    /// `None` if nothing limits it.
    pub(super) fn orderable(&self, product: &DropProduct) -> Option<u64> {
        if product.offer.is_none() {
            return Some(0);
        }
        self.limits(product, &HashMap::new()).map(|(_, units)| units).min()
    }

    /// All that must grow before the product has one more unit.
    pub(super) fn bindings(&self, product: &DropProduct) -> Vec<Binding> {
        let Some(least) = product.offer.as_ref().map(|_| self.orderable(product)) else {
            return Vec::new();
        };
        if least != Some(0) && self.after_presale.contains(&product.product) {
            return vec![Binding::Presale];
        }
        let limits: Vec<_> = self.limits(product, &HashMap::new()).collect();
        let binds = |it: &Binding| least.is_some_and(|least| limits.contains(&(*it, least)));
        Binding::ALL.iter().copied().filter(binds).collect()
    }

    /// Products can share their units. So each takes what the others have left, the smallest first.
    pub(super) fn orderable_together(&self) -> Option<u64> {
        let mut products: Vec<_> =
            self.products.iter().filter(|it| !it.is_capacity && it.offer.is_some()).collect();
        products.sort_by_key(|product| needs(product).map(|(_, each)| each).sum::<u64>());
        let mut used = HashMap::new();
        let mut sum = 0;
        for product in products {
            let units = self.limits(product, &used).map(|(_, units)| units).min()?;
            for (key, each) in needs(product) {
                let total = used.entry(key).or_insert(0_u64);
                *total = total.saturating_add(units.saturating_mul(each));
            }
            sum += units;
        }
        Some(self.shared.map_or(sum, |shared| shared.min(sum)))
    }

    fn add(&mut self, key: &ProductKey, is_capacity: bool, binding: Binding, units: u64) {
        let binding = if is_capacity { Binding::Capacity } else { binding };
        self.own.entry(key.clone()).or_default().push((binding, units));
    }

    fn limits(
        &self,
        product: &DropProduct,
        used: &HashMap<&ProductKey, u64>,
    ) -> impl Iterator<Item = (Binding, u64)> {
        let own = needs(product).flat_map(move |(key, each)| {
            let used = used.get(key).copied().unwrap_or(0);
            let limits = self.own.get(key).into_iter().flatten();
            limits.map(move |(binding, units)| (*binding, (units - used) / each))
        });
        let shared = self.shared.filter(|_| !product.is_capacity);
        own.chain(shared.map(|units| (Binding::SharedQuota, units)))
    }
}

pub(super) fn quota_of(product: &DropProduct) -> Option<u64> {
    product.offer.as_ref().map(|offer| offer.quota).filter(|quota| *quota != NO_QUOTA)
}

fn taken_units(product: &DropProduct) -> u64 {
    product.results.held() + product.results.sold()
}

fn ordered_units(products: &[DropProduct]) -> u64 {
    products.iter().map(|it| it.results.ordered.held + it.results.ordered.sold).sum()
}

/// What one unit of a product takes: itself, and its parts.
fn needs(product: &DropProduct) -> impl Iterator<Item = (&ProductKey, u64)> {
    let parts = product.contains.iter().map(|(key, each)| (key, u64::from(*each)));
    parts.chain([(&product.product, 1)])
}
