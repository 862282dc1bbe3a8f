//! `sluice resume`: ends the pause of a restored cluster, and repairs its table.
//!
//! Deliberately not here: taking over the orders that the backup lacks (`catch_up`).

use std::time::Duration;

use clap::Args;
use sluice_client::{Client, Error, RestoreStatus, Status};
use sluice_postgres::reconcile::DATABASE_TIMEOUT_DEFAULT;
use sluice_protocol::restore::ResumeItem;

use super::lost_catalogue;
use super::old_nodes::{GoneArgs, OldNodeVerdict};
use super::reconcile_databases::{DatabaseArgs, only_flags};
use super::reconcile_repair::repair_quietly;
use super::records::risks::ResumeRisks;
use super::restore_output::{missing_from, not_restored};
use super::statement_source::StatementSource;
use super::uncounted::uncounted;
use crate::command::input::time::parse_duration;
use crate::command::ops_client::OpsArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};
use crate::command::server_client::ServerArgs;
use crate::command::stock::payment_plan::await_decisions;

/// The longest grace period. No record is freed in it.
const GRACE_MAX: Duration = Duration::from_hours(24);

/// A sink that has refused to write needs some time to try again.
const SINK_WAIT: Duration = Duration::from_mins(2);

const NOT_REPAIRED: &str =
    "The cluster sells, but its table is not repaired. Start the sink, and run this command again";

/// Arguments of `sluice resume`.
#[derive(Debug, Args)]
#[command(mut_args(only_flags))]
pub struct ResumeArgs {
    /// Sell as if nothing had happened after the record. Units of missing sales are sold again
    #[arg(long)]
    accept_risk: bool,
    /// Do not require `sluice reconcile --catch-up`, for a shop without an order table
    #[arg(long)]
    skip_catch_up: bool,
    /// Sell with the present products, drops and bans, although later changes may be missing
    #[arg(long)]
    accept_catalogue: bool,
    /// Let no hold expire for this long, so that the shop can settle its payments
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = parse_grace)]
    grace: u32,
    #[command(flatten)]
    gone: GoneArgs,
    #[command(flatten)]
    database: DatabaseArgs,
    #[command(flatten)]
    ops: OpsArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ResumeArgs {
    pub(crate) fn run(&self) -> Exit {
        let targets = self.database.is_given().then(|| self.database.targets()).transpose();
        self.remote.run_with(targets, async |client, targets| {
            let Some(targets) = targets else { return self.resume(&client).await };
            // A wrong address must change nothing.
            let mut databases = targets.connect(true, DATABASE_TIMEOUT_DEFAULT).await?;
            let output = self.resume(&client).await?;
            if !output.is_success() {
                return Ok(output);
            }
            if !self.remote.is_json() {
                printer::report("the cluster sells; repairing the table");
            }
            let source = StatementSource { ops: &self.ops, remote: &self.remote, wait: SINK_WAIT };
            let repaired = repair_quietly(&client, &source, &targets, &mut databases).await;
            let (written, left) = repaired.map_err(|error| error.with_advice(NOT_REPAIRED))?;
            let output = output.field("rows_repaired", written).leaves_work(left > 0);
            Ok(match left {
                0 => output,
                _ => output.field("differences_left", left).note("`sluice reconcile` lists them."),
            })
        })
    }

    async fn resume(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let item = ResumeItem::new(self.grace, self.skip_catch_up, self.accept_risk);
        let risks = ResumeRisks::read(client).await?;
        let gone_nodes = match self.gone.check(client).await? {
            OldNodeVerdict::Clear(fingerprint) => fingerprint,
            OldNodeVerdict::Refused(output) => return Ok(risks.add_to(*output)),
        };
        if !self.accept_catalogue
            && let Some(output) = lost_catalogue::refusal(client, self.accept_risk).await?
        {
            return Ok(risks.add_to(output));
        }
        let answer = client.resume_sales(item.with_gone_nodes(gone_nodes)).await?;
        let status = await_decisions(client).await?.ok_or_else(not_restored)?;
        let fields = missing_from(&status);
        let hidden: &[&str] = if status.is_lossless() { &["missing_from_ms"] } else { &[] };
        Ok(risks.add_to(match answer.status() {
            Some(Status::Done) => CommandOutput::success("selling", fields)
                .field("changed", answer.has_changed())
                .hide(hidden)
                .note_if(answer.has_changed(), payments_note(&status, self.accept_risk)),
            Some(Status::WrongPhase) => CommandOutput::refusal("not_caught_up", fields).note(
                "Run `sluice reconcile --catch-up` first. Without any record of the orders, \
                 add --skip-catch-up.",
            ),
            Some(Status::InUse) => CommandOutput::refusal("not_counted", fields)
                .field("counts_from_ms", status.counts_from_ms())
                .table("products", uncounted(client, &status).await?)
                .note(
                    "Missing sales may have taken units of these products. Set their unsold \
                     units with `sluice product count` and --taken-at, or add --accept-risk.",
                )
                .note(payments_note(&status, false)),
            _ => return Err(Error::Unanswered.into()),
        }))
    }
}

/// What a settle answers for a reference of the lost cluster.
fn payments_note(status: &RestoreStatus, accepts_risk: bool) -> &'static str {
    if status.is_lossless() {
        "Payments that are under way settle as usual."
    } else if status.has_payments() {
        "Payments that are under way settle as usual. `sluice payment unknown` lists those that the \
         plan has left to staff."
    } else if accepts_risk && status.is_caught_up() && status.has_catalogue() && !status.has_log() {
        "A payment that is under way sells while its own hold lasts. Later it gets `unknown`: give \
         your provider's list to `sluice payment decide`."
    } else {
        "A payment that is under way gets `unknown`, because the lost cluster may have answered \
         it. Give your provider's list to `sluice payment decide`."
    }
}

/// Returns milliseconds.
fn parse_grace(text: &str) -> Result<u32, String> {
    let grace = Some(parse_duration(text)?).filter(|grace| *grace <= GRACE_MAX);
    grace.map(|grace| grace.as_millis() as u32).ok_or_else(|| "expected at most 24h".to_owned())
}
