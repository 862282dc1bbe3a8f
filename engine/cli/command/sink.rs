//! `sluice postgres-sink` and `sluice mysql-sink`: maintain a table of orders in one database or in
//! several, until they are stopped.
//!
//! They are for shops that can use this table as it is. Other shops use the crates with their own
//! event handler. Deliberately not here: the guarantees and their implementation ([`sluice_sink`]).

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use serde_json::{Value as Json, json};
use sluice_client::binding::StoredBinding;
use sluice_client::{Client, ClusterId, ConsumeError};
use sluice_connector_base::unless_stopped;
use sluice_postgres::orders::{OrdersTable, TABLE_DEFAULT};
use sluice_postgres::tokio_postgres::error::SqlState;
use sluice_postgres::{GROUP_DEFAULT, PostgresSinkError, SchemaError};
use sluice_protocol::binding::{MYSQL_LABEL, POSTGRES_LABEL};
use sluice_server::metrics::services::ServiceKind;
use sluice_sink::database::SinkDatabase;
use sluice_sink::failure::within;
use sluice_sink::reconcile::take_back::can_take_back;
use sluice_sink::runner::run_sink;
use sluice_sink::settings::SinkSettings;
use sluice_sink::{SinkCounts, SinkError, SinkNotice};
use tokio::sync::watch;

use super::connector::{ConnectorArgs, GroupReport};
use super::input::arguments::parse_group;
use super::input::file::usage_error;
use super::output::{CommandError, Exit, printable};
use super::repair::database::{self, orders_table, postgres_targets, shard_groups, sink_tables};
use super::repair::printed_commands::PrintedCommands;

/// Maintain a table of orders in PostgreSQL, with one row for each item.
#[derive(Debug, Args)]
pub struct PostgresSinkArgs {
    /// Database to connect to, such as postgres://user:password@10.0.0.5:5432/shop. For TLS, add
    /// ?sslmode=verify-full&sslrootcert=FILE. Repeat the flag to spread the orders by user
    #[arg(
        long,
        value_name = "URL",
        env = "SLUICE_POSTGRES",
        hide_env_values = true,
        required = true
    )]
    postgres: Vec<String>,
    /// Table of orders, with its schema if necessary, such as shop.sluice_orders
    #[arg(long, value_name = "TABLE", default_value = TABLE_DEFAULT)]
    table: String,
    /// Schema of the other tables of the sink [default: the search path of the database]
    #[arg(long, value_name = "SCHEMA")]
    schema: Option<String>,
    /// Consumer group of the sink. No other consumer may use it
    #[arg(long, default_value = GROUP_DEFAULT, value_parser = parse_group)]
    group: String,
    #[command(flatten)]
    sink: SinkArgs,
}

impl PostgresSinkArgs {
    pub(super) fn check(&self) -> Result<(), CommandError> {
        let targets = postgres_targets(&self.postgres)?;
        shard_groups(&self.group, targets.len())?;
        for target in &targets {
            target.check_files().map_err(|error| usage_error(error.to_string()))?;
        }
        self.sink.connector.remote.credentials().check()
    }

    pub(super) fn run(&self) -> Exit {
        let targets = postgres_targets(&self.postgres);
        let commands = PrintedCommands::new(&self.sink.connector.remote)
            .with_databases("postgres", &self.postgres, &self.group)
            .with_tables(&self.table, self.schema.as_deref());
        self.sink.run(
            ["postgres_sink", "PostgreSQL"],
            &self.group,
            &commands,
            targets,
            |target, settings| {
                settings.destination = Some(format!("{POSTGRES_LABEL} {}", self.table));
                let orders = OrdersTable::new(orders_table(&self.table));
                target.into_database(settings, sink_tables(self.schema.as_deref()), orders)
            },
        )
    }
}

