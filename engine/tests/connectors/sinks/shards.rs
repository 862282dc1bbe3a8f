//! The commands with two databases.

use std::collections::BTreeSet;

use sluice_client::Count;
use sluice_testkit::{PostgresServer, psql};

use super::fixture::{MysqlFixture, caught_up};
use crate::connector::ConnectorProcess;
use crate::shop::{BusyShop, HABITS, block_on};

pub(super) fn in_mysql(it: &mut MysqlFixture) {
    let urls = [0, 1, 2].map(|nth| it.db.create_database(&format!("shop{nth}")));
    let sql = |nth, sql: &str| it.db.sql(&format!("USE shop{nth}; {sql}"));
    spread(&mut it.shop, "mysql", &urls, &sql);
    let remainder = "cast(conv(left(sha2(user_text, 256), 16), 16, 10) AS unsigned) % 2";
    assert_eq!(sql(1, &format!("SELECT min({remainder}) FROM sluice_orders")), "1");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn orders_are_spread_over_two_postgres_databases() {
    let postgres = PostgresServer::start();
    let urls = [0, 1, 2].map(|nth| {
        postgres.sql(&format!("CREATE DATABASE shop{nth}"));
        postgres.url().replace("/postgres?", &format!("/shop{nth}?"))
    });
    let sql = |nth: usize, sql: &str| psql(&urls[nth], sql).unwrap();
    spread(&mut block_on(BusyShop::open(1)), "postgres", &urls, &sql);
}

fn spread(shop: &mut BusyShop, kind: &str, urls: &[String], sql: &dyn Fn(usize, &str) -> String) {
    let server = shop.cluster.url();
    let start = |layout: &[usize]| {
        let mut arguments = vec![format!("{kind}-sink")];
        arguments.extend(layout.iter().map(|nth| format!("--{kind}={}", urls[*nth])));
        ConnectorProcess::start(&arguments, &server, "60s")
    };
    for _ in 0..2 {
        let sink = start(&[0, 1]);
        shop.let_in(3 * HABITS);
        shop.settle();
        assert!(block_on(shop.client.set_count(Count::new("CAP-RED", 900))).unwrap().is_done());
        block_on(caught_up(shop, "orders-0-of-2"));
        block_on(caught_up(shop, "orders-1-of-2"));
        sink.stop();
    }
    let events = shop.events();
    for (table, kind) in [("sluice_orders", "reserved"), ("sluice_returns", "returned")] {
        let mut sequences = BTreeSet::new();
        for nth in [0, 1] {
            assert_eq!(
                sql(nth, &format!("SELECT DISTINCT user_id % 2 FROM {table}")),
                nth.to_string()
            );
            sequences.extend(
                sql(nth, &format!("SELECT sequence FROM {table}")).lines().map(String::from),
            );
        }
        assert_eq!(sequences.len(), events.iter().filter(|event| event["kind"] == kind).count());
    }
    assert_eq!(sql(0, "SELECT count(*) FROM sluice_counts WHERE units = 900"), "2");
    let moved_away = sql(0, "SELECT order_text FROM sluice_items WHERE user_text LIKE 'account-%'");
    for order in sql(1, "SELECT order_text FROM sluice_items WHERE NOT complete").lines() {
        assert!(moved_away.lines().any(|moved| moved == order), "{order}");
    }

    let assert_refused = |layout: &[usize], words: &str| {
        let error = start(layout).expect_exit(2).to_string();
        assert!(error.contains(words), "{layout:?}: {error}");
    };
    assert_refused(&[1, 0], "as shard 1 of 2, but is now given as shard 0 of 2");
    assert_refused(&[0], "now given as the only database");
    assert_refused(&[0, 0], "the same database twice");
    assert_refused(&[0, 1, 2], "other_shard");
    assert_refused(&[0, 2], "shard 1 of 2: group orders-1-of-2 has acknowledged");
    // None of these attempts has claimed the third database.
    let whole = start(&[2]);
    block_on(caught_up(shop, "orders"));
    whole.stop();
    assert_refused(&[2, 1], "first used as the only database");
}
