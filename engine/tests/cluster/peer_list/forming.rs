//! A new cluster forms when all listed nodes answer and are empty, and at no other time.

use std::fs;

use rustix::process::Signal;
use sluice_server::metrics::stats::Stats;
use sluice_testkit::wait_for_value;

use super::hosts::{ALL, ListedHosts, OPS_PORT, PEER_PORT, SECRET};

/// Starts all nodes. The `failing` ones end just before they would store their identity.
fn found_without(failing: &[u8]) -> ListedHosts {
    let mut hosts = ListedHosts::new();
    let obstacles = failing.iter().map(|host| hosts.path(*host, "data/IDENTITY.tmp"));
    let obstacles: Vec<_> = obstacles.collect();
    obstacles.iter().for_each(|path| fs::create_dir_all(path).unwrap());
    hosts.start(&ALL);
    for host in failing {
        assert_eq!(wait_for_value("a failure", || hosts.exit_status(*host)).code(), Some(4));
    }
    obstacles.iter().for_each(|path| fs::remove_dir(path).unwrap());
    hosts
}

#[test]
fn nodes_wait_for_a_missing_peer_an_equal_list_and_the_right_secret() {
    let mut hosts = ListedHosts::new();
    hosts.start(&[2, 1]);
    let reason = format!("{}: Connection refused", hosts.address(3, PEER_PORT));
    hosts.wait_for_report(1, &reason);
    assert_eq!(hosts.http(1, OPS_PORT, "GET /healthz").0, 200);
    let (status, body) = hosts.http(1, OPS_PORT, "GET /readyz");
    assert!(status == 503 && body.contains(&reason), "{body}");

    hosts.list = vec![2, 3];
    hosts.start(&[3]);
    ALL.into_iter().for_each(|host| hosts.wait_for_report(host, "has another peers.list"));
    assert_eq!(hosts.stop(3, Signal::TERM).code(), Some(0));

    hosts.list = vec![3, 1, 2];
    hosts.write_secret(3, &SECRET.to_uppercase());
    hosts.start(&[3]);
    ALL.into_iter().for_each(|host| hosts.wait_for_report(host, "not proved the cluster secret"));
    assert_eq!(ALL.map(|host| hosts.is_member(host)), [false; 3]);

    hosts.write_secret(3, &format!("{SECRET}\r\n"));
    assert_eq!(hosts.wait_until_formed().node, 3);
    hosts.open_sale(2);
    assert!(!hosts.path(2, "data/SECRET").exists());
}

#[test]
fn a_cluster_that_only_its_founder_has_stored_never_gets_a_leader() {
    let mut hosts = found_without(&[2, 3]);
    let first = wait_for_value("the founder", || hosts.status(1)).cluster;
    hosts.kill(&[1]);
    hosts.move_disk(1, 9);
    hosts.start(&ALL);
    assert_ne!(hosts.wait_until_formed().cluster, first);

    // The first disk returns. An empty node cannot know which cluster is the right one.
    hosts.kill(&[1, 3]);
    [1, 3].into_iter().for_each(|host| hosts.wipe(host));
    hosts.move_disk(9, 1);
    hosts.start(&[1, 3]);
    hosts.wait_for_report(2, &format!("belongs to cluster {first}"));
    hosts.wait_for_report(3, "belong to different clusters");
    let status = wait_for_value("the founder", || hosts.status(1));
    assert_eq!((status.leader, status.commit, hosts.is_member(3)), (0, 0, false));
}

#[test]
fn sales_survive_a_founder_that_is_wiped_before_the_last_node_has_joined() {
    let mut hosts = found_without(&[3]);
    hosts.open_sale(1);
    hosts.kill(&[1]);
    hosts.wipe(1);
    hosts.start(&[1, 3]);
    assert_eq!(hosts.wait_until_formed().removed, [1]);
    assert_eq!(hosts.held(1), 1);
}

#[test]
fn two_wiped_nodes_of_three_form_nothing_and_say_what_they_need() {
    let mut hosts = ListedHosts::new();
    hosts.start(&ALL);
    let cluster = hosts.wait_until_formed().cluster;
    hosts.open_sale(1);
    hosts.kill(&ALL);
    hosts.wipe(1);
    hosts.move_disk(2, 9);
    hosts.start(&[1, 2]);
    hosts.wait_for_report(1, &format!("are empty: {}", hosts.address(3, PEER_PORT)));
    hosts.start(&[3]);
    for host in [1, 2] {
        hosts.wait_for_report(host, "`sluice recover`");
        assert!(!hosts.is_member(host));
    }

    // One of the disks is found again.
    hosts.kill(&[2]);
    hosts.wipe(2);
    hosts.move_disk(9, 2);
    hosts.start(&[2]);
    assert_eq!((hosts.wait_until_formed().cluster, hosts.held(1)), (cluster, 1));
}

#[test]
fn a_copy_of_a_directory_from_before_it_joined_gets_a_new_id() {
    let mut hosts = found_without(&[3]);
    let early = fs::read(hosts.path(3, "data/JOIN")).unwrap();
    hosts.start(&[3]);
    hosts.wait_until_formed();
    hosts.start_with(4, &[], &["--peer-advertise", &hosts.address(3, PEER_PORT)]);
    hosts.wait_for_report(4, "another process answers at");
    hosts.kill(&[4, 3]);
    hosts.wipe(3);
    fs::create_dir(hosts.path(3, "data")).unwrap();
    fs::write(hosts.path(3, "data/JOIN"), early).unwrap();
    hosts.start(&[3]);
    assert_eq!(hosts.wait_until_formed().removed, [3]);
}

#[test]
fn no_node_reports_a_lag_of_ledger_time_while_its_cluster_forms() {
    let mut hosts = ListedHosts::new();
    hosts.start(&ALL);
    wait_for_value("a leader and its followers", || {
        let conditions = ALL.map(|host| {
            let stats: Stats =
                serde_json::from_str(&hosts.http(host, OPS_PORT, "GET /stats").1).unwrap();
            // A ledger starts in 1970, and has the present time only after its first entries.
            assert!(stats.ledger.lag_seconds < 1e6, "a lag of {} s", stats.ledger.lag_seconds);
            stats.node.condition
        });
        conditions.iter().all(|it| it == "ready" || it == "following").then_some(())
    });
}
