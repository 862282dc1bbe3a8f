//! Starts this build on data directories that the first release (cfa2960) has written, and compares
//! its answers with those that the first release gave.
//!
//! `data/cfa2960/record.sh` shows what the directories contain. The time since the recording is an
//! outage. During its grace period no hold expires and no outcome is forgotten, so the answers do
//! not depend on the date. Deliberately not here: crashes and damaged files (`first_data_files`).

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_launcher::{ServerLaunch, ServerProcess, free_address};
use sluice_protocol::ReservationId;
use sluice_storage::data_dir::with_checksum;
use sluice_storage::wal::Backend;
use sluice_testkit::command::run_sluice_text;
use sluice_testkit::harness::{TIMEOUT, run};
use sluice_testkit::until;

use crate::first_data_files::{RELEASE, contents};
use crate::recorded::{assert_subset, bring_up_to_date, json_lines, unpack};

/// An id of random bits that looks like a UUID from the year 9000. It is confirmed.
const FUTURE_ID: &str = "c9d2f41a77e07c3b9a51d0e6f8b24c17";

/// The fields of that release, and their present names.
const RENAMED_FIELDS: [(&str, &str); 12] = [
    ("agree", "matching_nodes"),
    ("backlog", "max_backlog"),
    ("cancel_dead", "dead_letter_cancel_reason"),
    ("died", "dead_since"),
    ("died_ms", "dead_since_ms"),
    ("differ", "differing_digests"),
    ("failed", "failed_deliveries"),
    ("required_lag", "max_lag"),
    ("retry_max_ms", "retry_delay_max_ms"),
    ("retry_ms", "retry_delay_ms"),
    ("session_ms", "session_timeout_ms"),
    ("with", "status"),
];

/// How to start a node on the directory `name` in `dir`.
fn launch(dir: &Path, name: &str, flags: &[&str]) -> ServerLaunch {
    let common = ["--disk-free-min", "0", "--records-expected", "1000"];
    let any_date = ["--time-jump-max", "36500d"];
    ServerLaunch {
        binary: env!("CARGO_BIN_EXE_sluice").into(),
        data: dir.join(name),
        log: dir.join(format!("{name}.log")),
        listen: free_address().unwrap(),
        flags: common.iter().chain(&any_date).chain(flags).map(|flag| (*flag).to_owned()).collect(),
        variables: Vec::new(),
    }
}

async fn serve(launch: &ServerLaunch) -> ServerProcess {
    let server = ServerProcess::start_on_free_port(launch, TIMEOUT).await;
    server.unwrap_or_else(|error| panic!("{error}\n{}", fs::read_to_string(&launch.log).unwrap()))
}

/// Starts a node that must refuse its directory without a change. Returns its output.
fn refusal(launch: &ServerLaunch) -> String {
    let before = contents(&launch.data);
    let status = ServerProcess::start(launch).unwrap().wait(TIMEOUT).unwrap();
    let output = fs::read_to_string(&launch.log).unwrap();
    assert_eq!(status.code(), Some(4), "{output}");
    assert!(contents(&launch.data) == before, "the refused directory has changed");
    output
}

/// Runs a command against a node. Returns its exit code and its lines of JSON.
fn command(server: &ServerProcess, args: &str) -> Value {
    let url = server.url();
    let target = match args.starts_with("digest") {
        true => ["--ops", server.ops_address(), "--json"],
        false => ["--server", &url, "--json"],
    };
    let mut sluice = Command::new(env!("CARGO_BIN_EXE_sluice"));
    let output = sluice.args(args.split(' ')).args(target).output().unwrap();
    let lines = json_lines(&String::from_utf8(output.stdout).unwrap());
    json!({ "code": output.status.code(), "lines": lines })
}

/// The one line that a command prints.
fn answer(server: &ServerProcess, args: &str) -> Value {
    command(server, args)["lines"][0].take()
}

#[track_caller]
fn assert_answer(server: &ServerProcess, args: &str, expected: &Value) {
    assert_subset(expected, &answer(server, args), args);
}

/// Removes the fields that say when or where a command was answered.
fn remove_circumstances(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_circumstances),
        Value::Object(fields) => {
            if fields.remove("ledger_time_ms").is_some() {
                fields.remove("index");
            }
            // A grace period delays the earliest return.
            let names = ["oldest_ms", "rate", "earliest_return", "earliest_return_ms"];
            fields.retain(|name, _| !names.contains(&name.as_str()));
            fields.values_mut().for_each(remove_circumstances);
        }
        _ => {}
    }
}

