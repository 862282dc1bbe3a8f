//! A copy of one sale, and of everything in the cluster that concerns it. A plan changes such a
//! copy, so that the rules of readiness can judge a state that does not exist yet.
//!
//! The reads are not atomic, so a concurrent change can be missed.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Debug;

use futures_util::future::try_join_all;
use ring::digest::{Context, SHA256};
use sluice_client::{
    Client, Error, KeyLimit, LinePhase, LineSettings, Opening, Product, ProductId, ProductKey,
    ProductTerms, Sale, SaleName, SaleSettings, TierTerms,
};
use sluice_protocol::limits::LINE_ABSENCE_MS_DEFAULT;
use sluice_protocol::limits::STOCK_MAX;

use crate::catalogue::read_status;
use crate::groups::{ListedGroup, read_groups};

/// The number of products whose tiers and draws are read at the same time.
const CONCURRENT_READS: usize = 64;

/// A sale with its products, its line, and the consumer groups.
#[derive(Clone, Debug)]
pub struct SaleCatalogue {
    /// If the sale does not exist, it has the defaults.
    pub(crate) sale: ListedSale,
    pub(crate) exists: bool,
    pub(crate) is_paused: bool,
    /// Sorted by kind.
    pub(crate) key_limits: Vec<KeyLimit>,
    pub(crate) line: Option<ListedLine>,
    /// `None` if the account may not list them.
    pub(crate) groups: Option<Vec<ListedGroup>>,
    pub(crate) other_sales: HashMap<SaleName, SaleSettings>,
    /// The products of the sale, those that a file names, all bundles, and what these contain.
    pub(crate) products: Vec<ListedProduct>,
    /// A product can have several keys, such as `7` and `007`.
    positions: HashMap<ProductKey, usize>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedSale {
    pub(crate) name: SaleName,
    pub(crate) settings: SaleSettings,
    pub(crate) per_user_limit: u32,
    pub(crate) has_keys: bool,
    pub(crate) now_ms: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ListedLine {
    pub(crate) settings: LineSettings,
    /// `None` if the servers know no absences.
    pub(crate) absence_ms: Option<u32>,
    pub(crate) is_off: bool,
    /// `None` if the line is only planned.
    pub(crate) phase: Option<LinePhase>,
    pub(crate) is_listed: bool,
    pub(crate) is_drawn: bool,
    pub(crate) has_beacon_value: bool,
    pub(crate) wave_ends_ms: u64,
    pub(crate) issued: u64,
}

/// The fields that [`Product`] has too mean the same.
#[derive(Clone, Debug)]
pub(crate) struct ListedProduct {
    pub(crate) key: ProductKey,
    /// `None` if the product is only planned.
    pub(crate) id: Option<ProductId>,
    pub(crate) stock: u64,
    pub(crate) held: u64,
    pub(crate) sold: u64,
    pub(crate) shortfall: u64,
    pub(crate) has_returns: bool,
    pub(crate) terms: ProductTerms,
    pub(crate) late_confirms: bool,
    /// `None` if it follows the hold time.
    pub(crate) hold_age_ms_max: Option<u32>,
    pub(crate) sale: Option<SaleName>,
    pub(crate) sale_limit: u32,
    pub(crate) sealed: bool,
    pub(crate) retired: bool,
    pub(crate) has_forgotten_buyers: bool,
    pub(crate) tiers: BTreeMap<u8, TierTerms>,
    /// The set-aside units that each tier has taken.
    pub(crate) taken: BTreeMap<u8, u64>,
    pub(crate) draws: Vec<(ProductKey, u32)>,
}

impl SaleCatalogue {
    /// Reads a sale.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read(client: &Client, sale: &Sale) -> Result<Self, Error> {
        Self::read_with(client, ListedSale::from(sale), true, &[], false).await
    }

    /// A text that changes with each term of the sale and of its products, but not with orders.
    pub fn revision(&self) -> String {
        self.revision_of(self.members())
    }

    /// Treats the products that an interrupted change has left closed as if they opened "never". So
    /// they can be written to a file, which keeps them closed. Returns them.
    pub fn take_unfinished(&mut self) -> Vec<ProductKey> {
        let mut keys = Vec::new();
        for product in self.products.iter_mut().filter(|product| product.is_unfinished()) {
            product.terms.opens_ms = Opening::Unscheduled.to_field();
            keys.push(product.key.clone());
        }
        keys
    }

    /// Each product of the sale with its held and sold units.
    pub fn ordered_units(&self) -> impl Iterator<Item = (&ProductKey, u64)> {
        self.members().map(|product| (&product.key, product.held + product.sold))
    }

    pub(crate) fn revision_of<'a>(
        &self,
        products: impl Iterator<Item = &'a ListedProduct>,
    ) -> String {
        let mut hash = Context::new(&SHA256);
        let mut add = |terms: &dyn Debug| hash.update(format!("{terms:?}").as_bytes());
        let line = self.line.map(|line| (line.settings, line.absence_ms()));
        add(&(self.exists, self.sale.settings, self.sale.per_user_limit, line));
        add(&self.key_limits);
        for it in products {
            let stock = (!it.terms.unlimited).then(|| it.total());
            add(&(
                it.id,
                it.sale,
                it.retired,
                stock,
                it.terms,
                it.late_confirms,
                &it.tiers,
                &it.draws,
            ));
        }
        hash.finish().as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Also reads the products with these keys. With `gets_draws`, bundles are about to be added.
    pub(crate) async fn read_with(
        client: &Client,
        sale: ListedSale,
        exists: bool,
        keys: &[ProductKey],
        gets_draws: bool,
    ) -> Result<Self, Error> {
        let name = sale.name.as_str();
        let groups = read_groups(client).await?;
        let key_limits = match client.key_limits(name).await {
            Err(Error::NeedsUpgrade) => Vec::new(),
            limits => limits?.unwrap_or_default(),
        };
        let mut catalogue = Self {
            sale,
            exists,
            is_paused: read_status(client, sale.name).await?.is_some_and(|it| it.pause.is_some()),
            key_limits,
            line: ListedLine::read(client, name).await?,
            groups,
            other_sales: HashMap::new(),
            products: Vec::new(),
            positions: HashMap::new(),
        };
        let mut products = client.sale_products(name).await?.unwrap_or_default();
        let mut sale_of: HashMap<_, _> = products.iter().map(|it| (it.id, sale.name)).collect();
        let named = if keys.is_empty() { Vec::new() } else { client.find_products(keys).await? };
        products.extend(named.iter().flatten());
        let has_draws = gets_draws || products.iter().any(|it| it.draws > 0 || it.is_drawn_on);
        if has_draws || products.iter().any(|it| !sale_of.contains_key(&it.id)) {
            catalogue.read_other_sales(client, &mut sale_of).await?;
        }
        // The ledger has no list of the bundles, so this reads all products.
        let mut all = client.products();
        while has_draws && let Some(product) = all.next().await? {
            products.extend((product.draws > 0 || product.is_drawn_on).then_some(product));
        }
        let mut seen = HashSet::new();
        products.retain(|product| seen.insert(product.id));
        for chunk in products.chunks(CONCURRENT_READS) {
            let read = |it| ListedProduct::read(client, it, sale_of.get(&it.id).copied());
            try_join_all(chunk.iter().map(read))
                .await?
                .into_iter()
                .for_each(|it| catalogue.put(it));
        }
        for (key, product) in keys.iter().zip(named) {
            let position = product.and_then(|it| catalogue.positions.get(&it.key()).copied());
            catalogue.positions.extend(position.map(|position| (key.clone(), position)));
        }
        Ok(catalogue)
    }

    pub(crate) fn find(&self, key: &ProductKey) -> Option<&ListedProduct> {
        self.positions.get(key).map(|position| &self.products[*position])
    }

    /// Adds a product, or replaces it. A retired product leaves its name to a newer one.
    pub(crate) fn put(&mut self, product: ListedProduct) {
        match self.positions.get(&product.key).copied() {
            Some(at) if self.products[at].id == product.id => self.products[at] = product,
            Some(_) if product.retired => self.products.push(product),
            _ => {
                self.positions.insert(product.key.clone(), self.products.len());
                self.products.push(product);
            }
        }
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &ListedProduct> + Clone {
        self.products.iter().filter(|product| product.sale == Some(self.sale.name))
    }

    async fn read_other_sales(
        &mut self,
        client: &Client,
        sale_of: &mut HashMap<ProductId, SaleName>,
    ) -> Result<(), Error> {
        let is_other = |sale: &Sale| sale.name != self.sale.name && sale.products > 0;
        let others: Vec<_> = client.sales().await?.into_iter().filter(is_other).collect();
        for sale in others {
            let products = client.sale_products(sale.name.as_str()).await?.unwrap_or_default();
            sale_of.extend(products.iter().map(|product| (product.id, sale.name)));
            self.other_sales.insert(sale.name, sale.settings);
        }
        Ok(())
    }
}

impl ListedSale {
    pub(crate) fn has_opened(&self) -> bool {
        self.settings.schedule().has_opened(self.now_ms)
    }

    pub(crate) fn has_closed(&self) -> bool {
        self.settings.schedule().has_closed(self.now_ms)
    }
}

impl From<&Sale> for ListedSale {
    fn from(sale: &Sale) -> Self {
        Self {
            name: sale.name,
            settings: sale.settings,
            per_user_limit: sale.per_user_limit,
            has_keys: !sale.keys.is_empty(),
            now_ms: sale.at.time_ms,
        }
    }
}

impl ListedLine {
    pub(crate) fn absence_ms(&self) -> u32 {
        self.absence_ms.unwrap_or(LINE_ABSENCE_MS_DEFAULT)
    }

    async fn read(client: &Client, name: &str) -> Result<Option<Self>, Error> {
        let Some(line) = client.kept_line(name).await?.map(|line| line.state) else {
            return Ok(None);
        };
        let room = client.room(name).await?;
        Ok(Some(Self {
            settings: line.settings,
            absence_ms: room.map(|room| room.absence_ms),
            is_off: room.is_some_and(|room| room.is_off()),
            phase: Some(line.phase),
            is_listed: line.root.is_some(),
            is_drawn: line.ordering_key.is_some(),
            has_beacon_value: line.beacon_value.is_some(),
            wave_ends_ms: line.wave_ends_ms,
            issued: line.issued,
        }))
    }
}

impl ListedProduct {
    /// A product without units, as the ledger would create it.
    pub(crate) fn planned(key: ProductKey) -> Self {
        Self {
            key,
            id: None,
            stock: 0,
            held: 0,
            sold: 0,
            shortfall: 0,
            has_returns: false,
            terms: ProductTerms::default(),
            late_confirms: true,
            hold_age_ms_max: None,
            sale: None,
            sale_limit: 0,
            sealed: false,
            retired: false,
            has_forgotten_buyers: false,
            tiers: BTreeMap::new(),
            taken: BTreeMap::new(),
            draws: Vec::new(),
        }
    }

    /// All units that exist, with the held and the sold ones.
    pub(crate) fn total(&self) -> u64 {
        if self.terms.unlimited { STOCK_MAX + self.sold } else { self.stock - self.shortfall }
    }

    /// The free and the held units that exist.
    pub(crate) fn unsold(&self) -> u64 {
        self.total().saturating_sub(self.sold)
    }

    /// The set-aside units that a tier has not taken, and that are still kept for it.
    pub(crate) fn kept_for(&self, tier: u8, now_ms: u64) -> u64 {
        let terms = self.tiers.get(&tier).filter(|terms| now_ms < terms.set_aside_until_ms);
        let taken = self.taken.get(&tier).copied().unwrap_or(0);
        terms.map_or(0, |terms| terms.set_aside.saturating_sub(taken))
    }

    pub(crate) fn is_unfinished(&self) -> bool {
        self.terms.schedule().opening() == Opening::Unfinished
    }

    async fn read(client: &Client, it: &Product, sale: Option<SaleName>) -> Result<Self, Error> {
        let tiers = client.tiers(it.id).await?.unwrap_or_default();
        let with_terms = tiers.iter().filter(|tier| tier.terms != TierTerms::default());
        // A node of an older release has no draws, and no request for them.
        let draws = if it.draws == 0 { None } else { client.draws(it.id).await? };
        Ok(Self {
            key: it.key(),
            id: Some(it.id),
            stock: it.stock,
            held: it.held,
            sold: it.sold,
            shortfall: it.shortfall,
            has_returns: it.returned > 0,
            terms: it.terms,
            late_confirms: it.late_confirms,
            hold_age_ms_max: it.has_own_hold_age.then_some(it.hold_age_ms_max),
            sale,
            sale_limit: it.sale_limit,
            sealed: it.sealed,
            retired: it.retired,
            has_forgotten_buyers: it.has_forgotten_buyers,
            tiers: with_terms.map(|tier| (tier.number, tier.terms)).collect(),
            taken: tiers.iter().map(|tier| (tier.number, tier.taken)).collect(),
            draws: draws.iter().flatten().map(|(source, each)| (source.key(), *each)).collect(),
        })
    }
}
