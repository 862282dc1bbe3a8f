//! Final answers to requests about consumer groups and their dead letters.
//!
//! [`crate::outcome`] explains the field `at`.

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, Status};

use super::invalid_field::InvalidField;

/// The result of creating, changing or removing a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the group may not have the requested state"]
pub enum GroupOutcome {
    /// The group has the requested state.
    Done {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// There is no group with this name.
    UnknownGroup {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl GroupOutcome {
    /// Whether the group has the requested state.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { at },
            Status::UnknownGroup => Self::UnknownGroup { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of redriving or discarding a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the dead letter may not exist"]
pub enum DeadLetterOutcome {
    /// The event will be delivered again, or was discarded.
    Done {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The group has no dead letter with this sequence.
    UnknownDeadLetter {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// There is no group with this name.
    UnknownGroup {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl DeadLetterOutcome {
    /// Whether the dead letter was redriven or discarded.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { at },
            Status::UnknownDeadLetter => Self::UnknownDeadLetter { at },
            Status::UnknownGroup => Self::UnknownGroup { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}
