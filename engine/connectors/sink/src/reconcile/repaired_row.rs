//! Builds and writes one row of a repair.
//!
//! A row comes from the last event of its reservation. If that is deleted, or was lost with a
//! cluster, it comes from the ledger. Columns that neither has, such as the reservation time of a
//! sold order, keep their values.

use std::collections::BTreeMap;

use sluice_client::statement::{Forgettings, StatementEntry};
use sluice_client::{
    Client, Error, NamedReservation, ProductId, REASON_CHANGED, ReservationId, ReservationState,
    RestoreStatus, Texts,
};
use sluice_protocol::text::TextFields;

use super::error::ComparisonError;
use super::finding::order_state;
use super::sales::with_person_of_purchase;
use super::server_side::{StatementTexts, last_event_of};
use super::session::{OpenTables, each_row, find_order, within};
use crate::orders::earlier::{earlier_id, is_earlier, to_earlier};
use crate::orders::payments::with_payment_of;
use crate::orders::reuse::separate_purchases;
use crate::orders::rounds::with_round_of;
use crate::orders::{Order, OrderState, link_of, order_name};

/// What a repair knows about the servers' side.
pub(super) struct RepairFacts<'a> {
    pub(super) texts: &'a StatementTexts,
    pub(super) forgettings: &'a Forgettings,
    /// For each product, the sequence of its last folded sale.
    pub(super) folded_through: &'a BTreeMap<ProductId, u64>,
}

/// Writes rows in a transaction that has locked the cursors. Each method returns whether it could.
pub(super) struct RowRepair<'a, 'b> {
    client: &'a Client,
    tables: &'a mut OpenTables<'b>,
    facts: RepairFacts<'a>,
    restored: Option<RestoreStatus>,
    /// The ledger time at the start of the repair.
    now_ms: u64,
    /// The folded sales that were written.
    folded_sales: Vec<(Order, Texts)>,
}

impl<'a, 'b> RowRepair<'a, 'b> {
    pub(super) async fn new(
        client: &'a Client,
        tables: &'a mut OpenTables<'b>,
        facts: RepairFacts<'a>,
    ) -> Result<Self, ComparisonError> {
        let restored = client.restore_status().await?;
        let bounds = client.stream_bounds().await?;
        Ok(Self {
            client,
            tables,
            facts,
            restored,
            now_ms: bounds.at.time_ms,
            folded_sales: Vec::new(),
        })
    }

    pub(super) fn into_folded_sales(self) -> Vec<(Order, Texts)> {
        self.folded_sales
    }

    /// Writes a reservation that the servers remember.
    pub(super) async fn write_entry(
        &mut self,
        entry: &StatementEntry,
    ) -> Result<bool, ComparisonError> {
        if let Some((sale, texts)) = self.facts.texts.folded(entry) {
            return self.write_folded(&sale, &texts).await;
        }
        let Some((order, texts, has_event)) = self.row_of(entry).await? else { return Ok(false) };
        let stored = self.find(entry.id).await?;
        if let Some((row, _)) = &stored {
            if self.is_earlier_purchase(row, &order)
                || (row.is_replaced() && row.sequence < order.sequence)
            {
                separate_purchases(self.tables, vec![(order, texts.clone())]).await?;
            } else if may_be_other_sale(row, entry.sequence) && !self.was_listed(row, entry) {
                return Ok(false);
            }
        }
        let (stored, stored_texts) =
            if stored.is_some() { self.find(entry.id).await? } else { None }.unzip();
        if stored.is_some_and(|row| self.is_earlier_purchase(&row, &order)) {
            return Ok(false);
        }
        // The row of a split basket keeps its order, which the ledger does not have.
        let may_be_split = self.is_taken_over(entry) && link_of(&texts).is_none();
        let split = stored_texts.clone().filter(|it| may_be_split && link_of(it).is_some());
        let split = split.map(|it| with_round_of(it, &texts));
        let texts = Some(split.unwrap_or(texts));
        let texts = self.facts.texts.present_texts(entry, texts).unwrap_or_default();
        let mut order = completed(order, stored);
        if order.state == OrderState::Sold && !has_event {
            order.reason = self.reason_without_event(&order, stored, &texts);
        }
        self.write(order, &texts).await
    }

