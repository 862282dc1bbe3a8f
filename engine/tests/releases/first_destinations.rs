//! Continues the tables and the NATS stream of the first release (cfa2960). Its tables have other
//! columns, so the sink converts them.

use std::fs;

use serde_json::json;
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_storage::data_dir::with_checksum;
use sluice_testkit::harness::TIMEOUT;

use crate::destinations::{RecordedSink, assert_relay_continues};
use crate::recorded::assert_subset;

const RELEASE: &str = "cfa2960";

/// All columns and tables of the sink.
const COLUMNS: &str = "SELECT table_name || '.' || column_name FROM information_schema.columns \
                       WHERE table_schema = 'public' ORDER BY 1";

async fn open() -> RecordedSink {
    RecordedSink::open(RELEASE, "sink", "orders").await
}

#[tokio::test]
#[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
async fn the_relay_continues_the_stream_of_the_first_release() {
    assert_relay_continues(RELEASE, "sink").await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_sink_continues_the_tables_of_the_first_release() {
    open().await.assert_continues().await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn old_queries_still_work_and_an_old_sink_cannot_commit() {
    let sink = open().await;
    // The old sink has prepared `advance`, and has created the rows of a group without using it.
    let setup = "CREATE ROLE support; GRANT SELECT ON ALL TABLES IN SCHEMA public TO support; \
        PREPARE advance AS UPDATE sluice_cursors SET sequence = sequence + 1 WHERE lane = 0; \
        INSERT INTO sluice_groups (group_name) VALUES ('unused'); \
        INSERT INTO sluice_cursors SELECT 'unused', generate_series(0, 63), 0";
    sink.db.batch_execute(setup).await.unwrap();
    let queries = [
        "SELECT (group_name, sequence, reservation, cause, noted_at) FROM sluice_undone",
        "SELECT (group_name, base, noted_at) FROM sluice_groups WHERE group_name = 'orders'",
    ];
    let recorded = [sink.column(queries[0]).await, sink.column(queries[1]).await];
    assert_eq!(recorded.each_ref().map(Vec::len), [1, 1]);
    sink.catch_up(1).await;

    let error = sink.db.batch_execute("EXECUTE advance").await.unwrap_err();
    assert_eq!(error.code().unwrap().code(), "428C9", "the column is generated");
    sink.db.batch_execute("SET ROLE support").await.unwrap();
    assert_eq!([sink.column(queries[0]).await, sink.column(queries[1]).await], recorded);
    let last = sink.nodes.answer("group show orders")["cursor"].to_string();
    let lanes = "SELECT (count(DISTINCT lane), count(*), max(sequence)) FROM sluice_cursors";
    assert_eq!(sink.column(lanes).await, [format!("(64,64,{last})")]);
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_sink_with_the_address_of_a_new_cluster_changes_nothing() {
    let sink = open().await;
    let launch = ServerLaunch {
        binary: env!("CARGO_BIN_EXE_sluice").into(),
        data: sink.nodes.dir.path().join("other"),
        log: sink.nodes.dir.path().join("other.log"),
        listen: free_address().unwrap(),
        flags: ["--disk-free-min", "0"].map(str::to_owned).to_vec(),
        variables: Vec::new(),
    };
    let other = ServerProcess::start_on_free_port(&launch, TIMEOUT).await.unwrap();
    let recorded = sink.column(COLUMNS).await;
    let result = sink.nodes.run(&sink.line(&format!("postgres-sink --server {}", other.url())));
    assert_subset(&json!({ "code": 2, "lines": [{ "error": "ahead" }] }), &result, "the sink");
    assert_eq!(sink.column(COLUMNS).await, recorded);
    sink.assert_continues().await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn deleted_events_that_the_group_has_acknowledged_are_no_gap() {
    let mut sink = open().await;
    // The group acknowledges all stored events. Most partitions have no events, so their rows lag.
    let stored = sink.column("SELECT max(sequence) FROM sluice_cursors").await;
    let next = stored[0].parse::<u64>().unwrap() + 1;
    sink.nodes.answer(&format!("group seek orders --to {next} --yes"));
    let last = sink.nodes.answer("tail --from beginning --no-follow")["sequence"].clone();
    sink.nodes.stop();
    // Retention deletes only files of several MiB, so the test does it.
    let events = sink.nodes.dir.path().join("n1/events");
    fs::remove_dir_all(&events).unwrap();
    fs::create_dir(&events).unwrap();
    fs::write(events.join("DROPPED"), with_checksum(format!("format=1\ndropped={last}\n")))
        .unwrap();
    sink.nodes.start().await;
    // The group passes a gap before the sink records it. So a sink that is stopped at a lag of 0
    // may leave this to its next start.
    sink.catch_up(1).await;
    let gaps = sink.run_until("SELECT (from_sequence, to_sequence) FROM sluice_gaps").await;
    assert_eq!(gaps, [format!("({next},{last})")]);
}
