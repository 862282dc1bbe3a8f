//! Tests ledger time with wrong clocks, and after outages.

use sluice_core::published::WriteLevel;
use sluice_core::replica::{ClockWait, TICK_MS};
use sluice_protocol::Status;
use sluice_protocol::request::ProductTerms;

use crate::support::cluster::TestCluster;
use crate::support::{OUTAGE_RULES, START_MS, TERMS, TestNode, status};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const TEN_MINUTES_MS: i64 = 600_000;

/// Starts three nodes, creates a product with one unit, and holds this unit. Returns the
/// cluster, the leader and the followers.
fn cluster_with_hold() -> (TestCluster, [u64; 3]) {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 1);
    let leader = cluster.leader();
    assert_eq!(status(cluster.hold(leader, 1)), Status::Reserved);
    run_for_ms(&mut cluster, 2_000);
    (cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1])
}

/// Starts a single node, creates a product with one unit, and holds this unit.
fn node_with_hold() -> TestNode {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::Reserved);
    node
}

fn run_for_ms(cluster: &mut TestCluster, ms: u64) {
    cluster.pass_ticks(ms.div_ceil(TICK_MS) as usize);
}

/// Asserts that ledger time is `error_ms` ahead of the true time, and that the unit is still held.
/// The tolerance is a little more than a second, because an idle leader moves ledger time only once
/// a second.
#[track_caller]
fn assert_time(cluster: &mut TestCluster, error_ms: i64) {
    let leader = cluster.leader();
    let expected_ms = cluster.now.system_ms.saturating_add_signed(error_ms);
    let ledger_ms = cluster.node(leader).replica.ledger().now_ms();
    assert!(ledger_ms.abs_diff(expected_ms) < 1_300, "{ledger_ms}, expected {expected_ms}");
    assert_eq!(cluster.node(leader).free(1), 0, "the hold has ended");
}

/// Kills all nodes, and starts them an hour later.
fn restart_after_an_hour(cluster: &mut TestCluster) {
    cluster.now.system_ms += HOUR_MS;
    for node in 1..=3 {
        let disk = cluster.kill(node);
        cluster.start(node, node + 100, disk);
    }
}

/// Asserts that the unit stays held for exactly the grace period.
#[track_caller]
fn assert_grace_period(node: &mut TestNode) {
    node.run_until_idle();
    let end_ms = node.now.system_ms + MINUTE_MS;
    node.run_for_ms(MINUTE_MS - 1);
    let refusal = node.hold(2, 1, 2, 1);
    assert_eq!((status(refusal), refusal.earliest_return_ms()), (Status::Insufficient, end_ms));
    node.run_for_ms(1);
    assert_eq!(node.free(1), 1);
}

#[test]
fn a_leader_with_a_wrong_clock_ignores_it_and_transfers_the_leadership() {
    for error_ms in [TEN_MINUTES_MS, -TEN_MINUTES_MS] {
        let (mut cluster, [first, wrong, _]) = cluster_with_hold();
        cluster.clock_errors_ms.insert(wrong, error_ms);
        cluster.node(first).replica.transfer_leadership(wrong).unwrap();
        run_for_ms(&mut cluster, 3_000);
        assert_eq!(cluster.leader(), wrong);
        assert_time(&mut cluster, 0);
        let node = cluster.node(wrong);
        assert_eq!(node.replica.clock_status(node.now).own_offset_ms, error_ms);
        run_for_ms(&mut cluster, 3_000);
        assert_ne!(cluster.leader(), wrong);
        assert_time(&mut cluster, 0);
    }
}

#[test]
fn a_restarted_node_with_a_wrong_clock_leads_if_it_has_the_only_complete_log() {
    let (mut cluster, [first, wrong, lagging]) = cluster_with_hold();
    cluster.isolated.insert(lagging);
    cluster.put(2, 1);
    cluster.kill(first);
    let disk = cluster.kill(wrong);
    cluster.clock_errors_ms.insert(wrong, TEN_MINUTES_MS);
    cluster.start(wrong, wrong + 100, disk);
    cluster.isolated.clear();
    assert_eq!(cluster.leader(), wrong);
    run_for_ms(&mut cluster, 40_000);
    assert_time(&mut cluster, 0);
    run_for_ms(&mut cluster, 20_000);
    assert_eq!(cluster.node(wrong).free(1), 1, "without an outage, a hold ends at its deadline");
}

