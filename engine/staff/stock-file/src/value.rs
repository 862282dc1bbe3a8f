//! The product or the count in a cell. Each error names the value, the cause and the way out.

use std::borrow::Cow;

use sluice_input::spreadsheet::{protect, push_row, unprotect};
use sluice_input::{
    InputError, cell_text, is_missing_value, is_sum, is_unprintable, quote, read_count,
};
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::{ProductId, ProductKey};

/// Java writes numbers from 10^7 on with an exponent and no sign, as in `5.90123E12`.
const UNSIGNED_EXPONENT_MIN: u8 = 7;

/// Reads `point` or `comma`, for [`StockOptions::decimal_mark`](crate::StockOptions::decimal_mark).
///
/// # Errors
/// The text is another word.
pub fn parse_decimal_mark(text: &str) -> Result<char, String> {
    match text {
        "point" | "." => Ok('.'),
        "comma" | "," => Ok(','),
        _ => Err("the decimal mark is `point` or `comma`".to_owned()),
    }
}

/// Appends a row of CSV that starts with a product. A spreadsheet opens it unharmed, and
/// [`crate::read_stock_file`] reads exactly this product.
pub fn push_stock_row(csv: &mut String, product: &str, counts: &[String]) {
    // A spreadsheet leaves a name such as `Total` alone, but this reader needs the mark.
    if protect(product) == product && read_key(product).is_err() {
        csv.extend(["\"'", &product.replace('"', "\"\""), "\","]);
        push_row(csv, counts);
    } else {
        push_row(csv, [product].into_iter().chain(counts.iter().map(String::as_str)));
    }
}

/// Returns the text in a cell that is a product or a part of it, and whether it had the mark of a
/// text. A marked text is exact.
pub(crate) fn read_key(cell: &str) -> Result<(Cow<'_, str>, bool), String> {
    let text = unprotect(cell);
    if text.len() < cell.len() {
        return Ok((text, true));
    }
    let bare = cell.trim_end_matches(':');
    let cause = if cell_text(cell)? != cell {
        "may be a number to which a program has added `.0`: export the column as text"
    } else if is_rounded_number(cell) {
        "is a long number that a spreadsheet has rounded: format the column as text, and enter \
         the numbers again"
    } else if cell.contains(|c| is_unprintable(c) || c == '\u{fffd}') {
        "has a line break, or an invisible or damaged character: correct the cell"
    } else if cell.starts_with('=') {
        "is a formula: save its result"
    } else if is_sum(cell) {
        "looks like the sum of other rows: delete the row"
    } else if is_missing_value(bare) || bare.eq_ignore_ascii_case("na") {
        "looks like a missing value: enter the product"
    } else {
        return Ok((text, false));
    };
    Err(format!("{} {cause}. If it is a name, write ' before it", quote(cell)))
}

/// Whether a cell may be a number that a program has rounded, or to which it has added `.0`.
pub(crate) fn is_changed_number(cell: &str) -> bool {
    cell.starts_with(|first: char| first.is_ascii_digit())
        && (is_rounded_number(cell) || !cell_text(cell).is_ok_and(|text| text == cell))
}

/// Without a sign or decimals, a text such as `12E4` is a usual name.
fn is_rounded_number(cell: &str) -> bool {
    let Some((number, exponent)) = cell.split_once(['e', 'E']) else { return false };
    let is_long = matches!(number.as_bytes(), [_, b'.' | b',', ..])
        && matches!(exponent.parse::<u8>(), Ok(UNSIGNED_EXPONENT_MIN..));
    (is_long || exponent.starts_with('+'))
        && matches!(read_count(cell), Err(InputError::Unclear(_)))
}

pub(crate) fn parse_product(text: &str) -> Result<ProductKey, String> {
    let product: ProductKey = text.parse().map_err(|error| {
        format!("{} cannot name a product: {error}. Correct the cell", quote(text))
    })?;
    match (product.text(), product.id()) {
        (None, ProductId(0)) => Err("0 cannot name a product: correct it".to_owned()),
        _ => Ok(product),
    }
}

/// A count as it is written. Its value can depend on the decimal mark of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WrittenCount {
    Units(u32),
    Negative,
    /// Such as `1.200`, which is 1200 or a fraction.
    Ambiguous(Box<str>),
}

/// Returns the count in a cell, and the decimal mark that it proves.
pub(crate) fn read_written_count(cell: &str) -> Result<(WrittenCount, Option<char>), String> {
    if let Ok(units @ 0..=QUANTITY_MAX) = cell.parse() {
        return Ok((WrittenCount::Units(units), None));
    }
    cell_text(cell)?;
    // R writes `1e+05`, and Python `0E-4`. With decimals, such a number may have been rounded.
    if let Some((digits, exponent)) = cell.split_once(['e', 'E'])
        && digits.parse::<u32>().is_ok()
        && exponent.starts_with(['+', '-'])
        && let Ok(units) = cell.parse::<f64>()
        && units.fract() == 0.0
        && units <= QUANTITY_MAX.into()
    {
        return Ok((WrittenCount::Units(units as u32), None));
    }
    match ['.', ','].map(|mark| read_with_mark(cell, mark)) {
        [Some(point), Some(comma)] if point != comma => {
            Ok((WrittenCount::Ambiguous(cell.into()), None))
        }
        [Some(count), Some(_)] => Ok((count?, None)),
        [Some(count), None] => Ok((count?, Some('.'))),
        [None, Some(count)] => Ok((count?, Some(','))),
        [None, None] => Err(format!(
            "{} is no count: write a whole number, or `unlimited`, or delete the row",
            quote(cell)
        )),
    }
}

/// Reads a count with this decimal mark. `None` if it is no number then.
pub(crate) fn read_with_mark(cell: &str, mark: char) -> Option<Result<WrittenCount, String>> {
    let text = unprotect(cell);
    // Accounts write a negative number in brackets, and SAP writes the sign after it.
    let negative = (text.strip_prefix(['-', '−']).or_else(|| text.strip_suffix('-')))
        .or_else(|| text.strip_prefix('(')?.strip_suffix(')'));
    let number = negative.unwrap_or(&text);
    let (whole, decimals) = number.split_once(mark).unwrap_or((number, "0"));
    if decimals.is_empty() || !decimals.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let units = match read_count(&whole.replace('.', ",")) {
        Err(InputError::TooLarge) => u64::MAX,
        units => units.ok()?,
    };
    let is_whole = decimals.bytes().all(|byte| byte == b'0');
    Some(match u32::try_from(units) {
        _ if negative.is_some() && (units > 0 || !is_whole) => Ok(WrittenCount::Negative),
        _ if !is_whole => Err(format!(
            "{} is a fraction: write whole units, such as centimetres for metres",
            quote(cell)
        )),
        Ok(units @ 0..=QUANTITY_MAX) => Ok(WrittenCount::Units(units)),
        _ => Err(format!(
            "{} is more than the {QUANTITY_MAX} units that a count can have: correct the cell",
            quote(cell)
        )),
    })
}
