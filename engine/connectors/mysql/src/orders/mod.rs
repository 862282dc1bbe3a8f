//! An event handler that writes one row for each reservation, count, change, refund, and item of a
//! return.
//!
//! - `tables`: their definitions; `later_columns`: the columns that they may lack
//! - `rows`: their values
//! - `upsert`: the statement that writes them
//! - `stored`: reads and changes earlier rows

use std::collections::HashMap;

use sluice_client::statement::StatementReturn;
use sluice_client::{Event, ReservationId, Texts, TraceParent};
use sluice_sink::Order;
use sluice_sink::orders::changes::{CHANGE_COLUMNS, ChangeSpan, change_rows};
use sluice_sink::orders::customers::KEY_COLUMN;
use sluice_sink::orders::forgetting::{forget, is_forgetting};
use sluice_sink::orders::payments::{
    PAYMENT_COLUMNS, REFUND_COLUMNS, RefundRow, has_reference, refund_rows,
};
use sluice_sink::orders::reuse::{assign_returns, runs_without_reuse, separate_purchases};
use sluice_sink::orders::rounds::{ROUND_COLUMNS, has_round};
use sluice_sink::orders::{CAUSE_REUSED_ID, COLUMNS, MergedColumns, RowMerge, TEXT_COLUMNS, fold};

use self::later_columns::{PAYMENT_TYPES, ROUND_TYPES};
use self::stored::MysqlRows;
use self::upsert::{overwrite, upsert};
use crate::connection::MysqlConnection;
use crate::error::MysqlError;
use crate::handler::{MysqlHandler, MysqlTransaction};
use crate::schema::{LaterColumns, create_if_missing};
use crate::values::{Nullable, TimeMs};

mod later_columns;
mod rows;
mod stored;
mod tables;
mod upsert;

const TABLE_DEFAULT: &str = "sluice_orders";

/// A name has up to 64 characters, and the longest suffix is `_returns`.
const NAME_CHARS_MAX: usize = 56;

/// A [`MysqlHandler`] that stores the latest state of each reservation in one row of
/// `sluice_orders`. It also keeps `sluice_counts`, `sluice_returns`, `sluice_refunds`, the view
/// `sluice_items`, and `sluice_changes` if it may create this table.
#[derive(Clone, Debug)]
pub struct MysqlOrders {
    /// This name and the others are quoted.
    pub(crate) orders: String,
    pub(crate) counts: String,
    pub(crate) returns: String,
    pub(crate) refunds: String,
    items: String,
    pub(crate) changes: String,
    /// Whether `prepare` has found the table of changes.
    has_changes: bool,
    pub(crate) present: LaterColumns,
    /// The columns for which an event waits. `None` before `prepare`: a handler that makes a new
    /// value for each call could never get them, so it stores no keys, rounds or payments.
    needed: Option<LaterColumns>,
    /// The first event that the sink has got since `prepare`.
    first_sequence: Option<u64>,
    /// The span of the present transaction, with the events of other shards.
    span: Option<ChangeSpan>,
}

impl Default for MysqlOrders {
    fn default() -> Self {
        Self::new(TABLE_DEFAULT).expect("the default name is valid")
    }
}

impl MysqlOrders {
    /// Uses this table of the URL's database, with `NAME_counts`, `NAME_returns`, `NAME_refunds`,
    /// `NAME_changes` and `NAME_items`.
    ///
    /// # Errors
    /// [`MysqlError::Invalid`] unless the name has 1 to 56 letters, digits, `_` or `-`.
    pub fn new(table: &str) -> Result<Self, MysqlError> {
        let is_plain = table.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'));
        if !is_plain || !(1..=NAME_CHARS_MAX).contains(&table.chars().count()) {
            return Err(MysqlError::Invalid(format!(
                "the table name {table:?} must have 1 to {NAME_CHARS_MAX} letters, digits, _ or -. \
                 The database belongs into the URL"
            )));
        }
        let stem = if table == TABLE_DEFAULT { "sluice" } else { table };
        let companion = |suffix: &str| format!("`{stem}_{suffix}`");
        Ok(Self {
            orders: format!("`{table}`"),
            counts: companion("counts"),
            returns: companion("returns"),
            refunds: companion("refunds"),
            items: companion("items"),
            changes: companion("changes"),
            has_changes: false,
            present: LaterColumns::default(),
            needed: None,
            first_sequence: None,
            span: None,
        })
    }

