//! Opens a recorded data directory, and repeats the commands that its release has answered on it.
//! Each answer must have the recorded exit code and fields.
//!
//! `recorder/scenario.sh` lists the data and the commands. `recorder/record.sh` says why the
//! answers do not depend on the date. Deliberately not here: tables and streams (`destinations`).

use serde_json::json;
use sluice_testkit::until;

use crate::recorded::{assert_subset, correct_unlimited_stock, is_subset, json_lines, read};
use crate::recorded_nodes::RecordedNodes;

/// Opens `NAME.tar.gz`, and performs the steps in `NAME.jsonl`. A step is a restart with its
/// signal, or a command with its answer.
pub async fn replay(release: &str, name: &str) {
    replay_with(release, name, str::to_owned).await;
}

/// Like [`replay`], but changes each command first.
pub async fn replay_with(release: &str, name: &str, edit: fn(&str) -> String) {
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
        let command = &edit(step["command"].as_str().unwrap());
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
