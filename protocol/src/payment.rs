//! Payments: a cart is one purchase, each of its holds has a [`Reference`], and one request settles
//! a payment. They need version 5 of the protocol. `docs/reference/payments.md` has the rules.

use zerocopy::little_endian::{U64, U128};

use crate::basket::ReturnItem;
use crate::request::RequestItem;
use crate::response::LedgerPosition;
use crate::status::byte_enum;
#[doc(hidden)]
pub use crate::text::payment::PaymentText;
pub use crate::text::payment::is_payment_id;
pub use crate::text::reference::{Reference, ReferenceError};
use crate::wire_type::layouts;
use crate::{Answer, ReservationId, ReservationState, Status};

/// The reason with which the hold of a purchase ends if its buyer empties the cart. Unlike after
/// other cancels, a late payment can still buy its goods.
pub const REASON_RELEASED: u32 = 4_000_000_007;

/// For how long a reference can sell after its first notice of a slow payment: 30 days.
pub const SLOW_PAYMENT_MS: u64 = 30 * 86_400_000;

/// The `cause` in the event and in the repeated settle of a payment that has failed.
pub const CAUSE_PAYMENT_FAILED: &str = "payment_failed";

/// The start of the id with which a payment is reported as failed. Its reference follows.
pub const FAILED_PAYMENT_PREFIX: &str = "payment-failed:";

byte_enum! {
    /// Why a payment has bought nothing.
    #[non_exhaustive]
    RefundCause {
        /// Another payment has bought this cart.
        PaidTwice = 1,
        /// The hold had ended, and its units are no longer available.
        SoldOut = 2,
        /// The buyer or a key, such as the card, would exceed a limit.
        LimitReached = 3,
        /// The buyer or a key is banned.
        Banned = 4,
        /// Staff have cancelled the hold or called off its drop, or a count has lacked its units.
        Cancelled = 5,
        /// The time of the reference is over, or a product forbids late payments.
        TooLate = 6,
    }
}

byte_enum! {
    /// Why Sluice cannot tell whether a payment has bought its cart.
    #[non_exhaustive]
    UnknownCause {
        /// A lost cluster may have answered this payment.
        Lost = 1,
        /// Sluice may have answered this payment, and forgotten the answer since.
        Evicted = 2,
        /// The cart was sold without the id of a payment.
        SoldWithoutId = 3,
    }
}

byte_enum! {
    /// What has become of a payment.
    #[non_exhaustive]
    PaymentState {
        /// It has bought its cart, and units of this are still sold.
        Sold = 1,
        /// It has bought nothing, and must be refunded.
        Refund = 2,
        /// It had bought its cart, and the shop has reported since that the money did not come.
        Failed = 3,
        /// It has bought its cart, and all units have come back.
        Returned = 4,
        /// Staff must decide.
        Unknown = 5,
        /// It was announced as slow, and can still buy its cart.
        UnderWay = 6,
    }
}

impl PaymentState {
    /// The state in the answer to a settle. `None` if nothing was decided.
    #[inline]
    pub fn of_settled(answer: &Answer) -> Option<Self> {
        Some(match (answer.status()?, answer.state()) {
            _ if answer.has_failed_payment() => Self::Failed,
            _ if matches!(answer.order_returns(), Some((_, 0))) => Self::Returned,
            (Status::Confirmed, _) | (Status::Already, ReservationState::Confirmed) => Self::Sold,
            (Status::Cancelled, _) | (Status::Already, ReservationState::Cancelled) => Self::Refund,
            (Status::Gap, _) => Self::Unknown,
            _ => return None,
        })
    }
}

impl RefundCause {
    /// A sentence for the buyer.
    pub fn message(self) -> &'static str {
        match self {
            Self::PaidTwice => "You had paid for this order already. You are charged only once.",
            Self::SoldOut => "Sorry, this sold out while you paid. You get your money back.",
            Self::LimitReached => "This order would exceed your limit. You get your money back.",
            Self::Banned => "We cannot accept this order. You get your money back.",
            Self::Cancelled => "This order was cancelled. You get your money back.",
            Self::TooLate => "Your payment arrived too late. You get your money back.",
        }
    }
}

impl UnknownCause {
    /// A sentence for the buyer.
    pub fn message(self) -> &'static str {
        "We are checking your payment, and will get in touch. Please do not pay again."
    }
}

layouts! {
    /// Settles a payment. The note is the provider's id of the payment.
    pub struct SettleItem: Debug, RequestItem {
        /// What was paid for.
        pub reference: Reference,
        flags: u8 {
            /// Staff have checked that no lost or evicted answer to this payment has had an effect.
            const FLAG_ANEW: u8 = 1;
        },
        reserved: [u8; 3] as WireForm::Reserved,
    }

    /// Says that a payment is under way.
    pub struct PayingItem: Debug, RequestItem {
        /// What is being paid for.
        pub reference: Reference,
        flags: u8 {
            /// The payment takes days, as a bank transfer does.
            const FLAG_SLOW: u8 = 1;
        },
        reserved: [u8; 3] as WireForm::Reserved,
    }

    /// Names a cart.
    pub struct CartIdItem: Debug, RequestItem {
        /// The id of its first order, `NAME#1`.
        cart: U128 => ReservationId,
    }

    /// One line of the return of a purchase. Since version 6, its note can be the provider's id of
    /// a payment. Without the flag, this has failed after its sale, and all units come back.
    pub struct PurchaseReturnItem: Debug, RequestItem {
        /// The line. Its order and its user are ignored.
        pub line: ReturnItem,
        /// The reference that the sold order has.
        pub reference: Reference,
        flags: u8 {
            /// Since version 7: units come back only if the payment in the note has bought them.
            const FLAG_NAMES_PAYMENT: u8 = 1;
        },
        reserved: [u8; 3] as WireForm::Reserved,
    }

    /// What the event of a refund has before the id of its payment.
    pub struct RefundHead: Debug {
        /// What was paid for.
        pub reference: Reference,
        /// Until when the ledger remembers the refund. 0 = for the default return period.
        until_ms: U64 => u64,
        /// The [`RefundCause`].
        cause: u8,
    }
}

