//! What a ledger remembers about its restores. An image has it in the appendix of its header.
//!
//! Deliberately not here: the rules of a restored ledger (`restore`).

use std::collections::BTreeMap;

use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::limits::STOCK_MAX;
use sluice_protocol::restore::RestoreStatus;

use crate::image_parts::ImageError;

const INVALID: ImageError = ImageError::Damaged("the record of its restore is invalid");

/// [`RestoreStatus`] explains most fields. The default is a ledger that was never restored.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RestoreState {
    pub(super) is_paused: bool,
    pub(super) is_caught_up: bool,
    pub(super) origin: u128,
    pub(super) previous: u128,
    pub(super) last_known: u64,
    pub(super) missing_from_ms: u64,
    pub(super) counts_from_ms: u64,
    /// The first and the last sequence that each restore has skipped, in ascending order.
    pub(super) skipped: Vec<(u64, u64)>,
    /// For the slot of a product, the units that its stock lacked for the orders of the takeover.
    /// Units that become free in the pause replace them, so that none exists twice.
    pub(super) added_units: BTreeMap<u32, u64>,
}

impl RestoreState {
    pub(super) fn gap_end(&self) -> u64 {
        self.skipped.last().map_or(0, |(_, last)| *last)
    }

    pub(super) fn status(&self) -> RestoreStatus {
        let numbers = [self.last_known, self.gap_end(), self.missing_from_ms, self.counts_from_ms];
        RestoreStatus::new(
            [self.origin, self.previous],
            numbers,
            self.is_caught_up,
            !self.is_paused,
        )
    }

    pub(super) fn to_appendix(&self) -> Vec<u8> {
        match self.skipped.is_empty() {
            true => Vec::new(),
            false => rkyv::to_bytes::<rancor::Failure>(self).expect("memory has space").to_vec(),
        }
    }

    /// `sequence` is that of the image.
    pub(super) fn from_appendix(bytes: &[u8], sequence: u64) -> Result<Self, ImageError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let state: Self = rkyv::from_bytes::<_, rancor::Failure>(bytes).map_err(|_| INVALID)?;
        let is_valid = (1..=sequence).contains(&state.gap_end())
            && state.skipped.iter().all(|(first, last)| (1..=*last).contains(first))
            && state.skipped.is_sorted_by(|gap, next| gap.1 < next.0)
            && state.added_units.values().all(|units| *units <= STOCK_MAX);
        is_valid.then_some(state).ok_or(INVALID)
    }
}
