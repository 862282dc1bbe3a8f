//! The SQL of a comparison, a repair and a catch-up.
//!
//! Tables of an earlier release lack the texts, the counts and the returns. These read as empty,
//! and a repair adds what it needs.

use std::borrow::BorrowMut;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{Stream, StreamExt, TryFutureExt, TryStreamExt};
use sluice_client::statement::{StatementRefund, StatementReturn};
use sluice_client::{ClusterId, ReservationId, Texts};
use sluice_protocol::restore::rows::SavedChange;
use sluice_sink::cursors::Cursors;
use sluice_sink::orders::customers::{KEY_COLUMN, key_text};
use sluice_sink::orders::payments::{PAYMENT_COLUMNS, RefundRow, has_reference};
use sluice_sink::orders::rounds::{ROUND_COLUMNS, has_round};
use sluice_sink::orders::stored::RowTable;
use sluice_sink::reconcile::ComparisonError;
use sluice_sink::reconcile::database::{
    NewNumbers, OrderTransaction, RecordedCount, SavedOrders, SavedProgress, SinkTable, SqlCall,
    SqlRows,
};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, IsolationLevel, Transaction};

use super::error::ReconcileError;
use super::live_sink::find_sink;
use crate::connection::{setting_ms, transaction_settings_sql};
use crate::orders::customers::has_key_column;
use crate::orders::payments::{PaymentArrays, has_payment_columns};
use crate::orders::returns::ReturnColumns;
use crate::orders::rounds::{RoundArrays, has_round_columns};
use crate::orders::stored::update_sql;
use crate::orders::texts::{TEXT_COLUMNS, TextArrays, has_text_columns, link_of, stores_unicode};
use crate::orders::upgrade::{
    ensure_items_and_returns, ensure_key_column, ensure_payments, ensure_round_columns,
    ensure_text_columns,
};
use crate::orders::{COLUMNS, Order, changes, counts, refunds, returns};
use crate::schema::TableName;
use crate::snapshot::{
    DatabaseReadError, begin_snapshot, read_groups, read_progress, select_orders, select_returns,
    select_rows,
};
use crate::tables::SinkTables;
use crate::values::{Numeric, TimeMs, Uuid, bigint};

/// The tables of a sink, with an owned or a borrowed client. It fails with a [`ReconcileError`].
#[doc(hidden)]
pub struct PostgresOrders<C> {
    pub db: C,
    pub tables: SinkTables,
    pub orders: TableName,
}

impl<C: BorrowMut<Client> + Send> SavedOrders for PostgresOrders<C> {
    fn read(&mut self, timeout: Duration) -> SqlCall<'_, Box<dyn OrderTransaction + '_>> {
        reading(async move {
            let db = begin_snapshot(self.db.borrow_mut()).await?;
            // The server ends a wait for a lock soon after this side has given up. The rows come
            // from the index, without a long silence in which the server sorts them.
            let lock_ms = setting_ms(timeout.saturating_mul(2));
            let settings = format!(
                "SET LOCAL lock_timeout = {lock_ms}; SET LOCAL enable_sort = off; \
             SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN \
             ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"
            );
            db.batch_execute(&settings).await?;
            open(db, &self.tables, &self.orders).await
        })
    }

    fn lock<'a>(
        &'a mut self,
        group: &'a str,
        timeout: Duration,
    ) -> SqlCall<'a, Box<dyn OrderTransaction + 'a>> {
        writing(async move {
            let builder = self.db.borrow_mut().build_transaction();
            let db = builder.isolation_level(IsolationLevel::ReadCommitted).start().await?;
            db.batch_execute(&transaction_settings_sql(timeout)).await?;
            let lock = format!(
                "SELECT FROM {} WHERE group_name = $1 ORDER BY partition FOR UPDATE",
                self.tables.cursors
            );
            db.execute_typed(&lock, &[(&group, Type::TEXT)]).await?;
            Ok(open(db, &self.tables, &self.orders).await?)
        })
    }

    /// A sink of any group counts, because its statements may be hidden from this role.
    fn find_sink<'a>(&'a mut self, _: &'a str, watch: Duration) -> SqlCall<'a, Option<String>> {
        reading(find_sink(self.db.borrow_mut(), &self.tables.cursors, watch).err_into())
    }
}

