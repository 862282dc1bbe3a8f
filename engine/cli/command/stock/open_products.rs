//! Products that sell outside any drop or sale: the warning about them, and `sluice product close`.

use sluice_client::{Client, Opening, ProductAvailability, ProductKey, ProductPut, TermsChange};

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

/// Gives a product the times of one that a drop has created.
pub(super) async fn close(
    client: &Client,
    product: &ProductKey,
) -> Result<CommandOutput, CommandError> {
    let times = TermsChange {
        opens_ms: Some(Opening::Unscheduled.to_field()),
        closes_ms: Some(0),
        ..TermsChange::default()
    };
    let outcome =
        client.put_product_with_report(ProductPut::existing(product).terms(times)).await?;
    let product = as_stored(client, product).await;
    CommandOutput::of("product put", id_field(&product), &outcome.report())
}
