//! `sluice backup --follow` with three nodes, and how far it lags.

use std::fs;
use std::path::Path;

use serde_json::Value;
use sluice_client::{Cart, Client};
use sluice_launcher::free_address;
use sluice_server::http_client;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server};
use sluice_testkit::{TIMEOUT, wait_for};

use super::shop::LostShop;
use crate::carts::buy_all;

/// The whole lines of all files of events.
fn stored_events(folder: &str) -> Vec<Value> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let files = paths.filter(|path| path.extension() == Some("jsonl".as_ref()));
    let text: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    text.lines().map_while(|line| serde_json::from_str(line).ok()).collect()
}

fn has_metric(node: &ServingProcess, line: &str) -> bool {
    let address = node.ops.trim_start_matches("http://").trim_end_matches('/');
    http_client::get(address, "/metrics", TIMEOUT).unwrap().1.contains(line)
}

fn is_leader(node: &ServingProcess) -> bool {
    has_metric(node, r#"sluice_raft_role{role="leader"} 1"#)
}

fn start_three(
    folder: &Path,
    flags_of_all: &[&str],
    flags_of_last: &[&str],
) -> Vec<ServingProcess> {
    let (secret, peers) =
        (folder.join("secret"), [(); 3].map(|()| free_address().unwrap().to_string()));
    fs::write(&secret, "c2".repeat(32)).unwrap();
    let list = peers.join(",");
    let spawn = |nth: usize| {
        let own = ["--peer-listen", &peers[nth], "--peer-list", &list];
        let flags = [FREE_PORTS, &own, &["--peer-secret-file", secret.to_str().unwrap()]].concat();
        let more = if nth == 2 { flags_of_last } else { &[] };
        spawn_server(&folder.join(nth.to_string()), &[&flags[..], flags_of_all, more].concat())
    };
    [0, 1, 2].map(spawn).map(ServingProcess::wait_until_ready).into()
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn no_event_is_missing_or_repeated_after_the_leader_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = start_three(folder.path(), &[], &[]);
    let backups = folder.path().to_str().unwrap();
    let servers = nodes.iter().map(|it| it.url.trim_start_matches("sluice://")).collect::<Vec<_>>();
    let (servers, ops) = (servers.join(","), nodes[0].ops.clone());
    wait_for(|| nodes[0].run_command("product put PHONE --stock 99").0 == 0);
    // A node votes only after it has caught up.
    wait_for(|| nodes.iter().all(|node| has_metric(node, "sluice_raft_voters 3")));
    let words = ["backup", backups, "--follow", "--json", "--server", &servers, "--ops", &ops];
    let follower = CommandProcess::start(&words, &folder.path().join("log"));
    wait_for(|| follower.log_output().contains("backed_up"));

    run(async {
        let client = Client::builder().deadline(TIMEOUT / 2).connect(&servers).await.unwrap();
        for user in 0..20_u64 {
            if user == 10 {
                wait_for(|| nodes.iter().any(is_leader));
                nodes.retain(|node| !is_leader(node));
            }
            let cart = Cart::new(format!("of-{user}"), user).item("PHONE", 1);
            assert_eq!(buy_all(&client, [cart]).await, 1);
        }
    });
    assert_eq!(nodes.len(), 2);
    wait_for(|| stored_events(backups).len() >= 40);
    let sequences: Vec<_> =
        stored_events(backups).iter().map(|it| it["sequence"].as_u64().unwrap()).collect();
    assert_eq!(sequences, Vec::from_iter(sequences[0]..sequences[0] + 40));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_log_outlasts_its_node_and_knows_a_later_one() {
    let shop = super::log::start_shop(&[]);
    let (key, backups) = (shop.path("key"), shop.path("backups"));
    fs::create_dir(&backups).unwrap();
    let mut nodes = start_three(shop.dir.path(), &["--backup-key-file", &key], &[]);
    let list = |of: fn(&ServingProcess) -> &str| Vec::from_iter(nodes.iter().map(of)).join(",");
    let (servers, ops) = (list(|it| it.url.trim_start_matches("sluice://")), list(|it| &it.ops));
    wait_for(|| nodes.iter().all(|node| has_metric(node, "sluice_raft_voters 3")));
    let words =
        ["backup", &backups, "--follow", "--log", "--json", "--server", &servers, "--ops", &ops];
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
    let address = shop.node.url.trim_start_matches("sluice://").to_owned();
    let follower = shop.spawn(&format!(
        "backup {} --follow --json --deadline 1s --ops {}",
        shop.path(""),
        shop.node.ops
    ));
    wait_for(|| follower.log_output().contains("backed_up"));
    shop.lose_and_restore("", &[]);
    shop.serve("data", &["--listen", &address]);
    wait_for(|| follower.log_output().contains("start this command again"));
}

mod thorough {
    use std::io::{BufRead, BufReader};
    use std::time::{Duration, Instant};

    use super::*;

    /// The sales that are under way at once.
    const BATCH: u64 = 100;

    #[test]
    #[ignore = "waits for backups that must not come"]
    fn a_node_without_a_key_is_asked_for_only_one_extra_backup() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().to_str().unwrap();
        let (key, file) = (format!("{path}/key"), format!("{path}/shoes.toml"));
        fs::write(&key, "ab".repeat(32)).unwrap();
        fs::write(&file, "drop = 'shoes'\nwaiting_room.rate = '5/s'\nproducts.A.stock = 5")
            .unwrap();
        let nodes = start_three(folder.path(), &[], &["--backup-key-file", &key]);
        wait_for(|| nodes[0].run_command(&format!("apply {file}")).0 == 0);
        let (url, ops) = (&nodes[0].url, format!("{},{}", nodes[0].ops, nodes[2].ops));
        let words = ["backup", path, "--follow", "--json", "--server", url, "--ops", &ops];
        let follower = CommandProcess::start(&words, &folder.path().join("log"));
        let extra_backups = || follower.log_output().matches("so a backup follows").count();
        wait_for(|| extra_backups() > 0);
        std::thread::sleep(Duration::from_secs(6));
        assert_eq!(extra_backups(), 1, "{}", follower.log_output());
    }

    /// Prints the time from the answer to a batch of sales until the file has its last event.
    #[test]
    #[ignore = "a measurement"]
    fn the_file_follows_a_sale() {
        let shop = LostShop::start();
        shop.ok("product put PHONE --unlimited");
        let follower = shop.spawn(&format!(
            "backup {} --follow --json --ops {}",
            shop.path(""),
            shop.node.ops
        ));
        wait_for(|| follower.log_output().contains("backed_up"));
        let taken: Value = serde_json::from_str(&follower.log_output()).unwrap();
        let mut file =
            BufReader::new(fs::File::open(taken["events_file"].as_str().unwrap()).unwrap());
        let (mut lags, start) = (Vec::new(), Instant::now());
        run(async {
            let client =
                Client::builder().deadline(TIMEOUT / 2).connect(&shop.node.url).await.unwrap();
            for batch in 0..200 {
                let cart = |user: u64| Cart::new(format!("{batch}-{user}"), user).item("PHONE", 1);
                assert_eq!(buy_all(&client, (0..BATCH).map(cart)).await as u64, BATCH);
                let (answered, mut lines, mut line) = (Instant::now(), 0, Vec::new());
                while lines < 2 * BATCH {
                    assert!(answered.elapsed() < TIMEOUT);
                    if file.read_until(b'\n', &mut line).unwrap() == 0 {
                        std::thread::sleep(Duration::from_micros(200));
                    }
                    lines += u64::from(line.pop_if(|byte| *byte == b'\n').is_some());
                }
                lags.push(answered.elapsed());
            }
        });
        lags.sort();
        let rate = (200 * BATCH) as f64 / start.elapsed().as_secs_f64();
        println!(
            "{rate:.0} sales/s: median {:?}, 99 % {:?}, most {:?}",
            lags[100], lags[197], lags[199]
        );
    }
}
