//! The sink for PostgreSQL as a subject.

use std::path::Path;

use sluice_testkit::{PASSWORD, PostgresServer};

use crate::subject::{AfterFailover, AfterRefusal, Arrivals, POISON_USER, Setup, Subject};
use crate::tables::{CREATE_WRITES, queries};

connector_suite!(start, #[ignore = "needs PostgreSQL: .ci/run only tools"]);

/// The first server is the primary.
struct PostgresSubject(Vec<PostgresServer>);

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let primary = match setup {
        Setup::Tls(certificates) => {
            PostgresServer::start_with_tls(certificates, &["hostssl all all all scram-sha-256"])
        }
        Setup::Single | Setup::Replicated => PostgresServer::start_with(&["fsync=off"]),
    };
    primary.sql(&format!(
        "CREATE USER shop PASSWORD '{PASSWORD}'; GRANT CREATE ON SCHEMA public TO shop"
    ));
    let standby = matches!(setup, Setup::Replicated).then(|| primary.start_standby());
    Box::new(PostgresSubject([primary].into_iter().chain(standby).collect()))
}

impl Subject for PostgresSubject {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let hosts = match authority {
            Some(file) => format!("127.0.0.1 sslmode=verify-full sslrootcert={}", file.display()),
            None => self.0.iter().map(PostgresServer::host).collect::<Vec<_>>().join(","),
        };
        let login = format!("port={} user=shop password={PASSWORD}", self.0[0].port());
        vec!["postgres-sink".into(), format!("--postgres=dbname=postgres {login} host={hosts}")]
    }

    fn prepare(&mut self) {
        self.0[0].sql(&format!(
            "{CREATE_WRITES}; CREATE FUNCTION record_write() RETURNS trigger SECURITY DEFINER \
             LANGUAGE plpgsql AS 'BEGIN INSERT INTO writes VALUES (NEW.sequence); RETURN NEW; END'; \
             CREATE TRIGGER record_write BEFORE INSERT ON sluice_orders \
             FOR EACH ROW EXECUTE FUNCTION record_write()"
        ));
    }

    fn arrivals(&mut self) -> Arrivals {
        let rows = self.0[0].sql(&queries(
            "replace(reservation::text, '-', '')",
            "encode(note_bytes, 'hex')",
            "(extract(epoch FROM deadline) * 1000)::bigint",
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
