//! The rows and cells of a sheet. A cell has the text that a spreadsheet would save as CSV, and a
//! formula has its stored result. A number that is not whole and exact is a fault of its cell, and
//! so is a result that was never calculated.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::rc::Rc;

use sluice_input::trim;

use crate::archive::damaged;
use crate::layout::HEADER_ROWS_MAX;
use crate::number_format::CellFormat;
use crate::table::{COLUMNS_MAX, TableCell, TableRow, TableRows};
use crate::xml::{XmlCursor, XmlElement};

/// A spreadsheet keeps 15 digits of a number.
const EXACT_END: f64 = 1e15;

/// A longer text is no product and no count. Each cell may refer to the same text, so its length
/// must not determine the work for a cell.
const TEXT_LEN_MAX: usize = 4096;

const SPREADSHEET_ROWS_MAX: usize = 1 << 20;

/// Excel allows 255 characters in the code of a format.
const CODE_CHARS_MAX: usize = 255;

const DATE: &str = "is a date or a time: format the column as text, and enter the value again";

const NOT_CALCULATED: &str = "is a formula that was never calculated: open the file in a \
    spreadsheet, calculate all (Ctrl+Shift+F9 in LibreOffice), and save it";

/// How a cell shows a number.
#[derive(Clone, Debug)]
pub(super) enum NumberStyle {
    /// With at least this many digits, as the format `00000` shows `01234`.
    Digits(usize),
    /// With another format, which only applies to products.
    Custom(Rc<str>),
    Date,
}

impl NumberStyle {
    /// The formats that need no declaration (ECMA-376, part 1, 18.8.30).
    pub(super) fn built_in(id: u32) -> Self {
        match id {
            14..=22 | 27..=36 | 45..=47 | 50..=58 => Self::Date,
            _ => Self::Digits(0),
        }
    }

    pub(super) fn of_code(code: &str) -> Self {
        if code.bytes().all(|byte| byte == b'0') {
            return Self::Digits(code.len().min(u8::MAX.into()));
        }
        let mut chars = code.chars();
        while let Some(c) = chars.next() {
            match c.to_ascii_lowercase() {
                'd' | 'm' | 'y' | 'h' | 's' => return Self::Date,
                '"' => _ = chars.find(|c| *c == '"'),
                '[' => _ = chars.find(|c| *c == ']'),
                '\\' | '_' | '*' => _ = chars.next(),
                _ => {}
            }
        }
        if code.chars().count() > CODE_CHARS_MAX {
            Self::Digits(0)
        } else {
            Self::Custom(code.into())
        }
    }
}

/// What the cells of all sheets refer to.
pub(super) struct SharedValues {
    styles: Vec<NumberStyle>,
    strings: String,
    /// Where each string starts, and where the last one ends.
    bounds: Vec<usize>,
    has_stale_results: bool,
}

impl SharedValues {
    pub(super) fn new(styles: Vec<NumberStyle>, has_stale_results: bool) -> Self {
        Self { styles, strings: String::new(), bounds: vec![0], has_stale_results }
    }

    /// Returns the number of strings.
    pub(super) fn add_string(&mut self, text: &str) -> usize {
        self.strings.push_str(trim(text));
        self.bounds.push(self.strings.len());
        self.bounds.len() - 1
    }

    fn string(&self, index: &str) -> Option<&str> {
        let bounds = self.bounds.get(index.parse::<usize>().ok()?..)?;
        Some(&self.strings[*bounds.first()?..*bounds.get(1)?])
    }
}

pub(super) struct SheetRows<'a> {
    xml: &'a str,
    cursor: XmlCursor<'a>,
    shared: &'a SharedValues,
    last_row: u32,
    /// From 1.
    hidden_columns: Vec<RangeInclusive<usize>>,
    /// Whether a formula for several cells has occurred. Only the first of them has its text.
    has_array: bool,
}

