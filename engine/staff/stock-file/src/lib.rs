//! Reads stock files: the exports of Shopify, WooCommerce, Magento, Etsy and Wix, and any table
//! with a column for products and one for counts, as CSV, TSV or xlsx. [`read_stock_file`] checks a
//! whole file, and names each row that is unclear, with the cause and the way out.
//!
//! - `stock`: what a file says, and the limits
//! - `table`: rows and cells, which `delimited` reads from text and `workbook` from xlsx
//! - `code_page`: the encoding of a text that is not Unicode
//! - `archive`: the parts of an xlsx, within the limit for its unpacked size
//! - `xml`: the elements and texts of such a part
//! - `number_format`: how a sheet shows a product; `older`: the product of its bare value
//! - `words`: the words for sums, for units that are not for sale, and for terms
//! - `header`: the names of the columns; `meaning`: what their numbers are; `columns`: several
//! - `layout`: finds the header, and the columns with products, counts and locations
//! - `shop`: the rules of each shop's export
//! - `side_columns`: the other columns that lower a count, or seem to have an effect
//! - `locations`: which locations count; `titles`: what people call a product
//! - `value`: the product or the count in a cell
//! - `reader`: reads each row into `records`
//! - `family`: parents and their variants
//! - `totals`: adds up the locations of each product
//! - `sums`: finds sums by their numbers; `rivals`: columns that may be the ones to read
//! - `verdict`: accepts or refuses the file
//! - `moment`: when the counts were taken, and whether a file has the same ones
//! - [`payments`]: reads a provider's export of its payments from such a text
//!
//! Deliberately not here: the ledger, which `sluice product import` compares with the file. This is
//! a package of its own, so that the ports and the connectors are built without xlsx.

#![forbid(unsafe_code)]

mod archive;
mod code_page;
mod columns;
mod delimited;
mod family;
mod header;
mod layout;
mod locations;
mod meaning;
mod moment;
mod number_format;
mod older;
pub mod payments;
mod reader;
mod records;
mod rivals;
mod shop;
mod side_columns;
mod stock;
mod sums;
mod table;
mod titles;
mod totals;
mod value;
mod verdict;
mod words;
mod workbook;
mod xml;

use std::fs::File;
use std::io::Read;
use std::path::Path;

pub use header::column_choices;
pub use meaning::ColumnMeaning;
pub use moment::count_moment;
pub use stock::{
    FILE_BYTES_MAX, FILE_PRODUCTS_MAX, FILE_ROWS_MAX, LeftOutRows, RowRemarks, SheetDoubt,
    SheetDoubtKind, StockFile, StockFileError, StockOptions, StockRow, Supply, UNPACKED_BYTES_MAX,
    UnclearRows,
};
pub use table::TableGlance;
pub use value::{parse_decimal_mark, push_stock_row};

/// Like [`read_stock_file`]. It refuses a file that is too large before it reads it.
///
/// # Errors
/// As [`read_stock_file`].
pub fn open_stock_file(path: &Path, options: &StockOptions) -> Result<StockFile, StockFileError> {
    let mut file = File::open(path)?;
    check_size(file.metadata()?.len())?;
    read_stock_file(&mut file, options)
}

/// Reads and checks a whole file. Its content shows the format, and its name does not matter.
///
/// # Errors
/// The input cannot be read, is beyond a limit, has no products, or has rows that are unclear
/// and may not be skipped.
pub fn read_stock_file(
    input: &mut dyn Read,
    options: &StockOptions,
) -> Result<StockFile, StockFileError> {
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    check_size(bytes.len() as u64)?;
    columns::read_columns(options, |options, is_last| {
        read_column(if is_last { std::mem::take(&mut bytes) } else { bytes.clone() }, options)
    })
}

fn read_column(bytes: Vec<u8>, options: &StockOptions) -> Result<StockFile, StockFileError> {
    let records = match bytes[..] {
        [b'P', b'K', 3, 4, ..] => workbook::read_workbook(&bytes, options)?,
        [0xD0, 0xCF, 0x11, 0xE0, ..] => {
            let cause = "it is an xls file, or has a password: save it as xlsx or CSV without one";
            return Err(cause.to_owned().into());
        }
        _ if options.sheet.is_some() => {
            return Err("it is no workbook, so leave out --sheet".to_owned().into());
        }
        _ => delimited::read_text(bytes, options)?,
    };
    verdict::judge(records, options)
}

/// The beginning of a file, also if it has no usable header. It is empty if the file is damaged,
/// and [`read_stock_file`] then says why.
pub fn glance_at_stock_file(bytes: &[u8], options: &StockOptions) -> TableGlance {
    match bytes {
        [b'P', b'K', 3, 4, ..] => workbook::glance_at_workbook(bytes, options).unwrap_or_default(),
        [0xD0, 0xCF, 0x11, 0xE0, ..] => TableGlance::default(),
        _ => delimited::glance_at_text(bytes.to_vec(), options).unwrap_or_default(),
    }
}

fn check_size(bytes: u64) -> Result<(), String> {
    if bytes > FILE_BYTES_MAX {
        Err(format!("it has more than {} MiB: divide it", FILE_BYTES_MAX >> 20))
    } else {
        Ok(())
    }
}
