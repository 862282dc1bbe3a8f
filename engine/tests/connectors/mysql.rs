//! The sink for MySQL as a subject, with both servers.

use std::path::Path;

use sluice_testkit::{MysqlFlavour, MysqlServer, PASSWORD};

use crate::subject::{AfterFailover, AfterRefusal, Arrivals, POISON_USER, Setup, Subject};
use crate::tables::{CREATE_WRITES, queries};

connector_suite!(
    |setup| start(MysqlFlavour::Mysql, setup),
    #[ignore = "needs MySQL: .ci/run only connector_servers"],
    failover in thorough
);

mod mariadb {
    connector_suite!(
        |setup| super::start(super::MysqlFlavour::Mariadb, setup),
        #[ignore = "needs MariaDB: .ci/run only connector_servers"]
    );
}

/// The first server is the primary.
struct MysqlSubject(Vec<MysqlServer>);

fn start(flavour: MysqlFlavour, setup: Setup<'_>) -> Box<dyn Subject> {
    let primary = match setup {
        Setup::Tls(certificates) => MysqlServer::start_with_tls(flavour, certificates),
        Setup::Single | Setup::Replicated => {
            MysqlServer::start_with(flavour, &["--default-time-zone=+08:00"])
        }
    };
    let replica = matches!(setup, Setup::Replicated).then(|| primary.start_replica());
    Box::new(MysqlSubject([primary].into_iter().chain(replica).collect()))
}

impl Subject for MysqlSubject {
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
