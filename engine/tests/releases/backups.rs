//! Restores the recorded backups, and recovers from the data directories of all releases.
//!
//! `data/README.md` says what the backups contain.

use std::fs;

use serde_json::json;
use sluice_launcher::ServerProcess;
use sluice_testkit::harness::run;
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::site::OperatorSite;

use crate::first_data_files::contents;
use crate::recorded::{
    WITH_PURCHASES, assert_subset, bring_up_to_date, json_lines, path, read, unpack,
};

#[test]
fn a_backup_of_format_1_opens_whole() {
    run(async {
        let mut site = OperatorSite::new();
        fs::copy(path("backups", "format-1.backup"), site.path("b")).unwrap();
        site.ok("restore b --data new --backup-key-file backup.key --trust-clock");
        let node = site.serve("new", "").await;
        assert_answers(&site, &node, &read("backups", "format-1.jsonl"));
        site.resume();
        site.ok(&site.hold_with_ticket("drop.key"));
    });
}

#[test]
fn the_backup_of_the_third_release_opens_whole() {
    run(restore_whole_backup("856d6e24"));
}

#[test]
fn the_backup_of_the_fourth_release_opens_whole() {
    run(restore_whole_backup("eeea3107"));
}

#[test]
fn the_backup_of_the_fifth_release_opens_whole() {
    run(restore_whole_backup("93e47def"));
}

#[test]
fn the_backup_of_the_sixth_release_opens_whole() {
    run(restore_whole_backup("126ceb9d"));
}

#[test]
fn the_backup_of_the_seventh_release_opens_whole() {
    run(restore_whole_backup("0cc466a9"));
}

#[test]
fn the_log_beside_a_backup_is_replayed() {
    run(async {
        let mut site = OperatorSite::within(unpack("0cc466a9", "logged.tar.gz"));
        site.ok("restore backups --data new --backup-key-file backup.key --trust-clock");
        let node = site.serve("new", "--clock-sync-wait 0s").await;
        assert_answers(&site, &node, &read("0cc466a9", "logged.jsonl"));
        site.resume();
        assert_answers(&site, &node, &read("0cc466a9", "logged-resumed.jsonl"));
    });
}

#[test]
fn the_followed_events_of_each_release_are_caught_up() {
    run(async {
        for release in ["eeea3107", "93e47def", "126ceb9d", "0cc466a9"] {
            let mut site = OperatorSite::within(unpack(release, "followed.tar.gz"));
            site.ok("restore backups --data new --backup-key-file backup.key --trust-clock");
            let node = site.serve("new", "--clock-sync-wait 0s").await;
            site.ok("reconcile --catch-up --messages backups");
            assert_answers(&site, &node, &read(release, "followed.jsonl"));
        }
    });
}

async fn restore_whole_backup(release: &str) {
    let mut site = OperatorSite::new();
    fs::copy(path(release, "whole.backup"), site.path("b")).unwrap();
    site.ok("restore b --data new --backup-key-file backup.key --trust-clock");
    let node = site.serve("new", "--clock-sync-wait 0s").await;
    assert_answers(&site, &node, &read(release, "whole.jsonl"));
    site.resume();
    if WITH_PURCHASES.contains(&release) {
        assert_answers(&site, &node, &read(release, "resumed.jsonl"));
        continue_purchases(&site);
    }
    site.fails("cart hold N-1 LIMITED --user ann", 1, "limit_reached");
    site.fails("cart hold N-2 MOVED --user lea", 1, "limit_reached");
    site.ok("confirm CART-2; return CART-1 KIT --user gus --id N-3");
    site.ok("return OLD-2 PLAIN --user bob --id N-4");
}

/// Payments keep their answers, a turn goes on, and a released offer goes to the next cart.
fn continue_purchases(site: &OperatorSite) {
    for cart in ["ancient", "bought"] {
        let paid = site.ok(&format!("cart show {cart}"));
        let settle = format!("payment settle {} pay-{cart}", paid["reference"].as_str().unwrap());
        let sold = json!({ "outcome": "sold", "repeated": true, "returned": 1 });
        assert_subset(&sold, &site.ok(&settle), cart);
        let refund = json!([{ "outcome": "refund", "repeated": true, "cause": "paid_twice" }]);
        assert_subset(&refund, &json!(site.lines(1, &format!("{settle}-2"))), cart);
    }
    site.ok("cart hold browsing BOOT=3 --user browsing --revision 2");
    site.ok("cart hold second --user second --revision 2");
    assert_eq!(site.ok("cart show third")["outcome"], "reserved");
}

