//! The commands for a sale that is no drop. It sells the whole stock of its products once.
//! Staff can still end and remove a stored one.

use std::sync::Arc;

use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits::{SALE_PRODUCTS_MAX, SALE_USER_LIMIT_MAX, SALES_MAX};
use sluice_protocol::sale::{PutSaleItem, SaleSettings};
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::{InvalidCause, RefusedField};

use super::OlderCommands;
use crate::state::catalogue::{LedgerSale, NO_SALE, check_sale_settings};
use crate::vocabulary::command::SaleCommand;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

impl OlderCommands<'_, '_> {
    /// `stored` is the sale that the command names.
    pub(crate) fn command_sale(
        &mut self,
        stored: Option<LedgerSale>,
        command: &SaleCommand,
    ) -> Decision {
        let Some(mut sale) = stored else {
            return match command {
                SaleCommand::Put(item) if !self.log.rules().no_new_sales => self.create_sale(item),
                _ => Err(Refusal::UnknownSale),
            };
        };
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
                Ok(self.planning().store_sale(sale))
            }
            SaleCommand::Close(_) => self.set_settings(sale, closed(settings, now_ms)),
            SaleCommand::Remove(_) => self.remove_sale(&sale),
            SaleCommand::AddProduct(item) => self.add_product(sale.id, item.product().0),
            SaleCommand::RemoveProduct(item) => {
                self.planning().remove_product(sale.id, item.product().0)
            }
            SaleCommand::SetLimit(item) => self.set_sale_limit(sale, item.limit()),
            SaleCommand::AddKey(item) => self.planning().add_key(sale, item),
            SaleCommand::RemoveKey(item) => Ok(self.planning().remove_key(sale, item)),
        }
    }

    fn create_sale(&mut self, item: &PutSaleItem) -> Decision {
        let settings = item.change().settings(&SaleSettings::default());
        check_sale_settings(&settings)?;
        ensure(self.sales.len() != SALES_MAX, Refusal::too_many(RefusedField::Sales, SALES_MAX))?;
        let id = self.sales.new_id();
        Ok(self.planning().store_sale(LedgerSale::new(id, item.name, settings)))
    }

    fn set_settings(&mut self, mut sale: LedgerSale, settings: SaleSettings) -> Decision {
        let keeps_opening = sale.keeps_opening() && settings.opens_ms == sale.settings().opens_ms;
        let was_off = sale.is_room_off();
        sale.set_settings(settings, keeps_opening);
        sale.check_settings(self.log.at_ms())?;
        if sale.is_room_off() && !was_off {
            return Err(Refusal::out_of_range(RefusedField::RequiresTicket, 0, 1, 1));
        }
        Ok(self.planning().store_sale(sale))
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
        let sequence = self.planning().announce_membership(slot);
        self.announce_earlier_key_limits(id);
        Ok(Outcome::Done { sequence })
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
        let decision = self.planning().store_sale(sale);
        slots.into_iter().for_each(|slot| self.offering().assign_sale(slot, id));
        Ok(decision)
    }

    /// Call it when a product has joined a sale. Without any product, its limits had no events.
    fn announce_earlier_key_limits(&mut self, id: u64) {
        let sale = Arc::clone(self.sales.get(id).expect("the sale has a product"));
        if self.sales.index(id).slots().nth(1).is_none() {
            for limit in sale.key_limits() {
                self.planning().announce_key_limit(id, KeyLimitItem::new(sale.name, *limit, 0));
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
