//! `sluice product list`.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::{Client, Product, ProductId, ProductKey};
use sluice_drop::sells_outside_drops;
use sluice_json::views::ProductJson;

use super::product_output::unknown_product;
use crate::command::input::arguments::{parse_count, parse_product_key};
use crate::command::output::{CommandError, CommandOutput, Exit, FIRST_DROP_ADVICE, printer};
use crate::command::server_client::ServerArgs;

/// The fields of a product in a list. All fields would double the memory for a million products.
const STOCK_FIELDS: [&str; 8] =
    ["product", "stock", "free", "held", "sold", "unlimited", "sealed", "retired"];

/// The text shows these only if they are not 0 for some product, and the limits only with that of
/// a stored sale.
const RARE_FIELDS: [&str; 3] = ["shortfall", "per_user_limit", "sale_limit"];

/// Arguments of `sluice product list`.
#[derive(Debug, Args)]
pub struct ProductListArgs {
    /// List products from this one on
    #[arg(long, value_name = "PRODUCT", default_value = "0", value_parser = parse_product_key)]
    first: ProductKey,
    /// Maximum number of products to list [default: all]
    #[arg(long, value_name = "N", value_parser = parse_count)]
    limit: Option<u64>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductListArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| self.list(&client).await)
    }

    async fn list(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let mut rows = Vec::new();
        let mut next = client.product_id(&self.first).await?;
        if next.is_none() {
            return Ok(unknown_product(&self.first));
        }
        let mut remaining = self.limit.unwrap_or(u64::MAX);
        while let Some(first) = next
            && remaining > 0
        {
            let page_max = u64::from(Client::PAGE_MAX).min(remaining) as u32;
            let page = client.list_products(first, page_max).await?;
            remaining -= page.len() as u64;
            next = page.last().and_then(|last| last.id.0.checked_add(1)).map(ProductId);
            rows.extend(page.iter().map(product_row));
        }
        if rows.is_empty() {
            printer::suggest(FIRST_DROP_ADVICE);
        }
        Ok(product_list(rows))
    }
}

fn product_row(product: &Product) -> Json {
    let mut view = json!(ProductJson::from(product));
    let number = product.name.and(Some("product_number"));
    let names = STOCK_FIELDS.into_iter().chain(RARE_FIELDS).chain(number);
    let sells = ("sells_outside_drops", sells_outside_drops(product).into());
    names.map(|name| (name, view[name].take())).chain([sells]).collect()
}

/// The list of rows that [`product_row`] has made.
fn product_list(rows: Vec<Json>) -> CommandOutput {
    let has = |name: &str| rows.iter().any(|row| row[name] != 0);
    let mut columns = STOCK_FIELDS.to_vec();
    columns.extend(has("shortfall").then_some("shortfall"));
    if has("sale_limit") {
        columns.extend(RARE_FIELDS[1..].iter().filter(|name| has(name)));
    }
    let is_shut = |row: &Json| row["sells_outside_drops"] == false && row["retired"] != true;
    columns.extend(rows.iter().any(is_shut).then_some("sells_outside_drops"));
    CommandOutput::list("products", rows).columns(&columns)
}
