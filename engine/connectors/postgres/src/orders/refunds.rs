//! The table of refunds, with one row for each payment that has bought nothing.

use sluice_client::statement::StatementRefund;
use sluice_sink::orders::payments::{REFUND_COLUMNS, RefundRow, stored_refund};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{GenericClient, Row, Transaction};

use crate::schema::{SchemaError, TableName, TableSchema, has_columns};
use crate::values::{TimeMs, Uuid, bigint};

const REFUNDS_SCHEMA: TableSchema = TableSchema {
    columns: &[
        ("reference", "text"),
        ("payment", "text"),
        ("cause", "text"),
        ("sequence", "bigint"),
        ("cart_id", "uuid"),
        ("decided_at", "timestamp with time zone"),
    ],
    definition: "(
  reference text NOT NULL,
  payment text NOT NULL,
  cause text NOT NULL,
  sequence bigint NOT NULL,
  cart_id uuid NOT NULL,
  decided_at timestamptz,
  PRIMARY KEY (reference, payment)
)",
};

pub(crate) fn refunds_table(orders: &TableName) -> TableName {
    orders.companion("_refunds")
}

pub(super) fn create_sql(orders: &TableName) -> String {
    REFUNDS_SCHEMA.create_sql(&refunds_table(orders))
}

pub(super) async fn exists(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    has_columns(db, &refunds_table(orders), REFUNDS_SCHEMA.columns).await
}

/// A shop's own table with this name is no error until a reference arrives.
pub(crate) async fn is_readable(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    match exists(db, orders).await {
        Err(SchemaError::WrongColumn { .. }) => Ok(false),
        result => result,
    }
}

pub(crate) fn select_sql(orders: &TableName, clauses: &str) -> String {
    format!("SELECT {REFUND_COLUMNS} FROM {} {clauses}", refunds_table(orders))
}

/// `None` if no sink can have written the row.
pub(crate) fn from_row(row: &Row) -> Result<Option<StatementRefund>, tokio_postgres::Error> {
    let sequence = row.try_get::<_, i64>(3)?.cast_unsigned();
    Ok(stored_refund(row.try_get(0)?, row.try_get(1)?, row.try_get(2)?, sequence))
}

/// Inserts the rows that the table lacks.
pub(crate) async fn write(
    transaction: &Transaction<'_>,
    orders: &TableName,
    rows: &[RefundRow],
) -> Result<(), tokio_postgres::Error> {
    if rows.is_empty() {
        return Ok(());
    }
    let refunds = || rows.iter().map(|row| &row.refund);
    let references: Vec<_> = refunds().map(|refund| refund.reference.to_string()).collect();
    let payments: Vec<_> = refunds().map(|refund| refund.payment.as_str()).collect();
    let causes: Vec<_> = refunds().map(|refund| refund.cause.name()).collect();
    let sequences: Vec<_> = refunds().map(|refund| bigint(refund.sequence)).collect();
    let carts: Vec<_> = refunds().map(|refund| Uuid(refund.reference.cart().0)).collect();
    let times: Vec<_> = rows.iter().map(|row| row.decided_ms.map(TimeMs)).collect();
    let parameters: [(&(dyn ToSql + Sync), Type); 6] = [
        (&references, Type::TEXT_ARRAY),
        (&payments, Type::TEXT_ARRAY),
        (&causes, Type::TEXT_ARRAY),
        (&sequences, Type::INT8_ARRAY),
        (&carts, Type::UUID_ARRAY),
        (&times, Type::TIMESTAMPTZ_ARRAY),
    ];
    let insert = format!(
        "INSERT INTO {} ({REFUND_COLUMNS}) SELECT * FROM unnest($1, $2, $3, $4, $5, $6) \
         ON CONFLICT (reference, payment) DO NOTHING",
        refunds_table(orders)
    );
    transaction.execute_typed(&insert, &parameters).await.map(drop)
}
