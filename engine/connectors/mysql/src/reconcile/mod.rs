//! The SQL of a comparison, a repair and a catch-up. [`sluice_sink::reconcile`] has their steps.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, TryFutureExt};
use mysql_async::prelude::Queryable;
use sluice_client::statement::{StatementRefund, StatementReturn};
use sluice_client::{ClusterId, ReservationId, Texts};
use sluice_protocol::restore::rows::SavedChange;
use sluice_sink::Order;
use sluice_sink::cursors::{Cursors, PartitionProgress};
use sluice_sink::database::StoredRow;
use sluice_sink::orders::payments::RefundRow;
use sluice_sink::orders::stored::RowTable;
use sluice_sink::reconcile::database::{
    NewNumbers, OrderTransaction, RecordedCount, SavedOrders, SavedProgress, SinkTable, SqlCall,
    SqlRows,
};
use sluice_sink::reconcile::{ComparisonError, MissingEvents, SkippedEvent};

use crate::connection::MysqlConnection;
use crate::database::upsert_sql;
use crate::error::MysqlError;
use crate::orders::MysqlOrders;
use crate::row_reader::{self, RowReader};
use crate::schema::{LaterColumns, NO_SUCH_TABLE, NOT_READABLE};
use crate::values::{Binary, Id, Text, list};

/// A connection waits while other databases are read, and a result while the servers are asked.
/// Each server executes only the comment with its own settings.
const LIFT_LIMITS: &str = "SET wait_timeout = 28800, net_write_timeout = 28800, \
    sql_big_selects = 1, sql_safe_updates = 0 /*!80000 , max_execution_time = 0 */ \
    /*M! , max_statement_time = 0, \
    idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0 */";

/// Each statement that replaces numbers reads a whole table. With more products, it could exceed a
/// `max_allowed_packet` of 1 MiB.
const PRODUCTS_PER_STATEMENT: usize = 2_000;

impl MysqlOrders {
    /// These tables for a reconciliation. It fails with a [`MysqlError`].
    #[doc(hidden)]
    pub async fn saved_in(
        self,
        mut db: MysqlConnection,
    ) -> Result<Box<dyn SavedOrders>, MysqlError> {
        db.execute(LIFT_LIMITS).await?;

        Ok(Box::new(MysqlTables { db, names: self }))
    }
}

struct MysqlTables {
    db: MysqlConnection,
    names: MysqlOrders,
}

impl MysqlTables {
    /// A sink can add columns while the comparison waits for it.
    async fn find_columns(&mut self) -> Result<(), MysqlError> {
        match self.names.find_columns(&mut self.db).await {
            // The comparison reports a table that is missing or forbidden.
            Err(error) if error.code().is_some_and(|code| NOT_READABLE.contains(&code)) => Ok(()),
            result => result,
        }
    }

    fn add_columns(&mut self, needed: LaterColumns) -> SqlCall<'_> {
        call(async move {
            self.db.rollback().await?;
            self.names.add_columns(&mut self.db, needed).await
        })
    }

    fn stream<T: 'static>(
        &mut self,
        select: String,
        read: fn(RowReader) -> Result<T, MysqlError>,
    ) -> SqlRows<'_, T> {
        let rows = self.db.driver().query_stream(select).try_flatten_stream();
        Box::pin(rows.map(move |row| {
            row.map(RowReader::new).map_err(Into::into).and_then(read).map_err(failed)
        }))
    }
}

/// All methods roll back first, because a new transaction would commit one that was dropped.
impl SavedOrders for MysqlTables {
    fn read(&mut self, timeout: Duration) -> SqlCall<'_, Box<dyn OrderTransaction + '_>> {
        call(async move {
            self.db.rollback().await?;
            // The server ends a wait for a lock soon after this side has given up.
            let seconds = timeout.as_secs().clamp(1, 86_400) * 2;
            self.db.execute(&format!("SET lock_wait_timeout = {seconds}")).await?;
            self.db.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ").await?;
            self.db.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY").await?;
            self.find_columns().await?;
            Ok(Box::new(self) as Box<dyn OrderTransaction>)
        })
    }

