//! `sluice drop export`: prints the file of a drop.

use clap::Args;
use serde_json::json;
use sluice_drop::{DropCatalogue, write_drop_file};

use super::DropNameArgs;
use crate::command::older;
use crate::command::output::{CommandOutput, Exit, printer};

/// Arguments of `sluice drop export`.
#[derive(Debug, Args)]
pub struct DropExportArgs {
    #[command(flatten)]
    drop: DropNameArgs,
}

impl DropExportArgs {
    pub(super) fn run(&self) -> Exit {
        let DropNameArgs { name, remote } = &self.drop;
        let print = |output| Ok(printer::print_result(Ok(output), remote.is_json()));
        remote.run_lines(async |client| {
            // Without the groups, the file would be incomplete. So it needs their role too.
            client.groups().await?;
            let Some(found) = client.sale(name).await? else { return print(self.drop.unknown()) };
            let Some(drop) = DropCatalogue::read(&client, found.name).await? else {
                return print(older::sales::not_a_drop(name));
            };
            let file = write_drop_file(&drop);
            if !remote.is_json() {
                return Ok(printer::print(&file, Exit::Done));
            }
            print(CommandOutput::success("exported", json!({ "sale": name, "file": file })))
        })
    }
}
