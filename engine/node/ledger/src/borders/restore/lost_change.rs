//! Repeats one change of the catalogue or the stock, from the definition in its event.
//!
//! The usual commands do the work. Only the checks are left out that depend on what the takeover
//! cannot know: the units that were free at that moment, and what consumers had acknowledged.
//!
//! Tiers and tickets have such events too. Without them, a restored ledger would set sold units
//! aside again, and accept a used ticket.

use sluice_protocol::basket::DrawsItem;
use sluice_protocol::definition::{Definition, ProductDefinition, SaleDefinition, TicketMove};
use sluice_protocol::limits::{SALES_MAX, STOCK_MAX};
use sluice_protocol::payment::{PaymentText, RefundHead};
use sluice_protocol::request::{PUT_ALLOW_LATE_CONFIRMS, PUT_FORBID_LATE_CONFIRMS};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::PutTierItem;
use sluice_protocol::{InvalidCause, RefusedField, ReservationState};
use zerocopy::IntoBytes;

use crate::borders::EntryApplier;
use crate::rules::warehouse::check_product_terms;
use crate::state::catalogue::{LedgerProduct, LedgerSale, NO_SALE};
use crate::state::records::{IdPayload, IdUse};
use crate::vocabulary::command::{ArchivedPutProductCommand, ArchivedStockChangeCommand};
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, check_range, ensure};
use crate::vocabulary::settings::PRODUCTS_MAX;

/// The most subjects whose last change a paused ledger remembers. A second takeover repeats the
/// changes of the others in their order, which has the same result.
const SUBJECTS_MAX: usize = 1 << 20;

/// What a change replaces: a part of a product, a sale, or the ban of a user. `None` if the ledger
/// recognises the change itself.
fn subject(definition: &Definition<'_>, product: u64, sequence: u64) -> Option<(u16, u64)> {
    match definition {
        Definition::Product(terms, _) if terms.is_new() => None,
        Definition::Product(..) => Some((1, product)),
        Definition::Draws(_) => Some((2, product)),
        Definition::ReturnTerms(_) => Some((3, product)),
        Definition::Sale(_) | Definition::NoSale => Some((4, product)),
        Definition::Ban(..) | Definition::NoBan(_) => Some((5, definition.banned_user()?.0)),
        Definition::EmptySale(sale) => Some((6, crc32fast::hash(sale.name.as_bytes()).into())),
        Definition::KeyLimit(item) => {
            let sale = u64::from(crc32fast::hash(item.name.as_bytes()));
            Some((7, sale << 32 | u64::from(crc32fast::hash(item.limit.kind.as_bytes()))))
        }
        Definition::Forgotten(item) => Some((8, item.user().0)),
        Definition::KeptCount(_) | Definition::KeptTally(..) | Definition::Turn(..) => {
            Some((9, sequence))
        }
        Definition::TicketMove(ticket) => {
            Some((10, ticket.giver().0 ^ u64::from(crc32fast::hash(ticket.name.as_bytes())) << 32))
        }
        Definition::DropPiece(head, _) => {
            Some((512 + u16::from(head.topic), crc32fast::hash(head.name.as_bytes()).into()))
        }
        Definition::Tier(item) => Some((256 + u16::from(item.tier), product)),
        Definition::HoldTier(_)
        | Definition::TicketUse(_)
        | Definition::WaitEnded(_)
        | Definition::Refund(..)
        | Definition::Restock
        | Definition::WriteOff
        | Definition::Seal
        | Definition::Retire
        | Definition::ForgottenVersions(_)
        | Definition::OmittedBans
        | Definition::OmittedBuyers => None,
    }
}

