//! Checks that no message for people prints an answer with `Debug`, which shows Rust types and the
//! numbers behind names.

use super::{files, is_test, tidy};

/// The usual names of values that are neither a text nor a duration.
const NAMES: [&str; 7] =
    ["answer", "command", "difference", "items", "notice", "outcome", "refusal"];

/// Their messages are for the developers of Sluice.
const CHECKERS: [&str; 5] =
    ["bench/", "engine/common/sale-audit/", "engine/checks/", "engine/shop/src/crowd/", "fuzz/"];

/// These report a bug.
const BUG_MACROS: [&str; 3] = ["assert", "panic!", "unreachable!"];

#[test]
fn messages_print_no_answer_with_debug() {
    let forms_of = |name| [format!("{{{name}:?}}"), format!(" ?{name},"), format!("(?{name},")];
    let forms = NAMES.map(forms_of).concat();
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || CHECKERS.iter().any(|folder| path.starts_with(folder)) {
            continue;
        }
        let code = text.split("#[cfg(test)]").next().unwrap_or_default();
        let lines = code.lines().map(str::trim).filter(|line| !line.starts_with("//"));
        for line in lines.filter(|line| !BUG_MACROS.iter().any(|name| line.contains(name))) {
            if line.contains('?') && forms.iter().any(|form| line.contains(form)) {
                complaints.push(format!("{path}: print its explanation instead: {line}"));
            }
        }
    }
    tidy(&complaints);
}
