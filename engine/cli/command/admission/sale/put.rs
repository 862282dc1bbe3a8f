//! `sluice sale put`: creates a sale, or changes the settings that the command names.

use clap::{Args, ValueEnum};
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Opening, RateLimit, SaleChange};
use sluice_input::{parse_burst, parse_rate};

use super::{SaleNameArgs, settings_fields};
use crate::command::input::file::usage_error;
use crate::command::input::time::{TimeArg, now_ms, parse_time};
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The end of `sluice sale put --help`.
const PUT_EXAMPLES: &str = "\
A drop has these settings in its file: see `sluice apply --help`.

Settings that are not given stay unchanged. A new sale gets the defaults.

Examples:
  sluice sale put drop --tickets required --user-rate 5/s
  sluice sale put drop --opens 2026-11-27T20:00Z --closes 2026-11-27T22:00Z
  sluice sale put drop --user-rate 100/min --user-burst 10 --sale-rate none";

/// Whether a reserve request needs a ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TicketRule {
    Required,
    Optional,
}

/// Create a sale, or change the settings of an existing one.
#[derive(Debug, Args)]
#[command(after_help = PUT_EXAMPLES)]
pub struct SalePutArgs {
    /// When the sale opens, such as +10m or 2026-11-27T20:00Z. With `never`, it is not open until
    /// `sluice sale open` [default: never]
    #[arg(long, value_name = "WHEN", value_parser = parse_time)]
    opens: Option<TimeArg>,
    /// When the sale closes, such as +2h. With `never`, it does not close [default: never]
    #[arg(long, value_name = "WHEN", value_parser = parse_time)]
    closes: Option<TimeArg>,
    /// Whether a request without a ticket is refused [default: optional]
    #[arg(long, value_name = "RULE")]
    tickets: Option<TicketRule>,
    /// Limit the reserve requests of each user, such as 5/s, 100/min or 3/10m [default: none]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    user_rate: Option<RateLimit>,
    /// Requests that one user may send at once [default: the number in --user-rate]
    #[arg(long, value_name = "N", value_parser = parse_burst, requires = "user_rate")]
    user_burst: Option<u32>,
    /// Limit the reserve requests of all users together, such as 2000/s [default: none]
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    sale_rate: Option<RateLimit>,
    /// Requests that all users together may send at once [default: the number in --sale-rate]
    #[arg(long, value_name = "N", value_parser = parse_burst, requires = "sale_rate")]
    sale_burst: Option<u32>,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl SalePutArgs {
    pub(super) fn run(&self) -> Exit {
        self.sale
            .remote
            .run_with(self.change(now_ms()), async |client, change| self.put(&client, change).await)
    }

    /// Returns the settings that were given on the command line.
    fn change(&self, now_ms: u64) -> Result<SaleChange, CommandError> {
        let opens_ms = |when| match when {
            TimeArg::Never => Opening::Unscheduled.to_field(),
            when => TimeArg::resolve_ms(when, now_ms),
        };
        Ok(SaleChange {
            opens_ms: self.opens.map(opens_ms),
            closes_ms: self.closes.map(|when| when.resolve_ms(now_ms)),
            requires_ticket: self.tickets.map(|rule| rule == TicketRule::Required),
            user_rate: with_burst(self.user_rate, self.user_burst)?,
            sale_rate: with_burst(self.sale_rate, self.sale_burst)?,
        })
    }

    /// Makes the change, which is one command of the log. The read before it only serves to show
    /// what has changed.
    async fn put(
        &self,
        client: &Client,
        change: SaleChange,
    ) -> Result<CommandOutput, CommandError> {
        let before = client.sale(&self.sale.name).await?.map(|sale| sale.settings);
        let report = client.put_sale(&self.sale.name, change).await?.report();
        let output = CommandOutput::of("sale put", json!({ "sale": self.sale.name }), &report)?;
        if !output.is_success() {
            return Ok(output);
        }
        let after = change.settings(&before.unwrap_or_default());
        let Some(before) = before else {
            return Ok(output.named("created").fields(settings_fields(&after)));
        };
        if before.schedule().is_open(now_ms()) && after.schedule().is_unscheduled() {
            printer::warn(
                "with --opens never, the sale has stopped selling. `sluice sale open` opens it. To \
                 interrupt a sale and keep its times, use `sluice drop pause`",
            );
        }
        // After a lost reply, `changed` is false although the settings differ.
        let output = if after == before { output } else { output.named("done") };
        Ok(output.changes(settings_fields(&before), settings_fields(&after)))
    }
}

fn with_burst(
    rate: Option<RateLimit>,
    burst: Option<u32>,
) -> Result<Option<RateLimit>, CommandError> {
    match (rate, burst) {
        (Some(RateLimit::NONE), Some(_)) => {
            Err(usage_error("the rate `none` has no burst; omit the burst"))
        }
        (Some(rate), Some(burst)) => Ok(Some(RateLimit { burst, ..rate })),
        _ => Ok(rate),
    }
}
