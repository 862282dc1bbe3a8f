//! `sluice product count`: sets the unsold units of a product, or shows what a count would do.

use clap::Args;
use serde_json::json;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Count, CountReport, Error, Product, ReservationState};
use sluice_drop::{CountClaim, Doubt, DoubtWay, StockReview};
use sluice_json::views::count_report;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::report::{Report, ReportStatus, refusal, success};

use super::change::{StockRequestArgs, parse_moment};
use super::product_output::with_shortfall_note;
use crate::command::input::arguments::{parse_small, without_units};
use crate::command::input::doubts::{DoubtArgs, with_doubts};
use crate::command::input::file::usage_error;
use crate::command::input::time::TimeArg;
use crate::command::output::{CommandError, CommandOutput, Exit};
use crate::command::server_client::ServerArgs;

/// The end of `sluice product count --help`.
const EXAMPLES: &str = "\
Holds stay. If they exceed the count, the product has a shortfall, and a payment
beyond the count cancels its hold.

Examples:
  sluice product count SNK-42 3 --dry-run
  sluice product count SNK-42 10 --unshipped 4 --id stocktake-48/SNK-42 \\
    --taken-at 2026-11-27T06:00Z";

pub(super) const LOWERS_SET_ASIDE: &str = "tiers lose set-aside units, because fewer are free";

