//! A copy of one revision of a drop, with its products. A plan changes such a copy, so that the
//! rules of readiness can judge a state that does not exist yet.

use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, LineView, Product, ProductId, ProductKey, SaleName};
use sluice_protocol::drops::{
    DropProduct, DropStatus, DropTerms, NO_QUOTA, OfferTerms, RoundTimes,
};

use crate::appetite::{DropAppetite, QuotaUse};
use crate::error::DropError;
use crate::groups::{ListedGroup, read_groups};
use crate::history::planned_times;
use crate::rules::{DropRules, default_terms, presale_ms};
use crate::values::ShopZone;

/// The products in one call. They share its deadline.
pub(crate) const CHUNK_LEN: usize = 4096;

/// How often a drop is read while others keep changing it.
const READS_MAX: usize = 4;

/// What the ledger needs for an offer with its part of the memo, and for a new product.
const OFFER_BYTES: u64 = 400;
const PRODUCT_BYTES: u64 = 750;

/// Enough for about 5,000 holds.
const SPARE_BYTES: u64 = 1 << 20;

/// A drop with its products, and the consumer groups.
#[derive(Clone, Debug)]
pub struct DropCatalogue {
    pub(crate) name: SaleName,
    /// `None` if neither a drop nor a sale has the name.
    pub(crate) status: Option<DropStatus>,
    /// The defaults, if there is no drop.
    pub(crate) terms: DropTerms,
    pub(crate) memo: Vec<u8>,
    pub(crate) now_ms: u64,
    pub(crate) has_keys: bool,
    pub(crate) line: Option<LineView>,
    /// The draw of the carts that wait in its present round.
    pub(crate) list_draw: Option<LineView>,
    pub(crate) waiting_carts: u32,
    /// The units in paid orders of its trials.
    pub(crate) trial_units: u64,
    /// The bytes by which the ledger may still grow. `None` without a memory limit.
    pub(crate) ledger_room_bytes: Option<u64>,
    /// `None` if the account may not list them.
    pub(crate) groups: Option<Vec<ListedGroup>>,
    /// The other drops that have not ended.
    pub(crate) others: Vec<DropAppetite>,
    /// Those that it offers, those that a file names, and what these contain.
    pub(crate) products: Vec<CatalogueProduct>,
    /// A product can have several keys, such as `7` and `007`.
    positions: HashMap<ProductKey, usize>,
    /// Finding it reads all offers, and a plan asks for it once for each. So only [`Self::put`] may
    /// change an offer.
    presale_ms: OnceLock<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct CatalogueProduct {
    pub(crate) key: ProductKey,
    /// Empty if it has none.
    pub(crate) title: String,
    /// As it was read. `None` if it is only planned.
    pub(crate) stored: Option<Product>,
    pub(crate) offer: Option<OfferTerms>,
    /// All units, with the held and the sold ones. `None` if it is unlimited.
    pub(crate) stock: Option<u64>,
    /// What the present round has sold.
    pub(crate) round_sold: u64,
    pub(crate) round_held: u64,
    /// Sorted by their SKUs.
    pub(crate) contains: Vec<(ProductKey, u32)>,
    pub(crate) is_capacity: bool,
}

impl DropCatalogue {
    /// Reads a drop. `None` if no drop has this name.
    ///
    /// # Errors
    /// The cluster does not answer, or the drop keeps changing.
    pub async fn read(client: &Client, name: SaleName) -> Result<Option<Self>, DropError> {
        if read_status(client, name).await?.is_none_or(|status| status.terms.is_none()) {
            return Ok(None);
        }
        Ok(Some(Self::read_with(client, name, None).await?).filter(|it| it.status.is_some()))
    }

    /// Gives it the times that were planned, also if staff have started or ended it by hand.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn restore_planned_times(&mut self, client: &Client) -> Result<(), Error> {
        let history = DropCalls { client, name: self.name }.history().await?;
        let calendar = &mut self.terms.calendar;
        [calendar.opens_ms, calendar.closes_ms] = planned_times(&history, calendar);
        Ok(())
    }

    /// It grows with each change of the drop.
    pub fn revision(&self) -> u64 {
        self.status.as_ref().map_or(0, |status| status.revision)
    }

    /// The zone of its shop.
    pub fn zone(&self) -> ShopZone {
        self.terms.zone.parse().unwrap_or_default()
    }

