//! Runs `sluice postgres-sink` and `sluice reconcile` with a real standby that lags, and with a
//! database that does not answer. Lag must not look like loss, and loss must not go unnoticed.

use std::time::Duration;

use sluice_client::statement::encoding::read_statement;
use sluice_client::{Cart, Client, GroupSettings, ProductTerms, Start};
use sluice_postgres::orders::TABLE_DEFAULT;
use sluice_postgres::reconcile::PostgresOrders;
use sluice_postgres::{GROUP_DEFAULT, PostgresTarget, Shard, SinkTables, TableName};
use sluice_server::http_client::get_streaming;
use sluice_sink::reconcile::reconciliation::compare;
use sluice_sink::reconcile::repair::RepairPlan;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{ComparisonError, StatementTexts, StockStatement};
use sluice_testkit::command::{CommandResult, run_sluice, run_sluice_text};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::{PgBouncer, PostgresServer, TIMEOUT, TestServer, until};

use crate::carts::{hold, new_cart_name};
use tempfile::TempDir;

/// A server with one product, and a primary database.
struct DatabaseShop {
    server: TestServer,
    client: Client,
    primary: PostgresServer,
    logs: TempDir,
}

impl DatabaseShop {
    async fn open() -> Self {
        let server = TestServer::start();
        let client = Client::builder()
            .deadline(TIMEOUT / 2)
            .connect_deadline(TIMEOUT / 2)
            .connect(&server.url())
            .await
            .unwrap();
        let terms = ProductTerms {
            opens_ms: 0,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: 600_000,
            unlimited: false,
        };
        assert!(client.put_product(1, 100, terms).await.unwrap().is_done());
        let primary = PostgresServer::start_with(&["fsync=off", "wal_level=logical"]);
        Self { server, client, primary, logs: tempfile::tempdir().unwrap() }
    }

    fn start_sink(&self, database: &str) -> CommandProcess {
        let arguments = ["postgres-sink", "--server", &self.server.url(), "--postgres", database];
        CommandProcess::start(&arguments, &self.logs.path().join("sink"))
    }

    async fn sell_ten(&self) {
        for user in 1..=10_u64 {
            hold(&self.client, Cart::new(new_cart_name(), user).item(1_u64, 1)).await;
        }
    }

    /// Sells ten units, and waits until the sink has stored them. Returns the last sequence.
    async fn store_ten(&self) -> String {
        self.sell_ten().await;
        let last = self.client.stream_bounds().await.unwrap().last;
        let group = async || self.client.group(GROUP_DEFAULT).await.unwrap();
        until("the sink", async || group().await.is_some_and(|group| group.cursor == last)).await;
        last.to_string()
    }

    fn reconcile(&self, database: &str, flags: &[&str]) -> CommandResult {
        let (url, ops) = (self.server.url(), self.server.ops_address().to_string());
        let command = ["reconcile", "--server", &url, "--ops", &ops, "--postgres", database];
        run_sluice(&[&command[..], &["--limit", "0", "--deadline", "60s"], flags].concat())
    }

    fn assert_equal(&self, database: &str, flags: &[&str], orders: u64) {
        let report = self.reconcile(database, &[&["--wait", "60s"], flags].concat());
        assert_eq!((report.code, report.json["equal"].as_u64()), (0, Some(orders)), "{report:?}");
    }

    fn assert_lags(&self, database: &str) {
        let report = self.reconcile(database, &["--wait", "300ms"]);
        assert_eq!(report.code_and_outcome(), (3, "behind"));
        assert!(report.message().contains("the database is a replica"), "{report:?}");
    }

    fn statement(&self) -> StockStatement {
        let address = self.server.ops_address().to_string();
        let (_, body) = get_streaming(&address, "/statement", TIMEOUT, TIMEOUT).unwrap();
        let mut entries = Vec::new();
        let (header, totals, _) = read_statement(body, |entry, _| entries.push(entry)).unwrap();
        StockStatement { header, totals, entries }
    }
}

