//! The database and the workers of the shop, with a real server.

use std::time::Duration;

use axum::routing::post;
use axum::{Json, Router};
use serde_json::Value;
use sluice_client::shop::{HoldResult, RefusalReason};
use sluice_client::{Cart, ReservationId, Shop, UserId};
use sluice_shop::database::{Database, Inbox, OrderRow, OrderStage, PaymentOutcome, Sql};
use sluice_shop::settings::{PRICE_CENTS, SKU, ShopSettings};
use sluice_shop::workers::{
    self, EXPIRED_MESSAGE, GROUPS, ORDERS_LAG_MAX, PAID_MESSAGE, RowDifference,
};
use sluice_testkit::{PostgresServer, TIMEOUT, TestServer, until};
use tokio::net::TcpListener;

use crate::workers_fixture::{WorkersFixture, answer, sell};

/// Runs each of these functions as one test with SQLite, and as one with PostgreSQL.
macro_rules! with_both_databases {
    ($($name:ident),* $(,)?) => {$(
        mod $name {
            #[tokio::test]
            async fn sqlite() {
                super::$name(None).await;
            }

            #[tokio::test]
            #[ignore = "needs PostgreSQL"]
            async fn postgres() {
                super::$name(Some(super::PostgresServer::start())).await;
            }
        }
    )*};
}

with_both_databases!(
    repeated_events_and_calls_change_nothing,
    late_writes_change_nothing,
    any_customer_and_any_note_are_stored_as_text,
    an_outage_stops_holds_and_causes_no_dead_letters,
    reconciliation_finds_missing_extra_and_wrong_rows,
);

async fn repeated_events_and_calls_change_nothing(postgres: Option<PostgresServer>) {
    let shop = WorkersFixture::new(postgres, 100).await;
    let expected = [
        (shop.hold(1).await, 1, OrderStage::Held),
        (shop.cancel(2).await, 2, OrderStage::Cancelled),
        (shop.expire(u64::MAX).await, u64::MAX, OrderStage::Expired),
        (shop.pay(u64::MAX).await, u64::MAX, OrderStage::Paid),
    ];
    let messages = vec![EXPIRED_MESSAGE.to_owned(), PAID_MESSAGE.to_owned()];
    let inbox = Inbox { messages, points: PRICE_CENTS / 100 };
    for round in ["first delivery", "replay"] {
        for name in GROUPS {
            assert!(shop.client.seek_group(name, 0).await.unwrap().is_done());
        }
        if round == "replay" {
            // This is the state after a sender has died between its calls and its commit.
            shop.execute(Sql::new("UPDATE outbox SET is_sent = 0")).await;
        }
        // In the first round, both processes create the tables at the same time.
        let processes = [shop.start_workers(), shop.start_workers()];
        shop.catch_up().await;
        // Running workers must catch up after a seek too, although no new event arrives.
        assert!(shop.client.seek_group(GROUPS[0], 0).await.unwrap().is_done());
        shop.catch_up().await;
        for workers in processes {
            workers.abort().await;
        }
        let rows = answer(async || shop.database.all_orders().await).await;
        let found: Vec<_> = rows.iter().rev().map(|row| (row.id, row.user.0, row.state)).collect();
        assert_eq!(found, expected, "{round}");
        let buyer = UserId(u64::MAX);
        assert_eq!(answer(async || shop.database.orders_of(buyer).await).await, rows[..2]);
        assert_eq!(answer(async || shop.database.inbox(buyer).await).await, inbox, "{round}");
        assert_eq!(answer(async || shop.database.inbox(UserId(2)).await).await, Inbox::default());
    }
}

