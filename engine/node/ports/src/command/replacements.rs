//! The inputs and the calls of exchanges, transfers and staff orders. Like a return, they are sent
//! as unmarked.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Client, Replacement};
use sluice_json::views::replacement_report;
use sluice_protocol::outcome::Outcome;

use super::checkout::{ItemInput, ItemsValue};
use super::customers::KeysValue;
use super::reply::AdapterResult;
use super::values::{
    FlagValue, GroupValue, IdValue, InputValue, StaffReasonValue, TraceValue, UserValue,
};

/// Sold units that come back, and those that their buyer gets instead.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ExchangeInput {
    /// The id of the new order: a UUID of version 7, or a text.
    id: IdValue,
    /// The id of the sold order.
    order: IdValue,
    /// What the buyer gets instead.
    new_items: ItemsValue,
    /// What comes back. Default: all units that are left.
    items: Option<ItemsValue>,
    /// The buyer. The exchange fails if the order belongs to somebody else.
    pub(super) user: Option<UserValue>,
    /// Whether the old units leave the stock, instead of being sold again.
    write_off: Option<FlagValue>,
    /// Whether the new items may be of a drop that has closed.
    after_closing: Option<FlagValue>,
    pub(super) staff_reason: Option<StaffReasonValue>,
    pub(super) keys: Option<KeysValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl ExchangeInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let new_items = self.new_items.0.iter().map(ItemInput::to_pair);
        let request = Replacement::exchange(&self.order.0, new_items)
            .with_id(&self.id.0)
            .with_keys(KeysValue::of(self.keys.as_ref()).to_vec())
            .write_off(self.write_off.get() == Some(true))
            .after_closing(self.after_closing.get() == Some(true));
        let request = self.staff_reason.iter().fold(request, |it, reason| it.by_staff(&reason.0));
        replace(client, request, self.items.as_ref(), self.user.as_ref()).await
    }
}

/// An order that staff place for a customer.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct StaffOrderInput {
    /// The id of the order: a UUID of version 7, or a text.
    id: IdValue,
    user: UserValue,
    /// What the customer gets.
    items: ItemsValue,
    staff_reason: StaffReasonValue,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl StaffOrderInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let items = self.items.0.iter().map(ItemInput::to_pair);
        let request = Replacement::staff_order(&self.user.0, items, &self.staff_reason.0);
        replace(client, request.with_id(&self.id.0), None, None).await
    }
}

/// Sold units, and their new owner.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct TransferInput {
    /// The id of the new order: a UUID of version 7, or a text.
    id: IdValue,
    /// The id of the sold order.
    order: IdValue,
    /// The new owner.
    pub(super) to: UserValue,
    /// What the new owner gets. Default: all units that are left.
    items: Option<ItemsValue>,
    /// The giver. The transfer fails if the order belongs to somebody else.
    user: Option<UserValue>,
    /// Whether the units still count towards the limits of the giver. Default: true.
    keep_limit: Option<FlagValue>,
    #[schemars(skip)]
    pub(super) traceparent: TraceValue,
}

impl TransferInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let request = Replacement::transfer(&self.order.0, &self.to.0)
            .with_id(&self.id.0)
            .keep_limit(self.keep_limit.get() != Some(false));
        replace(client, request, self.items.as_ref(), self.user.as_ref()).await
    }
}

/// A consumer group, and whether it understands exchanges and transfers.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct AcceptExchangesInput {
    pub(super) group: GroupValue,
    /// Whether its consumers read `part_of`. Default: true.
    accepts: Option<FlagValue>,
}

impl AcceptExchangesInput {
    pub(super) async fn send(&self, client: &Client) -> AdapterResult {
        let accepts = self.accepts.get() != Some(false);
        Ok(client.accept_replacements(self.group.as_str(), accepts).await?.report().into())
    }
}

async fn replace(
    client: &Client,
    request: Replacement,
    items: Option<&ItemsValue>,
    user: Option<&UserValue>,
) -> AdapterResult {
    let items = items.iter().flat_map(|items| &items.0).map(ItemInput::to_pair);
    let request = user.iter().fold(request.items(items), |it, user| it.user(&user.0));
    let result = client.replace_order(&request).await?;
    Ok(replacement_report(client, &result).await.into())
}
