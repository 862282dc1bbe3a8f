//! The units of a drop, of one of its rounds, or of a sale.
//!
//! A drop has results of its own, which count what customers have ordered. A sale has only the
//! counters of its products. There a bundle counts by its parts, as it does for the sale's limit.

use std::collections::{BTreeMap, HashSet};

use futures_util::future::try_join_all;
use serde::Deserialize;
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, DropPhase, DropState, Opening, Product, ProductId, ProductKey, Sale};
use sluice_protocol::DropRound;
use sluice_protocol::deal::Binding;
use sluice_protocol::drops::{
    AddedTerms, DropCalendar, DropProduct, DropStatus, DropUnits, OfferTier, RoundView,
};
use sluice_support::{front_round, read_status};

use super::bounds::{RoundBounds, quota_of};
use crate::error::ConsoleResult;

/// The number of bundles whose parts are read at the same time.
const CONCURRENT_READS: usize = 64;

/// One round of the drop that a call names.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) struct ChosenRound {
    slot_ms: u64,
    #[serde(default)]
    is_trial: bool,
}

/// The drop or the sale that a page is about.
pub(super) struct ShownDrop {
    pub(super) sale: Sale,
    /// `None` if the sale has just been removed.
    pub(super) status: Option<DropStatus>,
    /// `None` for all rounds but the trials.
    pub(super) only: Option<DropRound>,
}

pub(super) struct DropFigures {
    pub(super) products: Vec<ProductFigures>,
    /// What can still be ordered. After the end, what is left of the quotas. `None` = no limit.
    pub(super) free: Option<u64>,
    /// The same, but after the end only as far as the stock has these units now.
    pub(super) left: Option<u64>,
    /// The products of a sale that an interrupted save has left closed.
    pub(super) unfinished: usize,
}

pub(super) struct ProductFigures {
    pub(super) id: ProductId,
    pub(super) key: ProductKey,
    pub(super) units: DropUnits,
    pub(super) free: Option<u64>,
    pub(super) left: Option<u64>,
    pub(super) quota: Option<u64>,
    /// What limits the free units.
    pub(super) binds: Vec<Binding>,
    pub(super) is_capacity: bool,
    /// False if the sums have its units under other products.
    pub(super) is_summed: bool,
    /// Empty in a sale.
    pub(super) tiers: BTreeMap<u8, OfferTier>,
}

impl ShownDrop {
    pub(super) async fn read(
        client: &Client,
        sale: Sale,
        round: Option<ChosenRound>,
    ) -> ConsoleResult<Self> {
        let status = read_status(client, sale.name).await?;
        let only = round.map(|it| DropRound::new(sale.name, it.slot_ms, it.is_trial));
        Ok(Self { sale, status, only })
    }

    /// The round that runs, or else the next one, or else the last one. `None` for a sale.
    pub(super) fn present(&self) -> Option<&RoundView> {
        self.status.as_ref()?.round.as_ref()
    }

    /// For real buyers. During a trial, the sale of a drop has the times of the trial.
    pub(super) fn phase(&self) -> DropPhase {
        let schedule = self.sale.settings.schedule();
        match &self.status {
            Some(status) => DropState::new(status, schedule, self.sale.at).phase,
            None => DropPhase::Closed,
        }
    }

    pub(super) fn is_drop(&self) -> bool {
        self.present().is_some()
    }

    pub(super) fn calendar(&self) -> Option<&DropCalendar> {
        Some(&self.status.as_ref()?.terms.as_ref()?.calendar)
    }

    pub(super) fn added(&self) -> Option<&AddedTerms> {
        Some(&self.status.as_ref()?.terms.as_ref()?.added)
    }

    pub(super) fn shared_quota(&self) -> Option<u64> {
        Some(self.added()?.shared_quota).filter(|quota| *quota > 0)
    }

    pub(super) fn has_slots(&self) -> bool {
        self.calendar().is_some_and(|calendar| !calendar.slots.is_empty())
    }

    /// The start of its first round, or of the present presale.
    pub(super) fn begins_ms(&self) -> u64 {
        let Some(present) = self.present() else { return self.sale.settings.opens_ms };
        let first = self.calendar().and_then(|calendar| calendar.round_at(0));
        first.map_or(present.begins_ms, |first| first.opens_ms.min(present.begins_ms))
    }

    /// The chosen round, or else the present one.
    pub(super) fn round(&self) -> Option<DropRound> {
        Some(self.only.unwrap_or(self.present()?.round))
    }

    /// Whether that round has ended.
    pub(super) fn is_over(&self) -> bool {
        let front = self.status.as_ref().and_then(front_round);
        let mut going = front.into_iter().chain(self.present());
        self.is_drop()
            && !going
                .any(|it| Some(it.round) == self.round() && it.closes_ms > self.sale.at.time_ms)
    }

    /// Whether the figures have the units that were ordered in this round.
    pub(super) fn covers(&self, round: Option<DropRound>) -> bool {
        match self.only {
            _ if !self.is_drop() => true,
            Some(_) => round == self.only,
            None => round.is_some_and(|it| it.drop == self.sale.name && !it.is_trial),
        }
    }

