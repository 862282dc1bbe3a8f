//! Products that sell outside any drop or sale: the warning about them, and the switch.

use serde_json::json;
use sluice_client::{Client, ProductAvailability, ProductKey, ProductPut};
use sluice_drop::outside_drops;
use sluice_json::refusals::with_drop_terms;

use super::product_output::{as_stored, id_field};
use crate::command::output::{CommandError, CommandOutput, grouped, printable, printer};

/// Warns if anybody can buy some of these products now. Call it after a change that has opened
/// them. That change is certain even if this read fails.
pub(crate) async fn warn_if_open(client: &Client, products: &[ProductKey]) {
    let is_open = |it: &ProductAvailability| {
        it.sale.is_none() && it.available > 0 && it.schedule().is_open(it.at.time_ms)
    };
    let found = client.availability(products).await.unwrap_or_default();
    let open = products.iter().zip(found).filter(|(_, it)| it.as_ref().is_some_and(is_open));
    warn_of(open.map(|(key, _)| key));
}

/// Warns that anybody can buy these products, if there are any.
pub(super) fn warn_of<'a>(mut products: impl Iterator<Item = &'a ProductKey>) {
    let Some(first) = products.next().map(printable) else { return };
    let names = match products.count() {
        0 => first,
        more => format!("{first} and {} more", grouped(more as u64)),
    };
    printer::warn(&format!(
        "after this command, anybody can buy {names}. `sluice product close` stops that, and a \
         product from `sluice apply` sells only in drops"
    ));
}

/// Lets a product sell outside drops, or gives it the times of one that a drop has created.
pub(super) async fn switch(
    client: &Client,
    product: &ProductKey,
    sells: bool,
) -> Result<CommandOutput, CommandError> {
    let put = ProductPut::existing(product).terms(outside_drops(sells));
    let report = client.put_product_with_report(put).await?.report();
    let report = with_drop_terms(client, product, report).await;
    let product = as_stored(client, product).await;
    let settings = json!({ "sells_outside_drops": sells });
    CommandOutput::of_settings("product put", id_field(&product), settings, &report)
}