/// The recorded commands with their results.
fn reports(dir: &Path) -> Vec<(String, Value)> {
    let text = fs::read_to_string(dir.join("reports.jsonl")).unwrap();
    // The second release has renamed this state.
    let mut text = text.replace("\"fenced\"", "\"tombstone\"");
    for (old, new) in RENAMED_FIELDS {
        text = text.replace(&format!("\"{old}\":"), &format!("\"{new}\":"));
    }
    // Dead letters still have `attempts`.
    let reports =
        json_lines(&text.replace(r#""lines":[{"attempts""#, r#""lines":[{"max_attempts""#));
    assert_eq!(reports.len(), 48);
    let split = |mut report: Value| {
        remove_circumstances(&mut report);
        bring_up_to_date(&mut report);
        let args = report.as_object_mut().unwrap().remove("args").unwrap();
        (args.as_str().unwrap().to_owned(), report)
    };
    // `show` reads the same orders.
    reports.into_iter().map(split).filter(|(args, _)| !args.starts_with("reserve ")).collect()
}

fn assert_recorded_answers(server: &ServerProcess, dir: &Path) {
    for (args, recorded) in reports(dir) {
        assert_subset(&recorded, &command(server, &args), &args);
    }
}

fn id(number: u128) -> ReservationId {
    ReservationId(number)
}

#[test]
fn a_stopped_node_gives_the_answers_of_the_first_release_and_continues() {
    run(async {
        for backend in Backend::ALL {
            let dir = unpack(RELEASE, &format!("{backend}.tar.gz"));
            let launch = launch(dir.path(), "stopped", &["--outage-grace", "1d"]);
            let server = serve(&launch).await;
            assert_eq!(Backend::detect(&launch.data).unwrap(), Some(backend));
            assert_recorded_answers(&server, dir.path());

            // This user has two confirmed units and one held unit.
            let limit = json!({ "outcome": "limit_reached", "user_units": 3 });
            assert_answer(&server, "cart hold A 1 --user 7", &limit);
            // The first reservation is held, and the second one has expired.
            for (number, sequence) in [(2, 34), (6, 35)] {
                let confirmed = json!({ "outcome": "confirmed", "sequence": sequence });
                assert_answer(&server, &format!("confirm {}", id(number)), &confirmed);
            }
            let held = json!({ "outcome": "reserved", "sequence": 36 });
            assert_answer(&server, "cart hold B 2 --user 1", &held);

            assert_eq!(answer(&server, "digest --product 002")["products"][0]["product"], 2);
            let digest = answer(&server, "digest");
            server.kill().unwrap();
            let server = serve(&launch).await;
            assert_eq!(answer(&server, "digest"), digest);
            let events = command(&server, "tail --from beginning --no-follow");
            let sequences = events["lines"].as_array().unwrap().iter();
            assert!(sequences.map(|event| event["sequence"].as_u64().unwrap()).eq(1..=36));
        }
    });
}

#[test]
fn old_holds_expire_and_folded_orders_still_count() {
    run(async {
        let dir = unpack(RELEASE, "segments.tar.gz");
        let server = serve(&launch(dir.path(), "stopped", &[])).await;
        let has = |id: &str, field: &str, value: &str| {
            answer(&server, &format!("show {id}"))[field] == value
        };
        until("the expiry", async || answer(&server, "product show 5")["free"] == 4).await;
        let expired = answer(&server, "tail --from 34 --product 5 --limit 1");
        assert_subset(&json!({ "kind": "expired", "id": id(8).to_string() }), &expired, "event");

        // The groups have not acknowledged the confirmations, so these are not folded yet.
        assert!(has(FUTURE_ID, "state", "confirmed"));
        for group in ["orders", "audit"] {
            assert_answer(&server, &format!("group remove {group} --yes"), &json!({ "ok": true }));
        }
        // The date decides whether its return period has passed too.
        let client = Client::connect(&server.url()).await.unwrap();
        let sale: ReservationId = FUTURE_ID.parse().unwrap();
        let is_folded = async || match client.reservation(sale).await {
            Ok(found) => found.unwrap().is_folded,
            Err(_) => has(FUTURE_ID, "error", "maybe_forgotten"),
        };
        until("the folding", is_folded).await;
        assert_answer(&server, "cart hold A 2 --user 1", &json!({ "outcome": "reserved" }));
        // The two folded units of this user still count.
        let limit = json!({ "outcome": "limit_reached" });
        assert_answer(&server, "cart hold B 1=2 --user 7", &limit);
        assert_answer(&server, "product show 1", &json!({ "sold": 3, "stock": 24 }));
    });
}

#[test]
fn a_killed_node_is_refused_with_the_advice_of_a_clean_stop() {
    for backend in Backend::ALL {
        let dir = unpack(RELEASE, &format!("{backend}.tar.gz"));
        let output = refusal(&launch(dir.path(), "killed", &[]));
        assert!(output.contains("needs one clean stop"), "{output}");
        assert!(output.contains("snapshot ends at entry 0, and its log at entry 1"), "{output}");
    }
}

#[test]
fn a_node_that_never_ran_starts_and_init_neither_converts_nor_replaces_it() {
    run(async {
        for backend in Backend::ALL {
            let dir = unpack(RELEASE, &format!("{backend}.tar.gz"));
            let launch = launch(dir.path(), "unused", &[]);
            let (_, output) = run_sluice_text(&["init", "--data", launch.data.to_str().unwrap()]);
            assert!(output.contains("already contains node 1"), "{output}");
            assert!(launch.data.join("wal.fence").exists());
            let identity = fs::read_to_string(launch.data.join("IDENTITY")).unwrap();
            let server = serve(&launch).await;
            assert_answer(&server, "product put 1 --stock 1", &json!({ "sequence": 2 }));
            assert!(identity.contains(answer(&server, "digest")["cluster"].as_str().unwrap()));
        }
    });
}

#[test]
fn init_repeats_an_unfinished_creation_but_reports_a_lost_identity() {
    let dir = unpack(RELEASE, "segments.tar.gz");
    let init_without_identity = |name: &str| {
        let data = dir.path().join(name);
        fs::remove_file(data.join("IDENTITY")).unwrap();
        run_sluice_text(&["init", "--data", data.to_str().unwrap()])
    };
    let (code, output) = init_without_identity("unused");
    assert_eq!(code, 0, "{output}");
    let (code, output) = init_without_identity("stopped");
    assert_eq!(code, 4, "{output}");
    assert!(output.contains("IDENTITY is damaged: the file is missing"), "{output}");
    assert!(dir.path().join("stopped/segments").exists());
}

/// Node 3 has stopped before the last sale, so it needs a snapshot and an event from another node.
#[test]
fn a_cluster_asks_for_a_secret_and_then_continues_with_equal_replicas() {
    run(async {
        let dir = unpack(RELEASE, "cluster.tar.gz");
        let mut peers = "format=1\n".to_owned();
        let launches = [1, 2, 3].map(|node| {
            let address = free_address().unwrap().to_string();
            let flags = ["--peer-listen", &address, "--outage-grace", "1d"];
            let launch = launch(dir.path(), &format!("node{node}"), &flags);
            peers += &format!("node={node} 1 {address} {}\n", launch.listen);
            launch
        });
        for launch in &launches {
            // The recorded ports may belong to other programs.
            fs::write(launch.data.join("PEERS"), with_checksum(peers.clone())).unwrap();
            assert!(refusal(launch).contains("now need a shared secret"));
            fs::write(launch.data.join("SECRET"), "5e".repeat(32)).unwrap();
        }
        let mut nodes = launches.map(|launch| ServerProcess::start(&launch).unwrap());
        for node in &mut nodes {
            node.wait_until_ready(TIMEOUT).await.unwrap();
        }
        assert_recorded_answers(&nodes[0], dir.path());

        let confirmed = json!({ "outcome": "confirmed", "sequence": 35 });
        assert_answer(&nodes[2], &format!("confirm {}", id(2)), &confirmed);
        let hashes = nodes.each_ref().map(|node| answer(node, "digest --at 35")["hash"].take());
        assert!(
            hashes[0].is_string() && hashes.iter().all(|hash| *hash == hashes[0]),
            "{hashes:?}"
        );
        let before = answer(&nodes[0], "digest --at 34")["time_ms"].take();
        let has_event = async || answer(&nodes[2], "digest --at 34")["time_ms"] == before;
        until("the missing event on node 3", has_event).await;
    });
}
