//! The free units that a waiting room keeps for users who have named their products. The timeline
//! stores them too, because they can make a node refuse a change without the log.

use std::collections::BTreeMap;

use super::drops::UNLIMITED_UNITS;
use super::line_state::{ModelLine, UnitsByProduct};
use super::shop_state::ShopState;

/// What a waiting room owes at one index.
#[derive(Clone, Debug)]
pub(super) struct RoomDebts {
    /// The units that the ticket of each user names.
    named: BTreeMap<u64, UnitsByProduct>,
    /// The product and the units of each item in a wish that was overtaken.
    owed: Vec<(u64, u64)>,
}

impl RoomDebts {
    pub(super) fn of(line: &ModelLine) -> Self {
        let overtaken = line.wishes.iter().filter(|wish| wish.is_overtaken);
        let items = overtaken.flat_map(|wish| wish.command.wanted.items());
        Self { named: line.named.clone(), owed: items.map(|it| (it.0.0, it.1.into())).collect() }
    }

    /// The free units of a product that the room keeps from a user of this tier. `holder` is the
    /// user, if the request uses a ticket.
    pub(super) fn kept_units(
        &self,
        shop: &dyn ShopState,
        (product, tier): (u64, u8),
        holder: Option<u64>,
    ) -> u64 {
        let free = free_units(shop, product, tier);
        if free == UNLIMITED_UNITS {
            return 0;
        }
        let owed = self.owed.iter().filter(|it| it.0 == product).map(|it| it.1).sum();
        let (mine, owed): (u64, u64) = match holder.map(|user| self.named.get(&user)) {
            None => (0, owed),
            Some(None) => (0, 0),
            Some(Some(all)) => {
                (all.iter().filter(|it| it.0.0 == product).map(|it| it.1).sum(), owed)
            }
        };
        let (own, common) = unnamed_units(shop, &self.named, (product, tier));
        free.saturating_sub(mine + own + common.saturating_sub(owed))
    }
}

/// The set-aside and the common units that would be free after all named tickets were used.
pub(super) fn unnamed_units(
    shop: &dyn ShopState,
    named: &BTreeMap<u64, UnitsByProduct>,
    (product, tier): (u64, u8),
) -> (u64, u64) {
    let set_aside = |tier| free_units(shop, product, tier) - free_units(shop, product, 0);
    let (mut own, mut common) = (BTreeMap::new(), free_units(shop, product, 0));
    for ((_, tier), units) in named.values().flatten().filter(|it| it.0.0 == product) {
        let left: &mut u64 = own.entry(*tier).or_insert(set_aside(*tier));
        common = common.saturating_sub(units.saturating_sub(*left));
        *left = left.saturating_sub(*units);
    }
    (own.get(&tier).copied().unwrap_or(set_aside(tier)), common)
}

pub(super) fn free_units(shop: &dyn ShopState, product: u64, tier: u8) -> u64 {
    let offer = shop.selling_offer(product, tier).expect("the product exists");
    if offer.product.terms.unlimited {
        return UNLIMITED_UNITS;
    }
    if !shop.access().drops.is_shared(product) {
        return offer.free;
    }
    let kept = shop.shelf().kept(product, shop.present_round(product), |_| true);
    offer.free.min(shop.shelf().stock(product).saturating_sub(kept + offer.set_aside))
}
