//! The disks of both followers become full, and that of the leader does not.

use std::process::Command;
use std::time::Duration;

use sluice_testkit::buying::new_cart;
use sluice_testkit::command::succeed;
use sluice_testkit::harness::{ClusterHarness, seed};
use sluice_testkit::isolation::{IsolatedResource, run_isolated};

use super::{OnCall, process, set_flag};
use crate::full_disk::{BELOW_MIN_KIB, DISK_FREE_MIN, ENOUGH_KIB, MemoryFileSystem};
use crate::sales::expect;

async fn move_to_own_disk(harness: &mut ClusterHarness, id: u64) -> MemoryFileSystem {
    harness.stop(id).await;
    let dir = harness.dir.path().join(format!("disk{id}"));
    let (data, disk) = (dir.join("data"), MemoryFileSystem::at(dir));
    let launch = harness.cluster.node_mut(id).launch_mut();
    succeed(Command::new("cp").arg("-a").args([&launch.data, &data]));
    launch.data = data;
    set_flag(&mut harness.cluster, id, "--disk-free-min", DISK_FREE_MIN);
    harness.restart(id).await;
    disk
}

async fn expect_stop(harness: &ClusterHarness, effect: &str) {
    let (operator, cluster) = (OnCall::default(), &harness.cluster);
    operator.expect_warning(cluster, &format!("a majority lacks disk space: {effect}")).await;
    let client = harness.client().await.with_deadline(Duration::from_millis(500));
    sluice_testkit::until("the answer Busy", async || {
        let leader = process(cluster, harness.leader().await);
        client.hold_cart(&new_cart(1, 9, 1)).await.unwrap_err().is_disk_full()
            && operator.metric(leader, "sluice_stopped_by_disks") > 0.0
    })
    .await;
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "mounts small file systems"]
    fn the_leader_slows_down_for_the_disks_of_the_majority() {
        let name = the_leader_slows_down_for_the_disks_of_the_majority;
        run_isolated(IsolatedResource::Mounts, name, async {
            let (mut harness, operator) =
                (ClusterHarness::start(seed(), &[]).await, OnCall::default());
            let second = move_to_own_disk(&mut harness, 2).await;
            let third = move_to_own_disk(&mut harness, 3).await;
            harness.transfer_leadership(1).await;
            expect(&harness, "product put 1 --stock 9", (0, "done"));

            second.set_free_space(BELOW_MIN_KIB);
            operator.expect_warning(&harness.cluster, "The disk of node 2 is nearly full").await;
            let held = expect(&harness, "cart hold A 1 --user 1", (0, "reserved"));
            third.set_free_space(BELOW_MIN_KIB);
            expect_stop(&harness, "new holds are stopped").await;
            let reference = held["reference"].as_str().unwrap();
            expect(&harness, &format!("payment settle {reference} pay-1"), (0, "sold"));

            // One page remains for an event that is not written yet.
            [&second, &third].iter().for_each(|disk| disk.set_free_space(4));
            expect_stop(&harness, "only reads continue").await;
            [&second, &third].iter().for_each(|disk| disk.set_free_space(ENOUGH_KIB));
            operator.expect_all_well(&harness.cluster).await;
            expect(&harness, "cart hold B 1 --user 2", (0, "reserved"));

            // The space of a node that is down does not help.
            harness.kill(3);
            second.set_free_space(BELOW_MIN_KIB);
            expect_stop(&harness, "new holds are stopped").await;
            harness.stop_and_compare().await;
        });
    }
}
