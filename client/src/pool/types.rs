//! The arguments, results and errors of the calls of a pool.

use sluice_protocol::event::EventRecord;
use sluice_protocol::limits::{POOL_PENDING_MAX, POOL_WORKERS_MAX};
use sluice_protocol::{Answer, Status, Texts};

use crate::error::Error;
use crate::outcome::InvalidField;

/// Why a call of a pool has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PoolError {
    /// The pool was never created, or was removed.
    #[error("there is no consumer group of this name; create it")]
    UnknownGroup,
    /// The group of this name has partitions.
    #[error("this consumer group has partitions and is no pool; use another name")]
    NotAPool,
    /// A backlog limit or a restore has lost events. The next read continues after them.
    #[error("events before sequence {next} are lost; reconcile your orders, and read again")]
    Gap {
        /// The first sequence after the lost events.
        next: u64,
    },
    /// The pool delivers no new event until a pending one is acknowledged.
    #[error("the group has its maximum of {POOL_PENDING_MAX} pending events; acknowledge some")]
    TooManyPending,
    /// The pool has no space for this worker.
    #[error("{POOL_WORKERS_MAX} workers of the group have pending events; remove the dead ones")]
    TooManyWorkers,
    /// The name or a setting is out of range.
    #[error("{}", invalid_text(.0))]
    Invalid(InvalidField),
    /// The call has no final answer. You can repeat each call of a pool.
    #[error(transparent)]
    Client(#[from] Error),
}

fn invalid_text(invalid: &InvalidField) -> String {
    let InvalidField { field, value, low, high, .. } = invalid;
    let range = || format!("{} is {value}, but must be from {low} to {high}", field.name());
    invalid.explanation().unwrap_or_else(range)
}

/// The numbers of an answer that is `Done`.
pub(super) fn numbers_of(answer: &Answer) -> Result<[u64; 3], PoolError> {
    let retry_after_ms = answer.retry_after_ms();
    Err(match answer.status() {
        Some(Status::Done) => return Ok(answer.numbers()),
        Some(Status::UnknownGroup) => PoolError::UnknownGroup,
        Some(Status::NotMember) => PoolError::NotAPool,
        Some(Status::Gap) => PoolError::Gap { next: answer.numbers()[0] },
        Some(Status::LimitReached) => PoolError::TooManyPending,
        Some(Status::InUse) => PoolError::TooManyWorkers,
        Some(Status::Full) => Error::Full { retry_after_ms }.into(),
        _ => InvalidField::from_answer(answer).map_or(Error::Unanswered.into(), PoolError::Invalid),
    })
}

/// An event that a worker has taken.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolEvent {
    /// The event. [`EventRecord::event`] returns its fields.
    pub record: EventRecord,
    /// Its texts.
    pub texts: Texts,
    /// Its deliveries by the present leader, up to 255.
    pub deliveries: u32,
}

/// The terms on which a worker takes over pending events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Claim {
    /// Takes only events that were last delivered at least this long ago.
    pub idle_ms_min: u64,
    /// The idle time that the events get.
    pub idle_ms: u64,
    /// The number of deliveries that they get.
    pub deliveries: Option<u32>,
    /// Whether the claim does not count as a delivery.
    pub keeps_deliveries: bool,
}

/// An event that is delivered and not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pending {
    /// The sequence of the event.
    pub sequence: u64,
    /// Its ledger time.
    pub time_ms: u64,
    /// The worker that has it.
    pub worker: String,
    /// The time since its last delivery.
    pub idle_ms: u64,
    /// Its deliveries by the present leader.
    pub deliveries: u32,
}

/// What the present leader knows about a pool.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PoolInfo {
    /// The greatest sequence that it has delivered, or else the cursor at which it has started.
    pub last_delivered: u64,
    /// The events that wait for a worker. It can include events that the pool does not select.
    pub lag: u64,
    /// The number of pending events.
    pub pending: u64,
    /// The sequence and the ledger time of the first of them.
    pub first_pending: Option<(u64, u64)>,
    /// The same for the last of them.
    pub last_pending: Option<(u64, u64)>,
    /// The workers, sorted by name.
    pub workers: Vec<Worker>,
}

/// A worker of a pool.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Worker {
    /// The name that it has given itself.
    pub name: String,
    /// The number of its pending events.
    pub pending: u64,
    /// The time since it last asked for events.
    pub idle_ms: u64,
    /// The time since it last got a new or claimed event.
    pub inactive_ms: Option<u64>,
}
