//! The names of the first release have the same meaning as the current ones, and stay hidden.
//!
//! Deliberately not here: whether each old name exists. The module `surface` checks that.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use sluice_server::http_client;
use sluice_testkit::command::{run_sluice, run_sluice_text};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, TestServer};

use crate::surface::recorded;

/// Each setting of the first release: its key, its flag, and a value that is not the default. If
/// the key was renamed, the current one follows.
const SETTINGS: &str = "\
cluster.records_max records-max 5000
cluster.outcome_retention outcome-retention 2h
node.listen listen 127.0.0.1:0
node.advertise advertise localhost:1
node.data data DATA
node.net_threads net-threads 3
node.insecure_plaintext insecure-plaintext true
node.log_filter log-filter info,sluice_engine::wal=debug
peers.listen peer-listen 127.0.0.1:0
peers.advertise peer-advertise localhost:2
peers.snapshot_rate peer-snapshot-rate 3MiB
peers.queue_bytes_max peer-queue-bytes-max 4MiB
limits.connections_max connections-max 77
limits.frames_in_flight_max frames-in-flight-max 12
limits.connection_requests_max connection-requests-max 2001 limits.connection_items_max
limits.buffer_bytes_max buffer-bytes-max 50MiB
limits.reply_bytes_max reply-bytes-max 6MiB
limits.handshake_timeout handshake-timeout 51s
limits.frame_timeout frame-timeout 52s
limits.idle_timeout idle-timeout 53s
limits.request_budget_default request-budget-default 2s
limits.request_budget_max request-budget-max 20s
limits.parked_max parked-max 2002 limits.deferred_requests_max
limits.flights_queue_max flights-queue-max 2003 limits.replica_frames_max
limits.requests_in_flight_max requests-in-flight-max 2004 limits.replica_items_max
limits.records_expected records-expected 2005
limits.appends_queue_max appends-queue-max 26 limits.log_queue_max
log.backend log-backend sled
log.snapshot_every_bytes snapshot-every-bytes 7MiB
log.open_timeout open-timeout 3m
log.disk_free_min disk-free-min 1MiB
stream.retain stream-retain 3h stream.retention
stream.retain_bytes stream-retain-bytes 2GiB stream.retention_bytes
stream.alarm_age stream-alarm-age 54s stream.lag_alarm_age
ops.listen ops 127.0.0.1:0
ops.connections_max ops-connections-max 9
ops.request_timeout ops-request-timeout 55s";

#[test]
fn each_old_setting_and_its_flag_set_the_current_one() {
    let dir = tempfile::tempdir().unwrap();
    let table = SETTINGS.replace("DATA", dir.path().join("data").to_str().unwrap());
    let rows: Vec<Vec<&str>> = table.lines().map(|row| row.split(' ').collect()).collect();
    let keys: BTreeSet<_> = rows.iter().map(|row| format!("setting {}", row[0])).collect();
    let mut released = recorded("cfa2960", "node");
    released.retain(|item| item.starts_with("setting "));
    assert_eq!(keys, released);

    let file = dir.path().join("sluice.toml").display().to_string();
    let lines = rows.iter().map(|row| format!("{} = '{}'\n", row[0], row[2]));
    fs::write(&file, lines.collect::<String>()).unwrap();
    let flags: Vec<_> = rows.iter().map(|row| format!("--{}={}", row[1], row[2])).collect();
    for arguments in [vec!["--config", &file], flags.iter().map(String::as_str).collect()] {
        let printed = run_sluice(&[&["check-config"], &arguments[..]].concat()).json;
        for row in &rows {
            for key in [row[0], row.get(3).unwrap_or(&row[0])] {
                let (section, name) = key.split_once('.').unwrap();
                let value = printed[section][name]["value"].to_string();
                assert_eq!(value.trim_matches('"'), row[2], "{key} in {printed}");
            }
        }
    }

    assert_eq!(run_sluice(&["init", "--config", &file]).code, 0);
    let node =
        CommandProcess::start(&["serve", "--json", "--config", &file], &dir.path().join("log"));
    run(sluice_testkit::until("the node", async || node.log_output().contains("}\n")));
    let log = node.log_output();
    let addresses = log.lines().find_map(|line| serde_json::from_str::<Value>(line).ok()).unwrap();
    let limits = run_sluice(&["limits", "--server", addresses["url"].as_str().unwrap()]).json;
    assert_eq!(limits["records_max"], 5000, "{limits}");
}

#[test]
fn both_names_of_a_setting_are_an_error() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), "[stream]\nretention = '1h'\nretain = '2h'\n").unwrap();
    let (code, text) =
        run_sluice_text(&["check-config", "--config", file.path().to_str().unwrap()]);
    let expected = ":3: stream.retain = \"2h\": is the old name of stream.retention: remove one";
    assert!(code == 2 && text.contains(expected), "{text}");
    let both = run_sluice(&["check-config", "--stream-retain=1h", "--stream-retention=2h"]);
    assert_eq!(both.code_and_outcome(), (2, "usage"));
}