    /// Writes a sale that the servers have folded.
    pub(super) async fn write_folded(
        &mut self,
        sale: &Order,
        texts: &Texts,
    ) -> Result<bool, ComparisonError> {
        let mut texts = self.completed_from_table(sale, texts).await?;
        if let Some((_, purchase)) = self.facts.texts.folded(&sale.to_entry()) {
            texts = with_payment_of(with_person_of_purchase(&texts, &purchase), &purchase);
        }
        let mut stored = self.find(earlier_id(sale.sequence)).await?;
        let mut purchase = stored.as_ref().map(|(row, texts)| row.link(texts).order());
        if stored.is_none() {
            stored = self.find(sale.reservation).await?;
        }
        let is_other = |(row, _): &mut (Order, Texts)| {
            row.sequence > sale.sequence || may_be_other_sale(row, sale.sequence)
        };
        if let Some((other, _)) = stored.take_if(is_other) {
            if !self.is_earlier_purchase(&other, sale) && !self.is_earlier_purchase(sale, &other) {
                return Ok(false);
            }
            let new = separate_purchases(self.tables, vec![(*sale, texts.clone())]).await?;
            let earlier = new.iter().find(|(row, _)| is_earlier(row));
            purchase = earlier.map(|(row, texts)| row.link(texts).order());
            if purchase.is_none() && self.find(sale.reservation).await?.is_some() {
                return Ok(false);
            }
        }
        let stored = stored.map(|(row, _)| row);
        let reason = sale.reason.or_else(|| self.reason_without_event(sale, stored, &texts));
        let order = Order { reason, ..completed(*sale, stored) };
        self.folded_sales.push((order, texts.clone()));
        let (order, texts) = match purchase {
            Some(purchase) => to_earlier(order, &texts, purchase),
            None => (order, texts),
        };
        self.write(order, &texts).await
    }

    /// Ends a hold that the servers have forgotten. Only a later version shows how it has ended.
    pub(super) async fn end_hold(&mut self, hold: &Order) -> Result<bool, ComparisonError> {
        let Some((row, texts)) = self.find(hold.reservation).await?.filter(|it| it.0 == *hold)
        else {
            return Ok(false);
        };
        let ended = if self.has_later_version(&row, &texts).await? {
            Order { state: OrderState::Cancelled, reason: Some(REASON_CHANGED.into()), ..row }
        } else {
            Order { state: OrderState::Expired, ..row }
        };
        self.write(ended, &texts).await
    }

    /// The row of an entry, its texts, and whether they come from its event.
    async fn row_of(
        &mut self,
        entry: &StatementEntry,
    ) -> Result<Option<(Order, Texts, bool)>, ComparisonError> {
        let (event, texts) = last_event_of(self.client, entry).await?.unzip();
        let found = match event.zip(texts) {
            Some((event, texts)) => Some((event.time_ms, texts)),
            None => self.time_and_texts_in_ledger(entry).await?,
        };
        let Some((updated_ms, texts)) = found else { return Ok(None) };
        let is_held = entry.state == ReservationState::Held;
        let mark = event.and_then(|event| event.part_of()).map(|kind| kind.reason().into());
        let order = Order {
            reservation: entry.id,
            product: entry.product,
            user: entry.user,
            quantity: entry.quantity.into(),
            state: order_state(entry),
            reason: (entry.state == ReservationState::Cancelled).then_some(entry.detail).or(mark),
            deadline_ms: is_held.then_some(entry.detail),
            sequence: entry.sequence,
            reserved_ms: event.filter(|_| is_held).map(|event| event.time_ms),
            updated_ms,
        };
        Ok(Some((order, texts, event.is_some())))
    }

    fn reason_without_event(
        &self,
        sale: &Order,
        stored: Option<Order>,
        texts: &Texts,
    ) -> Option<u64> {
        let sale = Order { reason: stored.and_then(|row| row.reason), ..*sale };
        self.facts.texts.sales.reason_of(&sale, texts)
    }

    /// Whether a row is a folded sale whose id `later` has taken. With the same time, they are one
    /// order, and a sequence is wrong.
    fn is_earlier_purchase(&self, row: &Order, later: &Order) -> bool {
        may_be_other_sale(row, later.sequence)
            && row.updated_ms < later.updated_ms
            && self.facts.folded_through.get(&row.product) >= Some(&row.sequence)
    }

    /// `None` if the texts are unknown.
    async fn time_and_texts_in_ledger(
        &mut self,
        entry: &StatementEntry,
    ) -> Result<Option<(u64, Texts)>, ComparisonError> {
        let texts = self.facts.texts.of(entry);
        let has_ended = !entry.is_live();
        let found =
            if has_ended || texts.is_none() { look_up(self.client, entry).await? } else { None };
        let time_ms = match &found {
            _ if entry.state == ReservationState::Confirmed => entry.detail,
            Some(found) if has_ended && found.ended_ms > 0 => found.ended_ms,
            _ => self.estimated_time_ms(entry),
        };
        let texts = texts.or(found.map(|it| it.texts));
        Ok(texts.map(|texts| (time_ms, texts)))
    }

