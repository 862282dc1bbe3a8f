//! Statements and rows, in a form that SQLite and PostgreSQL share.

use std::time::Duration;

use sluice_client::ReservationId;

use crate::settings::ShopError;

/// Creates the tables that do not exist yet.
pub(super) const TABLES: &str = include_str!("tables.sql");

/// The time limit of a query or a transaction. It includes the wait for a connection.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);

/// A statement with the values of its parameters `$1`, `$2` and so on.
#[derive(Clone, Debug)]
pub struct Sql {
    pub(super) text: &'static str,
    pub(super) parameters: Vec<SqlValue>,
}

/// A row of the result of a query.
#[derive(Clone, Debug)]
pub struct SqlRow(pub(super) Vec<SqlValue>);

/// A `BIGINT` or a `TEXT`. The tables have no other types, and no `NULL`.
#[derive(Clone, Debug)]
pub(super) enum SqlValue {
    Integer(i64),
    Text(String),
}

impl Sql {
    /// Creates a statement. Then add the values of its parameters, in the order of their numbers.
    pub fn new(text: &'static str) -> Self {
        Self { text, parameters: Vec::new() }
    }

    /// Adds a signed number.
    pub fn signed(mut self, value: i64) -> Self {
        self.parameters.push(SqlValue::Integer(value));
        self
    }

    /// Adds an unsigned number. SQL has none, so the database shows 2^63 and above as negative.
    pub fn unsigned(self, value: u64) -> Self {
        self.signed(value.cast_signed())
    }

    /// Adds a text.
    pub fn text(mut self, value: &str) -> Self {
        self.parameters.push(SqlValue::Text(value.to_owned()));
        self
    }

    /// Adds the id of an order, as 32 hexadecimal digits.
    pub fn order_id(self, id: ReservationId) -> Self {
        self.text(&format!("{:032x}", id.0))
    }
}

/// Each method reads the column with this index, and fails if the column has another type.
impl SqlRow {
    /// Reads a signed number.
    pub fn signed(&self, column: usize) -> Result<i64, ShopError> {
        match self.0.get(column) {
            Some(SqlValue::Integer(value)) => Ok(*value),
            other => Err(format!("column {column} must be a BIGINT, but is {other:?}").into()),
        }
    }

    /// Reads an unsigned number.
    pub fn unsigned(&self, column: usize) -> Result<u64, ShopError> {
        self.signed(column).map(i64::cast_unsigned)
    }

    /// Reads a text.
    pub fn text(&self, column: usize) -> Result<&str, ShopError> {
        match self.0.get(column) {
            Some(SqlValue::Text(value)) => Ok(value),
            other => Err(format!("column {column} must be a TEXT, but is {other:?}").into()),
        }
    }

    /// Reads the id of an order.
    pub fn order_id(&self, column: usize) -> Result<ReservationId, ShopError> {
        let text = self.text(column)?;
        let id = u128::from_str_radix(text, 16)
            .map_err(|_| format!("the order id {text:?} must have 32 hexadecimal digits"))?;
        Ok(ReservationId(id))
    }
}
