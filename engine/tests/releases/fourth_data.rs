//! Opens the data directories of the releases from the fourth on, applies their drop files, and
//! shows the cookies of their doors to a door of this build.
//!
//! | release | format of the ledger | what it adds, in `recorder/` |
//! |---|---|---|
//! | eeea3107 | 3 | `customers.sh`, and files with the key `sale` |
//! | 93e47def | 4 | `rounds.sh`, `drops.sh`, and the prepared folder |
//! | 126ceb9d | 5 | `purchases.sh`, `waiting.sh`, and a folder with a history |
//! | 0cc466a9 | 6 | `exceptions.sh`, and a node that has replayed the log of a backup |

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sluice_testkit::process::TestProcess;
use sluice_testkit::until;

use crate::first_data_files::contents;
use crate::recorded::unpack;
use crate::recorded_nodes::RecordedNodes;
use crate::replay::replay;
use crate::surface::visitor::ReleasedVisitor;

const RELEASES: [&str; 4] = ["eeea3107", "93e47def", "126ceb9d", "0cc466a9"];

#[tokio::test]
async fn a_node_that_was_stopped_opens_whole() {
    replay_each("stopped").await;
}

#[tokio::test]
async fn a_node_that_was_killed_opens_whole() {
    replay_each("killed").await;
}

#[tokio::test]
async fn a_node_with_its_log_in_sled_opens_whole() {
    replay_each("sled").await;
}

#[tokio::test]
async fn a_cluster_with_a_replaced_node_opens_whole() {
    replay_each("cluster").await;
}

#[tokio::test]
async fn the_holds_of_a_node_that_was_down_for_years_expire() {
    replay_each("aged").await;
}

#[tokio::test]
async fn a_node_that_was_restored_and_has_caught_up_opens_whole() {
    replay_each("restored").await;
}

#[tokio::test]
async fn a_node_that_has_replayed_a_log_and_a_list_of_payments_opens_whole() {
    replay("0cc466a9", "replayed").await;
}

#[tokio::test]
async fn each_drop_file_has_the_same_result() {
    replay_each("drops").await;
}

#[tokio::test]
async fn a_door_accepts_the_released_cookies_template_and_texts() {
    check_door("eeea3107", "--sale running --protect /checkout", "/_sluice", 3).await;
    check_door("93e47def", "--rules rules.toml", "/_sluice/rooms/running", 4).await;
    check_door("126ceb9d", "--rules rules.toml", "/_sluice/rooms/running", 5).await;
    check_door("0cc466a9", "--rules rules.toml", "/_sluice/rooms/running", 5).await;
}

#[test]
#[ignore = "needs faketime"]
fn a_prepared_folder_keeps_its_secrets_and_gets_another_host() {
    let dir = unpack("93e47def", "prepared.tar.gz");
    let root = dir.path().join("production");
    let prepare = |flags: &[&str]| {
        let advice = r#"shared/sluice.toml has no memory limit: set limits.memory_max to "auto""#;
        assert_eq!(prepare_folder(&root, flags), json!([advice]));
    };
    let sources = || ["shared", "tokens", "certificates"].map(|name| contents(&root.join(name)));
    let recorded = sources();
    prepare(&[]);
    prepare(&["--upstream=http://shop:8000", "--sale=air", "--protect=/checkout"]);
    prepare(&["--postgres=postgres://shop@orders/shop?sslrootcert=system"]);
    assert!(sources() == recorded, "a file of the operator has changed");

    let read = |name| fs::read_to_string(root.join("hosts/db1").join(name));
    let history = read("history").unwrap();
    assert!(history.starts_with("format 2\n") && history.lines().count() == 3, "{history}");
    assert!(read("new-cluster").is_err(), "the folder may found a second cluster");
    let unit = read("etc/systemd/system/sluice.service.d/10-prepared.conf").unwrap();
    assert!(!unit.contains("MemoryMax"), "{unit}");

    let secret = recorded[0][Path::new("node/cluster.secret")];
    prepare(&["--host", "db4,db5", "--renew"]);
    assert!(contents(&root.join("hosts/db5")).values().any(|file| *file == secret));
}

