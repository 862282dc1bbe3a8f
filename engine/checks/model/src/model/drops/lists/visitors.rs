//! One order for the carts of a list and the users of a room.

use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::sale::SaleName;

use super::state::ModelWaitingCart;
use crate::model::access::ModelSale;
use crate::model::applier::ModelApplier;
use crate::model::line_state::{ModelLine, UnitsByProduct};
use crate::model::line_stock::LineStock;
use crate::model::room_debts::unnamed_units;

/// While a wave ends, its line has the units of carts under this name.
pub(in crate::model) const CARTS: u64 = u64::MAX;

/// The carts that a wave has not considered yet, the last one first.
pub(in crate::model) struct RivalCarts(Vec<ModelWaitingCart>);

impl ModelApplier<'_> {
    pub(in crate::model) fn note_undrawn_raffles(&mut self) {
        let started = self.drops().live_lists().filter_map(|it| self.started_list(it.round));
        let undrawn = started.filter(|it| it.view.ordering_key.is_none());
        let names = Vec::from_iter(undrawn.map(|list| list.name.drop));
        if names != self.drops().undrawn {
            self.drops_mut().undrawn = names;
        }
    }

    /// `None` unless the room of this sale shares its units with waiting carts.
    pub(in crate::model) fn rival_carts(&self, name: SaleName) -> Option<RivalCarts> {
        let drop = self.drops().all.get(&name)?;
        let mut carts = self.started_list(drop.front())?.carts.clone();
        carts.retain(|cart| cart.position.is_some());
        carts.sort_by_key(|cart| std::cmp::Reverse(cart.position));
        Some(RivalCarts(carts))
    }

    /// Takes the units of the carts before a user from the stock of a wave. Returns the place of
    /// the last one that gets any.
    pub(in crate::model) fn leave_units_to_carts(
        &self,
        RivalCarts(carts): &mut RivalCarts,
        position: u64,
        (line, sale): (&mut ModelLine, &ModelSale),
        stock: &mut LineStock,
    ) -> Option<u64> {
        let mut last = None;
        let last_place = position.min(line.wave.common_below);
        while let Some(cart) = carts.pop_if(|cart| cart.room_place <= last_place) {
            let units = u64::from(cart.quantity);
            let parts = self.parts(sale, cart.product, 0);
            let is_free = |(part, each): (&(u64, u8), &u64)| {
                units * each <= unnamed_units(self.shop(), &line.named, *part).1
            };
            if self.unclosed_products(sale).contains(&cart.product)
                && self.open_units(cart.product, sale, 0).is_some()
                && parts.iter().all(is_free)
                && stock.common.keys().all(|tier| stock.spare(line, *tier).1 >= units)
            {
                let taken: &mut UnitsByProduct = line.named.entry(CARTS).or_default();
                parts
                    .iter()
                    .for_each(|(part, each)| *taken.entry(*part).or_default() += units * each);
                stock.common.values_mut().for_each(|common| *common -= units);
                last = Some(cart.room_place);
            }
        }
        last
    }

    pub(super) fn place_of_late_cart(&self, list: u64) -> u64 {
        let behind = self.line_beside(list).map(ModelLine::end);
        let carts = self.drops().lists[&list].carts.iter().map(|cart| cart.room_place);
        carts.chain(behind).fold(EARLY_END, u64::max)
    }

    /// Whether a user before this cart may want free units.
    pub(super) fn awaits_visitors(&self, cart: &ModelWaitingCart) -> bool {
        let Some(line) = self.line_beside(cart.list) else { return false };
        let sale = &self.state.access.sales[&line.public.name];
        let first_user = if line.public.early_joins == 0 { EARLY_END } else { 0 };
        let is_anybody_unheard = first_user.max(line.silent_below) < cart.room_place
            && (line.end() < cart.room_place
                || line.public.tiers.iter().any(|it| it.passed_below < cart.room_place));
        let mut earlier = line.wishes.iter().filter(|it| it.rank().0 < cart.room_place);
        !sale.is_room_off()
            && (is_anybody_unheard || earlier.any(|wish| self.could_grant(line, sale, wish)))
    }

    fn line_beside(&self, list: u64) -> Option<&ModelLine> {
        let round = self.drops().lists[&list].round;
        let public = self.drops().owner(round).draws.iter().rfind(|draw| draw.round == round)?;
        Some(self.state.line_with_id(public.line_id))
    }
}
