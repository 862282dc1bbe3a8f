//! The places that a lost cluster has given out after the backup.
//!
//! A restored room has not counted them, so it would never call them. But it has the key that has
//! signed them, and so it learns of each one when its user presents it.

use sluice_protocol::line::order::EARLY_END;

use super::Reception;
use super::room::LedgerRoom;
use crate::vocabulary::command::ClaimCommand;

impl Reception<'_, '_> {
    /// Call it when the pause has ended. In a room that seems empty, the first newcomer would
    /// otherwise begin at the end, and so pass all early places for good.
    pub(crate) fn expect_lost_places(&mut self) {
        if !self.log.rules().takes_lost_places {
            return;
        }
        let drawn = self.rooms.present.values().filter(|room| room.state.is_drawn);
        let empty = drawn.filter(|room| room.state.tiers.is_empty());
        for sale in empty.map(|room| room.state.sale).collect::<Vec<_>>() {
            self.change_room(sale, |room, _| room.add_uncalled_tier(0));
        }
    }

    /// Makes a restored room reach as far as a genuine place, and gives it the place's tier.
    pub(super) fn count_lost_place(&mut self, sale: u64, claim: &ClaimCommand) {
        if self.log.restore().skipped.is_empty() || !self.log.rules().takes_lost_places {
            return;
        }
        let ClaimCommand { tier, position, .. } = *claim;
        let room = &self.rooms.present[&sale];
        let late_joins = position.saturating_add(1).saturating_sub(EARLY_END);
        // The highest numbers say that the place has no position.
        if !room.state.is_drawn || late_joins >= EARLY_END {
            return;
        }
        if position >= room.end() || room.state.tiers.iter().all(|cursor| cursor.tier != tier) {
            self.change_room(sale, |room, _| {
                room.state.late_joins = room.state.late_joins.max(late_joins);
                room.add_uncalled_tier(tier);
            });
        }
    }
}

impl LedgerRoom {
    /// Adds a tier that the room lacks, for a place that can be anywhere in the room.
    pub(super) fn add_uncalled_tier(&mut self, tier: u8) {
        if self.state.tiers.iter().all(|cursor| cursor.tier != tier) {
            let front = self.state.tiers.iter().map(|cursor| cursor.passed_below).min();
            let index = self.add_tier(tier, front.unwrap_or(0));
            self.move_to_front(index);
        }
    }
}
