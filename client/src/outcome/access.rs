//! Final answers to requests about sales, tiers and bans.
//!
//! [`crate::outcome`] explains the field `at`. All these requests can be repeated. If the client
//! repeats one after a lost reply, the outcome says that nothing had to change.

use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, Status};

use super::invalid_field::InvalidField;

/// The result of a request that changes the settings or the keys of a sale, or removes the sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the sale is as requested"]
pub enum SaleOutcome {
    /// The sale is as requested.
    Done {
        /// Whether anything had to change.
        changed: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale does not exist.
    UnknownSale {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale has a key with this id and another secret. Use a new id.
    KeyConflict {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale cannot be removed. Retire its products, or remove them from the sale.
    InUse {
        /// The number of its products that are not retired.
        products: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range, or there would be too many sales or keys.
    Invalid(InvalidField),
}

impl SaleOutcome {
    /// Whether the sale is as requested.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { changed: answer.has_changed(), at },
            Status::UnknownSale => Self::UnknownSale { at },
            Status::IdConflict => Self::KeyConflict { at },
            Status::SaleInUse => Self::InUse { products: answer.numbers()[0], at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of adding a product to a sale, or of removing it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the product was added or removed"]
pub enum SaleProductOutcome {
    /// The product was added or removed.
    Done {
        /// The sequence of the event. 0 if nothing had to change, or if the removed product is
        /// retired.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The sale does not exist.
    UnknownSale {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product belongs to another sale.
    InOtherSale {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product is retired, so it cannot be added.
    Retired {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range, or the sale would have too many products.
    Invalid(InvalidField),
}

impl SaleProductOutcome {
    /// Whether the product was added or removed.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { sequence: answer.sequence(), at },
            Status::UnknownSale => Self::UnknownSale { at },
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::InOtherSale => Self::InOtherSale { at },
            Status::Retired => Self::Retired { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of setting the terms of a tier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the tier has the terms"]
pub enum TierOutcome {
    /// The tier has the requested terms.
    Done {
        /// The sequence of the event. 0 if nothing had to change.
        sequence: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// Too few units are free to set them aside. Nothing was changed.
    Insufficient {
        /// The number of free units that are not set aside for other tiers.
        free: u64,
        /// The number of units that are held, or set aside for other tiers.
        held: u64,
        /// The earliest time at which one of these units can become available, in ledger
        /// milliseconds. 0 if there are none.
        earliest_return_ms: u64,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product does not exist.
    UnknownProduct {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The product is retired, and can never change again.
    Retired {
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// A field is out of range, or the product would have too many tiers.
    Invalid(InvalidField),
}

impl TierOutcome {
    /// Whether the tier has the requested terms.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        let at = answer.as_of();
        Some(match answer.status()? {
            Status::Done => Self::Done { sequence: answer.sequence(), at },
            Status::Insufficient => Self::Insufficient {
                free: answer.free(),
                held: answer.held(),
                earliest_return_ms: answer.earliest_return_ms(),
                at,
            },
            Status::UnknownProduct => Self::UnknownProduct { at },
            Status::Retired => Self::Retired { at },
            Status::Invalid => Self::Invalid(InvalidField::from_answer(answer)?),
            _ => return None,
        })
    }
}

/// The result of adding or removing a ban.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "only Done means that the ban was added or removed"]
pub enum BanOutcome {
    /// The ban was added or removed. This applies to all later commands in the log.
    Done {
        /// Whether anything had to change.
        changed: bool,
        /// The log index and ledger time at which this was true.
        at: LedgerPosition,
    },
    /// The end of the ban has already passed.
    Invalid(InvalidField),
}

impl BanOutcome {
    /// Whether the ban was added or removed.
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. })
    }

    pub(crate) fn from_answer(answer: &Answer) -> Option<Self> {
        match answer.status()? {
            Status::Done => Some(Self::Done { changed: answer.has_changed(), at: answer.as_of() }),
            Status::Invalid => InvalidField::from_answer(answer).map(Self::Invalid),
            _ => None,
        }
    }
}
