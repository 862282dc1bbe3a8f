//! Builds and writes one row of a repair.
//!
//! A row comes from the last event of its reservation. If that is deleted, or was lost with a
//! cluster, it comes from the ledger. Columns that neither has, such as the reservation time of a
//! sold order, keep their values.

use sluice_client::statement::StatementEntry;
use sluice_client::{
    Client, Error, NamedReservation, REASON_CHANGED, ReservationId, ReservationState,
    RestoreStatus, Texts,
};
use sluice_protocol::text::TextFields;

use super::error::ComparisonError;
use super::finding::order_state;
use super::server_side::{StatementTexts, last_event_of};
use super::session::{OpenTables, each_row, find_order, within};
use crate::orders::{Order, OrderState, link_of, order_name};

/// Writes rows in a transaction that has locked the cursors. Each method returns whether it could.
pub(super) struct RowRepair<'a, 'b> {
    client: &'a Client,
    tables: &'a mut OpenTables<'b>,
    texts: &'a StatementTexts,
    restored: Option<RestoreStatus>,
    /// The ledger time at the start of the repair.
    now_ms: u64,
}

impl<'a, 'b> RowRepair<'a, 'b> {
    pub(super) async fn new(
        client: &'a Client,
        tables: &'a mut OpenTables<'b>,
        texts: &'a StatementTexts,
    ) -> Result<Self, ComparisonError> {
        let restored = client.restore_status().await?;
        let bounds = client.stream_bounds().await?;
        Ok(Self { client, tables, texts, restored, now_ms: bounds.at.time_ms })
    }

    /// Writes a reservation that the servers remember.
    pub(super) async fn write_entry(
        &mut self,
        entry: &StatementEntry,
    ) -> Result<bool, ComparisonError> {
        let (stored, stored_texts) = self.find(entry.id).await?.unzip();
        let is_other =
            |row| may_be_other_sale(&row, entry.sequence) && !self.was_listed(&row, entry);
        if stored.is_some_and(is_other) {
            return Ok(false);
        }
        let is_held = entry.state == ReservationState::Held;
        let mut reserved_ms = stored.and_then(|row| row.reserved_ms);
        let (updated_ms, texts) = match last_event_of(self.client, entry).await? {
            Some((event, texts)) => {
                if is_held {
                    reserved_ms = Some(event.time_ms);
                }
                (event.time_ms, texts)
            }
            None => {
                let Some(found) = self.time_and_texts_in_ledger(entry).await? else {
                    return Ok(false);
                };
                found
            }
        };
        let texts = without_forgotten_person(self.client, entry, texts).await?;
        let order = Order {
            reservation: entry.id,
            product: entry.product,
            user: entry.user,
            quantity: entry.quantity.into(),
            state: order_state(entry),
            reason: (entry.state == ReservationState::Cancelled).then_some(entry.detail),
            deadline_ms: if is_held {
                Some(entry.detail)
            } else {
                stored.and_then(|row| row.deadline_ms)
            },
            sequence: entry.sequence,
            reserved_ms,
            updated_ms,
        };
        // The row of a split basket keeps its order, which the ledger does not have.
        let may_be_split = self.is_taken_over(entry) && link_of(&texts).is_none();
        let split = stored_texts.filter(|it| may_be_split && link_of(it).is_some());
        self.write(order, &split.unwrap_or(texts)).await
    }

    /// Writes a sale that the servers have folded.
    pub(super) async fn write_folded(
        &mut self,
        sale: &Order,
        texts: &Texts,
    ) -> Result<bool, ComparisonError> {
        let stored = self.find(sale.reservation).await?.map(|(row, _)| row);
        let is_other =
            |row: Order| row.sequence > sale.sequence || may_be_other_sale(&row, sale.sequence);
        if stored.is_some_and(is_other) {
            return Ok(false);
        }
        let order = Order {
            deadline_ms: stored.and_then(|row| row.deadline_ms),
            reserved_ms: stored.and_then(|row| row.reserved_ms),
            ..*sale
        };
        let texts = self.completed_from_table(sale, texts).await?;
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

    /// `None` if the texts are unknown.
    async fn time_and_texts_in_ledger(
        &mut self,
        entry: &StatementEntry,
    ) -> Result<Option<(u64, Texts)>, ComparisonError> {
        let texts = self.texts.of(entry);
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

    /// A purchase record lacks the order number and the note. The first row of its order may have
    /// both, from the time of the hold.
    async fn completed_from_table(
        &mut self,
        sale: &Order,
        texts: &Texts,
    ) -> Result<Texts, ComparisonError> {
        if texts.id().is_some() || order_name(texts).is_some() {
            return Ok(texts.clone());
        }
        let order = link_of(texts).map_or(sale.reservation, |link| link.order());
        let Some((_, first)) = self.find(order).await?.filter(|it| it.0.user == sale.user) else {
            return Ok(texts.clone());
        };
        let own = texts.fields();
        let first = first.fields();
        let mut link = Vec::new();
        if let Some(known) = link_of(texts) {
            known.write(first.id, &mut link);
        }
        let id = if order == sale.reservation { first.id } else { &[] };
        let note = if own.note.is_empty() { first.note } else { own.note };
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
        within(self.tables.timeout, self.tables.sql.write_order(order, texts)).await?;
        Ok(true)
    }
}

/// Events and statements keep the texts of a user who was forgotten since.
async fn without_forgotten_person(
    client: &Client,
    entry: &StatementEntry,
    texts: Texts,
) -> Result<Texts, Error> {
    let has_person = |texts: &Texts| texts.fields() != texts.fields().without_person();
    if has_person(&texts) && look_up(client, entry).await?.is_some_and(|it| !has_person(&it.texts))
    {
        return Ok(texts.fields().without_person().into());
    }
    Ok(texts)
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
