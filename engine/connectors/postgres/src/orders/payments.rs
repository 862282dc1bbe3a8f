//! The columns for the reference and the payment, in the tables of orders and returns.

use sluice_client::Texts;
use sluice_sink::orders::payments::{PAYMENT_COLUMNS, payment_values, with_stored_payment};
use sluice_sink::orders::storable;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{GenericClient, Row};

use crate::schema::{SchemaError, TableName, has_columns};

pub(super) const COLUMN_TYPES: [(&str, &str); 2] =
    [("reference", "character varying(44)"), ("payment", "character varying(200)")];

/// The payments of some rows, with one array for each of [`PAYMENT_COLUMNS`].
#[derive(Default)]
pub(crate) struct PaymentArrays<'a> {
    references: Vec<Option<String>>,
    payments: Vec<Option<&'a str>>,
}

impl<'a> PaymentArrays<'a> {
    pub(crate) fn new(rows: impl IntoIterator<Item = &'a Texts>, is_unicode: bool) -> Self {
        let mut arrays = Self::default();
        for texts in rows {
            let (reference, payment) = payment_values(texts);
            arrays.references.push(reference);
            arrays.payments.push(storable(payment, is_unicode));
        }
        arrays
    }

    pub(crate) fn parameters(&self) -> [(&(dyn ToSql + Sync), Type); 2] {
        [(&self.references, Type::TEXT_ARRAY), (&self.payments, Type::TEXT_ARRAY)]
    }
}

/// A shop's own column with one of their names is no error until a reference arrives.
pub(crate) async fn has_payment_columns(
    db: &impl GenericClient,
    table: &TableName,
) -> Result<bool, SchemaError> {
    match has_columns(db, table, &COLUMN_TYPES).await {
        Err(SchemaError::WrongColumn { .. }) => Ok(false),
        result => result,
    }
}

/// The columns of a query, for [`with_payment`].
pub(crate) async fn selected_payment(
    db: &impl GenericClient,
    table: &TableName,
) -> Result<&'static str, SchemaError> {
    let none = "NULL::text AS reference, NULL::text AS payment";
    Ok(if has_payment_columns(db, table).await? { PAYMENT_COLUMNS } else { none })
}

pub(crate) fn with_payment(texts: Texts, row: &Row) -> Result<Texts, tokio_postgres::Error> {
    Ok(with_stored_payment(texts, row.try_get("reference")?, row.try_get("payment")?))
}

pub(super) fn add_columns_sql(table: &TableName) -> String {
    let columns = COLUMN_TYPES.map(|(name, kind)| format!("ADD IF NOT EXISTS {name} {kind}"));
    format!("ALTER TABLE {table} {};", columns.join(", "))
}
