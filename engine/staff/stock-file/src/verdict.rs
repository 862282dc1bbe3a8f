//! Accepts or refuses a table. A refusal names only the flags that help with this file.

use std::collections::{HashMap, HashSet};

use sluice_input::quote;
use sluice_protocol::ProductKey;

use crate::header::column_choices;
use crate::meaning::{ColumnMeaning, doubt_counts};
use crate::older::unformatted::forget_shared;
use crate::records::StockRecords;
use crate::shop::ShopFormat;
use crate::stock::{RowRemarks, SheetDoubt, StockFile, StockFileError, StockOptions, UnclearRows};
use crate::sums::{check_last_row, check_locations};
use crate::table::quote_all;
use crate::totals::{StockTotals, add_up, name_of};
use crate::value::parse_product;

pub(crate) fn judge(
    mut records: StockRecords,
    options: &StockOptions,
) -> Result<StockFile, StockFileError> {
    if options.makes_names
        && let Some((rows, example)) = make_names(&mut records)
    {
        let note = format!(
            "Without a SKU of their own, {rows} of the rows have got names such as {example}."
        );
        records.file_notes.push(note);
    }
    let totals = add_up(&records, options)?;
    let may_skip = options.skips_unclear || options.makes_names;
    if totals.faults.count > 0 && (!may_skip || totals.products.is_empty()) {
        return Err(refuse(records, totals.faults, totals.products.len(), options)?);
    }
    if totals.products.is_empty() {
        // This often means that the program which should have written the file has failed.
        let group = records.left_out.groups.last();
        let why = group.map(|(kind, rows)| format!(": row {} is {kind}", rows[0]));
        return Err(format!("it has a header, but no products{}", why.unwrap_or_default()).into());
    }
    if options.locations.is_empty() {
        let doubt = check_locations(&totals, &records)?;
        records.doubts.extend(doubt.map(SheetDoubt::sum));
    }
    Ok(accept(records, totals, options))
}

/// Names each record that has no usable SKU, or shares it with another variant. Returns their
/// number and the first name.
fn make_names(records: &mut StockRecords) -> Option<(usize, String)> {
    let mut owners = HashMap::new();
    let mut shared = HashSet::<ProductKey>::new();
    for record in &records.list {
        if let (Ok(product), Some(name)) = (&record.product, &record.made_name)
            && *owners.entry(product).or_insert(name) != name
        {
            shared.insert(product.clone());
        }
    }
    let mut rows = 0;
    let mut last_row = 0;
    let mut example = None;
    for record in &mut records.list {
        let has_own_sku = record.product.as_ref().is_ok_and(|product| !shared.contains(product));
        let Some(name) = record.made_name.as_ref() else { continue };
        if has_own_sku {
            continue;
        }
        let Ok(product) = parse_product(name) else { continue };
        example.get_or_insert_with(|| name_of(&product));
        record.product = Ok(product);
        record.unformatted = None;
        rows += usize::from(record.row != last_row);
        last_row = record.row;
    }
    Some((rows, example?))
}

