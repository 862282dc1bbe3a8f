//! What the change of a drop does to the products themselves: it creates them, and sets their
//! stock and their components. The usual commands do the work, after all checks have passed.

use std::collections::BTreeMap;

use sluice_protocol::basket::DrawsItem;
use sluice_protocol::drops::{DropFault, ProductChange, StockChange};
use sluice_protocol::folded::hash_words;
use sluice_protocol::limits::{PRODUCT_DRAWS_MAX, QUANTITY_MAX, STOCK_MAX};
use sluice_protocol::request::{PUT_UNLIMITED, ProductTerms};
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, ProductKey};

use super::Warehouse;
use crate::state::catalogue::{LedgerProduct, Stock};
use crate::state::records::{IdPayload, IdUse};
use crate::vocabulary::command::ArchivedPutProductCommand;
use crate::vocabulary::settings::PRODUCTS_MAX;

/// A fault, with the position of its product in the change.
type ProductFault = (usize, DropFault);

/// The changes of products, after their checks.
pub(crate) struct ProductPlan<'c> {
    changes: &'c [ProductChange],
    /// The slot of the product of each change. New products have those that they will get.
    slots: Vec<u32>,
    /// The new products with their stock, in the order of their slots.
    created: Vec<(&'c ProductKey, Option<u64>)>,
    new_slots: BTreeMap<(Option<&'c str>, u64), u32>,
    /// The components that change, by the slot of their bundle.
    contents: BTreeMap<u32, Vec<(u32, u32)>>,
}

impl ProductPlan<'_> {
    /// The slot of a product that is not retired, or that the plan creates.
    pub(crate) fn slot_of(&self, stock: &Stock, key: &ProductKey) -> Option<u32> {
        let new = self.new_slots.get(&(key.text(), key.id().0)).copied();
        new.or_else(|| stock.slot_of(key).filter(|slot| !stock.get(*slot).is_retired()))
    }

    /// The records that it needs.
    pub(crate) fn records(&self) -> usize {
        let stocks = self.changes.iter().filter_map(|change| change.stock);
        stocks.filter(|stock| !matches!(stock, StockChange::Create(_))).count()
    }
}

/// A put that leaves a product to the drops.
pub(crate) fn never_opening(product: u64, terms: ProductTerms) -> ArchivedPutProductCommand {
    ArchivedPutProductCommand {
        product: product.into(),
        stock: rkyv::option::ArchivedOption::None,
        opens_ms: NOT_SCHEDULED.into(),
        closes_ms: 0.into(),
        per_user_limit: terms.per_user_limit.into(),
        hold_ms: terms.hold_ms.into(),
        flags: if terms.unlimited { PUT_UNLIMITED as u8 } else { 0 },
    }
}

impl Warehouse<'_, '_> {
    pub(crate) fn change_products(&mut self, plan: &ProductPlan<'_>) {
        for (key, stock) in &plan.created {
            let name = key.text().unwrap_or_default().as_bytes();
            let terms = ProductTerms { unlimited: stock.is_none(), ..ProductTerms::default() };
            let put = never_opening(key.id().0, terms);
            let number = self.stock.new_padded_number(name);
            let created = self.create_product((name, number), stock.unwrap_or(0), &put, 0);
            created.expect("the product was checked");
        }
        // These come first, because the same change can make their capacity an ordinary product.
        let (shedding, others): (Vec<_>, Vec<_>) =
            plan.contents.iter().partition(|(slot, it)| self.stock.sheds_capacities(**slot, it));
        shedding.into_iter().for_each(|(slot, components)| self.set_contents(*slot, components));
        for (change, slot) in plan.changes.iter().zip(plan.slots.iter().copied()) {
            self.change_stock_of(slot, change.stock);
            let product = self.stock.get_mut(slot);
            if let Some(is_capacity) = change.is_capacity.filter(|it| *it != product.is_capacity())
            {
                product.set_capacity(is_capacity);
                self.holds().announce_product(slot);
            }
        }
        // A former bundle can become a component, so all old components end first.
        others.iter().for_each(|(slot, _)| self.set_contents(**slot, &[]));
        others.into_iter().for_each(|(slot, components)| self.set_contents(*slot, components));
    }