impl EntryApplier<'_, '_> {
    /// Returns whether anything has changed.
    pub(super) fn take_over_change(
        &mut self,
        item: &TakeOverItem,
        texts: &TextFields<'_>,
    ) -> Result<bool, Refusal> {
        let sequence = item.sequence();
        let high = self.log.restore().gap_end();
        let is_known = |it: &Definition<'_>| match it {
            Definition::DropPiece(..) => self.log.rules().repeats_drops,
            Definition::TicketUse(_) => self.log.rules().repeats_ticket_uses,
            Definition::Refund(..) | Definition::Turn(..) => self.log.rules().repeats_payments,
            Definition::WaitEnded(_) => self.log.rules().repeats_waits,
            Definition::KeptTally(..) => self.log.rules().announces_kept_tallies,
            _ => true,
        };
        let Some(definition) = Definition::decode(texts.note).filter(is_known) else {
            return Err(Refusal::out_of_range(RefusedField::Event, sequence, 0, high));
        };
        check_range(RefusedField::Sequence, sequence, 0, high)?;
        let subject = subject(&definition, item.product().0, sequence);
        let restore = self.log.restore();
        let last_repeated = subject.and_then(|it| restore.catalogue.repeated.get(&it));
        // The refund in a shop's own list has no sequence.
        let is_listed = sequence == 0 && matches!(definition, Definition::Refund(..));
        if sequence <= last_repeated.copied().unwrap_or(restore.last_known) && !is_listed {
            return Ok(false);
        }

