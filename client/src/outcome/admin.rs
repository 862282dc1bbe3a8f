//! Final answers to requests about products and limits.
//!
//! [`crate::outcome`] explains the fields `at` and `repeated`.

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

use super::invalid_field::InvalidField;

/// The result of creating a product or changing its terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the product may differ from the request"]
pub enum PutProductOutcome {
    /// The product has the requested terms. If it existed, its stock has not changed, and can
    /// differ from the stock in the put. A [`crate::PutReport`] contains it.
    Done {
        /// The sequence of the event. 0 if nothing had to change.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product exists, but was created with another stock. A put never changes the stock. Use a
    /// restock or a write-off.
    StockDiffers {
        /// The stock with which the product was created.
        stock_at_creation: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product is retired, and can never change again.
    Retired {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The request was to change the terms of a product that does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl PutProductOutcome {
    /// Whether the product has the requested terms.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { sequence: answer.sequence(), at },
            Status::Retired => Self::Retired { at },
            Status::StockDiffers => {
                Self::StockDiffers { stock_at_creation: answer.stock_at_creation(), at }
            }
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of a restock or a write-off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the stock changed"]
pub enum StockChangeOutcome {
    /// The stock changed exactly once.
    Done {
        /// The id of the change.
        id: ReservationId,
        /// The sequence of the event.
        sequence: u64,
        /// Whether an earlier request with this id made the change.
        repeated: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The write-off exceeds the free units.
    Insufficient {
        /// The number of free units.
        free: u64,
        /// The number of held units. They can become free again.
        held: u64,
        /// The earliest time at which held units can become free, in ledger milliseconds. 0 if no
        /// units are held.
        earliest_return_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product is retired, and can never change again.
    Retired {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product is sealed, so its stock cannot grow.
    Sealed {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// An earlier request with this id was refused. This is final. Use a new id for another
    /// attempt.
    RefusedEarlier {
        /// The earlier refusal.
        status: Status,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id belongs to a request with other parameters.
    IdConflict {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The id was cancelled or resolved before its request was executed. It can never be used.
    Tombstone {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range, or the product is unlimited and has no stock to change.
    Invalid(InvalidField),
}

impl StockChangeOutcome {
    /// Whether the stock changed.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    /// Decodes the server's answer to a stock change, or its answer to a resolve request for the
    /// same id.
    pub(crate) fn from_answer(id: ReservationId, answer: &Answer) -> Option<Self> {
        let (at, sequence) = (answer.as_of(), answer.sequence());
        Some(match (answer.status()?, answer.state()) {
            (Status::Done, _) => Self::Done { id, sequence, repeated: false, at },
            (Status::Already, ReservationState::Applied) => {
                Self::Done { id, sequence, repeated: true, at }
            }
            (Status::Already, ReservationState::Refused) => {
                Self::RefusedEarlier { status: answer.refused_with()?, at }
            }
            (Status::Tombstone, _) | (Status::Already, ReservationState::Tombstone) => {
                Self::Tombstone { at }
            }
            (Status::Insufficient, _) => Self::Insufficient {
                free: answer.free(),
                held: answer.held(),
                earliest_return_ms: answer.earliest_return_ms(),
                at,
            },
            (Status::Retired, _) => Self::Retired { at },
            (Status::Sealed, _) => Self::Sealed { at },
            (Status::UnknownProduct, _) => Self::UnknownProduct { at },
            (Status::IdConflict, _) => Self::IdConflict { at },
            (Status::Invalid, _) => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of sealing a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Sealed means that the product is sealed"]
pub enum SealOutcome {
    /// The product is sealed. Its stock can never grow again.
    Sealed {
        /// The sequence of the event. 0 if the product was already sealed.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl SealOutcome {
    /// Whether the product is sealed.
    pub fn is_sealed(&self) -> bool {
        matches!(self, Self::Sealed { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Sealed { sequence: answer.sequence(), at },
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of retiring a product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Retired means that the product is retired"]
pub enum RetireOutcome {
    /// The product is retired.
    Retired {
        /// The sequence of the event. 0 if the product was already retired.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product cannot be retired yet. Close it, wait, and try again.
    InUse {
        /// The number of held units.
        held: u64,
        /// The sequence of the product's last event.
        last_sequence: u64,
        /// The id of a consumer group that has not acknowledged the product's last event, if there
        /// is such a group.
        group: Option<u32>,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range.
    Invalid(InvalidField),
}

impl RetireOutcome {
    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let (at, [held, last_sequence, group]) = (answer.as_of(), answer.numbers());
        Some(match answer.status()? {
            Status::Done => Self::Retired { sequence: answer.sequence(), at },
            Status::InUse => {
                Self::InUse { held, last_sequence, group: (group != 0).then_some(group as u32), at }
            }
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of raising the limits of the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the limits are in effect"]
pub enum LimitsOutcome {
    /// These limits are in effect.
    Done {
        /// The current number of records.
        records: u64,
        /// The maximum number of records.
        records_max: u64,
        /// How long outcomes are remembered, in milliseconds.
        retention_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A value is below the current limit, or too large. Nothing was changed.
    Invalid(InvalidField),
}

impl LimitsOutcome {
    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let [records, records_max, retention_ms] = answer.numbers();
        match answer.status()? {
            Status::Done => {
                Some(Self::Done { records, records_max, retention_ms, at: answer.as_of() })
            }
            Status::Invalid => InvalidField::from_answer(answer).map(Self::Invalid),
            _ => None,
        }
    }
}
