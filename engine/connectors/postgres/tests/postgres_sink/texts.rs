//! Tests names, notes and counts in the tables, and how a table of an earlier release gets them.

use sluice_client::{Cart, Count, Event, EventKind, ProductTerms, Texts, UserKey};
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::tokio_postgres::{Client, SimpleQueryMessage};
use sluice_postgres::{
    EventHandler, EventHandlerError, PostgresSink, PostgresTarget, SchemaError, TableName,
};
use sluice_protocol::limits::CART_NAME_MAX;
use sluice_protocol::text::TextFields;
use sluice_testkit::{PostgresServer, until};

use crate::fixture::{GROUP, SinkFixture, hold, pay, start};

const DROP_TEXT_COLUMNS: &str = "ALTER TABLE sluice_orders DROP product_text, DROP user_text, \
    DROP reservation_text, DROP note_bytes, DROP basket_uuid, DROP basket_text, \
    DROP basket_version, DROP basket_item, DROP basket_item_count, DROP basket_drawn";

const TEXTS: &str = "SELECT (product_text, user_text, reservation_text, encode(note_bytes, 'escape')) \
    FROM sluice_orders ORDER BY reservation";

const INDEXES: &str = "SELECT indexname FROM pg_indexes \
    WHERE tablename = 'sluice_orders' AND indexname LIKE '%text_idx' ORDER BY 1";

pub(crate) async fn connect(url: &str) -> Client {
    url.parse::<PostgresTarget>().unwrap().connect().await.unwrap()
}

/// The first column of each row, as text.
pub(crate) async fn column(db: &Client, query: &str) -> Vec<String> {
    let text = |message| match message {
        SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap().to_owned()),
        _ => None,
    };
    db.simple_query(query).await.unwrap().into_iter().filter_map(text).collect()
}

pub(crate) fn event(sequence: u64, kind: EventKind, id: u128, user: u64) -> Event {
    let view = Event {
        sequence,
        index: sequence,
        time_ms: sequence,
        kind: EventKind::Reserved,
        product: 1.into(),
        user: user.into(),
        quantity: 1,
        id: id.into(),
        detail: 9,
    };
    Event { kind, ..view }
}

fn texts(user: &str, note: &str) -> Texts {
    TextFields { product: b"SKU", user: user.as_bytes(), note: note.as_bytes(), ..TextFields::NONE }
        .into()
}

pub(crate) async fn apply(
    table: &mut OrdersTable,
    db: &mut Client,
    events: &[(Event, &Texts)],
) -> Result<(), EventHandlerError> {
    let transaction = db.transaction().await.unwrap();
    table.apply_with_texts(&transaction, events).await?;
    Ok(transaction.commit().await?)
}

