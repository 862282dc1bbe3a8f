//! A session whose settings do not depend on the defaults of the server, and its transactions.

use std::time::Duration;

use mysql_async::prelude::{FromRow, Queryable};
use mysql_async::{Conn, Row};

use crate::error::MysqlError;

/// Without the strict mode, the server would cut a value that does not fit, and report success.
const SESSION: [&str; 3] = [
    "SET NAMES utf8mb4",
    "SET sql_mode = 'STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION', \
     autocommit = 1, sql_select_limit = 18446744073709551615",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
];

/// The length at which an insert is split, unless `max_allowed_packet` is lower. Longer
/// statements cost the server more for each row, and shorter ones need more round trips.
const STATEMENT_BYTES_MAX: usize = 48 << 10;

/// Rows, and the function that writes the values of one as a list of literals.
pub(crate) type RowSource<'a, T> = (&'a [T], &'a (dyn Fn(&T) -> String + Sync));

/// A connection to MySQL or MariaDB, with a strict `sql_mode`, utf8mb4 and `READ COMMITTED`.
pub struct MysqlConnection {
    driver: Conn,
    statement_bytes_max: usize,
    /// The server closes the connection if it is idle for this long between transactions.
    pub(crate) idle_seconds: u32,
    /// What the operator should know about its TLS.
    pub(crate) tls_warning: Option<&'static str>,
}

impl MysqlConnection {
    /// The connection of the driver, for your own statements.
    pub fn driver(&mut self) -> &mut Conn {
        &mut self.driver
    }

    pub(crate) async fn open(driver: Conn) -> Result<Self, MysqlError> {
        let mut db = Self {
            driver,
            statement_bytes_max: STATEMENT_BYTES_MAX,
            idle_seconds: 28_800,
            tls_warning: None,
        };
        for statement in SESSION {
            db.execute(statement).await?;
        }
        for packet_max in db.rows::<usize>("SELECT @@max_allowed_packet").await? {
            db.statement_bytes_max = STATEMENT_BYTES_MAX.min(packet_max / 2);
        }
        Ok(db)
    }

    /// Returns the number of changed rows.
    pub(crate) async fn execute(&mut self, sql: &str) -> Result<u64, MysqlError> {
        self.driver.query_drop(sql).await?;
        Ok(self.driver.affected_rows())
    }

    pub(crate) async fn rows<T: FromRow>(&mut self, sql: &str) -> Result<Vec<T>, MysqlError> {
        convert_rows(self.driver.query(sql).await?)
    }

    /// Runs `{start} VALUES (row), (row) {end}` in as many statements as their length requires.
    pub(crate) async fn insert<T: Sync>(
        &mut self,
        start: &str,
        (rows, literals): RowSource<'_, T>,
        end: &str,
    ) -> Result<(), MysqlError> {
        let room = self.statement_bytes_max.saturating_sub(end.len());
        let mut taken = 0;
        let mut next_statement = || {
            let mut rest = rows[taken..].iter().map(literals);
            let mut sql = format!("{start} VALUES ({})", rest.next()?);
            taken += 1;
            while let Some(row) = rest.next().filter(|row| sql.len() + row.len() < room) {
                sql.extend([",(", &row, ")"]);
                taken += 1;
            }
            Some(sql + " " + end)
        };
        let mut statement = next_statement();
        while let Some(sql) = statement {
            // The next statement is made while the server runs this one.
            let (result, next) =
                tokio::join!(biased; self.execute(&sql), async { next_statement() });
            result?;
            statement = next;
        }
        Ok(())
    }

    pub(crate) async fn is_read_only(&mut self) -> Result<bool, MysqlError> {
        let select = "SELECT @@global.read_only, @@global.innodb_read_only";
        let is_off = |value: &str| matches!(value, "0" | "OFF");
        let rows = self.rows::<(String, String)>(select).await?;
        Ok(!rows.iter().all(|(server, engine)| is_off(server) && is_off(engine)))
    }

    /// The server itself would let an administrator's login write to a replica.
    pub(crate) async fn check_writable(&mut self) -> Result<(), MysqlError> {
        if self.is_read_only().await? {
            Err(MysqlError::Unavailable("the server is read-only".to_owned()))
        } else {
            Ok(())
        }
    }

    /// Starts a transaction that can write. The server ends it if the client is silent for
    /// `timeout`, so that a paused member does not keep its locks.
    pub(crate) async fn begin(&mut self, timeout: Duration) -> Result<(), MysqlError> {
        let seconds = timeout.as_millis().div_ceil(1_000).clamp(1, 86_400);
        // A wait for a lock ends before the caller's time limit, so that the error names its cause.
        let lock_seconds = seconds.div_ceil(2);
        self.execute(&format!(
            "SET wait_timeout = {seconds}, net_read_timeout = {seconds}, \
             innodb_lock_wait_timeout = {lock_seconds}, lock_wait_timeout = {lock_seconds}"
        ))
        .await?;
        self.execute("START TRANSACTION READ WRITE").await?;
        self.check_writable().await
    }

    pub(crate) async fn commit(&mut self) -> Result<(), MysqlError> {
        self.end("COMMIT").await
    }

    pub(crate) async fn rollback(&mut self) -> Result<(), MysqlError> {
        self.end("ROLLBACK").await
    }

    /// Says so if a crash of the server's machine can undo a commit. No session can change that.
    pub(crate) async fn durability_warning(&mut self) -> Result<Option<String>, MysqlError> {
        let select = "SELECT concat_ws(' and ', \
            if(@@innodb_flush_log_at_trx_commit IN (1, 3), NULL, 'innodb_flush_log_at_trx_commit = 1'), \
            if(@@log_bin AND @@sync_binlog <> 1, 'sync_binlog = 1', NULL))";
        let settings = self.rows::<String>(select).await?.concat();
        Ok((!settings.is_empty()).then(|| {
            format!(
                "a crash of the database can lose committed orders. The sink would then stop, and \
                 you would have to deliver them again. Set {settings}"
            )
        }))
    }

    async fn end(&mut self, verb: &str) -> Result<(), MysqlError> {
        self.execute(&format!("{verb} AND NO CHAIN NO RELEASE")).await?;
        self.execute(&format!("SET wait_timeout = {}", self.idle_seconds)).await.map(drop)
    }
}

/// The driver's own conversion would panic.
pub(crate) fn convert_rows<T: FromRow>(rows: Vec<Row>) -> Result<Vec<T>, MysqlError> {
    let converted: Result<_, _> = rows.into_iter().map(T::from_row_opt).collect();
    converted.map_err(|error| MysqlError::Invalid(format!("a row has unexpected values: {error}")))
}