    /// For a plan, it also reads the memo and the products that the file names.
    pub(crate) async fn read_with(
        client: &Client,
        name: SaleName,
        named: Option<&[ProductKey]>,
    ) -> Result<Self, DropError> {
        let calls = DropCalls { client, name };
        for _ in 0..READS_MAX {
            let (status, at) = calls.status().await?.unzip();
            let round = status.as_ref().and_then(|it| it.round.as_ref()).map(|it| it.round);
            let mut catalogue = Self {
                name,
                terms: status
                    .as_ref()
                    .and_then(|it| it.terms.clone())
                    .unwrap_or_else(default_terms),
                status,
                memo: if named.is_some() { calls.memo().await? } else { Vec::new() },
                now_ms: at.map_or(0, |at| at.time_ms),
                has_keys: client.sale(name.as_str()).await?.is_some_and(|it| !it.keys.is_empty()),
                line: client.kept_line(name.as_str()).await?.map(|line| line.state),
                list_draw: None,
                waiting_carts: 0,
                trial_units: read_trial_units(calls).await?,
                ledger_room_bytes: calls.ledger_room_bytes().await?,
                groups: read_groups(client).await?,
                products: Vec::new(),
                others: Vec::new(),
                positions: HashMap::new(),
                presale_ms: OnceLock::new(),
            };
            if catalogue.terms.list().is_some()
                && let Some(list) = calls.lists().await?.pop()
            {
                catalogue.list_draw = list.draw.view();
                catalogue.waiting_carts = list.carts;
            }
            let listed = calls.products(round).await?;
            catalogue.read_products(client, &listed, named.unwrap_or_default()).await?;
            if !catalogue.products.is_empty() {
                catalogue.others = DropAppetite::read_others(client, name).await?;
            }
            for (key, title) in calls.titles().await? {
                if let Some(position) = catalogue.positions.get(&key) {
                    catalogue.products[*position].title = title;
                }
            }
            if calls.status().await?.map_or(0, |(it, _)| it.revision) == catalogue.revision() {
                return Ok(catalogue);
            }
        }
        Err(DropError::Refused("Somebody else keeps changing the drop. Try again.".to_owned()))
    }

    pub(crate) fn find(&self, key: &ProductKey) -> Option<&CatalogueProduct> {
        self.positions.get(key).map(|position| &self.products[*position])
    }

    /// Adds a product or replaces it, and returns its position.
    pub(crate) fn put(&mut self, product: CatalogueProduct) -> usize {
        self.presale_ms = OnceLock::new();
        let position = *self.positions.entry(product.key.clone()).or_insert(self.products.len());
        match self.products.get_mut(position) {
            Some(known) => *known = product,
            None => self.products.push(product),
        }
        position
    }

    pub(crate) fn offers(&self) -> impl Iterator<Item = (&CatalogueProduct, &OfferTerms)> {
        self.products.iter().filter_map(|product| Some((product, product.offer.as_ref()?)))
    }

    pub(crate) fn presale_ms(&self) -> u64 {
        *self.presale_ms.get_or_init(|| presale_ms(self.offers().map(|(_, offer)| offer)))
    }

    pub(crate) fn rules(&self) -> DropRules {
        DropRules::of(&self.terms, self.presale_ms())
    }

    /// The round that runs, or else the next one.
    pub(crate) fn round(&self) -> Option<RoundTimes> {
        self.terms.calendar.round_at(self.now_ms).filter(|_| !self.is_called_off())
    }

    /// Whether a round or its presale has begun.
    pub(crate) fn is_running(&self) -> bool {
        self.round().is_some_and(|round| round.start_ms(self.presale_ms()) <= self.now_ms)
    }

    /// Whether its next round has not begun.
    pub(crate) fn is_coming(&self) -> bool {
        self.round().is_some() && !self.is_running()
    }

    pub(crate) fn appetite(&self) -> DropAppetite {
        let offers = self.offers().map(|(it, offer)| {
            let used = QuotaUse { quota: offer.quota, taken: it.round_held + it.round_sold };
            (&it.key, used, &it.contains[..])
        });
        DropAppetite::new(self.status.as_ref(), &self.terms, &Vec::from_iter(offers), self.now_ms)
    }

    /// Whether the present round has sold the quota that its products share.
    pub(crate) fn is_shared_quota_sold(&self) -> bool {
        let round = self.status.as_ref().and_then(|status| status.round.as_ref());
        round.is_some_and(|it| {
            (1..=it.results.ordered.sold).contains(&self.terms.added.shared_quota)
        })
    }

    /// Whether an order system hears of the offers of each product.
    pub(crate) fn tells_of_offers(&self) -> bool {
        let tellers = || self.groups.iter().flatten().filter(|group| group.tells_of_offers());
        let mut goods = self.offers().map(|(product, _)| product).filter(|it| !it.is_capacity);
        goods.all(|product| tellers().any(|group| group.receives(product.stored.map(|it| it.id))))
    }

