//! Where a buyer stands. Most requests answer with this state, and the page shows nothing else. So
//! a reload at any step shows the right step again.

use serde::Serialize;
use sluice_client::{ReservationId, Ticket, WaitEstimate};

/// The state of a buyer. Times are in milliseconds since 1970.
#[derive(Default, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum BuyerState {
    #[default]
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
        #[serde(flatten)]
        cart: OrderCart,
        until_ms: u64,
        payment: Option<PaymentProgress>,
    },
    /// `recorded` says whether the order database already has the payment.
    Paid {
        #[serde(flatten)]
        cart: OrderCart,
        recorded: bool,
        messages: Vec<String>,
        points: i64,
    },
    /// All items of a paid order have come back.
    Returned {
        #[serde(flatten)]
        cart: OrderCart,
    },
    Expired {
        #[serde(flatten)]
        cart: OrderCart,
        payment: Option<PaymentProgress>,
    },
    Cancelled {
        #[serde(flatten)]
        cart: OrderCart,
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
        matches!(
            self,
            Self::New
                | Self::Passed
                | Self::Expired { .. }
                | Self::Cancelled { .. }
                | Self::Returned { .. }
        )
    }
}

/// The current version of an order.
#[derive(Serialize)]
pub(super) struct OrderCart {
    #[serde(skip)]
    pub(super) id: ReservationId,
    /// The text of `id`.
    pub(super) order: String,
    pub(super) version: u16,
    pub(super) items: Vec<CartItem>,
    /// The price of all items, with those that have come back.
    pub(super) total_cents: i64,
}

#[derive(Serialize)]
pub(super) struct CartItem {
    pub(super) sku: String,
    pub(super) size: Option<String>,
    pub(super) quantity: u64,
    pub(super) returned: u64,
}

/// Why a buyer may wait in vain for the wanted size.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum SizeShortage {
    /// Other buyers hold its pairs, and some may return.
    AllHeld,
    /// Too many earlier buyers wait for it.
    Outnumbered,
    SoldOut,
    /// It has pairs, but the shop no longer sells them.
    Closed,
    NotOpen,
}

/// The place of a waiting buyer. [`WaitEstimate`] describes the estimates.
#[derive(Serialize)]
pub(super) struct BuyerWait {
    /// The page compares it with the public threshold. `None` before the draw.
    position: Option<u64>,
    /// Whether the line has called the position, so that the page must ask again soon.
    called: bool,
    shortage: Option<SizeShortage>,
    retry_after_ms: u64,
    ahead: Option<u64>,
    ahead_min: u64,
    ahead_max: u64,
    wait_ms_min: u64,
    wait_ms_likely: Option<u64>,
    wait_ms_max: Option<u64>,
}

impl BuyerWait {
    pub(super) fn new(
        position: Option<u64>,
        estimate: WaitEstimate,
        retry_after_ms: u64,
        shortage: Option<SizeShortage>,
    ) -> Self {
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
            shortage,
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
    /// The buyer has paid an earlier version. The shop refunds that payment.
    Outdated,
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