impl<'a> TableRows<'a> for SheetRows<'a> {
    fn next_row(&mut self) -> Result<Option<TableRow<'a>>, String> {
        while let Some(row) = self.cursor.next_element(None)? {
            if row.is("col") && row.flag("hidden") == Some(true) {
                let [min, max] = ["min", "max"].map(|name| row.attribute(name)?.parse().ok());
                let has_room = self.hidden_columns.len() < COLUMNS_MAX;
                self.hidden_columns.extend(min.zip(max).filter(|_| has_room).map(|(a, b)| a..=b));
            }
            if !row.is("row") {
                continue;
            }
            let next = self.last_row.saturating_add(1);
            self.last_row = row.attribute("r").and_then(|it| it.parse().ok()).unwrap_or(next);
            let cells = self.read_cells(&row)?;
            if !cells.is_empty() {
                let number = self.last_row;
                let is_hidden = row.flag("hidden") == Some(true);
                return Ok(Some(TableRow { number, cells, width: None, is_hidden }));
            }
        }
        Ok(None)
    }

    /// A spreadsheet also saves empty rows that have a format, but only up to its own limit.
    fn has_more_rows_than(&self, max: usize) -> bool {
        self.xml.matches("</row>").nth(max.max(SPREADSHEET_ROWS_MAX) + HEADER_ROWS_MAX).is_some()
    }

    fn is_hidden(&self, column: usize) -> bool {
        self.hidden_columns.iter().any(|columns| columns.contains(&(column + 1)))
    }
}

impl<'a> SheetRows<'a> {
    pub(super) fn new(xml: &'a str, shared: &'a SharedValues) -> Self {
        let cursor = XmlCursor::new(xml);
        Self { xml, cursor, shared, last_row: 0, hidden_columns: Vec::new(), has_array: false }
    }

    fn read_cells(&mut self, row: &XmlElement<'_>) -> Result<Vec<(usize, TableCell<'a>)>, String> {
        let mut cells = Vec::new();
        let mut next = 0;
        while let Some(element) = self.cursor.next_element(Some(row))? {
            if !element.is("c") {
                continue;
            }
            let column = element.attribute("r").map_or(Some(next), |name| column_of(&name));
            let column = column.filter(|column| (next..COLUMNS_MAX).contains(column));
            let column = column.ok_or_else(|| damaged("a cell has a wrong place"))?;
            let mut cell = self.read_cell(&element, column)?;
            if cell.text.len() > TEXT_LEN_MAX {
                let start: String = cell.text.chars().take(64).collect();
                cell = faulty(start, "is too long: correct the cell");
            }
            cells.extend((!cell.text.is_empty()).then_some((column, cell)));
            next = column + 1;
        }
        Ok(cells)
    }