    pub(crate) fn has_raffle(&self) -> bool {
        self.terms.added.list.opens_lead_ms > 0
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.pause.is_some())
    }

    pub(crate) fn is_called_off(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.called_off_ms.is_some())
    }

    pub(crate) fn lacks_secret(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.lacks_secret)
    }

    /// An estimate of the memory for its offers, and for the products that are only planned.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let planned = self.products.iter().filter(|product| product.stored.is_none());
        self.offers().count() as u64 * OFFER_BYTES + planned.count() as u64 * PRODUCT_BYTES
    }

    /// Whether the ledger has no memory for a single hold.
    pub(crate) fn is_memory_full(&self) -> bool {
        self.ledger_room_bytes.is_some_and(|room| room < OFFER_BYTES)
    }

    /// Whether a few thousand holds and one more drop with these offers would fill the ledger.
    pub(crate) fn is_memory_low(&self) -> bool {
        let wanted = SPARE_BYTES + self.offers().count() as u64 * OFFER_BYTES;
        self.ledger_room_bytes.is_some_and(|room| room < wanted)
    }

    async fn read_products(
        &mut self,
        client: &Client,
        listed: &[DropProduct],
        named: &[ProductKey],
    ) -> Result<(), Error> {
        let by_id: HashMap<ProductId, _> = listed.iter().map(|it| (it.id, it)).collect();
        let parts = listed.iter().flat_map(|it| &it.contains).map(|(key, _)| key);
        let mut keys: Vec<_> =
            listed.iter().map(|it| &it.product).chain(parts).chain(named).cloned().collect();
        let mut seen = HashSet::new();
        keys.retain(|key| seen.insert(key.clone()));
        for chunk in keys.chunks(CHUNK_LEN) {
            for (key, found) in chunk.iter().zip(client.find_products(chunk).await?) {
                let Some(stored) = found else { continue };
                let product =
                    CatalogueProduct::read(client, stored, by_id.get(&stored.id).copied());
                let position = self.put(product.await?);
                self.positions.insert(key.clone(), position);
            }
        }
        Ok(())
    }
}

impl CatalogueProduct {
    pub(crate) fn planned(key: ProductKey) -> Self {
        Self {
            key,
            title: String::new(),
            stored: None,
            offer: None,
            stock: None,
            round_sold: 0,
            round_held: 0,
            contains: Vec::new(),
            is_capacity: false,
        }
    }

    /// What all drops and sales have sold of it.
    pub(crate) fn sold(&self) -> u64 {
        self.stored.map_or(0, |stored| stored.sold)
    }

    /// The free and the held units. `u64::MAX` if it is unlimited.
    pub(crate) fn unsold(&self) -> u64 {
        self.stock.map_or(u64::MAX, |stock| stock.saturating_sub(self.sold()))
    }

    /// The units that no order has.
    pub(crate) fn free(&self) -> u64 {
        self.unsold().saturating_sub(self.stored.map_or(0, |stored| stored.held))
    }

    /// The units of which a presale is a share. `None` if they are unlimited.
    pub(crate) fn presale_base(&self, quota: u64) -> Option<u64> {
        match quota {
            NO_QUOTA => self.stock.map(|_| self.unsold() + self.round_sold),
            quota => Some(quota),
        }
    }

    /// Whether its own terms let anybody buy it at this time.
    pub(crate) fn sells_alone(&self, time_ms: u64) -> bool {
        self.stored.is_some_and(|it| !it.retired && it.terms.schedule().is_open(time_ms))
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.stored.is_some_and(|stored| stored.retired)
    }

    async fn read(
        client: &Client,
        stored: Product,
        listed: Option<&DropProduct>,
    ) -> Result<Self, Error> {
        let mut contains = listed.map(|it| it.contains.clone()).unwrap_or_default();
        if listed.is_none() && stored.draws > 0 {
            let parts = client.draws(stored.id).await?.unwrap_or_default();
            contains.extend(parts.iter().map(|(part, units)| (part.key(), *units)));
        }
        contains.sort_by_key(|(key, _)| key.to_string());
        Ok(Self {
            key: stored.key(),
            title: String::new(),
            stored: Some(stored),
            offer: listed.and_then(|it| it.offer.clone()),
            stock: (!stored.terms.unlimited).then(|| stored.stock - stored.shortfall),
            round_sold: listed.map_or(0, |it| it.results.sold()),
            round_held: listed.map_or(0, |it| it.results.held()),
            contains,
            is_capacity: stored.is_capacity,
        })
    }
}

pub(crate) async fn read_status(
    client: &Client,
    name: SaleName,
) -> Result<Option<DropStatus>, Error> {
    Ok(DropCalls { client, name }.status().await?.map(|(status, _)| status))
}

pub(crate) async fn read_trial_units(calls: DropCalls<'_>) -> Result<u64, Error> {
    let rounds = calls.rounds().await?;
    Ok(rounds.iter().filter(|it| it.round.is_trial).map(|it| it.results.ordered.sold).sum())
}