#[test]
fn old_flags_and_fields_have_their_old_meaning() {
    let server = TestServer::start();
    let url = server.url();
    let sluice = |line: &str| {
        let result = run_sluice(&line.split(' ').chain(["--server", &url]).collect::<Vec<_>>());
        assert_eq!(result.code, 0, "{line}: {result:?}");
        result.json
    };
    let group = |name: &str| {
        let shown = sluice(&format!("group show {name}"));
        let old = "cursor kinds attempts retry_ms retry_max_ms session_ms cancel_dead \
            required_lag backlog";
        old.split(' ').map(|field| shown[field].clone()).collect::<Value>()
    };
    sluice("product put 1 --stock 5");
    sluice("product put 2 --stock 5");
    assert_eq!(sluice("product list --from 2")["products"][0]["product"], 2);
    assert_eq!(sluice("tail --from 2 --count 1")["sequence"], 2);
    sluice(
        "group create old --start 3 --kinds expired --attempts 0 --retry 2s --retry-max 3s \
         --session 4s --cancel-dead 5 --required-lag 600 --backlog 7000",
    );
    sluice(
        "group create new --from 3 --kind expired --max-attempts 0 --retry-delay 2s \
         --retry-delay-max 3s --session-timeout 4s --dead-letter-cancel-reason 5 --max-lag 600 \
         --max-backlog 7000",
    );
    assert_eq!(group("old"), json!([2, "expired", "without end", 2000, 3000, 4000, 5, 600, 7000]));
    assert_eq!(group("new"), group("old"));

    // `--change` resets the other settings, keeps the cursor, and creates a missing group.
    assert_eq!(sluice("group create old --change --start end --attempts 9")["outcome"], "changed");
    assert_eq!(group("old"), json!([2, "all", 9, 1000, 60_000, 10_000, "no", "none", "all"]));
    assert_eq!(sluice("group create other --change --start 3 --attempts 9")["outcome"], "created");
    assert_eq!(group("other"), group("old"));
}

#[test]
fn the_current_variable_of_the_relay_wins_over_the_old_one() {
    let server = TestServer::start();
    let complaint = |variables: &[(&str, &str)]| {
        let mut relay = Command::new(env!("CARGO_BIN_EXE_sluice"));
        relay.args(["relay", "--server", &server.url()]).env_clear().envs(variables.to_vec());
        String::from_utf8(relay.output().unwrap().stderr).unwrap()
    };
    let (old, current) = (("SLUICE_RELAY_TO", "old://"), ("SLUICE_NATS", "current://"));
    assert!(complaint(&[old]).contains("old://"));
    assert!(complaint(&[old, current]).contains("current://"));
}

#[test]
fn old_metrics_are_copies_of_the_current_ones() {
    let server = TestServer::start();
    let put = run_sluice(&["product", "put", "1", "--stock", "5", "--server", &server.url()]);
    assert_eq!(put.code, 0);
    let (_, scrape) =
        http_client::get(&server.ops_address().to_string(), "/metrics", TIMEOUT).unwrap();
    let value = |series: &str| {
        let found = scrape.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        found.unwrap_or_else(|| panic!("no {series} in {scrape}"))
    };
    assert_ne!(value("sluice_commit_duration_seconds_count"), "0");
    for (old, current) in [
        ("sluice_conservation_error", "sluice_ledger_conservation_error_units"),
        ("sluice_divergences_total", "sluice_digest_mismatches_total"),
        ("sluice_commit_duration_seconds_sum", "sluice_log_persist_duration_seconds_sum"),
        ("sluice_snapshots_unsent", "sluice_snapshot_sends_failed_total"),
    ] {
        assert_eq!(value(old), value(current), "{old}");
    }
}

#[test]
fn the_help_the_manual_and_the_completions_have_no_old_names() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(run_sluice_text(&["man", "--dir", dir.path().to_str().unwrap()]).0, 0);
    let pages = fs::read_dir(dir.path()).unwrap().map(|page| page.unwrap().path());
    let manual: String = pages.map(|page| fs::read_to_string(page).unwrap()).collect();
    let lines = ["--help", "serve --help", "group create --help", "completions bash"];
    let shown = lines.map(|line| run_sluice_text(&line.split(' ').collect::<Vec<_>>()).1);
    let text = shown.concat() + &manual.replace("\\-", "-");
    assert!(text.contains("--max-lag") && text.contains("--deferred-requests-max"));
    // In `sluice relay`, this is a current name.
    assert!(!shown[2].contains("--kinds"));
    // This current flag begins like an old one.
    let text = text.replace("--change-stock", "");
    for old_name in ["hand-off", "--parked-max", "--required-lag", "--change"] {
        assert!(!text.contains(old_name), "{old_name}");
    }
}
