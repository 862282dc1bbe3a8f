//! One transaction: it locks the cursors, applies the events that are not yet applied, and moves
//! the cursors forward.
//!
//! Everything depends on one rule: *an event has taken effect if and only if the cursor of its
//! partition has reached it, and it is not recorded as skipped.* A transaction locks the rows of
//! its partitions first. Then it changes the cursors and these records together with the tables of
//! the event handler. So the rule also holds after a crash, and if an event is delivered again to
//! another member.
//!
//! A failover can take committed transactions away, also while a pooler keeps the connection open.
//! So no transaction moves a cursor that is lower than what the group has acknowledged. Otherwise
//! the cursor would pass the lost events, and nothing would show that they are missing.

use std::collections::HashSet;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;
use sluice_client::consume::CAUSE_PANICKED;
use sluice_client::view::DeadLetter;
use sluice_client::{ClusterId, Event, ReservationId, Texts};
use sluice_protocol::event::PARTITIONS;

use crate::cursors::{Cursors, PartitionProgress, greatest, partition_index};
use crate::database::{DatabaseTransaction, SinkDatabase, StoredRow};
use crate::error::SinkError;
use crate::failure::SinkFailure;
use crate::orders::changes::ChangeSpan;
use crate::shard::{SHARD_ROW, Shard};

/// The work of one transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TransactionJob<'a> {
    /// Apply these events. The events of each partition are in order.
    Apply(&'a [(Event, &'a Texts)]),
    /// Record that an event was skipped, with the reason, so that the cursor of its partition can
    /// move beyond it.
    Skip(&'a Event, &'a str),
    /// Record a range of events that the server has deleted.
    Gap(u64, u64),
    /// Move the cursors beyond events that need no processing.
    Advance(&'a CursorAdvance),
}

impl TransactionJob<'_> {
    /// Raises `cursors` to the values that the database has at least, once this job is committed.
    pub(crate) fn raise(self, cursors: &mut Cursors) {
        let mut raise_to = |event: &Event| {
            let cursor = &mut cursors[partition_index(event)];
            *cursor = event.sequence.max(*cursor);
        };
        match self {
            Self::Apply(events) => events.iter().for_each(|(event, _)| raise_to(event)),
            Self::Skip(event, _) => raise_to(event),
            Self::Gap(..) => {}
            Self::Advance(advance) => *cursors = greatest(cursors, &advance.through),
        }
    }
}

/// A move of the cursors that applies no event, with the records that it needs.
#[derive(Debug)]
pub(crate) struct CursorAdvance {
    /// The database must already have these cursors.
    pub(crate) after: Cursors,
    /// The new cursors.
    pub(crate) through: Cursors,
    /// The cluster, if the database has no rows of the group yet. They start at `through`.
    pub(crate) new_group_of: Option<ClusterId>,
    /// Dead letters of another consumer. They have not taken effect in this database, and an
    /// operator may redrive them, so they are recorded as skipped.
    pub(crate) dead_letters: Vec<DeadLetter>,
    /// The first and the last sequence of each range in which events may be missing.
    pub(crate) gaps: Vec<(u64, u64)>,
}

impl CursorAdvance {
    pub(crate) fn new(after: Cursors, through: Cursors) -> Self {
        Self { after, through, new_group_of: None, dead_letters: Vec::new(), gaps: Vec::new() }
    }
}

/// The result of a committed transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedCounts {
    /// The number of events that were applied.
    pub(crate) applied: usize,
    /// The number of events that an earlier transaction had already applied.
    pub(crate) repeated: usize,
}

/// What each transaction of a sink needs to know.
#[derive(Clone, Copy)]
pub(crate) struct TransactionContext<'a> {
    pub(crate) shard: Shard,
    pub(crate) group: &'a str,
    /// The cursors that the database must have at least.
    pub(crate) acknowledged: &'a Cursors,
    /// The gaps that were recorded since a cursor has last moved. No cursor would show that a
    /// failover has lost them, so each transaction records them again.
    pub(crate) recent_gaps: &'a [(u64, u64)],
    /// The greatest cursor that the database had when it was last checked.
    pub(crate) found_through: u64,
}

/// Runs a job in its own transaction.
///
/// After a transient failure it is unknown whether the transaction was committed. The caller may
/// try again: events that are already applied are not applied twice.
pub(crate) async fn run_transaction(
    db: &mut dyn SinkDatabase,
    context: TransactionContext<'_>,
    job: TransactionJob<'_>,
) -> Result<AppliedCounts, SinkFailure> {
    let mut transaction = db.begin().await?;
    let result = SinkTransaction { db: &mut *transaction, context }.run(job).await;
    match &result {
        Ok(_) => transaction.commit().await?,
        Err(SinkFailure::Event(_) | SinkFailure::CursorWentBack) => transaction.rollback().await?,
        // The caller discards the connection.
        Err(_) => {}
    }
    result
}

