//! Reads the sink's tables as of one moment: the cursors, the skipped events, the gaps, and the
//! orders sorted by id.
//!
//! [`crate::reconcile`] compares this data with a stock statement of the server. Everything is read
//! in one read-only transaction at `REPEATABLE READ`. So the reader does not see the changes of a
//! running sink, and does not block it. Orders are streamed, so millions of them need little
//! memory.
//!
//! Deliberately not here: what the tables should contain.

use std::pin::Pin;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use sluice_client::statement::StatementReturn;
use sluice_client::{ClusterId, ReservationId, Texts};
use sluice_protocol::event::PARTITIONS;
use thiserror::Error;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, IsolationLevel, RowStream, Transaction};

use crate::connection::setting_ms;
use crate::orders::texts::{TEXT_COLUMNS, has_text_columns, stores_unicode, texts_from_row};
use crate::orders::{COLUMNS, Order, order_from_row, returns};
use crate::postgres_error::error_text;
use crate::schema::{SchemaError, TableName};
use crate::tables::{PartitionProgress, SinkTables};
use crate::values::{UnexpectedValue, Uuid, bigint, sequence_from_bigint};

/// Why the sink's tables cannot be read.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DatabaseReadError {
    /// PostgreSQL returned an error, or the connection was lost.
    #[error("cannot read the database: {}", error_text(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// A row contains values that the sink never writes.
    #[error("table {table} contains an invalid row: {why}")]
    Damaged {
        /// The table with the row.
        table: TableName,
        /// What is wrong with the row.
        why: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A table does not have the expected columns.
    #[error(transparent)]
    Schema(SchemaError),
    /// No sink has ever used this group name in this database.
    #[error(
        "the database has no data of group {group:?}: check the database, the schema and the name of the \
        group. If this is a standby, it may lag"
    )]
    UnknownGroup {
        /// The name of the group.
        group: String,
    },
}

impl From<SchemaError> for DatabaseReadError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Postgres { source, .. } => Self::Postgres(source),
            error => Self::Schema(error),
        }
    }
}

/// An event that was skipped: the cursor of its partition is beyond it, but it has not taken
/// effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkippedEvent {
    /// The sequence of the event.
    pub sequence: u64,
    /// The id of the event's reservation, restock or write-off.
    pub reservation: ReservationId,
    /// Why the event was skipped.
    pub cause: String,
}

/// A range of events that the server deleted before the sink received them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingEvents {
    /// The first sequence that may be missing.
    pub from: u64,
    /// The last sequence that may be missing.
    pub to: u64,
}

/// The sink's tables as of one moment. Create it with [`read_snapshot`]. Its transaction ends when
/// it is dropped.
pub struct DatabaseSnapshot<'a> {
    pub(crate) transaction: Transaction<'a>,
    pub(crate) orders: TableName,
    /// Whether the tables are a copy that can lag: on a standby, or by logical replication.
    pub(crate) is_replica: bool,
    /// The cluster whose events the sink has stored.
    pub cluster: ClusterId,
    /// For each partition: the sink started after this sequence.
    /// [`sluice_protocol::event::partition_of`] returns the partition of a product.
    pub began_after: [u64; PARTITIONS as usize],
    /// For each partition: all events after `began_after` and up to this sequence have been
    /// processed.
    pub done_through: [u64; PARTITIONS as usize],
    /// The skipped events that have not taken effect, sorted by sequence.
    pub skipped: Vec<SkippedEvent>,
    /// The events that the sink never received.
    pub gaps: Vec<MissingEvents>,
}

