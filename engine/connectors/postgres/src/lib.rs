//! Writes the events of Sluice to PostgreSQL. Each event takes effect exactly once, because the
//! orders and the cursors change in one transaction.
//!
//! ```no_run
//! # async fn example(client: sluice_client::Client) -> Result<(), Box<dyn std::error::Error>> {
//! use sluice_postgres::{GROUP_DEFAULT, PostgresSink, orders::OrdersTable};
//!
//! let database = "postgres://shop@db.example/shop".parse()?;
//! let sink = PostgresSink::new(client.consume(GROUP_DEFAULT), database, OrdersTable::default());
//! sink.run(std::future::pending()).await?; // runs until an error ends it
//! # Ok(())
//! # }
//! ```
//!
//! # Guarantees
//! - **Each event takes effect exactly once.** This holds even if Sluice, PostgreSQL or this
//!   process crashes, or if the network fails during a commit. It also holds if several members of
//!   a group work at the same time, or if a member continues after the group has removed it.
//! - **Events of a product are processed in order**, except dead letters that are redriven.
//! - **Only committed events are acknowledged.** PostgreSQL may be down for days: no event is lost
//!   or becomes a dead letter.
//! - **Skipped events are recorded.** If the event handler refuses an event, the event is recorded
//!   in `sluice_skipped`. It becomes a dead letter after the number of attempts that the settings
//!   of the group allow. Events that retention has deleted are recorded in `sluice_gaps`.
//! - **Missing events are detected.** If the group has acknowledged events that this database has
//!   not stored, the sink ends and lists them. Possible causes are another consumer that uses the
//!   same group, a database that was restored from an older backup, a standby that lagged and has
//!   taken over, and an operator who has moved the group forward.
//!
//! The sink needs a database with durable commits. A pooler in front of PostgreSQL may use session
//! pooling or transaction pooling.
//!
//! Items that this documentation does not show are internal.
//!
//! # Overview
//! - [`PostgresSink`]: the settings, and [`PostgresSink::run`]
//! - [`PostgresTarget`]: the address of the database, the login and TLS
//! - [`SinkNotice`], [`SinkCounts`]: what the sink reports while it runs and when it ends
//! - [`PostgresSinkError`]: why the sink ended
//! - [`orders`]: the event handler of this crate, which writes one row for each reservation, and
//!   one for each count and each item of a return
//! - [`EventHandler`], [`EventHandlerError`]: for your own event handlers
//! - [`SinkTables`], [`TableName`], [`SchemaError`]: the sink's own tables, and how tables are
//!   named and created
//!
//! # Layers
//! A module uses only those before it. From the lowest to the highest:
//!
//! - `postgres_error`: the errors of PostgreSQL, and how the sink reacts to them
//! - `simple_certificate`: the certificates that rustls cannot check
//! - `tls`, `target`, `connection_string`, `parameters`: parse a connection string
//! - `passfile`, `connect`: find a host, and log in
//! - `values`: converts numbers and ids to the types of PostgreSQL
//! - `schema`: creates tables, and checks the columns of existing ones
//! - `handler`: the interface of event handlers
//! - [`orders`]: the event handler of this crate
//! - `tables`: the sink's own tables
//! - `snapshot`: reads these tables
//! - `error`, `sink_failure`: which failures skip an event, are retried, or end the sink
//! - `connection`: starts transactions
//! - `reconcile`: the statements that compare the table of orders with the server, and repair it
//! - `older`: converts the tables of the first release
//! - `database`: the statements that the main loop in [`sluice_sink`] runs
//! - `sink`: the settings

mod connect;
mod connection;
mod connection_string;
mod database;
mod error;
mod handler;
mod older;
pub mod orders;
mod parameters;
mod passfile;
mod postgres_error;
#[doc(hidden)]
pub mod reconcile;
mod schema;
mod simple_certificate;
mod sink;
mod sink_failure;
mod snapshot;
mod tables;
mod target;
mod tls;
mod values;

pub use error::PostgresSinkError;
pub use handler::{EventHandler, EventHandlerError};
pub use postgres_error::{error_text, sqlstate_from_cause};
pub use schema::{SchemaError, TableName};
pub use sink::{
    BATCH_DEFAULT, BATCH_MAX, GROUP_DEFAULT, PostgresSink, TRANSACTION_TIMEOUT_DEFAULT,
};
pub use sluice_sink::{Shard, SinkCounts, SinkNotice, UnstoredEvents};
pub use tables::SinkTables;
pub use target::{PostgresConnectError, PostgresTarget, PostgresTargetError};
pub use tls::PostgresTlsError;
pub use tokio_postgres;
