//! A stored sale goes on selling. Staff can list, show, pause, resume, end and remove it.

use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, ProductPut, Sale};
use sluice_drop::outside_drops;

use crate::command::output::{CommandError, CommandOutput, product_json};

pub(crate) const REMOVAL_RULE: &str = "This is a stored sale of an earlier release. It can be \
    removed after `sluice drop end`. Its products keep their stock and their orders, and then sell \
    only in drops.";

/// The refusal of a command that only a drop has.
pub(crate) fn not_a_drop(name: &str) -> CommandOutput {
    let hint = "This is a stored sale of an earlier release, and not a drop. You can only show, \
        pause, resume, end and remove it.";
    CommandOutput::refusal("not_a_drop", json!({ "drop": name, "hint": hint }))
}

/// Empties a sale that has ended, or returns a refusal. Each product is closed before it leaves,
/// because it would otherwise be open to everybody. So an interruption does no harm.
pub(crate) async fn take_products_out(
    client: &Client,
    sale: &Sale,
) -> Result<Option<CommandOutput>, CommandError> {
    if !sale.settings.schedule().has_closed(sale.at.time_ms) {
        return Ok(None);
    }
    let name = sale.name.as_str();
    let products = client.sale_products(name).await?.unwrap_or_default();
    for product in products.iter().filter(|product| !product.retired) {
        let close = ProductPut::existing(product.id).terms(outside_drops(false));
        let mut report = client.put_product_with_report(close).await?.report();
        if report.is_success {
            report = client.remove_sale_products(name, &[product.id]).await.remove(0)?.report();
        }
        if !report.is_success {
            let fields = json!({ "sale": name, "product": product_json(&product.key()) });
            return CommandOutput::of("drop remove", fields, &report).map(Some);
        }
    }
    Ok(None)
}
