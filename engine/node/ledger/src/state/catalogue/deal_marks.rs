//! The part of a sale that net threads read to show a deal. It is not part of an image.

use sluice_protocol::DropRound;

/// What a page shows about the deals of a drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DealMarks {
    /// The round that runs, or else the next one, or else the last one. It is no trial.
    pub round: DropRound,
    /// The opening of the slot after it.
    pub following_ms: Option<u64>,
    /// The quota of all products together.
    pub shared_quota: Option<u64>,
    /// Whether only the items that ask get the deal.
    pub has_usual_orders: bool,
    /// Whether carts can wait.
    pub has_list: bool,
    /// `None` without a waiting room, and 0 if this gives no turns.
    pub turn_ms: Option<u32>,
}