/// Starts to read the tables of a group. The client is borrowed until the snapshot is dropped.
///
/// # Errors
/// [`DatabaseReadError::UnknownGroup`] if the group has no rows in this database, and the other
/// variants of [`DatabaseReadError`].
pub async fn read_snapshot<'a>(
    client: &'a mut Client,
    tables: &SinkTables,
    orders: &TableName,
    group: &str,
) -> Result<DatabaseSnapshot<'a>, DatabaseReadError> {
    let level = IsolationLevel::RepeatableRead;
    let transaction =
        client.build_transaction().isolation_level(level).read_only(true).start().await?;
    let select = "SELECT pg_is_in_recovery() \
                  OR EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = to_regclass($1))";
    let cursors = tables.cursors.to_string();
    let is_replica =
        transaction.query_typed_one(select, &[(&cursors, Type::TEXT)]).await?.try_get(0)?;
    let damaged_row = |table: &TableName| {
        let table = table.clone();
        move |why: UnexpectedValue| DatabaseReadError::Damaged { table, why: why.into() }
    };
    let unknown_group = || DatabaseReadError::UnknownGroup { group: group.to_owned() };
    let cluster = match tables.cluster(&transaction, group).await {
        Ok(cluster) => cluster.ok_or_else(unknown_group)?,
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => {
            return Err(unknown_group());
        }
        Err(error) => return Err(error.into()),
    };
    let progress = tables.partition_progress(&transaction, group).await?.flatten();
    let PartitionProgress { began_after, done_through } = progress.ok_or_else(|| {
        damaged_row(&tables.cursors)(UnexpectedValue { found: "a group with missing rows" })
    })?;
    let columns = "SELECT sequence, reservation, cause FROM";
    let select = format!("{columns} {} WHERE group_name = $1 ORDER BY sequence", tables.skipped);
    let mut skipped = Vec::new();
    for row in transaction.query_typed(&select, &[(&group, Type::TEXT)]).await? {
        let sequence =
            sequence_from_bigint(row.try_get(0)?).map_err(damaged_row(&tables.skipped))?;
        let reservation = ReservationId(row.try_get::<_, Uuid>(1)?.0);
        skipped.push(SkippedEvent { sequence, reservation, cause: row.try_get(2)? });
    }
    let columns = "SELECT from_sequence, to_sequence FROM";
    let select = format!("{columns} {} WHERE group_name = $1 ORDER BY from_sequence", tables.gaps);
    let mut gaps = Vec::new();
    for row in transaction.query_typed(&select, &[(&group, Type::TEXT)]).await? {
        let from = sequence_from_bigint(row.try_get(0)?).map_err(damaged_row(&tables.gaps))?;
        let to = sequence_from_bigint(row.try_get(1)?).map_err(damaged_row(&tables.gaps))?;
        gaps.push(MissingEvents { from, to });
    }
    Ok(DatabaseSnapshot {
        transaction,
        orders: orders.clone(),
        is_replica,
        cluster,
        began_after,
        done_through,
        skipped,
        gaps,
    })
}

