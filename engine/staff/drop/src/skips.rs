//! The dates and the slots that a drop leaves out. The ledger has each as a span of time: a day in
//! the zone of the shop, or the first millisecond of a slot.

use std::cmp::Reverse;

use jiff::civil::Date;
use sluice_input::quote;
use sluice_protocol::drops::{AddedCalendar, DropCalendar, SKIPS_MAX};

use crate::dates::split_date;
use crate::values::{ShopZone, ZONE_RULE, read_time};

/// Returns the starts and the ends of the spans.
pub(crate) fn read_skips(texts: &[String], zone: Option<&ShopZone>) -> Result<Vec<u64>, String> {
    let read =
        |text: &String| read_span(text, zone).map_err(|why| format!("{}: {why}", quote(text)));
    let mut spans = texts.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    spans.sort_by_key(|[from_ms, until_ms]| (*from_ms, Reverse(*until_ms)));
    // A date includes its slots.
    spans.dedup_by(|[from_ms, _], [_, earlier_until_ms]| from_ms < earlier_until_ms);
    if spans.len() > SKIPS_MAX {
        return Err(format!("a drop skips up to {SKIPS_MAX} dates and slots: remove past ones"));
    }
    Ok(spans.into_flattened())
}

pub(crate) fn skip_texts(skipped_ms: &[u64], zone: &ShopZone) -> Vec<String> {
    skipped_ms.as_chunks().0.iter().map(|span| span_text(*span, zone)).collect()
}

/// The future dates and times at which no slot would begin anyway.
pub(crate) fn idle_skips(calendar: &DropCalendar, zone: &ShopZone, now_ms: u64) -> Vec<String> {
    let is_idle = |&[from_ms, until_ms]: &[u64; 2]| {
        let opens_ms = calendar.opens_ms.max(from_ms);
        let added = AddedCalendar::default();
        let regular = DropCalendar { added, opens_ms, moved: None, ..calendar.clone() };
        until_ms > now_ms && regular.round_at(from_ms).is_none_or(|it| it.slot_ms >= until_ms)
    };
    let spans = calendar.added.skipped_ms.as_chunks().0.iter().copied();
    spans.filter(is_idle).map(|span| span_text(span, zone)).collect()
}

fn read_span(text: &str, zone: Option<&ShopZone>) -> Result<[u64; 2], String> {
    let rule = "expected a date such as 2027-11-26, or a slot's start such as 2027-11-26 10:00";
    let (date, hour) = split_date(text).ok_or(rule)??;
    if !hour.is_empty() {
        return read_time(text, zone).map(|start_ms| [start_ms, start_ms + 1]);
    }
    let zone = zone.ok_or(ZONE_RULE)?;
    let start_ms = |day: Date| {
        let start = zone.0.to_ambiguous_timestamp(day.into()).compatible().ok()?;
        u64::try_from(start.as_millisecond()).ok()
    };
    Ok(start_ms(date).zip(date.tomorrow().ok().and_then(start_ms)).ok_or(rule)?.into())
}

fn span_text([from_ms, until_ms]: [u64; 2], zone: &ShopZone) -> String {
    match until_ms - from_ms {
        1 => zone.format(from_ms),
        _ => zone.date_at(from_ms.midpoint(until_ms)).to_string(),
    }
}