    fn read_cell(&mut self, cell: &XmlElement<'_>, column: usize) -> Result<TableCell<'a>, String> {
        let mut value = String::new();
        let mut formula = None;
        while let Some(child) = self.cursor.next_element(Some(cell))? {
            if child.is("v") {
                value = self.cursor.text(&child)?;
            } else if child.is("is") {
                value = read_string(&mut self.cursor, &child)?;
            } else if child.is("f") {
                self.has_array |= child.attribute("t").is_some_and(|kind| kind == "array");
                formula = Some(self.cursor.text(&child)?);
            }
        }
        let kind = cell.attribute("t").unwrap_or(Cow::Borrowed("n"));
        let value = trim(&value);
        let is_result = formula.is_some() || self.has_array && kind == "n" && value == "0";
        if is_result && self.shared.has_stale_results
            || formula.is_some() && value.is_empty() && kind != "str"
        {
            return Ok(faulty(format!("={}", formula.unwrap_or_default()), NOT_CALCULATED));
        }
        if let Some(formula) = formula.filter(|formula| is_column_sum(formula, column)) {
            return Ok(faulty(format!("={formula}"), "is the sum of other rows: delete the row"));
        }
        let style = cell.attribute("s").and_then(|index| index.parse::<usize>().ok());
        let style = self.shared.styles.get(style.unwrap_or(0)).unwrap_or(&NumberStyle::Digits(0));
        let format = match (style, &*kind) {
            (NumberStyle::Custom(code), "n") => Some(CellFormat::Number(code)),
            (NumberStyle::Custom(code), _) => Some(CellFormat::Text(code)),
            _ => None,
        };
        let cell = match (&*kind, value) {
            ("inlineStr", _) => plain(value.to_owned()),
            ("str", _) => plain(unescape_codes(value)),
            (_, "") => plain(""),
            ("s", _) => {
                plain(self.shared.string(value).ok_or_else(|| damaged("a missing string"))?)
            }
            ("b", _) => plain(if matches!(value, "0" | "false") { "FALSE" } else { "TRUE" }),
            ("d", _) => faulty(value.to_owned(), DATE),
            ("e", _) => faulty(
                value.to_owned(),
                "is an error of a spreadsheet: correct the cell, or delete the row",
            ),
            _ => number_cell(value, style)?,
        };
        Ok(TableCell { format, ..cell })
    }
}

/// Reads a string that may have several fonts. It leaves out the pronunciation of Japanese.
pub(super) fn read_string(
    cursor: &mut XmlCursor<'_>,
    string: &XmlElement<'_>,
) -> Result<String, String> {
    let mut text = String::new();
    while let Some(element) = cursor.next_element(Some(string))? {
        if element.is("t") {
            text += &cursor.text(&element)?;
        } else if element.is("rPh") {
            cursor.text(&element)?;
        }
    }
    Ok(unescape_codes(&text))
}

/// Replaces codes such as `_x000D_`, which stand for the characters that XML lacks.
fn unescape_codes(mut rest: &str) -> String {
    let mut text = String::with_capacity(rest.len());
    while let Some((before, after)) = rest.split_once("_x") {
        text.push_str(before);
        let digits = after.get(..5).and_then(|code| code.strip_suffix('_'));
        let digits = digits.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        match digits.and_then(|digits| char::from_u32(u32::from_str_radix(digits, 16).ok()?)) {
            Some(c) => {
                text.push(c);
                rest = &after[5..];
            }
            None => {
                text.push_str("_x");
                rest = after;
            }
        }
    }
    text + rest
}

fn number_cell<'a>(value: &str, style: &NumberStyle) -> Result<TableCell<'a>, String> {
    let number: f64 = value.parse().map_err(|_| damaged("a number has other characters"))?;
    // A formula leaves errors of rounding beyond the digits that a spreadsheet shows.
    let is_whole = (number - number.round()).abs() <= (number.abs() * 4.0 / EXACT_END).min(0.01);
    Ok(match *style {
        NumberStyle::Date => faulty(value.to_owned(), DATE),
        _ if !number.is_finite() || number.abs() >= EXACT_END => faulty(
            value.to_owned(),
            "has more digits than a spreadsheet keeps: format the column as text, and enter the \
             value again",
        ),
        _ if !is_whole => faulty(
            value.to_owned(),
            "is a fraction: write a count in whole units, and a product as text",
        ),
        NumberStyle::Digits(width) => plain(format!("{:0width$}", number.round() as i64)),
        NumberStyle::Custom(_) => plain((number.round() as i64).to_string()),
    })
}

/// Whether a formula adds up other cells of its own column, as `SUM(C2:C9)` does in column C.
fn is_column_sum(formula: &str, column: usize) -> bool {
    let formula = formula.replace('$', "");
    let range = formula.strip_prefix("SUM(").and_then(|rest| rest.split_once(':'));
    formula.starts_with("SUBTOTAL(")
        || range.is_some_and(|(first, last)| {
            !first.contains('!') && [first, last].map(column_of) == [Some(column); 2]
        })
}

/// The column of a name such as `AB12`, from 0.
fn column_of(name: &str) -> Option<usize> {
    let mut letters = name.bytes().take_while(u8::is_ascii_uppercase);
    let add = |sum: usize, letter| sum.checked_mul(26)?.checked_add(usize::from(letter - b'A') + 1);
    letters.try_fold(0, add)?.checked_sub(1)
}

fn plain<'a>(text: impl Into<Cow<'a, str>>) -> TableCell<'a> {
    TableCell { text: text.into(), fault: None, format: None }
}

fn faulty<'a>(text: impl Into<Cow<'a, str>>, fault: &'static str) -> TableCell<'a> {
    TableCell { text: text.into(), fault: Some(fault), format: None }
}
