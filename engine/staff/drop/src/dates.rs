//! Dates as people write them. A date with two meanings is never guessed.

use jiff::civil::Date;
use sluice_input::quote;

const MONTHS: &str = "january february march april may june july august september october \
    november december";

const DATE_RULE: &str = "write the date as year-month-day, such as 2027-01-15";

/// Reads the date at the start of a text, and returns it with the rest. `None` if the text does not
/// look like a date.
pub(crate) fn split_date(text: &str) -> Option<Result<(Date, &str), String>> {
    let (first, rest) = split_part(text.trim())?;
    let (second, rest) = split_part(rest)?;
    let (third, rest) = split_part(rest)?;
    let rest = rest.strip_prefix(['T', 't']).unwrap_or(rest);
    Some(read_parts([first, second, third]).map(|date| (date, rest)))
}

/// Splits off a number or a word, and drops the marks after it.
fn split_part(text: &str) -> Option<(&str, &str)> {
    let is_number = text.starts_with(|c: char| c.is_ascii_digit());
    let rest =
        text.trim_start_matches(
            |c: char| if is_number { c.is_ascii_digit() } else { c.is_alphabetic() },
        );
    let part = &text[..text.len() - rest.len()];
    let rest = ["st", "nd", "rd", "th"].iter().find_map(|it| rest.strip_prefix(it)).unwrap_or(rest);
    let rest = rest.trim_start_matches(|c: char| c.is_whitespace() || "-/.,年月日".contains(c));
    (!part.is_empty()).then_some((part, rest))
}

fn read_parts(parts: [&str; 3]) -> Result<Date, String> {
    let is_word = |part: &str| part.starts_with(char::is_alphabetic);
    if let Some(word) = parts.iter().find(|part| is_word(part) && read_month(part).is_none()) {
        return Err(format!("{} is no English month: {DATE_RULE}", quote(word)));
    }
    let is_year = |part: &str| part.len() == 4 && !is_word(part);
    let date = |year: &str, month: &str, day: &str| {
        Date::new(year.parse().ok()?, read_month(month)?, day.parse().ok()?).ok()
    };
    let meanings = match parts {
        [year, month, day] if is_year(year) => [date(year, month, day), None],
        [one, other, year] if is_year(year) => [date(year, other, one), date(year, one, other)],
        _ => return Err(format!("the year needs four digits: {DATE_RULE}")),
    };
    match meanings {
        [Some(one), Some(other)] if one != other => {
            Err(format!("this date has two meanings: write {one} or {other}"))
        }
        [one, other] => one.or(other).ok_or_else(|| "this date does not exist".to_owned()),
    }
}

fn read_month(part: &str) -> Option<i8> {
    let word = part.to_lowercase();
    let named = MONTHS.split(' ').zip(1..).find(|(it, _)| word.len() >= 3 && it.starts_with(&word));
    named.map(|(_, number)| number).or(part.parse().ok())
}
