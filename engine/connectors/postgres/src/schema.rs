//! Table names, table creation, and the check of existing tables.
//!
//! A missing table is created with plain SQL, which an administrator can also run in advance. An
//! existing table must have the needed columns with the right types. Additional columns are
//! allowed. Deliberately not here: the definitions of the tables ([`crate::tables`],
//! [`crate::orders`]).

use std::fmt;

use thiserror::Error;
use tokio_postgres::GenericClient;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use crate::postgres_error::error_text;

/// The longest identifier that PostgreSQL stores, in bytes.
const NAME_MAX: usize = 63;

/// The name of a table, optionally with its schema. `Display` writes it with quotes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TableName {
    schema: Option<String>,
    table: String,
}

impl TableName {
    /// Names a table without its schema. PostgreSQL finds it through the search path.
    pub fn new(table: impl Into<String>) -> Self {
        Self { schema: None, table: table.into() }
    }

    /// Returns the same table name in this schema.
    pub fn in_schema(mut self, schema: impl Into<String>) -> Self {
        self.schema = Some(schema.into());
        self
    }

    /// The name without its schema, and without quotes.
    pub(crate) fn table(&self) -> &str {
        &self.table
    }

    /// Returns another name in the same schema.
    pub(crate) fn sibling(&self, table: &str) -> Self {
        Self { schema: self.schema.clone(), table: table.to_owned() }
    }

    /// Appends to the name, which is shortened if PostgreSQL would cut the suffix off.
    pub(crate) fn with_suffix(&self, suffix: &str) -> Self {
        let start = &self.table[..self.table.floor_char_boundary(NAME_MAX - suffix.len())];
        self.sibling(&format!("{start}{suffix}"))
    }

    /// The name of a table or a view that belongs to this table of orders.
    pub(crate) fn companion(&self, suffix: &str) -> Self {
        match self.table() {
            "sluice_orders" => self.sibling(&format!("sluice{suffix}")),
            _ => self.with_suffix(suffix),
        }
    }

    /// Returns whether PostgreSQL stores the name unchanged.
    fn is_valid(&self) -> bool {
        let fits = |name: &String| (1..=NAME_MAX).contains(&name.len()) && !name.contains('\0');
        fits(&self.table) && self.schema.as_ref().is_none_or(fits)
    }
}

/// Writes the quoted name, ready for SQL.
impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        if let Some(schema) = &self.schema {
            write!(f, "{}.", quoted(schema))?;
        }
        f.write_str(&quoted(&self.table))
    }
}

/// The reason why a table cannot be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SchemaError {
    /// A name is empty or too long for PostgreSQL.
    #[error(
        "invalid table name {table}: schema and table name must each have 1 to {NAME_MAX} bytes"
    )]
    InvalidName {
        /// The invalid name.
        table: TableName,
    },
    /// The table exists, but a column is missing or has another type.
    #[error(
        "table {table} does not fit: column {column} is {found}, expected \
         {expected}. Rename the table, choose another name or schema, or change the column"
    )]
    WrongColumn {
        /// The existing table.
        table: TableName,
        /// The column that does not match.
        column: &'static str,
        /// The column's type, or `missing`.
        found: String,
        /// The expected type.
        expected: &'static str,
    },
    /// An event needs columns or a table that are missing, and the sink cannot add them.
    #[error(
        "the sink cannot make room for a text, a count, a cart, a return, a drop or a payment: \
         {}. No event is lost. Run this as the owner of {table}, and start the sink again: {sql}",
        error_text(.source)
    )]
    CannotExtend {
        /// The table of orders.
        table: TableName,
        /// The statements that add what is missing.
        sql: String,
        /// The error from PostgreSQL.
        source: tokio_postgres::Error,
    },
    /// PostgreSQL returned an error, or the connection was lost.
    #[error("cannot create or check table {table}: {}", error_text(.source))]
    Postgres {
        /// The table.
        table: TableName,
        /// The error from PostgreSQL.
        source: tokio_postgres::Error,
    },
}

/// The required columns of a table, and the SQL that defines it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableSchema {
    /// Column names and types, with the types spelled as `format_type` returns them.
    pub(crate) columns: &'static [(&'static str, &'static str)],
    /// The text that follows `CREATE TABLE name`.
    pub(crate) definition: &'static str,
}

