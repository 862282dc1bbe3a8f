//! `sluice sale …`: prepares, checks, opens and closes sales.
//!
//! - `apply`, `plan_text`, `export`, `convert`, `rehearse`: the file of a drop
//! - `put`: creates a sale, or changes its settings
//! - `products`: adds, removes and lists the products of a sale
//! - `keys`: adds and removes ticket keys, and issues a ticket
//! - `key_file`: the file with the secret of a key
//! - `readiness`: what is missing in a sale
//!
//! Commands that remove something require `--yes`.

pub(crate) mod apply;
pub(crate) mod convert;
pub(super) mod export;
mod key_file;
mod key_limits;
pub(super) mod keys;
mod plan_text;
mod products;
mod put;
pub(crate) mod readiness;
pub(crate) mod rehearse;

use clap::{Args, Subcommand};
use futures_util::future::try_join_all;
use serde_json::{Value as Json, json};
use sluice_client::outcome::Outcome;
use sluice_client::{
    Client, DropPhase, DropState, LinePhase, Sale, SaleSettings, SchedulePhase, Utc,
};
use sluice_drop::SaleReadiness;
use sluice_json::views::{RateJson, SaleJson};
use sluice_protocol::report::{Report, ReportStatus};

use super::SaleNameArgs;
use super::drop::state::{is_drop, state_of_sale, with_pause};
use crate::command::input::arguments::parse_user_limit;
use crate::command::output::{
    CommandError, CommandOutput, Exit, FIRST_DROP_ADVICE, merged, printer,
};
use crate::command::server_client::ServerArgs;
use keys::{KeySubcommand, TicketArgs};
use products::SaleProductSubcommand;
use put::SalePutArgs;
use readiness::with_readiness;

/// The end of `sluice sale check --help`.
pub(super) const CHECK_EXIT_CODES: &str = "\
Exit codes:
   0  there is no error, but there may be hints
   1  there is an error, or the drop does not exist
   3  no server answered";

const DROP_STAYS: &str = "A drop cannot be removed while it runs, or has held or sold units. \
    `sluice drop call-off` ends it. Sluice removes it when its results are no longer kept.";

/// Manage sales. A sale is a named set of products with a schedule, ticket keys and rate limits.
#[derive(Debug, Subcommand)]
pub enum SaleSubcommand {
    /// Create a sale, or change the settings of an existing one
    Put(SalePutArgs),
    /// Limit the units of each user over all products of a sale
    Limit(SaleLimitArgs),
    /// Limit the units of each card or address, or let a limit renew each day
    KeyLimit(Box<key_limits::KeyLimitArgs>),
    /// List the limits of a sale for cards and addresses, and those that renew
    KeyLimits(SaleNameArgs),
    /// Show the settings and the keys of a sale, and what is missing
    Show(SaleNameArgs),
    /// List the sales and the drops, ordered by name
    List(SaleListArgs),
    /// Check that a sale is ready for buyers, and list what is missing
    #[command(after_help = CHECK_EXIT_CODES)]
    Check(SaleNameArgs),
    /// Print a sale as a file for `sluice apply`, without its keys
    Export(export::SaleExportArgs),
    /// Print the JSON schema of the older form of the file. For a drop, see `sluice drop schema`
    Schema,
    /// Open a sale now. A closing time in the future stays
    ///
    /// A sale that was closed during the early access of a tier opens only for this tier, and keeps
    /// its opening time for the other users. To change this time, use `sluice sale put --opens`.
    Open(SaleNameArgs),
    /// End a sale now. Its holds can still be confirmed. To interrupt it, use `sluice drop pause`
    Close(SaleNameArgs),
    /// Remove a sale with its keys. Its products must be retired
    Remove(SaleRemoveArgs),
    /// Add, remove and list the products of a sale
    #[command(subcommand)]
    Product(SaleProductSubcommand),
    /// Add and remove the keys that sign tickets
    #[command(subcommand)]
    Key(KeySubcommand),
    /// Issue one ticket, to try a sale. The command needs no server
    #[command(
        override_usage = "sluice sale ticket <DROP> --user <USER> --key <KEY> --key-file <FILE>"
    )]
    Ticket(TicketArgs),
}

