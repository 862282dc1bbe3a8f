//! Checks that no `match` forgets an outcome.
//!
//! The outcomes are `#[non_exhaustive]`, so the compiler demands a wildcard in other crates. The
//! lint of clippy for this sees no outcome inside a `Result` or a tuple, and covers every enum.

use std::collections::BTreeMap;

use super::scan::{code_only, without_test_modules};
use super::{files, is_test, tidy};

/// Files with one `match` whose wildcard is right for every outcome, and the reason.
const OPEN_MATCHES: &[(&str, &str)] = &[
    ("engine/node/ports/src/command/lines.rs", "the wildcard returns the report"),
    ("engine/node/ports/src/wish_cache.rs", "other outcomes are not cached"),
    ("engine/staff/support/src/obstacle.rs", "other outcomes keep their general advice"),
];

/// The variants of each enum.
type OutcomeVariants<'a> = BTreeMap<&'a str, Vec<&'a str>>;

#[test]
fn a_match_that_names_two_outcomes_names_all() {
    let sources = files(&["rs"]);
    let tables = sources.iter().filter(|(path, _)| path.starts_with("protocol/src/outcome/"));
    let outcomes: OutcomeVariants<'_> = tables.flat_map(|(_, text)| declared(text)).collect();
    let mut complaints = Vec::new();
    // Only tests use the harness, so it may have wildcards too.
    let is_exempt =
        |path: &str| is_test(path) || path.starts_with("engine/checks/testkit/src/harness/");
    for (path, text) in sources.iter().filter(|(path, _)| !is_exempt(path)) {
        let found = forgotten(&without_test_modules(&code_only(text)), &outcomes);
        match (OPEN_MATCHES.iter().any(|(file, _)| file == path), found.len()) {
            (true, 0) => complaints.push(format!("{path}: remove it from OPEN_MATCHES")),
            (true, 1) => {}
            _ => complaints.extend(found.iter().map(|what| format!("{path}:{what}"))),
        }
    }
    tidy(&complaints);
}

#[test]
fn only_a_pattern_counts_as_a_decision() {
    let outcomes = declared("\noutcomes! {\n    O {\n        A {}\n        B {}\n    }\n}");
    let check = |arms: &str| forgotten(&format!("match x {{ {arms} _ => 0 }}"), &outcomes);
    let two = "Ok(O::A { .. }) => { O::Invalid(i) }\n(O::B { .. }, _) => O::Invalid(i),";
    assert_eq!(check(two), ["1: decide about O::{Invalid}"]);
    assert!(check("O::A { .. }\n| O::B { .. } if y => 1, O::Invalid(_) => 2,").is_empty());
    assert!(check("O::A { .. } => O::B {},").is_empty());
    assert_eq!(forgotten("use O::*;", &outcomes).len(), 1);
}

fn declared(text: &str) -> OutcomeVariants<'_> {
    let (mut outcomes, mut name) = (OutcomeVariants::new(), "");
    let tables = text.split("\noutcomes! {").skip(1);
    for line in tables.flat_map(|table| table.lines().take_while(|line| *line != "}")) {
        let Some((word, _)) = line.trim_start().split_once(" {") else { continue };
        match line.len() - line.trim_start().len() {
            _ if !word.chars().all(char::is_alphanumeric) => {}
            4 => name = word,
            _ => outcomes.entry(name).or_insert_with(|| vec!["Invalid"]).push(word),
        }
    }
    outcomes
}

/// A `match` that names one outcome only asks for this one, like `if let`.
fn forgotten(code: &str, outcomes: &OutcomeVariants<'_>) -> Vec<String> {
    let line = |at: usize| code[..=at].lines().count();
    let mut found = Vec::new();
    for (name, variants) in outcomes.iter().filter(|(name, _)| code.contains(**name)) {
        for import in ["::*", "::{", " as "] {
            let at = code.find(&format!("{name}{import}"));
            found.extend(at.map(|at| format!("{}: write {name}:: before a variant", line(at))));
        }
        for (at, patterns) in match_patterns(code) {
            let paths = patterns.split(|c: char| !c.is_alphanumeric() && c != ':');
            let named: Vec<_> = paths.map(|path| format!("::{path}")).collect();
            let mut missing = variants.clone();
            missing.retain(|variant| {
                let end = format!("::{name}::{variant}");
                !named.iter().any(|path| path.ends_with(&end))
            });
            if !missing.is_empty() && variants.len() - missing.len() > 1 {
                found.push(format!(
                    "{}: decide about {name}::{{{}}}",
                    line(at),
                    missing.join(", ")
                ));
            }
        }
    }
    found
}

/// The offset of each block with arms, and the patterns of these arms.
pub(crate) fn match_patterns(code: &str) -> BTreeMap<usize, String> {
    let mut found = BTreeMap::<usize, String>::new();
    // The offsets of each open bracket and of its current arm.
    let mut open = Vec::new();
    for (at, c) in code.char_indices() {
        match c {
            '{' | '(' | '[' => open.push((at, at)),
            '}' | ')' | ']' => _ = open.pop(),
            _ => {}
        }
        let Some((block, arm)) = open.last_mut() else { continue };
        let is_next = |text: &str| code[at + 1..].trim_start().starts_with(text);
        if c == ',' || c == '}' && !(is_next("|") || is_next("=>") || is_next("if ")) {
            *arm = at;
        } else if c == '=' && is_next(">") {
            found.entry(*block).or_default().push_str(&code[*arm..at]);
        }
    }
    found
}
