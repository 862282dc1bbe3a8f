//! Keeps a late confirm away from the units that a line has promised to tickets and applicants.
//! Their users have done everything in time, and the late payer has not. While the room is off, the
//! same holds for a buyer without a ticket.
//!
//! Deliberately not here: the other conditions of a late confirm (`orders`).

use std::collections::{BTreeMap, BTreeSet};

use super::line::LedgerLine;
use crate::demand::BasketDemand;
use crate::fault::mutant;
use crate::outcome::{Refusal, ensure};
use crate::records::row::OutcomeRecord;
use crate::{Checkout, Market};

impl Checkout<'_, '_> {
    /// Checks that no line needs the free units that the expired holds of one order would take
    /// again. Before it refuses, it expires the due holds of their products, because these units
    /// may be enough for all. Waiting carts come before these holds too.
    pub(crate) fn ensure_unpromised(&mut self, holds: &[OutcomeRecord]) -> Result<(), Refusal> {
        mutant!(LateConfirmTakesPromisedUnits => return Ok(()));
        if !self.log.rules().protects_buyers || !self.market().breaks_promise(holds) {
            return self.market().spare_carts_from_late(holds);
        }
        for hold in holds {
            self.holds().sweep_until(hold.product, |_| false)?;
        }
        let expired = Refusal::HoldExpired { sequence: holds[0].sequence };
        ensure(!self.market().breaks_promise(holds), expired)?;
        self.market().spare_carts_from_late(holds)
    }
}

/// For each product id: its slot and the tier of the order, and the units that the order takes.
pub(super) type TakenUnits = BTreeMap<u64, ((u32, u8), u64)>;

impl Market<'_> {
    /// Returns `Queueing` if the room of a sale is off, and a buyer would take units that are still
    /// promised to others. Each part has a slot, a tier, and its further units.
    #[inline(never)]
    pub(crate) fn spare_admitted_buyers(
        &self,
        sale: u64,
        (holder, ordered): (u64, u32),
        parts: impl Iterator<Item = ((u32, u8), u64)>,
    ) -> Result<(), Refusal> {
        let line = self.rooms.lines.get(&sale).filter(|_| self.sales.is_room_off(sale));
        let Some(line) = line.filter(|line| self.keeps_promises(line)) else {
            return Ok(());
        };
        let mut taken = TakenUnits::new();
        for part @ ((slot, _), units) in parts {
            let product = self.stock.get(slot);
            if units > 0 && !product.sells_unlimited() {
                taken.insert(product.id, part);
            }
        }
        let has_ticket = line.admissions.ticket(holder).is_some_and(|it| ordered <= it.units);
        let is_needed = self.needs_units(line, &taken, has_ticket.then_some(holder));
        ensure(!is_needed, Refusal::AdmittedBuyersFirst)
    }

    /// Whether the line of a sale needs units of this demand, which has no ticket.
    pub(crate) fn has_promised(&self, sale: u64, demand: &BasketDemand) -> bool {
        let Some(line) = self.rooms.lines.get(&sale) else { return false };
        let parts =
            demand.products.iter().map(|it| (it.product, ((it.known_slot(), 0), it.units())));
        let taken = parts.filter(|(_, ((slot, _), _))| !self.stock.get(*slot).sells_unlimited());
        self.keeps_promises(line) && self.needs_units(line, &taken.collect(), None)
    }

    fn breaks_promise(&self, holds: &[OutcomeRecord]) -> bool {
        let mut taken = TakenUnits::new();
        let mut sales = BTreeSet::new();
        for hold in holds.iter().filter(|_| self.rooms.has_lines()) {
            let product = self.stock.get(hold.product);
            sales.insert(product.selling_sale());
            if !product.sells_unlimited() {
                taken.entry(product.id).or_insert(((hold.product, hold.tier()), 0)).1 +=
                    u64::from(hold.quantity);
            }
        }
        let mut lines = sales.iter().filter_map(|sale| self.rooms.lines.get(sale));
        lines.any(|line| self.keeps_promises(line) && self.needs_units(line, &taken, None))
    }

    /// Whether a line needs any of the taken units. `holder` is the user whose ticket covers them.
    fn needs_units(&self, line: &LedgerLine, taken: &TakenUnits, holder: Option<u64>) -> bool {
        let sale = line.state.sale;
        taken.values().any(|(part, units)| self.takes_promised(sale, *part, *units, holder))
            || holder.is_none()
                && line.admissions.iter().next().is_some()
                && self.further_lack(line, taken) > 0
    }

    /// How many promised units the sum of all products would lack because of the taken ones.
    pub(super) fn further_lack(&self, line: &LedgerLine, taken: &TakenUnits) -> u64 {
        let promised = line.state.tiers.iter().map(|it| line.admissions.units_of(it.tier));
        let needed = promised.chain(taken.values().map(|(_, units)| *units)).sum();
        if self.has_common_units(line.state.sale, needed) {
            return 0;
        }
        let mut settings = self.settings_of_sale(line.state.sale);
        let mut supply = self.supply_of(line);
        let is_shut = supply.is_shut;
        if is_shut {
            // The tickets outlast the pause, and then need their units.
            settings.closes_ms = 0;
            supply = self.supply_under(line, settings, true, |it, tier| self.free_for(it, tier));
        }
        let mut rest = self.supply_under(line, settings, is_shut, |product, tier| {
            let free = self.free_for(product, tier);
            let Some(&((_, taker), units)) = taken.get(&product.id) else { return free };
            let set_aside = self.free_for(product, taker) - self.free_for(product, 0);
            free.saturating_sub(if tier == taker { units } else { units.saturating_sub(set_aside) })
        });
        if let Some(shared) = self.drops.shared_units_of(line.state.sale) {
            rest.limit(shared.room.saturating_sub(self.ordered_in(line.state.sale, taken)));
        }
        line.lacking_units(&rest).saturating_sub(line.lacking_units(&supply))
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
}