async fn late_writes_change_nothing(postgres: Option<PostgresServer>) {
    let shop = WorkersFixture::new(postgres, 1).await;
    let (database, id) = (&shop.database, ReservationId(7));
    let held = shop.row(id, OrderStage::Held, 3);
    let paid = OrderRow { state: OrderStage::Paid, sequence: 4, ..held };
    for order in [held, paid, held] {
        answer(async || database.write_orders(&[order], &[], &[]).await).await;
    }
    assert_eq!(answer(async || database.all_orders().await).await, [paid]);

    assert_eq!(answer(async || database.stock_line().await).await.len(), 0);
    for (words, index) in [("few", 8), ("gone", 9), ("few", 8)] {
        answer(async || database.write_stock_line(held.product, words, index).await).await;
    }
    assert_eq!(answer(async || database.stock_line().await).await[&held.product], "gone");

    assert_eq!(answer(async || database.all_payments().await).await, []);
    let payments = [
        (id.into(), PaymentOutcome::Accepted),
        (ReservationId(8).into(), PaymentOutcome::Refunded),
    ];
    for (order, outcome) in [payments[0], payments[1], (id.into(), PaymentOutcome::Refunded)] {
        answer(async || database.record_payment(order, outcome).await).await;
    }
    assert_eq!(answer(async || database.all_payments().await).await, payments);

    // A transaction whose second statement fails has no effect.
    let statements = ["DELETE FROM orders", "UPDATE payments SET outcome = 'lost'"];
    assert!(database.commit(statements.map(Sql::new).into()).await.is_err());
    assert_eq!(answer(async || database.all_orders().await).await, [paid]);
}

async fn any_customer_and_any_note_are_stored_as_text(postgres: Option<PostgresServer>) {
    let shop = WorkersFixture::new(postgres, 1).await;
    let customer = "'); DROP TABLE orders; -- $1 🙂";
    let cart = Cart::new("cart", customer).item(SKU, 1).with_note(*b"a\0\xff'");
    let hold = Shop::new(shop.client.clone()).hold(cart).await.unwrap();
    assert!(matches!(hold, HoldResult::Held { .. }), "{hold:?}");
    let _workers = shop.start_workers();
    shop.catch_up().await;
    let select = Sql::new("SELECT customer, recipient FROM order_details");
    let rows = answer(async || shop.database.query(select.clone()).await).await;
    assert_eq!([0, 1].map(|at| rows[0].text(at).unwrap()), [customer, "a\u{fffd}\u{fffd}'"]);
}

async fn an_outage_stops_holds_and_causes_no_dead_letters(postgres: Option<PostgresServer>) {
    let mut shop = WorkersFixture::new(postgres, 10_000).await;
    let _workers = shop.start_workers();
    shop.pay(1).await;
    shop.catch_up().await;
    if let Some(postgres) = &mut shop.postgres {
        postgres.kill();
        let database = Database::open(&shop.settings).await.unwrap();
        assert!(workers::reconcile_once(&shop.settings, &shop.client, &database).await.is_err());
    } else {
        let fail = "CREATE TRIGGER IF NOT EXISTS outage BEFORE INSERT ON orders
                    BEGIN SELECT RAISE(ABORT, 'the disk is full'); END";
        shop.execute(Sql::new(fail)).await;
    }

    shop.pay(2).await;
    let mut orders = 2;
    loop {
        match shop.try_hold(3).await {
            HoldResult::Held { .. } => orders += 1,
            HoldResult::Refused(refusal) if refusal.reason == RefusalReason::Queueing => break,
            refused => panic!("the cart was refused: {refused:?}"),
        }
        assert!(orders < 2 * ORDERS_LAG_MAX, "the lag does not stop holds");
    }

    match &mut shop.postgres {
        Some(postgres) => postgres.restart(),
        None => shop.execute(Sql::new("DROP TRIGGER IF EXISTS outage")).await,
    }
    shop.catch_up().await;
    let comparison = shop.reconcile().await;
    assert_eq!((comparison.equal, comparison.differences), (orders, vec![]));
    assert_eq!(answer(async || shop.database.inbox(UserId(2)).await).await.messages.len(), 1);
    for group in shop.client.groups().await.unwrap() {
        assert_eq!((group.dead_letters, group.failed_deliveries), (0, 0), "{group:?}");
    }
    shop.hold(4).await;
}

