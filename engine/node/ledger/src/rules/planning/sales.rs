//! What a drop shares with a stored sale: its ticket keys, its limits for buyer keys, and its
//! events.
//!
//! Repeating a command has no further effect, so these commands need no id. A product that leaves a
//! sale creates an event. So do the other changes, while the catalogue is recorded.

use sluice_protocol::definition::Definition;
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits::{KEY_LIMITS_MAX, SALE_KEYS_MAX};
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::ticket::SECRET_LEN;
use sluice_protocol::{InvalidCause, RefusedField};

use super::Planning;
use crate::state::catalogue::{LedgerSale, NO_SALE, SaleKey};
use crate::vocabulary::command::SaleCommand;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_ranges, ensure};
use crate::vocabulary::work_budget::LargeWork;

impl Planning<'_, '_> {
    /// Admits a command that can reach each product of a sale.
    pub(crate) fn admit_sale_change(&mut self, name: SaleName) -> Result<(), Refusal> {
        self.entry.budget.admit(LargeWork::SaleChange { products: self.sales.product_count(name) })
    }

    /// Admits a command, and returns a copy of the sale that it names.
    pub(crate) fn find_sale(
        &mut self,
        command: &SaleCommand,
    ) -> Result<Option<LedgerSale>, Refusal> {
        let name = command.name();
        if !matches!(command, SaleCommand::AddProduct(_) | SaleCommand::RemoveProduct(_)) {
            self.admit_sale_change(name)?;
        }
        ensure(name.is_valid(), Refusal::invalid(InvalidCause::SaleNameForm, 0))?;
        Ok(self.sales.by_name(name).map(|sale| LedgerSale::clone(sale)))
    }

    pub(crate) fn add_key(&mut self, mut sale: LedgerSale, item: &SaleKeyItem) -> Decision {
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

    pub(crate) fn remove_key(&mut self, mut sale: LedgerSale, item: &SaleKeyItem) -> Outcome {
        sale.keys.retain(|key| key.id != item.key_id());
        self.store_sale(sale)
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
}
