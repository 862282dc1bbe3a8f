//! Checks that product code does not pack unrelated bindings into a tuple to save lines.

use super::scan::{code_only, without_test_modules};
use super::{files, is_test, tidy};

/// Code that measures or checks the product, and is not part of it.
const NOT_PRODUCT: &[&str] = &["bench/", "engine/checks/"];

#[test]
fn each_binding_has_its_own_let() {
    let mut complaints = Vec::new();
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || NOT_PRODUCT.iter().any(|folder| path.starts_with(folder)) {
            continue;
        }
        for line in packed_bindings(&without_test_modules(&code_only(&text))) {
            complaints.push(format!("{path}:{line}: write one `let` for each value of the tuple"));
        }
    }
    tidy(&complaints);
}

#[test]
fn only_a_tuple_that_is_built_to_be_taken_apart_is_packed() {
    assert_eq!(packed_bindings("x();\nlet (a, mut b) =\n(f(1, 2), [3, 4]);"), [2]);
    for allowed in [
        "let (a, b) = pair();",
        "let (a, b) = (x, y).into();",
        "let (a, b) = (x.pair());",
        "let (Some(a), Some(b)) = (x, y) else { return };",
        "if let (Some(a), 1) = (x, y) { z(); }",
    ] {
        assert!(packed_bindings(allowed).is_empty(), "{allowed}");
    }
}

/// The lines of the statements that have the form `let (a, b) = (x, y);`.
fn packed_bindings(code: &str) -> Vec<usize> {
    let packed =
        code.match_indices("let (").filter(|(at, _)| is_packed(&code[at + "let ".len()..]));
    packed.map(|(at, _)| code[..=at].lines().count()).collect()
}

fn is_packed(statement: &str) -> bool {
    let Some(rest) = skip_tuple(statement) else { return false };
    let Some(value) = rest.trim_start().strip_prefix('=') else { return false };
    skip_tuple(value.trim_start()).is_some_and(|rest| rest.starts_with(';'))
}

/// The text after a tuple. `None` if the text does not start with one.
fn skip_tuple(text: &str) -> Option<&str> {
    let inside = text.strip_prefix('(')?;
    let mut depth = 0;
    let mut has_comma = false;
    for (at, c) in inside.char_indices() {
        match c {
            ')' if depth == 0 => return has_comma.then_some(&inside[at + 1..]),
            ',' if depth == 0 => has_comma = true,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    None
}
