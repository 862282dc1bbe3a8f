//! Writes the orders, counts, returns and refunds of some events.

use std::collections::HashMap;

use sluice_client::{Event, EventKind, ReservationId, Texts, TraceParent};
use sluice_sink::Order;
use sluice_sink::orders::customers::{KEY_COLUMN, have_keys, key_text};
use sluice_sink::orders::payments::{PAYMENT_COLUMNS, has_reference, need_payments, refund_rows};
use sluice_sink::orders::reuse::{assign_returns, separate_purchases};
use sluice_sink::orders::rounds::{ROUND_COLUMNS, has_round, need_rounds};
use sluice_sink::orders::{CAUSE_REUSED_ID, COLUMNS, MergedColumns, REUSED_ID, RowMerge, fold};
use tokio_postgres::types::{ToSql, Type};

use super::payments::PaymentArrays;
use super::returns::ReturnColumns;
use super::rounds::RoundArrays;
use super::stored::PostgresRows;
use super::texts::{TEXT_COLUMNS, TextArrays, link_of, stores_unicode};
use super::{counts, refunds, returns, upgrade};
use crate::handler::EventHandlerError;
use crate::values::{Numeric, TimeMs, Uuid, bigint};

/// It lasts for one call of the handler, because a rollback removes the columns that it adds.
pub(super) struct OrderWriter<'a> {
    rows: PostgresRows<'a>,
    columns: MergedColumns,
    is_unicode: bool,
    /// The traces of the rows that are being written.
    traces: HashMap<ReservationId, TraceParent>,
}

impl<'a> OrderWriter<'a> {
    /// Adds what these events need before the first row is written, so that two members cannot
    /// deadlock.
    pub(super) async fn new(
        rows: PostgresRows<'a>,
        mut columns: MergedColumns,
        events: &[(Event, &Texts)],
    ) -> Result<Self, EventHandlerError> {
        let PostgresRows { db, orders, .. } = rows;
        let has_texts = events.iter().any(|(it, texts)| it.kind.has_user() && has_texts(texts));
        if has_counts(events) {
            upgrade::ensure_counts_table(db, orders).await?;
        }
        if has_texts && !columns.has_texts {
            upgrade::ensure_text_columns(db, orders).await?;
            columns.has_texts = true;
        }
        if have_keys(events) && !columns.has_keys {
            upgrade::ensure_key_column(db, orders).await?;
            columns.has_keys = true;
        }
        if events.iter().any(|(event, texts)| event.kind.has_user() && link_of(texts).is_some()) {
            upgrade::ensure_items_and_returns(db, orders).await?;
        }
        // An older sink can have created the table of returns later than that of orders.
        let has_returns = events.iter().any(|(event, _)| event.kind == EventKind::Returned);
        if (has_returns || !columns.has_rounds) && need_rounds(events) {
            upgrade::ensure_round_columns(db, orders).await?;
            columns.has_rounds = true;
        }
        let has_refunds = events.iter().any(|(event, texts)| event.refund_due(texts).is_some());
        if (has_returns || has_refunds || !columns.has_payments) && need_payments(events) {
            upgrade::ensure_payments(db, orders).await?;
            columns.has_payments = true;
        }
        let is_unicode = (has_texts || has_counts(events)) && stores_unicode(db).await?;
        Ok(Self { rows, columns, is_unicode, traces: HashMap::new() })
    }

    /// No order among these events may follow a sale with its id.
    pub(super) async fn write(
        &mut self,
        named: &[(Event, &Texts)],
    ) -> Result<(), EventHandlerError> {
        let PostgresRows { db, orders, .. } = self.rows;
        let (states, extensions) = fold::fold_rows(named);
        self.traces = fold::fold_traces(named);
        if !self.upsert(&states, RowMerge::state(self.columns).refusing_reuse()).await? {
            self.write_reused(states).await?;
        }
        check_merged(self.upsert(&extensions, RowMerge::extension()).await?)?;
        if has_counts(named) {
            counts::write(db, orders, named, self.is_unicode).await?;
        }
        refunds::write(db, orders, &refund_rows(named)).await?;
        let items = fold::returned_items(named);
        if items.is_empty() {
            return Ok(());
        }
        let present = ReturnColumns::find(db, orders).await?;
        returns::write(db, orders, &items, self.is_unicode, present).await?;
        let users: Vec<_> = items.iter().map(|item| item.user).collect();
        assign_returns(&mut self.rows, &users).await
    }

    async fn write_reused(&mut self, states: Vec<(Order, Texts)>) -> Result<(), EventHandlerError> {
        upgrade::ensure_text_columns(self.rows.db, self.rows.orders).await?;
        self.columns.has_texts = true;
        let states = separate_purchases(&mut self.rows, states).await?;
        check_merged(self.upsert(&states, RowMerge::state(self.columns)).await?)?;
        let users: Vec<_> = states.iter().map(|(order, _)| order.user).collect();
        assign_returns(&mut self.rows, &users).await
    }

