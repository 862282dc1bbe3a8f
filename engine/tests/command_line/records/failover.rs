//! `sluice backup --follow` with three nodes.

use std::fs;
use std::path::Path;

use sluice_launcher::free_address;
use sluice_server::http_client;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server};
use sluice_testkit::{TIMEOUT, wait_for};

use super::shop::LostShop;

fn has_metric(node: &ServingProcess, line: &str) -> bool {
    let address = node.ops.trim_start_matches("http://").trim_end_matches('/');
    http_client::get(address, "/metrics", TIMEOUT).unwrap().1.contains(line)
}

fn start_three<'a>(folder: &Path, flags_of: impl Fn(usize) -> [&'a str; 2]) -> Vec<ServingProcess> {
    let (secret, peers) =
        (folder.join("secret"), [(); 3].map(|()| free_address().unwrap().to_string()));
    fs::write(&secret, "c2".repeat(32)).unwrap();
    let list = peers.join(",");
    let spawn = |nth: usize| {
        let own = ["--peer-listen", &peers[nth], "--peer-list", &list];
        let flags = [FREE_PORTS, &own, &["--peer-secret-file", secret.to_str().unwrap()]].concat();
        spawn_server(&folder.join(nth.to_string()), &[&flags[..], &flags_of(nth)].concat())
    };
    [0, 1, 2].map(spawn).map(ServingProcess::wait_until_ready).into()
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_key_that_changes_node_by_node_raises_an_alert_until_one_key_restores_all() {
    let shop = LostShop::start();
    let keys = ["key", "last.key"].map(|name| shop.path(name));
    keys.iter().for_each(|key| fs::write(key, "5e".repeat(32)).unwrap());
    let flags = |nth| ["--backup-key-file", keys[usize::from(nth == 2)].as_str()];
    let nodes = start_three(shop.dir.path(), flags);
    let list = |of: fn(&ServingProcess) -> &str| Vec::from_iter(nodes.iter().map(of)).join(",");
    let (servers, ops) = (list(|it| it.url.trim_start_matches("sluice://")), list(|it| &it.ops));
    wait_for(|| nodes.iter().all(|node| has_metric(node, "sluice_raft_voters 3")));
    let backups = shop.path("backups");
    fs::create_dir(&backups).unwrap();
    let words = ["backup", &backups, "--follow", "--json", "--server", &servers, "--ops", &ops];
    let follower = CommandProcess::start(&words, Path::new(&shop.path("follower.log")));
    wait_for(|| follower.log_output().contains("backed_up"));
    let status = || shop.shell(&format!("sluice status --json --ops {ops}")).1;

    // The log comes from the first node, so its key changes last here, and then first.
    for (round, order) in [[1, 0], [0, 1]].into_iter().enumerate() {
        let new_key = format!("{round}a").repeat(32);
        fs::write(&keys[order[0]], &new_key).unwrap();
        wait_for(|| status().contains("keys_differ"));
        fs::write(&keys[order[1]], &new_key).unwrap();
        shop.ok(&format!("product put P{round} --stock 1 --server {servers} --deadline 60s"));
        wait_for(|| !["keys_differ", "no_log"].iter().any(|code| status().contains(code)));
        let verify = || shop.run("restore backups --verify --backup-key-file key").1;
        wait_for(|| verify()["products"] == round + 1);
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_log_outlasts_its_node_and_knows_a_later_one() {
    let shop = super::log::start_shop(&[]);
    let (key, backups) = (shop.path("key"), shop.path("backups"));
    fs::create_dir(&backups).unwrap();
    let mut nodes = start_three(shop.dir.path(), |_| ["--backup-key-file", key.as_str()]);
    let list = |of: fn(&ServingProcess) -> &str| Vec::from_iter(nodes.iter().map(of)).join(",");
    let (servers, ops) = (list(|it| it.url.trim_start_matches("sluice://")), list(|it| &it.ops));
    wait_for(|| nodes.iter().all(|node| has_metric(node, "sluice_raft_voters 3")));
    let words = ["backup", &backups, "--follow", "--json", "--server", &servers, "--ops", &ops];
    let follower = CommandProcess::start(&words, Path::new(&shop.path("follower.log")));
    wait_for(|| follower.log_output().contains("backed_up"));
    let verify = || shop.ok("restore backups --verify --backup-key-file key");

    let peers = verify()["old_nodes"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it.as_str().unwrap().to_owned())
        .collect::<Vec<_>>()
        .join(",");
    let later = free_address().unwrap().to_string();
    let token =
        shop.ok(&format!("node invite --cluster {peers}"))["token"].as_str().unwrap().to_owned();
    shop.ok(&format!(
        "join --data later --peer-listen {later} --cluster {peers} --join-token {token}"
    ));
    let flags = [FREE_PORTS, &["--peer-listen", &later]].concat();
    let _learner = spawn_server(Path::new(&shop.path("later")), &flags);
    wait_for(|| verify()["old_nodes"].as_array().unwrap().contains(&later.clone().into()));
    shop.ok(&format!("product put CASE --stock 99 --server {servers}"));
    nodes.remove(0);
    for user in 0..5 {
        let flags = format!("--server {servers} --deadline 60s");
        let reference = shop.hold(&format!("of-{user} CASE --user {user} {flags}")).reference;
        shop.ok(&format!("payment settle {reference} pay-{user} {flags}"));
    }
    wait_for(|| verify()["sold"] == 5);
    assert_eq!(follower.log_output().matches("backed_up").count(), 1, "{}", follower.log_output());
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_command_ends_when_a_restored_cluster_takes_its_address() {
    let mut shop = LostShop::start();
    let address = shop.node.ops.trim_start_matches("http://").trim_end_matches('/').to_owned();
    let follower = shop.spawn(&format!(
        "backup {} --follow --json --deadline 1s --ops {}",
        shop.path(""),
        shop.node.ops
    ));
    wait_for(|| follower.log_output().contains("backed_up"));
    shop.lose_and_restore("", &[]);
    shop.serve("data", &["--ops-listen", &address]);
    wait_for(|| follower.log_output().contains("start this command again"));
}