#[test]
#[ignore = "needs faketime"]
fn a_prepared_folder_keeps_its_history_and_gets_another_host() {
    extend_folder_with_history("126ceb9d");
    extend_folder_with_history("0cc466a9");
}

fn extend_folder_with_history(release: &str) {
    let dir = unpack(release, "prepared.tar.gz");
    let root = dir.path().join("production");
    let read = |name| fs::read_to_string(root.join(name)).unwrap();
    let sources = || ["shared", "tokens", "certificates"].map(|name| contents(&root.join(name)));
    let (recorded, history, permit) = (sources(), read("history"), read("new-cluster"));
    assert_eq!(prepare_folder(&root, &[]), json!([]));
    assert!(sources() == recorded, "a file of the operator has changed");
    assert_eq!(read("new-cluster"), permit);
    let unit = read("hosts/db1/etc/systemd/system/sluice.service.d/10-prepared.conf");
    assert!(unit.contains("MemoryMax"), "{unit}");

    let secret = recorded[0][Path::new("node/cluster.secret")];
    prepare_folder(&root, &["--host", "db4,db5", "--renew"]);
    assert!(contents(&root.join("hosts/db5")).values().any(|file| *file == secret));
    // A host accepts only a folder that has its cluster and its last revision.
    let longer = read("hosts/db1/history");
    let (_format, revisions) = history.split_once('\n').unwrap();
    assert!(longer.contains(revisions) && longer.len() > history.len(), "{history}{longer}");
}

/// Runs `sluice prepare`, and returns its warnings.
fn prepare_folder(root: &Path, flags: &[&str]) -> Value {
    // The recorded certificates are valid only in this year.
    let mut command = Command::new("faketime");
    command.args(["2200-02-01", env!("CARGO_BIN_EXE_sluice"), "prepare", "--json"]);
    let output = command.arg(root).args(flags).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice::<Value>(&output.stdout).unwrap()["warnings"].take()
}

async fn replay_each(name: &str) {
    for release in RELEASES {
        replay(release, name).await;
    }
}

/// The door of the release has given the shop `header_count` headers.
async fn check_door(release: &str, rules: &str, api: &str, header_count: usize) {
    let nodes = RecordedNodes::open(release, "drops").await;
    let file = |name: &str| fs::read_to_string(nodes.dir.path().join(name)).unwrap();
    let mut command = nodes.command(&format!(
        "door {rules} --listen 127.0.0.1:0 --trusted-proxy 127.0.0.1 \
         --template page.html --language-file de.json"
    ));
    let mut door = TestProcess::spawn(command.stdout(Stdio::piped()));
    let line = BufReader::new(door.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let started: Value = line.parse().unwrap();
    let url = started["url"].as_str().expect(&line);
    let send = |request: &str| ReleasedVisitor::default().send(url, request);
    let state =
        |cookies: &str| send(&format!("POST {api}/me | Cookie: {cookies}")).json()["state"].take();
    until("the door", async || state("none=1") == "new").await;

    assert_eq!(state(&file("waiting.cookies")), "waiting");
    let question = "GET /_sluice-auth | X-Forwarded-Uri: /checkout | X-Forwarded-Method: GET";
    let answer = send(&format!("{question} | Cookie: {}", file("admitted.cookies")));
    let recorded = file("admitted.headers");
    let same = recorded.lines().filter(|header| answer.head.contains(header));
    assert_eq!(same.count(), header_count, "{recorded}{answer:?}");

    let page = send(&format!("GET {api}/wait")).body;
    assert!(page.contains("Our own page") && page.contains("de: One moment"), "{page}");
    assert!(!page.contains("{{"), "{page}");
}