        self.go_back_to(sequence, item.time_ms());
        let has_changed = self.repeat_change(item, &definition, texts)?;
        if matches!(definition, Definition::DropPiece(head, piece) if !head.is_last(piece)) {
            return Ok(false);
        }
        if let Some(slot) = self.stock.find(item.product().0)
            && has_changed
        {
            self.holds().balance(slot);
            // A change can take several commands, whose events would have later sequences.
            let product = self.stock.get_mut(slot);
            product.set_last_sequence(product.last_sequence().min(sequence));
        }
        let repeated = &self.log.restore().catalogue.repeated;
        if let Some(subject) = subject
            && (repeated.len() < SUBJECTS_MAX || repeated.contains_key(&subject))
        {
            self.log.note_repeated(subject, sequence);
        }
        Ok(has_changed)
    }

    fn repeat_change(
        &mut self,
        item: &TakeOverItem,
        definition: &Definition<'_>,
        texts: &TextFields<'_>,
    ) -> Result<bool, Refusal> {
        let product = item.product();
        let slot = self.stock.find(product.0);
        let is_retired = slot.is_some_and(|slot| self.stock.get(slot).is_retired());
        if is_retired && !definition.borrows_product() {
            return Ok(false);
        }
        match definition {
            Definition::Product(terms, _) if terms.is_new() => {
                self.repeat_creation(item, terms, texts)
            }
            Definition::Product(terms, _) => self.repeat_terms(product.0, terms),
            Definition::Draws(components) => {
                let sources: Vec<_> = components.draws().collect();
                let components = DrawsItem::new(product, &sources).expect("they come from an item");
                Ok(self.warehouse().set_components(&components)?.has_changed())
            }
            Definition::Tier(tier) => {
                let tier = PutTierItem::new(product, tier.tier, tier.terms());
                let slot = self.older().check_tier(&tier)?;
                Ok(slot.is_some_and(|slot| self.older().store_tier(slot, &tier) != 0))
            }
            Definition::ReturnTerms(terms) => {
                let period_ms = terms.period_ms();
                let unverified = terms.allows_unverified();
                let terms = ReturnTermsItem::new(product, period_ms, unverified);
                Ok(self.warehouse().set_return_terms(&terms)?.has_changed())
            }
            Definition::Sale(sale) => self.repeat_membership(product.0, sale),
            Definition::EmptySale(sale) => self.repeat_sale(sale).map(|(_, changed)| changed),
            Definition::NoSale => self.leave_sale(product.0),
            Definition::Ban(ban, _) => {
                let texts = TextFields { user: texts.user, ..TextFields::NONE };
                Ok(self.planning().add_ban(ban, &texts)?.has_changed())
            }
            Definition::NoBan(ban) => Ok(self.planning().remove_ban(ban.user()).has_changed()),
            Definition::KeyLimit(item) => Ok(self.planning().set_key_limit(item)?.has_changed()),
            Definition::Forgotten(item) => {
                let slots = self.orders.records_of(item.user().0);
                self.offering().keep_tallies(&slots);
                Ok(self.erase_user(item.user().0, &slots) > 0)
            }
            Definition::ForgottenVersions(order) => Ok(self.erase_versions(order)),
            Definition::KeptCount(count) => {
                let slot = self.stock.find_product(product.0)?;
                self.holds().add_kept_count(slot, count)
            }
            Definition::KeptTally(kept, round) => {
                Ok(self.offering().repeat_kept_tally(kept, *round))
            }
            Definition::Restock => self.repeat_stock_change(item, IdUse::Restock, texts),
            Definition::WriteOff => self.repeat_stock_change(item, IdUse::WriteOff, texts),
            Definition::Seal => Ok(self.warehouse().seal(product.0)?.has_changed()),
            Definition::Retire => self.repeat_retirement(self.stock.find_product(product.0)?),
            Definition::TicketMove(ticket) => Ok(self.repeat_ticket_move(ticket)),
            Definition::Refund(refund, id) => self.repeat_refund(refund, id, item.sequence()),
            Definition::Turn(begun, round) => Ok(self.reception().repeat_turn(begun, *round)),
            Definition::WaitEnded(cart) => {
                Ok(self.purchases().repeat_end_of_wait(cart.0, item.sequence()))
            }
            Definition::TicketUse(used) => self.purchases().repeat_ticket_use(used),
            Definition::DropPiece(head, piece) => self.planning().repeat_piece(head, piece),
            Definition::HoldTier(_) | Definition::OmittedBans | Definition::OmittedBuyers => {
                Ok(false)
            }
        }
    }

    fn repeat_refund(
        &mut self,
        refund: &RefundHead,
        id: &[u8],
        sequence: u64,
    ) -> Result<bool, Refusal> {
        // A list also calls a payment refunded if it has bought goods that came back.
        if sequence == 0 && self.payment_of_cart(refund.reference) == Some(id) {
            return Err(Refusal::IdConflict);
        }
        let is_new =
            self.orders.find_refund(PaymentText { reference: refund.reference, id }).is_none();
        if is_new {
            self.holds().store_refund(refund, id, sequence)?;
        }
        Ok(is_new)
    }

    fn repeat_creation(
        &mut self,
        item: &TakeOverItem,
        definition: &ProductDefinition,
        texts: &TextFields<'_>,
    ) -> Result<bool, Refusal> {
        let id = item.product().0;
        let name = texts.product;
        let stock = definition.first_stock();
        let terms = definition.terms();
        ensure(id != 0, Refusal::missing(RefusedField::Product))?;
        if self.stock.find(id).is_some() {
            return Ok(false);
        }
        check_product_terms(stock, &terms, definition.hold_age_ms())?;
        ensure(self.stock.len() as usize != PRODUCTS_MAX, Refusal::Full)?;

        let mut product = LedgerProduct::new(id, stock, terms);
        if !definition.predates_names() || !name.is_empty() {
            product.set_name(name);
        }
        if definition.reuses_name() {
            product.set_counted_ms(self.log.at_ms());
        }
        product.set_late_confirms(definition.allows_late_confirms());
        product.set_hold_age(definition.hold_age_ms());
        product.set_last_sequence(item.sequence());
        let predecessor = self.stock.slot_named(name);
        let slot = self.stock.insert(product);
        self.deadlines.add_windows(slot, self.stock.get(slot));
        if let Some(predecessor) = predecessor {
            self.give_way(predecessor, slot);
        }
        Ok(true)
    }

    /// Retires a product whose name another has taken, if the record lacks this event. It then also
    /// lacks the ends of the holds, and what became of the products that drew on this one.
    fn give_way(&mut self, slot: u32, successor: u32) {
        if self.stock.get(slot).is_retired() {
            return;
        }
        while self.stock.get(slot).held() > 0 {
            let head = self.orders.head_of(self.book().first_hold_of(slot));
            self.end_portions(&self.orders.portions_of(head), ReservationState::Expired, 0);
        }
        for other in 0..self.stock.len() {
            if self.stock.get(slot).bundle_count() == 0 {
                break;
            }
            let mut components = self.stock.get(other).components().to_vec();
            let Some(component) = components.iter_mut().find(|(source, _)| *source == slot) else {
                continue;
            };
            component.0 = successor;
            self.stock.replace_components(other, components);
            let sale = self.stock.get(other).sale();
            self.offering().assign_sale(other, sale);
        }
        self.warehouse().retire_unused(slot);
    }

    fn repeat_terms(&mut self, id: u64, definition: &ProductDefinition) -> Result<bool, Refusal> {
        let terms = definition.terms();
        let flags = if definition.allows_late_confirms() {
            PUT_ALLOW_LATE_CONFIRMS
        } else {
            PUT_FORBID_LATE_CONFIRMS
        };
        let put = ArchivedPutProductCommand {
            product: id.into(),
            stock: rkyv::option::ArchivedOption::None,
            opens_ms: terms.opens_ms.into(),
            closes_ms: terms.closes_ms.into(),
            per_user_limit: terms.per_user_limit.into(),
            hold_ms: terms.hold_ms.into(),
            flags: flags as u8,
        };
        let slot = self.stock.find_product(id)?;
        let has_changed =
            self.warehouse().change_terms(slot, None, &put, Some(definition.hold_age_ms()))? != 0;
        if !self.log.rules().repeats_drops
            || self.stock.get(slot).is_capacity() == definition.is_capacity()
        {
            return Ok(has_changed);
        }
        self.stock.get_mut(slot).set_capacity(definition.is_capacity());
        self.holds().announce_product(slot);
        Ok(true)
    }

    fn repeat_retirement(&mut self, slot: u32) -> Result<bool, Refusal> {
        let product = self.stock.get(slot);
        if product.is_retired() {
            return Ok(false);
        }
        if product.held() > 0 || product.bundle_count() > 0 {
            return Err(product.in_use(None));
        }
        self.warehouse().retire_unused(slot);
        Ok(true)
    }

    fn leave_sale(&mut self, product: u64) -> Result<bool, Refusal> {
        match self.stock.get(self.stock.find_product(product)?).sale() {
            NO_SALE => Ok(false),
            sale => Ok(self.planning().remove_product(sale, product)?.has_changed()),
        }
    }

    fn repeat_membership(&mut self, product: u64, sale: &SaleDefinition) -> Result<bool, Refusal> {
        let slot = self.stock.find_product(product)?;
        let (id, has_changed) = self.repeat_sale(sale)?;
        if self.stock.get(slot).sale() == id {
            return Ok(has_changed);
        }
        self.leave_sale(product)?;
        Ok(self.older().add_product(id, product)?.has_changed())
    }

    /// Returns the id of the sale, and whether it has changed.
    fn repeat_sale(&mut self, definition: &SaleDefinition) -> Result<(u64, bool), Refusal> {
        if !self.planning().free_drop_name(definition.name) {
            return Err(Refusal::invalid(InvalidCause::SaleIsDrop, 0));
        }
        let sale = self.defined_sale(definition)?;
        let id = sale.id;
        let old_limit = self.sales.sale_limit(sale.id);
        self.sales.skip_ids(id);
        if sale.line_key.is_none() {
            self.rooms.remove(id);
        }
        let has_changed = self.planning().store_sale(sale.clone()).has_changed();
        if definition.limit() == old_limit {
            return Ok((id, has_changed));
        }
        self.older().set_sale_limit(sale, definition.limit())?;
        Ok((id, true))
    }

    /// The sale with all of the definition but its limit. It loses the keys and the room that were
    /// removed. New ones cannot come back, because they are secret.
    fn defined_sale(&self, definition: &SaleDefinition) -> Result<LedgerSale, Refusal> {
        let mut sale = match self.sales.by_name(definition.name) {
            Some(sale) => LedgerSale::clone(sale),
            None if self.sales.len() == SALES_MAX => {
                return Err(Refusal::too_many(RefusedField::Sales, SALES_MAX));
            }
            None => {
                LedgerSale::new(self.sales.last_id() + 1, definition.name, definition.settings())
            }
        };
        sale.set_settings(definition.settings(), definition.keeps_opening());
        let kept = sale.key_views().filter(|key| definition.keys().any(|it| it == *key));
        let kept: Vec<u32> = kept.map(|key| key.id).collect();
        sale.keys.retain(|key| kept.contains(&key.id));
        sale.line_key.take_if(|_| !definition.has_line());
        ensure(sale.is_valid(self.log.now_ms()), Refusal::invalid(InvalidCause::RestoredSale, 0))?;
        Ok(sale)
    }

    fn repeat_stock_change(
        &mut self,
        item: &TakeOverItem,
        kind: IdUse,
        texts: &TextFields<'_>,
    ) -> Result<bool, Refusal> {
        let id = item.id().0;
        let product = item.product().0;
        let quantity = item.quantity();
        self.stock.find_product(product)?;
        if self.has_seen(id, item.sequence()) {
            return Ok(false);
        }
        self.fold_earlier_order(item);
        self.free_id(id)?;
        let texts = &TextFields { id: texts.id, ..TextFields::NONE };
        let decision = match kind {
            IdUse::Restock => self.warehouse().restock(
                &ArchivedStockChangeCommand {
                    id: id.into(),
                    product: product.into(),
                    quantity: quantity.into(),
                },
                texts,
            ),
            _ => self.repeat_write_off(&IdPayload { kind, id, product, user: 0, quantity }, texts),
        };
        if decision.is_err() {
            // A stored refusal would keep the shop from sending it again.
            self.free_id(id)?;
        }
        Ok(decision?.has_changed())
    }

    /// A hold that was paid late may still seem to have the units.
    fn repeat_write_off(&mut self, payload: &IdPayload, texts: &TextFields<'_>) -> Decision {
        let slot = self.warehouse().find_for_stock_change(payload, texts)?;
        let stock = self.stock.get(slot).stock();
        let units = payload.quantity;
        if stock + u64::from(units) > STOCK_MAX {
            return Err(self.shelf().state_for_tier(slot, 0).insufficient());
        }
        self.book().check_new_record(payload.id)?;
        self.provide(slot, units);
        self.stock.get_mut(slot).change_stock(-i64::from(units));
        self.entry.effects.on_available_change(payload.product.into(), -i64::from(units));
        let sequence =
            self.warehouse().record_stock_change(payload, slot, LedgerChange::WrittenOff, texts);
        Ok(Outcome::Done { sequence })
    }

    /// Returns whether the backup had the ticket.
    pub(super) fn repeat_ticket_move(&mut self, ticket: &TicketMove) -> bool {
        let Some(sale) = self.sales.by_name(ticket.name) else { return false };
        self.rooms.end_turn(sale.id, ticket.giver().0, ticket.receiver().0, self.log.rules())
    }

    /// Gives the new hold of an item the tier that one of `tiers` names.
    pub(super) fn repeat_tier(&mut self, slot: u32, item: &TakeOverItem, tiers: &[TakeOverItem]) {
        let Some(named) = tiers.iter().find(|it| it.line() == item.line()) else { return };
        let tier = named.detail().try_into().unwrap_or(0);
        let own_tier = if self.orders.texts().get(slot).round.is_empty() { tier } else { 0 };
        let hold = self.orders.get(slot);
        let product = self.stock.get_mut(hold.product);
        // The units were set aside when the hold began, even if this time is over now.
        let units = product.tiers.take(own_tier, 0, named.quantity().min(hold.quantity));
        self.orders.set_tier(slot, tier, units);
    }
}
