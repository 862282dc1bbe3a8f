//! The table of returns, with one row for each `Returned` event.
//!
//! A return changes no row of the table of orders. So that table stays the same as an earlier
//! release writes it, and a return needs no row there.

use sluice_client::statement::StatementReturn;
use sluice_sink::orders::payments::PAYMENT_COLUMNS;
use sluice_sink::orders::rounds::ROUND_COLUMNS;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{GenericClient, Row, Transaction};

use super::payments::{PaymentArrays, has_payment_columns, selected_payment, with_payment};
use super::rounds::{RoundArrays, has_round_columns, selected_round, with_round};
use super::texts::{TextArrays, index_sql, texts_from_row};
use crate::schema::{SchemaError, TableName, TableSchema, has_columns};
use crate::values::{Numeric, TimeMs, Uuid, bigint};

/// A return is forgotten when its product is retired, so its id is not unique.
const RETURNS_SCHEMA: TableSchema = TableSchema {
    columns: &[
        ("sequence", "bigint"),
        ("id", "uuid"),
        ("id_text", "text"),
        ("order_id", "uuid"),
        ("order_text", "text"),
        ("version", "smallint"),
        ("item", "smallint"),
        ("item_count", "smallint"),
        ("drawn", "boolean"),
        ("product", "numeric(20,0)"),
        ("product_text", "text"),
        ("user_id", "numeric(20,0)"),
        ("user_text", "text"),
        ("quantity", "numeric(20,0)"),
        ("written_off", "boolean"),
        ("keeps_limit", "boolean"),
        ("returned_at", "timestamp with time zone"),
    ],
    definition: "(
  sequence bigint PRIMARY KEY,
  id uuid NOT NULL,
  id_text text,
  order_id uuid NOT NULL,
  order_text text,
  version smallint NOT NULL,
  item smallint NOT NULL,
  item_count smallint NOT NULL,
  drawn boolean NOT NULL,
  product numeric(20) NOT NULL,
  product_text text,
  user_id numeric(20) NOT NULL,
  user_text text,
  quantity numeric(20) NOT NULL,
  written_off boolean NOT NULL,
  keeps_limit boolean NOT NULL,
  returned_at timestamptz NOT NULL,
  round_drop text,
  round_slot timestamptz,
  round_trial boolean,
  reference varchar(44),
  payment varchar(200)
)",
};

/// The columns, in the order in which the sink writes and reads them. Those of [`TextArrays`] come
/// last. They would have the note between the two parts.
const BEFORE_NOTE: &str = "sequence, id, product, user_id, quantity, written_off, keeps_limit, \
    returned_at, product_text, user_text, id_text";
const AFTER_NOTE: &str = "order_id, order_text, version, item, item_count, drawn";

pub(crate) fn returns_table(orders: &TableName) -> TableName {
    orders.companion("_returns")
}

pub(super) fn create_sql(orders: &TableName) -> String {
    let table = returns_table(orders);
    let [by_id, by_text] = ["order_id", "order_text"].map(|column| index_sql(&table, column));
    format!("{} {by_id} {by_text}", RETURNS_SCHEMA.create_sql(&table))
}

pub(crate) async fn exists(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    has_columns(db, &returns_table(orders), RETURNS_SCHEMA.columns).await
}

/// A shop's own table with this name is no error until a basket or a return arrives.
pub(crate) async fn is_readable(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    match exists(db, orders).await {
        Err(SchemaError::WrongColumn { .. }) => Ok(false),
        result => result,
    }
}

/// Which of the later columns the table has.
#[derive(Clone, Copy)]
pub(crate) struct ReturnColumns {
    has_rounds: bool,
    has_payments: bool,
}

impl ReturnColumns {
    pub(crate) async fn find(
        db: &impl GenericClient,
        orders: &TableName,
    ) -> Result<Self, SchemaError> {
        let table = returns_table(orders);
        Ok(Self {
            has_rounds: has_round_columns(db, &table).await?,
            has_payments: has_payment_columns(db, &table).await?,
        })
    }
}

