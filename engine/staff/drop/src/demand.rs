//! What a drop asks of the cluster and of the programs around it.

use std::collections::HashMap;

use sluice_client::{Client, ProductId, ProductKey, SaleName};
use sluice_protocol::drops::NO_QUOTA;

use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::error::DropError;

/// The most rounds that are counted: one each minute for a week.
const ROUNDS_MAX: usize = 7 * 24 * 60;

/// The size of a drop, and what it relies on.
#[derive(Debug)]
pub struct DropDemand {
    /// What buyers can order.
    pub products: Vec<(ProductId, ProductKey)>,
    /// The most units that it can still sell within the retention time. `None` without a limit.
    pub units: Option<u64>,
    /// The most records that one item of an order needs. It has one itself, and one for its cart.
    pub item_records: u64,
    /// Whether it has a waiting room.
    pub has_room: bool,
}

impl DropDemand {
    /// `None` if no drop has this name. The ledger frees a record after `retention_ms`.
    ///
    /// # Errors
    /// As [`DropCatalogue::read`].
    pub async fn read(
        client: &Client,
        name: SaleName,
        retention_ms: u64,
    ) -> Result<Option<Self>, DropError> {
        Ok(DropCatalogue::read(client, name).await?.map(|drop| Self::of(&drop, retention_ms)))
    }

    fn of(drop: &DropCatalogue, retention_ms: u64) -> Self {
        let rounds = most_rounds_within(drop, retention_ms);
        let units_left = |product: &CatalogueProduct| match &product.offer {
            Some(offer) => offer.quota.saturating_mul(rounds).min(product.unsold()),
            None => product.unsold(),
        };
        let left = |key: &ProductKey| drop.find(key).map_or(NO_QUOTA, units_left);
        let mut products = Vec::new();
        // Products that share their scarcest part count its units only once.
        let mut scarcest = HashMap::new();
        let mut parts_max = 0;
        for (product, _) in drop.offers().filter(|(it, _)| !it.is_capacity) {
            products.extend(product.stored.map(|stored| (stored.id, product.key.clone())));
            parts_max = parts_max.max(product.contains.len());
            let sources = product.contains.iter().map(|(part, _)| part).chain([&product.key]);
            scarcest.extend(sources.map(|it| (it, left(it))).min_by_key(|(_, units)| *units));
        }
        let own = scarcest.into_values().fold(0, u64::saturating_add);
        let own = (own < NO_QUOTA).then_some(own);
        let shared = Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0);
        Self {
            products,
            units: own.into_iter().chain(shared.map(|quota| quota * rounds)).min(),
            item_records: (2 + parts_max + drop.terms.key_limits.len()) as u64,
            has_room: drop.terms.room.is_some(),
        }
    }
}

/// The most coming rounds whose records the ledger has at once.
fn most_rounds_within(drop: &DropCatalogue, retention_ms: u64) -> u64 {
    let rounds: Vec<_> = drop.terms.calendar.rounds_from(drop.now_ms).take(ROUNDS_MAX).collect();
    let counts = rounds.iter().enumerate().map(|(nth, first)| {
        let freed_ms = first.closes_ms.saturating_add(retention_ms);
        rounds[nth..].partition_point(|round| round.opens_ms <= freed_ms)
    });
    counts.max().unwrap_or(0) as u64
}
