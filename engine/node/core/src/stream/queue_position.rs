//! Computes queue positions: how many events a consumer group must process before a given one, and
//! how fast it processes them.
//!
//! Events that the group does not need or has already acknowledged are not counted. So the position
//! is not the distance between two sequences.
//!
//! Deliberately not here: how to find the event of a reservation.

use std::sync::Arc;

use arc_swap::ArcSwap;
use sluice_protocol::event::{EventRecord, PARTITIONS, partition_of};

use super::RecentEvents;
use super::event_counts::PAGE_SEQUENCES;
use crate::ledger::groups::ConsumerGroup;

/// Weight of a new measurement in the smoothed rate. The old rate has the remaining weight.
const SMOOTHING: f64 = 0.2;

/// Minimum duration of a measurement, in milliseconds.
const RATE_INTERVAL_MS: u64 = 500;

/// Maximum number of events and dead letters that one request may read. A net thread does this
/// work, and its other connections wait.
const READS_MAX: u64 = 8 * PAGE_SEQUENCES;

/// Computes the queue positions for one request.
///
/// Sequences are divided into pages of [`PAGE_SEQUENCES`], and `event_counts` has running totals
/// for each page. The events to count lie between the group's cursor and the requested event. Only
/// the first and the last page of this range are read event by event. So the cost does not grow
/// with the lag of the group.
///
/// The position is partly estimated in three cases:
///
/// - The events of the first or the last page are no longer in memory.
/// - The request would read more than [`READS_MAX`] events and dead letters.
/// - The partitions of the group have different cursors.
#[derive(Debug)]
pub(crate) struct QueuePositions<'a> {
    recent_events: &'a RecentEvents,
    backlogs: Vec<GroupBacklog<'a>>,
    /// Events and dead letters that this request may still read.
    reads_left: u64,
}

/// The unprocessed events of one group.
#[derive(Debug)]
struct GroupBacklog<'a> {
    group: &'a ConsumerGroup,
    /// The first sequence that the group may not have processed.
    first: u64,
    /// A page boundary. The running totals include every event at or after this sequence.
    counted_from: u64,
    partitions: Vec<PartitionBacklog>,
    /// Sequences of dead letters that the cursors have not passed, in ascending order.
    dead_letters: Vec<u64>,
    /// The pages that this request has already read event by event. For each: its first sequence,
    /// and the sequences in it that the group must still process, in ascending order.
    pages: Vec<(u64, Vec<u64>)>,
}

/// The unprocessed events of a group in one partition.
#[derive(Clone, Copy, Debug)]
struct PartitionBacklog {
    partition: u32,
    /// The first sequence that is not acknowledged.
    next: u64,
    /// The running total of the events before `next`, partly estimated.
    total_before_next: u32,
}

impl<'a> QueuePositions<'a> {
    pub(crate) fn new(recent_events: &'a RecentEvents) -> Self {
        Self { recent_events, backlogs: Vec::new(), reads_left: READS_MAX }
    }

    /// How many events the group must process before the event with this sequence. This event must
    /// exist.
    pub(crate) fn events_before(&mut self, group: &'a ConsumerGroup, sequence: u64) -> u64 {
        if group.min_cursor() + 1 >= sequence {
            return 0;
        }
        let known = self.backlogs.iter().position(|backlog| backlog.group.id() == group.id());
        let index = known.unwrap_or_else(|| {
            self.backlogs.push(GroupBacklog::new(self.recent_events, group, &mut self.reads_left));
            self.backlogs.len() - 1
        });
        self.backlogs[index].count_before(self.recent_events, sequence, &mut self.reads_left)
    }
}

impl<'a> GroupBacklog<'a> {
    fn new(recent_events: &RecentEvents, group: &'a ConsumerGroup, reads_left: &mut u64) -> Self {
        let first = group.min_cursor() + 1;
        let counted_from = recent_events.event_counts.counted_from(first, recent_events.last());
        let dead_letters: Vec<_> =
            group.dead_letters_from(counted_from).take(*reads_left as usize).collect();
        *reads_left -= dead_letters.len() as u64;
        let events = dead_letters.into_iter().map(|dead_letter| &dead_letter.event);
        let after_cursor =
            events.filter(|event| event.sequence() > group.cursor(partition_of(event.product())));
        let dead_letters = after_cursor.map(EventRecord::sequence).collect();
        let mask = needed_partitions(group);
        let partitions = (0..PARTITIONS)
            .filter(|partition| mask & 1 << partition != 0)
            .map(|partition| PartitionBacklog::new(recent_events, group, partition, counted_from))
            .collect();
        Self { group, first, counted_from, partitions, dead_letters, pages: Vec::new() }
    }

