//! What the portions of an order share while they are confirmed in turn.

use sluice_protocol::replacement::ReplacementKind;

#[derive(Default)]
pub(crate) struct OrderPayment {
    /// The exchange or the transfer that makes the order.
    pub(crate) part_of: Option<ReplacementKind>,
    /// The order and its first round. Most orders have no other, and so allocate nothing.
    first: Option<(u128, u32)>,
    other_rounds: Vec<u32>,
}

impl OrderPayment {
    pub(crate) fn new(part_of: Option<ReplacementKind>) -> Self {
        Self { part_of, ..Self::default() }
    }

    /// Returns whether no earlier portion of this order was in this round.
    pub(crate) fn add_round(&mut self, order: u128, round: u32) -> bool {
        match self.first.filter(|first| first.0 == order) {
            Some((_, first)) if first == round || self.other_rounds.contains(&round) => {
                return false;
            }
            Some(_) => self.other_rounds.push(round),
            None => (self.first, self.other_rounds) = (Some((order, round)), Vec::new()),
        }
        true
    }
}