async fn reconciliation_finds_missing_extra_and_wrong_rows(postgres: Option<PostgresServer>) {
    let shop = WorkersFixture::new(postgres, 100).await;
    let workers = shop.start_workers();
    let held = shop.hold(1).await;
    shop.cancel(2).await;
    shop.expire(3).await;
    shop.pay(4).await;
    shop.pay(5).await;
    shop.catch_up().await;
    workers.abort().await;
    let rows = answer(async || shop.database.all_orders().await).await;

    // The worker now lags by three events, which is no difference.
    sell(&shop.client, held).await;
    shop.pay(6).await;
    let comparison = shop.reconcile().await;
    assert!(comparison.is_equal(), "{comparison:?}");
    assert_eq!((comparison.equal, comparison.later_events), (5, 3));

    // Without its newest row, the table looks as if the worker lagged by two more events.
    shop.execute(Sql::new("DELETE FROM orders WHERE user_id = 5")).await;
    shop.execute(Sql::new("UPDATE orders SET state = 'held' WHERE user_id = 4")).await;
    let extra = OrderRow { id: ReservationId(1), ..rows[1] };
    let from_the_future = OrderRow { id: ReservationId(2), sequence: 1 << 40, ..rows[2] };
    answer(async || shop.database.write_orders(&[extra, from_the_future], &[], &[]).await).await;
    let comparison = shop.reconcile().await;
    let table = OrderRow { state: OrderStage::Held, ..rows[1] };
    for difference in [
        RowDifference::Missing(rows[0]),
        RowDifference::Wrong { engine: rows[1], table },
        RowDifference::Extra(extra),
        RowDifference::Extra(from_the_future),
    ] {
        assert!(comparison.differences.contains(&difference), "{difference:?}: {comparison:?}");
    }
    assert_eq!((comparison.equal, comparison.differences.len()), (3, 4), "{comparison:?}");
}

#[tokio::test]
async fn reconciliation_finds_no_difference_while_the_sale_runs() {
    let shop = WorkersFixture::new(None, 10_000).await;
    let _workers = shop.start_workers();
    let sell = async {
        for user in 1..=ORDERS_LAG_MAX / 5 {
            shop.pay(user).await;
            shop.cancel(user).await;
        }
    };
    let reconcile = until("all orders to be compared", async || {
        let comparison = shop.reconcile().await;
        assert!(comparison.is_equal(), "{comparison:?}");
        comparison.equal == ORDERS_LAG_MAX / 5 * 2
    });
    tokio::join!(sell, reconcile);
}

#[tokio::test]
async fn reconciliation_compares_folded_orders_by_their_sums() {
    let server = TestServer::start_with_config(|args| args.with("cluster.outcome_retention", "1s"));
    let shop = WorkersFixture::with_server(server, None, 100).await;
    let _workers = shop.start_workers();
    let ids = [shop.cancel(1).await, shop.pay(2).await, shop.pay(3).await];
    shop.catch_up().await;
    for id in ids {
        let is_gone = async || shop.client.order(id).await.unwrap().is_none_or(|it| it.is_folded);
        until("the engine to free the record", is_gone).await;
    }
    let comparison = shop.reconcile().await;
    assert_eq!((comparison.equal, comparison.forgotten, comparison.differences), (2, 1, vec![]));

    shop.execute(Sql::new("UPDATE orders SET user_id = 9 WHERE user_id = 2")).await;
    assert_eq!(shop.reconcile().await.differences, [RowDifference::Folded { engine: 2, table: 2 }]);
    shop.execute(Sql::new("DELETE FROM orders WHERE user_id = 9")).await;
    assert_eq!(shop.reconcile().await.differences, [RowDifference::Folded { engine: 2, table: 1 }]);
}

/// The bug: the row counted as one that the engine has forgotten.
#[tokio::test]
async fn reconciliation_finds_an_invented_cancelled_row() {
    let shop = WorkersFixture::new(None, 100).await;
    let (id, state) = (sluice_client::new_reservation_id(), OrderStage::Cancelled);
    let _workers = shop.start_workers();
    shop.catch_up().await;
    let row = shop.row(id, state, 1);
    answer(async || shop.database.write_orders(&[row], &[], &[]).await).await;
    assert_eq!(shop.reconcile().await.differences, [RowDifference::Extra(row)]);
}

