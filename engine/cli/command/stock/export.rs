//! `sluice product export`: writes the stock as CSV that `sluice product import` reads back.
//!
//! It reads all products before it writes, so a lost connection leaves no half file.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use sluice_client::{Client, Product};
use sluice_input::spreadsheet::{BYTE_ORDER_MARK, push_row};
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_stock_file::push_stock_row;

use crate::command::input::arguments::parse_sale;
use crate::command::input::file::{is_standard_input, usage_error};
use crate::command::output::{CommandError, CommandOutput, Exit, count_of, printable, printer};
use crate::command::server_client::ServerArgs;

/// The import reads the first two columns. The last one exists only if a product has such a limit.
const HEADER: [&str; 7] = ["product", "unsold", "free", "held", "sold", "shortfall", "sale_limit"];

/// Arguments of `sluice product export`.
#[derive(Debug, Args)]
pub struct ProductExportArgs {
    /// The CSV file to write or replace [default: standard output]
    file: Option<PathBuf>,
    /// Export only the products of this drop
    #[arg(long = "drop", value_name = "DROP", value_parser = parse_sale)]
    sale: Option<String>,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductExportArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_lines(async |client| self.export(&client).await)
    }

    async fn export(&self, client: &Client) -> Result<Exit, CommandError> {
        let path = self.file.as_deref().filter(|path| !is_standard_input(path));
        let ending = path.and_then(|path| Some(path.extension()?.to_str()?.to_lowercase()));
        if matches!(ending.as_deref(), Some("xlsx" | "xls" | "ods" | "tsv")) {
            return Err(usage_error("the export is CSV: name a file that ends with .csv"));
        } else if path.is_none() && self.remote.is_json() {
            return Err(usage_error("with --json, name a file for the CSV"));
        }
        let table = self.read_table(client).await?;
        if table.too_large > 0 {
            printer::report(&format!(
                "warning: an import refuses {} with more than {QUANTITY_MAX} unsold units",
                count_of(table.too_large, "product")
            ));
        }
        let Some(path) = path else { return Ok(printer::print(&table.csv, Exit::Done)) };
        let name = path.display().to_string();
        fs::write(path, &table.csv)
            .map_err(|error| usage_error(format!("cannot write {}: {error}", printable(&name))))?;
        let fields = json!({
            "file": name, "product_count": table.products, "units": table.units,
            "taken_ms": table.taken_ms,
        });
        Ok(printer::print_result(Ok(CommandOutput::success("done", fields)), self.remote.is_json()))
    }

    async fn read_table(&self, client: &Client) -> Result<ExportTable, CommandError> {
        if let Some(sale) = &self.sale {
            let products = client.sale_products(sale).await?;
            let products =
                products.ok_or_else(|| usage_error(format!("there is no drop {sale}")))?;
            let mut table = ExportTable::new(products.iter().any(|it| it.sale_limit > 0));
            products.iter().for_each(|product| table.push(product));
            return Ok(table);
        }
        let sales = client.sales().await?;
        let mut table =
            ExportTable::new(sales.iter().any(|it| it.per_user_limit > 0 && it.products > 0));
        let mut products = client.products();
        while let Some(product) = products.next().await? {
            table.push(&product);
        }
        Ok(table)
    }
}

#[derive(Debug, Default)]
struct ExportTable {
    csv: String,
    columns: usize,
    products: u64,
    units: u64,
    /// The products with more units than a count can have.
    too_large: u64,
    /// The moment for an import of this file. Later entries can have the same millisecond.
    taken_ms: Option<u64>,
}

impl ExportTable {
    fn new(has_sale_limits: bool) -> Self {
        let mut csv = BYTE_ORDER_MARK.to_owned();
        let columns = HEADER.len() - usize::from(!has_sale_limits);
        push_row(&mut csv, HEADER[..columns].iter().copied());
        Self { csv, columns, ..Self::default() }
    }

    fn push(&mut self, product: &Product) {
        if product.retired {
            return;
        }
        let Product { free, held, sold, shortfall, .. } = *product;
        let unsold = (!product.terms.unlimited).then(|| free + held - shortfall);
        let units = |units: Option<u64>| units.map_or("unlimited".to_owned(), |it| it.to_string());
        let limit = Some(product.sale_limit.into());
        let counts =
            [unsold, unsold.and(Some(free)), Some(held), Some(sold), Some(shortfall), limit];
        push_stock_row(
            &mut self.csv,
            &product.key().to_string(),
            &counts.map(units)[..self.columns - 1],
        );
        self.products += 1;
        self.units += unsold.unwrap_or(0);
        self.too_large += u64::from(unsold > Some(QUANTITY_MAX.into()));
        self.taken_ms.get_or_insert(product.at.time_ms);
    }
}
