//! Tests with a host that says nothing, and with transactions that exceed a time limit. None of
//! them needs a person, so the sink must store each order.

use std::future::pending;
use std::net::TcpListener;
use std::time::Duration;

use sluice_client::Event;
use sluice_postgres::tokio_postgres::{Client, Transaction};
use sluice_postgres::{EventHandler, EventHandlerError, PostgresSink, PostgresTarget};
use sluice_testkit::{PostgresServer, TIMEOUT};

use crate::fixture::{AuditedOrdersTable, GROUP, LostConnections, SinkFixture, start};

async fn open_shop() -> SinkFixture {
    SinkFixture::open_with(PostgresServer::start_with(&["fsync=off"])).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_host_that_accepts_and_says_nothing_is_left_for_the_next_one() {
    let mut shop = open_shop().await;
    shop.sell(40).await;
    // The kernel accepts the connections, and nobody reads them.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, host) = (silent.local_addr().unwrap().port(), shop.postgres.host());
    let hosts = format!("host=127.0.0.1,{host} port={port},5432 user=postgres");
    // Without `connect_timeout`, the sink's own timeout applies to each host.
    for (parameter, timeout) in [("connect_timeout=1", TIMEOUT * 2), ("", Duration::from_secs(2))] {
        let sink = shop.sink_at(&format!("{hosts} {parameter}")).transaction_timeout(timeout);
        let running_sink = start(sink);
        shop.sell(40).await;
        shop.assert_orders_match().await;
        running_sink.stop().await;
    }
    let alone = format!("postgres://127.0.0.1:{port}?connect_timeout=1");
    let alone = alone.parse::<PostgresTarget>().unwrap();
    let error = tokio::time::timeout(TIMEOUT, alone.connect()).await.unwrap().unwrap_err();
    assert_eq!(error.to_string(), "no answer within 1s");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_batch_that_exceeds_the_statement_timeout_gets_smaller() {
    let mut shop = open_shop().await;
    let first = start(shop.sink());
    shop.wait_until_caught_up().await;
    first.stop().await;
    shop.postgres.sql(
        "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql \
         AS 'BEGIN PERFORM pg_sleep(0.001); RETURN NEW; END'; \
         CREATE TRIGGER slow BEFORE INSERT ON sluice_orders FOR EACH ROW EXECUTE FUNCTION slow()",
    );
    shop.sell(1_000).await;
    let losses = LostConnections::default();
    let database = format!("{}&options=-c%20statement_timeout%3D300ms", shop.postgres.url());
    let running_sink = start(shop.sink_at(&database).observe(losses.observer()));
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    losses.wait_for("57014").await;
    assert_eq!(running_sink.stop().await.refused_deliveries, 0);
}

/// A handler that never finishes a batch of more than 100 events.
#[derive(Default)]
struct SlowHandler(AuditedOrdersTable);

impl EventHandler for SlowHandler {
    async fn prepare(&mut self, client: &Client) -> Result<(), EventHandlerError> {
        self.0.prepare(client).await
    }

    async fn apply_with_texts(
        &mut self,
        transaction: &Transaction<'_>,
        events: &[(Event, &sluice_client::Texts)],
    ) -> Result<(), EventHandlerError> {
        if events.len() > 100 {
            pending::<()>().await;
        }
        self.0.apply_with_texts(transaction, events).await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_batch_that_exceeds_the_timeout_of_the_sink_gets_smaller() {
    let mut shop = open_shop().await;
    shop.sell(160).await;
    let sink = PostgresSink::new(shop.client.consume(GROUP), shop.target(), SlowHandler::default());
    let running_sink = start(sink.transaction_timeout(Duration::from_secs(2)));
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    assert!(running_sink.stop().await.connection_losses > 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn errors_that_need_no_person_are_retried_and_refuse_no_event() {
    let mut shop = open_shop().await;
    let losses = LostConnections::default();
    let running_sink = start(shop.sink().observe(losses.observer()));
    shop.wait_until_caught_up().await;
    for (code, statement) in [
        ("26000", "EXECUTE 'EXECUTE lost'"),
        ("42P05", "EXECUTE 'PREPARE twice AS SELECT'; EXECUTE 'PREPARE twice AS SELECT'"),
        ("XX000", "PERFORM pg_describe_object(1, 1, 1)"),
        ("55P03", "RAISE lock_not_available"),
    ] {
        shop.postgres.sql(&format!(
            "CREATE OR REPLACE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql \
             AS $$BEGIN {statement}; END$$; \
             CREATE OR REPLACE TRIGGER fail BEFORE INSERT ON sluice_orders EXECUTE FUNCTION fail()"
        ));
        shop.hold(1, 1, 1).await;
        losses.wait_for(code).await;
    }
    shop.postgres.sql("DROP TRIGGER fail ON sluice_orders");
    shop.assert_orders_match().await;
    assert_eq!(running_sink.stop().await.refused_deliveries, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_locked_table_is_named_as_the_cause() {
    let mut shop = open_shop().await;
    let losses = LostConnections::default();
    let sink = shop.sink().transaction_timeout(Duration::from_secs(2));
    let running_sink = start(sink.observe(losses.observer()));
    shop.wait_until_caught_up().await;
    let migration = shop.connect().await;
    migration.batch_execute("BEGIN; LOCK sluice_orders").await.unwrap();
    shop.hold(1, 1, 1).await;
    losses.wait_for("Another session has locked").await;
    migration.batch_execute("COMMIT").await.unwrap();
    shop.assert_orders_match().await;
    assert_eq!(running_sink.stop().await.refused_deliveries, 0);
}
