//! The rows and cells of a table, whether it is a text or a sheet. A row stores only the cells that
//! have a value, so a sheet costs nothing for its dimension.

use std::borrow::Cow;

use sluice_input::{is_unprintable, quote};

use crate::number_format::CellFormat;

/// The most columns, as in Excel.
pub(crate) const COLUMNS_MAX: usize = 16_384;

/// A message names at most this many columns, sheets or locations.
const NAMES_SHOWN_MAX: usize = 20;

/// The size of a [`TableGlance`]. Shopify's export has about 60 columns.
const GLANCE_ROWS: usize = 12;
const GLANCE_COLUMNS: usize = 200;
const GLANCE_CELL_CHARS: usize = 100;

/// A cell with a value.
#[derive(Clone, Debug)]
pub(crate) struct TableCell<'a> {
    /// The value, without blanks around it.
    pub(crate) text: Cow<'a, str>,
    /// Why it can be neither a product nor a count. This is the rest of a sentence about it.
    pub(crate) fault: Option<&'static str>,
    pub(crate) format: Option<CellFormat<'a>>,
}

#[derive(Debug, Default)]
pub(crate) struct TableRow<'a> {
    /// From 1, as a spreadsheet shows it.
    pub(crate) number: u32,
    /// The cells with their columns, which ascend from 0.
    pub(crate) cells: Vec<(usize, TableCell<'a>)>,
    /// In a text, the number of all cells, also the empty ones.
    pub(crate) width: Option<usize>,
    pub(crate) is_hidden: bool,
}

impl TableRow<'_> {
    /// The text of a cell. It is empty if the cell has no value.
    pub(crate) fn text(&self, column: usize) -> &str {
        self.cell(column).map_or("", |cell| &cell.text)
    }

    /// Like [`Self::text`], with an error for a cell that has a fault.
    pub(crate) fn value(&self, column: usize) -> Result<&str, String> {
        match self.cell(column) {
            Some(TableCell { text, fault: Some(fault), .. }) => {
                Err(format!("{} {fault}", quote(text)))
            }
            cell => Ok(cell.map_or("", |cell| &cell.text)),
        }
    }

    /// Like [`Self::text`], for a column that the table may lack.
    pub(crate) fn text_of(&self, column: Option<usize>) -> &str {
        column.map_or("", |column| self.text(column))
    }

    /// Like [`Self::value`], for a column that the table may lack.
    pub(crate) fn value_of(&self, column: Option<usize>) -> Result<&str, String> {
        column.map_or(Ok(""), |column| self.value(column))
    }

    /// The text that a sheet shows, if the format of the cell adds to its value.
    pub(crate) fn shown(&self, column: usize) -> Option<String> {
        let cell = self.cell(column).filter(|cell| cell.fault.is_none())?;
        cell.format?.show(&cell.text)
    }

    fn cell(&self, column: usize) -> Option<&TableCell<'_>> {
        let index = self.cells.binary_search_by_key(&column, |(column, _)| *column).ok()?;
        Some(&self.cells[index].1)
    }
}

/// The rows of a table, in order.
pub(crate) trait TableRows<'a> {
    /// Returns the next row that has a value. After an error, the rest cannot be read.
    fn next_row(&mut self) -> Result<Option<TableRow<'a>>, String>;

    /// Whether it is certain, without storing any, that more rows follow.
    fn has_more_rows_than(&self, max: usize) -> bool;

    /// The character between the cells of a text.
    fn separator(&self) -> Option<u8> {
        None
    }

    /// Whether a sheet hides this column.
    fn is_hidden(&self, _column: usize) -> bool {
        false
    }
}

/// The beginning of a file, so that a person can choose its columns.
#[derive(Clone, Debug, Default)]
pub struct TableGlance {
    /// The visible sheets of a workbook.
    pub sheets: Vec<String>,
    /// The first rows that have a value, each with its number. Long cells are cut.
    pub rows: Vec<(u32, Vec<String>)>,
}

impl TableGlance {
    pub(crate) fn of(table: &mut dyn TableRows<'_>) -> Self {
        let mut rows = Vec::new();
        while rows.len() < GLANCE_ROWS
            && let Ok(Some(row)) = table.next_row()
        {
            let width = row.cells.last().map_or(0, |(column, _)| column + 1).min(GLANCE_COLUMNS);
            let cell = |column| {
                let shown = row.shown(column);
                shown
                    .as_deref()
                    .unwrap_or(row.text(column))
                    .chars()
                    .take(GLANCE_CELL_CHARS)
                    .collect()
            };
            rows.push((row.number, (0..width).map(cell).collect()));
        }
        Self { sheets: Vec::new(), rows }
    }

    /// The number of cells in the widest row.
    pub(crate) fn width(&self) -> usize {
        self.rows.iter().map(|(_, cells)| cells.len()).max().unwrap_or(0)
    }
}

/// A flag with a name from the file, for a shell.
pub(crate) fn flag_with(flag: &str, name: &str) -> String {
    // Columns are found by their letters and digits, so a blank can stand for a line break.
    let name = name.replace(is_unprintable, " ");
    let separator = if name.starts_with('-') { '=' } else { ' ' };
    if !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        format!("`{flag} {name}`")
    } else {
        format!("`{flag}{separator}'{}'`", name.replace('\'', r"'\''"))
    }
}

/// Quotes some names for a message.
pub(crate) fn quote_all<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let mut names = names.into_iter();
    let mut shown: Vec<String> = names.by_ref().take(NAMES_SHOWN_MAX).map(quote).collect();
    shown.extend(names.next().map(|_| "…".to_owned()));
    shown.join(", ")
}
