//! The view of items: the rows of the current version of each order, with their returned units.
//!
//! The items of an order lie in different partitions, so different members write them at different
//! times. A table with a row for each order would make these members wait for each other.
//!
//! The items change together, with consecutive events. So rows are from the same step if they agree
//! in `sequence - item`. The newest row decides the version, and not the highest version, because
//! a forgotten id can start again with version 1.

use sluice_client::{Event, Texts};
use sluice_protocol::basket::REASON_CHANGED;
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;
use sluice_sink::orders::rounds::has_round;
use tokio_postgres::GenericClient;

use super::returns::returns_table;
use crate::schema::{SchemaError, TableName, has_columns};

/// The columns that come from the table of orders unchanged.
const SHARED: &str = "reservation, product, product_text, user_id, user_text, quantity, state, \
    reason, deadline, note_bytes, sequence, updated_at";

/// The windows name both keys, so that a condition on either reaches the indexes.
pub(super) fn create_sql(orders: &TableName) -> String {
    let view = items_view(orders);
    let returns = returns_table(orders);
    format!(
        "CREATE OR REPLACE VIEW {view} AS
SELECT order_id, order_text, version, item, item_count, drawn, {SHARED},
  count(*) OVER w = item_count AND min(sequence - item) OVER w = max(sequence - item) OVER w
    AND reason IS DISTINCT FROM {REASON_CHANGED} AS complete,
  (SELECT coalesce(sum(r.quantity), 0) FROM {returns} r WHERE r.order_id = i.order_id
    AND r.product = i.product AND r.drawn = i.drawn AND r.sequence > i.sequence) AS returned,
  EXISTS (SELECT 1 FROM {returns} r WHERE r.order_id = i.order_id AND r.sequence > i.sequence
    AND r.id_text LIKE '{FAILED_PAYMENT_PREFIX}%') AS payment_failed
FROM (
  SELECT *, (version, item_count) = (first_value(version) OVER w, first_value(item_count) OVER w) AS is_current
  FROM (
    SELECT basket_uuid AS order_id, basket_text AS order_text, basket_version AS version,
      basket_item AS item, basket_item_count AS item_count, basket_drawn AS drawn, {SHARED}
    FROM {orders} WHERE basket_uuid IS NOT NULL
    UNION ALL
    SELECT reservation, reservation_text, 1::smallint, 1::smallint, 1::smallint, false, {SHARED}
    FROM {orders} WHERE basket_uuid IS NULL
  ) o WINDOW w AS (PARTITION BY order_id, order_text ORDER BY sequence DESC)
) i WHERE is_current WINDOW w AS (PARTITION BY order_id, order_text);"
    )
}

/// Whether an order is from a cart or a drop. Other shops get the view only with a basket or a
/// return, because it keeps them from dropping the table of orders or changing its columns.
pub(super) fn is_expected(events: &[(Event, &Texts)]) -> bool {
    events.iter().any(|(event, texts)| {
        event.kind.has_user()
            && (has_round(texts) || split_cart_order_id(texts.fields().id).is_some())
    })
}

pub(super) async fn exists(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    has_columns(db, &items_view(orders), &[("complete", "boolean"), ("drawn", "boolean")]).await
}

/// Whether the view has the newest column too.
pub(super) async fn is_current(
    db: &impl GenericClient,
    orders: &TableName,
) -> Result<bool, SchemaError> {
    Ok(exists(db, orders).await?
        && has_columns(db, &items_view(orders), &[("payment_failed", "boolean")]).await?)
}

fn items_view(orders: &TableName) -> TableName {
    orders.companion("_items")
}
