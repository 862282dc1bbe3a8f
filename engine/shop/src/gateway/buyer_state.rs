//! Where a buyer stands. Most requests answer with this state, and the page shows nothing else. So
//! a reload at any step shows the right step again.

use serde::Serialize;
use sluice_client::{Reference, ReservationId, Ticket};

/// The state of a buyer. Times are in milliseconds since 1970.
#[derive(Default, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum BuyerState {
    #[default]
    Anonymous,
    /// The buyer has no turn. The door knows whether the buyer has a place.
    New,
    /// The buyer's cart waits for this SKU. `ahead` is unknown before the draw.
    Waiting {
        sku: String,
        ahead: Option<u64>,
    },
    /// It is the buyer's turn.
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
    /// The time of the turn has run out.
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

    /// Whether it will soon change without an event of Sluice.
    pub(super) fn is_settling(&self) -> bool {
        match self {
            Self::Paid { recorded, messages, points, .. } => {
                !recorded || messages.is_empty() || *points == 0
            }
            Self::Held { payment, .. }
            | Self::Expired { payment, .. }
            | Self::Cancelled { payment, .. } => matches!(payment, Some(PaymentProgress::Pending)),
            Self::Anonymous
            | Self::New
            | Self::Waiting { .. }
            | Self::Admitted { .. }
            | Self::Returned { .. }
            | Self::Passed
            | Self::Refused { .. } => false,
        }
    }
}

/// The current version of an order.
#[derive(Serialize)]
pub(super) struct OrderCart {
    #[serde(skip)]
    pub(super) id: ReservationId,
    /// The name of the cart. `None` if Sluice has forgotten the order, or it was made otherwise.
    #[serde(skip)]
    pub(super) name: Option<String>,
    /// What a payment is for, or what the payment of a sold order was for.
    #[serde(skip)]
    pub(super) reference: Option<Reference>,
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

/// How far the payment of an order has come that is not paid.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PaymentProgress {
    Failed,
    /// The provider has authorised it, and the shop has not handled its callback yet.
    Pending,
    /// The shop has voided it.
    Refunded,
    /// The buyer has paid an earlier version, whose items were gone. The shop has voided that.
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
    Paused,
    /// The order system lags. The ticket stays valid.
    OrderSystemBusy,
}

impl From<BuyerRefusal> for BuyerState {
    fn from(reason: BuyerRefusal) -> Self {
        Self::Refused { reason }
    }
}