impl SaleSubcommand {
    pub(crate) fn run(&self) -> Exit {
        match self {
            Self::Put(args) => args.run(),
            Self::Limit(SaleLimitArgs { sale, limit }) => sale.remote.run(async |client| {
                let report = client.set_sale_limit(&sale.name, *limit).await?.report();
                let subject = json!({ "sale": sale.name });
                let settings = json!({ "per_user_limit": limit });
                CommandOutput::of_settings("sale limit", subject, settings, &report)
            }),
            Self::KeyLimit(args) => args.run(),
            Self::KeyLimits(args) => {
                args.remote.run(async |client| key_limits::list(&client, &args.name).await)
            }
            Self::Show(args) => args.remote.run(async |client| show(&client, &args.name).await),
            Self::List(args) => args.run("sales"),
            Self::Check(args) => args.remote.run(async |client| check(&client, &args.name).await),
            Self::Export(args) => args.run(),
            Self::Schema => printer::print(&sluice_drop::sale_schema(), Exit::Done),
            Self::Open(args) => args.remote.run(async |client| open(&client, &args.name).await),
            Self::Close(args) => args.remote.run(async |client| close(&client, &args.name).await),
            Self::Remove(args) => args.run(),
            Self::Product(command) => command.run(),
            Self::Key(command) => command.run(),
            Self::Ticket(args) => args.run(),
        }
    }
}

/// Arguments of `sluice sale list`.
#[derive(Debug, Args)]
pub struct SaleListArgs {
    #[command(flatten)]
    remote: ServerArgs,
}

impl SaleListArgs {
    /// `title` is the name of the list in the output.
    pub(super) fn run(&self, title: &'static str) -> Exit {
        self.remote.run(async |client| list(&client, title).await)
    }
}

/// Arguments of `sluice sale limit`.
#[derive(Debug, Args)]
pub struct SaleLimitArgs {
    #[command(flatten)]
    sale: SaleNameArgs,
    /// Maximum units for each user, held and sold together. 0 = no limit
    #[arg(value_name = "UNITS", value_parser = parse_user_limit)]
    limit: u32,
}

/// Arguments of `sluice sale remove`.
#[derive(Debug, Args)]
pub struct SaleRemoveArgs {
    /// Remove it. Without this flag, the command only shows what it would remove
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl SaleRemoveArgs {
    pub(super) fn run(&self) -> Exit {
        self.sale.remote.run(async |client| self.remove(&client).await)
    }

    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.sale.name;
        let Some(sale) = client.sale(name).await? else { return Ok(unknown_sale(name)) };
        let is_drop = is_drop(client, &sale).await?;
        if !self.yes {
            let fields =
                json!({ "sale": name, "products": sale.products, "keys": sale.keys.len() });
            if is_drop {
                return Ok(CommandOutput::confirmation_required(fields)
                    .note(DROP_STAYS)
                    .at(sale.at));
            }
            let products = client.sale_products(name).await?.unwrap_or_default();
            let in_use = products.iter().filter(|product| !product.retired).count();
            let note = "The sale cannot be removed while it has products that are not retired.";
            let output = CommandOutput::confirmation_required(fields).field("not_retired", in_use);
            return Ok(output.note_if(in_use > 0, note).at(sale.at));
        }
        let mut report = client.remove_sale(name).await?.report();
        if is_drop && report.status == ReportStatus::SaleInUse {
            let fields = json!({ "sale": name, "products": sale.products });
            return Ok(CommandOutput::refusal("in_use", fields).note(DROP_STAYS));
        }
        // The sale existed above. So the reply to an earlier attempt was lost, or another operator
        // has removed the sale.
        if report.status == ReportStatus::UnknownSale {
            report = Report { status: ReportStatus::Done, is_success: true, ..report };
        }
        CommandOutput::of("sale remove", json!({ "sale": name }), &report)
    }
}

async fn show(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let Some(sale) = client.sale(name).await? else { return Ok(unknown_sale(name)) };
    let readiness = SaleReadiness::read(client, &sale).await?;
    let view = SaleJson::from(&sale);
    let line = readiness.line_phase.map(LinePhase::name);
    let output = CommandOutput::success("sale", json!({}));
    let output = with_state(client, output, &sale)
        .await?
        .json_only(json!(view))
        .fields(settings_fields(&sale.settings))
        .show(["per_user_limit", "product_count"])
        .json_only(json!({ "line": line }))
        .show(line.and(Some("line")))
        .table("keys", view.keys.iter().map(|key| json!(key)));
    Ok(with_readiness(output, &readiness).at(sale.at))
}

pub(super) async fn check(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let Some(sale) = client.sale(name).await? else { return Ok(unknown_sale(name)) };
    let readiness = SaleReadiness::read(client, &sale).await?;
    let output = if readiness.is_ready() {
        CommandOutput::success("ready", json!({}))
    } else {
        CommandOutput::refusal("not_ready", json!({}))
    };
    let output = with_state(client, output, &sale).await?;
    Ok(with_readiness(output, &readiness).at(sale.at))
}

async fn open(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let before = client.sale(name).await.ok().flatten();
    let was_closed = before.is_some_and(|it| it.settings.schedule().has_closed(it.at.time_ms));
    let outcome = client.open_sale(name).await?;
    if was_closed && outcome.is_done() {
        printer::warn(
            "the sale had closed, and now has no end. Set one with `sluice sale put --closes`. To \
             interrupt a sale and keep its end, use `sluice drop pause`",
        );
    }
    schedule_output(client, "sale open", name, &outcome.report()).await
}

