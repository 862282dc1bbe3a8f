//! A consumer reads the events of a real server while the server is killed and restarted. It must
//! receive each committed change once and in order, and another consumer must receive the same
//! events.
//!
//! Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a run, but not its
//! timing.

use sluice_audit::InitialTerms;
use sluice_testkit::harness::consumer::{
    RecordingConsumer, assert_events_match_stock, consume_with_new_group, last_sequence,
    read_event_files,
};
use sluice_testkit::harness::{ServerHarness, TIMEOUT, random_answers, run, scaled, seed};

/// Minimum number of kills. The test continues until it has killed a server that had a snapshot.
const CYCLES: u64 = 8;

/// Maximum number of answers before a kill.
const ANSWERS_MAX: u64 = 6_000;

/// The smallest allowed interval between snapshots, so that kills happen during snapshots, and
/// consumers read events that are older than the log.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 200, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 30, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

#[test]
fn a_consumer_receives_each_event_while_the_server_is_killed() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &FLAGS).await;
        let consumer = RecordingConsumer::start(harness.client().await.consume("orders")).await;
        let load = harness.start_sale(&PRODUCTS).await;
        let (mut kills, mut had_snapshot) = (0, false);
        while kills < scaled(CYCLES) || !had_snapshot {
            assert!(kills < 50 * CYCLES, "the server saves no snapshot");
            let answers = load.callers.wait_for_answers(random_answers(&harness.rng, ANSWERS_MAX));
            harness.wait("answers", answers).await;
            had_snapshot = harness.has_saved_snapshot();
            harness.kill();
            kills += 1;
            harness.restart();
        }
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        harness.audit(&audit_log).await;

        let client = harness.client().await;
        // Holds that expire also cause events, so the stock is read after all short holds have
        // ended.
        let (stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        harness
            .wait("the consumer to receive all events", consumer.wait_until_received(last))
            .await;
        assert_eq!(consumer.gaps(), []);
        let repeated = consumer.repeated();
        let events = consumer.stop().await;
        let group = client.group("orders").await.unwrap().unwrap();
        assert_eq!(
            (group.cursor, group.members),
            (last, 0),
            "consumed events are not acknowledged"
        );
        assert_events_match_stock(&events, last, &stock);
        let other =
            harness.wait("another consumer", consume_with_new_group(&client, "others", last)).await;
        assert!(events == other, "two consumers received different events");
        assert_eq!(last_sequence(&client).await, last);
        harness.server.take().unwrap().terminate(TIMEOUT).unwrap();
        assert!(
            events == read_event_files(&harness.launch.data),
            "the event files differ from the consumed events"
        );
        eprintln!("{last} events, {repeated} of them delivered again, {kills} kills");
    });
}
