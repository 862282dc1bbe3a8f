//! One transaction: it locks the cursors, applies the events that are not yet applied, and moves
//! the cursors forward.
//!
//! Everything depends on one rule: *an event has taken effect if and only if the cursor of its
//! partition has reached it, and it is not recorded as skipped.* A transaction locks the rows of
//! its partitions first. Then it changes the cursors and these records together with the tables of
//! the event handler. So the rule also holds after a crash, and if an event is delivered again to
//! another member.
//!
//! Deliberately not here: connections, and the reaction to errors ([`crate::runner`]).

use std::collections::HashSet;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;
use futures_util::future::try_join;
use sluice_client::EventView;
use sluice_client::consume::CAUSE_PANICKED;
use sluice_protocol::event::{PARTITIONS, partition_of};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, IsolationLevel, Statement, Transaction};

use crate::handler::{EventHandler, EventHandlerError};
use crate::tables::SinkTables;
use crate::values::{Uuid, bigint};

/// The work of one transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TransactionJob<'a> {
    /// Apply these events. The events of each partition are in order.
    Apply(&'a [EventView]),
    /// Record that an event was skipped, with the reason, so that the cursor of its partition can
    /// move beyond it.
    Skip(&'a EventView, &'a str),
    /// Record a range of events that the server has deleted.
    Gap(u64, u64),
}

/// The result of a committed transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedCounts {
    /// The number of events that were applied.
    pub(crate) applied: usize,
    /// The number of events that an earlier transaction had already applied.
    pub(crate) repeated: usize,
}

/// Why a transaction failed. If the connection was lost during the commit, the transaction may have
/// been committed.
#[derive(Debug)]
pub(crate) enum TransactionError {
    /// An error of PostgreSQL or of the event handler.
    Handler(EventHandlerError),
    /// Rows of the table of cursors are missing.
    CursorsDeleted,
}

impl From<tokio_postgres::Error> for TransactionError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Handler(error.into())
    }
}

impl From<EventHandlerError> for TransactionError {
    fn from(error: EventHandlerError) -> Self {
        Self::Handler(error)
    }
}

/// The prepared statements of a connection.
pub(crate) struct PreparedStatements {
    lock_cursors: Statement,
    select_skipped: Statement,
    advance_cursors: Statement,
    delete_skipped: Statement,
    insert_skipped: Statement,
    insert_gap: Statement,
}

impl PreparedStatements {
    pub(crate) async fn prepare(
        client: &Client,
        tables: &SinkTables,
    ) -> Result<Self, tokio_postgres::Error> {
        let SinkTables { cursors, skipped, gaps, .. } = tables;
        // All transactions lock rows in the same order, so they cannot deadlock.
        let lock_cursors = format!(
            "SELECT partition, done_through FROM {cursors} WHERE group_name = $1 AND partition = ANY($2::smallint[]) \
             ORDER BY partition FOR UPDATE"
        );
        let select_skipped = format!(
            "SELECT sequence FROM {skipped} WHERE group_name = $1 AND sequence BETWEEN $2 AND $3"
        );
        let advance_cursors = format!(
            "UPDATE {cursors} AS c SET done_through = n.upto FROM unnest($2::smallint[], $3::bigint[]) AS n(partition, upto) \
             WHERE c.group_name = $1 AND c.partition = n.partition AND c.done_through < n.upto"
        );
        let delete_skipped =
            format!("DELETE FROM {skipped} WHERE group_name = $1 AND sequence = ANY($2::bigint[])");
        let insert_skipped = format!(
            "INSERT INTO {skipped} (group_name, sequence, reservation, cause) VALUES ($1, $2, $3, $4) \
             ON CONFLICT (group_name, sequence) DO UPDATE SET cause = excluded.cause, noted_at = now()"
        );
        let insert_gap = format!(
            "INSERT INTO {gaps} (group_name, from_sequence, to_sequence) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING"
        );
        Ok(Self {
            lock_cursors: client.prepare(&lock_cursors).await?,
            select_skipped: client.prepare(&select_skipped).await?,
            advance_cursors: client.prepare(&advance_cursors).await?,
            delete_skipped: client.prepare(&delete_skipped).await?,
            insert_skipped: client.prepare(&insert_skipped).await?,
            insert_gap: client.prepare(&insert_gap).await?,
        })
    }
}

