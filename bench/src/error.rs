//! Why a measurement failed, and what the user can do about it.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use sluice_launcher::LaunchError;
use sluice_protocol::DecodeError;
use thiserror::Error;

/// The error of all benchmark commands. Its text goes to standard error.
#[derive(Debug, Error)]
pub enum BenchError {
    /// The binary of the server has not been built.
    #[error(
        "the server binary {0} does not exist: build it with \
         `cargo build --release --bins -p sluice-engine -p sluice-bench`, \
         or measure a running server with `sluice-bench load --server`"
    )]
    NoServer(PathBuf),
    /// A program of Redis or Valkey cannot be started.
    #[error("cannot start {0}: check its path, or run `apt-get install redis-server redis-tools`")]
    NoRedis(String),
    /// A server that the benchmark started did not become ready.
    #[error("{program} did not start: {output}")]
    NotStarted {
        /// Name of the program.
        program: String,
        /// What it wrote to standard error.
        output: String,
    },
    /// The nodes that the benchmark started did not form a cluster, or one of them did not restart.
    #[error("the cluster failed: {0}")]
    Cluster(#[from] LaunchError),
    /// No hold succeeded after the leader was killed.
    #[error("no hold succeeded within {} s after the leader was killed", .0.as_secs())]
    NoReservationGranted(Duration),
    /// The audit found answers that contradict the state of the servers.
    #[error("{answers} answers were wrong: do not use the results of this run")]
    WrongAnswers {
        /// Number of wrong answers.
        answers: usize,
    },
    /// A condition of the measurement is not met. The report has the figures.
    #[error("a check failed: {0}")]
    CheckFailed(&'static str),
    /// The flags contradict each other, or one is out of range. The text says what to change.
    #[error("{0}")]
    Usage(&'static str),
    /// The address of a server cannot be parsed or resolved.
    #[error("{0:?} is not a server address: write sluice://host:port")]
    Address(String),
    /// A measured program ended, gave an unexpected answer, or made no more progress. The text says
    /// which.
    #[error("{0}")]
    Protocol(String),
    /// The reply is not a valid frame.
    #[error("the server's reply is malformed: {0}")]
    Frame(#[from] DecodeError),
    /// A call of the client crate failed.
    #[error("client call failed: {0}")]
    Client(#[from] sluice_client::Error),
    /// A consumer failed.
    #[error("consumer failed: {0}")]
    Consume(#[from] sluice_client::ConsumeError),
    /// The server has more events, but does not deliver them.
    #[error("no event was delivered for {} s, although the server has more", .0.as_secs())]
    Undelivered(Duration),
    /// PostgreSQL refused a statement, or the connection was lost.
    #[error("PostgreSQL failed: {0}")]
    Postgres(#[from] sluice_postgres::tokio_postgres::Error),
    /// The connection string of the database is invalid.
    #[error("the address of the database is invalid: {0}")]
    PostgresTarget(#[from] sluice_postgres::PostgresTargetError),
    /// There is no connection to PostgreSQL.
    #[error("cannot connect to PostgreSQL: {0}")]
    PostgresConnect(#[from] sluice_postgres::PostgresConnectError),
    /// The PostgreSQL sink failed.
    #[error("the PostgreSQL sink failed: {0}")]
    PostgresSink(#[from] sluice_postgres::PostgresSinkError),
    /// MySQL or MariaDB refused a statement, or the connection was lost.
    #[error("MySQL failed: {0}")]
    Mysql(#[from] sluice_mysql::mysql_async::Error),
    /// A system call failed.
    #[error("{doing}: {source}")]
    Io {
        /// What the benchmark was doing.
        doing: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl BenchError {
    /// Returns a function for `map_err`, which adds what the benchmark was doing.
    pub fn io(doing: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { doing, source }
    }
}
