//! The databases of `sluice reconcile`: their flags, their connections, and the exit codes of their
//! errors.

use std::error::Error;
use std::ffi::OsString;
use std::time::Duration;

use clap::Args;
use sluice_client::{Client, ClusterId};
#[cfg(feature = "mysql")]
use sluice_mysql::{MysqlError, MysqlOrders, MysqlTarget};
use sluice_postgres::orders::{OrdersTable, TABLE_DEFAULT};
use sluice_postgres::reconcile::{PostgresOrders, ReconcileError};
use sluice_postgres::{GROUP_DEFAULT, PostgresConnectError, PostgresTarget, SinkTables, TableName};
use sluice_sink::Shard;
use sluice_sink::failure::SinkFailure;
use sluice_sink::reconcile::ComparisonError;
use sluice_sink::reconcile::database::SavedOrders;
use sluice_sink::reconcile::older_tables::create_tables;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::settings::SinkSettings;

use super::database::{self, orders_table, postgres_targets, shard_groups, sink_tables};
use crate::command::input::arguments::parse_group;
use crate::command::output::{CommandError, Exit};

/// The databases and the tables of a sink.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("databases").multiple(true))]
pub(super) struct DatabaseArgs {
    /// Database of `sluice postgres-sink`, such as postgres://user:password@10.0.0.5:5432/shop.
    /// Repeat the flag as for the sink
    #[arg(
        long,
        value_name = "URL",
        env = "SLUICE_POSTGRES",
        hide_env_values = true,
        group = "databases"
    )]
    postgres: Vec<String>,
    /// Database of `sluice mysql-sink`, such as mysql://user:password@10.0.0.5:3306/shop. Repeat
    /// the flag as for the sink
    #[arg(
        long,
        value_name = "URL",
        env = "SLUICE_MYSQL",
        hide_env_values = true,
        group = "databases"
    )]
    mysql: Vec<String>,
    /// Table of orders, in PostgreSQL with its schema if necessary, such as shop.sluice_orders
    #[arg(long, value_name = "TABLE", default_value = TABLE_DEFAULT)]
    table: String,
    /// Schema of the other tables of the sink in PostgreSQL [default: the search path]
    #[arg(long, value_name = "SCHEMA")]
    schema: Option<String>,
    /// Consumer group that was given to the sink [default: postgres-sink or mysql-sink]
    #[arg(long, value_parser = parse_group)]
    group: Option<String>,
}

impl DatabaseArgs {
    pub(super) fn is_given(&self) -> bool {
        !self.postgres.is_empty() || !self.mysql.is_empty()
    }

    /// Whether a flag names a database. The variables do not count.
    pub(super) fn has_flag(&self) -> bool {
        [rank(&self.postgres, "--postgres"), rank(&self.mysql, "--mysql")].contains(&Some(true))
    }

    pub(super) fn targets(&self) -> Result<OrderTargets, CommandError> {
        // A flag overrides the variable of the other kind of database.
        let postgres = rank(&self.postgres, "--postgres");
        let mysql = rank(&self.mysql, "--mysql");
        if postgres == mysql {
            return Err(usage(
                "give either --postgres (SLUICE_POSTGRES) or --mysql (SLUICE_MYSQL)",
            ));
        }
        let (targets, default) = if postgres > mysql {
            let target = |it| {
                OrderTarget::Postgres(
                    it,
                    sink_tables(self.schema.as_deref()),
                    orders_table(&self.table),
                )
            };
            (postgres_targets(&self.postgres)?.into_iter().map(target).collect(), GROUP_DEFAULT)
        } else {
            self.mysql_targets()?
        };
        let name = self.group.as_deref().unwrap_or(default).to_owned();
        Ok(OrderTargets { groups: shard_groups(&name, targets.len())?, name, targets })
    }

    #[cfg(feature = "mysql")]
    fn mysql_targets(&self) -> Result<(Vec<OrderTarget>, &'static str), CommandError> {
        let targets = database::mysql_targets(&self.mysql)?.into_iter();
        if self.schema.is_some() {
            return Err(usage("--schema is only for PostgreSQL. Name the database in the URL"));
        }
        let orders = MysqlOrders::new(&self.table).map_err(|error| usage(&error.to_string()))?;
        let targets = targets.map(|target| OrderTarget::Mysql(target, orders.clone()));
        Ok((targets.collect(), sluice_mysql::GROUP_DEFAULT))
    }

