//! Lists as people type them and as spreadsheets save them.
//!
//! Without a header, each line has its own separator: semicolons, commas, or else blanks. A `#`
//! starts a comment, unless it is part of a name such as `ann#1`.
//!
//! After a header, all lines have the separator of the header. If this is not a blank, they are
//! CSV, and a comment must have its own line.
//!
//! Deliberately not here: the meaning of the columns, and so which line is the header.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

use csv::{ReaderBuilder, StringRecord};
use sluice_text_file::trim;

use crate::error::quote;
use crate::no_name::{is_numbered_error, is_overflow, starts_with_error};
use crate::number::{has_exponent, is_digits};

/// The longest row in bytes. A longer one means that the input is not a list.
const ROW_LEN_MAX: usize = 4096;

/// A spreadsheet keeps this many digits of a number.
const SPREADSHEET_DIGITS: usize = 15;

/// One row with at least one cell that is not empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRow {
    /// The number of its first line, from 1.
    pub line: u64,
    /// The row as it was read, without its comment.
    pub text: String,
    /// Its cells without the empty ones at the end, or why it has none.
    pub cells: Result<Vec<String>, String>,
    /// The separator. It is `None` for blanks, which may also be inside a value.
    pub separator: Option<char>,
}

/// Reads the rows of a text that a [`crate::TextReader`] has converted.
#[derive(Debug)]
pub struct ListReader<R> {
    /// `None` after a row that was too long.
    input: Option<R>,
    lines: u64,
    has_header: bool,
    /// The separator of the header.
    separator: Option<char>,
    /// The parser for the last separator. It costs more to create than a row costs to parse.
    parser: Option<(char, csv::Reader<VecDeque<u8>>)>,
}

impl<R: BufRead> ListReader<R> {
    /// Starts at the first line.
    pub fn new(input: R) -> Self {
        Self { input: Some(input), lines: 0, has_header: false, separator: None, parser: None }
    }

    /// Reads the further rows with the separator of this one.
    pub fn set_header(&mut self, header: &ListRow) {
        self.separator = header.separator;
        self.has_header = true;
    }

    /// Returns the next row, or `None` at the end.
    ///
    /// # Errors
    /// The input cannot be read.
    pub fn next_row(&mut self) -> io::Result<Option<ListRow>> {
        let mut text = String::new();
        let mut line = self.lines + 1;
        loop {
            let has_line = self.append_line(&mut text)?;
            let mut row = self.split(line, trim_line(&text));
            match &row.cells {
                _ if text.len() > ROW_LEN_MAX => {
                    self.input = None;
                    row.cells = Err(format!("the line has more than {ROW_LEN_MAX} bytes"));
                }
                // In CSV, a cell in quotes may have several lines.
                Err(_) if has_line && self.separator.is_some() => continue,
                // Otherwise a stray quote would hide the rows up to the next quote.
                Ok(_)
                    if self.lines > line
                        && has_text_after_quote(trim_line(&text), self.separator) =>
                {
                    row.cells = Err("a quote is not closed".to_owned());
                }
                Ok(cells) if cells.is_empty() && !has_line => return Ok(None),
                Ok(cells) if cells.is_empty() => {
                    text = String::new();
                    line = self.lines + 1;
                    continue;
                }
                _ => {}
            }
            return Ok(Some(row));
        }
    }

    /// Returns whether there was another line. Invalid UTF-8 becomes U+FFFD, because it may be in a
    /// comment or in a column that nobody reads.
    fn append_line(&mut self, text: &mut String) -> io::Result<bool> {
        let (Some(input), mut bytes) = (&mut self.input, Vec::new()) else { return Ok(false) };
        input.take(ROW_LEN_MAX as u64 + 1).read_until(b'\n', &mut bytes)?;
        text.push_str(&String::from_utf8_lossy(&bytes));
        self.lines += 1;
        Ok(!bytes.is_empty())
    }

