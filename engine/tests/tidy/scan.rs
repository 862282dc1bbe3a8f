//! A minimal scanner for Rust sources. It separates code from comments and literals, and finds
//! functions.
//!
//! Deliberately not here: a parser. All sources are formatted by rustfmt, so braces are balanced
//! and `fn` is always a keyword.

use std::collections::BTreeMap;
use std::sync::Mutex;

/// Attributes that mark code as test-only start with one of these strings.
const TEST_ONLY: [&str; 2] = ["#[cfg(test)]", "#[cfg(all(test,"];

/// A function in a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Function<'a> {
    pub(crate) name: String,
    /// Lines from its `fn` to its closing brace.
    pub(crate) lines: usize,
    /// The text between its braces.
    pub(crate) body: &'a str,
}

/// Replaces comments, strings and character literals by spaces. Line breaks stay in place.
pub(crate) fn code_only(text: &str) -> String {
    // A dozen tests ask for each source file, and scanning is most of their work.
    static SCANNED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let mut scanned = SCANNED.lock().expect("the scanner does not panic");
    scanned.entry(text.to_owned()).or_insert_with(|| scan_code(text)).clone()
}

fn scan_code(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let skipped = comment(rest)
            .or_else(|| raw_string(rest))
            .or_else(|| string(rest))
            .or_else(|| character(rest));
        match skipped {
            Some(len) => {
                code.extend(rest[..len].chars().map(|c| if c == '\n' { '\n' } else { ' ' }));
                rest = &rest[len..];
            }
            None => {
                // An identifier is copied as a whole. Otherwise the `r` in `for"` or the `b` in
                // `rob'` would start a literal.
                let name = rest.len() - rest.trim_start_matches(is_name).len();
                let len = name.max(first.len_utf8());
                code.push_str(&rest[..len]);
                rest = &rest[len..];
            }
        }
    }
    code
}

fn is_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn comment(rest: &str) -> Option<usize> {
    if rest.starts_with("//") {
        return Some(rest.find('\n').unwrap_or(rest.len()));
    }
    if !rest.starts_with("/*") {
        return None;
    }
    let (mut depth, mut at) = (0, 0);
    while at < rest.len() {
        if rest[at..].starts_with("/*") {
            (depth, at) = (depth + 1, at + 2);
        } else if rest[at..].starts_with("*/") {
            (depth, at) = (depth - 1, at + 2);
            if depth == 0 {
                return Some(at);
            }
        } else {
            at += rest[at..].chars().next().map_or(1, char::len_utf8);
        }
    }
    Some(rest.len())
}

fn raw_string(rest: &str) -> Option<usize> {
    let prefix = ["r", "br", "cr"].into_iter().find(|prefix| {
        rest.strip_prefix(prefix)
            .is_some_and(|after| after.trim_start_matches('#').starts_with('"'))
    })?;
    let after = &rest[prefix.len()..];
    let hashes = after.len() - after.trim_start_matches('#').len();
    let open = prefix.len() + hashes + 1;
    let close = format!("\"{}", "#".repeat(hashes));
    Some(rest[open..].find(&close).map_or(rest.len(), |at| open + at + close.len()))
}

fn string(rest: &str) -> Option<usize> {
    let open = ["\"", "b\"", "c\""].into_iter().find(|open| rest.starts_with(open))?.len();
    let mut escaped = false;
    for (at, c) in rest[open..].char_indices() {
        match c {
            '"' if !escaped => return Some(open + at + 1),
            '\\' => escaped = !escaped,
            _ => escaped = false,
        }
    }
    Some(rest.len())
}

/// Length of a character literal at the start of the text. A lifetime is not a literal.
fn character(rest: &str) -> Option<usize> {
    let open = ["'", "b'"].into_iter().find(|open| rest.starts_with(open))?.len();
    let mut after = rest[open..].char_indices();
    let (_, first) = after.next()?;
    let close = if first == '\\' {
        // The character after the backslash belongs to the escape sequence, even if it is a quote.
        after.next()?;
        after.find(|(_, c)| *c == '\'')?.0
    } else {
        after.next().filter(|(_, c)| *c == '\'')?.0
    };
    Some(open + close + 1)
}

