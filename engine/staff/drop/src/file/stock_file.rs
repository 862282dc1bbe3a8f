//! Reads the stock file that a file names.

use std::cmp::Reverse;
use std::path::Path;

use sluice_client::{ProductKey, ReservationKey};
use sluice_input::{TextEncoding, read_path};
use sluice_stock_file::{
    ColumnMeaning, StockFile, StockFileError, StockOptions, StockRow, open_stock_file,
    parse_decimal_mark, read_stock_file,
};

use super::fields::FieldReader;
use super::format::{FileMap, StockFileTable};
use crate::doubts::StockReview;
use crate::error::DropError;
use crate::remarks::PlanSubject;
use crate::stock_remarks::StockRemarks;

/// An error or a note names this many rows of a stock file, and a plan this many causes.
const ROWS_NAMED_MAX: usize = 10;

/// The keys of `[stock_file]` for the flags that the reader of stock files advises.
const KEYS_OF_FLAGS: [(&str, &str); 14] = [
    (" in the file of a drop", ""),
    ("--delivery-column", "delivery_column"),
    ("--unshipped-column", "unshipped_column"),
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

/// These limits are lower than those of the command line, because a node needs its memory.
pub const SENT_SHEET_BYTES_MAX: usize = 16 << 20;
const SENT_UNPACKED_BYTES_MAX: u64 = 64 << 20;
const SENT_ROWS_MAX: usize = 200_000;

/// The options for a sheet that a node reads.
pub fn sent_sheet_options() -> StockOptions {
    let mut options = StockOptions::default();
    options.rows_max = Some(SENT_ROWS_MAX);
    options.unpacked_bytes_max = Some(SENT_UNPACKED_BYTES_MAX);
    options
}

/// Where the stock file of a drop's file is.
#[derive(Clone, Copy)]
pub(crate) enum SheetSource<'a> {
    /// Its path starts here.
    Folder(&'a Path),
    /// A request has it, whatever its path is. A node reads none of its own files.
    Sent(Option<&'a [u8]>),
}

impl<'a> SheetSource<'a> {
    pub(crate) fn of_folder(folder: Option<&'a Path>) -> Self {
        folder.map_or(Self::Sent(None), Self::Folder)
    }
}

/// The products of a stock file.
#[derive(Default)]
pub(crate) struct ListedProducts {
    pub(crate) rows: Vec<StockRow>,
    /// What the `supply` of each row is.
    pub(crate) meaning: ColumnMeaning,
    pub(crate) remarks: StockRemarks,
}

impl FieldReader<'_> {
    /// `named` is the table `[products]`, which may have a product under its earlier name.
    pub(crate) fn stock_rows<T>(
        &self,
        table: Option<&StockFileTable>,
        source: SheetSource<'_>,
        named: &FileMap<T>,
    ) -> Result<ListedProducts, DropError> {
        let blank = StockFileTable::default();
        let is_sent = matches!(source, SheetSource::Sent(Some(_)));
        let Some(table) = table.or(is_sent.then_some(&blank)) else {
            return Ok(Default::default());
        };
        let mut file = self.stock_file(table, source)?;
        file.keep_unformatted(|key: &ProductKey| named.contains_key(key.to_string().as_str()));
        let mut review = StockReview::default();
        review.add_sheet(&file, with_keys);
        let remark = |text: &String| PlanSubject::StockFile.remark(with_keys(text.clone()));
        let rows = file.products.iter();
        let formatted =
            rows.clone().filter_map(|it| Some([it.product.clone(), it.unformatted.clone()?]));
        let titles = rows.filter_map(|it| Some((it.product.clone(), it.title.clone()?.into())));
        let remarks = StockRemarks {
            notes: summarise(&file).iter().map(remark).collect(),
            review,
            formatted: formatted.collect(),
            titles: titles.collect(),
        };
        Ok(ListedProducts { rows: file.products, meaning: file.meaning, remarks })
    }

    /// The id that `[stock_file]` gives its delivery, if it has one.
    pub(super) fn delivery_id(
        &self,
        table: &StockFileTable,
    ) -> Result<Option<ReservationKey>, DropError> {
        let id = self.field(&table.delivery_id, |text| {
            text.trim().parse::<ReservationKey>().map_err(|error| error.to_string())
        })?;
        if id.is_some() != table.delivery_column.is_some() {
            let why = "a delivery has a `delivery_column`, and a `delivery_id` such as the number \
                of its note, so that it counts once";
            return Err(self.sheet_error(table, why));
        }
        Ok(id)
    }

    /// A mistake in the stock file, or in the table that names it.
    pub(crate) fn sheet_error(&self, table: &StockFileTable, why: impl Into<String>) -> DropError {
        match &table.path {
            Some(path) => self.error(path, why.into()),
            None => {
                DropError::File { line: None, message: format!("the stock file: {}", why.into()) }
            }
        }
    }

    fn stock_file(
        &self,
        table: &StockFileTable,
        source: SheetSource<'_>,
    ) -> Result<StockFile, DropError> {
        let path = self.field(&table.path, |text| {
            read_path(Path::new(text)).map_err(|error| error.explain("expected a path"))
        })?;
        let result = match (source, &path) {
            (SheetSource::Sent(None), _) => {
                return Err(self.sheet_error(table, "upload the file instead"));
            }
            (SheetSource::Folder(_), None) => {
                return Err(self.sheet_error(table, "it needs a `path`"));
            }
            (SheetSource::Sent(Some(mut bytes)), _) => {
                read_stock_file(&mut bytes, &self.stock_options(table, sent_sheet_options())?)
            }
            (SheetSource::Folder(folder), Some(path)) => open_stock_file(
                &folder.join(path),
                &self.stock_options(table, StockOptions::default())?,
            ),
        };
        result.map_err(|error| {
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
            let name = path.map(|path| format!("{}: ", path.display())).unwrap_or_default();
            self.sheet_error(table, name + &with_keys(cause))
        })
    }

    fn stock_options(
        &self,
        table: &StockFileTable,
        mut options: StockOptions,
    ) -> Result<StockOptions, DropError> {
        options.key_columns.clone_from(&table.key_columns);
        options.reads_titles = true;
        options.title_column.clone_from(&table.title_column);
        options.count_columns = self.texts(&table.count_column)?;
        options.unshipped_column.clone_from(&table.unshipped_column);
        options.delivery_column.clone_from(&table.delivery_column);
        options.quota_column.clone_from(&table.quota_column);
        options.limit_column.clone_from(&table.limit_column);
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
        Ok(options)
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
    notes
}
