//! Unpacks the files that a release has written, and compares its reports with those of this build.
//!
//! The files of a release are in `data/<commit>/`. Deliberately not here: how they are recorded.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

/// The releases whose data has purchases with payments.
pub const WITH_PURCHASES: [&str; 2] = ["126ceb9d", "0cc466a9"];

/// The path of a recorded file, such as `path("71fa258f", "stopped.tar.gz")`.
pub fn path(release: &str, file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases/data").join(release).join(file)
}

/// The text of a recorded file.
pub fn read(release: &str, file: &str) -> String {
    let path = path(release, file);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Unpacks a recorded `.tar.gz` file into a new temporary directory.
pub fn unpack(release: &str, file: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xzf"]).arg(path(release, file)).arg("-C").arg(dir.path());
    let output = tar.output().expect("the program tar is installed");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    dir
}

/// Parses a text that has one JSON value in each line.
pub fn json_lines(text: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("not JSON: {line}"));
    text.lines().map(parse).collect()
}

/// Panics unless `found` has each field of `recorded` with the same value. At any depth, an object
/// may have additional fields, but an array must have the same length and order.
#[track_caller]
pub fn assert_subset(recorded: &Value, found: &Value, what: &str) {
    let differences = differences(recorded, found, "");
    assert!(differences.is_empty(), "{what}:\n  {}\nfound: {found}", differences.join("\n  "));
}

/// Whether [`assert_subset`] would pass.
pub fn is_subset(recorded: &Value, found: &Value) -> bool {
    differences(recorded, found, "").is_empty()
}

/// Describes each value of `recorded` that `found` lacks. `at` is the JSON pointer of both.
fn differences(recorded: &Value, found: &Value, at: &str) -> Vec<String> {
    match (recorded, found) {
        (Value::Object(recorded), Value::Object(found)) => {
            let compare = |(name, value)| match found.get(name) {
                Some(found) => differences(value, found, &format!("{at}/{name}")),
                None => vec![format!("{at}/{name} is missing, and was {value}")],
            };
            recorded.iter().flat_map(compare).collect()
        }
        (Value::Array(recorded), Value::Array(found)) if recorded.len() == found.len() => {
            let compare = |(nth, (value, found))| differences(value, found, &format!("{at}/{nth}"));
            recorded.iter().zip(found).enumerate().flat_map(compare).collect()
        }
        _ if recorded == found => Vec::new(),
        _ => vec![format!("{at} is {found}, and was {recorded}")],
    }
}

#[test]
fn only_additional_fields_are_no_difference() {
    let recorded = serde_json::json!({ "a": [{ "b": 1, "c": null }] });
    for (found, expected) in [
        (r#"{"a":[{"b":1,"c":null,"d":2}],"e":3}"#, None),
        (r#"{"a":[{"b":2,"c":null}]}"#, Some("/a/0/b is 2, and was 1")),
        (r#"{"a":[{"b":1}]}"#, Some("/a/0/c is missing, and was null")),
        (r#"{"a":[]}"#, Some(r#"/a is [], and was [{"b":1,"c":null}]"#)),
    ] {
        let found = serde_json::from_str(found).unwrap();
        assert_eq!(differences(&recorded, &found, ""), Vec::from_iter(expected));
    }
}

/// The events before a forgetting no longer have the texts of its user.
pub fn hide_forgotten(events: &mut [Value]) {
    let mut forgotten = Vec::new();
    for event in events.iter_mut().rev().filter_map(Value::as_object_mut) {
        forgotten.extend(event.get("forgotten_user").cloned());
        if event.get("user").is_some_and(|user| forgotten.contains(user)) {
            event.retain(|name, _| {
                !["user", "user_str", "note", "keys", "periods"].contains(&&**name)
            });
        }
    }
}

/// Makes the changes to a recorded answer that the changelog announces.
pub fn bring_up_to_date(value: &mut Value) {
    // Groups had five attempts by default.
    for (name, now) in [("attempts_max", json!(0)), ("max_attempts", json!("unlimited"))] {
        if let Some(attempts) = value.get_mut(name).filter(|it| **it == 5) {
            *attempts = now;
        }
    }
    if let Some(cancels_holds) = value.get_mut("cancels_holds") {
        *cancels_holds = json!(true);
    }
    // The time of an older cart is no longer shown.
    if let Some(fields) = value.as_object_mut() {
        fields.remove("sent_us");
    }
    // A settle said `sold` even if no unit was left.
    if let Some(line) = value.pointer_mut("/lines/0")
        && line["outcome"] == "sold"
        && line["returnable"] == 0
    {
        let state = json!(if line["cause"] == "payment_failed" { "failed" } else { "returned" });
        [line["outcome"], line["status"], line["ok"]] = [state.clone(), state, json!(false)];
        value["code"] = json!(1);
    }
    // An unlimited product had no free units, which looks like a sold-out one.
    if value.get("unlimited") == Some(&json!(true)) && value.get("free") == Some(&json!(0)) {
        let free = 1_u64 << 40;
        value["stock"] =
            json!(free + value["held"].as_u64().unwrap() + value["sold"].as_u64().unwrap());
        value["free"] = json!(free);
    }
    match value {
        Value::Array(items) => {
            hide_forgotten(items);
            items.iter_mut().for_each(bring_up_to_date);
        }
        Value::Object(fields) => fields.values_mut().for_each(bring_up_to_date),
        _ => {}
    }
}
