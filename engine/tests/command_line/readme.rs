//! Compares the README's sample of the demo's funnel with a real one. `engine/tests/manual/` runs
//! its other commands.

use sluice_testkit::command::{sluice_command, succeed};

const README: &str = include_str!("../../../README.md");

#[test]
fn the_demo_prints_the_funnel_that_the_readme_shows() {
    let text = succeed(sluice_command().args("demo --nodes 1 --stock 5 --buyers 200".split(' ')));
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
