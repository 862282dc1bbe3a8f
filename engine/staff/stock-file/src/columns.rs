//! Reads a file with several columns of numbers, each of which has its own meaning.

use std::collections::HashMap;

use sluice_input::quote;

use crate::meaning::ColumnMeaning;
use crate::stock::{StockFile, StockFileError, StockOptions, StockRow, Supply};

/// Reads the file once for each column that has a meaning.
pub(crate) fn read_columns(
    options: &StockOptions,
    mut read: impl FnMut(&StockOptions, bool) -> Result<StockFile, StockFileError>,
) -> Result<StockFile, StockFileError> {
    let passes = passes(options)?;
    let mut file = read(&passes[0], passes.len() == 1)?;
    for row in &mut file.products {
        give_number(row, file.meaning, row.supply);
    }
    for (nth, pass) in passes.iter().enumerate().skip(1) {
        let other = read(pass, nth + 1 == passes.len())?;
        add_column(&mut file, other, options.skips_unclear || options.makes_names)?;
    }
    Ok(file)
}

/// The options for each such column. That with units comes first.
fn passes(options: &StockOptions) -> Result<Vec<StockOptions>, String> {
    let mut named = Vec::new();
    let terms = [
        (ColumnMeaning::Delivery, &options.delivery_column),
        (ColumnMeaning::Quota, &options.quota_column),
        (ColumnMeaning::Limit, &options.limit_column),
    ];
    if !options.count_columns.is_empty() || terms.iter().all(|(_, column)| column.is_none()) {
        named.push((ColumnMeaning::Count, options.count_columns.clone()));
    }
    let has_count = !named.is_empty();
    if has_count && options.delivery_column.is_some() {
        return Err("it cannot be both a count and a delivery: name one of the columns".to_owned());
    }
    if !has_count && options.unshipped_column.is_some() {
        return Err("only a count has unshipped units: name it with --count-column".to_owned());
    }
    named.extend(terms.into_iter().filter_map(|(it, column)| Some((it, vec![column.clone()?]))));
    let mut all = Vec::new();
    for (meaning, columns) in &named {
        let others = named.iter().filter(|(other, _)| other != meaning).flat_map(|it| &it.1);
        if let Some(column) = others.clone().find(|other| columns.contains(other)) {
            return Err(format!("the column {} cannot have two meanings", quote(column)));
        }
        all.push(StockOptions {
            meaning: *meaning,
            count_columns: columns.clone(),
            ignored_columns: options.ignored_columns.iter().chain(others).cloned().collect(),
            adds_rows: options.adds_rows && *meaning != ColumnMeaning::Limit,
            ..options.clone()
        });
    }
    Ok(all)
}

/// A product that is unclear in one column is left out whole.
fn add_column(file: &mut StockFile, other: StockFile, may_skip: bool) -> Result<(), String> {
    let StockFile { meaning, products, unclear_rows, doubts, .. } = other;
    let mut rows: HashMap<_, _> = products.into_iter().map(|it| (it.product, it.supply)).collect();
    let causes = unclear_rows.groups.iter();
    let causes: HashMap<u32, &str> =
        causes.flat_map(|(cause, rows)| rows.iter().map(move |row| (*row, &cause[..]))).collect();
    let missing = format!("the column with the {} has no number for it", meaning.plural());
    for mut row in std::mem::take(&mut file.products) {
        match rows.remove(&row.product) {
            Some(number) => {
                give_number(&mut row, meaning, number);
                file.products.push(row);
            }
            None if may_skip => {
                file.unclear_rows.push(row.row, causes.get(&row.row).copied().unwrap_or(&missing));
            }
            None => return Err(format!("row {} is unclear: {missing}", row.row)),
        }
    }
    file.doubts.extend(doubts);
    match file.products.is_empty() {
        true => Err("none of its products is clear in all columns".to_owned()),
        false => Ok(()),
    }
}

fn give_number(row: &mut StockRow, meaning: ColumnMeaning, number: Supply) {
    match meaning {
        ColumnMeaning::Quota => row.quota = Some(number),
        ColumnMeaning::Limit => row.limit = number.units(),
        ColumnMeaning::Count | ColumnMeaning::Delivery => {}
    }
}