/// Compiles only if a program can run this future in a task.
fn sendable<F: Send>(future: F) -> F {
    future
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn the_command_that_the_sink_prints_after_a_failover_brings_back_each_order() {
    run(async {
        let mut shop = DatabaseShop::open().await;
        let standby = shop.primary.start_standby();
        let database = format!("host={},{} user=postgres", shop.primary.host(), standby.host());
        let sink = shop.start_sink(&database);
        shop.store_ten().await;
        standby.stop_replication(&shop.primary);
        let acknowledged = shop.store_ten().await;
        shop.primary.kill();
        standby.promote();
        shop.sell_ten().await;
        until("the advice", async || sink.log_output().contains("--accept-gap")).await;
        let log = sink.log_output();
        let advice = log.split('`').nth(1).unwrap();
        let words: Vec<_> =
            advice.split_whitespace().skip(1).chain(["--deadline", "60s"]).collect();
        // On a primary, these orders are lost and do not lag.
        let report = shop.reconcile(&database, &["--at", &acknowledged]);
        assert_eq!((report.code, report.json["missing"].as_u64()), (1, Some(10)), "{report:?}");
        assert_eq!(run_sluice_text(&words).0, 0, "{words:?}");
        let mut sink = shop.start_sink(&database);
        shop.assert_equal(&database, &[], 30);
        sink.stop();
        assert_eq!(standby.sql("SELECT count(*) FROM sluice_gaps"), "0");
    });
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer: apt-get install --no-install-recommends postgresql pgbouncer"]
fn reconcile_waits_for_a_standby_that_lags_and_reports_no_missing_order() {
    run(async {
        let shop = DatabaseShop::open().await;
        let standby = shop.primary.start_standby();
        let pooler = PgBouncer::start(&standby);
        let mut sink = shop.start_sink(&shop.primary.url());
        let replicated = shop.store_ten().await;
        standby.stop_replication(&shop.primary);
        shop.store_ten().await;
        // Partitions without events keep their old cursors, which is no lag.
        sink.kill();
        shop.assert_lags(&standby.url());
        shop.assert_lags(&pooler.url());
        shop.assert_equal(&standby.url(), &["--at", &replicated], 10);
        let both = format!("host={},{} user=postgres", standby.host(), shop.primary.host());
        shop.assert_equal(&both, &["--repair"], 20);

        let readers = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'audit'";
        std::thread::scope(|scope| {
            scope.spawn(|| {
                run(until("reconcile to connect", async || standby.sql(readers) == "1"));
                standby.resume_replication(&shop.primary);
            });
            shop.assert_equal(&format!("{}&application_name=audit", standby.url()), &[], 20);
        });
        shop.assert_equal(&pooler.url(), &[], 20);
    });
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn a_redriven_order_that_has_not_reached_the_standby_is_lag() {
    run(async {
        let shop = DatabaseShop::open().await;
        let (client, standby) = (&shop.client, shop.primary.start_standby());
        let settings = GroupSettings { attempts_max: 1, ..GroupSettings::default() };
        assert!(client.put_group(GROUP_DEFAULT, Start::End, &settings).await.unwrap().is_done());
        let mut sink = shop.start_sink(&shop.primary.url());
        shop.store_ten().await;
        shop.primary
            .sql("ALTER TABLE sluice_orders ADD CONSTRAINT no_3 CHECK (user_id <> 3) NOT VALID");
        shop.store_ten().await;
        standby.stop_replication(&shop.primary);
        let report = shop.reconcile(&standby.url(), &[]);
        assert_eq!((report.code, report.json["missing"].as_u64()), (1, Some(1)), "{report:?}");

        shop.primary.sql("ALTER TABLE sluice_orders DROP CONSTRAINT no_3");
        let dead_letters = async || client.dead_letters(GROUP_DEFAULT, 0).await.unwrap().unwrap();
        let sequence = dead_letters().await[0].sequence;
        let _ = client.redrive(GROUP_DEFAULT, sequence).await.unwrap();
        until("the dead letter to be stored", async || dead_letters().await.is_empty()).await;
        shop.assert_lags(&standby.url());
        standby.resume_replication(&shop.primary);
        shop.assert_equal(&standby.url(), &[], 20);
        sink.stop();
    });
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn reconcile_reports_the_lag_of_a_logical_replica_as_lag() {
    run(async {
        let shop = DatabaseShop::open().await;
        let mut sink = shop.start_sink(&shop.primary.url());
        shop.store_ten().await;
        let replica = shop.primary.start_standby();
        replica.promote();
        shop.primary.sql("CREATE PUBLICATION orders FOR ALL TABLES");
        replica.sql(&format!(
            "CREATE SUBSCRIPTION orders CONNECTION '{}' PUBLICATION orders \
             WITH (copy_data = false, enabled = false)",
            shop.primary.url()
        ));
        shop.store_ten().await;
        shop.assert_lags(&replica.url());
        replica.sql("ALTER SUBSCRIPTION orders ENABLE");
        shop.assert_equal(&replica.url(), &[], 20);
        sink.stop();
    });
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn reconcile_ends_if_the_database_is_silent_or_ahead_but_not_by_its_statement_timeout() {
    run(async {
        let shop = DatabaseShop::open().await;
        let database = shop.primary.url();
        let mut sink = shop.start_sink(&database);
        shop.store_ten().await;
        sink.stop();

        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("postgres://{}?connect_timeout=1", silent.local_addr().unwrap());
        assert_eq!(shop.reconcile(&url, &[]).code_and_outcome(), (3, "database_unavailable"));
        let stranger = format!("host={} user=stranger", shop.primary.host());
        assert_eq!(shop.reconcile(&stranger, &[]).code_and_outcome(), (2, "database_refused"));

        let target: PostgresTarget = database.parse().unwrap();
        let (locker, short) = (target.connect().await.unwrap(), Duration::from_millis(200));
        locker.batch_execute("BEGIN; LOCK sluice_cursors").await.unwrap();
        let connect = async || {
            let db = sendable(target.connect()).await.unwrap();
            let orders = TableName::new(TABLE_DEFAULT);
            let tables = Box::new(PostgresOrders { db, tables: SinkTables::default(), orders });
            let group = GROUP_DEFAULT.to_owned();
            OrderDatabase { tables, shard: Shard::WHOLE, group, timeout: short }
        };
        let databases = &mut [connect().await];
        let compared = compare(&shop.client, databases, shop.statement().into(), short, |_, _| {});
        let error = sendable(compared).await.err();
        assert!(matches!(error, Some(ComparisonError::DatabaseSilent { .. })));
        let (plan, texts) = (RepairPlan::default(), StatementTexts::default());
        let mut db = connect().await;
        let written = plan.write(&shop.client, &mut db, &[0; 64], &texts, || ());
        assert!(sendable(written).await.is_err());
        locker.batch_execute("COMMIT").await.unwrap();

        // A large table takes longer than the server allows for a statement.
        shop.primary.sql(
            "CREATE VIEW unlimited AS SELECT * FROM sluice_orders \
             WHERE current_setting('statement_timeout') = '0'",
        );
        let impatient = format!("{database}&options=-c%20statement_timeout%3D90s");
        shop.assert_equal(&impatient, &["--table", "unlimited"], 10);

        shop.primary.sql("UPDATE sluice_cursors SET done_through = 1000 WHERE partition = 5");
        assert_eq!(shop.reconcile(&database, &[]).code_and_outcome(), (1, "ahead"));
    });
}
