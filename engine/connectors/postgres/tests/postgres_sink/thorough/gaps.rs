//! A gap in the retained events is recorded and reported, never skipped silently.
//!
//! The test needs the feature `sluice-engine/failpoints`: only such builds accept a retention limit
//! that is small enough for a test to exceed. `.ci/run thorough fail-points` runs it.

use std::time::Duration;

use sluice_client::{Client, GroupSettings, ProductTerms};
use sluice_postgres::{PostgresSink, tokio_postgres};
use sluice_sink::reconcile::MissingEvents;
use sluice_testkit::TestServer;
use sluice_testkit::{PostgresServer, until};

use crate::fixture::{
    AuditedOrdersTable, EXPIRING_PRODUCT, GROUP, PRODUCTS, saved_progress, sell, start,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql; and --features sluice-engine/failpoints"]
async fn events_deleted_by_retention_are_recorded_as_a_gap() {
    let server =
        TestServer::start_with_config(|config| config.with("stream.retention_bytes", "64KiB"));
    let postgres = PostgresServer::start();
    let client = Client::connect(&server.url()).await.unwrap();
    let terms = ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 100,
        unlimited: true,
    };
    for product in (1..=PRODUCTS).chain([EXPIRING_PRODUCT]) {
        assert!(client.put_product(product, 0, terms).await.unwrap().is_done());
    }
    let lagging = GroupSettings { backlog_max: 500, ..GroupSettings::default() };
    let sink = || {
        PostgresSink::new(
            client.consume(GROUP).settings(lagging),
            postgres.url().parse().unwrap(),
            AuditedOrdersTable::default(),
        )
    };
    // Creates the group, with its cursor near the beginning of the stream.
    let first = start(sink());
    until("the group", async || {
        client.group(GROUP).await.unwrap().is_some_and(|group| group.cursor > 0)
    })
    .await;
    let counts = first.stop().await;
    assert_eq!(counts.gaps, 0);
    // The first record of a gap disappears without an error, as in a failover behind a pooler.
    postgres.sql(
        "CREATE SEQUENCE inserts; CREATE FUNCTION lose_first() RETURNS trigger LANGUAGE plpgsql AS \
         $$ BEGIN RETURN CASE WHEN nextval('inserts') > 1 THEN NEW END; END $$; \
         CREATE TRIGGER lose BEFORE INSERT ON sluice_gaps FOR EACH ROW EXECUTE FUNCTION lose_first()",
    );
    let first_stored = async || client.stream_bounds().await.unwrap().first;
    while first_stored().await <= 100 {
        sell(&client, 2_000).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let second = start(sink());
    let last = async || client.stream_bounds().await.unwrap().last;
    let cursor = async || client.group(GROUP).await.unwrap().unwrap().cursor;
    until("the sink to catch up", async || cursor().await == last().await).await;
    let counts = second.stop().await;
    // If a check of the database finds that the record is lost, it reports the same gap again.
    assert!((1..=2).contains(&counts.gaps), "{counts:?}");
    let (db, connection) = postgres
        .url()
        .parse::<tokio_postgres::Config>()
        .unwrap()
        .connect(tokio_postgres::NoTls)
        .await
        .unwrap();
    tokio::spawn(connection);
    let saved = saved_progress(db).await;
    let [MissingEvents { from, to }] = saved.gaps[..] else { panic!("{:?}", saved.gaps) };
    assert!(from > 1 && from <= to && to >= 100, "{from} to {to}");
}