/// Repeats the commands that the old cluster has answered after its backup.
fn assert_answers(site: &OperatorSite, node: &ServerProcess, recorded: &str) {
    let http = HttpClient::new(node.port_address("http").parse().unwrap());
    for mut step in json_lines(recorded) {
        if let Some(path) = step["get"].as_str() {
            assert_subset(&step["body"], &http.done(&format!("GET {path}")), path);
            continue;
        }
        bring_up_to_date(&mut step);
        let command = step["command"].as_str().unwrap();
        let mut lines = site.lines(0, command);
        lines.retain(|line| line.get("gap").is_none());
        // A paused node may have had no entry yet that changes the old defaults.
        let mut found = json!(lines);
        bring_up_to_date(&mut found);
        assert_subset(&step["lines"], &found, command);
    }
}

/// Recovers a directory, and returns the hash of the new cluster's stock.
async fn recover(site: &mut OperatorSite, old: &str, flags: &str) -> serde_json::Value {
    let before = contents(&site.path(old));
    let recovered = site.ok(&format!("recover {old} --data {old}.new --trust-clock{flags}"));
    assert!(contents(&site.path(old)) == before, "{old} has changed");
    let _node = site.serve(&format!("{old}.new"), "--clock-sync-wait 0s").await;
    assert_eq!(recovered["events"], site.events().len() - 1);
    site.ok("digest")["hash"].take()
}

#[test]
fn each_directory_of_the_second_release_is_recovered() {
    run(recover_each_directory("71fa258f"));
}

#[test]
fn each_directory_of_the_third_release_is_recovered() {
    run(recover_each_directory("856d6e24"));
}

#[test]
fn each_directory_of_the_fourth_release_is_recovered() {
    run(recover_each_directory("eeea3107"));
}

#[test]
fn each_directory_of_the_fifth_release_is_recovered() {
    run(recover_each_directory("93e47def"));
}

#[test]
fn each_directory_of_the_sixth_release_is_recovered() {
    run(recover_each_directory("126ceb9d"));
}

#[test]
fn each_directory_of_the_seventh_release_is_recovered() {
    run(recover_each_directory("0cc466a9"));
}

async fn recover_each_directory(release: &str) {
    for name in ["killed", "sled", "cluster"] {
        let mut site = OperatorSite::within(unpack(release, &format!("{name}.tar.gz")));
        site.fails("recover n1 --data n1.new", 2, "--trust-clock");
        let steps = json_lines(&read(release, &format!("{name}.jsonl")));
        let is_digest = |command: &str| command.starts_with("digest --at");
        let digest = steps.iter().find(|step| step["command"].as_str().is_some_and(is_digest));
        assert_eq!(
            recover(&mut site, "n1", "").await,
            digest.unwrap()["lines"][0]["hash"],
            "{name}"
        );
    }
}

#[test]
fn each_directory_of_the_first_release_is_recovered() {
    run(async {
        for (name, stopped) in [("segments", "stopped"), ("sled", "stopped"), ("cluster", "node2")]
        {
            let mut site = OperatorSite::within(unpack("cfa2960", &format!("{name}.tar.gz")));
            let reports = json_lines(&fs::read_to_string(site.path("reports.jsonl")).unwrap());
            let hash = &reports.iter().find(|report| report["args"] == "digest").unwrap()["lines"]
                [0]["hash"];
            assert_eq!(recover(&mut site, stopped, "").await, *hash, "{name}");
            site.fails("recover killed --verify", 4, "old binary");
            fs::rename(site.path(stopped), site.path("again")).unwrap();
            assert_eq!(recover(&mut site, "again", " --snapshot-only").await, *hash, "{name}");
        }
    });
}
