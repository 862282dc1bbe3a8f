//! Reads an uploaded stock file for a page. It changes nothing, and the node keeps no copy.

use std::collections::HashSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_drop::{Doubt, DoubtAnswers, StockReview, sent_sheet_options};
use sluice_protocol::limits::SALE_PRODUCTS_MAX;
use sluice_stock_file::{
    ColumnMeaning, RowRemarks, StockFile, StockFileError, Supply, column_choices,
    glance_at_stock_file, parse_decimal_mark, read_stock_file,
};

use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::without_commands;

/// A file, and what the person has chosen in its preview.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct StockUpload {
    base64: String,
    key_column: Option<String>,
    /// The SKU is the first column, a slash, and this one.
    second_key_column: Option<String>,
    count_column: Option<String>,
    unshipped_column: Option<String>,
    delivery_column: Option<String>,
    quota_column: Option<String>,
    limit_column: Option<String>,
    title_column: Option<String>,
    /// Only a drop has quotas and limits.
    is_for_drop: bool,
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
    /// If the person has chosen no column with numbers: each choice that a header makes, with it.
    proposed: Vec<(&'static str, String)>,
    /// The column whose numbers may be anything, so that the person must say what they are.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_column: Option<String>,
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
    /// The choice that has the numbers in `products`.
    meaning: &'static str,
    /// Each SKU with its number.
    products: Vec<(String, String)>,
    /// These three are in the order of the products.
    quotas: Vec<Option<String>>,
    limits: Vec<Option<u32>>,
    titles: Vec<Option<Box<str>>>,
    skipped_rows: usize,
    notes: Vec<String>,
    doubts: Vec<Doubt>,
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
    // What is sold from this moment on comes off the counts, however long the review takes.
    let taken_ms = desk.count_moment(upload.taken_at.as_deref()).await?;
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
        let mut options = sent_sheet_options();
        options.key_columns.extend(self.key_column.into_iter().chain(self.second_key_column));
        options.count_columns.extend(self.count_column);
        options.unshipped_column = self.unshipped_column;
        options.delivery_column = self.delivery_column;
        options.quota_column = self.quota_column;
        options.limit_column = self.limit_column;
        options.title_column = self.title_column;
        options.reads_titles = true;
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

        let glance = glance_at_stock_file(&bytes, &options);
        let mut preview = UploadPreview {
            sheets: glance.sheets,
            column_choices: glance.rows.iter().map(|(_, cells)| column_choices(cells)).collect(),
            first_rows: glance.rows,
            ..UploadPreview::default()
        };
        let mut result = read_stock_file(&mut &bytes[..], &options);
        if let Err(StockFileError::Rows(unclear)) = &result {
            let first = unclear.rows.clone();
            preview.has_repeats = unclear.has_repeats;
            options.skips_unclear = true;
            result = read_stock_file(&mut &bytes[..], &options);
            preview.bad_rows = Some(left_out_rows(first, result.as_ref().ok()));
        }
        let named = [&options.delivery_column, &options.quota_column, &options.limit_column];
        let is_export = result.as_ref().is_ok_and(|file| file.format != "table");
        if !is_export && options.count_columns.is_empty() && named == [&None; 3] {
            preview.proposed = propose_columns(&preview.column_choices);
            preview.proposed.retain(|(key, _)| self.is_for_drop || *key == "delivery_column");
        }
        match result {
            Ok(file) if file.is_meaning_assumed => {
                preview.open_column = file.count_columns.into_iter().next();
            }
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

/// Empty unless a header names quotas or a delivery, or both counts and limits.
fn propose_columns(rows: &[Vec<String>]) -> Vec<(&'static str, String)> {
    let header = rows.iter().rev().max_by_key(|row| row.iter().filter(|it| !it.is_empty()).count());
    let only = |meaning| {
        let mut columns = header?.iter().filter(|it| ColumnMeaning::of_header(it) == Some(meaning));
        let column = columns.next()?;
        columns.next().is_none().then(|| (choice_of(meaning), column.clone()))
    };
    let units = [ColumnMeaning::Quota, ColumnMeaning::Delivery].map(only);
    let limit = only(ColumnMeaning::Limit);
    // Beside quotas or a delivery, a stock is usually there for the eye, and may be old.
    let count = only(ColumnMeaning::Count).filter(|_| units == [None, None]);
    if units == [None, None] && (count.is_none() || limit.is_none()) {
        return Vec::new();
    }
    units.into_iter().chain([count, limit]).flatten().collect()
}

fn choice_of(meaning: ColumnMeaning) -> &'static str {
    match meaning {
        ColumnMeaning::Count => "count_column",
        ColumnMeaning::Delivery => "delivery_column",
        ColumnMeaning::Quota => "quota_column",
        ColumnMeaning::Limit => "limit_column",
    }
}

fn uploaded_stock(file: StockFile) -> UploadedStock {
    let mut review = StockReview::default();
    review.add_sheet(&file, |text| without_commands(&text));
    let quota = |quota: Supply| quota.units().map_or("none".to_owned(), |units| units.to_string());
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
        meaning: choice_of(file.meaning),
        products: products.collect(),
        quotas: file.products.iter().map(|row| row.quota.map(quota)).collect(),
        limits: file.products.iter().map(|row| row.limit).collect(),
        doubts: review.doubts(DoubtAnswers::default()),
        title_column: file.title_column,
        titles: file.products.into_iter().map(|row| row.title).collect(),
        skipped_rows: file.unclear_rows.count(),
        notes: notes.collect(),
        row_notes: upload_remarks(&file.notes),
    }
}

/// `remarks` come from a reading that has stopped after the first column with a mistake.
fn left_out_rows(mut remarks: RowRemarks, file: Option<&StockFile>) -> UploadRemarks {
    let Some(StockFile { unclear_rows, .. }) = file else { return upload_remarks(&remarks) };
    let named: HashSet<_> = remarks.first.iter().map(|(row, _)| *row).collect();
    for (cause, rows) in &unclear_rows.groups {
        rows.iter().filter(|row| !named.contains(row)).for_each(|row| remarks.push(*row, cause));
    }
    UploadRemarks { count: unclear_rows.count() as u64, ..upload_remarks(&remarks) }
}

fn upload_remarks(remarks: &RowRemarks) -> UploadRemarks {
    let first = remarks.first.iter().map(|(row, text)| (*row, without_commands(text)));
    UploadRemarks { count: remarks.count, first: first.collect() }
}