/// Returns a handler that has found the table as an earlier release creates it.
pub(crate) async fn released_table(db: &Client) -> OrdersTable {
    let mut table = OrdersTable::default();
    let sql = format!(
        "DROP TABLE IF EXISTS sluice_orders CASCADE; {} {DROP_TEXT_COLUMNS}",
        table.create_sql()
    );
    db.batch_execute(&sql).await.unwrap();
    table.prepare(db).await.unwrap();
    table
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn orders_have_their_exact_texts_and_counts_are_recorded() {
    let shop = SinkFixture::open().await;
    let client = &shop.client;
    let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
    let longest = "😀".repeat(32);
    let names = ["sku", "SKU", "sku ", "01234", "NULL", "'); --\"{a,b}\\", "\n\x1b%", &longest];
    let note: Vec<u8> = (0..=255).collect();
    let cart_of = |name: &str| name[..name.floor_char_boundary(CART_NAME_MAX)].to_owned();
    let mut references = Vec::new();
    for name in names {
        assert!(client.put_product(name, 10, terms).await.unwrap().is_done());
        let cart = Cart::new(cart_of(name), name).item(name, 2).with_note(&note[..]);
        references.push(hold(client, cart).await.1);
    }
    let (_, second) = hold(client, Cart::new("second", 7).item("sku", 1)).await;
    let (third, _) = hold(client, Cart::new("third", 7).item("sku", 1)).await;
    // The first count writes 6 units off. The cancel pays 1 of the shortfall of 3.
    assert!(client.set_count(Count::new("sku", 1).with_id("c-1")).await.unwrap().is_done());
    assert!(client.cancel(third, 5).await.unwrap().is_released());
    assert!(pay(client, second).await);
    assert!(!pay(client, references[0]).await);
    assert!(client.set_count(Count::new(1, 0).with_id("c-2")).await.unwrap().is_done());
    let sink =
        start(PostgresSink::new(client.consume(GROUP), shop.target(), OrdersTable::default()));
    shop.wait_until_caught_up().await;
    assert_eq!(sink.stop().await.refused_deliveries, 0);

    let db = shop.connect().await;
    let by_text = "SELECT product_text, note_bytes, user_id::text FROM sluice_orders \
                   WHERE reservation_text = $1 AND user_text = $2";
    for name in names {
        let row = db.query_one(by_text, &[&(cart_of(name) + "#1"), &name]).await.unwrap();
        let number = UserKey::from(name).id().to_string();
        assert_eq!((row.get(0), row.get(1), row.get(2)), (name, &note[..], &number[..]));
    }
    assert!(names.iter().any(|name| UserKey::from(*name).id().0 > i64::MAX as u64));
    let ended = "SELECT (reservation_text, state, reason) FROM sluice_orders WHERE state <> 'held' ORDER BY sequence";
    let expected = ["(third#1,cancelled,5)", "(second#1,sold,)", "(sku#1,cancelled,4000000001)"];
    assert_eq!(column(&db, ended).await, expected);
    let counts =
        "SELECT (id_text, product_text, units, shortfall) FROM sluice_counts ORDER BY sequence";
    assert_eq!(column(&db, counts).await, ["(c-1,sku,1,3)", "(c-2,,0,0)"]);
    assert_eq!(column(&db, INDEXES).await.len(), 3);

    // A handler that knows only numbers and stand-ins stores the same orders.
    let orders = shop.orders().await;
    assert_eq!(orders.len(), names.len() + 2);
    db.batch_execute("TRUNCATE sluice_orders, sluice_groups, sluice_cursors").await.unwrap();
    assert!(client.seek_group(GROUP, 0).await.unwrap().is_done());
    let sink = start(shop.sink());
    shop.assert_each_event_applied_once().await;
    assert_eq!((sink.stop().await.refused_deliveries, shop.orders().await), (0, orders));
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_released_table_changes_only_when_an_event_needs_it() {
    let postgres = PostgresServer::start();
    let (mut db, mut other) = (connect(&postgres.url()).await, connect(&postgres.url()).await);
    let (none, ann) = (Texts::default(), texts("ann", "gift"));
    let reserved = |id: u64| event(id, EventKind::Reserved, id.into(), 2);
    let counted = |id: u64| event(id, EventKind::Counted, id.into(), 0);
    let mut table = released_table(&db).await;
    apply(&mut table, &mut db, &[(reserved(1), &none)]).await.unwrap();
    assert!(db.simple_query(TEXTS).await.is_err(), "numbers add no column");

    // A reader blocks the change. That is neither the fault of the event, nor permanent.
    other.batch_execute("BEGIN; SELECT FROM sluice_orders").await.unwrap();
    let error = apply(&mut table, &mut db, &[(reserved(2), &ann)]).await.unwrap_err();
    assert!(matches!(error, EventHandlerError::Schema(SchemaError::Postgres { .. })), "{error}");
    other.batch_execute("COMMIT").await.unwrap();

    // The second member waits for the first, which has not committed its changes.
    let (mut second, observer) = (table.clone(), connect(&postgres.url()).await);
    let transaction = db.transaction().await.unwrap();
    table.apply_with_texts(&transaction, &[(reserved(2), &ann), (counted(3), &ann)]).await.unwrap();
    let commit = async {
        let waiting = "SELECT pid FROM pg_locks WHERE NOT granted";
        until("the second member to wait", async || !column(&observer, waiting).await.is_empty())
            .await;
        transaction.commit().await.unwrap();
    };
    let events = [(reserved(4), &ann), (counted(5), &ann)];
    tokio::join!(apply(&mut second, &mut other, &events), commit).0.unwrap();
    assert_eq!(column(&db, TEXTS).await, ["(,,,)", "(SKU,ann,,gift)", "(SKU,ann,,gift)"]);
    assert_eq!(column(&db, "SELECT sequence FROM sluice_counts ORDER BY 1").await, ["3", "5"]);
    assert_eq!(column(&db, INDEXES).await.len(), 3);

    // A member without texts writes only the released columns, and the texts stay.
    let confirmed = event(6, EventKind::Confirmed, 2, 2);
    apply(&mut OrdersTable::default(), &mut db, &[(confirmed, &none)]).await.unwrap();
    assert_eq!(column(&db, TEXTS).await[1], "(SKU,ann,,gift)");

    // A role that may not change tables stops with the SQL, and refuses no event.
    let mut table = released_table(&db).await;
    let role = "DROP TABLE sluice_counts; CREATE ROLE sink; GRANT ALL ON sluice_orders TO sink; SET ROLE sink";
    db.batch_execute(role).await.unwrap();
    table.prepare(&db).await.unwrap();
    apply(&mut table, &mut db, &[(reserved(1), &none)]).await.unwrap();
    let Err(EventHandlerError::Schema(SchemaError::CannotExtend { sql, .. })) =
        apply(&mut table, &mut db, &[(reserved(2), &ann)]).await
    else {
        panic!("the role is not the owner")
    };
    other.batch_execute(&sql).await.unwrap();
    apply(&mut table, &mut db, &[(reserved(2), &ann)]).await.unwrap();
    other
        .batch_execute(&(table.upgrade_sql() + "GRANT ALL ON sluice_counts TO sink"))
        .await
        .unwrap();
    apply(&mut table, &mut db, &[(counted(3), &ann)]).await.unwrap();

    // The shop's own column is never overwritten.
    let mut table = released_table(&other).await;
    other.batch_execute("ALTER TABLE sluice_orders ADD user_text text").await.unwrap();
    table.prepare(&other).await.unwrap();
    let error = apply(&mut table, &mut other, &[(reserved(2), &ann)]).await.unwrap_err();
    assert!(matches!(error, EventHandlerError::Schema(SchemaError::WrongColumn { .. })), "{error}");
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_row_has_the_texts_of_its_last_reservation_as_far_as_the_encoding_allows() {
    let postgres = PostgresServer::start();
    let mut db = connect(&postgres.url()).await;
    let mut table = OrdersTable::default();
    table.prepare(&db).await.unwrap();
    let (none, ann, bob) = (Texts::default(), texts("ann", "gift"), texts("bob", ""));
    for (sequence, kind, user, texts, row) in [
        (2, EventKind::Extended, 2, &ann, "(SKU,ann,,gift)"),
        (3, EventKind::Expired, 2, &none, "(SKU,ann,,gift)"),
        (4, EventKind::Reserved, 3, &bob, "(SKU,bob,,)"),
        // A redriven dead letter of the first reservation.
        (1, EventKind::Reserved, 2, &ann, "(SKU,bob,,)"),
        (5, EventKind::Reserved, 4, &none, "(SKU,,,)"),
    ] {
        apply(&mut table, &mut db, &[(event(sequence, kind, 1, user), texts)]).await.unwrap();
        assert_eq!(column(&db, TEXTS).await, [row], "after event {sequence}");
    }

    let mut long = OrdersTable::new(TableName::new("ü".repeat(31)).in_schema("public"));
    long.prepare(&db).await.unwrap();
    apply(&mut long, &mut db, &[(event(1, EventKind::Counted, 1, 0), &ann)]).await.unwrap();
    assert_eq!(column(&db, &format!("SELECT units FROM {}_counts", "ü".repeat(28))).await, ["1"]);

    let create = "CREATE DATABASE latin ENCODING LATIN1 LOCALE 'C' TEMPLATE template0";
    db.batch_execute(create).await.unwrap();
    let mut db = connect(&postgres.url().replace("/postgres?", "/latin?")).await;
    table.prepare(&db).await.unwrap();
    let reserved = event(1, EventKind::Reserved, 1, 2);
    apply(&mut table, &mut db, &[(reserved, &texts("😀", "gift"))]).await.unwrap();
    assert_eq!(column(&db, TEXTS).await, ["(SKU,,,gift)"]);
}
