//! The statements of the sink in the SQL of PostgreSQL. [`sluice_sink`] decides when they run.

use std::time::Duration;

use sluice_client::{ClusterId, ConsumerBuilder, Event, ReservationId, Texts};
use sluice_sink::cursors::{CursorRow, Cursors};
use sluice_sink::database::{
    DatabaseLocation, DatabaseTransaction, SinkDatabase, Statements, StoredRow,
};
use sluice_sink::failure::{SinkFailure, missing_table_warning};
use sluice_sink::orders::changes::ChangeSpan;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Row, Transaction};

use crate::connect::{DrivenClient, HostSearch};
use crate::connection::begin;
use crate::handler::{EventHandler, EventHandlerError};
use crate::older::first_release_tables;
use crate::orders::OrdersTable;
use crate::schema::{SchemaError, TableName};
use crate::sink_failure::{connect_failure, failure, handler_failure, schema_failure};
use crate::tables::SinkTables;
use crate::target::PostgresTarget;
use crate::values::{Uuid, bigint};

pub(crate) struct PostgresDatabase<E> {
    pub(crate) target: PostgresTarget,
    pub(crate) handler: E,
    pub(crate) tables: SinkTables,
    pub(crate) consumer: ConsumerBuilder,
    pub(crate) timeout: Duration,
    pub(crate) connection: Option<DrivenClient>,
}

impl<E: EventHandler> SinkDatabase for PostgresDatabase<E> {
    fn connect(&mut self, has_connected: bool) -> Statements<'_> {
        Box::pin(async move {
            let target = &self.target;
            let wanted = self.target.wanted.for_writing();
            let search =
                HostSearch { target, wanted, timeout_default: self.timeout, has_connected };
            let connected = search.run().await;
            self.connection = Some(connected.map_err(|it| connect_failure(it, has_connected))?);
            Ok(())
        })
    }

    fn prepare(&mut self) -> Statements<'_, Option<String>> {
        let Self { handler, tables, consumer, timeout, connection, .. } = self;
        let (client, _) = connection.as_mut().expect("the sink has connected");
        Box::pin(async move {
            first_release_tables::convert(client, tables, consumer, *timeout).await?;
            tables.create_missing(&*client).await.map_err(schema_failure)?;
            let warning = match handler.sluice_orders_table() {
                Some(orders) => {
                    warn_if_dropped(client, tables, orders, consumer.group_name()).await?
                }
                None => None,
            };
            handler.prepare(client).await.map_err(handler_failure)?;
            Ok(warning)
        })
    }

    fn locate(&mut self) -> Statements<'_, DatabaseLocation> {
        let hosts = self.target.hosts.iter();
        let hosts = hosts.map(|host| host.to_string().replace(" port ", ":")).collect();
        let config = &self.target.config;
        let database = config.get_dbname().or(config.get_user()).unwrap_or_default().to_owned();
        let (client, _) = self.connection.as_mut().expect("the sink has connected");
        Box::pin(async move {
            // Standbys have the id of their primary. Some hosted services do not show it.
            let select = "SELECT system_identifier::text FROM pg_control_system()";
            let rows = client.query_typed(select, &[]).await.unwrap_or_default();
            let server = rows.first().and_then(|row| row.try_get(0).ok());
            Ok(DatabaseLocation { hosts, database, server })
        })
    }

    fn begin(&mut self) -> Statements<'_, Box<dyn DatabaseTransaction + '_>> {
        let Self { target, handler, tables, consumer, timeout, connection, .. } = self;
        let (client, _) = connection.as_mut().expect("the sink has connected");
        let user = target.config.get_user();
        Box::pin(async move {
            let db = begin(client, *timeout).await?;
            let group = consumer.group_name();
            Ok(Box::new(PostgresStatements { db, handler, tables, group, user })
                as Box<dyn DatabaseTransaction>)
        })
    }

    fn setup_sql(&self) -> Option<String> {
        let orders = OrdersTable::new(self.handler.sluice_orders_table()?.clone());
        let sql = [self.tables.create_sql(), orders.create_sql(), orders.upgrade_sql()].join("\n");
        let grants = grants_sql(&sql, self.target.config.get_user());
        Some(sql + &grants)
    }

    fn disconnect(&mut self) {
        if let Some((_, driver)) = self.connection.take() {
            driver.abort();
        }
    }
}

struct PostgresStatements<'a, E> {
    db: Transaction<'a>,
    handler: &'a mut E,
    tables: &'a SinkTables,
    group: &'a str,
    user: Option<&'a str>,
}