    #[cfg(not(feature = "mysql"))]
    fn mysql_targets(&self) -> Result<(Vec<OrderTarget>, &'static str), CommandError> {
        Err(database::no_mysql(&self.mysql))
    }
}

/// For a command that must not take the variable of a database, which is meant for the sink.
pub(super) fn only_flags(flag: clap::Arg) -> clap::Arg {
    if flag.get_id() == "postgres" || flag.get_id() == "mysql" { flag.env(None) } else { flag }
}

/// `Some(true)` if this flag has given the addresses, and `Some(false)` if its variable has. The
/// values cannot tell, because both can have the same.
fn rank(urls: &[String], flag: &str) -> Option<bool> {
    let is_flag = |word: OsString| word.to_string_lossy().split('=').next() == Some(flag);
    (!urls.is_empty()).then(|| std::env::args_os().any(is_flag))
}

/// All databases of a sink.
pub(super) struct OrderTargets {
    /// The value of `--group`, or its default.
    pub(super) name: String,
    pub(super) groups: Vec<(Shard, String)>,
    targets: Vec<OrderTarget>,
}

impl OrderTargets {
    pub(super) async fn connect(
        &self,
        will_write: bool,
        timeout: Duration,
    ) -> Result<Vec<OrderDatabase<'static>>, CommandError> {
        let mut databases = Vec::new();
        for (target, (shard, group)) in self.targets.iter().zip(self.groups.clone()) {
            let tables = target.connect(will_write).await.map_err(|it| in_shard(shard, it))?;
            databases.push(OrderDatabase { tables, shard, group, timeout });
        }
        Ok(databases)
    }

    /// Creates empty tables of this cluster in one database.
    pub(super) async fn create_tables(
        &self,
        client: &Client,
        shard: Shard,
        cluster: ClusterId,
        timeout: Duration,
    ) -> Result<(), CommandError> {
        let index = shard.index() as usize;
        let group = &self.groups[index].1;
        let settings = SinkSettings::new(client.consume(group));
        let mut db = match &self.targets[index] {
            OrderTarget::Postgres(target, tables, orders) => target
                .clone()
                .into_database(&settings, tables.clone(), OrdersTable::new(orders.clone()))
                .map_err(|error| usage(&error.to_string()))?,
            #[cfg(feature = "mysql")]
            OrderTarget::Mysql(target, orders) => {
                target.clone().into_database(&settings, orders.clone())
            }
        };
        let created = create_tables(&mut *db, (shard, group), cluster, timeout).await;
        created.map_err(|failure| in_shard(shard, creation_error(failure)))
    }
}

#[allow(clippy::large_enum_variant, reason = "all targets have the same variant")]
enum OrderTarget {
    Postgres(PostgresTarget, SinkTables, TableName),
    #[cfg(feature = "mysql")]
    Mysql(MysqlTarget, MysqlOrders),
}

impl OrderTarget {
    async fn connect(&self, will_write: bool) -> Result<Box<dyn SavedOrders>, CommandError> {
        match self {
            Self::Postgres(target, tables, orders) => {
                let db = if will_write {
                    target.connect_to_primary().await?
                } else {
                    target.connect().await?
                };
                Ok(Box::new(PostgresOrders { db, tables: tables.clone(), orders: orders.clone() }))
            }
            #[cfg(feature = "mysql")]
            Self::Mysql(target, orders) => {
                let db = if will_write {
                    target.connect_to_primary().await?
                } else {
                    target.connect().await?
                };
                let timeout = sluice_postgres::reconcile::DATABASE_TIMEOUT_DEFAULT;
                let tables = tokio::time::timeout(timeout, orders.clone().saved_in(db)).await;
                Ok(tables.map_err(|_| ComparisonError::DatabaseSilent { timeout })??)
            }
        }
    }
}

fn creation_error(failure: SinkFailure) -> CommandError {
    let refused = |why: String| CommandError::new(Exit::Usage, "database_refused", why);
    let unavailable =
        |why: String| CommandError::new(Exit::Unavailable, "database_unavailable", why);
    let error = match failure {
        SinkFailure::Fatal(error) => refused(error.to_string()),
        SinkFailure::Event(refusal) => refused(refusal.reason),
        SinkFailure::Transient(why) => unavailable(why),
        SinkFailure::SluiceUnavailable(error) => unavailable(error.to_string()),
        SinkFailure::CursorWentBack => unavailable("the database has failed over".to_owned()),
    };
    error.concerning("cannot create the tables")
}

