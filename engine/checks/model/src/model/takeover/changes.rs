//! Repeats a change of the catalogue from its definition (`docs/internals/protocol.md`).

use sluice_ledger::command::PutProductCommand;
use sluice_protocol::basket::DrawsItem;
use sluice_protocol::definition::{Definition, ProductDefinition, SaleDefinition};
use sluice_protocol::request::{PUT_ALLOW_LATE_CONFIRMS, PUT_FORBID_LATE_CONFIRMS, PUT_UNLIMITED};
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::tier::PutTierItem;
use sluice_protocol::{Answer, InvalidCause, ProductId, RefusedField, ReservationState, Status};

use crate::model::applier::ModelApplier;
use crate::model::record::RecordKind;
use crate::model::restore_state::CataloguePart;
use crate::model::sale_commands::new_sale;

impl ModelApplier<'_> {
    /// Returns whether anything has changed.
    pub(super) fn repeat_change(&mut self, item: &TakeOverItem) -> Result<bool, Answer> {
        let (id, sequence) = (item.product().0, item.sequence());
        let (note, restore) = (self.texts.fields().note.to_vec(), &self.state.restore);

        let Some(definition) = Definition::decode(&note) else {
            let high = restore.gap_end();
            return Err(Answer::invalid(self.at, RefusedField::Event, sequence, 0, high));
        };
        self.check_range(RefusedField::Sequence, sequence, 0..=restore.gap_end())?;
        let part = changed_part(&definition, id, sequence);
        let repeated = part.and_then(|part| restore.repeated.get(&part));
        let is_listed = sequence == 0 && matches!(definition, Definition::Refund(..));
        if sequence <= *repeated.unwrap_or(&restore.last_known) && !is_listed {
            return Ok(false);
        }

        self.rewind(sequence, item.time_ms());
        let has_changed = self.apply_definition(item, &definition)?;
        if has_changed && self.state.products.contains_key(&id) {
            self.settle(id);
            let product = self.product_mut(id);
            product.last_sequence = product.last_sequence.min(sequence);
        }
        let is_piece = matches!(definition, Definition::DropPiece(head, it) if !head.is_last(it));
        let part = part.filter(|_| !is_piece);
        self.state.restore.repeated.extend(part.map(|part| (part, sequence)));
        Ok(has_changed)
    }

    fn apply_definition(
        &mut self,
        item: &TakeOverItem,
        definition: &Definition<'_>,
    ) -> Result<bool, Answer> {
        let product @ ProductId(id) = item.product();
        let is_retired = self.state.products.get(&id).is_some_and(|it| it.retired);
        match definition {
            _ if is_retired && !definition.borrows_product() => Ok(false),
            Definition::Product(terms, _) if terms.is_new() => self.repeat_creation(id, terms),
            Definition::Product(terms, _) => self.repeat_terms(id, terms),
            Definition::KeyLimit(item) => Ok(self.set_key_limit(item)?.has_changed()),
            Definition::Forgotten(item) => {
                self.keep_round_keys(item.user().0);
                Ok(self.erase(item.user().0) > 0)
            }
            Definition::KeptTally(kept, round) => Ok(self.restore_kept_key(kept, *round)),
            Definition::ForgottenVersions(order) => Ok(self.erase_replaced_lines(order)),
            Definition::KeptCount(count) => self.add_bare_count(id, count),
            Definition::Draws(item) => {
                let draws = DrawsItem::new(product, &item.draws().collect::<Vec<_>>());
                has_event(self.set_draws(&draws.expect("they fit into an item"))?)
            }
            // The units were free in the lost cluster.
            Definition::Tier(item) => {
                let item = PutTierItem::new(product, item.tier, item.terms());
                Ok(self.changes_tier(&item)? && has_event(self.replace_tier(&item))?)
            }
            Definition::ReturnTerms(it) => {
                let item = ReturnTermsItem::new(product, it.period_ms(), it.allows_unverified());
                has_event(self.set_return_terms(&item)?)
            }
            Definition::Sale(sale) => self.repeat_membership(id, sale),
            Definition::NoSale => self.leave_any_sale(id),
            Definition::EmptySale(sale) => self.repeat_sale(sale),
            Definition::Ban(ban, _) => {
                self.texts =
                    TextFields { user: self.texts.fields().user, ..TextFields::NONE }.into();
                Ok(self.add_ban(ban.user().0, ban.terms())?.has_changed())
            }
            Definition::NoBan(ban) => Ok(self.remove_ban(ban.user().0).has_changed()),
            Definition::Restock => self.repeat_stock_change(item, RecordKind::Restock),
            Definition::WriteOff => self.repeat_stock_change(item, RecordKind::WriteOff),
            Definition::Seal => has_event(self.seal(id)),
            Definition::Retire => self.repeat_retirement(id),
            Definition::TicketMove(ticket) => Ok(self.repeat_ticket_move(ticket)),
            Definition::Refund(head, payment) => self.repeat_refund(head, payment, item.sequence()),
            Definition::TicketUse(used) => self.repeat_ticket_use(used),
            Definition::DropPiece(head, piece) => {
                self.repeat_piece(head, piece).map_err(|refusal| refusal.answer(self.at))
            }
            Definition::Turn(begun, round) => Ok(self.repeat_turn(begun, *round)),
            Definition::WaitEnded(key) => Ok(self.repeat_wait_end(key.0, item.sequence())),
            Definition::HoldTier(_) | Definition::OmittedBans | Definition::OmittedBuyers => {
                Ok(false)
            }
        }
    }

    fn repeat_terms(&mut self, id: u64, terms: &ProductDefinition) -> Result<bool, Answer> {
        let is_same_kind = self.existing_product(id)?.is_capacity == terms.is_capacity();
        let has_changed =
            has_event(self.put_number(&put_of(id, terms), Some(terms.hold_age_ms())))?;
        if is_same_kind {
            return Ok(has_changed);
        }
        self.product_mut(id).is_capacity = terms.is_capacity();
        has_event(self.record_product_change(id))
    }

    /// The product gets the number that it had in the lost cluster.
    fn repeat_creation(&mut self, id: u64, terms: &ProductDefinition) -> Result<bool, Answer> {
        self.check_range(RefusedField::Product, id, 1..=u64::MAX)?;
        if self.state.products.contains_key(&id) {
            return Ok(false);
        }
        let name = self.texts.fields().product.to_vec();
        let predecessor = self.state.newest_with_name(&name, |_| !name.is_empty());
        let predecessor = predecessor.filter(|(_, it)| !it.retired).map(|(id, _)| id);
        let sequence = self.state.sequence;
        let put = PutProductCommand { stock: Some(terms.first_stock()), ..put_of(id, terms) };
        has_event(self.put_number(&put, Some(terms.hold_age_ms())))?;
        self.state.sequence = sequence;

        let time_ms = self.at.time_ms;
        if terms.reuses_name() {
            self.product_mut(id).counted_ms = time_ms;
        }
        if let Some(predecessor) = predecessor {
            self.retire_predecessor(predecessor, id);
        }
        Ok(true)
    }

    /// A name was used again, so its earlier product was retired, although the record lacks this.
    fn retire_predecessor(&mut self, old: u64, new: u64) {
        while let Some(&(.., hold)) = self.state.holds.iter().find(|hold| hold.0 == old) {
            self.end_lines(&self.shop().lines(hold), ReservationState::Expired, 0);
        }
        let renamed =
            |(id, units): (ProductId, u32)| (if id.0 == old { new.into() } else { id }, units);
        for id in self.state.products.keys().copied().collect::<Vec<_>>() {
            if let Some(item) = self.state.products[&id].draws {
                let draws: Vec<_> = item.draws().map(renamed).collect();
                self.product_mut(id).draws = DrawsItem::new(id.into(), &draws);
            }
        }
        self.retire_unchecked(old);
    }

    /// What consumers have acknowledged, and the limit of a sale, do not count here.
    fn repeat_retirement(&mut self, id: u64) -> Result<bool, Answer> {
        let product = self.existing_product(id)?;
        if product.held > 0 || self.is_drawn_on(id) {
            return Err(Answer::in_use(self.at, product.held, product.last_sequence, 0));
        }
        has_event(self.retire_unchecked(id))
    }

    fn repeat_membership(&mut self, id: u64, sale: &SaleDefinition) -> Result<bool, Answer> {
        self.existing_product(id)?;
        let has_changed = self.repeat_sale(sale)?;
        if self.state.access.sales[&sale.name].products.contains(&id) {
            return Ok(has_changed);
        }
        self.leave_any_sale(id)?;
        has_event(self.join_sale(self.state.access.sales[&sale.name].clone(), id)?)
    }

    fn leave_any_sale(&mut self, id: u64) -> Result<bool, Answer> {
        self.existing_product(id)?;
        let Some(sale) = self.state.access.sale_of(id).cloned() else { return Ok(false) };
        has_event(self.leave_sale(sale, id)?)
    }

    /// A definition has no secrets. So the sale can lose keys and its line, but gets no new ones.
    fn repeat_sale(&mut self, definition: &SaleDefinition) -> Result<bool, Answer> {
        let name = definition.name;
        self.forget_if_over(name);
        if self.drops().all.contains_key(&name) {
            return Err(InvalidCause::SaleIsDrop.answer(self.at, 0));
        }
        let mut sale = self.state.access.sale(name).cloned().unwrap_or(new_sale(name));
        sale.settings = definition.settings();
        sale.keeps_opening = definition.keeps_opening();
        let lost = sale.key_views().filter(|key| definition.keys().all(|other| other != *key));
        for key in lost.collect::<Vec<_>>() {
            sale.keys.remove(&key.id);
        }
        if !definition.has_line() {
            sale.line_secret = None;
        }
        if !name.is_valid() || self.check_settings(&sale).is_err() {
            return Err(Answer::invalid(self.at, RefusedField::SaleName, 0, 1, 1));
        }
        self.count_if_new(name)?;
        if sale.line_secret.is_none() {
            self.state.lines.remove(&name);
        }
        let mut has_changed = self.store_sale(&sale);
        if sale.per_user_limit != definition.limit() {
            self.set_limit(&mut sale, definition.limit())?;
            has_changed = self.store_sale(&sale);
        }
        Ok(has_changed)
    }
}