    fn set_contents(&mut self, slot: u32, components: &[(u32, u32)]) {
        let id_of = |slot| ProductId(self.stock.get(slot).id);
        let sources: Vec<_> = components.iter().map(|it| (id_of(it.0), it.1)).collect();
        let item = DrawsItem::new(id_of(slot), &sources).expect("their number was checked");
        self.set_components(&item).expect("the components were checked");
    }

    fn change_stock_of(&mut self, slot: u32, change: Option<StockChange>) {
        match change {
            Some(StockChange::Total { from, to }) if from != to => {
                self.change_stock_without_id(slot, to.cast_signed() - from.cast_signed());
            }
            Some(StockChange::Delivery { id, units, .. }) => _ = self.add_delivery(slot, id, units),
            Some(StockChange::Count { units, taken_ms }) => {
                let checked = self.check_count(slot, units, taken_ms);
                let (moment_ms, effect) = checked.expect("the count was checked");
                let count = IdPayload {
                    user: taken_ms,
                    quantity: units,
                    ..self.own_request(IdUse::Count, slot)
                };
                self.apply_count(&count, slot, moment_ms, effect, &TextFields::NONE);
            }
            _ => {}
        }
    }

    /// A restock or a write-off. Returns the sequence of its event.
    pub(super) fn change_stock_without_id(&mut self, slot: u32, units: i64) -> u64 {
        let request = self.own_request(IdUse::Stock, slot);
        let sequence = self.apply_stock_change(&request, slot, units, &TextFields::NONE);
        self.holds().replace_added_units(slot);
        sequence
    }

    /// A request for the next event. Its id is a UUID of version 8, which has no time.
    fn own_request(&self, kind: IdUse, slot: u32) -> IdPayload {
        let id = |attempt| hash_words(&[self.log.sequence(), attempt]) & !(0xF << 76) | 8 << 76;
        let unused = (0..u64::MAX).map(id).find(|id| self.orders.find(*id).is_none());
        let id = unused.expect("the records are limited");
        IdPayload { kind, id, product: self.stock.get(slot).id, user: 0, quantity: 0 }
    }

