//! What a door must know about the offers of a drop. The records of its products do not have it.

use std::collections::BTreeMap;

use sluice_client::ProductId;
use sluice_protocol::drops::{DropProduct, DropStatus};

/// A limit of 0 is none.
const NO_LIMIT: u32 = u32::MAX;

#[derive(Debug, Default)]
pub(crate) struct OfferSummary {
    /// The id of the drop, and its revision.
    pub(crate) source: (u64, u64),
    pub(crate) longest_hold_ms: u32,
    /// The most units of one customer, by product and tier. Without a product, it is the highest.
    limits: BTreeMap<(Option<ProductId>, u8), u32>,
}

impl OfferSummary {
    pub(crate) fn new(status: &DropStatus, products: &[DropProduct]) -> Self {
        let or_none = |limit: u32| if limit == 0 { NO_LIMIT } else { limit };
        let of_drop = or_none(status.terms.as_ref().map_or(0, |terms| terms.limit));
        let mut summary = Self { source: (status.id, status.revision), ..Self::default() };
        for product in products {
            let Some(offer) = &product.offer else { continue };
            summary.longest_hold_ms = summary.longest_hold_ms.max(offer.hold_ms);
            let of_tiers = offer.tiers.iter().map(|(tier, terms)| (*tier, terms.limit));
            for (tier, limit) in of_tiers.filter(|it| it.1 > 0).chain([(0, offer.limit)]) {
                for key in [(Some(product.id), tier), (None, tier)] {
                    let known = summary.limits.entry(key).or_default();
                    *known = or_none(limit).min(of_drop).max(*known);
                }
            }
        }
        summary
    }

    /// The most units that a customer of this tier may have of a product, or of any. `None` if
    /// there is no limit.
    pub(crate) fn limit(&self, product: Option<ProductId>, tier: u8) -> Option<u32> {
        let limit = self.limits.get(&(product, tier)).or(self.limits.get(&(product, 0)));
        limit.copied().filter(|limit| *limit != NO_LIMIT)
    }
}
