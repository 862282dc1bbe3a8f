//! The baseline for the sinks: one insert for each event, and an update of the cursor in the same
//! transaction.
//!
//! Statements are prepared, the cursor is one row, nothing is locked for other members, and
//! acknowledgements are sent in batches. In PostgreSQL, columns have the cheapest types. In MySQL,
//! the table is the sink's, because its indexes cost time even where they hold only null.

use std::time::{Duration, Instant};

use sluice_client::{Client, Event, Start};
use sluice_mysql::mysql_async::{self, prelude::Queryable};
use sluice_mysql::{MysqlConnection, MysqlHandler, MysqlOrders, MysqlTarget};
use sluice_postgres::{PostgresTarget, tokio_postgres};

use super::destination::{DestinationServer, failed};
use crate::error::BenchError;
use crate::stream::consumer::{consumer_ended, expect_delivery};

/// Maximum time without a delivery while the server has more events.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Inserts `events` events into a new table, with at most `batch` events in a transaction.
/// Returns the number of events a second.
pub(super) async fn measure_row_inserts(
    client: &Client,
    database: &DestinationServer,
    group: &str,
    batch: usize,
    events: u64,
) -> Result<f64, BenchError> {
    let began = Instant::now();
    let mut consumer = client.consume(group).start(Start::Beginning).open().await?;
    let mut rows = match database {
        DestinationServer::Mysql(_) => RowInserter::mysql(&database.url(), group).await?,
        _ => RowInserter::postgres(&database.url(), group).await?,
    };
    let mut inserted = 0;
    while inserted < events {
        let received = tokio::time::timeout(DELIVERY_TIMEOUT, consumer.next_batch(batch)).await;
        let received = received.map_err(|_| BenchError::Undelivered(DELIVERY_TIMEOUT))?;
        let deliveries = received.ok_or_else(consumer_ended)??.into_iter().map(expect_delivery);
        let deliveries = deliveries.collect::<Result<Vec<_>, BenchError>>()?;
        rows.execute("BEGIN").await?;
        for delivery in &deliveries {
            rows.insert(delivery.event()).await?;
        }
        rows.commit(group, deliveries.last().map_or(0, |it| it.event().sequence as i64)).await?;
        inserted += deliveries.len() as u64;
        for delivery in deliveries {
            delivery.ack().map_err(sluice_client::ConsumeError::from)?;
        }
    }
    consumer.flush().await?;
    let rate = inserted as f64 / began.elapsed().as_secs_f64();
    consumer.close().await?;
    Ok(rate)
}

/// A connection with the statements for an event and for the cursor.
enum RowInserter {
    Postgres(tokio_postgres::Client, [tokio_postgres::Statement; 2]),
    Mysql(MysqlConnection, [mysql_async::Statement; 2]),
}

impl RowInserter {
    async fn postgres(url: &str, table: &str) -> Result<Self, BenchError> {
        let db = url.parse::<PostgresTarget>()?.connect().await?;
        let create_tables = format!(
            "CREATE TABLE IF NOT EXISTS row_cursors (name text PRIMARY KEY, sequence bigint); \
             CREATE TABLE \"{table}\" (reservation text PRIMARY KEY, product bigint, user_id bigint, quantity bigint, \
             state text, deadline bigint, sequence bigint, updated_at bigint)"
        );
        db.batch_execute(&create_tables).await?;
        let insert = format!(
            "INSERT INTO \"{table}\" VALUES ($1, $2, $3, $4, $5, $6, $7, $8) ON CONFLICT (reservation) \
             DO UPDATE SET state = excluded.state, sequence = excluded.sequence, updated_at = excluded.updated_at"
        );
        let cursor = "INSERT INTO row_cursors VALUES ($1, $2) \
                      ON CONFLICT (name) DO UPDATE SET sequence = excluded.sequence";
        let statements = [db.prepare(&insert).await?, db.prepare(cursor).await?];
        Ok(Self::Postgres(db, statements))
    }

    async fn mysql(url: &str, table: &str) -> Result<Self, BenchError> {
        let mut db = url.parse::<MysqlTarget>().map_err(failed)?.connect().await.map_err(failed)?;
        MysqlOrders::new(table).map_err(failed)?.prepare(&mut db).await.map_err(failed)?;
        let create = "CREATE TABLE IF NOT EXISTS row_cursors \
                      (name varchar(64) PRIMARY KEY, sequence bigint)";
        db.driver().query_drop(create).await?;
        let time = "from_unixtime(? / 1e3)";
        let insert = format!(
            "INSERT INTO `{table}` (reservation, product, user_id, quantity, state, deadline, \
             sequence, updated_at) VALUES (?, ?, ?, ?, 'held', {time}, ?, {time}) \
             ON DUPLICATE KEY UPDATE state = VALUES(state), sequence = VALUES(sequence), \
             updated_at = VALUES(updated_at)"
        );
        let cursor = "REPLACE INTO row_cursors VALUES (?, ?)";
        let statements = [db.driver().prep(insert).await?, db.driver().prep(cursor).await?];
        Ok(Self::Mysql(db, statements))
    }

    async fn execute(&mut self, sql: &str) -> Result<(), BenchError> {
        match self {
            Self::Postgres(db, _) => Ok(db.batch_execute(sql).await?),
            Self::Mysql(db, _) => Ok(db.driver().query_drop(sql).await?),
        }
    }

    async fn insert(&mut self, event: &Event) -> Result<(), BenchError> {
        let Event { id, product, user, quantity, detail, sequence, time_ms, .. } = *event;
        match self {
            Self::Postgres(db, [insert, _]) => {
                let (id, state) = (id.to_string(), format!("{:?}", event.kind));
                let [product, user, units, deadline, at, time] =
                    [product.0, user.0, quantity, detail, sequence, time_ms].map(u64::cast_signed);
                db.execute(
                    &*insert,
                    &[&id, &product, &user, &units, &state, &deadline, &at, &time],
                )
                .await?;
            }
            Self::Mysql(db, [insert, _]) => {
                let row =
                    (id.0.to_be_bytes(), product.0, user.0, quantity, detail, sequence, time_ms);
                db.driver().exec_drop(&*insert, row).await?;
            }
        }
        Ok(())
    }

    async fn commit(&mut self, group: &str, last: i64) -> Result<(), BenchError> {
        match self {
            Self::Postgres(db, [_, cursor]) => drop(db.execute(&*cursor, &[&group, &last]).await?),
            Self::Mysql(db, [_, cursor]) => db.driver().exec_drop(&*cursor, (group, last)).await?,
        }
        self.execute("COMMIT").await
    }
}
