//! Retention of events. A group that lags by more than its limit loses the oldest events, and the
//! server reports the exact gap to it. Other groups lose nothing.
//!
//! The test runs only in builds with fail points, which allow a retention limit that is small
//! enough for a test. Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a
//! run, but not its timing.

use sluice_audit::InitialTerms;
use sluice_client::{Client, GroupSettings};
use sluice_testkit::harness::consumer::{RecordingConsumer, assert_events_match_stock};
use sluice_testkit::harness::{ServerHarness, TIMEOUT, run, seed};

/// Bytes of events that the server retains if no group needs more. This is about 800 events.
const FLAGS: [&str; 2] = ["--stream-retention-bytes", "64KiB"];

/// Number of events that the server retains for the lagging group.
const BACKLOG: u64 = 500;

/// Number of answers before any group consumes events. They cause far more than 800 events.
const ANSWERS: usize = 20_000;

const PRODUCTS: [InitialTerms; 2] = [
    InitialTerms { stock: 1_000, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

async fn first_retained(client: &Client) -> u64 {
    client.stream_bounds().await.unwrap().first
}

#[test]
fn a_lagging_group_gets_the_exact_gap_and_others_lose_nothing() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &FLAGS).await;
        let client = harness.client().await;
        let lagging = GroupSettings { backlog_max: BACKLOG, ..GroupSettings::default() };
        let builder = |name: &str, settings| client.consume(name).settings(settings);
        builder("lagging", lagging).open().await.unwrap().close().await.unwrap();
        builder("durable", GroupSettings::default()).open().await.unwrap().close().await.unwrap();

        let load = harness.start_sale(&PRODUCTS).await;
        harness.wait("answers", load.callers.wait_for_answers(ANSWERS)).await;
        // The lagging group may lose events, but the durable group has not consumed any yet, so the
        // server keeps all.
        assert_eq!(first_retained(&client).await, 1);
        let durable = RecordingConsumer::start(builder("durable", GroupSettings::default())).await;
        let dropped = async {
            while first_retained(&client).await == 1 {
                harness.wait("answers", load.callers.wait_for_answers(1)).await;
            }
        };
        harness.wait("events to be dropped", dropped).await;
        harness.kill();
        harness.restart();
        harness.wait("answers", load.callers.wait_for_answers(ANSWERS / 10)).await;
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        let (stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        harness
            .wait("the durable group to receive all events", durable.wait_until_received(last))
            .await;
        assert_eq!(durable.gaps(), []);
        let events = durable.stop().await;
        assert_events_match_stock(&events, last, &stock);

        let first = first_retained(&client).await;
        assert!(1 < first && first <= last - BACKLOG + 1, "{first} of {last}");
        let lagging_consumer = RecordingConsumer::start(builder("lagging", lagging)).await;
        harness
            .wait(
                "the lagging group to receive the retained events",
                lagging_consumer.wait_until_received(last),
            )
            .await;
        assert_eq!(lagging_consumer.gaps(), [(1, first - 1)]);
        let retained = lagging_consumer.stop().await;
        assert!(retained.iter().eq(events.range(first..)), "the retained events differ");
        harness.server.take().unwrap().terminate(TIMEOUT).unwrap();
        eprintln!("{last} events, the first {} of them dropped", first - 1);
    });
}
