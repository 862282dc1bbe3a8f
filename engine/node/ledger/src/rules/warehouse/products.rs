//! Commands that change products: put, restock, write-off, seal and retire.
//!
//! A *put* creates a product or changes its terms. Repeating a put has no further effect, so a put
//! needs no id. A repeated restock or write-off would be counted twice. So it has an id, like a
//! reservation.

use std::mem::take;

use sluice_protocol::definition::Definition;
use sluice_protocol::limits::{HOLD_AGE_MS_MAX, HOLD_MS_MAX, RETURN_PERIOD_MS_MAX, STOCK_MAX};
use sluice_protocol::request::{
    PUT_ALLOW_LATE_CONFIRMS, PUT_FORBID_LATE_CONFIRMS, PUT_UNLIMITED, ProductTerms, TermsChange,
};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    InvalidCause, ProductId, RefusedField, ReservationId, ReservationState, UserId,
};

use super::Warehouse;
use crate::rules::journal::TextSource;
use crate::state::catalogue::LedgerProduct;
use crate::state::records::{IdPayload, IdUse, OutcomeRecord};
use crate::vocabulary::command::{ArchivedPutProductCommand, ArchivedStockChangeCommand};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, ensure};
use crate::vocabulary::settings::PRODUCTS_MAX;

impl Warehouse<'_, '_> {
    /// Without `hold_age_ms`, the product keeps its maximum age of a hold.
    pub(crate) fn put_product(
        &mut self,
        put: &ArchivedPutProductCommand,
        hold_age_ms: Option<u32>,
        name: &[u8],
    ) -> Decision {
        let id = match name {
            [] if put.product == 0 => return Err(Refusal::missing(RefusedField::Product)),
            [] => put.product.to_native(),
            _ => self.stock.find_name(name).unwrap_or_default().0,
        };
        if self.log.rules().padded_numbers
            && let Some(number) = self.stock.new_padded_number(name)
            && let Some(stock) = put.stock.as_ref().map(|stock| stock.to_native())
        {
            return self.create_product((name, Some(number)), stock, put, hold_age_ms.unwrap_or(0));
        }
        self.put_into(self.stock.find(id), put, hold_age_ms, name)
    }

    /// A put for which neither a retired product nor an old number has the name.
    pub(crate) fn reuse_name(
        &mut self,
        put: &ArchivedPutProductCommand,
        hold_age_ms: u32,
        name: &[u8],
    ) -> Decision {
        ensure(!name.is_empty(), Refusal::missing(RefusedField::Product))?;
        let owner = self.stock.slot_named(name);
        let live_owner = owner.filter(|slot| !self.stock.get(*slot).is_retired());
        let outcome = self.put_into(live_owner, put, Some(hold_age_ms), name)?;
        // An earlier count is one of the retired product.
        if owner != live_owner {
            let created = self.stock.get_mut(self.stock.len() - 1);
            created.set_counted_ms(self.log.at_ms());
        }
        Ok(outcome)
    }

    /// Changes the product in this slot, or creates one.
    fn put_into(
        &mut self,
        slot: Option<u32>,
        put: &ArchivedPutProductCommand,
        hold_age_ms: Option<u32>,
        name: &[u8],
    ) -> Decision {
        match (slot, put.stock.as_ref().map(|stock| stock.to_native())) {
            (Some(slot), _) if self.stock.get(slot).is_retired() => Err(Refusal::Retired),
            (Some(slot), None) => {
                Ok(Outcome::Done { sequence: self.change_terms(slot, None, put, hold_age_ms)? })
            }
            (Some(slot), stock) => {
                let sequence = self.change_terms(slot, stock, put, hold_age_ms)?;
                let current = self.stock.get(slot).current_stock();
                Ok(Outcome::ProductExisted { sequence, current })
            }
            (None, Some(stock)) => {
                self.create_product((name, None), stock, put, hold_age_ms.unwrap_or(0))
            }
            (None, None) => Err(Refusal::UnknownProduct),
        }
    }

    /// Whether a put allows late confirms. `None` if it keeps the setting.
    fn late_confirms_of(&self, put: &ArchivedPutProductCommand) -> Option<bool> {
        let flags = u32::from(put.flags) & (PUT_FORBID_LATE_CONFIRMS | PUT_ALLOW_LATE_CONFIRMS);
        (flags != 0 && self.log.rules().late_confirm_setting)
            .then_some(flags == PUT_ALLOW_LATE_CONFIRMS)
    }

