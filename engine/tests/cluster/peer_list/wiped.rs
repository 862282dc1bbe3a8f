//! A wiped node whose settings do not name its cluster forms a new one, which must sell nothing.

use std::fs;
use std::process::Output;

use serde_json::Value;
use sluice_server::peers::operator::{OperatorRequest, OperatorResponse};
use sluice_testkit::{wait_for_value, wait_until};

use super::hosts::{ALL, CLIENT_PORT, ListedHosts, OPS_PORT, PEER_PORT, SECRET};

/// The default, which the other tests switch off.
const WAIT: [&str; 2] = ["--peer-founding-wait", "2s"];

const NO_LIST: [&str; 4] = ["--peer-list", "off", "--peer-secret-file", "off"];

fn run_on(hosts: &ListedHosts, host: u8, line: &str) -> (i32, String) {
    let mut command = hosts.command(host, &[]);
    command.env("SLUICE_SERVER", hosts.address(host, CLIENT_PORT));
    command.env("SLUICE_OPS", hosts.address(host, OPS_PORT));
    let Output { status, stdout, .. } =
        command.args(line.split(' ')).arg("--json").output().unwrap();
    (status.code().unwrap(), String::from_utf8(stdout).unwrap())
}

/// The shop repeats its set-up, and tries to sell. Returns the first problem of the status.
fn assert_no_sale(hosts: &ListedHosts, host: u8) -> String {
    assert_eq!(run_on(hosts, host, "product put 7 --stock 2 --deadline 60s").0, 0);
    wait_for_value("the refusal", || {
        let (exit, text) = run_on(hosts, host, "cart hold A 7 --user 1 --deadline 1s");
        assert_eq!(exit, 3, "{text}");
        text.contains("another one has the same stock").then_some(())
    });
    wait_for_value("the problem", || {
        let (exit, text) = run_on(hosts, host, "status");
        let status: Value = serde_json::from_str(&text).unwrap();
        let mut problems = status["problems"].as_array()?.iter().filter_map(Value::as_str);
        problems.find(|it| exit == 1 && it.contains("sells nothing")).map(str::to_owned)
    })
}

#[test]
fn empty_nodes_need_their_permit_to_found_a_cluster_but_not_to_join_one() {
    let mut hosts = ListedHosts::new();
    let permit = hosts.path(1, "permit");
    let flags = ["--peer-founding-permit", permit.to_str().unwrap()];
    for host in ALL {
        hosts.start_with(host, &[], &flags);
    }
    for host in ALL {
        hosts.wait_for_report(host, "no listed peer has data");
    }
    fs::write(&permit, "").unwrap();
    let cluster = hosts.wait_until_formed().cluster;

    fs::remove_file(&permit).unwrap();
    hosts.kill(&[3]);
    hosts.wipe(3);
    hosts.start_with(3, &[], &flags);
    assert_eq!(hosts.wait_until_formed().cluster, cluster);
}

#[test]
fn empty_nodes_found_no_cluster_while_the_mark_of_an_earlier_one_exists() {
    let mut hosts = ListedHosts::new();
    let mark = hosts.path(1, "founded");
    fs::write(&mark, "").unwrap();
    for host in ALL {
        hosts.start_with(host, &[], &["--peer-founded-mark", mark.to_str().unwrap()]);
    }
    for host in ALL {
        hosts.wait_for_report(host, "none forms while");
    }
    fs::remove_file(&mark).unwrap();
    hosts.wait_until_formed();
}