struct PostgresOrderTransaction<'t> {
    db: Transaction<'t>,
    tables: &'t SinkTables,
    orders: &'t TableName,
    is_unicode: bool,
    has_texts: bool,
    has_keys: bool,
    has_rounds: bool,
    has_payments: bool,
    /// Whether this transaction has made sure that baskets and returns fit.
    has_links: bool,
}

impl PostgresOrderTransaction<'_> {
    async fn make_room(&mut self, texts: &Texts) -> Result<(), ReconcileError> {
        if !self.has_texts && !texts.fields().without_trace().is_empty() {
            ensure_text_columns(&self.db, self.orders).await?;
            self.has_texts = true;
        }
        if !self.has_keys && !texts.fields().keys.is_empty() {
            ensure_key_column(&self.db, self.orders).await?;
            self.has_keys = true;
        }
        if !self.has_rounds && has_round(texts) {
            ensure_round_columns(&self.db, self.orders).await?;
            self.has_rounds = true;
        }
        if !self.has_payments && has_reference(texts) {
            ensure_payments(&self.db, self.orders).await?;
            self.has_payments = true;
        }
        if !self.has_links && link_of(texts).is_some() {
            ensure_items_and_returns(&self.db, self.orders).await?;
            self.has_links = true;
        }
        Ok(())
    }
}