    /// The columns that follow those of the texts, unless they are null in all rows.
    fn further_columns(&self, rows: &[(Order, Texts)]) -> Vec<(&str, Vec<Option<String>>)> {
        let mut further = Vec::new();
        if self.columns.has_traceparent && !self.traces.is_empty() {
            let traces = rows.iter().map(|(order, _)| self.traces.get(&order.reservation));
            further.push(("traceparent", traces.map(|it| it.map(ToString::to_string)).collect()));
        }
        if rows.iter().any(|(_, texts)| !texts.fields().keys.is_empty()) {
            further.push((KEY_COLUMN, rows.iter().map(|(_, texts)| key_text(texts)).collect()));
        }
        further
    }

    /// Inserts these rows, or changes the stored ones as `merge` says. Returns `false` if its
    /// condition has excluded one.
    async fn upsert(
        &self,
        rows: &[(Order, Texts)],
        merge: RowMerge,
    ) -> Result<bool, EventHandlerError> {
        if rows.is_empty() {
            return Ok(true);
        }
        let orders = || rows.iter().map(|(order, _)| order);
        let texts = || rows.iter().map(|(_, texts)| texts);
        let rounds = texts().any(has_round).then(|| RoundArrays::new(texts()));
        let payments =
            texts().any(has_reference).then(|| PaymentArrays::new(texts(), self.is_unicode));
        let texts = texts().any(has_texts).then(|| TextArrays::new(texts(), self.is_unicode));
        let further = self.further_columns(rows);
        let mut columns = vec![COLUMNS];
        columns.extend(texts.is_some().then_some(TEXT_COLUMNS));
        columns.extend(rounds.is_some().then_some(ROUND_COLUMNS));
        columns.extend(payments.is_some().then_some(PAYMENT_COLUMNS));
        columns.extend(further.iter().map(|(column, _)| *column));
        let reservations: Vec<_> = orders().map(|order| Uuid(order.reservation.0)).collect();
        let products: Vec<_> = orders().map(|order| Numeric(order.product.0)).collect();
        let users: Vec<_> = orders().map(|order| Numeric(order.user.0)).collect();
        let quantities: Vec<_> = orders().map(|order| Numeric(order.quantity)).collect();
        let states: Vec<_> = orders().map(|order| order.state.as_str()).collect();
        let reasons: Vec<_> = orders().map(|order| order.reason.map(bigint)).collect();
        let deadlines: Vec<_> = orders().map(|order| order.deadline_ms.map(TimeMs)).collect();
        let sequences: Vec<_> = orders().map(|order| bigint(order.sequence)).collect();
        let reserved: Vec<_> = orders().map(|order| order.reserved_ms.map(TimeMs)).collect();
        let updated: Vec<_> = orders().map(|order| TimeMs(order.updated_ms)).collect();
        let mut parameters: Vec<(&(dyn ToSql + Sync), Type)> = vec![
            (&reservations, Type::UUID_ARRAY),
            (&products, Type::NUMERIC_ARRAY),
            (&users, Type::NUMERIC_ARRAY),
            (&quantities, Type::NUMERIC_ARRAY),
            (&states, Type::TEXT_ARRAY),
            (&reasons, Type::INT8_ARRAY),
            (&deadlines, Type::TIMESTAMPTZ_ARRAY),
            (&sequences, Type::INT8_ARRAY),
            (&reserved, Type::TIMESTAMPTZ_ARRAY),
            (&updated, Type::TIMESTAMPTZ_ARRAY),
        ];
        parameters.extend(texts.iter().flat_map(TextArrays::parameters));
        parameters.extend(rounds.iter().flat_map(RoundArrays::parameters));
        parameters.extend(payments.iter().flat_map(PaymentArrays::parameters));
        for (_, values) in &further {
            parameters.push((values, Type::TEXT_ARRAY));
        }
        let arrays: Vec<_> = (1..=parameters.len()).map(|nth| format!("${nth}")).collect();
        let upsert = format!(
            "INSERT INTO {} AS o ({}) SELECT * FROM unnest({}) \
             ON CONFLICT (reservation) DO UPDATE SET {} WHERE {}",
            self.rows.orders,
            columns.join(", "),
            arrays.join(", "),
            merge.assignments,
            merge.condition
        );
        Ok(self.rows.db.execute_typed(&upsert, &parameters).await? >= rows.len() as u64)
    }
}

fn has_texts(texts: &Texts) -> bool {
    !texts.fields().without_trace().is_empty()
}

fn has_counts(events: &[(Event, &Texts)]) -> bool {
    events.iter().any(|(event, _)| event.kind == EventKind::Counted)
}

fn check_merged(is_merged: bool) -> Result<(), EventHandlerError> {
    if is_merged {
        return Ok(());
    }
    Err(EventHandlerError::Refused { cause: CAUSE_REUSED_ID, reason: REUSED_ID.into() })
}
