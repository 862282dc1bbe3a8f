//! Commands that change sales: their settings, their products and their ticket keys.
//!
//! Repeating a command has no further effect, so these commands need no id. A product that joins or
//! leaves a sale creates an event. So do the other changes, while the catalogue is recorded.

use std::sync::Arc;

use sluice_protocol::definition::Definition;
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits::{
    KEY_LIMITS_MAX, SALE_KEYS_MAX, SALE_PRODUCTS_MAX, SALE_USER_LIMIT_MAX, SALES_MAX,
};
use sluice_protocol::sale::{PutSaleItem, SaleKeyItem, SaleName, SaleSettings};
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::ticket::SECRET_LEN;
use sluice_protocol::{InvalidCause, RefusedField};

use super::Planning;
use crate::state::catalogue::{LedgerSale, NO_SALE, SaleKey, check_sale_settings};
use crate::vocabulary::command::SaleCommand;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_ranges, ensure};
use crate::vocabulary::work_budget::LargeWork;

impl Planning<'_, '_> {
    pub(crate) fn apply_sale_command(&mut self, command: &SaleCommand) -> Decision {
        let name = command.name();
        if !matches!(command, SaleCommand::AddProduct(_) | SaleCommand::RemoveProduct(_)) {
            self.admit_sale_change(name)?;
        }
        ensure(name.is_valid(), Refusal::invalid(InvalidCause::SaleNameForm, 0))?;
        let Some(mut sale) = self.sales.by_name(name).map(|sale| LedgerSale::clone(sale)) else {
            return match command {
                SaleCommand::Put(item) => self.create_sale(item),
                _ => Err(Refusal::UnknownSale),
            };
        };
        if self.drops.has(sale.id)
            && let Some(decision) = self.command_drop(&sale, command)
        {
            return decision;
        }
        let settings = sale.settings();
        let now_ms = self.log.at_ms();
        match command {
            SaleCommand::Put(item) => self.set_settings(sale, item.change().settings(&settings)),
            SaleCommand::Open(_) => {
                let latest_ms = if sale.keeps_opening() { settings.opens_ms } else { now_ms };
                let opens_ms = settings.opens_ms.min(latest_ms);
                let has_closed = settings.schedule().has_closed(now_ms);
                let closes_ms = if has_closed { 0 } else { settings.closes_ms };
                self.set_settings(sale, SaleSettings { opens_ms, closes_ms, ..settings })
            }
            SaleCommand::Close(_) if self.is_open_only_for_tiers(&sale) => {
                sale.set_settings(SaleSettings { closes_ms: now_ms, ..settings }, true);
                Ok(self.store_sale(sale))
            }
            SaleCommand::Close(_) => self.set_settings(sale, closed(settings, now_ms)),
            SaleCommand::Remove(_) => self.remove_sale(&sale),
            SaleCommand::AddProduct(item) => self.add_product(sale.id, item.product().0),
            SaleCommand::RemoveProduct(item) => self.remove_product(sale.id, item.product().0),
            SaleCommand::SetLimit(item) => self.set_sale_limit(sale, item.limit()),
            SaleCommand::AddKey(item) => self.add_key(sale, item),
            SaleCommand::RemoveKey(item) => {
                sale.keys.retain(|key| key.id != item.key_id());
                Ok(self.store_sale(sale))
            }
        }
    }

    /// Whether the early access of a tier has begun, and the sale has neither opened for the other
    /// users nor closed. In an entry of an older format, this makes no difference.
    fn is_open_only_for_tiers(&self, sale: &LedgerSale) -> bool {
        mutant!(CloseForgetsOpening => return false);
        let schedule = sale.settings().schedule();
        let opens_ms = sale.settings().opens_ms;
        let now_ms = self.log.at_ms();
        let longest = self.sales.index(sale.id).early_accesses().next();
        self.log.rules().protects_buyers
            && !schedule.is_unscheduled()
            && now_ms <= opens_ms
            && !schedule.has_closed(now_ms)
            && longest.is_some_and(|(early_ms, _)| early_ms >= opens_ms - now_ms)
    }

    /// Removes a sale whose products are all retired. A product that is not retired would otherwise
    /// be open to all users, without the schedule and the tickets of the sale.
    fn remove_sale(&mut self, sale: &LedgerSale) -> Decision {
        let id = sale.id;
        let in_use = self.sales.index(id).len();
        ensure(in_use == 0, Refusal::SaleInUse { products: in_use as u64 })?;
        self.drops.forget_name(sale.name);
        self.rooms.remove(id);
        for slot in self.sales.remove(id).into_values() {
            self.offering().assign_sale(slot, NO_SALE);
        }
        Ok(Outcome::Stored { has_changed: true })
    }