#[test]
fn a_node_that_lists_only_itself_sells_nothing_and_rejoins_as_its_status_says() {
    let mut hosts = ListedHosts::new();
    hosts.list = vec![1];
    hosts.start(&[1]);
    hosts.open_sale(1);
    hosts.list = ALL.into();
    hosts.start(&[2, 3]);
    let cluster = hosts.wait_until_formed().cluster;
    hosts.kill(&[1]);
    hosts.wipe(1);
    hosts.list = vec![1];
    hosts.start_with(1, &[], &WAIT);
    let problem = assert_no_sale(&hosts, 1);
    hosts.hold(2);

    // Neither silence nor a restart shows that the other cluster has ended.
    hosts.kill(&ALL);
    hosts.start(&[1]);
    assert_no_sale(&hosts, 1);

    hosts.kill(&[1]);
    hosts.move_disk(1, 9);
    let flags: Vec<_> = problem.split('`').nth(1).unwrap().split(' ').collect();
    hosts.start_with(1, &[], &flags);
    hosts.list = ALL.into();
    hosts.start(&[2, 3]);
    assert_eq!((hosts.wait_until_formed().cluster, hosts.held(1)), (cluster, 2));
    hosts.hold(1);
}

#[test]
fn a_late_call_to_a_follower_stops_the_cluster_that_a_shorter_list_has_formed() {
    let mut hosts = ListedHosts::new();
    hosts.list = vec![2, 3];
    hosts.start(&[2, 3]);
    hosts.open_sale(2);
    hosts.kill(&[2, 3]);
    hosts.wipe(2);
    hosts.list = vec![1, 2];
    hosts.start(&[1, 2]);
    let node = hosts.wait_until_formed().node;
    wait_for_value("another leader than the called node", || {
        hosts.ask(2, OperatorRequest::Transfer { to: node });
        hosts.formed().filter(|status| status.leader == node)
    });
    hosts.list = vec![2, 3];
    hosts.start(&[3]);
    hosts.wait_for_report(1, "sells nothing");
    assert!(assert_no_sale(&hosts, 1).starts_with("Node 2: "));
}

#[test]
fn a_node_without_a_list_that_was_initialised_again_sells_nothing_and_can_join() {
    let mut hosts = ListedHosts::new();
    hosts.start(&ALL);
    hosts.wait_until_formed();
    hosts.open_sale(1);
    hosts.kill(&[1]);
    hosts.wipe(1);
    assert_eq!(run_on(&hosts, 1, &format!("init {}", NO_LIST.join(" "))).0, 0);
    hosts.start_with(1, &[], &[&NO_LIST[..], &WAIT].concat());
    assert!(assert_no_sale(&hosts, 1).contains("join token"));

    hosts.kill(&[1]);
    hosts.move_disk(1, 9);
    let invite = |host| match hosts.ask(host, OperatorRequest::Invite { valid_ms: 600_000 })? {
        OperatorResponse::Invited { token, .. } => Some(token),
        _ => None,
    };
    let token = wait_for_value("a join token", || [2, 3].into_iter().find_map(invite));
    let (cluster, flags) = (hosts.address(2, PEER_PORT), NO_LIST.join(" "));
    let join = format!("join --cluster {cluster} --join-token {token} {flags}");
    assert_eq!(run_on(&hosts, 1, &join).0, 0);
    hosts.start_with(1, &[], &NO_LIST);
    assert_eq!(hosts.held(1), 1);
}

#[test]
fn a_caller_without_the_secret_causes_a_warning_and_stops_nothing() {
    let mut hosts = ListedHosts::new();
    [1, 2].into_iter().for_each(|host| hosts.write_secret(host, &SECRET.to_uppercase()));
    hosts.list = vec![1, 2];
    hosts.start(&[1, 2]);
    hosts.wait_until_formed();
    hosts.kill(&[1]);
    hosts.wipe(1);
    hosts.write_secret(1, SECRET);
    hosts.list = vec![1];
    hosts.start_with(1, &[], &WAIT);
    hosts.wait_for_report(1, "it rejects a node of cluster");
    hosts.open_sale(1);
    assert_eq!(run_on(&hosts, 1, "status").0, 1);

    // A node that has served is as safe with a secret of its own.
    hosts.kill(&[1]);
    hosts.start_with(1, &[], &[&NO_LIST[..], &WAIT].concat());
    hosts.wait_for_report(1, "it rejects a node of cluster");
    hosts.hold(1);
    assert!(!fs::exists(hosts.path(1, "data/FENCED")).unwrap());
    hosts.kill(&[2]);
    wait_until("the end of the warning", || run_on(&hosts, 1, "status").0 == 0);
}
