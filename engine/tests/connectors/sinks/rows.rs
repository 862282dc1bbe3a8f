//! The contents of the tables.

use sluice_client::shop::HoldResult;
use sluice_client::{Cart, Client, Count, Event, EventKind, ProductTerms, Shop, Texts};
use sluice_mysql::{MysqlConnection, MysqlError, MysqlHandler, MysqlOrders, MysqlTransaction};
use sluice_postgres::PostgresSink;
use sluice_postgres::orders::OrdersTable;
use sluice_protocol::limits::CART_NAME_MAX;
use sluice_testkit::{PostgresServer, buying};

use super::fixture::{MysqlFixture, caught_up};
use crate::shop::{HABITS, block_on};

/// Each table with its plain columns, its binary ones, and its times.
const TABLES: [[&str; 4]; 4] = [
    [
        "sluice_orders",
        "product, user_id, quantity, state, reason, product_text, user_text, reservation_text, \
         basket_text, basket_version, basket_item, basket_item_count, basket_drawn, traceparent, \
         buyer_keys",
        "reservation basket_uuid note_bytes",
        "deadline reserved_at updated_at",
    ],
    ["sluice_items", "order_text, version, item, complete, returned", "order_id", "updated_at"],
    [
        "sluice_counts",
        "id_text, product, product_text, units, shortfall",
        "id",
        "taken_at applied_at",
    ],
    [
        "sluice_returns",
        "id_text, order_text, version, item, item_count, drawn, product, product_text, user_id, \
         user_text, quantity, written_off, keeps_limit",
        "id order_id",
        "returned_at",
    ],
];

pub(super) fn all_rows_are_those_of_postgres(it: &mut MysqlFixture) {
    let longest = "🎁".repeat(32);
    let names = ["bob", "Bob", "bob ", "böb", "bo\u{308}b", "🎁", "🎀", "\\'", &longest];
    it.shop.let_in(8 * HABITS);
    it.shop.settle();
    let (postgres, client) = (PostgresServer::start(), &it.shop.client);
    block_on(async {
        assert!(client.put_product(7, 100, ProductTerms::default()).await.unwrap().is_done());
        for name in names {
            let note: Vec<u8> = (0..=255).collect();
            let cart = Cart::new(&name[..name.floor_char_boundary(CART_NAME_MAX)], name);
            hold(client, cart.item(7, 1).with_note(note)).await;
        }
        hold(client, Cart::new("largest-user", u64::MAX).item(7, 1)).await;
        // Its orders have notes, keys and returns.
        let _ = client.forget_user("Ann@example.com").await.unwrap();
        assert!(client.set_count(Count::new(7, 3).with_id("c-1")).await.unwrap().is_done());
        let (consumer, target) = (client.consume("postgres"), postgres.url().parse().unwrap());
        let sink = PostgresSink::new(consumer, target, OrdersTable::default());
        sink.run(caught_up(&it.shop, "postgres")).await.unwrap();
    });
    // Small batches merge rows in SQL, and a large one exceeds `max_allowed_packet`.
    for batch in [2, 4_096] {
        it.reset();
        // The sink connects again only to add the column for keys.
        assert_eq!(it.drain(it.sink_at(&it.db.url()).batch_max(batch)).connection_losses, 1);
        for [table, plain, binary, times] in TABLES {
            let select = |hex: &str, ms: &str| {
                let hex = binary.split(' ').map(|name| hex.replace('?', name));
                let others: Vec<_> =
                    hex.chain(times.split(' ').map(|name| ms.replace('?', name))).collect();
                format!(
                    "SELECT concat_ws('||', sequence, {plain}, {}) FROM {table} ORDER BY sequence",
                    others.join(",")
                )
            };
            let expected = postgres.sql(&select(
                r"translate(?::text, '-\x', '')",
                "(extract(epoch FROM ?) * 1000)::bigint",
            ));
            let found = it.db.sql(&select(
                "lower(hex(?))",
                "timestampdiff(MICROSECOND, '1970-01-01', ?) DIV 1000",
            ));
            assert!(!found.is_empty(), "{table}");
            assert_eq!(found, expected.replace("|t|", "|1|").replace("|f|", "|0|"), "{table}");
        }
    }
    let count = |table, user| {
        it.db.sql(&format!("SELECT count(*) FROM sluice_{table} WHERE user_text = '{user}'"))
    };
    for table in ["orders", "returns"] {
        assert_eq!(count(table, "Ann@example.com"), "0");
        assert_ne!(count(table, "ann@example.com"), "0");
    }
    for name in names.map(|name| name.replace('\'', "''")) {
        let select = format!("SELECT count(*) FROM sluice_orders WHERE user_text = '{name}'");
        assert_eq!(it.db.sql(&select), "1", "{name}");
    }
}