/// The functions with a body, in the order of their closing braces. The text must have been
/// processed by [`code_only`].
pub(crate) fn functions(code: &str) -> Vec<Function<'_>> {
    let mut found = Vec::new();
    // Functions whose body is open: name, first line, offset of the body, and the depth of braces
    // around the function.
    let mut open: Vec<(String, usize, usize, usize)> = Vec::new();
    // A function whose body has not started yet: name, line, and the depth of brackets.
    let mut head: Option<(String, usize, usize)> = None;
    let (mut line, mut braces, mut brackets) = (1, 0, 0);
    let mut rest = code;
    while let Some(first) = rest.chars().next() {
        let word_len = rest.len() - rest.trim_start_matches(is_name).len();
        if word_len > 0 {
            let (word, after) = rest.split_at(word_len);
            let name: String = after.trim_start().chars().take_while(|c| is_name(*c)).collect();
            // `fn(u8)` is a type, not a function.
            if word == "fn" && !name.is_empty() {
                head = Some((name, line, brackets));
            }
            rest = after;
            continue;
        }
        let offset = code.len() - rest.len();
        match first {
            '\n' => line += 1,
            '(' | '[' => brackets += 1,
            ')' | ']' => brackets -= 1,
            // A declaration without a body. A semicolon inside brackets, as in `[u8; 4]`, does not
            // end the signature.
            ';' if head.as_ref().is_some_and(|(_, _, depth)| *depth == brackets) => head = None,
            '{' => {
                if let Some((name, start, _)) = head.take_if(|(_, _, depth)| *depth == brackets) {
                    open.push((name, start, offset + 1, braces));
                }
                braces += 1;
            }
            '}' => {
                braces -= 1;
                if let Some((name, start, from, _)) = open.pop_if(|(.., depth)| *depth == braces) {
                    let body = &code[from..offset];
                    found.push(Function { name, lines: line - start + 1, body });
                }
            }
            _ => {}
        }
        rest = &rest[first.len_utf8()..];
    }
    found
}

/// Removes the bodies of test modules. Line breaks stay in place.
pub(crate) fn without_test_modules(code: &str) -> String {
    let mut kept = String::with_capacity(code.len());
    let mut rest = code;
    while let Some(at) = TEST_ONLY.iter().filter_map(|attribute| rest.find(attribute)).min() {
        // The body of `mod tests;` is in another file.
        let Some(open) = rest[at..].find(['{', ';']).map(|open| at + open) else { break };
        let mut depth = 0_usize;
        let close = rest[open..].find(|c| {
            match c {
                '{' => depth += 1,
                '}' => depth -= 1,
                _ => {}
            }
            depth == 0
        });
        let end = close.map_or(rest.len(), |close| open + close);
        kept.push_str(&rest[..at]);
        kept.extend(rest[at..end].chars().filter(|c| *c == '\n'));
        rest = &rest[end..];
    }
    kept.push_str(rest);
    kept
}

#[test]
fn comments_and_literals_are_not_code() {
    let text = "let a = \"{ // \\\" }\"; // }\nlet b = '{'; \
                let c: &'a str = r#\"}\"}\"#; /* { /* { */ */ '\\''; b'}'";
    let code = code_only(text);
    assert!(!code.contains(['{', '}']), "{code}");
    assert!(code.contains("&'a str"), "a lifetime is not a literal: {code}");
    assert_eq!(code.lines().count(), 2);
}

#[test]
fn functions_are_measured_from_head_to_brace() {
    let code = "trait T { fn declared(&self) -> [u8; 4]; }\n\
                fn outer(f: fn(u8)) {\n    call(|| { fn inner() {} });\n    { }\n}\n";
    let found: Vec<_> =
        functions(code).into_iter().map(|function| (function.name, function.lines)).collect();
    assert_eq!(found, [("inner".to_owned(), 1), ("outer".to_owned(), 4)]);
}

#[test]
fn test_modules_are_left_out() {
    let code = "a();\n#[cfg(test)]\nmod tests {\n    fn x() { b() }\n}\nc();\n\
                #[cfg(test)]\nmod elsewhere;\nfn real() { d() }\n#[cfg(all(test, unix))] mod t { e() }";
    let kept = without_test_modules(code);
    assert!(["a()", "c()", "d()"].iter().all(|call| kept.contains(call)), "{kept}");
    assert!(["b()", "e()"].iter().all(|call| !kept.contains(call)), "{kept}");
    assert_eq!(
        kept.lines().position(|line| line.contains("c()")),
        Some(5),
        "line breaks stay in place"
    );
}
