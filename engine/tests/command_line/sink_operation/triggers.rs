//! A trigger can refuse an order with any code. A passing fault and a broken trigger refuse none.

use sluice_testkit::wait_for;

use super::sink_shop::{GROUP, SinkShop, error_of, message_with};
use crate::order_store::{OrderStore, with_each_store};

with_each_store! {
    thorough:
    what_a_trigger_raises_becomes_a_dead_letter two_of_mariadb,
}

/// The quantity of an order selects one of these. PostgreSQL gets only the SQLSTATE.
const RAISED: [(&str, u16); 7] = [
    ("HY000", 30001),
    ("HY000", 1525),
    ("42000", 50000),
    ("45000", 1205),
    ("U0001", 1001),
    ("55000", 1644),
    ("XX000", 3001),
];

fn create_trigger(site: &SinkShop<'_>, body: &str) {
    let orders = site.table("");
    let of_postgres = format!(
        "CREATE OR REPLACE FUNCTION rule() RETURNS trigger LANGUAGE plpgsql \
         AS $$BEGIN {body} RETURN NEW; END$$; \
         CREATE OR REPLACE TRIGGER rule BEFORE INSERT ON {orders} FOR EACH ROW EXECUTE FUNCTION rule()"
    );
    // The lock keeps the sink from writing while there is no trigger.
    let of_mysql = format!(
        "LOCK TABLES {orders} WRITE; DROP TRIGGER IF EXISTS rule;\nDELIMITER //\n\
         CREATE TRIGGER rule BEFORE INSERT ON {orders} FOR EACH ROW BEGIN {body} END//"
    );
    site.store.sql(&site.store.dialect(of_postgres, of_mysql));
}

fn what_a_trigger_raises_becomes_a_dead_letter(store: &OrderStore) {
    let site = SinkShop::start(store, &[]);
    site.ok("product put CAP --stock 99");
    site.for_groups("group create GROUP --max-attempts 1");
    let group = sluice_sink::Shard::new(0, store.urls.len() as u32).unwrap().group_name(GROUP);
    let raise = |state: &str, number: u16| {
        let of_mysql = format!("SIGNAL SQLSTATE '{state}' SET MYSQL_ERRNO = {number};");
        store.dialect(format!("RAISE SQLSTATE '{state}';"), of_mysql)
    };
    let sink = site.start_sink();
    let rule = |((state, number), quantity): (&(&str, u16), u32)| {
        format!("IF NEW.quantity = {quantity} THEN {} END IF;", raise(state, *number))
    };
    create_trigger(&site, &RAISED.iter().zip(1..).map(rule).collect::<String>());
    for quantity in 1..=RAISED.len() + 1 {
        site.ok(&format!("cart hold of-{quantity} CAP={quantity} --user 2"));
    }
    assert_eq!(site.reconcile("").1["equal"], 1);
    let dead_letters = || site.ok(&format!("dead list {group}"))["dead_letters"].clone();
    let causes: Vec<_> =
        dead_letters().as_array().unwrap().iter().map(|it| it["cause"].as_u64().unwrap()).collect();
    let cause =
        |(state, number)| store.dialect(u64::from_str_radix(state, 36).unwrap(), u64::from(number));
    assert_eq!(causes, RAISED.map(cause));

    create_trigger(&site, &raise("40001", 1213));
    site.ok("cart hold c1 CAP --user 2");
    message_with(&sink, store.dialect("40001", "1213"));
    create_trigger(&site, "INSERT INTO audit VALUES (1);");
    assert!(error_of(&sink, "database").contains("audit"));
    assert_eq!(dead_letters().as_array().unwrap().len(), RAISED.len());

    create_trigger(&site, "");
    let _sink = site.start_sink();
    site.ok(&format!("dead redrive {group} --all"));
    wait_for(|| site.reconcile("").0 == 0);
}
