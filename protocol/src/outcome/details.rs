//! What an answer says beyond its outcome. The variants of outcomes are released, so they cannot
//! get further fields.

use super::{Outcome, ReceivedAnswer};
use crate::Answer;
use crate::payment::CAUSE_PAYMENT_FAILED;
use crate::report::Report;
use crate::text::KeyKind;

const UNVERIFIED: &str = "The return is unverified: Sluice has no record of this order. Check in your \
    own orders that these units were sold, and had not come back before.";

const PAUSED: &str = "Staff have paused the drop. Holds can still be paid.";
const TOO_MANY_UNPAID: &str = "The user has left too many holds of this drop unpaid.";
const CAPACITY: &str = "A capacity cannot come back alone, because its place would be sold twice. \
                        Return the product that contains it.";

/// What an answer says beyond its outcome. An older server says none of this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct OutcomeDetails {
    /// For a repeated request about a sold order, its ordered units that have come back since.
    pub returned_units: u64,
    /// If any have come back, the ordered units that are still sold.
    pub still_sold_units: u64,
    /// For a return, whether the ledger had no record of its order.
    pub is_unverified: bool,
    /// For a refusal that a draw of the ordered product has caused, its position in the list of
    /// draws, from 1.
    pub refusing_draw: Option<usize>,
    /// For a refusal that a buyer key or a limit that renews has caused, the kind of this key.
    pub key_kind: Option<KeyKind>,
    /// Space was short, so the ledger may have forgotten an earlier order with this id within its
    /// return period. Only your own orders show whether this request was a repeat.
    pub is_forgotten_early: bool,
    /// For `NotOpen`, whether staff have paused the drop or the drop.
    pub is_paused: bool,
    /// For `LimitReached`, when the limit starts afresh, if it renews.
    pub renews_ms: Option<u64>,
    /// For `LimitReached`, whether its numbers count the user's unpaid holds, and not units.
    pub has_too_many_unpaid: bool,
    /// For `NotSold`, whether the item is a capacity, which comes back only with its product.
    pub is_capacity: bool,
    /// For a repeated settle, whether the shop has reported this payment as failed.
    pub has_failed_payment: bool,
}

impl OutcomeDetails {
    /// Reads the details of an answer.
    #[inline]
    pub fn from_answer(answer: &Answer) -> Self {
        let (returned_units, still_sold_units) = answer.order_returns().unwrap_or_default();
        Self {
            returned_units,
            still_sold_units,
            is_unverified: answer.is_unverified(),
            refusing_draw: answer.refusing_draw(),
            key_kind: answer.key_kind(),
            is_forgotten_early: answer.is_forgotten_early(),
            is_paused: answer.is_paused(),
            renews_ms: answer.renews_ms(),
            has_too_many_unpaid: answer.is_too_many_unpaid(),
            is_capacity: answer.is_capacity(),
            has_failed_payment: answer.has_failed_payment(),
        }
    }

    /// Whether the outcome alone says everything.
    #[inline]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds the cause of a refusal whose status has several.
    #[doc(hidden)]
    #[inline]
    pub fn explain_refusal(&self, mut report: Report) -> Report {
        report.renews_ms = self.renews_ms;
        if self.is_paused {
            return report.paused(true).detail(PAUSED);
        }
        if self.has_too_many_unpaid {
            report.unpaid_holds = report.user_units;
            return report.detail(TOO_MANY_UNPAID);
        }
        if self.is_capacity { report.detail(CAPACITY) } else { report }
    }

    /// Adds the details to the report of their outcome.
    #[doc(hidden)]
    pub fn add_to(&self, mut report: Report) -> Report {
        report.refusing_draw = self.refusing_draw;
        report = self.explain_refusal(report.key_kind(self.key_kind));
        if self.is_forgotten_early {
            report = report.with_forgotten_early();
        }
        if self.returned_units > 0 {
            if self.has_failed_payment {
                report = report.cause(CAUSE_PAYMENT_FAILED);
            }
            let detail = match self.still_sold_units {
                _ if self.has_failed_payment => "The order was sold, but its payment has failed.",
                0 => "The order was sold, but all its units have been returned since.",
                _ => "The order was sold, but some of its units have been returned since.",
            };
            return report
                .returned(self.returned_units)
                .returnable(self.still_sold_units)
                .detail(detail);
        }
        if report.is_success && self.is_unverified {
            return report.unverified(true).detail(UNVERIFIED);
        }
        report
    }
}

/// An outcome with its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "the request may have been refused"]
#[non_exhaustive]
pub struct Detailed<O> {
    /// The outcome.
    pub outcome: O,
    /// What else its answer says.
    pub details: OutcomeDetails,
}

impl<O: Outcome> Outcome for Detailed<O> {
    #[inline]
    fn decode(received: ReceivedAnswer<'_>) -> Option<Self> {
        let details = OutcomeDetails::from_answer(received.answer);
        Some(Self { outcome: O::decode(received)?, details })
    }

    fn report(&self) -> Report {
        self.details.add_to(self.outcome.report())
    }
}

impl<O> std::ops::Deref for Detailed<O> {
    type Target = O;

    fn deref(&self) -> &O {
        &self.outcome
    }
}
