//! The inputs and the calls of baskets, changes, returns and draws. Like a reserve, each request is
//! sent as unmarked.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Basket, Client, ProductKey, Return};
use sluice_json::views::{basket_report, order_report, with_refused_draw};
use sluice_protocol::limits::{BASKET_LINES_MAX, PRODUCT_DRAWS_MAX};
use sluice_protocol::outcome::Outcome;
use sluice_protocol::report::ReportStatus;

use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::reserve::{HoldValue, two_notes};
use super::values::{
    FlagValue, IdValue, InputValue, ListValue, NoteBase64Value, NoteValue, PeriodValue,
    ProductValue, QuantityValue, TicketValue, TraceValue, UserValue, VersionValue,
};

type ItemsValue = ListValue<ItemInput, 1, BASKET_LINES_MAX>;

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

/// A new basket, or the new items of a hold.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct BasketInput<Version, Hold> {
    /// The id of the order: a UUID of version 7, or a text such as an order number.
    pub id: IdValue,
    pub(crate) user: UserValue,
    /// Higher than that of each earlier change, also a refused one. A new basket has version 1.
    version: Version,
    /// All items of the order. Items of one product count together.
    items: ItemsValue,
    ticket: Option<TicketValue>,
    /// How long the hold lasts. Default: the shortest hold time of the products.
    hold_ms: Hold,
    note: Option<NoteValue>,
    note_base64: Option<NoteBase64Value>,
    /// Whether the units are sold at once.
    confirm: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl BasketInput<(), Option<HoldValue>> {
    pub(super) async fn reserve(&self, client: &Client) -> AdapterResult {
        self.send(client, 1, self.hold_ms.get()).await
    }
}

impl BasketInput<VersionValue<2>, ()> {
    pub(super) async fn change(&self, client: &Client) -> AdapterResult {
        self.send(client, self.version.get(), None).await
    }
}

impl<Version, Hold> BasketInput<Version, Hold> {
    async fn send(&self, client: &Client, version: u16, hold_ms: Option<u32>) -> AdapterResult {
        let note: &[u8] = match (&self.note, &self.note_base64) {
            (Some(_), Some(_)) => return Err(two_notes()),
            (Some(NoteValue(note)), None) | (None, Some(NoteBase64Value(note))) => note,
            (None, None) => &[],
        };
        let confirms = self.confirm.get() == Some(true);
        let basket = Basket::new(&self.user.0)
            .with_id(&self.id.0)
            .passed_on()
            .version(version)
            .items(self.items.0.iter().map(ItemInput::to_pair))
            .with_note(note)
            .hold_for(hold_ms.map(|ms| Duration::from_millis(ms.into())))
            .confirm_at_once(confirms);
        let basket = self.ticket.get().into_iter().fold(basket, Basket::with_ticket);
        let report = client.reserve_basket(&basket).await?.report();
        Ok(basket_report(client, basket.reservation_id(), version, confirms, report).await.into())
    }
}

/// Sold units that come back once.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ReturnInput {
    /// The id of this return: a UUID of version 7, or a text.
    id: IdValue,
    /// The id of the confirmed reservation or basket.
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
    pub(super) fn to_return(&self) -> Return {
        let request = Return::new(&self.order.0)
            .with_id(&self.id.0)
            .passed_on()
            .items(self.items.iter().flat_map(|items| &items.0).map(ItemInput::to_pair))
            .write_off(self.write_off.get() == Some(true))
            .keep_limit(self.keep_limit.get() == Some(true));
        self.user.iter().map(|user| &user.0).fold(request, Return::user)
    }
}

/// The return terms that a product gets. The others do not change.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ReturnTermsInput {
    product: ProductValue,
    /// How long after its confirm the return of an order is checked against it.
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