pub(super) fn a_unique_key_of_the_shop_never_merges_two_orders(it: &mut MysqlFixture) {
    let first = event(1_000, EventKind::Reserved);
    assert_eq!(apply(it, &[first]), "held 1000 1 1");
    it.db.sql(
        "ALTER TABLE sluice_orders ADD UNIQUE (product), ADD changes int NOT NULL DEFAULT 0; \
         CREATE TRIGGER own BEFORE UPDATE ON sluice_orders FOR EACH ROW SET NEW.changes = 1",
    );
    let mut other = event(2_000, EventKind::Reserved);
    other.id = 2.into();
    assert_eq!(apply(it, &[other]), "held 1000 1 1, refused with 1062");
}

pub(super) fn a_reused_id_never_overwrites_a_sold_order(it: &mut MysqlFixture) {
    use EventKind::{Cancelled, Confirmed, Extended, Reserved};
    let steps: [(&[_], _); 8] = [
        (&[(2, Extended)], "held 2000 2"),
        (&[(3, Cancelled), (1, Reserved)], "cancelled 3000 2 1"),
        (&[(4, Extended)], "cancelled 3000 2 1, refused with 409"),
        (&[(5, Reserved)], "held 5000 5 5"),
        (&[(1, Reserved)], "held 5000 5 5"),
        (&[(6, Confirmed), (7, Reserved)], "held 7000 7 7\nsold 6000 5 5"),
        (&[(9, Reserved)], "held 9000 9 9\nsold 6000 5 5"),
        (&[(8, Confirmed)], "held 9000 9 9\nsold 6000 5 5\nsold 8000"),
    ];
    for (events, expected) in steps {
        let events: Vec<_> =
            events.iter().map(|(second, kind)| event(second * 1_000, *kind)).collect();
        assert_eq!(apply(it, &events), expected);
    }
}

async fn hold(client: &Client, cart: Cart) {
    let result = Shop::new(client.clone()).hold(cart).await.unwrap();
    assert!(matches!(result, HoldResult::Held { .. }), "{result:?}");
}

/// An event of the id 1. Its user, its time and its deadline are equal to its sequence.
fn event(sequence: u64, kind: EventKind) -> Event {
    let view = Event {
        sequence,
        index: sequence,
        time_ms: sequence,
        kind: EventKind::Reserved,
        product: u64::MAX.into(),
        user: sequence.into(),
        quantity: 1,
        id: 1.into(),
        detail: sequence,
    };
    Event { kind, ..view }
}

/// Applies events that no young cluster would create. Returns the rows, and the cause of a refusal.
fn apply(it: &MysqlFixture, events: &[Event]) -> String {
    let cart = Cart::new(format!("after-{}", it.shop.last_sequence()), 1).item("SNK-AIR-42", 1);
    block_on(hold(&it.shop.client, cart));
    let last = it.shop.last_sequence();
    it.drain(it.sink(InPlaceOf(last, events)));
    let letters = block_on(it.shop.client.dead_letters(&it.group, 0)).unwrap().unwrap();
    let refusal = letters.iter().find(|letter| letter.sequence == last);
    let select = "SELECT concat_ws(' ', state, user_id, second(deadline), second(reserved_at)) \
        FROM sluice_orders ORDER BY reservation";
    it.db.sql(select) + &refusal.map_or(String::new(), |it| format!(", refused with {}", it.cause))
}

/// Writes these events in place of the one with this sequence.
struct InPlaceOf<'a>(u64, &'a [Event]);

impl MysqlHandler for InPlaceOf<'_> {
    async fn prepare(&mut self, db: &mut MysqlConnection) -> Result<(), MysqlError> {
        MysqlOrders::default().prepare(db).await
    }

    async fn apply(
        &mut self,
        db: &mut MysqlTransaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        let Some((_, texts)) = events.iter().find(|(event, _)| event.sequence == self.0) else {
            return Ok(());
        };
        let events: Vec<_> = self.1.iter().map(|event| (*event, *texts)).collect();
        MysqlOrders::default().apply(db, &events).await
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_trace_does_not_change_a_postgres_table_without_its_column() {
    let (postgres, shop) = (PostgresServer::start(), block_on(crate::shop::BusyShop::open(1)));
    let trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    let (client, table) = (
        shop.client.traced(trace.parse::<sluice_client::TraceParent>().unwrap()),
        OrdersTable::default(),
    );
    assert!(block_on(client.put_product(7, 9, ProductTerms::default())).unwrap().is_done());
    let sell = || {
        block_on(buying::hold(&client, &buying::new_cart(7, 1, 1)));
        let sink = PostgresSink::new(
            client.consume("old"),
            postgres.url().parse().unwrap(),
            table.clone(),
        );
        block_on(sink.run(caught_up(&shop, "old"))).unwrap();
    };
    postgres.sql(&format!("{})", table.create_sql().split(",\n  product_text").next().unwrap()));
    sell();
    assert!(!postgres.sql("SELECT to_json(o) FROM sluice_orders o").contains("traceparent"));
    postgres.sql("ALTER TABLE sluice_orders ADD traceparent text");
    sell();
    let traces =
        postgres.sql("SELECT coalesce(traceparent, '-') FROM sluice_orders ORDER BY sequence");
    assert_eq!(traces, format!("-\n{trace}"));
}
