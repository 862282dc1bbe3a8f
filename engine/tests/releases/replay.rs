//! Opens a recorded data directory, and repeats the commands that its release has answered on it.
//! Each answer must have the recorded exit code and fields.
//!
//! `data/README.md` lists the data. `recorder/record.sh` says why the answers do not depend
//! on the date. Where a release had no such command, the answers from there on are those of
//! 0cc466a9 on the same data. Deliberately not here: tables and streams (`destinations`).

use std::time::Duration;

use serde_json::{Value, json};
use sluice_protocol::payment::Reference;
use sluice_protocol::ticket::{Ticket, TicketClaims};
use sluice_testkit::until;

use crate::recorded::{assert_subset, bring_up_to_date, is_subset, json_lines, read};
use crate::recorded_nodes::RecordedNodes;

/// Opens `NAME.tar.gz`, and performs the steps in `NAME.jsonl`. A step is a restart with its
/// signal, a command with its answer, or a path of the HTTP port with its body.
pub async fn replay(release: &str, name: &str) {
    replay_with(release, name, str::to_owned).await;
}

/// Like [`replay`], but changes each command first.
pub async fn replay_with(release: &str, name: &str, edit: fn(&str) -> String) {
    replay_on(RecordedNodes::open(release, name).await, release, name, edit).await;
}

/// Like [`replay_with`], on nodes that already run.
pub async fn replay_on(
    mut nodes: RecordedNodes,
    release: &str,
    name: &str,
    edit: fn(&str) -> String,
) {
    let mut recording = read(release, &format!("{name}.jsonl"));
    if recording.contains(r#""reference":"#) {
        let client = nodes.client().await.with_deadline(Duration::from_secs(60));
        recording = shorten_references(&recording, client.stream_bounds().await.unwrap().last);
    }
    let steps = json_lines(&recording);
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
        if let Some(path) = step["get"].as_str() {
            assert_subset(&step["body"], &nodes.get(path), &format!("{release}/{name}: {path}"));
            continue;
        }
        let command = &edit(step["command"].as_str().unwrap());
        let what = format!("{release}/{name}.jsonl:{line}: {command}");
        let mut recorded = json!({ "code": step["code"], "lines": step["lines"] });
        bring_up_to_date(&mut recorded);
        // The first entry of this build changes the old defaults.
        if step["wait"] == true || command.starts_with("group show") || command == "ban list" {
            until(&what, async || is_subset(&recorded, &nodes.run(command))).await;
        } else {
            let found = nodes.run(command);
            if command.starts_with("room claim") {
                allow_for_outages(&mut recorded["lines"][0], &found["lines"][0], nodes.age());
            }
            assert_subset(&recorded, &found, &what);
        }
    }
    nodes.stop();
}

/// A hold that this build makes has a short reference. A stored one must keep its text.
fn shorten_references(recording: &str, last_stored: u64) -> String {
    let is_letter = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_');
    let shorten = |part: &str| {
        let word = part.trim_end_matches(|it| !is_letter(it));
        match word.parse::<Reference>() {
            Ok(it) if it.sequence() > last_stored => {
                part.replace(word, &it.short_if(true).to_string())
            }
            _ => part.to_owned(),
        }
    };
    recording.split_inclusive(|it| !is_letter(it)).map(shorten).collect()
}

/// The time of a line stands still during an outage, and a slow election or a stalled disk is one.
/// So a ticket may end later than recorded, by at most the time for which the nodes have run.
fn allow_for_outages(recorded: &mut Value, found: &Value, age: Duration) {
    let (Some(then), Some(now)) = (recorded["latest_ms"].as_u64(), found["latest_ms"].as_u64())
    else {
        return;
    };
    if now > then && Duration::from_millis(now - then) <= age {
        let claims =
            |it: &Value| it["ticket"].as_str().unwrap().parse::<Ticket>().unwrap().claims();
        assert_eq!(claims(found), TicketClaims { latest_ms: now, ..claims(recorded) });
        for name in ["ticket", "latest", "latest_ms"] {
            recorded[name] = found[name].clone();
        }
    }
}
