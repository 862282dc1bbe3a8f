//! Opens the data directories of the releases from the fourth on, applies their drop files, and
//! shows the cookies of their doors to a door of this build.
//!
//! Their ledgers have the formats 3 to 6. `data/README.md` says what each release adds.

use std::fs;
use std::io::{BufRead, BufReader, Write, read_to_string};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use sluice_testkit::http_client::connect;
use sluice_testkit::process::TestProcess;
use sluice_testkit::until;

use crate::first_data_files::contents;
use crate::recorded::unpack;
use crate::recorded_nodes::RecordedNodes;
use crate::replay::replay;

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
    for release in ["93e47def", "126ceb9d", "0cc466a9"] {
        replay(release, "drops").await;
    }
}

#[tokio::test]
async fn a_door_accepts_the_released_cookies_template_and_texts() {
    check_door("93e47def", "--rules rules.toml", "/_sluice/rooms/running").await;
    check_door("126ceb9d", "--rules rules.toml", "/_sluice/rooms/running").await;
    check_door("0cc466a9", "--rules rules.toml", "/_sluice/rooms/running").await;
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
    prepare(&["--upstream=http://shop:8000", "--drop=air", "--protect=/checkout"]);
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

async fn check_door(release: &str, rules: &str, api: &str) {
    let nodes = RecordedNodes::open(release, "drops").await;
    let file = |name: &str| fs::read_to_string(nodes.dir.path().join(name)).unwrap();
    let mut command = nodes.command(&format!(
        "door {rules} --listen 127.0.0.1:0 --trusted-proxy 127.0.0.1 \
         --template page.html --language-file de.json"
    ));
    let mut door = TestProcess::spawn(command.stdout(Stdio::piped()));
    let line = BufReader::new(door.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let started: Value = line.parse().unwrap();
    let address = started["url"].as_str().expect(&line).split('/').nth(2).unwrap();
    let send = |request: &str, cookies: &str| send_as_visitor(address, request, cookies);
    let state = |cookies: &str| {
        send(&format!("POST {api}/me"), cookies).1.parse::<Value>().unwrap()["state"].take()
    };
    until("the door", async || state("none=1") == "new").await;

    assert_eq!(state(file("waiting.cookies").trim()), "waiting");
    let head = send("GET /_sluice-auth", file("admitted.cookies").trim()).0.to_lowercase();
    let recorded = file("admitted.headers").to_lowercase();
    for header in recorded.lines().filter(|header| !header.starts_with("sluice-ticket:")) {
        assert!(head.contains(header.trim()), "{header}\n{head}");
    }

    let page = send(&format!("GET {api}/wait"), "none=1").1;
    assert!(page.contains("Our own page") && page.contains("de: One moment"), "{page}");
    assert!(!page.contains("{{"), "{page}");
}

/// Returns the head and the body of the response. Like the recorded visitor, it names no browser.
fn send_as_visitor(address: &str, request: &str, cookies: &str) -> (String, String) {
    let mut socket = connect(address.parse().unwrap());
    let message = format!(
        "{request} HTTP/1.0\r\nHost: shop.example\r\nCookie: {cookies}\r\n\
         Content-Type: application/json\r\nContent-Length: 0\r\n\
         X-Forwarded-Uri: /checkout\r\nX-Forwarded-Method: GET\r\n\r\n"
    );
    socket.write_all(message.as_bytes()).unwrap();
    let response = read_to_string(socket).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}
