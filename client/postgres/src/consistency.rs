//! Checks that this database has stored every event that its group has acknowledged.
//!
//! All members of a group share its cursors. So the group can acknowledge events that this database
//! has never stored, and these are not delivered again. There are three possible causes: another
//! consumer uses the same group; the database was replaced or restored from a backup; or an
//! operator has moved the group forward.
//!
//! The check compares the group's cursors in the cluster with those in the database, and reads the
//! events in between. It fails if one of these events should be in the database: the group's filter
//! of kinds and products lets the event pass, and the event is not a dead letter.
//!
//! The cursors in the cluster are read before those in the database. The sink acknowledges only
//! committed events. So if an event is acknowledged and not in the database, another consumer has
//! acknowledged it. The check runs before events of a new epoch are processed ([`crate::runner`]).
//! Processing them could move the database's cursor beyond the missing events, and a later check
//! would not find the missing events.
//!
//! Deliberately not here: how events are processed ([`crate::transaction`]).

use std::collections::HashMap;
use std::future::Future;
use std::time::Duration;

use sluice_client::view::DeadLetter;
use sluice_client::{
    Client as Sluice, ConsumeError, ConsumerBuilder, EventView, Group, GroupSettings, Start,
    TailBatch,
};
use sluice_protocol::event::PARTITIONS;
use tokio::time::timeout;
use tokio_postgres::Client;

use crate::error::{PostgresSinkError, UnstoredEvents};
use crate::tables::{PartitionProgress, SinkTables};
use crate::transaction::partition_index;
use crate::values::{Uuid, bigint};

/// The maximum number of missing events that an error lists. The search stops there, because there
/// may be millions.
const LISTED_MAX: usize = 20;

/// How long a request to read the stream waits for events. The acknowledged events exist, so the
/// answer normally arrives at once.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Why the check failed.
#[derive(Debug)]
pub(crate) enum ConsistencyError {
    /// A statement failed.
    Postgres(tokio_postgres::Error),
    /// A request to the servers failed.
    Sluice(ConsumeError),
    /// PostgreSQL did not answer within the timeout.
    TimedOut,
    /// The database does not have what the group has acknowledged, or it belongs to another
    /// cluster.
    Inconsistent(PostgresSinkError),
}

impl From<tokio_postgres::Error> for ConsistencyError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Postgres(error)
    }
}

impl From<sluice_client::Error> for ConsistencyError {
    fn from(error: sluice_client::Error) -> Self {
        Self::Sluice(error.into())
    }
}

impl From<PostgresSinkError> for ConsistencyError {
    fn from(error: PostgresSinkError) -> Self {
        Self::Inconsistent(error)
    }
}

/// The cursors of a group in the cluster, one for each partition.
pub(crate) type Cursors = [u64; PARTITIONS as usize];

/// The result of a successful check.
#[derive(Debug, Default)]
pub(crate) struct ConsistencyReport {
    /// The cursors of the group in the cluster, or `None` if there is no group.
    pub(crate) acknowledged: Option<Cursors>,
    /// Ranges of acknowledged events that retention has deleted. It is unknown whether this
    /// database has stored them, so they are recorded as gaps. Each range is the first and the last
    /// sequence.
    pub(crate) gaps: Vec<(u64, u64)>,
    /// The range of acknowledged events that this database has not stored and the operator has
    /// agreed to skip. It is recorded as a gap.
    pub(crate) skipped: Option<(u64, u64)>,
}

/// The parameters of a check.
pub(crate) struct ConsistencyCheck<'a> {
    pub(crate) sluice: &'a Sluice,
    pub(crate) db: &'a Client,
    pub(crate) tables: &'a SinkTables,
    pub(crate) group: &'a str,
    /// The timeout of one SQL statement.
    pub(crate) statement_timeout: Duration,
    /// Whether missing events are skipped. Otherwise they are an error.
    pub(crate) accepts_skipped: bool,
    /// The start and the settings of a new group. `None`: a missing group is not created.
    pub(crate) new_group: Option<&'a ConsumerBuilder>,
}

