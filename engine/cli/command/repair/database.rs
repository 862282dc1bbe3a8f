//! Reads the arguments that name the shop's databases, and the tables and groups of their sinks.
//!
//! Deliberately not here: connecting to the database.

use std::net::IpAddr;

use sluice_postgres::{PostgresTarget, SinkTables, TableName};
use sluice_sink::Shard;

use crate::command::connector::ConnectorKind;
use crate::command::input::arguments::parse_group;
use crate::command::output::{CommandError, Exit, printer};

const POSTGRES_TLS_RISK: &str = "anybody on the network can pose as the database. Add \
    sslmode=verify-full to its URL, and sslrootcert=FILE or sslrootcert=system. If you trust the \
    network, choose sslmode=require or sslmode=disable";

#[cfg(feature = "mysql")]
const MYSQL_TLS_RISK: &str = "anybody on the network can pose as the database. Add ssl-ca=FILE or \
    ssl-mode=verify_identity to its URL. If you trust the network, choose ssl-mode=required or \
    ssl-mode=disabled";

/// Says what to change if this is the address of a database on another machine, with the default
/// mode of TLS. That mode stays the default, because released programs connect with it.
pub(crate) fn tls_risk(url: &str) -> Option<&'static str> {
    #[cfg(feature = "mysql")]
    if let Ok(target) = url.parse::<sluice_mysql::MysqlTarget>() {
        return has_remote_host(&target.hosts_with_optional_tls()).then_some(MYSQL_TLS_RISK);
    }
    let target: PostgresTarget = url.parse().ok()?;
    has_remote_host(&target.hosts_with_optional_tls()).then_some(POSTGRES_TLS_RISK)
}

pub(crate) fn postgres_targets(urls: &[String]) -> Result<Vec<PostgresTarget>, CommandError> {
    parse_targets(urls, ConnectorKind::Postgres, "postgres", 5432)
}

#[cfg(feature = "mysql")]
pub(crate) fn mysql_targets(
    urls: &[String],
) -> Result<Vec<sluice_mysql::MysqlTarget>, CommandError> {
    parse_targets(urls, ConnectorKind::Mysql, "mysql", 3306)
}

/// Says how to get a build with MySQL, unless an address is that of another system.
#[cfg(not(feature = "mysql"))]
pub(crate) fn no_mysql(urls: &[String]) -> CommandError {
    let wrong = urls.iter().find_map(|url| ConnectorKind::Mysql.check_address(url).err());
    wrong.unwrap_or_else(|| ConnectorKind::Mysql.not_built())
}

/// Returns the shard and the group of each of `count` databases.
pub(crate) fn shard_groups(base: &str, count: usize) -> Result<Vec<(Shard, String)>, CommandError> {
    let with_group = |shard: Shard| {
        let group = shard.group_name(base);
        parse_group(&group).map(|group| (shard, group)).map_err(|why| {
            let message = format!("{shard} needs the group {group}: {why}. Shorten --group");
            CommandError::new(Exit::Usage, "usage", message)
        })
    };
    (0..).map_while(|index| Shard::new(index, count as u32)).map(with_group).collect()
}

pub(crate) fn orders_table(name: &str) -> TableName {
    match name.split_once('.') {
        Some((schema, table)) => TableName::new(table).in_schema(schema),
        None => TableName::new(name),
    }
}

pub(crate) fn sink_tables(schema: Option<&str>) -> SinkTables {
    schema.map_or_else(SinkTables::default, SinkTables::in_schema)
}

/// Also prints the warning of [`tls_risk`].
/// The error omits the address, because it may contain a password.
fn parse_targets<T: std::str::FromStr<Err: std::fmt::Display>>(
    urls: &[String],
    kind: ConnectorKind,
    flag: &str,
    port: u16,
) -> Result<Vec<T>, CommandError> {
    let usage = |message: String| CommandError::new(Exit::Usage, "usage", message);
    let parse = |(nth, url): (usize, &String)| {
        kind.check_address(url)?;
        if urls[..nth].contains(url) {
            return Err(usage(format!("--{flag} names the same database twice")));
        }
        url.parse().map_err(|error| {
            usage(format!(
                "--{flag} is invalid: {error}. A valid example is {flag}://shop@10.0.0.5:{port}/shop"
            ))
        })
    };
    let targets = urls.iter().enumerate().map(parse).collect::<Result<_, _>>()?;
    if let Some(risk) = urls.iter().find_map(|url| tls_risk(url)) {
        printer::warn(risk);
    }
    Ok(targets)
}

fn has_remote_host(hosts: &[String]) -> bool {
    let is_local = |host: &String| {
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    !hosts.iter().all(is_local)
}
