//! `sluice product tier …`: sets what a product gives to a tier of users.

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Client, ProductKey, Tier, TierTerms};

use super::product_output::as_stored;
use crate::command::input::arguments::{
    parse_product_key, parse_stock, parse_tier, parse_user_limit,
};
use crate::command::input::time::{TimeArg, now_ms, parse_duration, parse_time};
use crate::command::output::{CommandError, CommandOutput, Exit, merged, product_json};
use crate::command::server_client::ServerArgs;

/// The end of `sluice product tier set --help`.
const SET_EXAMPLES: &str = "\
The command replaces all terms of the tier. A user gets a tier with a ticket.

Examples:
  sluice product tier set 42 1 --early 1h --per-user-limit 4
  sluice product tier set 42 2 --set-aside 100 --set-aside-until +2h";

/// Manage the tiers of a product.
#[derive(Debug, Subcommand)]
pub enum TierSubcommand {
    /// Replace all terms of a tier. `sluice product show` prints them
    Set(TierSetArgs),
    /// Remove the terms of a tier. Its remaining units go to all users
    Remove(TierIdArgs),
}

impl TierSubcommand {
    pub(crate) fn run(&self) -> Exit {
        let (id, terms) = match self {
            Self::Set(args) => (&args.id, Some(args.terms())),
            Self::Remove(id) => (id, None),
        };
        id.remote.run(async |client| id.put(&client, terms).await)
    }
}

/// The arguments that name one tier of a product.
#[derive(Debug, Args)]
pub struct TierIdArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// Number of the tier, 1 to 255
    #[arg(value_parser = parse_tier)]
    tier: u8,
    #[command(flatten)]
    remote: ServerArgs,
}

impl TierIdArgs {
    /// Sets the terms, or removes the tier if there are none.
    async fn put(
        &self,
        client: &Client,
        terms: Option<TierTerms>,
    ) -> Result<CommandOutput, CommandError> {
        let outcome = client.put_tier(&self.product, self.tier, terms.unwrap_or_default()).await?;
        let product = product_json(&as_stored(client, &self.product).await);
        let report = outcome.report();
        let fields = json!({ "product": product, "tier": self.tier });
        let Some(terms) = terms else {
            return CommandOutput::of("product tier remove", fields, &report);
        };
        let output = CommandOutput::of("product tier set", fields, &report)?;
        Ok(if report.is_success { output.fields(terms_fields(&terms)) } else { output })
    }
}

/// Replace all terms of a tier.
#[derive(Debug, Args)]
#[command(
    group(
        ArgGroup::new("terms")
            .required(true)
            .multiple(true)
            .args(["early", "per_user_limit", "set_aside"])
    ),
    override_usage = "sluice product tier set <PRODUCT> <TIER> [OPTIONS]",
    after_help = SET_EXAMPLES
)]
pub struct TierSetArgs {
    /// Open the product this much earlier for the tier, such as 1h
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    early: Option<Duration>,
    /// Maximum units for each user of the tier, instead of the limit of the product
    #[arg(long, value_name = "UNITS", value_parser = parse_user_limit)]
    per_user_limit: Option<u32>,
    /// Units that only the tier may take, including those that it has already taken
    #[arg(long, value_name = "UNITS", value_parser = parse_stock, requires = "set_aside_until")]
    set_aside: Option<u64>,
    /// When the remaining set-aside units go to all users, such as +2h or 2026-11-27T21:00Z
    #[arg(long, value_name = "WHEN", value_parser = parse_release_time, requires = "set_aside")]
    set_aside_until: Option<TimeArg>,
    #[command(flatten)]
    id: TierIdArgs,
}

impl TierSetArgs {
    fn terms(&self) -> TierTerms {
        TierTerms {
            early_ms: self.early.map_or(0, |early| early.as_millis() as u64),
            per_user_limit: self.per_user_limit.unwrap_or(0),
            set_aside: self.set_aside.unwrap_or(0),
            set_aside_until_ms: self.set_aside_until.map_or(0, |when| when.resolve_ms(now_ms())),
        }
    }
}

/// Adds the tiers of a product to its output. If there are none, only the JSON format says so.
pub(crate) fn with_tiers(output: CommandOutput, tiers: &[Tier]) -> CommandOutput {
    if tiers.is_empty() {
        return output.json_only(json!({ "tiers": [] }));
    }
    let row = |tier: &Tier| {
        let units = json!({ "taken": tier.taken, "free": tier.free });
        merged([json!({ "tier": tier.number }), terms_fields(&tier.terms), units])
    };
    output.table("tiers", tiers.iter().map(row))
}

fn terms_fields(terms: &TierTerms) -> Json {
    json!({
        "early_ms": terms.early_ms,
        "per_user_limit": terms.per_user_limit,
        "set_aside": terms.set_aside,
        "set_aside_until_ms": terms.set_aside_until_ms,
    })
}

fn parse_release_time(text: &str) -> Result<TimeArg, String> {
    match parse_time(text)? {
        TimeArg::Never => Err("units are set aside until a time, for example +2h".to_owned()),
        when => Ok(when),
    }
}