#[test]
fn a_voter_without_disk_space_does_not_get_the_leadership() {
    let (mut cluster, [leader, followers @ ..]) = cluster_with_hold();
    cluster.clock_errors_ms.insert(leader, TEN_MINUTES_MS);
    for node in followers {
        cluster.node(node).published.set_write_level(WriteLevel::ExistingReservations);
    }
    run_for_ms(&mut cluster, 12_000);
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn ledger_time_approaches_the_median_clock_slowly_in_both_directions() {
    for sign in [1, -1] {
        let (mut cluster, [_, followers @ ..]) = cluster_with_hold();
        cluster.clock_errors_ms.extend(followers.map(|node| (node, sign * TEN_MINUTES_MS)));
        run_for_ms(&mut cluster, 40_000);
        // The ledger clock is corrected by 10 % of the elapsed time.
        assert_time(&mut cluster, sign * 4_000);
        let node = cluster.node(followers[0]);
        assert!(sign * node.replica.clock_status(node.now).ledger_lag_ms > 590_000);
    }
}

#[test]
fn after_an_outage_ledger_time_moves_to_the_agreed_time_before_the_gate_opens() {
    for wrong in 1..=3 {
        let (mut cluster, _) = cluster_with_hold();
        cluster.clock_errors_ms.insert(wrong, 25 * HOUR_MS as i64);
        restart_after_an_hour(&mut cluster);
        assert_time(&mut cluster, 0);
    }
}

#[test]
fn a_long_partition_is_an_outage() {
    let (mut cluster, nodes) = cluster_with_hold();
    cluster.isolated.extend(nodes);
    run_for_ms(&mut cluster, 2 * MINUTE_MS);
    cluster.isolated.clear();
    assert_time(&mut cluster, 0);
}

#[test]
fn if_the_voters_disagree_the_leader_acts_like_a_single_node() {
    let (mut cluster, _) = cluster_with_hold();
    cluster.clock_errors_ms.extend([(1, TEN_MINUTES_MS), (2, 0), (3, -TEN_MINUTES_MS)]);
    restart_after_an_hour(&mut cluster);
    run_for_ms(&mut cluster, OUTAGE_RULES.sync_wait_ms);
    let leader = cluster.node(1).published.leader();
    assert_eq!(cluster.node(leader).replica.clock_wait(), Some(ClockWait::Synchronisation));
    let error_ms = cluster.clock_errors_ms[&leader];
    assert_time(&mut cluster, error_ms);
}

#[test]
fn a_single_node_waits_until_ntp_has_set_its_clock() {
    for wrong_ms in [START_MS + 25 * HOUR_MS, 0] {
        let mut node = TestNode::recover(node_with_hold().disk, wrong_ms);
        node.run_for_ms(5_000);
        assert_eq!(status(node.hold(2, 1, 2, 1)), Status::Busy);
        node.now.system_ms = START_MS + HOUR_MS;
        node.replica.clock_synchronised();
        assert_grace_period(&mut node);
    }
}

#[test]
fn a_single_node_continues_without_ntp_after_the_wait() {
    let mut node = TestNode::recover(node_with_hold().disk, START_MS + HOUR_MS);
    node.run_until_idle();
    node.run_for_ms(OUTAGE_RULES.sync_wait_ms - 1);
    assert_eq!(node.replica.clock_wait(), Some(ClockWait::Synchronisation));
    node.pass_ms(1);
    assert_grace_period(&mut node);
}

#[test]
fn ledger_time_does_not_jump_by_more_than_the_limit() {
    let mut node = TestNode::recover(node_with_hold().disk, START_MS + OUTAGE_RULES.jump_ms_max);
    node.run_for_ms(MINUTE_MS);
    node.replica.clock_synchronised();
    node.run_for_ms(MINUTE_MS);
    assert!(matches!(node.replica.clock_wait(), Some(ClockWait::JumpTooLarge { .. })));
    assert_eq!(node.replica.ledger().now_ms(), START_MS);
    node.now.system_ms = START_MS + HOUR_MS;
    assert_grace_period(&mut node);
}

/// The process does not run for an hour, for example because its machine sleeps.
#[test]
fn a_suspension_is_an_outage() {
    let mut node = node_with_hold();
    node.pass_ms(HOUR_MS);
    assert_grace_period(&mut node);
}

#[test]
fn a_disk_without_space_for_settles_is_an_outage() {
    let mut node = node_with_hold();
    node.published.set_write_level(WriteLevel::GroupCommands);
    node.run_for_ms(5 * MINUTE_MS);
    node.published.set_write_level(WriteLevel::AllRequests);
    assert_grace_period(&mut node);
}

#[test]
fn a_jump_of_the_system_clock_opens_no_product_and_causes_no_log_entries() {
    let mut node = TestNode::new();
    node.put(1, 1, ProductTerms { opens_ms: START_MS + MINUTE_MS, ..TERMS });
    node.now.system_ms += HOUR_MS;
    node.run_for_ms(5_000);
    let last_index = node.last_index();
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::NotOpen);
    assert_eq!(node.last_index(), last_index);
}

#[test]
fn a_start_with_a_clock_behind_ledger_time_counts_as_an_outage() {
    let mut node = TestNode::recover(node_with_hold().disk, START_MS - HOUR_MS);
    node.run_with_synchronised_clock();
    assert_eq!(node.replica.ledger().grace_left_ms(), MINUTE_MS);
}
