//! `sluice drop remove`.

use clap::Args;
use serde_json::json;
use sluice_client::Client;
use sluice_client::outcome::Outcome;
use sluice_protocol::report::{Report, ReportStatus};

use super::DropNameArgs;
use super::state::is_drop;
use crate::command::older;
use crate::command::output::{CommandError, CommandOutput, Exit};

const DROP_STAYS: &str = "A drop cannot be removed while it runs, or has held or sold units. \
    `sluice drop call-off` ends it. Sluice removes it when its results are no longer kept.";

/// Arguments of `sluice drop remove`.
#[derive(Debug, Args)]
pub struct DropRemoveArgs {
    /// Remove it. Without this flag, the command only shows what it would remove
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    drop: DropNameArgs,
}

impl DropRemoveArgs {
    pub(super) fn run(&self) -> Exit {
        self.drop.remote.run(async |client| self.remove(&client).await)
    }

    async fn remove(&self, client: &Client) -> Result<CommandOutput, CommandError> {
        let name = &self.drop.name;
        let Some(found) = client.sale(name).await? else { return Ok(self.drop.unknown()) };
        let is_drop = is_drop(client, &found).await?;
        let rule = if is_drop { DROP_STAYS } else { older::sales::REMOVAL_RULE };
        let fields = json!({ "sale": name, "products": found.products });
        if !self.yes {
            let output =
                CommandOutput::confirmation_required(fields).field("keys", found.keys.len());
            return Ok(output.note(rule).at(found.at));
        }
        if !is_drop && let Some(refusal) = older::sales::take_products_out(client, &found).await? {
            return Ok(refusal);
        }
        let mut report = client.remove_sale(name).await?.report();
        if report.status == ReportStatus::SaleInUse {
            return Ok(CommandOutput::refusal("in_use", fields).note(rule));
        }
        // The drop existed above. So the reply to an earlier attempt was lost, or another operator
        // has removed it.
        if report.status == ReportStatus::UnknownSale {
            report = Report { status: ReportStatus::Done, is_success: true, ..report };
        }
        CommandOutput::of("drop remove", json!({ "sale": name }), &report)
    }
}
