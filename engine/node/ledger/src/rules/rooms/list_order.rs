//! One order for the users of a room and the carts of its list: the raffle, the draw of the room,
//! and then visitors and entries as they have arrived.
//!
//! A late cart knows how many visitors were there before it. It waits until the room has called all
//! of them for a wave, and while one of them wishes for free units. A wave leaves the units of
//! earlier carts free, and the list makes their offers in the same entry.

use std::collections::{BTreeMap, BTreeSet};

use sluice_protocol::ProductId;
use sluice_protocol::line::order::EARLY_END;

use super::RoomCheck;
use super::room::LedgerRoom;
use super::supply::SaleSupply;
use crate::state::drops::LedgerDrop;
use crate::state::lists::{CartList, ListState, QueueKey, place_in_room};
use crate::views::demand::CartDemand;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::settings::CARTS_PER_WAVE_MAX;

/// The units that a wave leaves to the carts before its applicants.
pub(super) struct CartShare<'a> {
    list: Option<&'a CartList>,
    /// The next cart of each queue that may still fit, by its position.
    fronts: BTreeSet<(u64, QueueKey)>,
    carts: usize,
    /// By product id.
    pub(super) units: BTreeMap<u64, u64>,
    /// What is left for the applicants.
    pub(super) supply: SaleSupply,
    /// The places before this position are before a cart that gets units.
    pub(super) passed_below: u64,
}

impl<'p> RoomCheck<'p> {
    /// The number of late visitors who are before a cart that enters now.
    pub(crate) fn late_visitors(&self, list: &ListState) -> u64 {
        let room = self.room_beside(list).filter(|_| self.log.rules().one_queue);
        room.map_or(0, |room| room.state.late_joins)
    }

    /// Whether the room needs the units of the cart with this position, or may need them for a user
    /// before it.
    pub(crate) fn is_before_cart(
        &self,
        list: &ListState,
        position: u64,
        demand: &CartDemand,
    ) -> bool {
        mutant!(ListPassesVisitors => return self.has_promised(list.sale, demand));
        let place = place_in_room(position);
        let room = self.room_beside(list).filter(|_| !self.sales.is_room_off(list.sale));
        let is_awaited = room.is_some_and(|room| {
            let mut earlier = room.wishes.first_of_each_kind().filter(|it| it.position < place);
            room.heard_below() < place || earlier.any(|wish| self.has_units_for(room, wish))
        });
        is_awaited || self.has_promised_to_admitted(list.sale, demand)
    }

    /// The list of a room, if it has carts that could get offers.
    pub(super) fn list_beside(self, room: &LedgerRoom) -> Option<&'p CartList> {
        let round = self.drops.get(room.state.sale).map(LedgerDrop::front_round)?;
        let list = self.lists.started(round, self.drops, self.log.now_ms());
        list.filter(|_| self.log.rules().one_queue)
    }

    /// The room of the public draw in the round of a list.
    fn room_beside(&self, list: &ListState) -> Option<&LedgerRoom> {
        let draw = self.drops.get(list.sale)?.draws.iter().rfind(|it| it.round == list.round)?;
        self.rooms.find(list.sale, draw.line_id)
    }
}

impl LedgerRoom {
    /// Each user before this position who is present has claimed.
    fn heard_below(&self) -> u64 {
        let passed = self.state.tiers.iter().map(|it| it.passed_below).fold(self.end(), u64::min);
        let first = if self.state.early_list.len == 0 { EARLY_END } else { 0 };
        passed.max(first).max(self.added.silent_below)
    }
}

impl<'a> CartShare<'a> {
    pub(super) fn new(list: Option<&'a CartList>, supply: &SaleSupply) -> Self {
        let queues = list.iter().map(|list| &list.queues);
        let fronts =
            queues.flat_map(|it| it.keys().filter_map(|key| Some((it.first_of(key)?.0, key))));
        Self {
            list,
            fronts: fronts.collect(),
            carts: 0,
            units: BTreeMap::new(),
            supply: supply.clone(),
            passed_below: 0,
        }
    }

    /// Adds the units of the carts before the user with this position. Returns `false` if these are
    /// too many for one wave, so that the user must wait for the next.
    pub(super) fn add_carts_before(
        &mut self,
        user_position: u64,
        room: &LedgerRoom,
        check: &RoomCheck<'_>,
    ) -> bool {
        // Users from here on are not called for the units that a cart can have.
        let last_place = user_position.min(room.state.wave.common_below);
        while let Some(&(position, key)) = self.fronts.first()
            && place_in_room(position) <= last_place
        {
            if self.carts == CARTS_PER_WAVE_MAX {
                return false;
            }
            self.fronts.pop_first();
            if self.add_cart(key, room, check) {
                self.carts += 1;
                self.passed_below = place_in_room(position);
                let next = self.list.and_then(|list| list.queues.position_after(key, position));
                self.fronts.extend(next.map(|position| (position, key)));
            }
        }
        true
    }

    /// Returns whether its units are free.
    fn add_cart(&mut self, key: QueueKey, room: &LedgerRoom, check: &RoomCheck<'_>) -> bool {
        let sale = room.state.sale;
        let units = u64::from(key.1);
        let product = check.unclosed_product(sale, ProductId(check.stock.get(key.0).id));
        let product = product.filter(|it| check.is_open_for(it, check.settings_of_sale(sale), 0));
        let Some(product) = product else { return false };
        let has_units = check.parts_of(product, 0).all(|part| {
            let (_, common) = check.unpromised_units(room, part.product, 0);
            self.units.get(&part.product.id).unwrap_or(&0) + units * part.each <= common
        });
        let mut tiers = 0..room.state.tiers.len();
        if !has_units || tiers.any(|index| room.spare_units(&self.supply, index).1 < units) {
            return false;
        }
        for part in check.parts_of(product, 0) {
            *self.units.entry(part.product.id).or_default() += units * part.each;
        }
        self.supply.tiers.iter_mut().for_each(|tier| tier.common -= units);
        true
    }
}