/// Runs a job in its own transaction.
///
/// After an error it is unknown whether the transaction was committed. The caller may try again:
/// events that are already applied are not applied twice.
pub(crate) async fn run_transaction<E: EventHandler>(
    client: &mut Client,
    statements: &PreparedStatements,
    group: &str,
    handler: &mut E,
    job: TransactionJob<'_>,
) -> Result<AppliedCounts, TransactionError> {
    // With `ReadCommitted`, each statement sees everything that was committed before it started. So
    // the statements after the lock see the changes of the transaction that held the lock before.
    let level = IsolationLevel::ReadCommitted;
    let transaction =
        client.build_transaction().isolation_level(level).read_only(false).start().await?;
    let sink_transaction = SinkTransaction { transaction: &transaction, statements, group };
    let counts = match job {
        TransactionJob::Apply(events) => sink_transaction.apply(handler, events).await?,
        TransactionJob::Skip(event, cause) => sink_transaction.skip(event, cause).await?,
        TransactionJob::Gap(from, to) => sink_transaction.record_gap(from, to).await?,
    };
    transaction.commit().await?;
    Ok(counts)
}

/// A started transaction. [`run_transaction`] commits it.
struct SinkTransaction<'a> {
    transaction: &'a Transaction<'a>,
    statements: &'a PreparedStatements,
    group: &'a str,
}

/// The state of the locked partitions.
struct LockedCursors {
    /// The cursors by partition. Those of partitions that are not locked are 0.
    cursors: [u64; PARTITIONS as usize],
    /// The sequences of skipped events.
    skipped: HashSet<u64>,
}

impl LockedCursors {
    /// Returns whether an event has taken effect, by the rule of this module.
    fn is_applied(&self, event: &EventView) -> bool {
        event.sequence <= self.cursors[partition_index(event)]
            && !self.skipped.contains(&event.sequence)
    }
}

