//! Lists the rounds of a calendar one by one, and compares such lists.

use std::collections::BTreeMap;
use std::iter::successors;

use sluice_protocol::drops::{AddedCalendar, DropCalendar, NEVER, OfferTerms, RoundTimes};

/// A search lists this many slots of each series. The calendars of the tests have fewer.
const SEARCHED_SLOTS: usize = 256;

/// The first round that has not closed at this time.
pub(super) fn next_round(calendar: &DropCalendar, time_ms: u64) -> Option<RoundTimes> {
    unclosed_rounds(calendar, time_ms, 4).first().copied()
}

/// The start of the first slot that opens less than `gap_ms` after the end of another.
pub(super) fn crowded_slot(calendar: &DropCalendar, gap_ms: u64, now_ms: u64) -> Option<u64> {
    let regular = DropCalendar { added: AddedCalendar::default(), moved: None, ..calendar.clone() };
    let without_skips = (!calendar.added.skipped_ms.is_empty()).then_some(&regular);
    [calendar].into_iter().chain(without_skips).find_map(|it| first_crowded(it, gap_ms, now_ms))
}

fn first_crowded(calendar: &DropCalendar, gap_ms: u64, now_ms: u64) -> Option<u64> {
    let first = next_round(calendar, now_ms)?;
    let mut rounds = unclosed_rounds(calendar, first.opens_ms, SEARCHED_SLOTS);
    rounds.retain(|round| round.opens_ms >= first.opens_ms);
    let mut pairs = rounds.iter().zip(rounds.iter().skip(1));
    let (_, crowded) = pairs.find(|(round, next)| {
        round.slot_ms != next.slot_ms && next.opens_ms < round.closes_ms.saturating_add(gap_ms)
    })?;
    Some(crowded.opens_ms)
}

/// From when to when each round will run, with a presale of this length.
pub(super) fn spans(calendar: &DropCalendar, lead_ms: u64, now_ms: u64) -> Vec<(u64, u64)> {
    let rounds = unclosed_rounds(calendar, now_ms, SEARCHED_SLOTS).into_iter();
    rounds.map(|it| (earlier_by(it.opens_ms, lead_ms).max(now_ms), it.closes_ms)).collect()
}

pub(super) fn first_common_ms(own: &[(u64, u64)], other: &[(u64, u64)]) -> Option<u64> {
    let pairs = own.iter().flat_map(|a| other.iter().map(|b| (a.0.max(b.0), a.1.min(b.1))));
    pairs.filter(|(from_ms, until_ms)| from_ms < until_ms).map(|(from_ms, _)| from_ms).min()
}

/// How long before the public start one tier, or else any tier, can buy a product.
pub(super) fn lead_ms(offers: &BTreeMap<u64, OfferTerms>, only: Option<u8>) -> u64 {
    let leads = offers.values().flat_map(|offer| {
        let tiers = offer.tiers.iter().filter(|(tier, _)| only.is_none_or(|only| only == **tier));
        tiers.map(|(_, terms)| terms.early_ms.saturating_sub(offer.opens_after_ms))
    });
    leads.max().unwrap_or(0)
}

pub(super) fn earlier_by(time_ms: u64, lead_ms: u64) -> u64 {
    if time_ms == NEVER { NEVER } else { time_ms.saturating_sub(lead_ms) }
}

/// They are sorted by their start, and come from the next `slots` periods of each series.
fn unclosed_rounds(calendar: &DropCalendar, time_ms: u64, slots: usize) -> Vec<RoundTimes> {
    let DropCalendar { opens_ms, closes_ms, moved, .. } = *calendar;
    if calendar.slots.is_empty() || opens_ms == NEVER {
        let only = RoundTimes { slot_ms: 0, opens_ms, closes_ms };
        return Vec::from_iter((time_ms < closes_ms).then_some(only));
    }
    let is_skipped =
        |slot_ms| calendar.added.skipped_ms.chunks(2).any(|it| (it[0]..it[1]).contains(&slot_ms));
    let mut rounds = Vec::new();
    for series in &calendar.slots {
        let first = series.starts.period_at(time_ms.max(opens_ms));
        let periods = successors(first, |(_, end_ms)| series.starts.period_at(*end_ms));
        let periods = periods.take_while(|period| period.0 < closes_ms);
        for (slot_ms, _) in periods.filter(|period| !is_skipped(period.0)).take(slots) {
            let (_, end_ms) = series.ends.period_at(slot_ms).expect("the series is valid");
            if slot_ms >= opens_ms && moved.is_none_or(|moved| moved.slot_ms != slot_ms) {
                rounds.push(RoundTimes { slot_ms, opens_ms: slot_ms, closes_ms: end_ms });
            }
        }
    }
    rounds.extend(moved.filter(|it| !is_skipped(it.slot_ms)));
    rounds.iter_mut().for_each(|round| round.closes_ms = round.closes_ms.min(closes_ms));
    rounds.retain(|round| round.closes_ms > round.opens_ms.max(time_ms));
    rounds.sort_by_key(|round| round.opens_ms);
    rounds
}
