//! The console shares its messages with the command line. Their advice often names a flag or a
//! command, which is useless on a page.

use sluice_drop::Doubt;

/// Leaves out each sentence, or its end after a colon, that names a flag or a command.
pub(crate) fn without_commands(text: &str) -> String {
    let mut kept = Vec::new();
    for sentence in text.split_inclusive(". ") {
        let sentence = sentence.trim_end();
        let Some(at) = position_of_command(sentence) else {
            kept.push(sentence.to_owned());
            continue;
        };
        match sentence[..at].rsplit_once(": ") {
            Some((cause, _)) => kept.push(format!("{cause}.")),
            None if kept.is_empty() => kept.push(sentence.to_owned()),
            None => {}
        }
    }
    kept.join(" ")
}

/// Writes the keys of a file, such as `closes` and `keep_back`, as words of the editor.
pub(crate) fn without_keys(text: &str) -> String {
    let word = |(nth, part): (usize, &str)| match part {
        _ if nth % 2 == 0 => part.to_owned(),
        "opens" => "the start".to_owned(),
        "closes" => "the end".to_owned(),
        _ if part.bytes().all(|it| it.is_ascii_lowercase() || it == b'_') => part.replace('_', " "),
        _ => format!("`{part}`"),
    };
    match text.matches('`').count() % 2 {
        0 => text.split('`').enumerate().map(word).collect(),
        _ => text.to_owned(),
    }
}

/// Doubts as a page shows them. Each gets a box, which the person must tick.
pub(crate) fn shown_doubts(doubts: Vec<Doubt>) -> Vec<Doubt> {
    doubts.into_iter().map(|it| Doubt { text: without_commands(&it.text), ..it }).collect()
}

/// Quoted texts come from a file, and can contain anything.
fn position_of_command(sentence: &str) -> Option<usize> {
    let is_about_file = sentence.contains("the file") || sentence.contains("its file");
    let mut is_quoted = false;
    sentence.char_indices().find_map(|(at, letter)| {
        is_quoted ^= letter == '"';
        let is_command = [" --", "`--", "`sluice "].iter().any(|it| sentence[at..].starts_with(it));
        let is_key = is_about_file && letter == '`';
        ((is_command || is_key) && !is_quoted).then_some(at)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_stays_and_the_command_goes() {
        for (text, shown) in [
            ("It has no stock. Add units with `sluice product restock`.", "It has no stock."),
            ("Users can buy. To prevent this, add --prune.", "Users can buy."),
            ("It is slow. Set `hold` in the file.", "It is slow."),
            ("several sheets have stock: choose one with --sheet: a", "several sheets have stock."),
            (
                "It is wrong. \"a --b\" is no count: correct it",
                "It is wrong. \"a --b\" is no count: correct it",
            ),
            ("name one of its sheets with --sheet", "name one of its sheets with --sheet"),
        ] {
            assert_eq!(without_commands(text), shown);
        }
    }

    #[test]
    fn a_key_becomes_words() {
        let shown = without_keys("`keep_back` needs `closes`, not `A_1`");
        assert_eq!(shown, "keep back needs the end, not `A_1`");
    }
}
