//! What an import prints about the file alone: the rows that it leaves out, the columns that it
//! subtracts or ignores, and the flags that help after a refusal.

use serde_json::{Value as Json, json};
use sluice_stock_file::{StockFile, UnclearRows};

use super::summary;
use crate::command::output::{CommandError, CommandOutput, count_of};

/// The text names this many ranges of rows that are no products. It names all unclear rows.
const OTHER_RANGES_MAX: usize = 20;

pub(super) fn refusal(name: &str, unclear: &UnclearRows) -> CommandError {
    summary::refusal(name, &unclear.rows, None).with_lines(&unclear.ways_out)
}

pub(super) fn with_file_report(output: CommandOutput, file: &StockFile) -> CommandOutput {
    let unclear = &file.unclear_rows.groups;
    let others = &file.other_rows.groups;
    let output = output.json_only(json!({
        "unclear_rows": file.unclear_rows.count(),
        "left_out": groups_json(unclear, true).chain(groups_json(others, false)).collect::<Json>(),
        "ignored_columns": file.unread_columns,
        "file_notes": file.file_notes,
    }));
    let others = others.iter().map(|(cause, rows)| left_out_line(cause, rows, OTHER_RANGES_MAX));
    let unclear = unclear.iter().map(|(cause, rows)| left_out_line(cause, rows, usize::MAX));
    let count = file.unclear_rows.count() as u64;
    let warning = format!("Not imported: {}.", count_of(count, "unclear row"));
    let lines = file.file_notes.iter().cloned().chain(others).chain(unclear);
    lines.fold(output, CommandOutput::note).note_if(count > 0, warning)
}

fn groups_json(groups: &[(String, Vec<u32>)], is_unclear: bool) -> impl Iterator<Item = Json> {
    groups.iter().map(move |(cause, rows)| {
        json!({ "row_numbers": rows, "message": cause, "unclear": is_unclear })
    })
}

fn left_out_line(cause: &str, rows: &[u32], ranges_max: usize) -> String {
    let mut runs = rows.chunk_by(|row, next| row.checked_add(1) == Some(*next));
    let range = |run: &[u32]| match run {
        [first, _, .., last] => format!("{first} to {last}"),
        _ => run.iter().map(u32::to_string).collect::<Vec<_>>().join(", "),
    };
    let shown = runs.by_ref().take(ranges_max).map(range).collect::<Vec<_>>().join(", ");
    match (rows.len(), runs.map(<[u32]>::len).sum::<usize>()) {
        (1, _) => format!("row {shown} is left out: {cause}"),
        (_, 0) => format!("rows {shown} are left out: {cause}"),
        (_, rest) => format!("rows {shown} and {rest} more (see --json) are left out: {cause}"),
    }
}
