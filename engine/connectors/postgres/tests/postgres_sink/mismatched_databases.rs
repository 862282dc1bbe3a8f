//! Tests databases that do not match the group: restored from a backup, used by another cluster, or
//! with tables of another program.

use sluice_client::{Client, Consumer, ConsumerMessage, GroupSettings, Start};
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::{PostgresSink, PostgresSinkError, SchemaError, SinkTables, TableName};
use sluice_protocol::event::partition_of;
use sluice_testkit::TestServer;
use sluice_testkit::until;

use crate::fixture::{EXPIRING_PRODUCT, GROUP, PRODUCTS, SinkFixture, saved_progress, start};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_restored_database_is_refused_until_the_group_is_moved_back() {
    let mut shop = SinkFixture::open().await;
    let tables = [
        "applied_events",
        "sluice_orders",
        "sluice_cursors",
        "sluice_groups",
        "sluice_skipped",
        "sluice_gaps",
    ];
    shop.sell(100).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    let stored = shop.client.stream_bounds().await.unwrap().last;
    let db = shop.connect().await;
    for table in tables {
        db.batch_execute(&format!("CREATE TABLE kept_{table} AS SELECT * FROM {table}"))
            .await
            .unwrap();
    }
    shop.sell(100).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    // Restore the tables from the backup.
    for table in tables {
        let restore = format!("TRUNCATE {table}; INSERT INTO {table} SELECT * FROM kept_{table}");
        db.batch_execute(&restore).await.unwrap();
    }
    let error = start(shop.sink()).failure().await;
    let PostgresSinkError::EventsNotStored { unstored, .. } = &error else { panic!("{error:?}") };
    let last = shop.wait_until_caught_up().await;
    assert!(
        unstored.from == stored + 1 && unstored.to == last && !unstored.lists_all,
        "{unstored:?} {stored} {last}"
    );
    // The error must contain the command that repairs the group.
    let advice = format!("sluice group seek {GROUP} --to {} --yes", stored + 1);
    assert!(error.to_string().contains(&advice), "{error}");
    assert!(shop.client.seek_group(GROUP, stored).await.unwrap().is_done());
    let running_sink = start(shop.sink());
    until("the group to continue", async || shop.wait_until_caught_up().await >= last).await;
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn an_empty_database_is_refused_for_a_group_in_use_unless_skipping_is_accepted() {
    let mut shop = SinkFixture::open().await;
    shop.sell(100).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    let db = shop.connect().await;
    db.batch_execute(
        "DROP TABLE applied_events, sluice_orders, sluice_cursors, sluice_groups CASCADE",
    )
    .await
    .unwrap();
    let error = start(shop.sink()).failure().await;
    assert!(matches!(error, PostgresSinkError::GroupInUse { .. }), "{error:?}");
    let running_sink = start(shop.sink().accept_skipped());
    shop.reserved.clear();
    shop.hold(1, 1, 1).await;
    shop.wait_until_caught_up().await;
    until("the new order to be stored", async || {
        shop.orders().await.contains_key(&shop.reserved[0])
    })
    .await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn events_skipped_on_purpose_are_recorded_as_a_gap() {
    let mut shop = SinkFixture::open().await;
    shop.sell(40).await;
    let running_sink = start(shop.sink());
    let before = shop.wait_until_caught_up().await;
    running_sink.stop().await;
    shop.hold(1, 1, 1).await;
    let last = shop.client.stream_bounds().await.unwrap().last;
    assert!(shop.client.seek_group(GROUP, last).await.unwrap().is_done());
    let error = start(shop.sink()).failure().await;
    let PostgresSinkError::EventsNotStored { unstored, .. } = error else { panic!("{error:?}") };
    assert_eq!((&unstored.sequences[..], unstored.lists_all), (&[last][..], true));
    let running_sink = start(shop.sink().accept_skipped());
    let select_gaps = "SELECT from_sequence, to_sequence FROM sluice_gaps";
    let db = shop.connect().await;
    until("the gap", async || !db.query(select_gaps, &[]).await.unwrap().is_empty()).await;
    running_sink.stop().await;
    let row = db.query_one(select_gaps, &[]).await.unwrap();
    assert_eq!((row.get::<_, i64>(0), row.get::<_, i64>(1)), (before as i64 + 1, last as i64));
}

/// Receives and acknowledges `count` events, as another program would that uses the same group.
async fn acknowledge_events(consumer: &mut Consumer, count: usize) -> Vec<u64> {
    let mut acknowledged = Vec::new();
    while acknowledged.len() < count {
        let ConsumerMessage::Event(delivery) = consumer.next().await.unwrap().unwrap() else {
            continue;
        };
        let sequence = delivery.event().sequence;
        if delivery.ack().is_ok() {
            acknowledged.push(sequence);
        }
    }
    acknowledged
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn events_acknowledged_by_another_consumer_are_reported_and_can_be_delivered_again() {
    let mut shop = SinkFixture::open().await;
    let running_sink = start(shop.sink());
    shop.sell(40).await;
    shop.assert_orders_match().await;
    // Both members receive a part of the following events.
    let mut consumer = shop.client.consume(GROUP).open().await.unwrap();
    shop.sell(200).await;
    let acknowledged = acknowledge_events(&mut consumer, 20).await;
    consumer.close().await.unwrap();
    // The sink receives later events of the same partitions. It must not move its cursors beyond
    // the missing events.
    shop.sell(200).await;
    let error = running_sink.failure().await;
    let PostgresSinkError::EventsNotStored { unstored, .. } = error else { panic!("{error:?}") };
    assert!(unstored.from <= unstored.sequences[0], "{unstored:?}");
    assert!(
        unstored.sequences.iter().any(|sequence| acknowledged.contains(sequence)),
        "{unstored:?} {acknowledged:?}"
    );
    // The sink must find the missing events again if it is restarted without a repair.
    let error = start(shop.sink()).failure().await;
    let PostgresSinkError::EventsNotStored { unstored: again, .. } = error else {
        panic!("{error:?}")
    };
    assert!(again.sequences[0] <= unstored.sequences[0], "{again:?} {unstored:?}");
    assert!(shop.client.seek_group(GROUP, again.from - 1).await.unwrap().is_done());
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn another_consumer_is_detected_while_the_sink_is_idle() {
    let mut shop = SinkFixture::open().await;
    let running_sink = start(shop.sink());
    shop.sell(40).await;
    shop.assert_orders_match().await;
    let mut consumer = shop.client.consume(GROUP).open().await.unwrap();
    // Find a product whose partition now belongs to the other consumer.
    let members = shop.client.members(GROUP).await.unwrap().unwrap();
    let owned = members.last().unwrap().partitions;
    let product =
        (1..=PRODUCTS).find(|product| owned >> partition_of((*product).into()) & 1 == 1).unwrap();
    shop.hold(product, 1, 1).await;
    let ConsumerMessage::Event(delivery) = consumer.next().await.unwrap().unwrap() else {
        panic!("no event")
    };
    let sequence = delivery.event().sequence;
    delivery.ack().unwrap();
    consumer.flush().await.unwrap();
    // The other consumer stays in the group.
    let error = running_sink.failure().await;
    let PostgresSinkError::EventsNotStored { unstored, .. } = error else { panic!("{error:?}") };
    assert_eq!((unstored.sequences, unstored.lists_all), (vec![sequence], true));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_group_created_in_advance_starts_at_its_cursor_and_one_in_use_is_refused() {
    let mut shop = SinkFixture::open().await;
    shop.sell(40).await;
    // Wait for the expiries now. A later expiry would be an event about an order from before the
    // creation of the group, which the sink has never seen.
    let held = async || shop.client.product(EXPIRING_PRODUCT).await.unwrap().unwrap().held;
    until("the short holds to expire", async || held().await == 0).await;
    let settings = GroupSettings::default();
    assert!(shop.client.put_group(GROUP, Start::End, &settings).await.unwrap().is_done());
    let began_after = shop.client.stream_bounds().await.unwrap().last;
    let running_sink = start(shop.sink());
    shop.reserved.clear();
    shop.sell(40).await;
    shop.assert_orders_match().await;
    running_sink.stop().await;
    let saved = saved_progress(shop.connect().await).await;
    assert_eq!(saved.cursors.began_after, [began_after; 64]);
    // Move the group to a position before its start. It would now deliver events that the database
    // counts as applied, so the sink must refuse to run.
    assert!(shop.client.seek_group(GROUP, began_after - 1).await.unwrap().is_done());
    let error = start(shop.sink()).failure().await;
    assert!(matches!(error, PostgresSinkError::MovedBeforeStart { .. }), "{error:?}");

    let mut consumer = shop.client.consume("others").open().await.unwrap();
    acknowledge_events(&mut consumer, 1).await;
    consumer.close().await.unwrap();
    let others = shop.client.consume("others");
    let sink = || PostgresSink::new(others.clone(), shop.target(), OrdersTable::default());
    let error = start(sink()).failure().await;
    assert!(matches!(error, PostgresSinkError::GroupInUse { .. }), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_removed_group_is_created_again_at_the_position_of_the_database() {
    let mut shop = SinkFixture::open().await;
    shop.sell(40).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    assert!(shop.client.remove_group(GROUP).await.unwrap().is_done());
    shop.sell(40).await;
    let running_sink = start(shop.sink_with(shop.client.consume(GROUP).start(Start::End)));
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    assert_eq!(running_sink.stop().await.repeated, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_database_of_another_cluster_or_ahead_of_its_own_is_refused() {
    let mut shop = SinkFixture::open().await;
    shop.sell(40).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    // Simulates servers whose data directory was deleted. The new cluster starts at sequence 1.
    let server = TestServer::start();
    let client = Client::connect(&server.url()).await.unwrap();
    let sink = PostgresSink::new(client.consume(GROUP), shop.target(), OrdersTable::default());
    let error = start(sink).failure().await;
    assert!(matches!(error, PostgresSinkError::OtherCluster { .. }), "{error:?}");
    // Simulates servers that were restored from an older backup: the database gets a cursor beyond
    // their last event.
    let ahead = "UPDATE sluice_cursors SET done_through = 1000000 WHERE partition = 5";
    assert_eq!(shop.connect().await.execute(ahead, &[]).await.unwrap(), 1);
    let error = start(shop.sink()).failure().await;
    assert!(
        matches!(error, PostgresSinkError::DatabaseAhead { stored: 1_000_000, .. }),
        "{error:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_table_with_a_wrong_column_is_refused_with_its_name() {
    let shop = SinkFixture::open().await;
    let db = shop.connect().await;
    db.batch_execute("CREATE TABLE sluice_orders (reservation text, product numeric(20))")
        .await
        .unwrap();
    let error = start(shop.sink()).failure().await;
    let PostgresSinkError::Schema(SchemaError::WrongColumn { column, found, expected, .. }) = error
    else {
        panic!("{error:?}")
    };
    assert_eq!((column, found.as_str(), expected), ("reservation", "text", "uuid"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_login_without_rights_is_refused_until_its_tables_are_created() {
    let mut shop = SinkFixture::open().await;
    shop.sell(40).await;
    let table = TableName::new("orders \"of\" sluice").in_schema("shop");
    let tables = SinkTables::in_schema("shop");
    let orders = OrdersTable::new(table);
    let db = shop.connect().await;
    db.batch_execute(
        "CREATE ROLE humble LOGIN; CREATE SCHEMA shop; GRANT USAGE ON SCHEMA shop TO humble",
    )
    .await
    .unwrap();
    let login = |user: &str| format!("{}&user={user}", shop.postgres.url()).parse().unwrap();
    let sink = || {
        PostgresSink::new(shop.client.consume(GROUP), login("humble"), orders.clone())
            .tables(tables.clone())
    };
    let error = start(sink()).failure().await;
    assert!(matches!(error, PostgresSinkError::Schema(SchemaError::Postgres { .. })), "{error:?}");
    db.batch_execute(&format!("{} {}", tables.create_sql(), orders.create_sql())).await.unwrap();
    let grant = "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA shop TO humble";
    db.batch_execute(grant).await.unwrap();
    let running_sink = start(sink());
    shop.wait_until_caught_up().await;
    let count = format!("SELECT count(*) FROM {}", orders.table());
    assert_eq!(db.query_one(&count, &[]).await.unwrap().get::<_, i64>(0), 40);
    running_sink.stop().await;
    let sink = PostgresSink::new(shop.client.consume(GROUP), login("nobody"), orders.clone());
    let error = start(sink).failure().await;
    assert!(matches!(error, PostgresSinkError::Postgres(_)), "{error:?}");
}
