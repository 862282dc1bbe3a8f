//! What the rules decide: an `Outcome` or a [`Refusal`].
//!
//! Neither has a position in the log. The dispatch of an entry and the public queries add it with
//! [`ToAnswer`]. Only that conversion knows the numbers and flags of the wire.

mod answer;
mod refusal;

use sluice_protocol::payment::RefundCause;
use sluice_protocol::restore::listed::OrderStanding;
use sluice_protocol::stock::CountEffect;

pub(crate) use self::refusal::{
    RefusedItem, check_limit, check_quantity, check_range, check_ranges, ensure,
};
pub use answer::ToAnswer;
pub use refusal::{CurrentStock, EarlierOutcome, IdDoubt, Refusal};

/// The result of a command.
pub(crate) type Decision = Result<Outcome, Refusal>;

/// What a command has done. A `sequence` is that of its event, or 0 if it has none.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome {
    Done {
        sequence: u64,
    },
    Stored {
        has_changed: bool,
    },

    // Orders
    Reserved {
        sequence: u64,
        deadline_ms: u64,
        is_forgotten_early: bool,
    },
    Moved {
        sequence: u64,
        deadline_ms: u64,
        version: u16,
    },
    Confirmed {
        sequence: u64,
        is_forgotten_early: bool,
    },
    Cancelled {
        sequence: u64,
    },
    Returned {
        sequence: u64,
        units: u64,
        is_unverified: bool,
    },
    Tombstone {
        doubt: IdDoubt,
    },
    CartWasEmpty,
    CartWaits {
        sequence: u64,
        ahead: Option<u64>,
    },
    Refund {
        sequence: u64,
        cause: RefundCause,
    },

    // Commands of the staff
    ProductExisted {
        sequence: u64,
        current: CurrentStock,
    },
    Counted {
        sequence: u64,
        effect: CountEffect,
    },
    StockSet {
        sequence: u64,
        stock: u64,
        is_unmet: bool,
        is_repeat: bool,
    },
    /// The product has got these units from this delivery already.
    DeliveredEarlier,
    ImportSwept {
        is_in_drop: bool,
        has_more: bool,
    },
    UserForgotten {
        sequence: u64,
        records: u64,
        untold_group: u32,
    },
    LimitsRaised {
        records: u32,
        records_max: u32,
        retention_ms: u64,
    },
    DropRevised {
        revision: u64,
    },

    // Lines
    JoinedLine {
        line_id: u64,
        number: u64,
        is_late: bool,
    },
    Admitted {
        line_id: u64,
        tier: u8,
        units: u32,
        latest_ms: u64,
    },

    // Consumer groups
    GroupStored {
        group: u32,
        cursor: u64,
    },
    JoinedGroup {
        group: u32,
        epoch: u64,
        partitions: u64,
    },
    AckedInPool {
        is_new: bool,
    },
    Retried {
        attempts: u32,
        retry_at_ms: u64,
    },
    Parked {
        attempts: u32,
    },

    // Restores
    TakenOver {
        has_changed: bool,
        is_split: bool,
        has_guessed_round: bool,
    },
    Standing {
        standing: OrderStanding,
        forgotten_ms: u64,
    },
}

impl Outcome {
    /// `is_split`: the order could only be stored as separate portions.
    pub(crate) fn taken_over(has_changed: bool, is_split: bool) -> Self {
        Self::TakenOver { has_changed, is_split, has_guessed_round: false }
    }

    /// Whether a command that sets a part of the catalogue has changed it.
    pub(crate) fn has_changed(self) -> bool {
        matches!(self, Self::Done { sequence: 1.. } | Self::Stored { has_changed: true })
    }
}

/// The decision about a cart, with the number and the version of its order.
#[derive(Clone, Copy)]
pub(crate) struct CartOutcome {
    pub(crate) decision: Decision,
    pub(crate) number: u16,
    pub(crate) version: u16,
    pub(crate) revision: u64,
    /// 0 = the answer names no turn.
    pub(crate) turn_ends_ms: u64,
    /// The first slot of the order, if it holds the items of the request.
    pub(crate) hold: Option<u32>,
    pub(crate) has_short_reference: bool,
}

impl CartOutcome {
    #[inline]
    pub(crate) fn new(decision: Decision, number: u16, version: u16, revision: u64) -> Self {
        Self {
            decision,
            number,
            version,
            revision,
            turn_ends_ms: 0,
            hold: None,
            has_short_reference: false,
        }
    }

    #[inline]
    pub(crate) fn with_hold(self, head: u32, has_short_reference: bool) -> Self {
        Self { hold: Some(head), has_short_reference, ..self }
    }
}