impl<E: EventHandler> DatabaseTransaction for PostgresStatements<'_, E> {
    fn groups(&mut self) -> Statements<'_, Vec<(String, Option<ClusterId>)>> {
        let select = format!("SELECT group_name, cluster FROM {}", self.tables.groups);
        let read = |row: &Row| {
            let cluster: Option<Uuid> = row.try_get(1)?;
            Ok((row.try_get(0)?, cluster.map(|id| ClusterId(id.0))))
        };
        Box::pin(async move {
            let rows = self.db.query_typed(&select, &[]).await;
            rows.and_then(|rows| rows.iter().map(read).collect()).map_err(failure)
        })
    }

    fn record_group<'a>(
        &'a mut self,
        name: &'a str,
        cluster: ClusterId,
        stored: StoredRow,
    ) -> Statements<'a> {
        let insert = format!(
            "INSERT INTO {} (group_name, cluster) VALUES ($1, $2) ON CONFLICT (group_name) DO {}",
            self.tables.groups,
            conflict_action(stored, "cluster")
        );
        Box::pin(async move {
            query(&self.db, &insert, name, &[(&Uuid(cluster.0), Type::UUID)]).await.map(drop)
        })
    }

    fn cursors(&mut self) -> Statements<'_, Vec<CursorRow>> {
        let rows = self.tables.cursor_rows(&self.db, self.group, "BETWEEN 0 AND 63");
        Box::pin(async move { rows.await.map_err(failure) })
    }

    fn create_cursors<'a>(&'a mut self, after: &'a Cursors) -> Statements<'a> {
        let insert = format!(
            "INSERT INTO {} (group_name, partition, began_after, done_through) \
             SELECT $1, nth - 1, after, after FROM unnest($2) WITH ORDINALITY AS l(after, nth) \
             ORDER BY nth ON CONFLICT DO NOTHING",
            self.tables.cursors
        );
        let after = after.map(bigint).to_vec();
        Box::pin(async move {
            query(&self.db, &insert, self.group, &[(&after, Type::INT8_ARRAY)]).await.map(drop)
        })
    }

    fn lock_cursors<'a>(&'a mut self, partitions: &'a [usize]) -> Statements<'a, Vec<CursorRow>> {
        let end = format!("= ANY(ARRAY{partitions:?}) ORDER BY partition FOR UPDATE");
        Box::pin(async move {
            self.tables.cursor_rows(&self.db, self.group, &end).await.map_err(failure)
        })
    }

    fn move_cursors<'a>(&'a mut self, moves: &'a [(usize, u64)]) -> Statements<'a, u64> {
        let update = format!(
            "UPDATE {} AS c SET done_through = n.upto FROM unnest($2, $3) AS n(partition, upto) \
             WHERE c.group_name = $1 AND c.partition = n.partition AND c.done_through < n.upto \
             RETURNING 1",
            self.tables.cursors
        );
        let (partitions, cursors): (Vec<_>, Vec<_>) =
            moves.iter().map(|(partition, upto)| (*partition as i16, bigint(*upto))).unzip();
        Box::pin(async move {
            let arrays: &Parameters<'_> =
                &[(&partitions, Type::INT2_ARRAY), (&cursors, Type::INT8_ARRAY)];
            Ok(query(&self.db, &update, self.group, arrays).await?.len() as u64)
        })
    }

    fn skipped(&mut self, from: u64, to: u64) -> Statements<'_, Vec<u64>> {
        let select = format!(
            "SELECT sequence FROM {} WHERE group_name = $1 AND sequence BETWEEN {from} AND {to}",
            self.tables.skipped
        );
        Box::pin(async move {
            let rows = query(&self.db, &select, self.group, &[]).await?;
            rows.iter().map(|row| row.try_get(0).map(i64::cast_unsigned).map_err(failure)).collect()
        })
    }

    fn record_skipped<'a>(
        &'a mut self,
        sequence: u64,
        id: ReservationId,
        cause: &'a str,
        stored: StoredRow,
    ) -> Statements<'a> {
        let insert = format!(
            "INSERT INTO {} (group_name, sequence, reservation, cause) \
             VALUES ($1, {sequence}, $2, $3) ON CONFLICT (group_name, sequence) DO {}",
            self.tables.skipped,
            conflict_action(stored, "cause")
        );
        Box::pin(async move {
            let values: &Parameters<'_> = &[(&Uuid(id.0), Type::UUID), (&cause, Type::TEXT)];
            query(&self.db, &insert, self.group, values).await.map(drop)
        })
    }

    fn delete_skipped<'a>(&'a mut self, sequences: &'a [u64]) -> Statements<'a, u64> {
        let delete = format!(
            "DELETE FROM {} WHERE group_name = $1 AND sequence = ANY(ARRAY{sequences:?}) RETURNING 1",
            self.tables.skipped
        );
        Box::pin(async move { Ok(query(&self.db, &delete, self.group, &[]).await?.len() as u64) })
    }

    fn has_gap(&mut self, sequence: u64) -> Statements<'_, bool> {
        let select = format!(
            "SELECT FROM {} WHERE group_name = $1 \
             AND {sequence} BETWEEN from_sequence AND to_sequence LIMIT 1",
            self.tables.gaps
        );
        Box::pin(async move { Ok(!query(&self.db, &select, self.group, &[]).await?.is_empty()) })
    }

    fn record_gap(&mut self, from: u64, to: u64) -> Statements<'_> {
        let insert = format!(
            "INSERT INTO {} (group_name, from_sequence, to_sequence) VALUES ($1, {from}, {to}) \
             ON CONFLICT DO NOTHING",
            self.tables.gaps
        );
        Box::pin(async move { query(&self.db, &insert, self.group, &[]).await.map(drop) })
    }

    fn stored_orders<'a>(
        &'a mut self,
        ids: &'a [ReservationId],
    ) -> Statements<'a, Vec<ReservationId>> {
        let orders = self.handler.sluice_orders_table().expect("the handler keeps the orders");
        let select = format!("SELECT reservation FROM {orders} WHERE reservation = ANY($1)");
        let ids: Vec<_> = ids.iter().map(|id| Uuid(id.0)).collect();
        let read = |row: &Row| row.try_get(0).map(|id: Uuid| ReservationId(id.0));
        Box::pin(async move {
            let rows = self.db.query_typed(&select, &[(&ids, Type::UUID_ARRAY)]).await;
            rows.and_then(|rows| rows.iter().map(read).collect()).map_err(failure)
        })
    }

    fn note_span(&mut self, span: ChangeSpan) -> bool {
        self.handler.sluice_note_span(span)
    }

    fn handle<'a>(&'a mut self, events: &'a [(Event, &'a Texts)]) -> Statements<'a> {
        Box::pin(async move {
            let mut result = self.handler.apply_with_texts(&self.db, events).await;
            if let Err(EventHandlerError::Schema(SchemaError::CannotExtend { sql, .. })) =
                &mut result
            {
                *sql += &grants_sql(sql, self.user);
            }
            result.map_err(handler_failure)
        })
    }

    fn commit<'a>(self: Box<Self>) -> Statements<'a>
    where
        Self: 'a,
    {
        Box::pin(async move { self.db.commit().await.map_err(failure) })
    }

    fn rollback<'a>(self: Box<Self>) -> Statements<'a>
    where
        Self: 'a,
    {
        Box::pin(async move { self.db.rollback().await.map_err(failure) })
    }
}