/// Maintain a table of orders in MySQL or MariaDB, with one row for each item.
#[derive(Debug, Args)]
pub struct MysqlSinkArgs {
    /// Database to connect to, such as mysql://user:password@10.0.0.5:3306/shop. For TLS, add
    /// ?ssl-ca=FILE. Repeat the flag to spread the orders by user
    #[arg(long, value_name = "URL", env = "SLUICE_MYSQL", hide_env_values = true, required = true)]
    mysql: Vec<String>,
    /// Table of orders
    #[arg(long, value_name = "TABLE", default_value = TABLE_DEFAULT)]
    table: String,
    /// Consumer group of the sink. No other consumer may use it
    #[arg(long, default_value = "mysql-sink", value_parser = parse_group)]
    group: String,
    #[command(flatten)]
    sink: SinkArgs,
}

impl MysqlSinkArgs {
    #[cfg(feature = "mysql")]
    pub(super) fn check(&self) -> Result<(), CommandError> {
        let targets = database::mysql_targets(&self.mysql)?;
        shard_groups(&self.group, targets.len())?;
        for target in &targets {
            target.check_files().map_err(|error| usage_error(error.to_string()))?;
        }
        self.orders()?;
        self.sink.connector.remote.credentials().check()
    }

    #[cfg(not(feature = "mysql"))]
    pub(super) fn check(&self) -> Result<(), CommandError> {
        Err(database::no_mysql(&self.mysql))
    }

    #[cfg(feature = "mysql")]
    pub(super) fn run(&self) -> Exit {
        let targets = database::mysql_targets(&self.mysql).and_then(|targets| {
            let orders = self.orders()?;
            Ok(targets.into_iter().map(|target| (target, orders.clone())).collect())
        });
        let commands = PrintedCommands::new(&self.sink.connector.remote)
            .with_databases("mysql", &self.mysql, &self.group)
            .with_tables(&self.table, None);
        self.sink.run(
            ["mysql_sink", "MySQL"],
            &self.group,
            &commands,
            targets,
            |(target, orders), settings| {
                settings.destination = Some(format!("{MYSQL_LABEL} {}", self.table));
                Ok(target.into_database(settings, orders))
            },
        )
    }

    #[cfg(not(feature = "mysql"))]
    pub(super) fn run(&self) -> Exit {
        let error = database::no_mysql(&self.mysql);
        self.sink.connector.run("mysql_sink", Err(error), async |_, (), _| Ok(()))
    }

    #[cfg(feature = "mysql")]
    fn orders(&self) -> Result<sluice_mysql::MysqlOrders, CommandError> {
        sluice_mysql::MysqlOrders::new(&self.table)
            .map_err(|error| CommandError::new(Exit::Usage, "usage", error.to_string()))
    }
}

#[derive(Debug, Args)]
struct SinkArgs {
    /// Start even if the group has acknowledged events that this database does not have. The sink
    /// records them in the table sluice_gaps
    #[arg(long)]
    accept_gap: bool,
    /// Let the group agree to exchanges and transfers, which the tables mark
    #[arg(long)]
    accept_exchanges: bool,
    #[command(flatten)]
    connector: ConnectorArgs,
}

/// What the sinks of one process wait for.
#[derive(Default)]
struct SinkTurns {
    /// A sink starts when those before it have checked their database, or failed to reach it. So a
    /// wrong layout is refused before an added database gets tables and a group.
    started: u32,
    has_failed: bool,
}

