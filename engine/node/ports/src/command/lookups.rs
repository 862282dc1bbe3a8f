//! The input and the call of the lookups: the reservations of a user, and those of a product.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{Client, Lookup};
use sluice_protocol::report::ReportStatus;

use super::reply::{AdapterResult, ReplyView};
use super::values::{
    AnyCount, CountValue, InputValue, IsCsvValue, Or, ProductValue, StateValue, UserValue,
};

/// Selects a page of ordered items.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct LookupInput<User, Product, Related> {
    user: User,
    product: Product,
    state: Option<StateValue>,
    /// The field `next` of the previous page.
    cursor: Or<AnyCount, 0>,
    /// The most items to list.
    limit: Or<CountValue<1, 1000>, 100>,
    format: Option<IsCsvValue>,
    /// Only the products that share a limit for each user with this one.
    limit_of: Related,
}

pub(super) type UserLookupInput =
    LookupInput<UserValue, Option<ProductValue>, Option<ProductValue>>;

impl UserLookupInput {
    pub(super) async fn look_up(&self, client: &Client) -> AdapterResult {
        let mut lookup = Lookup::of_user(&self.user.0);
        if let Some(product) = &self.product {
            lookup = lookup.product(&product.0);
        }
        if let Some(product) = &self.limit_of {
            lookup = lookup.limit_of(&product.0);
        }
        self.page(client, lookup).await
    }
}

impl LookupInput<(), ProductValue, ()> {
    pub(super) async fn look_up(&self, client: &Client) -> AdapterResult {
        self.page(client, Lookup::of_product(&self.product.0)).await
    }
}

impl<User, Product, Related> LookupInput<User, Product, Related> {
    /// Whether the HTTP port must answer with CSV.
    pub(crate) fn wants_csv(&self) -> bool {
        self.format.get() == Some(true)
    }

    async fn page(&self, client: &Client, lookup: Lookup) -> AdapterResult {
        let lookup = lookup.state(self.state.get()).cursor(self.cursor.get());
        let page = client.look_up(&lookup.limit(self.limit.get())).await?;
        Ok(ReplyView::Reservations((&page.ok_or(ReportStatus::UnknownProduct)?).into()).into())
    }
}
