//! Reads the products of a sale with their tiers and their draws, and works out who can buy them.

use std::collections::{HashMap, HashSet};

use futures_util::future::try_join_all;
use sluice_client::{
    Client, Error, Group, NOT_SCHEDULED, Product, ProductId, Sale, SaleName, SaleSettings, Tier,
    TierTerms,
};

/// The number of products whose tiers or draws are read at the same time.
pub(super) const CONCURRENT_READS: usize = 64;

/// A product that opens this long after its sale was parked, and is not meant to be bought.
const DISTANT_MS: u64 = 365 * 24 * 3600 * 1000;

/// What the rules for one product read.
pub(super) struct ProductFacts {
    pub(super) product: Product,
    pub(super) tiers: Vec<Tier>,
    pub(super) sources: Vec<DrawnProduct>,
    /// Whether another product of the sale draws on it. Its own times then do not matter.
    pub(super) is_source: bool,
    pub(super) settings: SaleSettings,
    pub(super) now_ms: u64,
    pub(super) sale_has_signer: bool,
    pub(super) has_group: bool,
    /// Whether a consumer group lags so much that its reserves must wait.
    pub(super) must_queue: bool,
}

/// A product on which a product of the sale draws.
pub(super) struct DrawnProduct {
    pub(super) product: Product,
    /// The units that each unit takes.
    pub(super) each: u32,
    pub(super) sale: Option<SaleName>,
    /// Whether it is in the checked sale. Otherwise no tier applies to it.
    pub(super) is_member: bool,
    tiers: Vec<Tier>,
}

impl DrawnProduct {
    /// Whether its own limit lets a user of this tier take the drawn units.
    pub(super) fn allows(&self, tier: u8) -> bool {
        let own = self.tiers.iter().find(|it| self.is_member && it.number == tier);
        let own = own.map(|it| it.terms.per_user_limit).filter(|limit| *limit > 0);
        !(1..self.each).contains(&own.unwrap_or(self.product.terms.per_user_limit))
    }

    /// Whether a user of this tier can get the drawn units before this time.
    pub(super) fn has_units(&self, tier: u8, closes_ms: u64) -> bool {
        let tier = if self.is_member { tier } else { 0 };
        units_for(&self.product, &self.tiers, tier, closes_ms) >= self.each.into()
    }
}

impl ProductFacts {
    /// When the product opens for users without a tier. `None` if the sale is not scheduled.
    pub(super) fn opens_ms(&self) -> Option<u64> {
        Some(self.product.terms.opens_ms.max(self.settings.opens_ms))
            .filter(|opens_ms| *opens_ms != NOT_SCHEDULED)
    }

    /// When the product closes. `u64::MAX` if it never does.
    pub(super) fn closes_ms(&self) -> u64 {
        end_ms(self.product.terms.closes_ms).min(end_ms(self.settings.closes_ms))
    }

    /// Whether the product's own terms leave no time in which it is open, although the sale has
    /// such a time.
    pub(super) fn is_never_open(&self) -> bool {
        let from_ms = self.sale_from_ms();
        let opens_ms = self.product.terms.opens_ms;
        from_ms < end_ms(self.settings.closes_ms) && from_ms.max(opens_ms) >= self.closes_ms()
    }

    /// Whether it opens, but more than a year after the sale.
    pub(super) fn is_parked(&self) -> bool {
        !self.is_never_open() && is_parked(&self.product, self.sale_from_ms())
    }

    /// Whether users can order it by its times.
    pub(super) fn is_offered(&self) -> bool {
        !self.is_never_open() && !self.is_parked()
    }

    /// Whether the product will still open after the sale, or close before it.
    pub(super) fn has_shorter_window(&self) -> bool {
        let closes_ms = end_ms(self.product.terms.closes_ms);
        self.product.terms.opens_ms > self.settings.opens_ms.max(self.now_ms)
            || closes_ms < end_ms(self.settings.closes_ms)
    }

    pub(super) fn tiers_with_units(&self) -> impl Iterator<Item = &TierTerms> {
        self.tiers.iter().map(|tier| &tier.terms).filter(|terms| terms.set_aside > 0)
    }

    /// The tiers whose users get different answers. 0 stands for all others.
    pub(super) fn buyer_tiers(&self) -> impl Iterator<Item = u8> {
        let tiers = self.tiers.iter().chain(self.sources.iter().flat_map(|source| &source.tiers));
        [0].into_iter().chain(tiers.filter(|_| self.sale_has_signer).map(|tier| tier.number))
    }

    /// Whether one unit takes more from the sale of this source than the sale allows a user.
    pub(super) fn exceeds_sale_limit(&self, source: &DrawnProduct) -> bool {
        let same_sale = self.sources.iter().filter(|other| other.sale == source.sale);
        let units: u64 = same_sale.map(|other| u64::from(other.each)).sum();
        (1..units).contains(&source.product.sale_limit.into())
    }

    /// Whether a new user of any tier can get one unit, now or later. Held units can return.
    pub(super) fn can_be_bought(&self) -> bool {
        let closes_ms = self.closes_ms();
        let can_buy = |tier| {
            units_for(&self.product, &self.tiers, tier, closes_ms) > 0
                && self.sources.iter().all(|it| it.allows(tier) && it.has_units(tier, closes_ms))
        };
        self.is_offered()
            && !self.sources.iter().any(|source| self.exceeds_sale_limit(source))
            && self.buyer_tiers().any(can_buy)
    }