impl ConsistencyCheck<'_> {
    /// Runs the check. If the database does not know the group yet, the check records the group
    /// there.
    ///
    /// `upto` contains the cursors that the cluster had at an earlier check. The check then covers
    /// only the events up to these cursors. With `None`, it covers all events that are acknowledged
    /// now.
    ///
    /// # Errors
    /// [`ConsistencyError`].
    pub(crate) async fn run(
        &self,
        upto: Option<&Cursors>,
    ) -> Result<ConsistencyReport, ConsistencyError> {
        let progress = self.stored_progress().await?;
        self.check_cluster(progress.is_some()).await?;
        let Some(group) = self.group(progress.as_ref()).await? else {
            return Ok(ConsistencyReport::default());
        };
        let stored = progress.as_ref().map_or(0, PartitionProgress::max_done_through);
        if stored > group.last {
            let (group, last) = (self.group.to_owned(), group.last);
            return Err(PostgresSinkError::DatabaseAhead { group, stored, last }.into());
        }
        let Some(cluster_cursors) = self.sluice.partition_cursors(&group).await? else {
            return Ok(ConsistencyReport::default());
        };
        let mut report = match progress {
            None => self.record_start(&group, &cluster_cursors).await?,
            Some(progress) => {
                self.compare_cursors(&group, &progress, upto.unwrap_or(&cluster_cursors)).await?
            }
        };
        report.acknowledged = Some(cluster_cursors);
        Ok(report)
    }

    /// Reads the cursors of the database, or `None` if it does not know the group.
    async fn stored_progress(&self) -> Result<Option<PartitionProgress>, ConsistencyError> {
        let progress =
            self.with_timeout(self.tables.partition_progress(self.db, self.group)).await?;
        progress.ok_or_else(|| self.cursors_deleted())
    }

    fn cursors_deleted(&self) -> ConsistencyError {
        PostgresSinkError::CursorsDeleted { group: self.group.to_owned() }.into()
    }

    /// Returns an error if the stored events belong to another cluster, in which the same sequences
    /// mean other events.
    async fn check_cluster(&self, knows_group: bool) -> Result<(), ConsistencyError> {
        if !knows_group {
            return Ok(());
        }
        let stored_cluster = self.with_timeout(self.tables.cluster(self.db, self.group)).await?;
        let stored_cluster = stored_cluster.ok_or_else(|| self.cursors_deleted())?;
        match self.sluice.cluster_id() {
            Some(cluster) if cluster != stored_cluster => {
                let group = self.group.to_owned();
                Err(PostgresSinkError::OtherCluster { group, stored: stored_cluster, cluster }
                    .into())
            }
            _ => Ok(()),
        }
    }

    /// Returns the group. If the group is missing and `new_group` is set, creates it. The new group
    /// starts where this database stopped.
    async fn group(
        &self,
        progress: Option<&PartitionProgress>,
    ) -> Result<Option<Group>, ConsistencyError> {
        let group = self.sluice.group(self.group).await?;
        let Some(new_group) = self.new_group.filter(|_| group.is_none()) else {
            return Ok(group);
        };
        let mut new_group = new_group.clone();
        if let Some(progress) = progress {
            new_group = new_group.start(Start::After(progress.min_done_through()));
        }
        match new_group.create_group().await {
            Ok(group) => Ok(Some(group)),
            // An operator has removed the group in the meantime.
            Err(ConsumeError::UnknownGroup { .. }) => Ok(None),
            Err(error) => Err(ConsistencyError::Sluice(error)),
        }
    }

    /// Records the group in this database, starting at its present cursors. This is correct only if
    /// no consumer has acknowledged an event yet. Other sinks of this database cannot have
    /// acknowledged one, because a sink joins the group only after this record exists.
    async fn record_start(
        &self,
        group: &Group,
        cluster_cursors: &Cursors,
    ) -> Result<ConsistencyReport, ConsistencyError> {
        // The group is unused if no member has ever joined it (epoch 0), or if no cursor has moved.
        let is_unused = group.epoch == 0 || cluster_cursors.iter().all(|cursor| *cursor == 0);
        if !is_unused && !self.accepts_skipped {
            let (group, cursor) = (self.group.to_owned(), group.cursor);
            return Err(PostgresSinkError::GroupInUse { group, cursor }.into());
        }
        // An operator may redrive the existing dead letters later. They are before the cursors, so
        // the sink applies them only if they are recorded as skipped.
        for dead_letter in self.dead_letters(group).await?.values() {
            self.record_dead_letter(dead_letter).await?;
        }
        let cluster =
            self.sluice.cluster_id().expect("the client knows its cluster after the first answer");
        self.with_timeout(self.tables.record_group(self.db, self.group, cluster, cluster_cursors))
            .await?;
        Ok(ConsistencyReport::default())
    }

    /// Compares the cursors in the cluster with those in the database. If they differ, searches for
    /// events that the database has not stored.
    async fn compare_cursors(
        &self,
        group: &Group,
        progress: &PartitionProgress,
        acknowledged: &Cursors,
    ) -> Result<ConsistencyReport, ConsistencyError> {
        let cursor = acknowledged.iter().copied().min().unwrap_or(0);
        let began_after = progress.began_after();
        if cursor < began_after {
            let group = self.group.to_owned();
            return Err(PostgresSinkError::MovedBeforeStart { group, cursor, began_after }.into());
        }
        // Reads the cursors of the database again, now that the cursors of the cluster are known.
        // The sink commits an event before it acknowledges the event. So this read includes each
        // event that the sink had acknowledged when the cursors of the cluster were read.
        let done =
            self.stored_progress().await?.ok_or_else(|| self.cursors_deleted())?.done_through;
        let unchecked = PartitionRanges { after: done, through: *acknowledged };
        if unchecked.is_empty() {
            return Ok(ConsistencyReport::default());
        }
        let SearchResult { unstored, lists_all, gaps } =
            self.find_unstored(group, &unchecked).await?;
        let mut report = ConsistencyReport { gaps, ..ConsistencyReport::default() };
        if let Some(first) = unstored.first().copied() {
            let from = report.gaps.first().map_or(first, |(from, _)| first.min(*from));
            let to = unchecked.last();
            if !self.accepts_skipped {
                let unstored = UnstoredEvents { sequences: unstored, lists_all, from, to };
                return Err(PostgresSinkError::EventsNotStored {
                    group: self.group.to_owned(),
                    unstored,
                }
                .into());
            }
            report =
                ConsistencyReport { skipped: Some((from, to)), ..ConsistencyReport::default() };
        }
        for (from, to) in report.gaps.iter().chain(&report.skipped) {
            self.with_timeout(self.tables.record_gap(self.db, self.group, *from, *to)).await?;
        }
        self.with_timeout(self.tables.advance_cursors(self.db, self.group, acknowledged)).await?;
        Ok(report)
    }

    /// Searches for events that are acknowledged in the cluster and that this database has not
    /// stored.
    async fn find_unstored(
        &self,
        group: &Group,
        unchecked: &PartitionRanges,
    ) -> Result<SearchResult, ConsistencyError> {
        let dead_letters = self.dead_letters(group).await?;
        let mut result = SearchResult { lists_all: true, ..SearchResult::default() };
        let mut tail = self.sluice.tail(Start::After(unchecked.first() - 1)).await?;
        while tail.last_sequence() < unchecked.last() {
            let events = match tail.next(READ_TIMEOUT).await? {
                TailBatch::Events(events) => events,
                TailBatch::Gap { from, to } => {
                    // If a sink of this group has already recorded the start of the gap, it will
                    // also record the rest.
                    if !self.with_timeout(self.tables.has_gap(self.db, self.group, from)).await? {
                        result.gaps.push((from, to.min(unchecked.last())));
                    }
                    continue;
                }
            };
            for event in events
                .iter()
                .filter(|event| unchecked.contains(event) && receives(&group.settings, event))
            {
                if let Some(dead_letter) = dead_letters.get(&event.sequence) {
                    self.record_dead_letter(dead_letter).await?;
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

    async fn dead_letters(
        &self,
        group: &Group,
    ) -> Result<HashMap<u64, DeadLetter>, ConsistencyError> {
        if group.dead_letters == 0 {
            return Ok(HashMap::new());
        }
        let dead_letters = self.sluice.dead_letters(self.group, 0).await?.unwrap_or_default();
        Ok(dead_letters
            .into_iter()
            .map(|dead_letter| (dead_letter.sequence, dead_letter))
            .collect())
    }

    /// Records a dead letter that another consumer has caused. Its event has not taken effect in
    /// this database, and an operator may redrive it.
    async fn record_dead_letter(&self, dead_letter: &DeadLetter) -> Result<(), ConsistencyError> {
        let id = Uuid(dead_letter.event.map_or(0, |event| event.id.0));
        let statement =
            self.tables.record_dead_letter(self.db, self.group, bigint(dead_letter.sequence), id);
        self.with_timeout(statement).await
    }

    /// Executes a statement with the timeout.
    async fn with_timeout<T>(
        &self,
        statement: impl Future<Output = Result<T, tokio_postgres::Error>>,
    ) -> Result<T, ConsistencyError> {
        Ok(timeout(self.statement_timeout, statement)
            .await
            .map_err(|_| ConsistencyError::TimedOut)??)
    }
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
}

/// A range of sequences for each partition: the events between two cursors.
pub(crate) struct PartitionRanges {
    /// Each range starts after this sequence.
    pub(crate) after: Cursors,
    /// Each range ends with this sequence, and includes it.
    pub(crate) through: Cursors,
}

impl PartitionRanges {
    /// Returns the two cursors of each partition whose range is not empty.
    fn ranges(&self) -> impl Iterator<Item = (u64, u64)> {
        let ranges = self.after.iter().copied().zip(self.through);
        ranges.filter(|(after, through)| after < through)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ranges().next().is_none()
    }

    /// Returns the smallest sequence of all ranges.
    pub(crate) fn first(&self) -> u64 {
        self.ranges().map(|(after, _)| after + 1).min().unwrap_or(1)
    }

    /// Returns the largest sequence of all ranges.
    pub(crate) fn last(&self) -> u64 {
        self.ranges().map(|(_, through)| through).max().unwrap_or(0)
    }

    /// Returns whether the event is in the range of its partition.
    pub(crate) fn contains(&self, event: &EventView) -> bool {
        let partition = partition_index(event);
        self.after[partition] < event.sequence && event.sequence <= self.through[partition]
    }
}

/// Returns whether a group with these settings receives the event.
fn receives(settings: &GroupSettings, event: &EventView) -> bool {
    let products = &settings.products;
    (settings.kinds == 0 || settings.kinds & event.kind.bit() != 0)
        && (products.contains(&event.product) || products.iter().all(|product| product.0 == 0))
}
