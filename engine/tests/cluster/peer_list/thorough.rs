//! Kills during the formation, and names that do not resolve yet.

use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use sluice_testkit::command::succeed;
use sluice_testkit::harness::{SeededRng, seed};
use sluice_testkit::isolation::{IsolatedResource, run_isolated};
use sluice_testkit::wait_for_value;

use super::hosts::{ALL, ListedHosts, PEER_PORT};

/// Kills a node before its `nth` rename, which is how it completes each of its files. Returns
/// `false` if it starts with fewer.
fn kill_at_rename(victim: u8, nth: u32, is_wiped: bool) -> bool {
    let mut hosts = ListedHosts::new();
    let inject = format!("inject=/^rename:signal=KILL:when={nth}");
    let strace = ["strace", "-e", "/^rename", "-e", &inject, "setpriv", "--pdeathsig", "KILL"];
    for host in ALL {
        hosts.start_with(host, if host == victim { &strace } else { &[] }, &[]);
    }
    let was_killed = wait_for_value("a kill or a cluster", || {
        hosts.exit_status(victim).map(|_| true).or_else(|| hosts.formed().map(|_| false))
    });
    if was_killed {
        if is_wiped {
            hosts.wipe(victim);
        }
        hosts.start(&[victim]);
        hosts.wait_until_formed();
        hosts.open_sale(victim);
    }
    was_killed
}

#[test]
#[ignore = "needs strace, and takes a minute"]
fn one_cluster_forms_after_a_kill_or_a_wipe_at_each_step() {
    thread::scope(|scope| {
        for (victim, is_wiped) in [(1, false), (1, true), (2, false), (2, true)] {
            scope.spawn(move || {
                let steps = (1..).take_while(|nth| kill_at_rename(victim, *nth, is_wiped)).count();
                println!("host {victim}, wiped {is_wiped}: {steps} steps");
                assert!(steps >= 8);
            });
        }
    });
}

#[test]
#[ignore = "takes a minute"]
fn random_kills_stop_neither_the_formation_nor_a_replacement() {
    let rng = SeededRng::new(seed());
    let restart_often = |hosts: &mut ListedHosts| {
        for _ in 0..8 {
            thread::sleep(Duration::from_millis(rng.below(600)));
            let host = [1 + rng.below(3) as u8];
            hosts.kill(&host);
            hosts.start(&host);
        }
        hosts.wait_until_formed()
    };
    for wiped in [ALL; 2].concat() {
        let mut hosts = ListedHosts::new();
        hosts.start(&ALL);
        let cluster = restart_often(&mut hosts).cluster;
        hosts.open_sale(1);
        hosts.kill(&[wiped]);
        hosts.wipe(wiped);
        hosts.start(&[wiped]);
        let status = restart_often(&mut hosts);
        assert_eq!((status.cluster, status.members.len(), hosts.held(wiped)), (cluster, 3, 1));
    }
}

#[test]
#[ignore = "needs namespaces"]
fn names_may_resolve_late_and_get_new_addresses() {
    run_isolated(IsolatedResource::Mounts, names_may_resolve_late_and_get_new_addresses, async {
        let mut hosts = ListedHosts::new();
        for (name, text) in [("hosts", ""), ("nsswitch.conf", "hosts: files\n")] {
            fs::write(hosts.path(0, name), text).unwrap();
            let mut mount = Command::new("mount");
            succeed(mount.arg("--bind").arg(hosts.path(0, name)).arg(format!("/etc/{name}")));
        }
        let list = ["a", "b", "c"].map(|name| format!("{name}.test:{PEER_PORT}")).join(",");
        for group in [ALL, [4, 5, 6]] {
            hosts.list = group.into();
            let mut names = String::new();
            for (host, name) in group.into_iter().zip(["a", "b", "c"]) {
                hosts.start_with(host, &[], &["--peer-list", &list]);
                hosts.wait_for_report(host, "0 addresses of peers.list lead to");
                names += &hosts.address(host, 0).replace(":0", &format!(" {name}.test\n"));
                fs::write(hosts.path(0, "hosts"), &names).unwrap();
            }
            hosts.wait_until_formed();
            if group == ALL {
                hosts.open_sale(1);
            }
            assert_eq!(group.map(|host| hosts.held(host)), [1; 3]);
            hosts.kill(&group);
            group.into_iter().for_each(|host| hosts.move_disk(host, host + 3));
        }
    });
}