    /// Admits a command that can reach each product of a sale.
    pub(crate) fn admit_sale_change(&mut self, name: SaleName) -> Result<(), Refusal> {
        self.entry.budget.admit(LargeWork::SaleChange { products: self.sales.product_count(name) })
    }

    fn create_sale(&mut self, item: &PutSaleItem) -> Decision {
        let settings = item.change().settings(&SaleSettings::default());
        check_sale_settings(&settings)?;
        ensure(self.sales.len() != SALES_MAX, Refusal::too_many(RefusedField::Sales, SALES_MAX))?;
        let id = self.sales.new_id();
        Ok(self.store_sale(LedgerSale::new(id, item.name, settings)))
    }

    fn set_settings(&mut self, mut sale: LedgerSale, settings: SaleSettings) -> Decision {
        let keeps_opening = sale.keeps_opening() && settings.opens_ms == sale.settings().opens_ms;
        let was_off = sale.is_room_off();
        sale.set_settings(settings, keeps_opening);
        sale.check_settings(self.log.at_ms())?;
        if sale.is_room_off() && !was_off {
            return Err(Refusal::out_of_range(RefusedField::RequiresTicket, 0, 1, 1));
        }
        Ok(self.store_sale(sale))
    }

    fn add_key(&mut self, mut sale: LedgerSale, item: &SaleKeyItem) -> Decision {
        let key = SaleKey { id: item.key_id(), secret: item.secret };
        ensure(key.secret.0 != [0; SECRET_LEN], Refusal::missing(RefusedField::KeySecret))?;
        match sale.keys.binary_search_by_key(&key.id, |key| key.id) {
            Ok(position) if sale.keys[position] == key => {}
            Ok(_) => return Err(Refusal::IdConflict),
            Err(_) if sale.keys.len() == SALE_KEYS_MAX => {
                return Err(Refusal::too_many(RefusedField::SaleKeys, SALE_KEYS_MAX));
            }
            Err(position) => sale.keys.insert(position, key),
        }
        Ok(self.store_sale(sale))
    }

    /// Stores a new or changed sale.
    pub(crate) fn store_sale(&mut self, sale: LedgerSale) -> Outcome {
        let id = sale.id;
        if !self.offering().publish_sale(sale) {
            return Outcome::Stored { has_changed: false };
        }
        if self.drops.has(id) {
            self.journal().announce_drop_keys(id);
        } else {
            self.entry.changed_sales.insert(id);
            self.attach_offers_in(id);
            self.announce_sale(id);
        }
        Outcome::Stored { has_changed: true }
    }

    pub(crate) fn add_product(&mut self, id: u64, product: u64) -> Decision {
        let slot = self.stock.find_changeable_product(product)?;
        match self.stock.get(slot).sale() {
            NO_SALE => {}
            current if current == id => return Ok(Outcome::Done { sequence: 0 }),
            _ => return Err(Refusal::InOtherSale),
        }
        if self.sales.products(id).len() == SALE_PRODUCTS_MAX {
            return Err(Refusal::too_many(RefusedField::SaleProducts, SALE_PRODUCTS_MAX));
        }
        let limit = self.sales.get(id).map_or(0, |sale| sale.lasting_limit());
        self.holds().recall_buyers(&[slot], limit)?;
        self.sales.add_member(id, product, slot);
        self.offering().assign_sale(slot, id);
        let sequence = self.announce_membership(slot);
        self.announce_earlier_key_limits(id);
        Ok(Outcome::Done { sequence })
    }

    pub(crate) fn remove_product(&mut self, id: u64, product: u64) -> Decision {
        let slot = self.stock.find_product(product)?;
        match self.stock.get(slot).sale() {
            NO_SALE => return Ok(Outcome::Done { sequence: 0 }),
            current if current == id => {}
            _ => return Err(Refusal::InOtherSale),
        }
        self.offering().set_awaits_limit(&[slot], false);
        self.sales.remove_member(id, product);
        self.entry.changed_sales.insert(id);
        self.offering().assign_sale(slot, NO_SALE);
        let product = self.stock.get(slot);
        // No event may follow the event `Retired`.
        let sequence = if product.is_retired() { 0 } else { self.announce_membership(slot) };
        Ok(Outcome::Done { sequence })
    }

    /// The schedule of a sale decides whether its products wait for a drop.
    fn attach_offers_in(&mut self, sale: u64) {
        if !self.drops.is_empty() {
            let slots: Vec<u32> = self.sales.products(sale).values().copied().collect();
            slots.into_iter().for_each(|slot| self.holds().attach_offer(slot));
        }
    }

