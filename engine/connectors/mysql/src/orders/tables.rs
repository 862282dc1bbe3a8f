//! The tables of orders, counts, changes, returns and refunds, and the view of items. They have the
//! same columns as in PostgreSQL.

use sluice_client::REASON_CHANGED;
use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;

use crate::schema::TableDefinition;

pub(super) const ORDERS: TableDefinition = TableDefinition {
    columns: "
        reservation binary(16) NOT NULL
        product bigint unsigned NOT NULL
        user_id bigint unsigned NOT NULL
        quantity bigint unsigned NOT NULL
        state enum('held','sold','cancelled','expired') NOT NULL
        reason bigint unsigned
        deadline datetime(3)
        sequence bigint unsigned NOT NULL
        reserved_at datetime(3)
        updated_at datetime(3) NOT NULL
        product_text varchar(128)
        user_text varchar(128)
        reservation_text varchar(128)
        note_bytes varbinary(256)
        basket_uuid binary(16)
        basket_text varchar(128)
        basket_version smallint unsigned
        basket_item smallint unsigned
        basket_item_count smallint unsigned
        basket_drawn tinyint
        traceparent varchar(55)",
    primary_key: "reservation",
    indexes: &["reservation_text", "user_text", "basket_uuid", "basket_text"],
};

pub(super) const COUNTS: TableDefinition = TableDefinition {
    columns: "
        sequence bigint unsigned NOT NULL
        id binary(16) NOT NULL
        id_text varchar(128)
        product bigint unsigned NOT NULL
        product_text varchar(128)
        units bigint unsigned NOT NULL
        shortfall bigint unsigned NOT NULL
        taken_at datetime(3) NOT NULL
        applied_at datetime(3) NOT NULL",
    primary_key: "sequence",
    indexes: &[],
};

pub(super) const CHANGES: TableDefinition = TableDefinition {
    columns: "
        sequence bigint unsigned NOT NULL
        kind varchar(16) NOT NULL
        product bigint unsigned NOT NULL
        product_text varchar(128)
        id binary(16) NOT NULL
        id_text varchar(128)
        quantity bigint unsigned NOT NULL
        definition varbinary(256) NOT NULL
        changed_at datetime(3) NOT NULL",
    primary_key: "sequence",
    indexes: &[],
};

pub(super) const RETURNS: TableDefinition = TableDefinition {
    columns: "
        sequence bigint unsigned NOT NULL
        id binary(16) NOT NULL
        id_text varchar(128)
        order_id binary(16) NOT NULL
        order_text varchar(128)
        version smallint unsigned NOT NULL
        item smallint unsigned NOT NULL
        item_count smallint unsigned NOT NULL
        drawn tinyint NOT NULL
        product bigint unsigned NOT NULL
        product_text varchar(128)
        user_id bigint unsigned NOT NULL
        user_text varchar(128)
        quantity bigint unsigned NOT NULL
        written_off tinyint NOT NULL
        keeps_limit tinyint NOT NULL
        returned_at datetime(3) NOT NULL",
    primary_key: "sequence",
    indexes: &["order_id", "order_text"],
};

pub(super) const REFUNDS: TableDefinition = TableDefinition {
    columns: "
        reference varchar(44) NOT NULL
        payment varchar(200) NOT NULL
        cause varchar(32) NOT NULL
        sequence bigint unsigned NOT NULL
        cart_id binary(16) NOT NULL
        decided_at datetime(3)",
    primary_key: "reference, payment",
    indexes: &[],
};

/// The rows of the current version of each order. Rows are from the same step if they agree in
/// `sequence - item`, and the newest row decides the version. The windows name both keys, so that
/// a condition on either reaches the indexes.
pub(super) fn items_sql(view: &str, orders: &str, returns: &str) -> String {
    let shared = "reservation, product, product_text, user_id, user_text, quantity, state, reason, \
        deadline, note_bytes, sequence, updated_at";
    format!(
        "CREATE OR REPLACE SQL SECURITY INVOKER VIEW {view} AS
SELECT c.*, (SELECT coalesce(sum(r.quantity), 0) FROM {returns} r WHERE r.order_id = c.order_id
  AND r.product = c.product AND r.drawn = c.drawn AND r.sequence > c.sequence) AS returned,
  EXISTS (SELECT 1 FROM {returns} r WHERE r.order_id = c.order_id AND r.sequence > c.sequence
    AND r.id_text LIKE '{FAILED_PAYMENT_PREFIX}%') AS payment_failed
FROM (
  SELECT order_id, order_text, version, item, item_count, drawn, {shared},
    count(*) OVER w = item_count AND min(step) OVER w = max(step) OVER w
      AND NOT reason <=> {REASON_CHANGED} AS complete
  FROM (
    SELECT o.*, sequence + item_count - item AS step,
      version = first_value(version) OVER w AND item_count = first_value(item_count) OVER w AS is_current
    FROM (
      SELECT basket_uuid AS order_id, basket_text AS order_text, basket_version AS version,
        basket_item AS item, basket_item_count AS item_count, basket_drawn AS drawn, {shared}
      FROM {orders} WHERE basket_item IS NOT NULL
      UNION ALL
      SELECT reservation, reservation_text, 1, 1, 1, 0, {shared} FROM {orders} WHERE basket_item IS NULL
    ) o WINDOW w AS (PARTITION BY order_id, order_text ORDER BY sequence DESC)
  ) i WHERE is_current WINDOW w AS (PARTITION BY order_id, order_text)
) c"
    )
}
