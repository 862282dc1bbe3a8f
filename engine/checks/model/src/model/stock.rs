//! Executes the commands that change a product: put, restock, write-off and seal.

use sluice_ledger::command::{PutProductCommand, StockChangeCommand};
use sluice_ledger::settings::SWEEP_RETRY_MS;
use sluice_protocol::definition::Definition;
use sluice_protocol::event::EventKind;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::response::RefusedField;
use sluice_protocol::{Answer, ReservationState, Status, limits};

use super::applier::{ModelApplier, SweepResult};
use super::product::ModelProduct;
use super::record::{ModelRecord, RecordKind};

/// The id and the user of the events that a put causes.
const NO_ID_AND_USER: (u128, u64) = (0, 0);

impl ModelApplier<'_> {
    /// Creates a product, or changes the terms of an existing one.
    pub(super) fn put(&mut self, put: &PutProductCommand, hold_age_ms: Option<u32>) -> Answer {
        if let Some(answer) = self.invalid_request(1, put.product, 1) {
            return answer;
        }
        let product = match self.texts.fields().product {
            [] => put.product,
            name => self.state.find_name(name).unwrap_or(self.next_named_number()),
        };
        self.put_number(&PutProductCommand { product, ..*put }, hold_age_ms)
    }

    /// A paused ledger leaves the usual numbers to the lost cluster.
    pub(super) fn next_named_number(&self) -> u64 {
        let restore = &self.state.restore;
        self.state.next_named_number(restore.is_paused.then(|| restore.gap_end()))
    }

    /// Like a put, but the name gets a new product unless one that is not retired has it.
    pub(super) fn reuse_name(&mut self, put: &PutProductCommand, age_ms: Option<u32>) -> Answer {
        let name = self.texts.fields().product;
        if name.is_empty() {
            return Answer::invalid(self.at, RefusedField::Product, 0, 1, u64::MAX);
        }
        let (product, replaces) = match self.state.newest_with_name(name, |_| true) {
            Some((id, owner)) if !owner.retired => (id, false),
            owner => (self.next_named_number(), owner.is_some()),
        };
        let answer = self.put_number(&PutProductCommand { product, ..*put }, age_ms);
        if let Some(created) = self.state.products.get(&product).copied().filter(|_| replaces) {
            let counted_ms = self.at.time_ms;
            self.state.products.insert(product, ModelProduct { counted_ms, ..created });
        }
        answer
    }

    pub(super) fn put_number(
        &mut self,
        put: &PutProductCommand,
        hold_age_ms: Option<u32>,
    ) -> Answer {
        let mut terms = ProductTerms {
            opens_ms: put.opens_ms,
            closes_ms: put.closes_ms,
            per_user_limit: put.per_user_limit,
            hold_ms: put.hold_ms,
            unlimited: put.flags & 1 != 0,
        };
        let Some(product) = self.state.products.get(&put.product).copied() else {
            let Some(stock) = put.stock else {
                return Answer::status_only(self.at, Status::UnknownProduct);
            };
            return self.create_product(put, stock, terms, hold_age_ms.unwrap_or(0));
        };
        if product.retired {
            return Answer::status_only(self.at, Status::Retired);
        }
        let with_stock = |answer: Answer| match put.stock {
            Some(_) => {
                answer.with_existing_stock(product.stock, product.terms.unlimited, product.sealed)
            }
            None => answer,
        };
        if put.stock.is_some_and(|stock| stock != product.stock_at_creation) {
            return with_stock(Answer::stock_differs(self.at, product.stock_at_creation));
        }
        if put.stock.is_some() && product.terms.unlimited != terms.unlimited {
            let (value, allowed) = (u64::from(terms.unlimited), u64::from(product.terms.unlimited));
            return Answer::invalid(self.at, RefusedField::Unlimited, value, allowed, allowed);
        }
        terms.unlimited = product.terms.unlimited;
        // Bits 2 to 5 of the flags: the product keeps these terms.
        for bit in (2..6).filter(|bit| put.flags & 1 << bit != 0) {
            match bit {
                2 => terms.opens_ms = product.terms.opens_ms,
                3 => terms.closes_ms = product.terms.closes_ms,
                4 => terms.per_user_limit = product.terms.per_user_limit,
                _ => terms.hold_ms = product.terms.hold_ms,
            }
        }
        let hold_age_ms = hold_age_ms.unwrap_or(product.hold_age_ms);
        if let Some(answer) = self.invalid_terms(0, &terms, hold_age_ms) {
            return answer;
        }
        if let Err(refusal) = self.recall_buyers(put.product, terms.per_user_limit) {
            return refusal;
        }
        let product = self.state.products[&put.product];
        let late_confirms = self.late_confirms_after(put, product.late_confirms);
        let changed = ModelProduct { terms, late_confirms, hold_age_ms, ..product };
        if changed == product {
            return with_stock(Answer::done(self.at, 0));
        }
        self.state.products.insert(put.product, changed);
        with_stock(self.record_product_change(put.product))
    }

    /// Bit 6 of the flags forbids late confirms, or else bit 7 allows them.
    fn late_confirms_after(&self, put: &PutProductCommand, before: bool) -> bool {
        let has_bit = |bit: u8| put.flags & 1 << bit != 0;
        !has_bit(6) && (has_bit(7) || before)
    }

    fn create_product(
        &mut self,
        put: &PutProductCommand,
        stock: u64,
        terms: ProductTerms,
        hold_age_ms: u32,
    ) -> Answer {
        if let Some(answer) = self.invalid_terms(stock, &terms, hold_age_ms) {
            return answer;
        }
        let (id, late_confirms) = (put.product, self.late_confirms_after(put, true));
        let product = ModelProduct {
            stock_at_creation: stock,
            stock,
            held: 0,
            sold: 0,
            terms,
            sealed: false,
            late_confirms,
            hold_age_ms,
            retired: false,
            has_forgotten_buyers: false,
            last_sequence: 0,
            creation_order: self.state.products.len(),
            name: self.state.text_store.add(self.texts.clone()),
            shortfall: 0,
            counted_ms: 0,
            knows_sales_from_ms: 0,
            has_imported_buyers: false,
            is_capacity: false,
            returned: 0,
            folded_sold: 0,
            draws: None,
            draws_sequence: 0,
        };
        self.state.products.insert(id, product);
        let answer = self.record_creation(id);
        if stock == 0 {
            return answer;
        }
        Answer::done(
            self.at,
            self.record_event(EventKind::Restocked, id, NO_ID_AND_USER, (stock, 0)),
        )
    }

    /// Checks the terms, and the stock of a new product. Returns the answer if a value is invalid.
    fn invalid_terms(&self, stock: u64, terms: &ProductTerms, age_ms: u32) -> Option<Answer> {
        let invalid = |field, value, lowest, highest| {
            Some(Answer::invalid(self.at, field, value, lowest, highest))
        };
        let hold_ms = u64::from(terms.hold_ms);
        let hold_ms_max = u64::from(limits::HOLD_MS_MAX);
        if hold_ms == 0 || hold_ms > hold_ms_max {
            return invalid(RefusedField::HoldMs, hold_ms, 1, hold_ms_max);
        }
        if age_ms > 2 * limits::HOLD_MS_MAX {
            return invalid(RefusedField::HoldMs, age_ms.into(), hold_ms, 2 * hold_ms_max);
        }
        if age_ms != 0 && terms.hold_ms > age_ms {
            return invalid(RefusedField::HoldMs, hold_ms, 1, age_ms.into());
        }
        if terms.closes_ms != 0 && terms.closes_ms <= terms.opens_ms {
            let lowest = terms.opens_ms.saturating_add(1);
            return invalid(RefusedField::ClosesMs, terms.closes_ms, lowest, u64::MAX);
        }
        if terms.unlimited && stock != 0 {
            return invalid(RefusedField::Unlimited, stock, 0, 0);
        }
        if stock > limits::STOCK_MAX {
            return invalid(RefusedField::Stock, stock, 0, limits::STOCK_MAX);
        }
        None
    }

    /// Checks what restocks, write-offs and counts have in common. Returns the product and a new
    /// record. Returns `Err` with the answer if the request is already decided, for example because
    /// the id has an outcome. Only a count has a moment.
    pub(super) fn prepare_change(
        &mut self,
        kind: RecordKind,
        item: &StockChangeCommand,
        taken_ms: u64,
    ) -> Result<(ModelProduct, ModelRecord), Answer> {
        if let Some(answer) = self.invalid_request(item.id, item.product, 1) {
            return Err(answer);
        }
        let quantities = u64::from(!kind.names_a_total())..=limits::QUANTITY_MAX.into();
        self.check_range(RefusedField::Quantity, item.quantity.into(), quantities)?;
        if self.state.records.contains_key(&item.id) {
            return Err(self.outcome_of(item.id, kind, (item.product, taken_ms, item.quantity)));
        }
        if let Some(answer) = self.unusable_id(item.id) {
            return Err(answer);
        }
        let record = self.new_record(kind, item.product, taken_ms, item.quantity);
        let Some(product) = self.state.products.get(&item.product).copied() else {
            let answer = Answer::status_only(self.at, Status::UnknownProduct);
            return Err(self.record_refusal(item.id, record, answer));
        };
        if product.retired {
            let answer = Answer::status_only(self.at, Status::Retired);
            return Err(self.record_refusal(item.id, record, answer));
        }
        if product.terms.unlimited {
            let units = u64::from(item.quantity);
            return Err(Answer::invalid(self.at, RefusedField::Unlimited, units, 0, 0));
        }
        Ok((product, record))
    }

    /// Executes a restock or a write-off: the product gets the new stock, and the id its outcome.
    pub(super) fn apply_change(&mut self, id: u128, mut record: ModelRecord, stock: u64) -> Answer {
        if let Some(answer) = self.check_can_record(id, false) {
            return answer;
        }
        let product = record.product;
        record.state = ReservationState::Applied;
        let (kind, definition) = match record.kind == RecordKind::Restock {
            true => (EventKind::Restocked, Definition::Restock),
            false => (EventKind::WrittenOff, Definition::WriteOff),
        };
        record.sequence =
            self.record_event(kind, product, (id, 0), (u64::from(record.quantity), 0));
        self.define_last_event(&definition);
        let counters = self.state.products.get_mut(&product).expect("the product must exist");
        let units = stock as i64 - std::mem::replace(&mut counters.stock, stock) as i64;
        self.record_movement(product, units);
        self.changed.products.insert(product);
        self.store_record(id, record);
        self.replace_added_units(product);
        self.pay_shortfall(product);
        Answer::done(self.at, record.sequence)
    }

    /// Adds units to the stock.
    pub(super) fn restock(&mut self, item: &StockChangeCommand) -> Answer {
        let (product, record) = match self.prepare_change(RecordKind::Restock, item, 0) {
            Ok(prepared) => prepared,
            Err(answer) => return answer,
        };
        if product.sealed {
            let answer = Answer::status_only(self.at, Status::Sealed);
            return self.record_refusal(item.id, record, answer);
        }
        let stock = product.stock + u64::from(item.quantity);
        if stock > limits::STOCK_MAX {
            return Answer::invalid(self.at, RefusedField::Stock, stock, 0, limits::STOCK_MAX);
        }
        self.apply_change(item.id, record, stock)
    }

    /// Removes free units from the stock. It takes no units that are set aside for a tier.
    pub(super) fn write_off(&mut self, item: &StockChangeCommand) -> Answer {
        let (_, record) = match self.prepare_change(RecordKind::WriteOff, item, 0) {
            Ok(prepared) => prepared,
            Err(answer) => return answer,
        };
        let units = u64::from(item.quantity);
        match self.sweep(item.product, |applier| applier.offer(item.product, 0).has_free(units)) {
            SweepResult::Enough => {
                let stock = self.state.products[&item.product].stock - units;
                self.apply_change(item.id, record, stock)
            }
            SweepResult::Insufficient => {
                let answer = self.offer(item.product, 0).insufficient_answer(self.at);
                self.record_refusal(item.id, record, answer)
            }
            SweepResult::Exhausted => Answer::busy(SWEEP_RETRY_MS),
        }
    }

    /// Seals a product, so that it can never be restocked again.
    pub(super) fn seal(&mut self, product: u64) -> Answer {
        if let Some(answer) = self.invalid_request(1, product, 1) {
            return answer;
        }
        let Some(state) = self.state.products.get_mut(&product) else {
            return Answer::status_only(self.at, Status::UnknownProduct);
        };
        if state.sealed {
            return Answer::done(self.at, 0);
        }
        state.sealed = true;
        self.changed.products.insert(product);
        Answer::done(self.at, self.record_change(EventKind::Sealed, product, &Definition::Seal))
    }
}