/// `None` if the state itself shows whether it has the change.
fn changed_part(definition: &Definition<'_>, product: u64, sequence: u64) -> Option<CataloguePart> {
    match definition {
        Definition::Product(terms, _) => (!terms.is_new()).then_some(CataloguePart::Terms(product)),
        Definition::Draws(_) => Some(CataloguePart::Draws(product)),
        Definition::Tier(item) => Some(CataloguePart::Tier(product, item.tier)),
        Definition::ReturnTerms(_) => Some(CataloguePart::ReturnTerms(product)),
        Definition::Sale(_) | Definition::NoSale => Some(CataloguePart::SaleOf(product)),
        Definition::EmptySale(sale) => Some(CataloguePart::EmptySale(sale.name)),
        Definition::Ban(item, _) => Some(CataloguePart::BanOf(item.user().0)),
        Definition::NoBan(item) => Some(CataloguePart::BanOf(item.user().0)),
        Definition::KeyLimit(item) => {
            Some(CataloguePart::KeyLimit(item.name, item.limit.kind.to_bits()))
        }
        Definition::Forgotten(item) => Some(CataloguePart::Forgotten(item.user().0)),
        Definition::KeptCount(_) | Definition::KeptTally(..) | Definition::Turn(..) => {
            Some(CataloguePart::KeptCount(sequence))
        }
        Definition::TicketMove(it) => Some(CataloguePart::TicketOf(it.name, it.giver().0)),
        Definition::DropPiece(head, _) => Some(CataloguePart::Drop(head.name, head.topic)),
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

/// The put that gives an existing product these terms.
fn put_of(product: u64, definition: &ProductDefinition) -> PutProductCommand {
    let terms = definition.terms();
    let unlimited = if terms.unlimited { PUT_UNLIMITED } else { 0 };
    let late_confirms = match definition.allows_late_confirms() {
        true => PUT_ALLOW_LATE_CONFIRMS,
        false => PUT_FORBID_LATE_CONFIRMS,
    };
    PutProductCommand {
        product,
        stock: None,
        opens_ms: terms.opens_ms,
        closes_ms: terms.closes_ms,
        per_user_limit: terms.per_user_limit,
        hold_ms: terms.hold_ms,
        flags: (unlimited | late_confirms) as u8,
    }
}

/// Whether the command with this answer has caused an event. The error is its refusal.
fn has_event(answer: Answer) -> Result<bool, Answer> {
    if answer.status() != Some(Status::Done) {
        return Err(answer);
    }
    Ok(answer.numbers()[0] != 0)
}
