//! `sluice apply`: shows what the file of a drop would change, and changes it.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use sluice_client::{Client, ProductKey};
use sluice_drop::{DropError, DropPlan, PlanOptions, WantedDrop, read_drop_file};

use super::plan_text::{plan_json, plan_text, refusal_of};
use crate::command::input::arguments::parse_product_key;
use crate::command::input::question::QuestionArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, count_of, layout, printer};
use crate::command::server_client::ServerArgs;

/// The end of `sluice apply --help`.
const EXAMPLE: &str = "\
A file:
  sale = \"drop\"
  time_zone = \"Europe/Berlin\"
  opens = \"2027-01-15 20:00\"
  limit = 2
  products.SNK-AIR-42.stock = 100

Exit codes:
   0  the cluster matches the file, apart from the notes
   1  it differs: after --dry-run, or because somebody else has changed it
   2  the file is wrong, or asks for a change that is not possible
   3  no server answered: repeat the command";

const STILL_DIFFERS: &str = "The changes are made, but the cluster still differs: see --dry-run.";

/// With more changes, the command shows its progress.
const QUICK_CHANGES_MAX: usize = 1000;

/// Make the cluster match the file of a drop.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLE)]
pub struct ApplyArgs {
    /// The file, such as drop.toml
    file: PathBuf,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
    /// Remove the products, the tiers and the waiting room that the file lacks
    #[arg(long)]
    prune: bool,
    /// Give existing products the stock of the file, or only this one. It undoes write-offs
    #[arg(long, value_name = "PRODUCT", num_args = 0..=1, require_equals = true)]
    #[arg(value_parser = parse_product_key)]
    change_stock: Option<Vec<ProductKey>>,
    /// Open a sale or a product again that has closed
    #[arg(long)]
    reopen: bool,
    /// Take products of the file out of another sale that has closed
    #[arg(long)]
    move_products: bool,
    #[command(flatten)]
    question: QuestionArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ApplyArgs {
    pub(crate) fn run(&self) -> Exit {
        match read_drop_file(&self.file) {
            Ok(wanted) => self.remote.run_lines(async |client| self.apply(&client, &wanted).await),
            Err(error) => {
                let error = CommandError::from(error).concerning(self.file.display());
                printer::print_result(Err(error), self.remote.is_json())
            }
        }
    }

    async fn apply(&self, client: &Client, wanted: &WantedDrop) -> Result<Exit, CommandError> {
        let options = PlanOptions {
            prunes: self.prune,
            changes_stock: self.change_stock.clone().map(FromIterator::from_iter),
            reopens: self.reopen,
            moves_products: self.move_products,
        };
        let plan = DropPlan::read(client, wanted, &options).await?;
        if !plan.obstacles.is_empty() {
            return Err(refusal_of(&plan, "the file cannot be applied, so nothing was changed"));
        }
        if !self.remote.is_json() {
            printer::try_print(&layout::wrap(&plan_text(&plan, wanted)))?;
        }
        let changes = count_of(plan.changes.len() as u64, "change");
        let (is_matching, outcome, summary) = match (plan.changes.is_empty(), self.dry_run) {
            (true, _) => (true, "unchanged", "Nothing changes.".to_owned()),
            (false, true) => (false, "differs", format!("Dry run: {changes} not made.")),
            (false, false) => {
                self.change(client, &plan).await?;
                match DropPlan::read(client, wanted, &options).await?.changes.is_empty() {
                    true => (true, "applied", format!("Done: {changes}.")),
                    false => (false, "differs", STILL_DIFFERS.to_owned()),
                }
            }
        };
        let output = if is_matching { CommandOutput::success } else { CommandOutput::refusal };
        let output =
            output(outcome, json!({ "sale": wanted.sale.as_str() })).fields(plan_json(&plan));
        Ok(match self.remote.is_json() {
            true => printer::print_result(Ok(output), true),
            false => printer::print(&format!("{summary}\n"), output.exit()),
        })
    }

    async fn change(&self, client: &Client, plan: &DropPlan) -> Result<(), CommandError> {
        if self.prune || self.change_stock.is_some() || plan.pauses_buyers() {
            self.question.ask("Buyers can be affected at once.")?;
        }
        let progress = |stage: &str| {
            if plan.changes.len() > QUICK_CHANGES_MAX {
                printer::report(stage);
            }
        };
        plan.apply(client, progress).await.map_err(|error| {
            CommandError::from(error).map_message(|cause| {
                format!(
                    "only a part of the file is applied, and products with incomplete terms stay \
                     closed. Repeat the command to finish. The cause: {cause}"
                )
            })
        })
    }
}

impl From<DropError> for CommandError {
    fn from(error: DropError) -> Self {
        match error {
            DropError::File { line, .. } => {
                Self::new(Exit::Usage, "usage", error.to_string()).field("line", line)
            }
            DropError::Refused(why) => Self::new(Exit::Refused, "refused", why),
            DropError::Cluster(error) => error.into(),
        }
    }
}
