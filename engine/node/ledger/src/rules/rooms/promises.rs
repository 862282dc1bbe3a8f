//! Keeps other orders away from the units that a room has promised to tickets and applicants. Their
//! users have done everything in time, and a late payer has not. While the room is off, the same
//! holds for a buyer without a ticket. An order by staff differs: it lowers only the stock, and no
//! quota.

use std::collections::{BTreeMap, BTreeSet};

use super::RoomCheck;
use super::room::LedgerRoom;
use crate::state::records::OutcomeRecord;
use crate::views::demand::{CartDemand, ProductDemand, RequestSoFar};
use crate::vocabulary::outcome::{Refusal, ensure};

/// For each product id: its slot and the tier of the order, and the units that the order takes.
pub(super) type TakenUnits = BTreeMap<u64, ((u32, u8), u64)>;

impl RoomCheck<'_> {
    /// Returns `Queueing` if the room of a sale is off, and a buyer would take units that are still
    /// promised to others. Each part has a slot, a tier, and its further units.
    #[inline(never)]
    pub(crate) fn spare_admitted_buyers(
        &self,
        sale: u64,
        (holder, ordered): (u64, u32),
        parts: impl Iterator<Item = ((u32, u8), u64)>,
    ) -> Result<(), Refusal> {
        let room = self.rooms.present.get(&sale).filter(|_| self.sales.is_room_off(sale));
        let Some(room) = room.filter(|room| self.keeps_promises(room)) else {
            return Ok(());
        };
        let mut taken = TakenUnits::new();
        for part @ ((slot, _), units) in parts {
            let product = self.stock.get(slot);
            if units > 0 && !product.sells_unlimited() {
                taken.insert(product.id, part);
            }
        }
        let has_ticket = room.admissions.ticket(holder).is_some_and(|it| ordered <= it.units);
        let is_needed = self.needs_units(room, &taken, has_ticket.then_some(holder));
        ensure(!is_needed, Refusal::AdmittedBuyersFirst)
    }

    /// Whether the room of a sale needs units of this demand, which has no ticket.
    pub(crate) fn has_promised(&self, sale: u64, demand: &CartDemand) -> bool {
        let room = self.rooms.present.get(&sale).filter(|room| self.keeps_promises(room));
        room.is_some_and(|room| self.needs_units(room, &self.taken_by(demand), None))
    }

    /// The same for its tickets and applicants alone, without the users who only wish for units.
    pub(super) fn has_promised_to_admitted(&self, sale: u64, demand: &CartDemand) -> bool {
        let room = self.rooms.present.get(&sale).filter(|room| self.keeps_promises(room));
        room.filter(|room| !room.admissions.is_empty()).is_some_and(|room| {
            let taken = self.taken_by(demand);
            let unnamed = |slot| self.unpromised_units(room, self.stock.get(slot), 0).1;
            taken.values().any(|((slot, _), units)| unnamed(*slot) < *units)
                || self.further_lack(room, &taken) > 0
        })
    }

    fn taken_by(&self, demand: &CartDemand) -> TakenUnits {
        let parts =
            demand.products.iter().map(|it| (it.product, ((it.known_slot(), 0), it.units())));
        parts.filter(|(_, ((slot, _), _))| !self.stock.get(*slot).sells_unlimited()).collect()
    }

    pub(crate) fn breaks_promise(&self, holds: &[OutcomeRecord]) -> bool {
        let mut taken = TakenUnits::new();
        let mut sales = BTreeSet::new();
        for hold in holds.iter().filter(|_| self.rooms.has_rooms()) {
            let product = self.stock.get(hold.product);
            sales.insert(product.selling_sale());
            if !product.sells_unlimited() {
                taken.entry(product.id).or_insert(((hold.product, hold.tier()), 0)).1 +=
                    u64::from(hold.quantity);
            }
        }
        let mut rooms = sales.iter().filter_map(|sale| self.rooms.present.get(sale));
        rooms.any(|room| self.keeps_promises(room) && self.needs_units(room, &taken, None))
    }

    /// Whether a room needs any of the taken units. `holder` is the user whose ticket covers them.
    fn needs_units(&self, room: &LedgerRoom, taken: &TakenUnits, holder: Option<u64>) -> bool {
        let sale = room.state.sale;
        taken.values().any(|(part, units)| self.takes_promised(sale, *part, *units, holder))
            || holder.is_none() && !room.admissions.is_empty() && self.further_lack(room, taken) > 0
    }

    /// How many promised units the sum of all products would lack because of the taken ones.
    pub(super) fn further_lack(&self, room: &LedgerRoom, taken: &TakenUnits) -> u64 {
        let promised = room.state.tiers.iter().map(|it| room.admissions.units_of(it.tier));
        let needed = promised.chain(taken.values().map(|(_, units)| *units)).sum();
        if self.has_common_units(room.state.sale, needed) {
            return 0;
        }
        let mut settings = self.settings_of_sale(room.state.sale);
        let mut supply = self.supply_of(room);
        let is_shut = supply.is_shut;
        if is_shut {
            // The tickets outlast the pause, and then need their units.
            settings.closes_ms = 0;
            supply = self.supply_under(room, settings, true, |it, tier| self.free_for(it, tier));
        }
        let mut rest = self.supply_under(room, settings, is_shut, |product, tier| {
            let free = self.free_for(product, tier);
            let Some(&((_, taker), units)) = taken.get(&product.id) else { return free };
            let set_aside = self.free_for(product, taker) - self.free_for(product, 0);
            free.saturating_sub(if tier == taker { units } else { units.saturating_sub(set_aside) })
        });
        if let Some(shared) = self.drops.shared_units_of(room.state.sale) {
            rest.limit(shared.room.saturating_sub(self.ordered_in(room.state.sale, taken)));
        }
        room.lacking_units(&rest).saturating_sub(room.lacking_units(&supply))
    }

    /// The taken units of a sale, without the components of bundles.
    fn ordered_in(&self, sale: u64, taken: &TakenUnits) -> u64 {
        let in_sale =
            |slot, units| if self.stock.get(slot).selling_sale() == sale { units } else { 0 };
        let all: u64 = taken.values().map(|((slot, _), units)| in_sale(*slot, *units)).sum();
        let of_bundles = taken.values().flat_map(|((slot, _), units)| {
            let components = self.stock.get(*slot).components().iter();
            let limited =
                components.filter(|(part, _)| taken.contains_key(&self.stock.get(*part).id));
            limited.map(move |(part, each)| in_sale(*part, units * u64::from(*each)))
        });
        all.saturating_sub(of_bundles.sum())
    }

    /// The free units of a product that tickets and wishes name.
    pub(crate) fn promised_by_all_rooms(&self, slot: u32) -> u64 {
        self.rooms.present.keys().map(|sale| self.promised_to_others(*sale, (slot, 0), None)).sum()
    }

    /// The most promised units that a room would lack because of `wanted`. Tickets that name no
    /// product need any of its sale, so the `earlier` products of the order count too.
    pub(crate) fn lack_of_rooms(&self, earlier: &[ProductDemand], wanted: &ProductDemand) -> u64 {
        let all = [earlier, &[*wanted]].concat();
        let rooms = self.rooms.present.values();
        rooms
            .filter(|room| self.keeps_promises(room) && !room.admissions.is_empty())
            .map(|room| self.lack_after(room, &all).saturating_sub(self.lack_after(room, earlier)))
            .max()
            .unwrap_or(0)
    }

    fn lack_after(&self, room: &LedgerRoom, taken: &[ProductDemand]) -> u64 {
        let mut settings = self.settings_of_sale(room.state.sale);
        // The tickets outlast a pause, and then need their units.
        let is_shut = self.supply_of(room).is_shut;
        if is_shut {
            settings.closes_ms = 0;
        }
        room.lacking_units(&self.supply_under(room, settings, is_shut, |product, tier| {
            let free = self.free_for(product, tier);
            let Some(wanted) = taken.iter().find(|it| it.product == product.id) else {
                return free;
            };
            let round = product.selling_round();
            let kept = self.shelf().kept_from(round, wanted.known_slot(), &RequestSoFar::default());
            let set_aside = product.selling_tiers().set_aside_for_others(tier, self.log.now_ms());
            let left = product.free_stock().saturating_sub(kept);
            free.min(left.saturating_sub(set_aside + wanted.growth()))
        }))
    }
}