    pub(crate) fn set_sale_limit(&mut self, mut sale: LedgerSale, limit: u32) -> Decision {
        let id = sale.id;
        let slots: Vec<u32> = self.sales.products(id).values().copied().collect();
        if limit > SALE_USER_LIMIT_MAX {
            return Err(Refusal::invalid(InvalidCause::SaleUserLimit, limit.into()));
        }
        self.holds().recall_buyers(&slots, limit)?;
        // A limit of 0 also withdraws one that still waits.
        self.offering().set_awaits_limit(&slots, false);
        sale.set_per_user_limit(limit);
        let decision = self.store_sale(sale);
        slots.into_iter().for_each(|slot| self.offering().assign_sale(slot, id));
        Ok(decision)
    }

    pub(crate) fn set_key_limit(&mut self, item: &KeyLimitItem) -> Decision {
        let stored = self.sales.by_name(item.name).ok_or(Refusal::UnknownSale)?;
        let limit = item.limit;
        check_ranges(limit.invalid_answer(self.log.at()).and_then(|it| it.refused_field()))?;
        let mut sale = LedgerSale::clone(stored);
        sale.put_key_limit(limit);
        if sale.key_limits().len() > KEY_LIMITS_MAX {
            return Err(Refusal::invalid(InvalidCause::KeyKinds, sale.key_limits().len() as u64));
        }
        let is_same = **stored == sale;
        let is_new_secret = ![0, self.limits.secret_id()].contains(&item.secret_id());
        let id = sale.id;
        if self.drops.has(id) {
            let outcome = self.edit_drop(id, |terms| terms.key_limits = sale.key_limits)?;
            if is_new_secret {
                self.limits.set_secret_id(item.secret_id());
                if self.drops.has(id) {
                    self.announce_key_limit(id, *item);
                }
            }
            return Ok(outcome);
        }
        let slots: Vec<u32> = self.sales.products(id).values().copied().collect();
        // A limit that renews counts only the orders that follow it.
        let needed = if limit.renews() { 0 } else { limit.units() };
        self.holds().recall_buyers(&slots, needed)?;
        if is_same && !is_new_secret {
            return Ok(Outcome::Stored { has_changed: false });
        }

        if is_new_secret {
            self.limits.set_secret_id(item.secret_id());
        }
        self.sales.put(sale);
        slots.into_iter().for_each(|slot| self.offering().assign_sale(slot, id));
        self.announce_key_limit(id, *item);
        Ok(Outcome::Stored { has_changed: true })
    }

    /// Like `Holds::announce_terms`, with the sale to which the product belongs.
    pub(crate) fn announce_membership(&mut self, slot: u32) -> u64 {
        let definition = match self.sales.get(self.stock.get(slot).sale()) {
            Some(sale) if self.log.is_recording() => Definition::Sale(sale.definition()),
            _ => Definition::NoSale,
        };
        self.holds().announce_terms(slot, &definition)
    }

    /// The event names the first product of the sale, or else the newest of all.
    pub(crate) fn announce_sale(&mut self, id: u64) {
        if !self.log.is_recording() {
            return;
        }
        let first = self.sales.index(id).slots().next();
        if let Some(slot) = first {
            self.announce_membership(slot);
        } else if let Some(slot) = self.stock.newest_product() {
            let sale = self.sales.existing(id).definition();
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::EmptySale(sale));
        }
    }

    /// Like [`Self::announce_sale`]. No event may have named a sale without products yet.
    pub(crate) fn announce_key_limit(&mut self, id: u64, item: KeyLimitItem) {
        let first = self.sales.index(id).slots().find(|slot| !self.stock.get(*slot).is_retired());
        if first.is_none() && !self.drops.has(id) {
            self.announce_sale(id);
        }
        if let Some(slot) = first.or_else(|| self.stock.newest_product())
            && self.log.is_recording()
        {
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::KeyLimit(item));
        }
    }

    /// Call it when a product has joined a sale. Without any product, its limits had no events.
    pub(crate) fn announce_earlier_key_limits(&mut self, id: u64) {
        let sale = Arc::clone(self.sales.get(id).expect("the sale has a product"));
        if self.sales.index(id).slots().nth(1).is_none() {
            for limit in sale.key_limits() {
                self.announce_key_limit(id, KeyLimitItem::new(sale.name, *limit, 0));
            }
            self.journal().announce_earlier_pause(id);
        }
    }
}

/// The settings of a sale that is closed at `now_ms`. An earlier closing time stays.
fn closed(settings: SaleSettings, now_ms: u64) -> SaleSettings {
    if settings.schedule().has_closed(now_ms) {
        return settings;
    }
    // A sale that has not opened loses its opening time. A time in the past would open the sale as
    // soon as an operator sets a new closing time.
    let opens_ms = if settings.opens_ms < now_ms { settings.opens_ms } else { NOT_SCHEDULED };
    SaleSettings { opens_ms, closes_ms: now_ms, ..settings }
}
