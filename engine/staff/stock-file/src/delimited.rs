//! CSV and TSV, by RFC 4180. The header shows the separator.
//! The workspace's manifest says why the crate csv does not read them.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::io::{self, Read};

use sluice_input::{ENCODING_ADVICE, TextEncoding, TextReader, trim};

use crate::code_page::code_page_of;
use crate::layout::{HeaderSearch, TableLayout, find_header};
use crate::reader::read_records;
use crate::records::StockRecords;
use crate::stock::{StockFileError, StockOptions};
use crate::table::{COLUMNS_MAX, TableCell, TableGlance, TableRow, TableRows};
use crate::totals::name_of;

const SEPARATORS: [u8; 4] = *b",;\t|";

const UNKNOWN_ENCODING: &str = "is not UTF-8, and its code page is unclear: save the file as CSV \
    UTF-8, or name its encoding with --encoding, such as windows-1252 or gbk";

pub(crate) fn read_text(
    bytes: Vec<u8>,
    options: &StockOptions,
) -> Result<StockRecords, StockFileError> {
    let text = DelimitedText::new(bytes, options.encoding)?;
    match find_table(&text, options) {
        Ok((layout, mut rows)) => {
            Ok(with_guess(read_records(&mut rows, layout, options)?, text.code_page))
        }
        Err(cause) if text.is_unicode => Err(cause.into()),
        Err(cause) => {
            let advice = format!("If names are misspelt, {ENCODING_ADVICE}");
            Err(format!("{cause}. The file is not UTF-8. {advice}").into())
        }
    }
}

/// The first rows with the separator of the header, or else with the one that gives most cells.
pub(crate) fn glance_at_text(bytes: Vec<u8>, options: &StockOptions) -> io::Result<TableGlance> {
    let text = DelimitedText::new(bytes, options.encoding)?;
    let separator = find_table(&text, options).ok().map(|(_, rows)| rows.separator);
    let tables = text.tables().filter(|rows| separator.is_none_or(|it| it == rows.separator));
    let glances = tables.map(|mut rows| TableGlance::of(&mut rows));
    Ok(glances.min_by_key(|glance| Reverse(glance.width())).unwrap_or_default())
}

/// A text whose lines end with line feeds.
pub(crate) struct DelimitedText {
    bytes: Vec<u8>,
    is_unicode: bool,
    /// The one from which it was converted, although no flag has named it.
    code_page: Option<TextEncoding>,
}

impl DelimitedText {
    pub(crate) fn new(file: Vec<u8>, encoding: Option<TextEncoding>) -> io::Result<Self> {
        let mut bytes = Vec::with_capacity(file.len());
        let mut text = TextReader::with_encoding(io::Cursor::new(file), encoding.map(|it| it.0))?;
        text.read_to_end(&mut bytes)?;
        let is_unicode = str::from_utf8(&bytes).is_ok();
        let code_page = if is_unicode { None } else { code_page_of(&bytes) };
        if let Some(code_page) = code_page {
            bytes = code_page.decode(&bytes).into_bytes();
        }
        Ok(Self { bytes, is_unicode, code_page })
    }

    /// Its rows with each of the separators.
    pub(crate) fn tables(&self) -> impl Iterator<Item = DelimitedRows<'_>> {
        let rest = &self.bytes[..];
        let with = move |separator| DelimitedRows { rest, separator, rows: 0, trims: true };
        SEPARATORS.into_iter().map(with)
    }
}

/// Returns the first header with any separator, and the rows after it.
fn find_table<'a>(
    text: &'a DelimitedText,
    options: &StockOptions,
) -> Result<(TableLayout, DelimitedRows<'a>), String> {
    let mut search = HeaderSearch::default();
    let headers = text
        .tables()
        .filter_map(|mut rows| Some((find_header(&mut rows, options, &mut search)?, rows)));
    headers.min_by_key(|(_, rows)| rows.rows).ok_or_else(|| search.into_cause(options))
}

/// A file does not say which code page it has, so a person should look at one product.
fn with_guess(mut records: StockRecords, encoding: Option<TextEncoding>) -> StockRecords {
    let Some(encoding) = encoding else { return records };
    let mut products = records.list.iter().filter_map(|record| record.product.as_ref().ok());
    if let Some(product) = products.find(|it| it.text().is_some_and(|text| !text.is_ascii())) {
        let name = name_of(product);
        let note =
            format!("The file is read as {encoding}. If {name} is misspelt, {ENCODING_ADVICE}.");
        records.file_notes.push(note);
    }
    records
}

