//! CSV and TSV, by RFC 4180. The header shows the separator.
//!
//! `csv-core` does not fit: it accepts a quote that is never closed, which hides the rows after it,
//! and it skips empty lines, which count for the number of a row.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::io::{self, Read};

use sluice_input::{ENCODING_ADVICE, TextEncoding, TextReader, trim};

use crate::layout::{HeaderSearch, TableLayout, find_header, limits_counts};
use crate::reader::read_records;
use crate::records::StockRecords;
use crate::stock::{StockFileError, StockOptions};
use crate::table::{COLUMNS_MAX, TableCell, TableGlance, TableRow, TableRows};
use crate::totals::name_of;
use crate::words::fold_name;

const SEPARATORS: [u8; 4] = *b",;\t|";

/// Words in Western languages have fewer letters beyond ASCII in a row. Other scripts have more.
const FOREIGN_RUN_LEN: usize = 4;

/// In Windows-1252, these bytes are no characters, or rare ones such as `†`. They are more likely
/// letters of DOS or of the Mac.
const UNLIKELY_BYTES: [u8; 12] = *b"\x81\x83\x86\x87\x88\x89\x8B\x8D\x8F\x90\x98\x9D";

const UNKNOWN_ENCODING: &str = "is not UTF-8, and does not look like Windows-1252: save the file \
    as CSV UTF-8, or name its encoding with --encoding, such as windows-1252 or gbk";

pub(crate) fn read_text(
    bytes: Vec<u8>,
    options: &StockOptions,
) -> Result<StockRecords, StockFileError> {
    let text = DelimitedText::new(bytes, options.encoding)?;
    let has_code_page = text.has_code_page;
    let cause = match find_table(&text, options) {
        Ok((layout, mut rows)) => {
            let start = &text.bytes[..text.bytes.len() - rows.rest.len()];
            if let Some(encoding) = encoding_of_header(start, rows.separator) {
                let options = StockOptions { encoding: Some(encoding), ..options.clone() };
                return Ok(with_guess(read_text(text.bytes, &options)?, Some(encoding)));
            }
            let records = read_records(&mut rows, layout, options)?;
            return Ok(with_guess(records, has_code_page.then_some(TextEncoding::WESTERN)));
        }
        Err(cause) if !has_code_page => return Err(cause.into()),
        Err(cause) => cause,
    };
    // A header that is only found in one encoding shows this encoding.
    for encoding in TextEncoding::EASTERN {
        let bytes = encoding.decode(&text.bytes).into_bytes();
        let text = DelimitedText { bytes, has_code_page: false, is_western: false };
        if let Ok((layout, mut rows)) = find_table(&text, options) {
            return Ok(with_guess(read_records(&mut rows, layout, options)?, Some(encoding)));
        }
    }
    Err(format!("{cause}. The file is not UTF-8. If names are misspelt, {ENCODING_ADVICE}").into())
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
    /// Whether it is not UTF-8.
    has_code_page: bool,
    is_western: bool,
}

impl DelimitedText {
    pub(crate) fn new(file: Vec<u8>, encoding: Option<TextEncoding>) -> io::Result<Self> {
        let file = match encoding {
            Some(encoding) => encoding.decode(&file).into_bytes(),
            None => file,
        };
        let mut bytes = Vec::with_capacity(file.len());
        TextReader::new(&file[..])?.read_to_end(&mut bytes)?;
        let has_code_page = str::from_utf8(&bytes).is_err();
        let is_foreign = |run: &[u8]| run.len() >= FOREIGN_RUN_LEN && str::from_utf8(run).is_err();
        let is_western = has_code_page && !bytes.split(u8::is_ascii).any(is_foreign);
        Ok(Self { bytes, has_code_page, is_western })
    }

    /// Its rows with each of the separators.
    pub(crate) fn tables(&self) -> impl Iterator<Item = DelimitedRows<'_>> {
        let rest = &self.bytes[..];
        let is_western = self.is_western;
        let with =
            move |separator| DelimitedRows { rest, separator, is_western, rows: 0, trims: true };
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

/// A header such as `sku,qty,锁定` is found in each encoding, but only one shows all its meaning.
fn encoding_of_header(bytes: &[u8], separator: u8) -> Option<TextEncoding> {
    str::from_utf8(bytes).err()?;
    TextEncoding::EASTERN.into_iter().find(|encoding| {
        let text = encoding.decode(bytes);
        let mut names = text.split([char::from(separator), '\n']).map(fold_name);
        names.any(|name| !name.is_ascii() && limits_counts(&name))
    })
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

pub(crate) struct DelimitedRows<'a> {
    /// Its lines end with line feeds.
    rest: &'a [u8],
    separator: u8,
    /// Whether a cell that is not UTF-8 may be Windows-1252.
    is_western: bool,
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
        let is_western = self.is_western && !bytes.iter().any(|it| UNLIKELY_BYTES.contains(it));
        let text = match str::from_utf8(bytes) {
            Ok(text) => Some(text.to_owned()),
            Err(_) if is_western => Some(TextEncoding::WESTERN.decode(bytes)),
            Err(_) => None,
        };
        match text {
            Some(text) => {
                TableCell { text: self.trimmed(&text).to_owned().into(), fault: None, format: None }
            }
            None => TableCell {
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
