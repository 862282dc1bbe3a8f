//! Where a buyer stands. Most requests answer with this state, and the page shows nothing else. So
//! a reload at any step shows the right step again.

use serde::Serialize;
use sluice_client::{Ticket, WaitEstimate};

/// The state of a buyer. Times are in milliseconds since 1970.
#[derive(Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum BuyerState {
    Anonymous,
    /// The buyer may join the line.
    New,
    Waiting(BuyerWait),
    /// It is the buyer's turn. The ticket never leaves the gateway.
    Admitted {
        until_ms: u64,
        #[serde(skip)]
        ticket: Ticket,
    },
    Held {
        order: String,
        until_ms: u64,
        payment: Option<PaymentProgress>,
    },
    /// `recorded` says whether the order database already has the payment.
    Paid {
        order: String,
        recorded: bool,
        messages: Vec<String>,
        points: i64,
    },
    Expired {
        order: String,
        payment: Option<PaymentProgress>,
    },
    Cancelled {
        order: String,
        payment: Option<PaymentProgress>,
    },
    /// The buyer has missed the turn.
    Passed,
    Refused {
        reason: BuyerRefusal,
    },
}

impl BuyerState {
    /// Whether the buyer has neither a place nor a unit to lose.
    pub(super) fn may_join(&self) -> bool {
        matches!(self, Self::New | Self::Passed | Self::Expired { .. } | Self::Cancelled { .. })
    }
}

/// The place of a waiting buyer. [`WaitEstimate`] describes the estimates.
#[derive(Serialize)]
pub(super) struct BuyerWait {
    /// The page compares it with the public threshold. `None` before the draw.
    position: Option<u64>,
    /// Whether the line has called the position, so that the page must ask again soon.
    called: bool,
    retry_after_ms: u64,
    ahead: Option<u64>,
    ahead_min: u64,
    ahead_max: u64,
    wait_ms_min: u64,
    wait_ms_likely: Option<u64>,
    wait_ms_max: Option<u64>,
}

impl BuyerWait {
    pub(super) fn new(position: Option<u64>, estimate: WaitEstimate, retry_after_ms: u64) -> Self {
        let WaitEstimate {
            should_claim: called,
            ahead,
            ahead_min,
            ahead_max,
            wait_ms_min,
            wait_ms_likely,
            wait_ms_max,
        } = estimate;
        Self {
            position,
            called,
            retry_after_ms,
            ahead,
            ahead_min,
            ahead_max,
            wait_ms_min,
            wait_ms_likely,
            wait_ms_max,
        }
    }
}

/// How far the payment of an order has come that is not paid.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PaymentProgress {
    Failed,
    /// The provider has taken the money, and the shop has not handled its callback yet.
    Pending,
    Refunded,
}

/// Why a buyer gets no unit.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum BuyerRefusal {
    SoldOut,
    /// Other buyers hold the remaining units, and some may return.
    AllHeld,
    Closed,
    Banned,
    LimitReached,
    NotOpen,
    /// The order system lags. The ticket stays valid.
    OrderSystemBusy,
}

impl From<BuyerRefusal> for BuyerState {
    fn from(reason: BuyerRefusal) -> Self {
        Self::Refused { reason }
    }
}
