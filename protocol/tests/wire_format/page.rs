//! Reads the hexadecimal blocks and the tables of `docs/internals/protocol.md`, and the frames of
//! `example_session.md`, for the tests that compare these documents with the code.

use std::collections::BTreeMap;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/internals/protocol.md");
const SESSION: &str = include_str!("example_session.md");

/// The text of the document.
pub(crate) fn text() -> String {
    std::fs::read_to_string(PAGE).unwrap_or_else(|error| panic!("{PAGE}: {error}"))
}

/// The example frames, by name.
pub(crate) fn frames() -> BTreeMap<String, Vec<u8>> {
    blocks(SESSION, "hex")
}

/// The bytes of all named code blocks in this language, by name. Within a block, a comment starts
/// with `#` and ends with the line.
pub(crate) fn blocks(text: &str, language: &str) -> BTreeMap<String, Vec<u8>> {
    let start = format!("```{language} ");
    let mut blocks = BTreeMap::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let Some(name) = line.strip_prefix(&start) else { continue };
        let digits: String = lines
            .by_ref()
            .take_while(|line| !line.starts_with("```"))
            .map(|line| line.split('#').next().unwrap_or_default())
            .collect();
        let earlier = blocks.insert(name.trim().to_owned(), bytes_of(&digits));
        assert!(earlier.is_none(), "duplicate block `{language} {name}`");
    }
    blocks
}

/// The rows of the table whose first header cell is `title`. Each row is a list of trimmed cells
/// without back-quotes.
pub(crate) fn table(title: &str) -> Vec<Vec<String>> {
    let text = text();
    let cells = |line: &str| -> Vec<String> {
        line.trim_matches('|').split('|').map(|cell| cell.trim().replace('`', "")).collect()
    };
    let mut lines =
        text.lines().skip_while(|line| !line.starts_with('|') || cells(line)[0] != title);
    assert!(lines.next().is_some(), "docs/internals/protocol.md has no table `{title}`");
    lines.skip(1).take_while(|line| line.starts_with('|')).map(cells).collect()
}

/// Converts hexadecimal digits to bytes. White space is ignored.
pub(crate) fn bytes_of(digits: &str) -> Vec<u8> {
    let digits: Vec<u32> = digits
        .chars()
        .filter(|c| !c.is_whitespace())
        .map(|c| c.to_digit(16).unwrap_or_else(|| panic!("{c:?} is not a hexadecimal digit")))
        .collect();
    assert!(digits.len().is_multiple_of(2), "half a byte");
    digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect()
}

/// Converts bytes to hexadecimal digits, for error messages.
pub(crate) fn digits_of(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