impl SinkTransaction<'_> {
    async fn apply<E: EventHandler>(
        &self,
        handler: &mut E,
        events: &[EventView],
    ) -> Result<AppliedCounts, TransactionError> {
        let locked = self.lock_cursors(events).await?;
        let new_events: Vec<EventView> =
            events.iter().filter(|event| !locked.is_applied(event)).copied().collect();
        let counts =
            AppliedCounts { applied: new_events.len(), repeated: events.len() - new_events.len() };
        if new_events.is_empty() {
            return Ok(counts);
        }
        assert_in_order(&new_events);
        let handling = AssertUnwindSafe(handler.apply(self.transaction, &new_events));
        handling.catch_unwind().await.unwrap_or_else(|_| Err(handler_panicked()))?;
        // The cursors must move after the event handler has finished, and not concurrently.
        // `advance_cursors` executes at least one statement, which fails if the handler has ignored
        // an error of PostgreSQL. Without such a statement, the commit would roll back and report
        // no error.
        self.advance_cursors(&locked, &new_events).await?;
        Ok(counts)
    }

    async fn skip(
        &self,
        event: &EventView,
        cause: &str,
    ) -> Result<AppliedCounts, TransactionError> {
        let events = std::slice::from_ref(event);
        let locked = self.lock_cursors(events).await?;
        if locked.is_applied(event) {
            return Ok(AppliedCounts { applied: 0, repeated: 1 });
        }
        let (sequence, id) = (bigint(event.sequence), Uuid(event.id.0));
        self.transaction
            .execute(&self.statements.insert_skipped, &[&self.group, &sequence, &id, &cause])
            .await?;
        // `advance_cursors` would delete the record of this event if the event is in `skipped`. The
        // record was just inserted and must stay, so the function gets an empty set.
        let locked = LockedCursors { skipped: HashSet::new(), ..locked };
        self.advance_cursors(&locked, events).await?;
        Ok(AppliedCounts::default())
    }

    async fn record_gap(&self, from: u64, to: u64) -> Result<AppliedCounts, TransactionError> {
        let (from, to) = (bigint(from), bigint(to));
        self.transaction.execute(&self.statements.insert_gap, &[&self.group, &from, &to]).await?;
        Ok(AppliedCounts::default())
    }

    /// Locks the partitions of these events, and reads their cursors and skipped events.
    async fn lock_cursors(&self, events: &[EventView]) -> Result<LockedCursors, TransactionError> {
        let mask = events.iter().fold(0_u64, |mask, event| mask | 1 << partition_index(event));
        let partitions: Vec<i16> =
            (0..PARTITIONS as i16).filter(|partition| mask & (1 << partition) != 0).collect();
        let sequences = || events.iter().map(|event| event.sequence);
        let (from, to) = (sequences().min().unwrap_or(0), sequences().max().unwrap_or(0));
        let (from, to) = (bigint(from), bigint(to));
        let lock_parameters: [&(dyn ToSql + Sync); 2] = [&self.group, &partitions];
        let select_parameters: [&(dyn ToSql + Sync); 3] = [&self.group, &from, &to];
        // Both statements are sent at once. PostgreSQL executes the second after the first has got
        // its locks.
        let lock = self.transaction.query(&self.statements.lock_cursors, &lock_parameters);
        let select = self.transaction.query(&self.statements.select_skipped, &select_parameters);
        let (cursor_rows, skipped_rows) = try_join(lock, select).await?;
        if cursor_rows.len() != partitions.len() {
            return Err(TransactionError::CursorsDeleted);
        }
        let mut cursors = [0; PARTITIONS as usize];
        for row in cursor_rows {
            let (partition, sequence): (i16, i64) = (row.try_get(0)?, row.try_get(1)?);
            cursors[partition as usize] = sequence as u64;
        }
        let skipped = skipped_rows.iter().map(|row| Ok(row.try_get::<_, i64>(0)? as u64));
        Ok(LockedCursors {
            cursors,
            skipped: skipped.collect::<Result<_, tokio_postgres::Error>>()?,
        })
    }

    /// Moves the cursors forward to these events, and deletes the records of those that were
    /// skipped before.
    async fn advance_cursors(
        &self,
        locked: &LockedCursors,
        events: &[EventView],
    ) -> Result<(), TransactionError> {
        let mut new_cursors = locked.cursors;
        for event in events {
            let cursor = &mut new_cursors[partition_index(event)];
            *cursor = event.sequence.max(*cursor);
        }
        let moving = (0..PARTITIONS as usize)
            .filter(|partition| new_cursors[*partition] > locked.cursors[*partition]);
        let (partitions, cursors): (Vec<i16>, Vec<i64>) =
            moving.map(|partition| (partition as i16, bigint(new_cursors[partition]))).unzip();
        let sequences = events.iter().map(|event| event.sequence);
        let no_longer_skipped: Vec<i64> =
            sequences.filter(|sequence| locked.skipped.contains(sequence)).map(bigint).collect();
        let advance = async {
            if partitions.is_empty() {
                return Ok(0);
            }
            self.transaction
                .execute(&self.statements.advance_cursors, &[&self.group, &partitions, &cursors])
                .await
        };
        let delete = async {
            if no_longer_skipped.is_empty() {
                return Ok(0);
            }
            self.transaction
                .execute(&self.statements.delete_skipped, &[&self.group, &no_longer_skipped])
                .await
        };
        let (advanced, deleted) = try_join(advance, delete).await?;
        assert_eq!(advanced, partitions.len() as u64, "every locked cursor must move forward");
        assert_eq!(
            deleted,
            no_longer_skipped.len() as u64,
            "records of skipped events must not change while their partition is locked"
        );
        Ok(())
    }
}

/// Returns the error that stands for a panic of the event handler. The panic counts as a refusal of
/// the event, which becomes a dead letter after the last attempt.
fn handler_panicked() -> EventHandlerError {
    EventHandlerError::Refused {
        cause: CAUSE_PANICKED,
        reason: "the event handler panicked".to_owned(),
    }
}

/// Returns the partition of an event as an index.
pub(crate) fn partition_index(event: &EventView) -> usize {
    partition_of(event.product) as usize
}

/// Panics if the events of a partition are not in order. With events out of order, the cursor could
/// move beyond an event that was not applied.
fn assert_in_order(events: &[EventView]) {
    let mut last = [0; PARTITIONS as usize];
    for event in events {
        let last = &mut last[partition_index(event)];
        assert!(
            event.sequence > *last,
            "event {} came after event {last} of the same partition",
            event.sequence
        );
        *last = event.sequence;
    }
}
