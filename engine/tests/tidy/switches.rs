//! Checks the switches of the bug bank. Each is one line of its own, so a reader can skip it, and
//! the plain rule remains if it is deleted.

use super::scan::code_only;
use super::{files, tidy};

/// The file that lists the mutants and defines their switch.
const LIST_FILE: &str = "engine/node/ledger/src/vocabulary/fault.rs";

/// How a switch begins.
const SWITCH: &str = "mutant!";

/// Maximum columns of a switch. rustfmt does not format these lines, so it does not limit them.
const SWITCH_COLUMNS_MAX: usize = 100;

#[test]
fn each_switch_is_one_line_of_its_own() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]).iter().filter(|(path, _)| *path != LIST_FILE) {
        complaints.extend(misplaced_switches(text).iter().map(|what| format!("{path}:{what}")));
    }
    tidy(&complaints);
}

#[test]
fn each_mutant_has_a_switch() {
    let sources = files(&["rs"]);
    let code: String = sources.values().map(|text| code_only(text)).collect();
    let list = code_only(&sources[LIST_FILE]);
    let (_, list) = list.split_once("\nmutants! {").expect("the file has a list of mutants");
    let (list, _) = list.split_once('}').expect("the list ends");
    let names: Vec<_> = list.lines().filter_map(|line| line.split_whitespace().next()).collect();
    assert!(names.len() > 10, "the format of the list may have changed: {names:?}");
    let unused = names.iter().filter(|name| !code.contains(&format!("{SWITCH}({name} ")));
    tidy(&unused.map(|name| format!("{LIST_FILE}: {name} has no switch")).collect::<Vec<_>>());
}

#[test]
fn a_switch_that_shapes_its_rule_is_found() {
    let rule = "fn rule() {\n    mutant!(Name if f(x) => let y = \"a;b\");\n    work(y);\n}";
    assert_eq!(misplaced_switches(rule), Vec::<String>::new());
    let too_long = format!("mutant!(Name => {}());", "a".repeat(SWITCH_COLUMNS_MAX));
    for wrong in [
        "if is_late && !fault::is_on(Mutant::Name) {}",
        "let x = 1; mutant!(Name => return);",
        "mutant!(Name => return); work();",
        "mutant!(Name =>\n    return);",
        "mutant!(Name => { work() });",
        "if is_late {\n    mutant!(Name => return);\n}",
        &too_long,
    ] {
        assert_eq!(misplaced_switches(wrong).len(), 1, "{wrong}");
    }
}

/// Returns a complaint for each wrong switch in a file, after the number of its line.
fn misplaced_switches(text: &str) -> Vec<String> {
    let code = code_only(text);
    let lines: Vec<&str> = code.lines().collect();
    let numbered = |at| Some(format!("{}: {}", at + 1, complaint(&lines, at)?));
    (0..lines.len()).filter_map(numbered).collect()
}

fn complaint(lines: &[&str], at: usize) -> Option<&'static str> {
    let line = lines[at].trim();
    let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
    if words.any(|word| word == "Mutant") {
        return Some("only a switch may ask whether a mutant is on");
    }
    if !line.contains(SWITCH) {
        return None;
    }
    let inside = line.strip_prefix(SWITCH).and_then(|rest| rest.strip_suffix(");"));
    if inside.is_none_or(|inside| inside.contains([';', '{'])) {
        return Some("a switch must be one line of its own, with one statement and no block");
    }
    if lines[at].chars().count() > SWITCH_COLUMNS_MAX {
        return Some("the switch is too long");
    }
    let opens_block = lines[..at].last().is_some_and(|before| before.ends_with('{'));
    let closes_block = lines.get(at + 1).is_some_and(|after| after.trim().starts_with('}'));
    if opens_block && closes_block {
        return Some("this block exists only for a switch; write `Name if condition =>`");
    }
    None
}
