//! What the model stores about its restores, and the gaps that they leave among the sequences.

use std::collections::BTreeMap;

use sluice_protocol::restore::RestoreStatus;
use sluice_protocol::sale::SaleName;

/// The part of the catalogue that a change replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum CataloguePart {
    Terms(u64),
    Draws(u64),
    Tier(u64, u8),
    ReturnTerms(u64),
    SaleOf(u64),
    EmptySale(SaleName),
    BanOf(u64),
    TicketOf(SaleName, u64),
    KeyLimit(SaleName, u64),
    Forgotten(u64),
    /// One topic of the notices about a drop.
    Drop(SaleName, u8),
    /// The count in the event with this sequence.
    KeptCount(u64),
}

/// [`RestoreStatus`] explains most fields. The default is a ledger that was never restored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ModelRestore {
    /// For each restore, the sequence before its gap, and the last one in it.
    pub(super) gaps: Vec<(u64, u64)>,
    /// The ends of the gaps for which the operator has said that the catch-up was complete.
    pub(super) vouched: Vec<u64>,
    pub(super) origin: u128,
    pub(super) previous: u128,
    pub(super) last_known: u64,
    pub(super) missing_from_ms: u64,
    pub(super) counts_from_ms: u64,
    pub(super) is_paused: bool,
    pub(super) is_caught_up: bool,
    pub(super) were_changes_recorded: bool,
    pub(super) has_catalogue: bool,
    /// For each product, the units that orders have needed and that no restock explains.
    pub(super) added_units: BTreeMap<u64, u64>,
    /// The sequence of the last change that the takeover has repeated for each part.
    pub(super) repeated: BTreeMap<CataloguePart, u64>,
}

impl ModelRestore {
    pub(super) fn gap_end(&self) -> u64 {
        self.gaps.last().map_or(0, |(_, last)| *last)
    }

    /// Whether only a lost cluster can have had an event with this sequence.
    pub(super) fn skips(&self, sequence: u64) -> bool {
        self.gaps.iter().any(|(after, last)| *after < sequence && sequence <= *last)
    }

    /// The end of the gap of each restore since the event with this sequence.
    pub(super) fn gap_ends_from(&self, sequence: u64) -> impl Iterator<Item = u64> {
        self.gaps.iter().map(|(_, last)| *last).filter(move |last| sequence <= *last)
    }

    /// Whether each restore since this event has had a complete catch-up.
    pub(super) fn is_vouched_for(&self, sequence: u64) -> bool {
        self.gap_ends_from(sequence).all(|end| self.vouched.contains(&end))
    }

    pub(super) fn stream_upto(&self, last: u64) -> EventStream<'_> {
        EventStream { last, gaps: &self.gaps }
    }

    /// `None` if there was no restore.
    pub(super) fn status(&self) -> Option<RestoreStatus> {
        let (_, gap_end) = *self.gaps.last()?;
        let clusters = [self.origin, self.previous];
        let numbers = [self.last_known, gap_end, self.missing_from_ms, self.counts_from_ms];
        let status = RestoreStatus::new(clusters, numbers, self.is_caught_up, !self.is_paused);
        Some(status.with_catalogue(self.were_changes_recorded, self.has_catalogue))
    }
}

/// The sequences up to `last`. Each of them has an event, unless it is in a gap.
#[derive(Clone, Copy, Debug)]
pub(super) struct EventStream<'a> {
    pub(super) last: u64,
    gaps: &'a [(u64, u64)],
}

impl EventStream<'_> {
    /// The number of events after `after`, up to and including `last`.
    pub(super) fn count(self, after: u64, last: u64) -> u64 {
        let overlap = |gap: &(u64, u64)| gap.1.min(last).saturating_sub(gap.0.max(after));
        last.saturating_sub(after) - self.gaps.iter().map(overlap).sum::<u64>()
    }

    /// The highest sequence that this many events follow. 0 if there are fewer.
    pub(super) fn before_newest(self, events: u64) -> u64 {
        let mut sequence = self.count(0, self.last).saturating_sub(events);
        let has_enough = self.count(0, self.last) >= events;
        for (after, last) in self.gaps {
            if has_enough && sequence >= *after && *last <= self.last {
                sequence += last - after;
            }
        }
        sequence
    }
}
