//! `sluice product import`: creates the products of a stock file, and sets their counts. Or it adds
//! the units of a `delivery`.
//!
//! - `attempt`: the id and the moment of an import, which a repeat keeps
//! - `plan`: compares the file with the ledger, before anything changes
//! - `rules`: the refusals that both imports foresee; `changes`: what both show of each product
//! - `steps`: creates the products, sets their terms, and then their counts
//! - `progress`: how far a long import is
//! - `summary`: what the command prints; `file_report`: the part of it about the file alone
//! - `redis`: `sluice product import-redis`; `flags`: those of both imports
//!
//! Deliberately not here: the formats of the files (`sluice-stock-file`).

mod attempt;
mod changes;
mod delivery;
mod file_report;
mod flags;
mod plan;
mod progress;
pub(super) mod redis;
mod rules;
mod steps;
mod summary;

use std::convert::identity;
use std::io;
use std::path::PathBuf;

use clap::Args;
use sluice_client::{Client, ReservationKey};
use sluice_drop::{DoubtWay, StockReview};
use sluice_input::TextEncoding;
use sluice_stock_file::{
    StockFile, StockFileError, StockOptions, open_stock_file, parse_decimal_mark, read_stock_file,
};

use self::attempt::{ImportAttempt, read_ledger_time};
use self::file_report::with_file_report;
use self::flags::{ImportTargetArgs, parse_import_id};
use super::change::parse_moment;
use crate::command::input::arguments::parse_reservation_key;
use crate::command::input::doubts::{DoubtArgs, with_doubts};
use crate::command::input::file::{input_name, is_standard_input, usage_error};
use crate::command::input::time::{TimeArg, now_ms};
use crate::command::output::{CommandError, CommandOutput, Exit, printable, printer};
use crate::command::server_client::ServerArgs;

/// The end of `sluice product import --help`.
const EXAMPLES: &str = "\
The numbers are counts of all unsold units, unless you name a delivery. Quotas
and limits belong into `[stock_file]` in the file of a drop.

It knows the exports of Shopify, WooCommerce, Magento, Etsy and Wix, and headers
such as `sku,stock`. If a row is unclear, nothing changes, and the message names
the flag that helps. After an interruption, repeat the command: it keeps its id
and its moment, so nothing sold comes back.

Examples:
  sluice product import inventory.csv --dry-run
  sluice product import inventory.csv --taken-at 2026-11-27T06:00Z
  sluice product import lager.csv --key-column Artikel --count-column Bestand
  sluice product import note.csv --delivery-column Quantity --delivery DN-4711";

/// Arguments of `sluice product import`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ProductImportArgs {
    /// CSV, TSV or xlsx, or - for standard input
    file: PathBuf,
    /// Check the file and print what would change, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Import the clear products, and list the rows that are left out
    #[arg(long)]
    skip_unclear: bool,
    /// Name the products of an export that lack a SKU of their own. Implies --skip-unclear
    #[arg(long)]
    make_names: bool,
    /// Add up the rows of one product, such as its deliveries
    #[arg(long)]
    add_rows: bool,
    /// Name the products by this column. Repeat the flag to join several with /
    #[arg(long, value_name = "HEADER")]
    key_column: Vec<String>,
    /// Read the unsold units from this column. 'Qty#2' is the second one with that name. Repeat the
    /// flag to add up several stores
    #[arg(long, value_name = "HEADER")]
    count_column: Vec<String>,
    /// Subtract this column from the counts: the units that are sold and not yet shipped
    #[arg(long, value_name = "HEADER")]
    unshipped_column: Option<String>,
    /// Add the units in this column, which have arrived. The file then has no counts
    #[arg(long, value_name = "HEADER", requires = "delivery")]
    #[arg(conflicts_with_all = ["count_column", "unshipped_column", "taken_at", "id", "ImportTargetArgs"])]
    delivery_column: Option<String>,
    /// Id of that delivery, such as the number of its note. Each product gets it once
    #[arg(long, value_name = "ID", value_parser = parse_reservation_key, requires = "delivery_column")]
    delivery: Option<ReservationKey>,
    /// Read the locations from this column
    #[arg(long, value_name = "HEADER")]
    location_column: Option<String>,
    /// Count only this location. Repeat the flag for several [default: the sum of all]
    #[arg(long, value_name = "NAME")]
    location: Vec<String>,
    /// Give this column no effect, such as `Reserved`. Repeat the flag for several
    #[arg(long, value_name = "HEADER")]
    ignore_column: Vec<String>,
    /// Read a text in this encoding, such as gbk or windows-1250
    #[arg(long, value_name = "NAME")]
    encoding: Option<TextEncoding>,
    /// Read this sheet of a workbook [default: the one with stock]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Read this character as the start of decimals: 1.200 is 1200 with `comma`
    #[arg(long, value_name = "point|comma", value_parser = parse_decimal_mark)]
    decimal_mark: Option<char>,
    /// When the units were counted, such as 2026-11-27T06:00Z. Sales, restocks and write-offs since
    /// then still apply. A product with sales needs it, but it may be `now`
    #[arg(long, value_name = "WHEN", value_parser = parse_moment)]
    taken_at: Option<TimeArg>,
    /// Id of this import, to repeat it on another machine. It needs --taken-at [default: a new id]
    #[arg(long, value_parser = parse_import_id)]
    id: Option<String>,
    #[command(flatten)]
    target: ImportTargetArgs,
    #[command(flatten)]
    doubts: DoubtArgs,
    #[command(flatten)]
    remote: ServerArgs,
}

