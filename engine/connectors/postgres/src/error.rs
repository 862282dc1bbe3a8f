//! The errors that end a PostgreSQL sink.
//!
//! Deliberately not here: transient errors. The sink retries after them and reports them only as
//! [`crate::SinkNotice`].

use sluice_client::{ClusterId, ConsumeError};
use sluice_sink::{Shard, SinkError, UnstoredEvents};
use thiserror::Error;

use crate::handler::EventHandlerError;
use crate::postgres_error::error_text;
use crate::schema::SchemaError;
use crate::tls::PostgresTlsError;

/// The reason why a sink ended before the application stopped it.
///
/// No event is lost. The sink acknowledges an event only after its PostgreSQL transaction has
/// committed. The server delivers all other events again to the next member.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PostgresSinkError {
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
    /// A table does not have the required columns.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// PostgreSQL returned a permanent error, such as a failed login, a missing privilege or an
    /// unknown database. A retry would fail too.
    #[error(
        "PostgreSQL returned a permanent error: {}. Check the login, its privileges and the tables, then start \
        again",
        error_text(.0)
    )]
    Postgres(tokio_postgres::Error),
    /// TLS failed before the sink had its first connection. After that, the sink retries.
    #[error(transparent)]
    Tls(#[from] PostgresTlsError),
    /// The event handler returned a fatal error.
    #[error("the event handler failed: {0}")]
    Handler(EventHandlerError),
    /// The group has acknowledged events that this database has not stored. There are three
    /// possible causes:
    ///
    /// - Another consumer uses the same group, possibly a sink with another database.
    /// - The database was restored from an older backup, or a standby that lagged has taken over.
    /// - An operator has moved the group forward.
    #[error("{}", SinkError::EventsNotStored { group: group.clone(), unstored: unstored.clone() })]
    EventsNotStored {
        /// The name of the group.
        group: String,
        /// The events that are missing in the database.
        unstored: UnstoredEvents,
    },
    /// The database has no data of this group yet, but a member of the group has already
    /// acknowledged events.
    #[error("{}", SinkError::GroupInUse { group: group.clone(), cursor: *cursor })]
    GroupInUse {
        /// The name of the group.
        group: String,
        /// All events up to this sequence are acknowledged.
        cursor: u64,
    },
    /// An operator has moved the group back to a sequence before the one at which this sink
    /// started.
    #[error("{}", SinkError::MovedBeforeStart {
        group: group.clone(), cursor: *cursor, began_after: *began_after
    })]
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
    #[error("{}", SinkError::OtherCluster {
        group: group.clone(), stored: *stored, cluster: *cluster
    })]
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
    #[error("{}", SinkError::DatabaseAhead { group: group.clone(), stored: *stored, last: *last })]
    DatabaseAhead {
        /// The name of the group.
        group: String,
        /// The sequence of the last stored event.
        stored: u64,
        /// The sequence of the last event that the servers have.
        last: u64,
    },
    /// The database holds the orders of other users than this sink would write.
    #[error("{}", SinkError::OtherShard { stored: *stored, given: *given })]
    OtherShard {
        /// What the tables hold.
        stored: Shard,
        /// The setting of this sink.
        given: Shard,
    },
    /// Rows of the sink's own tables were deleted.
    #[error("{}", SinkError::CursorsDeleted { group: group.clone() })]
    CursorsDeleted {
        /// The name of the group.
        group: String,
    },
}

impl From<SinkError> for PostgresSinkError {
    fn from(error: SinkError) -> Self {
        let other = |error| Self::Handler(EventHandlerError::Fatal(error));
        match error {
            SinkError::Consume(error) => Self::Consume(error),
            SinkError::Database(error) => error.downcast().map_or_else(other, |own| *own),
            SinkError::Refused { cause, reason } => {
                Self::Handler(EventHandlerError::Refused { cause, reason })
            }
            SinkError::InvalidSetting { setting, got, allowed } => {
                Self::InvalidSetting { setting, got, allowed }
            }
            SinkError::EventsNotStored { group, unstored } => {
                Self::EventsNotStored { group, unstored }
            }
            SinkError::GroupInUse { group, cursor } => Self::GroupInUse { group, cursor },
            SinkError::MovedBeforeStart { group, cursor, began_after } => {
                Self::MovedBeforeStart { group, cursor, began_after }
            }
            SinkError::OtherCluster { group, stored, cluster } => {
                Self::OtherCluster { group, stored, cluster }
            }
            SinkError::DatabaseAhead { group, stored, last } => {
                Self::DatabaseAhead { group, stored, last }
            }
            SinkError::OtherShard { stored, given } => Self::OtherShard { stored, given },
            SinkError::CursorsDeleted { group } => Self::CursorsDeleted { group },
            error => other(Box::new(error)),
        }
    }
}
