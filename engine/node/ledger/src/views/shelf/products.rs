//! The state of products and sales, as net threads and queries get it.

use std::sync::Arc;

use sluice_protocol::ProductId;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::sale::{SaleName, SaleSettings};

use super::Shelf;
use crate::state::catalogue::{
    LedgerProduct, LedgerSale, NO_ROUND, ProductOffer, ProductState, ProductTiers,
};
use crate::views::demand::RequestSoFar;

/// The sequences of a restored ledger continue at the microseconds of its restore.
const SEQUENCES_PER_MS: u64 = 1000;

impl<'p> Shelf<'p> {
    /// The published state of a product.
    pub(crate) fn product_state(&self, product: ProductId) -> Option<ProductState> {
        self.stock.find(product.0).map(|slot| self.state_of(self.stock.get(slot)))
    }

    /// The state that an item meets which does not ask for the deal.
    #[inline]
    pub(crate) fn state_of(&self, product: &LedgerProduct) -> ProductState {
        self.state_in(product, product.unasked_offer())
    }

    /// The state under an offer, or under the product's own terms.
    #[inline]
    pub(crate) fn state_in(
        &self,
        product: &LedgerProduct,
        offer: Option<&ProductOffer>,
    ) -> ProductState {
        if product.is_shared() || offer.is_some_and(|offer| offer.is_shared) {
            let slot = self.stock.find(product.id).expect("the product exists");
            return self.shared_state(slot, offer, &RequestSoFar::default());
        }
        match offer {
            Some(offer) => product.state_under(offer, self.log.grace()),
            None => product.own_state(self.log.grace(), self.sale_settings(product)),
        }
    }

    /// The state of a product under its own terms, for the users of one tier.
    pub(crate) fn state_for_tier(&self, slot: u32, tier: u8) -> ProductState {
        let product = self.stock.get(slot);
        let state = product.own_state(self.log.grace(), self.sale_settings(product));
        state.for_tier(&product.tiers, tier, self.log.now_ms())
    }

    /// The settings of the product's sale, if it has one.
    #[inline]
    pub(crate) fn sale_settings(&self, product: &LedgerProduct) -> Option<SaleSettings> {
        self.sales.get(product.sale()).map(|sale| sale.settings())
    }

    /// The tiers that a new order meets, and the number of its round. That is 0 outside drops.
    pub(crate) fn selling_tiers(self, product: ProductId) -> Option<(&'p ProductTiers, u32)> {
        let product = self.stock.get(self.stock.find(product.0)?);
        Some(product.unasked_offer().map_or((&product.tiers, NO_ROUND), |it| (&it.tiers, it.round)))
    }

    /// The sale whose rules a new order of this product meets. It can be that of a drop.
    pub(crate) fn sale_of(self, product: ProductId) -> Option<&'p Arc<LedgerSale>> {
        let product = self.stock.get(self.stock.find(product.0)?);
        self.sales.get(product.unasked_offer().map_or(product.sale(), |offer| offer.sale))
    }

    /// The sale with this name.
    pub(crate) fn sale_named(self, name: SaleName) -> Option<&'p Arc<LedgerSale>> {
        self.sales.by_name(name)
    }

    /// The sale with this id.
    pub(crate) fn sale(self, id: u64) -> Option<&'p Arc<LedgerSale>> {
        self.sales.get(id)
    }

    /// Whether the product in this slot was counted after this time.
    pub(crate) fn is_counted_after(&self, slot: u32, time_ms: u64) -> bool {
        let extras = self.stock.get(slot).extras();
        self.log.rules().repeats_changes && extras.is_some_and(|it| it.counted_ms > time_ms)
    }

    /// The slot and the unsold units of each product of this run that was counted after it.
    pub(crate) fn counted_units(&self, run: &[TakeOverItem]) -> Vec<(u32, u64)> {
        let restore = self.log.restore();
        let products = &self.stock;
        let time_ms = match run[0].is_listed() {
            // Such an order has no time, but it is older than the restore.
            true => restore.missing_from_ms.max(restore.gap_end() / SEQUENCES_PER_MS),
            false => run[0].time_ms(),
        };
        let mut counted = Vec::new();
        for slot in run.iter().filter_map(|item| products.find(item.product().0)) {
            let sources = products.get(slot).components().iter().map(|(source, _)| *source);
            for slot in sources.chain([slot]).filter(|it| self.is_counted_after(*it, time_ms)) {
                let product = products.get(slot);
                counted.push((slot, product.free() + product.held() - product.shortfall()));
            }
        }
        counted
    }
}
