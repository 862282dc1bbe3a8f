//! The inputs and the calls of returns, draws and whole orders. A return is sent as *unmarked*,
//! because Redis clients, HTTP clients and proxies repeat requests without saying so.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Client, ProductKey, Return};
use sluice_json::refusals::with_refused_draw;
use sluice_json::views::order_report;
use sluice_protocol::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::ReportStatus;

use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{
    FlagValue, IdValue, InputValue, ListValue, PeriodValue, ProductValue, QuantityValue,
    TraceValue, UserValue,
};

pub(super) type ItemsValue = ListValue<ItemInput, 1, BASKET_LINES_MAX>;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub(super) struct ItemInput {
    product: ProductValue,
    quantity: QuantityValue,
}

impl ItemInput {
    pub(super) fn to_pair(&self) -> (ProductKey, u32) {
        (self.product.0.clone(), self.quantity.get())
    }
}

/// Sold units that come back once.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ReturnInput {
    /// The id of this return: a UUID of version 7, or a text.
    id: IdValue,
    /// The id of the sold order.
    order: IdValue,
    /// What comes back. Default: all units that are left.
    items: Option<ItemsValue>,
    /// The buyer. A return after the return period needs this, and `items`.
    user: Option<UserValue>,
    /// Whether the units leave the stock, instead of being sold again.
    write_off: Option<FlagValue>,
    /// Whether the units still count towards the limits of the buyer.
    keep_limit: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl ReturnInput {
    pub(crate) fn own_id_and_order(&self) -> [sluice_client::ReservationId; 2] {
        [self.id.0.id(), self.order.subject()]
    }

    pub(super) fn to_return(&self) -> Return {
        let request = Return::new(&self.order.0)
            .with_id(&self.id.0)
            .items(self.items.iter().flat_map(|items| &items.0).map(ItemInput::to_pair))
            .write_off(self.write_off.get() == Some(true))
            .keep_limit(self.keep_limit.get() == Some(true));
        match &self.user {
            Some(user) => request.user(&user.0),
            None => request,
        }
    }
}

/// The return terms that a product gets. The others do not change.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ReturnTermsInput {
    product: ProductValue,
    /// How long after its sale the return of an order is checked against it.
    period_ms: Option<PeriodValue>,
    /// Whether units can come back although their order is forgotten.
    allow_unverified: Option<FlagValue>,
}

impl ReturnTermsInput {
    pub(super) async fn set(&self, client: &Client) -> AdapterResult {
        let period = self.period_ms.get().map(Duration::from_millis);
        let outcome = client.set_return_terms(&self.product.0, period, self.allow_unverified.get());
        Ok(outcome.await?.report().into())
    }
}

/// The products on which a product draws.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct DrawsInput {
    product: ProductValue,
    /// What each unit of the product also takes. Default: nothing.
    draws: Option<ListValue<ItemInput, 0, PRODUCT_DRAWS_MAX>>,
}

pub(super) async fn set_draws(client: &Client, input: &DrawsInput) -> AdapterResult {
    let draws: Vec<_> = input.draws.iter().flat_map(|it| &it.0).map(ItemInput::to_pair).collect();
    let report = client.set_draws(&input.product.0, &draws).await?.report();
    Ok(with_refused_draw(client, &input.product.0, &draws, report).await.into())
}

pub(super) async fn show_order(client: &Client, id: &IdValue) -> AdapterResult {
    let order = client.whole_order(&id.0).await?.ok_or(ReportStatus::UnknownReservation)?;
    Ok(AdapterReply::with_view(order_report(&order), ReplyView::Items((&order).into())))
}
