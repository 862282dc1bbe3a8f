//! Reads an uploaded stock file for the editor. It changes nothing, and the node keeps no copy.

use std::collections::HashSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_protocol::limits::SALE_PRODUCTS_MAX;
use sluice_stock_file::{
    RowRemarks, StockFile, StockFileError, StockOptions, column_choices, count_moment,
    glance_at_stock_file, parse_decimal_mark, read_stock_file,
};

use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::without_commands;

/// These limits are lower than those of the command line, because the node needs its memory.
pub(crate) const FILE_BYTES_MAX: usize = 16 << 20;
const UNPACKED_BYTES_MAX: u64 = 64 << 20;
const ROWS_MAX: usize = 200_000;

/// A file, and what the person has chosen in its preview.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct StockUpload {
    base64: String,
    key_column: Option<String>,
    /// The SKU is the first column, a slash, and this one.
    second_key_column: Option<String>,
    count_column: Option<String>,
    title_column: Option<String>,
    reads_titles: bool,
    location_column: Option<String>,
    locations: Vec<String>,
    ignored_columns: Vec<String>,
    sheet: Option<String>,
    encoding: Option<String>,
    decimal_mark: Option<String>,
    adds_rows: bool,
    makes_names: bool,
    /// When the units were counted, if that was before the upload.
    taken_at: Option<String>,
}

#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct UploadPreview {
    sheets: Vec<String>,
    first_rows: Vec<(u32, Vec<String>)>,
    column_choices: Vec<Vec<String>>,
    taken_ms: u64,
    has_repeats: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    bad_rows: Option<UploadRemarks>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stock: Option<UploadedStock>,
}

#[derive(Serialize, JsonSchema)]
struct UploadedStock {
    key_columns: Vec<String>,
    count_columns: Vec<String>,
    title_column: Option<String>,
    locations: Vec<String>,
    /// Each SKU with its units.
    products: Vec<(String, String)>,
    /// In the order of the products.
    titles: Vec<Option<Box<str>>>,
    skipped_rows: usize,
    notes: Vec<String>,
    row_notes: UploadRemarks,
}

#[derive(Serialize, JsonSchema)]
struct UploadRemarks {
    count: u64,
    first: Vec<(u32, String)>,
}

pub(crate) async fn preview(
    desk: &StaffDesk<'_>,
    upload: StockUpload,
) -> ConsoleResult<UploadPreview> {
    let taken_ms = upload.taken_at.as_ref().map(|time| desk.zone.read(time)).transpose();
    let taken_ms = taken_ms.map_err(ConsoleError::invalid)?;
    // What is sold from this moment on comes off the counts, however long the review takes.
    let taken_ms = count_moment(taken_ms, desk.client.stream_bounds().await?.at.time_ms)
        .ok_or_else(|| ConsoleError::invalid("The time of the count is in the future."))?;
    let read = tokio::task::spawn_blocking(move || upload.read());
    let (mut preview, file) = read.await.map_err(ConsoleError::unavailable)??;
    preview.taken_ms = taken_ms;
    if let Some(mut file) = file {
        let keys = file.formatted_products();
        if !keys.is_empty() {
            let found = keys.iter().zip(desk.client.find_products(&keys).await?);
            let existing = found.filter(|(_, it)| it.is_some_and(|product| !product.retired));
            let existing: HashSet<_> = existing.map(|(key, _)| key.clone()).collect();
            file.keep_unformatted(|key| existing.contains(key));
        }
        preview.stock = Some(uploaded_stock(file));
    }
    Ok(preview)
}

impl StockUpload {
    /// Returns the preview without the products, and the file if it can be used.
    fn read(self) -> ConsoleResult<(UploadPreview, Option<StockFile>)> {
        let bytes = BASE64_STANDARD.decode(self.base64).map_err(ConsoleError::invalid)?;
        let mut options = StockOptions::default();
        options.key_columns.extend(self.key_column.into_iter().chain(self.second_key_column));
        options.count_columns.extend(self.count_column);
        options.title_column = self.title_column;
        options.reads_titles = self.reads_titles;
        options.location_column = self.location_column;
        options.locations = self.locations;
        options.ignored_columns = self.ignored_columns;
        options.adds_rows = self.adds_rows;
        options.makes_names = self.makes_names;
        let decimal_mark = self.decimal_mark.as_deref().map(parse_decimal_mark).transpose();
        options.decimal_mark = decimal_mark.map_err(ConsoleError::invalid)?;
        options.sheet = self.sheet;
        options.encoding =
            self.encoding.map(|it| it.parse()).transpose().map_err(ConsoleError::invalid)?;
        options.rows_max = Some(ROWS_MAX);
        options.unpacked_bytes_max = Some(UNPACKED_BYTES_MAX);

        let glance = glance_at_stock_file(&bytes, &options);
        let mut preview = UploadPreview {
            sheets: glance.sheets,
            column_choices: glance.rows.iter().map(|(_, cells)| column_choices(cells)).collect(),
            first_rows: glance.rows,
            ..UploadPreview::default()
        };
        let mut result = read_stock_file(&mut &bytes[..], &options);
        if let Err(StockFileError::Rows(unclear)) = &result {
            preview.bad_rows = Some(upload_remarks(&unclear.rows));
            preview.has_repeats = unclear.has_repeats;
            options.skips_unclear = true;
            result = read_stock_file(&mut &bytes[..], &options);
        }
        match result {
            Ok(file) if file.products.len() > SALE_PRODUCTS_MAX => {
                let products = file.products.len();
                preview.fault = Some(format!(
                    "it has {products} products, and a drop can have {SALE_PRODUCTS_MAX}"
                ));
            }
            Ok(file) => return Ok((preview, Some(file))),
            Err(StockFileError::File(cause)) => preview.fault = Some(without_commands(&cause)),
            Err(StockFileError::Rows(_)) => {
                preview.fault = Some("none of its rows can be read".to_owned());
            }
        }
        Ok((preview, None))
    }
}

fn uploaded_stock(file: StockFile) -> UploadedStock {
    let products = file.products.iter().map(|row| {
        let units = row.supply.units().map_or("unlimited".to_owned(), |units| units.to_string());
        (row.product.to_string(), units)
    });
    let others = file.other_rows.groups.iter().map(|(cause, rows)| match rows.len() {
        1 => format!("Row {} is left out: it is {cause}.", rows[0]),
        count => format!("{count} rows, from row {} on, are left out: each is {cause}.", rows[0]),
    });
    let notes = file.file_notes.iter().map(|note| without_commands(note)).chain(others);
    UploadedStock {
        key_columns: file.key_columns,
        count_columns: file.count_columns,
        locations: file.locations,
        products: products.collect(),
        title_column: file.title_column,
        titles: file.products.into_iter().map(|row| row.title).collect(),
        skipped_rows: file.unclear_rows.count(),
        notes: notes.collect(),
        row_notes: upload_remarks(&file.notes),
    }
}

fn upload_remarks(remarks: &RowRemarks) -> UploadRemarks {
    let first = remarks.first.iter().map(|(row, text)| (*row, without_commands(text)));
    UploadRemarks { count: remarks.count, first: first.collect() }
}
