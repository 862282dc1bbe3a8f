//! Checks that the manual describes today's product, and teaches one way for each job.

use std::fs;

use super::{files, root, tidy};

/// The pages that compare releases, and so may name them.
const PAGES_WITH_RELEASES: [&str; 4] = [
    "docs/CHANGELOG.md",
    "docs/internals/performance.md",
    "docs/reference/compatibility.md",
    "docs/reference/older-data.md",
];

/// A guide uses the file of a drop and the settling of a payment instead.
const OLDER_COMMANDS: [&str; 2] = ["sluice confirm", "sluice product put"];

fn pages_in(places: &[&str]) -> Vec<(String, String)> {
    let mut pages = files(&["md"]);
    pages.retain(|path, _| places.iter().any(|place| path.starts_with(place)));
    assert!(!pages.is_empty(), "{places:?} has no pages");
    pages.into_iter().collect()
}

#[test]
fn only_the_pages_that_compare_releases_name_their_commits() {
    let folders = fs::read_dir(root().join("engine/tests/releases/data")).unwrap();
    let names = folders.map(|folder| folder.unwrap().file_name().into_string().unwrap());
    let commits: Vec<_> = names.filter(|name| u64::from_str_radix(name, 16).is_ok()).collect();
    assert!(!commits.is_empty());

    let mut complaints = Vec::new();
    for (path, text) in pages_in(&["README.md", "docs/"]) {
        let named = commits.iter().filter(|commit| text.contains(commit.as_str()));
        if !PAGES_WITH_RELEASES.contains(&path.as_str()) {
            complaints.extend(named.map(|commit| format!("{path}: names the commit {commit}")));
        }
    }
    tidy(&complaints);
}

#[test]
fn no_guide_teaches_an_older_command() {
    let guides = ["README.md", "docs/start/", "docs/concepts/", "docs/guides/", "docs/operate/"];
    let mut complaints = Vec::new();
    for (path, text) in pages_in(&guides) {
        let taught = OLDER_COMMANDS.iter().filter(|it| text.contains(**it));
        complaints.extend(taught.map(|command| format!("{path}: teaches `{command}`")));
    }
    tidy(&complaints);
}

#[test]
fn each_task_of_an_operator_has_a_transcript() {
    let pages = pages_in(&["docs/operate/"]).into_iter();
    let without = pages.filter(|(_, text)| !text.contains("```console"));
    tidy(&without.map(|(path, _)| format!("{path}: has no `console` block")).collect::<Vec<_>>());
}
