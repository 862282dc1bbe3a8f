//! `sluice drop payments`: the accountant's spreadsheet, which the console of a node writes.

use clap::Args;
use serde_json::json;

use crate::command::console_client::ConsoleArgs;
use crate::command::input::arguments::parse_sale;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The flags of `sluice drop payments`.
#[derive(Debug, Args)]
pub struct DropPaymentsArgs {
    /// Name of the drop, such as friday-shoes. Without it, the list is that of the whole shop
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    name: Option<String>,
    /// List only the goods that were sold outside drops
    #[arg(long, conflicts_with = "name")]
    outside_drops: bool,
    /// List only the purchases from this time on, such as "2037-11-01 00:00", with their returns
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    #[command(flatten)]
    console: ConsoleArgs,
}

impl DropPaymentsArgs {
    pub(super) fn run(&self) -> Exit {
        match (self.read(), self.console.remote.is_json()) {
            (Ok(csv), false) => printer::print(&csv, Exit::Done),
            (Ok(csv), true) => {
                let fields = json!({ "drop": self.name, "csv": csv });
                printer::print_result(Ok(CommandOutput::success("listed", fields)), true)
            }
            (Err(error), is_json) => printer::print_result(Err(error), is_json),
        }
    }

    fn read(&self) -> Result<String, CommandError> {
        let node = self.console.connect()?;
        let mut question = json!({
            "sale": self.name, "outside_drops": self.outside_drops, "since": self.since,
            "as_csv": true,
        });
        let mut csv = String::new();
        loop {
            let mut part = node.call("books", question.clone())?;
            let rows = serde_json::from_value::<String>(part["csv"].take());
            csv += &rows.map_err(|error| node.unreadable(error))?;
            question["from"] = part["next"].take();
            if question["from"].is_null() {
                return Ok(csv);
            }
        }
    }
}
