//! The header of an export, and the cells that each kind of export has.

use sluice_input::{is_missing_value, quote};
use sluice_protocol::limits::PAYMENT_ID_MAX;
use sluice_protocol::payment::{Reference, is_payment_id};

use crate::table::{TableRow, quote_all};
use crate::value::read_key;
use crate::words::{fold_name, is_among};

pub(super) struct ExportHeader {
    row: u32,
    names: Vec<String>,
    folded: Vec<String>,
}

impl ExportHeader {
    pub(super) fn of(row: &TableRow<'_>) -> Self {
        let width = row.cells.last().map_or(0, |(column, _)| column + 1);
        let names: Vec<String> = (0..width).map(|column| row.text(column).to_owned()).collect();
        Self { row: row.number, folded: names.iter().map(|it| fold_name(it)).collect(), names }
    }

    /// Whether it has one of the folded names in a list.
    pub(super) fn has(&self, list: &str) -> bool {
        self.folded.iter().any(|name| is_among(name, list))
    }

    pub(super) fn is_in_utc(&self, column: usize) -> bool {
        self.folded[column].ends_with("utc")
    }

    /// The first list with a match decides.
    pub(super) fn find(&self, lists: &[&str]) -> Result<Option<usize>, String> {
        for list in lists {
            let is_named = |column: &usize| is_among(&self.folded[*column], list);
            match (0..self.names.len()).filter(is_named).collect::<Vec<_>>()[..] {
                [] => {}
                [column] => return Ok(Some(column)),
                ref several => {
                    let names = quote_all(several.iter().map(|it| self.names[*it].as_str()));
                    return Err(format!(
                        "it is unclear which of the columns {names} counts: delete one"
                    ));
                }
            }
        }
        Ok(None)
    }

    /// `title` is the name under which the provider offers the column.
    pub(super) fn need(&self, lists: &[&str], title: &str) -> Result<usize, String> {
        self.find(lists)?.ok_or_else(|| self.lacks(title))
    }

    pub(super) fn lacks(&self, title: &str) -> String {
        let names = quote_all(self.names.iter().map(String::as_str));
        let row = self.row;
        format!("the header in row {row} has no column `{title}`: export it too. It has {names}")
    }

    /// Whether a row is a comment, or the header of a file that was appended.
    pub(super) fn is_no_data(&self, row: &TableRow<'_>) -> bool {
        let is_repeated = |(column, name): (usize, &String)| {
            // A byte order mark keeps the quotes of the first cell from being read.
            let cell = row.text(column);
            cell == name || (column == 0 && fold_name(cell) == self.folded[0])
        };
        row.cells.is_empty()
            || (row.cells.len() == 1 && row.text(0).starts_with("# "))
            || self.names.iter().enumerate().rev().all(is_repeated)
    }

    pub(super) fn check_width(&self, row: &TableRow<'_>) -> Result<(), String> {
        if row.cells.last().is_some_and(|(column, _)| *column >= self.names.len()) {
            return Err("the row has more cells than the header has names: put quotes around a \
                value with a separator"
                .to_owned());
        }
        Ok(())
    }
}

/// `None` if the cell has something else, such as the number of another shop's order.
pub(super) fn read_reference(cell: &str) -> Result<Option<Reference>, String> {
    if let Ok(reference) = cell.parse() {
        return Ok(Some(reference));
    }
    match read_key(cell) {
        Ok((text, _)) if resembles_reference(&text) => {
            text.parse().map(Some).map_err(|why| format!("its reference is damaged: {why}"))
        }
        _ => Ok(None),
    }
}

/// A short reference has about 20 letters that no hexadecimal number has.
fn resembles_reference(text: &str) -> bool {
    let rare_letters = || text.bytes().filter(|it| matches!(it, b'G'..=b'Z' | b'g'..=b'z')).count();
    match text.len() {
        Reference::TEXT_LEN => {
            text.bytes().all(|it| it.is_ascii_alphanumeric()) && rare_letters() >= 10
        }
        Reference::TEXT_LEN_MAX => text.starts_with(['r', 'R']) && !text.contains(' '),
        _ => false,
    }
}

pub(super) fn read_payment_id(cell: &str) -> Result<String, String> {
    // No spreadsheet changes an id like those of providers.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    let id = match cell.len() >= 8 && cell.bytes().all(is_plain) {
        true => cell.into(),
        false => read_key(cell)?.0,
    };
    if !is_payment_id(id.as_bytes()) || is_missing_value(&id) {
        return Err(format!("the id of a payment has 1 to {PAYMENT_ID_MAX} bytes: correct it"));
    }
    Ok(id.into())
}

/// In hundredths, with its sign. Money has at most two decimals, or always three.
pub(super) fn read_amount(cell: &str) -> Result<i64, String> {
    let number = cell.trim_start_matches('\'');
    let unsigned = number.trim_start_matches(['-', '−', '+']);
    let decimals = unsigned.rsplit_once(['.', ',']).map_or(0, |(_, decimals)| decimals.len());
    let is_mark = |c: &char| matches!(c, '.' | ',' | '\'' | '’') || c.is_whitespace();
    let digits: String = unsigned.chars().filter(|c| !is_mark(c)).collect();
    let amount = digits.parse::<i64>();
    let scale = [100, 10, 1].get(decimals).unwrap_or(&100);
    let amount = amount.ok().and_then(|amount| amount.checked_mul(*scale));
    let amount = amount.ok_or_else(|| format!("{} is no amount: correct it", quote(cell)))?;
    Ok(if number.starts_with(['-', '−']) { -amount } else { amount })
}
