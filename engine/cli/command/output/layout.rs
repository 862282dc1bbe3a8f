//! Breaks lines at 80 columns, and aligns the columns of tables.
//!
//! A command between backticks is not broken, so that it can be copied from the terminal. Words
//! that are longer than a line, such as paths, are not broken either.
//!
//! Deliberately not here: the content of the output, and the help texts, which clap formats.

use std::fmt::Write;

use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// The maximum width of the output, in columns. It is the usual width of a terminal.
pub(crate) const WIDTH: usize = 80;

/// Spaces between two columns of a table. This is also the extra indentation after a line break.
const GAP: usize = 2;

/// Separates words without allowing a line break.
const NO_BREAK_SPACE: char = '\u{a0}';

/// Breaks each line that is too long. The next line is indented by two more columns than the first.
pub(crate) fn wrap(text: &str) -> String {
    let lines = text.split('\n').map(|line| {
        let indent = line.len() - line.trim_start_matches(' ').len();
        wrap_after(&line[..indent], &line[indent..], indent + GAP)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Writes `text` after `start`, and breaks it at the width of the output. Further lines are
/// indented by `indent` columns.
pub(crate) fn wrap_after(start: &str, text: &str, indent: usize) -> String {
    let whole = format!("{start}{text}");
    if columns(&whole) <= WIDTH {
        return whole;
    }
    let indent = " ".repeat(indent);
    let options = options(WIDTH).initial_indent(start).subsequent_indent(&indent);
    textwrap::fill(&protect_commands(text), options).replace(NO_BREAK_SPACE, " ")
}

/// Replaces the spaces between backticks with no-break spaces, so that no line ends within a
/// command.
fn protect_commands(text: &str) -> String {
    if !text.matches('`').count().is_multiple_of(2) {
        return text.to_owned();
    }
    // The parts with an odd index are between two backticks.
    let glue = |(index, part): (usize, &str)| match index % 2 {
        1 => part.replace(' ', &NO_BREAK_SPACE.to_string()),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(glue).collect::<Vec<_>>().join("`")
}

fn options<'a>(width: usize) -> Options<'a> {
    Options::new(width)
        .break_words(false)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit)
}

fn columns(text: &str) -> usize {
    text.chars().count()
}

/// A cell of a table.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TableCell {
    /// The text, without line breaks.
    pub(crate) text: String,
    /// Numbers are aligned to the right, and other texts to the left.
    pub(crate) is_number: bool,
}

/// Formats rows below a header. If the table is too wide, the words of the header are written below
/// each other. Returns `None` if the table is still too wide. The names of products do not count,
/// because a shop chooses their length.
pub(crate) fn table(head: &[String], rows: &[Vec<TableCell>]) -> Option<String> {
    let widest =
        |column: usize| rows.iter().map(|row| columns(&row[column].text)).max().unwrap_or(0);
    let has_names =
        |column: usize| head[column] == "product" && rows.iter().any(|row| !row[column].is_number);
    let names = (0..head.len()).find(|column| has_names(*column));
    let width_max = WIDTH + names.map_or(0, widest);
    let longest_word = |label: &String| label.split(' ').map(columns).max().unwrap_or(0);
    let fit = |label_width: &dyn Fn(&String) -> usize| {
        let widths =
            head.iter().enumerate().map(|(column, label)| label_width(label).max(widest(column)));
        let widths: Vec<usize> = widths.collect();
        let total = widths.iter().sum::<usize>() + GAP * widths.len().saturating_sub(1);
        (total <= width_max).then_some(widths)
    };
    let widths = fit(&|label| columns(label)).or_else(|| fit(&longest_word))?;
    let is_number = |column| Some(column) != names && rows.iter().any(|row| row[column].is_number);
    let is_number: Vec<bool> = (0..head.len()).map(is_number).collect();
    let mut text = String::new();
    let mut line = |cells: &[&str]| {
        let cells = cells.iter().zip(&widths).enumerate();
        let padded = cells.map(|(column, (cell, width))| {
            if is_number[column] { format!("{cell:>width$}") } else { format!("{cell:<width$}") }
        });
        let line = padded.collect::<Vec<_>>().join(&" ".repeat(GAP));
        writeln!(text, "{}", line.trim_end()).expect("writing to a string does not fail");
    };
    let labels =
        head.iter().zip(&widths).map(|(label, width)| textwrap::wrap(label, options(*width)));
    let labels: Vec<_> = labels.collect();
    let height = labels.iter().map(Vec::len).max().unwrap_or(0);
    for label_line in 0..height {
        // Labels are aligned at the bottom: a label with fewer lines starts with empty lines.
        let word = |label: &'_ Vec<std::borrow::Cow<'_, str>>| {
            (label_line + label.len())
                .checked_sub(height)
                .map_or(String::new(), |index| label[index].to_string())
        };
        let words: Vec<String> = labels.iter().map(word).collect();
        line(&words.iter().map(String::as_str).collect::<Vec<_>>());
    }
    for row in rows {
        line(&row.iter().map(|cell| cell.text.as_str()).collect::<Vec<_>>());
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> TableCell {
        TableCell { text: text.to_owned(), is_number: true }
    }

    fn word(text: &str) -> TableCell {
        TableCell { text: text.to_owned(), is_number: false }
    }

    #[test]
    fn long_lines_are_broken_between_words() {
        let text = format!("  {}end", "word ".repeat(20));
        let wrapped = wrap(&text);
        let lines: Vec<&str> = wrapped.lines().collect();
        assert_eq!(lines.len(), 2, "{wrapped}");
        assert!(lines.iter().all(|line| columns(line) <= WIDTH), "{wrapped}");
        assert!(lines[0].starts_with("  word") && lines[1].starts_with("    word"), "{wrapped}");
        assert_eq!(wrap("short  text\n\n  with lines"), "short  text\n\n  with lines");
    }

    #[test]
    fn commands_and_long_words_stay_whole() {
        let command = "`sluice group seek orders --to 0 --yes`";
        let wrapped = wrap(&format!("{}run {command} and start again", "word ".repeat(12)));
        assert!(wrapped.lines().any(|line| line.contains(command)), "{wrapped}");
        let path = format!("/{}", "directory/".repeat(12));
        assert!(wrap(&format!("cannot open {path}")).lines().any(|line| line.trim() == path));
    }

    #[test]
    fn numbers_are_aligned_to_the_right_and_words_to_the_left() {
        let rows = [vec![number("7"), word("leader")], vec![number("12"), word("–")]];
        let text = table(&["node".to_owned(), "role".to_owned()], &rows);
        assert_eq!(text.unwrap(), "node  role\n   7  leader\n  12  –\n");
    }

    #[test]
    fn a_wide_table_wraps_its_header_and_is_rejected_if_still_too_wide() {
        let head: Vec<String> =
            ["group", "acknowledged per second", "oldest unacknowledged", "failed deliveries"]
                .map(str::to_owned)
                .to_vec();
        let row = |name: &str| vec![word(name), number("1"), number("2"), number("3")];
        let text = table(&head, &[row(&"g".repeat(20))]).unwrap();
        let lines = [
            "                      acknowledged          oldest      failed",
            "group                   per second  unacknowledged  deliveries",
            "gggggggggggggggggggg             1               2           3",
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), lines);
        assert_eq!(table(&head, &[row(&"g".repeat(60))]), None);
    }
}
