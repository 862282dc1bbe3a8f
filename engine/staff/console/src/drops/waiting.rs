//! The carts that wait for the units of a drop: their sums, and the first ones of a product.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{LineView, ProductKey};
use sluice_protocol::drops::{ListDemand, ListSummary, RoundView, WaitingCartView};
use sluice_support::{explain_list_obstacle, is_list_draw};

use super::overview::DropName;
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};

#[derive(Deserialize)]
pub(crate) struct WaitingCartsQuery {
    #[serde(flatten)]
    name: DropName,
    #[serde(deserialize_with = "parsed")]
    product: ProductKey,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct WaitingFigures {
    raffle_entries: u64,
    later_entries: u64,
    offers: u64,
    /// `None` if the list has ended.
    carts: Option<u32>,
    is_full: bool,
    obstacle: Option<&'static str>,
    products: Vec<WaitingDemand>,
}

#[derive(Serialize, JsonSchema)]
struct WaitingDemand {
    product: String,
    carts: u32,
    units: u64,
    obstacle: Option<&'static str>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct WaitingCartRows {
    is_trial: bool,
    carts: Vec<WaitingCartRow>,
}

#[derive(Serialize, JsonSchema)]
struct WaitingCartRow {
    cart: String,
    customer: String,
    quantity: u32,
    ahead: Option<u64>,
}

pub(crate) async fn first_carts(
    desk: &StaffDesk<'_>,
    query: WaitingCartsQuery,
) -> ConsoleResult<WaitingCartRows> {
    let WaitingCartsQuery { name, product } = query;
    name.read(desk.client).await?;
    let unknown = || ConsoleError::not_found(format_args!("Sluice has no product {product}."));
    let id = desk.client.product(&product).await?.ok_or_else(unknown)?.id;
    let carts = desk.client.drop_calls(&name.sale)?.first_carts(id).await?;
    let row = |it: WaitingCartView| WaitingCartRow {
        cart: it.cart,
        customer: if it.user_name.is_empty() { it.user.to_string() } else { it.user_name },
        quantity: it.quantity,
        ahead: it.ahead,
    };
    let is_trial = carts.iter().any(|cart| cart.round.is_trial);
    Ok(WaitingCartRows { is_trial, carts: carts.into_iter().map(row).collect() })
}

impl WaitingFigures {
    /// `None` if the round has had no list. `open` are the lists of its drop, which have this size.
    pub(super) fn of_round(round: &RoundView, open: &[ListSummary], size: u32) -> Option<Self> {
        let mut draws = round.draws.iter().filter_map(|draw| draw.view());
        let LineView { early_joins, late_joins, issued, .. } =
            draws.rfind(|draw| is_list_draw(draw, open))?;
        let list = open.iter().find(|list| list.round == round.round);
        let common = list.and_then(|list| list.obstacle);
        let demand = |it: &ListDemand| WaitingDemand {
            product: it.product.to_string(),
            carts: it.carts,
            units: it.units,
            obstacle: it.obstacle.filter(|_| common.is_none()).map(explain_list_obstacle),
        };
        Some(Self {
            raffle_entries: early_joins,
            later_entries: late_joins,
            offers: issued,
            carts: list.map(|list| list.carts),
            is_full: list.is_some_and(|list| list.carts >= size),
            obstacle: common.map(explain_list_obstacle),
            products: list.iter().flat_map(|list| &list.products).map(demand).collect(),
        })
    }
}
