//! Runs the commands of the README's first sale against a real server, and compares its sample of
//! the demo's funnel with a real one.
//!
//! The test expects that each command in the README is a line that starts with `sluice`, and that
//! comments start with `#`. Deliberately not here: all other outputs of the commands; see
//! `arguments` and `serve`.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use sluice_testkit::TestServer;

const README: &str = include_str!("../../../README.md");

/// Returns each command in the README, without the leading `sluice`, and the comment after it.
fn commands() -> Vec<(&'static str, &'static str)> {
    let lines = README.lines().filter_map(|line| line.strip_prefix("sluice "));
    lines.map(|line| line.split_once('#').unwrap_or((line, ""))).collect()
}

/// Runs a command and parses each line that it prints.
fn run(server: &TestServer, folder: &Path, arguments: &str) -> Vec<Value> {
    let output = Command::new(env!("CARGO_BIN_EXE_sluice"))
        .args(arguments.split_whitespace())
        .args(["--json", "--server", &server.url()])
        .current_dir(folder)
        .output()
        .expect("the binary has been built");
    let (out, err) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "sluice {arguments}\n{out}\n{err}");
    out.lines()
        .map(|line| serde_json::from_str(line).expect("--json prints JSON objects"))
        .collect()
}

#[test]
fn the_first_sale_in_the_readme_works() {
    let server = TestServer::start();
    let folder = tempfile::tempdir().unwrap();
    let file = README.split("```").find_map(|block| block.strip_prefix("toml")).unwrap();
    std::fs::write(folder.path().join("drop.toml"), file).unwrap();
    let commands = commands();
    let verbs: Vec<_> =
        commands.iter().filter_map(|(command, _)| command.split(' ').next()).collect();
    assert_eq!(verbs, ["apply", "sale", "reserve", "confirm", "product", "tail"]);

    for (command, comment) in commands {
        let lines = run(&server, folder.path(), command);
        if command.starts_with("tail") {
            let kinds: Vec<_> = lines.iter().filter_map(|line| line["kind"].as_str()).collect();
            assert!(kinds.ends_with(&["reserved", "confirmed"]), "{lines:?}");
            continue;
        }
        let result = &lines[0];
        assert_eq!(result["ok"], true, "{command}: {result}");
        // A comment such as "free 99, held 0" lists fields of the output.
        for (name, number) in comment.split(',').filter_map(|field| field.trim().split_once(' ')) {
            if let Ok(number) = number.parse::<u64>() {
                assert_eq!(result[name], number, "{command}: {result}");
            }
        }
    }
}

#[test]
fn the_demo_prints_the_funnel_that_the_readme_shows() {
    let output = Command::new(env!("CARGO_BIN_EXE_sluice"))
        .args(["demo", "--nodes", "1", "--stock", "5", "--buyers", "200"])
        .output()
        .expect("the binary has been built");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}\n{}", String::from_utf8_lossy(&output.stderr));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    let sample = funnel_names(README);
    assert_eq!(sample.last(), Some(&"      paid"));
    assert_eq!(funnel_names(&text), sample);
}

/// The lines of a funnel without their numbers. The demo prints the line "other bad ticket" only
/// in some runs, so it is left out.
fn funnel_names(text: &str) -> Vec<&str> {
    let lines = text.lines().skip_while(|line| !line.starts_with("  asked"));
    let lines = lines.take_while(|line| line.ends_with(|last: char| last.is_ascii_digit()));
    let names = lines.map(|line| line.trim_end_matches(|c: char| !c.is_alphabetic()));
    names.filter(|name| !name.contains("other bad ticket")).collect()
}
