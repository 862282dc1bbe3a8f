//! Restores the recorded backups, and recovers from the data directories of all releases.
//!
//! `recorder/record_backup.sh` shows what a backup contains.

#[path = "../cluster/backups/site.rs"]
mod site;

use std::fs;

use serde_json::json;

use self::site::OperatorSite;
use crate::first_data_files::contents;
use crate::harness::run;
use crate::recorded::{assert_subset, json_lines, path, read, unpack};

#[test]
fn a_backup_of_format_1_opens_whole() {
    run(async {
        let mut site = OperatorSite::new();
        fs::copy(path("backups", "format-1.backup"), site.path("b")).unwrap();
        site.ok("restore b --data new --backup-key-file backup.key --trust-clock");
        let _node = site.serve("new", "").await;
        for step in json_lines(&read("backups", "format-1.jsonl")) {
            let command = step["command"].as_str().unwrap();
            let mut lines = site.lines(0, command);
            lines.retain(|line| line.get("gap").is_none());
            assert_subset(&step["lines"], &json!(lines), command);
        }
        site.resume();
        site.ok(&site.reserve_with_ticket("drop.key"));
    });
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
    run(async {
        for name in ["killed", "sled", "cluster"] {
            let mut site = OperatorSite::within(unpack("71fa258f", &format!("{name}.tar.gz")));
            site.fails("recover n1 --data n1.new", 2, "--trust-clock");
            let steps = json_lines(&read("71fa258f", &format!("{name}.jsonl")));
            let digest = steps.iter().find(|step| step["command"] == "digest --at 66").unwrap();
            assert_eq!(recover(&mut site, "n1", "").await, digest["lines"][0]["hash"], "{name}");
        }
    });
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
