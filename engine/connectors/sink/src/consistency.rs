//! Checks that this database has stored every event that its group has acknowledged.
//!
//! All members of a group share its cursors. So the group can acknowledge events that this database
//! has never stored, and these are not delivered again. There are three possible causes: another
//! consumer uses the same group; the database was restored from a backup, or replaced by a standby
//! that lagged; or an operator has moved the group forward.
//!
//! The check compares the group's cursors in the cluster with those in the database, and reads the
//! events in between. It fails if one of these events should be in the database: the group's filter
//! of kinds and products lets the event pass, it belongs to this shard, and it is no dead letter.
//!
//! The cursors in the cluster are read before those in the database. The sink acknowledges only
//! committed events. So if an event is acknowledged and not in the database, another consumer has
//! acknowledged it. The check runs before events of a new epoch are processed ([`crate::runner`]).
//! Processing them could move the database's cursor beyond the missing events, and a later check
//! would not find the missing events.
//!
//! The cluster learns of acknowledgements with a delay. So the check also covers the events that
//! this member has committed, whether the cluster knows of them or not.

use std::collections::HashMap;
use std::pin::pin;
use std::time::Duration;

use sluice_client::view::DeadLetter;
use sluice_client::{
    Client as Sluice, ClusterId, ConsumeError, ConsumerBuilder, Event, Group, GroupSettings,
    RestoreStatus, Start, Texts,
};

use crate::cursors::{Cursors, PartitionProgress, greatest, partition_index};
use crate::database::{SinkDatabase, StoredRow};
use crate::error::{SinkError, UnstoredEvents};
use crate::failure::{SinkFailure, within};
use crate::shard::{Shard, origin_row};
use crate::transaction::{CursorAdvance, stored_cluster};

/// The maximum number of missing events that an error lists. The search stops there, because there
/// may be millions.
const LISTED_MAX: usize = 20;

/// How long a request to read the stream waits for events. The acknowledged events exist, so the
/// answer normally arrives at once.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// How often the sink checks whether another consumer has acknowledged events of the group. A
/// catch-up recognises a running sink by these reads.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The result of a successful check.
#[derive(Debug, Default)]
pub(crate) struct ConsistencyReport {
    /// The greatest cursor of the database. `None` if it had none.
    pub(crate) found_through: Option<u64>,
    /// The cursors of the group in the cluster, or `None` if there is no group.
    pub(crate) cluster_cursors: Option<Cursors>,
    /// What the caller must commit before the check counts as passed.
    pub(crate) advance: Option<CursorAdvance>,
    /// Ranges of acknowledged events that retention has deleted. It is unknown whether this
    /// database has stored them, so they are recorded as gaps. Each range is the first and the last
    /// sequence.
    pub(crate) gaps: Vec<(u64, u64)>,
    /// The range of acknowledged events that this database has not stored and the operator has
    /// agreed to skip. It is recorded as a gap.
    pub(crate) skipped: Option<(u64, u64)>,
    /// The operator has agreed that a new database lacks the acknowledged events up to this one.
    pub(crate) begins_after: Option<u64>,
}

/// The parameters of a check.
pub(crate) struct ConsistencyCheck<'a> {
    pub(crate) sluice: &'a Sluice,
    pub(crate) shard: Shard,
    pub(crate) group: &'a str,
    /// What this member knows to be acknowledged.
    pub(crate) acknowledged: &'a Cursors,
    /// The timeout of one SQL statement.
    pub(crate) statement_timeout: Duration,
    /// Whether missing events are skipped. Otherwise they are an error.
    pub(crate) accepts_skipped: bool,
    /// The start and the settings of a new group. `None`: a missing group is not created.
    pub(crate) new_group: Option<&'a ConsumerBuilder>,
}