    /// A product with a `padded_number` gets no name, so that its leading zeros find it.
    pub(crate) fn create_product(
        &mut self,
        (name, padded_number): (&[u8], Option<u64>),
        stock: u64,
        put: &ArchivedPutProductCommand,
        hold_age_ms: u32,
    ) -> Decision {
        let terms = terms_of(put);
        check_product_terms(stock, &terms, hold_age_ms)?;
        ensure(self.stock.len() as usize != PRODUCTS_MAX, Refusal::Full)?;
        let id = match padded_number {
            Some(number) => number,
            None if name.is_empty() => put.product.to_native(),
            None => self.book().unused_number(),
        };
        let mut product = LedgerProduct::new(id, stock, terms);
        if padded_number.is_none() && (self.log.rules().named_products || !name.is_empty()) {
            product.set_name(name);
        }
        product.set_late_confirms(self.late_confirms_of(put).unwrap_or(true));
        product.set_hold_age(hold_age_ms);
        let slot = self.stock.insert(product);
        self.deadlines.add_windows(slot, self.stock.get(slot));
        let mut sequence = self.holds().announce_new_product(slot, name);
        if stock > 0 {
            sequence = self.journal().announce_units(LedgerChange::Restocked, slot, stock);
        }
        Ok(Outcome::Done { sequence })
    }

    /// Returns the sequence of the event, or 0 if nothing has changed.
    pub(crate) fn change_terms(
        &mut self,
        slot: u32,
        stock: Option<u64>,
        put: &ArchivedPutProductCommand,
        hold_age_ms: Option<u32>,
    ) -> Result<u64, Refusal> {
        let product = self.stock.get(slot);
        let hold_age_ms = hold_age_ms.unwrap_or(product.hold_age_setting_ms());
        if stock.is_some_and(|stock| stock != product.stock_at_creation()) {
            let current = product.current_stock();
            return Err(Refusal::StockDiffers {
                at_creation: product.stock_at_creation(),
                current,
            });
        }
        let current = product.terms();
        let requested = terms_of(put);
        if stock.is_some() {
            let allowed = u64::from(current.unlimited);
            check_range(RefusedField::Unlimited, requested.unlimited.into(), allowed, allowed)?;
        }
        let kept = u32::from(put.flags);
        mutant!(TermsReset => let kept = 0);
        let terms = TermsChange::new(&requested, kept).terms(&current);
        // The stock does not change, so only the terms are checked.
        check_product_terms(0, &terms, hold_age_ms)?;
        self.holds().recall_buyers(&[slot], terms.per_user_limit)?;
        let product = self.stock.get(slot);
        let late_confirms = self.late_confirms_of(put).unwrap_or(product.allows_late_confirms());
        let before = (current, product.allows_late_confirms(), product.hold_age_setting_ms());
        if (terms, late_confirms, hold_age_ms) == before {
            return Ok(0);
        }
        ensure(product.holds.can_add(terms.hold_ms), Refusal::Full)?;
        self.deadlines.remove_windows(slot, product);
        if terms.hold_ms != current.hold_ms {
            self.deadlines.end_hold_time(
                self.orders,
                self.stock.get(slot),
                slot,
                self.log.sequence(),
            );
        }
        let product = self.stock.get_mut(slot);
        product.set_hold_age(hold_age_ms);
        product.set_terms(terms);
        product.set_late_confirms(late_confirms);
        self.deadlines.add_windows(slot, product);
        Ok(self.holds().announce_product(slot))
    }

    pub(crate) fn restock(
        &mut self,
        command: &ArchivedStockChangeCommand,
        texts: &TextFields<'_>,
    ) -> Decision {
        let payload = id_payload(IdUse::Restock, command);
        let slot = self.find_for_stock_change(&payload, texts)?;
        let product = self.stock.get(slot);
        if product.is_sealed() {
            return Err(self.holds().refuse(&payload, Refusal::Sealed, texts));
        }
        let stock = product.stock() + u64::from(payload.quantity);
        check_range(RefusedField::Stock, stock, 0, STOCK_MAX)?;
        self.book().check_new_record(payload.id)?;
        self.stock.get_mut(slot).change_stock(payload.quantity.into());
        self.entry.effects.on_available_change(payload.product.into(), payload.quantity.into());
        let sequence = self.record_stock_change(&payload, slot, LedgerChange::Restocked, texts);
        self.holds().replace_added_units(slot);
        self.holds().pay_shortfall(slot);
        Ok(Outcome::Done { sequence })
    }