    fn sale_from_ms(&self) -> u64 {
        start_ms(&self.settings, self.now_ms)
    }
}

/// The sale of each product of the ledger that has one.
pub(super) struct SaleMembers {
    sales: Vec<Sale>,
    positions: HashMap<ProductId, usize>,
}

impl SaleMembers {
    /// Reads nothing if the sale has no draws, because then no other sale concerns it.
    pub(super) async fn read(client: &Client, products: &[Product]) -> Result<Self, Error> {
        let mut members = Self { sales: Vec::new(), positions: HashMap::new() };
        if products.iter().any(|product| product.draws > 0 || product.is_drawn_on) {
            members.sales = client.sales().await?;
        }
        for (position, sale) in members.sales.iter().enumerate().filter(|(_, it)| it.products > 0) {
            let products = client.sale_products(sale.name.as_str()).await?.unwrap_or_default();
            members.positions.extend(products.iter().map(|product| (product.id, position)));
        }
        Ok(members)
    }

    pub(super) fn sale_of(&self, product: ProductId) -> Option<&Sale> {
        self.positions.get(&product).map(|position| &self.sales[*position])
    }
}

/// Without `groups`, the account may not list them, and no rule about them applies.
pub(super) async fn read_products(
    client: &Client,
    (sale, sale_has_signer): (&Sale, bool),
    products: &[Product],
    members: &SaleMembers,
    groups: Option<&[Group]>,
) -> Result<Vec<ProductFacts>, Error> {
    let read = async |product: &Product| -> Result<ProductFacts, Error> {
        let receives = |group: &&Group| {
            let selected = &group.settings.products;
            selected.contains(&product.id) || selected.iter().all(|id| id.0 == 0)
        };
        Ok(ProductFacts {
            product: *product,
            tiers: read_tiers(client, product.id).await?,
            sources: read_sources(client, product, sale, members).await?,
            is_source: false,
            settings: sale.settings,
            now_ms: sale.at.time_ms,
            sale_has_signer,
            has_group: groups.is_none_or(|groups| groups.iter().any(|group| receives(&group))),
            must_queue: groups.unwrap_or_default().iter().filter(receives).any(stops_reserves),
        })
    };
    let mut facts = Vec::new();
    for chunk in products.chunks(CONCURRENT_READS) {
        facts.extend(try_join_all(chunk.iter().map(&read)).await?);
    }
    let sources = facts.iter().flat_map(|it| &it.sources).map(|source| source.product.id);
    let sources: HashSet<ProductId> = sources.collect();
    facts.iter_mut().for_each(|it| it.is_source = sources.contains(&it.product.id));
    Ok(facts)
}

/// When a sale opens, but not before now.
pub(super) fn start_ms(settings: &SaleSettings, now_ms: u64) -> u64 {
    Some(settings.opens_ms).filter(|time| *time != NOT_SCHEDULED).unwrap_or(0).max(now_ms)
}

/// Converts a closing time, in which 0 means never, so that times can be compared.
pub(super) fn end_ms(closes_ms: u64) -> u64 {
    if closes_ms == 0 { u64::MAX } else { closes_ms }
}

pub(super) fn is_parked(product: &Product, sale_from_ms: u64) -> bool {
    product.terms.opens_ms > sale_from_ms.saturating_add(DISTANT_MS)
}

/// The free and the held units that exist.
pub(super) fn unsold(product: &Product) -> u64 {
    product.available() + product.held - product.shortfall
}

/// The unsold units, without those that other tiers keep until `closes_ms`.
fn units_for(product: &Product, tiers: &[Tier], tier: u8, closes_ms: u64) -> u64 {
    let is_kept = |it: &&Tier| it.number != tier && it.terms.set_aside_until_ms >= closes_ms;
    unsold(product).saturating_sub(tiers.iter().filter(is_kept).map(|it| it.free).sum())
}

fn stops_reserves(group: &Group) -> bool {
    let lag = group.last.saturating_sub(group.cursor).saturating_sub(group.acked_after_cursor);
    (1..=lag).contains(&group.settings.admission_lag_max)
}

async fn read_tiers(client: &Client, product: ProductId) -> Result<Vec<Tier>, Error> {
    let mut tiers = client.tiers(product).await?.unwrap_or_default();
    tiers.retain(|tier| tier.terms != TierTerms::default());
    Ok(tiers)
}

async fn read_sources(
    client: &Client,
    product: &Product,
    checked: &Sale,
    members: &SaleMembers,
) -> Result<Vec<DrawnProduct>, Error> {
    let mut sources = Vec::new();
    // A node of an older release has no draws, and no request for them.
    if product.draws == 0 {
        return Ok(sources);
    }
    for (product, each) in client.draws(product.id).await?.unwrap_or_default() {
        let sale = members.sale_of(product.id).map(|sale| sale.name);
        let is_member = sale == Some(checked.name);
        let tiers = read_tiers(client, product.id).await?;
        sources.push(DrawnProduct { product, each, sale, is_member, tiers });
    }
    Ok(sources)
}