async fn warn_if_dropped(
    db: &Client,
    tables: &SinkTables,
    orders: &TableName,
    group: &str,
) -> Result<Option<String>, SinkFailure> {
    // This comes first, because a catch-up takes each reader of the cursors for a running sink.
    let name = orders.to_string();
    let is_missing = "SELECT WHERE to_regclass($1) IS NULL";
    if db.query_typed_opt(is_missing, &[(&name, Type::TEXT)]).await.map_err(failure)?.is_none() {
        return Ok(None);
    }
    let select = format!(
        "SELECT FROM {} WHERE group_name = $1 AND done_through > began_after LIMIT 1",
        tables.cursors
    );
    let row = db.query_typed_opt(&select, &[(&group, Type::TEXT)]).await;
    Ok(row.map_err(failure)?.map(|_| missing_table_warning(&name)))
}

/// The statements that let `user` use the tables which an administrator creates with `sql`.
fn grants_sql(sql: &str, user: Option<&str>) -> String {
    let Some(user) = user.map(TableName::new) else { return String::new() };
    let tables = sql.split("CREATE TABLE IF NOT EXISTS ").skip(1);
    let names = tables.filter_map(|rest| rest.find("\" (").map(|end| &rest[..=end]));
    names
        .map(|table| format!("\nGRANT SELECT, INSERT, UPDATE, DELETE ON {table} TO {user};"))
        .collect()
}

type Parameters<'a> = [(&'a (dyn ToSql + Sync), Type)];

/// Runs a statement whose first parameter is the name of a group.
async fn query(
    db: &Transaction<'_>,
    sql: &str,
    group: &str,
    others: &Parameters<'_>,
) -> Result<Vec<Row>, SinkFailure> {
    let first: &Parameters<'_> = &[(&group, Type::TEXT)];
    db.query_typed(sql, &[first, others].concat()).await.map_err(failure)
}

fn conflict_action(stored: StoredRow, column: &str) -> String {
    match stored {
        StoredRow::Keep => "NOTHING".to_owned(),
        StoredRow::Replace => format!("UPDATE SET {column} = excluded.{column}, noted_at = now()"),
    }
}
