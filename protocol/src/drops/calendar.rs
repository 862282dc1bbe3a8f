//! When the rounds of a drop are. The calendar has only instants, so all replicas agree without
//! the rules of a time zone.

use std::iter::successors;

use super::added::AddedCalendar;
use super::packed::Packed;
use crate::key_limit::Renewal;
use crate::packed;

/// A time that never comes: the start of a drop without a date, or the end of an endless one.
pub const NEVER: u64 = u64::MAX;

/// The most dates and slots that a calendar leaves out.
pub const SKIPS_MAX: usize = 100;

/// The search for an overlap looks at this many rounds, and at those of this many milliseconds.
/// That covers both changes of the clocks.
const SEARCHED_ROUNDS: usize = 4096;
const SEARCHED_MS: u64 = 380 * 24 * 3600 * 1000;

packed! {
    /// The times of one round for the public.
    #[derive(Copy)]
    pub struct RoundTimes {
        /// The regular start of its slot, which names the round. 0 in a drop without slots.
        pub slot_ms: u64,
        pub opens_ms: u64,
        pub closes_ms: u64,
    }

    /// One time slot with its repetitions, such as 10:00 to 12:00 on each day.
    #[derive(Copy)]
    pub struct SlotSeries {
        /// A slot opens at the start of each of these periods.
        pub starts: Renewal,
        /// It closes at the next start of one of these.
        pub ends: Renewal,
    }

    /// The rounds of a drop.
    pub struct DropCalendar {
        pub added: AddedCalendar,
        /// The start of the only round. With slots, the earliest start of a slot.
        pub opens_ms: u64,
        /// No round lasts beyond this time.
        pub closes_ms: u64,
        pub slots: Vec<SlotSeries>,
        /// A slot that staff have given other times. If it closes at its opening, it is left out.
        pub moved: Option<RoundTimes>,
    }
}

impl RoundTimes {
    /// When it opens for a tier with this early access.
    pub fn start_ms(&self, early_ms: u64) -> u64 {
        if self.opens_ms == NEVER { NEVER } else { self.opens_ms.saturating_sub(early_ms) }
    }
}

impl DropCalendar {
    /// A calendar with one round.
    pub fn once(opens_ms: u64, closes_ms: u64) -> Self {
        Self {
            added: AddedCalendar::default(),
            opens_ms,
            closes_ms,
            slots: Vec::new(),
            moved: None,
        }
    }

    /// The first round that has not closed at this time. A drop without a date has one that opens
    /// [`NEVER`].
    pub fn round_at(&self, time_ms: u64) -> Option<RoundTimes> {
        let Self { opens_ms, closes_ms, .. } = *self;
        if closes_ms <= time_ms {
            return None;
        }
        if self.slots.is_empty() || opens_ms == NEVER {
            return Some(RoundTimes { slot_ms: 0, opens_ms, closes_ms });
        }
        let regular = self.slots.iter().filter_map(|series| self.regular_slot(series, time_ms));
        let moved = self.moved.filter(|it| it.closes_ms > time_ms.max(it.opens_ms));
        let moved = moved.filter(|it| self.end_of_skip(it.slot_ms).is_none());
        let first = regular.chain(moved).min_by_key(|round| round.opens_ms)?;
        let closes_ms = first.closes_ms.min(closes_ms);
        (first.opens_ms < closes_ms).then_some(RoundTimes { closes_ms, ..first })
    }

    /// That round, and all later ones.
    pub fn rounds_from(&self, time_ms: u64) -> impl Iterator<Item = RoundTimes> {
        successors(self.round_at(time_ms), |round| self.round_at(round.closes_ms))
    }

    /// The start of the first slot that opens less than `gap_ms` after another has closed.
    pub fn first_crowded_slot(&self, gap_ms: u64, from_ms: u64) -> Option<u64> {
        self.search_crowded_slot(gap_ms, from_ms).or_else(|| {
            // A skip must not hide from the search that the slots collide on all other days.
            self.added.skipped_ms.first()?;
            let regular = Self { added: AddedCalendar::default(), moved: None, ..self.clone() };
            regular.search_crowded_slot(gap_ms, from_ms)
        })
    }

