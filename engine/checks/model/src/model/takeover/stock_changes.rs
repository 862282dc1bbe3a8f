//! Repeats returns, counts, restocks and write-offs. Each has an id, which a refusal leaves unused,
//! so that the shop can send it again.

use sluice_ledger::command::StockChangeCommand;
use sluice_protocol::basket::{ReturnItem, ReturnedUnits};
use sluice_protocol::limits::{BASKET_LINES_MAX, STOCK_MAX};
use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, RefusedField, ReservationId, ReservationState, Status, Texts};

use crate::model::applier::ModelApplier;
use crate::model::bundle_parts::named_lines;
use crate::model::counts::counted_change;
use crate::model::order_plan::parts;
use crate::model::record::RecordKind;

impl ModelApplier<'_> {
    /// Returns whether anything has changed.
    pub(super) fn repeat_return_or_count(&mut self, row: &[TakeOverItem]) -> Result<bool, Answer> {
        let (first, id) = (&row[0], row[0].id().0);
        let is_in_backup = first.sequence() <= self.state.restore.last_known;
        if is_in_backup || self.is_up_to_date(id, first.sequence()) {
            return Ok(false);
        }
        if row.len() < usize::from(first.lines()) {
            return Err(Answer::status_only(self.at, Status::Gap));
        }
        self.fold_before_reuse(first);
        self.release_id(id)?;
        self.rewind(first.sequence(), first.time_ms());
        let (Ok(answer) | Err(answer)) = match self.texts.fields().link() {
            Some((link, _)) => self.repeat_return(row, link.order()),
            None => self.repeat_count(first),
        };
        self.keep_if_done(id, answer)?;
        let ordered = row.iter().filter(|item| !item.is_drawn()).map(|item| item.product().0);
        let mut products: Vec<_> = ordered.flat_map(|id| parts(self.shop(), id)).collect();
        products.push((self.state.records[&id].product, 1));
        for (product, _) in products {
            self.settle(product);
        }
        Ok(true)
    }

    /// Repeats a restock or a write-off. Returns whether anything has changed.
    pub(super) fn repeat_stock_change(
        &mut self,
        item: &TakeOverItem,
        kind: RecordKind,
    ) -> Result<bool, Answer> {
        let (id, product) = (item.id().0, item.product().0);
        self.existing_product(product)?;
        if self.is_up_to_date(id, item.sequence()) {
            return Ok(false);
        }
        self.fold_before_reuse(item);
        self.release_id(id)?;
        self.keep_only_id_text();
        let change = StockChangeCommand { id, product, quantity: item.quantity() };
        let (Ok(answer) | Err(answer)) = match kind == RecordKind::Restock {
            true => Ok(self.restock(&change)),
            false => self.repeat_write_off(&change),
        };
        self.keep_if_done(id, answer)?;
        Ok(true)
    }

    fn keep_if_done(&mut self, id: u128, answer: Answer) -> Result<(), Answer> {
        if answer.status() == Some(Status::Done) {
            return Ok(());
        }
        self.release_id(id)?;
        Err(answer)
    }

    fn keep_only_id_text(&mut self) {
        self.texts = TextFields { id: self.texts.fields().id, ..TextFields::NONE }.into();
    }

    fn repeat_return(
        &mut self,
        row: &[TakeOverItem],
        order: ReservationId,
    ) -> Result<Answer, Answer> {
        let first = &row[0];
        let terms = ReturnedUnits::from_detail(first.detail().into());
        let shared = ReturnItem::new(first.id(), order, Some(first.user()))
            .with_terms(terms.is_written_off, terms.keeps_limit);
        let named = if first.is_drawn() {
            named_lines(row, |it| it.is_drawn()).to_vec()
        } else {
            row.iter().filter(|item| !item.is_drawn()).copied().collect()
        };
        let ordered = named.iter();
        let items: Vec<_> =
            ordered.map(|it| shared.with_line(it.product(), it.quantity(), 0)).collect();
        if items.is_empty() || items.len() > BASKET_LINES_MAX {
            return Err(Answer::invalid(self.at, RefusedField::Product, 0, 1, u64::MAX));
        }
        let mut texts = vec![Texts::default(); items.len()];
        texts[0] = self.texts.clone();
        let answer = self.take_back(&items, &texts, texts[0].reference())?[0];
        if answer.status() == Some(Status::Done)
            && texts[0].fields().id.starts_with(FAILED_PAYMENT_PREFIX.as_bytes())
            && let Some(sale) = self.sale_behind(order.0)
        {
            self.change_notes(sale, |notes| notes.has_failed = true);
        }
        Ok(answer)
    }

    fn repeat_count(&mut self, item: &TakeOverItem) -> Result<Answer, Answer> {
        let (product, moment_ms) = (item.product().0, item.user().0);
        let is_replaced = self.is_counted_after(product, moment_ms);
        let stored = self.state.products.get(&product);
        let is_newest = stored.is_some_and(|it| it.last_sequence < item.sequence());
        // A count without a moment covers the sales before it, also those of its millisecond.
        let has_no_moment = moment_ms == item.time_ms() && (is_newest || is_replaced);
        let taken_ms = if has_no_moment { 0 } else { moment_ms };
        let count = CountItem::new(item.id(), item.product(), item.quantity(), taken_ms);
        self.keep_only_id_text();
        if !is_replaced {
            return Ok(self.count(&count));
        }

        // A later count stays true, so only the id is stored.
        let change = counted_change(&count);
        let (_, mut record) = self.prepare_change(RecordKind::Count, &change, taken_ms)?;
        self.check_can_record(change.id, false).map_or(Ok(()), Err)?;
        record.state = ReservationState::Applied;
        record.sequence = item.sequence();
        record.retention_position = self.state.add_to_retention_order(self.at.time_ms, change.id);
        self.store_record(change.id, record);
        Ok(Answer::done(self.at, record.sequence))
    }

    /// The units were free in the lost cluster, even if a hold still has them here.
    fn repeat_write_off(&mut self, change: &StockChangeCommand) -> Result<Answer, Answer> {
        let (product, record) = self.prepare_change(RecordKind::WriteOff, change, 0)?;
        let units = u64::from(change.quantity);
        if product.stock + units > STOCK_MAX {
            return Err(self.offer(change.product, 0).insufficient_answer(self.at));
        }
        self.check_can_record(change.id, false).map_or(Ok(()), Err)?;
        self.make_free(change.product, units);
        let stock = self.state.products[&change.product].stock - units;
        Ok(self.apply_change(change.id, record, stock))
    }
}
