//! `sluice product draw`: the parts of a bundle, outside the file of a drop.

use clap::Args;
use serde_json::json;
use sluice_client::ProductKey;
use sluice_client::outcome::Outcome;
use sluice_json::refusals::with_refused_draw;

use super::items::{parse_item, with_items};
use crate::command::input::arguments::parse_product_key;
use crate::command::output::{CommandOutput, Exit, product_json};
use crate::command::server_client::ServerArgs;

/// Let each unit of a product also take units of other products.
#[derive(Debug, Args)]
pub struct ProductDrawArgs {
    /// Number or name of the product, such as CHILD or BUNDLE
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// All that one unit takes as PRODUCT=UNITS, such as CONTROLLER=2. A product alone is one unit
    #[arg(value_name = "ITEM", required_unless_present = "none", value_parser = parse_item)]
    items: Vec<(ProductKey, u32)>,
    /// Draw on no other product
    #[arg(long, conflicts_with = "items")]
    none: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductDrawArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| {
            let report = client.set_draws(&self.product, &self.items).await?.report();
            let report = with_refused_draw(&client, &self.product, &self.items, report).await;
            let fields = json!({ "product": product_json(&self.product) });
            Ok(with_items(
                CommandOutput::of("product draw", fields, &report)?,
                "draws",
                &self.items,
            ))
        })
    }
}
