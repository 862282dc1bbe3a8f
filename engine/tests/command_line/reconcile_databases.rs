//! `sluice reconcile` with databases of MySQL or MariaDB that are left out, mixed up, lagging or
//! damaged. None of these may pass for equal.

use serde_json::{Value, json};
use sluice_client::{Client, ReservationId};
use sluice_testkit::command::run_sluice;
use sluice_testkit::harness::run;
use sluice_testkit::{MysqlFlavour, MysqlServer, PASSWORD, TestServer};

use crate::order_store::{OrderStore, StoreServer};
use crate::reconcile::{lines, reconcile, sell};

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs MariaDB: .ci/run only connector_servers"]
    fn only_all_databases_of_mariadb_in_their_order_are_equal() {
        check(MysqlFlavour::Mariadb);
    }

    #[test]
    #[ignore = "needs MySQL: .ci/run only connector_servers"]
    fn only_all_databases_of_mysql_in_their_order_are_equal() {
        check(MysqlFlavour::Mysql);
    }
}

fn check(flavour: MysqlFlavour) {
    let (server, store) = (TestServer::start(), OrderStore::mysql(flavour, 2));
    let StoreServer::Mysql(mysql) = &store.server else { unreachable!() };
    let (mut sink, mut replica) = (store.start_sink(&server.url()), mysql.start_replica());
    let sell = || run(async { sell(&Client::connect(&server.url()).await.unwrap()).await });
    let (ids, first, second) = (sell(), &store.urls[0], &store.urls[1]);
    let outcome = |urls: &[&str], flags: &str| outcome(&server, urls, flags);
    assert_eq!(outcome(&[first, second], ""), json!([0, 64, null]));
    assert_eq!(outcome(&[first], ""), json!([1, "no_group", null]));
    assert_eq!(outcome(&[first], "--group mysql-sink-0-of-2"), json!([2, "other_shard", null]));
    assert_eq!(outcome(&[second, first], "--repair"), json!([2, "other_shard", 0]));
    assert_eq!(
        outcome(&[first, &format!("{first}?ssl-mode=disabled")], ""),
        json!([2, "other_shard", 1])
    );
    assert_eq!(outcome(&[first, &mysql.url()], ""), json!([3, "database_unavailable", 1]));
    assert_eq!(
        outcome(&[first, &second.replace(PASSWORD, "x")], ""),
        json!([2, "database_refused", 1])
    );
    for flags in ["--schema shop", &format!("--postgres postgres://{}/shop", mysql.address())] {
        assert_eq!(outcome(&[first, second], flags), json!([2, "usage", null]));
    }

    replica.stop_replication(mysql);
    sell();
    let copy = format!("{}1", replica.url());
    assert_eq!(outcome(&[first, second], ""), json!([0, 128, null]));
    assert_eq!(outcome(&[first, &copy], "--wait 300ms"), json!([3, "behind", 1]));
    replica.resume_replication();
    assert_eq!(outcome(&[first, &copy], "--wait 60s"), json!([0, 128, null]));
    assert_eq!(outcome(&[first, &copy], "--repair"), json!([3, "database_unavailable", 1]));
    replica.kill();
    assert_eq!(outcome(&[first, &copy], ""), json!([3, "database_unavailable", 1]));
    sink.stop();

    move_a_row(&server, &store, ids[0].id());
    read_with_limits(&server, &store, mysql);
}

/// The exit code, the error or the number of equal orders, and the shard that has failed.
fn outcome(server: &TestServer, urls: &[&str], flags: &str) -> Value {
    let (url, ops, urls) = (server.url(), server.ops_address(), urls.join(" --mysql "));
    let line = format!("reconcile --server {url} --ops {ops} --limit 0 --mysql {urls} {flags}");
    let result = run_sluice(&line.split_whitespace().collect::<Vec<_>>());
    println!("{flags}: {}", result.json);
    json!([
        result.code,
        result.json.get("error").or(result.json.get("equal")),
        result.json["shard"]
    ])
}

fn move_a_row(server: &TestServer, store: &OrderStore, id: ReservationId) {
    let row = format!("FROM sluice_orders WHERE reservation = {}", store.id(id));
    store.sql_in(0, &format!("INSERT INTO shop1.sluice_orders SELECT * {row}; DELETE {row}"));
    let (exit, printed) = lines(&reconcile(server, store, &["--json", "--repair"]));
    let found = [0, 1].map(|nth| printed[nth].parse::<Value>().unwrap());
    let found = found.map(|it| json!([it["finding"], it["shard"]]));
    assert_eq!(json!([exit, found]), json!([1, [["missing", 0], ["extra", 1]]]));
    store.sql_in(1, &format!("DELETE {row}"));
}

/// A login that may only read, a server that cuts results short, and an error after some rows.
fn read_with_limits(server: &TestServer, store: &OrderStore, mysql: &MysqlServer) {
    mysql.sql(&format!(
        "CREATE USER audit IDENTIFIED BY '{PASSWORD}'; GRANT SELECT ON `shop%`.* TO audit"
    ));
    let urls = [0, 1].map(|nth| store.urls[nth].replace("//shop:", "//audit:"));
    let outcome = |flags| outcome(server, &[&urls[0], &urls[1]], flags);
    let view = |condition: &str| {
        store.sql(&format!(
            "CREATE OR REPLACE VIEW v AS SELECT * FROM sluice_orders WHERE {condition}"
        ))
    };
    store.sql(
        "CREATE TABLE v_returns LIKE sluice_returns; CREATE TABLE v_counts LIKE sluice_counts",
    );
    view("product < 8 OR 18446744073709551615 + product > 0");
    assert_eq!(outcome("--table v"), json!([1, "constraint", 0]));
    view("user_id > 0 OR sleep(0.08) = 0");
    store.sql_in(
        0,
        "SET GLOBAL sql_select_limit = 3, GLOBAL \
        /*!80000 max_execution_time = 1000 */ /*M! max_statement_time = 1 */",
    );
    assert_eq!(outcome("--table v"), json!([0, 128, null]));
    store.sql_in(1, "UPDATE sluice_orders SET deadline = '1969-01-01' LIMIT 1");
    assert_eq!(outcome(""), json!([2, "database_refused", 1]));
}