/// Set the unsold units to what the warehouse has counted.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ProductCountArgs {
    #[command(flatten)]
    request: StockRequestArgs,
    /// Units that exist. Include those that are only held, and sold ones only with --unshipped
    #[arg(value_name = "UNITS", value_parser = parse_counted_units)]
    units: u32,
    /// How many of the counted units were sold, but not shipped. They do not become free
    #[arg(long, value_name = "UNITS", value_parser = parse_counted_units)]
    unshipped: Option<u32>,
    /// When the units were counted, such as 2026-11-27T06:00Z. Sales, restocks and write-offs since
    /// then still apply. A product with sales needs it, but it may be `now`
    #[arg(long, value_name = "WHEN", value_parser = parse_moment)]
    taken_at: Option<TimeArg>,
    /// Print what would change, but change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    doubts: DoubtArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductCountArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_with(self.to_count(), async |client, count| {
            if self.dry_run {
                self.preview(&client, count).await
            } else {
                self.count(&client, count).await
            }
        })
    }

    fn to_count(&self) -> Result<Count, CommandError> {
        let unshipped = self.unshipped.unwrap_or(0);
        if unshipped > self.units {
            return Err(usage_error(
                "--unshipped is a part of the counted units, so it cannot be greater. If sold \
                units are missing, nothing is left to sell: count 0. Nothing was done",
            ));
        }
        // The ledger takes the moment 0 as its own present.
        let taken_ms = self.taken_at.map(|when| when.resolve_ms(0));
        Ok(Count::new(&self.request.product, self.units).unshipped(unshipped).taken_at(taken_ms))
    }

    async fn count(&self, client: &Client, count: Count) -> Result<CommandOutput, CommandError> {
        let count = match &self.request.id {
            Some(id) => self.ask(client, count).await.map(|_| count.with_id(id))?,
            None => self.ask(client, count).await?,
        };
        self.output(client, client.set_count_with_report(count).await).await
    }

    /// Settles the doubts. After a question, the returned count has its moment, so that the sales
    /// during it are subtracted. One with an id cannot use this moment, because its repeat would
    /// have another.
    async fn ask(&self, client: &Client, count: Count) -> Result<Count, CommandError> {
        let preview = client.preview_count(count).await?;
        let doubts = self.review(client, preview).await?;
        if doubts.is_empty() || self.earlier_outcome(client).await?.is_some() {
            return Ok(count);
        }
        self.doubts.question.settle(&doubts, DoubtWay::Command)?;
        Ok(match self.taken_at {
            Some(TimeArg::At(_)) => count,
            _ => count.taken_at(preview.report().at.map(|at| at.time_ms + 1)),
        })
    }

    async fn review(&self, client: &Client, preview: CountReport) -> Result<Vec<Doubt>, Error> {
        let Some(effect) = preview.effect else { return Ok(Vec::new()) };
        let product = client.product(&self.request.product).await?.ok_or(Error::Unanswered)?;
        let claim = CountClaim {
            is_net: self.unshipped.is_some() || !self.doubts.question.must_ask(),
            ..CountClaim::net(self.taken_at.map(|when| when.resolve_ms(0)))
        };
        Ok(StockReview::of_count(&product, effect, claim).doubts(self.doubts.answers()))
    }

    async fn preview(&self, client: &Client, count: Count) -> Result<CommandOutput, CommandError> {
        // The preview comes first, because it also checks the role.
        let output = match client.preview_count(count).await {
            Err(error) => self.output(client, Err(error)).await?,
            Ok(preview) => match self.earlier_outcome(client).await? {
                Some(report) => {
                    self.request.output(client, "product count", self.units, Ok(report)).await?
                }
                None => {
                    let doubts = self.review(client, preview).await?;
                    with_doubts(self.output(client, Ok(preview)).await?, &doubts, DoubtWay::Command)
                }
            },
        };
        Ok(output.named("dry_run").note("Nothing was changed."))
    }

    /// What the count gets instead of an effect, if its id has an outcome already.
    async fn earlier_outcome(&self, client: &Client) -> Result<Option<Report>, Error> {
        let Some(id) = &self.request.id else { return Ok(None) };
        let earlier = match client.reservation(id.id()).await {
            Ok(Some(earlier)) => earlier,
            Ok(None) | Err(Error::MaybeForgotten { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };
        let is_same = client.product_id(&self.request.product).await? == Some(earlier.product)
            && earlier.quantity == self.units - self.unshipped.unwrap_or(0);
        Ok(Some(match earlier.state {
            ReservationState::Applied if is_same => success(ReportStatus::Done).repeated(true),
            ReservationState::Refused if is_same => refusal(ReportStatus::Refused).repeated(true),
            ReservationState::Tombstone => refusal(ReportStatus::Tombstone),
            _ => refusal(ReportStatus::IdConflict),
        }))
    }

    /// Reads the product for the report. The count is certain even if this read fails.
    async fn complete(&self, client: &Client, counted: CountReport) -> (Report, Option<Product>) {
        let report = counted.report();
        let unshipped = self.unshipped.unwrap_or(0);
        match client.product(&self.request.product).await {
            Ok(Some(product)) if report.is_success => {
                (count_report(report, counted.effect, &product, unshipped), Some(product))
            }
            _ => (report, None),
        }
    }

    async fn output(
        &self,
        client: &Client,
        result: Result<CountReport, Error>,
    ) -> Result<CommandOutput, CommandError> {
        let counted = match result {
            Ok(counted) if counted.outcome.is_done() => counted,
            other => {
                let result = other.map(|counted| counted.report());
                return self.request.output(client, "product count", self.units, result).await;
            }
        };
        let (report, product) = self.complete(client, counted).await;
        let shortfall = report.shortfall.unwrap_or(0);
        let mut output =
            self.request.output(client, "product count", self.units, Ok(report)).await?;
        output = output.hide(&["free_before", "may_be_sold"]);
        output = match product {
            Some(product) => output.field("sold", product.sold),
            None => output.note("To see the held and sold units, use `sluice product show`."),
        };
        if let Some(units) = self.unshipped {
            output = output.field("unshipped", units);
        }
        if let Some(effect) = counted.effect {
            output = output
                .changes(json!({ "free": effect.free_before }), json!({ "free": effect.free }))
                .hide(if effect.free == effect.free_before { &[] } else { &["free"] })
                .json_only(json!({ "lowers_set_aside": effect.lowers_set_aside }))
                .note_if(effect.lowers_set_aside, format!("With this count, {LOWERS_SET_ASIDE}."));
        }
        Ok(with_shortfall_note(output, shortfall))
    }
}

fn parse_counted_units(text: &str) -> Result<u32, String> {
    let rule = "a count is a number of units, for example 3 or 0";
    parse_small(without_units(text), 0..=QUANTITY_MAX, rule)
}
