//! `sluice product returns`: shows and changes how long the returns of a product are checked.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, ProductKey};
use sluice_json::views::ReturnTermsJson;
use sluice_protocol::report::{ReportStatus, success};

use crate::command::input::arguments::parse_product_key;
use crate::command::input::time::parse_duration;
use crate::command::output::{CommandError, CommandOutput, Exit, product_json};
use crate::command::server_client::ServerArgs;

const COMMAND: &str = "product returns";

const SOME_UNVERIFIABLE: &str = "The orders of the unverifiable units are forgotten. A longer \
    period does not bring them back.";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum UnverifiedReturns {
    Allow,
    Forbid,
}

/// Show or change how long the returns of a product are checked against their orders.
#[derive(Debug, Args)]
pub struct ProductReturnsArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// Remember each order for this time after its payment, such as 45d. A new product has 90d
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    period: Option<Duration>,
    /// Whether units can come back although their order is forgotten. A new product allows it
    #[arg(long, value_name = "CHOICE")]
    unverified: Option<UnverifiedReturns>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductReturnsArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_repeatable(async |client| self.change_and_show(&client).await)
    }

    async fn change_and_show(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let request = json!({ "product": product_json(&self.product) });
        if self.period.is_some() || self.unverified.is_some() {
            let allows = self.unverified.map(|choice| choice == UnverifiedReturns::Allow);
            let report =
                client.set_return_terms(&self.product, self.period, allows).await?.report();
            if !report.is_success {
                return CommandOutput::of(COMMAND, request, &report);
            }
        }
        let Some(terms) = client.return_terms(&self.product).await? else {
            return Ok(CommandOutput::missing(ReportStatus::UnknownProduct, request));
        };
        let output =
            CommandOutput::of(COMMAND, request, &success(ReportStatus::Done).at(terms.at))?;
        let output = output.fields(json!(ReturnTermsJson::from(&terms)));
        Ok(output.note_if(terms.unverifiable_units > 0, SOME_UNVERIFIABLE))
    }
}
