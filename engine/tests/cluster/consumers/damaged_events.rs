//! Tests events that the disk of a node has damaged. If other members have the same events,
//! consumers must receive them anyway. If no member has them, consumers must be notified of the
//! lost events and continue.
//!
//! Each run uses a new seed. SLUICE_TEST_SEED repeats a run, as far as the timing of the machine
//! allows.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::Path;

use sluice_audit::InitialTerms;
use sluice_server::http_client;
use sluice_testkit::event_reader::segments;
use sluice_testkit::harness::consumer::{
    RecordingConsumer, assert_events_match_stock, consume_with_new_group, read_event_files,
};
use sluice_testkit::harness::{ClusterHarness, ServerHarness, TIMEOUT, run, seed};

/// Number of answers in the sale. It creates enough events for several reads of the files.
const ANSWERS: usize = 3_000;

/// The damaged events.
const DAMAGED_SEQUENCES: [u64; 3] = [7, 8, 700];

/// The products: stock, limit for each user, and hold time.
const PRODUCTS: [InitialTerms; 2] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Changes a byte of some events in the files of a stopped node. The first event with texts begins
/// a new file, whose rows are longer.
fn damage(data: &Path) {
    let segments = segments(data);
    for sequence in DAMAGED_SEQUENCES {
        let (first, path) = segments.iter().rfind(|(first, _)| *first <= sequence).unwrap();
        let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
        let row_len = if path.with_extension("texts").exists() { 96 } else { 80 };
        let (mut byte, at) = ([0], 80 + row_len * (sequence - first) + 20);
        file.read_exact_at(&mut byte, at).unwrap();
        file.write_all_at(&[byte[0] ^ 4], at).unwrap();
    }
}

#[test]
fn a_leader_replaces_damaged_events_with_those_of_other_nodes() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let load = harness.start_sale_without_drop(&PRODUCTS).await;
        harness.wait("answers", load.callers.wait_for_answers(ANSWERS)).await;
        let audit_log = harness.wait("all requests to be answered", load.finish()).await;
        let client = harness.client().await;
        let (stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        // One of the two followers.
        let node = 1 + harness.leader().await % 3;
        // A clean stop saves a snapshot. After the restart, the node does not create the earlier
        // events again from the log, so it must read them from the damaged files.
        harness.stop(node).await;
        let data = harness.cluster.node(node).launch().data.clone();
        damage(&data);
        harness.restart(node).await;
        harness.transfer_leadership(node).await;
        let events =
            harness.wait("everything", consume_with_new_group(&client, "orders", last)).await;
        assert_events_match_stock(&events, last, &stock);
        harness.stop(node).await;
        let files = read_event_files(&data);
        assert!(files.range(..=last).eq(&events), "the files were not repaired");
    });
}

#[test]
fn a_single_node_reports_damaged_events_as_lost() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &[]).await;
        let load = harness.start_sale_without_drop(&PRODUCTS).await;
        harness.wait("answers", load.callers.wait_for_answers(ANSWERS)).await;
        let audit_log = harness.wait("all requests to be answered", load.finish()).await;
        let (_, last) = harness.stock_after_short_holds(&harness.client().await, &audit_log).await;
        harness.server.take().unwrap().terminate(TIMEOUT).unwrap();
        damage(&harness.launch.data);
        harness.restart();
        let consumer = RecordingConsumer::start(harness.client().await.consume("orders")).await;
        harness.wait("all other events", consumer.wait_until_received(last)).await;
        let lost: Vec<u64> = consumer.gaps().into_iter().flat_map(|(from, to)| from..=to).collect();
        assert_eq!(lost, DAMAGED_SEQUENCES);
        let output = harness.log_output();
        let ops = output.rsplit_once("ops=http://").unwrap().1.split_whitespace().next().unwrap();
        let has_counted_them = || {
            let (_, metrics) = http_client::get(ops, "/metrics", TIMEOUT).unwrap();
            metrics.contains("\nsluice_events_lost 3\n").then_some(())
        };
        harness.wait_until("the metric of lost events", has_counted_them).await;
        let events = consumer.stop().await;
        assert!(
            events
                .keys()
                .copied()
                .eq((1..=last).filter(|sequence| !DAMAGED_SEQUENCES.contains(sequence)))
        );
    });
}
