//! Sells units in PostgreSQL. One prepared statement takes a unit and inserts the order, and each
//! commit is synced.
//!
//! The callers use `tokio-postgres` and a Unix socket. The database needs so much more time for a
//! request than they do that it does not need the faster load generator.

use std::time::{Duration, Instant};

use sluice_postgres::tokio_postgres::{self, Client, NoTls, Statement};
use tokio::task::JoinSet;

use super::sample::{STALL_TIMEOUT, TrialSample, TrialStopwatch, WARM_UP_DIVISOR};
use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::workload::PLENTY;

/// Deducts from the one row of the product.
pub(super) const TAKE_FROM_ROW: &str =
    "UPDATE products SET free = free - 1 WHERE product = 1 AND free > 0";

/// Removes the row of one unit.
pub(super) const TAKE_UNIT: &str = "DELETE FROM units WHERE product = 1 AND unit = \
    (SELECT unit FROM units WHERE product = 1 ORDER BY unit LIMIT 1 FOR UPDATE SKIP LOCKED)";

/// The rows of units for each measured second. More take longer to insert.
const UNITS_PER_SECOND: f64 = 50_000.0;

pub(super) fn measure(
    url: &str,
    take: &str,
    connections: usize,
    duration: Duration,
) -> Result<TrialSample, BenchError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(BenchError::io("starting a runtime"))?.block_on(async {
        let seconds = if take == TAKE_UNIT { duration.as_secs_f64() } else { 0.0 };
        let (owner, units) = (connect(url).await?, (seconds * UNITS_PER_SECOND) as u64);
        let tables = format!(
            "CREATE TABLE products (product bigint PRIMARY KEY, free bigint);
             CREATE TABLE orders (id uuid PRIMARY KEY, product bigint, buyer bigint,
                 UNIQUE (product, buyer));
             INSERT INTO products VALUES (1, {PLENTY});
             CREATE TABLE units AS SELECT 1 AS product, generate_series(1, {units}) AS unit;
             ALTER TABLE units ADD PRIMARY KEY (product, unit);
             ANALYZE units"
        );
        owner.batch_execute(&tables).await?;
        let buy = format!(
            "WITH taken AS ({take} RETURNING product) \
             INSERT INTO orders SELECT gen_random_uuid(), product, $1::bigint FROM taken"
        );
        let mut callers = Vec::new();
        for _ in 0..connections {
            let client = connect(url).await?;
            callers.push((client.prepare(&buy).await?, client));
        }
        let processes = owner.query("SELECT pid FROM pg_stat_activity", &[]).await?;
        let processes: Vec<_> =
            processes.iter().map(|row| ProcessStats::new(row.get::<_, i32>(0) as u32)).collect();
        sell(&mut callers, duration / WARM_UP_DIVISOR).await?;
        let stopwatch = TrialStopwatch::start(&processes, None);
        let sample = stopwatch.stop(sell(&mut callers, duration).await?);
        // Otherwise a vacuum could disturb the next trial.
        owner.batch_execute("DROP TABLE products, orders, units").await?;
        Ok(sample)
    })
}

async fn connect(url: &str) -> Result<Client, BenchError> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(connection);
    client.batch_execute(&format!("SET statement_timeout = {}", STALL_TIMEOUT.as_millis())).await?;
    Ok(client)
}

/// Returns the number of sold units. Each caller buys at least one.
async fn sell(
    callers: &mut Vec<(Statement, Client)>,
    duration: Duration,
) -> Result<u64, BenchError> {
    let (began, mut tasks) = (Instant::now(), JoinSet::new());
    for (buy, client) in callers.drain(..) {
        tasks.spawn(async move {
            let mut sold = 0;
            while sold == 0 || began.elapsed() < duration {
                if client.execute(&buy, &[&fastrand::i64(..)]).await? != 1 {
                    return Err(BenchError::CheckFailed("PostgreSQL has found no free unit"));
                }
                sold += 1;
            }
            Ok((sold, (buy, client)))
        });
    }
    let mut total = 0;
    for result in tasks.join_all().await {
        let (sold, caller) = result?;
        total += sold;
        callers.push(caller);
    }
    Ok(total)
}