/// Names the database in an error, if there are several.
pub(super) fn in_shard(shard: Shard, error: impl Into<CommandError>) -> CommandError {
    match shard {
        Shard::WHOLE => error.into(),
        _ => error.into().concerning(shard).field("shard", shard.index()),
    }
}

#[cfg(feature = "mysql")]
impl From<MysqlError> for CommandError {
    fn from(error: MysqlError) -> Self {
        let message = format!("cannot use the database: {error}");
        let (exit, code) = match error {
            MysqlError::Tls(_) => (Exit::Usage, "database_tls"),
            error => match SinkFailure::from(error) {
                SinkFailure::Transient(_) => (Exit::Unavailable, "database_unavailable"),
                SinkFailure::Event(_) => (Exit::Refused, "constraint"),
                _ => (Exit::Usage, "database_refused"),
            },
        };
        Self::new(exit, code, message)
    }
}

impl From<PostgresConnectError> for CommandError {
    fn from(error: PostgresConnectError) -> Self {
        match error {
            PostgresConnectError::Tls(error) => {
                Self::new(Exit::Usage, "database_tls", error.to_string())
            }
            PostgresConnectError::Postgres(ref cause) => {
                database_error(cause, format!("cannot connect to the database: {error}"))
            }
        }
    }
}

/// A person must act if the login, the database or a permission is wrong.
fn database_error(cause: &sluice_postgres::tokio_postgres::Error, message: String) -> CommandError {
    let is_wrong = |code: &str| ["28", "3D", "42501"].iter().any(|start| code.starts_with(start));
    if cause.code().is_some_and(|state| is_wrong(state.code())) {
        CommandError::new(Exit::Usage, "database_refused", message)
    } else {
        CommandError::new(Exit::Unavailable, "database_unavailable", message)
    }
}

impl From<ComparisonError> for CommandError {
    #[warn(clippy::wildcard_enum_match_arm)]
    fn from(error: ComparisonError) -> Self {
        let message = error.to_string();
        match error {
            ComparisonError::Server(error) => error.into(),
            ComparisonError::SinkBehind { sequence, sink_sequence, .. } => {
                let error = Self::new(Exit::Unavailable, "behind", message);
                error.field("sequence", sequence).field("sink_sequence", sink_sequence)
            }
            ComparisonError::ReplicaBehind { sequence, replica_sequence, .. } => {
                let error = Self::new(Exit::Unavailable, "behind", message);
                error.field("sequence", sequence).field("sink_sequence", replica_sequence)
            }
            ComparisonError::DatabaseAhead { .. } => Self::new(Exit::Refused, "ahead", message),
            ComparisonError::UnknownGroup { .. } => Self::new(Exit::Refused, "no_group", message),
            ComparisonError::Gap { .. } => Self::new(Exit::Refused, "gap", message),
            ComparisonError::DifferentClusters { .. } => {
                Self::new(Exit::Usage, "clusters", message)
            }
            ComparisonError::TableChanged => Self::new(Exit::Unavailable, "moved", message),
            ComparisonError::SinkIsLive { .. } => Self::new(Exit::Refused, "sink_is_live", message),
            ComparisonError::Statement(_) => Self::new(Exit::Refused, "damaged", message),
            ComparisonError::OtherShard { .. } => Self::new(Exit::Usage, "other_shard", message),
            ComparisonError::InShard(shard, error) => in_shard(shard, *error),
            ComparisonError::Database(error) => statement_error(error, message),
            ComparisonError::DatabaseSilent { .. } | ComparisonError::NoData { .. } => {
                Self::new(Exit::Unavailable, "database_unavailable", message)
            }
            _ => Self::new(Exit::Unavailable, "database_unavailable", message),
        }
    }
}

fn statement_error(error: Box<dyn Error + Send + Sync>, message: String) -> CommandError {
    match error.downcast().map(|error| *error) {
        // SQLSTATE class 23: a row violates a constraint, so another attempt would fail too.
        Ok(ReconcileError::Postgres(error))
            if error.code().is_some_and(|state| state.code().starts_with("23")) =>
        {
            CommandError::new(Exit::Refused, "constraint", message)
        }
        Ok(ReconcileError::Postgres(error)) => database_error(&error, message),
        #[cfg(feature = "mysql")]
        Err(error) => {
            (*error.downcast::<MysqlError>().expect("the other database is MySQL")).into()
        }
        _ => CommandError::new(Exit::Unavailable, "database_unavailable", message),
    }
}

fn usage(message: &str) -> CommandError {
    CommandError::new(Exit::Usage, "usage", message)
}
