//! Notices with which a running sink reports its progress and its retries.

use sluice_client::{ConsumeError, Event};

/// One thing that happened in a running sink.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SinkNotice {
    /// The sink connected to the database and prepared the session.
    Connected,
    /// A batch was committed.
    Committed {
        /// Events that were applied.
        applied: usize,
        /// Events that were delivered again and skipped, because they had been applied before.
        repeated: usize,
    },
    /// The connection to the database was lost, or a statement failed with a transient error. The
    /// sink retries on another connection.
    ConnectionLost {
        /// The error message.
        reason: String,
    },
    /// The Sluice consumer reported a problem: the servers do not answer, partitions were
    /// reassigned, or an event arrived damaged. The consumer recovers without help.
    ConsumerError(ConsumeError),
    /// The handler refused an event. The event is delivered again after the delay in the settings
    /// of the group. Until then, only later events of the same partition wait.
    EventRefused {
        /// The refused event, or its [stand-in](sluice_client::Event::stand_in).
        event: Event,
        /// The code that is stored with a dead letter: a SQLSTATE in base 36, an error number of
        /// MySQL, or the handler's own code.
        cause: u32,
        /// The error message.
        reason: String,
    },
    /// An event has become a dead letter of the group, because its last allowed delivery failed.
    Parked {
        /// The event that became a dead letter.
        event: Event,
        /// The number of failed deliveries.
        attempts: u64,
    },
    /// The group has acknowledged events that this database has not stored. The sink skips them,
    /// because `accept_skipped` was set, and records the range in
    /// `sluice_gaps`.
    Skipped {
        /// The first skipped sequence.
        from: u64,
        /// The last sequence that may have been skipped.
        to: u64,
    },
    /// The servers had deleted events before the group received them. The sink records the gap in
    /// `sluice_gaps`.
    Gap {
        /// The first sequence that may be missing.
        from: u64,
        /// The last sequence that is missing.
        to: u64,
    },
    /// The sink continues, but the operator should change a setting of the database.
    Warning {
        /// What is wrong, and what to do.
        message: String,
    },
    /// Somebody has deleted orders from the table. The sink continues. Only the commands
    /// `postgres-sink` and `mysql-sink` look for this.
    Lost {
        /// What has happened, and how to repair it.
        message: String,
    },
}

/// Totals over all notices of a sink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SinkCounts {
    /// Events that were applied.
    pub events: u64,
    /// Committed transactions.
    pub batches: u64,
    /// Events that were delivered again and skipped, because they had been applied before.
    pub repeated: u64,
    /// Connections to the database that were opened.
    pub connections: u64,
    /// Connections that were lost, and transient errors of the database.
    pub connection_losses: u64,
    /// Problems that the Sluice consumer reported.
    pub consumer_errors: u64,
    /// Deliveries that the handler refused.
    pub refused_deliveries: u64,
    /// Events that became dead letters.
    pub parked: u64,
    /// Gaps in the events, and skipped ranges.
    pub gaps: u64,
}

impl SinkCounts {
    /// Counts one notice.
    pub fn add(&mut self, notice: &SinkNotice) {
        match notice {
            SinkNotice::Connected => self.connections += 1,
            SinkNotice::Committed { applied, repeated } => {
                self.events += *applied as u64;
                self.repeated += *repeated as u64;
                self.batches += 1;
            }
            SinkNotice::ConnectionLost { .. } => self.connection_losses += 1,
            SinkNotice::ConsumerError(_) => self.consumer_errors += 1,
            SinkNotice::EventRefused { .. } => self.refused_deliveries += 1,
            SinkNotice::Parked { .. } => self.parked += 1,
            SinkNotice::Gap { .. } | SinkNotice::Skipped { .. } => self.gaps += 1,
            SinkNotice::Warning { .. } | SinkNotice::Lost { .. } => {}
        }
    }
}
