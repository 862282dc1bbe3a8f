//! Reads a list of orders or payments, and names its unclear rows.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use serde_json::{Value as Json, json};
use sluice_stock_file::orders::OrderFileError;

use super::file::{input_name, is_standard_input, usage_error};
use crate::command::output::{CommandError, Exit, count_of};

/// The rows that an error lists in its text, and in JSON.
const ROWS_SHOWN_MAX: usize = 20;
const ROWS_IN_JSON_MAX: usize = 1000;

/// `noun` says what a row is.
pub(crate) fn read_list<T>(
    path: &Path,
    noun: &str,
    read: impl FnOnce(&mut dyn Read) -> Result<T, OrderFileError>,
) -> Result<T, CommandError> {
    let name = input_name(path);
    let unreadable = |cause: String| usage_error(format!("cannot read {name}: {cause}"));
    let mut input: Box<dyn Read> = if is_standard_input(path) {
        Box::new(io::stdin().lock())
    } else {
        Box::new(File::open(path).map_err(|error| unreadable(error.to_string()))?)
    };
    read(&mut input).map_err(|error| match error {
        OrderFileError::File(cause) => unreadable(cause),
        OrderFileError::Rows(rows) => rows_error("bad_rows", noun, &name, &rows),
    })
}

/// `rows` has the number of each row, and its cause.
pub(crate) fn rows_error(
    code: &'static str,
    noun: &str,
    name: &str,
    rows: &[(u32, String)],
) -> CommandError {
    let count = count_of(rows.len() as u64, "row");
    let message = format!("no {noun} of {name} was taken over, because of {count}:");
    let shown = rows.iter().take(ROWS_SHOWN_MAX);
    let mut lines: Vec<String> =
        shown.map(|(row, cause)| format!("  row {row}: {cause}")).collect();
    lines.extend((rows.len() > ROWS_SHOWN_MAX).then(|| "  …".to_owned()));
    let listed = rows.iter().take(ROWS_IN_JSON_MAX);
    let listed: Vec<Json> =
        listed.map(|(row, cause)| json!({ "row": row, "cause": cause })).collect();
    CommandError::new(Exit::Usage, code, message).with_lines(&lines).field("rows", listed)
}
