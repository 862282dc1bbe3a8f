//! The table of changes, from which a catch-up repeats the catalogue, restocks and write-offs.
//!
//! It belongs to a table of orders: `sluice_changes` to `sluice_orders`, and `NAME_changes` to any
//! other. A sink that may not create or write it works without it.

use sluice_client::{ProductId, ProductKey, ReservationId, ReservationKey};
use sluice_protocol::restore::rows::SavedChange;
use sluice_sink::orders::changes::{CHANGE_COLUMNS, ChangeRow, ChangeSpan};
use tokio_postgres::types::Type;
use tokio_postgres::{Client, GenericClient, Row, Transaction};

use super::texts::{storable, stores_unicode};
use crate::postgres_error::{PostgresErrorClass, classify};
use crate::schema::{SchemaError, TableName, TableSchema, has_columns};
use crate::values::{Numeric, TimeMs, Uuid, bigint};

const CHANGES_SCHEMA: TableSchema = TableSchema {
    columns: &[
        ("sequence", "bigint"),
        ("kind", "text"),
        ("product", "numeric(20,0)"),
        ("product_text", "text"),
        ("id", "uuid"),
        ("id_text", "text"),
        ("quantity", "numeric(20,0)"),
        ("definition", "bytea"),
        ("changed_at", "timestamp with time zone"),
    ],
    definition: "(
  sequence bigint PRIMARY KEY,
  kind text NOT NULL,
  product numeric(20) NOT NULL,
  product_text text,
  id uuid NOT NULL,
  id_text text,
  quantity numeric(20) NOT NULL,
  definition bytea NOT NULL,
  changed_at timestamptz NOT NULL
)",
};

pub(crate) fn changes_table(orders: &TableName) -> TableName {
    orders.companion("_changes")
}

pub(super) fn create_sql(orders: &TableName) -> String {
    CHANGES_SCHEMA.create_sql(&changes_table(orders))
}

/// Creates the table if it is missing. Returns whether the sink can write it.
pub(super) async fn prepare(db: &Client, orders: &TableName) -> Result<bool, SchemaError> {
    match CHANGES_SCHEMA.create_or_check(db, &changes_table(orders)).await {
        Ok(()) => is_usable(db, orders, &["SELECT", "INSERT", "UPDATE", "DELETE"]).await,
        Err(SchemaError::Postgres { table, source })
            if matches!(classify(&source), PostgresErrorClass::Transient) =>
        {
            Err(SchemaError::Postgres { table, source })
        }
        Err(_) => Ok(false),
    }
}

/// Whether the table exists, and this account has all these privileges.
pub(crate) async fn is_usable(
    db: &impl GenericClient,
    orders: &TableName,
    privileges: &[&str],
) -> Result<bool, SchemaError> {
    let table = changes_table(orders);
    match has_columns(db, &table, CHANGES_SCHEMA.columns).await {
        Ok(true) => {}
        Ok(false) | Err(SchemaError::WrongColumn { .. }) => return Ok(false),
        Err(error) => return Err(error),
    }
    let select = "SELECT bool_and(has_table_privilege($1, wanted)) FROM unnest($2) AS wanted";
    let name = table.to_string();
    let row = db.query_typed(select, &[(&name, Type::TEXT), (&privileges, Type::TEXT_ARRAY)]).await;
    row.and_then(|rows| rows[0].try_get(0))
        .map_err(|source| SchemaError::Postgres { table, source })
}

pub(crate) fn select_sql(orders: &TableName, clauses: &str) -> String {
    format!("SELECT {CHANGE_COLUMNS} FROM {} {clauses}", changes_table(orders))
}

