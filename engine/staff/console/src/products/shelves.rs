//! Tells the editor of a drop which of its products exist, and who else sells them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{Product, ProductAvailability, ProductKey};
use sluice_drop::sells_outside_drops;

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

#[derive(Deserialize)]
pub(crate) struct ShelfQuery {
    products: Vec<String>,
    /// When the person has counted, if that was earlier.
    taken_at: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ShelfList {
    /// The products that exist.
    shelves: Vec<(String, ShelfFacts)>,
    /// The moment of a count.
    taken_ms: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
struct ShelfFacts {
    /// With the units in carts. `None` if the stock is unlimited.
    unsold: Option<u64>,
    sells_outside_drops: bool,
    /// The drop that sells it now, or next.
    next_drop: Option<String>,
}

/// The review names a SKU that cannot be read.
pub(crate) async fn read(desk: &StaffDesk<'_>, query: ShelfQuery) -> ConsoleResult<ShelfList> {
    let valid = query.products.into_iter().filter_map(|sku| Some((sku.parse().ok()?, sku)));
    let (keys, skus): (Vec<ProductKey>, Vec<_>) = valid.unzip();
    let products = desk.client.find_products(&keys).await?;
    let offers = desk.client.availability(&keys).await?;
    let shelves = skus.into_iter().zip(products).zip(offers);
    let shelves = shelves.filter_map(|((sku, product), offer)| {
        Some((sku, ShelfFacts::new(&product?, offer.as_ref())))
    });
    let shelves = shelves.collect();
    let taken_ms = Some(desk.count_moment(query.taken_at.as_deref()).await?);
    Ok(ShelfList { shelves, taken_ms })
}

impl ShelfFacts {
    fn new(product: &Product, offer: Option<&ProductAvailability>) -> Self {
        let unsold = (product.free + product.held).saturating_sub(product.shortfall);
        Self {
            unsold: (!product.terms.unlimited).then_some(unsold),
            sells_outside_drops: sells_outside_drops(product),
            next_drop: offer.and_then(|offer| Some(offer.deal?.round.drop.to_string())),
        }
    }
}
