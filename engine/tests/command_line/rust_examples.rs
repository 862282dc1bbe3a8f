//! Runs the examples for the Rust client that need a drop, after the commands in their comments.

use std::fs;

use sluice_testkit::TIMEOUT;
use sluice_testkit::command::{sluice_command, succeed};
use sluice_testkit::process::ServingProcess;
use tempfile::TempDir;

#[allow(dead_code, reason = "the test does not call `main`")]
#[path = "../../../client/examples/tickets.rs"]
mod tickets;
#[allow(dead_code, reason = "the test does not call `main`")]
#[path = "../../../client/examples/waiting_room.rs"]
mod waiting_room;

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../client/examples");

#[tokio::test]
async fn each_kind_of_buyer_gets_the_answer_that_its_ticket_deserves() {
    let (server, folder) = prepare("tickets");
    let expected = [
        "member: holds cart-of-ada#1",
        "second click: holds cart-of-ada#1",
        "guest: not_open",
        "guest again: not_open",
        "guest a third time: limited",
        "no ticket: bad_ticket",
        "copied ticket: bad_ticket",
        "forged ticket: bad_ticket",
        "banned user: banned",
    ];
    assert_eq!(tickets::run(&server.url, &folder.path().join("1.key")).await.unwrap(), expected);
}

#[tokio::test]
async fn the_waiting_room_sells_all_units() {
    let (server, _folder) = prepare("waiting_room");
    let report = tokio::time::timeout(TIMEOUT, waiting_room::run(&server.url)).await;
    let report = report.unwrap().unwrap();
    let [first, second, summary] = &report[..] else { panic!("{report:?}") };
    assert!(first != second && [first, second].iter().all(|line| line.ends_with("bought a unit")));
    assert_eq!(summary, "sold out: 4 users got no ticket");
}

/// Starts a server, and runs the commands of an example in a folder with the file of its drop.
fn prepare(example: &str) -> (ServingProcess, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let server = ServingProcess::start(&folder.path().join("data"));
    let drop_file = format!("{example}.toml");
    fs::copy(format!("{EXAMPLES}/{drop_file}"), folder.path().join(drop_file)).unwrap();
    let source = fs::read_to_string(format!("{EXAMPLES}/{example}.rs")).unwrap();
    for line in source.lines().filter_map(|line| line.strip_prefix("//! sluice ")) {
        let mut command = sluice_command();
        command.current_dir(&folder).env("SLUICE_SERVER", &server.url);
        succeed(command.args(line.split(' ')));
    }
    (server, folder)
}
