//! Hours of the day and days of the week, as texts and as milliseconds since Monday's midnight.

use jiff::SignedDuration;
use jiff::civil::Time;
use sluice_input::quote;

pub(crate) const DAY_MS: u64 = 86_400_000;

const WEEKDAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// Splits the weekdays from the start of a text, such as `Mon-Wed,Sat 10:00`. Monday is 0.
pub(crate) fn split_days(text: &str) -> Result<(Vec<u64>, &str), String> {
    let (names, rest) =
        text.split_at(text.find(|c: char| c.is_ascii_digit()).unwrap_or(text.len()));
    let mut days = Vec::new();
    for range in names.split(',').filter(|range| !range.trim().is_empty()) {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let first = read_day(first)?;
        let further = (read_day(last)? + 7 - first) % 7;
        days.extend((first..=first + further).map(|day| day % 7));
    }
    Ok((days, rest))
}

/// Reads an hour such as `9:30`. `24:00` is a whole day.
pub(crate) fn read_hour(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let invalid = || format!("{} is no hour such as \"06:00\" or \"20:30\"", quote(text));
    let padded = match text.find(':') {
        _ if text == "24:00" => return Ok(DAY_MS),
        // The parser would ignore an offset.
        _ if !text.chars().all(|c| c.is_ascii_digit() || ":.".contains(c)) => return Err(invalid()),
        Some(1) => format!("0{text}"),
        Some(2) => text.to_owned(),
        _ => return Err(invalid()),
    };
    let time: Time = padded.parse().map_err(|_| invalid())?;
    Ok(time.duration_since(Time::midnight()).as_millis() as u64)
}

pub(crate) fn format_hour(ms: u64) -> String {
    let time = Time::midnight() + SignedDuration::from_millis((ms % DAY_MS).cast_signed());
    let text = time.to_string();
    text.strip_suffix(":00").unwrap_or(&text).to_owned()
}

/// The days must be in ascending order.
pub(crate) fn format_days(days: &[u64]) -> String {
    let name = |day: &u64| &WEEKDAYS[*day as usize % 7][..3];
    let runs = days.chunk_by(|day, next| day + 1 == *next).map(|run| match run {
        [first, .., last] => format!("{}-{}", name(first), name(last)),
        _ => name(&run[0]).to_owned(),
    });
    runs.collect::<Vec<_>>().join(",")
}

/// The value that at least two of three periods have. The clocks may change in the third.
pub(crate) fn usual<T: PartialEq>([first, second, third]: [T; 3]) -> T {
    if first == second { first } else { third }
}

fn read_day(text: &str) -> Result<u64, String> {
    let word = text.trim().to_lowercase();
    let is_meant = |name: &&str| word.len() >= 3 && name.to_lowercase().starts_with(&word);
    let day = WEEKDAYS.iter().position(is_meant).map(|day| day as u64);
    day.ok_or_else(|| format!("{} is no weekday, such as Fri", quote(text.trim())))
}