    /// Number of unprocessed events before `sequence`.
    fn count_before(
        &mut self,
        recent_events: &RecentEvents,
        sequence: u64,
        reads_left: &mut u64,
    ) -> u64 {
        let from = self.counted_from;
        let to = sequence / PAGE_SEQUENCES * PAGE_SEQUENCES;
        if from >= to {
            return self.count_in_page_parts(recent_events, self.first, sequence, reads_left);
        }
        self.count_in_page_parts(recent_events, self.first, from, reads_left)
            + self.count_in_page_parts(recent_events, to, sequence, reads_left)
            + self.count_in_whole_pages(recent_events, from, to)
    }

    /// Number of unprocessed events from `from` up to but not including `to`. Both are page
    /// boundaries.
    fn count_in_whole_pages(&self, recent_events: &RecentEvents, from: u64, to: u64) -> u64 {
        let Some(totals) = recent_events.event_counts.totals_before(to) else { return to - from };
        let kinds = self.group.settings().selected_kinds();
        let counted: u64 = self
            .partitions
            .iter()
            .filter(|backlog| backlog.next < to)
            .map(|backlog| {
                let total = totals.total(backlog.partition, kinds);
                u64::from(total.wrapping_sub(backlog.total_before_next))
            })
            .sum();
        let dead_letters = self.dead_letters.partition_point(|sequence| *sequence < to);
        counted.saturating_sub(dead_letters as u64)
    }

    /// Number of unprocessed events from `from` up to but not including `to`. This range covers
    /// only parts of pages.
    fn count_in_page_parts(
        &mut self,
        recent_events: &RecentEvents,
        from: u64,
        to: u64,
        reads_left: &mut u64,
    ) -> u64 {
        if to.saturating_sub(from) > 2 * PAGE_SEQUENCES {
            // The running totals do not include these events, and they are not in memory. Assume
            // that the group needs all of them.
            return to - from;
        }
        let mut from = from;
        let mut sum = 0;
        while from < to {
            let page = from / PAGE_SEQUENCES * PAGE_SEQUENCES;
            let end = to.min(page + PAGE_SEQUENCES);
            sum += match self.unprocessed_in_page(recent_events, page, reads_left) {
                Some(unprocessed) => {
                    let count_before =
                        |limit: u64| unprocessed.partition_point(|sequence| *sequence < limit);
                    (count_before(end) - count_before(from)) as u64
                }
                None => self.estimate_in_page(recent_events, page, from, end),
            };
            from = end;
        }
        sum
    }

    /// The sequences of a page that the group must still process. `None` if they are not in memory,
    /// or the request has read too many events.
    fn unprocessed_in_page(
        &mut self,
        recent_events: &RecentEvents,
        page: u64,
        reads_left: &mut u64,
    ) -> Option<&[u64]> {
        let known = self.pages.iter().position(|(known_page, _)| *known_page == page);
        let index = match known {
            Some(index) => index,
            None => {
                let left = reads_left.checked_sub(PAGE_SEQUENCES)?;
                let from = page.max(self.first);
                let blocks = recent_events.blocks_from(from, page + PAGE_SEQUENCES - from)?;
                *reads_left = left;
                let events = blocks.iter().flat_map(|block| block.events_from(from));
                let events = events.take_while(|event| event.sequence() < page + PAGE_SEQUENCES);
                let unprocessed =
                    events.filter(|event| self.group.needs_event(event)).map(EventRecord::sequence);
                self.pages.push((page, unprocessed.collect()));
                self.pages.len() - 1
            }
        };
        Some(&self.pages[index].1)
    }

    /// Estimates the number of unprocessed events from `from` up to but not including `to`, which
    /// are in the same page. It assumes that the events of each partition are evenly distributed.
    fn estimate_in_page(&self, recent_events: &RecentEvents, page: u64, from: u64, to: u64) -> u64 {
        let event_counts = &recent_events.event_counts;
        let (Some(page_start), Some(page_end)) =
            (event_counts.totals_before(page), event_counts.totals_before(page + PAGE_SEQUENCES))
        else {
            return to - from;
        };
        let kinds = self.group.settings().selected_kinds();
        let page_len = PAGE_SEQUENCES.min(recent_events.last() + 1 - page);
        let scaled_count = |backlog: &PartitionBacklog| {
            let partition = backlog.partition;
            let count =
                page_end.total(partition, kinds).wrapping_sub(page_start.total(partition, kinds));
            let part_len = to.saturating_sub(from.max(self.group.cursor(partition) + 1));
            u64::from(count) * part_len
        };
        self.partitions.iter().map(scaled_count).sum::<u64>() / page_len
    }
}

