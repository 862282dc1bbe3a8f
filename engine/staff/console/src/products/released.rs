//! The call `product`, with the fields that a release had. The pages use `stock` and `orders`.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Lookup, ProductId, ReservationState};

use super::listing::{AskedProduct, StockedProduct, describe, existing};
use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

const BUYERS_MAX: usize = 20;

/// The reply has the newest among this many rows. A lookup lists them in no useful order.
const ROWS_READ: u32 = 1000;

#[derive(Serialize, JsonSchema)]
pub(crate) struct ProductWithBuyers {
    #[serde(flatten)]
    stock: StockedProduct,
    carts: NewestBuyers,
    buyers: NewestBuyers,
}

#[derive(Serialize, JsonSchema)]
struct NewestBuyers {
    rows: Vec<NewestBuyer>,
    has_more: bool,
}

#[derive(Serialize, JsonSchema)]
struct NewestBuyer {
    customer: String,
    order: String,
    units: u32,
}

pub(crate) async fn product(
    desk: &StaffDesk<'_>,
    asked: AskedProduct,
) -> ConsoleResult<ProductWithBuyers> {
    let product = existing(desk, &asked.product).await?;
    let id = product.id;
    Ok(ProductWithBuyers {
        stock: describe(desk, &[product]).await?.remove(0),
        carts: newest_buyers(desk, id, ReservationState::Held).await?,
        buyers: newest_buyers(desk, id, ReservationState::Confirmed).await?,
    })
}

async fn newest_buyers(
    desk: &StaffDesk<'_>,
    product: ProductId,
    state: ReservationState,
) -> ConsoleResult<NewestBuyers> {
    let lookup = Lookup::of_product(product).state(state).limit(ROWS_READ);
    let mut page = desk.client.look_up(&lookup).await?.unwrap_or_default();
    page.reservations.sort_by_key(|row| row.sequence);
    let rows = page.reservations.iter().rev().take(BUYERS_MAX).map(|row| NewestBuyer {
        customer: row.user_key().to_string(),
        order: row.order_key().to_string(),
        units: row.quantity,
    });
    let has_more = page.next.is_some() || page.reservations.len() > BUYERS_MAX;
    Ok(NewestBuyers { rows: rows.collect(), has_more })
}
