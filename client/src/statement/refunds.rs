//! The refunds in a statement. They move no units, so no total or hash has them.

use sluice_protocol::Texts;
use sluice_protocol::event::Event;
use sluice_protocol::payment::{Reference, RefundCause};
use zerocopy::little_endian::U64;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::error::StatementIntegrityError;

pub(super) const REFUND: u8 = 13;

/// A payment that has bought nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StatementRefund {
    /// The sequence of its event. 0 if it had none, such as one from a list of orders.
    pub sequence: u64,
    /// What was paid for.
    pub reference: Reference,
    /// The provider's id of the payment.
    pub payment: String,
    /// Why it has bought nothing.
    pub cause: RefundCause,
}

impl StatementRefund {
    #[doc(hidden)]
    pub fn new(sequence: u64, reference: Reference, payment: &str, cause: RefundCause) -> Self {
        Self { sequence, reference, payment: payment.to_owned(), cause }
    }

    /// `None` unless the event reports a refund.
    pub fn from_event(event: &Event, texts: &Texts) -> Option<Self> {
        let due = event.refund_due(texts)?;
        Some(Self::new(event.sequence, due.reference, &due.payment, due.cause))
    }

    /// `None` unless the texts have both ids.
    #[doc(hidden)]
    pub fn from_texts(sequence: u64, texts: &Texts, cause: RefundCause) -> Option<Self> {
        Some(Self::new(sequence, texts.reference()?, texts.payment()?, cause))
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(super) struct RefundRecord {
    sequence: U64,
    reserved: [u8; 48],
    kind: u8,
    cause: u8,
    more_reserved: [u8; 6],
}

impl RefundRecord {
    pub(super) fn new(refund: &StatementRefund) -> Self {
        let sequence = refund.sequence.into();
        Self { sequence, kind: REFUND, cause: refund.cause as u8, ..Self::new_zeroed() }
    }

    pub(super) fn with_texts(
        &self,
        texts: &Texts,
    ) -> Result<StatementRefund, StatementIntegrityError> {
        RefundCause::from_byte(self.cause)
            .and_then(|cause| StatementRefund::from_texts(self.sequence.get(), texts, cause))
            .ok_or(StatementIntegrityError::Damaged("a refund is invalid"))
    }
}
