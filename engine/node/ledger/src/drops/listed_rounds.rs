//! What the lists of waiting carts need of their drops.

use sluice_protocol::line::LineReply;

use super::table::Drops;

impl Drops {
    /// The id of each drop's sale.
    pub(crate) fn sales(&self) -> impl Iterator<Item = u64> {
        self.drops.keys().copied()
    }

    /// The rounds of a drop that must have a list. Its trial is first.
    pub(crate) fn rounds_with_lists(&self, sale: u64) -> Vec<u32> {
        let Some(drop) = self.get(sale).filter(|drop| drop.terms.list().is_some()) else {
            return Vec::new();
        };
        let rounds = [drop.trial, drop.round].into_iter().filter_map(|number| self.round(number));
        rounds.filter(|round| round.closes_ms > drop.advanced_ms).map(|it| it.number).collect()
    }

    /// Keeps the last public state of a raffle, unless its round is forgotten.
    pub(crate) fn keep_draw(&mut self, round: u32, last_state: LineReply) {
        if self.rounds.contains_key(&round) {
            self.round_mut(round).draws.push(last_state);
        }
    }
}