impl ConsistencyCheck<'_> {
    /// Runs the check. If the database does not know the group yet, the report says how to record
    /// the group there.
    ///
    /// `upto` contains the cursors that the cluster had at an earlier check. The check then covers
    /// only the events up to these cursors, and those of this member. With `None`, it covers all
    /// events that are acknowledged now.
    ///
    /// # Errors
    /// [`SinkFailure::Fatal`] if the database does not have what the group has acknowledged, or if
    /// it belongs to another cluster.
    pub(crate) async fn run(
        &self,
        db: &mut dyn SinkDatabase,
        upto: Option<&Cursors>,
    ) -> Result<ConsistencyReport, SinkFailure> {
        if self.new_group.is_some() {
            self.check_catch_up(db).await?;
        }
        let before = self.stored_progress(db).await?;
        let Some(group) = self.await_group(db, before.as_ref()).await? else {
            return self.without_group(before.as_ref());
        };
        let stored = before.as_ref().map_or(0, PartitionProgress::max_done_through);
        if stored > group.last {
            let last = group.last;
            let group = self.group.to_owned();
            return Err(SinkError::DatabaseAhead { group, stored, last }.into());
        }
        let Some(cluster_cursors) = self.sluice.partition_cursors(&group).await? else {
            return self.without_group(before.as_ref());
        };
        // Reads the cursors of the database again, now that the cursors of the cluster are known.
        // The sink commits an event before it acknowledges the event. So this read includes each
        // event that the sink had acknowledged when the cursors of the cluster were read.
        let mut report = match self.stored_progress(db).await? {
            None => self.start(&group, &cluster_cursors).await?,
            Some(progress) => {
                self.compare_cursors(db, &group, &progress, upto.unwrap_or(&cluster_cursors))
                    .await?
            }
        };
        report.found_through = before.map(|progress| progress.max_done_through());
        report.cluster_cursors = Some(cluster_cursors);
        Ok(report)
    }

    /// Fails if the cluster has yet to catch up from these tables. This does not read the cursors:
    /// the catch-up would take a sink that is restarted all the time for one of the lost cluster.
    async fn check_catch_up(&self, db: &mut dyn SinkDatabase) -> Result<(), SinkFailure> {
        let read = async {
            let mut transaction = db.begin().await?;
            let cluster = stored_cluster(&mut *transaction, self.group, self.shard).await?;
            transaction.rollback().await?;
            Ok(cluster)
        };
        let Some(stored) = within(self.statement_timeout, read).await? else { return Ok(()) };
        let Err(other_cluster) = self.check_cluster(stored) else { return Ok(()) };
        match self.sluice.restore_status().await {
            Ok(Some(status)) if status.is_lossless() && status.previous() == stored => {
                within(self.statement_timeout, self.adopt_tables(db, &status)).await
            }
            Ok(Some(status)) if !status.is_selling() => Err(other_cluster),
            _ => Ok(()),
        }
    }

    /// Gives the tables to a cluster that continues the old one without a loss. If they have later
    /// events, the old cluster was started again, and keeps them.
    async fn adopt_tables(
        &self,
        db: &mut dyn SinkDatabase,
        status: &RestoreStatus,
    ) -> Result<(), SinkFailure> {
        let cluster = self.sluice.cluster_id().expect("the cluster has answered");
        let partitions: Vec<_> = (0..self.acknowledged.len()).collect();
        let mut transaction = db.begin().await?;
        let rows = transaction.lock_cursors(&partitions).await?;
        let owner = stored_cluster(&mut *transaction, self.group, self.shard).await?;
        let last = PartitionProgress::from_rows(&rows).map_or(0, |it| it.max_done_through());
        if owner != Some(status.previous()) || last > status.last_known() {
            return transaction.rollback().await;
        }
        transaction.record_group(self.group, cluster, StoredRow::Replace).await?;
        let origin = origin_row(self.group);
        transaction.record_group(&origin, status.origin(), StoredRow::Replace).await?;
        transaction.commit().await
    }

    /// Reads the cursors of the database, or `None` if it does not know the group.
    async fn stored_progress(
        &self,
        db: &mut dyn SinkDatabase,
    ) -> Result<Option<PartitionProgress>, SinkFailure> {
        let read = async {
            // This fails if a pooler leads to a standby, on which lag would look like loss.
            let mut transaction = db.begin().await?;
            let rows = transaction.cursors().await?;
            let cluster = stored_cluster(&mut *transaction, self.group, self.shard).await?;
            transaction.rollback().await?;
            Ok((rows, cluster))
        };
        let (rows, cluster) = within(self.statement_timeout, read).await?;
        match (PartitionProgress::from_rows(&rows), cluster) {
            _ if rows.is_empty() => Ok(None),
            (Some(progress), Some(cluster)) => self.check_cluster(cluster).map(|()| Some(progress)),
            _ => Err(SinkFailure::cursors_deleted(self.group)),
        }
    }

    /// Returns an error if the stored events belong to another cluster, in which the same sequences
    /// mean other events.
    fn check_cluster(&self, stored: ClusterId) -> Result<(), SinkFailure> {
        match self.sluice.cluster_id() {
            Some(cluster) if cluster != stored => {
                let group = self.group.to_owned();
                Err(SinkError::OtherCluster { group, stored, cluster }.into())
            }
            _ => Ok(()),
        }
    }

    /// Returns the result for a group that was removed. The consumer reports this, unless the sink
    /// cannot finish its transaction because a cursor went back.
    fn without_group(
        &self,
        progress: Option<&PartitionProgress>,
    ) -> Result<ConsistencyReport, SinkFailure> {
        let done = progress.map(|progress| progress.done_through);
        if done.is_some_and(|done| greatest(&done, self.acknowledged) != done) {
            return Err(ConsumeError::UnknownGroup { name: self.group.to_owned() }.into());
        }
        Ok(ConsistencyReport::default())
    }

    /// Like [`Self::group`]. While the servers are silent, it keeps reading the database, so that a
    /// catch-up also sees the sink of a lost cluster.
    async fn await_group(
        &self,
        db: &mut dyn SinkDatabase,
        progress: Option<&PartitionProgress>,
    ) -> Result<Option<Group>, SinkFailure> {
        let mut group = pin!(self.group(progress));
        loop {
            if let Ok(result) = tokio::time::timeout(CHECK_INTERVAL, &mut group).await {
                return result;
            }
            self.stored_progress(db).await?;
        }
    }

    /// Returns the group. If the group is missing and `new_group` is set, creates it. The new group
    /// starts where this database stopped.
    async fn group(
        &self,
        progress: Option<&PartitionProgress>,
    ) -> Result<Option<Group>, SinkFailure> {
        let group = self.sluice.group(self.group).await?;
        let Some(new_group) = self.new_group else {
            return Ok(group);
        };
        if group.is_some() {
            return Ok(group);
        }
        let mut new_group = new_group.clone();
        if let Some(progress) = progress {
            new_group = new_group.start(Start::After(progress.min_done_through()));
        }
        match new_group.create_group().await {
            Ok(group) => Ok(Some(group)),
            // An operator has removed the group in the meantime.
            Err(ConsumeError::UnknownGroup { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Starts the group in this database at its present cursors. This is correct only if
    /// no consumer has acknowledged an event yet. Other sinks of this database cannot have
    /// acknowledged one, because a sink joins the group only after this record exists.
    async fn start(
        &self,
        group: &Group,
        cluster_cursors: &Cursors,
    ) -> Result<ConsistencyReport, SinkFailure> {
        // The group is unused if no member has ever joined it (epoch 0), or if no cursor has moved.
        let is_unused = group.epoch == 0 || cluster_cursors.iter().all(|cursor| *cursor == 0);
        if !is_unused && !self.accepts_skipped {
            let cursor = group.cursor;
            let group = self.group.to_owned();
            return Err(SinkError::GroupInUse { group, cursor }.into());
        }
        let cluster =
            self.sluice.cluster_id().expect("the client knows its cluster after the first answer");
        let advance = CursorAdvance {
            new_group_of: Some(cluster),
            dead_letters: self.dead_letters(group).await?.into_values().collect(),
            ..CursorAdvance::new(*cluster_cursors, *cluster_cursors)
        };
        let begins_after = (!is_unused).then_some(group.cursor);
        Ok(ConsistencyReport {
            advance: Some(advance),
            begins_after,
            ..ConsistencyReport::default()
        })
    }

    /// Compares the cursors in the cluster with those in the database. If they differ, searches for
    /// events that the database has not stored.
    async fn compare_cursors(
        &self,
        db: &mut dyn SinkDatabase,
        group: &Group,
        progress: &PartitionProgress,
        cluster_cursors: &Cursors,
    ) -> Result<ConsistencyReport, SinkFailure> {
        let cursor = cluster_cursors.iter().copied().min().unwrap_or(0);
        let began_after = progress.began_after();
        if cursor < began_after {
            let group = self.group.to_owned();
            return Err(SinkError::MovedBeforeStart { group, cursor, began_after }.into());
        }
        let through = greatest(cluster_cursors, self.acknowledged);
        let unchecked = PartitionRanges { after: progress.done_through, through };
        if unchecked.is_empty() {
            return Ok(ConsistencyReport::default());
        }
        let SearchResult { unstored, lists_all, gaps, dead_letters } =
            self.find_unstored(db, group, &unchecked).await?;
        let mut report = ConsistencyReport { gaps, ..ConsistencyReport::default() };
        if let Some(first) = unstored.first().copied() {
            let from = report.gaps.first().map_or(first, |(from, _)| first.min(*from));
            let to = unchecked.last();
            if !self.accepts_skipped {
                // The operator moves all partitions to `from - 1`. None of them may move forward.
                let from = from.min(cursor + 1);
                let unstored = UnstoredEvents { sequences: unstored, lists_all, from, to };
                let group = self.group.to_owned();
                return Err(SinkError::EventsNotStored { group, unstored }.into());
            }
            report =
                ConsistencyReport { skipped: Some((from, to)), ..ConsistencyReport::default() };
        }
        let gaps = report.gaps.iter().chain(&report.skipped).copied().collect();
        let advance = CursorAdvance::new(unchecked.after, unchecked.through);
        report.advance = Some(CursorAdvance { dead_letters, gaps, ..advance });
        Ok(report)
    }

    /// Searches for events that are acknowledged in the cluster and that this database has not
    /// stored.
    async fn find_unstored(
        &self,
        db: &mut dyn SinkDatabase,
        group: &Group,
        unchecked: &PartitionRanges,
    ) -> Result<SearchResult, SinkFailure> {
        let dead_letters = self.dead_letters(group).await?;
        let mut result = SearchResult { lists_all: true, ..SearchResult::default() };
        let mut tail = self.sluice.tail(Start::After(unchecked.first() - 1)).await?;
        while tail.last_sequence() < unchecked.last() {
            let read = tail.next(READ_TIMEOUT).await?;
            // If a sink of this group has already recorded the start of the gap, it will also
            // record the rest.
            if let Some((from, to)) = read.gap
                && !within(self.statement_timeout, has_gap(db, from)).await?
            {
                result.gaps.push((from, to.min(unchecked.last())));
            }
            for (event, _) in read
                .with_texts()
                .filter(|(event, _)| unchecked.contains(event) && receives(&group.settings, event))
                .filter(|(event, texts)| self.shard.takes(event, texts))
            {
                if let Some(dead_letter) = dead_letters.get(&event.sequence) {
                    result.dead_letters.push(*dead_letter);
                } else if result.unstored.len() < LISTED_MAX {
                    result.unstored.push(event.sequence);
                } else {
                    result.lists_all = false;
                    return Ok(result);
                }
            }
        }
        Ok(result)
    }

    async fn dead_letters(&self, group: &Group) -> Result<HashMap<u64, DeadLetter>, SinkFailure> {
        if group.dead_letters == 0 {
            return Ok(HashMap::new());
        }
        let dead_letters = self.sluice.dead_letters(self.group, 0).await?.unwrap_or_default();
        Ok(dead_letters
            .into_iter()
            .map(|dead_letter| (dead_letter.sequence, dead_letter))
            .collect())
    }
}

async fn has_gap(db: &mut dyn SinkDatabase, sequence: u64) -> Result<bool, SinkFailure> {
    let mut transaction = db.begin().await?;
    let has_gap = transaction.has_gap(sequence).await?;
    transaction.rollback().await.map(|()| has_gap)
}

/// The result of a search for events that the database has not stored.
#[derive(Debug, Default)]
struct SearchResult {
    /// The sequences of the first events that are missing in the database.
    unstored: Vec<u64>,
    /// Whether `unstored` contains all missing events.
    lists_all: bool,
    /// The first and the last sequence of each range that retention has deleted.
    gaps: Vec<(u64, u64)>,
    /// The dead letters among the events.
    dead_letters: Vec<DeadLetter>,
}

/// A range of sequences for each partition: the events between two cursors.
pub struct PartitionRanges {
    /// Each range starts after this sequence.
    pub after: Cursors,
    /// Each range ends with this sequence, and includes it.
    pub through: Cursors,
}

impl PartitionRanges {
    /// Returns the two cursors of each partition whose range is not empty.
    fn ranges(&self) -> impl Iterator<Item = (u64, u64)> {
        let ranges = self.after.iter().copied().zip(self.through);
        ranges.filter(|(after, through)| after < through)
    }

    pub fn is_empty(&self) -> bool {
        self.ranges().next().is_none()
    }

    /// Returns the smallest sequence of all ranges.
    pub fn first(&self) -> u64 {
        self.ranges().map(|(after, _)| after + 1).min().unwrap_or(1)
    }

    /// Returns the largest sequence of all ranges.
    pub fn last(&self) -> u64 {
        self.ranges().map(|(_, through)| through).max().unwrap_or(0)
    }

    /// Returns whether the event is in the range of its partition.
    pub fn contains(&self, event: &Event) -> bool {
        let partition = partition_index(event);
        self.after[partition] < event.sequence && event.sequence <= self.through[partition]
    }

    /// Returns the sequence of the first event in these ranges that `counts`, or of the first one
    /// that retention has deleted. The servers must have all events up to the end of the ranges.
    pub async fn find(
        &self,
        sluice: &Sluice,
        counts: impl Fn(&Event, &Texts) -> bool,
    ) -> Result<Option<u64>, sluice_client::Error> {
        if self.is_empty() {
            return Ok(None);
        }
        let mut tail = sluice.tail(Start::After(self.first() - 1)).await?;
        while tail.last_sequence() < self.last() {
            let read = tail.next(READ_TIMEOUT).await?;
            if let Some((from, _)) = read.gap {
                return Ok(Some(from));
            }
            if let Some((event, _)) = read
                .with_texts()
                .find(|(event, texts)| self.contains(event) && counts(event, texts))
            {
                return Ok(Some(event.sequence));
            }
        }
        Ok(None)
    }
}

/// Returns whether a group with these settings selects the true kind of the event, and its product.
pub fn receives(settings: &GroupSettings, event: &Event) -> bool {
    let products = &settings.products;
    settings.selected_kinds() & event.kind.bit() != 0
        && (products.contains(&event.product) || products.iter().all(|product| product.0 == 0))
}