/// Closing replaces the planned end, so the output says how to get it back.
async fn close(client: &Client, name: &str) -> Result<CommandOutput, CommandError> {
    let before = client.sale(name).await.ok().flatten();
    let is_drop = match &before {
        Some(sale) => is_drop(client, sale).await.unwrap_or(false),
        None => false,
    };
    let planned = before.filter(|sale| sale.settings.closes_ms > sale.at.time_ms);
    let outcome = client.close_sale(name).await?;
    let output = schedule_output(client, "sale close", name, &outcome.report()).await?;
    Ok(match planned.map(|sale| Utc(sale.settings.closes_ms)) {
        _ if is_drop && outcome.is_done() => output.note(
            "The drop has ended with all its slots. `sluice drop pause` only interrupts one.",
        ),
        Some(end) if outcome.is_done() => output.note(format!(
            "To continue until the planned end, use `sluice sale put` with --closes {end}. After \
            `sluice sale open`, the sale has no end. `sluice drop pause` would have kept it."
        )),
        _ => output,
    })
}

/// The output of `open` or `close`, with the new schedule. The change is certain even if the
/// schedule cannot be read.
async fn schedule_output(
    client: &Client,
    command: &str,
    name: &str,
    report: &Report,
) -> Result<CommandOutput, CommandError> {
    let output = CommandOutput::of(command, json!({ "sale": name }), report)?;
    let Ok(Some(sale)) = client.sale(name).await else { return Ok(output) };
    let SaleSettings { opens_ms, closes_ms, .. } = sale.settings;
    let output = output.field("opens_ms", opens_ms).field("closes_ms", closes_ms);
    Ok(match state_of_sale(client, &sale).await {
        Ok(Some((_, state))) if state.phase == DropPhase::Paused => {
            with_pause(output.named("still_paused"), &state)
        }
        _ => output,
    })
}

fn unknown_sale(name: &str) -> CommandOutput {
    CommandOutput::missing(ReportStatus::UnknownSale, json!({ "sale": name }))
}

async fn list(client: &Client, title: &'static str) -> Result<CommandOutput, CommandError> {
    let sales = client.sales().await?;
    if sales.is_empty() {
        printer::suggest(FIRST_DROP_ADVICE);
    }
    let states = try_join_all(sales.iter().map(|sale| state_of_sale(client, sale))).await?;
    // A line has space for only one time.
    let mut columns = vec!["sale", "state", "product_count", "keys", "opens_ms"];
    if states.iter().flatten().any(|(is_drop, _)| *is_drop) {
        columns.insert(1, "kind");
    }
    let rows = sales.iter().zip(&states).map(|(sale, found)| list_row(sale, found.as_ref()));
    Ok(CommandOutput::list(title, rows).columns(&columns))
}

async fn with_state(
    client: &Client,
    output: CommandOutput,
    sale: &Sale,
) -> Result<CommandOutput, CommandError> {
    let found = state_of_sale(client, sale).await?;
    let output = output.fields(state_fields(sale, found.as_ref()));
    let output = if matches!(found, Some((true, _))) { output } else { output.hide(&["kind"]) };
    Ok(match found.and_then(|(_, state)| state.pause_message) {
        Some(message) => output.field("message", message),
        None => output,
    })
}

/// A row has the number of keys in place of their list.
fn list_row(sale: &Sale, found: Option<&(bool, DropState)>) -> Json {
    let view = json!(SaleJson::from(sale));
    let keys = json!({ "keys": sale.keys.len() });
    merged([state_fields(sale, found), view, settings_fields(&sale.settings), keys])
}

/// The name, and the state for users without a tier at the ledger time of the read.
#[warn(clippy::wildcard_enum_match_arm)]
fn state_fields(sale: &Sale, found: Option<&(bool, DropState)>) -> Json {
    if let Some((is_drop, state)) = found {
        let kind = if *is_drop { "drop" } else { "sale" };
        return json!({ "sale": sale.name.as_str(), "kind": kind, "state": state.phase.name() });
    }
    let state = match sale.settings.schedule().phase(sale.at.time_ms) {
        SchedulePhase::Closed => "closed",
        SchedulePhase::Unscheduled => "unscheduled",
        SchedulePhase::Scheduled => "scheduled",
        SchedulePhase::Open => "open",
        _ => "unknown",
    };
    json!({ "sale": sale.name.as_str(), "kind": "sale", "state": state })
}

/// The settings, with the names of the flags of `sluice sale put`.
fn settings_fields(settings: &SaleSettings) -> Json {
    json!({
        "opens_ms": settings.opens_ms,
        "closes_ms": settings.closes_ms,
        "tickets": if settings.requires_ticket { "required" } else { "optional" },
        "user_rate": RateJson::from(&settings.user_rate),
        "sale_rate": RateJson::from(&settings.sale_rate),
    })
}
