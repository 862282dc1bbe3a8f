//! Executes the commands about sales: their settings, their products and their keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sluice_ledger::command::SaleCommand;
use sluice_protocol::limits::{
    RATE_PERIOD_MS_MAX, SALE_KEYS_MAX, SALE_NAME_MAX, SALE_PRODUCTS_MAX, SALE_USER_LIMIT_MAX,
    SALES_MAX,
};
use sluice_protocol::sale::{
    NOT_SCHEDULED, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleSettings,
};
use sluice_protocol::{Answer, RefusedField, Status};

use super::access::ModelSale;
use super::applier::ModelApplier;

/// The settings of a sale before its first put.
const NEW_SALE: SaleSettings = SaleSettings {
    opens_ms: NOT_SCHEDULED,
    closes_ms: 0,
    requires_ticket: false,
    user_rate: RateLimit::NONE,
    sale_rate: RateLimit::NONE,
};

impl ModelApplier<'_> {
    /// Executes a command about a sale. `Err` contains a refusal.
    pub(super) fn change_sale(&mut self, command: &SaleCommand) -> Result<Answer, Answer> {
        let (name, now_ms) = (command.name(), self.at.time_ms);
        if !name.is_valid() {
            let longest = SALE_NAME_MAX as u64;
            return Err(Answer::invalid(self.at, RefusedField::SaleName, 0, 1, longest));
        }
        let mut sale = match (self.state.access.sales.get(&name), command) {
            (Some(sale), _) => sale.clone(),
            (None, SaleCommand::Put(_)) if self.format < 7 => new_sale(name),
            (None, _) => return Err(Answer::status_only(self.at, Status::UnknownSale)),
        };
        if sale.is_drop && !matches!(command, SaleCommand::AddKey(_) | SaleCommand::RemoveKey(_)) {
            return self.command_drop(command);
        }
        let (has_early_access, old_opens_ms) =
            (self.has_early_access(&sale), sale.settings.opens_ms);
        let settings = &mut sale.settings;
        let is_closed = (1..=now_ms).contains(&settings.closes_ms);
        match command {
            SaleCommand::Put(item) => change_settings(settings, item.change()),
            SaleCommand::Open(_) => {
                if !sale.keeps_opening {
                    settings.opens_ms = settings.opens_ms.min(now_ms);
                }
                settings.closes_ms = if is_closed { 0 } else { settings.closes_ms };
            }
            SaleCommand::Close(_) if is_closed => {}
            SaleCommand::Close(_) if has_early_access => {
                (settings.closes_ms, sale.keeps_opening) = (now_ms, true);
            }
            SaleCommand::Close(_) => {
                if settings.opens_ms >= now_ms {
                    settings.opens_ms = NOT_SCHEDULED;
                }
                settings.closes_ms = now_ms;
            }
            SaleCommand::SetLimit(item) => self.set_limit(&mut sale, item.limit())?,
            SaleCommand::AddKey(item) => self.add_key(&mut sale, item)?,
            SaleCommand::RemoveKey(item) => drop(sale.keys.remove(&item.key_id())),
            SaleCommand::Remove(_) => return self.remove_sale(&sale),
            SaleCommand::AddProduct(item) => return self.join_sale(sale, item.product().0),
            SaleCommand::RemoveProduct(item) => return self.leave_sale(sale, item.product().0),
        }
        sale.keeps_opening &= sale.settings.opens_ms == old_opens_ms;
        self.check_settings(&sale)?;
        self.count_if_new(name)?;
        let has_changed = self.store_sale(&sale);
        if has_changed {
            self.record_sale_change(name);
        }
        Ok(Answer::done_without_event(self.at, has_changed))
    }

    /// Gives a new sale its id, unless there are too many.
    pub(super) fn count_if_new(&mut self, name: SaleName) -> Result<(), Answer> {
        if !self.state.access.sales.contains_key(&name) {
            self.check_count(RefusedField::Sales, self.state.access.sales.len() + 1, SALES_MAX)?;
            self.state.sales_and_lines_made += u64::from(self.state.assigns_numbers);
            self.state.sale_ids.insert(name, self.state.sales_and_lines_made);
        }
        Ok(())
    }

    /// Returns whether the sale is new or has changed.
    pub(super) fn store_sale(&mut self, sale: &ModelSale) -> bool {
        let sales = &mut Arc::make_mut(&mut self.state.access).sales;
        let has_changed = sales.insert(sale.name, sale.clone()).as_ref() != Some(sale);
        self.changed.sales.extend((has_changed && !sale.is_drop).then_some(sale.name));
        has_changed
    }

    /// Whether the time of a tier has come, and that of the other users has not passed.
    fn has_early_access(&self, sale: &ModelSale) -> bool {
        let (opens_ms, now_ms) = (sale.settings.opens_ms, self.at.time_ms);
        let products = sale.products.iter().filter(|id| !self.state.products[*id].retired);
        let tiers = products.flat_map(|id| self.state.tiers(*id));
        let early_ms = tiers.map(|tier| tier.terms.early_ms).max().unwrap_or(0);
        early_ms > 0
            && opens_ms != NOT_SCHEDULED
            && (opens_ms.saturating_sub(early_ms)..=opens_ms).contains(&now_ms)
    }

    pub(super) fn check_settings(&self, sale: &ModelSale) -> Result<(), Answer> {
        let settings = &sale.settings;
        let is_suspended = sale.keeps_opening && settings.closes_ms <= self.present_ms();
        if settings.opens_ms != NOT_SCHEDULED && settings.closes_ms != 0 && !is_suspended {
            let after_opening = settings.opens_ms + 1..=u64::MAX;
            self.check_range(RefusedField::ClosesMs, settings.closes_ms, after_opening)?;
        }
        let (day_ms, number_max) = (u64::from(RATE_PERIOD_MS_MAX), u64::from(u32::MAX));
        for rate in [settings.user_rate, settings.sale_rate] {
            if rate == RateLimit::NONE {
                continue;
            }
            self.check_range(RefusedField::RateRequests, rate.requests.into(), 1..=number_max)?;
            self.check_range(RefusedField::RatePeriodMs, rate.period_ms.into(), 1..=day_ms)?;
            let tokens_a_day = u64::from(rate.requests) * day_ms / u64::from(rate.period_ms);
            let bursts = 1..=tokens_a_day.min(number_max);
            self.check_range(RefusedField::RateBurst, rate.burst.into(), bursts)?;
        }
        if sale.line_secret.is_some() && !self.is_room_off(sale.name) {
            self.check_range(RefusedField::RequiresTicket, settings.requires_ticket.into(), 1..=1)?;
        }
        Ok(())
    }

    pub(super) fn set_limit(&mut self, sale: &mut ModelSale, limit: u32) -> Result<(), Answer> {
        self.check_range(RefusedField::Limit, limit.into(), 0..=SALE_USER_LIMIT_MAX.into())?;
        sale.per_user_limit = limit;
        self.recall_all_buyers(sale, limit)
    }

    /// A limit cannot cover a product whose buyers are forgotten.
    pub(super) fn recall_all_buyers(&mut self, sale: &ModelSale, limit: u32) -> Result<(), Answer> {
        sale.products.iter().try_for_each(|id| self.recall_buyers(*id, limit))
    }

    fn add_key(&self, sale: &mut ModelSale, item: &SaleKeyItem) -> Result<(), Answer> {
        if item.secret.0.iter().all(|byte| *byte == 0) {
            return Err(Answer::invalid(self.at, RefusedField::KeySecret, 0, 1, u64::MAX));
        }
        if *sale.keys.entry(item.key_id()).or_insert(item.secret.0) != item.secret.0 {
            return Err(Answer::status_only(self.at, Status::IdConflict));
        }
        self.check_count(RefusedField::SaleKeys, sale.keys.len(), SALE_KEYS_MAX)
    }

    fn remove_sale(&mut self, sale: &ModelSale) -> Result<Answer, Answer> {
        let in_use = sale.products.iter().filter(|id| !self.state.products[*id].retired).count();
        if in_use > 0 {
            return Err(Answer::sale_in_use(self.at, in_use as u64));
        }
        let access = Arc::make_mut(&mut self.state.access);
        access.sales.remove(&sale.name);
        access.drops.removed.insert(sale.name, None);
        self.state.lines.remove(&sale.name);
        Ok(Answer::done_without_event(self.at, true))
    }

    pub(super) fn join_sale(
        &mut self,
        mut sale: ModelSale,
        product: u64,
    ) -> Result<Answer, Answer> {
        self.changeable_product(product)?;
        self.check_no_other_sale(&sale, product)?;
        if !sale.products.insert(product) {
            return Ok(Answer::done(self.at, 0));
        }
        self.check_count(RefusedField::SaleProducts, sale.products.len(), SALE_PRODUCTS_MAX)?;
        let lasting = sale.key_limits.iter().filter(|it| !it.renews()).map(|it| it.units());
        self.recall_buyers(product, lasting.fold(sale.per_user_limit, u32::max))?;
        self.store_sale(&sale);
        let done = self.record_membership(product);
        self.repeat_key_limits(&sale, product);
        Ok(done)
    }

    pub(super) fn leave_sale(
        &mut self,
        mut sale: ModelSale,
        product: u64,
    ) -> Result<Answer, Answer> {
        let is_retired = self.existing_product(product)?.retired;
        self.check_no_other_sale(&sale, product)?;
        sale.products.remove(&product);
        // A retired product has no further events.
        if self.store_sale(&sale) && !is_retired {
            return Ok(self.record_membership(product));
        }
        Ok(Answer::done(self.at, 0))
    }

    fn check_no_other_sale(&self, sale: &ModelSale, product: u64) -> Result<(), Answer> {
        if self.state.access.sale_of(product).is_some_and(|other| other.name != sale.name) {
            return Err(Answer::status_only(self.at, Status::InOtherSale));
        }
        Ok(())
    }
}

/// A sale before its first put.
pub(super) fn new_sale(name: SaleName) -> ModelSale {
    ModelSale {
        name,
        settings: NEW_SALE,
        keeps_opening: false,
        keys: BTreeMap::new(),
        line_secret: None,
        presale_secrets: Vec::new(),
        products: BTreeSet::new(),
        per_user_limit: 0,
        key_limits: Vec::new(),
        pause: None,
        is_drop: false,
    }
}

pub(super) fn change_settings(settings: &mut SaleSettings, change: SaleChange) {
    settings.opens_ms = change.opens_ms.unwrap_or(settings.opens_ms);
    settings.closes_ms = change.closes_ms.unwrap_or(settings.closes_ms);
    settings.requires_ticket = change.requires_ticket.unwrap_or(settings.requires_ticket);
    settings.user_rate = change.user_rate.unwrap_or(settings.user_rate);
    settings.sale_rate = change.sale_rate.unwrap_or(settings.sale_rate);
}
