//! Lists of items, as commands read and print them.

use serde_json::{Value as Json, json};
use sluice_client::ProductKey;

use crate::command::input::arguments::{parse_product_key, parse_quantity};
use crate::command::output::{CommandOutput, product_json};

/// Adds the items of the request to a success.
pub(super) fn with_items(
    output: CommandOutput,
    name: &'static str,
    items: &[(ProductKey, u32)],
) -> CommandOutput {
    let row = |(product, quantity): &(ProductKey, u32)| -> Json {
        json!({ "product": product_json(product), "quantity": quantity })
    };
    if output.is_success() { output.table(name, items.iter().map(row)) } else { output }
}

/// The last `=` starts the units, so a name can contain this sign too.
pub(in crate::command) fn parse_item(text: &str) -> Result<(ProductKey, u32), String> {
    let (product, units) = text.rsplit_once('=').unwrap_or((text, "1"));
    let explain = |rule| format!("{rule}; if the = belongs to the name, add =1");
    Ok((parse_product_key(product)?, parse_quantity(units).map_err(explain)?))
}