/// The query for [`from_row`], if the table is readable.
pub(crate) async fn select_sql(
    db: &impl GenericClient,
    orders: &TableName,
    clauses: &str,
) -> Result<Option<String>, SchemaError> {
    if !is_readable(db, orders).await? {
        return Ok(None);
    }
    let table = returns_table(orders);
    let round = selected_round(db, &table).await?;
    let payment = selected_payment(db, &table).await?;
    Ok(Some(format!(
        "SELECT {BEFORE_NOTE}, NULL::bytea, {AFTER_NOTE}, {payment}, {round} \
         FROM {table} {clauses}"
    )))
}

pub(crate) fn from_row(row: &Row) -> Result<StatementReturn, tokio_postgres::Error> {
    let number = |nth: usize| row.try_get::<_, Numeric>(nth).map(|number| number.0);
    let mut line = StatementReturn::default();
    line.sequence = row.try_get::<_, i64>(0)?.cast_unsigned();
    line.id = row.try_get::<_, Uuid>(1)?.0.into();
    line.product = number(2)?.into();
    line.user = number(3)?.into();
    line.quantity = number(4)?;
    line.is_written_off = row.try_get(5)?;
    line.keeps_limit = row.try_get(6)?;
    line.time_ms = row.try_get::<_, TimeMs>(7)?.0;
    line.texts = with_payment(with_round(texts_from_row(row, 8)?, row)?, row)?;
    Ok(line)
}

/// Writes these returns. A row with the same sequence is replaced.
pub(crate) async fn write(
    transaction: &Transaction<'_>,
    orders: &TableName,
    lines: &[StatementReturn],
    is_unicode: bool,
    present: ReturnColumns,
) -> Result<(), tokio_postgres::Error> {
    let sequences: Vec<_> = lines.iter().map(|line| bigint(line.sequence)).collect();
    let ids: Vec<_> = lines.iter().map(|line| Uuid(line.id.0)).collect();
    let products: Vec<_> = lines.iter().map(|line| Numeric(line.product.0)).collect();
    let users: Vec<_> = lines.iter().map(|line| Numeric(line.user.0)).collect();
    let quantities: Vec<_> = lines.iter().map(|line| Numeric(line.quantity)).collect();
    let written_off: Vec<_> = lines.iter().map(|line| line.is_written_off).collect();
    let keeps_limit: Vec<_> = lines.iter().map(|line| line.keeps_limit).collect();
    let times: Vec<_> = lines.iter().map(|line| TimeMs(line.time_ms)).collect();
    let texts = TextArrays::new(lines.iter().map(|line| &line.texts), is_unicode);
    let rounds = RoundArrays::new(lines.iter().map(|line| &line.texts));
    let payments = PaymentArrays::new(lines.iter().map(|line| &line.texts), is_unicode);
    let mut parameters: Vec<(&(dyn ToSql + Sync), Type)> = vec![
        (&sequences, Type::INT8_ARRAY),
        (&ids, Type::UUID_ARRAY),
        (&products, Type::NUMERIC_ARRAY),
        (&users, Type::NUMERIC_ARRAY),
        (&quantities, Type::NUMERIC_ARRAY),
        (&written_off, Type::BOOL_ARRAY),
        (&keeps_limit, Type::BOOL_ARRAY),
        (&times, Type::TIMESTAMPTZ_ARRAY),
    ];
    parameters.extend(texts.parameters());
    parameters.retain(|(_, kind)| *kind != Type::BYTEA_ARRAY);
    let mut columns = format!("{BEFORE_NOTE}, {AFTER_NOTE}");
    if present.has_payments {
        columns.extend([", ", PAYMENT_COLUMNS]);
        parameters.extend(payments.parameters());
    }
    if present.has_rounds {
        columns.extend([", ", ROUND_COLUMNS]);
        parameters.extend(rounds.parameters());
    }
    let arrays: Vec<_> = (1..=parameters.len()).map(|nth| format!("${nth}")).collect();
    let upsert = format!(
        "INSERT INTO {} ({columns}) SELECT * FROM unnest({}) \
         ON CONFLICT (sequence) DO UPDATE SET ({columns}) = (excluded.{})",
        returns_table(orders),
        arrays.join(", "),
        columns.replace(", ", ", excluded.")
    );
    transaction.execute_typed(&upsert, &parameters).await.map(drop)
}
