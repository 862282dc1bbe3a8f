//! Reads the state of the drop or the sale that sells a product.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, ProductId, SaleName, UserId};
use sluice_protocol::drops::{DropStatus, RoundView};
use sluice_protocol::staff::PurchaseItem;

/// The state of a drop, or the pause of a sale. `None` if the name is unknown.
///
/// # Errors
/// The cluster does not answer.
pub async fn read_status(client: &Client, name: SaleName) -> Result<Option<DropStatus>, Error> {
    if !name.is_valid() {
        return Ok(None);
    }
    Ok(DropCalls { client, name }.status().await?.map(|(status, _)| status))
}

/// The drop or the sale whose terms a new order of a product meets, or [`SaleName::NONE`].
///
/// # Errors
/// The cluster does not answer.
pub async fn selling_sale(client: &Client, product: ProductId) -> Result<SaleName, Error> {
    Ok(client.judge_purchase(PurchaseItem::new(product, UserId(1), 1, 0)).await?.sale)
}

/// The round that new orders join. `None` if the sale is no drop.
pub fn front_round(status: &DropStatus) -> Option<&RoundView> {
    status.trial.as_ref().or(status.round.as_ref())
}
