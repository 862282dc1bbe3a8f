//! Tells each payment with the answer that it has got.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Reference, RefundCause, UserId};

use crate::trail::ItemTrail;
use crate::words::SupportWords;

/// A payment that has got `refund`.
#[derive(Clone, Debug)]
pub struct KnownRefund {
    /// What was paid for.
    pub reference: Reference,
    /// The provider's id.
    pub payment: Box<str>,
    /// Why it has bought nothing.
    pub cause: RefundCause,
    /// The ledger time of the answer.
    pub time_ms: u64,
    /// `None` if its hold was forgotten before it.
    pub hold: Option<RefundedHold>,
}

/// The hold that has given out the reference of a refund. It has no name of a person.
#[derive(Clone, Debug)]
pub struct RefundedHold {
    /// Its id.
    pub order: Box<str>,
    /// Its user.
    pub user: UserId,
}

/// One payment in a story.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ToldPayment {
    payment: String,
    reference: String,
    /// `sold`, `failed`, `refund` or `unknown`.
    answer: &'static str,
    order: Option<String>,
    pub(crate) sentence: String,
    pub(crate) time_ms: u64,
}

/// Why the money must go back, as the end of a sentence.
pub fn explain_refund(cause: RefundCause) -> &'static str {
    match cause {
        RefundCause::PaidTwice => "another payment had bought the cart",
        RefundCause::SoldOut => "the hold had ended, and its units or its quota were gone",
        RefundCause::LimitReached => "the order would have exceeded a limit",
        RefundCause::Banned => "the customer or the card was banned",
        RefundCause::Cancelled => "the order was cancelled, or an earlier payment had failed",
        RefundCause::TooLate => "it came too late",
        _ => cause.name(),
    }
}

impl ToldPayment {
    /// Tells a refund.
    pub fn of_refund(refund: &KnownRefund, words: &SupportWords<'_>) -> Self {
        let KnownRefund { reference, payment, time_ms, hold, .. } = refund;
        Self {
            sentence: format!(
                "The payment {payment} has bought nothing at {}, because {}. The shop must void or \
                 refund it.",
                words.time(*time_ms),
                explain_refund(refund.cause)
            ),
            payment: payment.to_string(),
            reference: reference.to_string(),
            answer: "refund",
            order: hold.as_ref().map(|hold| hold.order.to_string()),
            time_ms: *time_ms,
        }
    }

    /// Tells a payment that has got `unknown` at this time.
    pub fn of_unknown(
        reference: Reference,
        payment: String,
        time_ms: u64,
        words: &SupportWords<'_>,
    ) -> Self {
        let sentence = format!(
            "Sluice could not decide the payment {payment} at {}. Neither ship nor refund it until \
             staff have decided.",
            words.time(time_ms)
        );
        let reference = reference.to_string();
        Self { payment, reference, answer: "unknown", order: None, sentence, time_ms }
    }

    /// The payment that has bought an order. The new order of an exchange only continues it.
    pub(crate) fn of_sale(trails: &[ItemTrail], words: &SupportWords<'_>) -> Option<Self> {
        let first = trails.first().filter(|trail| trail.origin.is_none())?;
        let (payment, reference) = first.item.texts.payment().zip(first.item.texts.reference())?;
        let order = first.item.order_key().to_string();
        let time_ms = first.item.ended_ms;
        let time = words.time(time_ms);
        let (answer, sentence) = match first.failed_ms {
            None => {
                ("sold", format!("The payment {payment} has bought the order {order} at {time}."))
            }
            Some(failed_ms) => (
                "failed",
                format!(
                    "The payment {payment} was accepted for the order {order} at {time}, but has \
                     failed at {}. Nothing was charged, so do not refund it.",
                    words.time(failed_ms)
                ),
            ),
        };
        let payment = payment.to_owned();
        let reference = reference.to_string();
        Some(Self { payment, reference, answer, order: Some(order), sentence, time_ms })
    }

    /// The whole story of the payment.
    pub fn sentence(&self) -> &str {
        &self.sentence
    }
}
