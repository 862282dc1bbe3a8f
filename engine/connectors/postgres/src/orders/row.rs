//! The definition of the table of orders, and how a row is read.

use sluice_client::{ProductId, ReservationId, UserId};
use sluice_sink::{Order, OrderState};
use tokio_postgres::Row;

use crate::schema::TableSchema;
use crate::values::{Numeric, TimeMs, Uuid, sequence_from_bigint};

/// The table of orders. Each row is normally updated once or twice. The fill factor leaves free
/// space in each page, so that PostgreSQL can store the new version of a row there and does not
/// have to update the index. A table of an earlier release has no columns for texts, so they are
/// not required.
pub(crate) const ORDERS_SCHEMA: TableSchema = TableSchema {
    columns: &[
        ("reservation", "uuid"),
        ("product", "numeric(20,0)"),
        ("user_id", "numeric(20,0)"),
        ("quantity", "numeric(20,0)"),
        ("state", "text"),
        ("reason", "bigint"),
        ("deadline", "timestamp with time zone"),
        ("sequence", "bigint"),
        ("reserved_at", "timestamp with time zone"),
        ("updated_at", "timestamp with time zone"),
    ],
    definition: "(
  reservation uuid PRIMARY KEY,
  product numeric(20) NOT NULL,
  user_id numeric(20) NOT NULL,
  quantity numeric(20) NOT NULL,
  state text NOT NULL CHECK (state IN ('held', 'sold', 'cancelled', 'expired')),
  reason bigint,
  deadline timestamptz,
  sequence bigint NOT NULL,
  reserved_at timestamptz,
  updated_at timestamptz NOT NULL,
  product_text text,
  user_text text,
  reservation_text text,
  note_bytes bytea,
  basket_uuid uuid,
  basket_text text,
  basket_version smallint,
  basket_item smallint,
  basket_item_count smallint,
  basket_drawn boolean,
  traceparent text,
  round_drop text,
  round_slot timestamptz,
  round_trial boolean,
  reference varchar(44),
  payment varchar(200)
) WITH (fillfactor = 75)",
};

/// Reads a row that has the columns [`super::COLUMNS`].
///
/// # Errors
/// The row contains a value that the sink never writes.
pub(crate) fn order_from_row(row: &Row) -> Result<Order, Box<dyn std::error::Error + Send + Sync>> {
    let state: &str = row.try_get(4)?;
    let reason = row.try_get::<_, Option<i64>>(5)?.map(sequence_from_bigint).transpose()?;
    Ok(Order {
        reservation: ReservationId(row.try_get::<_, Uuid>(0)?.0),
        product: ProductId(row.try_get::<_, Numeric>(1)?.0),
        user: UserId(row.try_get::<_, Numeric>(2)?.0),
        quantity: row.try_get::<_, Numeric>(3)?.0,
        state: OrderState::from_text(state)
            .ok_or_else(|| format!("{state:?} is not a valid order state"))?,
        reason,
        deadline_ms: row.try_get::<_, Option<TimeMs>>(6)?.map(|time| time.0),
        sequence: sequence_from_bigint(row.try_get(7)?)?,
        reserved_ms: row.try_get::<_, Option<TimeMs>>(8)?.map(|time| time.0),
        updated_ms: row.try_get::<_, TimeMs>(9)?.0,
    })
}
