//! The errors that end a sink.
//!
//! Deliberately not here: transient errors. The sink retries after them and reports them only as
//! [`crate::SinkNotice`].

use std::fmt;

use sluice_client::{ClusterId, ConsumeError};
use thiserror::Error;

use crate::shard::Shard;

/// The reason why a sink ended before the application stopped it.
///
/// No event is lost. The sink acknowledges an event only after its transaction has
/// committed. The server delivers all other events again to the next member.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SinkError {
    /// A setting is outside its allowed range.
    #[error("invalid setting {setting}: {got}; allowed is {allowed}")]
    InvalidSetting {
        /// The name of the setting.
        setting: &'static str,
        /// The value that was given.
        got: String,
        /// The allowed range.
        allowed: &'static str,
    },
    /// The sink cannot consume the events of the group, for example because the group was deleted
    /// or the settings of a new group are invalid.
    #[error("cannot consume events: {0}")]
    Consume(#[from] ConsumeError),
    /// The database or the event handler has failed in a way that no retry can change. The error
    /// has the type that the crate of the database names.
    #[error("{0}")]
    Database(Box<dyn std::error::Error + Send + Sync>),
    /// Something other than an event was refused, so skipping an event cannot help.
    #[error("cannot prepare or update the tables of the sink: {reason}")]
    Refused {
        /// The code of the refusal.
        cause: u32,
        /// The error message.
        reason: String,
    },
    /// The group has acknowledged events that this database has not stored. There are three
    /// possible causes:
    ///
    /// - Another consumer uses the same group, possibly a sink with another database.
    /// - The database was restored from an older backup, or a standby that lagged has taken over.
    /// - An operator has moved the group forward.
    #[error(
        "group {group} has acknowledged events that this database has not stored: {unstored}. Either \
        a standby that lagged has taken over, or the database was restored from an older backup, or \
        another consumer uses this group, or an operator moved the group forward. Use a separate group for each consumer, and stop all members \
        of this one. Then deliver the events again; events that are already stored are not applied \
        twice: `sluice group seek {group} --to {} --yes`. If you do not need these events, start with \
        --accept-gap",
        unstored.from
    )]
    EventsNotStored {
        /// The name of the group.
        group: String,
        /// The events that are missing in the database.
        unstored: UnstoredEvents,
    },
    /// The database has no data of this group yet, but a member of the group has already
    /// acknowledged events.
    #[error(
        "group {group} has acknowledged events up to {cursor}, but this database has no data of the group: \
        another consumer or a sink with another database has used it, or this database is an \
        older copy. Choose one: use a new group with \
        --group; or stop all members of {group} and deliver all retained events again with `sluice \
        group seek {group} --to 0 --yes`; or start after event {cursor} with --accept-gap"
    )]
    GroupInUse {
        /// The name of the group.
        group: String,
        /// All events up to this sequence are acknowledged.
        cursor: u64,
    },
    /// An operator has moved the group back to a sequence before the one at which this sink
    /// started.
    #[error(
        "group {group} was moved back to event {cursor}, but the sink for this database started after event \
        {began_after}. To include the earlier orders, rebuild the table: stop all members, then empty \
        the table of orders and the tables of the sink, as docs/guides/postgres.md describes. Otherwise run \
        `sluice group seek {group} --to {} --yes`",
        began_after + 1
    )]
    MovedBeforeStart {
        /// The name of the group.
        group: String,
        /// All events up to this sequence are acknowledged.
        cursor: u64,
        /// The sink started after this sequence.
        began_after: u64,
    },
    /// The database contains orders of another cluster. The same sequence means different events in
    /// different clusters.
    #[error(
        "this database contains orders of cluster {stored} for group {group}, but the servers belong to \
        cluster {cluster}. If that was restored from a backup, run `sluice reconcile --catch-up`. \
        Otherwise use another database or another schema. If you do not need the stored \
        orders, empty the table of orders and the tables of the sink"
    )]
    OtherCluster {
        /// The name of the group.
        group: String,
        /// The cluster whose events are stored.
        stored: ClusterId,
        /// The cluster that the client is connected to.
        cluster: ClusterId,
    },
    /// The database contains events that the servers do not have, because the servers were restored
    /// from an older backup.
    #[error(
        "this database has events of group {group} up to {stored}, but the servers only have events up to \
        {last}: the servers were restored from an older backup, and will use these sequences again for \
        other events. Make a copy of the table of orders, then rebuild it: stop all members, empty the \
        table of orders and the tables of the sink, and run `sluice group seek {group} --to 0 --yes`"
    )]
    DatabaseAhead {
        /// The name of the group.
        group: String,
        /// The sequence of the last stored event.
        stored: u64,
        /// The sequence of the last event that the servers have.
        last: u64,
    },
    /// The database holds the orders of other users than this sink would write.
    #[error(
        "this database was first used as {stored}, but is now given as {given}. Name the same \
        databases in the same order as before, each of them once. For another number of databases, \
        fill empty ones"
    )]
    OtherShard {
        /// What the tables hold.
        stored: Shard,
        /// The setting of this sink.
        given: Shard,
    },
    /// The group belongs to another destination.
    #[error("{message}")]
    OtherDestination {
        /// Both destinations, and what the operator can do.
        message: String,
    },
    /// Rows of the sink's own tables were deleted.
    #[error(
        "rows of group {group} were deleted from the tables of the sink. To rebuild them, empty all tables \
        of the sink and the table of orders, run `sluice group seek {group} --to 0 --yes`, and start again"
    )]
    CursorsDeleted {
        /// The name of the group.
        group: String,
    },
}

/// Events that a group has acknowledged, but that a database has not stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnstoredEvents {
    /// The sequences of the first missing events.
    pub sequences: Vec<u64>,
    /// Whether `sequences` contains all missing events.
    pub lists_all: bool,
    /// The first sequence that may be missing. It is smaller than `sequences[0]` if retention has
    /// already deleted earlier events, or if the group has not acknowledged them yet.
    pub from: u64,
    /// The last sequence that may be missing.
    pub to: u64,
}

impl fmt::Display for UnstoredEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, sequence) in self.sequences.iter().enumerate() {
            write!(f, "{}{sequence}", if position == 0 { "" } else { ", " })?;
        }
        if !self.lists_all {
            write!(f, " and more, up to {} at most", self.to)?;
        }
        Ok(())
    }
}
