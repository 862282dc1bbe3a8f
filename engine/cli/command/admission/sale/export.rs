//! `sluice sale export`: prints the file of a drop.

use clap::Args;
use serde_json::json;
use sluice_drop::{DropCatalogue, SaleCatalogue, ShopZone, write_drop_file, write_sale_file};

use super::{SaleNameArgs, unknown_sale};
use crate::command::output::{CommandOutput, Exit, printer};

/// Arguments of `sluice sale export`.
#[derive(Debug, Args)]
pub struct SaleExportArgs {
    /// Write the times in this zone, such as Europe/Berlin. A drop has its own
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    time_zone: ShopZone,
    #[command(flatten)]
    sale: SaleNameArgs,
}

impl SaleExportArgs {
    pub(crate) fn run(&self) -> Exit {
        let SaleNameArgs { name, remote } = &self.sale;
        remote.run_lines(async |client| {
            // Without the groups, the file would be incomplete. So it needs their role too.
            client.groups().await?;
            let Some(sale) = client.sale(name).await? else {
                return Ok(printer::print_result(Ok(unknown_sale(name)), remote.is_json()));
            };
            let file = match DropCatalogue::read(&client, sale.name).await? {
                Some(drop) => write_drop_file(&drop),
                None => {
                    write_sale_file(&SaleCatalogue::read(&client, &sale).await?, &self.time_zone)?
                }
            };
            if !remote.is_json() {
                return Ok(printer::print(&file, Exit::Done));
            }
            let output = CommandOutput::success("exported", json!({ "sale": name, "file": file }));
            Ok(printer::print_result(Ok(output), true))
        })
    }
}
