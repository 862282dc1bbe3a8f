//! What limits the units of one product for one user: its stock, that of its components, the user's
//! limits, and the promises of a room. Nothing here reads a whole sale.

use std::collections::BTreeMap;

use sluice_protocol::ProductId;
use sluice_protocol::limits::QUANTITY_MAX;

use super::RoomCheck;
use super::admissions::ProductPromise;
use super::room::LedgerRoom;
use super::wishes::RoomWish;
use crate::state::catalogue::{LedgerProduct, UNLIMITED_UNITS};
use crate::views::demand::RequestSoFar;
use crate::vocabulary::fault::mutant;

/// A product id or [`WHOLE_SALE`], the units that one wanted unit takes of it, and those it has.
type UnitBound = (u64, u64, u64);

const WHOLE_SALE: u64 = 0;
const NO_UNITS: UnitBound = (WHOLE_SALE, 1, 0);

/// A product from which a buyer of some product takes units.
pub(super) struct ProductPart<'a> {
    pub(super) product: &'a LedgerProduct,
    /// The units for each bought one.
    pub(super) each: u64,
    pub(super) tier: u8,
}

/// A limit for each user, and how much of it one user has used.
pub(super) struct UserAllowance {
    key: u64,
    each: u64,
    pub(super) limit: u32,
    pub(super) used: u64,
}

impl UserAllowance {
    /// The units that the user can still buy.
    pub(super) fn units(&self) -> u64 {
        self.space() / self.each
    }

    fn space(&self) -> u64 {
        u64::from(self.limit).saturating_sub(self.used)
    }
}

impl<'p> RoomCheck<'p> {
    /// The free units of a product that a user of this tier must leave, because the room of `sale`
    /// has promised them to other tickets, or has gone past users who wait for them. `holder` is
    /// the user, if the request uses a ticket.
    pub(crate) fn promised_to_others(
        &self,
        sale: u64,
        (slot, tier): (u32, u8),
        holder: Option<u64>,
    ) -> u64 {
        let Some(room) = self.rooms.present.get(&sale).filter(|it| self.keeps_promises(it)) else {
            return 0;
        };
        let product = self.stock.get(slot);
        self.free_for(product, tier) - self.takeable_units(room, product, tier, holder)
    }

    fn takeable_units(
        &self,
        room: &LedgerRoom,
        product: &LedgerProduct,
        tier: u8,
        holder: Option<u64>,
    ) -> u64 {
        let free = self.free_for(product, tier);
        mutant!(TicketTakesPromisedUnits => return free);
        if product.sells_unlimited() {
            return free;
        }
        let (set_aside, common) = self.unpromised_units(room, product, tier);
        // The room has counted any unpromised unit for a ticket that names no product.
        let is_unnamed = holder.is_some_and(|user| !room.admissions.is_named(user));
        let owed = if is_unnamed { 0 } else { room.wishes.owed_units(product.id) };
        let own = holder.map_or(0, |user| room.admissions.promised_to(user, product.id));
        free.min(own + set_aside + common.saturating_sub(owed))
    }

    /// Whether these units are free, but some of them are [`Self::promised_to_others`].
    pub(crate) fn takes_promised(
        &self,
        sale: u64,
        (slot, tier): (u32, u8),
        units: u64,
        holder: Option<u64>,
    ) -> bool {
        let left = self.free_for(self.stock.get(slot), tier).checked_sub(units);
        left.is_some_and(|left| left < self.promised_to_others(sale, (slot, tier), holder))
    }