impl SinkArgs {
    /// Runs a sink for each target. If one ends with an error, the others stop too.
    fn run<T>(
        &self,
        [key, product]: [&'static str; 2],
        group: &str,
        commands: &PrintedCommands,
        targets: Result<Vec<T>, CommandError>,
        open: impl Fn(T, &mut SinkSettings) -> Result<Box<dyn SinkDatabase>, SinkError>,
    ) -> Exit {
        let input = targets.and_then(|targets| Ok((shard_groups(group, targets.len())?, targets)));
        self.connector.run(key, input, async |client, (groups, targets), monitor| {
            let turns = watch::Sender::default();
            let mut sinks = Vec::new();
            for ((shard, group), target) in groups.into_iter().zip(targets) {
                if self.accept_exchanges {
                    tokio::spawn(accept_exchanges(client.clone(), group.clone()));
                }
                let mut settings = SinkSettings::new(client.consume(&group));
                settings.shard = shard;
                settings.accepts_skipped = self.accept_gap;
                observe(
                    &mut settings,
                    product,
                    monitor.watch(ServiceKind::Sink, &group),
                    commands.clone(),
                    turns.clone(),
                );
                let db = open(target, &mut settings).map_err(|error| explain(&error))?;
                sinks.push(run_in_turn(settings, db, &turns, Box::pin(monitor.stop_signal()?)));
            }
            let result: Result<(), CommandError> = join_all(sinks).await.into_iter().collect();
            result.map_err(|error| error.map_message(|message| commands.complete(message)))
        })
    }
}

async fn run_in_turn(
    settings: SinkSettings,
    mut db: Box<dyn SinkDatabase>,
    turns: &watch::Sender<SinkTurns>,
    signal: LocalBoxFuture<'_, ()>,
) -> Result<(), CommandError> {
    let shard = settings.shard;
    let mut failures = turns.subscribe();
    let mut starts = turns.subscribe();
    let mut stop = pin!(unless_stopped(signal, failures.wait_for(|it| it.has_failed)).map(drop));
    let turn = starts.wait_for(|it| it.started >= shard.index()).map(drop);
    if unless_stopped(&mut stop, turn).await.is_none() {
        return Ok(());
    }
    let consumer = settings.consumer.clone();
    let time_limit = settings.transaction_timeout;
    let Err(error) = run_sink(settings, &mut *db, stop).await else { return Ok(()) };
    turns.send_modify(|turns| turns.has_failed = true);
    let mut explained = explain(&error);
    if let SinkError::OtherCluster { stored, .. } = error {
        let is_taken = can_take_back(consumer.client(), &mut *db, consumer.group_name());
        if let Ok(true) = within(time_limit, is_taken).await {
            explained = explained.map_message(|_| table_was_taken(stored));
        }
    }
    if let Some(sql) = db.setup_sql()
        && may_not_create_tables(&error)
    {
        explained = explained.with_advice(&format!("As the owner of the schema, run: {sql}"));
    }
    Err(if shard.count() > 1 { explained.concerning(shard) } else { explained })
}

/// Waits until the sink has created its group. The sink itself reports the errors of the cluster.
async fn accept_exchanges(client: Client, group: String) {
    loop {
        match StoredBinding::read(&client, &group).await {
            Ok(Some(stored)) if stored.accepts_replacements => return,
            Ok(Some(_)) => _ = client.accept_replacements(&group, true).await,
            Ok(None) | Err(_) => {}
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

fn table_was_taken(owner: ClusterId) -> String {
    format!(
        "a catch-up has given this table to cluster {owner}, which was restored from a backup. If \
         that cluster has replaced this one, stop the nodes of this one, and give the sink the new \
         --server. If the catch-up was a mistake, no sale is lost: stop the sinks of that cluster, \
         and run `sluice reconcile --take-back`"
    )
}

fn may_not_create_tables(error: &SinkError) -> bool {
    let SinkError::Database(error) = error else { return false };
    match error.downcast_ref() {
        Some(PostgresSinkError::Schema(SchemaError::Postgres { source, .. })) => {
            source.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE)
        }
        _ => false,
    }
}

fn observe(
    settings: &mut SinkSettings,
    product: &'static str,
    report: GroupReport,
    commands: PrintedCommands,
    turns: watch::Sender<SinkTurns>,
) {
    let mut counts = SinkCounts::default();
    let next = settings.shard.index() + 1;
    report.count(counts);
    settings.observer = Some(Box::new(move |notice| {
        counts.add(notice);
        report.count(counts);
        if let Some((state, fields, text)) = describe(notice, product, &commands) {
            report.notice(state, fields, &text);
        }
        if matches!(notice, SinkNotice::Connected | SinkNotice::ConnectionLost { .. }) {
            turns.send_modify(|turns| turns.started = turns.started.max(next));
        }
    }));
}

#[warn(clippy::wildcard_enum_match_arm)]
fn describe(
    notice: &SinkNotice,
    product: &str,
    commands: &PrintedCommands,
) -> Option<(&'static str, Json, String)> {
    Some(match notice {
        SinkNotice::Connected => ("connected", json!({}), "connected".to_owned()),
        SinkNotice::Warning { message } => {
            let message = commands.complete(message);
            ("warning", json!({ "message": message }), format!("warning: {message}"))
        }
        SinkNotice::Lost { message } => {
            let message = commands.complete(message);
            ("lost", json!({ "message": message }), message)
        }
        SinkNotice::ConnectionLost { reason } => (
            "connection_lost",
            json!({ "message": reason }),
            format!("cannot write to {product}: {reason}; reconnecting"),
        ),
        SinkNotice::ConsumerError(error) => (
            "consumer_error",
            json!({ "message": error.to_string() }),
            format!("{error}; continuing"),
        ),
        SinkNotice::EventRefused { event, cause, reason } => (
            "event_refused",
            json!({ "sequence": event.sequence, "cause": cause, "message": reason }),
            format!("{product} rejected event {}: {}", event.sequence, printable(reason)),
        ),
        SinkNotice::Parked { event, attempts } => (
            "dead_letter",
            json!({ "sequence": event.sequence, "attempts": attempts }),
            format!("event {} is now a dead letter after attempt {attempts}", event.sequence),
        ),
        SinkNotice::Skipped { from, to } => (
            "skipped",
            json!({ "from": from, "to": to }),
            format!("skipped the missing events between {from} and {to}: recorded in sluice_gaps"),
        ),
        SinkNotice::Gap { from, to } => (
            "gap",
            json!({ "from": from, "to": to }),
            format!("events {from} to {to} are deleted or lost: recorded in sluice_gaps"),
        ),
        SinkNotice::Committed { .. } => return None,
        _ => return None,
    })
}

/// A sink ends with an error only if the operator has to change something.
#[warn(clippy::wildcard_enum_match_arm)]
fn explain(error: &SinkError) -> CommandError {
    let (exit, code) = match error {
        SinkError::Database(error) if is_about_tls(&**error) => (Exit::Usage, "database_tls"),
        SinkError::Consume(ConsumeError::Call(error)) => return error.clone().into(),
        SinkError::InvalidSetting { .. } | SinkError::Consume(_) => (Exit::Usage, "usage"),
        SinkError::EventsNotStored { .. } => (Exit::Usage, "unstored"),
        SinkError::GroupInUse { .. } => (Exit::Usage, "group_in_use"),
        SinkError::MovedBeforeStart { .. } => (Exit::Usage, "before_beginning"),
        SinkError::OtherCluster { .. } => (Exit::Usage, "other_cluster"),
        SinkError::DatabaseAhead { .. } => (Exit::Usage, "ahead"),
        SinkError::OtherDestination { .. } => (Exit::Usage, "other_destination"),
        SinkError::OtherShard { .. } => (Exit::Usage, "other_shard"),
        SinkError::Database(_) | SinkError::Refused { .. } | SinkError::CursorsDeleted { .. } => {
            (Exit::Usage, "database")
        }
        _ => (Exit::Usage, "database"),
    };
    CommandError::new(exit, code, error.to_string())
}

fn is_about_tls(error: &(dyn std::error::Error + 'static)) -> bool {
    #[cfg(feature = "mysql")]
    if let Some(sluice_mysql::MysqlError::Tls(_)) = error.downcast_ref() {
        return true;
    }
    matches!(error.downcast_ref(), Some(PostgresSinkError::Tls(_)))
}
