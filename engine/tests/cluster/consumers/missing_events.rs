//! A node that catches up with a snapshot lacks the events of the log entries that the snapshot has
//! replaced. It fetches them from its peers. Until it has them, it must not report them as lost.
//!
//! Each run uses a new seed; SLUICE_TEST_SEED repeats the random choices of a run, but not its
//! timing.

use sluice_audit::InitialTerms;
use sluice_testkit::harness::consumer::{
    assert_events_match_stock, consume_with_new_group, read_event_files,
};
use sluice_testkit::harness::{ClusterHarness, SaleHarness, run, seed, snapshots_in};

/// While the node is down, the test checks after this many answers whether the leader's log still
/// contains the entries that the node needs.
const ANSWERS_WHILE_DOWN: usize = 5_000;

/// Snapshots are frequent, so that the log is soon compacted. The transfer rate is low, so that the
/// node is still fetching events when it is killed.
const FLAGS: [&str; 4] = ["--snapshot-every-bytes", "1MiB", "--peer-snapshot-rate", "4MiB"];

/// The products on sale: stock, limit, hold time.
const PRODUCTS: [InitialTerms; 2] = [
    InitialTerms { stock: 400, per_user_limit: 4, hold_ms: 300 },
    InitialTerms { stock: 1_000_000, per_user_limit: 0, hold_ms: 600_000 },
];

/// Waits until a node logs that it uses a snapshot from a peer. `log_offset` is the offset in its
/// log at which the search starts.
async fn wait_until_snapshot_used(harness: &ClusterHarness, node: u64, log_offset: usize) {
    let in_use = || {
        harness.node_log(node)[log_offset..]
            .contains("a snapshot from a peer is in use")
            .then_some(())
    };
    harness.wait_until("the node to use a snapshot", in_use).await;
}

#[test]
fn a_node_fetches_missing_events_and_its_consumers_receive_all() {
    run(async {
        // With accounts and TLS, the node needs its token to fetch the events.
        let (mut harness, _) = ClusterHarness::start_secured(seed(), &FLAGS).await;
        let load = harness.start_sale(&PRODUCTS).await;
        harness.wait("answers", load.callers.wait_for_answers(1_000)).await;
        let leader = harness.leader().await;
        let stopped = 1 + leader % 3;
        harness.kill(stopped);
        // The log of the killed node ends at about this index.
        let old_commit = harness.cluster.cluster_status(leader).unwrap().commit;
        let data = harness.cluster.node(leader).launch().data.clone();
        // The leader keeps its log back to the older of its two snapshots. When both are newer than
        // `old_commit`, the stopped node can catch up only with a snapshot.
        while snapshots_in(&data).into_iter().min().unwrap() <= old_commit {
            harness
                .wait("answers of two nodes", load.callers.wait_for_answers(ANSWERS_WHILE_DOWN))
                .await;
        }
        let log_offset = harness.node_log(stopped).len();
        harness.restart(stopped).await;
        wait_until_snapshot_used(&harness, stopped, log_offset).await;
        // The node becomes leader as soon as possible, with only some of the events, and is killed
        // while it fetches the others.
        harness.transfer_leadership(stopped).await;
        harness.wait("answers", load.callers.wait_for_answers(1_000)).await;
        harness.kill(stopped);
        harness.restart(stopped).await;
        harness.transfer_leadership(stopped).await;
        let audit_log = harness.wait("all calls to be answered", load.finish()).await;
        let client = harness.client().await;
        let (stock, last) = harness.stock_after_short_holds(&client, &audit_log).await;
        assert_eq!(harness.leader().await, stopped, "another node leads");
        let events = harness
            .wait("all events from the first one", consume_with_new_group(&client, "late", last))
            .await;
        assert_events_match_stock(&events, last, &stock);
        harness.wait_until_caught_up().await;
        harness.stop_and_compare().await;
        // The node was the leader, so all these events came from its files.
        assert!(
            harness.node_log(stopped).contains("fetched missing events"),
            "no event was missing\n{}",
            SaleHarness::log_output(&harness)
        );
        for id in harness.cluster.ids() {
            assert!(
                read_event_files(&harness.cluster.node(id).launch().data) == events,
                "node {id} differs\n{}",
                SaleHarness::log_output(&harness)
            );
        }
    });
}