    /// A product, and its components. The tier applies only within its sale.
    pub(super) fn parts_of(
        self,
        product: &'p LedgerProduct,
        tier: u8,
    ) -> impl Iterator<Item = ProductPart<'p>> {
        let components =
            product.components().iter().map(|(slot, each)| (self.stock.get(*slot), *each));
        std::iter::once((product, 1)).chain(components).map(move |(part, each)| ProductPart {
            product: part,
            each: each.into(),
            tier: if part.selling_sale() == product.selling_sale() { tier } else { 0 },
        })
    }

    pub(super) fn product_in_sale(self, sale: u64, id: ProductId) -> Option<&'p LedgerProduct> {
        self.rooms.count_reads(1);
        Some(self.stock.get(self.stock.find(id.0)?))
            .filter(|product| product.selling_sale() == sale)
    }

    pub(super) fn unclosed_product(self, sale: u64, id: ProductId) -> Option<&'p LedgerProduct> {
        self.product_in_sale(sale, id)
            .filter(|it| !self.has_closed(it, self.settings_of_sale(sale)))
    }

    /// The limits of a product, of its components, and of its sale.
    pub(super) fn allowances(
        self,
        product: &'p LedgerProduct,
        user: u64,
        tier: u8,
    ) -> impl Iterator<Item = UserAllowance> {
        let of_parts = self.parts_of(product, tier).filter_map(move |part| {
            let key = part.product.id;
            let limit = part.product.selling_limit(part.tier);
            if limit == 0 {
                return None;
            }
            let slot = self.stock.find(key)?;
            let used =
                self.limit_check().product_units_in(part.product.selling_round(), user, slot);
            Some(UserAllowance { key, each: part.each, limit, used })
        });
        let sale = product.selling_sale();
        let limit = self.sales.sale_limit(sale);
        of_parts.chain((limit != 0).then(|| {
            let parts = self.parts_of(product, tier).filter(|it| it.product.selling_sale() == sale);
            let each =
                parts.filter(|it| !it.product.counts_by_components()).map(|it| it.each).sum();
            let used = self.limit_check().sale_units(sale, user);
            UserAllowance { key: WHOLE_SALE, each: product.units_in_sale(each), limit, used }
        }))
    }

    /// The bounds of the units that are free, or can become free.
    pub(super) fn unsold_bounds(&self, sale: u64, id: ProductId) -> Vec<UnitBound> {
        let Some(product) = self.unclosed_product(sale, id) else { return vec![NO_UNITS] };
        self.parts_of(product, 0)
            .map(|it| (it.product.id, it.each, it.product.selling_unsold()))
            .chain(self.drops.shared_units_of(sale).map(|shared| (WHOLE_SALE, 1, shared.unsold)))
            .collect()
    }

    /// The units of a wish that the limits of its user allow.
    pub(super) fn allowed_units(&self, sale: u64, wish: &RoomWish) -> u32 {
        wish.wanted.count_within(|id| {
            let Some(product) = self.product_in_sale(sale, id) else { return vec![NO_UNITS] };
            let allowances = self.allowances(product, wish.user, wish.tier);
            allowances.map(|it| (it.key, it.each, it.space())).collect()
        })
    }

    /// The units of a wish that a room can promise now, beside those that it leaves to carts.
    pub(super) fn grantable_units(
        &self,
        room: &LedgerRoom,
        wish: &RoomWish,
        of_carts: &BTreeMap<u64, u64>,
    ) -> u32 {
        // A user who is called only for set-aside units must leave the others to earlier users.
        self.free_units_of(room, wish, wish.position >= room.state.wave.common_below, of_carts)
    }

    /// Whether the next wave could grant a wish. Call it only while some unit is free.
    pub(super) fn has_units_for(&self, room: &LedgerRoom, wish: &RoomWish) -> bool {
        let free = || self.free_units_of(room, wish, false, &BTreeMap::new()).into();
        !wish.names_products()
            || self.shared_room(room.state.sale).min(free()) >= wish.units_min.into()
    }

    fn free_units_of(
        &self,
        room: &LedgerRoom,
        wish: &RoomWish,
        is_too_far: bool,
        of_carts: &BTreeMap<u64, u64>,
    ) -> u32 {
        let sale = room.state.sale;
        let settings = self.settings_of_sale(sale);
        let free = wish.wanted.count_within(|id| {
            let product = self.unclosed_product(sale, id);
            let product = product.filter(|product| self.is_open_for(product, settings, wish.tier));
            let Some(product) = product else { return vec![NO_UNITS] };
            let mut bounds = Vec::new();
            let mut has_set_aside = false;
            for part in self.parts_of(product, wish.tier) {
                let (own, common) = self.unpromised_units(room, part.product, part.tier);
                let common = common.saturating_sub(*of_carts.get(&part.product.id).unwrap_or(&0));
                let space = if is_too_far && own > 0 { own } else { own + common };
                bounds.push((part.product.id, part.each, space.min(QUANTITY_MAX.into())));
                has_set_aside |= own > 0;
            }
            if is_too_far && !has_set_aside { vec![NO_UNITS] } else { bounds }
        });
        if free == 0 { 0 } else { free.min(self.allowed_units(sale, wish)) }
    }

    /// The units of a wish that the holder of a ticket can take. Opening times do not count,
    /// because a ticket outlasts a pause.
    pub(super) fn exchangeable_units(&self, room: &LedgerRoom, wish: &RoomWish) -> u32 {
        let sale = room.state.sale;
        let free = wish.wanted.count_within(|id| {
            let Some(product) = self.unclosed_product(sale, id) else { return vec![NO_UNITS] };
            let bound = |ProductPart { product, each, tier }: ProductPart<'_>| {
                let space = self.takeable_units(room, product, tier, Some(wish.user));
                (product.id, each, space.min(QUANTITY_MAX.into()))
            };
            self.parts_of(product, wish.tier).map(bound).collect()
        });
        free.min(self.allowed_units(sale, wish))
    }

    /// What the first `units` of a wish take.
    pub(super) fn promises_for(&self, wish: &RoomWish, mut units: u32) -> Vec<ProductPromise> {
        let mut promises = Vec::new();
        for (id, wanted) in wish.wanted.items() {
            let granted = wanted.min(units);
            let Some(slot) = self.stock.find(id.0) else { break };
            if granted == 0 {
                break;
            }
            units -= granted;
            promises.extend(self.parts_of(self.stock.get(slot), wish.tier).map(|part| {
                let product = part.product.id;
                let units = granted * part.each as u32;
                ProductPromise { user: wish.user, product, units, tier: part.tier }
            }));
        }
        promises
    }

    pub(super) fn free_for(&self, product: &LedgerProduct, tier: u8) -> u64 {
        if product.sells_unlimited() {
            return UNLIMITED_UNITS;
        }
        let set_aside = product.selling_tiers().set_aside_for_others(tier, self.log.now_ms());
        let mut free = product.selling_free();
        if product.is_shared()
            && let Some(slot) = self.stock.find(product.id)
        {
            let kept =
                self.shelf().kept_from(product.selling_round(), slot, &RequestSoFar::default());
            free = free.min(product.free_stock().saturating_sub(kept));
        }
        free.saturating_sub(set_aside)
    }

    /// The free units of a product that no ticket names: those of this tier, and the common ones.
    pub(super) fn unpromised_units(
        &self,
        room: &LedgerRoom,
        product: &LedgerProduct,
        tier: u8,
    ) -> (u64, u64) {
        let free = self.free_for(product, 0);
        let mut own = self.free_for(product, tier) - free;
        let mut common = free;
        for (other, promised) in room.admissions.promised_of(product.id) {
            let covered = promised.min(self.free_for(product, other) - free);
            common = common.saturating_sub(promised - covered);
            own -= if other == tier { covered } else { 0 };
        }
        (own, common)
    }
}