impl OrderTransaction for PostgresOrderTransaction<'_> {
    fn id_literal(&self, id: ReservationId) -> String {
        format!("'{id}'")
    }

    fn groups(&mut self) -> SqlCall<'_, BTreeMap<String, ClusterId>> {
        reading(read_groups(&self.db, self.tables))
    }

    fn progress<'a>(&'a mut self, group: &'a str) -> SqlCall<'a, SavedProgress> {
        reading(read_progress(&self.db, self.tables, group))
    }

    fn orders<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, (Order, Texts)> {
        rows(select_orders(&self.db, self.orders, self.has_texts, clauses))
    }

    fn returns<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementReturn> {
        rows(select_returns(&self.db, self.orders, clauses))
    }

    fn counts<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, RecordedCount> {
        rows(async move {
            let exists = counts::exists(&self.db, self.orders).await?;
            let select = exists.then(|| counts::select_sql(self.orders, clauses));
            select_rows(&self.db, select, counts::from_row).await
        })
    }

    fn changes<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, SavedChange> {
        rows(async move {
            let is_readable = changes::is_usable(&self.db, self.orders, &["SELECT"]).await?;
            let select = is_readable.then(|| changes::select_sql(self.orders, clauses));
            select_rows(&self.db, select, changes::from_row).await
        })
    }

    fn refunds<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementRefund> {
        rows(async move {
            let is_readable = refunds::is_readable(&self.db, self.orders).await?;
            let select = is_readable.then(|| refunds::select_sql(self.orders, clauses));
            let table = refunds::refunds_table(self.orders);
            let damaged = move || DatabaseReadError::Damaged {
                table: table.clone(),
                why: "no sink has written its reference, payment or cause".into(),
            };
            let stored = select_rows(&self.db, select, refunds::from_row).await?;
            Ok(stored.map(move |row| row?.ok_or_else(&damaged)))
        })
    }

    fn number_of_counts<'a>(&'a mut self, clauses: &'a str) -> SqlCall<'a, u64> {
        reading(async move {
            if !counts::exists(&self.db, self.orders).await? {
                return Ok(0);
            }
            let select =
                format!("SELECT count(*) FROM {} {clauses}", counts::counts_table(self.orders));
            Ok(self.db.query_typed_one(&select, &[]).await?.try_get::<_, i64>(0)? as u64)
        })
    }

    fn write_order<'a>(&'a mut self, order: Order, texts: &'a Texts) -> SqlCall<'a> {
        writing(async move {
            self.make_room(texts).await?;
            let numbers: [(&(dyn ToSql + Sync), Type); 10] = [
                (&Uuid(order.reservation.0), Type::UUID),
                (&Numeric(order.product.0), Type::NUMERIC),
                (&Numeric(order.user.0), Type::NUMERIC),
                (&Numeric(order.quantity), Type::NUMERIC),
                (&order.state.as_str(), Type::TEXT),
                (&order.reason.map(bigint), Type::INT8),
                (&order.deadline_ms.map(TimeMs), Type::TIMESTAMPTZ),
                (&bigint(order.sequence), Type::INT8),
                (&order.reserved_ms.map(TimeMs), Type::TIMESTAMPTZ),
                (&TimeMs(order.updated_ms), Type::TIMESTAMPTZ),
            ];
            let keys = vec![key_text(texts)];
            let rounds = RoundArrays::new([texts]);
            let payments = PaymentArrays::new([texts], self.is_unicode);
            let texts = self.has_texts.then(|| TextArrays::new([texts], self.is_unicode));
            let mut columns = vec![COLUMNS];
            let mut parameters = numbers.to_vec();
            columns.extend(self.has_texts.then_some(TEXT_COLUMNS));
            parameters.extend(texts.iter().flat_map(TextArrays::parameters));
            if self.has_keys {
                columns.push(KEY_COLUMN);
                parameters.push((&keys, Type::TEXT_ARRAY));
            }
            if self.has_rounds {
                columns.push(ROUND_COLUMNS);
                parameters.extend(rounds.parameters());
            }
            if self.has_payments {
                columns.push(PAYMENT_COLUMNS);
                parameters.extend(payments.parameters());
            }
            let upsert = upsert_sql(self.orders, &columns.join(", "));
            self.db.execute_typed(&upsert, &parameters).await?;
            Ok(())
        })
    }

    fn write_returns<'a>(&'a mut self, items: &'a [StatementReturn]) -> SqlCall<'a> {
        writing(async move {
            for item in items {
                self.make_room(&item.texts).await?;
            }
            if items.iter().any(|item| has_round(&item.texts)) {
                ensure_round_columns(&self.db, self.orders).await?;
            }
            if items.iter().any(|item| has_reference(&item.texts)) {
                ensure_payments(&self.db, self.orders).await?;
            }
            let present = ReturnColumns::find(&self.db, self.orders).await?;
            Ok(returns::write(&self.db, self.orders, items, self.is_unicode, present).await?)
        })
    }

    fn write_refunds<'a>(&'a mut self, rows: &'a [RefundRow]) -> SqlCall<'a> {
        writing(async move {
            ensure_payments(&self.db, self.orders).await?;
            Ok(refunds::write(&self.db, self.orders, rows).await?)
        })
    }

    fn update<'a>(&'a mut self, table: RowTable, clauses: &'a str) -> SqlCall<'a> {
        writing(async move {
            Ok(self.db.batch_execute(&update_sql(self.orders, table, clauses)).await?)
        })
    }

    fn has_texts(&self) -> bool {
        self.has_texts
    }

    fn write_group<'a>(&'a mut self, name: &'a str, cluster: ClusterId) -> SqlCall<'a> {
        writing(async move {
            let upsert = format!(
                "INSERT INTO {} (group_name, cluster) VALUES ($1, $2) \
                 ON CONFLICT (group_name) DO UPDATE SET cluster = $2, noted_at = now()",
                self.tables.groups
            );
            self.db
                .execute_typed(&upsert, &[(&name, Type::TEXT), (&Uuid(cluster.0), Type::UUID)])
                .await?;
            Ok(())
        })
    }

    fn replace_numbers<'a>(&'a mut self, numbers: &'a NewNumbers, after: u64) -> SqlCall<'a> {
        writing(replace_numbers(&self.db, self.orders, numbers, after))
    }

    fn write_cursors<'a>(&'a mut self, group: &'a str, cursors: &'a Cursors) -> SqlCall<'a> {
        writing(async move {
            let update = format!(
                "UPDATE {} SET done_through = $2[partition + 1] WHERE group_name = $1",
                self.tables.cursors
            );
            let cursors = cursors.map(bigint).to_vec();
            self.db
                .execute_typed(&update, &[(&group, Type::TEXT), (&cursors, Type::INT8_ARRAY)])
                .await?;
            Ok(())
        })
    }

    fn delete_after<'a>(&'a mut self, table: SinkTable, group: &'a str, last: u64) -> SqlCall<'a> {
        writing(async move {
            let name = match table {
                SinkTable::Orders => self.orders.to_string(),
                SinkTable::Returns => returns::returns_table(self.orders).to_string(),
                SinkTable::Refunds if !refunds::is_readable(&self.db, self.orders).await? => {
                    return Ok(());
                }
                SinkTable::Refunds => refunds::refunds_table(self.orders).to_string(),
                SinkTable::Counts => counts::counts_table(self.orders).to_string(),
                SinkTable::Changes => changes::changes_table(self.orders).to_string(),
                SinkTable::Skipped => self.tables.skipped.to_string(),
                SinkTable::Gaps => self.tables.gaps.to_string(),
            };
            let exists = "SELECT WHERE to_regclass($1) IS NOT NULL";
            if self.db.query_typed_opt(exists, &[(&name, Type::TEXT)]).await?.is_some() {
                let delete = format!("DELETE FROM {name} WHERE {}", table.rows_after("$1", last));
                self.db.execute_typed(&delete, &[(&group, Type::TEXT)]).await?;
            }
            Ok(())
        })
    }

    fn commit<'a>(self: Box<Self>) -> SqlCall<'a>
    where
        Self: 'a,
    {
        writing(self.db.commit().err_into())
    }
}

