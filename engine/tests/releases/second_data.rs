//! Opens the data directories of the second release (71fa258f), and repeats the commands that this
//! release has answered on them. Each answer must have the recorded exit code and fields.
//!
//! `recorder/scenario.sh` lists the data and the commands. `recorder/record.sh` says why the
//! answers do not depend on the date. Deliberately not here: PostgreSQL and NATS (`destinations`).

use serde_json::json;
use sluice_testkit::until;

use crate::recorded::{assert_subset, correct_unlimited_stock, is_subset, json_lines, read};
use crate::recorded_nodes::RecordedNodes;

const RELEASE: &str = "71fa258f";

#[tokio::test]
async fn a_node_that_was_stopped_opens_whole() {
    replay(RELEASE, "stopped").await;
}

#[tokio::test]
async fn a_node_that_was_killed_opens_whole() {
    replay(RELEASE, "killed").await;
}

#[tokio::test]
async fn a_node_with_its_log_in_sled_opens_whole() {
    replay(RELEASE, "sled").await;
}

#[tokio::test]
async fn a_cluster_with_a_replaced_node_opens_whole() {
    replay(RELEASE, "cluster").await;
}

#[tokio::test]
async fn the_holds_of_a_node_that_was_down_for_years_expire() {
    replay(RELEASE, "aged").await;
}

/// Opens `NAME.tar.gz`, and performs the steps in `NAME.jsonl`. A step is a restart with its
/// signal, or a command with its answer.
async fn replay(release: &str, name: &str) {
    let mut nodes = RecordedNodes::open(release, name).await;
    let steps = json_lines(&read(release, &format!("{name}.jsonl")));
    assert!(!steps.is_empty());
    for (step, line) in steps.iter().zip(1..) {
        if let Some(signal) = step["restart"].as_str() {
            match signal {
                "TERM" => nodes.stop(),
                "KILL" => nodes.kill(),
                other => panic!("unknown signal {other}"),
            }
            nodes.start().await;
            continue;
        }
        let command = step["command"].as_str().unwrap();
        let what = format!("{name}.jsonl:{line}: {command}");
        let mut recorded = json!({ "code": step["code"], "lines": step["lines"] });
        correct_unlimited_stock(&mut recorded);
        if step["wait"] == true {
            until(&what, async || is_subset(&recorded, &nodes.run(command))).await;
        } else {
            assert_subset(&recorded, &nodes.run(command), &what);
        }
    }
    nodes.stop();
}