    fn lock<'a>(
        &'a mut self,
        group: &'a str,
        timeout: Duration,
    ) -> SqlCall<'a, Box<dyn OrderTransaction + 'a>> {
        call(async move {
            self.db.rollback().await?;
            self.db.begin(timeout).await?;
            let lock = format!(
                "SELECT `partition` FROM sluice_cursors WHERE group_name = {} ORDER BY 1 FOR UPDATE",
                Text(group)
            );
            self.db.rows::<u64>(&lock).await?;
            self.find_columns().await?;
            Ok(Box::new(self) as Box<dyn OrderTransaction>)
        })
    }

    fn prepare_keys(&mut self) -> SqlCall<'_> {
        self.add_columns(LaterColumns::KEYS)
    }

    fn prepare_rounds(&mut self) -> SqlCall<'_> {
        self.add_columns(LaterColumns::ROUNDS)
    }

    fn prepare_payments(&mut self) -> SqlCall<'_> {
        self.add_columns(LaterColumns::PAYMENTS)
    }

    fn find_sink<'a>(&'a mut self, group: &'a str, watch: Duration) -> SqlCall<'a, Option<String>> {
        call(async move {
            self.db.rollback().await?;
            self.db.find_sink(group, watch).await
        })
    }
}

impl OrderTransaction for &mut MysqlTables {
    fn id_literal(&self, id: ReservationId) -> String {
        Id(id.0).to_string()
    }