#[tokio::test]
async fn each_result_is_reported_and_another_node_replaces_one_that_fails() {
    let mut shop = WorkersFixture::new(None, 100).await;
    // This ops port accepts reports, but has no statements.
    let (sender, mut reports) = tokio::sync::mpsc::unbounded_channel();
    let receive = async move |Json(report): Json<Value>| drop(sender.send(report));
    let router = Router::new().route("/reports/reconciliation", post(receive));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    shop.settings.ops.insert(0, listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, router).await });
    shop.settings.reconcile_seconds = 1;
    // Returns the results before the expected one.
    let mut wait_for = async |result: &str, differences: u64| {
        let receive = async {
            let mut others = Vec::new();
            loop {
                let report = reports.recv().await.unwrap();
                if report["result"] == result {
                    assert_eq!(report["differences"], differences, "{report}");
                    return others;
                }
                others.push(report["result"].clone());
            }
        };
        tokio::time::timeout(TIMEOUT, receive).await.expect("the workers report in time")
    };
    let damage =
        || Sql::new("INSERT INTO orders VALUES ('?', 1, 1, 'paid', 1) ON CONFLICT DO NOTHING");

    let _workers = shop.start_workers();
    shop.pay(1).await;
    shop.catch_up().await;
    wait_for("equal", 0).await;
    let rows = answer(async || shop.database.all_orders().await).await;
    shop.execute(Sql::new("DELETE FROM orders")).await;
    wait_for("different", 1).await;

    // A failure must not replace a difference. The pause lets a reconciliation fail.
    shop.execute(damage()).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    answer(async || shop.database.write_orders(&rows, &[], &[]).await).await;
    shop.execute(Sql::new("DELETE FROM orders WHERE id = '?'")).await;
    assert!(wait_for("equal", 0).await.iter().all(|result| result != "failed"));

    shop.execute(damage()).await;
    wait_for("failed", 0).await;
}

#[tokio::test]
async fn reconciliation_refuses_the_statement_of_another_cluster() {
    let (mut shop, other) = (WorkersFixture::new(None, 1).await, TestServer::start());
    shop.settings.ops = vec![other.ops_address()];
    until("the refusal of the statement", async || {
        let result = workers::reconcile_once(&shop.settings, &shop.client, &shop.database).await;
        result.unwrap_err().to_string().contains("another cluster")
    })
    .await;
}

#[tokio::test]
async fn the_stock_line_follows_the_stock() {
    let shop = WorkersFixture::new(None, 6).await;
    let _workers = shop.start_workers();
    let words = async || {
        shop.catch_up().await;
        answer(async || shop.database.stock_line().await).await[&shop.catalogue.0[0].id].clone()
    };
    assert_eq!(words().await, "plenty");
    let held = shop.hold(1).await;
    assert_eq!(words().await, "few");
    assert!(shop.client.write_off(SKU, 5).await.unwrap().is_done());
    assert_eq!(words().await, "held");
    sell(&shop.client, held).await;
    assert_eq!(words().await, "gone");
    assert!(shop.client.restock(SKU, 100).await.unwrap().is_done());
    assert_eq!(words().await, "plenty");
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn a_new_run_does_not_see_the_rows_of_an_earlier_run() {
    let shop = WorkersFixture::new(Some(PostgresServer::start()), 1).await;
    answer(async || shop.database.write_stock_line(shop.catalogue.0[0].id, "gone", 1).await).await;
    for (secret, expected) in [(shop.settings.secret.as_str(), 1), ("another", 0)] {
        let settings = ShopSettings { secret: secret.to_owned(), ..shop.settings.clone() };
        let database = Database::open(&settings).await.unwrap();
        assert_eq!(answer(async || database.stock_line().await).await.len(), expected);
    }
}
