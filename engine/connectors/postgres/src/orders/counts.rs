//! The table of counts, with one row for each `Counted` event.
//!
//! It belongs to a table of orders: `sluice_counts` to `sluice_orders`, and `NAME_counts` to any
//! other. The restock or write-off that follows a count has no row.

use sluice_client::{
    Event, EventKind, ProductId, ProductKey, ReservationId, ReservationKey, Texts,
};
use sluice_sink::reconcile::database::RecordedCount;
use tokio_postgres::types::Type;
use tokio_postgres::{GenericClient, Row, Transaction};

use super::texts::storable;
use crate::schema::{SchemaError, TableName, TableSchema, has_columns};
use crate::values::{Numeric, TimeMs, Uuid, bigint};

/// A count is forgotten after the retention time, so its id is not unique.
const COUNTS_SCHEMA: TableSchema = TableSchema {
    columns: &[
        ("sequence", "bigint"),
        ("id", "uuid"),
        ("id_text", "text"),
        ("product", "numeric(20,0)"),
        ("product_text", "text"),
        ("units", "numeric(20,0)"),
        ("shortfall", "numeric(20,0)"),
        ("taken_at", "timestamp with time zone"),
        ("applied_at", "timestamp with time zone"),
    ],
    definition: "(
  sequence bigint PRIMARY KEY,
  id uuid NOT NULL,
  id_text text,
  product numeric(20) NOT NULL,
  product_text text,
  units numeric(20) NOT NULL,
  shortfall numeric(20) NOT NULL,
  taken_at timestamptz NOT NULL,
  applied_at timestamptz NOT NULL
)",
};

const COUNT_COLUMNS: &str =
    "sequence, id, id_text, product, product_text, units, shortfall, taken_at, applied_at";

pub(crate) fn select_sql(orders: &TableName, clauses: &str) -> String {
    format!("SELECT {COUNT_COLUMNS} FROM {} {clauses}", counts_table(orders))
}

pub(crate) fn from_row(row: &Row) -> Result<RecordedCount, tokio_postgres::Error> {
    let number = |column: &str| row.try_get::<_, Numeric>(column).map(|number| number.0);
    let id = ReservationId(row.try_get::<_, Uuid>("id")?.0);
    Ok(RecordedCount {
        sequence: row.try_get::<_, i64>("sequence")? as u64,
        id: ReservationKey::from_parts(id, row.try_get("id_text")?),
        product: ProductKey::from_parts(
            ProductId(number("product")?),
            row.try_get("product_text")?,
        ),
        units: number("units")?,
        shortfall: number("shortfall")?,
        taken_ms: row.try_get::<_, TimeMs>("taken_at")?.0,
        applied_ms: row.try_get::<_, TimeMs>("applied_at")?.0,
    })
}

pub(super) fn create_sql(orders: &TableName) -> String {
    COUNTS_SCHEMA.create_sql(&counts_table(orders))
}

pub(crate) async fn exists(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    has_columns(db, &counts_table(orders), COUNTS_SCHEMA.columns).await
}

/// Writes the counts among these events. A row from before a rebuild of the orders is replaced.
pub(super) async fn write(
    transaction: &Transaction<'_>,
    orders: &TableName,
    events: &[(Event, &Texts)],
    is_unicode: bool,
) -> Result<(), tokio_postgres::Error> {
    let counts = || events.iter().filter(|(event, _)| event.kind == EventKind::Counted);
    let details = || counts().filter_map(|(event, _)| event.moment_and_shortfall());
    let sequences: Vec<_> = counts().map(|(event, _)| bigint(event.sequence)).collect();
    let ids: Vec<_> = counts().map(|(event, _)| Uuid(event.id.0)).collect();
    let id_texts: Vec<_> = counts().map(|(_, texts)| storable(texts.id(), is_unicode)).collect();
    let products: Vec<_> = counts().map(|(event, _)| Numeric(event.product.0)).collect();
    let names: Vec<_> = counts().map(|(_, texts)| storable(texts.product(), is_unicode)).collect();
    let units: Vec<_> = counts().map(|(event, _)| Numeric(event.quantity)).collect();
    let shortfalls: Vec<_> = details().map(|(_, shortfall)| Numeric(shortfall)).collect();
    let taken: Vec<_> = details().map(|(taken_ms, _)| TimeMs(taken_ms)).collect();
    let applied: Vec<_> = counts().map(|(event, _)| TimeMs(event.time_ms)).collect();
    let excluded = COUNT_COLUMNS.replace(", ", ", excluded.");
    let upsert = format!(
        "INSERT INTO {} ({COUNT_COLUMNS}) SELECT * FROM unnest($1, $2, $3, $4, $5, $6, $7, $8, $9) \
         ON CONFLICT (sequence) DO UPDATE SET ({COUNT_COLUMNS}) = (excluded.{excluded})",
        counts_table(orders)
    );
    transaction
        .execute_typed(
            &upsert,
            &[
                (&sequences, Type::INT8_ARRAY),
                (&ids, Type::UUID_ARRAY),
                (&id_texts, Type::TEXT_ARRAY),
                (&products, Type::NUMERIC_ARRAY),
                (&names, Type::TEXT_ARRAY),
                (&units, Type::NUMERIC_ARRAY),
                (&shortfalls, Type::NUMERIC_ARRAY),
                (&taken, Type::TIMESTAMPTZ_ARRAY),
                (&applied, Type::TIMESTAMPTZ_ARRAY),
            ],
        )
        .await
        .map(drop)
}

pub(crate) fn counts_table(orders: &TableName) -> TableName {
    orders.companion("_counts")
}
