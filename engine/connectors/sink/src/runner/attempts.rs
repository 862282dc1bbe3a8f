//! The part of the sink's main loop that uses the database: it connects, checks the tables, runs
//! transactions, and reacts to their failures.

use std::time::Duration;

use sluice_client::consume::Positions;
use tokio::time::{Instant, sleep};

use super::SinkRunner;
use crate::consistency::{CHECK_INTERVAL, ConsistencyCheck};
use crate::cursors::{Cursors, greatest};
use crate::error::SinkError;
use crate::failure::{EventRefusal, SinkFailure, within};
use crate::notice::SinkNotice;
use crate::settings::SinkSettings;
use crate::transaction::{
    AppliedCounts, CursorAdvance, TransactionContext, TransactionJob, run_transaction,
};

impl SinkRunner<'_> {
    /// Tries a job once, on a connection whose check has passed. Returns whether the job was
    /// committed or refused, or `None` after a failure that allows another attempt.
    pub(super) async fn attempt(
        &mut self,
        job: TransactionJob<'_>,
    ) -> Result<Option<Result<AppliedCounts, EventRefusal>>, SinkError> {
        if !self.is_checked {
            self.ensure_ready().await?;
        }
        match self.commit(job, self.sink.transaction_timeout).await {
            Ok(counts) => {
                self.backoff.reset();
                Ok(Some(Ok(counts)))
            }
            Err(SinkFailure::Event(refusal)) => Ok(Some(Err(refusal))),
            Err(failure) => self.handle_failure(failure).await.map(|()| None),
        }
    }

    /// Ensures that a connection exists, and that the database has stored everything that the group
    /// has acknowledged. Retries after transient errors.
    pub(super) async fn ensure_ready(&mut self) -> Result<(), SinkError> {
        let mut is_new = false;
        loop {
            is_new |= !self.is_connected;
            match self.connect_and_check().await {
                Ok(()) => break,
                Err(failure) => self.handle_failure(failure).await?,
            }
        }
        if is_new {
            self.notify(&SinkNotice::Connected);
        }
        Ok(())
    }

    /// Searches for events that another consumer has acknowledged, also in the partitions of other
    /// members, and for events that the database has lost.
    ///
    /// If the epoch has not changed, the check covers only the events up to the cursors of the
    /// previous check. The other members have had time to store these positions, so
    /// the check normally does not have to read any events.
    pub(super) async fn check_periodically(
        &mut self,
        epoch: u64,
        positions: Option<Positions>,
    ) -> Result<(), SinkError> {
        let upto = self.cluster_cursors.filter(|_| epoch == self.checked_epoch);
        let mut result = self.store_positions(positions, self.sink.transaction_timeout).await;
        if result.is_ok() && self.is_checked {
            result = self.check(upto.as_ref()).await;
        }
        if result.is_ok() && self.is_checked {
            result = self.check_newest_orders().await;
        }
        if let Err(failure) = result {
            self.handle_failure(failure).await?;
        }
        // An idle sink must notice a failover too.
        if !self.is_checked {
            self.ensure_ready().await?;
        }
        self.checked_epoch = epoch;
        self.last_check = Instant::now();
        Ok(())
    }

    /// Moves the cursors in the database forward to the consumer's positions. A position also
    /// advances while its partition has no events, and no transaction stores that. Later checks
    /// then do not have to read the stream up to these positions.
    pub(super) async fn store_positions(
        &mut self,
        positions: Option<Positions>,
        time_limit: Duration,
    ) -> Result<(), SinkFailure> {
        // The cursors must not move until the connection and the new epoch are checked, and all
        // gaps are recorded. Otherwise they could move beyond missing events, which no later check
        // would find.
        let checked = self.is_checked.then_some((self.checked_epoch, self.recorded_gaps));
        let positions =
            positions.filter(|positions| Some((positions.epoch, positions.gaps)) == checked);
        let Some(positions) = positions else { return Ok(()) };
        let advance = CursorAdvance::new(self.acknowledged, positions.partitions);
        self.commit(TransactionJob::Advance(&advance), time_limit).await.map(drop)
    }

    /// Runs a job on the open connection.
    async fn commit(
        &mut self,
        job: TransactionJob<'_>,
        time_limit: Duration,
    ) -> Result<AppliedCounts, SinkFailure> {
        let context = TransactionContext {
            shard: self.sink.shard,
            group: self.sink.consumer.group_name(),
            acknowledged: &self.acknowledged,
            recent_gaps: &self.recent_gaps,
            found_through: self.found_through,
        };
        let counts = within(time_limit, run_transaction(self.db, context, job)).await?;
        let before = self.acknowledged;
        job.raise(&mut self.acknowledged);
        if let TransactionJob::Gap(from, to) = job {
            self.recent_gaps.push((from, to));
        } else if self.acknowledged != before {
            self.recent_gaps.clear();
        }
        Ok(counts)
    }

    async fn connect_and_check(&mut self) -> Result<(), SinkFailure> {
        if !self.is_connected {
            self.db.connect(self.counts.connections > 0).await?;
            let warning = within(self.sink.transaction_timeout, self.db.prepare()).await?;
            if let Some(message) = warning.clone()
                && warning != self.warning
            {
                self.notify(&SinkNotice::Warning { message });
            }
            self.is_connected = true;
            self.warning = warning;
        }
        self.check(None).await
    }

    /// Checks on the open connection that this database has stored all events that the group has
    /// acknowledged, see [`ConsistencyCheck::run`].
    async fn check(&mut self, upto: Option<&Cursors>) -> Result<(), SinkFailure> {
        self.is_checked = false;
        let SinkSettings { consumer, shard, transaction_timeout, accepts_skipped, .. } = &self.sink;
        let time_limit = *transaction_timeout;
        let check = ConsistencyCheck {
            sluice: consumer.client(),
            shard: *shard,
            group: consumer.group_name(),
            acknowledged: &self.acknowledged,
            statement_timeout: time_limit,
            accepts_skipped: *accepts_skipped,
            new_group: (!self.has_joined).then_some(consumer),
        };
        let report = check.run(self.db, upto).await?;
        if let Some(advance) = &report.advance {
            self.commit(TransactionJob::Advance(advance), time_limit).await?;
        }
        if let Some(checked) = upto.or(report.cluster_cursors.as_ref()) {
            self.acknowledged = greatest(&self.acknowledged, checked);
        }
        self.cluster_cursors = report.cluster_cursors;
        self.found_through = report.found_through.unwrap_or(u64::MAX);
        self.is_checked = true;
        for (from, to) in report.gaps {
            self.notify(&SinkNotice::Gap { from, to });
        }
        if let Some((from, to)) = report.skipped {
            self.notify(&SinkNotice::Skipped { from, to });
        }
        if let Some(sequence) = report.begins_after {
            let message = format!(
                "this database is new to the group, so it lacks the events up to {sequence}. The \
                 sink continues after them, because it may accept a gap"
            );
            self.notify(&SinkNotice::Warning { message });
        }
        Ok(())
    }

    /// Handles a failure: waits before the next attempt, or returns the error if a retry is
    /// pointless.
    pub(super) async fn handle_failure(&mut self, failure: SinkFailure) -> Result<(), SinkError> {
        self.is_checked = false;
        match failure {
            SinkFailure::Transient(reason) => {
                self.db.disconnect();
                self.is_connected = false;
                self.notify(&SinkNotice::ConnectionLost { reason });
            }
            SinkFailure::CursorWentBack => {}
            SinkFailure::SluiceUnavailable(error) => {
                self.notify(&SinkNotice::ConsumerError(error));
                sleep(self.backoff.next_pause().min(CHECK_INTERVAL)).await;
                return Ok(());
            }
            SinkFailure::Fatal(error) => return Err(error),
            SinkFailure::Event(EventRefusal { cause, reason }) => {
                return Err(SinkError::Refused { cause, reason });
            }
        }
        sleep(self.backoff.next_pause()).await;
        Ok(())
    }
}