    fn split(&mut self, line: u64, whole: &str) -> ListRow {
        if is_digits(whole) || whole.starts_with('{') {
            let cells = Ok(vec![whole.to_owned()]);
            return ListRow { line, text: whole.to_owned(), cells, separator: self.separator };
        }
        let comment = outside_quotes(whole).find(|&(at, c)| {
            c == '#'
                && !starts_with_error(&whole[at..])
                && !self.is_in_overflow(whole, at)
                && !is_start_of_name(&whole[..at])
                && (self.separator.is_none() || trim(&whole[..at]).is_empty())
        });
        // Excel reads the separator from a line such as `sep=;`.
        let is_hint = whole.starts_with("sep=") && whole.len() <= "sep=;".len();
        let text = if is_hint { "" } else { comment.map_or(whole, |(at, _)| &whole[..at]) };
        let separator = self.separator.or_else(|| find_separator(text));
        let cells = match separator {
            Some(separator) => self.split_csv(text, separator),
            None => {
                let blank = |part: &str| part.replace(char::is_whitespace, " ");
                self.split_csv(&edit_outside_quotes(trim(text), blank), ' ')
            }
        };
        let cells = cells.ok_or_else(|| "a quote is not closed".to_owned()).map(|mut cells| {
            cells.retain(|cell| separator.is_some() || !cell.is_empty());
            while cells.pop_if(|cell| cell.is_empty()).is_some() {}
            cells
        });
        ListRow { line, text: trim(text).to_owned(), cells, separator }
    }

    /// Whether the `#` at this position is in a cell such as `####`. Without a header, a whole line
    /// of them is a comment.
    fn is_in_overflow(&self, line: &str, at: usize) -> bool {
        let separators = [',', ';', '|', '\t'];
        let start = line[..at].rfind(separators).map_or(0, |separator| separator + 1);
        let cell = trim(line[start..].split(separators).next().unwrap_or_default());
        is_overflow(cell) && (self.has_header || cell != trim(line))
    }

    /// Returns the cells of one row, or `None` if it ends inside quotes.
    fn split_csv(&mut self, text: &str, separator: char) -> Option<Vec<String>> {
        if !text.contains('"') {
            return Some(text.split(separator).map(|cell| trim(cell).to_owned()).collect());
        }
        self.parser.take_if(|(other, _)| *other != separator);
        let (_, parser) = self.parser.get_or_insert_with(|| {
            let mut builder = ReaderBuilder::new();
            builder.delimiter(separator as u8).has_headers(false).flexible(true);
            (separator, builder.from_reader(VecDeque::new()))
        });
        // The parser knows quotes only at the start of a cell.
        let is_padded = |part: &&str| part.ends_with(separator);
        let text = edit_outside_quotes(text, |part| {
            part.strip_suffix(' ').filter(is_padded).unwrap_or(part).to_owned()
        });
        // An empty cell follows, unless a quote that is not closed takes it in.
        parser.get_mut().extend(format!("{text}{separator}\n").bytes());
        let mut record = StringRecord::new();
        let is_read = parser.read_record(&mut record).is_ok();
        if !is_read || record.iter().next_back() != Some("") {
            self.parser = None;
            return None;
        }
        Some(record.iter().map(|cell| trim(cell).to_owned()).collect())
    }
}

/// Returns the value in a cell, without what spreadsheets add: `'7` and `="7"` keep a number from
/// being rounded, and `7.0` comes from a column with gaps.
///
/// # Errors
/// The cell has the error of a formula, such as `#N/A`.
pub fn cell_text(cell: &str) -> Result<&str, String> {
    if is_digits(cell) {
        return Ok(cell);
    }
    if is_overflow(cell) {
        let cell = quote(cell);
        return Err(format!(
            "{cell} hides a value: widen the column in the spreadsheet, and save it again"
        ));
    }
    if starts_with_error(cell) || is_numbered_error(cell) {
        let cell = quote(cell);
        return Err(format!("{cell} is an error of a spreadsheet: correct the cell, or delete it"));
    }
    if let Some(rest) = cell.strip_prefix("=\"")
        && let Some(formula) = rest.strip_suffix('"')
    {
        return Ok(formula);
    }
    if let Some(marked) = cell.strip_prefix('\'') {
        return Ok(marked.trim_end_matches('\''));
    }
    if let Some(whole) = cell.strip_suffix(".0")
        && whole.len() <= SPREADSHEET_DIGITS
        && is_digits(whole)
    {
        return Ok(whole);
    }
    Ok(cell)
}

