//! A consumer reads the events of three real servers while leaders are killed. It must receive each
//! committed change once and in order, and the event files of every node must contain the same
//! events.
//!
//! Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a run, but not its
//! timing.

use sluice_audit::InitialTerms;
use sluice_testkit::harness::consumer::{
    RecordingConsumer, assert_events_match_stock, read_event_files,
};
use sluice_testkit::harness::{ClusterHarness, random_answers, run, scaled, seed, snapshots_in};

/// Number of leaders that are killed.
const CYCLES: u64 = 4;

/// Maximum number of answers before a kill.
const ANSWERS_MAX: u64 = 6_000;

/// The smallest allowed interval between snapshots, so that kills happen during snapshots.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1MiB"];

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 3] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 60, per_user_limit: 0, hold_ms: 200 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

#[test]
fn a_consumer_receives_each_event_while_leaders_are_killed() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
        let consumer = RecordingConsumer::start(harness.client().await.consume("orders")).await;
        let load = harness.start_sale(&PRODUCTS).await;
        let kills = scaled(CYCLES);
        for _ in 0..kills {
            let answers = load.callers.wait_for_answers(random_answers(&harness.rng, ANSWERS_MAX));
            harness.wait("answers", answers).await;
            let leader = harness.leader().await;
            harness.kill(leader);
            let answers = load.callers.wait_for_answers(random_answers(&harness.rng, ANSWERS_MAX));
            harness.wait("answers of two nodes", answers).await;
            harness.restart(leader).await;
        }
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        harness.audit(&audit_log).await;

        let client = harness.client().await;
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
        harness.wait_until_caught_up().await;
        let mut complete_nodes = 0;
        harness.stop_and_compare().await;
        for id in harness.cluster.ids() {
            let files = read_event_files(&harness.cluster.node(id).launch().data);
            // A node that was down and needed a snapshot may lack the events before it.
            assert!(
                files.iter().all(|(sequence, event)| events[sequence] == *event),
                "node {id} differs"
            );
            assert_eq!(files.last_key_value().map(|(last, _)| *last), Some(last), "node {id}");
            complete_nodes += u64::from(files.len() == events.len());
        }
        assert!(complete_nodes > 0, "no node has all events");
        eprintln!(
            "{last} events, {repeated} delivered again, {kills} kills; {complete_nodes} nodes have all"
        );
    });
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "takes half a minute"]
    fn a_leader_with_missing_events_does_not_skip_them() {
        run(async {
            let mut harness = ClusterHarness::start(seed(), &FLAGS).await;
            let load = harness.start_sale(&PRODUCTS).await;
            let stopped = harness.cluster.ids().find(|id| *id != 1).unwrap();
            harness.kill(stopped);
            let old_commit =
                harness.wait_for_status(1, "the commit index of node 1", |_| true).await.commit;
            let data = harness.cluster.node(1).launch().data.clone();
            // The leader keeps its log back to the older of its two snapshots. When both are newer
            // than `old_commit`, the stopped node can catch up only with a snapshot.
            while snapshots_in(&data).into_iter().min().unwrap() <= old_commit {
                let answers = load.callers.wait_for_answers(ANSWERS_MAX as usize);
                harness.wait("answers of two nodes", answers).await;
            }
            let log_offset = harness.node_log(stopped).len();
            harness.restart(stopped).await;
            let reports_missing_events = || {
                harness.node_log(stopped)[log_offset..]
                    .contains("events are missing on this node")
                    .then_some(())
            };
            harness.wait_until("the node to report missing events", reports_missing_events).await;
            harness.wait_until_caught_up().await;
            harness.transfer_leadership(stopped).await;

            let consumer = RecordingConsumer::start(harness.client().await.consume("orders")).await;
            let answers = load.callers.wait_for_answers(ANSWERS_MAX as usize);
            harness.wait("answers of a leader with missing events", answers).await;
            // The node may have fetched the events from its peers, or may answer that it is busy.
            // It must not report the events as lost.
            assert_eq!(
                (consumer.gaps(), consumer.has_no_missing_events()),
                (Vec::new(), true),
                "{}",
                harness.log_output()
            );
            harness.transfer_leadership(1).await;
            let audit_log = harness.wait("all calls to be answered", load.finish()).await;
            let client = harness.client().await;
            let (stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
            harness
                .wait("the consumer to receive all events", consumer.wait_until_received(last))
                .await;
            assert_eq!(consumer.gaps(), Vec::new());
            assert_events_match_stock(&consumer.stop().await, last, &stock);
            eprintln!("{last} events");
        });
    }
}