impl DatabaseSnapshot<'_> {
    /// Returns all orders, sorted by reservation id.
    ///
    /// # Errors
    /// [`DatabaseReadError::Postgres`], [`DatabaseReadError::Schema`].
    pub async fn orders(&self) -> Result<OrderStream, DatabaseReadError> {
        self.select_orders("ORDER BY reservation").await
    }

    /// `clauses` is the end of the query.
    pub(crate) async fn select_orders(
        &self,
        clauses: &str,
    ) -> Result<OrderStream, DatabaseReadError> {
        let has_texts = has_text_columns(&self.transaction, &self.orders).await?;
        let texts = if has_texts { format!(", {TEXT_COLUMNS}") } else { String::new() };
        let select = format!("SELECT {COLUMNS}{texts} FROM {} {clauses}", self.orders);
        let no_parameters: [(&(dyn ToSql + Sync), Type); 0] = [];
        let rows = self.transaction.query_typed_raw(&select, no_parameters).await?;
        Ok(OrderStream { rows: Box::pin(rows), table: self.orders.clone(), has_texts })
    }

    /// Returns the rows of the table of returns, sorted by sequence.
    ///
    /// # Errors
    /// [`DatabaseReadError::Postgres`], [`DatabaseReadError::Schema`].
    pub async fn returns(
        &self,
    ) -> Result<
        impl Stream<Item = Result<StatementReturn, DatabaseReadError>> + use<>,
        DatabaseReadError,
    > {
        let (mut rows, select) = (None, returns::select_sql(&self.orders));
        if self.has_returns().await? {
            let no_parameters: [(&(dyn ToSql + Sync), Type); 0] = [];
            rows = Some(self.transaction.query_typed_raw(&select, no_parameters).await?);
        }
        Ok(futures_util::stream::iter(rows).flatten().map(|row| Ok(returns::from_row(&row?)?)))
    }

    /// A shop's own table with this name is no error until a basket or a return arrives.
    async fn has_returns(&self) -> Result<bool, SchemaError> {
        match returns::exists(&self.transaction, &self.orders).await {
            Err(SchemaError::WrongColumn { .. }) => Ok(false),
            result => result,
        }
    }

    pub(crate) async fn stores_unicode(&self) -> Result<bool, DatabaseReadError> {
        Ok(stores_unicode(&self.transaction).await?)
    }

    /// Returns the sequences of the skipped events whose row is missing or has an older state.
    pub(crate) async fn skipped_with_old_order(&self) -> Result<Vec<u64>, DatabaseReadError> {
        let (ids, sequences): (Vec<_>, Vec<_>) = self
            .skipped
            .iter()
            .map(|skipped| (Uuid(skipped.reservation.0), bigint(skipped.sequence)))
            .unzip();
        let mut select = format!(
            "SELECT s.sequence FROM unnest($1, $2) AS s(id, sequence) WHERE NOT EXISTS \
             (SELECT FROM {} AS o WHERE o.reservation = s.id AND o.sequence >= s.sequence)",
            self.orders
        );
        if self.has_returns().await? {
            let table = returns::returns_table(&self.orders);
            select += &format!(" AND NOT EXISTS (SELECT FROM {table} WHERE sequence = s.sequence)");
        }
        let rows = self
            .transaction
            .query_typed(&select, &[(&ids, Type::UUID_ARRAY), (&sequences, Type::INT8_ARRAY)])
            .await?;
        Ok(rows.iter().map(|row| row.get::<_, i64>(0) as u64).collect())
    }

    /// Lifts the server's time limits for this transaction, because a large table would never be
    /// read within them. The caller must limit its own waits. The rows then come from the index,
    /// without a long silence in which the server sorts them.
    pub(crate) async fn allow_long_read(
        &self,
        lock_timeout: Duration,
    ) -> Result<(), DatabaseReadError> {
        let lock_ms = setting_ms(lock_timeout);
        let settings = format!(
            "SET LOCAL lock_timeout = {lock_ms}; SET LOCAL enable_sort = off; \
             SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN \
             ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"
        );
        Ok(self.transaction.batch_execute(&settings).await?)
    }
}

/// The rows of the table of orders, in the order of their ids. PostgreSQL sends them while they are
/// read.
pub struct OrderStream {
    rows: Pin<Box<RowStream>>,
    table: TableName,
    has_texts: bool,
}

impl OrderStream {
    /// Returns the next order, or `None` after the last one.
    ///
    /// # Errors
    /// [`DatabaseReadError::Postgres`], or [`DatabaseReadError::Damaged`] if another program has
    /// written an invalid row.
    pub async fn next(&mut self) -> Option<Result<Order, DatabaseReadError>> {
        let row = self.rows.next().await?;
        Some(self.read(row))
    }

    /// Like [`Self::next`], with its errors, and with the names and the note of the order.
    pub async fn next_with_texts(&mut self) -> Option<Result<(Order, Texts), DatabaseReadError>> {
        let row = self.rows.next().await?;
        Some(row.map_err(Into::into).and_then(|row| {
            let texts = match self.has_texts {
                true => texts_from_row(&row, row.len() - TEXT_COLUMNS.split(',').count())?,
                false => Texts::default(),
            };
            Ok((self.read(Ok(row))?, texts))
        }))
    }

    fn read(
        &self,
        row: Result<tokio_postgres::Row, tokio_postgres::Error>,
    ) -> Result<Order, DatabaseReadError> {
        order_from_row(&row?)
            .map_err(|why| DatabaseReadError::Damaged { table: self.table.clone(), why })
    }
}

impl Stream for OrderStream {
    type Item = Result<Order, DatabaseReadError>;

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Self::Item>> {
        let next = self.rows.as_mut().poll_next(context);
        next.map(|row| row.map(|row| self.read(row)))
    }
}