impl ProductImportArgs {
    pub(super) fn run(&self) -> Exit {
        self.remote.run_lines(async |client| {
            let (output, completed) = self.import(&client).await?;
            let exit = printer::print_result(Ok(output), self.remote.is_json());
            // Until the operator has seen the result, a repeat is the same import.
            match completed.filter(|_| exit == Exit::Done).map(ImportAttempt::forget) {
                Some(Err(warning)) => Ok(printer::print_error(&warning, exit)),
                _ => Ok(exit),
            }
        })
    }

    /// Also returns the attempt, if it is complete.
    async fn import(
        &self,
        client: &Client,
    ) -> Result<(CommandOutput, Option<ImportAttempt>), CommandError> {
        if self.id.is_some() && !matches!(self.taken_at, Some(TimeArg::At(_))) {
            return Err(usage_error(
                "--id needs --taken-at with a time, such as 2026-11-27T06:00Z, because a repeat \
                must name the same moment",
            ));
        }
        // The time is read first, so that sales count as later ones while the file is read.
        let start_ms = read_ledger_time(client).await?;
        let mut file = self.read_file().await?;
        let name = printable(input_name(&self.file));
        let mut review = StockReview::default();
        review.add_sheet(&file, identity);
        if let Some(id) = &self.delivery {
            let doubts = review.doubts(self.doubts.answers());
            if !self.dry_run {
                self.doubts.question.settle(&doubts, DoubtWay::Command)?;
            }
            plan::keep_unformatted(client, &mut file).await?;
            let mut output = delivery::import(client, (&name, &file), id, self.dry_run).await?;
            if self.dry_run {
                output = with_doubts(output, &doubts, DoubtWay::Command);
            }
            return Ok((with_file_report(output, &file), None));
        }
        let attempt =
            ImportAttempt::find(client, &file, start_ms, self.id.as_deref(), self.taken_at)?;
        let target = self.target.resolve(attempt.started_ms)?;
        plan::keep_unformatted(client, &mut file).await?;
        let plan = plan::check(client, &file, &attempt, target).await?;
        let mut plan = plan.map_err(|rows| summary::refusal(&name, &rows, Some(&attempt)))?;
        plan.review(client, &attempt, &mut review).await?;
        let doubts = review.doubts(self.doubts.answers());
        summary::warn_of_open_products(&plan, now_ms());
        if self.dry_run {
            attempt.try_saving()?;
            let output = summary::dry_run(&file, &plan, &attempt, self.remote.is_json());
            let output = with_doubts(with_file_report(output, &file), &doubts, DoubtWay::Command);
            return Ok((output, None));
        }
        self.doubts.question.settle(&doubts, DoubtWay::Command)?;
        attempt.save()?;
        printer::report(&attempt.announcement());
        let result = steps::apply(client, &mut plan, &attempt).await;
        let result = result.map_err(|error| summary::interruption(error, &attempt))?;
        let output = with_file_report(summary::applied(&file, &plan, &attempt, &result), &file);
        Ok((output, (result.refused.count == 0).then_some(attempt)))
    }

    async fn read_file(&self) -> Result<StockFile, CommandError> {
        let path = self.file.clone();
        let mut options = StockOptions::default();
        options.key_columns.clone_from(&self.key_column);
        options.count_columns.clone_from(&self.count_column);
        options.unshipped_column.clone_from(&self.unshipped_column);
        options.delivery_column.clone_from(&self.delivery_column);
        options.location_column.clone_from(&self.location_column);
        options.locations.clone_from(&self.location);
        options.ignored_columns.clone_from(&self.ignore_column);
        options.encoding = self.encoding;
        options.skips_unclear = self.skip_unclear;
        options.makes_names = self.make_names;
        options.adds_rows = self.add_rows;
        options.sheet.clone_from(&self.sheet);
        options.decimal_mark = self.decimal_mark;
        let name = printable(input_name(&path));
        let _progress = progress::ImportProgress::reading(&name);
        // The connection stays alive meanwhile.
        let reading = tokio::task::spawn_blocking(move || {
            if is_standard_input(&path) {
                read_stock_file(&mut io::stdin().lock(), &options)
            } else {
                open_stock_file(&path, &options)
            }
        });
        reading.await.expect("a panic ends the process").map_err(|error| match error {
            StockFileError::File(cause) => {
                usage_error(format!("cannot import {name}: {cause}. Nothing was done"))
            }
            StockFileError::Rows(unclear) => file_report::refusal(&name, &unclear),
        })
    }
}