    pub(crate) fn write_off(
        &mut self,
        command: &ArchivedStockChangeCommand,
        texts: &TextFields<'_>,
    ) -> Decision {
        let payload = id_payload(IdUse::WriteOff, command);
        let slot = self.find_for_stock_change(&payload, texts)?;
        // A write-off takes no set-aside units, like a user without a tier.
        let now_ms = self.log.at_ms();
        if !self.holds().sweep_until(slot, |it| it.has_free(0, now_ms, payload.quantity.into()))? {
            let refusal = self.shelf().state_for_tier(slot, 0).insufficient();
            return Err(self.holds().refuse(&payload, refusal, texts));
        }
        self.book().check_new_record(payload.id)?;
        self.stock.get_mut(slot).change_stock(-i64::from(payload.quantity));
        let sequence = self.record_stock_change(&payload, slot, LedgerChange::WrittenOff, texts);
        Ok(Outcome::Done { sequence })
    }

    pub(crate) fn seal(&mut self, id: u64) -> Decision {
        let slot = self.stock.find_product(id)?;
        if self.stock.get(slot).is_sealed() {
            return Ok(Outcome::Done { sequence: 0 });
        }
        self.stock.get_mut(slot).seal();
        let sequence = self.journal().announce(LedgerChange::Sealed, slot, &Definition::Seal);
        Ok(Outcome::Done { sequence })
    }

    pub(crate) fn retire(&mut self, id: u64) -> Decision {
        let slot = self.stock.find_product(id)?;
        let product = self.stock.get(slot);
        if product.is_retired() {
            return Ok(Outcome::Done { sequence: 0 });
        }
        let group = self.groups.first_without_ack(ProductId(id), product.last_sequence());
        // A retired product forgets its buyers, who could then buy its siblings again.
        let sale = self.shelf().sale_settings(product);
        let limits_buyers = product.is_sale_limited()
            && product.has_buyers()
            && !sale.is_some_and(|sale| sale.schedule().has_closed(self.log.at_ms()));
        let is_needed =
            product.bundle_count() > 0 || limits_buyers || self.drops.is_scheduled(slot);
        if product.held() > 0 || group.is_some() || is_needed {
            return Err(product.in_use(group));
        }
        Ok(Outcome::Done { sequence: self.retire_unused(slot) })
    }

    /// Retires a product that has no holds, and is no component of another. Returns the sequence.
    pub(crate) fn retire_unused(&mut self, slot: u32) -> u64 {
        let product = self.stock.get(slot);
        self.entry.changed_sales.insert(product.sale());
        self.deadlines.remove_windows(slot, product);
        let product = self.stock.get_mut(slot);
        let records = &mut self.orders;
        product.retire(self.log.at_ms());
        records.retire_lists(take(&mut product.stock_changes), take(&mut product.buyer_totals));
        let sale = product.sale();
        self.holds().unlist_key_totals(slot);
        self.offering().assign_sale(slot, sale);
        self.stock.replace_components(slot, Vec::new());
        self.holds().attach_offer(slot);
        self.journal().announce(LedgerChange::Retired, slot, &Definition::Retire)
    }

    /// Finds the product for a change of stock, if the id is unused and the change is allowed.
    pub(crate) fn find_for_stock_change(
        &mut self,
        payload: &IdPayload,
        texts: &TextFields<'_>,
    ) -> Result<u32, Refusal> {
        self.holds().check_request(payload, texts)?;
        let Some(slot) = self.stock.find(payload.product) else {
            return Err(self.holds().refuse(payload, Refusal::UnknownProduct, texts));
        };
        if self.stock.get(slot).is_retired() {
            return Err(self.holds().refuse(payload, Refusal::Retired, texts));
        }
        if self.stock.get(slot).is_unlimited() {
            let quantity = u64::from(payload.quantity);
            return Err(Refusal::out_of_range(RefusedField::Unlimited, quantity, 0, 0));
        }
        Ok(slot)
    }

