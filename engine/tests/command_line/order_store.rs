//! The order databases of a shop, so that one scenario runs with each kind and number of them.

use sluice_client::{Client, GroupSettings, ReservationId, Start};
use sluice_sink::Shard;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::ports::repeat_until;
use sluice_testkit::{MysqlFlavour, MysqlServer, PostgresServer, psql};
use tempfile::TempDir;

/// Runs each of these functions with all stores. The gate runs it only with PostgreSQL, and after
/// `thorough:` not at all. If a name follows, a test of this name uses two databases of MariaDB.
macro_rules! with_each_store {
    (thorough: $($scenario:ident $($name:ident)?,)+) => {
        mod slow {
            mod thorough {
                use crate::order_store::OrderStore;
                use crate::order_store::with_each_store;

                $(use super::super::$scenario;)+

                with_each_store! { $($scenario $($name)?,)+ }
            }
        }
    };
    ($($scenario:ident $($name:ident)?,)+) => {$(
        mod $scenario {
            use sluice_testkit::MysqlFlavour::Mariadb;
            use sluice_testkit::MysqlFlavour::Mysql;

            use super::$scenario as scenario;
            use super::OrderStore;
            use super::with_each_store;

            with_each_store!(@postgres, OrderStore::postgres(1));

            mod thorough {
                use super::*;

                with_each_store!(@two_of_postgres, OrderStore::postgres(2));
                with_each_store!(@mariadb, OrderStore::mysql(Mariadb, 1));
                $(with_each_store!(@$name, OrderStore::mysql(Mariadb, 2));)?
                with_each_store!(@two_of_mysql, OrderStore::mysql(Mysql, 2));
            }
        }
    )+};
    (@$name:ident, $store:expr) => {
        #[test]
        #[ignore = "needs a database: .ci/run only connector_servers"]
        fn $name() {
            let store = &mut $store;
            scenario(store);
        }
    };
}
pub(crate) use with_each_store;

pub enum StoreServer {
    Postgres(Box<PostgresServer>),
    Mysql(Box<MysqlServer>),
}

/// Databases on one server.
pub struct OrderStore {
    pub server: StoreServer,
    pub urls: Vec<String>,
    logs: TempDir,
}

impl OrderStore {
    pub fn postgres(databases: usize) -> Self {
        let server = PostgresServer::start();
        let mut urls = vec![server.url()];
        for nth in 1..databases {
            server.sql(&format!("CREATE DATABASE shop{nth}"));
            urls.push(server.url().replace("/postgres?", &format!("/shop{nth}?")));
        }
        Self { server: StoreServer::Postgres(server.into()), urls, logs: TempDir::new().unwrap() }
    }

    /// The server has defaults that must not matter.
    pub fn mysql(flavour: MysqlFlavour, databases: usize) -> Self {
        let server = MysqlServer::start_with(flavour, &["--default-time-zone=+05:30"]);
        let urls =
            (0..databases).map(|nth| server.create_database(&format!("shop{nth}"))).collect();
        Self { server: StoreServer::Mysql(server.into()), urls, logs: TempDir::new().unwrap() }
    }

    pub fn dialect<T>(&self, postgres: T, mysql: T) -> T {
        if matches!(self.server, StoreServer::Postgres(_)) { postgres } else { mysql }
    }

    pub fn id(&self, id: ReservationId) -> String {
        format!("{}'{:032x}'", self.dialect("", "X"), id.0)
    }

    pub fn sink_name(&self) -> &'static str {
        self.dialect("postgres-sink", "mysql-sink")
    }

    pub fn flags(&self) -> Vec<&str> {
        self.urls
            .iter()
            .flat_map(|url| [self.dialect("--postgres", "--mysql"), url.as_str()])
            .collect()
    }

    pub fn sql_in(&self, nth: usize, sql: &str) -> String {
        match &self.server {
            StoreServer::Postgres(_) => psql(&self.urls[nth], sql).unwrap(),
            StoreServer::Mysql(server) => server.sql(&format!("USE shop{nth}; {sql}")),
        }
    }

    /// Runs SQL in each database.
    pub fn sql(&self, sql: &str) -> String {
        (0..self.urls.len()).map(|nth| self.sql_in(nth, sql)).collect::<Vec<_>>().join("\n")
    }

    pub fn sum(&self, sql: &str) -> u64 {
        self.sql(sql).lines().map(|line| line.parse::<u64>().unwrap()).sum()
    }

    /// Runs a statement on the row of one reservation.
    pub fn change(&self, statement: &str, id: ReservationId) {
        self.sql(&format!("{statement} WHERE reservation = {}", self.id(id)));
    }

    pub fn crash_and_restart(&mut self) {
        match &mut self.server {
            StoreServer::Postgres(server) => {
                server.kill();
                server.restart();
            }
            StoreServer::Mysql(server) => {
                server.kill();
                server.restart();
            }
        }
    }

    /// Gives the sink new groups, which start after the last event.
    pub async fn start_groups_at_end(&self, client: &Client) {
        for shard in (0..).map_while(|nth| Shard::new(nth, self.urls.len() as u32)) {
            let (group, settings) = (shard.group_name(self.sink_name()), GroupSettings::default());
            let _ = client.remove_group(&group).await.unwrap();
            assert!(client.put_group(&group, Start::End, &settings).await.unwrap().is_done());
        }
    }

    /// Returns when the sink has reached all databases.
    pub fn start_sink(&self, server: &str) -> CommandProcess {
        let log = self.logs.path().join("sink");
        std::fs::write(&log, "").unwrap();
        let words = [vec![self.sink_name(), "--json", "--server", server], self.flags()].concat();
        let sink = CommandProcess::start(&words, &log);
        let connected = |text: &str| text.matches(r#""state":"connected""#).count();
        repeat_until(|| sink.log_output(), |text| connected(text) >= self.urls.len());
        sink
    }
}