impl PartitionBacklog {
    fn new(
        recent_events: &RecentEvents,
        group: &ConsumerGroup,
        partition: u32,
        counted_from: u64,
    ) -> Self {
        let next = (group.cursor(partition) + 1).max(counted_from);
        let page = next / PAGE_SEQUENCES * PAGE_SEQUENCES;
        let total_before = |boundary| {
            let totals = recent_events.event_counts.totals_before(boundary);
            totals.map(|totals| totals.total(partition, group.settings().selected_kinds()))
        };
        let page_start = total_before(page).unwrap_or_default();
        let in_page = total_before(page + PAGE_SEQUENCES)
            .map_or(0, |page_end| page_end.wrapping_sub(page_start));
        // Sequences start with 1, so the first page has one sequence less.
        let first = page.max(1);
        let page_len = page + PAGE_SEQUENCES - first;
        // Assume that the events are evenly distributed in the page. Round to the nearest number.
        let before_next =
            (u64::from(in_page) * next.saturating_sub(first) + page_len / 2) / page_len;
        Self { partition, next, total_before_next: page_start.wrapping_add(before_next as u32) }
    }
}

/// Bit mask of the partitions that the group needs. If the group's settings list products, these
/// are the partitions of the products. Otherwise, the group needs all partitions.
fn needed_partitions(group: &ConsumerGroup) -> u64 {
    let products = group.settings().products;
    let bits =
        products.iter().filter(|product| product.0 != 0).map(|product| 1 << partition_of(*product));
    match bits.fold(0, |mask, bit: u64| mask | bit) {
        0 => u64::MAX,
        mask => mask,
    }
}

/// How fast the cursor of each group moves, measured by the leader. The replica thread writes it.
#[derive(Debug, Default)]
pub(crate) struct AckRates {
    groups: ArcSwap<Vec<AckRate>>,
}

/// The rate of one group.
#[derive(Clone, Copy, Debug)]
struct AckRate {
    group: u32,
    /// The time of the last measurement, and the cursor at this time.
    since_ms: u64,
    cursor: u64,
    /// Sequences per second. `None` if it is not measured yet.
    smoothed: Option<f64>,
}

impl AckRates {
    /// Measures the rates from the current cursors. `groups` contains the id and the cursor of each
    /// group.
    pub(crate) fn sample(&self, groups: impl Iterator<Item = (u32, u64)>, now_ms: u64) {
        let previous = self.groups.load();
        let measure = |(group, cursor)| match previous.iter().find(|rate| rate.group == group) {
            Some(rate) => rate.updated(cursor, now_ms),
            None => AckRate { group, since_ms: now_ms, cursor, smoothed: None },
        };
        let current = groups.map(measure).collect();
        self.groups.store(Arc::new(current));
    }

    /// The rate of a group, in thousandths of a sequence per second. 0 = no progress, or unknown.
    pub(crate) fn rate_milli(&self, group: u32) -> u64 {
        let rates = self.groups.load();
        let rate = rates.iter().find(|rate| rate.group == group).and_then(|rate| rate.smoothed);
        rate.map_or(0, |rate| (rate * 1000.0) as u64)
    }

    /// Time until a group has advanced by this many sequences, in milliseconds. 0 = unknown.
    pub(crate) fn eta_ms(&self, group: u32, distance: u64) -> u64 {
        match self.rate_milli(group) {
            0 => 0,
            milli => (u128::from(distance) * 1_000_000 / u128::from(milli))
                .try_into()
                .unwrap_or(u64::MAX),
        }
    }

    /// Removes all measurements. Called when this node stops leading, because it no longer
    /// measures.
    pub(crate) fn reset(&self) {
        self.groups.store(Arc::default());
    }
}

