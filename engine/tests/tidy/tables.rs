//! Recognises flat tables, to which the limit for the length of a function does not apply.
//!
//! A flat table is a function that consists of one `match` with short arms. A reader looks at one
//! arm at a time, so its length does no harm. If it were cut into parts, each part would need a
//! wildcard, and the compiler could no longer report a missing case.
//!
//! The check relies on the indentation of rustfmt.

/// Maximum lines of the body outside of the `match`, such as a few `let` statements before it.
const OTHER_LINES_MAX: usize = 10;

/// Maximum lines between the braces of one arm.
const ARM_LINES_MAX: usize = 15;

/// Whether a function is a flat table. `body` is the text between its braces, without comments and
/// literals.
pub(crate) fn is_flat_table(body: &str) -> bool {
    let lines: Vec<_> = body.lines().filter(|line| !line.trim().is_empty()).collect();
    let Some(margin) = lines.first().map(|line| indentation(line)) else { return false };
    let opens_match = |line: &&str| {
        let has_keyword = line.split([' ', '(']).any(|word| word == "match");
        indentation(line) == margin && has_keyword && line.ends_with('{')
    };
    let Some(start) = lines.iter().position(opens_match) else { return false };

    let rest = &lines[start + 1..];
    let len = rest.iter().take_while(|line| indentation(line) > margin).count();
    let arms = &rest[..len];
    let lines_of_match = arms.len() + 2;
    if lines.len() > lines_of_match + OTHER_LINES_MAX {
        return false;
    }
    let mut insides = arms.split(|line| indentation(line) == margin + 4);
    insides.all(|inside| inside.len() <= ARM_LINES_MAX)
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// A body with `lets` statements, and then a `match` whose last arm has `arm_lines` lines.
fn sample(lets: usize, arm_lines: usize) -> String {
    let lets = "    let a = 1;\n".repeat(lets);
    let short_arms = "        A => a(),\n".repeat(100);
    let steps = "            step();\n".repeat(arm_lines);
    format!("\n{lets}    match x {{\n{short_arms}        B => {{\n{steps}        }}\n    }}\n")
}

#[test]
fn a_match_with_short_arms_is_a_flat_table() {
    assert!(is_flat_table(&sample(0, 1)));
    assert!(is_flat_table(&sample(OTHER_LINES_MAX, ARM_LINES_MAX)));
    assert!(is_flat_table(&sample(0, 1).replace("match x", "Ok(match x")));
}

#[test]
fn a_long_arm_or_much_other_code_is_not_a_flat_table() {
    assert!(!is_flat_table(&sample(0, ARM_LINES_MAX + 1)));
    assert!(!is_flat_table(&sample(OTHER_LINES_MAX + 1, 1)));
    assert!(!is_flat_table(&sample(0, 1).repeat(2)), "two tables");
    assert!(!is_flat_table(&sample(0, 1).replace("match x", "if matches(x)")));
}
