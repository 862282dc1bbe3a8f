//! The sequences after its cursor that a pool has acknowledged, and how far it has delivered.

use sluice_protocol::limits::POOL_PENDING_MAX;

/// One leader leaves at most one range after each pending event. The rest is for acknowledgements
/// of events that an earlier leader has delivered.
const RANGES_MAX: usize = 2 * POOL_PENDING_MAX;

/// Starts the appendix of a pool in an image.
const MARK: &[u8] = b"pool";

/// Ascending ranges that touch neither each other nor the cursor. Each is the sequence before it,
/// and its last one.
#[derive(Clone, Debug, Default)]
pub struct AckedRanges {
    ranges: Vec<(u64, u64)>,
    sequences: u64,
    /// A pool delivers in order, so workers may have any event up to this one. 0 = unknown.
    pub(super) delivered_upto: u64,
}

impl AckedRanges {
    /// The ranges.
    pub fn ranges(&self) -> &[(u64, u64)] {
        &self.ranges
    }

    pub(super) fn sequences(&self) -> u64 {
        self.sequences
    }

    /// The end of the acknowledged sequences that directly follow `after`, or else `after`.
    pub(super) fn end_after(&self, after: u64) -> u64 {
        let earlier = &self.ranges[..self.ranges.partition_point(|range| range.0 <= after)];
        earlier.last().map_or(after, |range| range.1.max(after))
    }

    /// Adds a range that ends after the cursor. Returns the new cursor, or `None` without space.
    pub(super) fn insert(&mut self, cursor: u64, (after, last): (u64, u64)) -> Option<u64> {
        let start = self.ranges.partition_point(|range| range.1 < after);
        let end = self.ranges.partition_point(|range| range.0 <= last);
        if start == end && after > cursor && self.ranges.len() == RANGES_MAX {
            return None;
        }
        let mut merged = (after, last);
        for (after, last) in &self.ranges[start..end] {
            merged = (merged.0.min(*after), merged.1.max(*last));
            self.sequences -= last - after;
        }
        if after <= cursor {
            self.ranges.drain(..end);
            return Some(merged.1);
        }
        self.ranges.splice(start..end, [merged]);
        self.sequences += merged.1 - merged.0;
        Some(cursor)
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(MARK);
        let bounds = self.ranges.iter().flat_map(|(after, last)| [*after, *last]);
        let delivered = Some(self.delivered_upto).filter(|sequence| *sequence > 0);
        out.extend(bounds.chain(delivered).flat_map(u64::to_le_bytes));
    }

    /// `None` unless these are the ranges of a pool with this cursor, in a stream up to `last`.
    pub(super) fn decode(bytes: &[u8], cursor: u64, last: u64) -> Option<Self> {
        let (words, []) = bytes.strip_prefix(MARK)?.as_chunks() else { return None };
        let mut bounds: Vec<u64> = words.iter().copied().map(u64::from_le_bytes).collect();
        let delivered = if bounds.len() % 2 == 1 { bounds.pop() } else { None };
        let (pairs, []) = bounds.as_chunks::<2>() else { return None };
        let is_valid = pairs.len() <= RANGES_MAX
            && delivered.is_none_or(|sequence| (1..=last).contains(&sequence))
            && bounds.is_sorted_by(|bound, next| bound < next)
            && bounds.iter().all(|bound| cursor < *bound && *bound <= last);
        is_valid.then(|| Self {
            ranges: pairs.iter().map(|[after, last]| (*after, *last)).collect(),
            sequences: pairs.iter().map(|[after, last]| last - after).sum(),
            delivered_upto: delivered.unwrap_or(0),
        })
    }
}