    /// The end of the span that leaves out the slot with this regular start, if one does.
    pub fn end_of_skip(&self, slot_ms: u64) -> Option<u64> {
        let bounds_ms = &self.added.skipped_ms;
        let passed = bounds_ms.partition_point(|bound_ms| *bound_ms <= slot_ms);
        bounds_ms.get(passed).copied().filter(|_| passed % 2 == 1)
    }

    pub(super) fn has_valid_skips(&self) -> bool {
        let bounds_ms = &self.added.skipped_ms;
        bounds_ms.len().is_multiple_of(2)
            && bounds_ms.len() <= 2 * SKIPS_MAX
            && bounds_ms.is_sorted()
    }

    fn search_crowded_slot(&self, gap_ms: u64, from_ms: u64) -> Option<u64> {
        let until_ms = from_ms.max(self.opens_ms).saturating_add(SEARCHED_MS);
        let rounds = self.rounds_from(from_ms).take(SEARCHED_ROUNDS / self.slots.len().max(1) + 1);
        rounds.take_while(|round| round.opens_ms < until_ms).find_map(|round| {
            // A moved slot can begin before the calendar does.
            let opens_ms = self.opens_ms.max(round.opens_ms + 1);
            let later = Self { opens_ms, moved: None, ..self.clone() };
            let regular = later.rounds_from(round.opens_ms).find(|it| !self.is_moved(it.slot_ms));
            let moved = self.moved.filter(|it| {
                it.slot_ms != round.slot_ms && (round.opens_ms..it.closes_ms).contains(&it.opens_ms)
            });
            let moved = moved.filter(|it| self.end_of_skip(it.slot_ms).is_none());
            let regular = regular.filter(|_| !self.slots.is_empty());
            let next_ms = regular.into_iter().chain(moved).map(|it| it.opens_ms).min()?;
            (next_ms < round.closes_ms.saturating_add(gap_ms)).then_some(next_ms)
        })
    }

    /// The first time from `from_ms` on at which rounds of both calendars run. Each calendar comes
    /// with its longest early access.
    pub fn first_overlap(both: [(&Self, u64); 2], from_ms: u64) -> Option<u64> {
        let openings = both.iter().map(|(calendar, _)| calendar.opens_ms);
        let skips = both.iter().filter_map(|(calendar, _)| calendar.added.skipped_ms.last());
        let until_ms =
            openings.chain(skips.copied()).fold(from_ms, u64::max).saturating_add(SEARCHED_MS);
        let mut time_ms = from_ms;
        for _ in 0..SEARCHED_ROUNDS {
            let [own_ms, other_ms] =
                both.map(|(it, early_ms)| it.round_at(time_ms).map(|it| it.start_ms(early_ms)));
            let start_ms = own_ms?.max(other_ms?);
            if start_ms <= time_ms {
                return Some(time_ms);
            }
            time_ms = (start_ms < until_ms).then_some(start_ms)?;
        }
        None
    }

    fn is_moved(&self, slot_ms: u64) -> bool {
        self.moved.is_some_and(|moved| moved.slot_ms == slot_ms)
    }

    fn regular_slot(&self, series: &SlotSeries, time_ms: u64) -> Option<RoundTimes> {
        let mut slot = self.slot_from(series, self.opens_ms, time_ms)?;
        while let Some(end_ms) = self.end_of_skip(slot.slot_ms) {
            slot = self.slot_from(series, end_ms, time_ms)?;
        }
        Some(slot)
    }

    /// The first slot of a series that opens from `from_ms` on, and has not closed at `time_ms`.
    fn slot_from(&self, series: &SlotSeries, from_ms: u64, time_ms: u64) -> Option<RoundTimes> {
        let first = series.starts.period_at(time_ms.max(from_ms));
        // The first may have closed, and the second may be the moved one.
        let periods = successors(first, |(_, end_ms)| series.starts.period_at(*end_ms)).take(3);
        let mut slots = periods.filter_map(|(slot_ms, _)| {
            let (_, closes_ms) = series.ends.period_at(slot_ms)?;
            Some(RoundTimes { slot_ms, opens_ms: slot_ms, closes_ms })
        });
        slots.find(|slot| {
            slot.opens_ms >= from_ms && slot.closes_ms > time_ms && !self.is_moved(slot.slot_ms)
        })
    }
}