    fn groups(&mut self) -> SqlCall<'_, BTreeMap<String, ClusterId>> {
        call(async move {
            let rows = match self.db.rows("SELECT group_name, cluster FROM sluice_groups").await {
                Err(error) if error.code() == Some(NO_SUCH_TABLE) => Vec::new(),
                rows => rows?,
            };
            Ok(rows
                .into_iter()
                .map(|(name, id)| (name, ClusterId(u128::from_be_bytes(id))))
                .collect())
        })
    }

    fn progress<'a>(&'a mut self, group: &'a str) -> SqlCall<'a, SavedProgress> {
        let select = move |what: &str| {
            format!("SELECT {what} WHERE group_name = {} ORDER BY 1", Text(group))
        };
        let db = &mut self.db;
        call(async move {
            let cursors = select("`partition`, began_after, done_through FROM sluice_cursors");
            let Some(cursors) = PartitionProgress::from_rows(&db.rows(&cursors).await?) else {
                let why = format!("rows of group {group} were deleted from sluice_cursors");
                return Err(MysqlError::Invalid(why));
            };
            let skipped =
                db.rows(&select("sequence, reservation, cause FROM sluice_skipped")).await?;
            let gaps = db.rows(&select("from_sequence, to_sequence FROM sluice_gaps")).await?;
            let event = |(sequence, id, cause)| SkippedEvent {
                sequence,
                reservation: ReservationId(u128::from_be_bytes(id)),
                cause,
            };
            Ok(SavedProgress {
                cursors,
                // The status of the replication would need a global privilege.
                is_replica: db.is_read_only().await?,
                is_unicode: true,
                skipped: skipped.into_iter().map(event).collect(),
                gaps: gaps.into_iter().map(|(from, to)| MissingEvents { from, to }).collect(),
            })
        })
    }

    fn orders<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, (Order, Texts)> {
        let select = row_reader::select_orders(&self.names.orders, self.names.present, clauses);
        self.stream(select, row_reader::order)
    }

    fn returns<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementReturn> {
        self.stream(
            row_reader::select_returns(&self.names.returns, self.names.present, clauses),
            row_reader::returned_item,
        )
    }

    fn counts<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, RecordedCount> {
        self.stream(row_reader::select_counts(&self.names.counts, clauses), row_reader::count)
    }

    fn changes<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, SavedChange> {
        let rows = call(async move {
            let probe = row_reader::select_changes(&self.names.changes, "LIMIT 0");
            match self.db.execute(&probe).await {
                Err(error) if error.code().is_some_and(|code| NOT_READABLE.contains(&code)) => {
                    return Ok(futures_util::stream::empty().boxed());
                }
                result => result?,
            };
            Ok(self.stream(
                row_reader::select_changes(&self.names.changes, clauses),
                row_reader::change,
            ))
        });
        Box::pin(rows.try_flatten_stream())
    }

    fn refunds<'a>(&'a mut self, clauses: &'a str) -> SqlRows<'a, StatementRefund> {
        if !self.names.present.refunds {
            return futures_util::stream::empty().boxed();
        }
        self.stream(row_reader::select_refunds(&self.names.refunds, clauses), row_reader::refund)
    }

    fn number_of_counts<'a>(&'a mut self, clauses: &'a str) -> SqlCall<'a, u64> {
        let select = format!("SELECT count(*) FROM {} {clauses}", self.names.counts);
        call(async move { Ok(self.db.rows::<u64>(&select).await?.into_iter().sum()) })
    }

    fn write_order<'a>(&'a mut self, order: Order, texts: &'a Texts) -> SqlCall<'a> {
        call(async move { self.names.replace(&mut self.db, &[(order, texts)]).await })
    }

    fn write_returns<'a>(&'a mut self, items: &'a [StatementReturn]) -> SqlCall<'a> {
        call(self.names.write_returns(&mut self.db, items))
    }

    fn write_refunds<'a>(&'a mut self, rows: &'a [RefundRow]) -> SqlCall<'a> {
        call(self.names.write_refunds(&mut self.db, rows))
    }

    fn update<'a>(&'a mut self, table: RowTable, clauses: &'a str) -> SqlCall<'a> {
        call(async move { self.db.execute(&self.names.update_sql(table, clauses)).await.map(drop) })
    }

    fn has_texts(&self) -> bool {
        true
    }

    fn write_group<'a>(&'a mut self, name: &'a str, cluster: ClusterId) -> SqlCall<'a> {
        let key = format!("sluice_groups SET group_name = {}", Text(name));
        let upsert = upsert_sql(&key, &format!("cluster = {}", Id(cluster.0)), StoredRow::Replace);
        call(async move { self.db.execute(&upsert).await.map(drop) })
    }

    fn replace_numbers<'a>(&'a mut self, numbers: &'a NewNumbers, after: u64) -> SqlCall<'a> {
        let rows = numbers.iter().map(|((lost, sku), present)| {
            format!(
                "SELECT {} AS lost, {} AS sku, {} AS present",
                lost.0,
                Binary(sku.as_bytes()),
                present.0
            )
        });
        let rows: Vec<_> = rows.collect();
        call(async move {
            for rows in rows.chunks(PRODUCTS_PER_STATEMENT) {
                for table in [&self.names.orders, &self.names.counts, &self.names.returns] {
                    let update = format!(
                        "UPDATE {table} AS t JOIN ({}) AS n ON t.product = n.lost \
                         AND CAST(t.product_text AS BINARY) = n.sku \
                         SET t.product = n.present WHERE t.sequence > {after}",
                        rows.join(" UNION ALL ")
                    );
                    self.db.execute(&update).await?;
                }
            }
            Ok(())
        })
    }

    fn write_cursors<'a>(&'a mut self, group: &'a str, cursors: &'a Cursors) -> SqlCall<'a> {
        let update = format!(
            "UPDATE sluice_cursors SET done_through = elt(`partition` + 1, {}) WHERE group_name = {}",
            list(cursors),
            Text(group)
        );
        call(async move { self.db.execute(&update).await.map(drop) })
    }

    fn delete_after<'a>(&'a mut self, table: SinkTable, group: &'a str, last: u64) -> SqlCall<'a> {
        let name = match table {
            SinkTable::Orders => self.names.orders.as_str(),
            SinkTable::Returns => &self.names.returns,
            SinkTable::Refunds if !self.names.present.refunds => return call(async { Ok(()) }),
            SinkTable::Refunds => &self.names.refunds,
            SinkTable::Counts => &self.names.counts,
            SinkTable::Changes => &self.names.changes,
            SinkTable::Skipped => "sluice_skipped",
            SinkTable::Gaps => "sluice_gaps",
        };
        let rows = table.rows_after(&Text(group).to_string(), last);
        let delete = format!("DELETE FROM {name} WHERE {rows}");
        call(async move {
            match self.db.execute(&delete).await {
                Err(error) if error.code() == Some(NO_SUCH_TABLE) => Ok(()),
                result => result.map(drop),
            }
        })
    }

    fn commit<'a>(self: Box<Self>) -> SqlCall<'a>
    where
        Self: 'a,
    {
        call(self.db.commit())
    }
}

fn call<'a, T>(
    statements: impl Future<Output = Result<T, MysqlError>> + Send + 'a,
) -> SqlCall<'a, T> {
    Box::pin(statements.map_err(failed))
}

fn failed(error: MysqlError) -> ComparisonError {
    ComparisonError::Database(Box::new(error))
}