impl TableSchema {
    /// The SQL that creates the table.
    pub(crate) fn create_sql(&self, table: &TableName) -> String {
        format!("CREATE TABLE IF NOT EXISTS {table} {};", self.definition)
    }

    /// Creates the table if it is missing. Otherwise checks its columns.
    ///
    /// # Errors
    /// See [`SchemaError`].
    pub(crate) async fn create_or_check(
        &self,
        db: &impl GenericClient,
        table: &TableName,
    ) -> Result<(), SchemaError> {
        self.create_with_or_check(db, table, "").await
    }

    /// Like [`Self::create_or_check`]. The statements `more` run together with the creation.
    pub(crate) async fn create_with_or_check(
        &self,
        db: &impl GenericClient,
        table: &TableName,
        more: &str,
    ) -> Result<(), SchemaError> {
        if !table.is_valid() {
            return Err(SchemaError::InvalidName { table: table.clone() });
        }
        let postgres_error = |source| SchemaError::Postgres { table: table.clone(), source };
        if existing_columns(db, table).await.map_err(postgres_error)?.is_empty() {
            // `CREATE TABLE IF NOT EXISTS` needs the privilege to create tables even if the table
            // exists. So the statement runs only if the table is missing.
            match db.batch_execute(&(self.create_sql(table) + more)).await {
                Err(error) if !error.code().is_some_and(is_created_concurrently) => {
                    return Err(postgres_error(error));
                }
                _ => {}
            }
        }
        let existing = existing_columns(db, table).await.map_err(postgres_error)?;
        check_columns(self.columns, &existing, table)
    }
}

/// Returns whether a table has these columns, or `false` if it has none of them or does not exist.
///
/// # Errors
/// [`SchemaError::WrongColumn`] if it has only some of them, or one has another type.
pub(crate) async fn has_columns(
    db: &impl GenericClient,
    table: &TableName,
    columns: &[(&'static str, &'static str)],
) -> Result<bool, SchemaError> {
    let postgres_error = |source| SchemaError::Postgres { table: table.clone(), source };
    let existing = existing_columns(db, table).await.map_err(postgres_error)?;
    if !existing.iter().any(|(name, _)| columns.iter().any(|(column, _)| name == column)) {
        return Ok(false);
    }
    check_columns(columns, &existing, table).map(|()| true)
}

fn check_columns(
    columns: &[(&'static str, &'static str)],
    existing: &[(String, String)],
    table: &TableName,
) -> Result<(), SchemaError> {
    for (column, expected) in columns {
        let existing = existing.iter().find(|(name, _)| name == column);
        let column_type = existing.map(|(_, column_type)| column_type.as_str());
        if column_type != Some(expected) {
            let found = column_type.unwrap_or("missing").to_owned();
            return Err(SchemaError::WrongColumn { table: table.clone(), column, found, expected });
        }
    }
    Ok(())
}

/// Returns the names and types of the table's columns, or nothing if the table does not exist.
async fn existing_columns(
    db: &impl GenericClient,
    table: &TableName,
) -> Result<Vec<(String, String)>, tokio_postgres::Error> {
    let select = "SELECT attname::text, format_type(atttypid, atttypmod) FROM pg_attribute \
                      WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped";
    let rows = db.query_typed(select, &[(&table.to_string(), Type::TEXT)]).await?;
    Ok(rows.iter().map(|row| (row.get(0), row.get(1))).collect())
}

/// Returns whether the error code means that another session has created the table at the same
/// time. PostgreSQL can report such an error despite `IF NOT EXISTS`. The code depends on what it
/// finds first: the table, the row type of the table, or their entry in an index of the catalog.
fn is_created_concurrently(code: &SqlState) -> bool {
    [SqlState::DUPLICATE_TABLE, SqlState::DUPLICATE_OBJECT, SqlState::UNIQUE_VIOLATION]
        .contains(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_error_of_two_sinks_that_create_a_table_at_once_is_tolerated() {
        for (code, is_tolerated) in
            [("42P07", true), ("42710", true), ("23505", true), ("42501", false)]
        {
            assert_eq!(is_created_concurrently(&SqlState::from_code(code)), is_tolerated, "{code}");
        }
    }
}