/// Returns the cluster of a group, if the database has one. Fails if the tables hold another shard,
/// for whichever group: a changed layout also changes the names of the groups.
pub(crate) async fn stored_cluster(
    db: &mut dyn DatabaseTransaction,
    group: &str,
    given: Shard,
) -> Result<Option<ClusterId>, SinkFailure> {
    let groups = db.groups().await?;
    let find = |wanted: &str| groups.iter().find(|(name, _)| name == wanted)?.1;
    let stored = Shard::from_row(find(SHARD_ROW));
    if !groups.is_empty() && stored != given {
        return Err(SinkError::OtherShard { stored, given }.into());
    }
    Ok(find(group))
}

/// A started transaction. [`run_transaction`] commits it.
struct SinkTransaction<'a> {
    db: &'a mut dyn DatabaseTransaction,
    context: TransactionContext<'a>,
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
    fn is_applied(&self, event: &Event) -> bool {
        event.sequence <= self.cursors[partition_index(event)]
            && !self.skipped.contains(&event.sequence)
    }
}

impl SinkTransaction<'_> {
    async fn run(&mut self, job: TransactionJob<'_>) -> Result<AppliedCounts, SinkFailure> {
        for (from, to) in self.context.recent_gaps {
            self.db.record_gap(*from, *to).await?;
        }
        match job {
            TransactionJob::Apply(events) => return self.apply(events).await,
            TransactionJob::Skip(event, cause) => return self.skip(event, cause).await,
            TransactionJob::Gap(from, to) => self.db.record_gap(from, to).await?,
            TransactionJob::Advance(advance) => self.advance(advance).await?,
        }
        Ok(AppliedCounts::default())
    }

    async fn apply(&mut self, events: &[(Event, &Texts)]) -> Result<AppliedCounts, SinkFailure> {
        let locked = self.lock_partitions_of(events).await?;
        let is_own = |(event, texts): &(Event, &Texts)| self.context.shard.takes(event, texts);
        let delivered = events.iter().copied().filter(is_own).count();
        let mut own = events.to_vec();
        own.retain(|(event, _)| !locked.is_applied(event));
        let after_others = self.context.found_through.saturating_add(1);
        let span = ChangeSpan::of(&own)
            .map(|span| ChangeSpan { unhandled_from: span.first.min(after_others), ..span });
        own.retain(is_own);
        let stores_span = span.is_some_and(|span| self.db.note_span(span));
        if stores_span || !own.is_empty() {
            assert_in_order(&own);
            let handled = AssertUnwindSafe(self.db.handle(&own)).catch_unwind().await;
            handled.map_err(|_| {
                SinkFailure::refused(CAUSE_PANICKED, "the event handler panicked")
            })??;
        }
        // The cursors must move after the event handler has finished. At least one statement
        // follows, which fails if the handler has ignored an error of PostgreSQL. Without such a
        // statement, the commit would roll back and report no error.
        self.move_to_events(&locked.cursors, events).await?;
        let mut redone: Vec<_> = events.iter().map(|(event, _)| event.sequence).collect();
        redone.retain(|sequence| locked.skipped.contains(sequence));
        if !redone.is_empty() {
            let deleted = self.db.delete_skipped(&redone).await?;
            assert_eq!(
                deleted,
                redone.len() as u64,
                "records of skipped events must not change while their partition is locked"
            );
        }
        Ok(AppliedCounts { applied: own.len(), repeated: delivered - own.len() })
    }

    async fn skip(&mut self, event: &Event, cause: &str) -> Result<AppliedCounts, SinkFailure> {
        let events = &[(*event, &Texts::default())];
        let locked = self.lock_partitions_of(events).await?;
        if locked.is_applied(event) {
            return Ok(AppliedCounts { applied: 0, repeated: 1 });
        }
        self.db.record_skipped(event.sequence, event.id, cause, StoredRow::Replace).await?;
        self.move_to_events(&locked.cursors, events).await?;
        Ok(AppliedCounts::default())
    }

    async fn advance(&mut self, advance: &CursorAdvance) -> Result<(), SinkFailure> {
        let CursorAdvance { after, through, .. } = advance;
        if let Some(cluster) = advance.new_group_of {
            self.start_group(cluster, through).await?;
        } else {
            // Only the cursors that lag are locked, so an idle member delays no other. If rows are
            // missing, the check that follows the failure finds the cause.
            let progress = PartitionProgress::from_rows(&self.db.cursors().await?);
            let stored = progress.ok_or(SinkFailure::CursorWentBack)?.done_through;
            let lagging = partitions(|partition| stored[partition] < through[partition]);
            let locked = self.lock(&lagging, after).await?;
            self.move_cursors(&greatest(&stored, &locked), through).await?;
        }
        for letter in &advance.dead_letters {
            let id = letter.event.map_or(ReservationId(0), |event| event.id);
            let cause = "a dead letter of another consumer";
            self.db.record_skipped(letter.sequence, id, cause, StoredRow::Keep).await?;
        }
        for (from, to) in &advance.gaps {
            self.db.record_gap(*from, *to).await?;
        }
        Ok(())
    }

    async fn start_group(
        &mut self,
        cluster: ClusterId,
        after: &Cursors,
    ) -> Result<(), SinkFailure> {
        let TransactionContext { group, shard, .. } = self.context;
        if shard != Shard::WHOLE {
            // Of two shards that start in one database, the second waits here, and then fails.
            self.db.record_group(SHARD_ROW, shard.to_row(), StoredRow::Keep).await?;
        }
        stored_cluster(self.db, group, shard).await?;
        self.db.record_group(group, cluster, StoredRow::Replace).await?;
        self.db.create_cursors(after).await
    }

    /// Locks the partitions of these events, and reads their cursors and skipped events.
    async fn lock_partitions_of(
        &mut self,
        events: &[(Event, &Texts)],
    ) -> Result<LockedCursors, SinkFailure> {
        let mask = events.iter().fold(0_u64, |mask, (event, _)| mask | 1 << partition_index(event));
        let wanted = partitions(|partition| mask & (1 << partition) != 0);
        let cursors = self.lock(&wanted, self.context.acknowledged).await?;
        let sequences = || events.iter().map(|(event, _)| event.sequence);
        let from = sequences().min().unwrap_or(0);
        let to = sequences().max().unwrap_or(0);
        let skipped = self.db.skipped(from, to).await?.into_iter().collect();
        Ok(LockedCursors { cursors, skipped })
    }

    /// Locks partitions, whose cursors must have reached `least`. The other cursors are 0.
    async fn lock(
        &mut self,
        partitions: &[usize],
        least: &Cursors,
    ) -> Result<Cursors, SinkFailure> {
        let mut cursors = [0; PARTITIONS as usize];
        if partitions.is_empty() {
            return Ok(cursors);
        }
        let rows = self.db.lock_cursors(partitions).await?;
        if rows.len() != partitions.len() {
            return Err(SinkFailure::cursors_deleted(self.context.group));
        }
        for (partition, _, done_through) in rows {
            if done_through < least[partition] {
                return Err(SinkFailure::CursorWentBack);
            }
            cursors[partition] = done_through;
        }
        Ok(cursors)
    }

    async fn move_to_events(
        &mut self,
        stored: &Cursors,
        events: &[(Event, &Texts)],
    ) -> Result<(), SinkFailure> {
        let mut through = *stored;
        TransactionJob::Apply(events).raise(&mut through);
        self.move_cursors(stored, &through).await
    }

    /// Moves the cursors that are lower than `through`. They must be locked.
    async fn move_cursors(
        &mut self,
        stored: &Cursors,
        through: &Cursors,
    ) -> Result<(), SinkFailure> {
        let mut moves: Vec<_> = through.iter().copied().enumerate().collect();
        moves.retain(|(partition, sequence)| stored[*partition] < *sequence);
        if !moves.is_empty() {
            let moved = self.db.move_cursors(&moves).await?;
            assert_eq!(moved, moves.len() as u64, "every locked cursor must move forward");
        }
        Ok(())
    }
}

fn partitions(is_wanted: impl Fn(usize) -> bool) -> Vec<usize> {
    (0..PARTITIONS as usize).filter(|partition| is_wanted(*partition)).collect()
}

/// Panics if the events of a partition are not in order. With events out of order, the cursor could
/// move beyond an event that was not applied.
fn assert_in_order(events: &[(Event, &Texts)]) {
    let mut last = [0; PARTITIONS as usize];
    for (event, _) in events {
        let last = &mut last[partition_index(event)];
        assert!(
            event.sequence > *last,
            "event {} came after event {last} of the same partition",
            event.sequence
        );
        *last = event.sequence;
    }
}
