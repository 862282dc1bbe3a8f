//! What a page shows about a product. The ledger and the net threads compute it in the same way.

use std::sync::Arc;

use sluice_protocol::ProductId;
use sluice_protocol::availability::ProductAvailability;
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::response::LedgerPosition;

use super::Shelf;
use crate::state::catalogue::{LedgerSale, ProductState, ProductTiers};

/// A product with the rules that a new order meets.
#[derive(Clone, Copy, Debug)]
pub struct ProductOnSale<'a> {
    /// Its units and its terms.
    pub state: ProductState,
    /// Its tiers, or those of its offer.
    pub tiers: Option<&'a ProductTiers>,
    /// Its sale or its drop.
    pub sale: Option<&'a LedgerSale>,
}

/// What an item meets that asks for the deal of a product.
#[derive(Clone, Debug)]
pub struct ProductDeal<'a> {
    /// Its units and its terms.
    pub state: ProductState,
    /// The tiers of its offer.
    pub tiers: ProductTiers,
    /// The number of its round.
    pub round: u32,
    /// The sale of its drop.
    pub sale: &'a Arc<LedgerSale>,
}

impl ProductOnSale<'_> {
    /// What the product itself allows. Each component must then [lower](Self::limit_bundle) it.
    pub fn availability(&self, at: LedgerPosition) -> ProductAvailability {
        let marks = self.sale.and_then(|sale| sale.marks.as_ref());
        let mut found = ProductAvailability::default();
        found.at = at;
        (found.available, found.for_public) = self.bundles(1, at.time_ms);
        found.held = self.state.held;
        (found.opens_ms, found.closes_ms) = match marks {
            Some(marks) if !marks.testers.is_empty() => {
                (self.state.opens_ms.max(marks.real_opens_ms), marks.real_closes_ms)
            }
            _ => self.state.schedule().to_fields(),
        };
        found.per_user_limit = self.state.per_user_limit;
        found.sale_limit = self.sale.map_or(0, LedgerSale::per_user_limit);
        found.sale = self.sale.map(|sale| sale.name);
        found.is_drop = marks.is_some();
        found.is_paused = self.sale.is_some_and(|sale| sale.pause.is_some());
        if found.is_paused || !found.schedule().is_open(at.time_ms) {
            found.for_public = 0;
        }
        found
    }

    /// Lowers the figures of a bundle, each unit of which takes `units` of this product.
    pub fn limit_bundle(&self, bundle: &mut ProductAvailability, units: u32) {
        let now_ms = bundle.at.time_ms;
        let (available, for_public) = self.bundles(units, now_ms);
        let drop = self.sale.filter(|sale| sale.marks.is_some() && Some(sale.name) != bundle.sale);
        let is_taken = drop.is_some_and(|drop| drop.settings().schedule().is_open(now_ms));
        bundle.available = bundle.available.min(available);
        bundle.for_public = if is_taken { 0 } else { bundle.for_public.min(for_public) };
    }

    /// How often it has `units` free: with the set-aside ones, and without them.
    fn bundles(&self, units: u32, now_ms: u64) -> (u64, u64) {
        if self.state.unlimited {
            return (STOCK_MAX, STOCK_MAX);
        }
        let public = self.tiers.map_or(self.state, |tiers| self.state.for_tier(tiers, 0, now_ms));
        (self.state.free / u64::from(units), public.free / u64::from(units))
    }
}

impl<'p> Shelf<'p> {
    /// The answer to QueryAvailability. `None` if the product does not exist.
    pub(crate) fn availability(&self, product: ProductId) -> Option<ProductAvailability> {
        let mut found = self.product_on_sale(product)?.availability(self.log.position());
        for (component, units) in self.stock.components_of(product) {
            self.product_on_sale(component)?.limit_bundle(&mut found, units);
        }
        Some(found)
    }

    /// `None` if asking changes nothing, or the product has no deal.
    pub(crate) fn separate_deal(self, id: ProductId) -> Option<ProductDeal<'p>> {
        if self.drops.is_empty() {
            return None;
        }
        let slot = self.stock.find(id.0)?;
        let product = self.stock.get(slot);
        let round = self.deal_round(slot).filter(|_| product.unasked_offer().is_none())?;
        let offer = self.offer_of_round(round, slot);
        let state = self.state_in(product, Some(&offer));
        Some(ProductDeal {
            state,
            tiers: offer.tiers.clone(),
            round,
            sale: self.sales.get(offer.sale)?,
        })
    }

    fn product_on_sale(self, product: ProductId) -> Option<ProductOnSale<'p>> {
        Some(ProductOnSale {
            state: self.product_state(product)?,
            tiers: self.selling_tiers(product).map(|(tiers, _)| tiers),
            sale: self.sale_of(product).map(AsRef::as_ref),
        })
    }
}