pub(crate) fn from_row(row: &Row) -> Result<SavedChange, tokio_postgres::Error> {
    let product = ProductId(row.try_get::<_, Numeric>("product")?.0);
    let id = ReservationId(row.try_get::<_, Uuid>("id")?.0);
    Ok(SavedChange {
        sequence: row.try_get::<_, i64>("sequence")? as u64,
        time_ms: row.try_get::<_, TimeMs>("changed_at")?.0,
        product: ProductKey::from_parts(product, row.try_get("product_text")?),
        id: ReservationKey::from_parts(id, row.try_get("id_text")?),
        quantity: row.try_get::<_, Numeric>("quantity")?.0,
        definition: row.try_get("definition")?,
    })
}

/// Deletes what another cluster has left before this span.
pub(super) async fn delete_foreign_rows(
    transaction: &Transaction<'_>,
    orders: &TableName,
    span: ChangeSpan,
) -> Result<(), tokio_postgres::Error> {
    let delete = format!("DELETE FROM {} WHERE {}", changes_table(orders), span.foreign_rows("$1"));
    let time = TimeMs(span.first_ms);
    transaction.execute_typed(&delete, &[(&time, Type::TIMESTAMPTZ)]).await.map(drop)
}

pub(super) async fn write_span(
    transaction: &Transaction<'_>,
    orders: &TableName,
    span: ChangeSpan,
) -> Result<(), tokio_postgres::Error> {
    insert(transaction, orders, &[span.to_row()], &ChangeSpan::merge().assignments).await
}

/// A row from before a rebuild of the orders is replaced.
pub(super) async fn write(
    transaction: &Transaction<'_>,
    orders: &TableName,
    rows: &[ChangeRow],
) -> Result<(), tokio_postgres::Error> {
    if rows.is_empty() {
        return Ok(());
    }
    let excluded = CHANGE_COLUMNS.replace(", ", ", excluded.");
    insert(transaction, orders, rows, &format!("({CHANGE_COLUMNS}) = (excluded.{excluded})")).await
}

async fn insert(
    transaction: &Transaction<'_>,
    orders: &TableName,
    rows: &[ChangeRow],
    assignments: &str,
) -> Result<(), tokio_postgres::Error> {
    let changes = || rows.iter().map(|row| &row.change);
    let has_names = changes().any(|it| it.product.text().or(it.id.text()).is_some());
    let is_unicode = has_names && stores_unicode(transaction).await?;
    let sequences: Vec<_> = changes().map(|it| bigint(it.sequence)).collect();
    let kinds: Vec<_> = rows.iter().map(|row| row.kind).collect();
    let products: Vec<_> = changes().map(|it| Numeric(it.product.id().0)).collect();
    let names: Vec<_> = changes().map(|it| storable(it.product.text(), is_unicode)).collect();
    let ids: Vec<_> = changes().map(|it| Uuid(it.id.id().0)).collect();
    let id_texts: Vec<_> = changes().map(|it| storable(it.id.text(), is_unicode)).collect();
    let quantities: Vec<_> = changes().map(|it| Numeric(it.quantity)).collect();
    let definitions: Vec<_> = changes().map(|it| &it.definition[..]).collect();
    let times: Vec<_> = changes().map(|it| TimeMs(it.time_ms)).collect();
    let insert = format!(
        "INSERT INTO {} AS o ({CHANGE_COLUMNS}) \
         SELECT * FROM unnest($1, $2, $3, $4, $5, $6, $7, $8, $9) \
         ON CONFLICT (sequence) DO UPDATE SET {assignments}",
        changes_table(orders)
    );
    transaction
        .execute_typed(
            &insert,
            &[
                (&sequences, Type::INT8_ARRAY),
                (&kinds, Type::TEXT_ARRAY),
                (&products, Type::NUMERIC_ARRAY),
                (&names, Type::TEXT_ARRAY),
                (&ids, Type::UUID_ARRAY),
                (&id_texts, Type::TEXT_ARRAY),
                (&quantities, Type::NUMERIC_ARRAY),
                (&definitions, Type::BYTEA_ARRAY),
                (&times, Type::TIMESTAMPTZ_ARRAY),
            ],
        )
        .await
        .map(drop)
}
