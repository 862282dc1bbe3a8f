//! Adds up the locations of each product. A negative count becomes 0 before that.

use std::collections::HashMap;

use sluice_input::quote;
use sluice_protocol::limits::QUANTITY_MAX;

use crate::layout::ShopFormat;
use crate::records::{StockRecord, StockRecords};
use crate::stock::{
    FILE_PRODUCTS_MAX, RowRemarks, StockFile, StockFileError, StockOptions, StockRow, Supply,
};
use crate::value::{WrittenCount, read_with_mark};

pub(crate) fn add_up(
    records: StockRecords,
    options: &StockOptions,
) -> Result<StockFile, StockFileError> {
    let StockRecords { layout, list, locations, marks, separator, mut notes, mut faults } = records;
    let mark = options.decimal_mark.or(match marks[..] {
        [mark] => Some(mark),
        _ => None,
    });
    // Countries with a decimal comma separate cells with another character.
    let has_english_commas = marks.is_empty() && separator == Some(b',');
    let mut indexes = HashMap::with_capacity(list.len().min(FILE_PRODUCTS_MAX));
    let (mut products, mut rows) = (Vec::new(), HashMap::with_capacity(list.len()));
    for record in &list {
        let index = *indexes.entry(&record.product).or_insert(products.len());
        let supply = read_supply(record, mark, has_english_commas, &mut notes);
        let is_new = index == products.len();
        if is_new {
            let supply = supply.clone().unwrap_or(Supply::Units(0));
            products.push(StockRow { row: record.row, product: record.product.clone(), supply });
        }
        if products.len() > FILE_PRODUCTS_MAX {
            let cause = format!("it has more than the {FILE_PRODUCTS_MAX} products of a ledger");
            return Err(cause.into());
        }
        let result = match rows.insert((index, record.location), record.row) {
            Some(earlier) => Err(format!(
                "{:?} is also in row {earlier}: delete one of them, or name a column that tells \
                 them apart with --location-column",
                record.product
            )),
            None if is_new => supply.map(drop),
            None => supply.and_then(|supply| add_supply(&mut products[index], supply)),
        };
        result.unwrap_or_else(|cause| faults.push(record.row, cause));
    }
    if faults.count > 0 {
        return Err(StockFileError::Rows(faults));
    } else if products.is_empty() {
        // This often means that the program which should have written the file has failed.
        return Err("it has a header, but no products".to_owned().into());
    }
    let headers =
        |columns: &[usize]| columns.iter().map(|it| layout.headers[*it].clone()).collect();
    let locations = locations.into_iter().filter(|(name, counts)| *counts && !name.is_empty());
    Ok(StockFile {
        format: match layout.format {
            ShopFormat::Table => "table",
            ShopFormat::Shopify { .. } => "shopify",
            ShopFormat::WooCommerce { .. } => "woocommerce",
            ShopFormat::Magento { .. } => "magento",
        },
        key_columns: headers(&layout.keys),
        count_columns: headers(&layout.counts),
        locations: locations.map(|(name, _)| name).collect(),
        products,
        notes,
    })
}

fn read_supply(
    record: &StockRecord,
    mark: Option<char>,
    has_english_commas: bool,
    notes: &mut RowRemarks,
) -> Result<Supply, String> {
    let count = match &record.count {
        None => return Ok(Supply::Unlimited),
        Some(WrittenCount::Ambiguous(cell)) => {
            let mark = mark.or((has_english_commas && cell.contains(',')).then_some('.'));
            mark.and_then(|mark| read_with_mark(cell, mark)).ok_or_else(|| {
                format!(
                    "it is unclear whether {} has thousands or decimals: write it without the \
                     separator, or use --decimal-mark",
                    quote(cell)
                )
            })??
        }
        Some(count) => count.clone(),
    };
    Ok(Supply::Units(match count {
        WrittenCount::Units(units) => units,
        _ => {
            notes.push(record.row, "the count is negative, and becomes 0");
            0
        }
    }))
}

fn add_supply(product: &mut StockRow, supply: Supply) -> Result<(), String> {
    let StockRow { row, product: key, .. } = product;
    product.supply = match (product.supply, supply) {
        (Supply::Unlimited, Supply::Unlimited) => Supply::Unlimited,
        (Supply::Units(sum), Supply::Units(units)) if sum + units <= QUANTITY_MAX => {
            Supply::Units(sum + units)
        }
        (Supply::Units(_), Supply::Units(_)) => {
            return Err(format!(
                "{key:?} has more than {QUANTITY_MAX} units at its locations: correct the counts"
            ));
        }
        _ => {
            return Err(format!(
                "{key:?} is unlimited at only one of this location and that of row {row}: choose \
                 one with --location"
            ));
        }
    };
    Ok(())
}