impl AckRate {
    fn updated(self, cursor: u64, now_ms: u64) -> Self {
        let elapsed_ms = now_ms.saturating_sub(self.since_ms);
        if elapsed_ms < RATE_INTERVAL_MS {
            return self;
        }
        let measured = cursor.saturating_sub(self.cursor) as f64 * 1000.0 / elapsed_ms as f64;
        let smoothed = self.smoothed.map_or(measured, |old| old + SMOOTHING * (measured - old));
        Self { since_ms: now_ms, cursor, smoothed: Some(smoothed), ..self }
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::event::{EVENT_LEN, Event, EventKind};
    use sluice_protocol::group::{GroupName, GroupSettings};
    use sluice_protocol::limits::ITEMS_MAX;
    use sluice_protocol::{ProductId, ReservationId, UserId};

    use super::super::{EventBlock, event_counts};
    use super::*;

    /// Alternates between reservations and confirmations, for about a hundred products.
    fn event(sequence: u64) -> EventRecord {
        EventRecord::from(Event {
            sequence,
            index: sequence,
            time_ms: sequence,
            kind: [EventKind::Reserved, EventKind::Confirmed][sequence as usize % 2],
            product: ProductId(1 + sequence % 99),
            user: UserId(1),
            quantity: 1,
            id: ReservationId(u128::from(sequence)),
            detail: 0,
        })
    }

    /// Creates this many events. Only the newest `in_memory` are in memory.
    fn recent_events(events: u64, in_memory: usize) -> RecentEvents {
        let recent_events = RecentEvents::new(in_memory * EVENT_LEN, 1 << 10);
        for first in (1..=events).step_by(1000) {
            recent_events
                .push(Arc::new(EventBlock::new((first..first + 1000).map(event).collect())));
            recent_events.set_stored_upto(first + 999);
        }
        recent_events
    }

    fn group(id: u32, settings: GroupSettings, cursor: u64) -> ConsumerGroup {
        ConsumerGroup::new(
            id,
            GroupName::new("orders").expect("the name is valid"),
            settings,
            cursor,
        )
    }

    /// The settings of a group that needs only the confirmations of one product.
    fn one_product() -> GroupSettings {
        let mut settings =
            GroupSettings { kinds: EventKind::Confirmed.bit(), ..GroupSettings::default() };
        settings.products[0] = ProductId(7);
        settings
    }

    #[test]
    fn positions_are_exact_in_memory_and_at_most_32_events_off_elsewhere() {
        let count = |from: u64, to: u64, group: &ConsumerGroup| {
            (from..to).filter(|sequence| group.needs_event(&event(*sequence))).count() as u64
        };
        for (in_memory, cursor) in [(100_000, 0), (100_000, 5_000), (10_000, 5_000)] {
            let recent_events = recent_events(100_000, in_memory);
            let all_events = group(1, GroupSettings::default(), cursor);
            let confirmations = group(
                2,
                GroupSettings { kinds: EventKind::Confirmed.bit(), ..GroupSettings::default() },
                cursor,
            );
            for sequence in [1, 2, 5_001, 5_002, 8_191, 8_192, 8_193, 50_000, 99_999, 100_000] {
                for group in [&all_events, &confirmations] {
                    let position =
                        QueuePositions::new(&recent_events).events_before(group, sequence);
                    let expected = count(1, sequence, group);
                    let error_max = if in_memory == 100_000 { 0 } else { 32 };
                    assert!(
                        position.abs_diff(expected) <= error_max,
                        "position of event {sequence}: {position} instead of {expected}"
                    );
                }
            }
        }
    }

    #[test]
    fn the_cost_of_a_full_request_does_not_depend_on_the_lag() {
        let cost = |events: u64| {
            let recent_events = recent_events(events, events as usize);
            let groups = [group(1, GroupSettings::default(), 0), group(2, one_product(), 0)];
            let mut positions = QueuePositions::new(&recent_events);
            let before = event_counts::totals_read();
            for item in 1..=ITEMS_MAX as u64 {
                positions
                    .events_before(&groups[item as usize % 2], events * item / ITEMS_MAX as u64);
            }
            event_counts::totals_read() - before + READS_MAX - positions.reads_left
        };
        let (small_lag, large_lag) = (cost(100_000), cost(1_000_000));
        let cost_max = READS_MAX + 4 * u64::from(PARTITIONS) * ITEMS_MAX as u64;
        assert!(
            large_lag <= cost_max,
            "{large_lag} events and totals read, but the maximum is {cost_max}"
        );
        assert!(
            large_lag <= small_lag + small_lag / 2,
            "{small_lag} events and totals read, and {large_lag} if the groups lag ten times as far"
        );
    }

    #[test]
    fn the_rate_is_smoothed_and_determines_the_remaining_time() {
        let rates = AckRates::default();
        rates.sample([(1, 1_000)].into_iter(), 0);
        assert_eq!((rates.rate_milli(1), rates.eta_ms(1, 500)), (0, 0));
        rates.sample([(1, 2_000)].into_iter(), 1_000);
        assert_eq!((rates.rate_milli(1), rates.eta_ms(1, 500)), (1_000_000, 500));
        rates.sample([(1, 2_000)].into_iter(), 1_100);
        assert_eq!(
            rates.rate_milli(1),
            1_000_000,
            "a measurement that is too short must not change the rate"
        );
        rates.sample([(1, 2_000)].into_iter(), 2_000);
        assert_eq!(rates.rate_milli(1), 800_000);
        rates.reset();
        assert_eq!(rates.rate_milli(1), 0);
    }
}
