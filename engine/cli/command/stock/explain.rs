//! `sluice explain`: says whether a user can buy a product now, and why not.

use clap::Args;
use serde_json::json;
use sluice_client::{ProductKey, UserKey};
use sluice_drop::ShopZone;
use sluice_support::{BanReasons, PurchaseExplanation, PurchaseQuestion, SupportWords};

use super::product_output::unknown_product;
use crate::command::input::arguments::{
    parse_product_key, parse_quantity, parse_tier, parse_user_key,
};
use crate::command::output::{CommandOutput, Exit, layout, printable, printer};
use crate::command::server_client::ServerArgs;

/// The end of `sluice explain --help`.
const EXAMPLE: &str = "\
The ledger judges the purchase by the rules of a hold, and takes nothing. The
exit code is 0 if the user can buy, and 1 if not. A limit for each card or
address is named, but not checked. It lists the carts that wait now. The console
also shows how an earlier wait has ended.

Example:
  sluice explain SNK-42 --user ann@example.com";

/// Say whether a user can buy a product now, and why not.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLE)]
pub struct ExplainArgs {
    /// Number or name of the product, such as 42 or SNK-42
    #[arg(value_parser = parse_product_key)]
    product: ProductKey,
    /// Number or name of the user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: UserKey,
    /// Number of units
    #[arg(long, value_name = "UNITS", default_value = "1", value_parser = parse_quantity)]
    quantity: u32,
    /// Answer for an item that asks for the deal, and not for a usual order
    #[arg(long)]
    deal_only: bool,
    /// Tier of the user [default: none, or that of the user's turn in the waiting room]
    #[arg(long, value_name = "TIER", value_parser = parse_tier)]
    tier: Option<u8>,
    /// Write the times in this zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    time_zone: ShopZone,
    /// Words for the reason codes of your bans, as in the setting of a node
    #[arg(
        long,
        value_name = "CODE=WORDS,…",
        env = "SLUICE_CONSOLE_BAN_REASONS",
        default_value = "off"
    )]
    ban_reasons: BanReasons,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ExplainArgs {
    pub(crate) fn run(&self) -> Exit {
        let question = PurchaseQuestion {
            user: self.user.clone(),
            product: self.product.clone(),
            quantity: self.quantity,
            tier: self.tier.unwrap_or(0),
        };
        let time = |ms| format!("{} {}", self.time_zone.format_seconds(ms), self.time_zone.name());
        let words = SupportWords { time: &time, ban_reasons: &self.ban_reasons };
        self.remote.run_lines(async |client| {
            let is_json = self.remote.is_json();
            let explanation = match self.deal_only {
                true => question.explain_deal(&client, &words).await?,
                false => question.explain(&client, &words).await?,
            };
            let Some(explanation) = explanation else {
                return Ok(printer::print_result(Ok(unknown_product(&self.product)), is_json));
            };
            let output = match explanation.can_buy {
                true => CommandOutput::success("can_buy", json!(explanation)),
                false => CommandOutput::refusal("cannot_buy", json!(explanation)),
            };
            Ok(match is_json {
                true => printer::print_result(Ok(output), true),
                false => printer::print(&self.text(&explanation), output.exit()),
            })
        })
    }

    fn text(&self, explanation: &PurchaseExplanation) -> String {
        let Self { user, quantity, product, .. } = self;
        let keys = explanation.unchecked_keys.join(" and the ");
        let verdict = match explanation.can_buy {
            true if !keys.is_empty() => {
                format!(
                    "It depends on the {keys}: the account {user} may buy {quantity} × {product} now."
                )
            }
            true => format!("Yes: {user} can buy {quantity} × {product} now."),
            false => format!("No: {user} cannot buy {quantity} × {product} now."),
        };
        let indented = |sentence: &String| format!("  {}", printable(sentence));
        let mut lines = vec![printable(verdict)];
        lines.extend(explanation.obstacles.iter().chain(&explanation.remarks).map(indented));
        lines.extend((!explanation.refusals.is_empty()).then(|| "Recent refusals:".to_owned()));
        lines.extend(explanation.refusals.iter().map(indented));
        layout::wrap(&lines.join("\n")) + "\n"
    }
}
