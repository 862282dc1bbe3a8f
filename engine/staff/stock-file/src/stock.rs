//! What a stock file says, how to read it, and its limits.

use std::collections::HashMap;
use std::io;

use sluice_input::{TextEncoding, quote};
use sluice_protocol::ProductKey;

use crate::meaning::{ColumnMeaning, MEANING_QUESTION};

/// The largest file. The whole file is in memory.
pub const FILE_BYTES_MAX: u64 = 256 << 20;

/// The most bytes that an xlsx may unpack to. A million rows with five columns have about half.
pub const UNPACKED_BYTES_MAX: u64 = 512 << 20;

/// The most rows. If a row has a count for each location, each of them counts as a row.
pub const FILE_ROWS_MAX: usize = 1 << 22;

/// The most products of a file, which is the most that a ledger can have.
pub const FILE_PRODUCTS_MAX: usize = 1 << 20;

/// The number of remarks that keep their text.
const REMARKS_KEPT_MAX: usize = 1000;

/// What the header and the cells do not show. `sluice product import` has a flag for each choice.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct StockOptions {
    /// The columns whose cells, joined with `/`, name a product.
    pub key_columns: Vec<String>,
    /// The column with the counts, or one for each location.
    pub count_columns: Vec<String>,
    /// The column with those of the counted units that are sold and not yet shipped.
    pub unshipped_column: Option<String>,
    /// The column with units that have arrived. With it, the file has no counts.
    pub delivery_column: Option<String>,
    /// The column with quotas. With it, the file has counts only if their column is named.
    pub quota_column: Option<String>,
    /// The same for the limits of each customer.
    pub limit_column: Option<String>,
    /// What `count_columns` have, while one of these columns is read in their place.
    pub(crate) meaning: ColumnMeaning,
    /// Whether the products get their titles.
    pub reads_titles: bool,
    /// The column with these titles.
    pub title_column: Option<String>,
    /// The column with the locations.
    pub location_column: Option<String>,
    /// Only these locations count. Empty = all.
    pub locations: Vec<String>,
    /// The columns that have no effect, whatever their names are.
    pub ignored_columns: Vec<String>,
    /// The encoding of a text.
    pub encoding: Option<TextEncoding>,
    /// Leave out the products that have an unclear row.
    pub skips_unclear: bool,
    /// The same, but first name the products of a shop's export that have no SKU of their own.
    pub makes_names: bool,
    /// Add up the rows of one product at one location, such as its deliveries.
    pub adds_rows: bool,
    /// The sheet of a workbook.
    pub sheet: Option<String>,
    /// `.` or `,`: the character before the decimals of a count.
    pub decimal_mark: Option<char>,
    /// Fewer rows than [`FILE_ROWS_MAX`], for a process that needs its memory for a sale.
    pub rows_max: Option<usize>,
    /// The same for [`UNPACKED_BYTES_MAX`].
    pub unpacked_bytes_max: Option<u64>,
}

/// How many units of a product a file has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Supply {
    /// This many are unsold, at most `QUANTITY_MAX`.
    Units(u32),
    /// The shop does not count them.
    Unlimited,
}

impl Supply {
    /// The units. `None` if they are unlimited.
    pub fn units(self) -> Option<u32> {
        if let Self::Units(units) = self { Some(units) } else { None }
    }
}

/// One product, with the sum of its locations.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StockRow {
    /// Its first row, as a spreadsheet numbers it.
    pub row: u32,
    /// Its number or its name.
    pub product: ProductKey,
    /// The product that earlier releases have read, if the format of its cell adds to the value.
    /// See [`StockFile::keep_unformatted`].
    pub unformatted: Option<ProductKey>,
    /// Its number in the column that has the [`StockFile::meaning`].
    pub supply: Supply,
    /// Its quota, if the file has quotas.
    pub quota: Option<Supply>,
    /// Its limit for each customer, if the file has one for it.
    pub limit: Option<u32>,
    /// Its title, with [`StockOptions::reads_titles`].
    pub title: Option<Box<str>>,
}

