//! Reads the stock file that a file names.

use std::cmp::Reverse;
use std::path::Path;

use sluice_client::ProductKey;
use sluice_input::{TextEncoding, read_path};
use sluice_stock_file::{
    StockFile, StockFileError, StockOptions, open_stock_file, parse_decimal_mark,
};

use super::fields::FieldReader;
use super::format::{FileMap, StockFileTable};
use crate::error::DropError;
use crate::remarks::PlanSubject;
use crate::stock_remarks::StockRemarks;

/// An error or a note names this many rows of a stock file, and a plan this many causes.
const ROWS_NAMED_MAX: usize = 10;

/// The keys of `[stock_file]` for the flags that the reader of stock files advises.
const KEYS_OF_FLAGS: [(&str, &str); 11] = [
    ("--key-column", "key_columns"),
    ("--count-column", "count_column"),
    ("--location-column", "location_column"),
    ("--location", "locations"),
    ("--ignore-column", "ignored_columns"),
    ("--sheet", "sheet"),
    ("--encoding", "encoding"),
    ("--skip-unclear", "skip_unclear = true"),
    ("--make-names", "make_names = true"),
    ("--add-rows", "add_rows = true"),
    ("--decimal-mark", "decimal_mark"),
];

/// Each product with its unsold units. `None` if they are unlimited.
type ListedUnits = Vec<(ProductKey, Option<u32>)>;

impl FieldReader<'_> {
    /// `named` is the table `[products]`, which may have a product under its earlier name.
    pub(crate) fn stock_rows<T>(
        &self,
        table: Option<&StockFileTable>,
        folder: Option<&Path>,
        named: &FileMap<T>,
    ) -> Result<(ListedUnits, StockRemarks), DropError> {
        let Some(table) = table else { return Ok(Default::default()) };
        let folder = folder.ok_or_else(|| self.error(&table.path, "upload the file instead"))?;
        let mut file = self.stock_file(table, folder)?;
        file.keep_unformatted(|key: &ProductKey| named.contains_key(key.to_string().as_str()));
        let notes = summarise(&file);
        let rows = file.products.iter();
        let formatted =
            rows.clone().filter_map(|it| Some([it.product.clone(), it.unformatted.clone()?]));
        let titles =
            rows.clone().filter_map(|it| Some((it.product.clone(), it.title.clone()?.into())));
        let remarks = StockRemarks {
            notes: notes.iter().map(|text| PlanSubject::StockFile.remark(text)).collect(),
            says_free_units: file.says_free_units,
            formatted: formatted.collect(),
            titles: titles.collect(),
        };
        Ok((rows.map(|row| (row.product.clone(), row.supply.units())).collect(), remarks))
    }

    fn stock_file(&self, table: &StockFileTable, folder: &Path) -> Result<StockFile, DropError> {
        let path = self.value(&table.path, |text| {
            read_path(Path::new(text)).map_err(|error| error.explain("expected a path"))
        })?;
        let mut options = StockOptions::default();
        options.key_columns.clone_from(&table.key_columns);
        options.reads_titles = true;
        options.title_column.clone_from(&table.title_column);
        options.count_columns = self.texts(&table.count_column)?;
        options.location_column.clone_from(&table.location_column);
        options.locations.clone_from(&table.locations);
        options.ignored_columns.clone_from(&table.ignored_columns);
        options.sheet.clone_from(&table.sheet);
        options.encoding = self.field(&table.encoding, |text| {
            text.parse::<TextEncoding>().map_err(|error| error.to_string())
        })?;
        options.skips_unclear = self.flag(&table.skip_unclear)?.unwrap_or(false);
        options.makes_names = self.flag(&table.make_names)?.unwrap_or(false);
        options.adds_rows = self.flag(&table.add_rows)?.unwrap_or(false);
        options.decimal_mark = self.field(&table.decimal_mark, parse_decimal_mark)?;
        open_stock_file(&folder.join(&path), &options).map_err(|error| {
            let cause = match error {
                StockFileError::File(cause) => cause,
                StockFileError::Rows(unclear) => {
                    let rows = unclear.rows.first.iter().take(ROWS_NAMED_MAX);
                    let rows: String =
                        rows.map(|(row, why)| format!("\n  row {row}: {why}")).collect();
                    let ways: String =
                        unclear.ways_out.iter().map(|it| format!("\n{it}")).collect();
                    format!("correct its unclear rows ({}):{rows}{ways}", unclear.rows.count)
                }
            };
            let cause = with_keys(cause);
            self.error(&table.path, format!("{}: {cause}", path.display()))
        })
    }
}

fn with_keys(advice: String) -> String {
    KEYS_OF_FLAGS.iter().fold(advice, |it, (flag, key)| it.replace(flag, key))
}

/// The notes for a plan. They are few, however long the file is.
fn summarise(file: &StockFile) -> Vec<String> {
    let mut notes = file.file_notes.clone();
    let of_rows = file.notes.first.iter().take(ROWS_NAMED_MAX);
    notes.extend(of_rows.map(|(row, note)| format!("row {row}: {note}")));
    if file.notes.count > ROWS_NAMED_MAX as u64 {
        notes.push(format!("has {} such notes in all", file.notes.count));
    }
    let mut groups = Vec::from_iter(&file.unclear_rows.groups);
    groups.sort_by_key(|(_, rows)| Reverse(rows.len()));
    for (cause, rows) in groups.into_iter().take(ROWS_NAMED_MAX) {
        let named = Vec::from_iter(rows.iter().take(ROWS_NAMED_MAX).map(u32::to_string)).join(", ");
        notes.push(match rows.len() {
            1 => format!("row {named} is left out: {cause}"),
            ..=ROWS_NAMED_MAX => format!("rows {named} are left out: {cause}"),
            count => format!("{count} rows are left out ({named}, …): {cause}"),
        });
    }
    if file.unclear_rows.count() > ROWS_NAMED_MAX {
        notes.push(format!(
            "{} rows are left out in all. `sluice product import` lists them with --dry-run and \
             --json",
            file.unclear_rows.count()
        ));
    }
    notes.into_iter().map(with_keys).collect()
}
