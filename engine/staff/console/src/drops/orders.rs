//! Lists the orders of a drop, a round or a product. The ledger finds orders by their product, so
//! the list has one product after the other, and an order has a row for each of its products.

use std::collections::BTreeSet;
use std::time::Instant;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{
    Lookup, NamedReservation, ProductId, REASON_CHANGED, ReservationPage, ReservationState,
};
use sluice_protocol::payment::REASON_RELEASED;
use sluice_support::ItemTrail;

use super::figures::{ChosenRound, ProductFigures, ShownDrop};
use super::overview::DropName;
use super::winners::{PART_TIME, ROWS_PER_READ, as_text, has_failed};
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};

const PAGE_LEN: usize = 50;

#[derive(Deserialize)]
pub(crate) struct OrderListQuery {
    sale: Option<String>,
    round: Option<ChosenRound>,
    product: Option<String>,
    state: ListedState,
    from: Option<OrderListCursor>,
    /// The rows that the page has already. A part ends early if its search takes long.
    #[serde(default)]
    has_rows: usize,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ListedState {
    Held,
    Confirmed,
    Returned,
    Cancelled,
    Expired,
}

#[derive(Clone, Copy, Deserialize, Serialize, JsonSchema)]
struct OrderListCursor {
    #[serde(deserialize_with = "parsed", serialize_with = "as_text")]
    #[schemars(with = "String")]
    product: u64,
    row: u32,
}

#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct OrderListPart {
    rows: Vec<OrderListRow>,
    next: Option<OrderListCursor>,
    /// Whether the page is full, or the list has ended.
    is_complete: bool,
    is_drop: bool,
    /// Orders from before this time can be missing. 0 if none can.
    forgotten_before_ms: u64,
}

#[derive(Serialize, JsonSchema)]
struct OrderListRow {
    order: String,
    customer: String,
    product: String,
    units: u32,
    /// The provider's id of the payment that has bought it.
    payment: Option<String>,
    /// Such as "1 exchanged".
    remarks: Vec<String>,
    is_in_bundle: bool,
    /// When the order has ended, or its deadline.
    time_ms: u64,
}

struct OrderSearch<'a> {
    desk: &'a StaffDesk<'a>,
    query: OrderListQuery,
    shown: Option<ShownDrop>,
    part: OrderListPart,
}

pub(crate) async fn list(
    desk: &StaffDesk<'_>,
    mut query: OrderListQuery,
) -> ConsoleResult<OrderListPart> {
    let mut shown = None;
    if let Some(sale) = query.sale.take() {
        let sale = DropName { sale }.read(desk.client).await?;
        shown = Some(ShownDrop::read(desk.client, sale, query.round).await?);
    }
    let is_drop = shown.as_ref().is_some_and(ShownDrop::is_drop);
    let mut search = OrderSearch { desk, query, shown, part: OrderListPart::default() };
    let products = search.products().await?;
    let first_from =
        |id: u64| Some(OrderListCursor { product: *products.range(id..).next()?, row: 0 });
    let mut next = search.query.from.or_else(|| first_from(0));
    let started = Instant::now();
    while let Some(at) = next {
        next = match search.read_rows(at).await? {
            Some(row) => Some(OrderListCursor { row, ..at }),
            None => at.product.checked_add(1).and_then(first_from),
        };
        if search.part.is_complete || started.elapsed() > PART_TIME {
            break;
        }
    }
    search.part.is_complete |= next.is_none();
    Ok(OrderListPart { next, is_drop, ..search.part })
}

impl OrderSearch<'_> {
    /// The products that can have such orders.
    async fn products(&self) -> ConsoleResult<BTreeSet<u64>> {
        let client = self.desk.client;
        if let Some(sku) = &self.query.product {
            let unknown = || ConsoleError::not_found(format_args!("No product has the SKU {sku}."));
            return Ok([client.product(sku).await?.ok_or_else(unknown)?.id.0].into());
        }
        let shown = self
            .shown
            .as_ref()
            .ok_or_else(|| ConsoleError::invalid("Name a drop or a product."))?;
        let may_have = |it: &&ProductFigures| match self.query.state {
            ListedState::Held => it.units.held > 0,
            ListedState::Confirmed => it.units.sold + it.units.returned > 0,
            ListedState::Returned => it.units.returned > 0,
            ListedState::Cancelled | ListedState::Expired => true,
        };
        let products = shown.figures(client).await?.products;
        Ok(products
            .iter()
            .filter(|it| !it.is_capacity)
            .filter(may_have)
            .map(|it| it.id.0)
            .collect())
    }

    /// Adds rows of one product. Returns where its further rows are, if it has any.
    async fn read_rows(&mut self, at: OrderListCursor) -> ConsoleResult<Option<u32>> {
        let room =
            (PAGE_LEN - self.part.rows.len().min(PAGE_LEN)).saturating_sub(self.query.has_rows);
        let mut page = self.look_up(at, ROWS_PER_READ).await?;
        let mut wanted = page.reservations.iter().zip(0..).filter(|(it, _)| self.is_wanted(it));
        if let Some((_, fitting)) = wanted.nth(room) {
            self.part.is_complete = true;
            if fitting == 0 {
                return Ok(Some(at.row));
            }
            // Only a read that ends there has the cursor of the first row that does not fit.
            page = self.look_up(at, fitting).await?;
        }
        page.reservations.retain(|it| self.is_wanted(it));
        let trails = ItemTrail::read_all(self.desk.client, &page.reservations).await?;
        self.part.rows.extend(page.reservations.iter().zip(&trails).map(order_row));
        if !matches!(self.query.state, ListedState::Held) {
            self.part.forgotten_before_ms = page.remembers_from_ms;
        }
        Ok(page.next)
    }

    async fn look_up(&self, at: OrderListCursor, limit: u32) -> ConsoleResult<ReservationPage> {
        let state = match self.query.state {
            ListedState::Held => ReservationState::Held,
            ListedState::Confirmed | ListedState::Returned => ReservationState::Confirmed,
            ListedState::Cancelled => ReservationState::Cancelled,
            ListedState::Expired => ReservationState::Expired,
        };
        let lookup = Lookup::of_product(ProductId(at.product)).state(state).cursor(at.row);
        Ok(self.desk.client.look_up(&lookup.limit(limit)).await?.unwrap_or_default())
    }

    /// The earlier version of a changed cart is no order. A bundle stands for its parts, unless the
    /// list is that of a part. A failed payment is neither a sale nor a return.
    fn is_wanted(&self, found: &NamedReservation) -> bool {
        let round = found.texts.round();
        found.reason != REASON_CHANGED
            && !has_failed(found)
            && (self.query.product.is_some() || !found.is_drawn())
            && (found.returned > 0 || !matches!(self.query.state, ListedState::Returned))
            && self
                .shown
                .as_ref()
                .is_none_or(|it| it.covers(round) && round.is_some() == it.is_drop())
    }
}

fn order_row((found, trail): (&NamedReservation, &ItemTrail)) -> OrderListRow {
    let mut remarks = trail.remarks();
    remarks.extend((found.reason == REASON_RELEASED).then(|| "released by the buyer".to_owned()));
    OrderListRow {
        order: found.order_key().to_string(),
        customer: found.user_key().to_string(),
        product: found.product_key().to_string(),
        units: found.quantity,
        payment: found.texts.payment().map(str::to_owned),
        remarks,
        is_in_bundle: found.is_drawn(),
        time_ms: if found.ended_ms > 0 { found.ended_ms } else { found.deadline_ms },
    }
}
