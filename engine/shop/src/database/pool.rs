//! The pool of connections to the database.
//!
//! A call takes a connection out of the pool, and returns it only after a success. So an error, a
//! timeout or a cancelled call closes the connection, and a later call opens a new one.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use sluice_postgres::PostgresTarget;
use tokio::sync::{Mutex, Semaphore};
use tokio::task::spawn_blocking;

use super::sql::{Sql, SqlRow, TIMEOUT};
use super::{postgres, sqlite};
use crate::settings::{ShopError, ShopSettings};

/// The largest number of connections of a pool.
const CONNECTIONS_MAX: usize = 4;

/// The database of the shop. Clones share their connections.
///
/// Each method fails if the database is down, or does not answer within 5 seconds. A write may
/// then have been committed or not. It is safe to repeat it.
#[derive(Clone, Debug)]
pub struct Database(Arc<ConnectionPool>);

#[derive(Debug)]
struct ConnectionPool {
    location: DatabaseLocation,
    idle: Mutex<Vec<DatabaseConnection>>,
    permits: Semaphore,
}

#[derive(Debug)]
enum DatabaseLocation {
    Sqlite(PathBuf),
    Postgres { target: Box<PostgresTarget>, schema: String },
}

#[derive(Debug)]
enum DatabaseConnection {
    Sqlite(rusqlite::Connection),
    Postgres(tokio_postgres::Client),
}

enum DatabaseCall {
    Query(Sql),
    Commit(Vec<Sql>),
}

impl Database {
    /// Creates the pool. The first call connects, so the database may still be down.
    ///
    /// # Errors
    /// The URL of PostgreSQL is invalid.
    pub async fn open(settings: &ShopSettings) -> Result<Self, ShopError> {
        let location = match &settings.postgres {
            None => DatabaseLocation::Sqlite(settings.data.join("orders.sqlite")),
            Some(url) => {
                let target = url.parse().map_err(|error| format!("invalid --postgres: {error}"))?;
                let schema = postgres::schema_name(&settings.secret);
                DatabaseLocation::Postgres { target: Box::new(target), schema }
            }
        };
        let permits = Semaphore::new(CONNECTIONS_MAX);
        Ok(Self(Arc::new(ConnectionPool { location, idle: Mutex::default(), permits })))
    }

    /// Runs one query. All its rows are from the same moment.
    pub async fn query(&self, sql: Sql) -> Result<Vec<SqlRow>, ShopError> {
        self.call(DatabaseCall::Query(sql)).await
    }

    /// Runs the statements in one transaction, and returns when it is on the disk.
    pub async fn commit(&self, statements: Vec<Sql>) -> Result<(), ShopError> {
        self.call(DatabaseCall::Commit(statements)).await.map(drop)
    }

    async fn call(&self, call: DatabaseCall) -> Result<Vec<SqlRow>, ShopError> {
        let attempt = async {
            let _permit = self.0.permits.acquire().await?;
            let (connection, rows) = self.0.take().await?.run(call).await?;
            self.0.idle.lock().await.push(connection);
            Ok::<_, ShopError>(rows)
        };
        match tokio::time::timeout(TIMEOUT, attempt).await {
            Ok(result) => result.map_err(|error| format!("{self} failed: {error}").into()),
            Err(_) => Err(format!("{self} did not answer within {TIMEOUT:?}").into()),
        }
    }
}

/// Says where the tables are. The text has no password.
impl fmt::Display for Database {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.location {
            DatabaseLocation::Sqlite(path) => write!(formatter, "SQLite ({})", path.display()),
            DatabaseLocation::Postgres { schema, .. } => {
                write!(formatter, "PostgreSQL (schema {schema})")
            }
        }
    }
}

impl ConnectionPool {
    /// Returns an idle connection that is still open, or a new one.
    async fn take(&self) -> Result<DatabaseConnection, ShopError> {
        while let Some(connection) = self.idle.lock().await.pop() {
            if !matches!(&connection, DatabaseConnection::Postgres(client) if client.is_closed()) {
                return Ok(connection);
            }
        }
        Ok(match &self.location {
            DatabaseLocation::Sqlite(path) => {
                let path = path.clone();
                DatabaseConnection::Sqlite(spawn_blocking(move || sqlite::connect(&path)).await??)
            }
            DatabaseLocation::Postgres { target, schema } => {
                DatabaseConnection::Postgres(postgres::connect(target, schema).await?)
            }
        })
    }
}

impl DatabaseConnection {
    async fn run(self, call: DatabaseCall) -> Result<(Self, Vec<SqlRow>), ShopError> {
        let mut rows = Vec::new();
        match self {
            Self::Sqlite(mut connection) => {
                let blocking = move || {
                    match call {
                        DatabaseCall::Query(sql) => rows = sqlite::query(&connection, &sql)?,
                        DatabaseCall::Commit(all) => sqlite::commit(&mut connection, &all)?,
                    }
                    Ok((Self::Sqlite(connection), rows))
                };
                spawn_blocking(blocking).await?
            }
            Self::Postgres(mut client) => {
                match call {
                    DatabaseCall::Query(sql) => rows = postgres::query(&client, &sql).await?,
                    DatabaseCall::Commit(all) => postgres::commit(&mut client, &all).await?,
                }
                Ok((Self::Postgres(client), rows))
            }
        }
    }
}