    pub(crate) fn plan_products<'c>(
        &self,
        changes: &'c [ProductChange],
    ) -> Result<ProductPlan<'c>, ProductFault> {
        let mut plan = ProductPlan {
            changes,
            slots: Vec::new(),
            created: Vec::new(),
            new_slots: BTreeMap::new(),
            contents: BTreeMap::new(),
        };
        self.plan_creations(&mut plan)?;
        let mut stocks = BTreeMap::new();
        for (nth, change) in changes.iter().enumerate() {
            let slot = plan.slot_of(self.stock, &change.product);
            let slot = slot.ok_or((nth, DropFault::UnknownProduct))?;
            let is_further = stocks.contains_key(&slot);
            if is_further && !(self.log.rules().enters_sheets && change.adds_to(&changes[nth - 1]))
            {
                return Err((nth, DropFault::Twice));
            }
            let stock = self.stock.existing(slot).map_or(0, LedgerProduct::stock);
            let stock = stocks.entry(slot).or_insert(stock);
            if let Some(StockChange::Delivery { units, .. }) = change.stock {
                *stock += u64::from(units);
            }
            if is_further && *stock > STOCK_MAX {
                return Err((nth, DropFault::BadStock));
            }
            plan.slots.push(slot);
            self.check_stock(slot, change.stock).map_err(|fault| (nth, fault))?;
            self.plan_contents(&mut plan, nth).map_err(|fault| (nth, fault))?;
        }
        match self.first_nested_bundle(&plan) {
            Some(nth) => Err((nth, DropFault::BadContents)),
            None => Ok(plan),
        }
    }

    fn check_stock(&self, slot: u32, change: Option<StockChange>) -> Result<(), DropFault> {
        if let Some(StockChange::Delivery { id, units, .. }) = change
            && (id == 0 || !(1..=QUANTITY_MAX).contains(&units))
        {
            return Err(DropFault::BadStock);
        }
        let Some((product, change)) = self.stock.existing(slot).zip(change) else { return Ok(()) };
        match change {
            StockChange::Delivery { id, units, .. } => {
                if self.drops.deliveries.units(id, product.id).is_some() {
                    return Err(DropFault::StockChanged);
                }
                self.check_delivery(slot, units).map_err(|_| DropFault::BadStock)
            }
            StockChange::Total { from, to } if !product.is_unlimited() => {
                if from != product.stock() - product.shortfall() {
                    return Err(DropFault::StockChanged);
                }
                if from.abs_diff(to) > QUANTITY_MAX.into()
                    || (to > from && (product.is_sealed() || to + product.shortfall() > STOCK_MAX))
                {
                    return Err(DropFault::BadStock);
                }
                let is_free = to >= from || product.has_free(0, self.log.at_ms(), from - to);
                is_free.then_some(()).ok_or(DropFault::UnitsInUse)
            }
            StockChange::Count { units, taken_ms }
                if !product.is_unlimited() && units <= QUANTITY_MAX =>
            {
                match self.check_count(slot, units, taken_ms) {
                    Ok(_) => Ok(()),
                    Err(_) if self.is_count_moment(slot, taken_ms) => Err(DropFault::BadStock),
                    Err(_) => Err(DropFault::BadMoment),
                }
            }
            _ => Err(DropFault::BadStock),
        }
    }

    /// Numbers come first, because the ledger could give one of them to a new name.
    fn plan_creations(&self, plan: &mut ProductPlan<'_>) -> Result<(), ProductFault> {
        let changes = plan.changes.iter().enumerate();
        let (named, numbered): (Vec<_>, Vec<_>) =
            changes.partition(|(_, change)| change.product.text().is_some());
        for (nth, ProductChange { product: key, stock, .. }) in numbered.into_iter().chain(named) {
            let Some(stock) = stock.and_then(StockChange::created_stock) else { continue };
            let slot = self.stock.len() + plan.created.len() as u32;
            let known = self.stock.slot_of(key).map(|slot| self.stock.get(slot));
            if known.is_some_and(|product| !product.is_retired()) {
                return Err((nth, DropFault::StockChanged));
            }
            if key.text().is_none() && (known.is_some() || key.id().0 == 0) {
                return Err((nth, DropFault::UnknownProduct));
            }
            if stock > Some(STOCK_MAX) {
                return Err((nth, DropFault::BadStock));
            }
            if slot as usize == PRODUCTS_MAX {
                return Err((nth, DropFault::TooMany));
            }
            plan.created.push((key, stock));
            plan.new_slots.insert((key.text(), key.id().0), slot);
        }
        Ok(())
    }

    fn plan_contents(&self, plan: &mut ProductPlan<'_>, nth: usize) -> Result<(), DropFault> {
        let Some(wanted) = &plan.changes[nth].contains else { return Ok(()) };
        let mut components: Vec<(u32, u32)> = Vec::new();
        for (key, units) in wanted {
            let source = plan.slot_of(self.stock, key).ok_or(DropFault::BadContents)?;
            if !(1..=QUANTITY_MAX).contains(units)
                || components.len() == PRODUCT_DRAWS_MAX
                || components.iter().any(|(earlier, _)| *earlier == source)
            {
                return Err(DropFault::BadContents);
            }
            components.push((source, *units));
        }
        if let Some(product) = self.stock.existing(plan.slots[nth]) {
            let present = product.components();
            if present.len() == components.len() && present.iter().all(|it| components.contains(it))
            {
                return Ok(());
            }
            let is_sealed = present.iter().any(|(source, _)| self.stock.get(*source).is_sealed());
            let sheds = self.log.rules().sheds_capacities
                && self.stock.sheds_capacities(plan.slots[nth], &components);
            if (product.held() + product.sold() > 0 && !sheds) || is_sealed {
                return Err(DropFault::ContentsInUse);
            }
        }
        plan.contents.insert(plan.slots[nth], components);
        Ok(())
    }

    /// The position of a bundle that would be a component, or contain a bundle.
    fn first_nested_bundle(&self, plan: &ProductPlan<'_>) -> Option<usize> {
        let present =
            |slot: u32| self.stock.existing(slot).map_or(&[][..], LedgerProduct::components);
        let is_bundle = |slot| !plan.contents.get(&slot).map_or(present(slot), |it| it).is_empty();
        let mut released = BTreeMap::<u32, u32>::new();
        for (source, _) in plan.contents.keys().flat_map(|slot| present(*slot)) {
            *released.entry(*source).or_default() += 1;
        }
        plan.slots.iter().position(|slot| {
            let bundles = self.stock.existing(*slot).map_or(0, LedgerProduct::bundle_count);
            let stays_component = bundles > released.get(slot).copied().unwrap_or(0);
            let mut components = plan.contents.get(slot).into_iter().flatten();
            components.any(|(source, _)| stays_component || is_bundle(*source))
        })
    }
}