    /// The ledger does not know when a hold has begun.
    fn estimated_time_ms(&self, entry: &StatementEntry) -> u64 {
        let restored = self.restored.filter(|it| entry.sequence <= it.gap_end());
        restored.map_or(self.now_ms, |it| it.missing_from_ms())
    }

    /// Whether the ledger has this row's order from a list, and so with another sequence.
    fn was_listed(&self, row: &Order, entry: &StatementEntry) -> bool {
        let is_lost = self.restored.is_some_and(|it| row.sequence > it.last_known());
        is_lost
            && self.is_taken_over(entry)
            && (row.product, row.user) == (entry.product, entry.user)
            && row.quantity == u64::from(entry.quantity)
            && order_state(entry) == OrderState::Sold
    }

    fn is_taken_over(&self, entry: &StatementEntry) -> bool {
        let has_sequence =
            |it: RestoreStatus| (it.last_known() + 1..=it.gap_end()).contains(&entry.sequence);
        self.restored.is_some_and(has_sequence)
    }

    /// The purchase record of an older release lacks the order number and the note. The first row
    /// of its order may have both, from the time of the hold.
    async fn completed_from_table(
        &mut self,
        sale: &Order,
        texts: &Texts,
    ) -> Result<Texts, ComparisonError> {
        if texts.id().is_some() || order_name(texts).is_some() {
            return Ok(texts.clone());
        }
        let order = link_of(texts).map_or(sale.reservation, |link| link.order());
        let is_own =
            |(row, _): &(Order, Texts)| row.user == sale.user && row.sequence <= sale.sequence;
        let Some((_, first)) = self.find(order).await?.filter(is_own) else {
            return Ok(texts.clone());
        };
        let own = texts.fields();
        let first = first.fields();
        let mut link = Vec::new();
        if let Some(known) = link_of(texts) {
            known.write(first.id, &mut link);
        }
        let id = if order == sale.reservation { first.id } else { &[] };
        let is_forgotten = own.user.is_empty() && !first.user.is_empty();
        let note = if own.note.is_empty() && !is_forgotten { first.note } else { own.note };
        Ok(TextFields { id, note, order: &link, ..own }.into())
    }

    async fn has_later_version(
        &mut self,
        row: &Order,
        texts: &Texts,
    ) -> Result<bool, ComparisonError> {
        // The table of an earlier release may lack the columns of baskets.
        if texts.is_empty() {
            return Ok(false);
        }
        let (order, version) =
            link_of(texts).map_or((row.reservation, 1), |link| (link.order(), link.version()));
        let order = self.tables.sql.id_literal(order);
        let later = format!("WHERE basket_uuid = {order} AND basket_version > {version} LIMIT 1");
        let mut is_found = false;
        each_row(self.tables.timeout, self.tables.sql.orders(&later), |_| is_found = true).await?;
        Ok(is_found)
    }

    async fn find(&mut self, id: ReservationId) -> Result<Option<(Order, Texts)>, ComparisonError> {
        within(self.tables.timeout, find_order(&mut *self.tables.sql, id)).await
    }

    async fn write(&mut self, order: Order, texts: &Texts) -> Result<bool, ComparisonError> {
        let is_forgotten = self.facts.forgettings.covers(&order.to_entry(), texts.fields());
        let texts = if is_forgotten { &texts.fields().without_person().into() } else { texts };
        within(self.tables.timeout, self.tables.sql.write_order(order, texts)).await?;
        Ok(true)
    }
}

/// Adds the times of the hold that only the stored row has.
fn completed(order: Order, stored: Option<Order>) -> Order {
    Order {
        deadline_ms: order.deadline_ms.or(stored.and_then(|row| row.deadline_ms)),
        reserved_ms: order.reserved_ms.or(stored.and_then(|row| row.reserved_ms)),
        ..order
    }
}

/// `None` if the account may not read orders, or the id finds an item of a later version.
async fn look_up(
    client: &Client,
    entry: &StatementEntry,
) -> Result<Option<NamedReservation>, Error> {
    match client.order(entry.id).await {
        Err(Error::Forbidden { .. } | Error::TooOld { .. } | Error::MaybeForgotten { .. }) => {
            Ok(None)
        }
        found => Ok(found?.filter(|it| it.sequence == entry.sequence)),
    }
}

/// An id without a time can be used again, so an older sold row may belong to another order.
fn may_be_other_sale(row: &Order, sequence: u64) -> bool {
    row.state == OrderState::Sold
        && row.sequence < sequence
        && row.reservation.created_ms().is_none()
}