    pub(super) fn calls<'a>(&self, client: &'a Client) -> DropCalls<'a> {
        DropCalls { client, name: self.sale.name }
    }

    pub(super) async fn figures(&self, client: &Client) -> ConsoleResult<DropFigures> {
        if !self.is_drop() {
            let products = client.sale_products(self.sale.name.as_str()).await?;
            return figures_of_sale(client, &products.unwrap_or_default()).await;
        }
        let products = self.calls(client).products(self.only).await?;
        let of_slot = match self.only {
            None if self.has_slots() => Some(self.calls(client).products(self.round()).await?),
            _ => None,
        };
        let of_round = of_slot.as_ref().unwrap_or(&products);
        let bounds = self.bounds(client, of_round).await?;
        let mut in_stock = None;
        if self.is_over() {
            let of_quotas = RoundBounds::of_quotas(of_round, self.shared_quota());
            in_stock.insert(of_quotas).add_stock(client).await?;
        }
        let in_stock = in_stock.as_ref().unwrap_or(&bounds);
        let row = |product: &DropProduct| ProductFigures {
            id: product.id,
            key: product.product.clone(),
            units: if product.is_capacity {
                product.results.drawn
            } else {
                product.results.ordered
            },
            free: bounds.orderable(product),
            left: in_stock.orderable(product),
            quota: quota_of(product),
            binds: bounds.bindings(product),
            is_capacity: product.is_capacity,
            is_summed: !product.is_capacity,
            tiers: product.offer.as_ref().map(|offer| offer.tiers.clone()).unwrap_or_default(),
        };
        let products = products.iter().map(row).collect();
        let [free, left] = [&bounds, in_stock].map(RoundBounds::orderable_together);
        Ok(DropFigures { products, free, left, unfinished: 0 })
    }

    async fn bounds<'a>(
        &self,
        client: &Client,
        products: &'a [DropProduct],
    ) -> ConsoleResult<RoundBounds<'a>> {
        let mut bounds = RoundBounds::of_quotas(products, self.shared_quota());
        // After the end, the stock belongs to later drops.
        if self.is_over() {
            return Ok(bounds);
        }
        bounds.add_stock(client).await?;
        let now_ms = self.sale.at.time_ms;
        match self.present().filter(|it| Some(it.round) == self.round()).zip(self.added()) {
            Some((view, _)) if view.opens_ms <= now_ms => {
                bounds.add_kept(client, view.round).await?;
            }
            Some((view, added)) if view.begins_ms <= now_ms => {
                bounds.add_presale(added.shared_presale);
            }
            _ => {}
        }
        Ok(bounds)
    }
}

impl DropFigures {
    pub(super) fn sum(&self, units: fn(&DropUnits) -> u64) -> u64 {
        self.products.iter().filter(|it| it.is_summed).map(|it| units(&it.units)).sum()
    }
}

async fn figures_of_sale(client: &Client, products: &[Product]) -> ConsoleResult<DropFigures> {
    let by_parts = bundles_of_own_parts(client, products).await?;
    let row = |product: &Product| ProductFigures {
        id: product.id,
        key: product.key(),
        units: DropUnits { held: product.held, sold: product.sold, returned: product.returned },
        free: (!product.terms.unlimited).then_some(product.free),
        left: (!product.terms.unlimited).then_some(product.free),
        quota: None,
        binds: Vec::from_iter((!product.terms.unlimited).then_some(Binding::Stock)),
        is_capacity: false,
        is_summed: !by_parts.contains(&product.id),
        tiers: BTreeMap::new(),
    };
    let on_sale = products.iter().filter(|it| !it.retired && !by_parts.contains(&it.id));
    let is_unfinished = |it: &&Product| it.terms.schedule().opening() == Opening::Unfinished;
    let free = on_sale.map(|it| (!it.terms.unlimited).then_some(it.free)).sum();
    Ok(DropFigures {
        products: products.iter().map(row).collect(),
        free,
        left: free,
        unfinished: products.iter().filter(is_unfinished).count(),
    })
}

/// The bundles among these products that contain another of them.
async fn bundles_of_own_parts(
    client: &Client,
    products: &[Product],
) -> ConsoleResult<HashSet<ProductId>> {
    let parts: HashSet<_> = products.iter().filter(|it| it.is_drawn_on).map(|it| it.id).collect();
    let bundles: Vec<_> = products.iter().filter(|it| it.draws > 0 && !parts.is_empty()).collect();
    let mut found = HashSet::new();
    for chunk in bundles.chunks(CONCURRENT_READS) {
        let contents = try_join_all(chunk.iter().map(|bundle| client.draws(bundle.id))).await?;
        for (bundle, own) in chunk.iter().zip(contents) {
            if own.iter().flatten().any(|(part, _)| parts.contains(&part.id)) {
                found.insert(bundle.id);
            }
        }
    }
    Ok(found)
}
