//! `sluice drop payments`: the accountant's spreadsheet, which the console of a node writes.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::{Value as Json, json};

use crate::command::console_client::ConsoleArgs;
use crate::command::input::arguments::parse_sale;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The flags of `sluice drop payments`.
#[derive(Debug, Args)]
pub struct DropPaymentsArgs {
    /// Name of the drop, such as friday-shoes
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    name: String,
    #[command(flatten)]
    console: ConsoleArgs,
}

/// The whole spreadsheet, and why rows can be missing.
#[derive(Default)]
struct DropBooks {
    csv: String,
    gaps: BTreeSet<String>,
}

impl DropPaymentsArgs {
    pub(super) fn run(&self) -> Exit {
        match (self.read(), self.console.remote.is_json()) {
            (Ok(DropBooks { csv, gaps }), false) => {
                gaps.iter().for_each(|gap| printer::report(gap));
                printer::print(&csv, Exit::Done)
            }
            (Ok(DropBooks { csv, gaps }), true) => {
                let fields = json!({ "drop": self.name, "csv": csv, "gaps": gaps });
                printer::print_result(Ok(CommandOutput::success("listed", fields)), true)
            }
            (Err(error), is_json) => printer::print_result(Err(error), is_json),
        }
    }

    fn read(&self) -> Result<DropBooks, CommandError> {
        let node = self.console.connect()?;
        let mut books = DropBooks::default();
        let mut from = Json::Null;
        loop {
            let question = json!({ "sale": self.name, "from": from, "as_csv": true });
            let mut part = node.call("books", question)?;
            let fields = json!([part["csv"].take(), part["gaps"].take()]);
            let (csv, gaps): (String, Vec<String>) =
                serde_json::from_value(fields).map_err(|error| node.unreadable(error))?;
            books.csv += &csv;
            books.gaps.extend(gaps);
            from = part["next"].take();
            if from.is_null() {
                return Ok(books);
            }
        }
    }
}