impl SettleItem {
    /// Creates the item.
    pub fn new(reference: Reference, is_anew: bool) -> Self {
        Self { reference, flags: if is_anew { FLAG_ANEW } else { 0 }, reserved: [0; 3] }
    }

    /// Whether the ledger shall decide even if an earlier answer may be lost or evicted.
    pub fn is_anew(&self) -> bool {
        self.flags & FLAG_ANEW != 0
    }
}

impl PayingItem {
    /// Creates the item.
    pub fn new(reference: Reference, is_slow: bool) -> Self {
        Self { reference, flags: if is_slow { FLAG_SLOW } else { 0 }, reserved: [0; 3] }
    }

    /// Whether the payment takes days.
    pub fn is_slow(&self) -> bool {
        self.flags & FLAG_SLOW != 0
    }
}

impl CartIdItem {
    /// Creates the item from the id of the cart's first order.
    pub fn new(cart: ReservationId) -> Self {
        Self { cart: cart.0.into() }
    }
}

impl PurchaseReturnItem {
    /// Creates the item.
    pub fn new(line: ReturnItem, reference: Reference) -> Self {
        Self { line, reference, flags: 0, reserved: [0; 3] }
    }

    /// Says whether the note is the payment that must have bought the units.
    #[must_use]
    pub fn naming_payment(self, names: bool) -> Self {
        Self { flags: if names { FLAG_NAMES_PAYMENT } else { 0 }, ..self }
    }

    /// Whether the note is such a payment.
    pub fn names_payment(&self) -> bool {
        self.flags & FLAG_NAMES_PAYMENT != 0
    }

    /// What all lines of a return have in common.
    pub fn shared(&self) -> (u8, Self) {
        let (lines, line) = self.line.shared();
        (lines, Self { line, ..*self })
    }
}

impl RefundHead {
    /// Creates the head.
    pub fn new(reference: Reference, until_ms: u64, cause: RefundCause) -> Self {
        Self { reference, until_ms: until_ms.into(), cause: cause as u8 }
    }

    /// `None` if this version does not know the cause.
    pub fn cause(&self) -> Option<RefundCause> {
        RefundCause::from_byte(self.cause)
    }
}

/// A payment that has bought nothing, as its event reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefundDue {
    /// What was paid for.
    pub reference: Reference,
    /// The provider's id of the payment.
    pub payment: String,
    /// Why it has bought nothing.
    pub cause: RefundCause,
}

impl Answer {
    /// The reference in the answer to HoldPurchase, if the cart is held. `cart` is the id of its
    /// first order.
    #[inline]
    pub fn reference_in(&self, cart: ReservationId) -> Option<Reference> {
        let held = self.cart().filter(|_| self.state() == ReservationState::Held)?;
        let is_short = self.status().is_some_and(|status| self.has_drop_flag(status));
        Some(Reference::new(cart, self.sequence(), held.number, held.version).short_if(is_short))
    }

    /// Says whether the reference of this held cart has the short text.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn with_short_reference(self, is_short: bool) -> Self {
        self.with_drop_flag(is_short && self.state() == ReservationState::Held)
    }

    /// The payment has bought nothing. `sequence` is that of the event that says so.
    pub fn refund(at: LedgerPosition, sequence: u64, cause: RefundCause, is_repeat: bool) -> Self {
        let status = if is_repeat { Status::Already } else { Status::Cancelled };
        let answer = Self::new(status, at).with_state(ReservationState::Cancelled);
        answer.with_aux(cause as u32).with_numbers(sequence, 0, 0)
    }

    /// The word for the cause in [`Self::refund`] or [`Self::payment_unknown`].
    #[doc(hidden)]
    pub fn payment_cause(&self) -> Option<&'static str> {
        let byte = self.aux().try_into().ok()?;
        match self.status()? {
            Status::Gap => UnknownCause::from_byte(byte).map(UnknownCause::name),
            _ => RefundCause::from_byte(byte).map(RefundCause::name),
        }
    }

    /// Adds to the repeat of a sale that its payment has failed since.
    #[doc(hidden)]
    #[must_use]
    pub fn with_failed_payment(self) -> Self {
        self.with_drop_flag(true)
    }

    /// Whether this is an answer [`Self::with_failed_payment`].
    #[doc(hidden)]
    pub fn has_failed_payment(&self) -> bool {
        self.has_drop_flag(Status::Already) && self.state() == ReservationState::Confirmed
    }

    /// Adds the state of its payment to the answer beside an item of a purchase.
    #[doc(hidden)]
    #[must_use]
    pub fn with_payment_state(self, state: Option<PaymentState>) -> Self {
        self.with_payment_bits(state.map_or(0, |it| it as u8))
    }

    /// The state of [`Self::with_payment_state`].
    #[doc(hidden)]
    pub fn payment_state(&self) -> Option<PaymentState> {
        PaymentState::from_byte(self.payment_bits())
    }

    /// The ledger cannot tell whether the payment has bought its cart. Nothing was done.
    pub fn payment_unknown(at: LedgerPosition, cause: UnknownCause) -> Self {
        Self::new(Status::Gap, at).with_aux(cause as u32)
    }
}
