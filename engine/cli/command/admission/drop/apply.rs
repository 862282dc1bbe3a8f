//! `sluice apply`: shows what the file of a drop would change, and changes it.

use std::path::PathBuf;

use clap::Args;
use sluice_client::{Client, ProductKey};
use sluice_drop::{
    Doubt, DoubtWay, DropError, DropPlan, PlanOptions, ShopZone, WantedDrop, read_drop_file,
};

use super::plan_text::{PlanView, refusal_of};
use crate::command::input::arguments::parse_product_key;
use crate::command::input::doubts::{self, DoubtArgs, with_doubts};
use crate::command::output::{CommandError, CommandOutput, Exit, count_of, layout, printer};
use crate::command::server_client::ServerArgs;

/// The end of `sluice apply --help`.
const EXAMPLE: &str = "\
A file:
  drop = \"sneakers\"
  time_zone = \"Europe/Berlin\"
  opens = \"2037-01-15 20:00\"
  limit = 2
  products.SNK-AIR-42.stock = 100

For a deal on everyday stock, with a sheet of quotas, replace its last line:
  usual_orders = true
  stock_file = { path = \"friday.csv\", quota_column = \"Quantity\" }

Exit codes:
   0  the file is applied, apart from the notes and what staff have changed
   1  it differs: after --dry-run, or because somebody else has changed it
   2  the file is wrong or doubtful, or its change is not possible
   3  no server answered: repeat the command";

const EFFECT: &str = "Buyers can be affected at once.";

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
    /// Let the file undo the settings that staff have changed. The stock and a pause stay
    #[arg(long)]
    overwrite: bool,
    /// Remove the products, the waiting room and the waiting list that the file lacks
    #[arg(long)]
    prune: bool,
    /// Give existing products the stock of the file, or only this one. It undoes write-offs
    #[arg(long, value_name = "PRODUCT", num_args = 0..=1, require_equals = true)]
    #[arg(value_parser = parse_product_key)]
    change_stock: Option<Vec<ProductKey>>,
    /// Change a drop that has ended, and open it again until the end in the file
    #[arg(long)]
    reopen: bool,
    #[command(flatten)]
    doubts: DoubtArgs,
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
        let mut plan = DropPlan::read(client, wanted, &self.options()).await?;
        let doubts = std::mem::take(&mut plan.doubts);
        let view = PlanView::new(wanted.name, &plan);
        self.show(&view, &wanted.zone)?;
        if self.dry_run {
            return Ok(self.finish(&view, &doubts));
        }
        self.doubts.question.settle(&doubts, DoubtWay::File)?;
        let stops_sales =
            plan.effects.iter().any(|it| !["added", "written_off", "kept"].contains(&it.code));
        if !plan.changes.is_empty()
            && (self.is_forced() || stops_sales || !plan.warnings.is_empty())
        {
            self.doubts.question.ask(EFFECT)?;
        }
        plan.apply(client, |stage| report_stage(&view, stage)).await.map_err(|error| {
            let result = match error {
                DropError::Cluster(_) => {
                    "the drop has the whole change or none of it. Repeat the command"
                }
                _ => "the file was not applied",
            };
            CommandError::from(error).map_message(|cause| format!("{result}. The cause: {cause}"))
        })?;
        Ok(self.finish(&view, &[]))
    }

    fn options(&self) -> PlanOptions {
        PlanOptions {
            prunes: self.prune,
            changes_stock: self.change_stock.clone().map(FromIterator::from_iter),
            reopens: self.reopen,
            overwrites: self.overwrite,
            answers: self.doubts.answers(),
            ..PlanOptions::default()
        }
    }

    fn is_forced(&self) -> bool {
        self.prune || self.change_stock.is_some()
    }

    /// Fails if the plan has obstacles.
    fn show(&self, view: &PlanView<'_>, zone: &ShopZone) -> Result<(), CommandError> {
        if !view.obstacles.is_empty() {
            let message = "the file cannot be applied, so nothing was changed";
            return Err(refusal_of(view.obstacles, message));
        }
        if !self.remote.is_json() {
            printer::try_print(&layout::wrap(&view.text(zone)))?;
        }
        Ok(())
    }

    fn finish(&self, view: &PlanView<'_>, doubts: &[Doubt]) -> Exit {
        let changes = count_of(view.changes.len() as u64, "change");
        let (outcome, summary) = match (view.changes.is_empty(), self.dry_run) {
            (true, true) if !view.differences.is_empty() => {
                ("differs", "Dry run: nothing would change, but the drop differs.".to_owned())
            }
            (true, _) => ("unchanged", "Nothing changes.".to_owned()),
            (false, true) => ("differs", format!("Dry run: {changes} not made.")),
            (false, false) => ("applied", format!("Done: {changes}.")),
        };
        let output =
            if outcome == "differs" { CommandOutput::refusal } else { CommandOutput::success };
        let output = with_doubts(output(outcome, view.json()), doubts, DoubtWay::File);
        let lines = [doubts::lines(doubts, DoubtWay::File), vec![summary]].concat();
        match self.remote.is_json() {
            true => printer::print_result(Ok(output), true),
            false => printer::print(&layout::wrap(&(lines.join("\n") + "\n")), output.exit()),
        }
    }
}

fn report_stage(view: &PlanView<'_>, stage: &str) {
    if view.changes.len() > QUICK_CHANGES_MAX {
        printer::report(stage);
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
