//! Tests what extensions of a hold do to its row and to a reconciliation, with events and stock
//! statements that the tests make.

use std::time::Duration;

use sluice_client::statement::encoding::StatementHeader;
use sluice_client::statement::{StatementDelta, StatementMerger};
use sluice_client::{Client, Event, EventKind, Start};
use sluice_postgres::orders::{CAUSE_REUSED_ID, OrdersTable};
use sluice_postgres::{EventHandler, EventHandlerError, PostgresTarget, Shard};
use sluice_protocol::NodeId;
use sluice_sink::reconcile::reconciliation::compare;
use sluice_sink::reconcile::repair::RepairPlan;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{StatementTexts, StockStatement};
use sluice_testkit::{PostgresServer, TIMEOUT};

use crate::fixture::{GROUP, SinkFixture, saved_tables, start};

/// An event of the id 1. Its time in seconds equals its sequence.
fn event(sequence: u64, kind: EventKind, deadline_s: u64) -> Event {
    let view = Event {
        sequence,
        index: sequence,
        time_ms: sequence * 1_000,
        kind: EventKind::Reserved,
        product: 1.into(),
        user: 2.into(),
        quantity: 3,
        id: 1.into(),
        detail: deadline_s * 1_000,
    };
    Event { kind, ..view }
}

/// Applies each batch to an empty table in its own transaction, and describes the row. Returns the
/// cause if a batch is refused.
async fn row_after(postgres: &PostgresServer, batches: &[&[Event]]) -> Result<String, u32> {
    let mut db = postgres.url().parse::<PostgresTarget>().unwrap().connect().await.unwrap();
    let mut table = OrdersTable::default();
    table.prepare(&db).await.unwrap();
    db.batch_execute("DELETE FROM sluice_orders").await.unwrap();
    for batch in batches {
        let transaction = db.transaction().await.unwrap();
        match table.apply_with_texts(&transaction, &crate::fixture::without_texts(batch)).await {
            Err(EventHandlerError::Refused { cause, .. }) => return Err(cause),
            result => result.unwrap(),
        }
        transaction.commit().await.unwrap();
    }
    let row = "SELECT format('%s by %s at %s, from %s to %s', state, sequence, \
               extract(epoch FROM updated_at)::int, extract(epoch FROM reserved_at)::int, \
               extract(epoch FROM deadline)::int) FROM sluice_orders";
    Ok(db.query_one(row, &[]).await.unwrap().get(0))
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs PostgreSQL"]
    async fn a_row_has_the_last_deadline_in_whatever_order_its_events_arrive() {
        let postgres = PostgresServer::start();
        let events = [
            event(1, EventKind::Reserved, 60),
            event(2, EventKind::Extended, 70),
            event(3, EventKind::Extended, 80),
            event(4, EventKind::Confirmed, 0),
        ];
        for (count, row) in
            [(3, "held by 1 at 1, from 1 to 80"), (4, "sold by 4 at 4, from 1 to 80")]
        {
            let events = &events[..count];
            assert_eq!(row_after(&postgres, &[events]).await.unwrap(), row);
            // Each permutation is a number in the factorial number system.
            for mut permutation in 0..(1..=count).product() {
                let (mut left, mut batches) = (events.chunks(1).collect::<Vec<_>>(), Vec::new());
                for choices in (1..=count).rev() {
                    batches.push(left.remove(permutation % choices));
                    permutation /= choices;
                }
                assert_eq!(row_after(&postgres, &batches).await.unwrap(), row, "{batches:?}");
                batches.extend(events.chunks(1).rev());
                assert_eq!(row_after(&postgres, &batches).await.unwrap(), row, "{batches:?}");
            }
        }
        assert_eq!(
            row_after(&postgres, &[&events[1..2]]).await.unwrap(),
            "held by 0 at 2, from  to 70"
        );
    }

    #[tokio::test]
    #[ignore = "needs PostgreSQL"]
    async fn an_extension_does_not_change_another_reservation_with_the_same_id() {
        let postgres = PostgresServer::start();
        let (first, extended) =
            (event(1, EventKind::Reserved, 60), event(2, EventKind::Extended, 900));
        let (cancelled, second) =
            (event(3, EventKind::Cancelled, 0), event(9, EventKind::Reserved, 69));
        let row = Ok("held by 9 at 9, from 9 to 69".to_owned());
        assert_eq!(row_after(&postgres, &[&[first, extended, cancelled, second]]).await, row);
        assert_eq!(row_after(&postgres, &[&[first, cancelled, second], &[extended]]).await, row);
        for end in [cancelled, event(3, EventKind::Confirmed, 0)] {
            let batches: [&[Event]; 2] = [&[first, end], &[event(10, EventKind::Extended, 99)]];
            assert_eq!(row_after(&postgres, &batches).await, Err(CAUSE_REUSED_ID));
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL"]
    async fn a_held_row_differs_only_if_its_hold_cannot_have_had_its_deadline() {
        let mut shop = SinkFixture::open().await;
        let id = shop.hold(1, 7, 2).await;
        let running_sink = start(shop.sink());
        shop.wait_until_caught_up().await;
        running_sink.stop().await;
        let first_ms = shop.orders().await[&id].deadline_ms.unwrap();
        let tables = Box::new(saved_tables(shop.connect().await));
        let group = GROUP.to_owned();
        let databases =
            &mut [OrderDatabase { tables, shard: Shard::WHOLE, group, timeout: TIMEOUT }];
        let db = shop.connect().await;
        for (extension_ms, in_table_ms, is_equal) in [
            (0, 0, true),
            (0, -1, false),
            (60, -1, false),
            (60, 0, true),
            (60, 30, true),
            (60, 60, true),
            (60, 61, false),
        ] {
            let deadline_ms = first_ms.strict_add_signed(in_table_ms);
            let deadline = format!("'epoch'::timestamptz + interval '{deadline_ms} ms'");
            db.batch_execute(&format!("UPDATE sluice_orders SET deadline = {deadline}"))
                .await
                .unwrap();
            let statement = statement(&shop.client, extension_ms).await.into();
            let mut repair = RepairPlan::default();
            let compared =
                compare(&shop.client, databases, statement, TIMEOUT, |_, it| repair.add(it));
            let report = compared.await.unwrap().orders;
            assert_eq!(
                report.is_equal(),
                is_equal,
                "{extension_ms} ms, {in_table_ms} ms in the table"
            );
            let texts = StatementTexts::default();
            let written =
                repair.write(&shop.client, &mut databases[0], &report.cursors, &texts, || ());
            written.await.unwrap();
            let repaired_ms = if is_equal { deadline_ms } else { first_ms + extension_ms };
            assert_eq!(shop.orders().await[&id].deadline_ms, Some(repaired_ms));
        }
    }
}

/// The stock statement after all events, with each hold extended by this time.
async fn statement(client: &Client, extension_ms: u64) -> StockStatement {
    let (mut delta, mut entries) = (StatementDelta::since(0), Vec::new());
    let mut tail = client.tail(Start::Beginning).await.unwrap();
    let sequence = client.stream_bounds().await.unwrap().last;
    while tail.last_sequence() < sequence {
        for event in tail.next(Duration::from_secs(1)).await.unwrap().events {
            delta.apply(&event).unwrap();
        }
    }
    let totals = StatementMerger::new(delta).finish(|entry| entries.push(entry)).unwrap();
    entries.iter_mut().for_each(|entry| entry.detail += extension_ms);
    let cluster = client.cluster_id().unwrap();
    let header = StatementHeader { cluster, node: NodeId(1), sequence, index: 0, time_ms: 0 };
    StockStatement { header, totals, entries }
}
