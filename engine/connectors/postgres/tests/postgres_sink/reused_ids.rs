//! Tests an id that contains no time and is used again after the servers have forgotten it. The new
//! reservation replaces a cancelled order in the database, but must not overwrite a sold one.

use sluice_postgres::EventHandler;
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::tokio_postgres::{NoTls, connect};
use sluice_protocol::event::{Event, EventKind};
use sluice_testkit::PostgresServer;

/// An event of the id 1. Its user, its time and its deadline are all equal to its sequence.
fn event(sequence: u64, kind: EventKind) -> Event {
    Event {
        sequence,
        index: sequence,
        time_ms: sequence,
        kind,
        product: 1.into(),
        user: sequence.into(),
        quantity: 1,
        id: 1.into(),
        detail: sequence,
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_later_reservation_does_not_overwrite_a_sold_order() {
    let postgres = PostgresServer::start();
    let (mut db, connection) = connect(&postgres.url(), NoTls).await.unwrap();
    tokio::spawn(connection);
    let mut table = OrdersTable::default();
    table.prepare(&db).await.unwrap();
    let (sale, again) = (event(1, EventKind::Confirmed), event(2, EventKind::Reserved));
    let expected =
        ["00000000-0000-0000-0000-000000000001 held", "ffffffff-ffff-8fff-8000-000000000001 sold"];
    for batches in [&[&[sale, again][..]][..], &[&[sale], &[again]], &[&[again], &[sale]]] {
        let transaction = db.transaction().await.unwrap();
        for events in batches {
            table
                .apply_with_texts(&transaction, &crate::fixture::without_texts(events))
                .await
                .unwrap();
        }
        let select =
            "SELECT concat(reservation, ' ', state) FROM sluice_orders ORDER BY sequence DESC";
        let rows = transaction.query(select, &[]).await.unwrap();
        let rows: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();
        assert_eq!(rows, expected, "{batches:?}");
    }
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_later_reservation_replaces_the_times_of_a_cancelled_order() {
    let postgres = PostgresServer::start();
    let (mut db, connection) = connect(&postgres.url(), NoTls).await.unwrap();
    tokio::spawn(connection);
    let mut table = OrdersTable::default();
    table.prepare(&db).await.unwrap();
    let (first, second) = (event(1000, EventKind::Reserved), event(3000, EventKind::Reserved));
    // The first event arrives again at the end, as a redriven dead letter would.
    for event in [first, event(2000, EventKind::Cancelled), second, first] {
        let transaction = db.transaction().await.unwrap();
        table
            .apply_with_texts(&transaction, &crate::fixture::without_texts(&[event]))
            .await
            .unwrap();
        transaction.commit().await.unwrap();
    }
    let query = format!(
        "SELECT extract(epoch FROM deadline)::int, extract(epoch FROM reserved_at)::int FROM {}",
        table.table()
    );
    let row = db.query_one(&query, &[]).await.unwrap();
    assert_eq!((row.get(0), row.get(1)), (3_i32, 3_i32));
}