async fn open<'t>(
    db: Transaction<'t>,
    tables: &'t SinkTables,
    orders: &'t TableName,
) -> Result<Box<dyn OrderTransaction + 't>, DatabaseReadError> {
    let is_unicode = stores_unicode(&db).await?;
    let has_texts = has_text_columns(&db, orders).await?;
    let has_keys = has_texts && has_key_column(&db, orders).await?;
    let has_rounds = has_round_columns(&db, orders).await?;
    let has_payments = has_payment_columns(&db, orders).await?;
    Ok(Box::new(PostgresOrderTransaction {
        db,
        tables,
        orders,
        is_unicode,
        has_texts,
        has_keys,
        has_rounds,
        has_payments,
        has_links: false,
    }))
}

/// The parameters after the tenth are arrays with one element.
fn upsert_sql(orders: &TableName, columns: &str) -> String {
    let texts: String =
        (11..=columns.split(',').count()).map(|nth| format!(", ${nth}[1]")).collect();
    let changed = columns.trim_start_matches("reservation, ");
    format!(
        "INSERT INTO {orders} ({columns}) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10{texts}) \
         ON CONFLICT (reservation) DO UPDATE SET ({changed}) = (excluded.{})",
        changed.replace(", ", ", excluded.")
    )
}

async fn replace_numbers(
    db: &Transaction<'_>,
    orders: &TableName,
    numbers: &NewNumbers,
    after: u64,
) -> Result<(), ReconcileError> {
    let (old, names): (Vec<_>, Vec<_>) =
        numbers.keys().map(|(number, name)| (Numeric(number.0), name)).unzip();
    let new: Vec<_> = numbers.values().map(|number| Numeric(number.0)).collect();
    let mut tables = vec![orders.clone()];
    tables.extend(counts::exists(db, orders).await?.then(|| counts::counts_table(orders)));
    tables.extend(returns::exists(db, orders).await?.then(|| returns::returns_table(orders)));
    for table in tables {
        let update = format!(
            "UPDATE {table} AS t SET product = n.present \
             FROM unnest($1, $2, $3) AS n(lost, sku, present) \
             WHERE t.product = n.lost AND t.product_text = n.sku AND t.sequence > {after}"
        );
        db.execute_typed(
            &update,
            &[(&old, Type::NUMERIC_ARRAY), (&names, Type::TEXT_ARRAY), (&new, Type::NUMERIC_ARRAY)],
        )
        .await?;
    }
    Ok(())
}

fn reading<'a, T>(
    call: impl Future<Output = Result<T, DatabaseReadError>> + Send + 'a,
) -> SqlCall<'a, T> {
    Box::pin(call.map_err(failed))
}

fn writing<'a, T>(
    call: impl Future<Output = Result<T, ReconcileError>> + Send + 'a,
) -> SqlCall<'a, T> {
    Box::pin(call.map_err(failed))
}

fn rows<'a, T, S: Stream<Item = Result<T, DatabaseReadError>> + Send + 'a>(
    query: impl Future<Output = Result<S, DatabaseReadError>> + Send + 'a,
) -> SqlRows<'a, T> {
    Box::pin(query.try_flatten_stream().map_err(failed))
}

fn failed(error: impl Into<ReconcileError>) -> ComparisonError {
    ComparisonError::Database(Box::<ReconcileError>::new(error.into()))
}
