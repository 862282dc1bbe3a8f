//! Each error with which a sink ends or stalls names its cause, and its advice works.

use sluice_testkit::wait_for;

use super::sink_shop::{SinkShop, error_of, message_with};
use crate::carts::new_cart_name;
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    thorough:
    each_printed_seek_lets_the_sink_continue,
    a_dropped_table_is_reported_and_the_printed_repair_fills_it,
    the_printed_sql_is_enough_for_a_login_that_may_not_create_tables,
}

/// The sink ends at the first database with the error, so each needs its own command.
#[track_caller]
fn follow_advice(site: &SinkShop<'_>, code: &str) {
    for _ in &site.urls {
        let (exit, output) = site.paste(&site.sink_error(code), "");
        assert_eq!(exit, 0, "{output}");
    }
}

/// Each database gets an order. Returns when the sink has stored all.
#[track_caller]
fn sell_and_store(site: &SinkShop<'_>) {
    let mut sink = site.start_sink();
    for user in [1, 2] {
        site.buy(&format!("{} CAP --user {user}", new_cart_name()));
    }
    site.assert_equal();
    sink.stop();
}

fn each_printed_seek_lets_the_sink_continue(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    site.ok("product put CAP --stock 99; buy c1 CAP --user 1");
    let unknown = site.reconcile("").1;
    assert_eq!(site.paste(unknown["message"].as_str().unwrap(), "").0, 0);
    site.for_groups("group create GROUP --from end");
    site.start_sink().stop();
    site.dump();
    sell_and_store(&site);

    // The database loses the first orders of the group.
    site.load_dump();
    follow_advice(&site, "unstored");
    sell_and_store(&site);

    site.for_groups("group seek GROUP --to 1 --yes");
    follow_advice(&site, "before_beginning");
    sell_and_store(&site);

    site.empty_tables();
    follow_advice(&site, "group_in_use");
    sell_and_store(&site);
    assert_eq!(store.sum(&format!("SELECT count(*) FROM {}", site.table(""))), 9);

    let last = store.urls.len() - 1;
    for (damage, code) in [
        ("UPDATE sluice_cursors SET done_through = 1000000", "ahead"),
        ("DELETE FROM sluice_groups WHERE group_name LIKE 'shop%'", "database"),
    ] {
        store.sql_in(last, damage);
        let message = site.sink_error(code);
        site.empty_tables();
        assert_eq!(site.paste(&message, "").0, 0);
        (0..last).for_each(|_| assert_eq!(site.paste(&site.sink_error("group_in_use"), "").0, 0));
        sell_and_store(&site);
    }
}

fn a_dropped_table_is_reported_and_the_printed_repair_fills_it(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    site.ok("product put CAP --stock 9");
    sell_and_store(&site);
    let sink = site.start_sink();
    store.sql(&format!("DROP TABLE {} CASCADE", site.table("")));
    site.ok("buy c2 CAP --user 2");
    let message = error_of(&sink, "database");
    assert!(message.contains("exist"), "{message}");
    let sink = site.start_sink();
    let repaired = site.paste(&message_with(&sink, "was missing"), "").1;
    assert_eq!(repaired["repaired"]["written"], 2, "{repaired}");
    site.assert_equal();
}

fn the_printed_sql_is_enough_for_a_login_that_may_not_create_tables(store: &OrderStore) {
    let mut site = SinkShop::start(store, &[]);
    site.ok("product put CAP --stock 99");
    let password = sluice_testkit::PASSWORD;
    let mysql = format!(
        "CREATE USER clerk IDENTIFIED BY '{password}'; \
         GRANT SELECT, INSERT, UPDATE, DELETE ON `shop%`.* TO clerk"
    );
    store.sql_in(0, store.dialect("CREATE ROLE clerk LOGIN", &mysql));
    for url in &mut site.urls {
        *url = url.replace("//shop:", "//clerk:").replace("//postgres@", "//clerk@");
    }
    let run_printed_sql = |message: &str, after: &str| {
        let shard = usize::from(message.starts_with("shard 1"));
        store.sql_in(shard, message.split_once(after).unwrap_or_else(|| panic!("{message}")).1);
    };
    // MySQL names one table at a time.
    loop {
        let mut sink = site.spawn_sink();
        let is_connected =
            || sink.log_output().matches(r#""state":"connected""#).count() == site.urls.len();
        wait_for(|| is_connected() || sink.log_output().contains(r#""exit":"#));
        if is_connected() {
            break sink.stop();
        }
        run_printed_sql(&error_of(&sink, "database"), "run: ");
    }
    if store.dialect(true, false) {
        store.sql(&format!("DROP TABLE {} CASCADE", site.table("_returns")));
        site.use_all_tables();
        let (message, after) = (site.sink_error("database"), "start the sink again: ");
        (0..store.urls.len()).for_each(|nth| {
            store.sql_in(nth, message.split_once(after).unwrap().1);
        });
    }
    sell_and_store(&site);

    // A login without a free connection waits, and says why.
    let limit = |count| {
        let of_postgres = format!("ALTER ROLE clerk CONNECTION LIMIT {count}");
        store.sql_in(
            0,
            &store.dialect(
                of_postgres,
                format!("ALTER USER clerk WITH MAX_USER_CONNECTIONS {count}"),
            ),
        )
    };
    limit(store.urls.len());
    let mut first = site.start_sink();
    let second = site.spawn_sink();
    message_with(&second, store.dialect("too many connections", "max_user_connections"));
    first.stop();
    limit(99);
    site.ok("buy c3 CAP --user 1");
    site.assert_equal();
}
