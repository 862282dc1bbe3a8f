//! The return terms of one product, and its part of the folded records.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;

use crate::state::records::RecordList;

/// A product has this from its first folded record or return term on.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq)]
pub(crate) struct ProductReturns {
    /// How long after its confirm an order keeps its folded record.
    pub(crate) period_ms: u64,
    pub(crate) allows_unverified: bool,
    /// All portions of the orders in which this product has the longest period, the oldest first.
    pub(crate) queue: RecordList,
    /// Its units in folded records, in whichever queue they are.
    pub(crate) recorded_units: u64,
    /// Those of them that have not come back.
    pub(crate) recorded_sold: u64,
}

impl Default for ProductReturns {
    fn default() -> Self {
        Self {
            period_ms: RETURN_PERIOD_MS_DEFAULT,
            allows_unverified: true,
            queue: RecordList::default(),
            recorded_units: 0,
            recorded_sold: 0,
        }
    }
}
