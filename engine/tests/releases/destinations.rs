//! Continues the tables and the NATS streams that the releases have written, each with the
//! data directory that belongs to them.
//!
//! In each recording, the sink for PostgreSQL has refused one event. It has stored two later events
//! that its group has not acknowledged. The relay was killed while it had its lease. Neither has
//! stored the last three events.
//!
//! Deliberately not here: the conversion of tables (`first_destinations`).

use std::io::read_to_string;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use sluice_postgres::PostgresTarget;
use sluice_postgres::tokio_postgres::{Client, SimpleQueryMessage};
use sluice_testkit::process::TestProcess;
use sluice_testkit::{NatsServer, PostgresServer, sample_checkout, until};

use crate::recorded::{WITH_PURCHASES, assert_subset, hide_forgotten, json_lines, read, unpack};
use crate::recorded_nodes::RecordedNodes;

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_second_release() {
    let sink = RecordedSink::open("71fa258f", "stopped", "postgres-sink").await;
    sink.assert_continues().await;
    sink.assert_takes_baskets().await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_second_release() {
    assert_relay_continues("71fa258f", "stopped").await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_third_release() {
    assert_postgres_sink_continues("856d6e24", 6).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_fourth_release() {
    assert_postgres_sink_continues("eeea3107", 9).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_fifth_release() {
    assert_postgres_sink_continues("93e47def", 12).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_sixth_release() {
    assert_postgres_sink_continues("126ceb9d", 16).await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_seventh_release() {
    assert_postgres_sink_continues("0cc466a9", 19).await;
}

#[cfg(feature = "mysql")]
#[tokio::test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
async fn the_sink_continues_the_mysql_tables_of_the_third_release() {
    assert_mysql_sink_continues("856d6e24", 6).await;
}

#[cfg(feature = "mysql")]
#[tokio::test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
async fn the_sink_continues_the_mysql_tables_of_the_fourth_release() {
    assert_mysql_sink_continues("eeea3107", 9).await;
}

#[cfg(feature = "mysql")]
#[tokio::test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
async fn the_sink_continues_the_mysql_tables_of_the_fifth_release() {
    assert_mysql_sink_continues("93e47def", 12).await;
}

#[cfg(feature = "mysql")]
#[tokio::test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
async fn the_sink_continues_the_mysql_tables_of_the_sixth_release() {
    assert_mysql_sink_continues("126ceb9d", 16).await;
}

#[cfg(feature = "mysql")]
#[tokio::test]
#[ignore = "needs MariaDB: run `.ci/run only connector_servers`"]
async fn the_sink_continues_the_mysql_tables_of_the_seventh_release() {
    assert_mysql_sink_continues("0cc466a9", 19).await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_third_release() {
    assert_relay_continues("856d6e24", "stopped").await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_fourth_release() {
    assert_relay_continues("eeea3107", "stopped").await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_fifth_release() {
    assert_relay_continues("93e47def", "stopped").await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_sixth_release() {
    assert_relay_continues("126ceb9d", "stopped").await;
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_seventh_release() {
    assert_relay_continues("0cc466a9", "stopped").await;
}

async fn assert_postgres_sink_continues(release: &str, returns: u64) {
    let sink = RecordedSink::open(release, "stopped", "postgres-sink").await;
    sink.assert_continues().await;
    continue_orders(&sink.nodes);
    let refunds = continue_purchases(release, &sink.nodes);
    sink.catch_up(0).await;
    assert_has_all_orders(&sink.nodes.answer(&sink.line("reconcile")), returns, refunds);
}

#[cfg(feature = "mysql")]
async fn assert_mysql_sink_continues(release: &str, returns: u64) {
    let database = sluice_testkit::MysqlServer::start(sluice_testkit::MysqlFlavour::Mariadb);
    database.sql(&read(release, "mysql-sink.sql"));
    let nodes = RecordedNodes::open(release, "stopped").await;
    continue_orders(&nodes);
    let refunds = continue_purchases(release, &nodes);
    let flags = format!("--mysql {} --group mysql-sink", database.url());
    let counts = consume(&nodes, &format!("mysql-sink {flags}"), "mysql-sink", 0).await;
    assert_subset(&json!({ "duplicates": 0, "gaps": 0 }), &counts, "new events");
    assert_has_all_orders(&nodes.answer(&format!("reconcile {flags}")), returns, refunds);
}

/// Pays a recorded basket, and returns units of a paid order and of a folded one.
fn continue_orders(nodes: &RecordedNodes) {
    nodes.answer("confirm CART-2");
    nodes.answer("return CART-1 SIZE-M --user gus --id NEW-1");
    nodes.answer("return OLD-2 PLAIN --user bob --id NEW-2");
}

/// Pays a recorded purchase twice, if the release has any. Returns the number of all refunds.
fn continue_purchases(release: &str, nodes: &RecordedNodes) -> Option<u64> {
    const RECORDED_REFUNDS: u64 = 4;
    if !WITH_PURCHASES.contains(&release) {
        return None;
    }
    let held = nodes.answer("cart show open");
    let settle = format!("payment settle {}", held["reference"].as_str().unwrap());
    nodes.answer(&format!("{settle} pay-1"));
    assert_eq!(nodes.run(&format!("{settle} pay-2"))["lines"][0]["outcome"], "refund");
    Some(RECORDED_REFUNDS + 1)
}

fn assert_has_all_orders(report: &Value, returns: u64, refunds: Option<u64>) {
    let equal = json!({
        "ok": true, "missing": 0, "extra": 0, "different": 0, "returns": { "equal": returns },
    });
    assert_subset(&equal, report, "reconcile");
    if let Some(refunds) = refunds {
        assert_subset(&json!({ "equal": refunds, "missing": 0 }), &report["refunds"], "refunds");
    }
}

/// A recorded node, and a PostgreSQL server with the tables that its sink has written.
pub struct RecordedSink {
    pub nodes: RecordedNodes,
    pub postgres: PostgresServer,
    pub db: Client,
    group: &'static str,
}

impl RecordedSink {
    pub async fn open(release: &str, name: &str, group: &'static str) -> Self {
        let postgres = PostgresServer::start();
        let db = postgres.url().parse::<PostgresTarget>().unwrap().connect().await.unwrap();
        db.batch_execute(&(read(release, "sink.sql") + "RESET search_path")).await.unwrap();
        Self { nodes: RecordedNodes::open(release, name).await, postgres, db, group }
    }

    /// A command line with the flags for the database and the group.
    pub fn line(&self, command: &str) -> String {
        format!("{command} --postgres {} --group {}", self.postgres.url(), self.group)
    }

    /// The first column of each row of a query, as text.
    pub async fn column(&self, query: &str) -> Vec<String> {
        let text = |message| match message {
            SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap().to_owned()),
            _ => None,
        };
        self.db.simple_query(query).await.unwrap().into_iter().filter_map(text).collect()
    }

    /// Runs the sink until its group has nothing left. Returns its last counts.
    pub async fn catch_up(&self, dead_letters: u64) -> Value {
        consume(&self.nodes, &self.line("postgres-sink"), self.group, dead_letters).await
    }

    /// Runs the sink until a query has a result, and returns this result.
    pub async fn run_until(&self, query: &str) -> Vec<String> {
        let mut command = self.nodes.command(&self.line("postgres-sink"));
        let _sink = TestProcess::spawn(command.stdout(Stdio::null()));
        until(query, async || !self.column(query).await.is_empty()).await;
        self.column(query).await
    }

    /// Checks that the sink applies exactly the events that the tables lack, and that the orders
    /// then equal those of the node.
    pub async fn assert_continues(&self) {
        // `xmin` changes if a row is written again, even with the same values.
        let versions = "SELECT jsonb_strip_nulls(to_jsonb(o))::text || xmin FROM sluice_orders o \
                        WHERE user_id NOT BETWEEN 668 AND 671 ORDER BY reservation";
        let recorded = self.column(versions).await;
        sell(&self.nodes);
        let counts = self.catch_up(1).await;
        assert_subset(&json!({ "events": 5, "duplicates": 2, "gaps": 0 }), &counts, "new events");
        assert_eq!(self.column(versions).await, recorded);

        self.nodes.answer(&format!("dead redrive {} --all", self.group));
        let counts = self.catch_up(0).await;
        assert_subset(&json!({ "events": 1, "duplicates": 0 }), &counts, "the dead letter");
        let new = "SELECT user_id || ' ' || state FROM sluice_orders \
                   WHERE user_id BETWEEN 666 AND 671 ORDER BY 1";
        let expected = ["666 held", "667 sold", "668 held", "669 held", "670 held", "671 sold"];
        assert_eq!(self.column(new).await, expected);
        let equal = json!({
            "ok": true, "missing": 0, "extra": 0, "different": 0, "before_start": 0, "skipped": [],
            "gaps": [], "folded_not_compared": [],
        });
        assert_subset(&equal, &self.nodes.answer(&self.line("reconcile")), "reconcile");
    }

    /// Checks that the first basket adds columns without writing an old row again.
    async fn assert_takes_baskets(&self) {
        let versions = "SELECT reservation::text || xmin FROM sluice_orders";
        let recorded = self.column(versions).await;
        sample_checkout::sell_and_return(&self.nodes.client().await).await;
        self.catch_up(0).await;
        let now = self.column(versions).await;
        assert!(recorded.iter().all(|row| now.contains(row)));
        let items =
            self.column("SELECT (count(*), sum(returned)) FROM sluice_items WHERE complete");
        assert_eq!(items.await, [format!("({},6)", recorded.len() + 6)]);
        let equal = json!({ "ok": true, "returns": { "equal": 5 } });
        assert_subset(&equal, &self.nodes.answer(&self.line("reconcile")), "with baskets");
    }
}

/// Checks that the relay takes over the lease, and that the stream then has each event once.
pub async fn assert_relay_continues(release: &str, name: &str) {
    let store = unpack(release, "nats.tar.gz");
    let nats = NatsServer::start_with(&format!("jetstream {{ store_dir: {:?} }}", store.path()));
    let nodes = RecordedNodes::open(release, name).await;
    sell(&nodes);
    let relay = format!("relay --nats {} --group relay", nats.url());
    let counts = consume(&nodes, &relay, "relay", 0).await;
    assert_subset(&json!({ "events": 5, "gaps": 0 }), &counts, "new events");

    let jetstream = async_nats::jetstream::new(async_nats::connect(nats.url()).await.unwrap());
    let stream = jetstream.get_stream("SLUICE").await.unwrap();
    let mut stored = Vec::new();
    for position in 1..=stream.cached_info().state.last_sequence {
        let message = stream.get_raw_message(position).await.unwrap();
        stored.push(serde_json::from_slice::<Value>(&message.payload).unwrap());
    }
    let events = nodes.run("tail --from beginning --no-follow");
    hide_forgotten(&mut stored);
    assert_subset(&stored.into(), &events["lines"], "the events of the node");
}

/// Creates two more events: user 671 holds a unit and pays for it.
fn sell(nodes: &RecordedNodes) {
    let held = nodes.answer("cart hold new 1 --user 671");
    nodes.answer(&format!("payment settle {} pay-new", held["reference"].as_str().unwrap()));
}

/// Runs a sink or a relay until its group has no lag and this number of dead letters. Then stops
/// it, and returns its last line.
async fn consume(nodes: &RecordedNodes, line: &str, group: &str, dead_letters: u64) -> Value {
    let mut command = nodes.command(line);
    let mut consumer = TestProcess::spawn(command.stdout(Stdio::piped()));
    until("the group to catch up", async || {
        let state = nodes.answer(&format!("group show {group}"));
        let has_caught_up = state["lag"] == 0 && state["dead_letters"] == dead_letters;
        if consumer.try_wait().unwrap().is_some() {
            panic!(
                "{line} has ended: {}",
                read_to_string(consumer.stdout.take().unwrap()).unwrap()
            );
        }
        has_caught_up
    })
    .await;
    kill_process(Pid::from_child(&consumer), Signal::TERM).unwrap();
    let output = read_to_string(consumer.stdout.take().unwrap()).unwrap();
    assert!(consumer.wait().unwrap().success(), "{output}");
    json_lines(&output).pop().unwrap()
}
