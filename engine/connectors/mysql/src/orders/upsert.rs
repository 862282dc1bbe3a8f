//! An upsert with a condition, which MySQL does not have.
//!
//! `ON DUPLICATE KEY UPDATE` has no `WHERE`. It also takes any unique key: with a shop's own key on
//! user and product, a second order would overwrite the first. In both cases the first assignment
//! gives the primary key a value that it cannot have, and the error says which case it was.

use sluice_sink::orders::{CAUSE_REUSED_ID, REUSED_ID, RowMerge};

use crate::connection::{MysqlConnection, RowSource};
use crate::error::MysqlError;

const CANNOT_BE_NULL: u16 = 1048;
const DUPLICATE_KEY: u32 = 1062;
const TOO_LONG: u16 = 1406;

/// Inserts rows, or changes the stored ones as `merge` says. The first column is the primary key.
/// Only the table of orders can have a condition other than `TRUE`.
pub(super) async fn upsert<T: Sync>(
    db: &mut MysqlConnection,
    table: &str,
    columns: &str,
    rows: RowSource<'_, T>,
    RowMerge { assignments, condition }: RowMerge,
) -> Result<(), MysqlError> {
    let key = columns.split(',').next().unwrap_or_default();
    let guard = format!(
        "{key} = CASE WHEN o.{key} <> excluded.{key} THEN NULL \
         WHEN {condition} THEN o.{key} ELSE concat(o.{key}, 'x') END"
    );
    let end = translate(&format!("ON DUPLICATE KEY UPDATE {guard}, {assignments}"));
    db.insert(&format!("INSERT INTO {table} ({columns})"), rows, &end).await.map_err(|error| {
        let about_key = error.server_error().filter(|it| it.message.contains(&format!("'{key}'")));
        let (cause, reason) = match about_key.map(|error| error.code) {
            Some(TOO_LONG) => (CAUSE_REUSED_ID, REUSED_ID.to_owned()),
            Some(CANNOT_BE_NULL) => (
                DUPLICATE_KEY,
                format!("another row of {table} has the same value in a unique key"),
            ),
            _ => return error,
        };
        MysqlError::Refused { cause, reason }
    })
}

/// Sets each column after the first to its new value.
pub(super) fn overwrite(columns: &str) -> RowMerge {
    let assign = |name| format!("{name} = excluded.{name}");
    let assignments: Vec<_> = columns.split(", ").skip(1).map(assign).collect();
    RowMerge { assignments: assignments.join(", "), condition: "TRUE" }
}

/// Writes `o.x` as `x`, and `excluded.x` as `VALUES(x)`, which both servers know.
fn translate(sql: &str) -> String {
    let is_separator = |c: char| !c.is_alphanumeric() && !matches!(c, '_' | '.');
    let word = |word: &str| match word.strip_prefix("excluded.") {
        Some(rest) => {
            let (name, separator) = rest.split_at(rest.trim_end_matches(is_separator).len());
            format!("VALUES({name}){separator}")
        }
        None => word.trim_start_matches("o.").to_owned(),
    };
    sql.split_inclusive(is_separator).map(word).collect()
}
