//! The sink for MySQL as a subject, with both servers.

use std::path::Path;

use sluice_testkit::{MysqlFlavour, MysqlServer, PASSWORD};

use crate::questions::QuestionSubject;
use crate::subject::{AfterFailover, AfterRefusal, Arrivals, POISON_USER, Setup, Subject};
use crate::tables::{CREATE_WRITES, queries};

mod thorough {
    use super::*;

    connector_suite!(
        |setup| start(MysqlFlavour::Mysql, setup),
        #[ignore = "needs MySQL: .ci/run only connector_servers"]
    );

    mod mariadb {
        connector_suite!(
            |setup| super::start(super::MysqlFlavour::Mariadb, setup),
            #[ignore = "needs MariaDB: .ci/run only connector_servers"]
        );
    }
}

/// The first server is the primary. Only the table of questions needs a type for each flavour.
pub(crate) struct MysqlSubject<const IS_MARIADB: bool = false>(Vec<MysqlServer>);

fn start(flavour: MysqlFlavour, setup: Setup<'_>) -> Box<dyn Subject> {
    let primary = match setup {
        Setup::Tls(certificates) => MysqlServer::start_with_tls(flavour, certificates),
        Setup::Single | Setup::Replicated => {
            MysqlServer::start_with(flavour, &["--default-time-zone=+08:00"])
        }
    };
    let replica = matches!(setup, Setup::Replicated).then(|| primary.start_replica());
    Box::new(MysqlSubject::<false>([primary].into_iter().chain(replica).collect()))
}

impl<const IS_MARIADB: bool> Subject for MysqlSubject<IS_MARIADB> {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        // The replica comes first, so the sink must pass over it.
        let hosts: Vec<_> = self.0.iter().rev().map(|host| host.address().to_string()).collect();
        let tls = authority.map(|ca| format!("?ssl-mode=verify_identity&ssl-ca={}", ca.display()));
        let (hosts, tls) = (hosts.join(","), tls.unwrap_or_default());
        vec!["mysql-sink".into(), format!("--mysql=mysql://shop:{PASSWORD}@{hosts}/shop{tls}")]
    }

    fn prepare(&mut self) {
        self.0[0].sql(&format!(
            "{CREATE_WRITES}; CREATE TRIGGER record_write BEFORE INSERT ON sluice_orders \
             FOR EACH ROW INSERT INTO writes VALUES (NEW.sequence)"
        ));
    }

    fn arrivals(&mut self) -> Arrivals {
        let rows = self.0[0].sql(&queries(
            "lower(hex(reservation))",
            "lower(hex(note_bytes))",
            "timestampdiff(MICROSECOND, '1970-01-01', deadline) DIV 1000",
        ));
        Arrivals::Rows(rows.lines().map(String::from).collect())
    }

    fn kill(&mut self) {
        self.0[0].kill();
    }

    fn restart(&mut self) {
        self.0[0].restart();
    }

    fn pause(&mut self) {
        self.0[0].pause();
    }

    fn resume(&mut self) {
        self.0[0].resume();
    }

    fn let_replica_lag(&mut self) {
        self.0[1].stop_replication(&self.0[0]);
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.0.remove(0).kill();
        self.0[0].promote();
        AfterFailover::PrintsSeek
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.0[0].sql(&format!(
            "ALTER TABLE sluice_orders ADD CONSTRAINT poison CHECK (user_text <> '{POISON_USER}')"
        ));
        AfterRefusal::DeadLetter
    }

    fn accept_poison(&mut self) {
        self.0[0].sql("ALTER TABLE sluice_orders DROP CONSTRAINT poison");
    }
}

impl<const IS_MARIADB: bool> QuestionSubject for MysqlSubject<IS_MARIADB> {
    fn start_with_login() -> Self {
        let flavour = if IS_MARIADB { MysqlFlavour::Mariadb } else { MysqlFlavour::Mysql };
        let server = MysqlServer::start(flavour);
        server.sql(CREATE_WRITES);
        Self(vec![server])
    }
}

/// The changes for the table of questions.
impl<const IS_MARIADB: bool> MysqlSubject<IS_MARIADB> {
    pub(crate) fn forbid_writes(&mut self) {
        self.0[0].sql("SET GLOBAL read_only = 1");
    }

    pub(crate) fn allow_writes(&mut self) {
        self.0[0].sql("SET GLOBAL read_only = 0");
    }

    pub(crate) fn lock_database(&mut self) {
        self.0[0].sql("ALTER DATABASE shop READ ONLY = 1");
    }

    pub(crate) fn unlock_database(&mut self) {
        self.0[0].sql("ALTER DATABASE shop READ ONLY = 0");
    }

    pub(crate) fn revoke(&mut self) {
        self.0[0].sql("REVOKE INSERT ON `shop%`.* FROM shop");
        // An open session keeps its privileges.
        self.restart();
    }

    pub(crate) fn grant(&mut self) {
        self.0[0].sql("GRANT INSERT ON `shop%`.* TO shop");
    }

    pub(crate) fn add_column(&mut self) {
        self.0[0].sql("ALTER TABLE sluice_orders ADD shipped boolean NOT NULL DEFAULT false");
    }

    pub(crate) fn empty_table(&mut self) {
        self.0[0].sql("TRUNCATE sluice_orders");
    }

    pub(crate) fn renew_table(&mut self) {
        self.0[0].sql("CREATE TABLE copy LIKE sluice_orders");
        self.0[0].sql("RENAME TABLE sluice_orders TO old, copy TO sluice_orders");
    }

    pub(crate) fn renew_database(&mut self) {
        self.restart();
        self.0[0].sql("DROP DATABASE shop; CREATE DATABASE shop");
        self.0[0].sql(CREATE_WRITES);
    }
}
