//! Stock files as shops export them and as spreadsheets save them. The headers in `data/` are those
//! of real exports, and the rows are invented.

#![allow(clippy::unwrap_used, reason = "a failing helper fails the test")]

mod invented_units;
mod meanings;
mod shops;
mod tables;
mod titles;
mod warehouse;
mod ways_out;
mod workbooks;

use std::path::Path;

use sluice_stock_file::{
    LeftOutRows, RowRemarks, StockFile, StockFileError, StockOptions, read_stock_file,
};

fn sample(name: &str) -> Vec<u8> {
    std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files/data").join(name))
        .unwrap()
}

/// Reads a file with flags such as `key=Handle;location=North`.
fn try_read(bytes: impl AsRef<[u8]>, flags: &str) -> Result<StockFile, StockFileError> {
    let mut options = StockOptions::default();
    for (flag, value) in flags.split(';').filter_map(|flag| flag.split_once('=')) {
        let value = value.to_owned();
        match flag {
            "key" => options.key_columns.push(value),
            "count" => options.count_columns.push(value),
            "unshipped" => options.unshipped_column = Some(value),
            "delivery" => options.delivery_column = Some(value),
            "quota" => options.quota_column = Some(value),
            "limit" => options.limit_column = Some(value),
            "locations" => options.location_column = Some(value),
            "location" => options.locations.push(value),
            "ignore" => options.ignored_columns.push(value),
            "encoding" => options.encoding = Some(value.parse().unwrap()),
            "unclear" if value == "skip" => options.skips_unclear = true,
            "unclear" if value == "name" => options.makes_names = true,
            "titles" => options.reads_titles = true,
            "title" => options.title_column = Some(value),
            "rows" => options.adds_rows = true,
            "sheet" => options.sheet = Some(value),
            "mark" => options.decimal_mark = value.chars().next(),
            _ => panic!("{flag} is no flag"),
        }
    }
    read_stock_file(&mut bytes.as_ref(), &options)
}

/// The products of a file that is clear, such as `A=3 B=unlimited`.
fn read(bytes: impl AsRef<[u8]>, flags: &str) -> String {
    let rows = try_read(bytes, flags).unwrap().products.into_iter().map(|row| {
        let units = row.supply.units().map_or("unlimited".to_owned(), |units| units.to_string());
        format!("{}={units}", row.product)
    });
    rows.collect::<Vec<_>>().join(" ")
}

/// The sentences about the whole file.
fn file_notes(bytes: impl AsRef<[u8]>, flags: &str) -> String {
    let file = try_read(bytes, flags).unwrap();
    [file.file_notes, file.doubts.into_iter().map(|it| it.text).collect()].concat().join("\n")
}

/// Checks that exactly these rows are left out, and that each cause contains its words.
#[track_caller]
fn assert_left_out(left_out: &LeftOutRows, expected: &[(&[u32], &str)]) {
    assert_eq!(left_out.groups.len(), expected.len(), "{left_out:?}");
    for ((cause, rows), (expected_rows, words)) in left_out.groups.iter().zip(expected) {
        assert!(rows == expected_rows && cause.contains(words), "{words}: {left_out:?}");
    }
}

/// Checks that exactly these rows have a remark, and that each contains its words.
#[track_caller]
fn assert_remarks(remarks: &RowRemarks, expected: &[(u32, &str)]) {
    assert_eq!(remarks.count, expected.len() as u64, "{remarks:?}");
    for ((row, text), (expected_row, words)) in remarks.first.iter().zip(expected) {
        assert!(row == expected_row && text.contains(words), "{words}: {remarks:?}");
    }
}

#[track_caller]
fn assert_unclear(bytes: impl AsRef<[u8]>, flags: &str, expected: &[(u32, &str)]) {
    match try_read(bytes, flags) {
        Err(StockFileError::Rows(unclear)) => assert_remarks(&unclear.rows, expected),
        other => panic!("{expected:?}: {other:?}"),
    }
}

#[track_caller]
fn assert_refused(bytes: impl AsRef<[u8]>, flags: &str, words: &str) {
    match try_read(bytes, flags) {
        Err(StockFileError::File(cause)) => assert!(cause.contains(words), "{words}: {cause}"),
        other => panic!("{words}: {other:?}"),
    }
}
