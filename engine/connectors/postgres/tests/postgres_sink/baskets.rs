//! Tests the view of items and the table of returns.

use std::time::Duration;

use sluice_client::{Event, EventKind, SaleName, Start, Texts};
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::{EventHandler, EventHandlerError, PostgresSink, SchemaError};
use sluice_protocol::basket::{OrderLink, line_id};
use sluice_protocol::folded::hash_words;
use sluice_protocol::text::{DropRound, TextFields};
use sluice_testkit::{PostgresServer, sample_checkout};

use crate::fixture::{GROUP, SinkFixture, start};
use crate::texts::{apply, column, connect, event, released_table};

const ITEMS: &str = "SELECT (order_text, version, coalesce(product_text, product::text), quantity, \
    drawn, state, complete, returned) FROM sluice_items ORDER BY order_text, item";

const ALL_ITEMS: [&str; 6] = [
    "(A-1#1,2,SHOE-43,2,f,sold,t,2)",
    "(A-1#1,2,SET,1,f,sold,t,1)",
    "(A-1#1,2,33,1,f,sold,t,1)",
    "(A-1#1,2,9,2,t,sold,t,2)",
    "(B-1#1,1,SHOE-42,1,f,held,t,0)",
    "(B-1#1,1,9,1,f,held,t,0)",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn two_members_write_orders_with_their_items_and_each_return_once() {
    let shop = SinkFixture::open().await;
    let db = shop.connect().await;
    released_table(&db).await;
    let sink = || {
        start(PostgresSink::new(shop.client.consume(GROUP), shop.target(), OrdersTable::default()))
    };
    let sinks = [sink(), sink()];
    sample_checkout::sell_and_return(&shop.client).await;
    shop.wait_until_caught_up().await;
    for sink in sinks {
        assert_eq!(sink.stop().await.refused_deliveries, 0);
    }
    assert!(shop.client.seek_group(GROUP, 0).await.unwrap().is_done());
    let again = sink();
    shop.wait_until_caught_up().await;
    again.stop().await;

    assert_eq!(column(&db, ITEMS).await, ALL_ITEMS);
    let returns = "SELECT (max(id_text), order_text, user_text, count(*), item_count, sum(quantity), written_off, keeps_limit) \
        FROM sluice_returns GROUP BY sequence - item, order_text, user_text, item_count, written_off, keeps_limit ORDER BY 1";
    assert_eq!(
        column(&db, returns).await,
        ["(R-1,A-1#1,ann,1,1,1,t,t)", "(R-2,A-1#1,ann,4,4,5,f,f)"]
    );
    for (condition, index) in [
        ("order_text = 'A-1#1'", "basket_text_idx"),
        ("order_id = md5('')::uuid", "basket_uuid_idx"),
    ] {
        let explain = format!(
            "SET enable_seqscan = off; EXPLAIN SELECT * FROM sluice_items WHERE {condition}"
        );
        let plan = column(&db, &explain).await.join("\n");
        assert!(plan.contains(index) && !plan.contains("Seq Scan"), "{plan}");
        assert_eq!(plan.matches("Index Cond").count(), 4, "{plan}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn in_any_order_of_events_a_complete_order_is_one_that_the_server_has_had() {
    let shop = SinkFixture::open().await;
    sample_checkout::sell_and_return(&shop.client).await;
    let last = shop.client.stream_bounds().await.unwrap().last;
    let (mut tail, mut events) = (shop.client.tail(Start::Beginning).await.unwrap(), Vec::new());
    while tail.last_sequence() < last {
        let batch = tail.next(Duration::ZERO).await.unwrap();
        events.extend(batch.with_texts().map(|(event, texts)| (*event, texts.clone())));
    }
    events.retain(|(event, _)| event.kind.has_user());
    let (mut db, mut table) = (shop.connect().await, OrdersTable::default());
    table.prepare(&db).await.unwrap();
    db.batch_execute(&table.upgrade_sql()).await.unwrap();
    let complete = "SELECT concat_ws(' ', order_text, version, state, count(*)) FROM sluice_items \
        WHERE complete GROUP BY order_text, version, state";
    let real = ["A-1#1 1 held 1", "A-1#1 2 held 4", "A-1#1 2 sold 4", "B-1#1 1 held 2"];
    for seed in 0..8 {
        db.batch_execute("DELETE FROM sluice_orders; DELETE FROM sluice_returns").await.unwrap();
        for (event, texts) in &events {
            apply(&mut table, &mut db, &[(*event, texts)]).await.unwrap();
            for order in column(&db, complete).await {
                assert!(real.contains(&order.as_str()), "{order} after {event:?}, seed {seed}");
            }
        }
        assert_eq!(column(&db, ITEMS).await, ALL_ITEMS, "seed {seed}");
        events.sort_by_key(|(event, _)| hash_words(&[seed, event.sequence]));
    }
}

fn item(sequence: u64, kind: EventKind, version: u16, line: u16, lines: u16) -> (Event, Texts) {
    let mut order = Vec::new();
    if (version, lines) != (1, 1) {
        OrderLink::new(1.into(), version, line, lines, false).write(b"", &mut order);
    }
    let texts = TextFields { order: &order, ..TextFields::NONE }.into();
    (event(sequence, kind, line_id(1.into(), version, line).0, 2), texts)
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_forgotten_id_shows_only_its_new_items_and_a_shops_own_table_is_not_used() {
    let postgres = PostgresServer::start();
    let (mut db, mut table) = (connect(&postgres.url()).await, OrdersTable::default());
    table.prepare(&db).await.unwrap();
    let (first, texts) = item(1, EventKind::Reserved, 1, 1, 3);
    for own in ["sluice_returns (id int)", "sluice_returns (x int)", "sluice_items (x int)"] {
        db.batch_execute(&format!("CREATE TABLE {own}")).await.unwrap();
        let error = apply(&mut table, &mut db, &[(first, &texts)]).await.unwrap_err();
        let EventHandlerError::Schema(error) = error else { panic!("{error}") };
        assert!(!matches!(error, SchemaError::Postgres { .. }), "{error}");
        db.batch_execute("DROP TABLE IF EXISTS sluice_returns, sluice_items").await.unwrap();
    }
    let mut sequence = 0;
    for (version, lines) in [(1, 3), (7, 2), (1, 2), (1, 2), (1, 1)] {
        for kind in [EventKind::Reserved, EventKind::Expired] {
            for line in 1..=lines {
                sequence += 1;
                let (event, texts) = item(sequence, kind, version, line, lines);
                apply(&mut table, &mut db, &[(event, &texts)]).await.unwrap();
                let found = column(&db, "SELECT version FROM sluice_items WHERE complete").await;
                let rows = if line == lines { lines.into() } else { 0 };
                assert_eq!(found, vec![version.to_string(); rows], "after event {sequence}");
            }
        }
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn one_item_of_a_cart_or_a_drop_brings_the_view_if_the_sink_can_create_it() {
    let postgres = PostgresServer::start();
    let (mut db, mut table) = (connect(&postgres.url()).await, OrdersTable::default());
    let round = DropRound::new(SaleName::new("friday").unwrap(), 0, false).to_text();
    let cart = TextFields { id: b"A#1", ..TextFields::NONE };
    let weak_role = "CREATE ROLE sink; GRANT ALL ON ALL TABLES IN SCHEMA public TO sink; \
        REVOKE CREATE ON SCHEMA public FROM PUBLIC; SET ROLE sink";
    for (fields, obstacle, views) in [
        (TextFields { id: b"A", ..TextFields::NONE }, "", "0"),
        (TextFields { round: &round, ..TextFields::NONE }, "", "1"),
        (cart, "", "1"),
        (cart, "CREATE TABLE sluice_returns (x int)", "0"),
        (cart, weak_role, "0"),
    ] {
        let reset = "DROP TABLE IF EXISTS sluice_orders, sluice_returns CASCADE";
        db.batch_execute(reset).await.unwrap();
        table.prepare(&db).await.unwrap();
        db.batch_execute(obstacle).await.unwrap();
        let (held, texts) = (event(1, EventKind::Reserved, 1, 2), Texts::from(fields));
        apply(&mut table, &mut db, &[(held, &texts)]).await.unwrap();
        assert_eq!(column(&db, "SELECT count(*) FROM sluice_orders").await, ["1"]);
        let select = "SELECT count(*) FROM pg_views WHERE viewname = 'sluice_items'";
        assert_eq!(column(&db, select).await, [views], "{texts:?} {obstacle}");
    }
}
