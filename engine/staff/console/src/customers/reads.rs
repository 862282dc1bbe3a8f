//! The pages of a customer and an order, and "can this customer buy this now?".

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_access::role::Permission;
use sluice_client::{
    Error, Lookup, ProductKey, ReservationKey, ReservationState, UserKey, new_reservation_id,
};
use sluice_support::{CustomerStory, PurchaseExplanation, PurchaseQuestion, SupportWords};

use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};
use crate::payments::{gap_in_refunds, tell_unsold};

#[derive(Deserialize)]
pub(crate) struct CustomerName {
    #[serde(deserialize_with = "parsed")]
    pub(super) customer: UserKey,
}

#[derive(Deserialize)]
pub(crate) struct OrderName {
    #[serde(deserialize_with = "parsed")]
    pub(super) order: ReservationKey,
}

#[derive(Deserialize)]
pub(crate) struct AskedPurchase {
    #[serde(deserialize_with = "parsed")]
    customer: UserKey,
    #[serde(deserialize_with = "parsed")]
    product: ProductKey,
    quantity: u32,
    tier: u8,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct CustomerPage {
    #[serde(flatten)]
    pub(super) story: CustomerStory,
    /// The number under which the ledger has the customer.
    number: String,
    is_forgotten: bool,
    /// A new order that is sent again from the same page has the same id, so it happens once.
    return_id: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct OrderOwner {
    customer: String,
    order: String,
    was_refused: bool,
}

pub(crate) async fn customer(
    desk: &StaffDesk<'_>,
    name: CustomerName,
) -> ConsoleResult<CustomerPage> {
    let zone = &desk.zone;
    let time = |ms| zone.format_seconds(ms);
    let words = SupportWords { time: &time, ban_reasons: desk.ban_reasons };
    let mut story = if desk.account.check(Permission::Support).is_ok() {
        CustomerStory::read(desk.client, &name.customer, &words).await?
    } else {
        CustomerStory::read_without_ban(desk.client, &name.customer, &words).await?
    };
    let user = desk.client.stored_user(&name.customer).await?.id();
    if let Some(index) = desk.index {
        story.add_ended_waits(desk.client, &index.ended_waits(user), &words).await?;
    }
    let gap = gap_in_refunds(desk).await?;
    let is_own = |reference, _: &str, payer| payer == Some(user) || story.has_cart_of(reference);
    story.add_payments(tell_unsold(desk, &words, is_own), gap);
    Ok(CustomerPage {
        story,
        number: user.0.to_string(),
        is_forgotten: is_forgotten(desk, &name.customer).await?,
        return_id: new_reservation_id().to_string(),
    })
}

/// Whether a name leads to orders, and none of them has it any more.
pub(super) async fn is_forgotten(desk: &StaffDesk<'_>, user: &UserKey) -> Result<bool, Error> {
    use ReservationState::{Cancelled, Confirmed, Expired, Held};
    if desk.client.stored_user(user).await?.text().is_none() {
        return Ok(false);
    }
    let mut orders = desk.client.look_up(&Lookup::of_user(user)).await?.unwrap_or_default();
    orders.reservations.retain(|it| matches!(it.state, Held | Confirmed | Cancelled | Expired));
    let is_nameless = orders.reservations.iter().all(|it| it.user_key().text().is_none());
    Ok(is_nameless && !orders.reservations.is_empty() && orders.next.is_none())
}

/// An order is shown on the page of its customer.
pub(crate) async fn order(desk: &StaffDesk<'_>, name: OrderName) -> ConsoleResult<OrderOwner> {
    let id = name.order;
    let unknown = |why| ConsoleError::not_found(format_args!("Sluice knows no order {id}. {why}."));
    let found = match desk.client.order(&id).await {
        Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => {
            return Err(unknown("It may be forgotten here, and the order system then has it"));
        }
        found => found?.ok_or_else(|| unknown("Nothing is held or sold under this number"))?,
    };
    let order = found.order_key();
    let was_refused = found.state == ReservationState::Refused;
    if found.state == ReservationState::Applied && order == id {
        return Err(unknown("This is the id of a change of the stock"));
    }
    if found.state == ReservationState::Tombstone {
        return Err(unknown("The shop has cancelled this number before it took any units"));
    }
    if was_refused && found.user.0 == 0 {
        return Err(unknown(
            "A change by staff, such as an exchange, was refused under this number",
        ));
    }
    Ok(OrderOwner { customer: found.user_key().to_string(), order: order.to_string(), was_refused })
}

pub(crate) async fn explain(
    desk: &StaffDesk<'_>,
    asked: AskedPurchase,
) -> ConsoleResult<PurchaseExplanation> {
    let AskedPurchase { customer, product, quantity, tier } = asked;
    let question = PurchaseQuestion { user: customer, product, quantity, tier };
    let zone = &desk.zone;
    let time = |ms| zone.format_seconds(ms);
    let words = SupportWords { time: &time, ban_reasons: desk.ban_reasons };
    let explanation = question.explain(desk.client, &words).await?;
    explanation.ok_or_else(|| unknown_product(&question.product))
}

fn unknown_product(product: &ProductKey) -> ConsoleError {
    ConsoleError::not_found(format_args!("Sluice has no product {product}."))
}