/// Looks for ids that a spreadsheet or JavaScript has rounded, such as 8202450611648200000. If all
/// long ids look rounded, returns one of them, and n: intact ids look so in one of 2^n lists.
pub fn find_rounded_ids(ids: impl IntoIterator<Item = u64>) -> Option<(u64, u32)> {
    let mut example = None;
    let mut spreadsheet_bits = Some(0_u32);
    let mut float_bits = 0_u32;
    for id in ids.into_iter().filter(|id| *id >= 10_u64.pow(SPREADSHEET_DIGITS as u32)) {
        // Both programs print the shortest number that has the same floating-point value.
        if (id as f64).to_string() != id.to_string() {
            return None;
        }
        let lost_digits = id.ilog10() + 1 - SPREADSHEET_DIGITS as u32;
        let bits = spreadsheet_bits.filter(|_| id.is_multiple_of(10_u64.pow(lost_digits)));
        spreadsheet_bits = bits.map(|bits| bits.saturating_add(3 * lost_digits));
        float_bits =
            float_bits.saturating_add((id.ilog2() + 1).saturating_sub(f64::MANTISSA_DIGITS));
        example = example.max(Some(id));
    }
    example.map(|id| (id, float_bits.max(spreadsheet_bits.unwrap_or(0))))
}

/// Keeps the tabs at both ends, because they separate empty cells.
fn trim_line(line: &str) -> &str {
    line.trim_matches(['\n', ' ', '\u{feff}'])
}

/// Whether the text is one word, and no number with the marks of a spreadsheet.
fn is_start_of_name(text: &str) -> bool {
    !text.contains(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '|' | '"'))
        && trim(text).contains(|c: char| !c.is_ascii_digit() && !matches!(c, '\'' | '.'))
}

fn edit_outside_quotes(text: &str, edit: impl Fn(&str) -> String) -> String {
    let parts = text.split('"').enumerate();
    let parts = parts.map(|(nth, part)| if nth % 2 == 0 { edit(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("\"")
}

fn outside_quotes(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_inside = false;
    text.char_indices().filter(move |(_, c)| {
        is_inside ^= *c == '"';
        !is_inside
    })
}

/// Whether a quote ends a cell that has several lines, and the cell continues.
fn has_text_after_quote(row: &str, separator: Option<char>) -> bool {
    let mut has_lines = false;
    let mut parts = row.split('"').skip(1);
    while let (Some(inside), Some(after)) = (parts.next(), parts.next()) {
        has_lines |= inside.contains('\n');
        match after.trim_start_matches(' ').chars().next() {
            None => {}
            next if has_lines && next != separator => return true,
            _ => has_lines = false,
        }
    }
    false
}

fn find_separator(text: &str) -> Option<char> {
    let has = |separator: &char| outside_quotes(text).any(|(_, c)| c == *separator);
    if let Some(separator) = [';', ',', '|'].into_iter().find(has)
        && !has_exponent(trim(text))
    {
        return Some(separator);
    }
    // People also align columns with tabs. So they are separators only in a header, and around a
    // cell that is empty.
    let is_tab_separated = match trim(text).split('\t').collect::<Vec<_>>()[..] {
        [first, _, ..] if !first.contains(|c: char| c.is_ascii_digit()) => true,
        [_, "", last] => is_digits(last),
        _ => false,
    };
    is_tab_separated.then_some('\t')
}