/// The clear products of a file.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StockFile {
    /// `shopify`, `woocommerce`, `magento`, `etsy`, `wix`, `bigcommerce`, or else `table`.
    pub format: &'static str,
    /// The headers of the columns that name the products.
    pub key_columns: Vec<String>,
    /// The headers of the columns with the numbers in [`StockRow::supply`].
    pub count_columns: Vec<String>,
    /// What these numbers are. If the file has units, they are these.
    pub meaning: ColumnMeaning,
    /// Whether they only count as counts because neither the options nor the file say otherwise.
    pub is_meaning_assumed: bool,
    /// What may be read in another way than its writer has meant.
    pub doubts: Vec<SheetDoubt>,
    /// The header of the column with the titles, if they were read.
    pub title_column: Option<String>,
    /// The headers of the columns that have no effect.
    pub unread_columns: Vec<String>,
    /// The locations that count.
    pub locations: Vec<String>,
    /// At least one product. Each is there once, in the order of the file.
    pub products: Vec<StockRow>,
    /// The rows that do not count as they are written, such as a negative one.
    pub notes: RowRemarks,
    /// Sentences about the whole file, such as one about a column that is subtracted.
    pub file_notes: Vec<String>,
    /// The rows that are skipped, because they or other rows of their products are unclear.
    pub unclear_rows: LeftOutRows,
    /// The rows that are no products, such as sums and parents. Each cause completes "the row is".
    pub other_rows: LeftOutRows,
}

impl StockFile {
    /// The question to ask if [`Self::is_meaning_assumed`].
    pub fn assumption(&self) -> Option<String> {
        let column = quote(self.count_columns.first().filter(|_| self.is_meaning_assumed)?);
        Some(format!("Nothing says that the column {column} has counts. {MEANING_QUESTION}."))
    }
}

/// A reading of a file that may be wrong. Nothing may change until somebody has confirmed it.
#[derive(Clone, Debug)]
pub struct SheetDoubt {
    /// What it is about.
    pub kind: SheetDoubtKind,
    /// Sentences with the way out.
    pub text: String,
}

/// What a doubt is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SheetDoubtKind {
    /// A column has another meaning, or is left out.
    Column,
    /// A row or a location is the sum of others.
    Sum,
}

impl SheetDoubt {
    pub(crate) fn sum(text: String) -> Self {
        Self { kind: SheetDoubtKind::Sum, text }
    }
}

/// All rows that are left out for some causes.
#[derive(Clone, Debug, Default)]
pub struct LeftOutRows {
    /// Each cause with its rows.
    pub groups: Vec<(String, Vec<u32>)>,
    indexes: HashMap<String, usize>,
}

impl LeftOutRows {
    /// The number of rows.
    pub fn count(&self) -> usize {
        self.groups.iter().map(|(_, rows)| rows.len()).sum()
    }

    pub(crate) fn push(&mut self, row: u32, cause: &str) {
        let index = self.indexes.get(cause).copied().unwrap_or_else(|| {
            self.indexes.insert(cause.to_owned(), self.groups.len());
            self.groups.push((cause.to_owned(), Vec::new()));
            self.groups.len() - 1
        });
        let rows = &mut self.groups[index].1;
        if rows.last() != Some(&row) {
            rows.push(row);
        }
    }
}

/// The rows for which a file is refused.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct UnclearRows {
    /// Their causes.
    pub rows: RowRemarks,
    /// A sentence for each flag that helps.
    pub ways_out: Vec<String>,
    /// Whether [`StockOptions::adds_rows`] would make some of them clear.
    pub has_repeats: bool,
}

/// Notes or causes, each about one row. Texts of the file are quoted and escaped.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RowRemarks {
    /// The number of all remarks.
    pub count: u64,
    /// The first 1,000 that were made, sorted by row.
    pub first: Vec<(u32, String)>,
}

impl RowRemarks {
    /// Adds a remark about a row.
    pub fn push(&mut self, row: u32, text: impl Into<String>) {
        self.count += 1;
        if self.first.len() < REMARKS_KEPT_MAX {
            let at = self.first.partition_point(|(other, _)| *other <= row);
            self.first.insert(at, (row, text.into()));
        }
    }
}

/// Why a file was refused.
#[derive(Clone, Debug)]
pub enum StockFileError {
    /// The cause concerns the whole file. It names the way out.
    File(String),
    /// These rows are unclear.
    Rows(UnclearRows),
}

impl From<String> for StockFileError {
    fn from(cause: String) -> Self {
        Self::File(cause)
    }
}

impl From<io::Error> for StockFileError {
    fn from(error: io::Error) -> Self {
        Self::File(error.to_string())
    }
}
