//! The places that a lost cluster has given out after the backup.
//!
//! A restored line has not counted them, so it would never call them. But it has the key that has
//! signed them, and so it learns of each one when its user presents it.

use sluice_protocol::line::order::EARLY_END;

use super::line::LedgerLine;
use crate::Waves;
use crate::command::ClaimCommand;

impl Waves<'_> {
    /// Call it when the pause has ended. In a line that seems empty, the first newcomer would
    /// otherwise begin at the end, and so pass all early places for good.
    pub(crate) fn expect_lost_places(&mut self) {
        if !self.log.rules().takes_lost_places {
            return;
        }
        let drawn = self.rooms.lines.values().filter(|line| line.state.is_drawn);
        let empty = drawn.filter(|line| line.state.tiers.is_empty());
        for sale in empty.map(|line| line.state.sale).collect::<Vec<_>>() {
            self.change_line(sale, |line, _| line.add_uncalled_tier(0));
        }
    }

    /// Makes a restored line reach as far as a genuine place, and gives it the place's tier.
    pub(super) fn count_lost_place(&mut self, sale: u64, claim: &ClaimCommand) {
        if self.log.restore().skipped.is_empty() || !self.log.rules().takes_lost_places {
            return;
        }
        let ClaimCommand { tier, position, .. } = *claim;
        let line = &self.rooms.lines[&sale];
        let late_joins = position.saturating_add(1).saturating_sub(EARLY_END);
        // The highest numbers say that the place has no position.
        if !line.state.is_drawn || late_joins >= EARLY_END {
            return;
        }
        if position >= line.end() || line.state.tiers.iter().all(|cursor| cursor.tier != tier) {
            self.change_line(sale, |line, _| {
                line.state.late_joins = line.state.late_joins.max(late_joins);
                line.add_uncalled_tier(tier);
            });
        }
    }
}

impl LedgerLine {
    /// Adds a tier that the line lacks, for a place that can be anywhere in the line.
    pub(super) fn add_uncalled_tier(&mut self, tier: u8) {
        if self.state.tiers.iter().all(|cursor| cursor.tier != tier) {
            let front = self.state.tiers.iter().map(|cursor| cursor.passed_below).min();
            let index = self.add_tier(tier, front.unwrap_or(0));
            self.move_to_front(index);
        }
    }
}
