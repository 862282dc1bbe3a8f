//! The input and the call of a read for display.

use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::entrances::SaleEntrance;
use sluice_client::{Error, ProductAvailability, ProductKey};
use sluice_json::drops::AvailableJson;
use sluice_protocol::report::ReportStatus::{Unavailable, UnknownProduct};
use tokio::time::timeout;

use super::products::ProductInput;
use super::reply::{AdapterReply, AdapterResult, ReplyView};
use crate::context::AdapterContext;

/// A product.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(from = "ProductInput")]
#[schemars(with = "ProductInput")]
pub enum AvailableInput {
    /// The product of any other request.
    Product(ProductKey),
    /// The products of a `GET` or an `MGET`. `None` if no product can have this key.
    Keys(Vec<Option<ProductKey>>),
}

impl From<ProductInput> for AvailableInput {
    fn from(input: ProductInput) -> Self {
        Self::Product(input.product.0)
    }
}

impl AvailableInput {
    pub(super) async fn read(&self, context: &AdapterContext) -> AdapterResult<ReplyView> {
        Ok(match self {
            Self::Keys(products) => {
                ReplyView::Figures(context.node.stock.show(&read_figures(context, products).await?))
            }
            Self::Product(product) => {
                let figures = read_figures(context, &[Some(product.clone())]).await?;
                context.node.stock.show(&figures);
                let found = figures[0].as_ref().ok_or(UnknownProduct)?;
                ReplyView::Available(with_entrance(context, found).await?)
            }
        })
    }
}

pub(super) async fn read_figures(
    context: &AdapterContext,
    products: &[Option<ProductKey>],
) -> AdapterResult<Vec<Option<ProductAvailability>>> {
    read_in_time(context, context.node.stock.read(context.client(), products)).await
}

async fn with_entrance(
    context: &AdapterContext,
    found: &ProductAvailability,
) -> AdapterResult<AvailableJson> {
    let entrance = match found.sale {
        Some(_) => {
            read_in_time(context, context.drop_cache().entrances().get(context.client(), found))
                .await?
        }
        None => SaleEntrance::default(),
    };
    Ok(AvailableJson {
        needs_ticket: (found.for_public > 0).then_some(entrance.needs_ticket),
        room: entrance.room.map(|name| name.to_string()),
        turn_ms: entrance.turn_ms,
        ..found.into()
    })
}

async fn read_in_time<T>(
    context: &AdapterContext,
    read: impl Future<Output = Result<T, Error>>,
) -> AdapterResult<T> {
    match timeout(context.node.limits.deadline, read).await {
        Err(_) | Ok(Err(Error::Unanswered)) => Err(AdapterReply::error(
            Unavailable,
            "this node has no recent figure, because it lags or cannot reach a leader: ask another \
             node, or send the same request again",
        )),
        Ok(result) => Ok(result?),
    }
}