/// `clear` is the number of products without an unclear row.
fn refuse(
    mut records: StockRecords,
    faults: RowRemarks,
    clear: usize,
    options: &StockOptions,
) -> Result<StockFileError, String> {
    let products = |count: usize| format!("{count} product{}", if count == 1 { "" } else { "s" });
    let mut ways_out = Vec::new();
    if clear > 0 {
        ways_out.push(format!(
            "With --skip-unclear, the import takes {}, and lists the rows that it leaves out.",
            products(clear)
        ));
    }
    let layout = &records.layout;
    let names =
        |columns: &[usize]| Vec::from_iter(columns.iter().map(|it| layout.headers[*it].clone()));
    // Advice about the rows of one column would be wrong for another.
    let doubts = match options.count_columns.is_empty() && layout.shop.format == ShopFormat::Table {
        true => doubt_counts(&names(&layout.counts), &names(&layout.side.unread)),
        false => Vec::new(),
    };
    let mut has_repeats = false;
    if !options.adds_rows
        && doubts.is_empty()
        && records.layout.shop.format == ShopFormat::Table
        && options.meaning != ColumnMeaning::Limit
    {
        let added = add_up(&records, &StockOptions { adds_rows: true, ..options.clone() })?;
        let question = doubt_sums(&added.possible_sums);
        has_repeats =
            added.faults.count < faults.count && question.is_none() && !added.may_hide_sums;
        ways_out.extend(question.map(|it| format!("{it} Leave one row for each product.")));
    }
    ways_out.extend(doubts);
    if has_repeats {
        ways_out.push(
            "If each row has other units, such as a delivery, add them up with --add-rows.".into(),
        );
    }
    let has_keys = records.list.iter().any(|record| record.product.is_ok());
    if let Some((_, example)) = make_names(&mut records) {
        let named = add_up(&records, options)?.products.len();
        ways_out.extend((named > clear).then(|| {
            format!(
                "With --make-names, the import takes {}: those without a SKU of their own get \
                 names such as {example}.",
                products(named)
            )
        }));
    }
    if !has_keys && !records.layout.side.unread.is_empty() {
        ways_out.push("If another column names the products, name it with --key-column.".into());
    }
    Ok(StockFileError::Rows(UnclearRows { rows: faults, ways_out, has_repeats }))
}

fn doubt_sums(rows: &[u32]) -> Option<String> {
    let more = match rows.len() {
        0 => return None,
        1 => String::new(),
        len => format!(", and so have {} more rows", len - 1),
    };
    Some(format!(
        "Row {} has as many units as the other rows of its product together{more}. It may be \
        their sum, which must not be added.",
        rows[0]
    ))
}

fn accept(records: StockRecords, mut totals: StockTotals, options: &StockOptions) -> StockFile {
    forget_shared(&mut totals.products);
    let StockRecords { layout, locations, left_out, mut file_notes, mut doubts, .. } = records;
    let choices = column_choices(&layout.headers);
    let headers = |columns: &[usize]| -> Vec<String> {
        columns.iter().map(|column| choices[*column].clone()).collect()
    };
    let is_table = layout.shop.format == ShopFormat::Table;
    let mut count_columns = headers(&layout.counts);
    let title_column = layout.titles.as_ref().map(|titles| choices[titles.column].clone());
    let mut unread_columns = headers(&layout.side.unread);
    unread_columns.retain(|column| Some(column) != title_column.as_ref());
    if layout.has_location_headers {
        for location in &locations.all {
            let Some(cause) = &location.exclusion else { continue };
            file_notes.push(format!("A column is left out, because it is {cause}."));
        }
        let counted = locations.all.iter().filter(|location| location.exclusion.is_none());
        count_columns = counted.map(|location| location.name.clone()).collect();
    }
    file_notes.extend(layout.side.notes.values().cloned());
    if is_table && !unread_columns.is_empty() {
        let names = quote_all(unread_columns.iter().map(String::as_str));
        file_notes.push(format!("These columns are ignored: {names}."));
    }
    if is_table {
        doubts.extend(check_last_row(&totals).map(SheetDoubt::sum));
    }
    let mut names = totals.products.iter().filter_map(|row| row.product.text());
    if let Some(list) = names.find(|name| is_table && name.contains(',')) {
        file_notes.push(format!("A cell with commas, such as {}, is one product.", quote(list)));
    }
    doubts.extend(doubt_sums(&totals.possible_sums).map(SheetDoubt::sum));
    let says_count = |column: &String| {
        layout.has_location_headers
            || ColumnMeaning::of_header(column) == Some(ColumnMeaning::Count)
    };
    let is_meaning_assumed = is_table
        && options.count_columns.is_empty()
        && count_columns.first().is_some_and(|column| !says_count(column));
    let counted = locations.all.into_iter().filter(|it| it.exclusion.is_none());
    StockFile {
        format: layout.shop.format.name(),
        key_columns: headers(&layout.keys),
        count_columns,
        meaning: options.meaning,
        is_meaning_assumed,
        doubts,
        title_column,
        unread_columns,
        locations: counted.map(|it| it.name).filter(|name| !name.is_empty()).collect(),
        products: totals.products,
        notes: totals.notes,
        file_notes,
        unclear_rows: totals.unclear,
        other_rows: left_out,
    }
}
