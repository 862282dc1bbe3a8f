//! What a drop or a sale asks of the cluster and of the programs around it.

use std::collections::HashMap;

use sluice_client::{Client, ProductId, ProductKey, Sale};
use sluice_protocol::drops::NO_QUOTA;

use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::error::DropError;
use crate::sale::SaleCatalogue;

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

/// A product on offer.
struct OfferedProduct<'a> {
    id: Option<ProductId>,
    key: &'a ProductKey,
    parts: &'a [(ProductKey, u32)],
}

impl DropDemand {
    /// Reads a drop, or any other sale. The ledger frees a record after `retention_ms`.
    ///
    /// # Errors
    /// As [`DropCatalogue::read`].
    pub async fn read(client: &Client, sale: &Sale, retention_ms: u64) -> Result<Self, DropError> {
        Ok(match DropCatalogue::read(client, sale.name).await? {
            Some(drop) => Self::of_drop(&drop, retention_ms),
            None => Self::of_sale(&SaleCatalogue::read(client, sale).await?),
        })
    }

    fn of_drop(drop: &DropCatalogue, retention_ms: u64) -> Self {
        let products = drop.offers().map(|(product, _)| product).filter(|it| !it.is_capacity);
        let offered = products.map(|it| OfferedProduct {
            id: it.stored.map(|stored| stored.id),
            key: &it.key,
            parts: &it.contains,
        });
        let rounds = most_rounds_within(drop, retention_ms);
        let units_left = |product: &CatalogueProduct| match &product.offer {
            Some(offer) => offer.quota.saturating_mul(rounds).min(product.unsold()),
            None => product.unsold(),
        };
        let left = |key: &ProductKey| drop.find(key).map_or(NO_QUOTA, units_left);
        let demand = Self::new(offered, left, drop.terms.key_limits.len());
        let shared = Some(drop.terms.added.shared_quota).filter(|quota| *quota > 0);
        let units = demand.units.into_iter().chain(shared.map(|quota| quota * rounds)).min();
        Self { has_room: drop.terms.room.is_some(), units, ..demand }
    }

    fn of_sale(sale: &SaleCatalogue) -> Self {
        let offered =
            sale.members().map(|it| OfferedProduct { id: it.id, key: &it.key, parts: &it.draws });
        let left = |key: &ProductKey| sale.find(key).map_or(NO_QUOTA, |it| it.unsold());
        Self { has_room: sale.line.is_some(), ..Self::new(offered, left, sale.key_limits.len()) }
    }

    /// Products that share their scarcest part count its units only once.
    fn new<'a>(
        offered: impl Iterator<Item = OfferedProduct<'a>>,
        left: impl Fn(&ProductKey) -> u64,
        key_limits: usize,
    ) -> Self {
        let mut products = Vec::new();
        let mut scarcest = HashMap::new();
        let mut parts_max = 0;
        for OfferedProduct { id, key, parts } in offered {
            products.extend(id.map(|id| (id, key.clone())));
            parts_max = parts_max.max(parts.len());
            let sources = parts.iter().map(|(part, _)| part).chain([key]);
            scarcest.extend(sources.map(|it| (it, left(it))).min_by_key(|(_, units)| *units));
        }
        let units = scarcest.into_values().fold(0, u64::saturating_add);
        Self {
            products,
            units: (units < NO_QUOTA).then_some(units),
            item_records: (2 + parts_max + key_limits) as u64,
            has_room: false,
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