    /// Overwrites the rows of these orders. Their traces stay.
    pub(crate) async fn replace(
        &self,
        db: &mut MysqlConnection,
        orders: &[(Order, &Texts)],
    ) -> Result<(), MysqlError> {
        let row = |(order, texts): &(Order, &Texts)| rows::order(order) + "," + &rows::texts(texts);
        let mut rows: Vec<_> = orders.iter().map(row).collect();
        let mut columns = format!("{COLUMNS}, {TEXT_COLUMNS}");
        if self.present.keys {
            columns.extend([", ", KEY_COLUMN]);
            for (row, (_, texts)) in rows.iter_mut().zip(orders) {
                row.extend([",", &rows::keys(texts)]);
            }
        }
        if self.present.order_rounds {
            columns.extend([", ", ROUND_COLUMNS]);
            for (row, (_, texts)) in rows.iter_mut().zip(orders) {
                row.extend([",", &rows::round(texts)]);
            }
        }
        if self.present.order_payments {
            columns.extend([", ", PAYMENT_COLUMNS]);
            for (row, (_, texts)) in rows.iter_mut().zip(orders) {
                row.extend([",", &rows::payment(texts)]);
            }
        }
        upsert(db, &self.orders, &columns, (&rows, &String::clone), overwrite(&columns)).await
    }

    /// Writes these returns. A row with the same sequence is replaced.
    pub(crate) async fn write_returns(
        &self,
        db: &mut MysqlConnection,
        lines: &[StatementReturn],
    ) -> Result<(), MysqlError> {
        let mut columns = tables::RETURNS.column_names();
        let mut rows: Vec<_> = lines.iter().map(rows::returned_item).collect();
        if self.present.return_rounds {
            columns.extend([", ", ROUND_COLUMNS]);
            for (row, line) in rows.iter_mut().zip(lines) {
                row.extend([",", &rows::round(&line.texts)]);
            }
        }
        if self.present.return_payments {
            columns.extend([", ", PAYMENT_COLUMNS]);
            for (row, line) in rows.iter_mut().zip(lines) {
                row.extend([",", &rows::payment(&line.texts)]);
            }
        }
        upsert(db, &self.returns, &columns, (&rows, &String::clone), overwrite(&columns)).await
    }

    /// Inserts the rows that the table lacks.
    pub(crate) async fn write_refunds(
        &self,
        db: &mut MysqlConnection,
        refunds: &[RefundRow],
    ) -> Result<(), MysqlError> {
        let keep = RowMerge { assignments: "cause = o.cause".to_owned(), condition: "TRUE" };
        upsert(db, &self.refunds, REFUND_COLUMNS, (refunds, &rows::refund), keep).await
    }

    /// All members write the row of the span, so this comes last in a transaction.
    async fn write_changes(
        &mut self,
        db: &mut MysqlConnection,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        let Some(span) = self.span.take().or_else(|| ChangeSpan::of(events)) else { return Ok(()) };
        if !self.has_changes {
            return Ok(());
        }
        let table = &self.changes;
        if self.first_sequence.is_none() {
            let foreign = span.foreign_rows(&TimeMs(span.first_ms).to_string());
            // A delete would lock the rows that it reads, also if it finds none.
            let select = format!("SELECT 1 FROM {table} WHERE {foreign} LIMIT 1");
            if !db.rows::<u64>(&select).await?.is_empty() {
                db.execute(&format!("DELETE FROM {table} WHERE {foreign}")).await?;
            }
        }
        let rows = change_rows(events);
        upsert(db, table, CHANGE_COLUMNS, (&rows, &rows::change), overwrite(CHANGE_COLUMNS))
            .await?;
        let first = *self.first_sequence.get_or_insert(span.unhandled_from);

        let rows = [ChangeSpan { first, ..span }.to_row()];
        upsert(db, table, CHANGE_COLUMNS, (&rows, &rows::change), ChangeSpan::merge()).await
    }

    async fn write(
        &mut self,
        db: &mut MysqlConnection,
        named: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        // Another member may have added the column.
        if !self.present.keys && named.iter().any(|(event, texts)| is_forgetting(event, texts)) {
            self.find_columns(db).await?;
        }
        self.check_columns(named)?;
        for run in runs_without_reuse(named) {
            self.write_orders(db, &run).await?;
        }
        let counts: Vec<_> = named.iter().filter_map(rows::count).collect();
        let columns = tables::COUNTS.column_names();
        upsert(db, &self.counts, &columns, (&counts, &String::clone), overwrite(&columns)).await?;
        self.write_refunds(db, &refund_rows(named)).await?;
        let items = fold::returned_items(named);
        self.write_returns(db, &items).await?;
        let users: Vec<_> = items.iter().map(|item| item.user).collect();
        assign_returns(&mut MysqlRows { db, names: self }, &users).await?;
        self.write_changes(db, named).await?;
        forget(&mut MysqlRows { db, names: self }, named).await
    }

