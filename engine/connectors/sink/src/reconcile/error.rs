//! The errors with which a comparison of a stock statement with the table of orders, or a repair of
//! the table, can end.

use std::time::Duration;

use sluice_client::ClusterId;
use sluice_client::statement::StatementIntegrityError;
use thiserror::Error;

use crate::shard::Shard;

/// Why a comparison or a repair has failed, with any kind of database.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ComparisonError {
    /// The sink has not yet processed all events up to the sequence of the stock statement.
    #[error(
        "the sink is at sequence {sink_sequence}, and did not reach {sequence} within {timeout:?}: check that \
        it is running, then wait longer or compare as of an earlier sequence"
    )]
    SinkBehind {
        /// The sequence of the stock statement.
        sequence: u64,
        /// The sequence up to which the sink has processed all events.
        sink_sequence: u64,
        /// How long the caller has waited for the sink.
        timeout: Duration,
    },
    /// The table is on a standby or a logical replica that lacks events of the stock statement.
    #[error(
        "nothing was compared: the database is a replica that is at sequence {replica_sequence}, and did not \
        reach {sequence} within {timeout:?}. Wait longer, or compare with the primary"
    )]
    ReplicaBehind {
        /// The sequence of the stock statement.
        sequence: u64,
        /// The sequence up to which the replica has all events.
        replica_sequence: u64,
        /// How long the comparison has waited for the replica.
        timeout: Duration,
    },
    /// The database contains events that the servers do not have.
    #[error(
        "nothing was compared: the table has events up to {stored}, but the servers only have events up to \
        {last}. The servers were restored from an older backup. Rebuild the table, as docs/guides/postgres.md \
        describes"
    )]
    DatabaseAhead {
        /// The sequence of the last stored event.
        stored: u64,
        /// The sequence of the last event that the servers have.
        last: u64,
    },
    /// The database did not answer in time. If this was the commit of a repair, it may have worked.
    #[error(
        "the database did not answer within {timeout:?}: check that it runs, and that no other session \
        locks the tables"
    )]
    DatabaseSilent {
        /// How long the caller has waited for one answer.
        timeout: Duration,
    },
    /// The servers have no group with this name.
    #[error(
        "the server has no group {group:?}: run `sluice group list` to see all groups. If the sink \
        writes to several databases, name all of them"
    )]
    UnknownGroup {
        /// The name of the group.
        group: String,
    },
    /// The stock statement, the servers and the table belong to different clusters.
    #[error(
        "nothing was compared: the table contains orders of cluster {table}, the stock statement comes from \
        cluster {statement}, and the servers belong to cluster {client}. Use the ops port and the servers of \
        cluster {table}"
    )]
    DifferentClusters {
        /// The cluster whose events are stored in the table.
        table: ClusterId,
        /// The cluster whose stock statement was read.
        statement: ClusterId,
        /// The cluster that the client is connected to.
        client: ClusterId,
    },
    /// Retention has deleted events that are needed to bring the stock statement to the state of
    /// the table.
    #[error(
        "events {from} to {to} were deleted, but the comparison needs them: use a later stock statement"
    )]
    Gap {
        /// The first deleted event.
        from: u64,
        /// The last deleted event.
        to: u64,
    },
    /// The sink has changed the table after the comparison.
    #[error(
        "the sink has changed one of these orders after the comparison: nothing was repaired. Run \
        the command again"
    )]
    TableChanged,
    /// The stock statement contradicts itself.
    #[error(transparent)]
    Statement(#[from] StatementIntegrityError),
    /// The request to the servers failed.
    #[error(transparent)]
    Server(#[from] sluice_client::Error),
    /// No sink has ever used this group name in this database.
    #[error(
        "the database has no data of group {group:?}: check the database, the schema and the name of the \
        group. If this is a standby, it may lag"
    )]
    NoData {
        /// The name of the group.
        group: String,
    },
    /// The databases are not those of the sink, or they have another order.
    #[error(
        "the sink has used this database as {stored}, but it is now given as {given}. Name all \
         databases of the sink, in the same order"
    )]
    OtherShard {
        /// What the tables hold.
        stored: Shard,
        /// Its place among the given databases.
        given: Shard,
    },
    /// The tables cannot be given to a cluster, because the sink of another one runs.
    #[error(
        "nothing was changed: a sink of cluster {cluster} still uses this table ({session}). If that \
        cluster is lost, stop its sinks, and run the command again. If it still sells, it needs its \
        table: rehearse with a copy of the database"
    )]
    SinkIsLive {
        /// The cluster whose events are stored in the table.
        cluster: ClusterId,
        /// The session of the sink in the database.
        session: String,
    },
    /// The work on one of several databases has failed.
    #[error("{0}: {1}")]
    InShard(Shard, Box<Self>),
    /// The database has failed. The error has the type that the crate of the database names.
    #[error("{0}")]
    Database(Box<dyn std::error::Error + Send + Sync>),
}

impl ComparisonError {
    /// Names the database, if there are several.
    #[doc(hidden)]
    pub fn in_shard(self, shard: Shard) -> Self {
        if shard == Shard::WHOLE { self } else { Self::InShard(shard, Box::new(self)) }
    }
}