#[derive(Clone)]
pub(crate) struct DelimitedRows<'a> {
    /// Its lines end with line feeds.
    rest: &'a [u8],
    separator: u8,
    rows: u32,
    trims: bool,
}

impl<'a> TableRows<'a> for DelimitedRows<'a> {
    fn next_row(&mut self) -> Result<Option<TableRow<'a>>, String> {
        while !self.rest.is_empty() {
            self.rows += 1;
            let mut cells = Vec::new();
            let mut width = 0;
            loop {
                let bytes = self.next_cell()?;
                let cell = self.decode(&bytes);
                cells.extend((!cell.text.is_empty()).then_some((width, cell)));
                width += 1;
                if width > COLUMNS_MAX {
                    return Err(format!("row {} has more than {COLUMNS_MAX} cells", self.rows));
                }
                if self.rest.split_off_first() != Some(&self.separator) {
                    break;
                }
            }
            if !cells.is_empty() {
                let number = self.rows;
                let width = Some(width);
                return Ok(Some(TableRow { number, cells, width, is_hidden: false }));
            }
        }
        Ok(None)
    }

    fn has_more_rows_than(&self, max: usize) -> bool {
        let mut lines = self.rest.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        // A cell in quotes can have several lines.
        let mut rest = self.clone();
        lines.nth(max).is_some()
            && std::iter::from_fn(|| rest.next_row().ok().flatten()).nth(max).is_some()
    }

    fn separator(&self) -> Option<u8> {
        Some(self.separator)
    }
}

impl<'a> DelimitedRows<'a> {
    /// Leaves the blanks around the cells of the later rows.
    pub(crate) fn keep_blanks(&mut self) {
        self.trims = false;
    }

    fn trimmed<'t>(&self, text: &'t str) -> &'t str {
        if self.trims { trim(text) } else { text }
    }

    /// Reads up to the separator or the end of the row.
    fn next_cell(&mut self) -> Result<Cow<'a, [u8]>, String> {
        let separator = self.separator;
        let is_end = |byte: &u8| *byte == separator || *byte == b'\n';
        if let Some(inside) = skip_blanks(self.rest).strip_prefix(b"\"") {
            let unclosed = || format!("a quote in row {} is not closed: correct it", self.rows);
            let (cell, after) = read_quoted(inside, is_end).ok_or_else(unclosed)?;
            if skip_blanks(after).first().is_none_or(is_end) {
                self.rest = skip_blanks(after);
                return Ok(cell);
            }
            // The quotes are a part of the text, unless they have taken other cells with them.
            if cell.iter().any(is_end) {
                return Err(unclosed());
            }
        }
        let len = self.rest.iter().position(is_end).unwrap_or(self.rest.len());
        let (cell, rest) = self.rest.split_at(len);
        self.rest = rest;
        Ok(cell.into())
    }

    fn decode(&self, bytes: &Cow<'a, [u8]>) -> TableCell<'a> {
        if let Cow::Borrowed(bytes) = *bytes
            && let Ok(text) = str::from_utf8(bytes)
        {
            return TableCell { text: self.trimmed(text).into(), fault: None, format: None };
        }
        match str::from_utf8(bytes) {
            Ok(text) => {
                TableCell { text: self.trimmed(text).to_owned().into(), fault: None, format: None }
            }
            Err(_) => TableCell {
                text: String::from_utf8_lossy(bytes).into_owned().into(),
                fault: Some(UNKNOWN_ENCODING),
                format: None,
            },
        }
    }
}

fn skip_blanks(bytes: &[u8]) -> &[u8] {
    &bytes[bytes.iter().take_while(|byte| **byte == b' ').count()..]
}

/// Returns the text up to the closing quote, and the bytes after this quote.
fn read_quoted(mut rest: &[u8], is_end: impl Fn(&u8) -> bool) -> Option<(Cow<'_, [u8]>, &[u8])> {
    let mut cell = Vec::new();
    loop {
        let (part, after) = rest.split_at(rest.iter().position(|byte| *byte == b'"')?);
        match after {
            [_, b'"', after @ ..] => {
                cell.extend_from_slice(&rest[..=part.len()]);
                rest = after;
            }
            // PHP does not double a quote after a backslash.
            [_, next, ..] if part.ends_with(b"\\") && !is_end(next) => {
                cell.extend_from_slice(&rest[..=part.len()]);
                rest = &after[1..];
            }
            _ if cell.is_empty() => return Some((part.into(), &after[1..])),
            _ => return Some(([&cell, part].concat().into(), &after[1..])),
        }
    }
}