    /// Emits the event for a change of stock, remembers its id, and returns the sequence.
    pub(crate) fn record_stock_change(
        &mut self,
        payload: &IdPayload,
        slot: u32,
        change: LedgerChange,
        texts: &TextFields<'_>,
    ) -> u64 {
        let id = ReservationId(payload.id);
        let fields = (UserId(0), payload.quantity.into(), id);
        let is_restock = change == LedgerChange::Restocked;
        let definition = if is_restock { Definition::Restock } else { Definition::WriteOff };
        let with_definition = self.log.add_definition(*texts, &definition);
        let source =
            with_definition.as_ref().map_or(TextSource::Command(texts), TextSource::Definition);
        let sequence = self.journal().emit(change, slot, fields, source);
        mutant!(RestockForgotten => return sequence);
        let record_slot = self.remember_change(payload, slot, sequence, texts);
        self.orders.push_to(&mut self.stock.get_mut(slot).stock_changes, record_slot);
        sequence
    }

    /// Stores the record of a change of stock, and returns its slot. The caller puts it in a list.
    pub(super) fn remember_change(
        &mut self,
        payload: &IdPayload,
        slot: u32,
        sequence: u64,
        texts: &TextFields<'_>,
    ) -> u32 {
        let state = ReservationState::Applied;
        let record = OutcomeRecord::new(payload, state, slot, sequence, self.log.at_ms());
        let record_slot = self.holds().insert_record(record, texts);
        self.entry.effects.on_known_id(payload.id.into(), true);
        record_slot
    }

    pub(crate) fn set_return_terms(&mut self, item: &ReturnTermsItem) -> Decision {
        let slot = self.stock.find_changeable_product(item.product().0)?;
        let current = self.stock.get(slot).returns();
        let period_ms = item.period_ms().unwrap_or(current.period_ms);
        let allows_unverified = item.allows_unverified().unwrap_or(current.allows_unverified);
        if period_ms > RETURN_PERIOD_MS_MAX {
            return Err(Refusal::invalid(InvalidCause::ReturnPeriod, period_ms));
        }
        if (period_ms, allows_unverified) == (current.period_ms, current.allows_unverified) {
            return Ok(Outcome::Done { sequence: 0 });
        }
        self.holds().change_queue(slot, |filing| {
            let terms = filing.stock.get_mut_quietly(slot).returns_mut();
            terms.period_ms = period_ms;
            terms.allows_unverified = allows_unverified;
        });
        let terms = ReturnTermsItem::new(item.product(), Some(period_ms), Some(allows_unverified));
        Ok(Outcome::Done {
            sequence: self.holds().announce_terms(slot, &Definition::ReturnTerms(terms)),
        })
    }
}

fn id_payload(kind: IdUse, command: &ArchivedStockChangeCommand) -> IdPayload {
    IdPayload {
        kind,
        id: command.id.to_native(),
        product: command.product.to_native(),
        user: 0,
        quantity: command.quantity.to_native(),
    }
}

/// The terms in a put.
fn terms_of(put: &ArchivedPutProductCommand) -> ProductTerms {
    ProductTerms {
        opens_ms: put.opens_ms.to_native(),
        closes_ms: put.closes_ms.to_native(),
        per_user_limit: put.per_user_limit.to_native(),
        hold_ms: put.hold_ms.to_native(),
        unlimited: u32::from(put.flags) & PUT_UNLIMITED != 0,
    }
}

/// Refuses if no product can have this stock, these terms or this maximum age of a hold.
pub(crate) fn check_product_terms(
    stock: u64,
    terms: &ProductTerms,
    hold_age_ms: u32,
) -> Result<(), Refusal> {
    let hold_ms = u64::from(terms.hold_ms);
    if hold_ms == 0 || terms.hold_ms > HOLD_MS_MAX {
        return Err(Refusal::invalid(InvalidCause::HoldTime, hold_ms));
    }
    if hold_age_ms > HOLD_AGE_MS_MAX {
        return Err(Refusal::invalid(InvalidCause::HoldAge { low: hold_ms }, hold_age_ms.into()));
    }
    if (1..terms.hold_ms).contains(&hold_age_ms) {
        let high = hold_age_ms.into();
        return Err(Refusal::invalid(InvalidCause::HoldTimeForProduct { high }, hold_ms));
    }
    if !terms.schedule().is_valid_for_product() {
        let low = terms.opens_ms.saturating_add(1);
        return Err(Refusal::out_of_range(RefusedField::ClosesMs, terms.closes_ms, low, u64::MAX));
    }
    if terms.unlimited {
        check_range(RefusedField::Unlimited, stock, 0, 0)?;
    }
    check_range(RefusedField::Stock, stock, 0, STOCK_MAX)
}
