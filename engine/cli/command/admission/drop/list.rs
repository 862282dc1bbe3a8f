//! `sluice drop list`.

use clap::Args;
use futures_util::future::try_join_all;
use serde_json::{Value as Json, json};
use sluice_client::{Client, Sale};
use sluice_json::views::{RateJson, SaleJson};

use super::state::{state_fields, state_of_sale};
use crate::command::output::{
    CommandError, CommandOutput, Exit, FIRST_DROP_ADVICE, merged, printer,
};
use crate::command::server_client::ServerArgs;

/// Arguments of `sluice drop list`.
#[derive(Debug, Args)]
pub struct DropListArgs {
    #[command(flatten)]
    remote: ServerArgs,
}

impl DropListArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run(async |client| list(&client).await)
    }
}

async fn list(client: &Client) -> Result<CommandOutput, CommandError> {
    let drops = client.sales().await?;
    if drops.is_empty() {
        printer::suggest(FIRST_DROP_ADVICE);
    }
    let states = try_join_all(drops.iter().map(|drop| state_of_sale(client, drop))).await?;
    let rows = drops.iter().zip(states).filter_map(|(drop, found)| {
        let (is_drop, state) = found?;
        Some(merged([state_fields(is_drop, &state), settings_fields(drop)]))
    });
    // A line has space for only one time.
    let columns = ["sale", "kind", "state", "product_count", "keys", "opens_ms"];
    Ok(CommandOutput::list("drops", rows).columns(&columns))
}

/// A row has the number of keys in place of their list.
fn settings_fields(drop: &Sale) -> Json {
    let settings = &drop.settings;
    let own = json!({
        "opens_ms": settings.opens_ms,
        "closes_ms": settings.closes_ms,
        "tickets": if settings.requires_ticket { "required" } else { "optional" },
        "user_rate": RateJson::from(&settings.user_rate),
        "sale_rate": RateJson::from(&settings.sale_rate),
        "keys": drop.keys.len(),
    });
    merged([json!(SaleJson::from(drop)), own])
}