    /// No order among these events may follow a sale with its id.
    async fn write_orders(
        &self,
        db: &mut MysqlConnection,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        let (mut states, extensions) = fold::fold_rows(events);
        let traces = fold::fold_traces(events);
        let merge = RowMerge::state(MergedColumns {
            has_texts: true,
            has_traceparent: true,
            has_keys: self.present.keys,
            has_rounds: self.present.order_rounds,
            has_payments: self.present.order_payments,
        });
        // InnoDB is faster in the order of the key.
        states.sort_unstable_by_key(|(order, _)| order.reservation);
        match self.upsert_orders(db, &states, &traces, merge.clone().refusing_reuse()).await {
            // The server has undone only this statement.
            Err(MysqlError::Refused { cause: CAUSE_REUSED_ID, .. }) => {
                let states = separate_purchases(&mut MysqlRows { db, names: self }, states).await?;
                self.upsert_orders(db, &states, &traces, merge).await?;
                let users: Vec<_> = states.iter().map(|(order, _)| order.user).collect();
                assign_returns(&mut MysqlRows { db, names: self }, &users).await?;
            }
            result => result?,
        }
        self.upsert_orders(db, &extensions, &traces, RowMerge::extension()).await
    }

    /// The server takes time for each value, so columns that are null in all rows are omitted.
    async fn upsert_orders(
        &self,
        db: &mut MysqlConnection,
        orders: &[(Order, Texts)],
        traces: &HashMap<ReservationId, TraceParent>,
        merge: RowMerge,
    ) -> Result<(), MysqlError> {
        let has_texts = orders.iter().any(|(_, texts)| !texts.fields().without_trace().is_empty());
        let has_keys =
            self.present.keys && orders.iter().any(|(_, texts)| !texts.fields().keys.is_empty());
        let has_rounds =
            self.present.order_rounds && orders.iter().any(|(_, texts)| has_round(texts));
        let has_payments =
            self.present.order_payments && orders.iter().any(|(_, texts)| has_reference(texts));
        let mut columns = vec![COLUMNS];
        columns.extend(has_texts.then_some(TEXT_COLUMNS));
        columns.extend((!traces.is_empty()).then_some("traceparent"));
        columns.extend(has_keys.then_some(KEY_COLUMN));
        columns.extend(has_rounds.then_some(ROUND_COLUMNS));
        columns.extend(has_payments.then_some(PAYMENT_COLUMNS));
        let row = |(order, texts): &(Order, Texts)| {
            let mut row = rows::order(order);
            if has_texts {
                row.extend([",", &rows::texts(texts)]);
            }
            if !traces.is_empty() {
                let trace = traces.get(&order.reservation).map(|trace| format!("'{trace}'"));
                row += &format!(",{}", Nullable(trace));
            }
            if has_keys {
                row.extend([",", &rows::keys(texts)]);
            }
            if has_rounds {
                row.extend([",", &rows::round(texts)]);
            }
            if has_payments {
                row.extend([",", &rows::payment(texts)]);
            }
            row
        };
        upsert(db, &self.orders, &columns.join(", "), (orders, &row), merge).await
    }
}

impl MysqlHandler for MysqlOrders {
    fn sluice_orders_table(&self) -> Option<&str> {
        Some(&self.orders)
    }

    fn sluice_note_span(&mut self, span: ChangeSpan) -> bool {
        self.span = Some(span);
        self.has_changes
    }

    async fn prepare(&mut self, db: &mut MysqlConnection) -> Result<(), MysqlError> {
        self.has_changes = match tables::CHANGES.create_or_check(db, &self.changes).await {
            Err(error) if error.is_transient() => return Err(error),
            result => result.is_ok(),
        };
        let refunds = match tables::REFUNDS.create_or_check(db, &self.refunds).await {
            Err(error) if error.is_transient() => return Err(error),
            result => result,
        };
        self.first_sequence = None;
        let later = [ROUND_TYPES, PAYMENT_TYPES].concat();
        let Self { orders, counts, returns, items, .. } = self;
        tables::ORDERS.create_with_or_check(db, orders, &later).await?;
        tables::COUNTS.create_or_check(db, counts).await?;
        tables::RETURNS.create_with_or_check(db, returns, &later).await?;
        let view = tables::items_sql(items, orders, returns);
        let columns = create_if_missing(db, items, &view).await?;
        // A login that may not renew an older view works with that one.
        if columns.last().is_some_and(|column| column.name == "returned")
            && let Err(error) = db.execute(&view).await
            && error.is_transient()
        {
            return Err(error);
        }
        let needed = *self.needed.get_or_insert_default();
        self.add_columns(db, needed).await?;
        // Without the table of refunds, the sink would stop at the first hold. Only the tables of
        // an earlier release can do without it, until they get their first reference.
        if self.present.order_payments { refunds } else { Ok(()) }
    }

    async fn apply(
        &mut self,
        transaction: &mut MysqlTransaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        let result = self.write(transaction.lend()?, events).await;
        transaction.note(result)
    }
}
