//! Reads products with their units, and with the terms that a new order meets.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{
    DropPhase, Error, Product, ProductAvailability, ProductId, ProductKey, Selling,
};
use sluice_drop::{read_bindings, sells_outside_drops};

use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};
use crate::index::{NameKind, StaffIndex};
use crate::state::ShownState;

const PAGE_LEN: usize = 25;

/// The most products that a text finds by their SKUs, and by their titles.
const FOUND_MAX: usize = 500;

#[derive(Deserialize)]
pub(crate) struct ProductListQuery {
    #[serde(default)]
    text: String,
    from: Option<ProductCursor>,
}

#[derive(Deserialize)]
pub(crate) struct AskedProduct {
    #[serde(deserialize_with = "parsed")]
    product: ProductKey,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
struct ProductCursor {
    /// The place among the busiest products, or among those that a text has found.
    rank: usize,
    /// The number of the first other product.
    number: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ProductListPage {
    products: Vec<StockedProduct>,
    next: Option<ProductCursor>,
    /// Whether the text may match products that no page lists.
    is_partial: bool,
    totals: ShopTotals,
}

/// All products, and the units of those with a limited stock. They can be a moment old.
#[derive(Serialize, JsonSchema)]
struct ShopTotals {
    products: u64,
    free: u64,
    held: u64,
    sold: u64,
}

impl ShopTotals {
    fn read(desk: &StaffDesk<'_>) -> Self {
        let all = desk.metrics.totals.get();
        Self { products: all.products, free: all.free, held: all.held, sold: all.sold }
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct StockedProduct {
    product: String,
    title: Option<String>,
    /// Changes name the number, because a name can pass to another product.
    number: String,
    state: ShownState,
    /// `None` if the stock is unlimited.
    free: Option<u64>,
    held: u64,
    sold: u64,
    shortfall: u64,
    /// The drop or the sale whose terms apply.
    sale: Option<String>,
    is_in_drop: bool,
    opens_ms: Option<u64>,
    closes_ms: Option<u64>,
    /// The most units for one customer, and what all products of the drop allow together.
    limit: Option<u32>,
    sale_limit: u32,
    /// The two terms of the product itself, which a drop replaces.
    own_limit: u32,
    own_hold_ms: u32,
    counted_ms: Option<u64>,
    is_bundle: bool,
    is_sealed: bool,
    sells_outside_drops: bool,
    /// What an item can have that does not ask for the deal. `None` if nothing limits it.
    available: Option<u64>,
    /// What limits these units. Only the page of one product has it.
    binds: Vec<&'static str>,
    deal: Option<ShownDeal>,
}

/// The running or next deal.
#[derive(Serialize, JsonSchema)]
struct ShownDeal {
    drop: String,
    state: ShownState,
    left: Option<u64>,
    limit: Option<u32>,
    has_usual_orders: bool,
}

pub(crate) async fn list(
    desk: &StaffDesk<'_>,
    query: ProductListQuery,
) -> ConsoleResult<ProductListPage> {
    let from = query.from.unwrap_or_default();
    match query.text.trim() {
        "" => list_all(desk, from).await,
        text => list_matching(desk, text, from.rank).await,
    }
}

pub(crate) async fn read(
    desk: &StaffDesk<'_>,
    asked: AskedProduct,
) -> ConsoleResult<StockedProduct> {
    let product = existing(desk, &asked.product).await?;
    let mut shown = describe(desk, &[product]).await?.remove(0);
    if shown.available.is_some_and(|units| units == 0 || Some(units) != shown.free) {
        let bindings = read_bindings(desk.client, &asked.product).await?;
        shown.binds = bindings.iter().map(|binding| binding.name()).collect();
    }
    Ok(shown)
}

pub(super) async fn existing(desk: &StaffDesk<'_>, key: &ProductKey) -> ConsoleResult<Product> {
    let unknown = || ConsoleError::not_found(format_args!("Sluice has no product {key}."));
    desk.client.product(key).await?.ok_or_else(unknown)
}

/// The busiest products come first. The others follow in the order of their numbers, so the cost of
/// a page does not depend on the number of products.
async fn list_all(desk: &StaffDesk<'_>, from: ProductCursor) -> ConsoleResult<ProductListPage> {
    let busiest: Vec<_> = desk.metrics.totals.get().busiest.ids().collect();
    let first = from.number.as_deref().map_or(Ok(0), str::parse).map_err(ConsoleError::invalid)?;
    let ranked = busiest.iter().skip(from.rank).take(PAGE_LEN);
    let ranked: Vec<_> = ranked.map(|id| ProductKey::from(*id)).collect();
    let mut products = read_each(desk, &ranked).await?;
    let limit = (PAGE_LEN + busiest.len() + 1) as u32;
    let others = desk.client.list_products(ProductId(first), limit).await?;
    let mut others = others.into_iter().filter(|product| !busiest.contains(&product.id));
    products.extend(others.by_ref().take(PAGE_LEN - ranked.len()));
    let rank = from.rank + ranked.len();
    let number = others.next().map(|product| product.id.0.to_string());
    let next = (rank < busiest.len() || number.is_some()).then_some(ProductCursor { rank, number });
    Ok(ProductListPage {
        products: describe(desk, &products).await?,
        next,
        is_partial: false,
        totals: ShopTotals::read(desk),
    })
}

async fn list_matching(
    desk: &StaffDesk<'_>,
    text: &str,
    rank: usize,
) -> ConsoleResult<ProductListPage> {
    let indexed = desk.index.map(StaffIndex::names).unwrap_or_default();
    let shelf = indexed.shelf(NameKind::Product);
    let by_sku = shelf.find(text, FOUND_MAX);
    let by_title = desk.titles().await?.find(text, FOUND_MAX);
    let is_cut = by_sku.len().max(by_title.len()) >= FOUND_MAX;
    let is_partial = is_cut || desk.index.is_none() || shelf.has_forgotten();
    let mut keys = Vec::from_iter(exact_match(desk, text).await?);
    for key in by_sku.iter().filter_map(|sku| sku.parse().ok()).chain(by_title) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    let shown: Vec<_> = keys.iter().skip(rank).take(PAGE_LEN).cloned().collect();
    let rank = rank + shown.len();
    let next = (rank < keys.len()).then_some(ProductCursor { rank, number: None });
    let products = describe(desk, &read_each(desk, &shown).await?).await?;
    Ok(ProductListPage { products, next, is_partial, totals: ShopTotals::read(desk) })
}

/// The ledger finds a whole SKU even while the index lags or is off.
pub(crate) async fn exact_match(
    desk: &StaffDesk<'_>,
    text: &str,
) -> Result<Option<ProductKey>, Error> {
    let Ok(key) = text.parse::<ProductKey>() else { return Ok(None) };
    match desk.client.product(key).await {
        Err(Error::InvalidSetting { .. }) => Ok(None),
        found => Ok(found?.map(|product| product.key())),
    }
}

async fn read_each(desk: &StaffDesk<'_>, keys: &[ProductKey]) -> ConsoleResult<Vec<Product>> {
    Ok(desk.client.find_products(keys).await?.into_iter().flatten().collect())
}

async fn describe(
    desk: &StaffDesk<'_>,
    products: &[Product],
) -> ConsoleResult<Vec<StockedProduct>> {
    let keys: Vec<_> = products.iter().map(|product| ProductKey::from(product.id)).collect();
    let offers = desk.client.availability(&keys).await?;
    let titles = desk.titles().await?;
    let described = products.iter().zip(offers).map(|(product, offer)| {
        StockedProduct::new(product, titles.of(&product.key()), offer.as_ref())
    });
    Ok(described.collect())
}

impl StockedProduct {
    fn new(product: &Product, title: Option<String>, offer: Option<&ProductAvailability>) -> Self {
        let schedule = offer.map_or(product.terms.schedule(), ProductAvailability::schedule);
        let selling = offer.map(Selling::of);
        Self {
            product: product.key().to_string(),
            title,
            number: product.id.0.to_string(),
            state: state_of(product, offer),
            free: (!product.terms.unlimited).then_some(product.free),
            held: product.held,
            sold: product.sold,
            shortfall: product.shortfall,
            sale: offer.and_then(|offer| offer.sale).map(|name| name.to_string()),
            is_in_drop: offer.is_some_and(|offer| offer.is_drop),
            opens_ms: schedule.opening().time_ms(),
            closes_ms: schedule.closing_ms(),
            limit: selling.and_then(|it| it.limit),
            sale_limit: offer.map_or(product.sale_limit, |offer| offer.sale_limit),
            own_limit: product.terms.per_user_limit,
            own_hold_ms: product.terms.hold_ms,
            counted_ms: Some(product.counted_ms).filter(|ms| *ms > 0),
            is_bundle: product.draws > 0,
            is_sealed: product.sealed,
            sells_outside_drops: sells_outside_drops(product),
            available: selling.and_then(|it| it.left),
            binds: Vec::new(),
            deal: offer.and_then(shown_deal),
        }
    }
}

fn shown_deal(offer: &ProductAvailability) -> Option<ShownDeal> {
    let deal = offer.deal?;
    let Selling { phase, left, held, limit, .. } =
        Selling::of_deal(offer).unwrap_or_else(|| Selling::of(offer));
    let state = match phase {
        DropPhase::Open if left == Some(0) && held > 0 => ShownState::InCarts,
        DropPhase::Open if left == Some(0) => ShownState::SoldOut,
        phase => phase.into(),
    };
    let drop = deal.round.drop.to_string();
    Some(ShownDeal { drop, state, left, limit, has_usual_orders: deal.has_usual_orders })
}

fn state_of(product: &Product, offer: Option<&ProductAvailability>) -> ShownState {
    let has_stock = product.available() > 0 && product.draws == 0;
    let has_quota =
        offer.is_some_and(|it| it.is_drop && it.deal.is_none_or(|deal| deal.quota.is_some()));
    match offer.map(Selling::of).map(|it| (it.phase, it.left)) {
        _ if product.retired => ShownState::Retired,
        _ if product.is_capacity => ShownState::Capacity,
        None | Some((DropPhase::Closed | DropPhase::Unscheduled, _)) => ShownState::OffSale,
        Some((DropPhase::Open, Some(0))) if has_stock && has_quota => ShownState::QuotaTaken,
        Some((DropPhase::Open, Some(0))) if has_stock => ShownState::Kept,
        Some((DropPhase::Open, Some(0))) if product.held > 0 => ShownState::InCarts,
        Some((DropPhase::Open, Some(0))) if product.sold > 0 => ShownState::SoldOut,
        Some((DropPhase::Open, Some(0))) => ShownState::NoStock,
        Some((phase, _)) => phase.into(),
    }
}
