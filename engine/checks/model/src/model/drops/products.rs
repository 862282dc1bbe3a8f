//! What the change of a drop does to products. After a refusal, the caller undoes all of it.

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::command::PutProductCommand;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::drops::{DropFault, NEVER, ProductChange, StockChange};
use sluice_protocol::folded::hash_words;
use sluice_protocol::limits::{QUANTITY_MAX, STOCK_MAX};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::stock::DeliveryItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, ProductId, ProductKey, RefusedField, ReservationId, ReservationState, Status, Texts,
};

use crate::model::applier::ModelApplier;
use crate::model::record::RecordKind;
use crate::model::state::ModelState;

/// The position of a product in the change, and what is wrong with it.
type NumberedFault = (usize, DropFault);

pub(super) fn find_product(state: &ModelState, key: &ProductKey) -> Option<u64> {
    match key.text() {
        Some(name) => state.find_name(name.as_bytes()),
        None => Some(key.id().0).filter(|id| state.products.contains_key(id)),
    }
}

impl ModelApplier<'_> {
    pub(super) fn live_product(&self, key: &ProductKey) -> Option<u64> {
        find_product(self.state, key).filter(|id| !self.state.products[id].retired)
    }

    pub(super) fn change_products(
        &mut self,
        changes: &[ProductChange],
        before: &ModelState,
    ) -> Result<(), NumberedFault> {
        let mut numbers_first: Vec<_> = changes.iter().enumerate().collect();
        numbers_first.sort_by_key(|(_, change)| change.product.text().is_some());
        for (nth, change) in numbers_first {
            let stock = match change.stock {
                Some(StockChange::Create(stock)) => stock,
                Some(StockChange::Delivery { creates: true, .. }) => Some(0),
                _ => continue,
            };
            self.create_for_drop(&change.product, stock, before).map_err(|it| (nth, it))?;
        }
        self.shed_capacities(changes);
        let mut named = BTreeSet::new();
        let mut contents = BTreeMap::new();
        for (nth, change) in changes.iter().enumerate() {
            let id = self.live_product(&change.product).ok_or((nth, DropFault::UnknownProduct))?;
            if !(named.insert(id) || self.format >= 7 && change.adds_to(&changes[nth - 1])) {
                return Err((nth, DropFault::Twice));
            }
            if let Some(stock) = change.stock.filter(|stock| {
                before.products.contains_key(&id) || matches!(stock, StockChange::Delivery { .. })
            }) {
                self.change_stock_for_drop(id, stock).map_err(|fault| (nth, fault))?;
            }
            if change.is_capacity.is_some_and(|it| it != self.state.products[&id].is_capacity) {
                self.product_mut(id).is_capacity ^= true;
                self.record_product_change(id);
            }
            if let Some(parts) = &change.contains {
                let item = self.new_contents(id, parts).map_err(|fault| (nth, fault))?;
                contents.extend(item.map(|item| (nth, item)));
            }
        }
        self.replace_contents(&contents)
    }

    /// This comes first, because the same change can make a capacity an ordinary product.
    fn shed_capacities(&mut self, changes: &[ProductChange]) {
        let wanted = changes.iter().filter_map(|change| {
            self.contents(self.live_product(&change.product)?, change.contains.as_ref()?).ok()
        });
        let mut shedding: Vec<_> = wanted.filter(|item| self.sheds_capacities(item)).collect();
        shedding.sort_by_key(|item| self.state.products[&item.product().0].creation_order);
        // `new_contents` reports a refusal.
        shedding.iter().for_each(|item| _ = self.set_draws(item));
    }

    fn create_for_drop(
        &mut self,
        key: &ProductKey,
        stock: Option<u64>,
        before: &ModelState,
    ) -> Result<(), DropFault> {
        if let Some(id) = self.live_product(key) {
            return (!before.products.contains_key(&id))
                .then_some(())
                .ok_or(DropFault::StockChanged);
        }
        let id = if key.text().is_some() { self.next_named_number() } else { key.id().0 };
        if id == 0 || self.state.products.contains_key(&id) {
            return Err(DropFault::UnknownProduct);
        }
        let put = PutProductCommand {
            product: id,
            stock: stock.or(Some(0)),
            opens_ms: NEVER,
            closes_ms: 0,
            per_user_limit: 0,
            hold_ms: ProductTerms::default().hold_ms,
            flags: stock.is_none().into(),
        };
        let product = key.text().unwrap_or_default().as_bytes();
        self.texts = TextFields { product, ..TextFields::NONE }.into();
        let answer = self.put_number(&put, None);
        self.texts = Texts::default();
        (answer.status() == Some(Status::Done)).then_some(()).ok_or(DropFault::BadStock)
    }

    pub(in crate::model) fn deliver(&mut self, item: &DeliveryItem) -> Answer {
        let at = self.at;
        let (delivery, id, units) = (item.delivery().0, item.product().0, item.quantity());
        let invalid = self.invalid_request(delivery, 1, units);
        if let Some(answer) = invalid.or_else(|| self.invalid_request(1, id, 1)) {
            return answer;
        }
        let Some(product) = self.state.products.get(&id).copied() else {
            return Answer::status_only(at, Status::UnknownProduct);
        };
        let stock = product.stock + u64::from(units);
        match self.drops().delivered.get(&(delivery, id)) {
            Some(earlier) if *earlier == units => {
                Answer::already(at, ReservationState::Applied, 0, 0)
            }
            Some(_) => Answer::status_only(at, Status::IdConflict),
            None if product.retired => Answer::status_only(at, Status::Retired),
            None if product.terms.unlimited => {
                Answer::invalid(at, RefusedField::Unlimited, units.into(), 0, 0)
            }
            None if product.sealed => Answer::status_only(at, Status::Sealed),
            None if stock > STOCK_MAX => {
                Answer::invalid(at, RefusedField::Stock, stock, 0, STOCK_MAX)
            }
            None if self.check_space(1).is_some() => self.full_answer(),
            None if item.is_preview() => Answer::done(at, 0),
            None => {
                self.drops_mut().delivered.insert((delivery, id), units);
                let record = self.new_record(RecordKind::Restock, id, 0, units);
                self.apply_change(self.next_own_id(), record, stock)
            }
        }
    }

    fn next_own_id(&self) -> u128 {
        hash_words(&[self.state.sequence, 0]) & !(0xF << 76) | 8 << 76
    }

    fn change_stock_for_drop(&mut self, id: u64, change: StockChange) -> Result<(), DropFault> {
        let product = self.state.products[&id];
        let change_id = self.next_own_id();
        match change {
            StockChange::Delivery { id: delivery, units, .. } => {
                let item = DeliveryItem::new(ReservationId(delivery), id.into(), units);
                match self.deliver(&item).status() {
                    Some(Status::Done | Status::Full) => Ok(()),
                    Some(Status::Already | Status::IdConflict) => Err(DropFault::StockChanged),
                    _ => Err(DropFault::BadStock),
                }
            }
            _ if product.terms.unlimited => Err(DropFault::BadStock),
            StockChange::Total { from, .. } if from != product.sold + product.unsold() => {
                Err(DropFault::StockChanged)
            }
            StockChange::Total { from, to } => {
                let units = from.abs_diff(to);
                if units > QUANTITY_MAX.into() || (product.sealed && to > from) {
                    return Err(DropFault::BadStock);
                }
                if to < from && !self.offer(id, 0).has_free(units) {
                    return Err(DropFault::UnitsInUse);
                }
                let kind = if to > from { RecordKind::Restock } else { RecordKind::WriteOff };
                let record = self.new_record(kind, id, 0, units as u32);
                if units > 0 {
                    self.apply_change(change_id, record, product.stock + to - from);
                }
                Ok(())
            }
            StockChange::Count { units: units @ ..=QUANTITY_MAX, taken_ms } => {
                let counted = self.counted_product(id, units, taken_ms).map_err(|refusal| {
                    let is_moment = refusal.status() == Some(Status::WrongPhase);
                    if is_moment { DropFault::BadMoment } else { DropFault::BadStock }
                })?;
                let record = self.new_record(RecordKind::Count, id, taken_ms, units);
                self.apply_count(change_id, record, counted);
                Ok(())
            }
            StockChange::Count { .. } | StockChange::Create(_) => Err(DropFault::BadStock),
        }
    }

    fn contents(&self, id: u64, parts: &[(ProductKey, u32)]) -> Result<DrawsItem, DropFault> {
        let mut sources: Vec<(ProductId, u32)> = Vec::new();
        for (key, units) in parts {
            let source = ProductId(self.live_product(key).ok_or(DropFault::BadContents)?);
            if !(1..=QUANTITY_MAX).contains(units) || sources.iter().any(|it| it.0 == source) {
                return Err(DropFault::BadContents);
            }
            sources.push((source, *units));
        }
        DrawsItem::new(id.into(), &sources).ok_or(DropFault::BadContents)
    }

    /// `None` if the product has these parts already, in any order.
    fn new_contents(
        &self,
        id: u64,
        parts: &[(ProductKey, u32)],
    ) -> Result<Option<DrawsItem>, DropFault> {
        let item = self.contents(id, parts)?;
        let product = &self.state.products[&id];
        let wanted: BTreeSet<_> = item.draws().map(|it| (it.0.0, u64::from(it.1))).collect();
        if wanted == product.draws().collect() {
            return Ok(None);
        }
        let is_sealed = product.draws().any(|(source, _)| self.state.products[&source].sealed);
        if product.held + product.sold > 0 || is_sealed {
            return Err(DropFault::ContentsInUse);
        }
        Ok(Some(item))
    }

    /// The new contents come by their position in the change. All old ones end first.
    fn replace_contents(
        &mut self,
        contents: &BTreeMap<usize, DrawsItem>,
    ) -> Result<(), NumberedFault> {
        let mut items: Vec<_> = contents.values().collect();
        items.sort_by_key(|item| self.state.products[&item.product().0].creation_order);
        for item in &items {
            let empty = DrawsItem::new(item.product(), &[]).expect("no parts are not too many");
            self.set_draws(&empty).expect("the product is unused");
        }
        let is_bundle = |id: ProductId| {
            self.state.products[&id.0].draws().count() > 0
                || items.iter().any(|item| item.product() == id && item.draws().count() > 0)
        };
        for (nth, item) in contents {
            if item.draws().any(|(part, _)| is_bundle(part) || self.is_drawn_on(item.product().0)) {
                return Err((*nth, DropFault::BadContents));
            }
        }
        for item in items {
            self.set_draws(item).expect("no bundle is nested");
        }
        Ok(())
    }
}
